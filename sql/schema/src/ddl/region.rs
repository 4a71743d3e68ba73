//! The regions of a database: CREATE DATABASE ... PRIMARY REGION, and what ALTER DATABASE changes of them.
//!
//! ```text
//! statement   descriptors of the database and of its REGIONAL BY ROW tables, rows of its domiciles: one transaction
//! placement   replicas and leases follow the domiciles' rows within seconds
//! job         a region that comes or goes is closed first: every router must look there before anybody puts rows there, and
//!             nobody may put rows there before it is found empty; then rows move, if policies want them elsewhere now
//! ```

use super::border_change::BorderChange;
use super::database::undefined;
use super::policy::{announce, version_must_rest};
use super::{enums, index, super_region};
use crate::domiciles::{is_overridden_by, repartition, shares_domicile, write_domiciles};
use crate::editor::Editor;
use crate::options::{DomicileMaker, Premises};
use crate::rows::locks::{Fact, Lock};
use crate::widening::{self, Access, Gain, named_tables};
use catalog::{
    DatabaseDescriptor, DatabaseRegion, DescriptorKind, Feature, LocalityKind, TableDescriptor,
    job::{ChangeRegion, JobDetails},
    region::{Home, SURVIVE_REGION_MIN},
    super_region::{SuperRegionAction, SuperRegionChange},
};
use datum::functions::string_any::quote_ident;
use futures::future::try_join_all;
use kv::{DomicileDescriptor, DomicileId, SurvivalGoal};
use planner::REGION_TYPE;
use planner::parse::ddl::{RegionChange, RegionOptions, ValuePlace};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::origin::MAY_EXPORT;
use tables::snapshot::CatalogSnapshot;
use tokio::time::{Instant, sleep};

/// Regions of one database at most: each has a range of its own, and each REGIONAL BY ROW index a part there.
const REGIONS_MAX: usize = 64;
/// How long copies abroad may take to go: some looks of the placement driver.
const HOME_WITHIN: Duration = Duration::from_secs(60);
/// How often somebody looks who waits for that.
const HOME_LOOK: Duration = Duration::from_millis(200);
/// All is well only if it still is after this: the driver may have ordered another copy before it knew.
const HOME_AGAIN: Duration = Duration::from_secs(1);

/// Gives a new database its domiciles.
pub async fn create(
    domiciles: &dyn DomicileMaker,
    database: &mut DatabaseDescriptor,
    options: &RegionOptions,
) -> SqlResult<()> {
    if *options == RegionOptions::default() {
        let wanted = DomicileDescriptor::anywhere(format!("{}/primary", database.name));
        database.domicile_id = domiciles.make(wanted).await?.0;
        return Ok(());
    }
    if *options == (RegionOptions { survival: Some(SurvivalGoal::ZoneAndNode), ..Default::default() }) {
        database.survival = SurvivalGoal::ZoneAndNode as i32;
        let premises = domiciles.premises().await?;
        must_have_zones(&premises, database)?;
        database.domicile_id = domiciles.make(database.domicile(Home::Primary, premises.voters)).await?.0;
        return Ok(());
    }

    let Some(primary) = options.primary.clone() else {
        let text = "PRIMARY REGION must be specified if REGIONS, SURVIVE or PLACEMENT are";
        return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text));
    };
    let premises = domiciles.premises().await?;
    set_first_regions(database, &premises, primary, &options.regions)?;
    database.is_placement_restricted = options.restricted.unwrap_or(false);
    database.survival = options.survival.unwrap_or(SurvivalGoal::Zone) as i32;
    check(database)?;
    must_have_zones(&premises, database)?;
    make_missing(domiciles, database, premises.voters).await
}

/// # Errors
/// 42P12: the database has regions already, or one is named twice. 42704: one has no cells.
fn set_first_regions(
    database: &mut DatabaseDescriptor,
    premises: &Premises,
    primary: String,
    others: &[String],
) -> SqlResult<()> {
    if !database.regions.is_empty() {
        let text = format!("database \"{}\" already has regions", database.name);
        return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
            .with_hint("Use ADD REGION instead of REGIONS."));
    }

    let mut names = vec![primary.clone()];
    for name in others {
        if names.contains(name) && *name != primary {
            let text = format!("region \"{name}\" is named twice");
            return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text));
        }
        if *name != primary {
            names.push(name.clone());
        }
    }
    names.iter().try_for_each(|name| must_exist(premises, name))?;
    check_count(names.len())?;
    database.regions = names.into_iter().map(|name| DatabaseRegion { name, ..Default::default() }).collect();
    database.primary_region = primary;
    Ok(())
}

/// Makes the type of region columns in a schema, or adds the labels that it lacks. Without that schema region columns are text. A label stays when its region goes: another table may have a column of the type.
pub async fn name_regions(
    edit: &mut Editor<'_>,
    schema_id: Option<u32>,
    database: &mut DatabaseDescriptor,
) -> SqlResult<()> {
    let names: Vec<String> = database.regions.iter().map(|r| r.name.clone()).collect();
    if names.is_empty() {
        return Ok(());
    }
    let Some(known) = edit.snapshot().enum_by_id(database.region_type_id).cloned() else {
        if let Some(schema_id) = schema_id {
            let owner = database.owner;
            database.region_type_id = enums::create(edit, schema_id, REGION_TYPE, &names, owner).await?;
        }
        return Ok(());
    };
    for name in names.iter().filter(|n| !known.members.iter().any(|m| m.label == **n)) {
        enums::add_value(edit, database.region_type_id, name, &ValuePlace::Last).await?;
    }
    Ok(())
}

/// Checks that each region of a database, or the cluster if it has none, has the zones that its survival goal needs.
///
/// # Errors
/// 55000.
fn must_have_zones(premises: &Premises, database: &DatabaseDescriptor) -> SqlResult<()> {
    let goal = database.survival_goal();
    let (Some(voters), Some(in_zone_max)) = (goal.voters(), goal.voters_in_zone_max()) else { return Ok(()) };
    let mut homes: Vec<Option<&str>> = database.regions.iter().map(|region| Some(&*region.name)).collect();
    if homes.is_empty() {
        homes.push(None);
    }
    homes.retain(|home| home.is_none_or(|region| database.survival_goal_of(region) == goal));

    for home in homes {
        let zones = premises.zones.iter().filter(|((region, _), _)| home.is_none_or(|home| home == region));
        let places: usize = zones.map(|(_, cells)| in_zone_max.min(*cells)).sum();
        if places < voters as usize {
            let name = home.map_or("the cluster".to_owned(), |home| format!("region \"{home}\""));
            let text = format!(
                "SURVIVE ZONE AND NODE FAILURE needs {voters} cells, at most {in_zone_max} of them in one zone, and {name} has {places}"
            );
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
                .with_hint("Start two cells in each of three zones there."));
        }
    }
    Ok(())
}

fn check(database: &DatabaseDescriptor) -> SqlResult<()> {
    database.check_regions().map_err(|refusal| {
        SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, refusal.reason).with_hint(refusal.remedy)
    })
}

fn must_exist(premises: &Premises, region: &str) -> SqlResult<()> {
    if premises.regions.contains(region) {
        return Ok(());
    }
    let known: Vec<&str> = premises.regions.iter().map(String::as_str).collect();
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("region \"{region}\" has no cells")).with_hint(
        format!("Regions with cells: {}. SHOW REGIONS FROM CLUSTER lists them.", known.join(", ")),
    ))
}

/// Makes the domiciles that the database does not have yet, all at once.
async fn make_missing(
    domiciles: &dyn DomicileMaker,
    database: &mut DatabaseDescriptor,
    voters: u32,
) -> SqlResult<()> {
    let homes = [Home::Primary, Home::Global];
    let regions = database.regions.iter().map(|r| Home::Region(&r.name));
    let wanted: Vec<DomicileDescriptor> =
        homes.into_iter().chain(regions).map(|home| database.domicile(home, voters)).collect();
    let made = wanted.into_iter().map(|domicile| async move {
        match domicile.domicile_id {
            0 => domiciles.make(domicile).await.map(|id| id.0),
            there => Ok(there),
        }
    });
    let ids = try_join_all(made).await?;
    (database.domicile_id, database.global_domicile_id) = (ids[0], ids[1]);
    for (region, id) in database.regions.iter_mut().zip(&ids[2..]) {
        region.domicile_id = *id;
    }
    Ok(())
}

/// ALTER DATABASE ... ADD REGION and its kin.
pub async fn alter(
    edit: &mut Editor<'_>,
    domiciles: &dyn DomicileMaker,
    name: &str,
    change: &RegionChange,
) -> SqlResult<()> {
    let found = edit.snapshot().database(name).map(|(id, d)| (id, d.clone()));
    let (id, old) = found.ok_or_else(|| undefined(name))?;
    if matches!(change, RegionChange::Super(_)) {
        edit.snapshot().cluster_version.require(Feature::SUPER_REGIONS)?;
    }
    edit.require(Lock::Withdraw(Fact::Object(id)));
    let sharing_id = sharing_database(edit, &old).map(|(id, _)| id);
    let locked: Vec<u32> = sharing_id.into_iter().chain([id]).collect();
    edit.lock(&locked).await?;

    let mut database = (*old).clone();
    let premises = domiciles.premises().await?;
    let needs_regions = match change {
        RegionChange::SetPrimary(_)
        | RegionChange::SetFirstRegions { .. }
        | RegionChange::Survive(SurvivalGoal::ZoneAndNode) => false,
        RegionChange::Survive(SurvivalGoal::Zone) => database.survival_goal() == SurvivalGoal::Zone,
        _ => true,
    };
    if database.regions.is_empty() && needs_regions {
        let text = format!("database \"{name}\" has no regions");
        return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
            .with_hint(format!("ALTER DATABASE {name} SET PRIMARY REGION \"...\" gives it the first one.")));
    }
    if !is_joining_after_add(edit, id, &database, change) {
        jobs_must_rest(edit, id, &database)?;
    }

    let by_row = edit.snapshot().tables(id).any(|(_, table)| has_parts(table));
    let mut changing = None;
    match change {
        RegionChange::Add { name: region, if_not_exists } => {
            if database.region(region).is_some() {
                if *if_not_exists {
                    edit.notice(format!("region \"{region}\" is already one of the database's, skipping"));
                    return Ok(());
                }
                let text = format!("region \"{region}\" is already one of database \"{name}\"");
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
            }
            must_exist(&premises, region)?;
            if database.regions.len() >= REGIONS_MAX {
                let text = format!("database \"{name}\" has {REGIONS_MAX} regions already");
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
            }
            let added = DatabaseRegion { name: region.clone(), closed: by_row, ..Default::default() };
            database.regions.push(added);
            changing = by_row.then(|| (region.clone(), false));
        }
        RegionChange::Drop { name: region, if_exists } => {
            if database.region(region).is_none() {
                if *if_exists {
                    edit.notice(format!("region \"{region}\" is none of the database's, skipping"));
                    return Ok(());
                }
                let text = format!("region \"{region}\" is none of database \"{name}\"");
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
            }
            may_go(edit, id, &database, region)?;
            super::publication::check_dropped_region(&database, region)?;
            super_region::check_dropped_region(&database, &premises, region)?;
            must_keep_goal(&database, region)?;
            Box::pin(super::sequence_home::evacuate(edit, (id, &database), region)).await?;
            if by_row {
                let goes = database.regions.iter_mut().filter(|r| r.name == *region);
                goes.for_each(|r| (r.closed, r.leaving) = (true, true));
                changing = Some((region.clone(), true));
            } else {
                database.drop_region(region);
            }
            if database.regions.is_empty() {
                // The tables stay where they are, and may live anywhere.
                database.primary_region.clear();
                database.is_placement_restricted = false;
                if database.survival_goal() == SurvivalGoal::Region {
                    database.survival = SurvivalGoal::Zone as i32;
                }
            }
        }
        RegionChange::SetPrimary(region) => {
            if database.region(region).is_none() {
                must_exist(&premises, region)?;
                if !database.regions.is_empty() {
                    let text = format!("region \"{region}\" is none of database \"{name}\"");
                    return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                        .with_hint(format!("ALTER DATABASE {name} ADD REGION \"{region}\" first.")));
                }
                database.regions.push(DatabaseRegion { name: region.clone(), ..Default::default() });
            }
            database.primary_region.clone_from(region);
        }
        RegionChange::SetFirstRegions { primary, others, survival } => {
            set_first_regions(&mut database, &premises, primary.clone(), others)?;
            database.survival = survival.map_or(database.survival, i32::from);
            must_have_zones(&premises, &database)?;
        }
        RegionChange::Survive(goal) => {
            database.survival = *goal as i32;
            must_have_zones(&premises, &database)?;
        }
        RegionChange::Place { restricted } => {
            database.is_placement_restricted = *restricted;
            if *restricted {
                edit.schema.come_home.insert(id);
            }
        }
        RegionChange::Super(change) => {
            if change.action == (SuperRegionAction::Drop { if_exists: true })
                && database.super_region(&change.name).is_none()
            {
                edit.notice(format!("super region \"{}\" does not exist, skipping", change.name));
                return Ok(());
            }
            change_super_region(&mut database, &premises, change)?;
            if by_row {
                changing = close_added(&mut database.regions[old.regions.len()..])?.map(|name| (name, false));
            }
        }
    }

    super::publication::check_super_regions(&old, &database)?;
    let job = changing.map(|(region, dropping)| ChangeRegion { database_id: id, region, dropping });
    let before = edit.catalog.snapshot.clone();
    Box::pin(check_and_write(edit, domiciles, &premises, (id, &*old), database, job)).await?;
    super::policy::check_homes(edit, id)?;
    refuse_side_effects(edit, &before, id, change)
}

/// Returns the other database that uses the same primary domicile: `postgres` shares it with the cluster's first database.
fn sharing_database(edit: &Editor<'_>, database: &DatabaseDescriptor) -> Option<(u32, DatabaseDescriptor)> {
    let found = edit.snapshot().databases().find(|(_, other)| shares_domicile(database, other));
    found.map(|(id, other)| (id, (**other).clone()))
}

/// Tells the client if the border of another database overrides this one's primary region.
///
/// # Errors
/// 55000: the two databases would confine their shared domicile to different regions.
fn check_shared_border(
    edit: &mut Editor<'_>,
    old: &DatabaseDescriptor,
    new: &DatabaseDescriptor,
) -> SqlResult<()> {
    let Some((_, other)) = sharing_database(edit, new).filter(|(_, other)| is_overridden_by(new, other))
    else {
        return Ok(());
    };

    let text = format!(
        "tables in the primary region of database \"{}\" stay within the border of database \"{}\", whose ranges they share",
        new.name, other.name
    );
    let hint = "Use CREATE DATABASE for tables that need other regions, or remove the other database's border first.";
    let domicile = DomicileId(new.domicile_id);
    if new.reach(domicile).is_confined() && new.reach(domicile) != old.reach(domicile) {
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint));
    }
    edit.warn(text, hint);
    Ok(())
}

/// Checks the changed database, creates its new domiciles, writes it and files its jobs.
async fn check_and_write(
    edit: &mut Editor<'_>,
    domiciles: &dyn DomicileMaker,
    premises: &Premises,
    (id, old): (u32, &DatabaseDescriptor),
    mut database: DatabaseDescriptor,
    region_job: Option<ChangeRegion>,
) -> SqlResult<()> {
    check(&database)?;
    check_shared_border(edit, old, &database)?;
    match BorderChange::between(old, &database, premises.voters) {
        Some(border) => {
            check(&border.new)?;
            border.check_cells(domiciles, premises).await?;
        }
        None => must_stay_reachable(domiciles, old, &database).await?,
    }

    if database.regions.len() > old.regions.len() {
        make_missing(domiciles, &mut database, premises.voters).await?;
    }
    let made: Vec<_> = database.domiciles().into_iter().filter(|id| !old.domiciles().contains(id)).collect();
    if !edit.is_dry_run() {
        crate::domiciles::claim(edit.txn, &made).await?;
    }

    let public = edit.snapshot().schema(id, "public").map(|(schema_id, _)| schema_id);
    name_regions(edit, public, &mut database).await?;
    put(edit, id, &database, premises.voters).await?;

    if let Some(change) = region_job {
        let job = edit.add_job(JobDetails::ChangeRegion(change)).await?;
        announce(edit, id, job, |_| true).await?;
    }
    // The job needs the ids of the new domiciles, which the comparison above did not have.
    if let Some(border) = BorderChange::between(old, &database, premises.voters) {
        border.begin(edit, id).await?;
    }
    Ok(())
}

fn has_parts(table: &TableDescriptor) -> bool {
    table.all_indexes().any(|index| !index.partitions.is_empty())
}

/// # Errors
/// 55000, 55006: a running job knows only the present regions.
fn jobs_must_rest(edit: &Editor<'_>, id: u32, database: &DatabaseDescriptor) -> SqlResult<()> {
    super::locality::regions_must_rest(database)?;
    for (_, table) in tables(edit, id) {
        if has_parts(&table) || table.new_primary.is_some() || table.rewrite.is_some() {
            index::must_rest(&table)?;
            tables::policy::uses(&table).try_for_each(|(_, used)| version_must_rest(edit, used.module))?;
        }
    }
    Ok(())
}

/// Whether the statement changes a super region after its own transaction has added a region, and adds no further one. The job
/// of the added region has not begun then, and the earlier statement has found all others at rest.
fn is_joining_after_add(
    edit: &Editor<'_>,
    id: u32,
    database: &DatabaseDescriptor,
    change: &RegionChange,
) -> bool {
    let RegionChange::Super(change) = change else { return false };
    let has_added = edit.schema.jobs.values().any(|job| {
        matches!(&job.details, Some(JobDetails::ChangeRegion(own)) if own.database_id == id && !own.dropping)
    });
    has_added && change.members().iter().all(|member| database.region(member).is_some())
}

/// Applies a statement about a super region. Members that the database lacks are added to it in the same step, because the state
/// in between may be invalid: under PLACEMENT RESTRICTED, for example, a witness region cannot stand alone.
fn change_super_region(
    database: &mut DatabaseDescriptor,
    premises: &Premises,
    change: &SuperRegionChange,
) -> SqlResult<()> {
    super_region::validate(database, change)?;
    let mut added = change.members().iter().filter(|member| database.region(member).is_none());
    added.try_for_each(|member| must_exist(premises, member))?;

    database.change_super_region(change);
    check_count(database.regions.len())
}

fn check_count(regions: usize) -> SqlResult<()> {
    if regions > REGIONS_MAX {
        let text = format!("a database has at most {REGIONS_MAX} regions, not {regions}");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }
    Ok(())
}

/// Closes an added region until its job opens it, and returns its name.
fn close_added(added: &mut [DatabaseRegion]) -> SqlResult<Option<String>> {
    if added.len() > 1 {
        let text = "a database with REGIONAL BY ROW tables can gain only one region at a time";
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("Add each new region in a statement of its own."));
    }

    let Some(region) = added.first_mut() else { return Ok(None) };
    region.closed = true;
    Ok(Some(region.name.clone()))
}

/// Refuses to store rows beyond their border, unless the statement is about that border. A policy that moves rows does as it was told.
///
/// # Errors
/// 42501, unless the session declares the export. EXPLAIN shows the widening instead.
fn refuse_side_effects(
    edit: &Editor<'_>,
    before: &CatalogSnapshot,
    id: u32,
    change: &RegionChange,
) -> SqlResult<()> {
    let is_declared =
        edit.session.may_export || matches!(change, RegionChange::Place { .. } | RegionChange::Super(_));
    if is_declared || edit.is_dry_run() {
        return Ok(());
    }

    let widenings = widening::between(before, edit.snapshot(), id);
    let Some(widening) = widenings.iter().find(|it| it.gain.access == Access::Store) else { return Ok(()) };
    let Gain { home, regions, .. } = &widening.gain;
    let moved =
        named_tables(&widening.tables).unwrap_or_else(|| "old rows of moved and dropped tables".to_owned());
    let text =
        format!("the statement would move {moved} from region \"{home}\" across its border to {regions}");

    let preparation = match change {
        RegionChange::SetPrimary(_) => format!(
            "Give LOCALITY REGIONAL BY TABLE IN \"{home}\" to the tables that must stay, and remove their old rows with PURGE DATABASE."
        ),
        _ => "Check that these rows may leave.".to_owned(),
    };
    Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
        .with_hint(format!("{preparation} Then run SET {MAY_EXPORT} = on, and repeat the statement.")))
}

/// Only cells of their own region serve restricted rows, wherever the replicas lie.
///
/// # Errors
/// 55000: the change would restrict rows to a region that is missing.
async fn must_stay_reachable(
    domiciles: &dyn DomicileMaker,
    old: &DatabaseDescriptor,
    new: &DatabaseDescriptor,
) -> SqlResult<()> {
    let confining: Vec<String> = match (old.is_placement_restricted, new.is_placement_restricted) {
        (false, true) => new.regions.iter().map(|region| region.name.clone()).collect(),
        (true, true) if old.primary_region != new.primary_region => vec![new.primary_region.clone()],
        _ => return Ok(()),
    };

    let Some(region) = domiciles.missing_regions(&confining).await.pop() else { return Ok(()) };
    let text = format!("cannot restrict rows to region \"{region}\": none of its cells answers");
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Start its cells again, or drop the region first."))
}

/// # Errors
/// 42P12: too few regions would be left for the survival goal.
fn must_keep_goal(database: &DatabaseDescriptor, region: &str) -> SqlResult<()> {
    let left = database.regions.len() - 1;
    if database.survival_goal() != SurvivalGoal::Region || left >= SURVIVE_REGION_MIN {
        return Ok(());
    }

    let text = format!(
        "cannot drop region \"{region}\": SURVIVE REGION FAILURE needs at least {SURVIVE_REGION_MIN} regions, and {left} would be left"
    );
    let name = quote_ident(&database.name);
    Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
        .with_hint(format!("Run ALTER DATABASE {name} SURVIVE ZONE FAILURE first, or add another region.")))
}

/// Waits until the placement driver has taken away all copies of a database's rows that lie outside of their regions: what is written from
/// now on must not get there.
///
/// # Errors
/// 55000: some are still there after `HOME_WITHIN`; 57P03: that is not known.
pub async fn come_home(domiciles: &dyn DomicileMaker, database: &DatabaseDescriptor) -> SqlResult<()> {
    let ids: Vec<DomicileId> =
        database.homes().into_iter().map(|home| database.domicile(home, 0).id()).collect();
    domiciles.announce_restriction(&ids).await;

    let (begun, mut was_home) = (Instant::now(), false);
    loop {
        let looks = ids.iter().map(|id| domiciles.is_at_home(*id));
        let is_home = match try_join_all(looks).await {
            Ok(all) => all.into_iter().all(|is_home| is_home),
            Err(error) if begun.elapsed() > HOME_WITHIN => return Err(error),
            Err(_) => false, // it is asked again
        };
        if is_home && was_home {
            return Ok(());
        }
        if !is_home && begun.elapsed() > HOME_WITHIN {
            let text = format!(
                "database \"{}\" is PLACEMENT RESTRICTED now, but some of its rows still have copies outside of their regions",
                database.name
            );
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(format!(
                "They go as soon as their ranges can change. SHOW RANGES FROM DATABASE {} shows where they are.",
                quote_ident(&database.name)
            )));
        }
        was_home = is_home;
        sleep(if is_home { HOME_AGAIN } else { HOME_LOOK }).await;
    }
}

/// # Errors
/// It is the primary one and not the last, or tables live there by name; without any region a table cannot have a locality.
fn may_go(edit: &Editor<'_>, id: u32, database: &DatabaseDescriptor, region: &str) -> SqlResult<()> {
    let is_last = database.regions.len() == 1;
    if database.primary_region == region && !is_last {
        let text = format!(
            "cannot drop region \"{region}\": it is the primary one of database \"{}\"",
            database.name
        );
        return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
            .with_hint("ALTER DATABASE ... SET PRIMARY REGION names another one first."));
    }
    let lives_there = |t: &TableDescriptor| match t.locality.kind == LocalityKind::ByTable as i32 {
        true => t.locality.region == region,
        false => is_last,
    };
    let name = |table: TableDescriptor| match edit.snapshot().is_temporary(table.schema_id) {
        true => format!("{} (temporary)", table.name),
        false => table.name,
    };
    let there: Vec<String> =
        tables(edit, id).into_iter().map(|(_, t)| t).filter(lives_there).map(name).collect();
    if there.is_empty() {
        return Ok(());
    }
    let text = format!("cannot drop region \"{region}\" because tables live there: {}", there.join(", "));
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint("ALTER TABLE ... SET LOCALITY moves them first. A temporary table goes with its session."))
}

fn tables(edit: &Editor<'_>, database: u32) -> Vec<(u32, TableDescriptor)> {
    edit.snapshot().tables(database).map(|(id, t)| (id, (**t).clone())).collect()
}

/// Writes a changed database with all that follows from its regions.
async fn put(edit: &mut Editor<'_>, id: u32, database: &DatabaseDescriptor, voters: u32) -> SqlResult<()> {
    for (table_id, old) in tables(edit, id) {
        let table = follow(database, &old)?;
        if table == old {
            continue;
        }
        edit.put_table(table_id, table).await?;
    }
    edit.put(id, DescriptorKind::Database(database.clone())).await?;
    if !edit.is_dry_run() {
        let sharing = sharing_database(edit, database).map(|(_, other)| other);
        write_domiciles(edit.txn, database, sharing.as_slice(), voters).await?;
    }
    Ok(())
}

/// As `repartition`, and marks the indexes that a border now divides.
///
/// # Errors
/// A constraint could not be kept.
fn follow(database: &DatabaseDescriptor, old: &TableDescriptor) -> SqlResult<TableDescriptor> {
    let mut table = old.clone();
    repartition(database, &mut table);
    super::locality::settle_all(database, &mut table)?;
    Ok(table)
}
