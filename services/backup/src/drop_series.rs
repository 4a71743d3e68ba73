//! The job of DROP BACKUP SERIES, which deletes a whole series or its backups BEFORE a time.
//!
//! Each site deletes its roots before its layers, so an interrupted job leaves no root that lacks a file, and may be repeated.
//! This job is filed before it reads the open jobs, and a backup reads them after it is filed. At least one therefore sees the other.

use crate::context::Context;
use crate::moment::{self, HOUR_S};
use crate::order::{Answer, Expected, Expire, Found, Survey, Task, Wanted};
use crate::records;
use crate::sites::{Asker, Sites};
use catalog::backup::{BackupIndex, Schedule, Status, Work, WorkKind};
use catalog::job::ServiceKind;
use kv::Timestamp;
use schema::ServiceWorker;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};

/// Another cluster's series counts as in use for this long after its newest backup, which covers a daily schedule.
const IN_USE_FOR_S: u64 = 25 * HOUR_S;

pub async fn run(cx: &Context, worker: &ServiceWorker, mut work: Work) -> SqlResult<()> {
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    let statuses = records::all_statuses(&cx.db).await?;
    let written = |url: &String| statuses.iter().any(|status| status.site_urls.contains(url));
    let expected = Expected { site_urls: sites.urls().into_iter().filter(written).collect() };

    // A job that was paused checks again, because the series may have come into use meanwhile.
    let locations = locations_sharing(&sites).await?;
    let schedules = schedules_writing(cx, &work.series, &locations, &statuses).await?;
    if let Some(Schedule { name, .. }) = schedules.first().filter(|_| work.drops_before.is_none()) {
        let series = &work.series;
        return Err(in_use(format!(
            "backup schedule \"{name}\" writes series {series}; drop the schedule first"
        )));
    }
    require_no_job(cx, &work.series, &locations).await?;

    // A worker that takes over may find no root any more, and then assumes that the series was this cluster's.
    let mut origin = records::origin(&cx.db).await?;
    if !work.is_checked {
        let answers = sites.ask_all(&work.series, Task::FindSeries(expected.clone())).await?;
        let found: Vec<Found> = answers.into_iter().flat_map(|answer| answer.found).collect();
        if found.is_empty() && !work.if_exists {
            let text = format!(
                "backup location \"{}\" has no series {}; SHOW BACKUPS lists its series",
                work.location, work.series
            );
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
        }
        if !work.is_forced {
            require_no_other_writer(cx, &found).await?;
        }

        let about = found.into_iter().find_map(|own| own.about);
        origin = about.as_ref().map_or(origin, |about| about.origin);
        (work.database, work.is_checked) = (about.unwrap_or_default().database, true);
        records::save(worker, &work).await?;
    }

    let answers = match work.drops_before {
        Some(before) => Box::pin(drop_older(&sites, &work.series, before, &schedules, &locations)).await?,
        None => {
            forget_statuses(cx, &work.series, &locations).await?;
            sites.ask_all(&work.series, Task::DeleteSeries(expected)).await?
        }
    };
    // A series from before the first erasure has copied no entry, but has kept those of other series from expiring.
    Box::pin(crate::ledger::expire_files(&sites, origin)).await?;
    work.detail = format!("{} files were deleted", answers.iter().map(|answer| answer.files).sum::<u64>());
    records::save(worker, &work).await
}

/// Deletes the backups that no time from `before` on needs, whoever has made them. The newest full backup stays.
async fn drop_older(
    sites: &Sites<'_>,
    series: &str,
    before: Timestamp,
    schedules: &[Schedule],
    locations: &BTreeSet<String>,
) -> SqlResult<Vec<Answer>> {
    let db = &sites.cx.db;
    let Some(full) = sites.newest_common(series, Wanted::OfFull, Timestamp::MAX).await? else {
        return Ok(Vec::new());
    };
    let mut statuses = records::all_statuses(db).await?;
    statuses.retain(|status| status.series == series && locations.contains(&status.location));

    // Only a running schedule knows which layers its log is writing, so its next retention deletes the layers.
    let keep_from = before.min(full);
    let sweep_before =
        if schedules.iter().all(|schedule| schedule.is_paused) { keep_from } else { Timestamp::ZERO };
    let mut asked = Expire { keep_from, sweep_before, ..Default::default() };
    statuses.iter().for_each(|status| asked.spare_copies(&status.standby_copies));
    let answers = sites.ask_all(series, Task::Expire(asked)).await?;

    let survey = Task::Survey(Survey { wanted: Wanted::Any as i32, up_to: Timestamp::MAX });
    let found = sites.ask_all(series, survey).await?.into_iter().flat_map(|answer| answer.found);
    let first = found.map(|own| own.first).filter(|at| !at.is_zero()).min().unwrap_or_default();
    let note = |status: &mut Status| {
        if status.series == series && !status.first_restorable.is_zero() {
            status.first_restorable = status.first_restorable.max(first);
            status.oldest_unexpiring = status.oldest_unexpiring.map(|oldest| oldest.max(first));
        }
    };
    for status in &statuses {
        records::update_status(db, &status.location, &status.database, note).await?;
    }
    Ok(answers)
}

/// # Errors
/// 55006: a job is deleting this series.
pub async fn require_not_being_dropped(sites: &Sites<'_>, series: &str) -> SqlResult<()> {
    for job in sites.cx.jobs.open(ServiceKind::Backup).await? {
        let work = records::work_of(&job)?;
        let is_dropped = work.kind() == WorkKind::Drop && work.series == series;
        if is_dropped && locations_sharing(sites).await?.contains(&work.location) {
            return Err(in_use(format!(
                "job {} is dropping series {series}; wait for it, or cancel it",
                job.id
            )));
        }
    }
    Ok(())
}

fn in_use(text: String) -> SqlError {
    SqlError::new(SqlState::OBJECT_IN_USE, text)
}

/// Lists the locations that have a URL in common with these sites.
async fn locations_sharing(sites: &Sites<'_>) -> SqlResult<BTreeSet<String>> {
    let mut all = records::all_sites(&sites.cx.db).await?;
    all.retain(|site| {
        sites.all.iter().any(|own| own.url.trim_end_matches('/') == site.url.trim_end_matches('/'))
    });
    Ok(all.into_iter().map(|site| site.location).collect())
}

async fn schedules_writing(
    cx: &Context,
    series: &str,
    locations: &BTreeSet<String>,
    statuses: &[Status],
) -> SqlResult<Vec<Schedule>> {
    let mut schedules = records::all_schedules(&cx.db).await?;
    schedules.retain(|schedule| {
        let is_its_status =
            |own: &&Status| own.location == schedule.location && own.database == schedule.database;
        let writes_it = statuses.iter().find(is_its_status).is_some_and(|status| status.series == series);
        writes_it && locations.contains(&schedule.location)
    });
    Ok(schedules)
}

async fn require_no_job(cx: &Context, series: &str, locations: &BTreeSet<String>) -> SqlResult<()> {
    for job in cx.jobs.open(ServiceKind::Backup).await? {
        // A job without a series has yet to choose one.
        let work = records::work_of(&job)?;
        let may_use = locations.contains(&work.location) && (work.series == series || work.series.is_empty());
        if may_use && work.kind() != WorkKind::Drop {
            return Err(in_use(format!(
                "job {} may be using series {series}; wait for it, or cancel it",
                job.id
            )));
        }
    }
    Ok(())
}

/// The schedules of another cluster are unknown here, so only the age of its newest backup can tell whether it still writes.
async fn require_no_other_writer(cx: &Context, found: &[Found]) -> SqlResult<()> {
    let origin = records::origin(&cx.db).await?;
    let is_own = found.iter().filter_map(|own| own.about.as_ref()).any(|about| about.origin == origin);
    match found.iter().max_by_key(|own| own.reached) {
        Some(newest) if !is_own && moment::seconds_between(newest.reached, cx.now()) < IN_USE_FOR_S => {
            Err(in_use(format!(
                "another cluster may still be writing series {}, whose newest backup is of {}; the option force drops it anyway",
                newest.series,
                moment::text(newest.reached)
            )))
        }
        _ => Ok(()),
    }
}

/// Removes the statuses that report on the series, before its first file is deleted.
async fn forget_statuses(cx: &Context, series: &str, locations: &BTreeSet<String>) -> SqlResult<()> {
    records::transact(&cx.db, |txn| {
        Box::pin(async move {
            for (key, mut status) in records::scan_in::<Status>(&txn, BackupIndex::Statuses.span(&[])).await?
            {
                let is_named =
                    status.series == series || status.former_series.iter().any(|former| former == series);
                if !is_named || !locations.contains(&status.location) {
                    continue;
                }

                if status.series == series {
                    records::turn_to(&mut status, "");
                }
                status.former_series.retain(|former| former != series);
                if status.series.is_empty() && status.former_series.is_empty() {
                    txn.delete(key).await?;
                } else {
                    txn.put(key, prost::Message::encode_to_vec(&status)).await?;
                }
            }
            Ok(())
        })
    })
    .await
}
