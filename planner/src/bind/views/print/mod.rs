//! Prints the query of a view as `pg_get_viewdef` of PostgreSQL does, with the names that its objects have now.
//!
//! The printer walks the stored query and asks the binder what each part means. Each item of FROM gets a label that no enclosing
//! query uses, and each column is printed with that label, so the text means the same whatever columns the tables have gained.
//! In a database of 18, the outermost query omits the label if its FROM has a single table.
//!
//! Types of the catalog are printed as marks, and `regclass` literals hold OIDs: the caller puts names there.

mod text;
mod extensions;
mod call;
mod sql_json;
mod spelled_out;
mod expr;
mod layout;
mod naming;
mod from;
mod query;
mod write;
mod routine;
mod stored;

pub use routine::{print_body, print_default, spelled_out_body};
pub use stored::{StoredIn, print_stored, with_old_casts};
pub use text::Parentheses;

use super::{definition, row_policy, trigger};
use crate::bind::Binder;
use crate::error::Result;
use crate::parse::ast::{Expr, TableExpr};
use crate::parse::view::parse_query;
use crate::view::{CatalogView, TableRef};
use catalog::view::ViewDefinition;
use query::Output;
use std::cell::Cell;
use std::collections::HashMap;

/// Spaces by which a query is indented within another.
const QUERY_INDENT: usize = 8;

/// # Errors
/// The view does not bind any more.
pub fn print_view(view: &TableRef, catalog: &dyn CatalogView, parentheses: Parentheses) -> Result<String> {
    let names: Vec<String> = view.descriptor.visible_columns().map(|column| column.name.clone()).collect();
    let query = parse_query(&definition(view)?.sql)?;
    print(view, catalog, parentheses, |printer| {
        printer.omits_single_label = catalog.postgres_version().is_18();
        Ok(printer.query(&query, Output { names: &names, ..Output::NAMED })? + ";")
    })
}

/// An expression of a row-security policy, as `pg_get_expr` prints it.
///
/// # Errors
/// It does not bind any more.
pub fn print_policy(expression: &ViewDefinition, catalog: &dyn CatalogView) -> Result<String> {
    let view = row_policy::as_view(0, expression, None);
    let (name, written) = row_policy::parts(&view)?;
    let from = [TableExpr::Table { name, alias: None, at: 0 }];

    print(&view, catalog, Parentheses::Always, |printer| {
        printer.bare_scopes = 1;
        printer.condition_over(&from, &written)
    })
}

/// The condition of a trigger, as `pg_get_triggerdef` prints it.
///
/// # Errors
/// It does not bind any more.
pub fn print_condition(
    condition: &ViewDefinition,
    catalog: &dyn CatalogView,
    parentheses: Parentheses,
) -> Result<String> {
    let view = row_policy::as_view(0, condition, None);
    let (from, written) = trigger::parts(&view)?;
    print(&view, catalog, parentheses, |printer| printer.condition_over(&from, &written))
}

/// Prints as PostgreSQL does, and once more with a label for each USING if a bare name in that text would mean another column.
fn print(
    view: &TableRef,
    catalog: &dyn CatalogView,
    parentheses: Parentheses,
    text: impl Fn(&mut Printer<'_>) -> Result<String>,
) -> Result<String> {
    let mut printer = Printer::new(view, catalog, parentheses);
    let sql = text(&mut printer)?;
    if !printer.has_captured_name.get() {
        return Ok(sql);
    }
    text(&mut Printer { labels_using: true, ..Printer::new(view, catalog, parentheses) })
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
    /// Columns are printed without their table while just so many scopes are open; 0: never.
    bare_scopes: usize,
    /// The next query sets `bare_scopes` if its FROM has a single table.
    omits_single_label: bool,
    /// A USING whose columns belong to no table gets a label even if the view has given it no alias.
    labels_using: bool,
    /// Such a column was printed by a bare name that a nearer column has too.
    has_captured_name: Cell<bool>,
    /// What the text calls each parameter of a routine: where no table is in sight, and elsewhere.
    variables: Vec<[String; 2]>,
    /// The text so far has an operator or an overload of an extension.
    uses_extension: bool,
    /// The only column is the `VALUE` of a domain.
    is_domain_check: bool,
}

impl<'a> Printer<'a> {
    fn new(view: &TableRef, catalog: &'a dyn CatalogView, parentheses: Parentheses) -> Printer<'a> {
        Printer::with_binder(Binder::describing(view, catalog), parentheses)
    }

    fn with_binder(binder: Binder<'a>, parentheses: Parentheses) -> Printer<'a> {
        Printer {
            binder,
            parentheses,
            labels: HashMap::new(),
            taken: Vec::new(),
            indent: 0,
            bare_scopes: 0,
            omits_single_label: false,
            labels_using: false,
            has_captured_name: Cell::new(false),
            variables: Vec::new(),
            uses_extension: false,
            is_domain_check: false,
        }
    }

    fn condition_over(&mut self, from: &[TableExpr], condition: &Expr) -> Result<String> {
        let mut labels = from::Labels::new();
        from.iter().try_for_each(|item| self.label(item, &mut labels))?;
        let (_, scope) = self.items(from, labels)?;
        self.binder.scopes.push(scope);
        self.binder.selects.push(Default::default());
        Ok(self.literal_or_expr(condition, Some(datum::TypeId::BOOL))?.sql)
    }

    fn is_bare(&self) -> bool {
        self.bare_scopes != 0 && self.binder.scopes.len() == self.bare_scopes
    }
}

/// What the printed text calls a column.
#[derive(Clone)]
struct Label {
    /// Empty if it has none.
    table: String,
    column: String,
    /// It is a column of USING, and so no part of the whole row of `table`.
    is_merged: bool,
}

impl Label {
    fn new(table: &str, column: String) -> Label {
        Label { table: table.to_owned(), column, is_merged: false }
    }
}
