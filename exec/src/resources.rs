//! The memory and the disk of one query, in the form that DataFusion's operators ask for.
//!
//! What an operator holds is charged twice: to its query, and to the pool that all queries of the process share.

use crate::source::ScanSource;
use crate::{ExecContext, ExecError};
use datafusion_common::{DataFusionError, Result as DfResult};
use datafusion_execution::TaskContext;
use datafusion_execution::config::SessionConfig;
use datafusion_execution::disk_manager::{DiskManager, DiskManagerBuilder, DiskManagerMode};
use datafusion_execution::memory_pool::{
    FairSpillPool, MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation, UnboundedMemoryPool,
};
use datafusion_execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion_execution::spill_file::{SpillFile, TempFileFactory};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::{fmt, fs, io};

/// Bytes that one query may spill.
pub(crate) const SPILL_BYTES_MAX: u64 = 10 << 30;
/// How DataFusion's name for the folder of one query begins.
const FOLDER_PREFIX: &str = "datafusion-";
/// Begins the text of a refusal by the shared pool, and is followed by its size. Operators spill only for
/// `ResourcesExhausted`, which carries nothing but a text.
pub(crate) const SHARED_EXHAUSTED: &str = "shared memory exhausted: ";
/// The pages of all outboxes take one of so many parts of the shared pool at most. An idle cursor may keep them for long.
const PAGE_PARTS: usize = 4;

/// The memory of all queries of a process.
#[derive(Debug)]
pub struct SharedMemory {
    limit_bytes: usize,
    used_bytes: AtomicUsize,
    /// The part of `used_bytes` that outboxes hold.
    page_bytes: AtomicUsize,
}

impl SharedMemory {
    pub fn new(limit_bytes: usize) -> Arc<SharedMemory> {
        Arc::new(SharedMemory {
            limit_bytes,
            used_bytes: AtomicUsize::new(0),
            page_bytes: AtomicUsize::new(0),
        })
    }

    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Relaxed)
    }
}

/// What one outbox has of the shared pool's part for pages. Dropping it gives that back.
pub(crate) struct PageShare {
    shared: Arc<SharedMemory>,
    bytes: usize,
}

impl PageShare {
    pub fn new(shared: Arc<SharedMemory>) -> PageShare {
        PageShare { shared, bytes: 0 }
    }

    pub fn try_grow(&mut self, bytes: usize) -> DfResult<()> {
        let bytes_max = self.shared.limit_bytes / PAGE_PARTS;
        if self.shared.page_bytes.fetch_add(bytes, Relaxed) + bytes > bytes_max {
            self.shared.page_bytes.fetch_sub(bytes, Relaxed);
            return Err(DataFusionError::ResourcesExhausted(format!("{SHARED_EXHAUSTED}{bytes_max}")));
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for PageShare {
    fn drop(&mut self) {
        self.shared.page_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[derive(Debug)]
struct QueryPool {
    own: FairSpillPool,
    shared: Arc<SharedMemory>,
}

impl MemoryPool for QueryPool {
    fn name(&self) -> &str {
        "query"
    }
    fn register(&self, consumer: &MemoryConsumer) {
        self.own.register(consumer);
    }
    fn unregister(&self, consumer: &MemoryConsumer) {
        self.own.unregister(consumer);
    }
    fn grow(&self, reservation: &MemoryReservation, bytes: usize) {
        self.own.grow(reservation, bytes);
        self.shared.used_bytes.fetch_add(bytes, Relaxed);
    }
    fn shrink(&self, reservation: &MemoryReservation, bytes: usize) {
        self.own.shrink(reservation, bytes);
        self.shared.used_bytes.fetch_sub(bytes, Relaxed);
    }
    fn try_grow(&self, reservation: &MemoryReservation, bytes: usize) -> DfResult<()> {
        self.own.try_grow(reservation, bytes)?;

        let SharedMemory { limit_bytes, used_bytes, .. } = self.shared.as_ref();
        if used_bytes.fetch_add(bytes, Relaxed) + bytes > *limit_bytes {
            self.shrink(reservation, bytes);
            return Err(DataFusionError::ResourcesExhausted(format!("{SHARED_EXHAUSTED}{limit_bytes}")));
        }
        Ok(())
    }
    fn reserved(&self) -> usize {
        self.own.reserved()
    }
    fn memory_limit(&self) -> MemoryLimit {
        self.own.memory_limit()
    }
}

impl fmt::Display for QueryPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.own.fmt(f)
    }
}

/// Every file of a query is made here, so none is made for rows that this region may not store.
struct Files {
    directory: PathBuf,
    source: Arc<dyn ScanSource>,
    /// Made with the first file: it has a folder of its own, which most queries never need.
    manager: OnceLock<Arc<DiskManager>>,
}

impl TempFileFactory for Files {
    fn create_temp_file(&self, description: &str) -> DfResult<Arc<dyn SpillFile>> {
        if let Some(manager) = self.manager.get() {
            return manager.create_tmp_file(description);
        }

        self.source.may_spill().map_err(|refusal| ExecError::Source(refusal.into()))?;
        fs::create_dir_all(&self.directory)?;
        let manager = DiskManagerBuilder::default()
            .with_mode(DiskManagerMode::Directories(vec![self.directory.clone()]))
            .with_max_temp_directory_size(SPILL_BYTES_MAX)
            .build()?;
        self.manager.get_or_init(|| Arc::new(manager)).create_tmp_file(description)
    }
}

/// Removes what queries of an earlier process have left in its spill directory, and nothing else.
///
/// # Errors
/// The directory exists and cannot be read or changed.
pub fn clear_spill_directory(directory: &Path) -> io::Result<()> {
    if !directory.exists() {
        return Ok(());
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(FOLDER_PREFIX) && entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

pub(crate) fn task(ctx: &ExecContext) -> Result<Arc<TaskContext>, ExecError> {
    let mode = ctx.spill_directory.clone().map_or(DiskManagerMode::Disabled, |directory| {
        DiskManagerMode::Custom(Arc::new(Files {
            directory,
            source: ctx.source.clone(),
            manager: OnceLock::new(),
        }))
    });
    let pool =
        QueryPool { own: FairSpillPool::new(ctx.memory_limit_bytes), shared: ctx.shared_memory.clone() };
    let runtime = RuntimeEnvBuilder::new()
        .with_disk_manager_builder(DiskManagerBuilder::default().with_mode(mode))
        .with_memory_pool(Arc::new(pool))
        .build_arc()
        .map_err(|e| ExecError::from_datafusion(&e, ctx.memory_limit_bytes))?;
    // A sort keeps this much to merge what it spilled: no more than an eighth of what the query has.
    let config = SessionConfig::new()
        .with_target_partitions(1)
        .with_extension(Arc::new(ctx.cancel.clone()))
        .with_sort_spill_reservation_bytes((ctx.memory_limit_bytes / 8).min(10 << 20));
    Ok(task_of(config, runtime))
}

/// For an operator whose memory its caller has charged already.
pub(crate) fn uncharged(task: &TaskContext) -> Arc<TaskContext> {
    let memory_pool = Arc::new(UnboundedMemoryPool::default());
    task_of(
        task.session_config().clone(),
        Arc::new(RuntimeEnv { memory_pool, ..(*task.runtime_env()).clone() }),
    )
}

pub(crate) fn task_of(config: SessionConfig, runtime: Arc<RuntimeEnv>) -> Arc<TaskContext> {
    let (none, id) = (HashMap::new(), String::new());
    Arc::new(TaskContext::new(
        None,
        id,
        config,
        none,
        HashMap::new(),
        HashMap::new(),
        HashMap::new(),
        runtime,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_outboxes_share_one_part_of_the_pool() {
        let shared = SharedMemory::new(100 * PAGE_PARTS);
        let (mut first, mut second) = (PageShare::new(shared.clone()), PageShare::new(shared));
        first.try_grow(60).unwrap();
        assert!(second.try_grow(41).is_err());
        second.try_grow(40).unwrap();

        drop(first);
        second.try_grow(60).unwrap();
        assert!(second.try_grow(1).is_err());
    }
}
