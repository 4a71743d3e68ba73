//! What one way to make some rows takes until the first of them and until the last, and the order in which they come.
//!
//! Rows that pass a filter are taken to lie evenly among those that fail it. If they all lie at the end instead, a reader that wants
//! only the first ones waits for nearly the whole scan. A share of that wait is added to the time of the first row. So such a gamble
//! wins only if its worst case is less than `1 / RISK` times as slow as a plan that takes none.

use super::access::Access;
use super::cost::{self, BUILD_ROW_NS, COMPARISON_NS, Input, PROBE_ROW_NS, ROW_NS};
use super::profile::bounded;
use crate::plan::Cost;

const RISK: f64 = 0.02;
/// However many rows seem to pass a filter, this share is taken to fail it.
const FAILING_MIN: f64 = 0.01;
/// What an operator pays for working run by run.
const RUNS_NS: f64 = 100_000.0;

#[derive(Clone, Copy)]
pub struct Price {
    pub rows: f64,
    pub startup_ns: f64,
    pub total_ns: f64,
    /// So many keys of the wanted order hold.
    pub ordered: usize,
    /// The distinct values of these keys.
    pub runs: f64,
}

impl Price {
    pub fn new(rows: f64, cost: Cost) -> Price {
        Price {
            rows: bounded(rows),
            startup_ns: cost.startup_ns,
            total_ns: cost.total_ns,
            ordered: 0,
            runs: 1.0,
        }
    }

    /// The time until a share of the rows has come.
    pub fn time_ns(&self, share: f64) -> f64 {
        self.startup_ns + (self.total_ns - self.startup_ns) * share.min(1.0)
    }

    pub fn in_order(self, ordered: usize, runs: f64) -> Price {
        Price { ordered, runs: runs.clamp(1.0, self.rows), ..self }
    }

    /// After an operator that yields so many rows while it reads.
    pub fn streamed(self, rows: f64) -> Price {
        self.with(rows, 0.0, self.rows * ROW_NS)
    }

    /// After a test that this share of the rows is expected to pass.
    pub fn sifted(self, passing: f64) -> Price {
        Price { startup_ns: self.time_ns(RISK * (1.0 - passing).max(FAILING_MIN)), ..self }
    }

    /// After a lookup join. `access` is that for one row.
    pub fn looked_up(self, access: &Access, rows: f64) -> Price {
        let own = cost::lookup(&Input { rows: self.rows, ..Input::default() }, access, rows, 0.0);
        self.with(rows, own.startup_ns, own.total_ns)
    }

    /// After a hash join, of which these rows are the probe side.
    pub fn probed(self, build: &Price, rows: f64) -> Price {
        let built_ns = build.total_ns + build.rows * BUILD_ROW_NS;
        self.with(rows, built_ns, built_ns + self.rows * PROBE_ROW_NS + rows * ROW_NS).in_order(0, 1.0)
    }

    /// After work that comes before the first row.
    pub fn after(self, work_ns: f64) -> Price {
        self.with(self.rows, work_ns, work_ns)
    }

    /// After a subplan has run for each row.
    pub fn applied(self, subplan_ns: f64, rows: f64) -> Price {
        self.with(rows, 0.0, self.rows * (cost::SUBPLAN_NS + subplan_ns))
    }

    /// After a sort that keeps so many rows.
    pub fn sorted(self, kept: f64) -> Price {
        self.held(1.0, self.rows, kept.min(self.rows).max(2.0).log2() * COMPARISON_NS)
    }

    pub fn sorted_by_runs(self) -> Price {
        self.by_runs(self.rows, (self.rows / self.runs).max(2.0).log2() * COMPARISON_NS)
    }

    pub fn grouped(self, groups: f64) -> Price {
        self.held(1.0, groups, BUILD_ROW_NS)
    }

    pub fn grouped_by_runs(self, groups: f64) -> Price {
        self.by_runs(groups, BUILD_ROW_NS)
    }

    /// After a window over sorted rows, which reads a share of them before it yields one.
    pub fn windowed(self, share: f64) -> Price {
        self.held(share, self.rows, ROW_NS).with(self.rows, RUNS_NS, RUNS_NS)
    }

    /// After an operator that works on one run of the order at a time.
    fn by_runs(self, rows: f64, row_ns: f64) -> Price {
        self.held(1.0 / self.runs, rows, row_ns + ROW_NS).with(rows, RUNS_NS, RUNS_NS)
    }

    /// After an operator that reads a share of its input before it yields a row.
    fn held(self, share: f64, rows: f64, row_ns: f64) -> Price {
        let all = self.with(rows, 0.0, self.rows * row_ns);
        Price { startup_ns: all.time_ns(share), ..all }
    }

    fn with(self, rows: f64, startup_ns: f64, total_ns: f64) -> Price {
        let rows = bounded(rows);
        let (startup_ns, total_ns) = (self.startup_ns + startup_ns, self.total_ns + total_ns);
        Price { rows, startup_ns, total_ns, runs: self.runs.min(rows), ..self }
    }
}
