//! Binds a common table expression that reads itself: `initial UNION [ALL] step`.

use super::query::set_at;
use super::{Binder, CteEntry, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{CommonTable, SetExpr, SetOperator};
use crate::plan::{Column, JoinKind, Rel, RelKind, SetOpKind};
use crate::rules::{for_each_rel_mut, node_scalars_mut};
use crate::scalar::Scalar;
use datum::{CastContext, SqlType, TypeId};

impl Binder<'_> {
    pub(super) fn recursive(&mut self, c: &CommonTable) -> Result<Rel> {
        let name = &c.name;
        let q = &c.query;
        let invalid = |what: String| error(PlanErrorKind::InvalidRecursion(what), c.at);
        let SetExpr::SetOp { op: SetOperator::Union, all, left, right, .. } = &q.body else {
            return invalid(format!(
                "recursive query \"{name}\" does not have the form non-recursive-term UNION [ALL] recursive-term"
            ));
        };
        for (is_there, what) in [
            (!q.order_by.is_empty(), "ORDER BY"),
            (q.offset.is_some(), "OFFSET"),
            (q.limit.is_some(), "LIMIT"),
            (!q.locks.is_empty(), "FOR UPDATE/SHARE"),
        ] {
            if is_there {
                return Err(PlanError::not_supported(format!("{what} in a recursive query")).at(c.at));
            }
        }
        if super::query::set_names(left, name) {
            return invalid(format!(
                "recursive reference to query \"{name}\" must not appear within its non-recursive term"
            ));
        }
        let named = self.cte_names.len();
        if let Some(with) = &q.with {
            self.with(with)?;
        }
        let initial = self.set_op(left)?;
        // Literals that nothing has given a type are text.
        let settled = |ty: SqlType| if ty.id == TypeId::UNKNOWN { TypeId::TEXT.plain() } else { ty };
        let types: Vec<_> = initial.columns.iter().map(|c| settled(c.ty)).collect();
        let initial = self.cast_columns(initial, &types, c.at)?;
        let mut columns = initial.columns.clone();
        for (column, name) in columns.iter_mut().zip(&c.columns) {
            column.name = name.as_str().into();
        }
        let number = self.ctes.len();
        self.cte_names.push((name.clone(), number));
        self.ctes.push(CteEntry {
            name: name.as_str().into(),
            rel: None,
            columns: columns.clone(),
            references: 0,
            materialized: None,
            planned: false,
            working: true,
        });
        let step = self.set_op(right);
        self.cte_names.truncate(named);
        let mut step = step?;
        if self.ctes[number].references > 1 {
            return invalid(format!(
                "recursive reference to query \"{name}\" must not appear more than once"
            ));
        }
        let inner_ctes = self.ctes[number..].iter_mut().filter_map(|cte| cte.rel.as_mut());
        if let Some(what) = inner_ctes.chain([&mut step]).find_map(|rel| misuse(rel, number, name)) {
            return invalid(what);
        }

        let at = set_at(right, c.at);
        if step.columns.len() != columns.len() {
            let what = "each UNION query must have the same number of columns".to_string();
            return error(PlanErrorKind::SyntaxError(what), at);
        }
        for (i, (a, b)) in columns.iter().zip(&step.columns).enumerate() {
            if !super::resolve::can_coerce(b.ty.id, a.ty.id, CastContext::Implicit) {
                return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                    "recursive query \"{name}\" column {} has type {} in non-recursive term but type {} overall",
                    i + 1,
                    a.ty,
                    b.ty
                )))
                .with_hint("Cast the output of the non-recursive term to the correct type.")
                .at(at));
            }
        }
        self.check_recursive_collations(name, &initial.columns, &step.columns, at)?;
        if !*all {
            self.check_recursive_union(&initial.columns, at)?;
        }
        let step = self.cast_columns(step, &types, at)?;
        let columns: Vec<_> =
            columns.into_iter().map(|c| Column { id: self.fresh(), source: None, ..c }).collect();
        self.collations.copy(&initial.columns, &columns);
        let kind = RelKind::Recursive { number, initial: Box::new(initial), step: Box::new(step), all: *all };
        Ok(Rel::new(kind, columns))
    }
}

/// Says what a recursive term must not do with its working table: whatever could make rows out of none, and so never end.
fn misuse(term: &mut Rel, number: usize, name: &str) -> Option<String> {
    let mut found = None;
    for_each_rel_mut(term, &mut |rel| {
        if let Some(place) = forbidden_place(rel, number) {
            found = Some(format!("recursive reference to query \"{name}\" must not appear within {place}"));
        } else if matches!(&rel.kind, RelKind::Aggregate(a) if !a.calls.is_empty() && is_in_from(&a.input, number))
        {
            found = Some("aggregate functions are not allowed in a recursive query's recursive term".into());
        }
    });
    found
}

fn forbidden_place(rel: &mut Rel, number: usize) -> Option<&'static str> {
    let mut is_reader = |s: &Scalar| matches!(s, Scalar::Subquery(sub) if reads(&sub.rel, number));
    if node_scalars_mut(rel).iter().any(|s| s.any(&mut is_reader)) {
        return Some("a subquery");
    }

    let (part, place): (&Rel, _) = match &rel.kind {
        RelKind::Join(j) if j.kind == JoinKind::Left => (&j.right, "an outer join"),
        RelKind::Join(j) if j.kind == JoinKind::Full => (&*rel, "an outer join"),
        RelKind::SetOp { op: SetOpKind::Intersect, all: true, .. } => (&*rel, "INTERSECT"),
        RelKind::SetOp { op: SetOpKind::Except, all: true, .. } => (&*rel, "EXCEPT"),
        RelKind::SetOp { op: SetOpKind::Except, right, .. } => (&**right, "EXCEPT"),
        _ => return None,
    };
    reads(part, number).then_some(place)
}

/// Whether the working table is an item of this FROM clause itself, not of a derived table.
fn is_in_from(rel: &Rel, number: usize) -> bool {
    match &rel.kind {
        RelKind::WorkingTable { number: n } => *n == number,
        RelKind::Filter { .. } | RelKind::Join(_) => rel.inputs().into_iter().any(|i| is_in_from(i, number)),
        _ => false,
    }
}

/// Whether a tree reads the working table, outside of its own subqueries.
fn reads(rel: &Rel, number: usize) -> bool {
    matches!(&rel.kind, RelKind::WorkingTable { number: n } if *n == number)
        || rel.inputs().into_iter().any(|i| reads(i, number))
}
