//! The statistics that a router has in memory. Planning reads them without a wait.

use kv::DomicileId;
use parking_lot::Mutex;
use schema::statistics::store::Updates;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tables::statistics::{Analyses, Analysis};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Above either bound the half that was used longest ago goes. Decoded values take a few times their stored bytes.
const TABLES_MAX: usize = 20_000;
const STORED_BYTES_MAX: usize = 32 << 20;
/// How long after the start of a load statements wait for it.
const AWAITED_FOR: Duration = Duration::from_millis(500);
/// A load that has not succeeded by then is repeated, and nobody waits for that.
const RETRY_AFTER: Duration = Duration::from_secs(15);
/// Statistics in use are read again at this age, in case an announcement was lost.
pub const AGE_MAX: Duration = Duration::from_secs(300);

/// Names one load. Its result is dropped if something newer has become known since it began.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Ticket(u64);

#[derive(Default)]
struct Slot {
    analysis: Option<Arc<Analysis>>,
    bytes: usize,
    /// When it is loaded again; `None`: at its next use, which may wait for it.
    due: Option<Instant>,
    ticket: Option<Ticket>,
    awaited_until: Option<Instant>,
    last_use: u64,
}

#[derive(Default)]
struct State {
    slots: BTreeMap<u32, Slot>,
    bytes: usize,
    /// Numbers uses and tickets.
    counter: u64,
}

#[derive(Default)]
pub struct Cache {
    state: Mutex<State>,
    version: AtomicU64,
    loaded: Notify,
}

impl Cache {
    /// Sessions check their plans when it has changed.
    pub fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    pub fn have_plans_checked(&self) {
        self.version.fetch_add(1, Ordering::Release);
    }

    pub fn get(&self, table_id: u32) -> Option<Arc<Analysis>> {
        self.state.lock().slots.get(&table_id)?.analysis.clone()
    }

    /// Notes a use of tables. The caller must load those that are returned.
    pub fn begin_load(&self, ids: &[u32]) -> (Ticket, Vec<u32>) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        state.counter += 1;
        let (ticket, mut due) = (Ticket(state.counter), Vec::new());

        for id in ids {
            let slot = state.slots.entry(*id).or_default();
            slot.last_use = ticket.0;
            if slot.due.is_none_or(|at| at <= now) {
                slot.awaited_until = slot.due.is_none().then_some(now + AWAITED_FOR);
                (slot.due, slot.ticket) = (Some(now + RETRY_AFTER), Some(ticket));
                due.push(*id);
            }
        }
        state.evict();
        (ticket, due)
    }

    /// Takes what a load has found so far, for the tables that have no statistics yet.
    pub fn offer(&self, ticket: Ticket, found: &Analyses) {
        let mut state = self.state.lock();
        for (id, analysis) in found {
            if state.slots.get(id).is_some_and(|slot| slot.ticket == Some(ticket) && slot.analysis.is_none())
            {
                self.replace(&mut state, *id, Some(analysis.clone()));
            }
        }
        state.evict();
    }

    /// Ends a load. `None`: it has failed.
    pub fn end_load(&self, ticket: Ticket, ids: &[u32], found: Option<&Analyses>) {
        let mut state = self.state.lock();
        for id in ids {
            let Some(slot) = state.slots.get_mut(id).filter(|slot| slot.ticket == Some(ticket)) else {
                continue;
            };
            slot.awaited_until = None;
            if let Some(found) = found {
                slot.due = Some(Instant::now() + AGE_MAX);
                self.replace(&mut state, *id, found.get(id).cloned());
            }
        }
        state.evict();
        self.loaded.notify_waiters();
    }

    /// Waits for a short time for the loads of these tables.
    pub async fn loaded(&self, ids: &[u32]) {
        loop {
            let loaded = self.loaded.notified();
            let Some(until) = self.awaited_until(ids) else { return };
            if timeout_at(until, loaded).await.is_err() {
                return;
            }
        }
    }

    fn awaited_until(&self, ids: &[u32]) -> Option<Instant> {
        let state = self.state.lock();
        ids.iter().filter_map(|id| state.slots.get(id)?.awaited_until).max().filter(|at| *at > Instant::now())
    }

    /// Takes what this router has just stored.
    pub fn put(&self, updates: &Updates) {
        let mut state = self.state.lock();
        for (id, analysis) in updates {
            state.counter += 1;
            let (last_use, due) = (state.counter, Some(Instant::now() + AGE_MAX));
            let slot = state.slots.entry(*id).or_default();
            (slot.last_use, slot.due, slot.ticket, slot.awaited_until) = (last_use, due, None, None);
            self.replace(&mut state, *id, analysis.clone());
        }
        state.evict();
        self.loaded.notify_waiters();
    }

    /// Another router has stored newer statistics. The old ones serve until the next use has loaded them.
    pub fn outdate(&self, ids: &[u32]) {
        let mut state = self.state.lock();
        for id in ids {
            if let Some(slot) = state.slots.get_mut(id) {
                (slot.due, slot.ticket) = (None, None);
                self.have_plans_checked();
            }
        }
    }

    /// Drops the statistics that hold values of these domiciles. The next use loads their counts again.
    pub fn forget_values_of(&self, hidden: &BTreeSet<DomicileId>) {
        let mut state = self.state.lock();
        let State { slots, bytes, .. } = &mut *state;
        slots.retain(|_, slot| {
            let stays = slot.analysis.iter().flat_map(|own| own.values.keys()).all(|id| !hidden.contains(id));
            if !stays {
                *bytes -= slot.bytes;
            }
            stays
        });
    }

    fn replace(&self, state: &mut State, id: u32, new: Option<Arc<Analysis>>) {
        let Some(slot) = state.slots.get_mut(&id) else { return };
        let [before, after] = [&slot.analysis, &new].map(|a| a.as_ref().map(|a| (&a.counts, &a.values)));
        if before == after {
            return;
        }

        let bytes = new.as_ref().map_or(0, |analysis| analysis.stored_bytes());
        state.bytes = state.bytes + bytes - slot.bytes;
        (slot.analysis, slot.bytes) = (new, bytes);
        self.have_plans_checked();
    }
}

impl State {
    fn evict(&mut self) {
        while self.slots.len() > TABLES_MAX || self.bytes > STORED_BYTES_MAX {
            let mut by_use: Vec<(u64, u32)> =
                self.slots.iter().map(|(id, slot)| (slot.last_use, *id)).collect();
            by_use.sort_unstable();
            for (_, id) in &by_use[..by_use.len().div_ceil(2)] {
                self.bytes -= self.slots.remove(id).map_or(0, |slot| slot.bytes);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::statistics::TableCounts;

    fn of_size(bytes: u64) -> Arc<Analysis> {
        Arc::new(Analysis::new(TableCounts { bytes, ..Default::default() }, Default::default(), ""))
    }

    #[test]
    fn a_load_that_began_before_newer_statistics_were_known_is_dropped() {
        let cache = Cache::default();
        let (slow, due) = cache.begin_load(&[1, 2]);
        assert!(due == [1, 2] && cache.begin_load(&[1, 2]).1.is_empty());

        cache.put(&Updates::from([(1, Some(of_size(20)))]));
        cache.outdate(&[2]);
        cache.end_load(slow, &due, Some(&Analyses::from([(1, of_size(10)), (2, of_size(10))])));
        assert_eq!([1, 2].map(|id| cache.get(id).map(|a| a.counts.bytes)), [Some(20), None]);
        assert_eq!(cache.begin_load(&[1, 2]).1, [2]);
    }

    #[test]
    fn the_same_statistics_again_disturb_no_plan() {
        let cache = Cache::default();
        let updates = || Updates::from([(1, Some(of_size(10))), (2, None)]);
        cache.put(&updates());
        let version = cache.version();
        cache.put(&updates());
        cache.outdate(&[3]);
        assert_eq!(cache.version(), version);
    }

    #[test]
    fn values_of_a_domicile_that_has_become_hidden_are_dropped() {
        let with_values = |id| {
            let values = BTreeMap::from([(DomicileId(id), Default::default())]);
            (id, Some(Arc::new(Analysis::new(TableCounts::default(), values, ""))))
        };
        let cache = Cache::default();
        cache.put(&Updates::from([with_values(7), with_values(8)]));

        cache.forget_values_of(&BTreeSet::from([DomicileId(7)]));
        assert!(cache.get(7).is_none() && cache.get(8).is_some());
        assert_eq!(cache.begin_load(&[7, 8]).1, [7]);
    }

    #[test]
    fn tables_that_were_used_longest_ago_go() {
        let cache = Cache::default();
        cache.put(&(0..TABLES_MAX as u32).map(|id| (id, Some(of_size(1)))).collect());
        cache.begin_load(&[0, u32::MAX]);
        assert!(cache.get(0).is_some() && cache.get(1).is_none());
        assert!(cache.state.lock().slots.len() <= TABLES_MAX / 2);
    }
}
