//! The defaults of a routine's parameters are kept like a view's query, and bound like one.

use super::row_policy::as_view;
use crate::bind::Binder;
use crate::error::{PlanError, Result};
use crate::parse::ast::{Expr, SetExpr};
use crate::parse::view::parse_query;
use crate::scalar::Scalar;
use catalog::view::ViewDefinition;

/// The expression in the query that stores a default.
pub(super) fn default_expression(default: &ViewDefinition) -> Result<Expr> {
    let SetExpr::Select(mut select) = parse_query(&default.sql)?.body else {
        return Err(PlanError::internal("a default without a select list"));
    };
    select.items.pop().map(|item| item.expr).ok_or_else(|| PlanError::internal("a default without a value"))
}

impl Binder<'_> {
    pub(in crate::bind) fn default_of_parameter(&mut self, routine_id: u32, default: &ViewDefinition) -> Result<Scalar> {
        let written = default_expression(default)?;
        // Notes go by positions in the statement's own text.
        let notes = self.literal_notes.take();
        let value = self.in_view(&as_view(routine_id, default, None), "", |binder| {
            binder.plain_expr(&written, "DEFAULT expressions")
        });
        self.literal_notes = notes;
        value
    }
}
