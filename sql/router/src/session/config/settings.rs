//! A session's settings: SET, SET LOCAL, RESET, with the scope of transactions and savepoints.
//!
//! Two layers over the defaults: `session` lives on after commit, `local` until the end of the transaction. Both are
//! shared maps, so that a savepoint keeps a copy for the price of two counters.

mod overlay;

use super::parameter::{self, Kind, PARAMETERS, Parameter};
use crate::audit::options as audit;
use crate::session::explaining::auto_explain;
use crate::session::monitoring::statement_log::LogLevel;
use crate::session::plans::prepared::PlanCacheMode;
use crate::session::transactions::isolation::{self, Levels};
use crate::wire::keepalive::Keepalive;
use datum::context::{DateOrder, DateStyle, IntervalStyle};
use datum::encoding::Encoding;
use planner::parse::ddl::IsolationLevel;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::SettingRow;
use tables::error::{SqlError, SqlResult, SqlState};

type Layer = Arc<BTreeMap<String, String>>;

/// What statements need of the settings, ready to use.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Derived {
    /// `None`: no limit.
    pub statement_timeout: Option<Duration>,
    pub transaction_timeout: Option<Duration>,
    pub lock_timeout: Option<Duration>,
    pub idle_in_transaction_timeout: Option<Duration>,
    pub idle_session_timeout: Option<Duration>,
    pub connection_check_interval: Option<Duration>,
    pub keepalive: Keepalive,
    /// The label of the request, while deletions and updates are marked as an erasure.
    pub erasure: Option<Arc<str>>,
    pub query_memory_bytes: usize,
    /// `None`: only the fixed limit applies to temporary files.
    pub spill_bytes_max: Option<u64>,
    pub region_round_trip_ms: u32,
    pub vector_candidates_min: u32,
    pub vector_entries_max: u32,
    /// `None`: by cost.
    pub read_from: Option<planner::plan::Store>,
    pub time_zone: Arc<str>,
    pub date_style: DateStyle,
    pub date_order: DateOrder,
    pub interval_style: IntervalStyle,
    pub bytea_escape: bool,
    /// `None`: it needs no conversion.
    pub client_encoding: Option<Encoding>,
    pub extra_float_digits: i32,
    pub default_read_only: bool,
    pub default_deferrable: bool,
    pub default_isolation: IsolationLevel,
    /// New transactions ask for external consistency.
    pub is_external: bool,
    /// Least severity of messages that go to the client: 0 all, 1 warnings, 2 errors only.
    pub min_messages: u8,
    pub log_statement: LogLevel,
    /// `None`: no statement is logged as slow.
    pub log_min_duration: Option<Duration>,
    /// `None`: no plan is logged.
    pub auto_explain: Option<Arc<auto_explain::Options>>,
    /// `None`: the session is not audited.
    pub(crate) audit: Option<Arc<audit::Options>>,
    pub plan_cache_mode: PlanCacheMode,
}

/// The purpose of a session, which is fixed when it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackendType {
    Client,
    /// A connection with `replication=database`.
    Sender,
    /// Applies the changes of a subscription.
    Worker,
    /// Deletes expired rows.
    Expiry,
    CronLauncher,
    CronJob,
}

impl BackendType {
    /// The name in `pg_stat_activity`; `None` for an ordinary client.
    pub(crate) fn name(self) -> Option<&'static str> {
        match self {
            BackendType::Client => None,
            BackendType::Sender => Some("walsender"),
            BackendType::Worker => Some("logical replication worker"),
            BackendType::Expiry => Some("expiry worker"),
            BackendType::CronLauncher => Some("pg_cron launcher"),
            BackendType::CronJob => Some("pg_cron"),
        }
    }
}

/// See the module.
pub struct Settings {
    pub backend_type: BackendType,
    /// That of the session's database.
    pub(crate) postgres_version: datum::PostgresVersion,
    session: Layer,
    local: Layer,
    /// What RESET goes back to: given at start-up.
    reset: Layer,
    at_begin: Option<Layer>,
    savepoints: Vec<(Layer, Layer)>,
    derived: Derived,
    /// Apart from the layers, so that choosing a level costs no plan its shortcut.
    pub(crate) levels: Levels,
    /// What `txid_current()` has answered in this transaction.
    pub(crate) transaction_id: Option<i64>,
    /// What `pg_export_snapshot()` answers in this statement and transaction.
    pub(crate) exported: Option<kv::Timestamp>,
    /// The transaction has called `meridian_commit_timestamp()`.
    pub(crate) has_read_commit_timestamp: bool,
    /// The transaction has run a statement that can delete or overwrite rows while `meridian.erasure` was not set.
    pub(crate) has_unmarked_changes: bool,
    /// A setting has got a value that may come from a row, and the `ReadTracker` has not been told yet.
    pub(crate) has_computed_value: bool,
    /// The client has named a setting of pgaudit at start-up, which overrides the stored one.
    pub(crate) has_own_audit_settings: bool,
    /// Names of reported parameters that changed since the client was last told.
    changed: Vec<&'static str>,
    /// Another one after each change that may make a cached plan wrong. Only the same values get the same number again.
    version: u64,
    versions: u64,
    overlays: overlay::Overlays,
}

/// The values at one moment of a statement.
pub struct Saved {
    session: Layer,
    local: Layer,
}

impl Default for Settings {
    fn default() -> Self {
        Settings::new()
    }
}

impl Settings {
    pub fn new() -> Settings {
        let empty = Layer::default();
        let mut out = Settings {
            backend_type: BackendType::Client,
            postgres_version: Default::default(),
            session: empty.clone(),
            local: empty.clone(),
            reset: empty,
            at_begin: None,
            savepoints: Vec::new(),
            derived: Derived::default(),
            transaction_id: None,
            exported: None,
            has_read_commit_timestamp: false,
            has_unmarked_changes: false,
            has_computed_value: false,
            has_own_audit_settings: false,
            levels: Levels::default(),
            changed: Vec::new(),
            version: 0,
            versions: 0,
            overlays: Default::default(),
        };
        out.derive();
        out
    }
    /// Sets a value that the server decides itself (`is_superuser`), or a start-up option; RESET keeps it.
    pub fn set_initial(&mut self, name: &str, value: String) {
        Arc::make_mut(&mut self.reset).insert(name.to_ascii_lowercase(), value);
        self.refresh(name);
    }
    /// Takes on the version of the session's database, at log-in and after ALTER DATABASE.
    pub(crate) fn follow_version(&mut self, version: datum::PostgresVersion) {
        if std::mem::replace(&mut self.postgres_version, version) != version {
            let (text, number) = version.server_version();
            self.set_initial("server_version", text.to_owned());
            self.set_initial("server_version_num", number.to_owned());
        }
    }
    fn has(&self, p: &Parameter) -> bool {
        self.postgres_version.is_18() || !parameter::OF_18.contains(&p.name)
    }
    /// Whether the client is told of the parameter's changes.
    fn reports(&self, p: &Parameter) -> bool {
        if p.name == "search_path" { self.postgres_version.is_18() } else { p.reported && self.has(p) }
    }
    /// A start-up option from the client.
    ///
    /// # Errors
    /// As `set`.
    pub fn set_startup(&mut self, name: &str, value: &str) -> SqlResult<()> {
        let value = match parameter::find(name) {
            // It is a list already, and keeps its spelling.
            Some(p) if matches!(p.kind, Kind::Path) => value.to_owned(),
            Some(p) => p.check(&[value.to_owned()], self.value_of(p))?,
            None if name.contains('.') => value.to_owned(),
            None => return Err(unknown(name)),
        };
        self.set_initial(name, value);
        Ok(())
    }

    /// The value that the session began with, unless that is the default.
    pub fn initial(&self, key: &str) -> Option<&str> {
        self.reset.get(key).map(String::as_str)
    }

    fn lookup(&self, key: &str) -> Option<&String> {
        self.local.get(key).or_else(|| self.session.get(key)).or_else(|| self.reset.get(key))
    }
    fn value_of(&self, p: &Parameter) -> &str {
        match p.kind {
            Kind::Isolation if p.name == isolation::CURRENT => return self.isolation().name(),
            Kind::Isolation => return self.default_isolation().name(),
            // The catalog has the value, and `SessionShared::database_setting` reads it.
            Kind::Database { .. } => return p.default,
            Kind::Bool if p.name == "transaction_deferrable" => {
                return if self.is_deferrable() { "on" } else { "off" };
            }
            _ => {}
        }
        self.lookup(&p.name.to_ascii_lowercase()).map_or(p.default, String::as_str)
    }

    /// Whether the present transaction is DEFERRABLE. A statement outside of a block follows the default.
    pub fn is_deferrable(&self) -> bool {
        let chosen = self.local.get("transaction_deferrable").map(|value| value == "on");
        chosen.or(self.levels.began_deferrable).unwrap_or(self.derived.default_deferrable)
    }

    /// The value as SHOW prints it; `None`: no such parameter.
    pub fn get(&self, name: &str) -> Option<String> {
        match parameter::find(name) {
            Some(p) => self.has(p).then(|| self.value_of(p).to_owned()),
            None => self.lookup(&name.to_ascii_lowercase()).cloned(),
        }
    }
    pub fn derived(&self) -> &Derived {
        &self.derived
    }
    pub fn version(&self) -> u64 {
        self.version
    }
    pub fn methods(&self) -> planner::Methods {
        let is_on = |name| self.lookup(name).is_none_or(|value| value != "off");
        planner::Methods {
            hash_join: is_on("enable_hashjoin"),
            merge_join: is_on("enable_mergejoin"),
            nested_loop: is_on("enable_nestloop"),
            seq_scan: is_on("enable_seqscan"),
            index_scan: is_on("enable_indexscan"),
            fragments: is_on("meridian.fragments"),
            region_round_trip_ms: self.derived.region_round_trip_ms,
            read_from: self.derived.read_from,
            vector_candidates_min: self.derived.vector_candidates_min,
            vector_entries_max: self.derived.vector_entries_max,
        }
    }
    /// The rows that a query may read in the session's task before it goes to DataFusion. Tests lower it, to reach both executors.
    pub fn operator_rows_max(&self) -> usize {
        use tables::compiled::operators::ROWS_MAX;

        let asks_for_datafusion = self.lookup("meridian.query_cores").is_some_and(|cores| cores != "0")
            || self.lookup("meridian.exchanges").is_some_and(|way| way == "broadcast" || way == "shuffle");
        let of_test = self.lookup("meridian_test.operator_rows").and_then(|rows| rows.parse().ok());
        if asks_for_datafusion { 0 } else { of_test.unwrap_or(ROWS_MAX).min(ROWS_MAX) }
    }
    pub fn row_security(&self) -> bool {
        self.lookup("row_security").is_none_or(|value| value != "off")
    }
    /// Whether the session's writes ignore foreign keys.
    pub fn is_replica(&self) -> bool {
        self.lookup("session_replication_role").is_some_and(|value| value == "replica")
    }
    pub fn restricts_views(&self) -> bool {
        let kinds = self.get("restrict_nonsystem_relation_kind").unwrap_or_default();
        parameter::split_idents(&kinds).iter().any(|kind| kind == "view")
    }
    /// The region to whose rows the transaction is limited. A transaction that may write must see all rows, to check constraints.
    pub fn snapshot_region(&self) -> Option<Arc<str>> {
        let region = self.lookup(parameter::SNAPSHOT_REGION)?.as_str();
        let is_read_only = self.local.get("transaction_read_only")? == "on";
        (is_read_only && !["", parameter::ALL_REGIONS].contains(&region)).then(|| region.into())
    }
    pub fn search_path(&self) -> Vec<String> {
        parameter::split_idents(&self.get("search_path").unwrap_or_default())
    }
    /// SET [LOCAL] name = values; `None`: DEFAULT.
    ///
    /// # Errors
    /// 42704 for an unknown name; the value's own.
    pub fn set(&mut self, name: &str, values: Option<&[String]>, local: bool) -> SqlResult<()> {
        let key = name.to_ascii_lowercase();
        if key == isolation::CURRENT {
            return self.keep_isolation(values);
        }
        if key == catalog::erasure::SETTING && values.is_some_and(|values| !values.concat().is_empty()) {
            self.require_no_unmarked_changes()?;
        }

        let value = match (parameter::find(name).filter(|p| self.has(p)), values) {
            (Some(p), Some(v)) => Some(p.check(v, self.value_of(p))?),
            (Some(p), None) => {
                if matches!(p.kind, Kind::Fixed) {
                    return Err(SqlError::new(
                        SqlState::CANT_CHANGE_RUNTIME_PARAM,
                        format!("parameter \"{}\" cannot be changed", p.name),
                    ));
                }
                Some(self.reset.get(&key).cloned().unwrap_or_else(|| p.default.to_owned()))
            }
            // A name with a dot is a placeholder of the application's own. Once named, it exists until the session ends.
            (None, values) if name.contains('.') => {
                let initial = Arc::make_mut(&mut self.reset).entry(key.clone()).or_default();
                Some(values.map_or_else(|| initial.clone(), |values| values.join(", ")))
            }
            (None, _) => return Err(unknown(name)),
        };
        self.set_checked(&key, value, local);
        Ok(())
    }

    /// A late mark would give the erasure ledger no entries for the earlier changes, and a restore would bring those rows back.
    fn require_no_unmarked_changes(&self) -> SqlResult<()> {
        if !self.has_unmarked_changes {
            return Ok(());
        }
        let text = "meridian.erasure must be set before the transaction deletes or updates rows";
        Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text)
            .with_hint("Roll back, and set it right after BEGIN."))
    }

    /// Notes that a setting's new value is no constant. Only the settings in which applications keep their own data count.
    pub fn note_computed(&mut self, name: &str) {
        self.has_computed_value |= parameter::find(name).is_none_or(|known| known.name == "application_name");
    }

    /// Sets a value that was checked elsewhere, or removes it.
    pub fn set_checked(&mut self, key: &str, value: Option<String>, local: bool) {
        if self.at_begin.is_none() {
            self.at_begin = Some(self.session.clone());
        }
        if local || key == "transaction_deferrable" {
            Arc::make_mut(&mut self.local).insert(key.to_owned(), value.unwrap_or_default());
        } else {
            Arc::make_mut(&mut self.local).remove(key);
            let session = Arc::make_mut(&mut self.session);
            match value {
                Some(v) => session.insert(key.to_owned(), v),
                None => session.remove(key),
            };
        }
        self.refresh(key);
    }
    /// RESET ALL, except for the keys in `kept`.
    pub fn reset_all(&mut self, kept: &[&str]) {
        if self.at_begin.is_none() {
            self.at_begin = Some(self.session.clone());
        }
        // The transaction's own characteristics stay.
        let keep = |l: &Layer| -> Layer {
            Arc::new(
                l.iter()
                    .filter(|(k, _)| parameter::is_of_transaction(k) || kept.contains(&k.as_str()))
                    .map(|(k, v)| (k.clone(), v.clone()))
                    .collect(),
            )
        };
        (self.session, self.local) = (keep(&self.session), keep(&self.local));
        self.refresh_all();
    }
    /// The transaction ends.
    pub fn end_transaction(&mut self, committed: bool) {
        self.savepoints.clear();
        (self.levels.of_block, self.levels.began_deferrable) = (None, None);
        (self.transaction_id, self.exported) = (None, None);
        (self.has_read_commit_timestamp, self.has_unmarked_changes) = (false, false);
        let begin = self.at_begin.take();
        let had_local = !self.local.is_empty();
        if had_local {
            self.local = Layer::default();
        }
        if let (Some(begin), false) = (&begin, committed) {
            self.session = begin.clone();
        }
        if had_local || (begin.is_some() && !committed) {
            self.refresh_all();
        }
    }
    pub fn push_savepoint(&mut self) {
        self.savepoints.push((self.session.clone(), self.local.clone()));
    }
    /// Keeps the first `depth` savepoints; RELEASE.
    pub fn release_savepoints(&mut self, depth: usize) {
        self.savepoints.truncate(depth);
    }
    /// ROLLBACK TO the savepoint at `depth` (counted from 0), which stays.
    pub fn rollback_to_savepoint(&mut self, depth: usize) {
        if let Some((session, local)) = self.savepoints.get(depth).cloned() {
            self.savepoints.truncate(depth + 1);
            self.return_to(&Saved { session, local });
        }
    }
    /// What `restore` goes back to.
    pub fn save(&self) -> Saved {
        Saved { session: self.session.clone(), local: self.local.clone() }
    }
    pub fn restore(&mut self, saved: &Saved) {
        (self.session, self.local) = (saved.session.clone(), saved.local.clone());
        self.refresh_all();
    }

    /// As `restore`, but keeps cached plans valid if no value has changed.
    pub fn return_to(&mut self, saved: &Saved) {
        if !(Arc::ptr_eq(&saved.session, &self.session) && Arc::ptr_eq(&saved.local, &self.local)) {
            self.restore(saved);
        }
    }

    /// Reported parameters that changed, with their values; forgets them.
    pub fn take_changed(&mut self) -> Vec<(&'static str, String)> {
        let names = std::mem::take(&mut self.changed);
        names.into_iter().map(|n| (n, self.get(n).unwrap_or_default())).collect()
    }
    /// All that a client is told at start.
    pub fn reported(&self) -> Vec<(&'static str, String)> {
        PARAMETERS.iter().filter(|p| self.reports(p)).map(|p| (p.name, self.value_of(p).to_owned())).collect()
    }
    pub fn rows(&self, database: Option<&catalog::DatabaseDescriptor>) -> Vec<SettingRow> {
        let row = |p: &Parameter| {
            if let Kind::Database { read, .. } = p.kind {
                let value = database.map_or(p.default, read);
                let source = if value == p.default { "default" } else { "database" };
                return super::setting_row::describe(p, value, value, source);
            }

            let name = p.name.to_ascii_lowercase();
            let at_start = self.reset.get(&name);
            let is_set = self.local.contains_key(&name)
                || self.session.get(&name).is_some_and(|value| Some(value) != at_start);
            let source = if is_set { "session" } else { at_start.map_or("default", |_| "client") };
            super::setting_row::describe(
                p,
                self.value_of(p),
                at_start.map_or(p.default, String::as_str),
                source,
            )
        };
        PARAMETERS.iter().filter(|p| self.has(p)).map(row).collect()
    }
    /// The settings that bear on plans and are not at their defaults, each as `name = 'value'`.
    fn changed_for_plans(&self) -> Vec<String> {
        let bears = |name: &str| {
            ["enable_", "meridian.", "plan_cache_mode"].iter().any(|start| name.starts_with(start))
        };
        let changed = PARAMETERS.iter().filter(|p| bears(p.name) && self.value_of(p) != p.default);
        changed.map(|p| format!("{} = '{}'", p.name, self.value_of(p))).collect()
    }
    fn renumber(&mut self) {
        self.versions += 1;
        self.version = self.versions;
    }

    fn refresh(&mut self, name: &str) {
        self.renumber();
        if let Some(p) = parameter::find(name).filter(|p| self.reports(p) && !self.changed.contains(&p.name))
        {
            self.changed.push(p.name);
        }
        self.derive();
    }
    fn refresh_all(&mut self) {
        self.renumber();
        self.changed = PARAMETERS
            .iter()
            .filter(|p| self.reports(p) && !matches!(p.kind, Kind::Fixed | Kind::Only))
            .map(|p| p.name)
            // Clients cannot set these two as other parameters, but they follow the role.
            .chain(["is_superuser", "session_authorization"])
            .collect();
        self.derive();
    }
    fn derive(&mut self) {
        let get = |name: &str| self.get(name).unwrap_or_default();
        let int = |name: &str| parameter::find(name).map_or(0, |p| parameter::int_value(p, self.value_of(p)));
        let timeout = |name: &str| match int(name) {
            0 => None,
            ms => Some(Duration::from_millis(ms.unsigned_abs())),
        };
        let count = |name: &str| u32::try_from(int(name)).unwrap_or(0);
        let style = get("datestyle");
        self.derived = Derived {
            statement_timeout: timeout("statement_timeout"),
            transaction_timeout: timeout("transaction_timeout"),
            lock_timeout: timeout("lock_timeout"),
            idle_in_transaction_timeout: timeout("idle_in_transaction_session_timeout"),
            idle_session_timeout: timeout("idle_session_timeout"),
            connection_check_interval: timeout("client_connection_check_interval"),
            keepalive: Keepalive {
                idle_seconds: count("tcp_keepalives_idle"),
                interval_seconds: count("tcp_keepalives_interval"),
                count: count("tcp_keepalives_count"),
                user_timeout: timeout("tcp_user_timeout"),
            },
            erasure: Some(get(catalog::erasure::SETTING)).filter(|label| !label.is_empty()).map(Arc::from),
            query_memory_bytes: count(tables::query::MEMORY_SETTING) as usize * 1024,
            spill_bytes_max: u64::try_from(int("temp_file_limit")).ok().map(|kib| kib * 1024),
            region_round_trip_ms: count("meridian.region_round_trip"),
            vector_candidates_min: count("hnsw.ef_search"),
            vector_entries_max: count("hnsw.max_scan_tuples"),
            read_from: match get("meridian.read_from").as_str() {
                "rows" => Some(planner::plan::Store::Rows),
                "columns" => Some(planner::plan::Store::Columns),
                _ => None,
            },
            time_zone: get("timezone").into(),
            date_style: match style.split(',').next().unwrap_or_default() {
                "SQL" => DateStyle::Sql,
                "Postgres" => DateStyle::Postgres,
                "German" => DateStyle::German,
                _ => DateStyle::Iso,
            },
            date_order: match style.rsplit(' ').next().unwrap_or_default() {
                "DMY" => DateOrder::Dmy,
                "YMD" => DateOrder::Ymd,
                _ => DateOrder::Mdy,
            },
            interval_style: match get("intervalstyle").as_str() {
                "postgres_verbose" => IntervalStyle::PostgresVerbose,
                "sql_standard" => IntervalStyle::SqlStandard,
                "iso_8601" => IntervalStyle::Iso8601,
                _ => IntervalStyle::Postgres,
            },
            client_encoding: Some(get("client_encoding"))
                .filter(|name| *name != "UTF8")
                .and_then(|name| Encoding::named(&name)?.if_converted()),
            bytea_escape: get("bytea_output") == "escape",
            extra_float_digits: i32::try_from(int("extra_float_digits")).unwrap_or(1),
            default_deferrable: get("default_transaction_deferrable") == "on",
            default_read_only: get("default_transaction_read_only") == "on",
            default_isolation: self
                .lookup(isolation::DEFAULT)
                .and_then(|name| IsolationLevel::named(name))
                .unwrap_or_default(),
            is_external: get(parameter::CONSISTENCY) == "external",
            log_statement: LogLevel::named(&self.get("log_statement").unwrap_or_default()),
            log_min_duration: u64::try_from(int("log_min_duration_statement"))
                .ok()
                .map(Duration::from_millis),
            auto_explain: u64::try_from(int("auto_explain.log_min_duration")).ok().map(|ms| {
                Arc::new(auto_explain::Options::new(Duration::from_millis(ms), get, || {
                    self.changed_for_plans()
                }))
            }),
            audit: audit::Options::new(get, || {
                auto_explain::told_as(&get("pgaudit.log_level"), &get("client_min_messages"))
            })
            .map(Arc::new),
            plan_cache_mode: PlanCacheMode::named(&get("plan_cache_mode")),
            min_messages: match get("client_min_messages").as_str() {
                "error" | "fatal" | "panic" => 2,
                "warning" => 1,
                _ => 0,
            },
        };
    }
}

pub(crate) fn unknown(name: &str) -> SqlError {
    let error =
        SqlError::new(SqlState::UNDEFINED_OBJECT, format!("unrecognized configuration parameter \"{name}\""));
    match catalog::access::AccessSetting::named(name) {
        Some(_) => error.with_hint("A superuser can read it from meridian_catalog.access_settings."),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn v(s: &str) -> Vec<String> {
        vec![s.to_owned()]
    }

    #[test]
    fn set_is_undone_by_rollback_and_kept_by_commit() {
        let mut s = Settings::new();
        s.set("timezone", Some(&v("UTC")), false).unwrap();
        s.end_transaction(true);
        s.set("statement_timeout", Some(&v("7s")), false).unwrap();
        assert_eq!(s.derived().statement_timeout, Some(Duration::from_secs(7)));
        s.end_transaction(false);
        assert_eq!(s.get("STATEMENT_TIMEOUT").unwrap(), "0");
        assert_eq!(s.derived().statement_timeout, None);
    }

    #[test]
    fn set_local_ends_with_the_transaction_either_way() {
        let mut s = Settings::new();
        s.set("search_path", Some(&v("a")), true).unwrap();
        assert_eq!(s.search_path(), ["a"]);
        s.end_transaction(true);
        assert_eq!(s.search_path(), ["$user", "public"]);
    }

    #[test]
    fn rollback_to_a_savepoint_restores_its_settings() {
        let mut s = Settings::new();
        s.set("jit", Some(&v("on")), false).unwrap();
        s.push_savepoint();
        s.set("jit", Some(&v("off")), false).unwrap();
        s.push_savepoint();
        s.set("jit", Some(&v("on")), true).unwrap();
        s.rollback_to_savepoint(1);
        assert_eq!(s.get("jit").unwrap(), "off");
        s.rollback_to_savepoint(0);
        assert_eq!(s.get("jit").unwrap(), "on");
        s.end_transaction(true);
        assert_eq!(s.get("jit").unwrap(), "on");
    }

    #[test]
    fn the_client_is_told_of_reported_changes_only() {
        let mut s = Settings::new();
        s.set("application_name", Some(&v("x")), false).unwrap();
        s.set("jit", Some(&v("on")), false).unwrap();
        assert_eq!(s.take_changed(), [("application_name", "x".to_owned())]);
        assert!(s.take_changed().is_empty());
    }

    #[test]
    fn names_with_a_dot_are_the_applications_own() {
        let mut s = Settings::new();
        s.set("my.flag", Some(&v("1")), false).unwrap();
        assert_eq!(s.get("my.flag").unwrap(), "1");
        s.end_transaction(false);
        assert_eq!(s.get("my.flag").unwrap(), "");
        assert_eq!(s.set("nothing", Some(&v("1")), false).unwrap_err().code(), SqlState::UNDEFINED_OBJECT);
    }
}
