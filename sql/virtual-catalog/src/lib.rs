//! Computed tables: pg_catalog and information_schema as PostgreSQL 15 or 18 has them, meridian_catalog over the cluster, and
//! the functions and reg* names over the catalog. Rows are made from the session's snapshot each time they are read, and only
//! for the objects that the reader's keys lead to.
//!
//! ```text
//! keys                the columns by which tables are searched
//! selection, search   the objects whose rows a reading makes, and how its keys lead to them
//! definition          columns of every table (tables.txt), rows by names of columns
//! audience            who sees which rows
//! backends            the sessions of all routers, and their locks
//! backups             meridian_catalog: locations, schedules and jobs of backups
//! slots               replication slots and their consumers
//! reshards            meridian_catalog: the stage of each table that gets another shard key
//! built_in            what pg_dump must take for part of the system
//! extensions          pg_extension and its kin
//! cluster             meridian_catalog: what the cluster tells
//! purges              meridian_catalog: purges and their schedules
//! copies              meridian_catalog: how far columnar copies are
//! figures             meridian_catalog: the last hour of load, and traffic by table
//! range_index         the ranges that hold a span
//! placement           meridian_catalog: how far wishes for cells and copies are met
//! whatif              what would fail with some cells
//! rebalancing         Citus's plan and status of a rebalance
//! layouts             calls the functions of these two, and plans a decommission
//! regions, policies   meridian_catalog: where databases and tables live, and what decides it
//! routines, types     pg_proc, pg_type, pg_operator, ...: from datum's registries
//! hash_classes        the operator classes of hash and BRIN
//! conversions         between encodings
//! key_oids            the OIDs of constraints that have an index
//! not_null            NOT NULL as a constraint
//! user_types          domains, composite types and the row types of tables
//! signatures          parameters of routines, pg_proc
//! own_routines        the routines of users, in all catalogs and as SQL text
//! print               SQL text of indexes, constraints, access lists
//! create_table        SHOW CREATE TABLE, with its locality
//! plain_dump          tables with localities and hidden columns, as pg_dump gets them
//! names               reg* types, visibility
//! describe            pg_describe_object
//! defaults            defaults of columns as text
//! relations, roles    pg_class and its kin; roles, databases, schemas, settings
//! sequences           where they stand
//! sessions            cursors, prepared statements, TLS, counters of databases
//! statistics          what ANALYZE has found
//! sizes               of tables, indexes and databases
//! statements          what has run, how long it took, and by which plan
//! storage             storage parameters and their kin
//! expiry              the tables whose rows expire
//! subscriptions       pg_subscription and its kin, and their progress
//! tenants             which cause the load
//! time                meridian_catalog: clocks, round trips, the lag of replicas
//! time_zones          their names and abbreviations
//! together            buckets and groups of tables
//! information_schema  the standard's views
//! foreign_keys        their rows in both, and their SQL text
//! views               their rules and their SQL text
//! usage               what objects use of each other and of roles
//! access              login rules, token providers, and how sessions have logged in
//! access_lists        aclexplode, makeaclitem
//! comments            on objects other than tables and their parts
//! row_security        row-security policies
//! triggers            triggers
//! publications        publications and their tables
//! privileges          has_*_privilege
//! index_upkeep        gin_clean_pending_list and its kin
//! usage_grants        privileges on types and languages
//! functions           all other functions over the catalog
//! ```
//!
//! A table that is in `tables.txt` and that nothing fills has no rows: what it would show does not exist in Meridian
//! (event triggers, foreign tables, ...).

mod access;
mod access_lists;
mod audience;
mod backends;
mod backups;
mod purges;
mod built_in;
pub mod cluster;
mod comments;
mod conversions;
mod copies;
mod create_table;
mod defaults;
mod definition;
mod describe;
mod collations;
mod text_search;
mod expiry;
mod extensions;
mod keywords;
mod figures;
mod foreign_keys;
mod index_upkeep;
mod functions;
mod gist;
mod hash_classes;
mod hot_ranges;
mod information_schema;
mod inheritance;
mod key_oids;
mod keys;
mod layouts;
mod locality;
mod names;
mod not_null;
mod own_routines;
mod partitions;
mod pg_cron;
mod placement;
pub mod plain_dump;
mod print;
mod policies;
mod privileges;
mod publications;
mod range_index;
mod range_types;
mod rebalancing;
mod regions;
mod relations;
mod reshards;
mod roles;
mod routines;
mod row_security;
mod triggers;
mod search;
mod selection;
mod sequences;
mod sessions;
mod signatures;
mod sizes;
mod slots;
mod sources;
mod statistics;
mod statistics_objects;
mod statements;
mod storage;
mod subscriptions;
mod tenants;
mod time;
mod time_zones;
mod together;
mod types;
mod usage;
mod usage_grants;
mod user_types;
mod views;
mod whatif;

#[cfg(test)]
mod tests;

pub use cluster::{BackupRows, CellRow, ClusterInfo, HotRangeRow, JobRow, RangeDetail, RangeRow, TrafficRow};
pub use create_table::create_statements;
pub use layouts::{layout_function, layout_needed_by};
pub use locality::locality_in;
pub use rebalancing::check_rebalance_strategy;
pub use sizes::measured_tables;
pub use sources::{Source, need_searched, source_of};

use async_trait::async_trait;
use catalog::layout::{Detail, Layout};
use datum::{Datum, DatumError, PostgresVersion};
use definition::Rows;
use planner::plan::Pinned;
use planner::view::VirtualTable;
use std::sync::Arc;
use tables::query::QueryError;
use tables::{SessionCatalog, VirtualCatalog};

/// The virtual catalog of a router.
pub struct Virtuals {
    cluster: Arc<dyn ClusterInfo>,
}

impl Virtuals {
    pub fn new(cluster: Arc<dyn ClusterInfo>) -> Virtuals {
        Virtuals { cluster }
    }
}

#[async_trait]
impl VirtualCatalog for Virtuals {
    fn find(&self, version: PostgresVersion, schema: &str, name: &str) -> Option<VirtualTable> {
        definition::find(version, schema, name).map(|d| d.table.clone())
    }
    fn is_public(&self, version: PostgresVersion, table: &VirtualTable) -> bool {
        let found = definition::find(version, &table.schema, &table.name);
        found.is_some_and(|own| matches!(own.audience, definition::Audience::All))
    }
    fn row_types(&self, version: PostgresVersion) -> datum::catalog_types::SystemRows {
        match version {
            PostgresVersion::V15 => {
                |oid| Some(definition::by_oid(PostgresVersion::V15, oid)?.table.row_type())
            }
            PostgresVersion::V18 => {
                |oid| Some(definition::by_oid(PostgresVersion::V18, oid)?.table.row_type())
            }
        }
    }
    async fn scan(
        &self,
        schema: &str,
        name: &str,
        pinned: &Pinned,
        catalog: &Arc<SessionCatalog>,
    ) -> Result<Vec<Vec<Datum>>, QueryError> {
        if schema == VirtualTable::SEQUENCES {
            return Ok(vec![sequences::as_table(&*self.cluster, catalog, name).await?]);
        }
        let Some(definition) = definition::find(catalog.postgres_version(), schema, name) else {
            return Err(QueryError::Internal(format!("no computed table {schema}.{name}")));
        };
        audience::may_read(catalog, catalog.user_id, definition).map_err(QueryError::Sql)?;

        let mut rows = Rows::new(definition);
        rows.selected = search::select(catalog, definition, &pinned.pins);
        let statistics = statistics::read(catalog, definition, &rows.selected, &pinned.columns).await;
        rows.statistics = Arc::new(statistics.map_err(QueryError::Sql)?);
        match schema {
            _ if subscriptions::fills(name) => {
                subscriptions::fill(&mut rows, (definition, &pinned.columns), &*self.cluster, catalog).await?
            }
            "pg_catalog" if name == "pg_sequences" => {
                sequences::pg_sequences(&mut rows, &*self.cluster, catalog).await?
            }
            _ if matches!(name, "pg_replication_slots" | "pg_stat_replication" | "replication_slots") => {
                slots::view(&mut rows, name, catalog, &self.cluster.slots().await?)
            }
            "pg_catalog" => {
                let shown = plain_dump::shown(catalog, &rows.selected);
                pg_catalog(&mut rows, name, &shown);
                own_routines::pg_catalog(&mut rows, name, catalog);
            }
            "information_schema" => {
                standard(&mut rows, name, catalog);
                foreign_keys::standard(&mut rows, name, catalog);
                user_types::standard(&mut rows, name, catalog);
                own_routines::standard(&mut rows, name, catalog);
            }
            _ => match name {
                "cells" => cluster::cells(&mut rows, self.cluster.cells().await?),
                "cluster" => cluster::versions(&mut rows, catalog.snapshot.cluster_version),
                "ranges" => {
                    let detail = RangeDetail::of(definition, &pinned.columns);
                    let ranges = self.cluster.ranges(detail).await?;
                    cluster::ranges(&mut rows, audience::ranges(catalog, ranges), detail)
                }
                "hot_ranges" => hot_ranges::hot_ranges(&mut rows, catalog, self.cluster.hot_ranges().await?),
                "hot_tenants" => tenants::hot_tenants(&mut rows, catalog),
                "placement" => {
                    let fulfilments = self.cluster.fulfilments(&placement::tenant_domiciles(catalog)).await?;
                    placement::placement(&mut rows, catalog, fulfilments);
                }
                "whatif" => {
                    if let Some(layout) = self.cluster.layout(Detail::Replicas).await? {
                        whatif::view(&mut rows, catalog, &*layout);
                    }
                }
                "clocks" => {
                    let cells = self.cluster.clocks().await;
                    time::clocks(&mut rows, &cells, &(catalog.survey)().routers)
                }
                "load_history" => {
                    let cells = self.cluster.figures(figures::LOAD).await;
                    figures::load_history(&mut rows, &cells, &(catalog.survey)().routers)
                }
                "load_history_day" => {
                    let cells = self.cluster.figures(figures::DAY).await;
                    figures::load_history_day(&mut rows, &cells, &(catalog.survey)().routers)
                }
                "processes" => {
                    let cells = self.cluster.figures(figures::PROCESS).await;
                    figures::processes(&mut rows, &cells, &(catalog.survey)().routers)
                }
                "session_routers" => figures::session_routers(&mut rows, &(catalog.survey)()),
                "statement_latencies" => statements::statement_latencies(&mut rows, catalog),
                "index_usage" => statements::index_usage(&mut rows, catalog),
                "table_traffic" => {
                    let ranges = self.cluster.ranges(RangeDetail::default()).await?;
                    let cells = self.cluster.figures(figures::BORDERS).await;
                    figures::table_traffic(&mut rows, catalog, &ranges, &cells, &(catalog.survey)().routers)
                }
                "domiciles" => regions::domiciles(&mut rows, catalog, self.cluster.domiciles().await?),
                "row_expiry" => {
                    let (passes, now) = self.cluster.expiry_passes().await?;
                    expiry::row_expiry(&mut rows, catalog, &passes, now)
                }
                "round_trips" => time::round_trips(&mut rows, &(catalog.survey)().routers),
                "replica_lag" => {
                    // A range that has had no lease yet gets one when its holder is asked for.
                    let detail = RangeDetail { holders: true, stores: true, ..Default::default() };
                    let ranges = audience::ranges(catalog, self.cluster.ranges(detail).await?);
                    let cells = self.cluster.positions().await;
                    time::replica_lag(&mut rows, &ranges, &cells)
                }
                "columnar_replicas" if copies::are_wished(catalog) => {
                    copies::columnar_replicas(&mut rows, catalog, &self.cluster.copies().await?)
                }
                "databases" => regions::databases(&mut rows, catalog),
                "regions" => regions::regions(&mut rows, catalog),
                "super_regions" => regions::super_regions(&mut rows, catalog),
                "tables" => regions::tables(&mut rows, catalog),
                "misplaced_views" => regions::misplaced_views(&mut rows, catalog),
                "table_ranges" => {
                    let detail = RangeDetail::of(definition, &pinned.columns);
                    let ranges = self.cluster.ranges(detail).await?;
                    regions::table_ranges(&mut rows, catalog, &ranges, detail)
                }
                "policy_modules" => policies::policy_modules(&mut rows, catalog),
                "policy_warnings" => policies::policy_warnings(&mut rows, catalog).await?,
                "watched_policies" => {
                    policies::watched_policies(&mut rows, catalog, &self.cluster.watched_writes().await?);
                }
                "publications" => publications::residency(&mut rows, catalog),
                "access_settings" => access::settings(&mut rows, catalog),
                "token_providers" => access::token_providers(&mut rows, catalog),
                "declared_roles" => access::declared_roles(&mut rows, catalog),
                "logins" => access::logins(&mut rows, catalog),
                "scripts" => roles::scripts(&mut rows, catalog),
                "statement_plans" => statements::statement_plans(&mut rows, catalog),
                "jobs" => cluster::jobs(&mut rows, self.cluster.jobs().await?),
                "reshards" => reshards::reshards(&mut rows, catalog, self.cluster.reshard_jobs().await?),
                "backup_locations" => backups::locations(&mut rows, &self.cluster.backups().await?),
                "backup_schedules" => backups::schedules(&mut rows, &self.cluster.backups().await?),
                "backup_status" => backups::statuses(&mut rows, &self.cluster.backups().await?),
                "backup_series" => backups::series(&mut rows, &self.cluster.backups().await?),
                "erasures" => {
                    if let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) {
                        let (requests, all) = self.cluster.erasures(catalog.database_id, database).await?;
                        backups::erasures(&mut rows, database.owner, &requests, &all);
                    }
                }
                "backup_jobs" => backups::jobs(&mut rows, &self.cluster.backup_jobs().await?),
                "purges" => {
                    let (all, backups) = (self.cluster.purges().await?, self.cluster.backups().await?);
                    purges::purges(&mut rows, catalog, &all, &backups)
                }
                "purge_schedules" => purges::schedules(&mut rows, catalog, &self.cluster.purges().await?),
                "zones" => cluster::zones(&mut rows, self.cluster.cells().await?),
                "traffic" => cluster::traffic(&mut rows, self.cluster.traffic().await),
                _ => {}
            },
        }
        let mut rows = audience::visible(catalog, definition, rows);
        if definition.table.has_xmin() {
            // Tools look again at what has another number. Any change of the catalog gives all rows one.
            let version = Datum::Oid(catalog.snapshot.version as u32);
            rows.iter_mut().for_each(|row| row.push(version.clone()));
        }
        Ok(rows)
    }
    async fn layout(&self, detail: Detail) -> Result<Option<Arc<dyn Layout>>, QueryError> {
        self.cluster.layout(detail).await
    }
    fn reg_in(&self, catalog: &SessionCatalog, type_oid: u32, text: &str) -> Result<Option<u32>, DatumError> {
        names::reg_in(catalog, type_oid, text)
    }
    fn reg_out(&self, catalog: &SessionCatalog, type_oid: u32, oid: u32) -> Option<String> {
        names::reg_out(catalog, type_oid, oid)
    }
    fn function(&self, catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Result<Datum, DatumError> {
        own_routines::function(catalog, name, args)
            .unwrap_or_else(|| functions::function(catalog, name, args))
    }
}

fn pg_catalog(rows: &mut Rows<'_>, name: &str, catalog: &SessionCatalog) {
    match name {
        "pg_class" => relations::pg_class(rows, catalog),
        "pg_attribute" => relations::pg_attribute(rows, catalog),
        "pg_index" => relations::pg_index(rows, catalog),
        "pg_constraint" => {
            relations::pg_constraint(rows, catalog);
            foreign_keys::pg_constraint(rows, catalog);
            triggers::pg_constraint(rows, catalog);
            not_null::pg_constraint(rows, catalog);
        }
        "pg_inherits" => partitions::pg_inherits(rows, catalog),
        "pg_partitioned_table" => partitions::pg_partitioned_table(rows, catalog),
        "pg_attrdef" => relations::pg_attrdef(rows, catalog),
        "pg_sequence" => relations::pg_sequence(rows, catalog),
        "pg_depend" => {
            relations::pg_depend(rows, catalog);
            foreign_keys::pg_depend(rows, catalog);
            not_null::pg_depend(rows, catalog);
            extensions::pg_depend(rows, catalog);
            pg_cron::pg_depend(rows, catalog);
            gist::pg_depend(rows, catalog);
            views::pg_depend(rows, catalog);
            usage::pg_depend(rows, catalog);
            row_security::pg_depend(rows, catalog);
            triggers::pg_depend(rows, catalog);
            publications::pg_depend(rows, catalog);
        }
        "pg_shdepend" => usage::pg_shdepend(rows, catalog),
        "pg_statio_all_sequences" | "pg_statio_user_sequences" => usage::pg_statio_sequences(rows, catalog),
        "pg_description" => {
            relations::pg_description(rows, catalog);
            triggers::pg_description(rows, catalog);
            not_null::pg_description(rows, catalog);
            publications::pg_description(rows, catalog);
        }
        "pg_shdescription" => comments::pg_shdescription(rows, catalog),
        "pg_tables" => relations::pg_tables(rows, catalog),
        "pg_views" => views::pg_views(rows, catalog),
        "pg_matviews" => views::pg_matviews(rows, catalog),
        "pg_rewrite" => views::pg_rewrite(rows, catalog),
        "pg_trigger" => {
            triggers::pg_trigger(rows, catalog);
            foreign_keys::pg_trigger(rows, catalog);
        }
        "pg_publication" => publications::pg_publication(rows, catalog),
        "pg_publication_namespace" => publications::pg_publication_namespace(rows, catalog),
        "pg_publication_rel" => publications::pg_publication_rel(rows, catalog),
        "pg_publication_tables" => publications::pg_publication_tables(rows, catalog),
        "pg_policy" => row_security::pg_policy(rows, catalog),
        "pg_policies" => row_security::pg_policies(rows, catalog),
        "pg_indexes" => relations::pg_indexes(rows, catalog),
        "pg_stat_all_tables" | "pg_stat_user_tables" => statistics::pg_stat_tables(rows, catalog),
        "pg_statio_all_tables" | "pg_statio_user_tables" => relations::pg_statio_tables(rows, catalog),
        "pg_stats" => statistics::pg_stats(rows, catalog),
        "pg_stat_all_indexes"
        | "pg_stat_user_indexes"
        | "pg_statio_all_indexes"
        | "pg_statio_user_indexes" => {
            relations::pg_stat_indexes(rows, catalog);
        }
        "pg_extension" => extensions::pg_extension(rows, catalog),
        "pg_available_extensions" => extensions::pg_available_extensions(rows, catalog),
        "pg_available_extension_versions" => extensions::pg_available_extension_versions(rows, catalog),
        "pg_default_acl" => privileges::pg_default_acl(rows, catalog),
        "citus_tables" => together::citus_tables(rows, catalog),
        "citus_stat_tenants" => tenants::citus_stat_tenants(rows, catalog),
        "pg_hba_file_rules" => access::pg_hba_file_rules(rows, catalog),
        "pg_ident_file_mappings" => access::pg_ident_file_mappings(rows, catalog),
        "pg_authid" => roles::pg_authid(rows, catalog),
        "pg_roles" => roles::pg_roles(rows, catalog),
        "pg_user" | "pg_shadow" => roles::pg_user(rows, catalog),
        "pg_group" => roles::pg_group(rows, catalog),
        "pg_db_role_setting" => roles::pg_db_role_setting(rows, catalog),
        "pg_auth_members" => roles::pg_auth_members(rows, catalog),
        "pg_database" => roles::pg_database(rows, catalog),
        "pg_namespace" => roles::pg_namespace(rows, catalog),
        "pg_tablespace" => roles::pg_tablespace(rows),
        "pg_settings" => roles::pg_settings(rows, catalog),
        "pg_stat_activity" => backends::pg_stat_activity(rows, catalog),
        "pg_locks" => backends::pg_locks(rows, catalog),
        "pg_stat_statements" => statements::pg_stat_statements(rows, catalog),
        "pg_stat_statements_info" => statements::pg_stat_statements_info(rows, catalog),
        "pg_type" => types::pg_type(rows, catalog),
        "pg_cursors" => sessions::pg_cursors(rows, catalog),
        "pg_prepared_statements" => sessions::pg_prepared_statements(rows, catalog),
        "pg_prepared_xacts" => sessions::pg_prepared_xacts(rows, catalog),
        "pg_stat_ssl" => sessions::pg_stat_ssl(rows, catalog),
        "pg_stat_archiver" => sessions::pg_stat_archiver(rows, catalog),
        "pg_stat_bgwriter" => sessions::pg_stat_bgwriter(rows, catalog),
        "pg_stat_checkpointer" => sessions::pg_stat_checkpointer(rows, catalog),
        "pg_stat_database" => sessions::pg_stat_database(rows, catalog),
        "pg_timezone_names" => time_zones::pg_timezone_names(rows, catalog),
        "pg_timezone_abbrevs" => time_zones::pg_timezone_abbrevs(rows, catalog),
        "pg_enum" => types::pg_enum(rows, catalog),
        "pg_proc" => signatures::pg_proc(rows, catalog),
        "pg_operator" => types::pg_operator(rows, catalog),
        "pg_cast" => types::pg_cast(rows, catalog),
        "pg_aggregate" => types::pg_aggregate(rows, catalog),
        "pg_am" => {
            types::pg_am(rows);
            gist::pg_am(rows, catalog);
        }
        "pg_conversion" => conversions::pg_conversion(rows),
        "pg_statistic_ext" => statistics_objects::pg_statistic_ext(rows, catalog),
        "pg_range" => range_types::pg_range(rows, catalog),
        "pg_collation" => collations::pg_collation(rows, catalog),
        "pg_ts_config" => text_search::pg_ts_config(rows, catalog),
        "pg_ts_config_map" => text_search::pg_ts_config_map(rows, catalog),
        "pg_ts_dict" => text_search::pg_ts_dict(rows, catalog),
        "pg_ts_parser" => text_search::pg_ts_parser(rows),
        "pg_ts_template" => text_search::pg_ts_template(rows, catalog),
        "pg_opclass" => {
            types::pg_opclass(rows);
            hash_classes::pg_opclass(rows);
            gist::pg_opclass(rows, catalog);
        }
        "pg_opfamily" => {
            types::pg_opfamily(rows);
            hash_classes::pg_opfamily(rows);
            gist::pg_opfamily(rows, catalog);
        }
        "pg_language" => usage_grants::pg_language(rows, catalog),
        _ => {}
    }
}

fn standard(rows: &mut Rows<'_>, name: &str, catalog: &SessionCatalog) {
    match name {
        "tables" => information_schema::tables(rows, catalog),
        "columns" => information_schema::columns(rows, catalog),
        "views" => views::views(rows, catalog),
        "triggers" => triggers::triggers(rows, catalog),
        "triggered_update_columns" => triggers::triggered_update_columns(rows, catalog),
        "view_table_usage" => views::view_table_usage(rows, catalog),
        "view_column_usage" => views::view_column_usage(rows, catalog),
        "collations" => collations::collations(rows, catalog),
        "collation_character_set_applicability" => {
            collations::collation_character_set_applicability(rows, catalog)
        }
        "column_column_usage" => information_schema::column_column_usage(rows, catalog),
        "schemata" => information_schema::schemata(rows, catalog),
        "sequences" => information_schema::sequences(rows, catalog),
        "table_constraints" => information_schema::table_constraints(rows, catalog),
        "check_constraints" => information_schema::check_constraints(rows, catalog),
        "key_column_usage" => information_schema::key_column_usage(rows, catalog),
        "constraint_column_usage" => information_schema::constraint_column_usage(rows, catalog),
        "constraint_table_usage" => information_schema::constraint_table_usage(rows, catalog),
        "table_privileges" | "role_table_grants" => information_schema::table_privileges(rows, catalog),
        "information_schema_catalog_name" => information_schema::catalog_name(rows, catalog),
        "column_privileges" | "role_column_grants" => information_schema::column_privileges(rows, catalog),
        "routines" => information_schema::routines(rows, catalog),
        "parameters" => signatures::standard_parameters(rows, catalog),
        "column_udt_usage" => usage::column_udt_usage(rows, catalog),
        "element_types" => usage::element_types(rows, catalog),
        "usage_privileges" | "role_usage_grants" => usage::usage_privileges(rows, catalog),
        "enabled_roles" => information_schema::enabled_roles(rows, catalog),
        "applicable_roles" => roles::applicable_roles(rows, catalog),
        "administrable_role_authorizations" => roles::administrable_roles(rows, catalog),
        "character_sets" => information_schema::character_sets(rows, catalog),
        _ => {}
    }
}
