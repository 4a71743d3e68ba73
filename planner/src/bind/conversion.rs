//! Binds the expressions of ALTER COLUMN TYPE: what converts a row, and the default under the new type.

use super::Binder;
use super::deparse::type_name;
use super::generated::NamedColumn;
use super::resolve::can_coerce;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::parse::literals::quoted;
use crate::parse::parse_expr;
use crate::rules::number_scalar;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::ColumnDescriptor;
use catalog::rewrite::Assignment;
use datum::{CastContext, Datum, EvalContext, SqlType, TypeId, text_format};

/// Binds the value of an assignment over a row of `inputs`, cast to the column's type.
///
/// # Errors
/// `DatatypeMismatch`: there is no assignment cast. The role may not execute a routine. Others of the expression.
pub fn assigned_value(
    view: &dyn CatalogView,
    table: &str,
    inputs: &[ColumnDescriptor],
    Assignment { column, sql }: &Assignment,
) -> Result<Scalar> {
    let mut binder = Binder::new(view, vec![]);
    let named: Vec<NamedColumn> = inputs.iter().map(NamedColumn::from).collect();
    let (mut scope, ids) = binder.definition_scope(table, &named);
    binder.expand_virtual_in((table, inputs), &mut scope)?;
    binder.scopes.push(scope);

    let bound = binder.stored_sql(sql, "transform expressions")?;
    if bound.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
        let what = "cannot use subquery in transform expression".to_owned();
        return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)));
    }
    if !can_coerce(bound.ty().id, column.sql_type().id, CastContext::Assignment) {
        let error = no_cast("result of USING clause for column", &column.name, column.sql_type());
        return Err(error.with_hint("You might need to add an explicit cast."));
    }

    let mut value = binder.coerce(bound, column.sql_type(), CastContext::Assignment, 0)?;
    binder.check_calls()?;

    number_scalar(&mut value, &ids)?;
    Ok(value)
}

/// Refuses a USING that reads the whole row of `table`. A conversion gets only the columns that it names, and the session would see
/// its temporary column.
///
/// # Errors
/// `FeatureNotSupported`.
pub(super) fn refuse_whole_row(table: &str, columns: &[NamedColumn], sql: &str) -> Result<()> {
    let is_column = |name: &String| columns.iter().any(|column| column.name == *name);
    let mut reads_row = false;
    parse_expr(sql)?.walk(&mut |part| {
        reads_row |= match &part.kind {
            ExprKind::Star(_) => true,
            ExprKind::Column(parts) => {
                parts.iter().any(|name| name == table) && !parts.last().is_some_and(is_column)
            }
            _ => false,
        };
    });

    if reads_row {
        return Err(PlanError::not_supported("a whole row in USING").with_hint("Name the columns."));
    }
    Ok(())
}

/// Whether an expression is the column itself, bare or cast to `ty`. Many ORMs write such a USING for every change.
pub fn is_plain_cast(view: &dyn CatalogView, sql: &str, column: &str, ty: SqlType) -> bool {
    let is_column = |e: &Expr| matches!(&e.kind, ExprKind::Column(parts) if parts[..] == [column]);
    parse_expr(sql).is_ok_and(|e| match &e.kind {
        ExprKind::Cast { expr, ty: name } => {
            is_column(expr) && Binder::new(view, vec![]).resolve_type(name).is_ok_and(|named| named == ty)
        }
        _ => is_column(&e),
    })
}

/// Whether a cast of CREATE CAST converts between two types. A rewrite applies it only where USING names it.
pub fn has_own_cast(view: &dyn CatalogView, from: TypeId, to: TypeId) -> bool {
    Binder::new(view, vec![]).own_cast(from, to).is_some_and(|own| own.is_usable(CastContext::Assignment))
}

/// The text of a column's default once the column has the type `to`. USING does not apply to it.
///
/// # Errors
/// `DatatypeMismatch`: there is no assignment cast.
pub fn converted_default(
    view: &dyn CatalogView,
    column: &ColumnDescriptor,
    to: SqlType,
) -> Result<Option<String>> {
    let Some(sql) = &column.default_sql else { return Ok(None) };
    let bound = Binder::new(view, vec![]).stored_sql(sql, "DEFAULT expressions")?;
    if matches!(&bound, Scalar::Const { value, .. } if value.is_null()) {
        return Ok(None);
    }

    // A literal without a type got the column's type when the default was set, and keeps it.
    let is_literal = bound.ty().id == TypeId::UNKNOWN;
    let from = if is_literal { column.sql_type().id } else { bound.ty().id };
    if !can_coerce(from, to.id, CastContext::Assignment) {
        return Err(no_cast("default for column", &column.name, to));
    }
    if let Some(text) = bound.as_const().and_then(Datum::as_str).filter(|_| is_literal)
        && from.innermost() == TypeId::INTERVAL
    {
        // The fields of the old type decide what the numbers mean: `'1'` is a day as an `interval day`.
        let ctx = EvalContext::default();
        let value = text_format::input(column.sql_type(), text, &ctx)?;
        return Ok(Some(format!("{}::{from}", quoted(&text_format::output(&value, from, &ctx)))));
    }

    // Other strings read alike, but a cast from `character` drops trailing spaces.
    let needs_type = is_literal && from != to.id && (from.category() != 'S' || from == TypeId::BPCHAR);
    Ok(Some(if needs_type { format!("{sql}::{}", type_name(from.plain())) } else { sql.clone() }))
}

/// 42804 for a value that ALTER COLUMN TYPE cannot assign. `what` ends with the word "column".
pub fn no_cast(what: &str, column: &str, to: SqlType) -> PlanError {
    let text = format!("{what} \"{column}\" cannot be cast automatically to type {}", to.id);
    PlanError::new(PlanErrorKind::DatatypeMismatch(text))
}
