//! Decides which ranges are idle. `replica::sleep` puts them to sleep.

use super::{Cell, Inner, Slot};
use crate::replica::Replica;
use kv::{DomicileId, command::Keyspace, key};
use std::{sync::atomic::Ordering, time::Duration};

/// A range without a request for this long is idle.
pub(super) const SLEEP_AFTER: Duration = Duration::from_secs(10);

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
    pub(super) fn is_idle(&self, replica: &Replica) -> bool {
        if replica.idle_for() < self.config.sleep_after || !self.may_sleep.load(Ordering::Relaxed) {
            return false;
        }

        let must_stay_awake = self.must_stay_awake(replica);
        if must_stay_awake {
            replica.note_need();
        }
        !must_stay_awake
    }

    fn must_stay_awake(&self, replica: &Replica) -> bool {
        let range = replica.descriptor();

        // Every region reads GLOBAL tables without a message, however seldom it does.
        let serves_global_rows = replica.closes_future() && self.has_rows(replica);
        // `fence` looks only at replicas that are awake.
        let votes_alone = range.replicas.iter().filter(|r| r.votes()).count() == 1;
        // The holder of the root's lease drives the placement.
        let is_root = range.span.start == key::domicile_span(DomicileId::SYSTEM).start;

        serves_global_rows || votes_alone || is_root || replica.was_past_read_within(super::closing::KEPT_FOR)
    }

    fn has_rows(&self, replica: &Replica) -> bool {
        let range = replica.descriptor();
        let first =
            key::table_span(range.domicile(), key::TABLE_FIRST_USER).start.max(range.span.start.clone());
        first < range.span.end
            && self.config.state.range(Keyspace::Versions, &first, &range.span.end, false).next().is_some()
    }
}
