//! Builds the table of a large hash join on several cores (`lanes`).
//!
//! ```text
//!          cut by keys    +-> lane 0: builds the table of part 0, and probes it -+
//! a side -- (in lanes) ---+-> lane 1: the same for part 1 -----------------------+--> rows
//! ```
//! Rows that match have the same part, so each lane makes a whole join of any kind.

use super::condition::{Expr, evaluate};
use crate::ExecError;
use crate::batches::{Batches, batch_of};
use crate::lanes::{self, Deal, Flow, Inlet, Lane};
use crate::scope::Scope;
use crate::widths::{self, Widths};
use arrow::array::{Array, AsArray};
use arrow::compute::{cast, interleave, max, min};
use arrow::datatypes::{DataType, Int64Type};
use arrow::record_batch::RecordBatch;
use datafusion_common::config::ExecutionOptions;
use datafusion_common::hash_utils::{RandomState, create_hashes};
use datafusion_common::utils::memory::estimate_memory_size;
use datafusion_common::{DataFusionError, Result as DfResult};
use futures::{StreamExt, TryStreamExt, stream};

/// Batches are cut together until each part gets about so many of their rows.
const PART_ROWS: usize = 4_096;
/// To put a row into a table takes about as long as to cut so many rows.
const CUTS_PER_INSERT: usize = 4;
/// Not a seed of the files of a join that has spilled, whose rows are cut again here.
const SEED: u64 = 1 << 32;

/// Whether the time that `parts` cores save on a table of `built_rows` is more than it takes them to cut the probe side.
pub(super) fn saves_time(parts: usize, built_rows: usize, probe_rows: f64) -> bool {
    parts > 1 && built_rows > 0 && probe_rows <= (built_rows * CUTS_PER_INSERT * (parts - 1)) as f64
}

/// Of the rows and all their tables. Each table rounds its size up, and the parts differ a little.
pub(super) fn bytes(parts: usize, built: Widths) -> DfResult<usize> {
    let rows = (built.rows + built.rows / 16).div_ceil(parts);
    Ok(built.bytes + parts * estimate_memory_size::<(u32, u64)>(rows, 0)?)
}

/// Whether DataFusion puts these rows into an array by their key. That hashes nothing, and takes less time than to cut them.
pub(super) fn is_dense(keys: &[Expr], built: &[RecordBatch], options: &ExecutionOptions) -> DfResult<bool> {
    let ([key], Some(first)) = (keys, built.first()) else { return Ok(false) };
    if !key.data_type(first.schema_ref())?.is_integer() {
        return Ok(false);
    }

    let (mut least, mut greatest, mut rows) = (i64::MAX, i64::MIN, 0);
    for batch in built {
        let values = cast(&key.evaluate(batch)?.into_array(batch.num_rows())?, &DataType::Int64)?;
        let values = values.as_primitive::<Int64Type>();
        least = least.min(min(values).unwrap_or(i64::MAX));
        greatest = greatest.max(max(values).unwrap_or(i64::MIN));
        rows += batch.num_rows();
    }

    let span = greatest.abs_diff(least) as f64 + 1.0;
    Ok(span <= options.perfect_hash_join_small_build_threshold as f64
        || rows as f64 / span > options.perfect_hash_join_min_key_density)
}

/// The rows of each part of the build side.
pub(super) async fn of_build(
    built: Batches,
    keys: &[Expr],
    parts: usize,
    scope: &Scope,
) -> Result<Vec<Vec<RecordBatch>>, ExecError> {
    let (mut all, mut chunks) = (vec![Vec::new(); parts], cut(built, keys, parts, scope));
    while let Some(chunk) = chunks.try_next().await? {
        for (part, batch) in all.iter_mut().zip(chunk) {
            part.extend((batch.num_rows() > 0).then_some(batch));
        }
    }
    Ok(all)
}

/// `join_part` joins one of `built` with its rows of `probe`, whose keys are `keys`.
pub(super) fn join(
    built: Vec<Vec<RecordBatch>>,
    probe: Batches,
    keys: &[Expr],
    scope: &Scope,
    join_part: impl Fn(Vec<RecordBatch>, Batches) -> DfResult<Batches>,
) -> DfResult<Batches> {
    let mut all = Vec::with_capacity(built.len());
    for part in built {
        let (inlet, pieces) = Inlet::<Vec<RecordBatch>>::open();
        let batches = pieces.map_ok(|piece| stream::iter(piece).map(Ok::<_, ExecError>)).try_flatten();
        let joined = join_part(part, batches.map_err(DataFusionError::from).boxed())?;
        all.push(Lane { inlet, outputs: joined.map_err(scope.fail()).boxed() });
    }

    // A lane begins with its first piece. So each gets one, if only an empty one, and all tables are built at once.
    let deal: Deal<Vec<RecordBatch>> = Box::new(|chunk: Vec<RecordBatch>| {
        let piece = |batch: RecordBatch| if batch.num_rows() > 0 { vec![batch] } else { Vec::new() };
        Ok(chunk.into_iter().map(piece).enumerate().collect())
    });
    let chunks = cut(probe, keys, all.len(), scope);
    Ok(lanes::run(chunks, deal, all).map_err(DataFusionError::from).boxed())
}

/// Each item has one batch for each part.
fn cut(batches: Batches, keys: &[Expr], parts: usize, scope: &Scope) -> Flow<Vec<RecordBatch>> {
    let lane = |_| {
        let (keys, fail) = (keys.to_vec(), scope.fail());
        Lane::new(move |chunks: Flow<Vec<RecordBatch>>| -> Flow<Vec<RecordBatch>> {
            chunks.map(move |chunk| cut_chunk(&chunk?, &keys, parts).map_err(&fail)).boxed()
        })
    };
    let batches: Flow<RecordBatch> = batches.map_err(scope.fail()).boxed();
    let chunks = in_chunks(batches, parts * PART_ROWS, scope.batch_bytes() / 2);
    lanes::run(chunks, lanes::in_turn(parts), (0..parts).map(lane).collect())
}

/// A chunk ends with the batch that brings it to `rows_max` or `bytes_max`. None is empty.
fn in_chunks(batches: Flow<RecordBatch>, rows_max: usize, bytes_max: usize) -> Flow<Vec<RecordBatch>> {
    let chunks = stream::try_unfold(batches.fuse(), move |mut batches| async move {
        let (mut chunk, mut rows, mut bytes) = (Vec::new(), 0, 0);
        while rows < rows_max
            && bytes < bytes_max
            && let Some(batch) = batches.try_next().await?
        {
            rows += batch.num_rows();
            bytes += widths::bytes_of(&batch);
            chunk.extend((batch.num_rows() > 0).then_some(batch));
        }
        Ok::<_, ExecError>((rows > 0).then_some((chunk, batches)))
    });
    chunks.boxed()
}

fn cut_chunk(chunk: &[RecordBatch], keys: &[Expr], parts: usize) -> DfResult<Vec<RecordBatch>> {
    let mut places: Vec<Vec<(usize, usize)>> = vec![Vec::new(); parts];
    for (number, batch) in chunk.iter().enumerate() {
        let mut hashes = vec![0; batch.num_rows()];
        create_hashes(&evaluate(keys, batch)?, &RandomState::with_seed(SEED), &mut hashes)?;
        for (row, hash) in hashes.into_iter().enumerate() {
            places[lanes::lane_of(hash, parts)].push((number, row));
        }
    }

    let schema = chunk[0].schema();
    let columns: Vec<Vec<&dyn Array>> = (0..schema.fields().len())
        .map(|at| chunk.iter().map(|batch| batch.column(at).as_ref()).collect())
        .collect();
    let part = |places: &Vec<(usize, usize)>| -> DfResult<RecordBatch> {
        let columns = columns.iter().map(|column| interleave(column, places));
        batch_of(&schema, columns.collect::<Result<_, _>>()?, places.len())
    };
    places.iter().map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use arrow::array::{ArrayRef, Int64Array};
    use datafusion_physical_expr::expressions::Column;
    use std::sync::Arc;

    fn batch(keys: impl Iterator<Item = i64>) -> RecordBatch {
        let keys: ArrayRef = Arc::new(Int64Array::from_iter_values(keys));
        RecordBatch::try_from_iter([("c0", keys)]).unwrap()
    }

    fn key() -> Expr {
        Arc::new(Column::new("c0", 0))
    }

    #[test]
    fn equal_keys_have_the_same_part_and_the_parts_are_even() {
        let parts = cut_chunk(&[batch(0..3_000), batch(0..3_000)], &[key()], 3).unwrap();
        assert_eq!(parts.iter().map(RecordBatch::num_rows).sum::<usize>(), 6_000);
        for part in parts {
            let keys: &[i64] = part.column(0).as_primitive::<Int64Type>().values();
            let (of_first, of_second) = keys.split_at(keys.len() / 2);
            assert_eq!(of_first, of_second);
            assert!((800..1_200).contains(&of_first.len()), "{}", of_first.len());
        }
    }

    #[test]
    fn only_one_integer_key_with_few_gaps_is_dense() {
        let options = ExecutionOptions::default();
        let with_step =
            |step: i64| [batch((-2_000..0).map(|n| n * step)), batch((0..2_000).map(|n| n * step))];
        assert!(is_dense(&[key()], &with_step(4), &options).unwrap());
        assert!(!is_dense(&[key()], &with_step(10), &options).unwrap());
        assert!(!is_dense(&[key(), key()], &with_step(1), &options).unwrap());
        assert!(!is_dense(&[key()], &[batch([i64::MIN, i64::MAX].into_iter())], &options).unwrap());
    }
}
