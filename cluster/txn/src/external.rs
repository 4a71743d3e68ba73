//! External consistency: of two transactions that ask for it, one that begins after the other's commit has returned has the later
//! timestamp, whatever their keys and processes.
//!
//! ```text
//! begin    at the clock's `latest`, above every timestamp that any process has waited out
//! commit   as any transaction; it returns once the clock's `earliest` has passed its timestamp
//! ```
//! The wait counts from the beginning, so all work and replication overlap it. A reader waits too: it may have seen a commit whose own
//! wait has not ended, and whoever begins after the reader must see that as well.
//!
//! Source: Corbett et al., "Spanner: Google's Globally-Distributed Database", OSDI 2012, section 4.1.2.

use crate::{Transaction, coordinator::Coordinator};
use kv::Timestamp;

impl Transaction {
    /// See `TxnOptions::is_external`.
    pub fn is_external(&self) -> bool {
        self.inner.options.is_external && !self.reads_the_past()
    }

    /// Whether it has read or written anything of the present without asking for external consistency.
    pub fn has_worked_without_external(&self) -> bool {
        let has_sent = self.inner.state.lock().has_sent;
        !self.inner.options.is_external && !self.reads_the_past() && (has_sent || self.has_writes())
    }
}

impl Coordinator {
    /// Waits until the client may hear of a commit at `at`. A commit in the future is acknowledged when its time has come; what it
    /// wrote has been on its way meanwhile.
    pub async fn await_acknowledgement(&self, at: Timestamp) {
        if self.options.start.is_some() {
            return;
        }

        // Snapshots may lie above the read timestamp, but not above the write timestamp.
        let newest = self.options.is_external.then(|| {
            let state = self.state.lock();
            state.has_sent.then(|| at.max(state.write_ts))
        });
        match newest {
            None => self.services.clock.reach(at).await,
            Some(Some(newest)) => Box::pin(self.services.clock.outwait(newest)).await,
            // It has seen nothing and left nothing, so no order can be wrong.
            Some(None) => {}
        }
    }
}
