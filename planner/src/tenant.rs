//! Finds the tenant that a statement works for: the one value that it gives to the column which the tables of a group share.

use crate::plan::{ColumnConstraint, Insert, Plan, PlanKind, Rel, RelKind, Scan};
use crate::scalar::Scalar;
use crate::view::TableRef;
use datum::{Datum, TypeId};

#[derive(Clone)]
pub struct TenantOf {
    /// The first one in which the value was found.
    pub table: TableRef,
    /// A constant or a parameter.
    value: Scalar,
}

impl TenantOf {
    /// It computes nothing, because every execution asks.
    pub fn value<'a>(&'a self, params: &'a [Datum]) -> Option<(&'a Datum, TypeId)> {
        let value = match &self.value {
            Scalar::Param { index, .. } => params.get(*index)?,
            other => other.as_const()?,
        };
        (!value.is_null()).then(|| (value, self.value.ty().id))
    }
}

/// An INSERT of several rows counts for the tenant of its first.
pub fn tenant_of(plan: &Plan) -> Option<TenantOf> {
    let inserted = plan.parts().find_map(|part| match part {
        PlanKind::Insert(insert) => of_insert(insert),
        _ => None,
    });
    if inserted.is_some() {
        return inserted;
    }

    let mut left: Vec<&Rel> =
        plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel)).collect();
    left.extend(plan.parts().filter_map(PlanKind::source));
    while let Some(rel) = left.pop() {
        if let RelKind::Scan(scan) = &rel.kind
            && let Some(tenant) = of_scan(scan)
        {
            return Some(tenant);
        }
        left.extend(rel.inputs());
    }
    None
}

fn shared_column(table: &TableRef) -> Option<u32> {
    table.descriptor.primary.together.filter(|together| together.columns == 1)?;
    table.descriptor.shared_columns().pop()
}

fn without_casts(mut scalar: &Scalar) -> &Scalar {
    while let Scalar::Cast { arg, .. }
    | Scalar::Relabel { arg, .. }
    | Scalar::CastViaText { arg, .. }
    | Scalar::Typmod { arg, .. } = scalar
    {
        scalar = &**arg;
    }
    scalar
}

fn given(table: &TableRef, scalar: &Scalar) -> Option<TenantOf> {
    let value = without_casts(scalar);
    matches!(value, Scalar::Const { .. } | Scalar::Param { .. })
        .then(|| TenantOf { table: table.clone(), value: value.clone() })
}

fn of_insert(insert: &Insert) -> Option<TenantOf> {
    let column = shared_column(&insert.table)?;
    let (mut rel, mut position) = (&insert.source, insert.columns.iter().position(|id| *id == column)?);
    loop {
        match &rel.kind {
            RelKind::Values(rows) => return given(&insert.table, rows.first()?.get(position)?),
            RelKind::Project { input, exprs } => match without_casts(exprs.get(position)?) {
                Scalar::Column { index, .. } => (rel, position) = (&**input, *index),
                other => return given(&insert.table, other),
            },
            _ => return None,
        }
    }
}

fn of_scan(scan: &Scan) -> Option<TenantOf> {
    let column = shared_column(&scan.table)?;
    if let ([span], Some(index)) = (&scan.spans[..], scan.table.descriptor.index(scan.index_id))
        && scan.others.is_empty()
        && let Some((_, constraint)) =
            index.key_columns().zip(&span.columns).find(|(key, _)| key.column_id == column)
        && let ColumnConstraint::Equal(value) = &constraint.parts()[0]
    {
        return given(&scan.table, value);
    }

    let is_column = |scalar: &Scalar| matches!(without_casts(scalar), Scalar::Column { index, .. } if scan.fetch.get(*index) == Some(&column));
    let conditions = match scan.filter.as_ref()? {
        Scalar::And(all) => &all[..],
        only => std::slice::from_ref(only),
    };
    conditions.iter().find_map(|condition| match condition {
        Scalar::Operator { operator, args, .. } if operator.name == "=" => match &args[..] {
            [own, value] | [value, own] if is_column(own) => given(&scan.table, value),
            _ => None,
        },
        _ => None,
    })
}
