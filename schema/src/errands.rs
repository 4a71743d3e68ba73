//! What a job does with the rows of one domicile. Domiciles are worked on side by side: by the job's own worker, or as an *errand* by
//! a router of the region that alone may read the rows.
//!
//! ```text
//! the job's worker                /system/errand                a router of the region
//! asks                  ------->  region, job, domicile  <----  looks, claims it, works
//! waits                 <-------  done, or why not       <----
//! recalls, if the job is to end   recalled               ---->  stops, and takes it away
//! ```
//! Errors come without values: an errand's row lies in all regions.

use super::pass::Part;
use super::store::KvCatalogStore;
use super::{
    backfill, fill_column, jobs, outage, place_rows, regions, replace_module, rewrite_tables, steps,
    validate_foreign_key,
};
use catalog::job::{Errand, Job, JobDetails};
use catalog::reserved;
use futures::future::try_join_all;
use kv::{DomicileId, Key, Timestamp};
use prost::Message;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use txn::{Db, ScanOptions, TxnError};

/// How often a router looks for errands.
const LOOK: Duration = Duration::from_millis(500);
/// The same while one is likely: jobs ask several times. Also how often a worker looks that waits for others.
const LOOK_AGAIN: Duration = Duration::from_millis(50);
/// How long that is so.
const EXPECT: Duration = Duration::from_secs(10);
/// A worker that takes over does again what took less.
const NOTED_AFTER: Duration = Duration::from_secs(2);
/// SHOW JOBS names a region whose routers have not begun after this.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long a claim holds without renewal, and how often it is renewed.
const CLAIM_NS: u64 = 10_000_000_000;
const RENEW: Duration = Duration::from_secs(1);
/// What failed for no fault of the rows is tried again after this.
const PAUSE_NS: u64 = 1_000_000_000;
/// Errands that one router works on at once.
const AT_ONCE_MAX: usize = 8;

/// Rows that only routers of one region may read.
struct Elsewhere {
    region: String,
    key: Key,
    errand: Errand,
}

/// What may be said of rows of another region: nothing of what they hold.
fn from_abroad(mut error: SqlError) -> SqlError {
    error.0.message = jobs::without_values(&error);
    error.0.detail = None;
    error
}

/// Does the job's work with the rows of these domiciles.
///
/// # Errors
/// The first one that comes up; the others stop, those of other routers when the job recalls them.
pub async fn everywhere(store: &Arc<KvCatalogStore>, job: &Job, domiciles: Vec<DomicileId>) -> SqlResult<()> {
    let begun = Instant::now();
    let rows = try_join_all(domiciles.iter().map(|domicile| store.domicile(*domicile)));
    let (pass, rows) = tokio::try_join!(jobs::begin_pass(&store.db, job), rows)?;
    let read_at = pass.read_at;
    let (mut here, mut elsewhere) = (Vec::new(), Vec::new());
    for (domicile, row) in
        domiciles.into_iter().zip(rows).filter(|(d, _)| !pass.done_domiciles.contains(&d.0))
    {
        let row = row.unwrap_or_default();
        let Some(region) = row.regions.first().filter(|_| row.is_hidden_from(&store.options.region)) else {
            here.push((domicile, row.home().is_none_or(|home| home == store.options.region)));
            continue;
        };
        let region = region.clone();
        let key = reserved::errand_key(&region, job.id, domicile);
        let errand = Errand { job_id: job.id, domicile_id: domicile.0, read_at, ..Default::default() };
        elsewhere.push(Elsewhere { region, key, errand });
    }
    let own = here.into_iter().map(|(domicile, is_near)| async move {
        let worked = work_in(store, job, Part { job: job.id, domicile, at: read_at }).await;
        worked.map_err(|error| if is_near { error } else { from_abroad(error) })?;
        match begun.elapsed() > NOTED_AFTER {
            true => jobs::note_done(&store.db, job.id, read_at, domicile).await,
            false => Ok(()),
        }
    });
    let all = async { tokio::try_join!(try_join_all(own), have_done(&store.db, &elsewhere)) };
    txn::history::keep(&store.db, read_at, Box::pin(all)).await?;
    let asked = elsewhere.into_iter().map(|e| e.key).collect();
    tokio::try_join!(jobs::end_pass(&store.db, job.id, read_at, Some(&pass)), forget(&store.db, asked))?;
    tracing::debug!(job = job.id, whole = ?begun.elapsed(), "a job is done with all rows");
    Ok(())
}

/// Asks the routers of other regions, and waits until all have done it. What they did in this pass for a worker before this one is not
/// done again.
///
/// # Errors
/// Why one of them failed; 57P03: one has waited for a router for so long that the rows of then cannot be read any more.
async fn have_done(db: &Db, errands: &[Elsewhere]) -> SqlResult<()> {
    let (begun, mut open, mut shown) = (Instant::now(), errands.iter().collect::<Vec<_>>(), String::new());
    let mut is_first = true;
    loop {
        let now = db.clock().now().to_timestamp();
        let Some(Errand { job_id, read_at, .. }) = open.first().map(|wanted| &wanted.errand) else {
            return Ok(());
        };
        let asked = open
            .drain(..)
            .map(|wanted| async move { ask(db, wanted, is_first).await.map(|errand| (wanted, errand)) });
        let (is_same, asked) =
            tokio::try_join!(jobs::is_same_pass(db, *job_id, *read_at), try_join_all(asked))?;
        if !is_same {
            return Err(jobs::begins_anew());
        }
        is_first = false;
        let mut waits = BTreeSet::new();
        for (wanted, errand) in asked {
            if !errand.done {
                open.push(wanted);
                if is_free(&errand, now) {
                    waits.insert(match errand.error.is_empty() {
                        true => format!("waits for a router in {}", wanted.region),
                        false => format!("{} tries again: {}", wanted.region, errand.error),
                    });
                }
            } else if !errand.error_code.is_empty() {
                return Err(jobs::failure(&errand.error_code, errand.error));
            }
        }
        if open.is_empty() {
            return Ok(());
        }
        let missing = match begun.elapsed() > PATIENCE {
            true => waits.into_iter().collect::<Vec<_>>().join("; "),
            false => String::new(),
        };
        if missing != shown {
            let regions: Vec<String> = open.iter().map(|wanted| wanted.region.clone()).collect();
            outage::must_answer(db, &regions).await?;
            jobs::show_waiting(db, *job_id, &missing).await?;
            shown.clone_from(&missing);
        }
        if !missing.is_empty() && jobs::is_past(*read_at, now) {
            // A region without a router must not keep the whole cluster from collecting for ever.
            txn::history::give_up(db, *read_at).await?;
            return Err(SqlError::new(SqlState::CANNOT_CONNECT_NOW, missing));
        }
        sleep(if begun.elapsed() < EXPECT { LOOK_AGAIN } else { LOOK }).await;
    }
}
/// The errand as it stands; it is put there first if nobody has, or only in a pass that was given up.
async fn ask(db: &Db, wanted: &Elsewhere, is_first: bool) -> SqlResult<Errand> {
    // Mostly nobody has asked before.
    if is_first {
        match db.cput(wanted.key.clone(), wanted.errand.encode_to_vec(), None).await {
            Ok(()) => return Ok(wanted.errand.clone()),
            Err(TxnError::ConditionFailed { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let stored = db.get(wanted.key.clone()).await?.map(|bytes| decode(&bytes)).transpose()?;
    if let Some(errand) = stored.filter(|e| e.read_at == wanted.errand.read_at && !e.recalled) {
        return Ok(errand);
    }
    db.put(wanted.key.clone(), wanted.errand.encode_to_vec()).await?;
    Ok(wanted.errand.clone())
}

/// Ends all errands of a job. Returns when nobody works on one any more.
///
/// # Errors
/// The system domicile cannot be read or written.
pub async fn recall(db: &Db, job: u64) -> SqlResult<()> {
    loop {
        let mut is_worked_on = false;
        let page = db.scan(reserved::all_errands_span(), ScanOptions::default()).await?;
        for row in page.rows {
            if decode(&row.value)?.job_id != job {
                continue;
            }
            let now = db.clock().now().to_timestamp();
            let left = update(db, &row.key, None, move |errand| {
                if errand.done || is_free(errand, now) {
                    return Next::Gone;
                }
                match std::mem::replace(&mut errand.recalled, true) {
                    true => Next::Same,
                    false => Next::Changed,
                }
            });
            is_worked_on |= left.await?.is_some();
        }
        if !is_worked_on {
            return Ok(());
        }
        sleep(LOOK_AGAIN).await;
    }
}

/// Runs the errands of this router's region; never ends.
pub async fn forever(store: Arc<KvCatalogStore>) {
    let mut in_work = JoinSet::new(); // those in it end with this
    let mut last: Option<Instant> = None;
    loop {
        // A job begins with a change of the catalog.
        let expects = store.has_changed_within(EXPECT) || last.is_some_and(|last| last.elapsed() < EXPECT);
        sleep(if expects { LOOK_AGAIN } else { LOOK }).await;
        while in_work.try_join_next().is_some() {}
        let free = match free(&store).await {
            Ok(free) => free,
            Err(error) => {
                tracing::debug!(error = %error.0.message, "errands of jobs could not be read");
                continue;
            }
        };
        for (key, errand) in free.into_iter().take(AT_ONCE_MAX.saturating_sub(in_work.len())) {
            if let Err(error) = take(&store, key, &errand, &mut in_work).await {
                tracing::warn!(error = %error.0.message, "an errand of a job could not be claimed");
            }
            last = Some(Instant::now());
        }
    }
}

/// Errands that nobody works on.
async fn free(store: &KvCatalogStore) -> SqlResult<Vec<(Key, Errand)>> {
    let span = reserved::errands_span(&store.options.region);
    let page = store.db.scan(span, ScanOptions::default()).await?;
    let now = store.db.clock().now().to_timestamp();
    let mut out = Vec::new();
    for row in page.rows {
        let errand = decode(&row.value)?;
        if !errand.done && is_free(&errand, now) {
            out.push((row.key, errand));
        }
    }
    Ok(out)
}

fn is_free(errand: &Errand, now: Timestamp) -> bool {
    errand.claimed_by == 0 || now > errand.claim_expiration
}

/// Claims an errand and begins with it, if no other router was first.
async fn take(
    store: &Arc<KvCatalogStore>,
    key: Key,
    seen: &Errand,
    in_work: &mut JoinSet<()>,
) -> SqlResult<()> {
    let me = store.options.router_id;
    let now = store.db.clock().now().to_timestamp();
    let expiration = now.add_ns(CLAIM_NS);
    let claimed = update(&store.db, &key, Some(seen), move |errand| {
        if errand.done || !is_free(errand, now) {
            return Next::Same;
        }
        (errand.claimed_by, errand.claim_expiration) = (me, expiration);
        Next::Changed
    });
    let mine = |e: &Errand| !e.done && e.claimed_by == me && e.claim_expiration == expiration;
    let Some(errand) = claimed.await?.filter(mine) else { return Ok(()) };
    let store = store.clone();
    in_work.spawn(async move {
        if let Err(error) = run(&store, &key, &errand).await {
            tracing::warn!(job = errand.job_id, error = %error.0.message, "what came of an errand could not be noted; it is done again");
        }
    });
    Ok(())
}

/// Works on an errand that this router has claimed, and notes what came of it.
async fn run(store: &Arc<KvCatalogStore>, key: &Key, errand: &Errand) -> SqlResult<()> {
    let worked = async {
        // It may have been asked for by a worker that did not know yet that it had lost the job.
        let Some(job) = jobs::in_pass(&store.db, errand.job_id, errand.read_at).await? else {
            return Ok(false);
        };
        let part = Part { job: job.id, domicile: DomicileId(errand.domicile_id), at: errand.read_at };
        // This clock may be behind that of the job's worker.
        store.db.clock().reach(part.at).await;
        work_in(store, &job, part).await.map(|()| true)
    };
    let worked = tokio::select! {
        biased;
        stopped = keep_claim(store, key, errand) => stopped.map(|()| false),
        worked = worked => worked,
    };
    if let Err(error) = &worked {
        let why = jobs::without_values(error);
        tracing::debug!(job = errand.job_id, domicile = errand.domicile_id, why, "an errand ended early");
    }
    let (mine, soon) = (errand.clone(), store.db.clock().now().to_timestamp().add_ns(PAUSE_NS));
    let noted = update(&store.db, key, Some(errand), move |errand| {
        if !is_same_claim(errand, &mine) {
            return Next::Same;
        }
        match &worked {
            // Recalled, or the job has ended.
            Ok(false) => return Next::Gone,
            _ if errand.recalled => return Next::Gone,
            Ok(true) => errand.done = true,
            Err(error) if jobs::is_transient(error) => {
                errand.claim_expiration = soon;
                errand.error = jobs::without_values(error);
            }
            Err(error) => {
                errand.done = true;
                errand.error = jobs::without_values(error);
                errand.error_code = error.code().0.to_owned();
            }
        }
        Next::Changed
    });
    noted.await.map(|_| ())
}

/// Renews the claim; returns when the errand is recalled, or is another's.
async fn keep_claim(store: &KvCatalogStore, key: &Key, errand: &Errand) -> SqlResult<()> {
    let holds = |stored: &Errand, mine: &Errand| is_same_claim(stored, mine) && !stored.recalled;
    loop {
        sleep(RENEW).await;
        let (mine, expiration) = (errand.clone(), store.db.clock().now().to_timestamp().add_ns(CLAIM_NS));
        let renewed = update(&store.db, key, None, move |errand| {
            if !holds(errand, &mine) {
                return Next::Same;
            }
            errand.claim_expiration = expiration;
            Next::Changed
        });
        if !renewed.await?.is_some_and(|stored| holds(&stored, errand)) {
            return Ok(());
        }
    }
}

/// Whether one router works on both, in one pass: a job asks for the next one under the same key.
fn is_same_claim(a: &Errand, b: &Errand) -> bool {
    (a.claimed_by, a.read_at) == (b.claimed_by, b.read_at)
}

/// What the job does with the rows of one domicile, which this router may read. Doing it again is harmless.
async fn work_in(store: &KvCatalogStore, job: &Job, part: Part) -> SqlResult<()> {
    match &job.details {
        Some(JobDetails::BuildIndex(build)) => {
            if place_rows::ask_first_in(store, part, build).await? {
                return Ok(());
            }
            backfill::fill_in(store, part, build).await
        }
        Some(JobDetails::Validate(rule)) => backfill::validate_in(store, part, rule).await,
        Some(JobDetails::ValidateForeignKey(key)) => {
            validate_foreign_key::run_in(store, job, part, key).await
        }
        Some(JobDetails::AdvanceColumn(column)) => fill_column::fill_in(store, part, column).await,
        Some(JobDetails::PlaceRows(place)) => place_rows::place_in(store, part, place).await,
        Some(JobDetails::ChangeRegion(change)) => regions::look_in(store, part, change).await,
        Some(JobDetails::ReplaceModule(replace)) => replace_module::look_in(store, part, replace).await,
        Some(JobDetails::RewriteTables(_)) => rewrite_tables::work_in(store, job, part).await,
        Some(JobDetails::DropIndex(_)) => Ok(()),
        None => Err(steps::unknown_kind(job)),
    }
}

// ---- rows ----

/// What becomes of an errand.
enum Next {
    Same,
    Changed,
    Gone,
}

fn decode(bytes: &[u8]) -> SqlResult<Errand> {
    Errand::decode(bytes)
        .map_err(|e| SqlError::internal(format!("the row of a job's errand is malformed: {e}")))
}

/// Changes an errand; `None`: it is not there, or not any more. `change` may be asked again.
async fn update(
    db: &Db,
    key: &Key,
    seen: Option<&Errand>,
    change: impl Fn(&mut Errand) -> Next,
) -> SqlResult<Option<Errand>> {
    let change = |errand: &mut Errand| match change(errand) {
        Next::Same => false,
        Next::Changed => true,
        // So that nobody takes it up between this and its deletion.
        Next::Gone => {
            (errand.done, errand.recalled) = (true, true);
            true
        }
    };
    let changed = jobs::change_row(db, key.clone(), seen, change).await?;
    if changed.as_ref().is_some_and(|errand| errand.done && errand.recalled) {
        // One that a job asks for meanwhile goes with it, and is asked for again.
        forget(db, vec![key.clone()]).await?;
        return Ok(None);
    }
    Ok(changed)
}

async fn forget(db: &Db, errands: Vec<Key>) -> SqlResult<()> {
    if errands.is_empty() {
        return Ok(());
    }
    let errands = Arc::new(errands);
    let forgotten = db.run(Default::default(), move |txn| {
        let errands = errands.clone();
        async move {
            for key in errands.iter() {
                txn.delete(key.clone()).await?;
            }
            Ok::<_, TxnError>(())
        }
    });
    Ok(forgotten.await?)
}
