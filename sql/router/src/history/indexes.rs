//! Counts how often this router has run a plan that scans each secondary index, for `meridian_catalog.index_usage`.
//!
//! Primary indexes are left out: nobody can drop them, and a read by key then touches no shared counter.

use parking_lot::RwLock;
use planner::plan::{Plan, RelKind};
use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};
use tables::activity::past::{IndexScans, IndexUsage};

/// Dropped indexes keep their counters. At this bound, counting starts again.
const INDEXES_MAX: usize = 50_000;

#[derive(Default)]
struct Counter {
    scans: AtomicU64,
    last_micros: AtomicI64,
}

impl Counter {
    fn add(&self, now_micros: i64) {
        self.scans.fetch_add(1, Relaxed);
        self.last_micros.store(now_micros, Relaxed);
    }
}

struct State {
    by_oid: HashMap<u32, Counter>,
    since_micros: i64,
}

pub struct IndexCounters(RwLock<State>);

impl IndexCounters {
    pub fn new(since_micros: i64) -> IndexCounters {
        IndexCounters(RwLock::new(State { by_oid: HashMap::new(), since_micros }))
    }

    /// Counts the scans of a plan that is about to run.
    pub fn count_plan(&self, plan: &Plan, now_micros: i64) {
        let steps = plan.steps.before.iter().chain(&plan.steps.after).filter_map(|step| step.kind.source());
        let subplans = plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel));
        let mut roots = plan.kind.source().into_iter().chain(steps).chain(subplans);

        let mut inputs = Vec::new();
        while let Some(rel) = inputs.pop().or_else(|| roots.next()) {
            let RelKind::Scan(scan) = &rel.kind else {
                inputs.extend(rel.inputs());
                continue;
            };
            let table = &scan.table.descriptor;
            for (id, _) in scan.reads().filter(|(id, _)| *id != table.primary.id) {
                if let Some(index) = table.all_indexes().find(|index| index.id == id) {
                    self.count(index.oid, now_micros);
                }
            }
        }
    }

    fn count(&self, oid: u32, now_micros: i64) {
        if let Some(counter) = self.0.read().by_oid.get(&oid) {
            return counter.add(now_micros);
        }

        let mut state = self.0.write();
        if state.by_oid.len() >= INDEXES_MAX {
            *state = State { by_oid: HashMap::new(), since_micros: now_micros };
        }
        state.by_oid.entry(oid).or_default().add(now_micros);
    }

    pub fn report(&self) -> IndexUsage {
        let state = self.0.read();
        let read = |(oid, counter): (&u32, &Counter)| {
            (
                *oid,
                IndexScans {
                    scans: counter.scans.load(Relaxed),
                    last_micros: counter.last_micros.load(Relaxed),
                },
            )
        };
        IndexUsage { by_oid: state.by_oid.iter().map(read).collect(), since_micros: Some(state.since_micros) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counting_starts_again_at_the_bound_and_says_so() {
        let counters = IndexCounters::new(1);
        (0..INDEXES_MAX as u32).chain([7]).for_each(|oid| counters.count(oid, 2));
        let full = counters.report();
        assert_eq!((full.by_oid[&7].scans, full.since_micros), (2, Some(1)));

        counters.count(u32::MAX, 3);
        let restarted = counters.report();
        assert_eq!((restarted.by_oid.len(), restarted.since_micros), (1, Some(3)));
    }
}
