//! A node's knowledge of the cluster's epoch (`crate::repair`), which it stores with its address book.
//!
//! Invariant: the epoch only moves forward, from pending to open or to a higher number.

use super::Node;
use crate::error::ControlResult;
use proto::wire::Epoch;

fn order(epoch: &Epoch) -> (u64, bool) {
    (epoch.number, !epoch.is_pending)
}

impl Node {
    pub fn epoch(&self) -> Epoch {
        self.epoch.read().clone()
    }

    /// Adopts `epoch` in memory, unless the node has passed it.
    pub(super) fn follow_epoch(&self, epoch: Epoch) {
        let mut known = self.epoch.write();
        if order(&epoch) <= order(&known) {
            return;
        }
        if epoch.is_pending {
            tracing::warn!(
                epoch = epoch.number,
                "no SQL is served until `meridian cell repair` has finished"
            );
        }

        self.callers.follow_epoch(&epoch);
        if let Some(cell) = self.cell() {
            cell.follow_epoch(&epoch);
        }
        if self.cell().is_none() || !self.catalog.is_cached() {
            self.peers.set_epoch(epoch.number);
        }
        *known = epoch;
    }

    /// Adopts `epoch` durably, and then asks the process to restart if it started in an earlier one.
    pub(super) async fn enter_epoch(&self, epoch: Epoch) -> ControlResult<()> {
        self.follow_epoch(epoch);
        self.save_book().await?;

        if self.peers.epoch() < self.epoch().number {
            self.peers.superseded().cancel();
        }
        Ok(())
    }
}
