//! Lets a cell run the programs that ride in scans.

use exec::program::{Prepared, Run};
use kv::Bytes;
use kv::program::{Appetite, Program, ProgramRun, ProgramRunner};
use kv::reply::Row;
use planner::wire;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tables::budget::{Standing, StatementBudget};

/// A cell does not hear that a statement is cancelled. So it gives up a page that takes this long, and the gateway computes it.
const PAGE_TIME_MAX: Duration = Duration::from_secs(5);

pub struct Programs;

impl ProgramRunner for Programs {
    fn start(&self, program: &Program, columns: &[u32]) -> Option<Box<dyn ProgramRun>> {
        if program.version != wire::VERSION {
            return None;
        }
        let prepared = Prepared::new(wire::decode(&program.code)?).ok()?;

        // The residency policy was asked about `columns` only.
        let is_declared = prepared.value_ids().iter().all(|id| columns.contains(id));
        is_declared.then(|| Box::new(Answer(Some(Run::new(Arc::new(prepared))))) as Box<dyn ProgramRun>)
    }
}

/// Without a run after it has failed.
struct Answer(Option<Run>);

impl ProgramRun for Answer {
    fn feed(&mut self, rows: &[Row]) -> Appetite {
        self.0.take_if(|run| within_budget(|| run.feed(rows)).is_err());
        if self.0.as_ref().is_none_or(Run::has_enough) { Appetite::Enough } else { Appetite::More }
    }

    fn finish(self: Box<Self>) -> Bytes {
        let output = self.0.and_then(|run| within_budget(|| run.finish()?.encode()).ok());
        output.map_or(Bytes::from_static(wire::FAILED), Bytes::from)
    }
}

fn within_budget<T>(work: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let standing = move || match started.elapsed() < PAGE_TIME_MAX {
        true => Standing::Runs,
        false => {
            Standing::Interrupted(format!("a program has taken more than {PAGE_TIME_MAX:?} for one page"))
        }
    };
    datum::budget::within(StatementBudget::new(0, standing), work)
}
