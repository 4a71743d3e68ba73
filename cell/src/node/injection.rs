//! Takes the orders of `meridian_inject_fault`, and brings the replicas back when a crash or a failing disk has ended.

use super::{Cell, Inner};
use crate::injected::{FaultKind, InjectedFaults, LOOK_EVERY};
use proto::{admin::AdminError, wire::InjectFaultRequest};
use std::{sync::Arc, time::Duration};

/// No fault lasts longer, and no disk or clock is off by more.
pub const FAULT_MAX: Duration = Duration::from_secs(3_600);
/// A process lives on for so long after the order to crash, so that its answers get out.
const LAST_WORDS: Duration = Duration::from_millis(200);

impl Cell {
    /// Begins a fault, in place of an earlier one of its kind.
    ///
    /// # Errors
    /// `Refused`: the cell allows no faults, or not this one.
    pub fn inject_fault(&self, order: InjectFaultRequest) -> Result<(), AdminError> {
        let (store, kind) = (self.store_id(), order.kind());
        let refused = |text: String| Err(AdminError::Refused(text));
        let Some(faults) = self.inner.config.injected.clone() else {
            return refused(format!("{store} allows no faults; start it with --allow-faults"));
        };
        if order.store_id != store.0 {
            return refused(format!("the fault is for s{}, and this is {store}", order.store_id));
        }
        let duration = Duration::from_millis(order.duration_ms);
        let longest = duration.max(Duration::from_millis(order.amount_ms.unsigned_abs()));
        if longest > FAULT_MAX {
            return refused(format!("a fault of {longest:?} exceeds {FAULT_MAX:?}"));
        }

        match (kind, faults.crash_process) {
            (FaultKind::Unspecified, _) => return refused(format!("unknown kind {} of a fault", order.kind)),
            (FaultKind::ClockSkew, None) => {
                return refused(format!("{store} shares its clock with the other cells of its process"));
            }
            (FaultKind::Crash, Some(crash)) => {
                tokio::spawn(async move {
                    tokio::time::sleep(LAST_WORDS).await;
                    crash(duration);
                });
            }
            _ => self.inner.begin_fault(faults, kind, duration, order.amount_ms),
        }
        tracing::warn!(%store, ?kind, ?duration, amount_ms = order.amount_ms, "a fault begins on request");
        Ok(())
    }

    /// `None`: the cell allows no faults.
    pub fn injected_faults(&self) -> Option<&InjectedFaults> {
        self.inner.config.injected.as_deref()
    }

    /// Whether the cell is crashed, cut off or without its disk on request.
    pub fn is_out_of_order(&self) -> bool {
        self.inner.is_out_of_order()
    }

    /// For how long the cell has been crashed or cut off on request.
    pub fn unreachable_for(&self) -> Option<Duration> {
        self.inner.unreachable_for()
    }
}

impl Inner {
    pub(super) fn unreachable_for(&self) -> Option<Duration> {
        self.config.injected.as_ref()?.unreachable_for()
    }

    pub(super) fn is_out_of_order(&self) -> bool {
        self.unreachable_for().is_some() || self.config.injected.as_ref().is_some_and(|f| f.is_disk_broken())
    }

    fn begin_fault(
        self: &Arc<Self>,
        faults: Arc<InjectedFaults>,
        kind: FaultKind,
        duration: Duration,
        amount_ms: i64,
    ) {
        let was_lasting = faults.has(kind);
        faults.order(kind, duration, amount_ms);
        if was_lasting || duration.is_zero() {
            return;
        }
        if kind == FaultKind::FailingDisk {
            faults.break_disk();
        }
        if matches!(kind, FaultKind::Crash | FaultKind::FailingDisk) {
            tokio::spawn(self.clone().ride_out(faults, kind));
        }
    }

    /// Waits for the end of a fault, and then starts all replicas from their stores.
    async fn ride_out(self: Arc<Self>, faults: Arc<InjectedFaults>, kind: FaultKind) {
        if kind == FaultKind::Crash {
            let _no_births = self.births.lock().await;
            self.stop_replicas().await;
        }
        while faults.has(kind) && !self.is_stopping() {
            tokio::time::sleep(LOOK_EVERY).await;
        }

        let _no_births = self.births.lock().await;
        self.stop_replicas().await;
        faults.mend_disk();
        if self.is_stopping() {
            return;
        }
        for slot in self.slots() {
            let old = slot.replica;
            old.end_reads();
            if let Err(error) = self.load_again(old.range_id()).await {
                old.set_fault(format!("range {} does not start again: {error}", old.range_id()));
            }
        }
        tracing::warn!(store = %self.config.store_id, ?kind, "a fault on request has ended");
    }
}
