//! What the operators of a plan did while EXPLAIN ANALYZE ran it. The executor counts and reads the clock.

use super::node::{Actual, Node, Value};
use crate::plan::{Plan, Rel};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Of one operator: sums over its runs. Times include its inputs; memory and files do not.
#[derive(Debug, Default)]
pub struct Counters {
    pub loops: AtomicU64,
    pub rows: AtomicU64,
    /// Until the first row of each run.
    pub startup_ns: AtomicU64,
    pub total_ns: AtomicU64,
    pub held_bytes: AtomicU64,
    pub peak_bytes: AtomicU64,
    pub spilled_bytes: AtomicU64,
}

/// Whether operators are timed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    On,
    Off,
}

pub struct Profile {
    pub timing: Timing,
    attempt: Mutex<Attempt>,
}

#[derive(Default)]
struct Attempt {
    plan: Option<Arc<Plan>>,
    /// By `Rel::number`.
    operators: HashMap<u32, Arc<Counters>>,
}

impl Profile {
    pub fn new(timing: Timing) -> Arc<Profile> {
        Arc::new(Profile { timing, attempt: Mutex::default() })
    }

    fn attempt(&self) -> MutexGuard<'_, Attempt> {
        self.attempt.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forgets the earlier attempts of the statement, which may have had another plan.
    pub fn begin(&self, plan: &Arc<Plan>) {
        *self.attempt() = Attempt { plan: Some(plan.clone()), operators: HashMap::new() };
    }

    /// The plan that ran last.
    pub fn plan(&self) -> Option<Arc<Plan>> {
        self.attempt().plan.clone()
    }

    pub fn counters(&self, rel: &Rel) -> Arc<Counters> {
        self.attempt().operators.entry(rel.number).or_default().clone()
    }

    /// Adds what was counted to an operator's node. One that ran as a part of another has no figures of its own.
    pub fn describe(&self, rel: &Rel, node: &mut Node) {
        let Some(counters) = self.attempt().operators.get(&rel.number).cloned() else { return };
        let loops = counters.loops.load(Relaxed);
        let average = |sum: &AtomicU64| sum.load(Relaxed) as f64 / loops.max(1) as f64;
        let times_ms = (average(&counters.startup_ns) / 1e6, average(&counters.total_ns) / 1e6);
        let times_ms = (self.timing == Timing::On).then_some(times_ms);
        node.actual = Some(Actual { times_ms, rows: average(&counters.rows), loops });

        for (name, bytes) in
            [("Peak Memory Usage", &counters.peak_bytes), ("Disk Usage", &counters.spilled_bytes)]
        {
            let kilobytes = bytes.load(Relaxed).div_ceil(1024);
            if kilobytes > 0 {
                node.add(name, Value::Number { value: kilobytes as f64, decimals: 0, unit: " kB" });
            }
        }
    }
}

impl Plan {
    /// Gives each operator a number of its own, which its copies keep.
    pub(crate) fn number_operators(&mut self) {
        let held = self.slots.iter_mut().map(|s| &mut s.rel).chain(self.ctes.iter_mut().map(|c| &mut c.rel));
        let mut rels: Vec<&mut Rel> =
            held.chain(self.steps.sources_mut()).chain(self.kind.source_mut()).collect();
        let mut number = 0;
        while let Some(rel) = rels.pop() {
            number += 1;
            rel.number = number;
            rels.extend(rel.inputs_mut());
        }
    }
}
