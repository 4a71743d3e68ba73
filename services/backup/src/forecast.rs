//! Predicts what a BACKUP would do, and how a change of regions affects schedules. It reads the catalog and the status, and no bucket.

use crate::backup::require_this_epoch;
use crate::borders::BorderChange;
use crate::context::Context;
use crate::history::counters_span;
use crate::moment;
use crate::placement::{site_for, site_name, site_of};
use crate::records::{self, Subject};
use catalog::backup::{Schedule, Site, Status, Work, WorkKind};
use catalog::region::Home;
use catalog::super_region::{SuperRegionAction, SuperRegionChange};
use catalog::{DatabaseDescriptor, DatabaseRegion};
use kv::Timestamp;
use planner::parse::ddl::RegionChange;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the lines of EXPLAIN BACKUP.
///
/// # Errors
/// The statement's own errors, except those that depend on a bucket.
pub async fn backup(cx: &Context, work: &Work) -> SqlResult<Vec<String>> {
    let sites = records::sites(&cx.db, &work.location).await?;
    let (subject, at) = match work.asked_moment {
        at if at.is_zero() => (Subject::present(cx, &work.database).await?, cx.now()),
        at => (Subject::named(cx, &work.database, at).await?, at),
    };
    require_this_epoch(cx, at).await?;
    let mut status = records::status(&cx.db, &work.location, &work.database).await?.unwrap_or_default();
    records::turn_to(&mut status, &subject.series());

    let mut lines = vec![kind_of(work, &status, at), format!("Writes series {}", status.series)];
    let history = cx.histories.read(&cx.db, subject.database_id, at, at).await?;
    let domiciles = history.domiciles();
    for (id, mut lives) in history.lives() {
        let Some(domicile) = domiciles.get(&id) else { continue };
        let (site, mut entries) = (site_for(&sites, domicile)?, 0u64);
        lives.remove(&counters_span(id));
        for span in lives.into_keys() {
            entries += Box::pin(schema::estimated_rows(&cx.db, span)).await?;
        }
        let encryption = if site.options.contains_key("key_file") { "encrypted" } else { "not encrypted" };
        lines.push(format!(
            "Sends {}, which has about {entries} rows and index entries, to {}, {encryption}",
            domicile.name, site.url
        ));
    }
    Ok(lines)
}

fn kind_of(work: &Work, status: &Status, at: Timestamp) -> String {
    match work.kind() {
        WorkKind::Incremental if status.damage.is_some() => {
            "Takes a full backup, because the earlier ones are damaged".to_owned()
        }
        WorkKind::Incremental if status.last_restorable.is_zero() || at < status.first_restorable => {
            "Takes a full backup, because there is no earlier one".to_owned()
        }
        WorkKind::Incremental => format!(
            "Takes an incremental backup if every site can continue from {}, and a full one otherwise",
            moment::text(status.last_restorable.min(at))
        ),
        _ => "Takes a full backup".to_owned(),
    }
}

/// Checks a new database against the schedules of the whole cluster.
///
/// # Errors
/// 55000: a schedule has no site for some of its rows.
pub async fn new_database(cx: &Context, database: &DatabaseDescriptor) -> SqlResult<()> {
    // Any site takes the rows of a database without regions.
    if database.regions.is_empty() {
        return Ok(());
    }

    let before = &DatabaseDescriptor::default();
    for schedule in records::all_schedules(&cx.db).await?.iter().filter(|own| own.database.is_empty()) {
        let sites = &records::sites(&cx.db, &schedule.location).await?;
        BorderChange { sites, before, after: database }.require_sites(&schedule.name)?;
    }
    Ok(())
}

/// Returns the warnings for a change of a database's regions, super regions or placement.
///
/// # Errors
/// 55000: the sites of a location do not allow the new members of a super region, or a schedule would stop.
pub async fn region_change(
    cx: &Context,
    before: &DatabaseDescriptor,
    change: &RegionChange,
) -> SqlResult<Vec<SqlError>> {
    let after = changed(before, change);
    if after == *before {
        return Ok(Vec::new());
    }
    let mut schedules = records::all_schedules(&cx.db).await?;
    schedules.retain(|schedule| match schedule.database.as_str() {
        "" => !before.is_excluded_from_backups,
        name => name == before.name,
    });

    let mut texts = Vec::new();
    if let RegionChange::Super(change) = change {
        texts.extend(border_effects(cx, &schedules, before, &after, change).await?);
    }
    for schedule in &schedules {
        let sites = &records::sites(&cx.db, &schedule.location).await?;
        BorderChange { sites, before, after: &after }.require_sites(&schedule.name)?;
        texts.extend(effects(schedule, sites, before, &after));
    }
    Ok(texts.into_iter().map(|text| SqlError::warning(SqlState::WARNING, text)).collect())
}

/// Checks a change of super regions against each location that has backups of the database, or one of its `schedules`.
async fn border_effects(
    cx: &Context,
    schedules: &[Schedule],
    before: &DatabaseDescriptor,
    after: &DatabaseDescriptor,
    change: &SuperRegionChange,
) -> SqlResult<Vec<String>> {
    let (all_sites, mut statuses) = (records::all_sites(&cx.db).await?, records::all_statuses(&cx.db).await?);
    statuses.retain(|status| status.database.is_empty() || status.database == before.name);

    let mut texts = Vec::new();
    for sites in all_sites.chunk_by(|a, b| a.location == b.location) {
        let location = &sites[0].location;
        let has_schedule = schedules.iter().any(|schedule| schedule.location == *location);
        let has_backups = statuses.iter().any(|own| own.location == *location && !own.last_backup.is_zero());
        if !has_schedule && !has_backups {
            continue;
        }

        let border = BorderChange { sites, before, after };
        if matches!(change.action, SuperRegionAction::SetMembers { .. }) {
            border.require_undivided_sites()?;
        }
        texts.extend(border.backups_outside());
        texts.extend(border.partial_site(&change.name));
    }
    Ok(texts)
}

/// Applies a change as far as the choice of sites depends on it, including what its job does after the commit.
fn changed(before: &DatabaseDescriptor, change: &RegionChange) -> DatabaseDescriptor {
    let mut after = before.clone();
    let named: Vec<&String> = match change {
        RegionChange::Add { name, .. } | RegionChange::SetPrimary(name) => vec![name],
        RegionChange::SetFirstRegions { primary, others, .. } => others.iter().chain([primary]).collect(),
        _ => Vec::new(),
    };
    for name in named {
        if after.region(name).is_none() {
            after.regions.push(DatabaseRegion { name: name.clone(), ..Default::default() });
        }
    }

    match change {
        RegionChange::Drop { name, .. } => {
            after.drop_region(name);
        }
        RegionChange::SetPrimary(name) | RegionChange::SetFirstRegions { primary: name, .. } => {
            after.primary_region.clone_from(name);
        }
        RegionChange::Place { restricted } => after.is_placement_restricted = *restricted,
        RegionChange::Super(change) => after.change_super_region(change),
        RegionChange::Add { .. } | RegionChange::Survive(_) => {}
    }
    after
}

fn effects(
    schedule: &Schedule,
    sites: &[Site],
    before: &DatabaseDescriptor,
    after: &DatabaseDescriptor,
) -> BTreeSet<String> {
    let (name, mut texts) = (format!("backup schedule \"{}\"", schedule.name), BTreeSet::new());
    for home in after.homes() {
        let is_new = matches!(home, Home::Region(region) if before.region(region).is_none());
        let old = site_for(sites, &before.domicile(home, 0)).ok().filter(|_| !is_new);
        if let (Some(old), Ok(new)) = (old, site_for(sites, &after.domicile(home, 0)))
            && old != new
        {
            texts.insert(format!(
                "{name} must take a full backup before later moments can be restored, because rows move to {}",
                site_name(new)
            ));
        }
    }

    let dropped = before.regions.iter().filter(|region| after.region(&region.name).is_none());
    for site in dropped.filter_map(|region| site_of(sites, &region.name)) {
        texts.insert(format!(
            "{name} needs {} for earlier moments; keep it until they expire",
            site_name(site)
        ));
    }
    texts
}
