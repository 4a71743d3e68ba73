//! How a cell stops: its leases and leaderships go to others first, so that nobody waits for an expiration or an election.

use super::{Cell, Inner, persist};
use crate::seam::StoreError;
use futures::future::BoxFuture;
use std::{sync::atomic::Ordering, time::Duration};

/// How long it tries to give things away. What is left ends by itself.
const LEAVE_MAX: Duration = Duration::from_secs(3);

impl Cell {
    /// Gives leases and leaderships to replicas that are up to date, and takes none any more: for the stop of one cell
    /// while others go on. Serves until then.
    pub fn leave(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.inner.leave(true).await;
        })
    }
    /// Ends its leases at once and takes none any more: when all cells stop together, the next start need not wait until
    /// they expire.
    pub fn end_leases(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.inner.leave(false).await;
        })
    }
    /// Stops all groups, waits until nothing writes to the store any more, and makes the state durable.
    ///
    /// # Errors
    /// The store failed while it was made durable.
    pub fn shutdown(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            self.stop().await;
            persist::once(&self.inner).await?;
            self.inner.slots.write().clear();
            Ok(())
        })
    }
    /// Stops all groups and waits until nothing writes to the store any more.
    pub async fn stop(&self) {
        self.inner.shared.stopping.send_replace(true);
        self.inner.born.notify_waiters();
        let tasks = std::mem::take(&mut *self.inner.tasks.lock());
        for task in tasks {
            task.abort();
            drop(task.await);
        }

        let _no_births = self.inner.births.lock().await;
        self.inner.stop_replicas().await;
    }
}

impl Inner {
    /// Stops all groups, and the right halves of splits that were under way. The caller holds `births`.
    pub(super) async fn stop_replicas(&self) {
        loop {
            let slots = self.slots();
            futures::future::join_all(slots.iter().map(|slot| slot.replica.stop())).await;
            if self.slots().iter().all(|slot| slot.replica.has_ended()) {
                return;
            }
        }
    }

    async fn leave(&self, to_others: bool) {
        // Settling may have to renew a lease that has lapsed, which a leaving cell does not do.
        let (slots, mut unsettled) = (self.slots(), Vec::new());
        for slot in &slots {
            if slot.replica.concurrency().reserves().has_unused_values() {
                unsettled.push(slot.replica.settle_sequences());
            }
        }
        let _settling = futures::future::join_all(unsettled).await;

        self.shared.leaving.store(true, Ordering::Release);
        let all = self.slots().into_iter().map(|slot| async move {
            if let Err(e) = slot.replica.leave(to_others).await {
                tracing::info!(range = %slot.replica.range_id(), "the lease will end by itself: {e}");
            }
        });
        if tokio::time::timeout(LEAVE_MAX, futures::future::join_all(all)).await.is_err() {
            let store = self.config.store_id;
            tracing::info!(%store, "not everything was given away within {} s", LEAVE_MAX.as_secs());
        }
    }
}
