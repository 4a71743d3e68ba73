//! A client's session: its settings, transaction, statements, and how each statement runs.
//!
//! A statement passes through the first four folders, in this order.
//!
//! ```text
//! protocol        the client's messages, and the rows that go back
//! plans           prepared statements and the plan cache
//! catalog_access  the catalog as this session sees it
//! execution       attempts, reads, writes, constraints and triggers
//!
//! nested          routines, and the statements within them
//! transactions    blocks, savepoints, snapshots and commits
//! cursors         DECLARE, FETCH and CLOSE
//! locking         advisory locks and LOCK TABLE
//! ddl             schema changes
//! config          run-time parameters and SET ROLE
//! explaining      EXPLAIN and auto_explain
//! monitoring      pg_stat_activity, pg_stat_statements, logs and traces
//! admin           backups, ANALYZE, CHECK TABLE, placement and residency reports
//! listen          LISTEN and NOTIFY
//! shared          the state that functions in expressions can reach
//! ```

mod protocol;
mod plans;
mod catalog_access;
mod execution;
mod nested;
mod transactions;
mod cursors;
mod locking;
mod ddl;
pub mod config;
mod explaining;
pub mod monitoring;
mod admin;
mod listen;
pub mod shared;

pub use admin::slots::{SlotCallContext, SlotFunctions};
pub use protocol::replication::{ReplicationCommands, ReplicationSession};
pub use transactions::exported_snapshot::SnapshotLimit;

use crate::server::{Services, SessionHandle};
use catalog_access::loading;
use config::{identity, settings};
use datum::context::SessionInfo;
use datum::{Datum, EvalContext};
use execution::{interrupt, run};
use explaining::auto_explain;
use monitoring::{activity, traces};
use plans::prepared::{Choice, Named, PlanCache, Planned, Portal, Prepared};
use plans::statistics;
use schema::DdlSession;
use shared::SessionShared;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::foreign_key::Links;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use transactions::as_of::ReadTime;
use transactions::transaction::TxnContext;

/// See the module.
pub struct Session {
    services: Arc<Services>,
    handle: Arc<SessionHandle>,
    shared: Arc<SessionShared>,
    /// The number of the present attempt at the statement.
    attempt: u32,
    /// When the statement began.
    statement_micros: i64,
    /// The rows that the statement's tag has named.
    tagged_rows: u64,
    /// So many transactions will not defer the locks of their schema changes.
    cautious_txns: u8,
    /// As whom statements run. `load_catalog` takes it from the settings.
    user_id: u32,
    user: Arc<str>,
    database_id: u32,
    database: Arc<str>,
    txn: TxnContext,
    shield: Arc<interrupt::CommitShield>,
    budget: Arc<tables::budget::StatementBudget>,
    prepared: BTreeMap<String, Named>,
    portals: BTreeMap<String, Portal>,
    postponed: protocol::postponed::Postponed,
    /// Present on a replication connection.
    replication: Option<Arc<dyn ReplicationCommands>>,
    plans: PlanCache,
    /// The plan under which the running statement is counted.
    ran: Option<Arc<Planned>>,
    /// The tenant that it works for, if its plan has one; else anything.
    tenant: String,
    /// Present while a statement runs whose plan `auto_explain` may want.
    watch: Option<Box<auto_explain::Watch>>,
    traces: traces::Traces,
    auditor: monitoring::audit::Auditor,
    /// A line of the target `audit` says "in transaction", and that transaction has not ended yet.
    has_logged_open_change: bool,
    /// When the first message of a statement came that is not executed yet. Kept only under a `statement_timeout`.
    first_message: Option<tokio::time::Instant>,
    counters: Arc<tables::activity::statistics::DatabaseCounters>,
    /// The foreign keys of the catalog by which the last write with some went.
    links: Option<Arc<Links>>,
    /// Those of the last catalogs, the newest first.
    triggers: Vec<Arc<tables::compiled::triggers::Triggers>>,
    /// The catalog as this session sees it, while nothing changes.
    catalog: Option<(CatalogKey, Arc<SessionCatalog>)>,
    /// Others that it has had lately. Routines go back and forth between identities.
    recent_catalogs: Vec<(CatalogKey, Arc<SessionCatalog>)>,
    /// How many it has made.
    catalogs_made: u64,
    frames: nested::Frames,
    programs: nested::Programs,
    reads: tables::read_tracker::ReadTracker,
    loading: loading::Loading,
    /// Alive while EXPLAIN ANALYZE runs its statement, or `auto_explain` analyses one.
    profile: std::sync::Weak<planner::explain::Profile>,
    /// Alive while a statement fills a new column, which fires no triggers.
    filling: std::sync::Weak<ddl::alter_rows::Filling>,
    notices: Vec<SqlError>,
    /// Set with the first temporary table; the schema goes when the session does.
    temporary_schema: Option<Arc<str>>,
    /// The ids of the temporary tables with ON COMMIT DELETE ROWS. Some may be gone.
    emptied_at_commit: Vec<u32>,
}

/// What the session's catalog was made from.
pub(crate) struct CatalogKey {
    snapshot: Arc<CatalogSnapshot>,
    settings_version: u64,
    statistics_version: statistics::StatisticsVersion,
    /// Unique in the session.
    number: u64,
}

/// Who logged in to which database, as authentication found it.
pub struct LogIn {
    pub user_id: u32,
    pub user: Arc<str>,
    pub database_id: u32,
    pub database: Arc<str>,
    pub settings: settings::Settings,
    pub snapshot: Arc<CatalogSnapshot>,
}

impl Session {
    pub fn new(services: Arc<Services>, handle: Arc<SessionHandle>, log_in: LogIn) -> Session {
        let LogIn { user_id, user, database_id, database, settings, snapshot } = log_in;
        let counters = services.statistics.open(database_id, &snapshot);
        let is_sender = settings.backend_type == settings::BackendType::Sender;
        let replication = services.options.replication.clone().filter(|_| is_sender);
        let loading = loading::Loading::default();
        let catalog = Arc::new(SessionCatalog {
            snapshot: Arc::new(snapshot.within(database_id).noting(&loading.wanted.lacks)),
            database_id,
            database: database.clone(),
            user_id,
            user: user.clone(),
            session_user: user.clone(),
            search_path: Arc::from(Vec::new()),
            temporary_schema: None,
            methods: Default::default(),
            row_security: true,
            restricts_views: false,
            overrides_identities: false,
            time_zone: None,
            snapshot_region: None,
            gateway_region: services.options.region.as_str().into(),
            session: Default::default(),
            virtuals: services.virtuals.clone(),
            settings: Arc::new(Vec::new),
            survey: Arc::new(Arc::default),
            analysis: Arc::new(|_| None),
        });
        let traces = traces::Traces::new(database.clone(), handle.pid as u64);
        let client = handle.endpoints.map(|ends| ends.client.to_string());
        let auditor = monitoring::audit::Auditor::new(
            handle.pid,
            user.clone(),
            client,
            handle.login.as_ref().and_then(|login| login.identity()).map(str::to_owned),
            settings.derived().audit.clone(),
        );
        let clock = services.db.clock().clone();
        let now = SessionShared::micros(clock.now().wall_ns);
        let shared = SessionShared::new(shared::SessionData {
            pid: handle.pid,
            handle: Arc::downgrade(&handle),
            deadline: Default::default(),
            transaction_deadline: Default::default(),
            services: Arc::downgrade(&services),
            started_micros: now,
            activity: parking_lot::Mutex::new(activity::Activity::new(now)),
            notices: Default::default(),
            routine_notices: Default::default(),
            within: Default::default(),
            locks: Default::default(),
            notifications: Default::default(),
            listening: Default::default(),
            others: Default::default(),
            shown_statistics: Default::default(),
            own_statistics: Default::default(),
            shown_prepared: Default::default(),
            read_only: Default::default(),
            asks_read_only: Default::default(),
            has_computed_role: Default::default(),
            last_commit: Default::default(),
            knows_of_assumed_error: Default::default(),
            settings: parking_lot::Mutex::new(settings),
            sequences: Default::default(),
            cursors: Default::default(),
            statements: Default::default(),
            encryption: Default::default(),
            catalog: parking_lot::Mutex::new(catalog),
            clock,
            row_ids: services.row_ids.clone(),
            random: parking_lot::Mutex::new(None),
        });
        handle.show(&shared);
        let shield = Arc::<interrupt::CommitShield>::default();
        let budget = shared.clone().budget(shield.clone());
        Session {
            services,
            handle,
            shared,
            attempt: 1,
            statement_micros: now,
            tagged_rows: 0,
            cautious_txns: 0,

            user_id,
            user,
            database_id,
            database,
            txn: TxnContext::default(),
            shield,
            budget,
            prepared: BTreeMap::new(),
            portals: BTreeMap::new(),
            postponed: Default::default(),
            replication,
            plans: PlanCache::default(),
            ran: None,
            tenant: String::new(),
            watch: None,
            traces,
            auditor,
            has_logged_open_change: false,
            first_message: None,
            counters,
            links: None,
            triggers: Vec::new(),
            catalog: None,
            recent_catalogs: Vec::new(),
            catalogs_made: 0,
            frames: Default::default(),
            programs: Default::default(),
            reads: Default::default(),
            loading,
            profile: Default::default(),
            filling: Default::default(),
            notices: Vec::new(),
            temporary_schema: None,
            emptied_at_commit: Vec::new(),
        }
    }
    fn now_micros(&self) -> i64 {
        self.shared.clock_micros()
    }

    /// The value of now() for a statement that begins at `statement_micros`.
    fn transaction_micros(&self, statement_micros: i64) -> i64 {
        if self.in_block() { self.txn.start_micros } else { statement_micros }
    }

    /// What evaluation knows of the session now.
    fn eval_context(&self) -> EvalContext {
        let settings = self.shared.settings.lock();
        let d = settings.derived();
        let now = if self.frames.is_nested() { self.statement_micros } else { self.shared.clock_micros() };
        EvalContext {
            time_zone: d.time_zone.clone(),
            date_style: d.date_style,
            date_order: d.date_order,
            interval_style: d.interval_style,
            search_configuration: None,
            bytea_escape: d.bytea_escape,
            client_encoding: d.client_encoding,
            extra_float_digits: d.extra_float_digits,
            entropy: None,
            row_stamp: 0,
            transaction_micros: self.transaction_micros(now),
            statement_micros: now,
            enums: planner::CatalogView::enums(&*self.shared.catalog()),
            session: Some(self.shared.clone()),
            host: None,
        }
    }
    /// The catalog for the next statement: of the time that it reads at (`time`, or its transaction's), or of the transaction if
    /// it has changed it, else the newest.
    async fn load_catalog(&mut self, time: Option<ReadTime>) -> SqlResult<Arc<SessionCatalog>> {
        self.loading.is_confirmed = false;
        let past = match time {
            Some(ReadTime::At(at) | ReadTime::Follower(at)) => Some(at),
            // A bound is met by a time of which the present catalog holds too.
            Some(ReadTime::NotBefore(_) | ReadTime::Present) | None => self.txn.as_of,
        };
        let snapshot = if let Some(at) = past {
            self.services.catalog.at(at, &self.parts()).await?
        } else if self.txn.schema.has_changes() {
            let newest = self.newest_snapshot().await?;
            self.txn.schema.view(&newest)
        } else {
            let newest = self.newest_snapshot().await?;
            self.kept_or(newest).await?
        };
        let settings_version = self.shared.settings.lock().version();
        let statistics_version = self.statistics_version();
        let wanted =
            CatalogKey { snapshot: snapshot.clone(), settings_version, statistics_version, number: 0 };
        if let Some(catalog) = self.reuse_catalog(&wanted) {
            return Ok(catalog);
        }
        if past.is_some() && snapshot.database_by_id(self.database_id).is_none() {
            let what = format!("database \"{}\" did not exist at that time", self.database);
            return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, what));
        }
        if past.is_none() {
            self.check_database(&snapshot)?;
        }
        if let (None, Some(database)) = (past, snapshot.database_by_id(self.database_id)) {
            self.shared.sequences.lock().follow(&snapshot);
            self.shared.settings.lock().follow_version(database.postgres_version());
        }
        let (_, session_user) = identity::session_user(&self.shared.settings.lock(), &snapshot);
        (self.user_id, self.user) = identity::current_user(&self.shared.settings.lock(), &snapshot);
        let path = self.shared.settings.lock().search_path();
        let path: Vec<String> =
            path.into_iter().map(|s| if s == "$user" { self.user.to_string() } else { s }).collect();
        let methods = self.shared.settings.lock().methods();
        let row_security = self.shared.settings.lock().row_security();
        let restricts_views = self.shared.settings.lock().restricts_views();
        let overrides_identities = self.shared.settings.lock().backend_type == settings::BackendType::Worker;
        let time_zone = Some(self.shared.settings.lock().derived().time_zone.clone());
        let snapshot_region = self.shared.settings.lock().snapshot_region();
        let shared = Arc::downgrade(&self.shared);
        let surveyor = shared.clone();
        let catalog = Arc::new(SessionCatalog {
            snapshot: Arc::new(snapshot.within(self.database_id).noting(&self.loading.wanted.lacks)),
            database_id: self.database_id,
            database: self.database.clone(),
            user_id: self.user_id,
            user: self.user.clone(),
            session_user,
            search_path: path.into(),
            temporary_schema: self.temporary_schema.clone(),
            methods,
            row_security,
            restricts_views,
            overrides_identities,
            time_zone,
            snapshot_region,
            gateway_region: self.services.options.region.as_str().into(),
            session: Some(shared.clone()),
            virtuals: self.services.virtuals.clone(),
            settings: Arc::new(move || shared.upgrade().map(|s| s.setting_rows()).unwrap_or_default()),
            survey: Arc::new(move || surveyor.upgrade().map(|s| s.survey()).unwrap_or_default()),
            analysis: self.analysis_source(),
        });
        self.keep_new_catalog(wanted, catalog.clone());
        Ok(catalog)
    }
    /// Plans a statement, for its `values` if these are known; `time`: when it reads, if it says so.
    ///
    /// The router has every acknowledged change, or its fence. So the newest catalog is read only for a fenced object, and for a
    /// missing one, whose commit may not have been announced.
    ///
    /// # Errors
    /// For the client.
    async fn planned(
        &mut self,
        prepared: &Prepared,
        values: Option<&[Datum]>,
        time: Option<ReadTime>,
    ) -> SqlResult<(Arc<SessionCatalog>, Choice)> {
        let how = self.choosing(prepared);
        let choose = |catalog: &Arc<SessionCatalog>| prepared.choose(catalog, values, &how);

        // The end of a block needs no catalog, and must come through without one.
        if run::ends_block(prepared) {
            let catalog = self.shared.catalog();
            return choose(&catalog).map(|choice| (catalog, choice));
        }

        let fenced = self.services.catalog.lease().map(|lease| lease.fenced_ids()).unwrap_or_default();
        let (mut catalog, mut first) = self.look_up(time, choose).await?;
        if let Ok(choice) = &first
            && self.await_statistics(&choice.planned.compiled.plan, &catalog).await
        {
            (catalog, first) = self.look_up(time, choose).await?;
        }
        let is_in_doubt = match &first {
            Ok(choice) => choice.planned.may_depend_on(&fenced, &catalog),
            Err(error) => error.is_undefined() || !fenced.is_empty(),
        };
        if !is_in_doubt || self.services.catalog.refresh().await?.version == catalog.snapshot.version {
            return first.map(|choice| (catalog, choice));
        }

        let (catalog, second) = self.look_up(time, choose).await?;
        second.map(|choice| (catalog, choice))
    }

    fn ddl_session(&self, catalog: &Arc<SessionCatalog>, text: &Arc<str>) -> DdlSession {
        let may_export =
            self.shared.settings.lock().get(tables::origin::MAY_EXPORT).is_some_and(|it| it == "on");
        DdlSession {
            may_export,
            database_id: self.database_id,
            role_id: self.user_id,
            search_path: catalog.search_path.to_vec(),
            statement: text.clone(),
            in_block: self.in_block(),
            is_repeated: self.attempt > 1,
            checked_by: schema::CheckedBy::Editor,
            pinned_table_ids: Default::default(),
            may_defer_locks: self.txn.may_defer_locks && self.attempt == 1,
            catalog: catalog.clone(),
            eval: self.eval_context(),
            suspensions: None,
            waiter: self.waiter(),
            verifier_of: crate::wire::scram::verifier_of,
        }
    }
    /// Says something to the client with the next messages.
    fn notice(&mut self, notice: SqlError) {
        let least = self.shared.settings.lock().derived().min_messages;
        let level = match notice.0.severity {
            tables::error::Severity::Notice => 0,
            tables::error::Severity::Warning => 1,
            _ => 2,
        };
        if level >= least && self.frames.is_nested() {
            self.notice_nested(notice);
        } else if level >= least {
            self.notices.push(notice);
        }
    }
}
