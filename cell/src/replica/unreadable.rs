//! Keeps a range available while some of a replica's rows cannot be read.
//!
//! Stopping such a replica would cost its range a vote, and bad blocks in two cells would cost it the quorum. Checksums keep the damage
//! out of every answer, and apply does not depend on the rows. So the replica goes on voting until the placement driver replaces it, and
//! only passes its lease on after each failed read or snapshot.

use super::Replica;
use crate::raft::WatchReceiver;
use parking_lot::Mutex;
use std::{
    fmt::Display,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// A failure that does not recur is forgotten, because its cause may have passed, as a shortage of file descriptors does.
const REMEMBERED_FOR: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) struct ReadFailures {
    last: Mutex<Option<(Instant, String)>>,
    /// A read has failed since the last maintenance.
    is_recent: AtomicBool,
}

impl Replica {
    /// Records that the store could not read some of this replica's rows.
    pub fn note_unreadable(&self, error: impl Display) {
        self.read_failures.is_recent.store(true, Ordering::Relaxed);
        let previous = self.read_failures.last.lock().replace((Instant::now(), error.to_string()));
        if previous.is_none_or(|(at, _)| at.elapsed() >= REMEMBERED_FOR) {
            tracing::error!(range = %self.range_id, store = %self.shared.store_id, "a replica has unreadable rows: {error}");
            self.shared.unchecked_spans.lock().push(self.descriptor().span.clone());
        }
    }

    /// The error of a read that has failed lately.
    pub(crate) fn read_failure(&self) -> Option<String> {
        let last = self.read_failures.last.lock();
        last.as_ref().filter(|(at, _)| at.elapsed() < REMEMBERED_FOR).map(|(_, error)| error.clone())
    }

    /// Passes the lease on after a failed read. For the maintenance of the cell.
    pub(crate) async fn yield_if_unreadable(&self) {
        if !self.read_failures.is_recent.swap(false, Ordering::Relaxed) {
            return;
        }
        let Some(raft) = self.raft().filter(|raft| raft.is_leader()) else { return };

        // The lease travels in a ring, or two damaged replicas could pass it back and forth.
        let (range, own) = (self.descriptor(), self.shared.store_id);
        let mut heirs: Vec<_> = range.replicas.iter().filter(|r| r.is_heir() && r.store() != own).collect();
        heirs.sort_by_key(|heir| (heir.store() < own, heir.store()));
        for heir in heirs {
            let is_close = self.is_close(&raft.metrics().borrow_watched(), heir);
            if is_close && self.give_lease(heir.store()).await.is_ok() {
                return;
            }
        }
    }
}
