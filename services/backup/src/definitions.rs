//! CREATE and DROP of locations and schedules. None of them touches a bucket.

use crate::context::{Context, location_of};
use crate::failure::invalid;
use crate::placement::{area_name, site_name, site_of};
use crate::records::{self, Subject, no_location};
use crate::submit::new_job;
use catalog::backup::{BackupIndex, Schedule, Site, Status, Turns, Work, WorkKind};
use catalog::job::Job;
use catalog::{DatabaseDescriptor, Feature};
use kv::Timestamp;
use planner::parse::ddl::backup::{IfTaken, SiteClause};
use prost::Message;
use schema::DdlSession;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::Transaction;

/// Each is a job that some router works on all the time.
const SCHEDULES_MAX: usize = 100;

/// A notice for the client.
pub type Notice = Option<SqlError>;

fn taken(what: &str, if_taken: IfTaken) -> SqlResult<Notice> {
    match if_taken {
        IfTaken::Fail => Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("{what} already exists"))
            .with_hint("CREATE OR REPLACE changes it.")),
        _ => Ok(Some(SqlError::notice(format!("{what} already exists, skipping")))),
    }
}

fn missing(what: &str, if_exists: bool) -> SqlResult<Notice> {
    match if_exists {
        true => Ok(Some(SqlError::notice(format!("{what} does not exist, skipping")))),
        false => Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("{what} does not exist"))),
    }
}

async fn sites_in(txn: &Transaction, location: &str) -> SqlResult<Vec<Site>> {
    let rows = records::scan_in::<Site>(txn, BackupIndex::Sites.span(&[location])).await?;
    Ok(rows.into_iter().map(|(_, site)| site).collect())
}

async fn schedules_in(txn: &Transaction) -> SqlResult<Vec<Schedule>> {
    let rows = records::scan_in::<Schedule>(txn, BackupIndex::Schedules.span(&[])).await?;
    Ok(rows.into_iter().map(|(_, schedule)| schedule).collect())
}

/// The site that a statement names, without its bucket.
pub fn named_site(location: &str, clause: &SiteClause) -> Site {
    let site = Site { location: location.to_owned(), ..Default::default() };
    match clause.clone() {
        SiteClause::Default => site,
        SiteClause::Region(region) => Site { region, ..site },
        SiteClause::SuperRegion { name, mut members } => {
            members.sort();
            members.dedup();
            Site { super_region: Some(name), members, ..site }
        }
    }
}

pub async fn create_location(cx: &Context, mut site: Site, if_taken: IfTaken) -> SqlResult<Notice> {
    location_of(&site)?;
    let mut databases = Vec::new();
    if let Some(name) = &site.super_region {
        // Release 0.9 would take it for the default site.
        schema::cluster_version(&cx.db)
            .await?
            .require(Feature::Of0_10("a backup site for a super region"))?;
        databases = schema::domiciles::databases(&cx.db).await?;
        if site.members.is_empty() {
            site.members = members_of(&databases, name)?;
        }
    }

    // A member may be down, so it is enough that a database has it.
    for region in site.regions() {
        if databases.iter().all(|database| database.region(region).is_none()) {
            require_cells(cx, region).await?;
        }
    }

    let site = &site;
    records::transact(&cx.db, |txn| Box::pin(put_site(txn, site, if_taken))).await
}

/// Returns the members on which all databases with a super region of this name agree.
fn members_of(databases: &[DatabaseDescriptor], name: &str) -> SqlResult<Vec<String>> {
    let mut all = databases.iter().filter_map(|database| database.super_region(name));
    let error = match all.next() {
        Some(first) if all.all(|other| other.regions == first.regions) => return Ok(first.regions.clone()),
        Some(_) => invalid(format!("super region \"{name}\" has different members in different databases")),
        None => {
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("no database has a super region \"{name}\""))
        }
    };
    Err(error.with_hint(format!("List the members: FOR SUPER REGION \"{name}\" VALUES \"region\", ...")))
}

async fn require_cells(cx: &Context, region: &str) -> SqlResult<()> {
    let regions = cx.domiciles.premises().await?.regions;
    if regions.contains(region) {
        return Ok(());
    }
    let hint = format!("Regions with cells: {}.", Vec::from_iter(regions).join(", "));
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("region \"{region}\" has no cells"))
        .with_hint(hint))
}

async fn put_site(txn: Transaction, site: &Site, if_taken: IfTaken) -> SqlResult<Notice> {
    let others = sites_in(&txn, &site.location).await?;
    if if_taken != IfTaken::Replace && site_of(&others, &site.id()).is_some() {
        return taken(&site_name(site), if_taken);
    }

    // Two sites in one folder would take each other's roots for their own, and one region's rows would lie in another's bucket.
    let place = |site: &Site| location_of(site).ok().map(|own| (own.url, own.endpoint, own.account));
    if let Some(other) = others.iter().find(|other| other.id() != site.id() && place(other) == place(site)) {
        return Err(invalid(format!("{} has this URL already", site_name(other)))
            .with_hint("Each site needs a bucket or a folder of its own."));
    }

    txn.put(BackupIndex::Sites.key(&[&site.location, &site.id()]), site.encode_to_vec()).await?;
    Ok(None)
}

/// `None` for the id means all sites.
pub async fn drop_location(
    cx: &Context,
    name: &str,
    site_id: Option<&str>,
    if_exists: bool,
) -> SqlResult<Notice> {
    records::transact(&cx.db, |txn| Box::pin(delete_sites(txn, name, site_id, if_exists))).await
}

async fn delete_sites(
    txn: Transaction,
    name: &str,
    site_id: Option<&str>,
    if_exists: bool,
) -> SqlResult<Notice> {
    let all = sites_in(&txn, name).await?;
    let (going, staying): (Vec<Site>, Vec<Site>) =
        all.into_iter().partition(|site| site_id.is_none_or(|id| site.id() == id));
    if going.is_empty() {
        let what = match site_id {
            None => format!("backup location \"{name}\""),
            Some("") => format!("the default site of backup location \"{name}\""),
            Some(id) => format!("backup location \"{name}\" for {}", area_name(id)),
        };
        return missing(&what, if_exists);
    }

    if staying.is_empty() {
        if let Some(schedule) =
            schedules_in(&txn).await?.into_iter().find(|schedule| schedule.location == name)
        {
            let text = format!(
                "cannot drop backup location \"{name}\" because backup schedule \"{}\" uses it",
                schedule.name
            );
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                .with_hint("DROP BACKUP SCHEDULE drops that."));
        }
        for (key, _) in records::scan_in::<Status>(&txn, BackupIndex::Statuses.span(&[name])).await? {
            txn.delete(key).await?;
        }
    }
    for site in &going {
        txn.delete(BackupIndex::Sites.key(&[name, &site.id()])).await?;
    }

    let statuses = records::scan_in::<Status>(&txn, BackupIndex::Statuses.span(&[name])).await?;
    let used =
        going.iter().find(|site| statuses.iter().any(|(_, status)| status.site_urls.contains(&site.url)));
    Ok(used.map(|site| {
        SqlError::notice(format!("existing backups may have rows in {}", site.url))
            .with_hint("Keep its files until they expire, and create the site again to restore those times.")
    }))
}

pub async fn create_schedule(
    cx: &Context,
    session: &DdlSession,
    schedule: Schedule,
    if_taken: IfTaken,
) -> SqlResult<Notice> {
    Subject::present(cx, &schedule.database).await?;
    let work =
        Work { kind: WorkKind::Schedule as i32, schedule: schedule.name.clone(), ..Default::default() };
    let description =
        format!("BACKUP SCHEDULE {}", datum::functions::string_any::quote_ident(&schedule.name));
    let job = new_job(cx, &work, &description, session.role_id).await?;

    let (schedule, job) = (&schedule, &job);
    let notice =
        records::transact(&cx.db, |txn| Box::pin(put_schedule(cx, txn, schedule, job, if_taken))).await?;
    cx.jobs.wake();
    Ok(notice)
}

/// `job` is filed only for a new schedule. One that is replaced keeps its job, which reads it anew.
async fn put_schedule(
    cx: &Context,
    txn: Transaction,
    wanted: &Schedule,
    job: &Job,
    if_taken: IfTaken,
) -> SqlResult<Notice> {
    let (same, others): (Vec<Schedule>, Vec<Schedule>) =
        schedules_in(&txn).await?.into_iter().partition(|own| own.name == wanted.name);
    let old = same.into_iter().next();
    if old.is_some() && if_taken != IfTaken::Replace {
        return taken(&format!("backup schedule \"{}\"", wanted.name), if_taken);
    }
    if sites_in(&txn, &wanted.location).await?.is_empty() {
        return Err(no_location(&wanted.location));
    }
    if let Some(other) = others.iter().find(|other| is_for_same(other, wanted)) {
        let text =
            format!("backup schedule \"{}\" already puts these backups into this location", other.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
    }
    if others.len() >= SCHEDULES_MAX {
        let text = format!("the cluster has {SCHEDULES_MAX} backup schedules already");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
            .with_hint("One schedule FOR CLUSTER covers all databases."));
    }

    let (job_id, created) = old.as_ref().map_or((job.id, job.created), |old| (old.job_id, old.created));
    let new = Schedule { job_id, created, ..wanted.clone() };
    match &old {
        None => cx.jobs.file(&txn, job).await?,
        Some(old) if !is_for_same(old, &new) => leave_status(&txn, old).await?,
        Some(_) => {}
    }
    let old = old.filter(|old| is_for_same(old, &new)).unwrap_or_default();
    let follow = |status: &mut Status| follow_change(status, &old, &new);
    records::update_status_in(&txn, &new.location, &new.database, &follow).await?;

    txn.put(BackupIndex::Schedules.key(&[&new.name]), new.encode_to_vec()).await?;
    Ok(None)
}

fn is_for_same(one: &Schedule, other: &Schedule) -> bool {
    one.location == other.location && one.database == other.database
}

/// Lets the job compute anew the turns that have changed, and forgets what only the log would keep up to date.
fn follow_change(status: &mut Status, old: &Schedule, new: &Schedule) {
    let turns = &mut status.turns;
    if old.full_cron != new.full_cron {
        turns.next_full = Timestamp::ZERO;
    }
    if old.incremental_cron != new.incremental_cron {
        (turns.next_incremental, turns.incremental_due_since) = (Timestamp::ZERO, Timestamp::ZERO);
    }
    if old.verify_cron != new.verify_cron {
        turns.next_verify = Timestamp::ZERO;
    }
    if !new.is_continuous {
        (status.log_error, status.held_back_by, status.merged_until) = Default::default();
        status.standby_copies.clear();
    }
}

/// What stays of a status when its schedule goes: the moments.
async fn leave_status(txn: &Transaction, schedule: &Schedule) -> SqlResult<()> {
    let leave = |status: &mut Status| {
        (status.log_error, status.retention_error, status.backup_error, status.held_back_by) =
            Default::default();
        (status.turns, status.merged_until) = (Turns::default(), Timestamp::ZERO);
        status.standby_copies.clear();
    };
    records::update_status_in(txn, &schedule.location, &schedule.database, &leave).await.map(drop)
}

/// The backups stay, and so do the jobs that it has started.
pub async fn drop_schedule(cx: &Context, name: &str, if_exists: bool) -> SqlResult<Notice> {
    match forget_schedule(cx, name, None).await? {
        Some(job_id) => cx.jobs.cancel(job_id).await.map(|()| None),
        None => missing(&format!("backup schedule \"{name}\""), if_exists),
    }
}

/// Deletes a schedule's row, unless `only_of` names another job than its own. Returns its job.
pub async fn forget_schedule(cx: &Context, name: &str, only_of: Option<u64>) -> SqlResult<Option<u64>> {
    records::transact(&cx.db, |txn| {
        Box::pin(async move {
            let key = BackupIndex::Schedules.key(&[name]);
            let stored = records::get_in::<Schedule>(&txn, key.clone()).await?;
            let Some(schedule) = stored.filter(|own| only_of.is_none_or(|id| id == own.job_id)) else {
                return Ok(None);
            };

            leave_status(&txn, &schedule).await?;
            txn.delete(key).await?;
            Ok(Some(schedule.job_id))
        })
    })
    .await
}
