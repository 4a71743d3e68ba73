//! The expression of a row-security policy is kept like a view's query, and bound like one.

use super::definition;
use crate::bind::Binder;
use crate::bind::clock::changes_with_time;
use crate::bind::query::filter;
use crate::bind::scope::ScopeColumn;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::eval::calls::suspends;
use crate::parse::ast::{Expr, SetExpr, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::parse::view::parse_query;
use crate::partitions::below;
use crate::plan::Rel;
use crate::rules::{for_each_rel_mut, node_scalars_mut};
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::TableDescriptor;
use catalog::view::{ViewDefinition, ViewOptions};
use std::sync::Arc;

/// The query that stores an expression.
pub fn policy_query(table: &ObjectName, expression: &str) -> String {
    let table = ObjectName { database: None, ..table.clone() };
    format!("SELECT FROM {} WHERE ({expression})", table.quoted())
}

/// The table and the expression of such a query.
pub(super) fn parts(view: &TableRef) -> Result<(ObjectName, Expr)> {
    if let SetExpr::Select(select) = parse_query(&definition(view)?.sql)?.body
        && let ([TableExpr::Table { name, .. }], Some(filter)) = (&select.from[..], &select.filter)
    {
        return Ok((name.clone(), Expr::clone(filter)));
    }
    Err(PlanError::internal("a row-security policy without an expression"))
}

/// A view that stands for an expression of the policy `oid`, and reads with the rights of `role`.
pub(super) fn as_view(oid: u32, expression: &ViewDefinition, role: Option<u32>) -> TableRef {
    let options = ViewOptions { security_invoker: Some(role.is_none()), ..ViewOptions::default() };
    let view = Some(Box::new(ViewDefinition { options, ..expression.clone() }));
    let descriptor = TableDescriptor { owner: role.unwrap_or_default(), view, ..TableDescriptor::default() };
    TableRef { id: oid, version: 0, descriptor: Arc::new(descriptor) }
}

fn has_unknown_inputs(mut query: Rel) -> bool {
    let mut is_found = false;
    for_each_rel_mut(&mut query, &mut |node| {
        is_found |=
            node_scalars_mut(node).into_iter().any(|scalar| suspends(scalar) || changes_with_time(scalar));
    });
    is_found
}

impl Binder<'_> {
    /// An expression of the policy `oid`, over these columns of its table.
    pub(in crate::bind) fn row_policy(
        &mut self,
        table: &TableRef,
        oid: u32,
        expression: &ViewDefinition,
        role: Option<u32>,
        columns: &[ScopeColumn],
    ) -> Result<Scalar> {
        if self.views.frames.iter().any(|frame| frame.view.id == oid) {
            let what =
                format!("infinite recursion detected in policy for relation \"{}\"", table.descriptor.name);
            return Err(PlanErrorKind::InvalidObjectDefinition(what).into());
        }

        let view = as_view(oid, expression, role);
        let (name, written) = parts(&view)?;
        let (outer_versions, outer_ctes) = (std::mem::take(&mut self.versions), self.ctes.len());
        let condition = self.in_view(&view, "", |binder| {
            let scope = binder.as_defined(&name, None, columns.to_vec())?;
            binder.scopes.push(scope);
            binder.policy_condition(&written)
        });
        for (id, version) in std::mem::replace(&mut self.versions, outer_versions) {
            self.uses(id, version);
            let partitions = self.view.table_by_id(id).map(|table| below(&table, self.view));
            self.policy_inputs
                .ids
                .extend(partitions.iter().flatten().map(|partition| partition.id).chain([id]));
        }

        let condition = condition?;
        let ctes = self.ctes[outer_ctes..].iter().filter_map(|cte| cte.rel.clone());
        self.policy_inputs.are_unknown |=
            ctes.chain([filter(Rel::one_row(), condition.clone())]).any(has_unknown_inputs);
        Ok(condition)
    }

    pub(super) fn policy_condition(&mut self, written: &Expr) -> Result<Scalar> {
        let bound = self.plain_expr(written, "policy expressions")?;
        self.coerce_bool(bound, "POLICY", written.location())
    }
}
