//! Measures each operator for EXPLAIN ANALYZE. A plan that is not analysed has none of this in it.
//!
//! An operator gets a pool and a disk manager of its own, which count and pass on to those of the query, and its output goes
//! through a stream that counts rows and the time that its reader waits.

use crate::ExecError;
use crate::batches::BatchExec;
use crate::resources::{disk, task_of};
use crate::rows::{Node, RowExec, only, types};
use crate::scope::{Run, Scope};
use arrow::record_batch::RecordBatch;
use datafusion_common::Result as DfResult;
use datafusion_execution::TaskContext;
use datafusion_execution::disk_manager::{DiskManager, DiskManagerMode};
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};
use datafusion_execution::runtime_env::RuntimeEnv;
use datafusion_execution::spill_file::{SpillFile, TempFileFactory};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use planner::explain::{Counters, Profile, Timing};
use planner::plan::Rel;
use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

/// Where the figures of one operator go.
#[derive(Clone)]
pub(crate) struct Meter {
    counters: Arc<Counters>,
    timing: Timing,
}

impl Meter {
    pub fn new(profile: &Profile, rel: &Rel) -> Meter {
        Meter { counters: profile.counters(rel), timing: profile.timing }
    }

    pub fn start(&self) -> Option<Instant> {
        (self.timing == Timing::On).then(Instant::now)
    }

    /// Notes a wait since `started` that has begun `loops` runs, or none, and has brought `rows`.
    pub fn note(&self, started: Option<Instant>, loops: usize, rows: usize) {
        let waited_ns = started.map_or(0, |started| started.elapsed().as_nanos() as u64);
        self.counters.loops.fetch_add(loops as u64, Relaxed);
        self.counters.rows.fetch_add(rows as u64, Relaxed);
        self.counters.total_ns.fetch_add(waited_ns, Relaxed);
        if loops > 0 {
            self.counters.startup_ns.fetch_add(waited_ns, Relaxed);
        }
    }

    /// Counts the rows of one run, and the time that its reader waits.
    pub fn count<T: Send + 'static, E: Send + 'static>(
        &self,
        batches: BoxStream<'static, Result<T, E>>,
        rows_of: fn(&T) -> usize,
    ) -> BoxStream<'static, Result<T, E>> {
        self.watch(batches, rows_of, None)
    }

    fn watch<T: Send + 'static, E: Send + 'static>(
        &self,
        batches: BoxStream<'static, Result<T, E>>,
        rows_of: fn(&T) -> usize,
        files: Option<Arc<MeteredFiles>>,
    ) -> BoxStream<'static, Result<T, E>> {
        let watched = stream::unfold(
            (batches, self.clone(), files, 1),
            move |(mut batches, meter, files, loops)| async move {
                let started = meter.start();
                let batch = batches.next().await;
                meter.note(started, loops, batch.iter().flatten().map(rows_of).sum());
                files.iter().for_each(|files| files.count());
                Some((batch?, (batches, meter, files, 0)))
            },
        );
        watched.fuse().boxed()
    }
}

/// Lowers one operator by `lower`, with a meter around it if the query is analysed.
pub(crate) fn metered(
    rel: &Rel,
    scope: &Scope,
    lower: impl FnOnce(&Scope) -> Result<Node, ExecError>,
) -> Result<Node, ExecError> {
    let Some(profile) = &scope.run.ctx.profile else { return lower(scope) };
    let meter = Meter::new(profile, rel);
    let (task, files) = task_for(&scope.run.task, &meter.counters).map_err(scope.fail())?;
    let run = Run { task: task.clone(), ..Run::clone(&scope.run) };
    let operator = lower(&Scope { run: Arc::new(run), ..scope.clone() })?;

    // Rows stay rows, as they do without a meter.
    if operator.downcast_ref::<RowExec>().is_some() {
        let op = Arc::new(move |inputs| meter.watch(only(inputs), Vec::len, Some(files.clone())));
        let limit_bytes = scope.run.ctx.memory_limit_bytes;
        return Ok(RowExec::plan("Meter", types(rel), vec![(operator, types(rel))], limit_bytes, op));
    }
    Ok(BatchExec::plan("Meter", operator.schema(), [], move |[], _| {
        Ok(meter.watch(
            operator.execute(0, task.clone())?.boxed(),
            RecordBatch::num_rows,
            Some(files.clone()),
        ))
    }))
}

/// `outer` is the context of the query, or of the operator above.
fn task_for(
    outer: &TaskContext,
    counters: &Arc<Counters>,
) -> DfResult<(Arc<TaskContext>, Arc<MeteredFiles>)> {
    let above = outer.memory_pool().downcast_ref::<MeteredPool>();
    let query = above.map_or_else(|| outer.runtime_env(), |pool| pool.query.clone());

    let (manager, counters) = (query.disk_manager.clone(), counters.clone());
    let mode =
        if manager.tmp_files_enabled() { DiskManagerMode::Custom } else { |_| DiskManagerMode::Disabled };
    let files = Arc::new(MeteredFiles { manager, counters: counters.clone(), open: Mutex::default() });
    let runtime = RuntimeEnv {
        disk_manager: Arc::new(disk(mode(files.clone())).build()?),
        memory_pool: Arc::new(MeteredPool { query: query.clone(), counters }),
        ..RuntimeEnv::clone(&query)
    };
    Ok((task_of(outer.session_config().clone(), Arc::new(runtime)), files))
}

#[derive(Debug)]
struct MeteredPool {
    query: Arc<RuntimeEnv>,
    counters: Arc<Counters>,
}

impl MeteredPool {
    fn add(&self, bytes: usize) {
        let held_bytes = self.counters.held_bytes.fetch_add(bytes as u64, Relaxed) + bytes as u64;
        self.counters.peak_bytes.fetch_max(held_bytes, Relaxed);
    }
}

impl MemoryPool for MeteredPool {
    fn name(&self) -> &str {
        "operator"
    }
    fn register(&self, consumer: &MemoryConsumer) {
        self.query.memory_pool.register(consumer);
    }
    fn unregister(&self, consumer: &MemoryConsumer) {
        self.query.memory_pool.unregister(consumer);
    }
    fn grow(&self, reservation: &MemoryReservation, bytes: usize) {
        self.query.memory_pool.grow(reservation, bytes);
        self.add(bytes);
    }
    fn shrink(&self, reservation: &MemoryReservation, bytes: usize) {
        self.query.memory_pool.shrink(reservation, bytes);
        self.counters.held_bytes.fetch_sub(bytes as u64, Relaxed);
    }
    fn try_grow(&self, reservation: &MemoryReservation, bytes: usize) -> DfResult<()> {
        self.query.memory_pool.try_grow(reservation, bytes).inspect(|()| self.add(bytes))
    }
    fn reserved(&self) -> usize {
        self.query.memory_pool.reserved()
    }
    fn memory_limit(&self) -> MemoryLimit {
        self.query.memory_pool.memory_limit()
    }
}

impl fmt::Display for MeteredPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.query.memory_pool, f)
    }
}

struct MeteredFiles {
    manager: Arc<DiskManager>,
    counters: Arc<Counters>,
    /// The files that the operator may still write to, with their bytes that have been counted.
    open: Mutex<Vec<(Arc<dyn SpillFile>, u64)>>,
}

impl MeteredFiles {
    /// Counts what has been written since the last call, and lets go of the files that the operator has dropped.
    fn count(&self) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).retain_mut(|(file, counted)| {
            let bytes = file.size().unwrap_or(*counted);
            self.counters.spilled_bytes.fetch_add(bytes - std::mem::replace(counted, bytes), Relaxed);
            Arc::strong_count(file) > 1
        });
    }
}

impl TempFileFactory for MeteredFiles {
    fn create_temp_file(&self, description: &str) -> DfResult<Arc<dyn SpillFile>> {
        self.count();
        let file = self.manager.create_tmp_file(description)?;
        self.open.lock().unwrap_or_else(PoisonError::into_inner).push((file.clone(), 0));
        Ok(file)
    }
}
