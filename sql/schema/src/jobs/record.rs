//! A job's row: filing, fencing, ending, archiving and collecting it.
//!
//! A transaction that commits for a job may wait long, and the row changes with every renewal meanwhile. So the transaction reads the
//! job's *fence*, a key without a value, and then checks the row from outside. Whoever takes over, pauses or takes back the job changes
//! the row and then writes the fence. Each such transaction thus commits before that write, or not at all.

use super::claim::{self, CLAIM_NS};
use super::failure;
use catalog::TableDescriptor;
use catalog::job::{Job, JobDetails, JobState};
use catalog::reserved::{self, JobIndex};
use futures::future::BoxFuture;
use kv::{Span, Timestamp};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};
use txn::history::Hold;
use txn::{Db, ScanOptions, Transaction};

/// How long SHOW JOBS lists a job after its end.
const KEPT_NS: u64 = 7 * 24 * 3_600 * 1_000_000_000;
const DESCRIPTION_CHARS_MAX: usize = 1_000;
/// Jobs that one request reads, archives or collects.
const PAGE_JOBS: u64 = 500;

/// A job that the router of its statement has claimed already.
pub fn new_job(
    id: u64,
    details: JobDetails,
    statement: &str,
    role_id: u32,
    router_id: u64,
    now: Timestamp,
) -> Job {
    Job {
        format: 1,
        id,
        state: JobState::Running as i32,
        claimed_by: router_id,
        claim_expiration: now.add_ns(CLAIM_NS),
        description: statement.chars().take(DESCRIPTION_CHARS_MAX).collect(),
        owner_role: role_id,
        created: now,
        details: Some(details),
        ..Default::default()
    }
}

/// Writes the row in `txn`.
pub async fn file(txn: &Transaction, job: &Job) -> SqlResult<()> {
    Ok(txn.put(reserved::job_key(job.id), job.encode_to_vec()).await?)
}

/// The jobs that have unfinished changes in a table's descriptor.
pub fn jobs_of(table: &TableDescriptor) -> Vec<u64> {
    let mut ids: BTreeSet<u64> = table.job_ids.iter().copied().collect();
    ids.extend(table.residency_change.as_ref().map(|change| change.job_id));
    ids.extend(table.running_rewrite().map(|rewrite| rewrite.job_id));
    ids.extend(table.scaffolds.iter().map(|scaffold| scaffold.job_id));
    ids.into_iter().filter(|id| *id != 0).collect()
}

pub async fn read(db: &Db, id: u64) -> SqlResult<Option<Job>> {
    match claim::read_row(db, reserved::job_key(id)).await? {
        None => claim::read_row(db, JobIndex::Ended.key(&[id])).await,
        found => Ok(found),
    }
}

/// Changes the row of a job that is not archived, whoever has claimed it.
pub async fn update(db: &Db, id: u64, change: impl Fn(&mut Job)) -> SqlResult<Option<Job>> {
    claim::change_row(db, &reserved::job_key(id), None, change).await
}

/// Makes `txn` fail if `fence_off` comes before its commit. The caller checks the job's row afterwards.
pub async fn read_fence(txn: &Transaction, id: u64) -> SqlResult<()> {
    txn.get(JobIndex::Fence.key(&[id])).await?;
    Ok(())
}

/// Keeps transactions from committing that have checked an earlier state of the row. One may just have committed.
pub async fn fence_off(db: &Db, id: u64) -> SqlResult<()> {
    claim::delete_rows(db, &[JobIndex::Fence.key(&[id])]).await
}

/// Whether the job may still succeed.
pub fn goes_forward(job: &Job) -> bool {
    matches!(job.state(), JobState::Pending | JobState::Running | JobState::PauseRequested | JobState::Paused)
}

/// Records a failure, so that the job is taken back.
pub fn fail(job: &mut Job, error: &SqlError) {
    if goes_forward(job) {
        job.set_state(JobState::Reverting);
        (job.error, job.error_code) = (failure::to_record(job, error), error.code().to_string());
        job.is_error_checked = true;
    }
}

pub fn cancel(job: &mut Job) {
    if goes_forward(job) {
        job.set_state(JobState::CancelRequested);
    }
}

pub fn end(job: &mut Job, state: JobState, now: Timestamp) {
    if job.state().has_ended() {
        return;
    }

    job.set_state(state);
    (job.finished, job.rows_left, job.waiting_for) = (now, None, String::new());
    if state != JobState::Failed {
        job.error.clear();
    }
    if state == JobState::Succeeded {
        job.progress_millionths = 1_000_000;
    }
}

/// Forgets the pass at `read_at`, so that the next one gets a new timestamp.
pub fn end_pass(job: &mut Job, read_at: Timestamp) {
    if job.read_at == read_at {
        (job.read_at, job.done_domiciles) = (Timestamp::ZERO, Vec::new());
    }
}

/// What to tell the client of a job that has stopped without success.
pub fn why_stopped(job: &Job) -> SqlError {
    let id = job.id;
    match job.state() {
        JobState::Failed | JobState::Reverting => failure::recorded(&job.error_code, &job.error),
        JobState::Cancelled | JobState::CancelRequested => {
            SqlError::new(SqlState::QUERY_CANCELED, format!("job {id} was cancelled"))
        }
        JobState::Paused => {
            SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("job {id} is paused"))
                .with_hint(format!("RESUME JOB {id} lets it go on."))
        }
        _ => taken_over(id),
    }
}

pub fn taken_over(id: u64) -> SqlError {
    failure::try_again(format!("another router has taken over job {id}"))
}

/// The jobs that are not archived: the open ones, and those that have just ended.
pub async fn recent(db: &Db) -> SqlResult<Vec<Job>> {
    scan(db, reserved::jobs_span()).await
}

/// As `recent`, without the jobs whose rows a commit is writing. A plain read would push that commit.
pub async fn recent_at_rest(db: &Db) -> SqlResult<Vec<Job>> {
    let now = db.clock().now().to_timestamp();
    let reader = db.begin(txn::TxnOptions { start: Some(now), ..Default::default() });
    let options =
        ScanOptions { keys_max: PAGE_JOBS, wait: kv::request::WaitPolicy::Skip, ..Default::default() };

    let (mut unread, mut jobs) = (Some(reserved::jobs_span()), Vec::new());
    while let Some(span) = unread {
        let page = reader.scan(span, options.clone()).await?;
        for row in &page.rows {
            jobs.push(claim::decode(&row.value)?);
        }
        unread = page.resume;
    }
    Ok(jobs)
}

pub async fn all(db: &Db) -> SqlResult<Vec<Job>> {
    // Jobs move into the archive, so this order misses none.
    let (recent, archived) = (recent(db).await?, scan(db, JobIndex::Ended.span()).await?);
    let by_id: BTreeMap<u64, Job> = recent.into_iter().chain(archived).map(|job| (job.id, job)).collect();
    Ok(by_id.into_values().collect())
}

/// The ids of the jobs whose stored errors may quote a row.
pub fn jobs_with_unverified_errors(db: &Db) -> BoxFuture<'_, SqlResult<Vec<u64>>> {
    Box::pin(async move {
        Ok(all(db).await?.into_iter().filter(failure::may_quote_row).map(|job| job.id).collect())
    })
}

async fn scan(db: &Db, span: Span) -> SqlResult<Vec<Job>> {
    let (mut unread, mut jobs) = (Some(span), Vec::new());
    while let Some(span) = unread {
        let page = db.scan(span, ScanOptions { keys_max: PAGE_JOBS, ..Default::default() }).await?;
        for row in &page.rows {
            jobs.push(claim::decode(&row.value)?);
        }
        unread = page.resume;
    }
    Ok(jobs)
}

/// Moves ended jobs out of the span that routers scan. Two routers may do so at once. Releases before 0.4 do not know the archive.
pub async fn archive(db: &Db, ended: &[Job]) -> SqlResult<()> {
    for page in ended.chunks(PAGE_JOBS as usize) {
        let moved = db.run(Default::default(), |txn| async move {
            for job in page {
                let by_time = JobIndex::EndedByTime.key(&[job.finished.wall_ns, job.id]);
                txn.delete(reserved::job_key(job.id)).await?;
                txn.put(JobIndex::Ended.key(&[job.id]), job.encode_to_vec()).await?;
                txn.put(by_time, job.id.encode_to_vec()).await?;
                if job.has_hold {
                    txn.delete(Hold::key_of(&job.hold_owner())).await?;
                }
            }
            Ok(())
        });
        moved.await?;
    }
    Ok(())
}

/// Deletes a page of the jobs that ended more than `KEPT_NS` ago.
pub async fn collect(db: &Db, now: Timestamp) -> SqlResult<()> {
    let end = JobIndex::EndedByTime.key(&[now.wall_ns.saturating_sub(KEPT_NS)]);
    let expired = Span::new(JobIndex::EndedByTime.key(&[]), end);
    let page = db.scan(expired, ScanOptions { keys_max: PAGE_JOBS, ..Default::default() }).await?;

    let mut keys = Vec::new();
    for row in page.rows {
        keys.extend([JobIndex::Ended.key(&[claim::decode(&row.value)?]), row.key]);
    }
    claim::delete_rows(db, &keys).await
}
