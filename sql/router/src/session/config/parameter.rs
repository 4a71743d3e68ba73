//! The table of run-time parameters: PostgreSQL's names, defaults and validation.

use crate::audit::options::{CLASSES_HINT, Classes};
use catalog::DatabaseDescriptor;
use catalog::locks::{IN_CLUSTER, IN_PRIMARY_REGION};
use planner::parse::ddl::IsolationLevel;
use std::borrow::Cow;
use tables::error::{SqlError, SqlResult, SqlState};
pub use tables::names::split_idents;

/// What values a parameter takes.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Bool,
    /// Inclusive bounds, in the unit.
    Int {
        min: i64,
        max: i64,
        unit: Unit,
    },
    Real {
        min: f64,
        max: f64,
    },
    /// Milliseconds, down to microseconds.
    Delay,
    /// Lower-case names; several may mean the same, the first of a pair is kept.
    Enum(&'static [&'static str]),
    /// Any of these lower-case names, with commas between them.
    Several(&'static [&'static str]),
    /// The value of `pgaudit.log`.
    AuditClasses,
    Text,
    /// A list of identifiers.
    Path,
    DateStyle,
    TimeZone,
    Encoding,
    Isolation,
    /// The name of one. A predefined one gets its schema, and others are looked up when they are used.
    SearchConfiguration,
    /// May be shown, not set.
    Fixed,
    /// May be set to its value only: the other is not supported.
    Only,
    /// An option of the database, which only ALTER DATABASE changes. A value that release 0.10 has stored for a role or a routine has no effect.
    Database {
        choices: &'static [&'static str],
        read: fn(&DatabaseDescriptor) -> &'static str,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    None,
    Ms,
    Seconds,
    Kib,
    /// Blocks of 8 KiB.
    Blocks,
}

/// One parameter.
#[derive(Debug)]
pub struct Parameter {
    pub name: &'static str,
    pub default: &'static str,
    pub kind: Kind,
    /// Changes are told to the client (ParameterStatus).
    pub reported: bool,
    pub description: &'static str,
}

macro_rules! parameters {
    ($($name:literal = $default:literal, $kind:expr, $reported:literal, $description:literal;)*) => {
        pub static PARAMETERS: &[Parameter] = &[
            $(Parameter { name: $name, default: $default, kind: $kind, reported: $reported, description: $description },)*
        ];
    };
}

pub const CONSISTENCY: &str = "meridian.consistency";
pub const SNAPSHOT_REGION: &str = "meridian.snapshot_region";
/// The value of `SNAPSHOT_REGION` that keeps even the snapshot of a slot from being limited.
pub const ALL_REGIONS: &str = "*";

const MS: Kind = Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::Ms };
const SECONDS: Kind = Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::Seconds };
const KIB: Kind = Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::Kib };
const BLOCKS: Kind = Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::Blocks };
const COUNT: Kind = Kind::Int { min: -1, max: i32::MAX as i64, unit: Unit::None };
const COST: Kind = Kind::Real { min: 0.0, max: 1e300 };
const SHARE: Kind = Kind::Real { min: 0.0, max: 1.0 };
const ADVISORY_LOCKS: Kind = Kind::Database {
    choices: &[IN_CLUSTER, IN_PRIMARY_REGION],
    read: |database| if database.stores_advisory_locks { IN_PRIMARY_REGION } else { IN_CLUSTER },
};
const EXTRA_CHECKS: Kind =
    Kind::Several(&["none", "all", "shadowed_variables", "strict_multi_assignment", "too_many_rows"]);
const LEVELS: Kind = Kind::Enum(&[
    "debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error", "fatal", "panic",
    "info", "debug",
]);

parameters! {
    "DateStyle" = "ISO, MDY", Kind::DateStyle, true, "Sets the display format for date and time values.";
    "IntervalStyle" = "postgres", Kind::Enum(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]), true, "Sets the display format for interval values.";
    "TimeZone" = "UTC", Kind::TimeZone, true, "Sets the time zone for displaying and interpreting time stamps.";
    "application_name" = "", Kind::Text, true, "Sets the application name to be reported in statistics and logs.";
    "array_nulls" = "on", Kind::Only, false, "Enable input of NULL elements in arrays.";
    "auto_explain.log_analyze" = "off", Kind::Bool, false, "Counts what the operators of a logged plan do, as EXPLAIN ANALYZE does.";
    "auto_explain.log_buffers" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "auto_explain.log_format" = "text", Kind::Enum(&["text", "json"]), false, "Sets the format of logged plans.";
    "auto_explain.log_level" = "log", Kind::Enum(&["debug5", "debug4", "debug3", "debug2", "debug1", "debug", "info", "notice", "warning", "log"]), false, "Sets the level of the message that gives a logged plan to the client too.";
    "auto_explain.log_min_duration" = "-1", Kind::Int { min: -1, max: i32::MAX as i64, unit: Unit::Ms }, false, "Logs the plan of each statement that takes at least this long; -1 logs none.";
    "auto_explain.log_nested_statements" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "auto_explain.log_settings" = "off", Kind::Bool, false, "Adds to a logged plan the settings of the planner that are not at their defaults.";
    "auto_explain.log_timing" = "on", Kind::Bool, false, "Times the operators that auto_explain.log_analyze counts.";
    "auto_explain.log_triggers" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "auto_explain.log_verbose" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "auto_explain.log_wal" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "auto_explain.sample_rate" = "1", Kind::Real { min: 0.0, max: 1.0 }, false, "Sets the share of statements whose plans may be logged.";
    "backslash_quote" = "safe_encoding", Kind::Enum(&["safe_encoding", "on", "off"]), false, "Sets whether \"\\'\" is allowed in string literals.";
    "block_size" = "8192", Kind::Fixed, false, "Shows the size of a disk block.";
    "bytea_output" = "hex", Kind::Enum(&["hex", "escape"]), false, "Sets the output format for bytea.";
    "check_function_bodies" = "on", Kind::Bool, false, "Check routine bodies during CREATE FUNCTION and CREATE PROCEDURE.";
    "client_connection_check_interval" = "0", MS, false, "Sets the time interval between checks for disconnection while running queries.";
    "client_encoding" = "UTF8", Kind::Encoding, true, "Sets the client's character set encoding.";
    "client_min_messages" = "notice", LEVELS, false, "Sets the message levels that are sent to the client.";
    "cluster_name" = "", Kind::Fixed, false, "Sets the name of the cluster.";
    "constraint_exclusion" = "partition", Kind::Enum(&["partition", "on", "off"]), false, "Accepted; of no effect.";
    "cpu_tuple_cost" = "0.01", COST, false, "Accepted; of no effect.";
    "data_checksums" = "on", Kind::Fixed, false, "Shows whether data checksums are turned on for this cluster.";
    "data_directory_mode" = "0700", Kind::Fixed, false, "Shows the mode that pg_recvlogical gives its files.";
    "deadlock_timeout" = "1s", Kind::Int { min: 1, max: i32::MAX as i64, unit: Unit::Ms }, false, "Accepted; of no effect.";
    "debug_parallel_query" = "off", Kind::Enum(&["off", "on", "regress"]), false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "default_statistics_target" = "100", Kind::Int { min: 1, max: 10_000, unit: Unit::None }, false, "Accepted; of no effect.";
    "default_table_access_method" = "heap", Kind::Text, false, "Accepted; of no effect.";
    "default_tablespace" = "", Kind::Text, false, "Accepted; of no effect.";
    "default_text_search_config" = "pg_catalog.english", Kind::SearchConfiguration, false, "Sets the configuration of the text search functions that name none.";
    "default_toast_compression" = "pglz", Kind::Text, false, "Accepted; of no effect.";
    "default_transaction_deferrable" = "off", Kind::Bool, false, "Sets the default deferrable status of new transactions.";
    "default_transaction_isolation" = "serializable", Kind::Isolation, false, "Sets the transaction isolation level of each new transaction.";
    "default_transaction_read_only" = "off", Kind::Bool, true, "Sets the default read-only status of new transactions.";
    "default_with_oids" = "off", Kind::Only, false, "Tables have no OIDs. Dumps of PostgreSQL 11 and before say so.";
    "effective_cache_size" = "4GB", BLOCKS, false, "Accepted; of no effect.";
    "enable_async_append" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_bitmapscan" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_distinct_reordering" = "on", Kind::Bool, false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "enable_gathermerge" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_group_by_reordering" = "on", Kind::Bool, false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "enable_hashagg" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_hashjoin" = "on", Kind::Bool, false, "Lets the planner choose hash joins.";
    "enable_incremental_sort" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_indexonlyscan" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_indexscan" = "on", Kind::Bool, false, "Lets the planner choose index scans.";
    "enable_material" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_memoize" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_mergejoin" = "on", Kind::Bool, false, "Lets the planner choose merge joins.";
    "enable_nestloop" = "on", Kind::Bool, false, "Lets the planner choose nested loops and lookup joins.";
    "enable_parallel_append" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_parallel_hash" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_partition_pruning" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_partitionwise_aggregate" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "enable_partitionwise_join" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "enable_presorted_aggregate" = "on", Kind::Bool, false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "enable_self_join_elimination" = "on", Kind::Bool, false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "enable_seqscan" = "on", Kind::Bool, false, "Lets the planner choose scans of whole tables.";
    "enable_sort" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "enable_tidscan" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "escape_string_warning" = "on", Kind::Bool, false, "Warn about backslash escapes in ordinary string literals.";
    "extra_float_digits" = "1", Kind::Int { min: -15, max: 3, unit: Unit::None }, false, "Sets the number of digits displayed for floating-point values.";
    "force_parallel_mode" = "off", Kind::Text, false, "Accepted; of no effect.";
    "from_collapse_limit" = "8", COUNT, false, "Accepted; of no effect.";
    "fsync" = "on", Kind::Fixed, false, "Forces synchronization of updates to disk.";
    "full_page_writes" = "on", Kind::Fixed, false, "Writes full pages to WAL when first modified after a checkpoint.";
    "geqo" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "geqo_threshold" = "12", COUNT, false, "Accepted; of no effect.";
    "gin_fuzzy_search_limit" = "0", Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::None }, false, "Accepted; of no effect.";
    "gin_pending_list_limit" = "4MB", KIB, false, "Accepted; of no effect.";
    "hash_mem_multiplier" = "2", COST, false, "Accepted; of no effect.";
    "icu_validation_level" = "warning", Kind::Text, false, "Only in a database of PostgreSQL 18. Accepted; of no effect.";
    "hnsw.ef_search" = "40", Kind::Int { min: 1, max: 1000, unit: Unit::None }, false, "Sets the least number of rows that a search of a vector index ranks exactly.";
    "hnsw.iterative_scan" = "off", Kind::Enum(&["off", "relaxed_order", "strict_order"]), false, "Accepted; of no effect.";
    "hnsw.max_scan_tuples" = "20000", Kind::Int { min: 1, max: i32::MAX as i64, unit: Unit::None }, false, "Sets about how many rows a search of a vector index may test before an exact search takes over.";
    "hnsw.scan_mem_multiplier" = "1", Kind::Real { min: 1.0, max: 1000.0 }, false, "Accepted; of no effect.";
    "idle_in_transaction_session_timeout" = "0", MS, false, "Sets the maximum allowed idle time between queries, when in a transaction.";
    "idle_session_timeout" = "0", MS, false, "Sets the maximum allowed idle time between queries, when not in a transaction.";
    "in_hot_standby" = "off", Kind::Fixed, true, "Shows whether hot standby is currently active.";
    "integer_datetimes" = "on", Kind::Fixed, true, "Datetimes are integer based.";
    "is_superuser" = "off", Kind::Fixed, true, "Shows whether the current user is a superuser.";
    "ivfflat.iterative_scan" = "off", Kind::Enum(&["off", "relaxed_order"]), false, "Accepted; of no effect.";
    "ivfflat.max_probes" = "32768", Kind::Int { min: 1, max: 32_768, unit: Unit::None }, false, "Accepted; of no effect.";
    "ivfflat.probes" = "1", Kind::Int { min: 1, max: 32_768, unit: Unit::None }, false, "Accepted; of no effect.";
    "jit" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "jit_above_cost" = "100000", Kind::Text, false, "Accepted; of no effect.";
    "jit_inline_above_cost" = "500000", Kind::Text, false, "Accepted; of no effect.";
    "jit_optimize_above_cost" = "500000", Kind::Text, false, "Accepted; of no effect.";
    "join_collapse_limit" = "8", COUNT, false, "Accepted; of no effect.";
    "lc_collate" = "C", Kind::Fixed, false, "Shows the collation order locale.";
    "lc_ctype" = "C.UTF-8", Kind::Fixed, false, "Shows the character classification and case conversion locale.";
    "lc_messages" = "C", Kind::Text, false, "Sets the language in which messages are displayed.";
    "lc_monetary" = "C", Kind::Text, false, "Sets the locale for formatting monetary amounts.";
    "lc_numeric" = "C", Kind::Text, false, "Sets the locale for formatting numbers.";
    "lc_time" = "C", Kind::Text, false, "Sets the locale for formatting date and time values.";
    "lo_compat_privileges" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "lock_timeout" = "0", MS, false, "Sets the maximum allowed duration of any wait for a lock.";
    "log_duration" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "log_error_verbosity" = "default", Kind::Text, false, "Accepted; of no effect.";
    "log_min_duration_statement" = "-1", Kind::Int { min: -1, max: i32::MAX as i64, unit: Unit::Ms }, false, "Sets the minimum execution time above which all statements will be logged.";
    "log_min_messages" = "warning", LEVELS, false, "Accepted; of no effect.";
    "log_statement" = "none", Kind::Enum(&["none", "ddl", "mod", "all"]), false, "Sets the type of statements logged.";
    "maintenance_work_mem" = "64MB", KIB, false, "Accepted; of no effect.";
    "max_connections" = "100", Kind::Fixed, false, "Sets the maximum number of concurrent connections.";
    "max_function_args" = "100", Kind::Fixed, false, "Shows the maximum number of function arguments.";
    "max_identifier_length" = "63", Kind::Fixed, false, "Shows the maximum identifier length.";
    "max_index_keys" = "32", Kind::Fixed, false, "Shows the maximum number of index keys.";
    "max_parallel_maintenance_workers" = "2", COUNT, false, "Accepted; of no effect.";
    "max_parallel_workers" = "8", COUNT, false, "Accepted; of no effect.";
    "max_parallel_workers_per_gather" = "2", COUNT, false, "Accepted; of no effect.";
    "max_prepared_transactions" = "1000", Kind::Fixed, false, "Sets the maximum number of simultaneously prepared transactions.";
    "max_replication_slots" = "100", Kind::Fixed, false, "Shows the maximum number of replication slots in the cluster.";
    "max_stack_depth" = "2MB", KIB, false, "Accepted; of no effect.";
    "max_wal_senders" = "100", Kind::Fixed, false, "Shows the maximum number of change streams, which is one for each slot.";
    "meridian.advisory_locks" = "cluster", ADVISORY_LOCKS, false, "Says where a database stores its advisory locks. A change applies to all its sessions at once.";
    "meridian.consistency" = "standard", Kind::Enum(&["standard", "external"]), false, "With external, the order of commits agrees with real time, and each waits out the clock's error.";
    "meridian.erasure" = "", Kind::Text, false, "Marks deletions and updates as an erasure with this label, so that a restore repeats them.";
    "meridian.exchanges" = "cost", Kind::Enum(&["cost", "off", "broadcast", "shuffle"]), false, "Says when a join or an aggregate runs in several cells at once.";
    "meridian.force_access_rules" = "off", Kind::Bool, false, "Allows a change of the login rules after which this connection could not log in as it did.";
    "meridian.fragments" = "on", Kind::Bool, false, "Lets parts of a query run in the region that holds their rows.";
    "meridian.may_export" = "off", Kind::Bool, false, "Lets a write store values in a region that may not hold them. It counts in the SET clause of a function, and for the database's owner.";
    "meridian.plain_dump" = "off", Kind::Bool, false, "Lets pg_dump write tables without their localities and policies.";
    "meridian.plain_dump_regions" = "off", Kind::Bool, false, "Keeps the hidden region columns that policies fill in a plain dump.";
    "meridian.query_cores" = "0", Kind::Int { min: 0, max: 64, unit: Unit::None }, false, "Sets on how many cores a hash join or an aggregate runs. With 0 a large one runs on all.";
    "meridian.query_memory" = "256MB", Kind::Int { min: 1024, max: i32::MAX as i64, unit: Unit::Kib }, false, "Sets the memory that the sorts, joins and groups of one query may hold together.";
    "meridian.read_from" = "cost", Kind::Enum(&["cost", "rows", "columns"]), false, "Says whether scans read the rows of a table or its columnar replica.";
    "meridian.region_round_trip" = "0", Kind::Int { min: 0, max: 10_000, unit: Unit::Ms }, false, "Sets the planner's estimate of a round trip to another region; 0 takes the measured ones.";
    "meridian.slot_retention" = "1d", Kind::Int { min: 1, max: 30 * 86_400, unit: Unit::Seconds }, false, "Sets how far a new replication slot may fall behind before it is lost.";
    "meridian.snapshot_region" = "", Kind::Text, false, "Limits READ ONLY transactions to the rows of one region or super region, for the initial copy of a change stream.";
    "min_parallel_index_scan_size" = "512kB", BLOCKS, false, "Accepted; of no effect.";
    "min_parallel_table_scan_size" = "8MB", BLOCKS, false, "Accepted; of no effect.";
    "parallel_leader_participation" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "parallel_setup_cost" = "1000", COST, false, "Accepted; of no effect.";
    "parallel_tuple_cost" = "0.1", COST, false, "Accepted; of no effect.";
    "password_encryption" = "scram-sha-256", Kind::Only, false, "Chooses the algorithm for encrypting passwords.";
    "pg_trgm.similarity_threshold" = "0.3", SHARE, false, "Sets the similarity from which the operator % holds.";
    "pg_trgm.strict_word_similarity_threshold" = "0.5", SHARE, false, "Sets the similarity from which the operator <<% holds.";
    "pg_trgm.word_similarity_threshold" = "0.6", SHARE, false, "Sets the similarity from which the operator <% holds.";
    "pgaudit.log" = "none", Kind::AuditClasses, false, "Lists the classes of statements that the audit log records.";
    "pgaudit.log_catalog" = "on", Kind::Bool, false, "Also records statements that read only system catalogs.";
    "pgaudit.log_client" = "off", Kind::Bool, false, "Sends each audit line to the client too.";
    "pgaudit.log_level" = "log", Kind::Enum(&["debug5", "debug4", "debug3", "debug2", "debug1", "debug", "info", "notice", "warning", "log"]), false, "Sets the level of the messages of pgaudit.log_client.";
    "pgaudit.log_parameter" = "off", Kind::Bool, false, "Accepted; of no effect.";
    "pgaudit.log_parameter_max_size" = "0", Kind::Int { min: 0, max: i32::MAX as i64, unit: Unit::None }, false, "Accepted; of no effect.";
    "pgaudit.log_relation" = "off", Kind::Bool, false, "Writes one audit line for each relation that a statement reads or writes.";
    "pgaudit.log_rows" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "pgaudit.log_statement" = "on", Kind::Bool, false, "Puts the statement, without its literals, into audit lines.";
    "pgaudit.log_statement_once" = "off", Kind::Bool, false, "Puts the statement only into the first of its audit lines.";
    "pgaudit.role" = "", Kind::Text, false, "Names the role whose grants select the tables and columns that the audit log records.";
    "plan_cache_mode" = "auto", Kind::Enum(&["auto", "force_generic_plan", "force_custom_plan"]), false, "Says whether a statement with parameters is planned for their values.";
    "plpgsql.check_asserts" = "on", Kind::Bool, false, "Lets ASSERT check its condition.";
    "plpgsql.extra_errors" = "none", EXTRA_CHECKS, false, "Lists the further checks of PL/pgSQL that raise an error.";
    "plpgsql.extra_warnings" = "none", EXTRA_CHECKS, false, "Lists the further checks of PL/pgSQL that warn.";
    "plpgsql.print_strict_params" = "off", Kind::Bool, false, "Shows the parameters of a statement in the errors of INTO STRICT.";
    "plpgsql.variable_conflict" = "error", Kind::Enum(&["error", "use_variable", "use_column"]), false, "Says what a name means that is both a variable and a column.";
    "quote_all_identifiers" = "off", Kind::Bool, false, "When generating SQL fragments, quote all identifiers.";
    "random_page_cost" = "4", COST, false, "Accepted; of no effect.";
    "reserved_connections" = "0", Kind::Fixed, false, "Only in a database of PostgreSQL 18. Shows the connection slots that are reserved for other roles than superusers.";
    "restrict_nonsystem_relation_kind" = "", Kind::Several(&["view", "foreign-table"]), false, "Prohibits access to non-system relations of specified kinds.";
    "role" = "none", Kind::Text, false, "Sets the current role.";
    "row_security" = "on", Kind::Bool, false, "Enable row security.";
    "scram_iterations" = "4096", Kind::Fixed, true, "Only in a database of PostgreSQL 18. Shows the iterations with which passwords are hashed.";
    "search_path" = "\"$user\", public", Kind::Path, false, "Sets the schema search order for names that are not schema-qualified.";
    "seq_page_cost" = "1", COST, false, "Accepted; of no effect.";
    "server_encoding" = "UTF8", Kind::Fixed, true, "Shows the server (database) character set encoding.";
    "server_version" = "15.8", Kind::Fixed, true, "Shows the server version, which is 18.6 in a database of PostgreSQL 18.";
    "server_version_num" = "150008", Kind::Fixed, false, "Shows the server version as an integer.";
    "session_authorization" = "", Kind::Fixed, true, "Sets the session user name.";
    "session_preload_libraries" = "", Kind::Several(crate::session::explaining::auto_explain::LIBRARIES), false, "Accepted; of no effect.";
    "session_replication_role" = "origin", Kind::Enum(&["origin", "replica", "local"]), false, "With replica, the session's writes do not keep foreign keys, and fire only triggers that are enabled for it.";
    "shared_buffers" = "128MB", Kind::Fixed, false, "Sets the number of shared memory buffers used by the server.";
    "ssl" = "on", Kind::Fixed, false, "Enables SSL connections.";
    "standard_conforming_strings" = "on", Kind::Only, true, "Causes '...' strings to treat backslashes literally.";
    "statement_timeout" = "0", MS, false, "Sets the maximum allowed duration of any statement.";
    "superuser_reserved_connections" = "3", Kind::Fixed, false, "Sets the number of connection slots reserved for superusers.";
    "synchronize_seqscans" = "on", Kind::Bool, false, "Accepted; of no effect.";
    "synchronous_commit" = "on", Kind::Enum(&["on", "local", "remote_write", "remote_apply", "off"]), false, "Every commit is durable on a quorum, whatever this says.";
    "tcp_keepalives_count" = "0", COUNT, false, "Unanswered TCP keep-alives that end the connection; 0 means 4.";
    "tcp_keepalives_idle" = "0", SECONDS, false, "Silence before the first TCP keep-alive; 0 means 60 s.";
    "tcp_keepalives_interval" = "0", SECONDS, false, "Time between TCP keep-alives; 0 means 15 s.";
    "tcp_user_timeout" = "0", MS, false, "Time for the client to acknowledge sent data; 0 leaves it to the kernel.";
    "temp_buffers" = "8MB", BLOCKS, false, "Accepted; of no effect.";
    "temp_file_limit" = "-1", Kind::Int { min: -1, max: i32::MAX as i64, unit: Unit::Kib }, false, "Limits the temporary files of one query; -1 leaves the fixed limit of 10 GiB.";
    "temp_tablespaces" = "", Kind::Text, false, "Accepted; of no effect.";
    "transaction_deferrable" = "off", Kind::Bool, false, "Whether to defer a read-only serializable transaction until it can be executed with no possible serialization failures.";
    "transaction_isolation" = "serializable", Kind::Isolation, false, "Sets the current transaction's isolation level.";
    "transaction_read_only" = "off", Kind::Bool, false, "Sets the current transaction's read-only status.";
    "transaction_timeout" = "0", MS, false, "Sets the maximum allowed duration of any transaction; then the session ends.";
    "transform_null_equals" = "off", Kind::Only, false, "Treats \"expr=NULL\" as \"expr IS NULL\".";
    "vacuum_cost_delay" = "0", Kind::Delay, false, "Accepted; of no effect.";
    "wal_level" = "logical", Kind::Fixed, false, "Sets the level of information written to the WAL.";
    "wal_sender_timeout" = "1min", MS, false, "Ends a change stream whose consumer has been silent for this long; 0 never does.";
    "work_mem" = "4MB", KIB, false, "Accepted; of no effect.";
    "xmlbinary" = "base64", Kind::Text, false, "Accepted; of no effect.";
    "xmloption" = "content", Kind::Enum(&["content", "document"]), false, "Sets whether xml values must be documents, or may be content fragments.";
}

/// The parameters that a database of PostgreSQL 15 lacks.
pub const OF_18: &[&str] = &[
    "debug_parallel_query",
    "enable_distinct_reordering",
    "enable_group_by_reordering",
    "enable_presorted_aggregate",
    "enable_self_join_elimination",
    "icu_validation_level",
    "reserved_connections",
    "scram_iterations",
];

/// Finds a parameter by its name in any case.
pub fn find(name: &str) -> Option<&'static Parameter> {
    PARAMETERS.iter().find(|p| p.name.eq_ignore_ascii_case(name))
}

/// Whether a lower-case name is that of a characteristic of the current transaction, which has its default in `default_NAME`.
pub fn is_of_transaction(name: &str) -> bool {
    matches!(name, "transaction_deferrable" | "transaction_isolation" | "transaction_read_only")
}

/// Qualifies the name of a predefined text search configuration.
fn search_configuration(name: &str) -> String {
    let is_bare =
        !name.contains('.') && datum::search::predefined_named(datum::TypeId::REGCONFIG, name).is_some();
    if is_bare { format!("pg_catalog.{}", name.to_ascii_lowercase()) } else { name.to_owned() }
}

fn invalid(p: &Parameter, value: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_PARAMETER_VALUE,
        format!("invalid value for parameter \"{}\": \"{value}\"", p.name),
    )
}

pub fn parse_bool(text: &str) -> Option<bool> {
    let t = text.trim().to_ascii_lowercase();
    // Any unambiguous prefix, as PostgreSQL's parse_bool.
    match t.as_str() {
        "1" => Some(true),
        "0" => Some(false),
        "on" => Some(true),
        "of" | "off" => Some(false),
        _ if !t.is_empty() && ("true".starts_with(&t) || "yes".starts_with(&t)) => Some(true),
        _ if !t.is_empty() && ("false".starts_with(&t) || "no".starts_with(&t)) => Some(false),
        _ => None,
    }
}

/// A number with an optional unit, in the parameter's unit.
fn parse_int(text: &str, unit: Unit) -> Option<i64> {
    let value = parse_number(text, unit)?.round();
    (value.abs() < 9e15).then_some(value as i64)
}

/// The milliseconds of a `Kind::Delay`.
pub fn delay_ms(text: &str) -> Option<f64> {
    Some((parse_number(text, Unit::Ms)? * 1e3).round() / 1e3)
}

fn parse_number(text: &str, unit: Unit) -> Option<f64> {
    let t = text.trim();
    let split = t.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(t.len());
    let number: f64 = t[..split].trim().parse().ok()?;
    let suffix = &t[split..];
    let factor = match (unit, suffix) {
        (_, "") => 1.0,
        (Unit::Ms, "us") => 0.001,
        (Unit::Ms, "ms") => 1.0,
        (Unit::Ms, "s") => 1e3,
        (Unit::Ms, "min") => 6e4,
        (Unit::Ms, "h") => 36e5,
        (Unit::Ms, "d") => 864e5,
        (Unit::Seconds, "ms") => 0.001,
        (Unit::Seconds, "s") => 1.0,
        (Unit::Seconds, "min") => 60.0,
        (Unit::Seconds, "h") => 3600.0,
        (Unit::Seconds, "d") => 86_400.0,
        (Unit::Kib, "B") => 1.0 / 1024.0,
        (Unit::Kib, "kB") => 1.0,
        (Unit::Kib, "MB") => 1024.0,
        (Unit::Kib, "GB") => 1024.0 * 1024.0,
        (Unit::Kib, "TB") => 1024.0 * 1024.0 * 1024.0,
        (Unit::Blocks, "kB") => 1.0 / 8.0,
        (Unit::Blocks, "MB") => 128.0,
        (Unit::Blocks, "GB") => 128.0 * 1024.0,
        (Unit::Blocks, "TB") => 128.0 * 1024.0 * 1024.0,
        _ => return None,
    };
    Some(number * factor)
}

/// As SHOW prints it: in the greatest unit that divides it.
pub fn show_int(value: i64, unit: Unit) -> String {
    let units: &[(i64, &str)] = match unit {
        Unit::None => return value.to_string(),
        Unit::Ms => &[(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms")],
        Unit::Seconds => &[(86_400, "d"), (3600, "h"), (60, "min"), (1, "s")],
        Unit::Kib => &[(1 << 30, "TB"), (1 << 20, "GB"), (1 << 10, "MB"), (1, "kB")],
        Unit::Blocks => &[(1 << 27, "TB"), (1 << 17, "GB"), (1 << 7, "MB")],
    };
    if value <= 0 {
        return value.to_string();
    }
    match units.iter().find(|(n, _)| value % n == 0) {
        Some((n, name)) => format!("{}{name}", value / n),
        None => format!("{}kB", value * 8),
    }
}

/// The number that a checked value of an integer parameter stands for.
pub fn int_value(p: &Parameter, text: &str) -> i64 {
    match p.kind {
        Kind::Int { unit, .. } => parse_int(text, unit).unwrap_or(0),
        _ => 0,
    }
}

impl Parameter {
    pub fn is_of_database(&self) -> bool {
        matches!(self.kind, Kind::Database { .. })
    }

    /// Checks a value for ALTER DATABASE.
    ///
    /// # Errors
    /// As `check`.
    pub fn check_for_database(&self, values: &[String]) -> SqlResult<String> {
        let kind =
            if let Kind::Database { choices, .. } = self.kind { Kind::Enum(choices) } else { self.kind };
        Parameter { kind, ..*self }.check(values, self.default)
    }

    /// Checks a value and gives it as SHOW prints it.
    ///
    /// # Errors
    /// 22023, 55P02 or 0A000, for the client.
    pub fn check(&self, values: &[String], current: &str) -> SqlResult<String> {
        let one = || self.only_value(values);
        match self.kind {
            Kind::Fixed => Err(SqlError::new(
                SqlState::CANT_CHANGE_RUNTIME_PARAM,
                format!("parameter \"{}\" cannot be changed", self.name),
            )),
            Kind::Only => self.check_default(one()?),
            Kind::Bool => self.check_bool(one()?),
            Kind::Int { min, max, unit } => {
                let text = one()?;
                let number = parse_int(text, unit).ok_or_else(|| invalid(self, text))?;
                Ok(show_int(self.within(number, min, max)?, unit))
            }
            Kind::Real { min, max } => {
                let text = one()?;
                let number: f64 = text.trim().parse().map_err(|_| invalid(self, text))?;
                Ok(self.within(number, min, max)?.to_string())
            }
            Kind::Delay => {
                let text = one()?;
                let ms =
                    self.within(delay_ms(text).ok_or_else(|| invalid(self, text))?, 0.0, i32::MAX.into())?;
                Ok(if ms.fract() == 0.0 {
                    show_int(ms as i64, Unit::Ms)
                } else {
                    format!("{:.0}us", ms * 1e3)
                })
            }

            Kind::Enum(names) => {
                let v = one()?.trim().to_ascii_lowercase();
                if names.contains(&v.as_str()) {
                    return Ok(v);
                }
                Err(invalid(self, &v).with_hint(format!("Available values: {}.", names.join(", "))))
            }
            Kind::Several(names) => {
                let list = values.join(", ");
                let is_known = split_idents(&list).iter().all(|name| names.contains(&name.as_str()));
                if is_known { Ok(list) } else { Err(invalid(self, &list)) }
            }
            Kind::AuditClasses => {
                let list = values.join(", ");
                match Classes::parse(&list) {
                    Some(_) => Ok(list),
                    None => Err(invalid(self, &list).with_hint(CLASSES_HINT)),
                }
            }

            Kind::Text | Kind::Database { .. } => Ok(values.join(", ")),
            Kind::SearchConfiguration => Ok(search_configuration(one()?)),
            Kind::Path => Ok(values.iter().map(|v| quote_ident(v)).collect::<Vec<_>>().join(", ")),
            Kind::Encoding => {
                let v = one()?;
                let encoding = datum::encoding::Encoding::named(v).ok_or_else(|| invalid(self, v))?;
                Ok(encoding.supported()?.name().to_owned())
            }
            Kind::Isolation => {
                let name = one()?;
                let level = IsolationLevel::named(name).map(|level| level.name().to_owned());
                level.ok_or_else(|| invalid(self, name).with_hint(IsolationLevel::HINT))
            }
            Kind::DateStyle => date_style(values, current).ok_or_else(|| invalid(self, &values.join(", "))),
            Kind::TimeZone => {
                let v = one()?;
                time_zone(v).ok_or_else(|| invalid(self, v))
            }
        }
    }

    fn only_value<'v>(&self, values: &'v [String]) -> SqlResult<&'v str> {
        let [value] = values else {
            let text = format!("SET {} takes only one argument", self.name);
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        };
        Ok(value)
    }

    /// Accepts only a spelling of the default.
    fn check_default(&self, value: &str) -> SqlResult<String> {
        let is_default = match (parse_bool(value), parse_bool(self.default)) {
            (Some(given), Some(default)) => given == default,
            _ => value.eq_ignore_ascii_case(self.default),
        };
        if !is_default {
            return Err(SqlError::unsupported(format!("{} = {value} is not supported", self.name)));
        }
        Ok(self.default.to_owned())
    }

    fn check_bool(&self, value: &str) -> SqlResult<String> {
        let Some(is_on) = parse_bool(value) else {
            let text = format!("parameter \"{}\" requires a Boolean value", self.name);
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        };
        Ok(if is_on { "on" } else { "off" }.to_owned())
    }

    fn within<T: Copy + PartialOrd + std::fmt::Display>(&self, number: T, min: T, max: T) -> SqlResult<T> {
        if (min..=max).contains(&number) {
            return Ok(number);
        }
        let text =
            format!("{number} is outside the valid range for parameter \"{}\" ({min} .. {max})", self.name);
        Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text))
    }
}

/// A zone's name as SHOW prints it; a number is hours (or an interval's text) east of Greenwich.
fn time_zone(text: &str) -> Option<String> {
    let t = text.trim();
    if t.eq_ignore_ascii_case("local") || t.eq_ignore_ascii_case("default") || t.eq_ignore_ascii_case("utc") {
        return Some("UTC".to_owned());
    }
    if let Ok(hours) = t.parse::<f64>() {
        if hours.abs() > 15.0 {
            return None;
        }
        let minutes = (hours * 60.0).round() as i64;
        let sign = |m: i64| if m < 0 { '-' } else { '+' };
        let (h, m) = (minutes.abs() / 60, minutes.abs() % 60);
        let digits = if m == 0 { format!("{h:02}") } else { format!("{h:02}:{m:02}") };
        return Some(format!("<{}{digits}>{}{digits}", sign(minutes), sign(-minutes)));
    }
    datum::datetime::Zone::by_name(t).map(|_| t.to_owned())
}

/// `ISO, MDY` and its kin: a style, an order, or both; what is missing stays (or follows from the style).
fn date_style(values: &[String], current: &str) -> Option<String> {
    let (mut style, mut order) = match current.split_once(", ") {
        Some((s, o)) => (s.to_owned(), o.to_owned()),
        None => ("ISO".to_owned(), "MDY".to_owned()),
    };
    let mut order_given = false;
    for item in values.iter().flat_map(|v| v.split(',')).map(|v| v.trim().to_ascii_lowercase()) {
        match item.as_str() {
            "iso" => style = "ISO".into(),
            "sql" => style = "SQL".into(),
            "german" => {
                style = "German".into();
                if !order_given {
                    order = "DMY".into();
                }
            }
            "default" => (style, order) = ("ISO".into(), "MDY".into()),
            s if s.starts_with("postgres") => style = "Postgres".into(),
            "ymd" => (order, order_given) = ("YMD".into(), true),
            s if s == "dmy" || s.starts_with("euro") => (order, order_given) = ("DMY".into(), true),
            s if s == "mdy" || s == "us" || s.starts_with("noneuro") => {
                (order, order_given) = ("MDY".into(), true)
            }
            _ => return None,
        }
    }
    Some(format!("{style}, {order}"))
}

/// Quotes an identifier if it needs it.
pub fn quote_ident(name: &str) -> Cow<'_, str> {
    let plain = name
        .chars()
        .enumerate()
        .all(|(i, c)| c == '_' || c.is_ascii_lowercase() || (i > 0 && (c.is_ascii_digit() || c == '$')));
    if plain && !name.is_empty() {
        Cow::Borrowed(name)
    } else {
        Cow::Owned(format!("\"{}\"", name.replace('"', "\"\"")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(name: &str, value: &str) -> Result<String, &'static str> {
        let p = find(name).unwrap();
        p.check(&[value.to_owned()], p.default).map_err(|e| e.code().label())
    }

    #[test]
    fn values_are_shown_as_postgres_shows_them() {
        assert_eq!(check("statement_timeout", "5000").unwrap(), "5s");
        assert_eq!(check("statement_timeout", "1500").unwrap(), "1500ms");
        assert_eq!(check("lock_timeout", "2min").unwrap(), "2min");
        assert_eq!(check("work_mem", "8192").unwrap(), "8MB");
        assert_eq!(check("jit", "ye").unwrap(), "on");
        assert_eq!(check("default_transaction_isolation", "READ COMMITTED").unwrap(), "read committed");
        assert_eq!(check("datestyle", "German").unwrap(), "German, DMY");
        assert_eq!(check("datestyle", "sql, dmy").unwrap(), "SQL, DMY");
    }

    #[test]
    fn bad_values_have_their_codes() {
        assert_eq!(check("statement_timeout", "-1"), Err("22023"));
        assert_eq!(check("statement_timeout", "5 parsecs"), Err("22023"));
        assert_eq!(check("extra_float_digits", "4"), Err("22023"));
        assert_eq!(check("server_version", "16"), Err("55P02"));
        assert_eq!(check("client_encoding", "JOHAB"), Err("0A000"));
        assert_eq!(check("standard_conforming_strings", "off"), Err("0A000"));
    }

    #[test]
    fn every_default_is_a_valid_value_shown_as_it_stands() {
        for p in PARAMETERS.iter().filter(|p| !matches!(p.kind, Kind::Fixed | Kind::Path)) {
            assert_eq!(p.check(&[p.default.to_owned()], p.default).unwrap(), p.default, "{}", p.name);
        }
    }

    #[test]
    fn a_path_is_split_by_postgres_quoting() {
        assert_eq!(split_idents("\"$user\", Public,\"a\"\"b\""), ["$user", "public", "a\"b"]);
    }
}
