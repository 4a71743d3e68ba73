//! A replica's commands for a merge: to freeze, to absorb its frozen neighbour, to give that up, and to thaw. `node::merges` has the
//! order of the steps.
//!
//! Freezing and absorbing each replace the lease, as a transfer does. So nothing is served or closed from the moment at which the summary
//! of the reads is taken, and apply drops every write that was evaluated before and comes after.

use super::{Replica, quorum::has_ordered_voters, state::LocalState};
use kv::{
    KvError, Lease, RangeDescriptor, Timestamp,
    command::{Change, Freeze, LeaseChange, Merge},
    descriptor::Frozen,
    error::RangeMismatch,
    lock_handover::LockHandover,
};
use std::time::Duration;
use tokio::time::Instant;

/// The merged range's lease is so far ahead of both former ones that it passes for the direct successor of neither
/// (`Header::deferred_under`).
const SEQUENCE_LEAP: u64 = 2;

impl Replica {
    pub fn is_frozen(&self) -> bool {
        self.shown.read().descriptor.frozen.is_some()
    }

    /// The leader sends a request back to the addressing rows, which blames no cell. Any other replica may have missed the thaw, and
    /// must not keep the sender from asking the rest.
    pub(super) fn refusal_while_frozen(&self) -> KvError {
        if self.is_followed() {
            return KvError::RangeMismatch(RangeMismatch { ranges: Vec::new() });
        }
        self.not_leaseholder()
    }

    /// For how long the maintenance has seen the present freeze. `None`: the range is not frozen.
    pub(crate) fn frozen_for(&self) -> Option<Duration> {
        let range = self.descriptor();
        range.frozen?;

        let mut seen = self.frozen_since.lock();
        seen.take_if(|(generation, _)| *generation != range.generation);
        Some(seen.get_or_insert_with(|| (range.generation, Instant::now())).1.elapsed())
    }

    /// As leaseholder: freezes the range, which must still be as in `seen`.
    ///
    /// # Errors
    /// It is not frozen now, and may yet be.
    pub(crate) async fn freeze(&self, seen: &RangeDescriptor, frozen: Frozen) -> Result<(), KvError> {
        let _one = self.describing.lock().await;
        self.check_at_rest(seen)?;

        let command = |lease: &Lease, summary: Timestamp, locks: Option<LockHandover>| {
            let lease = LeaseChange { locks, ..self.passed(lease, summary, None) };
            Change::Freeze(Box::new(Freeze { generation: seen.generation, frozen, lease }))
        };
        self.replace_lease(command).await
    }

    /// As leaseholder: absorbs its neighbour, all of whose replicas are durably frozen for `seen`.
    ///
    /// # Errors
    /// It has not absorbed it now, and may yet.
    pub(crate) async fn absorb(
        &self,
        seen: &RangeDescriptor,
        right: &LocalState,
        right_locks: Option<LockHandover>,
    ) -> Result<(), KvError> {
        let _one = self.describing.lock().await;
        self.check_at_rest(seen)?;

        let (ended, own) = (&right.lease.lease, seen.replica_on(self.shared.store_id));
        let command = |lease: &Lease, summary: Timestamp, locks: Option<LockHandover>| {
            let drops_reads =
                self.shared.faults.get().is_some_and(|faults| faults.merge_drops_read_summary());
            let summary = if drops_reads { summary } else { summary.max(ended.expiration) };
            let mut lease = self.passed(lease, summary, own);
            lease.locks = locks.zip(right_locks).map(|(left, right)| left.merged_with(right));
            lease.lease.sequence = lease.lease.sequence.max(ended.sequence) + SEQUENCE_LEAP;
            lease.lease.expiration.forward(summary.next());
            Change::Merge(Box::new(Merge {
                merged: seen.merged_with(&right.descriptor),
                right: right.descriptor.clone(),
                lease,
                right_bytes: right.applied.bytes,
                right_collected_below: right.applied.collected_below,
                right_newest: right.applied.newest_under(ended).unwrap_or(Timestamp::MAX),
            }))
        };
        self.replace_lease(command).await?;

        if self.descriptor().span.end == seen.span.end {
            return Err(KvError::invalid(format!("range {} has lost its lease", self.range_id)));
        }
        Ok(())
    }

    /// Leaves the generation that a merge needs, unless the range has done so.
    ///
    /// # Errors
    /// This replica has no lease, or the command was not applied.
    pub(crate) async fn give_up(&self, merge: Frozen) -> Result<(), KvError> {
        if Frozen::of(&self.descriptor()) != merge {
            return Ok(());
        }

        let lease = self.get_lease(Timestamp::ZERO).await?;
        let range = self.descriptor();
        if Frozen::of(&range) == merge { self.describe(&lease, &range, |_| ()).await } else { Ok(()) }
    }

    /// As leader: ends the freeze of `seen`, whose merge is void.
    ///
    /// # Errors
    /// The command was not applied in time, and may yet be.
    pub(crate) async fn thaw(&self, seen: &RangeDescriptor) -> Result<(), KvError> {
        if self.ask_for(&self.lease(), Change::Thaw(seen.generation)).await? {
            return Ok(());
        }
        Err(KvError::unavailable(format!("no quorum has taken the thaw of range {}", self.range_id)))
    }

    /// Sets until when the cut at the start of the range is kept. `None`: for ever.
    ///
    /// # Errors
    /// The command was not applied.
    pub(crate) async fn keep_cut(&self, lease: &Lease, until: Option<Timestamp>) -> Result<(), KvError> {
        let range = self.descriptor();
        if range.kept_until() == until || range.is_first() {
            return Ok(());
        }
        self.describe(lease, &range, |next| next.edit_wishes(|wishes| wishes.kept_until = until)).await
    }

    /// Marks the range for a merge into its left neighbour, unless it has changed since `generation`.
    pub(crate) async fn retire(&self, lease: &Lease, generation: u64) -> Result<(), KvError> {
        let range = self.descriptor();
        if range.generation != generation || range.is_retired() || range.is_first() {
            return Ok(());
        }
        self.describe(lease, &range, |next| next.edit_wishes(|wishes| wishes.is_retired = true)).await
    }

    /// The caller holds `describing`.
    fn check_at_rest(&self, seen: &RangeDescriptor) -> Result<(), KvError> {
        let is_same = self.descriptor().generation == seen.generation && !seen.is_changing();
        if is_same && self.raft().is_some_and(|raft| raft.is_leader() && has_ordered_voters(&raft, seen)) {
            return Ok(());
        }
        Err(KvError::invalid(format!("range {} is changing", self.range_id)))
    }
}
