//! Snapshots: the timestamps at which queries read, apart from the transaction's read timestamp.
//!
//! ```text
//! open     the client has seen nothing of it: an uncertain value moves it, or restarts its statement
//! fixed    the client has seen rows, or its statement has ended: `skew` decides about an uncertain value
//! ```
//! Routines take new snapshots even when the client's statement can no longer restart. An uncertain value moves such a snapshot if
//! it can, and otherwise fixes it.

use super::Isolation;
use crate::{
    TxnError,
    coordinator::Coordinator,
    state::{READ_SPANS_BYTES_MAX, State},
};
use kv::{
    Header, KvError, Timestamp,
    error::{RetryCause, TxnRetry},
    key::TableId,
    request::Refresh,
};
use kv_client::spans::SpanSet;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::time::Instant;

/// How a handle reads a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotView {
    pub(super) number: u64,
    /// The snapshot must not lie below it: indexes have no entries of the time before they were built.
    pub(super) since: Timestamp,
    /// See `Transaction::follow_rows`.
    pub(super) follows: bool,
}

/// Bounds of the highest timestamp up to which a router with a faster clock could have acknowledged commits at some moment.
/// Both are zero if no clock is known to be faster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockBounds {
    pub lower: Timestamp,
    pub upper: Timestamp,
}

pub(super) struct Snapshot {
    pub at: Timestamp,
    /// It stays over the restarts of a statement, so that they come to an end.
    pub uncertainty_limit: Timestamp,
    /// The commits that were acknowledged before this moment belong to the snapshot.
    pub taken: Instant,
    /// The routers' clocks at that moment, once they have been asked.
    pub clock_bounds: Option<ClockBounds>,
    pub is_fixed: bool,
    /// A read has failed because it could not move. The error may still be on its way behind rows.
    pub failure: Option<TxnError>,
    /// A move proves them. The commit does not.
    pub reads: SpanSet,
    /// The tables in which the transaction may have inserted a key that the snapshot has too: see `reinserted`.
    pub reinserted_in: BTreeSet<TableId>,
    handles: usize,
}

/// The snapshot of a statement that waits for a routine.
#[derive(Clone, Copy)]
pub struct AsideSnapshot(pub(super) u64);

/// The newest snapshot, and older ones that cursors and enclosing statements keep. Only the newest is open to a new query.
#[derive(Default)]
pub(super) struct Snapshots {
    all: BTreeMap<u64, Snapshot>,
    /// 0: none.
    newest: u64,
    taken: u64,
    /// The `since` of the last statement.
    since: Timestamp,
    /// See `Transaction::keep_uncertainty`.
    pub keeps_uncertainty: bool,
    /// See `Transaction::forbid_restart`.
    pub is_restart_forbidden: bool,
    /// The limit of the moment at which uncertainty first restarted the client's statement. It covers every commit from before that
    /// statement, so the snapshots of its routines keep it. With a new limit for each of them, the restarts might never end.
    restart_limit: Option<Timestamp>,
}

impl Snapshots {
    pub fn newest(&mut self) -> Option<&mut Snapshot> {
        self.all.get_mut(&self.newest)
    }

    pub fn open(&mut self) -> Option<&mut Snapshot> {
        self.newest().filter(|snapshot| !snapshot.is_fixed)
    }

    /// Makes another one the newest, and returns the number of the one that was.
    pub fn turn_to(&mut self, number: u64) -> u64 {
        std::mem::replace(&mut self.newest, number)
    }

    pub fn fix_all(&mut self) {
        self.all.values_mut().for_each(|snapshot| snapshot.is_fixed = true);
        (self.is_restart_forbidden, self.restart_limit) = (false, None);
    }

    /// The newest snapshot, if the last statement must not read it where it is.
    fn behind(&self) -> Option<SnapshotView> {
        let is_behind = self.all.get(&self.newest)?.at < self.since;
        is_behind.then_some(SnapshotView { number: self.newest, since: self.since, follows: false })
    }

    /// The open snapshot, if it may still meet an uncertain value.
    pub fn uncertain_open(&self) -> Option<SnapshotView> {
        let newest = self.all.get(&self.newest)?;
        let view = SnapshotView { number: self.newest, since: self.since, follows: false };
        (!newest.is_fixed && newest.at < newest.uncertainty_limit).then_some(view)
    }

    /// The number of the snapshot for a query that begins now.
    pub fn take(
        &mut self,
        level: Isolation,
        at: Timestamp,
        uncertainty_limit: Timestamp,
        taken: Instant,
    ) -> u64 {
        if self.newest().is_some_and(|newest| !newest.is_fixed || level == Isolation::RepeatableRead) {
            return self.newest;
        }

        self.all.retain(|_, snapshot| snapshot.handles > 0);
        self.taken += 1;
        self.newest = self.taken;
        let uncertainty_limit = self.restart_limit.map_or(uncertainty_limit, |limit| limit.max(at));
        let reads = SpanSet::new(READ_SPANS_BYTES_MAX);
        let snapshot = Snapshot {
            at,
            uncertainty_limit,
            taken,
            clock_bounds: None,
            is_fixed: false,
            failure: None,
            reads,
            reinserted_in: BTreeSet::new(),
            handles: 0,
        };
        self.all.insert(self.newest, snapshot);
        self.newest
    }
}

impl State {
    pub(super) fn snapshot(&mut self, view: SnapshotView) -> &mut Snapshot {
        let snapshot = self.weak.as_mut().and_then(|weak| weak.snapshots.all.get_mut(&view.number));
        snapshot.expect("a handle keeps its snapshot")
    }

    /// Makes a batch read the snapshot, and returns its timestamp.
    pub(crate) fn aim_at(&mut self, view: SnapshotView, header: &mut Header) -> Timestamp {
        let keeps_uncertainty = self.weak.as_ref().is_some_and(|weak| weak.snapshots.keeps_uncertainty);
        let snapshot = self.snapshot(view);
        let is_certain = snapshot.is_fixed && !keeps_uncertainty;
        if let Some(txn) = &mut header.txn {
            txn.read_ts = snapshot.at;
            txn.write_ts.forward(snapshot.at);
            txn.uncertainty_limit =
                if is_certain { snapshot.at } else { snapshot.uncertainty_limit.max(snapshot.at) };
        }
        snapshot.at
    }

    /// Lets the next attempt at a statement read at the present, unless the snapshot is fixed.
    pub(crate) fn renew_snapshot(&mut self, now: Timestamp) {
        let Some(weak) = &mut self.weak else { return };
        let at = now.max(self.read_ts).max(weak.locked_at);
        if let Some(snapshot) = weak.snapshots.open() {
            snapshot.at.forward(at);
            snapshot.reads.clear();
            snapshot.reinserted_in.clear();
            snapshot.failure = None;
        }
    }
}

/// Keeps a snapshot for the handles that read it.
pub(crate) struct KeptSnapshot {
    of: Arc<Coordinator>,
    view: SnapshotView,
}

impl KeptSnapshot {
    pub(super) fn new(of: Arc<Coordinator>, view: SnapshotView) -> KeptSnapshot {
        {
            let mut state = of.state.lock();
            state.snapshot(view).handles += 1;
            if let Some(weak) = &mut state.weak {
                weak.snapshots.since = view.since;
            }
        }
        KeptSnapshot { of, view }
    }
}

impl Drop for KeptSnapshot {
    fn drop(&mut self) {
        self.of.state.lock().snapshot(self.view).handles -= 1;
    }
}

impl Coordinator {
    /// Moves a snapshot up to `at` if what was read of it is the same there, and says whether it is there now.
    pub(super) async fn try_to_move(&self, view: SnapshotView, at: Timestamp) -> Result<bool, TxnError> {
        let _alone = self.read_gate.write().await;
        let refreshes: Vec<_> = {
            let mut state = self.state.lock();
            let snapshot = state.snapshot(view);
            if snapshot.at >= at {
                return Ok(true);
            }
            snapshot
                .reads
                .iter()
                .map(|span| Refresh { span, from: snapshot.at, presence_only: false, columns: None })
                .collect()
        };

        let is_unchanged = self.are_unchanged(&refreshes, at).await?;
        if is_unchanged {
            self.state.lock().snapshot(view).at.forward(at);
        }
        Ok(is_unchanged)
    }

    /// Moves a snapshot up to `at`.
    ///
    /// # Errors
    /// What was read has changed: `Restart` with `cause`, or `SnapshotTooOld` if the snapshot is fixed.
    pub(super) async fn move_snapshot(
        &self,
        view: SnapshotView,
        at: Timestamp,
        cause: KvError,
    ) -> Result<(), TxnError> {
        if self.try_to_move(view, at).await? { Ok(()) } else { Err(self.give_up(view, at, cause)) }
    }

    /// The error of a read that the snapshot cannot answer.
    pub(super) fn give_up(&self, view: SnapshotView, retry_at: Timestamp, source: KvError) -> TxnError {
        let mut state = self.state.lock();
        let snapshot = state.snapshot(view);
        if snapshot.is_fixed {
            return TxnError::SnapshotTooOld { source };
        }
        snapshot.failure.insert(TxnError::Restart { retry_at, source }).clone()
    }

    /// Deals with a value that may have been committed before the snapshot was taken, so that the read can be sent again.
    pub(super) async fn pass_uncertain(
        &self,
        view: SnapshotView,
        value_ts: Timestamp,
        cause: KvError,
    ) -> Result<(), TxnError> {
        if self.state.lock().snapshot(view).is_fixed {
            return self.pass_uncertain_fixed(view, value_ts, cause).await;
        }

        // Beside busy writers, a move to the value alone would meet the next one.
        self.services.clock.reach(value_ts).await;
        let limit = self.state.lock().snapshot(view).uncertainty_limit;
        let at = self.services.clock.now().to_timestamp().min(limit).max(value_ts);
        self.move_past_uncertain(view, at, cause).await
    }

    /// Moves a snapshot up to `at` because of an uncertain value. If it can neither move nor restart its statement, it becomes
    /// fixed, or loses its uncertainty if the routers cannot be asked for their clocks.
    ///
    /// # Errors
    /// `Restart` with `cause`.
    pub(super) async fn move_past_uncertain(
        &self,
        view: SnapshotView,
        at: Timestamp,
        cause: KvError,
    ) -> Result<(), TxnError> {
        if self.try_to_move(view, at).await? {
            return Ok(());
        }

        let mut state = self.state.lock();
        let snapshots = &mut state.weak.as_mut().expect("only a weak transaction has snapshots").snapshots;
        let snapshot = snapshots.all.get_mut(&view.number).expect("a handle keeps its snapshot");
        if snapshot.is_fixed {
            return Ok(()); // it was fixed meanwhile, and the next read meets the value again
        }
        if snapshots.is_restart_forbidden {
            if snapshots.keeps_uncertainty {
                snapshot.is_fixed = true;
            } else {
                snapshot.uncertainty_limit = snapshot.at;
            }
            return Ok(());
        }
        let clock = &self.services.clock;
        snapshots.restart_limit.get_or_insert_with(|| clock.uncertainty_limit(clock.now()));
        Err(snapshot.failure.insert(TxnError::Restart { retry_at: at, source: cause }).clone())
    }

    /// Moves a snapshot above the descriptors that its reader goes by.
    pub(super) async fn catch_up(&self, view: SnapshotView) -> Result<(), TxnError> {
        if self.state.lock().snapshot(view).at >= view.since {
            return Ok(());
        }

        let reason = "the schema has changed since the snapshot was taken".to_owned();
        let cause = KvError::TxnRetry(TxnRetry::new(view.since, reason).with_cause(RetryCause::SchemaChange));
        Box::pin(self.move_snapshot(view, view.since, cause)).await
    }

    /// As `catch_up`, for a statement that has read nothing of its snapshot. Says whether that has moved.
    pub(super) async fn catch_up_newest(&self) -> Result<bool, TxnError> {
        let behind = self.state.lock().weak.as_ref().and_then(|weak| weak.snapshots.behind());
        let Some(view) = behind else { return Ok(false) };
        self.catch_up(view).await?;
        Ok(true)
    }

    /// See `Transaction::outwait_uncertainty`. Says whether the transaction has a snapshot.
    pub(crate) async fn outwait_snapshot(&self) -> bool {
        let (number, limit) = {
            let mut state = self.state.lock();
            let Some(snapshots) = state.weak.as_mut().map(|weak| &mut weak.snapshots) else { return false };
            let number = snapshots.newest;
            match snapshots.newest() {
                Some(snapshot) if snapshot.reads.is_empty() => (number, snapshot.uncertainty_limit),
                other => return other.is_some(),
            }
        };
        self.services.clock.reach(limit).await;

        let _alone = self.read_gate.write().await;
        let mut state = self.state.lock();
        let snapshot = state.weak.as_mut().and_then(|weak| weak.snapshots.all.get_mut(&number));
        if let Some(snapshot) = snapshot.filter(|snapshot| snapshot.reads.is_empty()) {
            snapshot.at.forward(limit);
        }
        true
    }
}
