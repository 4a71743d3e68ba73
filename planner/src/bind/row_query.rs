//! Finishes the expressions over a written row, and moves those with correlated subqueries into a query (`crate::row_query`).

use super::{Binder, CteEntry};
use crate::error::Result;
use crate::plan::{Column, Rel, RelKind};
use crate::row_query::RowQuery;
use crate::rules::{self, number_scalar};
use crate::scalar::{Scalar, SubqueryKind};
use datum::SqlType;
use std::collections::HashMap;

/// Whether an expression has a subquery that cannot be evaluated once for all rows.
pub(super) fn needs_query(expr: &Scalar) -> bool {
    expr.any(&mut |part| {
        let Scalar::Subquery(sub) = part else { return false };
        let fits_slot = match &sub.kind {
            SubqueryKind::Quantified { right, .. } => {
                matches!(&right[..], [one] if one.ty().id.array().is_some())
            }
            _ => true,
        };
        !fits_slot || !rules::free_columns(&sub.rel).is_empty()
    })
}

/// Notes the types of the columns that an expression names, in its subqueries too.
fn note_columns(expr: &mut Scalar, named: &mut HashMap<usize, SqlType>) {
    expr.transform(&mut |part| match part {
        Scalar::Column { index, ty } => {
            named.insert(*index, *ty);
        }
        Scalar::Subquery(sub) => {
            rules::for_each_scalar_mut(&mut sub.rel, &mut |inner| note_columns(inner, named))
        }
        _ => {}
    });
}

impl Binder<'_> {
    /// Numbers the expressions of one clause over a row of the columns with these identities, behind the values of their query.
    pub(super) fn over_row(
        &mut self,
        mut exprs: Vec<&mut Scalar>,
        row: &[usize],
    ) -> Result<Option<RowQuery>> {
        let mut named = HashMap::new();
        if exprs.iter().any(|expr| expr.has_subquery()) {
            for rel in self.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut()) {
                rules::for_each_scalar_mut(rel, &mut |expr| note_columns(expr, &mut named));
            }
        }
        // A subquery may name the row in its own WITH only.
        let is_named_in_with = !named.is_empty() && row.iter().any(|id| named.contains_key(id));

        let mut computed = Vec::new();
        for expr in &mut exprs {
            if expr.has_subquery() && (is_named_in_with || needs_query(expr)) {
                note_columns(expr, &mut named);
                let column = Column { id: self.fresh(), name: "value".into(), ty: expr.ty(), source: None };
                let value = std::mem::replace(&mut **expr, Scalar::column(column.id, column.ty));
                computed.push((column, value));
            }
        }

        if computed.is_empty() {
            exprs.iter_mut().for_each(|expr| self.take_effects(expr, &mut computed));
        }

        let ids: Vec<usize> =
            computed.iter().map(|(column, _)| column.id).chain(row.iter().copied()).collect();
        exprs.into_iter().try_for_each(|expr| number_scalar(expr, &ids))?;
        Ok((!computed.is_empty()).then(|| self.row_query(computed, row, &named)))
    }

    /// Moves the subqueries with effects into `computed`. As slots they would run even if no row is written.
    fn take_effects(&mut self, expr: &mut Scalar, computed: &mut Vec<(Column, Scalar)>) {
        expr.transform(&mut |part| {
            if let Scalar::Subquery(sub) = part
                && !matches!(sub.kind, SubqueryKind::Quantified { .. })
                && rules::effects::tree_acts(&mut sub.rel)
            {
                let column = Column { id: self.fresh(), name: "value".into(), ty: sub.ty, source: None };
                let value = std::mem::replace(part, Scalar::column(column.id, column.ty));
                computed.push((column, value));
            }
        });
    }

    fn row_query(
        &mut self,
        computed: Vec<(Column, Scalar)>,
        row: &[usize],
        named: &HashMap<usize, SqlType>,
    ) -> RowQuery {
        let (mut inputs, mut values, mut columns) = (Vec::new(), Vec::new(), Vec::new());
        for (at, id) in row.iter().enumerate() {
            let Some(&ty) = named.get(id) else { continue };
            values.push(Scalar::Param { index: self.parameters.len() + inputs.len(), ty });
            columns.push(Column { id: *id, name: "written".into(), ty, source: None });
            inputs.push(at);
        }

        let rel = Rel::new(RelKind::Values(vec![values]), columns).project(Vec::new(), computed);
        self.declared.has_row_queries = true;
        self.ctes.push(CteEntry {
            name: "for each written row".into(),
            columns: rel.columns.clone(),
            rel: Some(rel),
            references: 1,
            materialized: Some(true),
            planned: false,
            working: false,
        });
        RowQuery { cte: self.ctes.len() - 1, inputs }
    }
}
