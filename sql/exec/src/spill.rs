//! Record batches in temporary files, split by the hash of a key, for operators whose state outgrows memory.
//!
//! Files come from the query's disk manager, which bounds their size and removes each when its last handle is dropped.
//! Reads and writes block the thread, as computing does: queries have threads of their own.

use arrow::array::{ArrayRef, UInt32Array};
use arrow::compute::{concat_batches, take_record_batch};
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use arrow::record_batch::RecordBatch;
use datafusion_common::hash_utils::{RandomState, create_hashes};
use datafusion_common::{Result as DfResult, internal_datafusion_err};
use datafusion_execution::spill_file::{SpillFile, SpillWriter};
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt, stream};
use std::fs::File;
use std::io::{BufReader, BufWriter};
use std::sync::Arc;

/// Files into which one pass splits its rows.
pub(crate) const PARTITIONS: usize = 16;
/// A file's small batches wait in memory until they have this many bytes or rows together.
const PENDING_BYTES_MAX: usize = 64 << 10;
const PENDING_ROWS_MAX: usize = 4_096;

/// A file that is being written. It is created with its first rows.
pub(crate) struct Writer {
    task: Arc<TaskContext>,
    schema: SchemaRef,
    open: Option<(Arc<dyn SpillFile>, StreamWriter<BufWriter<Box<dyn SpillWriter>>>)>,
    pending: Vec<RecordBatch>,
    pending_bytes: usize,
    pending_rows: usize,
    rows: usize,
}

impl Writer {
    pub fn new(task: &Arc<TaskContext>, schema: SchemaRef) -> Writer {
        let (task, pending) = (task.clone(), Vec::new());
        Writer { task, schema, open: None, pending, pending_bytes: 0, pending_rows: 0, rows: 0 }
    }

    /// # Errors
    /// The query may not spill, or the disk refuses.
    pub fn push(&mut self, batch: RecordBatch) -> DfResult<()> {
        self.rows += batch.num_rows();
        self.pending_rows += batch.num_rows();
        self.pending_bytes += batch.get_array_memory_size();
        self.pending.push(batch);
        if self.pending_bytes >= PENDING_BYTES_MAX || self.pending_rows >= PENDING_ROWS_MAX {
            self.write_pending()?;
        }
        Ok(())
    }

    fn write_pending(&mut self) -> DfResult<()> {
        let pending = std::mem::take(&mut self.pending);
        self.pending_bytes = 0;
        if std::mem::take(&mut self.pending_rows) == 0 {
            return Ok(());
        }

        let (_, writer) = match &mut self.open {
            Some(open) => open,
            None => {
                let file = self.task.runtime_env().disk_manager.create_tmp_file("partitioning")?;
                let writer = StreamWriter::try_new_buffered(file.open_writer()?, &self.schema)?;
                self.open.insert((file, writer))
            }
        };
        Ok(writer.write(&concat_batches(&self.schema, &pending)?)?)
    }

    /// # Errors
    /// As `push`.
    pub fn finish(mut self) -> DfResult<Spilled> {
        self.write_pending()?;
        let mut spilled = Spilled { schema: self.schema, file: None, rows: self.rows };
        if let Some((file, mut writer)) = self.open {
            writer.finish()?;
            writer.flush()?;
            writer.get_mut().get_mut().finish()?;
            spilled.file = Some(file);
        }
        Ok(spilled)
    }
}

/// A finished file, which can be read any number of times.
#[derive(Clone)]
pub(crate) struct Spilled {
    schema: SchemaRef,
    /// Absent if there are no rows.
    file: Option<Arc<dyn SpillFile>>,
    pub rows: usize,
}

impl Spilled {
    /// Its rows, in the order in which they were written.
    ///
    /// # Errors
    /// The disk refuses; also later, in the stream.
    pub fn read(&self) -> DfResult<SendableRecordBatchStream> {
        let schema = self.schema.clone();
        let Some(file) = self.file.clone() else {
            return Ok(Box::pin(RecordBatchStreamAdapter::new(schema, stream::empty())));
        };

        let path = file.path().ok_or_else(|| internal_datafusion_err!("a spill file has no path"))?;
        let reader = StreamReader::try_new(BufReader::new(File::open(path)?), None)?;
        let batches = stream::iter(reader).then(move |batch| {
            // The file counts against the query's bound for as long as it is read.
            let _file = &file;
            async move {
                // Nothing here ever waits: let a cancellation through.
                tokio::task::consume_budget().await;
                Ok(batch?)
            }
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
    }
}

/// Splits rows into `PARTITIONS` files. Equal keys of equal Arrow types get the same number in all partitioners of one depth.
pub(crate) struct Partitioner {
    writers: Vec<Writer>,
    depth: u32,
}

impl Partitioner {
    /// `depth` says how often these rows have been split before. Each depth splits by another function.
    pub fn new(task: &Arc<TaskContext>, schema: &SchemaRef, depth: u32) -> Partitioner {
        Partitioner { writers: (0..PARTITIONS).map(|_| Writer::new(task, schema.clone())).collect(), depth }
    }

    /// `keys` are columns with a value for each row of `batch`.
    ///
    /// # Errors
    /// As `Writer::push`.
    pub fn push(&mut self, batch: &RecordBatch, keys: &[ArrayRef]) -> DfResult<()> {
        let mut hashes = vec![0; batch.num_rows()];
        create_hashes(keys, &RandomState::with_seed(self.depth.into()), &mut hashes)?;

        let mut rows = vec![Vec::new(); PARTITIONS];
        for (row, hash) in (0u32..).zip(hashes) {
            rows[partition_of(hash, self.depth)].push(row);
        }

        for (writer, rows) in self.writers.iter_mut().zip(rows).filter(|(_, rows)| !rows.is_empty()) {
            writer.push(match batch.num_columns() {
                0 => batch.slice(0, rows.len()),
                _ => take_record_batch(batch, &UInt32Array::from(rows))?,
            })?;
        }
        Ok(())
    }

    /// All `PARTITIONS` files by their numbers, the empty ones too.
    ///
    /// # Errors
    /// As `Writer::push`.
    pub fn finish(self) -> DfResult<Vec<Spilled>> {
        self.writers.into_iter().map(Writer::finish).collect()
    }
}

/// Mixes once more, because the quick hashes of one value under two seeds are related.
fn partition_of(hash: u64, depth: u32) -> usize {
    const GOLDEN_RATIO: u64 = 0x9E37_79B9_7F4A_7C15;
    let mixed = hash.wrapping_add(depth.into()).wrapping_mul(GOLDEN_RATIO);
    ((mixed ^ (mixed >> 32)).wrapping_mul(GOLDEN_RATIO) >> 32) as usize % PARTITIONS
}
