//! Assignments to a part of a column that fields and subscripts lead to: `c.f`, `c.f[1]`, `c[1].f`.

use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::scalar::Scalar;
use datum::record::RowType;
use datum::{CastContext, SqlType};
use std::sync::Arc;

/// The steps from the column to the part, from left to right: each field, and the last of each run of brackets.
fn steps(mut part: &Expr) -> Vec<&Expr> {
    let (mut steps, mut is_in_run) = (Vec::new(), false);
    while let ExprKind::Field { expr, .. } | ExprKind::Subscript { expr, .. } | ExprKind::Slice { expr, .. } =
        &part.kind
    {
        let is_bracket = !matches!(part.kind, ExprKind::Field { .. });
        steps.extend((!is_bracket || !is_in_run).then_some(part));
        (part, is_in_run) = (expr, is_bracket);
    }
    steps.reverse();
    steps
}

/// The error for DEFAULT as the value of a part.
pub(super) fn no_default(part: &Expr, at: usize) -> PlanError {
    let what = match steps(part).first().map(|step| &step.kind) {
        Some(ExprKind::Field { .. }) => "a subfield",
        _ => "an array element",
    };
    PlanError::new(PlanErrorKind::FeatureNotSupported(format!("cannot set {what} to DEFAULT"))).at(at)
}

impl Binder<'_> {
    /// `whole` with the part that `part` names replaced by a value, which comes with its position.
    pub(super) fn with_part(
        &mut self,
        whole: Scalar,
        part: &Expr,
        new: (Scalar, usize),
        column: &str,
    ) -> Result<Scalar> {
        self.with_steps(whole, &steps(part), new, column)
    }

    /// The type of what is assigned to a column, or to a part of it. An error is left to the assignment.
    pub(super) fn type_of_part(&self, column: SqlType, part: Option<&Expr>) -> SqlType {
        part.map_or_else(Vec::new, steps).into_iter().fold(column, |ty, step| match &step.kind {
            ExprKind::Field { name, .. } => {
                self.assigned_field(ty, name, "", 0).map_or(ty, |(row, at)| row.types[at])
            }
            _ => super::arrays::part_type(ty, Some(step)),
        })
    }

    fn with_steps(
        &mut self,
        whole: Scalar,
        steps: &[&Expr],
        new: (Scalar, usize),
        called: &str,
    ) -> Result<Scalar> {
        let (ty, [step, rest @ ..]) = (whole.ty(), steps) else {
            return Err(PlanError::internal("a part without a step"));
        };
        // A domain checks its value once, after all of its parts are set.
        let whole = if let Scalar::Checked { arg, .. } = whole { *arg } else { whole };
        let old = Scalar::Operand { ty };

        let changed = match &step.kind {
            ExprKind::Field { name, .. } => {
                let (row_type, at) = self.assigned_field(ty, name, called, step.location())?;
                let field = |(index, ty): (usize, &SqlType)| Scalar::Field {
                    arg: Box::new(old.clone()),
                    index,
                    ty: *ty,
                };
                let mut fields: Vec<Scalar> = row_type.types.iter().enumerate().map(field).collect();
                fields[at] = match rest {
                    [] => self.field_value(new, row_type.types[at], name)?,
                    _ => self.with_steps(fields[at].clone(), rest, new, name)?,
                };
                let body = Scalar::WholeRow { row_type, fields, witness: None };
                Scalar::Let { value: Box::new(whole), body: Box::new(body) }
            }
            _ if rest.is_empty() => self.with_subscripts(whole, step, new, called)?,
            _ => {
                let element = self.subscripted_value(old.clone(), step)?;
                let (at, element) = (new.1, self.with_steps(element, rest, new, called)?);
                let body = self.with_subscripts(old, step, (element, at), called)?;
                Scalar::Let { value: Box::new(whole), body: Box::new(body) }
            }
        };
        // The new part has been checked, and the others stay as they are.
        if ty.domain.is_domain() { self.checked(changed, ty) } else { Ok(changed) }
    }

    fn assigned_field(
        &self,
        ty: SqlType,
        name: &str,
        column: &str,
        at: usize,
    ) -> Result<(Arc<RowType>, usize)> {
        let refusal = format!("cannot assign to field \"{name}\" of column \"{column}\" because");
        if !ty.id.is_composite() {
            return error(
                PlanErrorKind::DatatypeMismatch(format!("{refusal} its type {ty} is not a composite type")),
                at,
            );
        }
        let row_type = self.composite(ty.id)?;
        match row_type.position(name) {
            Some(position) => Ok((row_type, position)),
            None => error(
                PlanErrorKind::UndefinedColumn(format!(
                    "{refusal} there is no such column in data type {ty}"
                )),
                at,
            ),
        }
    }

    fn field_value(&mut self, (new, at): (Scalar, usize), wanted: SqlType, name: &str) -> Result<Scalar> {
        let (from, to) = (new.ty().id, wanted.declared().id);
        if !self.can_cast(from, wanted.id, CastContext::Assignment) {
            let what = format!("subfield \"{name}\" is of type {to} but expression is of type {from}");
            let refusal = PlanError::new(PlanErrorKind::DatatypeMismatch(what));
            return Err(refusal.with_hint("You will need to rewrite or cast the expression.").at(at));
        }
        self.coerce(new, wanted, CastContext::Assignment, at)
    }
}
