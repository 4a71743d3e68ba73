//! Narrows a transaction's uncertainty by the clock of the leaseholder.
//!
//! A value shortly above the read timestamp may have been committed before the transaction began, by a process with a faster clock.
//! But every write of such a commit had reached its leaseholder by then. So the transaction keeps the first reading that it gets of
//! each store's clock, and whatever that store writes later is certainly concurrent:
//!
//! ```text
//!   read timestamp        local limit = max(reading, ahead)              uncertainty limit
//! --------|------- uncertain -------|------- written after the reading -------|-------->
//! ```
//! A timestamp tells when its write arrived only if this store's clock had reached it by then. `ahead` is the highest timestamp
//! in the range for which that may not hold:
//!
//! - writes in the future, as in a GLOBAL table;
//! - intents that were moved up, or committed above the timestamp at which they were written;
//! - versions and intents from before the present lease, which includes restarts and merges.
//!
//! Invariant: `ahead` rises before the latches of the write are released, and a read looks at it under its own latches. Until a
//! committed intent is resolved, its commit timestamp is compared with the full limit. Followers always use the full limit.
//!
//! A writer that began before the reader would commit directly above the read that pushes it, which is below the reading. The reader
//! could neither ignore that value nor move above it, so a pushed write goes above the range's latest reading as well.
//! A writer that began while the read was on its way is not pushed at all. So a transaction's first read moves up to its reading.
//!
//! Source: the observed timestamps of CockroachDB, which stores a local timestamp with each version instead of `ahead`.

use super::replica::RangeReplica;
use crate::{faults::Faults, seam::StateReader};
use kv::{Key, Lease, Span, Timestamp, command::Keyspace, mvcc::LockRecord};
use parking_lot::{Mutex, MutexGuard};

/// The number of inherited intents that a new leaseholder examines. With more, it assumes the worst.
const INTENTS_EXAMINED_MAX: usize = 1_024;

/// The bound `ahead` of one range on one store.
#[derive(Default)]
pub(super) struct Ahead(Mutex<State>);

#[derive(Default)]
struct State {
    bound: Timestamp,
    latest_reading: Timestamp,
    /// The bound covers the rows that the lease of this sequence has inherited, up to the key `end`.
    lease_sequence: u64,
    end: Key,
}

impl Ahead {
    pub fn raise(&self, at: Timestamp) {
        if !at.is_zero() {
            self.0.lock().bound.forward(at);
        }
    }

    pub fn bound(&self) -> Timestamp {
        self.0.lock().bound
    }

    /// The highest clock reading that a transaction has used in this range.
    pub fn latest_reading(&self) -> Timestamp {
        self.0.lock().latest_reading
    }

    /// Returns the local limit of a batch that holds its latches under `lease`. The first call under a lease reads the store.
    pub fn local_limit(
        &self,
        reading: Timestamp,
        lease: &Lease,
        span: &Span,
        replica: &dyn RangeReplica,
        faults: &Faults,
    ) -> Timestamp {
        let mut state = self.0.lock();
        let is_covered = state.lease_sequence == lease.sequence && span.end <= state.end;
        if !is_covered && !faults.ignore_inherited_writes() {
            // The reads may wait for the disk. A batch that arrives meanwhile does them too.
            let inherited = MutexGuard::unlocked(&mut state, || {
                // Intents come first, so that one that is resolved meanwhile is found as a version.
                let reader = replica.reader();
                let intents = newest_intent(reader, span).unwrap_or(Timestamp::MAX);
                intents.max(replica.newest_version(reader))
            });
            state.bound.forward(inherited.min(lease.writes_below()));
            (state.lease_sequence, state.end) = (lease.sequence, span.end.clone());
        }
        state.latest_reading.forward(reading);
        state.bound.max(reading)
    }
}

/// The highest timestamp of an intent in `span`. `None`: there are too many, or they cannot be read.
fn newest_intent(reader: &dyn StateReader, span: &Span) -> Option<Timestamp> {
    let mut intents = reader.range(Keyspace::Locks, &span.start, &span.end, false);
    let mut newest = Timestamp::ZERO;
    for intent in intents.by_ref().take(INTENTS_EXAMINED_MAX) {
        newest.forward(LockRecord::decode_shared(intent.ok()?.1).ok()?.timestamp);
    }
    intents.next().is_none().then_some(newest)
}
