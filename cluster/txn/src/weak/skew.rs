//! Keeps a fixed snapshot from missing the commits that a router with a faster clock had acknowledged before it was taken.
//!
//! A fixed snapshot keeps its uncertainty interval. But its statements cannot restart, and most values in that interval are from
//! later commits, which it must not see. At the first such value it therefore asks the routers what their clocks read when it was
//! taken. Messages take time, so the answer has two bounds:
//!
//! ```text
//!   snapshot                       lower                     upper
//! -----|-- a clock was this far ahead --|-- one may have been --|-- committed after the snapshot was taken -->
//! ```
//! The snapshot ignores the values above the upper bound. For the others it moves up, unless rows that it has read have changed.
//! If they have, the read fails on a value up to the lower bound, and otherwise the snapshot stays. Clocks that agree neither
//! move nor fail a snapshot.
//!
//! Clients of READ COMMITTED do not expect such a failure. Its long reads therefore ask earlier, while their snapshot is still open.

use super::{Basis, ClockBounds, Isolation, KeptSnapshot, SnapshotView};
use crate::{Transaction, TxnError, coordinator::Coordinator};
use futures::future::BoxFuture;
use kv::error::{RetryCause, TxnRetry};
use kv::{KvError, Timestamp};
use std::sync::Arc;
use tokio::time::{Duration, Instant, timeout};

/// Reaches all processes that acknowledge commits to clients.
pub trait RouterClocks: Send + Sync {
    fn bounds_at(&self, moment: Instant) -> BoxFuture<'_, ClockBounds>;
}

impl Transaction {
    /// Lets the snapshots keep their uncertainty once they are fixed. Without this call they may miss a commit of a faster clock.
    pub fn keep_uncertainty<C: RouterClocks + 'static>(&self, clocks: &Arc<C>) {
        if self.is_weak() && self.inner.router_clocks.get().is_none() {
            let _ = self.inner.router_clocks.set(clocks.clone());
            self.inner.state.lock().weak.iter_mut().for_each(|weak| weak.snapshots.keeps_uncertainty = true);
        }
    }

    /// Under READ COMMITTED, moves the open snapshot to the upper bound, so that no uncertain value fails it once it is fixed.
    /// It waits for the routers no longer than the maximum offset.
    ///
    /// # Errors
    /// `Restart`: rows that it has read have changed. The next attempt has no uncertainty.
    pub async fn pass_faster_clocks(&self) -> Result<(), TxnError> {
        let clocks = self.inner.router_clocks.get().filter(|_| self.isolation == Isolation::ReadCommitted);
        let open = self.inner.state.lock().weak.as_ref().and_then(|weak| weak.snapshots.uncertain_open());
        let (Some(clocks), Some(view)) = (clocks, open) else { return Ok(()) };
        let _kept = KeptSnapshot::new(self.inner.clone(), view);

        let clock = &self.inner.services.clock;
        let taken = self.inner.state.lock().snapshot(view).taken;
        let bounds = timeout(Duration::from_nanos(clock.max_offset_ns()), clocks.bounds_at(taken)).await;
        let limit = {
            let mut state = self.inner.state.lock();
            let snapshot = state.snapshot(view);
            let upper = bounds.map_or(Timestamp::MAX, |bounds| bounds.upper);
            snapshot.uncertainty_limit = snapshot.uncertainty_limit.min(upper).max(snapshot.at);
            if snapshot.uncertainty_limit == snapshot.at {
                return Ok(());
            }
            snapshot.uncertainty_limit
        };

        clock.reach(limit).await;
        let retry = TxnRetry::new(limit, "the clock of another router may be ahead");
        let cause = KvError::TxnRetry(retry.with_cause(RetryCause::Uncertainty));
        self.inner.move_past_uncertain(view, limit, cause).await
    }

    /// Moves this handle's fixed snapshot to the upper bound if it can. No uncertain value moves it afterwards.
    pub(crate) async fn end_uncertainty(&self) -> Result<(), TxnError> {
        let Basis::Snapshot(view) = self.view.basis else { return Ok(()) };
        let limit_if_ahead = || {
            let mut state = self.inner.state.lock();
            let snapshot = state.snapshot(view);
            (snapshot.at < snapshot.uncertainty_limit).then_some(snapshot.uncertainty_limit)
        };
        if limit_if_ahead().is_some()
            && self.inner.narrow_fixed(view).await.is_some()
            && let Some(limit) = limit_if_ahead()
        {
            self.inner.services.clock.reach(limit).await;
            self.inner.try_to_move(view, limit).await?;
        }

        let mut state = self.inner.state.lock();
        let snapshot = state.snapshot(view);
        snapshot.uncertainty_limit = snapshot.at;
        Ok(())
    }
}

impl Coordinator {
    /// Ends the uncertainty of a snapshot at the upper bound. `None`: it is open, or keeps no uncertainty.
    pub(super) async fn narrow_fixed(&self, view: SnapshotView) -> Option<ClockBounds> {
        let clocks = self.router_clocks.get()?;
        let taken = {
            let mut state = self.state.lock();
            let snapshot = state.snapshot(view);
            if snapshot.clock_bounds.is_some() || !snapshot.is_fixed {
                return snapshot.clock_bounds;
            }
            snapshot.taken
        };
        let bounds = clocks.bounds_at(taken).await;

        let mut state = self.state.lock();
        let snapshot = state.snapshot(view);
        snapshot.uncertainty_limit = snapshot.uncertainty_limit.min(bounds.upper);
        Some(*snapshot.clock_bounds.get_or_insert(bounds))
    }

    /// As `pass_uncertain`, for a fixed snapshot.
    ///
    /// # Errors
    /// `SnapshotTooOld` with `cause`.
    pub(super) async fn pass_uncertain_fixed(
        &self,
        view: SnapshotView,
        value_ts: Timestamp,
        cause: KvError,
    ) -> Result<(), TxnError> {
        let Some(bounds) = self.narrow_fixed(view).await else { return Ok(()) };
        let limit = self.state.lock().snapshot(view).uncertainty_limit;
        if value_ts > limit {
            return Ok(());
        }

        self.services.clock.reach(limit).await;
        if self.try_to_move(view, limit).await? {
            return Ok(());
        }

        if value_ts <= bounds.lower {
            return Err(TxnError::SnapshotTooOld { source: cause });
        }
        self.state.lock().snapshot(view).uncertainty_limit = limit.min(bounds.lower);
        Ok(())
    }
}
