//! What a task knows of the client's session, for the defaults and checks of the rows that it updates.

use crate::compiled::rewrite::settings;
use catalog::TableDescriptor;
use catalog::rewrite::StepSettings;
use datum::context::SessionInfo;
use datum::{Datum, DatumError, EnumTypes, EvalContext};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, prost::Message)]
pub struct TaskSession {
    #[prost(message, required, tag = "1")]
    context: StepSettings,
    #[prost(int64, tag = "4")]
    clock_micros: i64,
    #[prost(string, tag = "5")]
    current_user: String,
    #[prost(string, tag = "6")]
    session_user: String,
    #[prost(string, tag = "7")]
    database: String,
    #[prost(string, repeated, tag = "8")]
    schemas: Vec<String>,
    #[prost(string, tag = "9")]
    gateway_region: String,
    #[prost(int32, tag = "10")]
    backend_pid: i32,
    /// The settings that a literal in the table's defaults and checks names, and the mark of an erasure.
    #[prost(btree_map = "string, string", tag = "11")]
    settings: BTreeMap<String, String>,
}

impl TaskSession {
    pub fn of(ctx: &EvalContext, table: &TableDescriptor) -> TaskSession {
        let bare = TaskSession { context: settings::capture(ctx), ..Default::default() };
        let Some(session) = &ctx.session else { return bare };

        let defaults = table.columns.iter().filter_map(|column| column.default_sql.as_ref());
        let pieces =
            defaults.chain(table.checks.iter().map(|check| &check.check_sql)).flat_map(|sql| sql.split('\''));
        let pieces = pieces.chain([catalog::erasure::SETTING]);
        TaskSession {
            clock_micros: session.clock_micros(),
            current_user: session.current_user(),
            session_user: session.session_user(),
            database: session.current_database(),
            schemas: session.current_schemas(false),
            gateway_region: session.gateway_region(),
            backend_pid: session.backend_pid(),
            settings: pieces.filter_map(|name| Some((name.to_owned(), session.setting(name)?))).collect(),
            ..bare
        }
    }

    pub fn into_context(self, enums: EnumTypes) -> EvalContext {
        let restored = settings::restore(&self.context, enums);
        EvalContext { session: Some(Arc::new(self)), entropy: None, ..restored }
    }
}

fn only_at_gateway<T>(what: &str) -> Result<T, DatumError> {
    Err(DatumError::FeatureNotSupported(format!(
        "{what} is not supported in the action of a foreign key in another region"
    )))
}

impl SessionInfo for TaskSession {
    fn setting(&self, name: &str) -> Option<String> {
        self.settings.get(name).cloned()
    }

    fn current_user(&self) -> String {
        self.current_user.clone()
    }

    fn session_user(&self) -> String {
        self.session_user.clone()
    }

    fn current_database(&self) -> String {
        self.database.clone()
    }

    fn current_schemas(&self, implicit: bool) -> Vec<String> {
        let system = Some("pg_catalog".to_owned()).filter(|name| implicit && !self.schemas.contains(name));
        system.into_iter().chain(self.schemas.iter().cloned()).collect()
    }

    fn backend_pid(&self) -> i32 {
        self.backend_pid
    }

    fn nextval(&self, _: u32) -> Result<i64, DatumError> {
        only_at_gateway("nextval")
    }

    fn currval(&self, _: u32) -> Result<i64, DatumError> {
        only_at_gateway("currval")
    }

    fn lastval(&self) -> Result<i64, DatumError> {
        only_at_gateway("lastval")
    }

    fn reg_in(&self, _: u32, _: &str) -> Result<Option<u32>, DatumError> {
        only_at_gateway("a look-up by name")
    }

    fn reg_out(&self, _: u32, _: u32) -> Option<String> {
        None
    }

    fn catalog_function(&self, name: &str, _: &[Datum]) -> Result<Datum, DatumError> {
        only_at_gateway(name)
    }

    fn set_config(&self, _: &str, _: Option<&str>, _: bool) -> Result<String, DatumError> {
        only_at_gateway("set_config")
    }

    fn gateway_region(&self) -> String {
        self.gateway_region.clone()
    }

    /// Only SET DEFAULT asks, and a new id has no parent, so none of these is ever stored.
    fn unique_row_id(&self) -> i64 {
        rand::random::<i64>() & i64::MAX
    }

    fn set_seed(&self, _: f64) {}

    fn random(&self) -> u64 {
        rand::random()
    }

    fn clock_micros(&self) -> i64 {
        self.clock_micros
    }
}
