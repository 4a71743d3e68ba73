//! Filters and projections over record batches, whose output is cut by bytes.
//!
//! A projection computes a whole batch column by column, unless the values turn out large or a call is volatile. It then goes row
//! by row, and ends a batch whenever that is full.

use crate::batches::BatchExec;
use crate::deferred_error::DeferredError;
use crate::rows::Node;
use crate::scalar::{column_expr, condition};
use crate::scope::Scope;
use crate::vector::Expr;
use crate::{ExecError, column, widths};
use arrow::array::ArrayRef;
use arrow::compute::filter_record_batch;
use arrow::record_batch::RecordBatch;
use datafusion_common::cast::as_boolean_array;
use datafusion_common::{DataFusionError, Result as DfResult};
use datafusion_physical_plan::projection::ProjectionExec;
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::rules::{is_volatile, used_by};
use planner::{Env, Scalar, eval_in};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What the columns that are computed for one whole batch may take.
const COMPUTED_BYTES_MAX: usize = 16 << 20;

/// `row` has the types of the input's columns.
pub(crate) fn filter(input: Node, row: &[SqlType], predicate: &Scalar, scope: &Scope) -> Node {
    let (predicate, row, scope) = (predicate.clone(), row.to_vec(), scope.clone());
    BatchExec::plan("Filter", input.schema(), [input], move |[batches], _| {
        let failure = DeferredError::default();
        let predicate = condition(&predicate, &row, Some(&failure), &scope);
        let passed = failure.stop(batches).map(move |batch| -> DfResult<RecordBatch> {
            let batch = batch?;
            let verdicts = predicate.evaluate(&batch)?.into_array(batch.num_rows())?;
            Ok(filter_record_batch(&batch, as_boolean_array(&verdicts)?)?)
        });
        Ok(failure.raise_after(widths::joined(passed.boxed(), 1, scope.batch_bytes())))
    })
}

/// `row` has the types of the input's columns.
pub(crate) fn project(
    input: Node,
    row: &[SqlType],
    exprs: &[Scalar],
    scope: &Scope,
) -> Result<Node, ExecError> {
    if let Some(places) = exprs.iter().map(place_of).collect::<Option<Vec<usize>>>() {
        let columns: Vec<_> =
            places.iter().enumerate().map(|(i, at)| (column_expr(*at), format!("c{i}"))).collect();
        return Ok(Arc::new(ProjectionExec::try_new(columns, input).map_err(scope.fail())?));
    }

    let (projection, scope) = (Arc::new(Projection::new(exprs, row)), scope.clone());
    Ok(BatchExec::plan("Project", column::schema(&projection.types), [input], move |[batches], _| {
        let (projection, scope) = (projection.clone(), scope.clone());
        let pieces = batches.map_ok(move |batch| {
            let (projection, scope, mut done) = (projection.clone(), scope.clone(), 0);
            stream::iter(std::iter::from_fn(move || {
                let rest = (done < batch.num_rows()).then(|| batch.slice(done, batch.num_rows() - done))?;
                let piece = scope.with_env(|env| {
                    match (done == 0).then(|| projection.of_all(&rest, env)).flatten() {
                        Some(all) => Ok(all),
                        None => projection.of_first(&rest, scope.batch_bytes(), env),
                    }
                });
                done = piece.as_ref().map_or(batch.num_rows(), |piece| done + piece.num_rows());
                Some(piece.map_err(DataFusionError::from))
            }))
        });
        Ok(pieces.try_flatten().boxed())
    }))
}

fn place_of(scalar: &Scalar) -> Option<usize> {
    if let Scalar::Column { index, .. } = scalar { Some(*index) } else { None }
}

/// A select list that is ready for batches.
pub(crate) struct Projection {
    scalars: Vec<Scalar>,
    /// Absent if a call is volatile: nothing may be computed twice then.
    by_columns: Option<Vec<Expr>>,
    input: Vec<SqlType>,
    /// The columns of the input from which something is computed.
    used: BTreeSet<usize>,
    pub types: Vec<SqlType>,
}

impl Projection {
    pub fn new(scalars: &[Scalar], input: &[SqlType]) -> Projection {
        let prepare = || scalars.iter().map(|scalar| Expr::new(scalar, input)).collect();
        Projection {
            by_columns: (!scalars.iter().any(is_volatile)).then(prepare),
            used: scalars.iter().filter(|scalar| place_of(scalar).is_none()).flat_map(used_by).collect(),
            types: scalars.iter().map(Scalar::ty).collect(),
            scalars: scalars.to_vec(),
            input: input.to_vec(),
        }
    }

    /// The output for a whole batch, which has a row. `None` leaves it to `of_first`, which also finds the first error.
    pub fn of_all(&self, batch: &RecordBatch, env: &Env<'_>) -> Option<RecordBatch> {
        let mut room = if batch.num_rows() == 1 { usize::MAX } else { COMPUTED_BYTES_MAX };
        let columns =
            self.by_columns.as_ref()?.iter().map(|expr| expr.evaluate_within(batch, env, &mut room));
        column::batch(&self.types, columns.collect::<Option<_>>()?, batch.num_rows()).ok()
    }

    /// The output for the first rows, up to the one with which it has `bytes`, or up to an error.
    ///
    /// # Errors
    /// As `planner::eval_in`.
    pub fn of_first(
        &self,
        batch: &RecordBatch,
        bytes: usize,
        env: &Env<'_>,
    ) -> Result<RecordBatch, ExecError> {
        let computed = self.scalars.iter().filter(|scalar| place_of(scalar).is_none());
        let mut builders: Vec<_> =
            computed.map(|scalar| (scalar, column::Builder::new(scalar.ty().id, 0))).collect();

        let (mut row, mut rows, mut made_bytes) = (vec![Datum::Null; self.input.len()], 0, 0);
        'rows: while rows < batch.num_rows() && made_bytes < bytes {
            for at in &self.used {
                row[*at] = column::read(batch.column(*at), rows, self.input[*at].id)?;
            }
            for (scalar, builder) in &mut builders {
                let value = match eval_in(scalar, &row, env) {
                    // The next call begins with this row, and reports its error.
                    Err(error) if rows > 0 && self.by_columns.is_some() && !error.is_of_budget() => {
                        break 'rows;
                    }
                    value => value?,
                };
                made_bytes += value.extent().encoded_bytes();
                builder.append(&value)?;
            }
            rows += 1;
        }

        let mut made = builders.into_iter().map(|(_, builder)| builder.finish().slice(0, rows));
        let of_scalar = |scalar: &Scalar| -> Option<ArrayRef> {
            place_of(scalar).map(|at| batch.column(at).slice(0, rows)).or_else(|| made.next())
        };
        column::batch(&self.types, self.scalars.iter().filter_map(of_scalar).collect(), rows)
    }
}
