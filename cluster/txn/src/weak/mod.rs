//! READ COMMITTED and REPEATABLE READ: the commit proves only the reads that writes and constraints depend on.
//!
//! ```text
//! basis of a read   reads at                    what must hold at the commit
//! Serial            the read timestamp          all that it has read, as under SERIALIZABLE: schema changes
//! Check             the read timestamp          the keys that it has locked, and what it has read without a lock
//! Search            the read timestamp          its spans, or else what a `Recheck` says: the children of removed parents
//! Snapshot          a timestamp of its own      the keys that it has locked
//! ```
//! A handle reads as `Serial` unless its user asks for less. Without such reads the read timestamp moves for free, so every way to
//! commit works as it does under SERIALIZABLE. Locks make the proofs succeed; a lost lock can fail a commit, and breaks no
//! constraint. But a proof sees only writes: a rival that takes a lost lock and writes other rows is noticed only while it holds it.
//!
//! Source: Berenson et al., "A Critique of ANSI SQL Isolation Levels", SIGMOD 1995. See also docs/adr.

mod key_block;
mod proofs;
mod rechecks;
mod snapshot;
mod skew;
mod reinserted;
mod reading;
mod checks;
mod commit;
mod renewal;
mod handle;

pub(crate) use reading::Reads;
pub use rechecks::Recheck;
pub(crate) use rechecks::Rechecks;
pub(crate) use renewal::renew_proofs;
pub use skew::RouterClocks;
pub use snapshot::{AsideSnapshot, ClockBounds};
pub(crate) use snapshot::{KeptSnapshot, SnapshotView};

use crate::state::READ_SPANS_BYTES_MAX;
use kv_client::spans::SpanSet;
use proofs::Proofs;
use snapshot::Snapshots;

/// What a transaction sees of others, from the weakest level to the strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// Each statement has a snapshot, and locks the newest version of a row.
    ReadCommitted,
    /// All statements share one snapshot, and fail to lock a row that has changed since.
    RepeatableRead,
    #[default]
    Serializable,
}

/// See the module.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Basis {
    #[default]
    Serial,
    Check,
    Search,
    Snapshot(SnapshotView),
}

/// What a coordinator knows besides `State` if its level is not SERIALIZABLE.
pub(crate) struct WeakState {
    level: Isolation,
    snapshots: Snapshots,
    proofs: Proofs,
    /// No later snapshot lies below a version that was locked, even if that lies ahead of the clock.
    pub locked_at: kv::Timestamp,
    /// What the running check has read without a lock. It keeps the check at one timestamp, and is forgotten afterwards.
    pub looked: SpanSet,
    /// Before the commit, the reads of remote tasks do not hold the read timestamp back.
    pub is_committing: bool,
}

impl WeakState {
    fn new(level: Isolation) -> WeakState {
        WeakState {
            level,
            snapshots: Snapshots::default(),
            proofs: Proofs::default(),
            locked_at: kv::Timestamp::ZERO,
            looked: SpanSet::new(READ_SPANS_BYTES_MAX),
            is_committing: false,
        }
    }

    pub fn note_write(&mut self, key: &[u8], sequence: u32) {
        self.proofs.note_write(key, sequence);
    }

    pub fn note_lost_lock(&mut self, key: &[u8]) {
        self.proofs.note_lost_lock(key);
    }

    /// See `Transaction::forget_reads`.
    pub fn forget_reads(&mut self, exclusive: &SpanSet) {
        self.proofs.subtract(exclusive);
    }
}
