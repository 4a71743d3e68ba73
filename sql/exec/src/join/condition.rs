//! A join's condition as expressions over batches: keys of each side, and a filter over pairs.

use crate::column;
use crate::deferred_error::DeferredError;
use crate::key::{common, key_expr};
use crate::rows::types;
use crate::scalar::{condition, over_used, physical};
use crate::scope::Scope;
use arrow::array::{Array, ArrayRef};
use arrow::buffer::NullBuffer;
use arrow::datatypes::DataType;
use arrow::record_batch::RecordBatch;
use arrow::row::{RowConverter, Rows, SortField};
use datafusion_common::{JoinSide, Result as DfResult};
use datafusion_physical_expr::PhysicalExpr;
use datafusion_physical_expr::expressions::CastExpr;
use datafusion_physical_plan::joins::utils::{ColumnIndex, JoinFilter};
use datum::{SqlType, TypeId};
use planner::Scalar;
use planner::plan::Join;
use std::sync::Arc;

pub(super) type Expr = Arc<dyn PhysicalExpr>;

#[derive(Clone)]
pub(super) struct Condition {
    /// Pairwise of one Arrow type, whose equality and order are PostgreSQL's.
    pub left_keys: Vec<Expr>,
    pub right_keys: Vec<Expr>,
    /// The residual, and the keys that only their operator can compare.
    pub filter: Option<JoinFilter>,
}

impl Condition {
    pub fn of(join: &Join, failure: Option<&DeferredError>, scope: &Scope) -> Condition {
        let (left, right) = (types(&join.left), types(&join.right));
        let (mut left_keys, mut right_keys, mut rest) = (Vec::new(), Vec::new(), Vec::new());
        for key in &join.on {
            let Some(target) = common(key.left.ty().id, key.right.ty().id) else {
                rest.push(key.as_condition(left.len()));
                continue;
            };
            left_keys.push(key_as(target, &key.left, &left, scope));
            right_keys.push(key_as(target, &key.right, &right, scope));
        }
        rest.extend(join.residual.clone());

        let filter = Scalar::conjunction(rest).map(|filter| {
            let (filter, used) = over_used(&planner::rules::stopping_at_null(&filter));
            let row: Vec<SqlType> = left.iter().chain(&right).copied().collect();
            let used_types: Vec<SqlType> = used.iter().map(|i| row[*i]).collect();
            let sides = used.iter().map(|i| match i.checked_sub(left.len()) {
                Some(index) => ColumnIndex { index, side: JoinSide::Right },
                None => ColumnIndex { index: *i, side: JoinSide::Left },
            });
            JoinFilter::new(
                condition(&filter, &used_types, failure, scope),
                sides.collect(),
                column::schema(&used_types),
            )
        });
        Condition { left_keys, right_keys, filter }
    }
}

/// A scalar over `row` as a key in the terms of `target`. Narrow integers are widened, so that they meet `int8` in its own form.
pub(super) fn key_as(target: TypeId, scalar: &Scalar, row: &[SqlType], scope: &Scope) -> Expr {
    let value = physical(scalar, row, scope);
    match (scalar.ty().id, target) {
        (TypeId::INT2 | TypeId::INT4, TypeId::INT8) => Arc::new(CastExpr::new(value, DataType::Int64, None)),
        (ty, _) => key_expr(value, ty, target),
    }
}

pub(super) fn evaluate(keys: &[Expr], batch: &RecordBatch) -> DfResult<Vec<ArrayRef>> {
    keys.iter().map(|key| key.evaluate(batch)?.into_array(batch.num_rows())).collect()
}

/// The keys of one batch as bytes. Those of equal Arrow types compare as their values do.
pub(super) struct Keys {
    rows: Rows,
    nulls: Option<NullBuffer>,
}

impl Keys {
    /// There is at least one column.
    pub fn encode(columns: &[ArrayRef]) -> DfResult<Keys> {
        let fields = columns.iter().map(|column| SortField::new(column.data_type().clone()));
        let rows = RowConverter::new(fields.collect())?.convert_columns(columns)?;
        let union = |all: Option<NullBuffer>, column: &ArrayRef| {
            NullBuffer::union(all.as_ref(), column.logical_nulls().as_ref())
        };
        Ok(Keys { rows, nulls: columns.iter().fold(None, union) })
    }

    pub fn of(keys: &[Expr], batch: &RecordBatch) -> DfResult<Keys> {
        Keys::encode(&evaluate(keys, batch)?)
    }

    /// `None`: a part of the key is NULL, so it matches nothing.
    pub fn get(&self, row: usize) -> Option<&[u8]> {
        self.nulls.as_ref().is_none_or(|nulls| nulls.is_valid(row)).then(|| self.rows.row(row).data())
    }

    pub fn bytes(&self) -> usize {
        self.rows.size()
    }
}
