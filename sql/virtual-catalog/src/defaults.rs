//! Defaults of columns as the catalog shows them.

use super::names;
use catalog::ColumnDescriptor;
use tables::SessionCatalog;
use tables::defaults::renamed;

/// The default as the catalog shows it: a sequence has its schema unless the search path finds it.
pub fn shown(catalog: &SessionCatalog, column: &ColumnDescriptor) -> Option<String> {
    renamed(catalog, column, |id| names::relation_name(catalog, id)).as_deref().map(default_text)
}

/// A default as it may stand in a column's definition, where an expression such as `a AND b` needs parentheses.
fn default_text(sql: &str) -> String {
    let sql = catalog::strict::after_mark(sql);
    let plain = planner::parse(&format!("CREATE TABLE t (c text DEFAULT {sql})")).is_ok();
    if plain { sql.to_owned() } else { format!("({sql})") }
}
