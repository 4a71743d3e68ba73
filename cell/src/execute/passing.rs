//! Lets a read pass the latch of a write that is still replicating, if the read would ignore that write anyway.
//!
//! ```text
//!                 read timestamp             local limit
//! ----- the read waits ---|--- the read waits ---|--- the read passes --->   timestamp of the write
//! ```
//! - A write can be passed only after its evaluation. Its timestamp is final by then, and it has consulted the timestamp cache.
//! - The read runs on the live store, where a command does not appear atomically. So the command must only add versions or staged
//!   intents at its timestamp or above. A command that resolves, moves or removes an intent is never passed.
//! - A read waits for an uncertain write, although nobody has seen that write yet. After passing it, the transaction would fail at
//!   its next access to the row, whereas now it can still move its timestamp.
//!
//! The local limit may rise between passing and evaluation, because `ahead` does. The read then either finds the write and treats it
//! as uncertain, or the write is not applied here yet. In that case it is neither acknowledged nor closed for followers, so it is
//! concurrent with the read.

use super::{Executor, Passage};
use crate::{concurrency::latches::LatchGuard, evaluate::Evaluation};
use kv::{Request, Timestamp, command::Keyspace, mvcc};

impl Executor {
    /// Returns the timestamp above which writes do not concern a batch, or `Timestamp::MAX` if it must wait for all.
    pub(super) fn ignores_writes_above(&self, passage: &Passage) -> Timestamp {
        let header = &passage.batch.header;
        let is_plain_read = !passage.is_write
            && header.changed_since.is_none()
            && passage.batch.iter().all(|request| matches!(request, Request::Get(_) | Request::Scan(_)));
        if !is_plain_read {
            return Timestamp::MAX;
        }
        if self.faults.read_past_lower_writes() {
            return Timestamp::ZERO;
        }

        let reading = header.txn.as_ref().filter(|txn| !txn.observed.is_empty()).and_then(|txn| {
            let lease = self.replica.check_lease(passage.covers()).ok()?;
            txn.observed.iter().find(|reading| reading.store_id == lease.store_id)
        });
        let local_limit = reading.map_or(Timestamp::MAX, |reading| reading.at.max(self.ahead.bound()));
        passage.read_ts.max(passage.uncertainty_limit.min(local_limit))
    }

    /// Lets lower reads pass a write that is about to be proposed, if its effect allows that. Call it after raising `ahead`.
    pub(super) fn admit_lower_reads(passage: &Passage, evaluation: &Evaluation, guard: &LatchGuard) {
        let at = passage.write_ts;
        let last = passage.batch.requests.last().and_then(|last| last.request.as_ref());
        // A stage lays all its intents at `at`. If it replaces a committed intent, it also writes a version below `at`.
        let is_staged = matches!(last, Some(Request::Stage(_)));

        let only_adds = Self::writes_rows(&passage.batch)
            && evaluation.blocks.iter().all(|block| block.at >= at)
            && evaluation.writes.iter().flatten().all(|write| match (write.keyspace, write.value) {
                (Keyspace::Versions, Some(_)) => {
                    mvcc::split_version_key(write.key).is_ok_and(|(_, ts)| ts >= at)
                }
                (Keyspace::Locks, Some(_)) => is_staged,
                (Keyspace::Markers, _) | (Keyspace::Values, Some(_)) => true,
                _ => false,
            });
        if only_adds {
            guard.let_reads_pass(at);
        }
    }
}
