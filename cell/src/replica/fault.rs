//! How one replica stops while the process goes on, and how a dead or stuck Raft group is noticed.
//!
//! A stopped replica serves nothing and leaves its group, so the others elect a leader and take the lease. If only its memory is
//! suspect, the cell starts it again from its stores (`node::restart`). Otherwise a client that repeats one bad request would
//! stop one replica after the other, and the range with them.

use super::Replica;
use crate::{panics, raft::WatchReceiver};
use kv::KvError;
use runtime::watch::{self, Kind};
use std::{fmt::Display, sync::atomic::Ordering, time::Duration};
use tokio::time::Instant;

/// A group that owes a sign of life for this long gets no more messages: they would only pile up in memory.
const SILENT_MAX: Duration = Duration::from_secs(5);

/// What can no longer be trusted, from less to more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Suspect {
    /// Latches, locks, caches and tasks. Nothing wrong was stored.
    Memory,
    /// The log or the rows.
    Stores,
    /// The rows or a committed entry, whose apply has failed an assertion. If the entry is at fault, all replicas stop, and try it again
    /// after a restart. If the group goes on and removes this replica, it is quarantined.
    Invariant,
    /// The history of this replica, or that of its group. The replica is quarantined.
    History,
}

/// Why a replica has stopped.
pub(super) struct Fault {
    text: String,
    suspect: Suspect,
    since: Instant,
}

impl Replica {
    /// Why this replica has stopped, if it has.
    pub fn fault(&self) -> Option<String> {
        if let Some(fault) = &*self.fault.read() {
            return Some(fault.text.clone());
        }
        // The lock keeps the group from being put to sleep meanwhile.
        let stopped = self.raft.read().as_ref()?.metrics().borrow_watched().running_state.clone().err()?;
        self.group_stopped(&stopped)
    }

    /// Stops the replica until it is replaced (`node::rebuild`) or the process restarts, because a store failed or holds something wrong.
    pub fn set_fault(&self, text: String) {
        self.halt(Suspect::Stores, text);
    }

    pub(super) fn halt_quarantined(&self, text: String) {
        self.halt(Suspect::History, text);
    }

    /// Stays true after the replica has been discarded.
    pub(super) fn was_quarantined(&self) -> bool {
        self.fault.read().as_ref().is_some_and(|fault| fault.suspect == Suspect::History)
    }

    /// Whether the replica has stopped because an assertion failed in apply.
    pub(crate) fn has_failed_invariant(&self) -> bool {
        self.fault.read().as_ref().is_some_and(|fault| fault.suspect == Suspect::Invariant)
    }

    /// Stops the replica for a failed assertion or a panic, and returns the text that names it.
    pub(crate) fn fail_assertion(&self, suspect: Suspect, what: impl Display) -> String {
        let text = format!("range {} on {}: assertion failed: {what}", self.range_id, self.shared.store_id);
        self.shared.counters.assertions_failed.fetch_add(1, Ordering::Relaxed);
        self.halt(suspect, text.clone());
        text
    }

    /// Runs work that stores nothing by itself. Its panic stops this replica.
    ///
    /// # Errors
    /// `Bug` after a panic. No sender repeats that, so the request does not go on to stop the next leaseholder.
    pub(crate) async fn guarded<T>(&self, work: impl Future<Output = T>) -> Result<T, KvError> {
        let outcome = panics::catch_async(work).await;
        outcome.map_err(|why| KvError::bug(self.fail_assertion(Suspect::Memory, why)))
    }

    /// Why the replica has stopped, if only a copy from its peers can mend it.
    pub(crate) fn damage(&self) -> Option<String> {
        let text = self.fault()?;
        self.restartable_since().is_none().then_some(text)
    }

    /// When the replica stopped, if a start from its stores would mend it.
    pub(crate) fn restartable_since(&self) -> Option<Instant> {
        self.fault.read().as_ref().filter(|fault| fault.suspect == Suspect::Memory).map(|fault| fault.since)
    }

    /// Asks the group's task for a sign of life, unless it owes one already. Its metrics look healthy after a panic and while
    /// it hangs. The stall detector reports an answer that does not come.
    pub(crate) async fn probe_group(&self) {
        let Some(raft) = self.raft() else { return };
        match &mut *self.probed.lock() {
            Some(_) => return,
            free => *free = Some(Instant::now()),
        }

        let _wait = watch::begin(Kind::Task, self.range_id);
        let mut metrics = raft.metrics();
        let has_ended = async { while metrics.changed().await.is_ok() {} };
        let answer = tokio::select! {
            biased;
            answer = raft.with_raft_state(|_| ()) => answer,
            // tokio's channel keeps a message that is sent just as its receiver is dropped, so that one never gets an answer.
            // If the task has failed, the next probe learns why.
            () = has_ended => Ok(()),
        };

        // A group that was put to sleep has stopped, too. `fault` tells the two apart.
        if let Err(stopped) = answer
            && !matches!(stopped, crate::raft::Fatal::Stopped)
        {
            self.group_stopped(&stopped);
        }
        *self.probed.lock() = None;
    }

    /// Whether the group's task has owed a sign of life for seconds.
    pub fn is_group_silent(&self) -> bool {
        self.probed.lock().is_some_and(|since| since.elapsed() >= SILENT_MAX)
    }

    fn group_stopped(&self, why: &crate::raft::Fatal) -> Option<String> {
        if let Some(fault) = &*self.fault.read() {
            return Some(fault.text.clone());
        }
        if *self.shared.stopping.borrow() || self.ended.load(Ordering::Acquire) {
            return None;
        }

        let suspect =
            if matches!(why, crate::raft::Fatal::Panicked) { Suspect::Memory } else { Suspect::Stores };
        let text = format!("Raft group of range {} stopped: {why}", self.range_id);
        // openraft keeps only the text of the log's errors.
        if text.contains(crate::raft::log::VIOLATION) {
            self.quarantine(&text);
        }
        self.halt(suspect, text.clone());
        Some(text)
    }

    fn halt(&self, suspect: Suspect, text: String) {
        {
            let mut fault = self.fault.write();
            if fault.as_ref().is_some_and(|earlier| earlier.suspect >= suspect) {
                return;
            }
            tracing::error!(range = %self.range_id, store = %self.shared.store_id, "replica stops: {text}");
            *fault = Some(Fault { text, suspect, since: Instant::now() });
        }
        self.granted.store(0, Ordering::Release);
        self.end_sleep();
        self.proposals.abandon();

        let Some(replica) = self.this.upgrade() else { return };
        tokio::spawn(async move {
            replica.concurrency.on_lease_end();
            // A leader that serves nothing would keep the others from electing one.
            replica.shut_group_down().await;
        });
    }
}
