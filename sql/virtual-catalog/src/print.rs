//! SQL text of the catalog's objects, as PostgreSQL prints it: names, indexes, constraints, access lists.

use catalog::descriptor::{Grant, privilege};
use catalog::foreign_key::Timing;
use catalog::index::IndexExpression;
use catalog::rights::{self, Acl};
use catalog::{ColumnDescriptor, ConstraintDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use datum::Datum;
use datum::functions::string_any::quote_ident;
use datum::operator_class::OperatorClass;
use datum::operator_class::gist::is_inverting;
use planner::bind::Style;
use planner::bind::index;
use planner::bind::views::{StoredIn, print_stored};
use planner::parse::ast::ExprKind;
use tables::SessionCatalog;
pub use tables::names::qualified;
use tables::snapshot::CatalogSnapshot;

/// Privileges in the order that access lists show them.
pub const PRIVILEGES: [(u32, char, &str); 13] = [
    (privilege::INSERT, 'a', "INSERT"),
    (privilege::SELECT, 'r', "SELECT"),
    (privilege::UPDATE, 'w', "UPDATE"),
    (privilege::DELETE, 'd', "DELETE"),
    (privilege::TRUNCATE, 'D', "TRUNCATE"),
    (privilege::REFERENCES, 'x', "REFERENCES"),
    (privilege::TRIGGER, 't', "TRIGGER"),
    (privilege::EXECUTE, 'X', "EXECUTE"),
    (privilege::USAGE, 'U', "USAGE"),
    (privilege::CREATE, 'C', "CREATE"),
    (privilege::TEMPORARY, 'T', "TEMPORARY"),
    (privilege::CONNECT, 'c', "CONNECT"),
    (privilege::MAINTAIN, 'm', "MAINTAIN"),
];

pub fn column_name(table: &TableDescriptor, id: u32) -> String {
    table.column(id).map_or_else(String::new, |c| quote_ident(&c.name))
}

/// An expression of an index, a partition key or a statistics object, in the form that a dump needs.
pub fn shown(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    expression: &IndexExpression,
    style: Style,
) -> String {
    print_stored(catalog, &index::with_names(table, expression), StoredIn::Table(table), style)
        .unwrap_or_else(|| index::shown(catalog, table, expression, style))
}

/// As `shown`, for a key in a list of keys.
pub fn shown_key(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    key: &IndexColumn,
    style: Style,
) -> String {
    let key = key.declared();
    match &key.expression {
        Some(expression) => index::as_key(shown(catalog, table, expression, style)),
        None => column_name(table, key.column_id),
    }
}

/// The columns of an index that order its keys, with what differs from ascending order with NULLs last.
pub fn key_columns(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    style: Style,
) -> Vec<String> {
    let options = |descending: bool, reversed: bool| match (descending, reversed) {
        (false, false) => "",
        (false, true) => " NULLS FIRST",
        (true, false) => " DESC",
        (true, true) => " DESC NULLS LAST",
    };
    let columns = index.columns.iter();
    columns
        .map(|c| {
            catalog.qualify_functions(&shown_key(catalog, table, c, style))
                + &super::collations::key_clause(table, c)
                + &class_clause(catalog, c.operator_class)
                + options(c.descending, c.nulls_reversed)
        })
        .collect()
}

/// What follows a key that names its operator class.
fn class_clause(catalog: &SessionCatalog, oid: u32) -> String {
    let is_implied = |class: &OperatorClass| {
        class.is_default && (is_inverting(oid) || datum::extensions::class(oid).is_some())
    };
    let Some(class) = OperatorClass::by_oid(oid).filter(|class| !is_implied(class)) else {
        return String::new();
    };
    match class.extension().and_then(|name| catalog.qualifier_of_extension(name)) {
        Some(home) => format!(" {}", qualified(&home, class.name)),
        None => format!(" {}", class.name),
    }
}

fn include(table: &TableDescriptor, index: &IndexDescriptor) -> String {
    let stored: Vec<String> = index.stored_column_ids.iter().map(|id| column_name(table, *id)).collect();
    if stored.is_empty() { String::new() } else { format!(" INCLUDE ({})", stored.join(", ")) }
}

fn nulls(index: &IndexDescriptor) -> &'static str {
    if index.nulls_not_distinct { " NULLS NOT DISTINCT" } else { "" }
}

/// `pg_get_indexdef`: the whole index.
pub fn index_definition(
    catalog: &SessionCatalog,
    table_name: &str,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    style: Style,
) -> String {
    let predicate = index
        .predicate
        .as_ref()
        .map(|stored| format!(" WHERE {}", catalog.qualify_functions(&shown(catalog, table, stored, style))));
    let only = if table.is_partitioned() { "ONLY " } else { "" };
    let text = format!(
        "CREATE {}INDEX {} ON {only}{table_name} USING {} ({}){}{}{}{}",
        if index.is_declared_unique() { "UNIQUE " } else { "" },
        quote_ident(&index.name),
        index.method().name(),
        key_columns(catalog, table, index, style).join(", "),
        include(table, index),
        nulls(index),
        super::storage::clause(index),
        predicate.unwrap_or_default(),
    );
    catalog.name_types(&text).into_owned()
}
/// `pg_get_indexdef` of one column, counted from 1; empty where there is none.
pub fn index_column(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    at: usize,
    style: Style,
) -> String {
    let keys = index.columns.iter().map(|key| catalog.name_objects(&shown_key(catalog, table, key, style)));
    let mut all = keys.chain(index.stored_column_ids.iter().map(|id| column_name(table, *id)));
    catalog.name_types(&at.checked_sub(1).and_then(|at| all.nth(at)).unwrap_or_default()).into_owned()
}
/// `pg_get_constraintdef` of a primary key, unique or exclusion constraint.
pub fn key_constraint(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    style: Style,
) -> String {
    let timing = match index.timing() {
        Timing::NotDeferrable => "",
        Timing::InitiallyImmediate => " DEFERRABLE",
        Timing::InitiallyDeferred => " DEFERRABLE INITIALLY DEFERRED",
    };
    if index.is_declared_exclusion() {
        let with = |(text, key): (String, &IndexColumn)| {
            let symbol = key.comparison().operator();
            let home = catalog.schema_of_operators(table, key, index.method());
            match home.filter(|home| !catalog.schemas(true).contains(home)) {
                Some(home) => format!("{text} WITH OPERATOR({}.{symbol})", quote_ident(&home)),
                None => format!("{text} WITH {symbol}"),
            }
        };
        let keys: Vec<String> =
            key_columns(catalog, table, index, style).into_iter().zip(&index.columns).map(with).collect();
        let (method, keys) = (index.method().name(), keys.join(", "));
        let predicate = index.predicate.as_ref().map_or_else(String::new, |stored| {
            format!(" WHERE ({})", catalog.qualify_functions(&shown(catalog, table, stored, style)))
        });
        let (included, with) = (include(table, index), super::storage::clause(index));
        let text = format!("EXCLUDE USING {method} ({keys}){included}{with}{predicate}{timing}");
        return catalog.name_types(&text).into_owned();
    }

    let kind = if table.is_primary_key(index) { "PRIMARY KEY" } else { "UNIQUE" };
    let columns: Vec<String> =
        index.columns.iter().map(|c| column_name(table, c.declared_column_id())).collect();
    let overlaps = if index.without_overlaps { " WITHOUT OVERLAPS" } else { "" };
    format!("{kind}{} ({}{overlaps}){}{timing}", nulls(index), columns.join(", "), include(table, index))
}

/// The expression of a generated column.
pub fn generation(column: &ColumnDescriptor) -> Option<String> {
    whole_expression(column.generated_sql.as_ref()?)
}

/// A stored expression over the rows of a table, in the form that a dump needs.
pub fn row_expression(catalog: &SessionCatalog, table: &TableDescriptor, sql: &str) -> Option<String> {
    print_stored(catalog, sql, StoredIn::Table(table), Style::Plain).or_else(|| whole_expression(sql))
}

/// The end of a constraint's definition.
pub fn validity(not_valid: bool, not_enforced: bool) -> &'static str {
    match (not_valid, not_enforced) {
        (_, true) => " NOT ENFORCED",
        (true, false) => " NOT VALID",
        (false, false) => "",
    }
}

/// `pg_get_constraintdef` of a table's check, with the names by which this session finds its types, functions and operators.
pub fn table_check(
    catalog: &SessionCatalog,
    table: &TableDescriptor,
    check: &ConstraintDescriptor,
    style: Style,
) -> String {
    let printed = print_stored(catalog, &check.check_sql, StoredIn::Check(table), style);
    let printed = printed.map(|check_sql| ConstraintDescriptor { check_sql, ..check.clone() });
    let text = check_constraint(printed.as_ref().unwrap_or(check), style == Style::Pretty);
    catalog.qualify_functions(&catalog.name_types(&text))
}

/// `pg_constraint.conbin` of a table's check. Listing constraints must stay cheap, so only `check_expression` binds it.
pub fn listed_check(check: &ConstraintDescriptor) -> String {
    whole_expression(&check.check_sql).unwrap_or_else(|| check.check_sql.clone())
}

/// `pg_get_expr` of a text that is `listed_check` of one of the table's checks.
pub fn check_expression(catalog: &SessionCatalog, table_id: u32, text: &str, style: Style) -> Option<String> {
    let table = catalog.snapshot.table(table_id)?.descriptor;
    let check = table.declared_checks().find(|check| listed_check(check) == text)?;
    print_stored(catalog, &check.check_sql, StoredIn::Check(&table), style)
}

/// An expression that is an operator's stands in parentheses, as PostgreSQL prints it. `None`: the text is no expression.
pub fn whole_expression(sql: &str) -> Option<String> {
    use ExprKind as K;
    let operator = matches!(
        planner::parse::parse_expr(sql).ok()?.kind,
        K::Binary { .. }
            | K::Unary { .. }
            | K::And(_)
            | K::Or(_)
            | K::Not(_)
            | K::IsNull { .. }
            | K::IsBool { .. }
            | K::IsDistinct { .. }
            | K::Between { .. }
            | K::InList { .. }
            | K::Quantified { .. }
    );
    let bare = without_parentheses(sql);
    Some(if operator { format!("({bare})") } else { bare.to_owned() })
}
/// `pg_get_expr`: without the outer parentheses if `pretty`.
pub fn expression(sql: &str, pretty: bool) -> &str {
    if pretty { without_parentheses(sql) } else { sql }
}

fn without_parentheses(sql: &str) -> &str {
    let mut bare = catalog::strict::after_mark(sql).trim();
    while parenthesized(bare) {
        bare = bare[1..bare.len() - 1].trim();
    }
    bare
}
/// Whether the text is one expression in parentheses that belong together.
fn parenthesized(sql: &str) -> bool {
    let (mut depth, mut quoted) = (0_i32, None);
    for (i, b) in sql.bytes().enumerate() {
        match (quoted, b) {
            (Some(q), _) if q == b => quoted = None,
            (Some(_), _) => {}
            (None, b'\'' | b'"') => quoted = Some(b),
            (None, b'(') => depth += 1,
            (None, b')') => depth -= 1,
            _ => {}
        }
        if depth == 0 && i + 1 < sql.len() {
            return false;
        }
    }
    depth == 0 && sql.starts_with('(')
}
/// `pg_get_constraintdef` of a check; PostgreSQL puts the expression in another pair of parentheses unless `pretty`.
pub fn check_constraint(check: &ConstraintDescriptor, pretty: bool) -> String {
    let bare = without_parentheses(&check.check_sql);
    let valid = validity(check.not_valid, check.not_enforced);
    let inherit = if check.not_inherited { " NO INHERIT" } else { "" };
    if pretty {
        format!("CHECK ({bare}){inherit}{valid}")
    } else {
        format!("CHECK (({bare})){inherit}{valid}")
    }
}

fn role_name(snapshot: &CatalogSnapshot, id: u32) -> String {
    match snapshot.role_by_id(id) {
        Some(r) => datum::system_types::quote_role(&r.name),
        None => id.to_string(),
    }
}

/// An object's access list; NULL if it is that of a new object.
pub fn access_list(snapshot: &CatalogSnapshot, object: rights::Object<'_>) -> Datum {
    let acl = Acl::of(object).without_columns(|_| true);
    if acl == Acl::initial(object.owner, object.privileges & privilege::DATABASE_PUBLIC) {
        return Datum::Null;
    }
    access_items(snapshot, &acl.into_listed(object.privileges))
}

/// The access list of a column, if it has one.
pub fn column_access_list(
    snapshot: &CatalogSnapshot,
    table: &TableDescriptor,
    column_id: u32,
) -> Option<Datum> {
    let acl = Some(rights::Object::table(table)).filter(rights::Object::has_column_grants).map(Acl::of)?;
    let own: Vec<Grant> = acl.on_columns().filter(|grant| grant.column_id == column_id).cloned().collect();
    (!own.is_empty()).then(|| access_items(snapshot, &own))
}

/// Entries as `aclitem[]` prints them.
pub fn access_items(snapshot: &CatalogSnapshot, list: &[Grant]) -> Datum {
    let items = list.iter().map(|g| {
        let grantee = if g.grantee == 0 { String::new() } else { role_name(snapshot, g.grantee) };
        let mut out = format!("{grantee}=");
        for (bit, letter, _) in PRIVILEGES {
            if g.privileges & bit != 0 {
                out.push(letter);
                if g.grant_options & bit != 0 {
                    out.push('*');
                }
            }
        }
        out.push('/');
        Datum::text(out + &role_name(snapshot, g.grantor))
    });
    Datum::array(datum::TypeId::ACLITEM, items.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_is_printed_with_the_parentheses_of_postgresql() {
        let check = |sql: &str| ConstraintDescriptor { check_sql: sql.into(), ..Default::default() };
        assert_eq!(check_constraint(&check("id > 0"), true), "CHECK (id > 0)");
        assert_eq!(check_constraint(&check("(id > 0)"), false), "CHECK ((id > 0))");
        assert_eq!(check_constraint(&check("((id > 0))"), false), "CHECK ((id > 0))");
        assert_eq!(check_constraint(&check("(a) < (b)"), true), "CHECK ((a) < (b))");
        assert_eq!(check_constraint(&check("(a = ')')"), true), "CHECK (a = ')')");
    }
}
