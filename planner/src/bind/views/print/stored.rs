//! Prints the expressions of tables, indexes and domains that need both their syntax and their types.
//!
//! The stored text lacks the schema of an extension's operator, and the bound form has forgotten that `btrim(s)` was written as
//! `TRIM(s)`. The printer of views sees both.

use super::{Label, Parentheses, Printer};
use crate::bind::Binder;
use crate::bind::deparse::Style;
use crate::bind::literals::Site;
use crate::bind::same::same;
use crate::parse::ast::ExprKind;
use crate::parse::parse_expr;
use crate::rules::is_immutable;
use crate::view::CatalogView;
use catalog::ColumnDescriptor;

/// The names that a stored expression can use.
#[derive(Clone, Copy)]
pub enum StoredIn<'a> {
    Table(&'a catalog::TableDescriptor),
    /// A check of this table. It is always printed, because schema tools compare its text with PostgreSQL's.
    Check(&'a catalog::TableDescriptor),
    /// A check of a domain over this type.
    Domain(datum::SqlType),
    Default,
}

/// Prints a stored expression as PostgreSQL does. `None`: it cannot be printed, or it is no table's check and has neither an
/// extension's operator or overload, nor a call with key words. The caller then shows it in its usual way.
pub fn print_stored(view: &dyn CatalogView, sql: &str, place: StoredIn<'_>, style: Style) -> Option<String> {
    let sql = &catalog::strict::without_marks(sql);
    let expr = parse_expr(sql).ok()?;
    let mut is_needed = matches!(place, StoredIn::Check(_));
    expr.walk(&mut |part| {
        is_needed |= matches!(&part.kind, ExprKind::Call(call) if call.json.is_some() || super::call::has_key_words(call));
    });
    let mut with_operators =
        datum::extensions::all().filter(|own| !own.types.is_empty() || !own.operators.is_empty());
    if !is_needed && with_operators.all(|own| view.extension_schema(own.name).is_none()) {
        return None;
    }

    let (table, columns) = match place {
        StoredIn::Table(table) | StoredIn::Check(table) => (
            table.name.as_str(),
            table.columns.iter().filter(|column| !column.is_leaving()).cloned().collect(),
        ),
        StoredIn::Domain(base) => ("", vec![ColumnDescriptor::of_type(1, "value", base)]),
        StoredIn::Default => ("", Vec::new()),
    };
    let site = Site::Row { table, columns: &columns, ty: None };
    let mut binder = Binder::keeping_calls(view);
    let (_, ids) = binder.bind_at(sql, site).ok()??;
    binder.selects.push(Default::default());

    let parentheses = if style == Style::Plain { Parentheses::Always } else { Parentheses::WhereNeeded };
    let mut printer = Printer::with_binder(binder, parentheses);
    printer
        .labels
        .extend(ids.into_iter().zip(columns.iter().map(|column| Label::new("", column.name.clone()))));
    printer.is_domain_check = matches!(place, StoredIn::Domain(_));
    let text = printer.expr(&expr).ok()?.sql;

    is_needed |= printer.uses_extension;
    (is_needed && Binder::keeping_calls(view).bind_at(&text, site).is_ok()).then_some(text)
}

/// An expression over the columns of `old` with its implicit casts written out, if it would otherwise mean something else at `site`,
/// where columns have other types. The check `a > 10.2` of a former `float8` thus goes on comparing floats, as in PostgreSQL.
///
/// `None`: the text stays. That includes the cases in which PostgreSQL refuses the new type: the old casts do not bind, or the key of an
/// index would no longer be immutable.
pub fn with_old_casts(
    view: &dyn CatalogView,
    sql: &str,
    old: StoredIn<'_>,
    site: Site<'_>,
) -> Option<String> {
    let (StoredIn::Table(table) | StoredIn::Check(table)) = old else { return None };
    let printed = print_stored(view, sql, StoredIn::Check(table), Style::Plain)?;
    let printed = catalog::strict::marked_like(printed, sql);

    let bound = |sql: &str, site: Site<'_>| Some(Binder::keeping_calls(view).bind_at(sql, site).ok()??.0);
    let kept = bound(&printed, site)?;
    if bound(sql, site).is_some_and(|written| same(&written, &kept)) {
        return None;
    }

    let old_site = Site::Row { table: &table.name, columns: &table.columns, ty: None };
    let must_be_immutable = matches!(old, StoredIn::Table(_)) && is_immutable(&bound(&printed, old_site)?);
    (!must_be_immutable || is_immutable(&kept)).then_some(printed)
}
