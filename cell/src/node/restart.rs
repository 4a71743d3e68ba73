//! Starts a replica again from its stores after a panic or a failed assertion that stored nothing; see `replica::fault`.
//!
//! The new replica shares no memory with the old one. Like a new process, it does not use the lease that it finds.

use super::{Cell, CellError, Inner};
use crate::{raft::log::write_synced, replica::Replica};
use kv::RangeId;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// How long a replica stays down. By then another one has the lease, and a fault that repeats costs little.
const PAUSE: Duration = Duration::from_secs(5);

impl Cell {
    /// The fault of the replica that was restarted last, or else of the first that was found damaged.
    pub fn last_restart_cause(&self) -> Option<String> {
        self.inner.last_restart_cause.lock().clone()
    }
}

impl Inner {
    /// For the maintenance of the cell.
    pub(super) async fn restart_if_due(self: Arc<Self>, old: Arc<Replica>) {
        if old.restartable_since().is_none_or(|since| since.elapsed() < PAUSE) {
            return;
        }
        let Ok(_no_births) = self.births.try_lock() else { return };
        let range = old.range_id();
        if self.is_stopping() || !self.slot(range).is_some_and(|slot| Arc::ptr_eq(&slot.replica, &old)) {
            return;
        }

        if let Err(e) = self.restart(&old).await {
            old.set_fault(format!("range {range} does not start again: {e}"));
        }
    }

    /// Puts a new replica in the place of one that has stopped. The caller holds `births`.
    pub(super) async fn load_again(&self, range: RangeId) -> Result<(), CellError> {
        // The new group takes every entry that it can read for durable.
        write_synced(&self.config.log, range, Vec::new()).await?;
        self.load(range).await?;
        if let Some(slot) = self.slot(range) {
            slot.replica.elect_if_last_holder().await;
        }
        Ok(())
    }

    async fn restart(&self, old: &Replica) -> Result<(), CellError> {
        old.stop().await;
        old.end_reads();
        if old.restartable_since().is_none() {
            // Its last apply has failed meanwhile.
            return Ok(());
        }

        let range = old.range_id();
        *self.last_restart_cause.lock() = old.fault();
        self.load_again(range).await?;
        self.shared.counters.replicas_restarted.fetch_add(1, Ordering::Relaxed);
        tracing::warn!(%range, store = %self.config.store_id, "a stopped replica runs again");
        Ok(())
    }
}
