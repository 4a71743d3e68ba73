//! What a `Transaction` offers for the weaker levels. Under SERIALIZABLE none of it has any effect.

use super::{AsideSnapshot, Basis, Isolation, KeptSnapshot, Recheck, SnapshotView, WeakState};
use crate::{Transaction, TxnError};
use futures::future::BoxFuture;
use kv::{Key, Timestamp};
use std::sync::Arc;
use tokio::time::Instant;

impl Transaction {
    /// Chooses the level, before the first read and before any clone is made. A read of the past needs none.
    ///
    /// Below SERIALIZABLE a writer must first lock, with at least FOR SHARE, each row from which it computes its writes.
    pub fn with_isolation(mut self, level: Isolation) -> Transaction {
        if level != Isolation::Serializable && !self.reads_the_past() {
            self.inner.state.lock().weak = Some(Box::new(WeakState::new(level)));
            self.isolation = level;
        }
        self
    }

    /// Says that all cells know stored locks, and that the locks from now on must outlive their leaseholders. That costs each locking
    /// read a round of replication, which a statement that can run again unseen need not pay.
    pub fn store_locks(&self) {
        if self.is_weak() {
            self.inner.state.lock().stored.is_wanted = true;
        }
    }

    pub fn isolation(&self) -> Isolation {
        self.isolation
    }

    /// Whether the level is not SERIALIZABLE.
    pub fn is_weak(&self) -> bool {
        self.isolation != Isolation::Serializable
    }

    pub(super) fn on(mut self, basis: Basis) -> Transaction {
        self.view.basis = basis;
        self
    }

    /// The handle with which a query reads: at the open snapshot if there is one, else at a new one or at that of the transaction.
    /// The snapshot moves up to `since` before it is read.
    pub fn at_snapshot(self, since: Timestamp) -> Transaction {
        if !self.is_weak() {
            return self;
        }

        let clock = &self.inner.services.clock;
        let (taken, now) = (Instant::now(), clock.now());
        let number = {
            let state = &mut *self.inner.state.lock();
            let weak = state.weak.as_mut().expect("the handle is of a weak transaction");
            let at = now.to_timestamp().max(state.read_ts).max(weak.locked_at);
            weak.snapshots.take(weak.level, at, clock.uncertainty_limit(now).max(at), taken)
        };
        self.at(SnapshotView { number, since, follows: false })
    }

    /// As `at_snapshot`, but at the snapshot of `earlier` if that is a handle of this transaction and has one.
    pub fn at_snapshot_of(self, earlier: Option<&Transaction>, since: Timestamp) -> Transaction {
        match earlier.filter(|earlier| earlier.id() == self.id()).map(|earlier| earlier.view.basis) {
            Some(Basis::Snapshot(view)) => self.at(SnapshotView { since, ..view }),
            _ => self.at_snapshot(since),
        }
    }

    fn at(mut self, view: SnapshotView) -> Transaction {
        self.kept_snapshot = Some(Arc::new(KeptSnapshot::new(self.inner.clone(), view)));
        self.on(Basis::Snapshot(view))
    }

    /// Lets the locking reads of a snapshot under READ COMMITTED answer with the newest version of a row. The caller must test
    /// again whatever has made it choose the row, except its key.
    pub fn follow_rows(&mut self) {
        if let Basis::Snapshot(view) = &mut self.view.basis {
            view.follows = true;
        }
    }

    /// Under READ COMMITTED, moves the open snapshot to the present if nothing was read of it. For a statement that has got its
    /// snapshot before it waited for a lock.
    pub fn renew_unread_snapshot(&self) {
        if self.isolation != Isolation::ReadCommitted {
            return;
        }

        let clock = &self.inner.services.clock;
        let (taken, now) = (Instant::now(), clock.now());
        let mut state = self.inner.state.lock();
        if let Some(snapshot) = state.weak.as_mut().and_then(|weak| weak.snapshots.open())
            && snapshot.reads.is_empty()
        {
            snapshot.taken = taken;
            snapshot.at.forward(now.to_timestamp());
            snapshot.uncertainty_limit.forward(clock.uncertainty_limit(now));
        }
    }

    /// Whether a query has taken a snapshot.
    pub fn has_snapshot(&self) -> bool {
        self.inner.state.lock().weak.as_mut().is_some_and(|weak| weak.snapshots.newest().is_some())
    }

    /// Whether a snapshot may still move, so that its statement may have to restart.
    pub fn has_open_snapshot(&self) -> bool {
        self.is_weak()
            && self.inner.state.lock().weak.as_mut().is_some_and(|weak| weak.snapshots.open().is_some())
    }

    /// Fixes the open snapshot before its first rows leave: no later read of it asks for a restart of its statement.
    ///
    /// # Errors
    /// `Restart`: a read has asked for one already, and the snapshot stays open.
    pub fn show_snapshot(&self) -> Result<(), TxnError> {
        let mut state = self.inner.state.lock();
        let Some(snapshot) = state.weak.as_mut().and_then(|weak| weak.snapshots.open()) else {
            return Ok(());
        };
        snapshot.is_fixed = snapshot.failure.is_none();
        snapshot.failure.clone().map_or(Ok(()), Err)
    }

    /// Says that the client's statement cannot run again, for example because rows have been sent. Until `fix_snapshot`, no uncertain
    /// value asks for a restart.
    pub fn forbid_restart(&self) {
        if self.is_weak()
            && let Some(weak) = &mut self.inner.state.lock().weak
        {
            weak.snapshots.is_restart_forbidden = true;
        }
    }

    /// Fixes the open snapshots when the client's statement has ended, however it has.
    pub fn fix_snapshot(&self) {
        if self.is_weak()
            && let Some(weak) = &mut self.inner.state.lock().weak
        {
            weak.snapshots.fix_all();
        }
    }

    /// Under READ COMMITTED, lets the next query take a new snapshot. The open one can still move, or restart the client's statement.
    pub fn set_snapshot_aside(&self) -> AsideSnapshot {
        self.resume_snapshot(AsideSnapshot(0))
    }

    /// Undoes `set_snapshot_aside`, and sets aside the snapshot that has been taken since.
    pub fn resume_snapshot(&self, aside: AsideSnapshot) -> AsideSnapshot {
        if self.isolation != Isolation::ReadCommitted {
            return aside;
        }
        AsideSnapshot(self.inner.state.lock().weak.as_mut().map_or(0, |weak| weak.snapshots.turn_to(aside.0)))
    }

    /// The timestamp of this handle's snapshot, if it has one.
    pub(crate) fn snapshot_ts(&self) -> Option<Timestamp> {
        let Basis::Snapshot(view) = self.view.basis else { return None };
        Some(self.inner.state.lock().snapshot(view).at)
    }

    /// The handle with which a statement writes and keeps constraints.
    pub fn for_checks(self) -> Transaction {
        if self.is_weak() { self.on(Basis::Check) } else { self }
    }

    /// From `for_checks`, the handle that searches for the children of removed parents. If others write there before the commit,
    /// the rechecks decide: a transaction that adds one must add one for each such search.
    pub fn for_search(&self) -> Transaction {
        let is_separate =
            self.view.basis == Basis::Check || self.inner.state.lock().tasks.rechecked.is_some();
        if is_separate { self.clone().on(Basis::Search) } else { self.clone() }
    }

    /// Whether rechecks decide about the searches of this handle.
    pub fn has_rechecks(&self) -> bool {
        let state = self.inner.state.lock();
        self.view.basis == Basis::Check && state.has_rechecks() || state.tasks.rechecked.is_some()
    }

    /// See `for_search`. `bytes`: the memory that it holds.
    pub fn add_recheck(&self, recheck: Arc<dyn Recheck>, bytes: usize) {
        self.inner.add_recheck(&recheck, bytes);
    }

    /// Lets the next checks see all that has committed before the locks and intents so far were granted.
    ///
    /// # Errors
    /// `Restart` if a schema change of the transaction has read something that has changed since.
    pub fn look_at_present(&self) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            if self.is_weak() {
                Box::pin(self.inner.look_at_present()).await
            } else {
                Box::pin(self.inner.move_leaf_to_present()).await
            }
        })
    }

    /// Locks the entries that unique keys have or lack in all regions. Of each key the entry in the lowest domicile comes first, so
    /// two writers of one key do not wait for each other.
    pub async fn lock_everywhere(&self, keys: Vec<Key>) -> Result<(), TxnError> {
        if self.is_weak() { Box::pin(self.inner.lock_everywhere(keys)).await } else { Ok(()) }
    }

    /// As `lock_everywhere`, but as `lock_absent` does it. Returns the entries that exist.
    pub fn lock_absent_everywhere(&self, keys: Vec<Key>) -> BoxFuture<'_, Result<Vec<Key>, TxnError>> {
        Box::pin(self.inner.lock_absent_everywhere(keys, self.view))
    }

    /// Under REPEATABLE READ, demands that rows which a check has locked are as the snapshot has them.
    ///
    /// # Errors
    /// `SnapshotTooOld`.
    pub fn require_seen<'a>(&'a self, keys: &'a [Key]) -> BoxFuture<'a, Result<(), TxnError>> {
        Box::pin(async move {
            if self.isolation == Isolation::RepeatableRead {
                Box::pin(self.inner.require_seen(keys)).await
            } else {
                Ok(())
            }
        })
    }
}
