//! Lets a cell run the programs that ride in scans, over rows and over columnar copies.

use cell::columnar::{ColumnarConfig, ColumnarLimits, SegmentDirectory};
use exec::ExecError;
use exec::program::{Output, Prepared, Run};
use kv::Bytes;
use kv::program::columnar::{ColumnarRun, EncodedColumn, SegmentEncoder, Stretch, Taken};
use kv::program::{Appetite, Program, ProgramRun, ProgramRunner, RowRef};
use kv::reply::Row;
use kv::update::{Computed, Update};
use parking_lot::Mutex;
use planner::wire;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tables::budget::{Standing, StatementBudget};

/// A cell does not hear that a statement is cancelled. So it gives up a page that takes this long, and the gateway computes it.
const PAGE_TIME_MAX: Duration = Duration::from_secs(5);
/// A costly program leaves the rest of a segment to the next answer after so long.
const STRETCH_TIME: Duration = Duration::from_millis(500);

pub struct Programs;

impl ProgramRunner for Programs {
    fn update(&self, update: &Update, row: &[u8]) -> Computed {
        tables::update_runner::run(update, row)
    }

    fn start(&self, program: &Program, columns: &[u32]) -> Option<Box<dyn ProgramRun>> {
        if program.version != wire::VERSION {
            return None;
        }
        let prepared = Arc::new(Prepared::new(wire::decode(&program.code)?).ok()?);

        // The residency policy was asked about `columns` only.
        let is_declared = prepared.value_ids().iter().all(|id| columns.contains(id));
        let for_columns = program.prefers_columns.then(|| prepared.clone());
        is_declared
            .then(|| Box::new(Answer { run: Some(Run::new(prepared)), for_columns }) as Box<dyn ProgramRun>)
    }
}

struct Answer {
    /// Absent after it has failed.
    run: Option<Run>,
    for_columns: Option<Arc<Prepared>>,
}

impl ProgramRun for Answer {
    fn feed(&mut self, rows: &[RowRef<'_>]) -> Appetite {
        self.run.take_if(|run| within_budget(|| run.feed(rows)).is_err());
        if self.run.as_ref().is_none_or(Run::has_enough) { Appetite::Enough } else { Appetite::More }
    }

    fn finish(self: Box<Self>) -> Bytes {
        let output = self.run.and_then(|run| within_budget(|| run.finish()?.encode()).ok());
        output.map_or(Bytes::from_static(wire::FAILED), Bytes::from)
    }

    fn over_columns(&self) -> Option<Arc<dyn ColumnarRun>> {
        Some(Arc::new(ColumnarAnswer { prepared: self.for_columns.clone()?, outputs: Mutex::default() }))
    }
}

struct ColumnarAnswer {
    prepared: Arc<Prepared>,
    /// By the places of their stretches.
    outputs: Mutex<BTreeMap<usize, Output>>,
}

impl ColumnarRun for ColumnarAnswer {
    /// A program that fails is left to the rows, where the client gets its error in the order of the scan.
    fn run(&self, place: usize, stretch: Stretch<'_>) -> Option<Taken> {
        let started = Instant::now();
        let is_late = || started.elapsed() >= STRETCH_TIME;
        let outcome = within_budget(|| self.prepared.run_stretch(stretch, &is_late));
        // The text of the error may show a row.
        if matches!(outcome, Err(ExecError::Internal(_))) {
            tracing::error!("a program has met an internal error in a segment, which is left to the rows");
        }

        let (output, taken) = outcome.ok()?;
        self.outputs.lock().insert(place, output);
        Some(taken)
    }

    fn finish(&self, places: usize) -> Bytes {
        let outputs = std::mem::take(&mut *self.outputs.lock());
        let joined = outputs.into_values().take(places).reduce(|mut all, later| {
            all.append(later);
            all
        });
        let output = joined.and_then(|output| within_budget(|| output.encode()).ok());
        output.map_or(Bytes::from_static(wire::FAILED), Bytes::from)
    }
}

struct Encoder;

impl SegmentEncoder for Encoder {
    fn version(&self) -> u32 {
        exec::segment::VERSION
    }

    fn encode(&self, rows: &[Row]) -> Option<Vec<EncodedColumn>> {
        exec::segment::encode(rows)
    }
}

/// For the cell whose directory is `store`. The files lie within the directory of its rows, and so go when those do.
pub fn columnar_config(store: &Path, limits: ColumnarLimits) -> ColumnarConfig {
    let files = Arc::new(SegmentDirectory(store.join("state").join("columns")));
    ColumnarConfig { files, encoder: Arc::new(Encoder), limits }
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
