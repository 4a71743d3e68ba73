//! The job of VERIFY BACKUP. It reads all files that a moment needs, or restores a database that never opens and compares it.

use crate::context::Context;
use crate::damage;
use crate::history::domiciles_of;
use crate::ledger;
use crate::moment::{self, HOUR_S};
use crate::order::{Task, Verify};
use crate::records;
use crate::restore::{self, Pass, Restore};
use crate::sites::{Asker, Sites};
use catalog::backup::{Status, VerifyLevel, Work};
use catalog::job::JobState;
use futures::future::try_join_all;
use schema::ServiceWorker;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::history::AGE_MAX;

/// The originals of an older moment are not held for the comparison, since they may be collected before a hold is seen.
const HELD_AGE_MAX_S: u64 = 3 * HOUR_S;

pub async fn run(cx: &Context, worker: &ServiceWorker, mut work: Work) -> SqlResult<()> {
    if !work.is_checked {
        work.restore.new_name = format!("meridian_verify_{}", worker.job().id);
        let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
        let mut restore = Restore::begin(&sites, work).await?;
        if restore.work.restore.has_rules_of_0_10 {
            for (database_id, _) in &restore.source.databases {
                Box::pin(ledger::read_buckets(&sites, &restore.source, &restore.work.restore, *database_id))
                    .await?;
            }
        }
        match restore.work.level() {
            VerifyLevel::Restore => rehearse(&sites, &mut restore).await?,
            VerifyLevel::Hashes | VerifyLevel::Decode => read_files(&sites, &mut restore).await?,
        }
        work = Work { is_checked: true, ..restore.work };
        records::save(worker, &work).await?;
    }
    restore::take_back(cx, worker, &work).await?;

    let now = cx.now();
    let note_success = |status: &mut Status| {
        (status.verified_at, status.verified_moment, status.verified_level) = (now, work.moment, work.level);
        status.verify_error.clear();
        damage::note_verified(status, &work);
    };
    note(cx, &work, note_success).await
}

pub async fn take_back(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    restore::take_back(cx, worker, &work).await?;

    let job = worker.job();
    // One that has found no backup by what somebody has typed says nothing about those that are there.
    let has_found = !work.series.is_empty() || job.error_code == SqlState::DATA_CORRUPTED.as_str();
    if job.state() != JobState::Reverting || !has_found {
        return Ok(());
    }
    let error = format!("job {} has failed: {}", job.id, job.error);
    note(cx, &work, |status| status.verify_error.clone_from(&error)).await
}

/// Changes the status that reports on the series, if there is one.
async fn note(cx: &Context, work: &Work, change: impl Fn(&mut Status) + Send + Sync) -> SqlResult<()> {
    // A verification of some regions says nothing about the whole backup.
    if !work.restore.without_regions.is_empty() {
        return Ok(());
    }
    let status = records::status(&cx.db, &work.location, &work.database).await?;
    if status.is_some_and(|status| work.series.is_empty() || status.series == work.series) {
        records::update_status(&cx.db, &work.location, &work.database, change).await?;
    }
    Ok(())
}

async fn read_files(sites: &Sites<'_>, restore: &mut Restore<'_>) -> SqlResult<()> {
    let Restore { source, work, .. } = restore;
    let task = Task::Verify(Verify { moment: source.moment, decodes: work.level() == VerifyLevel::Decode });
    let needed = source.sites(&sites.all, &work.restore)?;
    let asked: Vec<_> = needed.iter().map(|site| sites.ask(site, &source.series, task.clone())).collect();
    let answers = try_join_all(asked).await?;

    work.rows = answers.iter().map(|answer| answer.rows).sum();
    work.bytes = answers.iter().map(|answer| answer.bytes).sum();
    work.detail = format!("{} files are whole", answers.iter().map(|answer| answer.files).sum::<u64>());
    Ok(())
}

async fn rehearse(sites: &Sites<'_>, restore: &mut Restore<'_>) -> SqlResult<()> {
    // A schedule verifies unattended, and must not copy rows across a border that was drawn after the backup.
    if let Some(reason) = restore.narrowed_borders().await? {
        restore.work.level = VerifyLevel::Decode as i32;
        read_files(sites, restore).await?;
        restore.work.detail += &format!("; not restored, because {reason}");
        return Ok(());
    }

    let (cx, source) = (sites.cx, &restore.source);
    let is_own = source.about.origin == records::origin(&cx.db).await?;
    if is_own && moment::seconds_between(source.moment, cx.now()) < HELD_AGE_MAX_S {
        let originals: Vec<_> =
            source.databases.iter().flat_map(|(_, database)| domiciles_of(database)).collect();
        sites.worker.hold(&originals, source.moment, AGE_MAX).await?;
    }

    Box::pin(restore.build()).await?;
    let verdict = if is_own {
        Box::pin(compare(restore)).await?
    } else {
        "not compared: another cluster has made the backup"
    };
    let remarks = std::mem::take(&mut restore.work.detail);
    restore.work.detail =
        format!("restored, checked and {verdict}{}{remarks}", if remarks.is_empty() { "" } else { "; " });
    Ok(())
}

/// # Errors
/// XX001: the restored rows are not those that the database had.
async fn compare(restore: &Restore<'_>) -> SqlResult<&'static str> {
    let mut answers = Vec::new();
    for destination in &restore.work.destinations {
        answers.extend(restore.pass(destination, Pass::Compare).await?);
    }

    if let Some(problem) = answers.iter().flat_map(|answer| &answer.problems).next() {
        let text = format!("the backup of {} is wrong: {problem}", moment::text(restore.source.moment));
        return Err(SqlError::new(SqlState::DATA_CORRUPTED, text));
    }
    Ok(match answers.iter().any(|answer| answer.is_collected) {
        true => "not compared: the rows of that moment are not kept any more",
        false => "equal to the database at that moment",
    })
}
