//! Commit deadlines that their owner can extend while the commit runs.
//!
//! A transaction must commit before the leases on its descriptors expire. A lease lasts seconds, and sending many writes can take
//! minutes. The coordinator therefore reads the deadline when it sends the decision, and not when the commit begins.

use kv::Timestamp;
use tokio::sync::watch::Sender;
use tokio::time::{Duration, timeout};

/// How long a commit waits for an overdue extension.
const EXTENSION_WAIT_MAX: Duration = Duration::from_secs(5);

/// A timestamp that only rises. Clones share it.
#[derive(Clone)]
pub struct Deadline(Sender<Expiry>);

struct Expiry {
    at: Timestamp,
    is_final: bool,
}

impl Deadline {
    pub fn new(at: Timestamp) -> Deadline {
        Deadline(Sender::new(Expiry { at, is_final: false }))
    }

    pub fn get(&self) -> Timestamp {
        self.0.borrow().at
    }

    /// The caller guarantees that the protection has had no gap, even if the old deadline has passed.
    pub fn extend(&self, to: Timestamp) {
        self.0.send_modify(|expiry| expiry.at = expiry.at.max(to));
    }

    /// Tells late commits that no extension will follow.
    pub fn make_final(&self) {
        self.0.send_modify(|expiry| expiry.is_final = true);
    }

    /// Waits until the deadline allows a commit at `commit_ts` or is final, for at most `EXTENSION_WAIT_MAX`.
    pub(crate) async fn await_extension(&self, commit_ts: Timestamp) {
        let mut changes = self.0.subscribe();
        let extended = changes.wait_for(|expiry| commit_ts < expiry.at || expiry.is_final);
        // After a timeout, the range refuses the commit.
        drop(timeout(EXTENSION_WAIT_MAX, extended).await);
    }
}
