//! Jobs: long schema changes as rows that any router may claim. A claim lapses when its worker dies; the next worker goes on
//! from the state that the descriptors and the job's row show. What it does to descriptors is in `steps`.
//!
//! Rows that may not leave their region are read by a router there, while the job's own worker waits (`errands`).

use super::errands;
use super::steps;
use super::store::KvCatalogStore;
use crate::seam::{DdlOutcome, DdlSession};
use catalog::job::{Job, JobDetails, JobState};
use catalog::reserved;
use catalog::rights::Need;
use datum::{Datum, DatumError};
use kv::{Bytes, DomicileId, Key, Timestamp, request::WaitPolicy};
use prost::Message;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::task::JoinSet;
use txn::{Db, ScanOptions, Transaction, TxnError};

/// How long a claim holds without renewal.
pub(super) const CLAIM_NS: u64 = 10_000_000_000;
/// How often a worker renews its claim and looks for wishes; for those that its own router was told, at once.
const RENEW: Duration = Duration::from_secs(2);
/// An older pass begins anew if its hold has expired: cells keep what rows were for four hours.
const READABLE_NS: u64 = 3 * 3_600 * 1_000_000_000;
/// How often a router looks for jobs whose worker died; for those that it was told to resume, at once.
const ADOPT: Duration = Duration::from_secs(10);
/// Jobs whose worker died that one router works on at once.
const ADOPTED_MAX: usize = 8;
/// How often somebody who waits for another's job looks.
pub(super) const WATCH: Duration = Duration::from_millis(200);

fn decode(bytes: &[u8]) -> SqlResult<Job> {
    Job::decode(bytes).map_err(|e| SqlError::internal(format!("a job's row is malformed: {e}")))
}

fn state_of(job: &Job) -> JobState {
    JobState::try_from(job.state).unwrap_or(JobState::Failed)
}

async fn read(db: &Db, id: u64) -> SqlResult<Option<Job>> {
    db.get(reserved::job_key(id)).await?.map(|b| decode(&b)).transpose()
}

/// Changes a job's row; `change` says whether there is something to write, and may be asked again.
async fn update(db: &Db, id: u64, change: impl Fn(&mut Job) -> bool) -> SqlResult<Option<Job>> {
    change_row(db, reserved::job_key(id), None, change).await
}
/// Changes a row of the system domicile as `update` does. One that is likely to be as it was `seen` is not read again first.
///
/// Not in a transaction: others look at the rows of jobs all the time, and would push one from a distant region on and on.
pub(super) async fn change_row<R: Message + Default>(
    db: &Db,
    key: Key,
    seen: Option<&R>,
    change: impl Fn(&mut R) -> bool,
) -> SqlResult<Option<R>> {
    let mut seen = seen.map(|row| Bytes::from(row.encode_to_vec()));
    loop {
        let is_seen = seen.is_some();
        let old = match seen.take() {
            None => db.get(key.clone()).await?,
            seen => seen,
        };
        let Some(old) = old else { return Ok(None) };
        let mut row = R::decode(&old[..])
            .map_err(|e| SqlError::internal(format!("a row of the system's jobs is malformed: {e}")))?;
        if change(&mut row) {
            match db.cput(key.clone(), row.encode_to_vec(), Some(old)).await {
                Ok(()) => return Ok(Some(row)),
                // It is not as it was, or the answer to a first try was lost.
                Err(TxnError::ConditionFailed { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        } else if !is_seen {
            return Ok(Some(row));
        }
    }
}

pub(super) async fn locked(txn: &Transaction, key: kv::Key) -> Result<Option<kv::Bytes>, TxnError> {
    Ok(txn.get_for_update(key, WaitPolicy::Block).await?.value)
}

/// Works on a job, or waits while another router does, until it has ended.
///
/// # Errors
/// Why it failed or was cancelled, for the client that made it. 55000 if it is paused.
pub async fn run_to_end(store: Arc<KvCatalogStore>, id: u64) -> SqlResult<()> {
    // In a task of its own: a client that goes away does not stop the job.
    let worker = store.clone();
    let working = tokio::spawn(async move {
        // A job runs those on which it builds, and the claim of a new job does not tell two callers on one router apart.
        let is_first = worker.working.lock().insert(id);
        if !is_first {
            return None;
        }
        let worked = work(&worker, id).await;
        worker.working.lock().remove(&id);

        worked.unwrap_or_else(|error| {
            tracing::warn!(job = id, error = %error.0.message, "a job could not be worked on; it will be adopted");
            None
        })
    });
    // The job's row has no values: only who worked on it can name the key in its way.
    if let Ok(Some(ended)) = working.await {
        return ended;
    }
    loop {
        // Its statement may have been taken back by a savepoint.
        let Some(job) = read(&store.db, id).await? else { return Ok(()) };
        match state_of(&job) {
            JobState::Succeeded => return Ok(()),
            JobState::Failed => return Err(failure(&job.error_code, job.error)),
            JobState::Cancelled => {
                return Err(SqlError::new(SqlState::QUERY_CANCELED, format!("job {id} was cancelled")));
            }
            JobState::Paused => {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("job {id} is paused"),
                )
                .with_hint(format!("RESUME JOB {id} lets it go on.")));
            }
            _ => tokio::time::sleep(WATCH / 4).await,
        }
    }
}

/// Looks for jobs that nobody works on, now and then.
pub async fn adopt_forever(store: Arc<KvCatalogStore>) {
    // Side by side: one may wait for rows of a region that has no router now.
    let mut adopted = JoinSet::new();
    let mut wish = store.wishes.notified();
    loop {
        tokio::select! {
            () = tokio::time::sleep(ADOPT) => {}
            () = wish => {}
        }
        // What comes while the rows are read is heard, too.
        wish = store.wishes.notified();
        while adopted.try_join_next().is_some() {}
        let found = match pending(&store).await {
            Ok(found) => found,
            Err(error) => {
                tracing::warn!(error = %error.0.message, "jobs could not be read");
                continue;
            }
        };
        for id in found.into_iter().take(ADOPTED_MAX.saturating_sub(adopted.len())) {
            let store = store.clone();
            adopted.spawn(async move {
                if let Err(error) = work(&store, id).await {
                    tracing::warn!(job = id, error = %error.0.message, "a job could not be worked on; it will be tried again");
                }
            });
        }
    }
}

/// Jobs without a worker.
async fn pending(store: &KvCatalogStore) -> SqlResult<Vec<u64>> {
    let now = store.db.clock().now().to_timestamp();
    let page = store.db.scan(reserved::jobs_span(), ScanOptions::default()).await?;
    let mut out = Vec::new();
    for row in &page.rows {
        let job = decode(&row.value)?;
        if wants_worker(&job, now) {
            out.push(job.id);
        }
    }
    Ok(out)
}

fn wants_worker(job: &Job, now: Timestamp) -> bool {
    is_open(job) && (job.claimed_by == 0 || now > job.claim_expiration)
}
fn is_open(job: &Job) -> bool {
    matches!(
        state_of(job),
        JobState::Pending
            | JobState::Running
            | JobState::CancelRequested
            | JobState::Reverting
            | JobState::PauseRequested
    )
}

/// Whether a job has not begun its pass anew since then.
pub(super) async fn is_same_pass(db: &Db, id: u64, read_at: Timestamp) -> SqlResult<bool> {
    Ok(read(db, id).await?.is_some_and(|job| job.read_at == read_at))
}
/// For who reads what rows were at a time that is not kept any more: the job is tried again.
pub(super) fn begins_anew() -> SqlError {
    let text = "what rows were when the job began to read them is not kept any more; it begins anew";
    SqlError::new(SqlState::SERIALIZATION_FAILURE, text)
}

/// A job while it goes on with its pass over what rows were at `read_at`: not if it is taken back, unless rows go back, or has begun anew.
pub(super) async fn in_pass(db: &Db, id: u64, read_at: Timestamp) -> SqlResult<Option<Job>> {
    let goes_on = |job: &Job| match state_of(job) {
        JobState::Running => true,
        JobState::CancelRequested | JobState::Reverting => matches!(
            job.details,
            Some(JobDetails::PlaceRows(_) | JobDetails::ReplaceModule(_) | JobDetails::ChangeRegion(_))
        ),
        _ => false,
    };
    Ok(read(db, id).await?.filter(|job| job.read_at == read_at && goes_on(job)))
}

/// Whether what rows were at `read_at` is soon not to be read any more.
pub(super) fn is_past(read_at: Timestamp, now: Timestamp) -> bool {
    now > read_at.add_ns(READABLE_NS)
}

/// Begins a pass over rows, or goes on with one: gives the job's row, which says when they are read and which domiciles are done.
///
/// # Errors
/// The job has no row any more; others of the store.
pub(super) async fn begin_pass(db: &Db, job: &Job) -> SqlResult<Job> {
    let now = db.clock().now().to_timestamp();
    let is_old = !job.read_at.is_zero() && is_past(job.read_at, now);
    let kept = (is_old && txn::history::is_kept(db, job.read_at).await?).then_some(job.read_at);
    let begin = move |job: &mut Job| {
        let is_new = job.read_at.is_zero() || (is_past(job.read_at, now) && kept != Some(job.read_at));
        if is_new {
            (job.read_at, job.done_domiciles) = (now, Vec::new());
        }
        is_new
    };
    let begun = change_row(db, reserved::job_key(job.id), Some(job), begin).await?;
    begun.ok_or_else(|| SqlError::internal(format!("job {} has no row", job.id)))
}

/// Notes that the rows of a domicile are done. Does nothing if another pass goes on by now, of which a worker that was cut off knows
/// nothing; nor does `end_pass`.
pub(super) async fn note_done(db: &Db, id: u64, read_at: Timestamp, domicile: DomicileId) -> SqlResult<()> {
    update(db, id, move |job| {
        let is_news = job.read_at == read_at && !job.done_domiciles.contains(&domicile.0);
        if is_news {
            job.done_domiciles.push(domicile.0);
        }
        is_news
    })
    .await?;
    Ok(())
}

/// The job has done a pass over the rows of all domiciles, or must begin it anew. `seen`: its row during the pass.
pub(super) async fn end_pass(db: &Db, id: u64, read_at: Timestamp, seen: Option<&Job>) -> SqlResult<()> {
    let end = move |job: &mut Job| {
        let is_same = job.read_at == read_at;
        if is_same {
            (job.read_at, job.done_domiciles) = (Timestamp::ZERO, Vec::new());
            if state_of(job) != JobState::Reverting {
                job.error.clear(); // what it has waited for
            }
        }
        is_same
    };
    change_row(db, reserved::job_key(id), seen, end).await?;
    Ok(())
}

/// Says in SHOW JOBS what a job waits for; empty: for nothing.
pub(super) async fn show_waiting(db: &Db, id: u64, text: &str) -> SqlResult<()> {
    let text = text.to_owned();
    let show = move |job: &mut Job| {
        let changes = state_of(job) != JobState::Reverting && job.error != text;
        if changes {
            job.error.clone_from(&text);
        }
        changes
    };
    update(db, id, show).await?;
    Ok(())
}

/// Why a job failed, for a row that all regions have: a message about data names a value.
pub(super) fn without_values(error: &SqlError) -> String {
    match error.code().0.starts_with("22") {
        true => "a stored row holds a value that does not fit".to_owned(),
        false => error.0.message.clone(),
    }
}

/// For what a policy or an expression says of a stored row: it may name values, so it is the detail, which the job's row does not keep.
pub(super) fn about_row(text: String, said: DatumError) -> SqlError {
    let said = SqlError::from(said);
    SqlError::new(said.code(), text).with_detail(said.0.message)
}

/// Whether nobody has claimed a job but a statement of this router, which has made it.
pub(super) fn is_new(store: &KvCatalogStore, job: &Job) -> bool {
    job.claimed_by == store.options.router_id && job.claim_expiration == job.created.add_ns(CLAIM_NS)
}

/// Claims the job and works on it; does nothing if another has it. Returns how it has succeeded or failed, if it has.
async fn work(store: &Arc<KvCatalogStore>, id: u64) -> SqlResult<Option<SqlResult<()>>> {
    let me = store.options.router_id;
    let now = store.db.clock().now().to_timestamp();
    let claim = move |job: &mut Job| {
        let ends_soon = job.claim_expiration < now.add_ns(CLAIM_NS / 2);
        let mine = wants_worker(job, now) || is_new(store, job) && ends_soon;
        if mine {
            job.claimed_by = me;
            job.claim_expiration = now.add_ns(CLAIM_NS);
            if state_of(job) == JobState::Pending {
                job.state = JobState::Running as i32;
            }
        }
        mine
    };
    let Some(job) = update(&store.db, id, claim).await? else { return Ok(None) };
    if !is_new(store, &job) && (job.claimed_by != me || job.claim_expiration != now.add_ns(CLAIM_NS)) {
        return Ok(None);
    }
    let worked = match state_of(&job) {
        // A worker before this one may have begun to take it back: what is half gone is not built on.
        JobState::CancelRequested => Ok(JobState::CancelRequested),
        JobState::PauseRequested => Ok(JobState::Paused),
        JobState::Reverting => Err(failure(&job.error_code, job.error.clone())),
        _ => tokio::select! {
            biased;
            stopped = keep_claim(store, id) => stopped,
            done = steps::run(store, &job) => match done {
                Ok(()) => Ok(JobState::Succeeded),
                Err(error) => Err(super::outage::judge(store, &job, error).await),
            },
        },
    };
    // Other routers must not go on with what is taken back, and what they have done for it counts no more.
    let take_back = async {
        if let Some(Job { read_at, .. }) = read(&store.db, id).await? {
            end_pass(&store.db, id, read_at, None).await?;
        }
        errands::recall(&store.db, id).await?;
        steps::revert(store, &job).await
    };
    let end = match worked {
        Ok(JobState::Succeeded) => (JobState::Succeeded, None),
        Ok(JobState::Paused) => {
            if while_claimed(store, id, errands::recall(&store.db, id)).await?.is_none() {
                return Ok(None);
            }
            (JobState::Paused, None)
        }
        Ok(JobState::CancelRequested) => match while_claimed(store, id, take_back).await? {
            None => return Ok(None),
            Some(true) => (JobState::Cancelled, None),
            Some(false) => (JobState::Succeeded, None),
        },
        Ok(_) => return Ok(None),
        // Nothing is known to be wrong with the change itself: let it be tried again.
        Err(error) if is_transient(&error) => {
            update(&store.db, id, move |job| {
                let mine = job.claimed_by == me;
                if mine {
                    job.claimed_by = 0;
                }
                mine
            })
            .await?;
            return Err(error);
        }
        Err(error) => {
            let (why, code) = (without_values(&error), error.code().0);
            let failing = update(&store.db, id, move |job| {
                let mine = job.claimed_by == me;
                if mine {
                    job.state = JobState::Reverting as i32;
                    (job.error, job.error_code) = (why.clone(), code.to_owned());
                }
                mine
            });
            failing.await?;
            if while_claimed(store, id, take_back).await?.is_none() {
                return Ok(None);
            }
            (JobState::Failed, Some(error))
        }
    };
    let finished = store.db.clock().now().to_timestamp();
    let (state, error) = end;
    let ended = change_row(&store.db, reserved::job_key(id), Some(&job), move |job: &mut Job| {
        if job.claimed_by != me {
            return false;
        }
        job.claimed_by = 0;
        if state != JobState::Failed {
            job.error.clear();
        }
        if state == JobState::Paused {
            // Unless somebody has another wish by now.
            if state_of(job) == JobState::PauseRequested {
                job.state = state as i32;
            }
            return true;
        }
        job.state = state as i32;
        job.finished = finished;
        if state == JobState::Succeeded {
            job.progress_millionths = 1_000_000;
        }
        true
    })
    .await?;
    if state == JobState::Paused && ended.as_ref().is_some_and(is_open) {
        store.wishes.notify_waiters(); // it was resumed meanwhile
    }
    let is_mine = ended.is_some_and(|job| job.finished == finished);
    Ok(match (state, error) {
        (JobState::Succeeded, _) if is_mine => Some(Ok(())),
        (_, Some(error)) if is_mine => Some(Err(error)),
        _ => None,
    })
}

/// Why a job has failed, as a row says it.
pub(super) fn failure(code: &str, text: String) -> SqlError {
    SqlError::new(SqlState::from_code(code).unwrap_or(SqlState::INTERNAL_ERROR), text)
}

/// Does the last of a job while its claim is renewed: nobody pauses that, nor cancels it a second time. `None`: another worker has
/// the job now.
async fn while_claimed<T>(
    store: &Arc<KvCatalogStore>,
    id: u64,
    last: impl Future<Output = SqlResult<T>>,
) -> SqlResult<Option<T>> {
    let lost = async {
        while keep_claim(store, id).await? != JobState::Pending {}
        Ok(None)
    };
    tokio::select! {
        biased;
        lost = lost => lost,
        done = last => done.map(Some),
    }
}

pub(super) fn is_transient(error: &SqlError) -> bool {
    let class = &error.code().0[..2];
    matches!(class, "40" | "08" | "57" | "53")
}

/// Renews the claim; returns when the job is to stop (Paused, CancelRequested) or the claim is lost (Pending).
async fn keep_claim(store: &Arc<KvCatalogStore>, id: u64) -> SqlResult<JobState> {
    let me = store.options.router_id;
    let mut wish = store.wishes.notified();
    loop {
        tokio::select! {
            () = tokio::time::sleep(RENEW) => {}
            () = wish => {}
        }
        // What comes while the row is read is heard, too.
        wish = store.wishes.notified();
        let expiration = store.db.clock().now().to_timestamp().add_ns(CLAIM_NS);
        let renew = move |job: &mut Job| {
            let mine = job.claimed_by == me;
            if mine {
                job.claim_expiration = expiration;
            }
            mine
        };
        let Some(job) = update(&store.db, id, renew).await? else { return Ok(JobState::Pending) };
        match state_of(&job) {
            _ if job.claimed_by != me => return Ok(JobState::Pending),
            JobState::PauseRequested => return Ok(JobState::Paused),
            JobState::CancelRequested => return Ok(JobState::CancelRequested),
            _ => {}
        }
    }
}

/// Whether somebody wants a job to stop, by its row.
pub(super) fn is_to_stop(row: &[u8]) -> bool {
    let stops = |job: Job| matches!(state_of(&job), JobState::PauseRequested | JobState::CancelRequested);
    Job::decode(row).is_ok_and(stops)
}

/// Whether a router has a job, by its row: one that was cut off for a while may not know that another has it now.
pub(super) fn is_claimed_by(row: &[u8], router: u64) -> bool {
    Job::decode(row).is_ok_and(|job| job.claimed_by == router)
}

pub(super) async fn report(db: &Db, id: u64, millionths: u32) -> SqlResult<()> {
    update(db, id, move |job| {
        let more = millionths > job.progress_millionths;
        job.progress_millionths = job.progress_millionths.max(millionths);
        more
    })
    .await?;
    Ok(())
}

// ---- what people ask ----

fn time(at: Timestamp) -> Datum {
    /// Seconds from 1970 to 2000, PostgreSQL's epoch.
    const EPOCH_SECONDS: i64 = 946_684_800;
    if at.is_zero() {
        return Datum::Null;
    }
    let micros = i64::try_from(at.wall_ns / 1_000).unwrap_or(i64::MAX);
    Datum::Timestamptz(micros.saturating_sub(EPOCH_SECONDS * 1_000_000))
}

/// SHOW JOBS: id, description, state, progress, created, finished, error.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn show(db: &Db, session: &DdlSession) -> SqlResult<DdlOutcome> {
    let page = db.scan(reserved::jobs_span(), ScanOptions::default()).await?;
    let mut rows = Vec::new();
    let mut jobs = page.rows.iter().map(|row| decode(&row.value)).collect::<SqlResult<Vec<_>>>()?;
    jobs.sort_by_key(|job| Reverse((job.created, job.id)));
    for job in jobs {
        if session.catalog.may(Need::Observe(job.owner_role)).is_err() {
            continue;
        }
        rows.push(vec![
            Datum::Int8(i64::try_from(job.id).unwrap_or(i64::MAX)),
            Datum::text(&job.description),
            Datum::text(state_of(&job).name()),
            Datum::Float8(f64::from(job.progress_millionths) / 1e6),
            time(job.created),
            time(job.finished),
            if job.error.is_empty() { Datum::Null } else { Datum::text(&job.error) },
        ]);
    }
    Ok(DdlOutcome { tag: format!("SHOW {}", rows.len()), rows, ..Default::default() })
}

/// What a person wants of a job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    Pause,
    Resume,
    Cancel,
}

/// PAUSE, RESUME, CANCEL JOB.
///
/// # Errors
/// For the client.
pub async fn request(
    store: &KvCatalogStore,
    session: &DdlSession,
    id: i64,
    wish: Wish,
) -> SqlResult<DdlOutcome> {
    let db = &store.db;
    let missing = || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("job {id} does not exist"));
    let key = u64::try_from(id).map_err(|_| missing())?;
    let job = read(db, key).await?.ok_or_else(missing)?;
    session.catalog.may(Need::Own(catalog::rights::Object::owned("job", &id.to_string(), job.owner_role)))?;

    let next = move |state: JobState| match (wish, state) {
        (Wish::Pause, JobState::Pending) => Some(JobState::Paused),
        (Wish::Pause, JobState::Running) => Some(JobState::PauseRequested),
        (Wish::Resume, JobState::Paused) => Some(JobState::Pending),
        // Its worker may never hear of the pause, nor may those who work for it.
        (Wish::Resume, JobState::PauseRequested) => Some(JobState::Running),
        (
            Wish::Cancel,
            JobState::Pending | JobState::Running | JobState::Paused | JobState::PauseRequested,
        ) => Some(JobState::CancelRequested),
        _ => None,
    };
    let changed = update(db, key, move |job| match next(state_of(job)) {
        Some(state) => {
            job.state = state as i32;
            true
        }
        None => false,
    })
    .await?
    .ok_or_else(missing)?;
    store.wishes.notify_waiters();
    let reached = state_of(&changed);
    let verb = match wish {
        Wish::Pause => "PAUSE JOB",
        Wish::Resume => "RESUME JOB",
        Wish::Cancel => "CANCEL JOB",
    };
    if next(state_of(&job)).is_none() {
        return Err(SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            format!("job {id} is {}, so {verb} cannot be done", reached.name()),
        ));
    }
    Ok(DdlOutcome { tag: verb.to_owned(), ..Default::default() })
}
