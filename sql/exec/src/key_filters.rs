//! Hands the keys of a hash join's build side to a scan on its probe side, so that the cells drop rows without a partner.
//!
//! A join reads all of its build side before it polls the other. A scan that starts without a filter is only slower.

use crate::ExecError;
use crate::batches::BatchExec;
use crate::column::{self, Form};
use crate::key::{common, is_native};
use crate::lean::Coded;
use crate::rows::Node;
use crate::scope::{Promise, Scope};
use arrow::array::{Array, ArrayRef, AsArray};
use arrow::datatypes::{DataType, Int16Type, Int32Type, Int64Type};
use arrow::record_batch::RecordBatch;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{Join, JoinKind, JoinStrategy, Rel, RelKind, Scan};
use planner::program::KeyFilter;
use std::sync::Arc;

/// Keys of one filter, which then takes 750 kB of each request.
const KEYS_MAX: usize = 500_000;
/// More keys than this are sent only to a scan that is expected to yield at least twice as many rows.
const KEYS_FEW_MAX: usize = 4_096;

/// A promise as its scan holds it.
pub(crate) struct Awaited {
    fetched: usize,
    promise: Promise,
}

impl Awaited {
    pub fn get(&self) -> Option<(usize, Arc<KeyFilter>)> {
        Some((self.fetched, self.promise.filter.get()?.clone()))
    }
}

pub(crate) fn awaited_by(rel: &Rel, scan: &Scan, scope: &Scope) -> Vec<Awaited> {
    let awaited = |promise: &Promise| {
        let at = rel.columns.iter().position(|column| column.id == promise.column_id)?;
        Some(Awaited { fetched: scan.output[at], promise: promise.clone() })
    };
    scope.key_filters.iter().filter_map(awaited).collect()
}

/// Lowers the left and the right side of a join.
pub(crate) fn lower_sides(join: &Join, scope: &Scope) -> Result<[Node; 2], ExecError> {
    let collectors = collectors(join, scope);
    let mut probing = scope.clone();
    probing.key_filters.extend(collectors.iter().map(|collector| collector.promise.clone()));

    if builds_left(join) {
        Ok([collecting(scope.lower(&join.left)?, collectors), probing.lower(&join.right)?])
    } else {
        Ok([probing.lower(&join.left)?, collecting(scope.lower(&join.right)?, collectors)])
    }
}

fn builds_left(join: &Join) -> bool {
    join.strategy != JoinStrategy::Hash { build_left: false }
}

/// Gathers the hashes of one key of the build side.
#[derive(Clone)]
struct Collector {
    column: usize,
    keys_max: usize,
    /// `None`: there were too many.
    hashes: Option<Vec<u64>>,
    promise: Promise,
}

fn collectors(join: &Join, scope: &Scope) -> Vec<Collector> {
    let drops_lonely_probes = match join.kind {
        JoinKind::Inner | JoinKind::Semi => true,
        JoinKind::Left | JoinKind::Anti => builds_left(join) && !join.null_aware,
        JoinKind::Full => false,
    };
    if !drops_lonely_probes || !matches!(join.strategy, JoinStrategy::Hash { .. }) {
        return Vec::new();
    }

    let probe = if builds_left(join) { &join.right } else { &join.left };
    let collectors = join.on.iter().filter_map(|key| {
        let (built, probed) =
            if builds_left(join) { (&key.left, &key.right) } else { (&key.right, &key.left) };
        common(built.ty().id, probed.ty().id).filter(|ty| is_native(*ty) && is_hashed(column::form(*ty)))?;

        let (scan, at) = origin(probe, plain_column(probed)?)?;
        let column_id = scan.columns[at].id;
        (scans_with(probe, column_id) == 1).then_some(Collector {
            column: plain_column(built)?,
            keys_max: (scan.rows as usize / 2).clamp(KEYS_FEW_MAX, KEYS_MAX),
            hashes: Some(Vec::new()),
            promise: Promise { column_id, filter: Arc::default() },
        })
    });
    let collectors: Vec<Collector> = collectors.collect();

    // The keys would go on to a region that the policy was not asked about.
    if collectors.is_empty() || scope.run.plan.reads_by_residency_policy() { Vec::new() } else { collectors }
}

fn plain_column(scalar: &Scalar) -> Option<usize> {
    match scalar {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, ty } if column::form(arg.ty().id) == column::form(ty.id) => plain_column(arg),
        _ => None,
    }
}

/// The scan, and its column, from which a column of `rel` comes. Dropping a row there drops only rows with the same value here.
fn origin(rel: &Rel, at: usize) -> Option<(&Rel, usize)> {
    match &rel.kind {
        RelKind::Scan(scan) if scan.limit.is_none() => Some((rel, at)),
        RelKind::Filter { input, .. } | RelKind::Distinct { input } => origin(input, at),
        RelKind::Project { input, exprs } => origin(input, plain_column(&exprs[at])?),
        RelKind::Aggregate(a) if a.sets.is_none() => origin(&a.input, plain_column(a.groups.get(at)?)?),
        RelKind::Apply(apply) if at < apply.input.columns.len() => origin(&apply.input, at),
        RelKind::Join(join) => match join.output[at].checked_sub(join.left.columns.len()) {
            None if join.kind != JoinKind::Full => origin(&join.left, join.output[at]),
            Some(at) if join.kind == JoinKind::Inner && join.strategy != JoinStrategy::Lookup => {
                origin(&join.right, at)
            }
            _ => None,
        },
        _ => None,
    }
}

/// Copies of a subtree may share identities.
fn scans_with(rel: &Rel, column_id: usize) -> usize {
    let is_one =
        matches!(rel.kind, RelKind::Scan(_)) && rel.columns.iter().any(|column| column.id == column_id);
    usize::from(is_one) + rel.inputs().into_iter().map(|input| scans_with(input, column_id)).sum::<usize>()
}

/// Passes the batches of `build` on, and keeps the promises after the last.
fn collecting(build: Node, collectors: Vec<Collector>) -> Node {
    if collectors.is_empty() {
        return build;
    }
    BatchExec::plan("KeyFilters", build.schema(), [build], move |[batches], _| {
        let passed =
            stream::try_unfold((batches, collectors.clone()), |(mut batches, mut collectors)| async move {
                let Some(batch) = batches.try_next().await? else {
                    collectors.into_iter().for_each(Collector::finish);
                    return Ok(None);
                };
                collectors.iter_mut().try_for_each(|collector| collector.add(&batch))?;
                Ok(Some((batch, (batches, collectors))))
            });
        Ok(passed.boxed())
    })
}

impl Collector {
    fn add(&mut self, batch: &RecordBatch) -> Result<(), ExecError> {
        self.hashes.take_if(|hashes| hashes.len() + batch.num_rows() > self.keys_max);
        let Some(hashes) = &mut self.hashes else { return Ok(()) };
        for_each_hash(batch.column(self.column), |_, hash| hashes.push(hash))
    }

    fn finish(self) {
        if let Some(hashes) = self.hashes {
            self.promise.filter.get_or_init(|| Arc::new(KeyFilter::of_hashes(&hashes)));
        }
    }
}

fn is_hashed(form: Form) -> bool {
    use Form::*;
    matches!(form, Int2 | Int4 | Int8 | Date | Timestamp | Timestamptz | Text | Bytea | Uuid)
}

/// Calls `each` with the row and the hash of every value that is not NULL.
pub(crate) fn for_each_hash(values: &ArrayRef, mut each: impl FnMut(usize, u64)) -> Result<(), ExecError> {
    fn over<T>(
        values: impl Iterator<Item = Option<T>>,
        hash: impl Fn(T) -> u64,
        each: &mut impl FnMut(usize, u64),
    ) {
        values
            .enumerate()
            .filter_map(|(at, value)| Some((at, hash(value?))))
            .for_each(|(at, hash)| each(at, hash));
    }
    fn integer(value: impl Into<i64>) -> u64 {
        KeyFilter::hash_integer(value.into())
    }

    let each = &mut each;
    if let Some(coded) = Coded::of(values.as_ref()) {
        let rows = (0..values.len()).map(|row| coded.codes.is_valid(row).then_some(row));
        over(rows, |row| KeyFilter::hash_bytes(coded.text(row).as_bytes()), each);
        return Ok(());
    }
    match values.data_type() {
        DataType::Int16 => over(values.as_primitive::<Int16Type>().iter(), integer, each),
        DataType::Int32 => over(values.as_primitive::<Int32Type>().iter(), integer, each),
        DataType::Int64 => over(values.as_primitive::<Int64Type>().iter(), integer, each),
        DataType::Utf8 => {
            over(values.as_string::<i32>().iter(), |text| KeyFilter::hash_bytes(text.as_bytes()), each)
        }
        DataType::Binary => over(values.as_binary::<i32>().iter(), KeyFilter::hash_bytes, each),
        DataType::FixedSizeBinary(_) => {
            over(values.as_fixed_size_binary().iter(), KeyFilter::hash_bytes, each)
        }
        other => return Err(ExecError::Internal(format!("a key filter over a column of {other}"))),
    }
    Ok(())
}
