//! Gets around a cell that this process cannot reach.
//!
//! ```text
//! an attempt is slow, or a replica names a cell that has just failed    the cell is probed (`silence`)
//! it is silent                                                          attempts that may be repeated leave it, and new ones pass it over
//! it still holds the lease                                              the other replicas are asked to forward (`Header::forward_to`)
//! ```
//! Only a replica of the range forwards, so rows and keys pass no cell that may not hold them.

use super::{distributor::Distributor, retry::Call};
use kv::{CellDescriptor, RangeDescriptor, StoreId};
use std::convert::Infallible;
use tokio::time::{Duration, Instant, sleep};

/// An attempt that takes longer has its cell probed.
const SLOW: Duration = Duration::from_millis(400);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A later loss of the cell is left to the connection's keep-alive, so that a long wait for a lock costs nothing.
const WATCHED_FOR: Duration = Duration::from_secs(3);

/// Whether an attempt may end without its answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Patience {
    Leaves,
    Stays,
}

impl Distributor {
    /// Whether a replica is silent, and so not asked while there is another.
    pub(super) fn passes_over(&self, range: &RangeDescriptor, store: StoreId) -> bool {
        let is_silent = |store| self.silences.silent_for(store).is_some();
        is_silent(store) && range.replicas.iter().any(|replica| !is_silent(replica.store()))
    }

    /// Whether a leaseholder is asked by way of other replicas.
    pub(super) fn needs_detour(&self, range: &RangeDescriptor, holder: StoreId) -> bool {
        match self.outages.missing_region(holder) {
            Some(_) => self.outages.disabling(range).is_none(),
            None => self.passes_over(range, holder),
        }
    }

    /// Runs beside an attempt at a gateway in `region`, and probes the region's other gateways if it is slow. A batch may leave only a
    /// few attempts, so it could not get past a silent region one cell at a time.
    pub(super) async fn probe_if_slow(&self, gateways: &[CellDescriptor], region: &str) -> Infallible {
        sleep(SLOW).await;
        for cell in gateways.iter().filter(|cell| cell.region == region) {
            self.silences.watch(StoreId(cell.store_id));
        }
        std::future::pending().await
    }

    /// Runs beside an attempt, and ends if that should be left.
    pub(super) async fn until_silent(&self, call: &Call, store: StoreId, patience: Patience) {
        sleep(SLOW).await;
        let until = Instant::now() + WATCHED_FOR;
        while Instant::now() < until {
            self.silences.watch(store);
            if patience == Patience::Leaves && self.silences.silent_for(store).is_some() && call.take_leave()
            {
                return;
            }
            sleep(LOOK_EVERY).await;
        }
        std::future::pending().await
    }
}
