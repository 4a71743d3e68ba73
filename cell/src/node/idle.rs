//! Decides which ranges are idle. `replica::sleep` puts them to sleep.

use super::{Cell, Inner, Slot};
use crate::replica::Replica;
use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use kv::{DomicileId, RangeId, command::Keyspace, key};
use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

/// A range without a request for this long is idle.
pub(super) const SLEEP_AFTER: Duration = Duration::from_secs(10);

/// Reads that find out whether idle GLOBAL ranges have rows. The maintenance extends leases, so it must not wait for them.
#[derive(Default)]
pub(super) struct RowProbes {
    previous: BTreeMap<RangeId, Shared<BoxFuture<'static, bool>>>,
    current: BTreeMap<RangeId, Shared<BoxFuture<'static, bool>>>,
}

impl RowProbes {
    /// Forgets the answers that the last round of maintenance did not ask for: their ranges may have been written since.
    pub(super) fn begin_round(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }

    /// Returns `None` while the read is in progress.
    fn has_rows(&mut self, cell: &Inner, replica: &Replica) -> Option<bool> {
        let probe = self.previous.remove(&replica.range_id()).unwrap_or_else(|| {
            let (range, state) = (replica.descriptor(), cell.config.state.clone());
            let first =
                key::table_span(range.domicile(), key::TABLE_FIRST_USER).start.max(range.span.start.clone());
            let read = move || {
                first < range.span.end
                    && state.range(Keyspace::Versions, &first, &range.span.end, false).next().is_some()
            };
            cell.config.blocking.run(read).boxed().shared()
        });
        self.current.insert(replica.range_id(), probe.clone());
        probe.now_or_never()
    }
}

impl Cell {
    /// Lets idle ranges sleep from now on. Every cell of the cluster must be able to follow.
    pub fn allow_sleep(&self) {
        self.inner.may_sleep.store(true, Ordering::Relaxed);
    }
}

impl Inner {
    /// The replicas that need maintenance. Those that sleep cost no time here.
    pub(super) fn awake_slots(&self) -> Vec<Slot> {
        let (slots, mut awake) = (self.slots.read(), Vec::new());
        self.shared.woken.lock().retain(|range| {
            let slot = slots.get(range).filter(|slot| !slot.replica.is_asleep());
            awake.extend(slot.cloned());
            slot.is_some()
        });
        awake
    }

    /// Whether a range that this cell leads should go to sleep. For the maintenance of the cell.
    pub(super) fn is_idle(&self, replica: &Replica, probes: &mut RowProbes) -> bool {
        if replica.idle_for() < self.config.sleep_after || !self.may_sleep.load(Ordering::Relaxed) {
            return false;
        }

        // Every region reads GLOBAL tables without a message, however seldom it does.
        let serves_global_rows =
            if replica.closes_future() { probes.has_rows(self, replica) } else { Some(false) };
        let Some(serves_global_rows) = serves_global_rows else { return false };

        let must_stay_awake = serves_global_rows || self.must_stay_awake(replica);
        if must_stay_awake {
            replica.note_need();
        }
        !must_stay_awake
    }

    fn must_stay_awake(&self, replica: &Replica) -> bool {
        let range = replica.descriptor();

        // `fence` looks only at replicas that are awake.
        let votes_alone = range.replicas.iter().filter(|r| r.votes()).count() == 1;
        // The holder of the root's lease drives the placement.
        let is_root = range.span.start == key::domicile_span(DomicileId::SYSTEM).start;

        votes_alone || is_root || replica.was_past_read_within(super::closing::KEPT_FOR)
    }
}
