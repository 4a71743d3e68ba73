//! The bytes of record batches, by which they are cut and joined.
//!
//! DataFusion counts rows only: its sorts and joins make batches of as many rows as their task says. So each of them gets a task of
//! its own, with a number of rows that fits the first part of its input (`Sample`).

use crate::ExecError;
use arrow::array::{ArrayRef, AsArray, UInt32Array};
use arrow::compute::{concat_batches, take_record_batch};
use arrow::record_batch::RecordBatch;
use datafusion_common::utils::memory::get_record_batch_memory_size;
use datafusion_common::{DataFusionError, Result as DfResult};
use datum::budget;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::pin::Pin;

pub(crate) type Batches = BoxStream<'static, DfResult<RecordBatch>>;

/// Of the batches that filters, sorts and joins make.
pub(crate) const ROWS_MAX: usize = 8_192;
/// A batch takes one of so many parts of its query's memory, within these bounds. A sort merges from many batches at once.
const MEMORY_PARTS: usize = 64;
const BYTES_MIN: usize = 32 << 10;
pub(crate) const BYTES_MAX: usize = 4 << 20;
/// A batch of nothing but the widest rows may be so many times as large as it should be.
const SKEW_MAX: usize = 8;
/// What a value counts for beside its string.
const VALUE_BYTES: usize = 8;
/// An operator may hold so many copies of a batch: decoded, as keys, and in its output.
const COPIES: usize = 3;

/// A batch ends with the row that brings it to so many bytes.
pub(crate) fn batch_bytes(memory_limit_bytes: usize) -> usize {
    (memory_limit_bytes / MEMORY_PARTS).clamp(BYTES_MIN, BYTES_MAX)
}

/// Where the values of each column of strings begin and end.
fn offsets(columns: &[ArrayRef]) -> impl Iterator<Item = &[i32]> {
    columns.iter().filter_map(|column| match column.as_string_opt::<i32>() {
        Some(texts) => Some(texts.value_offsets()),
        None => column.as_binary_opt::<i32>().map(|strings| strings.value_offsets()),
    })
}

/// Of its own rows, also if it is a slice.
pub(crate) fn bytes_of(batch: &RecordBatch) -> usize {
    let strings = offsets(batch.columns()).map(|ends| (ends[ends.len() - 1] - ends[0]) as usize);
    strings.sum::<usize>() + batch.num_rows() * batch.num_columns() * VALUE_BYTES
}

/// No row has more bytes.
pub(crate) fn widest(batch: &RecordBatch) -> usize {
    let longest = |ends: &[i32]| {
        ends.iter().zip(&ends[1..]).map(|(start, end)| end - start).max().unwrap_or(0) as usize
    };
    offsets(batch.columns()).map(longest).sum::<usize>() + batch.num_columns() * VALUE_BYTES
}

/// Asks the statement's budget before a batch goes to the next operator, which copies it without asking.
pub(crate) fn admit(batch: RecordBatch) -> DfResult<RecordBatch> {
    reserve(COPIES * bytes_of(&batch) + batch.num_rows())?;
    Ok(batch)
}

pub(crate) fn reserve(bytes: usize) -> DfResult<()> {
    Ok(budget::reserve(bytes).map_err(ExecError::from)?)
}

/// The same rows in batches of about `bytes`, none of which keeps a much larger buffer alive.
pub(crate) fn cut(batches: Batches, bytes: usize) -> Batches {
    batches.map_ok(move |batch| stream::iter(pieces(batch, bytes))).try_flatten().boxed()
}

fn pieces(batch: RecordBatch, bytes: usize) -> impl Iterator<Item = DfResult<RecordBatch>> {
    let enough = if batch.num_rows() == 1 { bytes.max(bytes_of(&batch)) } else { bytes };
    let is_whole = get_record_batch_memory_size(&batch) <= 2 * enough;

    let mut start = 0;
    std::iter::from_fn(move || {
        let rows = batch.num_rows();
        if start == rows {
            return None;
        }
        if is_whole {
            start = rows;
            return Some(Ok(batch.clone()));
        }

        let strings: Vec<&[i32]> = offsets(batch.columns()).collect();
        let bytes_to = |end: usize| {
            let of_strings: usize = strings.iter().map(|ends| (ends[end] - ends[start]) as usize).sum();
            of_strings + (end - start) * batch.num_columns() * VALUE_BYTES
        };
        let end = (start + 1..rows).find(|end| bytes_to(*end) >= bytes).unwrap_or(rows);
        let taken = UInt32Array::from_iter_values(std::mem::replace(&mut start, end) as u32..end as u32);
        Some(take_record_batch(&batch, &taken).map_err(DataFusionError::from))
    })
}

/// Joins small batches until they have `ROWS_MAX` rows or `bytes`. The first waits for no more than `first_rows`, and a later one for
/// no more than have gone before it, since the reader may stop at any time. An error follows the rows before it.
pub(crate) fn joined(batches: Batches, first_rows: usize, bytes: usize) -> Batches {
    let joined = stream::try_unfold((batches.peekable(), 0), move |(mut batches, done_rows)| async move {
        let (mut held, mut held_rows, mut held_bytes) = (Vec::new(), 0, 0);
        while held_rows < first_rows.max(done_rows).min(ROWS_MAX)
            && held_bytes < bytes
            && (held.is_empty() || !matches!(Pin::new(&mut batches).peek().await, Some(Err(_))))
            && let Some(batch) = batches.try_next().await?
        {
            held_rows += batch.num_rows();
            held_bytes += bytes_of(&batch);
            held.extend((batch.num_rows() > 0).then_some(batch));
        }

        let batch = match held.as_slice() {
            [] => return Ok::<_, DataFusionError>(None),
            [only] => only.clone(),
            [first, ..] => concat_batches(first.schema_ref(), &held)?,
        };
        Ok(Some((batch, (batches, done_rows + held_rows))))
    });
    joined.boxed()
}

/// How wide the rows of some batches are.
#[derive(Clone, Copy, Default)]
pub(crate) struct Widths {
    pub rows: usize,
    pub bytes: usize,
    widest: usize,
}

impl Widths {
    pub fn with(self, batch: &RecordBatch) -> Widths {
        let widest = self.widest.max(widest(batch));
        Widths { rows: self.rows + batch.num_rows(), bytes: self.bytes + bytes_of(batch), widest }
    }

    pub fn mean(self) -> usize {
        self.bytes.div_ceil(self.rows.max(1))
    }

    /// How many rows fit into `bytes`, if each is made of one row of each of the `sides`.
    pub fn rows_within(sides: &[Widths], bytes: usize) -> usize {
        let mean: usize = sides.iter().map(|side| side.mean()).sum();
        let widest: usize = sides.iter().map(|side| side.widest).sum();
        (bytes / mean.max(widest / SKEW_MAX).max(1)).clamp(1, ROWS_MAX)
    }
}

/// A stream whose first part has been read.
pub(crate) struct Sample {
    pub widths: Widths,
    /// There is no other part.
    pub is_all: bool,
    pub batches: Batches,
}

impl Sample {
    /// Reads for as long as `goes_on` says so of what has been read.
    pub async fn read(mut input: Batches, goes_on: impl Fn(Widths) -> bool) -> DfResult<Sample> {
        let (mut first, mut widths) = (Vec::new(), Widths::default());
        while goes_on(widths) {
            let Some(batch) = input.try_next().await? else {
                return Ok(Sample { widths, is_all: true, batches: stream::iter(first).boxed() });
            };
            widths = widths.with(&batch);
            first.push(Ok(batch));
        }
        Ok(Sample { widths, is_all: false, batches: stream::iter(first).chain(input).boxed() })
    }
}

/// For an input of a join that makes batches of `rows` pairs, with no more than `partners` pairs for one row. A row that is much
/// wider than the sample's would be copied that often in one piece, so the budget is asked first.
pub(crate) fn guarded(batches: Batches, rows: usize, partners: usize) -> Batches {
    let guard = move |batch: RecordBatch| {
        reserve(widest(&batch).saturating_mul(rows).min(bytes_of(&batch).saturating_mul(partners)))?;
        Ok(batch)
    };
    batches.map(move |batch| batch.and_then(guard)).boxed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use arrow::array::StringArray;
    use futures::executor::block_on;
    use std::sync::Arc;

    fn batch(lengths: &[usize]) -> RecordBatch {
        let texts: ArrayRef = Arc::new(StringArray::from_iter_values(lengths.iter().map(|n| "x".repeat(*n))));
        RecordBatch::try_from_iter([("c0", texts)]).unwrap()
    }

    fn rows_of(batches: Batches) -> Vec<usize> {
        block_on(batches.map(|batch| batch.unwrap().num_rows()).collect())
    }

    #[test]
    fn a_batch_ends_with_the_row_that_fills_it() {
        let input = stream::iter([Ok(batch(&[600, 600, 5_000, 10, 10, 990, 10]))]).boxed();
        assert_eq!(rows_of(cut(input, 1_000)), [2, 1, 3, 1]);

        let input =
            stream::iter([&[600][..], &[], &[600], &[10], &[10]].map(|lengths| Ok(batch(lengths)))).boxed();
        assert_eq!(rows_of(joined(input, ROWS_MAX, 1_000)), [2, 2]);
    }

    #[test]
    fn joined_batches_grow_with_the_rows_that_were_taken() {
        let input = stream::iter([[1]; 16].map(|lengths| Ok(batch(&lengths)))).boxed();
        assert_eq!(rows_of(joined(input, 1, 1_000)), [1, 1, 2, 4, 8]);
    }

    #[test]
    fn one_wide_row_lowers_the_rows_of_a_batch() {
        let rows =
            |lengths: &[usize]| Widths::rows_within(&[Widths::default().with(&batch(lengths))], 80_000);
        assert_eq!(rows(&[0; 100]), ROWS_MAX);
        assert_eq!(rows(&[992; 100]), 80);
        assert_eq!(rows(&[[0; 99].as_slice(), &[7_992]].concat()), 80);
    }
}
