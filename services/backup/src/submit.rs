//! Files the job of a statement, and answers with its row.

use crate::context::Context;
use crate::failure::{name_taken, no_database};
use crate::moment::{self, DAY_S};
use crate::options::Waiting;
use crate::records::{self, Subject};
use catalog::Feature;
use catalog::backup::{BackupIndex, Label, RestoredGoal, Work, WorkKind};
use catalog::job::{Job, JobState, ServiceJob, ServiceKind};
use datum::Datum;
use prost::Message;
use schema::DdlSession;
use tables::error::{SqlError, SqlResult};
use txn::Transaction;

/// An ended job is forgotten after a week. Only labels of this age can have lost theirs.
const LABEL_AGE_S: u64 = 7 * DAY_S;
/// Old labels that one statement looks at.
const FORGOTTEN_MAX: usize = 16;

/// A job that is still to be filed.
pub async fn new_job(cx: &Context, work: &Work, description: &str, role_id: u32) -> SqlResult<Job> {
    let details = ServiceJob {
        is_standing: work.kind() == WorkKind::Schedule,
        state: work.encode_to_vec().into(),
        kind: ServiceKind::Backup as i32,
    };
    cx.jobs.new_job(details, description, role_id).await
}

pub async fn submit(
    cx: &Context,
    session: &DdlSession,
    work: Work,
    waiting: Waiting,
) -> SqlResult<Vec<Datum>> {
    row(&run(cx, session, work, waiting).await?)
}

/// Files the job, and returns it as it is after the wait.
pub async fn run(cx: &Context, session: &DdlSession, work: Work, waiting: Waiting) -> SqlResult<Job> {
    let id = match labelled(cx, &work.label).await? {
        Some(id) => id,
        None => {
            check(cx, &work).await?;
            let job = new_job(cx, &work, &session.statement, session.role_id).await?;
            let (job, label) = (&job, work.label.as_str());
            records::transact(&cx.db, |txn| Box::pin(file(cx, txn, job, label))).await?
        }
    };

    match waiting {
        Waiting::UntilEnd => cx.jobs.finish(id).await?,
        Waiting::Detached => cx.jobs.wake(),
    }
    cx.jobs.read(id).await?.ok_or_else(|| SqlError::internal(format!("job {id} is gone")))
}

/// Refuses at once what the job would fail at.
async fn check(cx: &Context, work: &Work) -> SqlResult<()> {
    if work.kind() != WorkKind::Clone {
        records::sites(&cx.db, &work.location).await?;
    }
    let options = &work.restore;
    let gated = [
        ("EXPLAIN RESTORE", work.kind() == WorkKind::Explain),
        ("the option without_regions", !options.without_regions.is_empty()),
        ("the option survive", options.goal() != RestoredGoal::Original),
        ("the option into_db", !options.into_database.is_empty()),
    ];
    if let Some((name, _)) = gated.into_iter().find(|(_, is_used)| *is_used) {
        schema::cluster_version(&cx.db).await?.require(Feature::Of0_10(name))?;
    }

    let new_name = if work.restore.new_name.is_empty() { &work.database } else { &work.restore.new_name };
    match work.kind() {
        WorkKind::Full | WorkKind::Incremental if work.asked_moment.is_zero() => {
            Subject::present(cx, &work.database).await.map(drop)
        }
        WorkKind::Restore if !options.into_database.is_empty() => {
            let exists = records::is_taken(&cx.db, &options.into_database).await?;
            if exists { Ok(()) } else { Err(no_database(&options.into_database)) }
        }
        WorkKind::Restore if !new_name.is_empty() => match records::is_taken(&cx.db, new_name).await? {
            true => Err(name_taken(
                new_name,
                "the option new_db_name gives it another name, and into_db adds TABLES to it",
            )),
            false => schema::check_database_name(new_name),
        },
        _ => Ok(()),
    }
}

/// The job that has this label. On the way it deletes labels whose jobs are forgotten.
async fn labelled(cx: &Context, label: &str) -> SqlResult<Option<u64>> {
    if label.is_empty() {
        return Ok(None);
    }
    let (key, now) = (BackupIndex::Labels.key(&[label]), cx.now());
    let mut old =
        records::scan_in::<Label>(&records::reader(&cx.db, now), BackupIndex::Labels.span(&[])).await?;
    old.retain(|(_, row)| moment::seconds_between(row.created, now) >= LABEL_AGE_S);
    old.sort_by_key(|(own, _)| *own != key);
    old.truncate(FORGOTTEN_MAX);

    for (key, row) in old {
        if cx.jobs.read(row.job_id).await?.is_none() {
            let key = &key;
            records::transact(&cx.db, |txn| {
                Box::pin(async move {
                    if records::get_in::<Label>(&txn, key.clone()).await? == Some(row) {
                        txn.delete(key.clone()).await?;
                    }
                    Ok(())
                })
            })
            .await?;
        }
    }
    Ok(records::get::<Label>(&cx.db, key).await?.map(|row| row.job_id))
}

/// Returns the id of the job, or of one that has taken its label meanwhile.
async fn file(cx: &Context, txn: Transaction, job: &Job, label: &str) -> SqlResult<u64> {
    if !label.is_empty() {
        let key = BackupIndex::Labels.key(&[label]);
        if let Some(other) = records::get_in::<Label>(&txn, key.clone()).await? {
            return Ok(other.job_id);
        }
        txn.put(key, Label { job_id: job.id, created: job.created }.encode_to_vec()).await?;
    }
    cx.jobs.file(&txn, job).await?;
    Ok(job.id)
}

/// For `BackupStatement::columns`.
fn row(job: &Job) -> SqlResult<Vec<Datum>> {
    let work = records::work_of(job)?;
    let bigint = |number: u64| Datum::Int8(i64::try_from(number).unwrap_or(i64::MAX));
    let text = |text: &str| if text.is_empty() { Datum::Null } else { Datum::text(text) };
    let state = if job.state() == JobState::Pending { JobState::Running } else { job.state() };
    Ok(vec![
        bigint(job.id),
        text(state.name()),
        text(work.kind().name()),
        text(&work.series),
        moment::datum(work.moment),
        bigint(work.rows),
        bigint(work.bytes),
        text(if job.error.is_empty() { &work.detail } else { &job.error }),
    ])
}
