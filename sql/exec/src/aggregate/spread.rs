//! Spreads an aggregate over several cores (`lanes`), in one of two ways.
//!
//! ```text
//! few groups    each lane takes any batch, and sends the states of all groups; one final aggregate merges them
//! many groups   each lane takes the rows whose keys hash to it, and finishes their groups in its share of the memory
//! ```
//! The second way serves every call, since each group still sees its rows in their order.

use super::groups::Groups;
use super::inputs::{Evaluator, Inputs};
use super::keys::put_value;
use super::passes::{self, Block, Blocks, Definition, Output};
use crate::lanes::{self, Deal, Flow, Lane, lane_of};
use crate::rows::{Row, RowStream};
use crate::scope::Scope;
use crate::vector::{Values, Vector, int_parts, is_int};
use crate::{ExecError, column};
use arrow::array::UInt32Array;
use arrow::compute::take_record_batch;
use arrow::record_batch::RecordBatch;
use datum::{SqlType, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::AggregateRel;
use planner::program::KeyFilter;
use std::sync::Arc;

/// Rows of `Groups::into_states` for `aggregate`, any number for each group. `input` has the types of the batches' columns.
pub(super) fn states(
    aggregate: &AggregateRel,
    input: &[SqlType],
    batches: Flow<RecordBatch>,
    lanes: usize,
    scope: &Scope,
) -> RowStream {
    let shared = Arc::new((aggregate.groups.clone(), aggregate.calls.clone(), input.to_vec(), scope.clone()));
    let of_lane = |pieces: Flow<RecordBatch>| -> RowStream {
        let shared = shared.clone();
        let states = stream::try_unfold(pieces.fuse(), move |mut pieces| {
            let shared = shared.clone();
            async move {
                let (keys, calls, input, scope) = &*shared;
                let (mut groups, mut has_rows) = (Groups::new(keys, calls, input), false);
                while let Some(batch) = pieces.try_next().await? {
                    if batch.num_rows() > 0 {
                        scope.with_env(|env| groups.add(&batch, env))?;
                        has_rows = true;
                    }
                    if has_rows && groups.size_bytes() >= scope.batch_bytes() / lanes {
                        break;
                    }
                }
                let rows: Option<Vec<Row>> = has_rows.then(|| groups.into_states()).transpose()?;
                Ok::<_, ExecError>(rows.map(|rows| (rows, pieces)))
            }
        });
        states.boxed()
    };
    lanes::run(batches, lanes::in_turn(lanes), (0..lanes).map(|_| Lane::new(of_lane)).collect())
}

/// As `passes::run`, in the lanes of `definition`, which has keys and no grouping sets.
pub(super) fn by_keys<O: Send + 'static>(
    definition: &Arc<Definition>,
    scope: &Scope,
    blocks: Blocks,
    finish: impl Fn(Output) -> Result<O, ExecError> + Clone + Send + 'static,
) -> Flow<O> {
    let lane = |_| {
        let finish = finish.clone();
        Lane::new(|blocks: Blocks| {
            passes::run(definition.clone(), scope.clone(), blocks).map(move |output| finish(output?)).boxed()
        })
    };
    lanes::run(blocks, deal(definition, scope), (0..definition.lanes).map(lane).collect())
}

fn deal(definition: &Definition, scope: &Scope) -> Deal<Block> {
    let types: Vec<TypeId> = definition.groups.iter().map(|group| group.ty().id).collect();
    let (lanes, scope) = (definition.lanes, scope.clone());
    Box::new(move |block| match block {
        Block::Columns(batch, evaluator) => deal_columns(&batch, &evaluator, &types, lanes, &scope),
        Block::States(inputs) => Ok(deal_states(&inputs, &types, lanes)),
        Block::Spilled(_) => Err(ExecError::Internal("spilled rows belong to their lane".into())),
    })
}

fn deal_columns(
    batch: &RecordBatch,
    evaluator: &Arc<Evaluator>,
    types: &[TypeId],
    lanes: usize,
    scope: &Scope,
) -> Result<Vec<(usize, Block)>, ExecError> {
    let mut hashes = Vec::with_capacity(batch.num_rows());
    let mut hash = |batch: &RecordBatch| -> Result<(), ExecError> {
        let (keys, start) = (scope.with_env(|env| evaluator.keys(batch, env))?, hashes.len());
        hashes.resize(start + batch.num_rows(), 0);
        keys.iter().zip(types).for_each(|(values, ty)| mix(&mut hashes[start..], values, *ty));
        Ok(())
    };
    // The keys may be too large to hold at once.
    if hash(batch).is_err() {
        (0..batch.num_rows()).try_for_each(|row| hash(&batch.slice(row, 1)))?;
    }

    let mut pieces = Vec::with_capacity(lanes);
    for (lane, rows) in rows_of_lanes(hashes, lanes) {
        let piece = match rows.len() == batch.num_rows() {
            true => batch.clone(),
            false => take_record_batch(batch, &UInt32Array::from(rows))?,
        };
        pieces.push((lane, Block::Columns(piece, evaluator.clone())));
    }
    Ok(pieces)
}

/// Equal values change a hash alike, in whichever form their vectors hold them.
fn mix(hashes: &mut [u64], vector: &Vector<'_>, ty: TypeId) {
    let (is_word, mut bytes) = (is_int(column::form(ty)), Vec::new());
    for (row, hash) in hashes.iter_mut().enumerate() {
        let own = match &vector.values {
            _ if vector.is_null(row) => 0,
            Values::Int(_, values) => values[row],
            _ if is_word => int_parts(&vector.datum(row)).map_or(0, |(_, value)| value),
            _ => {
                bytes.clear();
                put_value(&mut bytes, vector, row, ty);
                KeyFilter::hash_bytes(&bytes) as i64
            }
        };
        *hash = KeyFilter::hash_integer(own ^ *hash as i64);
    }
}

fn deal_states(inputs: &Inputs<'static>, types: &[TypeId], lanes: usize) -> Vec<(usize, Block)> {
    let mut hashes = vec![0; inputs.len];
    inputs.keys.iter().zip(types).for_each(|(values, ty)| mix(&mut hashes, values, *ty));

    let widths: Vec<usize> = inputs.calls.iter().map(|call| call.values.len()).collect();
    let piece = |rows: &[u32]| {
        let columns = inputs.keys.iter().chain(inputs.calls.iter().flat_map(|call| &call.values));
        Inputs::of_states(rows.len(), columns.map(|column| column.take(rows)), inputs.keys.len(), &widths)
    };
    rows_of_lanes(hashes, lanes).map(|(lane, rows)| (lane, Block::States(piece(&rows)))).collect()
}

/// The lanes that get any rows, each with these.
fn rows_of_lanes(hashes: Vec<u64>, lanes: usize) -> impl Iterator<Item = (usize, Vec<u32>)> {
    let mut rows: Vec<Vec<u32>> = vec![Vec::new(); lanes];
    (0u32..).zip(hashes).for_each(|(row, hash)| rows[lane_of(hash, lanes)].push(row));
    rows.into_iter().enumerate().filter(|(_, rows)| !rows.is_empty())
}
