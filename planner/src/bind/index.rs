//! The expressions of an index: what they may be, how the descriptor keeps them, and what they compute.
//!
//! An entry must be the same whichever session writes it. So a literal such as `'2024-01-01'::timestamptz` gets its value once,
//! when the index is defined.

use super::Binder;
use super::deparse::{Style, deparse};
use super::generated::NamedColumn;
use super::literals::{Site, is_open, settled};
use super::scope::column_named;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::parse::ddl::WrittenExpr;
use crate::parse::literals::search_objects_in;
use crate::parse::parse_expr;
use crate::parse::stored::{column_names, rename_columns};
use crate::rules::{fold, is_immutable, number_scalar};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::index::IndexExpression;
use catalog::reserved::FIRST_USER_ID;
use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor, strict};
use datum::function::Volatility;
use datum::functions::string_any::quote_ident;
use datum::{EvalContext, TypeId, collation, extensions};

/// What an expression is to its index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Place {
    Key,
    Predicate,
    /// A key of PARTITION BY, which is kept in the same form.
    PartitionKey,
    /// The same of CREATE STATISTICS. Nothing stores its values, so it need not be immutable.
    Statistics,
    /// The row filter of a publication, which is kept like a predicate.
    RowFilter,
}

impl Place {
    fn name(self) -> &'static str {
        match self {
            Place::Key => "index expression",
            Place::Predicate => "index predicate",
            Place::PartitionKey => "partition key expression",
            Place::Statistics => "statistics expression",
            Place::RowFilter => "publication WHERE expression",
        }
    }

    fn plural(self) -> &'static str {
        match self {
            Place::Key => "index expressions",
            Place::Predicate => "index predicates",
            Place::PartitionKey => "partition key expressions",
            Place::Statistics => "statistics expressions",
            Place::RowFilter => "WHERE",
        }
    }
}

/// The keys and the predicate of an index, folded, over a row laid out as its table's columns.
pub struct BoundIndex {
    /// One for each of `IndexDescriptor::columns`.
    pub keys: Vec<Scalar>,
    pub predicate: Option<Scalar>,
}

impl BoundIndex {
    /// Whether its entries hold results for UTC, where PostgreSQL's would hold those for the time zone of each writer.
    pub fn is_in_utc(&self) -> bool {
        self.keys.iter().chain(&self.predicate).any(crate::calls::follows_time_zone)
    }

    /// Whether its entries hold what its functions give in the session's time zone. Routines are computed in the zone of their
    /// copies, and built-in functions in UTC.
    pub fn suits_time_zone(&self, view: &dyn CatalogView, index: &IndexDescriptor) -> bool {
        let has = |test: fn(&Scalar) -> bool| {
            self.keys.iter().chain(&self.predicate).any(|own| own.any(&mut |part| test(part)))
        };
        if self.is_in_utc() {
            return false;
        }
        if !has(|part| matches!(part, Scalar::Pure { routine, .. } if routine.reads_time_zone)) {
            return true;
        }

        let mut copies = index.expressions().filter_map(|own| own.routines.as_deref());
        view.time_zone().is_none_or(|zone| copies.all(|own| own.time_zone == *zone))
    }

    /// # Errors
    /// An expression does not fit the table's columns.
    pub fn new(
        view: &dyn CatalogView,
        table: &TableDescriptor,
        index: &IndexDescriptor,
    ) -> Result<BoundIndex> {
        if index.is_invalid() {
            let keys = index.columns.iter().map(|key| Scalar::null(key.sql_type(table))).collect();
            return Ok(BoundIndex { keys, predicate: Some(Scalar::bool(false)) });
        }

        let folded = |expression: &IndexExpression, place| -> Result<Scalar> {
            let mut bound =
                super::collate::index::held(bind_kept(view, table, expression, place)?.1, expression)?;
            fold(&mut bound);
            Ok(bound)
        };
        let key = |key: &IndexColumn| match &key.expression {
            Some(expression) => folded(expression, Place::Key),
            None => {
                let at = table.columns.iter().position(|column| column.id == key.column_id);
                let lost = || PlanErrorKind::Internal(format!("index \"{}\" lacks a column", index.name));
                Ok(Scalar::column(at.ok_or_else(|| PlanError::new(lost()))?, key.sql_type(table)))
            }
        };

        Ok(BoundIndex {
            keys: index.columns.iter().map(key).collect::<Result<_>>()?,
            predicate: index.predicate.as_ref().map(|stored| folded(stored, Place::Predicate)).transpose()?,
        })
    }
}

/// Checks an expression of CREATE INDEX, and gives it the form that the descriptor keeps. `ctx`: of the session.
///
/// # Errors
/// For the client.
pub fn define(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    written: &WrittenExpr,
    place: Place,
    ctx: &EvalContext,
) -> Result<IndexExpression> {
    let (expression, refusal) = define_even_if_mutable(view, table, written, place, ctx)?;
    refusal.map_or(Ok(expression), Err)
}

/// As `define`, but also accepts functions that are wrongly declared IMMUTABLE. It then marks the expression as mutable, and
/// returns the refusal beside it.
///
/// # Errors
/// For the client.
pub fn define_even_if_mutable(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    written: &WrittenExpr,
    place: Place,
    ctx: &EvalContext,
) -> Result<(IndexExpression, Option<PlanError>)> {
    let name = |c: &ColumnDescriptor| {
        // A generated column that is not public has yet to be computed.
        let is_there = c.is_public() || !c.is_leaving() && c.generated_sql.is_none();
        if is_there && Some(c.id) != table.row_id() { c.name.clone() } else { String::new() }
    };
    let mut has_subquery = false;
    written.expr.walk(&mut |part| {
        use ExprKind::{ArrayQuery, Exists, QuantifiedQuery, ScalarQuery};
        has_subquery |=
            matches!(part.kind, Exists(_) | ScalarQuery(_) | ArrayQuery(_) | QuantifiedQuery { .. });
    });
    if has_subquery {
        let text = format!("cannot use subquery in {}", place.name());
        return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(text)).at(written.expr.location()));
    }
    let bound = bind_over(Binder::keeping_calls(view).taking_names(), table, name, &written.expr, place)?.1;

    let subject = if place == Place::RowFilter { "a row filter" } else { "an index" };
    let mut column_ids = Vec::new();
    for name in column_names(&written.expr) {
        let what = || format!("{subject} on a whole row or system column (\"{name}\")");
        column_ids.push(column_id(table, &name).ok_or_else(|| PlanError::not_supported(what()))?);
    }
    if bound.any(&mut |part| matches!(part, Scalar::WholeRow { .. })) {
        return Err(PlanError::not_supported(format!("{subject} on a whole row")));
    }
    if place == Place::RowFilter && column_ids.iter().filter_map(|id| table.column(*id)).any(|c| c.is_virtual)
    {
        return Err(PlanError::not_supported("a row filter on a virtual generated column")
            .with_hint("Repeat the column's expression in the filter."));
    }

    let columns: Vec<ColumnDescriptor> = table.columns.iter().filter(|c| !c.is_leaving()).cloned().collect();
    let sql =
        settled(view, ctx, &written.sql, Site::Row { table: &table.name, columns: &columns, ty: None })?;

    let name = match super::query::column_name(&written.expr) {
        (name, 1..) => name,
        _ => "expr".to_owned(),
    };
    let mut expression =
        IndexExpression { sql: with_aliases(table, &sql)?, column_ids, name, ..Default::default() };
    if place != Place::Statistics {
        copy_routines(view, table, &mut expression, ctx)?;
    }

    let Err(refusal) = check(view, table, &mut expression, place) else { return Ok((expression, None)) };

    expression.is_mutable = true;
    if !is_declared_immutable(view, table, &expression, place) {
        return Err(refusal);
    }
    check(view, table, &mut expression, place)?;
    Ok((expression, Some(refusal)))
}

/// Whether PostgreSQL, which trusts the declarations of functions, would call the expression immutable.
fn is_declared_immutable(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    expression: &IndexExpression,
    place: Place,
) -> bool {
    let binder = Binder::keeping_calls(view).with_copies(expression.routines.as_deref());
    let Ok((_, mut bound)) = bind_text(binder, table, &expression.sql, place) else { return false };

    // COALESCE stands in for an immutable function with the same arguments and result type.
    bound.transform(&mut |part| {
        if let Scalar::Routine { callee, args, ty } = part
            && callee.descriptor().volatility() == Volatility::Immutable
        {
            *part = Scalar::Coalesce { args: std::mem::take(args), ty: *ty };
        }
    });
    !may_change(&bound)
}

fn may_change(bound: &Scalar) -> bool {
    !is_immutable(bound) || bound.any(&mut |part| goes_by_changing_text(part))
}

/// Gives a stored expression copies of the routines that it calls, as they are now.
///
/// # Errors
/// The role may not execute one.
pub fn copy_routines(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    expression: &mut IndexExpression,
    ctx: &EvalContext,
) -> Result<()> {
    let copier = Binder::copier_of_key(view, table, expression, ctx);
    copier.check_rights()?;
    expression.routines = copier.finish();
    Ok(())
}

/// Renews the copies of a key with unresolved routines, unless the new ones are not immutable or would change stored values.
pub fn resolve_routines(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    key: &mut IndexExpression,
    ctx: &EvalContext,
) {
    if key.routines.as_ref().is_none_or(|copies| copies.unresolved_ids().is_empty()) {
        return;
    }
    let routines = Binder::copier_of_key(view, table, key, ctx).finish();
    let mut renewed = IndexExpression { routines, ..key.clone() };
    if !is_outdated(view, table, key, ctx) && check(view, table, &mut renewed, Place::Key).is_ok() {
        key.routines = renewed.routines;
    }
}

/// Whether the routines of today would give a stored expression other values than its copies do.
pub fn is_outdated(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    expression: &IndexExpression,
    ctx: &EvalContext,
) -> bool {
    // An unresolved routine has never given a value.
    let unresolved = expression.routines.as_ref().map_or_else(Vec::new, |copies| copies.unresolved_ids());
    let copies = Binder::copier_of_key(view, table, expression, ctx).finish();
    let today = IndexExpression {
        routines: copies.map(|copies| Box::new(copies.with_unresolved(&unresolved))),
        ..expression.clone()
    };
    match [expression, &today].map(|own| bind_kept(view, table, own, Place::Key)) {
        [Ok((_, old)), Ok((_, new))] => !super::same::same(&old, &new),
        _ => true,
    }
}

/// Checks a stored expression against the types that the table's columns have now, and notes its own type.
///
/// # Errors
/// For the client, without a position.
pub fn check(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    expression: &mut IndexExpression,
    place: Place,
) -> Result<()> {
    let (binder, bound) = bind_kept(view, table, expression, place).map_err(|mut error| {
        error.0.position = None;
        error
    })?;

    // The bound of a partition repeats the key as a check, which jobs run by the basic evaluator.
    let is_extended = expression.routines.as_ref().is_some_and(|copies| copies.is_extended);
    let may_change = may_change(&bound) || is_extended && place == Place::PartitionKey;
    if place == Place::RowFilter && (may_change || !is_built_in(table, expression, &bound)) {
        let text = format!("invalid {}", place.name());
        return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(text)).with_detail(
            "A row filter can use visible columns, and built-in types, collations and immutable functions.",
        ));
    }
    if may_change && !expression.is_mutable && place != Place::Statistics {
        let text = format!("functions in {} must be marked IMMUTABLE", place.name());
        return Err(binder.with_reason(PlanErrorKind::InvalidObjectDefinition(text).into(), &bound));
    }
    if place != Place::Statistics
        && bound.any(&mut |part| matches!(part, Scalar::Pure { routine, .. } if routine.calls_wasm))
    {
        let text = format!("cannot use a function of WebAssembly in {}", place.name());
        return Err(PlanError::new(PlanErrorKind::InvalidObjectDefinition(text))
            .with_hint("Compute it in a generated column, and index that."));
    }
    expression.type_oid = bound.ty().id.0;
    Ok(())
}

/// Whether an expression depends on no object of the database besides visible columns.
fn is_built_in(table: &TableDescriptor, expression: &IndexExpression, bound: &Scalar) -> bool {
    let mut columns = expression.column_ids.iter().filter_map(|id| table.column(*id));
    let is_users_collation = |oid: u32| oid != 0 && collation::predefined::by_oid(oid).is_none();
    let mut is_users = |part: &Scalar| match part {
        _ if part.ty().id.catalog_type().is_some() || part.ty().id.is_of_extension() => true,
        Scalar::Call { function, .. } => extensions::of_routine(function.oid).is_some(),
        Scalar::Operator { operator, .. } => extensions::of_operator(operator.oid).is_some(),
        _ => false,
    };

    expression.routines.is_none()
        && !columns.any(|c| c.hidden || c.domain_oid != 0 || is_users_collation(c.collation_id))
        && !collation::marked(&expression.sql).any(is_users_collation)
        && datum::types::marked(&expression.sql).next().is_none()
        && search_objects_in(&expression.sql).iter().all(|oid| *oid < FIRST_USER_ID)
        && !bound.any(&mut is_users)
}

/// Whether it casts by the text of a type whose text depends on settings or on the catalog, as the label of an enum does.
pub(super) fn goes_by_changing_text(expr: &Scalar) -> bool {
    let changes = |ty: TypeId| {
        let ty = ty.innermost();
        ty.is_enum() || ty.is_reg() || ty.is_row() || matches!(ty.category(), 'D' | 'T')
    };
    matches!(expr, Scalar::CastViaText { arg, ty } if changes(arg.ty().id) || changes(ty.id))
}

/// The text of a stored expression with the names that its columns have now.
pub fn with_names(table: &TableDescriptor, expression: &IndexExpression) -> String {
    let name = |alias: &str| {
        table.columns.iter().find(|c| IndexExpression::alias(c.id) == alias).map(|c| c.name.clone())
    };
    rename_columns(&expression.sql, name).unwrap_or_else(|_| expression.sql.clone())
}

/// The reverse of `with_names`.
///
/// # Errors
/// The text does not parse.
pub fn with_aliases(table: &TableDescriptor, sql: &str) -> Result<String> {
    rename_columns(sql, |name| column_id(table, name).map(IndexExpression::alias))
}

/// A stored expression as `pg_get_expr` prints it; as it was written if `deparse` does not know its form.
pub fn shown(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    expression: &IndexExpression,
    style: Style,
) -> String {
    let as_written = |sql: &str| {
        let binder = Binder::keeping_calls(view).with_copies(expression.routines.as_deref());
        bind_text(binder, table, sql, Place::Key).map(|(_, bound)| bound)
    };
    let bound = as_written(strict::after_mark(&expression.sql)).ok();
    let binds = |sql: &String| with_aliases(table, sql).and_then(|sql| as_written(&sql)).is_ok();
    let printed = bound.and_then(|bound| deparse(&bound, &names(table), style)).filter(binds);
    printed.unwrap_or_else(|| strict::without_marks(&with_names(table, expression)))
}

/// A key as it stands in the list of CREATE INDEX, where only a column or a call needs no parentheses.
pub fn shown_key(view: &dyn CatalogView, table: &TableDescriptor, key: &IndexColumn, style: Style) -> String {
    let key = &key.declared();
    let Some(expression) = &key.expression else {
        return table.column(key.column_id).map_or_else(String::new, |column| quote_ident(&column.name));
    };

    as_key(shown(view, table, expression, style))
}

/// Encloses a printed expression in parentheses, unless it is a call.
pub fn as_key(text: String) -> String {
    use ExprKind as K;
    let is_call = |e: &Expr| matches!(e.kind, K::Call(_) | K::Coalesce(_) | K::NullIf(..) | K::MinMax { .. });
    let is_bare =
        text.ends_with(')') && parse_expr(&text).is_ok_and(|e| is_call(&e) && (e.is_enclosed || e.at == 1));
    if is_bare { text } else { format!("({text})") }
}

fn names(table: &TableDescriptor) -> Vec<String> {
    table.columns.iter().map(|column| quote_ident(&column.name)).collect()
}

fn column_id(table: &TableDescriptor, name: &str) -> Option<u32> {
    let coming = || table.columns.iter().find(|column| column.name == name);
    column_named(table, name).or_else(coming).map(|column| column.id)
}

/// Binds a text that names columns by their aliases, to print it.
pub(super) fn bind_stored(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    sql: &str,
    place: Place,
) -> Result<Scalar> {
    bind_text(Binder::keeping_calls(view), table, sql, place).map(|(_, bound)| bound)
}

/// Binds an expression by its own copies of routines.
fn bind_kept<'v>(
    view: &'v dyn CatalogView,
    table: &TableDescriptor,
    expression: &IndexExpression,
    place: Place,
) -> Result<(Binder<'v>, Scalar)> {
    let binder = Binder::new(view, Vec::new()).with_copies(expression.routines.as_deref());
    bind_text(binder, table, &expression.sql, place)
}

fn bind_text<'v>(
    binder: Binder<'v>,
    table: &TableDescriptor,
    sql: &str,
    place: Place,
) -> Result<(Binder<'v>, Scalar)> {
    let (binder, mut bound) =
        bind_over(binder.for_text(sql), table, |c| IndexExpression::alias(c.id), &parse_expr(sql)?, place)?;
    read_open_dates(&mut bound)?;
    Ok((binder, bound))
}

fn bind_over<'v>(
    binder: Binder<'v>,
    table: &TableDescriptor,
    name: impl Fn(&ColumnDescriptor) -> String,
    expr: &Expr,
    place: Place,
) -> Result<(Binder<'v>, Scalar)> {
    let (binder, mut bound, ids) = bind_with(binder, table, name, expr, place)?;
    number_scalar(&mut bound, &ids)?;
    Ok((binder, bound))
}

/// Gives the binder, the expression, and the identities by which that names the table's columns.
pub(super) fn bind_with<'v>(
    mut binder: Binder<'v>,
    table: &TableDescriptor,
    name: impl Fn(&ColumnDescriptor) -> String,
    expr: &Expr,
    place: Place,
) -> Result<(Binder<'v>, Scalar, Vec<usize>)> {
    let named =
        |c: &ColumnDescriptor| NamedColumn { name: name(c), generated: false, hidden: false, ..c.into() };
    let columns: Vec<NamedColumn> = table.columns.iter().map(named).collect();
    let (scope, ids) = binder.definition_scope(&table.name, &columns);
    binder.scopes.push(scope);

    let mut bound = binder.stored_expr(expr, place.plural())?;
    if matches!(place, Place::Predicate | Place::RowFilter) {
        bound = binder.coerce_bool(bound, "WHERE", expr.location())?;
    }
    Ok((binder, bound, ids))
}

/// Where earlier releases gave a column another type, a date or time in its indexes could become open. It is read under fixed settings.
fn read_open_dates(expr: &mut Scalar) -> Result<()> {
    let mut result = Ok(());
    expr.transform(&mut |part| {
        let ty = part.ty().id;
        if is_open(part) && ty.element().unwrap_or(ty).category() == 'D' {
            match crate::eval::eval(part, &[], &[], &[], &EvalContext::default()) {
                Ok(value) => *part = Scalar::constant(value, part.ty()),
                Err(error) => result = Err(PlanError::from(error)),
            }
        }
    });
    result
}
