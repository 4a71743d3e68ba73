//! Answers `IN` for many rows from one reading of a subplan that does not depend on them.

use crate::ExecError;
use crate::key::{common, value_key};
use crate::rows::Row;
use crate::scope::{Charge, Scope};
use datum::{Datum, TypeId};
use futures::TryStreamExt;
use planner::Scalar;
use planner::plan::Rel;
use std::collections::HashSet;

/// The estimated bytes of one field's key beside its encoding.
const FIELD_BYTES: usize = 48;

/// The encoded fields of a row. `None` is NULL.
type Fields = Vec<Option<Vec<u8>>>;

/// One side of each equality, with the type in which both sides are compared.
type Side = Vec<(Scalar, TypeId)>;

pub(crate) struct HashedRows {
    outer_side: Side,
    complete: HashSet<Fields>,
    with_nulls: HashSet<Fields>,
    charge: Charge,
}

impl HashedRows {
    /// Reads the subplan. `test` is over an outer row of `outer_len` columns, followed by a row of the subplan.
    ///
    /// Returns `None`, and reads nothing, unless the test consists of equalities that keys can decide.
    pub async fn read(
        scope: &Scope,
        subplan: &Rel,
        test: &Scalar,
        outer_len: usize,
    ) -> Result<Option<HashedRows>, ExecError> {
        let Some((outer_side, inner_side)) = sides(test, outer_len) else { return Ok(None) };
        let charge = scope.charge("hashed subplan");
        let mut hashed =
            HashedRows { outer_side, complete: HashSet::new(), with_nulls: HashSet::new(), charge };

        let (mut rows, mut both): (_, Row) = (scope.stream(subplan)?, Row::new());
        while let Some(batch) = rows.try_next().await? {
            for row in batch {
                both.resize(outer_len, Datum::Null);
                both.extend(row);
                let fields = fields_of(scope, &inner_side, &both).await?;
                hashed.add(fields)?;
            }
            tokio::task::consume_budget().await;
        }
        Ok(Some(hashed))
    }

    fn add(&mut self, fields: Fields) -> Result<(), ExecError> {
        let bytes: usize = fields.iter().map(|field| FIELD_BYTES + field.as_ref().map_or(0, Vec::len)).sum();
        let set = if fields.contains(&None) { &mut self.with_nulls } else { &mut self.complete };
        if set.insert(fields) { self.charge.grow(bytes) } else { Ok(()) }
    }

    /// The value of `IN` for an outer row: true if a row is equal, and NULL if only NULLs keep one from being so.
    pub async fn contains(&self, scope: &Scope, row: &[Datum]) -> Result<Datum, ExecError> {
        if self.complete.is_empty() && self.with_nulls.is_empty() {
            return Ok(Datum::Bool(false));
        }
        let fields = fields_of(scope, &self.outer_side, row).await?;
        if self.complete.contains(&fields) {
            return Ok(Datum::Bool(true));
        }

        let may_be_equal =
            |other: &Fields| fields.iter().zip(other).all(|(a, b)| a.is_none() || b.is_none() || a == b);
        let is_unknown = self.with_nulls.iter().any(may_be_equal)
            || fields.contains(&None) && self.complete.iter().any(may_be_equal);
        Ok(if is_unknown { Datum::Null } else { Datum::Bool(false) })
    }
}

/// The operands of a conjunction of equalities: those over the outer row, and those over the subplan's.
fn sides(test: &Scalar, outer_len: usize) -> Option<(Side, Side)> {
    let names_outer = |expr: &Scalar| {
        expr.any(&mut |part| matches!(part, Scalar::Column { index, .. } if *index < outer_len))
    };
    let names_inner = |expr: &Scalar| {
        expr.any(&mut |part| matches!(part, Scalar::Column { index, .. } if *index >= outer_len))
    };

    let (mut outer, mut inner) = (Side::new(), Side::new());
    for equality in test.clone().conjuncts() {
        let Scalar::Operator { operator, args, .. } = equality else { return None };
        let [left, right] = <[Scalar; 2]>::try_from(args).ok()?;
        if operator.name != "=" || names_inner(&left) || names_outer(&right) {
            return None;
        }
        let ty = common(left.ty().id, right.ty().id)?;
        outer.push((left, ty));
        inner.push((right, ty));
    }
    Some((outer, inner))
}

async fn fields_of(scope: &Scope, side: &[(Scalar, TypeId)], row: &[Datum]) -> Result<Fields, ExecError> {
    let mut fields = Fields::with_capacity(side.len());
    for (expr, ty) in side {
        let value = scope.eval_hosted(expr, row).await?;
        fields.push((!value.is_null()).then(|| value_key(&value, *ty)));
    }
    Ok(fields)
}
