//! Prints the query of a view as `pg_get_viewdef` of PostgreSQL does, with the names that its objects have now.
//!
//! The printer walks the stored query and asks the binder what each part means. Each item of FROM gets a label that no enclosing
//! query uses, and each column is printed with that label, so the text means the same whatever columns the tables have gained.
//!
//! Types of the catalog are printed as marks, and `regclass` literals hold OIDs: the caller puts names there.

mod text;
mod call;
mod expr;
mod from;
mod query;

pub use text::Parentheses;

use super::definition;
use crate::bind::Binder;
use crate::error::Result;
use crate::parse::view::parse_query;
use crate::view::{CatalogView, TableRef};
use query::Output;
use std::collections::HashMap;

/// Spaces by which a query is indented within another.
const QUERY_INDENT: usize = 8;

/// # Errors
/// The view does not bind any more.
pub fn print_view(view: &TableRef, catalog: &dyn CatalogView, parentheses: Parentheses) -> Result<String> {
    let mut printer = Printer {
        binder: Binder::describing(view, catalog),
        parentheses,
        labels: HashMap::new(),
        taken: Vec::new(),
        indent: 0,
    };
    let names: Vec<String> = view.descriptor.visible_columns().map(|column| column.name.clone()).collect();
    let query = parse_query(&definition(view)?.sql)?;
    Ok(printer.query(&query, Output { names: &names, ..Output::NAMED })? + ";")
}

struct Printer<'a> {
    binder: Binder<'a>,
    parentheses: Parentheses,
    /// By the identity of a column.
    labels: HashMap<usize, Label>,
    /// The labels of the FROM clauses in sight.
    taken: Vec<String>,
    /// Where a query or a CASE within the expression at hand begins.
    indent: usize,
}

/// What the printed text calls a column.
#[derive(Clone)]
struct Label {
    table: String,
    column: String,
}
