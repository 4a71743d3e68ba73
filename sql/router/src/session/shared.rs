//! The part of a session that functions may ask: settings, sequences, the catalog at hand. Behind small locks that are
//! never held while something is awaited.

use crate::access::Login;
use crate::backends::Signal;
use crate::server::{Endpoints, Services};
use crate::session::config::identity;
use crate::session::config::ineffective::{self, Scope};
use crate::session::config::parameter::{self, Kind};
use crate::session::config::settings::Settings;
use crate::session::monitoring::activity::Activity;
use crate::session::monitoring::backends::Others;
use catalog::descriptor::privilege::{SELECT, UPDATE, USAGE};
use datum::context::SessionInfo;
use datum::error::Raised;
use datum::functions::lsn;
use datum::table_functions::slots;
use datum::text_format::number_forms::input_in;
use datum::{Datum, DatumError, EvalContext};
use parking_lot::Mutex;
use planner::bind::domains;
use rand::{Rng, SeedableRng};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use tables::SessionCatalog;
use tables::activity::Encryption;
use tables::activity::listing::{CursorRow, Listing, StatementRow};
use tables::compiled::row_ids::RowIds;
use tables::error::{SqlError, SqlResult};
use tables::origin::Origin;
use tables::rights::{Allowed, SequenceId};
use tables::sequence::Sequences;

/// Microseconds from the Unix epoch to PostgreSQL's (2000-01-01).
pub const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;

/// How many notices of functions wait for the end of a statement. Later ones are dropped.
const NOTICES_MAX: usize = 1_000;

/// See the module. All handles of a session share its data.
pub struct SessionShared {
    data: Arc<SessionData>,
    pinned: Option<Pinned>,
}

/// A statement may compute while a routine runs under another identity. It must go on seeing its own.
struct Pinned {
    catalog: Arc<SessionCatalog>,
    /// The role is not the session's, so `set_config` does not change it.
    is_lent: bool,
    settings_depth: usize,
    within: Within,
}

/// The triggers within which a statement runs.
#[derive(Clone, Default)]
pub(crate) struct Within {
    pub depth: i32,
    /// Of their rows.
    pub origin: Option<Arc<Origin>>,
}

impl Within {
    /// The origin, if it forbids anything.
    pub fn confined(self) -> Option<Arc<Origin>> {
        self.origin.filter(|origin| origin.confinement.is_some())
    }
}

impl std::ops::Deref for SessionShared {
    type Target = SessionData;

    fn deref(&self) -> &SessionData {
        &self.data
    }
}

pub struct SessionData {
    pub pid: i32,
    pub(crate) handle: Weak<crate::server::SessionHandle>,
    /// When `statement_timeout` ends the statement that runs.
    pub(crate) deadline: Mutex<Option<tokio::time::Instant>>,
    /// When `transaction_timeout` ends the session.
    pub(crate) transaction_deadline: Mutex<Option<tokio::time::Instant>>,
    pub services: Weak<Services>,
    /// When the session began.
    pub started_micros: i64,
    pub activity: Mutex<Activity>,
    /// What functions have said, and the client has not heard yet.
    pub(crate) notices: Mutex<Vec<String>>,
    pub(crate) routine_notices: super::nested::RoutineNotices,
    pub(crate) within: Mutex<Within>,
    pub(crate) locks: Mutex<crate::session::locking::advisory::Locks>,
    pub(crate) notifications: Mutex<crate::notifications::pending::Pending>,
    pub(crate) listening: Mutex<Option<crate::notifications::listening::Listening>>,
    pub(crate) others: Mutex<Others>,
    pub(crate) shown_statistics: Mutex<Weak<tables::statistics::Analyses>>,
    /// What its transaction has found by ANALYZE, or has made void.
    pub(crate) own_statistics: Mutex<Weak<schema::statistics::store::Updates>>,
    /// The rows of `pg_prepared_xacts` for the last statement that has read it.
    pub(crate) shown_prepared: Mutex<Vec<tables::activity::listing::PreparedRow>>,
    pub settings: Mutex<Settings>,
    pub sequences: Mutex<Sequences>,
    pub cursors: Listing<CursorRow>,
    pub statements: Listing<StatementRow>,
    /// Set when the session gets its connection.
    pub encryption: OnceLock<Option<Encryption>>,
    /// Of the statement that runs.
    pub catalog: Mutex<Arc<SessionCatalog>>,
    /// Whether the statement that runs is in a read-only transaction.
    pub read_only: AtomicBool,
    /// The statement has made its transaction read-only by `set_config`.
    pub asks_read_only: AtomicBool,
    /// `set_config` has changed the role at some time, so a statement's catalog may name another one than the settings.
    pub(crate) has_computed_role: AtomicBool,
    /// Of the last transaction that has written.
    pub(crate) last_commit: Mutex<Option<kv::Timestamp>>,
    /// The client has been told that the clock has no measured error.
    pub(crate) knows_of_assumed_error: AtomicBool,
    pub clock: Arc<runtime::Clock>,
    pub row_ids: Arc<RowIds>,
    /// After `setseed`.
    pub random: Mutex<Option<rand::rngs::SmallRng>>,
}

impl SessionShared {
    pub fn new(data: SessionData) -> Arc<SessionShared> {
        Arc::new(SessionShared { data: Arc::new(data), pinned: None })
    }

    /// A handle that keeps this catalog, and does not see the SET clauses of routines that are called later.
    pub fn pinned(&self, catalog: Arc<SessionCatalog>) -> Arc<SessionShared> {
        Arc::new(SessionShared { data: self.data.clone(), pinned: Some(self.pin(catalog)) })
    }

    fn pin(&self, catalog: Arc<SessionCatalog>) -> Pinned {
        let settings_depth = self.settings.lock().depth();
        Pinned { catalog, is_lent: false, settings_depth, within: self.within() }
    }

    /// The catalog with the roles that the statement has now: `set_config` changes them in its middle.
    fn acting_catalog(&self) -> Arc<SessionCatalog> {
        let (catalog, pinned) = (self.catalog(), self.pinned.as_ref());
        if !self.has_computed_role.load(Ordering::Relaxed) || pinned.is_some_and(|own| own.is_lent) {
            return catalog;
        }
        let depth = pinned.map_or(usize::MAX, |own| own.settings_depth);
        identity::applied_to(catalog, &self.settings.lock(), depth)
    }

    pub(crate) fn within(&self) -> Within {
        self.pinned.as_ref().map_or_else(|| self.within.lock().clone(), |pinned| pinned.within.clone())
    }

    pub fn catalog(&self) -> Arc<SessionCatalog> {
        self.pinned.as_ref().map_or_else(|| self.catalog.lock().clone(), |pinned| pinned.catalog.clone())
    }
    /// Microseconds since 2000-01-01 of a reading of the clock.
    pub fn micros(wall_ns: u64) -> i64 {
        (wall_ns / 1000) as i64 - POSTGRES_EPOCH_MICROS
    }

    /// The value of a parameter that is an option of the database, from the catalog of the running statement.
    fn database_setting(&self, name: &str) -> Option<String> {
        let Kind::Database { read, .. } = parameter::find(name)?.kind else { return None };
        let catalog = self.catalog();
        Some(read(catalog.snapshot.database_by_id(catalog.database_id)?).to_owned())
    }

    /// The value as SHOW prints it, or `None` if there is no such parameter.
    pub(crate) fn shown_setting(&self, name: &str) -> Option<String> {
        self.database_setting(name).or_else(|| self.settings.lock().get(name))
    }

    /// The rows of `pg_settings`.
    pub(crate) fn setting_rows(&self) -> Vec<tables::SettingRow> {
        let catalog = self.catalog();
        let database = catalog.snapshot.database_by_id(catalog.database_id);
        self.settings.lock().rows(database.map(Arc::as_ref))
    }

    /// SET, RESET and `set_config`; arguments as of [`Settings::set`].
    ///
    /// # Errors
    /// For the client: the name, the value, or a role that the session may not take on.
    pub fn set(&self, name: &str, values: Option<&[String]>, local: bool) -> SqlResult<()> {
        let catalog = self.catalog();
        if let Some(values) = values {
            ineffective::refuse(name, &values.join(", "), Scope::Other)?;
        }

        let mut settings = self.settings.lock();
        if !identity::is_parameter(name) {
            return settings.set(name, values, local);
        }

        for (key, value) in identity::resolve(&settings, &catalog.snapshot, name, values)? {
            settings.set_checked(key, Some(value), local);
        }
        Ok(())
    }

    fn of_connection(&self, value: fn(Endpoints) -> Datum) -> Datum {
        self.services
            .upgrade()
            .and_then(|services| services.endpoints_of(self.pid))
            .map_or(Datum::Null, value)
    }

    /// Allows a function to move a sequence. A read-only transaction may move only temporary sequences.
    fn may_move(
        &self,
        function: &'static str,
        id: u32,
        privileges: u32,
    ) -> Result<Allowed<SequenceId>, DatumError> {
        let catalog = self.acting_catalog();
        let sequence = catalog.allow_sequence(id, privileges)?;

        let snapshot = &catalog.snapshot;
        let is_temporary = || snapshot.sequence(id).is_some_and(|(_, s)| snapshot.is_temporary(s.schema_id));
        if self.read_only.load(Ordering::Relaxed) && !is_temporary() {
            return Err(DatumError::ReadOnlyTransaction(function));
        }
        Ok(sequence)
    }

    fn setval(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        let (Some(Datum::Oid(id)), Some(value)) = (args.first(), args.get(1).and_then(Datum::as_i64)) else {
            return Ok(Datum::Null);
        };
        let called = args.get(2).and_then(Datum::as_bool).unwrap_or(true);
        let sequence = self.may_move("setval", *id, UPDATE)?;
        if let Some(origin) = self.within().confined()
            && let Some((_, stored)) = self.catalog().snapshot.sequence(*id)
        {
            origin.check_setval(stored)?;
        }
        self.sequences.lock().setval(sequence, value, called)?;
        self.note_position(*id, value, called);
        Ok(Datum::Int8(value))
    }

    fn draw(&self, sequence: Allowed<SequenceId>) -> Result<i64, DatumError> {
        let id = sequence.id;
        let value = self.sequences.lock().nextval(sequence)?;
        self.note_drawn(id, value);
        Ok(value)
    }

    fn next_identity(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        let [Datum::Oid(id)] = args else { return Ok(Datum::Null) };
        self.draw(Allowed::of_identity_column(*id)).map(Datum::Int8)
    }

    /// Suspends the calling expression for a number of seconds, for an interval, or until a time.
    fn sleep(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        let micros = match args.first() {
            Some(Datum::Float8(seconds)) => (seconds * 1e6) as i64,
            Some(Datum::Interval(span)) => i64::try_from(span.comparison_value()).unwrap_or(i64::MAX),
            Some(Datum::Timestamptz(at)) => at.saturating_sub(self.clock_micros()),
            _ => return Ok(Datum::Null),
        };
        if micros > 0 { Err(DatumError::Sleep(micros.unsigned_abs())) } else { Ok(Datum::Void) }
    }

    fn system_user(&self) -> Datum {
        let catalog = self.catalog();
        let (_, name) = identity::log_in_user(&self.settings.lock(), &catalog.snapshot);

        let handle = self.handle.upgrade();
        let login = handle.as_ref().and_then(|handle| handle.login.as_ref());
        let identity =
            |login: &Login| format!("{}:{}", login.method.name(), login.identity().unwrap_or(&name));
        login.map(identity).map_or(Datum::Null, Datum::text)
    }

    fn call_virtual_catalog(&self, name: &str, args: &[Datum]) -> Result<Datum, DatumError> {
        if let Some(detail) = virtual_catalog::layout_needed_by(name) {
            return self.call_with_layout(detail, name, args);
        }
        if name == "pg_get_publication_tables" {
            self.check_initial_copy(args)?;
        }

        let catalog = self.acting_catalog();
        catalog.may_call(name, args)?;
        catalog.virtuals.function(&catalog, name, args)
    }
}

impl SessionInfo for SessionShared {
    fn setting(&self, name: &str) -> Option<String> {
        let depth = self.pinned.as_ref().map_or(usize::MAX, |pinned| pinned.settings_depth);
        self.database_setting(name).or_else(|| self.settings.lock().get_at(depth, name))
    }
    fn current_user(&self) -> String {
        self.acting_catalog().user.to_string()
    }
    fn as_role(&self, role_id: u32) -> Option<Arc<dyn SessionInfo>> {
        let catalog = self.catalog();
        let user = catalog.snapshot.role_by_id(role_id)?.name.as_str().into();
        let pinned = self.pin(Arc::new(SessionCatalog { user_id: role_id, user, ..(*catalog).clone() }));
        Some(Arc::new(SessionShared {
            data: self.data.clone(),
            pinned: Some(Pinned { is_lent: true, ..pinned }),
        }))
    }
    fn session_user(&self) -> String {
        self.acting_catalog().session_user.to_string()
    }
    fn current_database(&self) -> String {
        self.catalog().database.to_string()
    }
    fn current_schemas(&self, implicit: bool) -> Vec<String> {
        let catalog = self.catalog();
        let mut schemas = catalog.schemas(implicit);

        // The temporary schema is stored only with its first object.
        let services =
            self.services.upgrade().filter(|_| planner::CatalogView::creates_temporary_objects(&*catalog));
        let own = services.map(|services| services.temporary_session(self.pid).schema_name());
        if let Some(own) = own.filter(|own| !schemas.contains(own)) {
            schemas.insert(schemas.len() - catalog.schemas(false).len(), own);
        }
        schemas
    }
    fn backend_pid(&self) -> i32 {
        self.pid
    }
    fn nextval(&self, sequence: u32) -> Result<i64, DatumError> {
        let sequence = self.may_move("nextval", sequence, USAGE | UPDATE)?;
        self.draw(sequence)
    }
    fn currval(&self, sequence: u32) -> Result<i64, DatumError> {
        let catalog = self.acting_catalog();
        let sequence = catalog.allow_sequence(sequence, USAGE | SELECT)?;
        let name = catalog.snapshot.sequence(sequence.id).map_or("", |(_, s)| s.name.as_str());
        self.sequences.lock().currval(sequence, name)
    }
    fn lastval(&self) -> Result<i64, DatumError> {
        let (catalog, last) = (self.catalog(), self.sequences.lock().last_used());
        let last = last.filter(|id| catalog.snapshot.sequence(*id).is_some());
        catalog.allow_sequence(last.ok_or_else(tables::sequence::no_last_value)?, USAGE | SELECT)?;
        self.sequences.lock().lastval()
    }
    fn reg_in(&self, type_oid: u32, text: &str) -> Result<Option<u32>, DatumError> {
        let catalog = self.catalog();
        catalog.virtuals.reg_in(&catalog, type_oid, text)
    }
    fn reg_out(&self, type_oid: u32, oid: u32) -> Option<String> {
        let catalog = self.catalog();
        catalog.virtuals.reg_out(&catalog, type_oid, oid)
    }
    fn input_error(
        &self,
        ctx: &EvalContext,
        text: &str,
        type_name: &str,
    ) -> Result<Option<Raised>, DatumError> {
        let catalog = self.catalog();
        let unbound =
            |error: planner::PlanError| DatumError::Raised(Box::new(Raised::from(SqlError::from(error))));
        let ty = domains::type_named(&*catalog, type_name).map_err(unbound)?;
        let checked = domains::checked_value(&*catalog, ty).map_err(unbound)?;

        let value = input_in(catalog.postgres_version(), ty.base(), text, ctx);
        match value.and_then(|value| planner::eval(&checked, &[value], &[], &[], ctx)) {
            Ok(_) => Ok(None),
            Err(error) if error.is_about_input() => {
                let found = Raised::from(SqlError::from(error));
                let named = |text: &str| catalog.name_types(text).into_owned();
                Ok(Some(Raised {
                    message: named(&found.message),
                    detail: found.detail.as_deref().map(named),
                    ..found
                }))
            }
            Err(error) => Err(error),
        }
    }
    fn catalog_function_of_rows(&self, name: &str, rows: &[&[Datum]]) -> Result<Vec<Datum>, DatumError> {
        rows.first().map_or(Ok(()), |args| self.catalog().may_call(name, args))?;
        match tables::policy::function(&self.catalog().snapshot, name, rows) {
            Some(answers) => answers,
            None => rows.iter().map(|args| self.catalog_function(name, args)).collect(),
        }
    }
    fn catalog_function(&self, name: &str, args: &[Datum]) -> Result<Datum, DatumError> {
        match name {
            "setval" => self.setval(args),
            "next_identity" => self.next_identity(args),
            datum::table_functions::SEQUENCE_DATA => self.sequence_data(args),
            "pg_sequence_last_value" => self.sequence_last_value(args),

            "pg_sleep" | "pg_sleep_for" | "pg_sleep_until" => self.sleep(args),
            "pg_notify" => self.notify_by_function(args),
            "pg_listening_channels" => Ok(self.listening_channels()),
            "pg_notification_queue_usage" => {
                Ok(Datum::Float8(self.services.upgrade().map_or(0.0, |s| s.notifications.usage())))
            }

            "pg_cancel_backend" => self.signal(args, Signal::Cancel),
            "pg_terminate_backend" => self.signal(args, Signal::Terminate),
            "pg_stat_statements_reset" => self.reset_statements(args),
            "meridian_inject_fault" => self.order_fault(args),
            "meridian_residency_report" => self.residency_report(args),
            lsn::CURRENT | lsn::DROP_SLOT | slots::CALL_NAME => {
                self.others.lock().slot_calls.call(name, args)
            }
            tables::policy::WRITTEN => {
                if let Some(services) = self.services.upgrade() {
                    services.monitor.written(&self.catalog().snapshot, args);
                }
                Ok(Datum::Null)
            }

            "inet_client_addr" => {
                Ok(self.of_connection(|c| Datum::Inet(c.client.ip().to_canonical().into())))
            }
            "inet_client_port" => Ok(self.of_connection(|c| Datum::Int4(c.client.port().into()))),
            "inet_server_addr" => {
                Ok(self.of_connection(|c| Datum::Inet(c.server.ip().to_canonical().into())))
            }
            "inet_server_port" => Ok(self.of_connection(|c| Datum::Int4(c.server.port().into()))),
            "system_user" => Ok(self.system_user()),
            "pg_postmaster_start_time" | "pg_conf_load_time" => {
                Ok(self.services.upgrade().map_or(Datum::Null, |s| Datum::Timestamptz(s.started_micros)))
            }

            "txid_current" => Ok(Datum::Int8(
                *self.settings.lock().transaction_id.get_or_insert_with(|| self.row_ids.next()),
            )),
            "txid_current_if_assigned" => {
                Ok(self.settings.lock().transaction_id.map_or(Datum::Null, Datum::Int8))
            }
            "pg_export_snapshot" => self.export_snapshot(),
            "meridian_commit_timestamp" => Ok(self.commit_timestamp()),
            "pg_trigger_depth" => Ok(Datum::Int4(self.within().depth)),
            "current_query" => Ok(Datum::Text(self.activity.lock().query.clone())),

            _ => self.call_virtual_catalog(name, args),
        }
    }
    fn set_config(&self, name: &str, value: Option<&str>, local: bool) -> Result<String, DatumError> {
        let catalog = self.acting_catalog();
        catalog.snapshot.may_set(catalog.user_id, name)?;
        self.has_computed_role.fetch_or(identity::is_parameter(name), Ordering::Relaxed);

        // The text is a list already, and keeps its spelling.
        if let Some(path) = value.filter(|_| name.eq_ignore_ascii_case("search_path")) {
            self.settings.lock().set_checked("search_path", Some(path.to_owned()), local);
            return Ok(path.to_owned());
        }

        self.settings.lock().note_computed(name);
        let values = value.map(|value| vec![value.to_owned()]);
        let changed = match name.eq_ignore_ascii_case(crate::session::transactions::read_only::SETTING) {
            true => self.ask_read_only(values.as_deref()),
            false => self.set(name, values.as_deref(), local),
        };
        changed.map_err(|error| DatumError::Raised(Box::new(error.into())))?;
        Ok(self.setting(name).unwrap_or_default())
    }
    fn advisory(&self, call: datum::functions::advisory::AdvisoryCall) -> Result<bool, DatumError> {
        self.call_advisory(call)
    }
    fn compute(&self, work: &mut dyn FnMut()) -> Result<(), DatumError> {
        self.compute_unless_interrupted(work)
            .map_err(|error| DatumError::QueryCanceled(error.0.message.clone()))
    }
    fn notice(&self, text: String) {
        let mut notices = self.notices.lock();
        if notices.len() < NOTICES_MAX {
            notices.push(text);
        }
    }
    fn has_version_identity(&self) -> bool {
        self.catalog().snapshot.cluster_version.allows(catalog::Feature::VersionIdentity)
    }
    fn cluster_version(&self) -> Option<(u32, u32)> {
        let version = self.catalog().snapshot.cluster_version;
        Some((version.major, version.minor))
    }

    fn gateway_region(&self) -> String {
        if let Some(region) = self.within().origin.as_ref().and_then(|origin| origin.region()) {
            return region.to_owned();
        }
        self.services.upgrade().map_or_else(String::new, |s| s.options.region.clone())
    }
    fn unique_row_id(&self) -> i64 {
        self.row_ids.next()
    }
    fn set_seed(&self, seed: f64) {
        *self.random.lock() = Some(rand::rngs::SmallRng::seed_from_u64(seed.to_bits()));
    }
    fn random(&self) -> u64 {
        match self.random.lock().as_mut() {
            Some(seeded) => seeded.next_u64(),
            None => rand::random(),
        }
    }
    fn secure_random(&self) -> u64 {
        rand::random()
    }
    fn clock_micros(&self) -> i64 {
        SessionShared::micros(self.clock.now().wall_ns)
    }
}
