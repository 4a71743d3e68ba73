//! The types and defaults in the definition of a routine, and which routine a name alone finds.

use super::candidates::built_in_overloads;
use crate::bind::resolve::can_coerce;
use crate::bind::{Binder, error};
use crate::callee::RoutineRef;
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::Expr;
use crate::parse::routine::WrittenType;
use crate::view::{CatalogView, Relation};
use datum::{CastContext, SqlType, TypeId};

/// The type of a parameter or a result. Only a domain keeps its modifier.
///
/// # Errors
/// The type, its schema, or the table or column of `%TYPE` does not exist.
pub fn written_type(view: &dyn CatalogView, written: &WrittenType) -> Result<SqlType> {
    let mut binder = Binder::new(view, Vec::new());
    let ty = match written {
        WrittenType::Named(name) => binder.resolve_type(name)?,
        WrittenType::OfColumn { table, column } => {
            let found = match binder.relation(table)? {
                Relation::Table(own) | Relation::View(own) => {
                    own.descriptor.column_by_name(column).map(|c| c.sql_type())
                }
                Relation::Virtual(own) => {
                    own.columns.iter().find(|(name, _)| **name == **column).map(|(_, ty)| *ty)
                }
                Relation::Sequence { .. } => None,
            };
            let missing = format!("column \"{column}\" of relation \"{}\" does not exist", table.name);
            found.ok_or(PlanErrorKind::UndefinedColumn(missing))?
        }
    };
    Ok(if ty.domain.0 == 0 { ty.id.plain() } else { ty })
}

/// The query that stores the default of a parameter. Its cast gives a literal the type by which it is settled.
///
/// # Errors
/// The expression is no value of the type, or has what no default may have.
pub fn default_query(view: &dyn CatalogView, (expr, sql): &(Expr, String), ty: SqlType) -> Result<String> {
    let mut binder = Binder::new(view, Vec::new());
    let value = binder.plain_expr(expr, "DEFAULT expressions")?;
    if value.has_subquery() {
        return error(
            PlanErrorKind::FeatureNotSupported("cannot use subquery in DEFAULT expression".into()),
            expr.at,
        );
    }
    if !can_coerce(value.ty().id, ty.id, CastContext::Assignment) {
        let (wanted, found) = (ty.declared().id, value.ty().declared().id);
        let what = format!("argument of DEFAULT must be type {wanted}, not type {found}");
        return error(PlanErrorKind::DatatypeMismatch(what), expr.location());
    }

    if ty.id.category() == 'P' {
        return Ok(format!("SELECT ({sql})"));
    }
    binder.coerce(value, ty, CastContext::Assignment, expr.at)?;
    Ok(format!("SELECT CAST(({sql}) AS {ty})"))
}

/// Whether a built-in function has this name, and these inputs if they are given.
pub fn is_built_in(version: datum::PostgresVersion, name: &str, inputs: Option<&[TypeId]>) -> bool {
    built_in_overloads(version, name)
        .iter()
        .any(|overload| inputs.is_none_or(|inputs| overload.args == inputs))
}

/// Whether the search path finds a routine before any other of its name and inputs.
pub fn is_visible(view: &dyn CatalogView, routine: &RoutineRef) -> bool {
    let (name, signature) = (&routine.descriptor.name, routine.descriptor.signature());
    let first = view.routines(None, name).into_iter().find(|other| other.descriptor.signature() == signature);
    let hides_it = || {
        let home = view.schema_name(routine.descriptor.schema_id).unwrap_or_default();
        let first = view.search_path().into_iter().find(|schema| *schema == home || schema == "pg_catalog");
        first.is_some_and(|first| first != home)
    };
    let is_in_pg_catalog = datum::extensions::of_function(name).is_none()
        && is_built_in(view.postgres_version(), name, Some(&signature));
    first.is_some_and(|first| first.id == routine.id) && !(is_in_pg_catalog && hides_it())
}

impl Binder<'_> {
    /// The schema of a routine, unless the search path finds the routine.
    pub(in crate::bind) fn qualifier_of_routine(&self, routine: &RoutineRef) -> Option<String> {
        self.view.schema_name(routine.descriptor.schema_id).filter(|_| !is_visible(self.view, routine))
    }
}
