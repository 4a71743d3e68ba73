//! The assertions on a range's log and applied state. They run in every build, and a failed one stops the replica (`fault`).
//!
//! ```text
//! leaseholder: before_propose = command + what only a proposer must keep      a bad command never reaches the log
//! every replica: entry_follows, command, then advances                        a replica that differs writes nothing more
//! ```
//! Apply checks only what the logs of all releases keep: a check that fails on a committed entry fails on every replica, and
//! again after each restart. Timestamps are therefore checked at the leaseholder (`execute::invariants`). No text holds a key.

use super::{apply::Applying, state::AppliedState};
use crate::raft::LogId;
use kv::{
    Bytes, Lease, RangeDescriptor, Span, TxnId,
    command::{Change, Command, Keyspace, LeaseChange, Merge, WriteIter},
    mvcc::{self, LockRecord},
};

/// An invariant that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Violation(String);

impl From<kv::DecodeError> for Violation {
    fn from(error: kv::DecodeError) -> Violation {
        Violation(error.to_string())
    }
}

macro_rules! require {
    ($holds:expr, $($text:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err(Violation(format!($($text)+)));
        }
    };
}

/// Checks a command against the state that its proposer has applied.
pub(super) fn before_propose(
    proposed: &Command,
    range: &RangeDescriptor,
    lease: &Lease,
    applied: &AppliedState,
) -> Result<(), Violation> {
    if proposed.lease_sequence != lease.sequence {
        // It was made from an older state, and apply will drop it.
        return Ok(());
    }

    match &proposed.change {
        Some(Change::Lease(change)) => keeps_closed(change, applied).and(lease_change(change, lease)),
        Some(Change::Freeze(freeze)) => {
            keeps_closed(&freeze.lease, applied).and(lease_change(&freeze.lease, lease))
        }
        // The descriptor has changed while the merge waited for commands in flight, and apply will drop it.
        Some(Change::Merge(proposed)) if proposed.right.frozen != Some(kv::descriptor::Frozen::of(range)) => {
            Ok(())
        }
        Some(Change::Merge(proposed)) => {
            keeps_closed(&proposed.lease, applied).and(merge(proposed, range, lease))
        }
        Some(Change::Thaw(_) | Change::Compare(_)) => Ok(()),
        Some(Change::Split(_) | Change::Descriptor(_) | Change::Repair(_) | Change::Clear(_)) | None => {
            let (index, last) = (proposed.lease_index, applied.lease_index);
            require!(index > last, "lease index {index} is given out after {last} was applied");
            command(proposed, range)
        }
    }
}

fn keeps_closed(change: &LeaseChange, applied: &AppliedState) -> Result<(), Violation> {
    let closed = applied.closed;
    require!(
        !change.transfer || change.read_summary.is_some_and(|summary| summary >= closed),
        "a lease is transferred without the closed timestamp {closed}"
    );
    Ok(())
}

/// Checks a merge against the range that absorbs, and its lease.
pub(super) fn merge(merge: &Merge, range: &RangeDescriptor, current: &Lease) -> Result<(), Violation> {
    let (merged, right, new) = (&merge.merged, &merge.right, &merge.lease.lease);
    require!(
        merged.span.start == range.span.start
            && range.span.end == right.span.start
            && right.span.end == merged.span.end,
        "the ranges of a merge do not add up to the merged one"
    );
    require!(
        merged.id() == range.id() && merged.replicas == range.replicas && range.lies_as(right),
        "the ranges of a merge have other replicas than the merged one"
    );
    require!(
        merged.generation > range.generation.max(right.generation),
        "a merge does not raise the generation"
    );
    require!(
        new.sequence > current.sequence && new.store_id == current.store_id,
        "the lease of a merge does not follow lease {}",
        current.sequence
    );
    Ok(())
}

/// Checks a new lease against the one that it replaces.
pub(super) fn lease_change(change: &LeaseChange, current: &Lease) -> Result<(), Violation> {
    let (new, sequence) = (&change.lease, current.sequence);
    if new.sequence == sequence {
        require!(
            (new.store_id, new.start) == (current.store_id, current.start),
            "an extension changes the holder or the start of lease {sequence}"
        );
    } else {
        require!(new.sequence == sequence + 1, "lease {} follows lease {sequence}", new.sequence);
        require!(new.start >= current.start, "lease {} starts before lease {sequence}", new.sequence);
    }
    Ok(())
}

/// Checks a command of the current lease against the range that it changes.
pub(super) fn command(command: &Command, range: &RangeDescriptor) -> Result<(), Violation> {
    match &command.change {
        Some(Change::Split(split)) => {
            let (left, right, whole) = (&split.left.span, &split.right.span, &range.span);
            require!(
                left.start == whole.start && left.end == right.start && right.end == whole.end,
                "the halves of a split do not add up to the range"
            );
            require!(
                split.left.id() == range.id() && split.right.id() != range.id(),
                "a split makes the ranges {} and {}",
                split.left.id(),
                split.right.id()
            );
        }
        Some(Change::Descriptor(new)) if new.generation > range.generation => {
            require!(
                new.id() == range.id() && new.span == range.span,
                "a change of replicas changes the span"
            );
            require!(new.next_replica_id >= range.next_replica_id, "replica ids would be used again");
        }
        Some(Change::Clear(span)) => {
            require!(
                span.start < span.end && range.span.contains_span(span),
                "a cleared span is outside the range"
            );
        }
        Some(Change::Descriptor(_) | Change::Lease(_) | Change::Repair(_)) | None => {}
        Some(Change::Freeze(_) | Change::Thaw(_) | Change::Merge(_) | Change::Compare(_)) => {}
    }
    if command.is_compressed { Ok(()) } else { writes(&command.writes, &range.span) }
}

fn writes(flat: &Bytes, span: &Span) -> Result<(), Violation> {
    for write in WriteIter::new(flat) {
        runtime::background::step();
        let write = write?;
        let key = match write.keyspace {
            Keyspace::Versions => mvcc::split_version_key(write.key)?.0,
            Keyspace::Locks => write.key,
            Keyspace::Values => kv::large::row_key(write.key),
            // Expired markers are deleted without latches, so a split may come first.
            Keyspace::Markers => continue,
            keyspace @ (Keyspace::Local | Keyspace::Store) => {
                return Err(Violation(format!("a command writes to the keyspace {keyspace:?}")));
            }
        };
        require!(span.contains(key), "a write to {:?} lies outside the range", write.keyspace);

        if let Some(page) = kv::intent_page::IntentPage::of(&write) {
            page.check(span)?;
        } else if let (Keyspace::Locks, Some(value)) = (write.keyspace, write.value) {
            intent(&LockRecord::decode_shared(flat.slice_ref(value))?)?;
        }
    }
    Ok(())
}

fn intent(lock: &LockRecord) -> Result<(), Violation> {
    let id = TxnId::from_slice(&lock.txn_id)?;
    require!(
        lock.history.is_sorted_by(|a, b| a.sequence < b.sequence),
        "the values of an intent of transaction {id} are out of order"
    );
    Ok(())
}

/// Checks that the log has no gap before `entry`, and that terms do not fall.
pub(super) fn entry_follows(entry: &LogId, applied: &LogId) -> Result<(), Violation> {
    require!(
        entry.index == applied.index + 1 && entry.committed_leader_id() >= applied.committed_leader_id(),
        "entry {entry} does not follow the applied entry {applied}"
    );
    Ok(())
}

/// Checks that a run of entries or a snapshot takes nothing back that readers and proposers rely on.
pub(super) fn advances(before: &Applying, after: &Applying) -> Result<(), Violation> {
    fn keeps<T: Ord + std::fmt::Display>(what: &str, before: T, after: T) -> Result<(), Violation> {
        require!(after >= before, "the {what} goes back from {before} to {after}");
        Ok(())
    }

    keeps("applied entry", before.applied.log_id(), after.applied.log_id())?;
    keeps("lease sequence", before.lease.lease.sequence, after.lease.lease.sequence)?;
    keeps("lease index", before.applied.lease_index, after.applied.lease_index)?;
    keeps("closed timestamp", before.applied.closed, after.applied.closed)?;
    keeps("collection threshold", before.applied.collected_below, after.applied.collected_below)?;

    let (old, new) = (&before.descriptor, &after.descriptor);
    let may_have_merged = new.span.start == old.span.start
        && new.generation > old.generation
        && after.lease.lease.sequence > before.lease.lease.sequence;
    require!(old.span.contains_span(&new.span) || may_have_merged, "the range has grown");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{raft::log_id, replica::state::LocalState};
    use kv::{ReplicaId, Timestamp, command::Split};

    fn range(range_id: u64, start: &'static str, end: &'static str) -> RangeDescriptor {
        RangeDescriptor { range_id, span: Span::new(start.as_bytes(), end.as_bytes()), ..Default::default() }
    }

    fn state(closed: u64) -> Applying {
        let closed = Timestamp::new(closed, 0);
        Applying::of(&LocalState::new(range(1, "a", "z"), ReplicaId(1), Default::default(), closed, 0))
    }

    fn may_propose(change: Change) -> bool {
        let (command, now) =
            (Command { lease_index: 1, change: Some(change), ..Default::default() }, state(50));
        before_propose(&command, &now.descriptor, &now.lease.lease, &now.applied).is_ok()
    }

    #[test]
    fn a_gap_or_a_falling_term_in_the_log_is_found() {
        let follows = |term, index| entry_follows(&log_id(term, 1, index), &log_id(3, 1, 20)).is_ok();
        assert!(follows(3, 21) && follows(4, 21));
        assert!(!follows(3, 22) && !follows(2, 21));
    }

    #[test]
    fn a_split_that_loses_keys_is_found() {
        let split = |right| Change::Split(Split { left: range(1, "a", "m"), right, ..Default::default() });
        assert!(may_propose(split(range(2, "m", "z"))));
        assert!(!may_propose(split(range(2, "n", "z"))));
    }

    #[test]
    fn a_transfer_or_a_snapshot_that_forgets_what_is_closed_is_found() {
        let transfer = |summary| {
            let lease = Lease { sequence: 1, ..Default::default() };
            Change::Lease(LeaseChange {
                lease,
                read_summary: Some(Timestamp::new(summary, 0)),
                transfer: true,
                ..Default::default()
            })
        };
        assert!(may_propose(transfer(50)) && !may_propose(transfer(49)));
        assert!(advances(&state(50), &state(50)).is_ok() && advances(&state(50), &state(49)).is_err());
    }
}
