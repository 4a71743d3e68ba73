//! Errands: a router of the region that alone may read a domicile's rows does a job's pass over them.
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
use super::{failure, record};
use catalog::job::{Errand, Job, JobState};
use catalog::reserved;
use kv::{DomicileId, Key, Span};
use prost::Message;
use std::time::Duration;
use tables::error::SqlResult;
use txn::{Db, ScanOptions, TxnError};

/// How often the rows of errands are read, and how often while a change is expected.
pub const LOOK_EVERY: Duration = Duration::from_millis(500);
pub const LOOK_SOON: Duration = Duration::from_millis(50);
pub const EXPECTED_FOR: Duration = Duration::from_secs(10);
/// An errand that met a transient error is tried again after this.
const RETRY_AFTER_NS: u64 = 1_000_000_000;

/// Returns the errand as it stands. It files `wanted` first, unless an earlier worker has done so in the same pass.
pub async fn ask(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match db.cput(key.clone(), wanted.encode_to_vec(), None).await {
        Ok(()) => return Ok(wanted.clone()),
        Err(TxnError::ConditionFailed { .. }) => {}
        Err(error) => return Err(error.into()),
    }

    let replace = |errand: &mut Errand| {
        if !is_for(errand, wanted) {
            errand.clone_from(wanted);
        }
    };
    Ok(claim::change_row(db, key, None, replace).await?.unwrap_or_else(|| wanted.clone()))
}

/// As `ask`, for an errand that was asked for before.
pub async fn look(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match claim::read_row(db, key.clone()).await? {
        Some(errand) if is_for(&errand, wanted) => Ok(errand),
        _ => ask(db, key, wanted).await,
    }
}

fn is_for(errand: &Errand, wanted: &Errand) -> bool {
    errand.read_at == wanted.read_at && !errand.recalled
}

pub async fn list(db: &Db, span: Span) -> SqlResult<Vec<(Key, Errand)>> {
    let page = db.scan(span, ScanOptions::default()).await?;
    page.rows.into_iter().map(|row| Ok((row.key, claim::decode(&row.value)?))).collect()
}

/// Ends all errands of a job, and returns when nobody works on one any more.
pub async fn recall(cx: &Context, job_id: u64) -> SqlResult<()> {
    loop {
        let mut errands = list(&cx.db, reserved::all_errands_span()).await?;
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
    let report =
        |errand: &mut Errand| Count { done: errand.rows_done, left: errand.rows_left } = *meter.lock();
    meter.lock().done = errand.rows_done;

    // A worker may have asked for it that did not know yet that it had lost the job.
    let is_in_pass = |job: &Job| {
        let works =
            matches!(job.state(), JobState::Running | JobState::CancelRequested | JobState::Reverting);
        works && job.read_at == errand.read_at && !errand.recalled
    };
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
            Some(Err(error)) if failure::is_transient(error) => {
                (errand.claim_expiration, errand.error) = (retry_at, failure::without_values(error));
            }
            Some(Err(error)) => {
                errand.done = true;
                (errand.error, errand.error_code) =
                    (failure::without_values(error), error.code().to_string());
            }
        }
    });
    if noted.await?.is_some_and(|errand| errand.recalled) {
        // If the job has asked anew meanwhile, it finds the row missing and asks again.
        claim::delete_rows(&cx.db, &[claim.key().clone()]).await?;
    }
    Ok(())
}
