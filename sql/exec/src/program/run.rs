//! Takes blocks of entries through the filters and projections of a program, into its end.

use super::block::Decoder;
use super::columns::{Columns, Held, Source};
use super::first::First;
use super::output::{Body, Output};
use crate::aggregate::Groups;
use crate::key_filters::for_each_hash;
use crate::project::Projection;
use crate::scalar::over_used;
use crate::vector::Expr;
use crate::{ExecError, column, lean};
use arrow::compute::concat_batches;
use arrow::record_batch::RecordBatch;
use datum::SqlType;
use planner::Env;
use planner::program::{AsRow, End, Program};
use std::ops::Range;
use std::sync::Arc;

/// Entries of one block. Its columns stay in the processor's cache.
const BLOCK_ROWS: usize = 1_024;
/// Rows of a segment that are taken together. They need no decoding, so more of them fit.
const SEGMENT_BLOCK_ROWS: usize = 4_096;
/// Smaller batches are joined before they leave.
const BATCH_ROWS_MIN: usize = 4_096;
/// A run has enough once it holds so many bytes of rows, or of groups. One more page of entries may come on top.
const ROWS_BYTES_MAX: usize = 2 << 20;
const GROUPS_BYTES_MAX: usize = 8 << 20;
/// A run takes no further entry once it holds so much. Projections may make a page of entries very large.
const HELD_BYTES_MAX: usize = 24 << 20;

/// A program that is ready to run.
pub struct Prepared {
    program: Program,
    pub(super) decoder: Decoder,
    /// Over these of the fetched columns.
    filter: Option<(Expr, Vec<usize>)>,
    projections: Vec<Projection>,
    /// Of the rows that reach the end.
    types: Vec<SqlType>,
}

impl Prepared {
    /// # Errors
    /// The program's layout is malformed.
    pub fn new(program: Program) -> Result<Prepared, ExecError> {
        let decoder = Decoder::new(&program)?;
        let types_of = |fetched: &[usize]| fetched.iter().map(|at| decoder.types[*at]).collect::<Vec<_>>();
        let filter = program.filter.as_ref().map(|filter| {
            let (filter, used) = over_used(filter);
            (Expr::new(&filter, &types_of(&used)), used)
        });

        let mut types = types_of(&program.output);
        let mut projections = Vec::new();
        for scalars in &program.projections {
            let projection = Projection::new(scalars, &types);
            types = projection.types.clone();
            projections.push(projection);
        }
        Ok(Prepared { program, decoder, filter, projections, types })
    }

    pub fn program(&self) -> &Program {
        &self.program
    }

    /// The columns that it reads from the values of entries.
    pub fn value_ids(&self) -> &[u32] {
        &self.decoder.value_ids
    }

    /// Whether rows that pass leave as they are, so that those before a failure are of use.
    pub(crate) fn yields_rows(&self) -> bool {
        matches!(self.program.end, End::Rows { .. })
    }

    fn env(&self) -> Env<'_> {
        Env { params: &[], slots: &[], outer: &[], answers: None, ctx: &self.program.settings }
    }

    /// The rows of a block that pass all filters.
    fn select(&self, block: &dyn Source, mut rows: Vec<u32>) -> Result<Vec<u32>, ExecError> {
        for (fetched, filter) in &self.program.key_filters {
            let mut kept = Vec::with_capacity(rows.len());
            for_each_hash(&block.column(*fetched, &rows)?, |at, hash| {
                if filter.may_hold(hash) {
                    kept.push(rows[at]);
                }
            })?;
            rows = kept;
        }

        match &self.filter {
            Some((filter, used)) if !rows.is_empty() => {
                let passed = filter.select(&block.batch(used, &rows)?, &self.env())?;
                Ok(passed.into_iter().map(|at| rows[at as usize]).collect())
            }
            _ => Ok(rows),
        }
    }

    /// `None`: these rows must be taken singly, because their values are large or one of them fails.
    fn project(&self, mut batch: RecordBatch) -> Result<Option<RecordBatch>, ExecError> {
        for projection in &self.projections {
            batch = match projection.of_all(&batch, &self.env()) {
                Some(projected) => projected,
                None if batch.num_rows() == 1 => projection.of_first(&batch, usize::MAX, &self.env())?,
                None => return Ok(None),
            };
        }
        Ok(Some(batch))
    }

    /// A batch as it may leave. `None`: its rows must be taken singly, because dictionaries hold large texts for them.
    fn plain(&self, batch: RecordBatch) -> Result<Option<RecordBatch>, ExecError> {
        if !batch.columns().iter().any(|column| lean::is_lean(column.as_ref())) {
            return Ok(Some(batch));
        }
        let growth_bytes: usize =
            batch.columns().iter().map(|column| lean::growth_bytes(column.as_ref())).sum();
        if growth_bytes > HELD_BYTES_MAX / 2 && batch.num_rows() > 1 {
            return Ok(None);
        }

        datum::budget::reserve(growth_bytes)?;
        let columns = batch.columns().iter().map(lean::plain).collect();
        column::batch(&self.types, columns, batch.num_rows()).map(Some)
    }
}

/// What has become of some entries.
enum Taken {
    All,
    /// They must be taken singly.
    Nothing,
}

/// One output in the making.
pub struct Run {
    prepared: Arc<Prepared>,
    scanned: u64,
    passed: u64,
    sink: Sink,
}

enum Sink {
    Rows { batches: Vec<RecordBatch>, size_bytes: usize, limit: u64 },
    First(First),
    Groups(Box<Groups>),
}

impl Run {
    pub fn new(prepared: Arc<Prepared>) -> Run {
        let sink = match &prepared.program.end {
            End::Rows { limit } => Sink::Rows { batches: Vec::new(), size_bytes: 0, limit: *limit },
            End::First { keys, count } => Sink::First(First::new(keys, *count, &prepared.types)),
            End::Groups { groups, calls } => {
                Sink::Groups(Box::new(Groups::new(groups, calls, &prepared.types)))
            }
        };
        Run { prepared, scanned: 0, passed: 0, sink }
    }

    /// Takes all of the entries.
    ///
    /// # Errors
    /// As `feed_until_full`; `MemoryExceeded` if they make too much.
    pub fn feed(&mut self, entries: &[impl AsRow]) -> Result<(), ExecError> {
        match self.feed_until_full(entries)? == entries.len() {
            true => Ok(()),
            false => Err(ExecError::MemoryExceeded { limit_bytes: HELD_BYTES_MAX }),
        }
    }

    /// Takes the first entries, and says how many. A new run takes one at least.
    ///
    /// # Errors
    /// For the client. A run that yields rows then holds those before the one that failed.
    pub(crate) fn feed_until_full(&mut self, entries: &[impl AsRow]) -> Result<usize, ExecError> {
        let prepared = self.prepared.clone();
        let is_full = |run: &Run| run.size_bytes() >= HELD_BYTES_MAX;
        self.feed_blocks(entries.len(), BLOCK_ROWS, is_full, |run, block| {
            let entries = &entries[block];
            datum::budget::reserve(entries.iter().map(|entry| entry.as_row().size_bytes()).sum())?;
            run.take(&prepared.decoder.block(entries)?, (0..entries.len() as u32).collect())
        })
    }

    /// Takes the first of some rows of a segment, which ascend, until it has enough. Says how many: one at least, if there is any.
    /// Its caller's thread gives way in between, if it does background work.
    ///
    /// # Errors
    /// For the client, or of `columns`.
    pub fn feed_columns(&mut self, columns: &dyn Columns, rows: &[u32]) -> Result<usize, ExecError> {
        let prepared = self.prepared.clone();
        let held = Held::new(columns, &prepared.decoder.types);
        self.feed_blocks(rows.len(), SEGMENT_BLOCK_ROWS, Run::has_enough, |run, block| {
            runtime::background::offer_core();
            datum::budget::spend(block.len())?;
            run.take(&held, rows[block].to_vec())
        })
    }

    /// Has `take` take `len` rows, a block at a time where that succeeds, and else one by one.
    fn feed_blocks(
        &mut self,
        len: usize,
        block_rows: usize,
        is_full: impl Fn(&Run) -> bool,
        take: impl Fn(&mut Run, Range<usize>) -> Result<Taken, ExecError>,
    ) -> Result<usize, ExecError> {
        let (mut done, mut singly_until) = (0, 0);
        while done < len && (done == 0 || !is_full(self)) {
            let end = if done < singly_until { done + 1 } else { len.min(done + block_rows) };
            let taken = if self.room() == 0 { Ok(Taken::All) } else { take(self, done..end) };
            match taken {
                Ok(Taken::All) => done = end,
                Ok(Taken::Nothing) => singly_until = end,
                // A limit may end the query before the row that fails.
                Err(_) if self.prepared.yields_rows() && end > done + 1 => singly_until = end,
                Err(error) => return Err(error),
            }
        }
        self.scanned += done as u64;
        Ok(done)
    }

    pub(super) fn size_bytes(&self) -> usize {
        match &self.sink {
            Sink::Rows { size_bytes, .. } => *size_bytes,
            Sink::First(first) => first.size_bytes(),
            Sink::Groups(groups) => groups.size_bytes(),
        }
    }

    /// Whether it is time to answer.
    pub fn has_enough(&self) -> bool {
        match &self.sink {
            Sink::Rows { size_bytes, .. } => *size_bytes >= ROWS_BYTES_MAX || self.room() == 0,
            Sink::First(first) => first.size_bytes() >= ROWS_BYTES_MAX,
            Sink::Groups(groups) => groups.size_bytes() >= GROUPS_BYTES_MAX,
        }
    }

    /// # Errors
    /// For the client.
    pub fn finish(self) -> Result<Output, ExecError> {
        let body = match self.sink {
            Sink::Rows { batches, .. } => Body::Batches(joined(&batches)?),
            Sink::First(_) if self.passed == 0 => Body::Batches(Vec::new()),
            Sink::First(first) => Body::Batches(vec![first.finish()?]),
            Sink::Groups(groups) => Body::States(groups.into_encoded()?),
        };
        Ok(Output { scanned: self.scanned, passed: self.passed, is_from_copy: false, body })
    }

    /// How many more rows may pass.
    fn room(&self) -> usize {
        let Sink::Rows { limit, .. } = self.sink else { return usize::MAX };
        usize::try_from(limit - self.passed).unwrap_or(usize::MAX)
    }

    fn take(&mut self, block: &dyn Source, rows: Vec<u32>) -> Result<Taken, ExecError> {
        let prepared = &self.prepared;
        let mut rows = prepared.select(block, rows)?;
        rows.truncate(self.room());
        if rows.is_empty() {
            return Ok(Taken::All);
        }

        let output = &prepared.program.output;
        let batch = match prepared.yields_rows() {
            true => match prepared.project(block.own_batch(output, &rows)?)? {
                Some(batch) => prepared.plain(batch)?,
                None => None,
            },
            false => prepared.project(block.batch(output, &rows)?)?,
        };
        let Some(batch) = batch else { return Ok(Taken::Nothing) };

        self.passed += rows.len() as u64;
        match &mut self.sink {
            Sink::Rows { batches, size_bytes, .. } => {
                *size_bytes += batch.get_array_memory_size();
                batches.push(batch);
            }
            Sink::First(first) => first.add(&batch, &prepared.env())?,
            Sink::Groups(groups) => groups.add(&batch, &prepared.env())?,
        }
        Ok(Taken::All)
    }
}

fn joined(batches: &[RecordBatch]) -> Result<Vec<RecordBatch>, ExecError> {
    let mut rows = 0;
    let is_last_of_run = |batch: &RecordBatch| {
        rows = if rows >= BATCH_ROWS_MIN { 0 } else { rows } + batch.num_rows();
        rows >= BATCH_ROWS_MIN
    };
    let runs = batches.split_inclusive(is_last_of_run);
    Ok(runs.map(|run| concat_batches(run[0].schema_ref(), run)).collect::<Result<_, _>>()?)
}
