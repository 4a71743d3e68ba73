//! What the languages of routines need of the binder: variables in statements, expressions that need no plan, declared types, and
//! assignments.

use super::{BindAs, Binder, error, unfinished};
use crate::budget::bounded;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind, SetExpr, Statement, StatementKind, TypeName};
use crate::parse::ddl::{Ddl, Session};
use crate::plan::{PlanKind, Rel, RelKind};
use crate::rules::fold;
use crate::scalar::Scalar;
use crate::variables::{Conflict, Variable, Variables};
use crate::view::CatalogView;
use datum::record::RowType;
use datum::{CastContext, SqlType};
use std::sync::Arc;

impl Binder<'_> {
    /// The texts of views, policies and tables see no variables.
    pub(super) fn visible_variables(&self) -> Option<&Arc<Variables>> {
        self.variables.as_ref().filter(|_| !self.is_stored && self.views.is_in_statement())
    }

    pub(super) fn variable_of(&self, parameter: usize) -> Option<&Variable> {
        self.variables.as_ref()?.of_parameter(parameter)
    }

    /// `None`: the name means a column or a table, or nothing.
    pub(super) fn variable(&mut self, name: &[String], at: usize) -> Option<Result<Scalar>> {
        let variables = self.visible_variables()?.clone();
        let variable = variables.find(name)?;

        let is_table = matches!(name, [table] if self.scope_table(None, table, at).is_ok());
        if is_table || self.names_column(name) {
            match variables.conflict {
                _ if variable.parameter.is_err() => return None,
                Conflict::UseColumn => return None,
                Conflict::UseVariable => {}
                Conflict::Error => {
                    let ambiguous = PlanError::new(PlanErrorKind::AmbiguousColumn(name.join(".")));
                    let detail = "It could refer to either a PL/pgSQL variable or a table column.";
                    return Some(Err(ambiguous.with_detail(detail).at(at)));
                }
            }
        }
        Some(self.value_of(variable))
    }

    /// `$number`
    pub(super) fn numbered_variable(&mut self, number: u32, at: usize) -> Result<Scalar> {
        let unknown = || error(PlanErrorKind::UndefinedParameter(number), at);
        self.variable(&[format!("${number}")], at).unwrap_or_else(unknown)
    }

    /// Whether `name.*` means the fields of a variable.
    pub(super) fn is_starred_variable(&self, name: &[String]) -> bool {
        self.visible_variables().is_some_and(|variables| variables.find(name).is_some())
            && name.last().is_some_and(|table| self.scope_table(None, table, 0).is_err())
    }

    /// Its domain was checked when it was assigned.
    fn value_of(&mut self, variable: &Variable) -> Result<Scalar> {
        let index = variable.parameter.clone()?;
        let ty = self.parameters.get(index).copied().flatten();
        let ty = ty.ok_or_else(|| PlanError::internal("a variable without a type"))?;

        self.load_row_type(ty.id);
        if variable.collation != 0 {
            self.collations.declare_for_variable();
        }
        Ok(Scalar::Param { index, ty })
    }
}

/// Gives a statement its variables, which take so many parameters. Says whether it is of a kind that can have any.
pub fn give_variables(statement: &mut Statement, variables: &Arc<Variables>, parameters: u32) -> bool {
    let give = |inner: &mut Statement| give_variables(inner, variables, parameters);
    let takes_them = match &mut statement.kind {
        StatementKind::Query(_)
        | StatementKind::Insert(_)
        | StatementKind::Update(_)
        | StatementKind::Delete(_)
        | StatementKind::Merge(_) => true,
        StatementKind::Explain { statement, .. } => give(statement),
        StatementKind::Ddl(ddl) => match &mut **ddl {
            Ddl::CreateTableAs(create) => give(&mut create.query),
            _ => false,
        },
        StatementKind::Session(session) => match &mut **session {
            Session::DeclareCursor { query, .. } => give(query),
            Session::Citus(call) => give(&mut call.query),
            Session::Call(..) => true,
            _ => false,
        },
        _ => false,
    };
    if takes_them {
        (statement.variables, statement.parameters) = (Some(variables.clone()), parameters);
    }
    takes_them
}

/// The named values of a query that is a select list and nothing else, over its parameters. `None`: it needs a plan.
///
/// # Errors
/// As `bind`; the role lacks a right.
pub fn select_list(
    statement: &Statement,
    view: &dyn CatalogView,
    types: &[Option<SqlType>],
) -> Result<Option<Vec<(Arc<str>, Scalar)>>> {
    let StatementKind::Query(query) = &statement.kind else { return Ok(None) };
    if query.with.is_some() || !matches!(&query.body, SetExpr::Select(select) if select.from.is_empty()) {
        return Ok(None);
    }

    bounded(|| {
        let (mut binder, PlanKind::Query(rel)) = unfinished(statement, view, types, BindAs::Statement, &[])?
        else {
            return Ok(None);
        };
        let Rel { kind: RelKind::Project { input, mut exprs }, columns, .. } = *rel else { return Ok(None) };
        if !matches!(input.kind, RelKind::Values(_)) || exprs.iter().any(Scalar::has_subquery) {
            return Ok(None);
        }

        binder.access.iter().try_for_each(|access| view.check_access(access))?;
        exprs.iter_mut().for_each(fold);
        exprs.iter().for_each(|expr| binder.check_inlined_literals(expr));
        if let Some(first) = exprs.first_mut() {
            binder.check_literals_before(first);
        }
        Ok(Some(columns.into_iter().map(|column| column.name).zip(exprs).collect()))
    })
}

/// # Errors
/// `UndefinedObject`, `InvalidSchemaName`, or a wrong modifier.
pub fn declared_type(name: &TypeName, view: &dyn CatalogView) -> Result<SqlType> {
    Binder::new(view, Vec::new()).resolve_type(name)
}

/// The fields of a composite type.
///
/// # Errors
/// The type is gone.
pub fn fields_of(ty: SqlType, view: &dyn CatalogView) -> Result<Arc<RowType>> {
    Binder::new(view, Vec::new()).composite(ty.id)
}

/// The first parameter as a value of another type: by the cast of an assignment, or else through its text.
///
/// # Errors
/// A type is gone, or one of its constraints does not bind.
pub fn conversion(from: SqlType, to: SqlType, view: &dyn CatalogView) -> Result<Scalar> {
    bounded(|| {
        let mut binder = Binder::new(view, vec![Some(from)]);
        let value = Scalar::Param { index: 0, ty: from };
        let converted = if binder.can_cast(from.id, to.id, CastContext::Assignment) {
            binder.coerce(value, to, CastContext::Assignment, 0)?
        } else {
            binder.load_row_type(to.id);
            binder.checked(Scalar::CastViaText { arg: Box::new(value), ty: to.base() }, to)?
        };
        binder.check_calls().map(|()| converted)
    })
}

/// A step from a variable to the part of it that is assigned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selector {
    Field(String),
    Subscript,
    Slice { has_lower: bool, has_upper: bool },
}

/// The value of a variable after an assignment to a part, and the type which the new value must have. The parameters are the
/// variable, the subscripts and bounds from left to right, and the new value. `name`: what an error calls the variable.
///
/// # Errors
/// The variable has no such part.
pub fn part_assignment(
    (name, whole): (&str, SqlType),
    selectors: &[Selector],
    subscripts: &[SqlType],
    view: &dyn CatalogView,
) -> Result<(Scalar, SqlType)> {
    let mut number = 1;
    let mut next = || {
        number += 1;
        Box::new(Expr::new(0, ExprKind::Param(number)))
    };
    let mut part = Expr::new(0, ExprKind::Param(1));
    for selector in selectors {
        let expr = Box::new(part);
        let kind = match selector {
            Selector::Field(name) => ExprKind::Field { expr, name: name.clone() },
            Selector::Subscript => ExprKind::Subscript { expr, index: next() },
            Selector::Slice { has_lower, has_upper } => {
                ExprKind::Slice { expr, lower: has_lower.then(&mut next), upper: has_upper.then(&mut next) }
            }
        };
        part = Expr::new(0, kind);
    }

    bounded(|| {
        let types = std::iter::once(&whole).chain(subscripts).copied().map(Some).collect();
        let mut binder = Binder::new(view, types);
        let wanted = binder.type_of_part(binder.below_domains(whole)?, Some(&part));
        let new = Scalar::Param { index: binder.parameters.len(), ty: wanted };
        binder.parameters.push(Some(wanted));
        let changed = binder.with_part(Scalar::Param { index: 0, ty: whole }, &part, (new, 0), name)?;
        binder.check_calls().map(|()| (changed, wanted))
    })
}
