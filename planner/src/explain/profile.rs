//! What the operators of a plan did while EXPLAIN ANALYZE ran it. The executor counts and reads the clock.

use super::node::{Actual, Node, Value};
use crate::plan::{Plan, Rel, RelKind};
use std::collections::{BTreeMap, HashMap};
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
    /// Of a computed table, before the filter.
    pub made_rows: AtomicU64,
}

/// The counters of an operator that has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    pub loops: u64,
    pub rows: u64,
    pub startup_ns: u64,
    pub total_ns: u64,
    pub peak_bytes: u64,
    pub spilled_bytes: u64,
}

impl Figures {
    /// Fragments may run one after the other, so memory does not add up.
    fn add(&mut self, other: Figures) {
        self.loops += other.loops;
        self.rows += other.rows;
        self.startup_ns += other.startup_ns;
        self.total_ns += other.total_ns;
        self.peak_bytes = self.peak_bytes.max(other.peak_bytes);
        self.spilled_bytes += other.spilled_bytes;
    }
}

impl Counters {
    fn figures(&self) -> Figures {
        Figures {
            loops: self.loops.load(Relaxed),
            rows: self.rows.load(Relaxed),
            startup_ns: self.startup_ns.load(Relaxed),
            total_ns: self.total_ns.load(Relaxed),
            peak_bytes: self.peak_bytes.load(Relaxed),
            spilled_bytes: self.spilled_bytes.load(Relaxed),
        }
    }
}

/// Of one operator in one cell, over all fragments that ran there.
#[derive(Default)]
struct InCell {
    figures: Figures,
    /// If it is the top of fragments.
    sent_bytes: u64,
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
    /// By `Rel::number`, and by the name of the cell.
    cells: HashMap<u32, BTreeMap<String, InCell>>,
    /// The tops of fragments that no cell has completed.
    taken_over: Vec<u32>,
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
        *self.attempt() = Attempt { plan: Some(plan.clone()), ..Attempt::default() };
    }

    /// The plan that ran last.
    pub fn plan(&self) -> Option<Arc<Plan>> {
        self.attempt().plan.clone()
    }

    pub fn counters(&self, rel: &Rel) -> Arc<Counters> {
        self.attempt().operators.entry(rel.number).or_default().clone()
    }

    /// Of all operators that ran in this process, by their numbers.
    pub fn figures(&self) -> Vec<(u32, Figures)> {
        self.attempt().operators.iter().map(|(number, counters)| (*number, counters.figures())).collect()
    }

    /// Notes what a cell has counted of a fragment, whose top has the number `top`.
    pub fn add_fragment(&self, cell: &str, figures: &[(u32, Figures)], top: u32, sent_bytes: u64) {
        let cells = &mut self.attempt().cells;
        for (number, figures) in figures {
            cells.entry(*number).or_default().entry(cell.to_owned()).or_default().figures.add(*figures);
        }
        cells.entry(top).or_default().entry(cell.to_owned()).or_default().sent_bytes += sent_bytes;
    }

    pub fn note_takeover(&self, top: &Rel) {
        self.attempt().taken_over.push(top.number);
    }

    /// Adds what was counted to an operator's node. One that ran as a part of another has no figures of its own.
    pub fn describe(&self, rel: &Rel, node: &mut Node) {
        let attempt = self.attempt();
        let cells = attempt.cells.get(&rel.number);
        let of_cells = cells.map(|cells| {
            let mut sum = Figures::default();
            cells.values().for_each(|cell| sum.add(cell.figures));
            sum
        });
        let here = attempt.operators.get(&rel.number).map(|counters| counters.figures());
        let Some(figures) = here.or(of_cells) else { return };

        let loops = figures.loops;
        let average = |sum: u64| sum as f64 / loops.max(1) as f64;
        let times_ms = (average(figures.startup_ns) / 1e6, average(figures.total_ns) / 1e6);
        let times_ms = (self.timing == Timing::On).then_some(times_ms);
        node.actual = Some(Actual { times_ms, rows: average(figures.rows), loops });

        if let (RelKind::VirtualScan(_), Some(counters)) = (&rel.kind, attempt.operators.get(&rel.number)) {
            node.add("Rows Made", Value::count(counters.made_rows.load(Relaxed) as f64));
        }
        for (name, bytes) in
            [("Peak Memory Usage", figures.peak_bytes), ("Disk Usage", figures.spilled_bytes)]
        {
            let kilobytes = bytes.div_ceil(1024);
            if kilobytes > 0 {
                node.add(name, Value::Number { value: kilobytes as f64, decimals: 0, unit: " kB" });
            }
        }
        if attempt.taken_over.contains(&rel.number) {
            node.add("Taken Over By", "gateway");
        }
        if let Some(cells) = cells {
            node.add(
                "In Cells",
                Value::List(cells.iter().map(|(name, cell)| self.show(name, cell)).collect()),
            );
        }
    }

    /// Rows and time are sums here.
    fn show(&self, name: &str, cell: &InCell) -> String {
        let Figures { loops, rows, total_ns, peak_bytes, spilled_bytes, .. } = cell.figures;
        let time = (self.timing == Timing::On).then(|| format!("time={:.3} ", total_ns as f64 / 1e6));
        let (memory, disk) = (peak_bytes.div_ceil(1024), spilled_bytes.div_ceil(1024));
        let sent = (cell.sent_bytes > 0).then(|| format!(" sent={}B", cell.sent_bytes));
        let (time, sent) = (time.unwrap_or_default(), sent.unwrap_or_default());
        format!("{name} ({time}rows={rows} loops={loops} memory={memory}kB disk={disk}kB{sent})")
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
