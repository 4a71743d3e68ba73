//! What a schema change needs to know of SQL that descriptors keep as text, when a word in it gets another meaning.

use super::Binder;
use super::query::column_name;
use crate::error::Result;
use crate::parse::ast::SelectItem;
use crate::parse::stored::{has_item, token_ends};
use crate::parse::view::parse_query;
use crate::view::CatalogView;
use datum::functions::string_any::quote_ident;
use std::ops::Range;

/// Stands for a field while a text is examined.
pub const NO_ATTRIBUTE: &str = "no attribute has this name";

/// Binds a query around a stored expression, by the rules for such expressions.
///
/// # Errors
/// With their positions in the query.
pub fn check_expression(query: &str, catalog: &dyn CatalogView) -> Result<()> {
    let mut binder = Binder { is_stored: true, ..Binder::new(catalog, Vec::new()) };
    binder.query(&parse_query(query)?).map(drop)
}

/// Binds a stored expression over these columns.
///
/// # Errors
/// The expression does not bind with this catalog.
pub fn binds_over(columns: &[catalog::ColumnDescriptor], sql: &str, catalog: &dyn CatalogView) -> Result<()> {
    let mut binder = Binder::new(catalog, Vec::new());
    let scope = binder.scope_of_columns("", columns);
    binder.scopes.push(scope);
    binder.stored_sql(sql, "stored expressions").map(drop)
}

/// A query in which the bytes `word` select the field `to` in the place of `from`.
///
/// An item of a select list that has its name from the word keeps that name, by which an outer query may read it.
pub fn with_renamed_field(sql: &str, word: Range<usize>, from: &str, to: &str) -> String {
    let (before, after) = (&sql[..word.start], &sql[word.end..]);
    let with_alias = |end: usize| format!("{} AS {}{}", &after[..end], quote_ident(from), &after[end..]);
    let names_item = |after: &str| {
        let query = parse_query(&format!("{before}{}{after}", quote_ident(NO_ATTRIBUTE))).ok()?;
        Some(has_item(&query, &|item: &SelectItem| {
            item.alias.is_none() && column_name(&item.expr).0 == NO_ATTRIBUTE
        }))
    };

    // The tree does not say where an item ends. It ends where an alias parses and takes the word's name away.
    let mut aliased = std::iter::once(0).chain(token_ends(after)).map(with_alias);
    let kept = match names_item(after) {
        Some(true) => aliased.find(|after| names_item(after.as_str()) == Some(false)),
        _ => None,
    };
    format!("{before}{}{}", quote_ident(to), kept.as_deref().unwrap_or(after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_keeps_the_name_that_it_had_from_a_field() {
        for (sql, wanted) in [
            ("select (p).x from t", "select (p).y AS x from t"),
            ("select (p).x::double precision, 1", "select (p).y::double precision AS x, 1"),
            ("select cast((p).x[(select 1)] as text)", "select cast((p).y[(select 1)] as text) AS x"),
            ("select case when a then 1 else (p).x end", "select case when a then 1 else (p).y end AS x"),
            ("select (select (p).x)", "select (select (p).y AS x)"),
            ("select (p).x as z", "select (p).y as z"),
            ("select (p).x + 1", "select (p).y + 1"),
        ] {
            let at = sql.find(".x").unwrap() + 1;
            assert_eq!(with_renamed_field(sql, at..at + 1, "x", "y"), wanted);
        }
    }
}
