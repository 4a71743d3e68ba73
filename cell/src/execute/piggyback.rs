//! Adds the clean-up of earlier commits to the commands that a busy range proposes anyway.
//!
//! ```text
//! clean-up batch   parks its requests, without latches ............... is evaluated, finds nothing to do, answers
//! later writes           take a few each, latch and evaluate them, and replicate them with their own writes
//! ```
//! Piggybacking never answers for a batch. The batch is always evaluated afterwards, and proposes whatever is left because the range
//! went idle, a command was dropped, or a row stayed locked. So a coordinator still removes votes only after all intents are resolved.
//!
//! A write takes only latches that are free, and skips rows that another transaction holds or awaits. That transaction usually
//! replaces the intent in its own command.

use super::{
    Executor, Passage,
    parked::{PARKED_TIME_MAX, ParkedRequest},
    validate,
};
use crate::{
    concurrency::{
        latches::LatchGuard,
        lock_table::{Asker, Want},
    },
    evaluate::Evaluation,
};
use kv::{BatchRequest, Header, Lease, Request, Timestamp, mvcc::LockStrength, staged::Step};
use tokio::time::Instant;

/// The requests that a command carries, with their latches. They are held until the command's fate is known.
pub(super) type Carried = Vec<(LatchGuard, ParkedRequest)>;

/// Whether a batch is a clean-up that no client waits for.
fn is_deferrable(batch: &BatchRequest) -> bool {
    batch.header.txn.is_none()
        && batch.iter().all(|request| match request {
            Request::Conclude(r) => matches!(r.step(), Step::Resolve | Step::Forget),
            // COMMIT PREPARED waits for the removal of its single record.
            Request::RemoveTxnRecord(r) => r.own && batch.requests.len() > 1,
            _ => false,
        })
}

impl Executor {
    /// Whether the batch should call `park` before its evaluation.
    pub(super) fn may_park(&self, passage: &Passage) -> bool {
        is_deferrable(&passage.batch)
            && self.parked.busy_until().is_some()
            && passage.deadline.is_none_or(|at| at > Instant::now() + 4 * PARKED_TIME_MAX)
            && validate::check_range(&passage.batch, &self.replica.descriptor()).is_ok()
    }

    /// Lets later commands do the work of a clean-up batch.
    pub(super) async fn park(&self, batch: &BatchRequest) {
        let due = batch.iter().filter(|request| !self.resolves_nothing(request)).cloned().collect();
        self.parked.park(due).await;
    }

    /// Adds the effect of some parked requests to the evaluation of `batch`, which is about to be proposed under `lease`.
    pub(super) fn piggyback(
        &self,
        batch: &BatchRequest,
        lease: &Lease,
        evaluation: &mut Evaluation,
    ) -> Carried {
        let is_carrier = !batch.header.is_background
            && evaluation.blocks.is_empty()
            && (Self::writes_rows(batch)
                || batch.iter().any(|request| matches!(request, Request::EndTxn(_))));
        if !is_carrier {
            return Carried::new();
        }

        let carried: Carried =
            self.parked.take().into_iter().filter_map(|parked| self.try_latch(parked)).collect();
        let Some(clean_up) = self.evaluate_carried(&carried, lease) else { return Carried::new() };

        self.ahead.raise(clean_up.ahead);
        evaluation.writes.append(&clean_up.writes);
        evaluation.bytes_delta += clean_up.bytes_delta;
        evaluation.locks.extend(clean_up.locks);
        carried
    }

    /// Returns `None` if the request has become needless, or is left to a later command.
    fn try_latch(&self, parked: ParkedRequest) -> Option<(LatchGuard, ParkedRequest)> {
        if self.resolves_nothing(&parked.request) {
            return None;
        }

        let latch = validate::latch(&parked.request, &self.replica.descriptor());
        if !self.is_contended(&parked.request)
            && let Ok(guard) = self.concurrency.latches().enter(latch)
        {
            return Some((guard, parked));
        }
        self.parked.put_back(parked);
        None
    }

    /// Whether the request would latch a row whose lock is held or awaited.
    fn is_contended(&self, request: &Request) -> bool {
        let Request::Conclude(r) = request else { return false };
        let (last, want) = (Asker { sequence: u64::MAX, txn: None }, Want::Lock(LockStrength::Exclusive));
        r.step() == Step::Resolve && self.concurrency.locks().conflict(&r.key, last, want).is_some()
    }

    /// A failure is left to the parked batches, which meet it again in their own evaluation.
    fn evaluate_carried(&self, carried: &Carried, lease: &Lease) -> Option<Evaluation> {
        if carried.is_empty() {
            return None;
        }

        // The range may have split while the requests had no latches.
        let batch =
            BatchRequest::new(Header::default(), carried.iter().map(|(_, parked)| parked.request.clone()));
        validate::check_range(&batch, &self.replica.descriptor()).ok()?;
        // An undecided proposal gives up its latches when the lease expires, so the lease is checked after latching.
        self.replica.check_lease(Timestamp::ZERO).ok().filter(|held| held.sequence == lease.sequence)?;
        self.evaluate(&self.passage(batch).ok()?, Some(lease))
            .ok()
            .filter(|clean_up| clean_up.blocks.is_empty())
    }
}
