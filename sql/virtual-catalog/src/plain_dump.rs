//! What pg_dump gets of tables that PostgreSQL cannot express.
//!
//! A dump cannot say where rows live, and pg_dump shows a server's warnings only with `--verbose`. So such tables are refused until
//! the session sets [`SETTING`]. pg_catalog then shows their hidden columns as ordinary ones, and the dump holds their values.

use super::selection::Selection;
use catalog::publication::is_publishable_hidden;
use catalog::view::ViewDefinition;
use catalog::{ColumnDescriptor, Descriptor, DescriptorKind, ForeignKey, TableDescriptor};
use datum::functions::string_any::{quote_ident, quote_literal};
use planner::parse::stored::names_column;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::{crossings, policy};

const SETTING: &str = "meridian.plain_dump";
const REGIONS_SETTING: &str = "meridian.plain_dump_regions";
/// With both, pg_catalog shows exactly the hidden columns that `publish_hidden_columns` sends.
pub const SETTINGS: [&str; 2] = [SETTING, REGIONS_SETTING];

fn has(catalog: &SessionCatalog, setting: &str) -> bool {
    catalog.session().and_then(|session| session.setting(setting)).is_some_and(|value| value == "on")
}

pub(crate) fn is_on(catalog: &SessionCatalog) -> bool {
    has(catalog, SETTING)
}

fn is_hidden(table: &TableDescriptor, column: &ColumnDescriptor) -> bool {
    column.hidden && column.is_public() && Some(column.id) != table.row_id()
}

/// Checks that a dump of the table loses nothing, or that the session accepts the loss.
///
/// # Errors
/// 55000.
pub fn allow(catalog: &SessionCatalog, table: &TableDescriptor) -> SqlResult<()> {
    check_sequences(catalog, table)?;

    let has_regions =
        catalog.snapshot.database_by_id(table.database_id).is_some_and(|d| !d.regions.is_empty());
    let has_policy = policy::all_uses(table).any(|used| used.purpose == policy::Purpose::Region);
    let traits = [
        (has_regions, "locality"),
        (has_policy || policy::shard_key(table).is_some(), "policies"),
        (table.columns.iter().any(|column| is_hidden(table, column)), "hidden columns"),
    ];
    let lost: Vec<&str> = traits.into_iter().filter_map(|(has, what)| has.then_some(what)).collect();
    if lost.is_empty() || is_on(catalog) {
        return Ok(());
    }

    let text = format!("a dump cannot express the {} of table \"{}\"", lost.join(" and "), table.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_detail("It would restore as an ordinary table, with all rows in one place.")
        .with_hint(format!(
            "Keep the output of SHOW CREATE TABLE, and dump with PGOPTIONS='-c {SETTING}=on'."
        )))
}

/// pg_dump takes a column's sequence to lie in the table's schema, and else writes a script that fails. SET SCHEMA of release 0.1
/// left sequences behind.
fn check_sequences(catalog: &SessionCatalog, table: &TableDescriptor) -> SqlResult<()> {
    let mut owned =
        table.columns.iter().filter_map(|column| catalog.snapshot.sequence(column.owned_sequence));
    let Some((_, stray)) = owned.find(|(_, sequence)| sequence.schema_id != table.schema_id) else {
        return Ok(());
    };

    let schema = quote_ident(&catalog.snapshot.schema_name(table.schema_id).unwrap_or_default());
    let text = format!("sequence \"{}\" is not in the schema of its table \"{}\"", stray.name, table.name);
    let hint =
        format!("ALTER TABLE {schema}.{} SET SCHEMA {schema} moves it there.", quote_ident(&table.name));
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint))
}

/// The catalog from which pg_catalog shows the selected tables to the session.
pub(crate) fn shown(catalog: &Arc<SessionCatalog>, selected: &Selection) -> Arc<SessionCatalog> {
    let Some(database) = catalog.snapshot.database_by_id(catalog.database_id).filter(|_| is_on(catalog))
    else {
        return catalog.clone();
    };

    let mut snapshot = (*catalog.snapshot).clone();
    for (id, table) in selected.tables(catalog) {
        let columns = table
            .columns
            .iter()
            .map(|c| plain_column(catalog, id, table, c, &database.primary_region))
            .collect();
        let mut plain = TableDescriptor { columns, ..(**table).clone() };
        // PostgreSQL refuses storage parameters that it does not know.
        plain.edit_storage(|storage| {
            storage.expiry = None;
            storage.parameters.retain(|own| !own.starts_with(crossings::ACKNOWLEDGED));
        });
        snapshot.put(Descriptor::new(id, DescriptorKind::Table(plain)));
    }
    Arc::new(SessionCatalog { snapshot: Arc::new(snapshot), ..(**catalog).clone() })
}

/// A foreign key as the session's dump writes it. Only a REGIONAL BY ROW table can be referenced by its region beside a unique key,
/// so that pair of columns is left out.
pub fn foreign_key(catalog: &SessionCatalog, key: &ForeignKey) -> ForeignKey {
    let mut plain = key.clone();
    let Some(parent) = catalog.snapshot.table(key.parent_id).map(|table| table.descriptor) else {
        return plain;
    };

    let ids = &key.parent_column_ids;
    if let Some(at) = ids.iter().position(|id| *id == parent.primary.region_column_id)
        && parent.key_indexes(ids).all(|index| index.columns.len() < ids.len())
        && is_on(catalog)
    {
        plain.parent_column_ids.remove(at);
        let own = plain.column_ids.remove(at);
        plain.delete_set_column_ids.retain(|id| *id != own);
    }
    plain
}

/// Whether another definition names the column, and so would not restore without it.
fn is_named(
    catalog: &SessionCatalog,
    table_id: u32,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
) -> bool {
    let reads_it = |query: &ViewDefinition| query.reads_column(table_id, column.id);
    let user_ids = [&table.used_by_views[..], &table.used_by_row_policies[..], &[table_id][..]].concat();
    let mut users = user_ids.into_iter().filter_map(|id| Some(catalog.snapshot.table(id)?.descriptor));
    let mut routines = catalog.snapshot.routines(table.database_id);

    table.all_indexes().any(|index| index.holds_column(column.id))
        || table.foreign_keys.iter().any(|key| key.column_ids.contains(&column.id))
        || table.declared_checks().any(|check| names_column(&check.check_sql, &column.name).unwrap_or(true))
        || table.triggers.iter().any(|trigger| trigger.names_column(column.id))
        || users.any(|user| user.view.as_deref().into_iter().chain(user.kept_conditions()).any(reads_it))
        || routines.any(|routine| routine.descriptor.definitions().any(reads_it))
}

fn plain_column(
    catalog: &SessionCatalog,
    table_id: u32,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
    primary_region: &str,
) -> ColumnDescriptor {
    let mut plain = column.clone();
    let is_filled = policy::uses(table).any(|(filled, _)| filled.id == column.id);
    // A policy computes its column again when rows are restored under it, so only other definitions need the values.
    // A partition could not be attached with a column that its parent lacks.
    let parent = table.parent_id().and_then(|id| catalog.snapshot.table(id));
    let parent = parent.as_ref().map(|parent| &*parent.descriptor);
    let is_spare = is_filled || parent.is_some_and(|parent| parent.column_by_name(&column.name).is_none());
    let is_wanted = || has(catalog, REGIONS_SETTING) && is_publishable_hidden(table, parent, column);
    if is_hidden(table, column) && (!is_spare || is_wanted() || is_named(catalog, table_id, table, column)) {
        plain.hidden = false;
    }

    // Neither of these ways to choose a region works in a database without regions.
    let follows_gateway =
        column.default_sql.as_ref().is_some_and(|sql| sql.starts_with("default_to_database_primary_region("));
    if is_filled || follows_gateway {
        plain.generated_sql = None;
        plain.default_sql = Some(quote_literal(primary_region));
    }
    plain
}
