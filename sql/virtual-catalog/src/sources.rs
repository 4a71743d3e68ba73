//! Which descriptors each computed table is made from. A session loads them before its statement sends the first row.

use super::{definition, search, types};
use datum::Datum;
use datum::table_functions::layout;
use planner::VirtualTable;
use planner::plan::Search;
use planner::rules::catalog_keys::early_pins;
use tables::SessionCatalog;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// No schema change alters its rows. It must answer while the catalog cannot be read.
    Nothing,
    /// Roles, databases, and the schemas and types of the session's database.
    Outline,
    Database,
    AllDatabases,
}

pub fn source_of(schema: &str, name: &str) -> Source {
    match (schema, name) {
        (
            "meridian_catalog",
            "tables" | "reshards" | "table_ranges" | "misplaced_views" | "policy_modules" | "policy_warnings"
            | "watched_policies" | "columnar_replicas",
        ) => Source::AllDatabases,
        (_, "pg_replication_slots" | "pg_stat_replication" | "replication_slots") => Source::Outline,
        ("meridian_catalog", "row_expiry" | "table_traffic" | "subscriptions") => Source::Database,
        ("meridian_catalog", "access_settings" | "token_providers" | "declared_roles") => Source::Outline,
        ("meridian_catalog", "index_usage") => Source::Database,
        ("meridian_catalog", "purges" | "purge_schedules") => Source::Outline,
        ("meridian_catalog", "domiciles" | "publications" | "super_regions") => Source::Outline,
        ("meridian_catalog", "hot_ranges" | "hot_tenants" | "placement" | "whatif" | layout::WHATIF) => {
            Source::AllDatabases
        }
        ("meridian_catalog", layout::REBALANCE_PLAN) => Source::Database,
        ("meridian_catalog", "cluster" | "databases" | "regions" | "scripts") => Source::Outline,
        ("meridian_catalog" | VirtualTable::SEQUENCES, _) => Source::Nothing,
        ("information_schema", "schemata" | "enabled_roles" | "applicable_roles") => Source::Outline,
        ("pg_catalog", "pg_prepared_xacts") => Source::Outline,
        ("pg_catalog", _) if OF_NOTHING.contains(&name) => Source::Nothing,
        ("pg_catalog", _) if OF_OUTLINE.contains(&name) => Source::Outline,
        _ => Source::Database,
    }
}

/// Looks up the relations that a scan needs beyond its `Source`.
/// Only `pg_type` has any, which is a special case by name: here, in `search`, and in the planner's `rules::lookups`.
pub fn need_searched(catalog: &SessionCatalog, name: &str, searches: &[Search], parameters: &[Datum]) {
    if let Some(definition) =
        definition::find(catalog.postgres_version(), "pg_catalog", name).filter(|_| name == "pg_type")
    {
        let selected = search::select(catalog, definition, &early_pins(searches, parameters));
        selected.need(catalog);

        // The name of an array type depends on which other names are taken.
        for (_, table) in selected.holders.iter().flat_map(|_| selected.tables_and_views(catalog)) {
            types::array_name(catalog, &table.name, table.schema_id);
        }
        let own_types = catalog.snapshot.enum_descriptors(catalog.database_id);
        for (_, ty) in own_types.filter(|(id, ty)| selected.has_array_row(*id, &ty.name)) {
            types::array_name(catalog, &ty.name, ty.schema_id);
        }
    }
}

const OF_NOTHING: [&str; 16] = [
    "pg_am",
    "pg_conversion",
    "pg_cursors",
    "pg_locks",
    "pg_prepared_statements",
    "pg_settings",
    "pg_stat_activity",
    "pg_stat_archiver",
    "pg_stat_bgwriter",
    "pg_stat_checkpointer",
    "pg_stat_ssl",
    "pg_stat_statements",
    "pg_stat_statements_info",
    "pg_tablespace",
    "pg_timezone_abbrevs",
    "pg_timezone_names",
];

const OF_OUTLINE: [&str; 24] = [
    "pg_aggregate",
    "pg_auth_members",
    "pg_authid",
    "pg_available_extension_versions",
    "pg_available_extensions",
    "pg_cast",
    "pg_collation",
    "pg_database",
    "pg_db_role_setting",
    "pg_default_acl",
    "pg_enum",
    "pg_extension",
    "pg_group",
    "pg_hba_file_rules",
    "pg_ident_file_mappings",
    "pg_namespace",
    "pg_operator",
    "pg_proc",
    "pg_range",
    "pg_roles",
    "pg_shadow",
    "pg_stat_database",
    "pg_type",
    "pg_user",
];
