//! Row-security policies: their rows in `pg_policy`, `pg_policies` and `pg_depend`, and their SQL text.

use super::definition::{Rows, attnum, oids, row};
use super::relations::{PG_CLASS, PG_CONSTRAINT};
use super::selection::Selection;
use super::{names, views};
use catalog::TableDescriptor;
use catalog::rights::{PUBLIC, rows::is_bound};
use catalog::row_security::{Command, RowPolicy};
use catalog::view::ViewDefinition;
use datum::functions::string_any::quote_ident;
use datum::{Datum, TypeId};
use planner::bind::views::print_policy;
use tables::SessionCatalog;

pub const PG_POLICY: u32 = 3256;
const PG_TYPE: u32 = 1247;

pub fn all<'c>(
    selected: &Selection,
    catalog: &'c SessionCatalog,
) -> impl Iterator<Item = (u32, &'c TableDescriptor, &'c RowPolicy)> + use<'c> {
    selected
        .tables(catalog)
        .flat_map(|(id, table)| table.row_policies().iter().map(move |policy| (id, &**table, policy)))
}

/// An expression that does not bind any more is shown as its stored query. That cannot be restored, whereas NULL would be
/// restored as a policy without a condition.
fn shown(catalog: &SessionCatalog, expression: Option<&ViewDefinition>) -> Option<String> {
    expression.map(|stored| {
        print_policy(stored, catalog)
            .map_or_else(|_| stored.sql.clone(), |sql| views::with_names(catalog, &sql))
    })
}

fn role_names(catalog: &SessionCatalog, policy: &RowPolicy) -> Vec<String> {
    let name =
        |id: &u32| if *id == PUBLIC { "public".to_owned() } else { names::role_name(&catalog.snapshot, *id) };
    let mut all: Vec<String> = policy.roles.iter().map(name).collect();
    all.sort();
    all.dedup();
    all
}

fn kind(policy: &RowPolicy) -> &'static str {
    if policy.is_restrictive { "RESTRICTIVE" } else { "PERMISSIVE" }
}

pub fn pg_policy(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let mut by_age: Vec<_> = all(&rows.selected, catalog).collect();
    by_age.sort_by_key(|(.., policy)| policy.oid);
    for (id, _, policy) in by_age {
        let command = match policy.command() {
            Command::All => b'*',
            Command::Select => b'r',
            Command::Insert => b'a',
            Command::Update => b'w',
            Command::Delete => b'd',
        };
        row!(rows, {
            oid: policy.oid, polname: &policy.name, polrelid: id, polcmd: command,
            polpermissive: !policy.is_restrictive, polroles: oids(policy.roles.iter().copied()),
            polqual: shown(catalog, policy.using.as_ref()), polwithcheck: shown(catalog, policy.check.as_ref()),
        });
    }
}

pub fn pg_policies(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, table, policy) in all(&rows.selected, catalog) {
        let roles = role_names(catalog, policy).into_iter().map(Datum::text).collect();
        row!(rows, {
            schemaname: catalog.snapshot.schema_name(table.schema_id), tablename: &table.name,
            policyname: &policy.name, permissive: kind(policy), roles: Datum::array(TypeId::NAME, roles),
            cmd: policy.command().keyword(), qual: shown(catalog, policy.using.as_ref()),
            with_check: shown(catalog, policy.check.as_ref()),
        });
    }
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, _, policy) in all(&rows.selected, catalog) {
        let mut depend = |class: u32, object: u32, column: u32, kind: u8| {
            row!(rows, {
                classid: PG_POLICY, objid: policy.oid, refclassid: class, refobjid: object,
                refobjsubid: i32::from(attnum(column)), deptype: kind,
            });
        };
        depend(PG_CLASS, id, 0, b'a');
        for expression in policy.expressions() {
            let used = views::used_columns(expression).into_iter().filter(|used| *used != (id, 0));
            used.for_each(|(relation, column)| depend(PG_CLASS, relation, column, b'n'));
            views::grouping_keys(catalog, expression).for_each(|key| depend(PG_CONSTRAINT, key, 0, b'n'));
            expression.enum_ids().for_each(|ty| depend(PG_TYPE, ty, 0, b'n'));
        }
    }
}

/// `row_security_active`.
pub fn is_active(catalog: &SessionCatalog, id: u32) -> bool {
    let table = catalog.snapshot.table(id).filter(|_| !catalog.is_foreign(id));
    table.is_some_and(|table| is_bound(&*catalog.snapshot, catalog.user_id, &table.descriptor))
}

/// The statements that give the table called `name` its row-level security.
pub fn statements(catalog: &SessionCatalog, table: &TableDescriptor, name: &str) -> Vec<String> {
    let switches = [(table.secures_rows(), "ENABLE"), (table.forces_row_security(), "FORCE")];
    let switches = switches.into_iter().filter(|(is_on, _)| *is_on);
    let mut all: Vec<String> =
        switches.map(|(_, word)| format!("ALTER TABLE {name} {word} ROW LEVEL SECURITY")).collect();

    for policy in table.row_policies() {
        let roles: Vec<String> = role_names(catalog, policy).iter().map(|role| quote_ident(role)).collect();
        let clause = |words: &str, stored| {
            shown(catalog, stored).map(|sql| format!(" {words} ({sql})")).unwrap_or_default()
        };
        all.push(format!(
            "CREATE POLICY {} ON {name} AS {} FOR {} TO {}{}{}",
            quote_ident(&policy.name),
            kind(policy),
            policy.command().keyword(),
            roles.join(", "),
            clause("USING", policy.using.as_ref()),
            clause("WITH CHECK", policy.check.as_ref()),
        ));
    }
    all
}
