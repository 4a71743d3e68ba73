//! Errands: a router of a region that may read a confined domicile's rows does a job's pass over them.
//!
//! ```text
//! the job's worker                /system/errand                a router of the region
//! asks                  ------->  region, job, domicile  <----  looks, claims it, works
//! waits                 <-------  done, or why not       <----
//! recalls, if the job is to end   recalled               ---->  stops, and takes it away
//! ```
//! Errors come without values, because an errand's row lies in all regions.

use super::claim::{self, Claim, Claimable};
use super::context::Context;
use super::kind::JobKind;
use super::pass::Part;
use super::progress::{Count, Meter};
use super::service_worker::{JobService, Report};
use super::{failure, record};
use catalog::job::{Errand, Job, JobState};
use catalog::reserved;
use kv::{DomicileId, Key};
use std::time::Duration;
use tables::error::SqlResult;
use txn::{Db, ScanOptions};

/// How often the rows of errands are read, and how often while a change is expected.
pub const LOOK_EVERY: Duration = Duration::from_millis(500);
pub const LOOK_SOON: Duration = Duration::from_millis(50);
pub const EXPECTED_FOR: Duration = Duration::from_secs(10);
/// An errand that met a transient error is tried again after this.
const RETRY_AFTER_NS: u64 = 1_000_000_000;

pub async fn list(db: &Db) -> SqlResult<Vec<(Key, Errand)>> {
    let (mut errands, mut unread) = (Vec::new(), Some(reserved::all_errands_span()));
    while let Some(span) = unread {
        let page = db.scan(span, ScanOptions::default()).await?;
        for row in page.rows {
            errands.push((row.key, claim::decode(&row.value)?));
        }
        unread = page.resume;
    }
    Ok(errands)
}

/// Ends all errands of a job, and returns when nobody works on one any more.
pub async fn recall(cx: &Context, job_id: u64) -> SqlResult<()> {
    loop {
        let mut errands = list(&cx.db).await?;
        errands.retain(|(_, errand)| errand.job_id == job_id);

        let (now, mut over) = (cx.now(), Vec::new());
        for (key, seen) in &errands {
            let recall = |errand: &mut Errand| {
                errand.recalled = true;
                errand.done |= errand.is_free(now);
            };
            let recalled = claim::change_row(&cx.db, key, Some(seen.clone()), recall).await?;
            if recalled.is_none_or(|errand| errand.done) {
                over.push(key.clone());
            }
        }

        claim::delete_rows(&cx.db, &over).await?;
        if over.len() == errands.len() {
            return Ok(());
        }
        tokio::time::sleep(LOOK_SOON).await;
    }
}

/// Works on a claimed errand, and notes what came of it.
pub async fn run(
    cx: &Context,
    claim: Claim<Errand>,
    kind_of: fn(&Job) -> SqlResult<&dyn JobKind>,
) -> SqlResult<()> {
    let errand = claim.seen();
    let meter = Meter::default();
    let report = |errand: &mut Errand| {
        Count { done: errand.rows_done, left: errand.rows_left, waiting_for: errand.note } =
            meter.lock().clone();
    };
    meter.lock().done = errand.rows_done;

    // A worker may have asked for it that did not know yet that it had lost the job.
    let is_in_pass = |job: &Job| is_at_work(job) && job.read_at == errand.read_at && !errand.recalled;
    let mut worked = None;
    if let Some(job) = record::read(&cx.db, errand.job_id).await?.filter(is_in_pass) {
        let part = Part::new(&job, DomicileId(errand.domicile_id), errand.read_at, meter.clone());
        let work = async {
            // This clock may be behind that of the job's worker.
            cx.db.clock().reach(part.at).await;
            kind_of(&job)?.work_in(cx, &part).await
        };
        let span =
            runtime::trace::follow("job task", errand.trace.as_deref()).with("meridian.job.id", job.id);
        worked = claim.hold(|errand| !errand.recalled, report, span.run(work)).await;
    }

    let retry_at = cx.now().add_ns(RETRY_AFTER_NS);
    let noted = claim.update(|errand| {
        report(errand);
        match worked.as_ref().filter(|_| !errand.recalled) {
            None => (errand.done, errand.recalled) = (true, true),
            Some(Ok(())) => errand.done = true,
            Some(Err(error)) if error.is_transient() => {
                (errand.claim_expiration, errand.error) = (retry_at, failure::without_values(error));
            }
            Some(Err(error)) => {
                errand.done = true;
                (errand.error, errand.error_code) =
                    (failure::without_values(error), error.code().to_string());
            }
        }
    });
    remove_if_recalled(cx, claim.key(), noted.await?).await
}

/// As `run`, for an errand with an order. Every error goes to the job's worker, which decides whether to ask again.
pub async fn run_order(cx: &Context, claim: Claim<Errand>, service: &dyn JobService) -> SqlResult<()> {
    let (errand, report) = (claim.seen(), Report::default());
    report.advance(errand.rows_done);

    let mut worked = None;
    if record::read(&cx.db, errand.job_id).await?.is_some_and(|job| is_at_work(&job) && !errand.recalled) {
        let work = service.work(errand.order.clone().unwrap_or_default(), &report);
        let span = runtime::trace::follow("job task", errand.trace.as_deref())
            .with("meridian.job.id", errand.job_id);
        worked = claim.hold(|errand| !errand.recalled, |errand| report.write(errand), span.run(work)).await;
    }

    let noted = claim.update(|errand| {
        report.write(errand);
        errand.done = true;
        match worked.as_ref().filter(|_| !errand.recalled) {
            None => errand.recalled = true,
            Some(Ok(answer)) => errand.answer.clone_from(answer),
            Some(Err(error)) => {
                (errand.error, errand.error_code) = (failure::of_service(error), error.code().to_string());
            }
        }
    });
    remove_if_recalled(cx, claim.key(), noted.await?).await
}

fn is_at_work(job: &Job) -> bool {
    matches!(job.state(), JobState::Running | JobState::CancelRequested | JobState::Reverting)
}

/// If the job has asked anew meanwhile, it finds the row missing and asks again.
async fn remove_if_recalled(cx: &Context, key: &Key, noted: Option<Errand>) -> SqlResult<()> {
    if noted.is_some_and(|errand| errand.recalled) {
        claim::delete_rows(&cx.db, std::slice::from_ref(key)).await?;
    }
    Ok(())
}
