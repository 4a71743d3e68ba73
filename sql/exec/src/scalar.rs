//! Bound scalars as DataFusion expressions: columns directly, all else through `vector`.

use crate::deferred_error::DeferredError;
use crate::scope::Scope;
use crate::vector::Expr;
use crate::{ExecError, column};
use arrow::array::{ArrayRef, BooleanArray};
use arrow::datatypes::{DataType, Schema, SchemaRef};
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use datafusion_common::{Result as DfResult, ScalarValue};
use datafusion_expr::ColumnarValue;
use datafusion_physical_expr::PhysicalExpr;
use datafusion_physical_expr::expressions::Column;
use datum::SqlType;
use planner::rules::is_volatile;
use planner::{Env, Scalar, eval_in};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

pub(crate) use crate::vector::over_used;

/// Evaluates a scalar whose columns are positions in `args`.
#[derive(Clone)]
pub(crate) struct ScalarExpr {
    scalar: Arc<Scalar>,
    args: Vec<Arc<dyn PhysicalExpr>>,
    /// Of the values of `args`.
    schema: SchemaRef,
    expr: Arc<Expr>,
    scope: Scope,
    /// Present if it is a condition whose error waits for the rows before it. The types are those of `args`.
    deferred: Option<(DeferredError, Vec<SqlType>)>,
}

/// Over a row of columns of `types`.
pub(crate) fn physical(scalar: &Scalar, types: &[SqlType], scope: &Scope) -> Arc<dyn PhysicalExpr> {
    condition(scalar, types, None, scope)
}

/// As `physical`. With `failure`, the scalar is a condition that stores its error there, and is false from the failing row on.
pub(crate) fn condition(
    scalar: &Scalar,
    types: &[SqlType],
    failure: Option<&DeferredError>,
    scope: &Scope,
) -> Arc<dyn PhysicalExpr> {
    if let Scalar::Column { index, .. } = scalar {
        return column_expr(*index);
    }
    let (scalar, used) = over_used(scalar);
    let types: Vec<SqlType> = used.iter().map(|i| types[*i]).collect();
    Arc::new(ScalarExpr {
        expr: Arc::new(Expr::new(&scalar, &types)),
        scalar: Arc::new(scalar),
        args: used.iter().map(|i| column_expr(*i)).collect(),
        schema: column::schema(&types),
        scope: scope.clone(),
        deferred: failure.map(|failure| (failure.clone(), types)),
    })
}

pub(crate) fn column_expr(index: usize) -> Arc<dyn PhysicalExpr> {
    Arc::new(Column::new(&format!("c{index}"), index))
}

impl ScalarExpr {
    fn values(&self, inputs: &RecordBatch, env: &Env<'_>) -> Result<ArrayRef, ExecError> {
        let Some((failure, types)) = &self.deferred else { return self.expr.evaluate(inputs, env) };
        if inputs.num_rows() > 0
            && !failure.is_set()
            && let Some(verdicts) = self.expr.evaluate_within(inputs, env, &mut { usize::MAX })
        {
            return Ok(verdicts);
        }

        let (mut verdicts, mut row) = (Vec::with_capacity(inputs.num_rows()), Vec::new());
        while verdicts.len() < inputs.num_rows() && !failure.is_set() {
            datum::budget::poll()?;
            row.clear();
            for (values, ty) in inputs.columns().iter().zip(types) {
                row.push(column::read(values, verdicts.len(), ty.id)?);
            }
            match eval_in(&self.scalar, &row, env) {
                Ok(verdict) => verdicts.push(verdict.as_bool() == Some(true)),
                Err(error) if error.is_of_budget() => return Err(error.into()),
                Err(error) => failure.set(error.into()),
            }
        }
        verdicts.resize(inputs.num_rows(), false);
        Ok(Arc::new(BooleanArray::from(verdicts)))
    }
}

impl PhysicalExpr for ScalarExpr {
    fn data_type(&self, _: &Schema) -> DfResult<DataType> {
        Ok(column::arrow_type(self.scalar.ty().id))
    }
    fn nullable(&self, _: &Schema) -> DfResult<bool> {
        Ok(true)
    }
    fn evaluate(&self, batch: &RecordBatch) -> DfResult<ColumnarValue> {
        // An operator that finds nothing to yield, as a nested loop may for hours, comes by nowhere else.
        if self.scope.run.ctx.cancel.is_cancelled() {
            return Err(crate::ExecError::Cancelled.into());
        }

        let is_constant = self.args.is_empty() && !self.is_volatile_node() && batch.num_rows() > 0;
        let rows = if is_constant { 1 } else { batch.num_rows() };

        let inputs = self.args.iter().map(|a| a.evaluate(batch)?.into_array(rows));
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        let inputs = inputs.collect::<DfResult<_>>()?;
        let inputs = RecordBatch::try_new_with_options(self.schema.clone(), inputs, &options)?;

        let out = self.scope.with_env(|env| self.values(&inputs, env))?;
        if is_constant {
            return Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&out, 0)?));
        }
        Ok(ColumnarValue::Array(out))
    }
    fn children(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        self.args.iter().collect()
    }
    fn with_new_children(
        self: Arc<Self>,
        args: Vec<Arc<dyn PhysicalExpr>>,
    ) -> DfResult<Arc<dyn PhysicalExpr>> {
        Ok(Arc::new(ScalarExpr { args, ..Arc::unwrap_or_clone(self) }))
    }
    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
    fn is_volatile_node(&self) -> bool {
        is_volatile(&self.scalar)
    }
}

impl fmt::Display for ScalarExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<String> = self.args.iter().map(|a| a.to_string()).collect();
        f.write_str(&planner::explain::show(&self.scalar, &names))
    }
}
impl fmt::Debug for ScalarExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
impl PartialEq for ScalarExpr {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.scalar, &other.scalar) && self.args.iter().zip(&other.args).all(|(a, b)| a.eq(b))
    }
}
impl Eq for ScalarExpr {}
impl Hash for ScalarExpr {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.scalar).hash(state);
        self.args.hash(state);
    }
}
