//! The memory and the disk of one query, in the form that DataFusion's operators ask for.

use crate::error::SPILL_BYTES_MAX;
use crate::memory::QueryPool;
use crate::source::ScanSource;
use crate::{ExecContext, ExecError};
use datafusion_common::Result as DfResult;
use datafusion_execution::TaskContext;
use datafusion_execution::config::SessionConfig;
use datafusion_execution::disk_manager::{DiskManager, DiskManagerBuilder, DiskManagerMode};
use datafusion_execution::memory_pool::UnboundedMemoryPool;
use datafusion_execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion_execution::spill_file::{SpillFile, TempFileFactory};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// How DataFusion's name for the folder of one query begins.
const FOLDER_PREFIX: &str = "datafusion-";
/// A sort merges so many files at once. With more, their batches could take the memory of the operators above it.
const MERGED_FILES_MAX: usize = 8;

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
            .with_max_temp_directory_size(
                self.source.spill_bytes_max().unwrap_or(u64::MAX).min(SPILL_BYTES_MAX),
            )
            .build()?;
        self.manager.get_or_init(|| Arc::new(manager)).create_tmp_file(description)
    }
}

/// Whether queries give this name to their folders in a spill directory.
pub fn is_spill_folder(name: &str) -> bool {
    name.starts_with(FOLDER_PREFIX)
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
        if is_spill_folder(&entry.file_name().to_string_lossy()) && entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

pub(crate) fn disk(mode: DiskManagerMode) -> DiskManagerBuilder {
    DiskManagerBuilder::default().with_mode(mode).with_max_spill_merge_fan_in(MERGED_FILES_MAX)
}

pub(crate) fn task(ctx: &ExecContext) -> Result<Arc<TaskContext>, ExecError> {
    let mode = ctx.spill_directory.clone().map_or(DiskManagerMode::Disabled, |directory| {
        DiskManagerMode::Custom(Arc::new(Files {
            directory,
            source: ctx.source.clone(),
            manager: OnceLock::new(),
        }))
    });
    let pool = QueryPool::new(ctx.memory_limit_bytes, ctx.shared_memory.clone());
    let runtime = RuntimeEnvBuilder::new()
        .with_disk_manager_builder(disk(mode))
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

/// For an operator that is to make batches of so many rows.
pub(crate) fn with_batch_rows(task: &TaskContext, rows: usize) -> Arc<TaskContext> {
    task_of(task.session_config().clone().with_batch_size(rows), task.runtime_env())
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
