//! One pass of a job over several domiciles, side by side: by the job's own worker, or by errands where it may not read.

use super::claim::{self, Claimable};
use super::errand::{self, EXPECTED_FOR, LOOK_EVERY, LOOK_SOON};
use super::kind::JobKind;
use super::pass::Part;
use super::progress::{Count, Meter};
use super::worker::Worker;
use super::{errand_row, failure, record};
use catalog::job::{Errand, Job};
use futures::future::try_join_all;
use kv::{DomicileDescriptor, DomicileId, Key, SurvivalGoal, Timestamp};
use std::collections::BTreeSet;
use std::time::Duration;
use tables::error::{MessageSource, SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep, timeout};

/// A shorter pass writes nothing into the job's row: the next worker would simply do it again.
const RECORDED_AFTER: Duration = Duration::from_millis(500);
/// A region whose routers have not begun after this time counts as trouble.
const PATIENCE: Duration = Duration::from_secs(5);
/// An older pass begins anew if its hold has expired: cells keep old versions for four hours.
const READABLE_NS: u64 = 3 * 3_600 * 1_000_000_000;
/// How often a pass checks that the regions which do it may still read the rows.
const CHECK_BORDERS_EVERY: Duration = Duration::from_secs(2);

/// Rows that only routers of other regions may read.
struct Elsewhere {
    /// The home comes first.
    regions: Vec<String>,
    survives_home: bool,
    key: Key,
    errand: Errand,
    meter: Meter,
}

impl Elsewhere {
    fn new(row: DomicileDescriptor, part: Part, now: Timestamp) -> Elsewhere {
        let survives_home = row.survival() == SurvivalGoal::Region;
        let DomicileDescriptor { mut regions, home_region, .. } = row;
        regions.sort_by_key(|region| *region != home_region);

        let trace = runtime::trace::Parent::current().to_message();
        let errand = Errand {
            job_id: part.job,
            domicile_id: part.domicile.0,
            read_at: part.at,
            trace,
            ..Default::default()
        };
        let (key, errand) = errand_row::addressed_to(&regions, errand, now);
        Elsewhere { regions, survives_home, key, errand, meter: part.meter }
    }
}

/// Calls `JobKind::work_in` for each domicile, with one timestamp for all. It resumes the pass that the job's row records, so a kind
/// with several passes must take a step between them, by which `prepare` knows where it is.
///
/// # Errors
/// The first one that comes up. Other routers stop when the job recalls their errands.
pub async fn everywhere(
    worker: &Worker,
    kind: &dyn JobKind,
    mut domiciles: Vec<DomicileId>,
) -> SqlResult<()> {
    let (cx, job) = (&*worker.cx, worker.claim.seen());
    let is_resumed = can_resume(worker, &job).await?;
    let read_at = if is_resumed { job.read_at } else { cx.now() };
    let all: Vec<u32> = domiciles.iter().map(|domicile| domicile.0).collect();
    domiciles.retain(|domicile| !is_resumed || !job.done_domiciles.contains(&domicile.0));

    let rows = try_join_all(domiciles.iter().map(|domicile| cx.domicile(*domicile))).await?;
    let (mut here, mut elsewhere, mut readers) = (Vec::new(), Vec::new(), Vec::new());
    worker.progress.lock().begin_pass();
    for (domicile, row) in domiciles.into_iter().zip(rows) {
        let (row, meter) = (row.unwrap_or_default(), worker.progress.lock().new_meter());
        let (part, is_hidden) =
            (Part::new(&job, domicile, read_at, meter), row.is_hidden_from(&cx.options.region));
        if row.regions.len() > 1 {
            readers.push((
                domicile,
                if is_hidden { row.regions.clone() } else { vec![cx.options.region.clone()] },
            ));
        }
        if is_hidden {
            elsewhere.push(Elsewhere::new(row, part, cx.now()));
        } else {
            here.push(work_here(worker, kind, part, row));
        }
    }

    if !job.read_at.is_zero() {
        recall_outdated(worker, &elsewhere).await?;
    }

    let mut here = try_join_all(here);
    if job.read_at.is_zero()
        && elsewhere.is_empty()
        && let Ok(done) = timeout(RECORDED_AFTER, &mut here).await
    {
        return done.map(drop);
    }

    let recorded = async {
        if !is_resumed {
            worker
                .update(|job| {
                    (job.read_at, job.done_domiciles, job.pass_domiciles) = (read_at, Vec::new(), all.clone())
                })
                .await?;
        }
        await_errands(worker, &elsewhere, read_at).await
    };
    let pass = txn::history::keep(&cx.db, read_at, Box::pin(async { tokio::try_join!(recorded, here) }));
    let passed = tokio::select! {
        biased;
        passed = pass => Some(passed),
        () = Box::pin(until_excluded(worker, &readers)) => None,
    };
    if passed.transpose()?.is_none() {
        errand::recall(cx, job.id).await?;
        return Err(failure::try_again("a region that took part in the job may no longer read its rows"));
    }

    if !job.read_at.is_zero() {
        // An earlier worker in another region may have left other errands.
        errand::recall(cx, job.id).await?;
    }
    let errands: Vec<Key> = elsewhere.into_iter().map(|asked| asked.key).collect();
    let ended = worker.update(|job| record::end_pass(job, read_at));
    tokio::try_join!(ended, claim::delete_rows(&cx.db, &errands)).map(drop)
}

/// Recalls the job's errands if an earlier worker has asked other members of a super region. One of those may have left it since.
async fn recall_outdated(worker: &Worker, wanted: &[Elsewhere]) -> SqlResult<()> {
    for (key, filed) in errand::list(&worker.cx.db).await? {
        let is_open_to_members = filed.job_id == worker.job.id && !filed.done && !filed.regions.is_empty();
        if is_open_to_members && wanted.iter().all(|one| one.key != key) {
            return errand::recall(&worker.cx, filed.job_id).await;
        }
    }
    Ok(())
}

/// Returns when a domicile has become hidden from one of the regions that read it for this pass.
async fn until_excluded(worker: &Worker, readers: &[(DomicileId, Vec<String>)]) {
    loop {
        sleep(CHECK_BORDERS_EVERY).await;
        for (domicile, regions) in readers {
            if let Ok(Some(row)) = worker.cx.domicile(*domicile).await
                && regions.iter().any(|region| row.is_hidden_from(region))
            {
                return;
            }
        }
    }
}

/// Whether the row records a pass whose timestamp can still be read.
async fn can_resume(worker: &Worker, job: &Job) -> SqlResult<bool> {
    let is_recent = worker.cx.now() <= job.read_at.add_ns(READABLE_NS);
    Ok(!job.read_at.is_zero() && (is_recent || txn::history::is_kept(&worker.cx.db, job.read_at).await?))
}

async fn work_here(
    worker: &Worker,
    kind: &dyn JobKind,
    part: Part,
    domicile: DomicileDescriptor,
) -> SqlResult<()> {
    if let Err(mut error) = kind.work_in(&worker.cx, &part).await {
        // The client learns nothing of rows that must stay in another region.
        if domicile.home().is_some_and(|home| home != worker.cx.options.region) {
            error.0.detail = None;
            if may_confine(worker, part.domicile) {
                error = failure::redacted(error);
            }
        }
        return Err(error);
    }
    part.meter.lock().left = Some(0);

    let note_done = |job: &mut Job| {
        if job.read_at == part.at && !job.done_domiciles.contains(&part.domicile.0) {
            job.done_domiciles.push(part.domicile.0);
        }
    };
    if worker.claim.seen().read_at == part.at {
        worker.update(note_done).await?;
    }
    Ok(())
}

/// See `residency::may_confine`.
fn may_confine(worker: &Worker, domicile: DomicileId) -> bool {
    let Some(catalog) = worker.cx.cache.current() else { return true };
    let owner = catalog.databases().find(|(_, database)| database.domiciles().contains(&domicile));
    owner.is_none_or(|(id, _)| tables::residency::may_confine(&catalog, id))
}

/// Asks the routers of other regions, and waits until all are done.
async fn await_errands(worker: &Worker, asked: &[Elsewhere], read_at: Timestamp) -> SqlResult<()> {
    let (db, begun) = (&worker.cx.db, Instant::now());
    let mut errands =
        try_join_all(asked.iter().map(|one| errand_row::ask(db, &one.key, &one.errand))).await?;
    loop {
        for (one, errand) in asked.iter().zip(&errands) {
            *one.meter.lock() =
                Count { done: errand.rows_done, left: errand.rows_left, waiting_for: errand.note.clone() };
            if errand.done && !errand.error_code.is_empty() {
                return Err(
                    failure::recorded(&errand.error_code, &errand.error).with_source(MessageSource::Redacted)
                );
            }
        }
        if begun.elapsed() > PATIENCE {
            note_trouble(worker, asked, &errands, read_at).await?;
        }
        if errands.iter().all(|errand| errand.done) {
            return Ok(());
        }

        sleep(if begun.elapsed() < EXPECTED_FOR { LOOK_SOON } else { LOOK_EVERY }).await;
        if worker.claim.seen().read_at != read_at {
            return Err(failure::pass_begins_anew());
        }
        errands = try_join_all(asked.iter().map(|one| errand_row::look(db, &one.key, &one.errand))).await?;
    }
}

/// Lets SHOW JOBS name the regions in which nobody works.
///
/// # Errors
/// 57P03: no cell of a region that the rows need answers, or there has been no router for as long as the pass can be kept.
async fn note_trouble(
    worker: &Worker,
    asked: &[Elsewhere],
    errands: &[Errand],
    read_at: Timestamp,
) -> SqlResult<()> {
    let (db, now) = (&worker.cx.db, worker.cx.now());
    let (mut regions, mut texts) = (Vec::new(), BTreeSet::new());
    for (one, errand) in asked.iter().zip(errands) {
        if !errand.done && errand.is_free(now) {
            regions.extend(one.regions.first().filter(|_| !one.survives_home).cloned());
            let region = one.regions.join(" or ");
            texts.insert(match errand.error.is_empty() {
                true => format!("waits for a router in {region}"),
                false => format!("{region} tries again: {}", errand.error),
            });
        }
    }

    let trouble = Vec::from_iter(texts).join("; ");
    let is_news = worker.progress.lock().trouble != trouble;
    if is_news && let Some(region) = db.missing_regions(&regions).await.first() {
        return Err(SqlError::new(
            SqlState::CANNOT_CONNECT_NOW,
            format!("no cell of region \"{region}\" answers"),
        ));
    }
    if !trouble.is_empty() && now > read_at.add_ns(READABLE_NS) {
        // A region without a router must not keep the whole cluster from collecting for ever.
        txn::history::give_up(db, read_at).await?;
        return Err(SqlError::new(SqlState::CANNOT_CONNECT_NOW, trouble));
    }
    worker.progress.lock().trouble = trouble;
    Ok(())
}
