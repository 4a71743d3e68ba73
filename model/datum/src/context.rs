//! What evaluation may know of the session. Pure: the caller fills it in before it evaluates.

pub mod budget;

use crate::{DatumError, EnumTypes};
use std::sync::Arc;

/// Order of fields when dates print and when ambiguous input is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum DateOrder {
    #[default]
    Mdy,
    Dmy,
    Ymd,
}
/// How dates print.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum DateStyle {
    #[default]
    Iso,
    Sql,
    Postgres,
    German,
}
/// How intervals print.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum IntervalStyle {
    #[default]
    Postgres,
    PostgresVerbose,
    SqlStandard,
    Iso8601,
}

/// What functions ask of the session and the catalog beyond plain settings (`current_setting`, `nextval`, regclass
/// names, `pg_get_indexdef`, ...). The router implements it over its session and the catalog that it holds in memory.
pub trait SessionInfo: Send + Sync {
    /// The value of a run-time parameter; `None`: unknown.
    fn setting(&self, name: &str) -> Option<String>;
    fn current_user(&self) -> String;
    /// Whether `xmin` and `ctid` may rest on the stamps of rows.
    fn has_version_identity(&self) -> bool {
        true
    }
    /// The same session with another role as `current_user`. `None`: it knows no roles.
    fn as_role(&self, _role_id: u32) -> Option<Arc<dyn SessionInfo>> {
        None
    }
    fn session_user(&self) -> String;
    fn current_database(&self) -> String;
    /// Existing schemas of the search path, in order; with `implicit`, pg_catalog too.
    fn current_schemas(&self, implicit: bool) -> Vec<String>;
    fn backend_pid(&self) -> i32;
    /// # Errors
    /// `SequenceEmpty`: fetch a block and evaluate again; others for the client.
    fn nextval(&self, sequence: u32) -> Result<i64, DatumError>;
    /// # Errors
    /// `ObjectNotInPrerequisiteState` before the first `nextval` in this session.
    fn currval(&self, sequence: u32) -> Result<i64, DatumError>;
    /// # Errors
    /// As `currval`.
    fn lastval(&self) -> Result<i64, DatumError>;
    /// Resolves text to the OID of a reg* type (`type_oid` says which); `Ok(None)` if there is none.
    ///
    /// # Errors
    /// Malformed names.
    fn reg_in(&self, type_oid: u32, text: &str) -> Result<Option<u32>, DatumError>;
    /// Prints the OID of a reg* type; `None`: print the number.
    fn reg_out(&self, type_oid: u32, oid: u32) -> Option<String>;
    /// Answers a catalog function by name (`pg_get_indexdef`, `pg_get_expr`, `pg_table_is_visible`, `has_table_privilege`,
    /// `obj_description`, `pg_get_userbyid`, `pg_relation_size`, ...).
    ///
    /// # Errors
    /// For the client.
    fn catalog_function(&self, name: &str, args: &[crate::Datum]) -> Result<crate::Datum, DatumError>;
    /// As `catalog_function`, for the arguments of several rows; some functions answer many faster than one by one.
    ///
    /// # Errors
    /// As `catalog_function`, of whichever row.
    fn catalog_function_of_rows(
        &self,
        name: &str,
        rows: &[&[crate::Datum]],
    ) -> Result<Vec<crate::Datum>, DatumError> {
        rows.iter().map(|args| self.catalog_function(name, args)).collect()
    }
    /// Reads a text as a value of the named type, and returns the error that this gives, if any (`pg_input_error_info`).
    ///
    /// # Errors
    /// For the client: there is no such type.
    fn input_error(
        &self,
        _ctx: &EvalContext,
        _text: &str,
        _type_name: &str,
    ) -> Result<Option<crate::error::Raised>, DatumError> {
        Err(DatumError::FeatureNotSupported("testing input needs the session of a client".into()))
    }
    /// Sets a run-time parameter (`set_config`), for the transaction only if `local`; gives the new value as SHOW prints it.
    ///
    /// # Errors
    /// For the client: unknown parameter, bad value, no permission.
    fn set_config(&self, name: &str, value: Option<&str>, local: bool) -> Result<String, DatumError>;
    /// Counts a call of an advisory lock function, and says whether it has succeeded.
    ///
    /// # Errors
    /// `LockWanted`: ask for the lock and evaluate again.
    fn advisory(&self, _call: crate::functions::advisory::AdvisoryCall) -> Result<bool, DatumError> {
        Err(DatumError::FeatureNotSupported("advisory locks need the session of a client".into()))
    }
    /// Runs work of up to some seconds so that it holds up no other session.
    ///
    /// # Errors
    /// `QueryCanceled`, instead of running it.
    fn compute(&self, work: &mut dyn FnMut()) -> Result<(), DatumError> {
        work();
        Ok(())
    }
    /// Tells the client something with the statement's result, if there is a client.
    fn notice(&self, _text: String) {}
    /// Major and minor number of the cluster's version, if the session has a catalog.
    fn cluster_version(&self) -> Option<(u32, u32)> {
        None
    }
    /// The region of the process that runs the statement; empty: it was not told.
    fn gateway_region(&self) -> String;
    /// A number that is no other row's in the cluster, roughly in order of time.
    fn unique_row_id(&self) -> i64;
    /// Seeds this session's `random` (`setseed`); within -1..=1.
    fn set_seed(&self, seed: f64);
    /// 64 random bits.
    fn random(&self) -> u64;
    /// As `random`, from a generator that is fit for secrets. A session that obeys `set_seed` must have another.
    fn secure_random(&self) -> u64 {
        self.random()
    }
    /// Wall time now, microseconds since 2000-01-01 UTC (`clock_timestamp`).
    fn clock_micros(&self) -> i64;
}

/// The session's settings that formats and functions depend on. Cheap to clone.
#[derive(Clone)]
pub struct EvalContext {
    /// Name of the session's time zone, as SHOW prints it.
    pub time_zone: Arc<str>,
    pub date_style: DateStyle,
    pub date_order: DateOrder,
    pub interval_style: IntervalStyle,
    /// Where there is no session: what `default_text_search_config` has meant in the one that began the work.
    pub search_configuration: Option<u32>,
    /// `bytea_output = escape`.
    pub bytea_escape: bool,
    pub extra_float_digits: i32,
    /// The client's encoding, unless it needs no conversion.
    pub client_encoding: Option<crate::encoding::Encoding>,
    /// `now()`: the transaction's start, microseconds since 2000-01-01 UTC.
    pub transaction_micros: i64,
    /// `statement_timestamp()`.
    pub statement_micros: i64,
    /// The enum types that text may be read as.
    pub enums: EnumTypes,
    /// Absent where nothing may depend on the session (folding of immutable expressions).
    pub session: Option<Arc<dyn SessionInfo>>,
    /// Takes the statement's calls of routines to its session, if it may make any. Only the crate `tables` knows its type.
    pub host: Option<Arc<dyn std::any::Any + Send + Sync>>,
    /// Gives 64 random bits where there is no session: a job may evaluate `random()`.
    pub entropy: Option<fn() -> u64>,
    /// In a write, the stamp of its rows (`functions::xmin`).
    pub row_stamp: i64,
}

impl EvalContext {
    /// As `statement_micros`, it makes the input of words such as `today` fail.
    pub const NO_CLOCK: i64 = i64::MIN;
}

impl Default for EvalContext {
    fn default() -> Self {
        EvalContext {
            time_zone: "UTC".into(),
            date_style: DateStyle::Iso,
            date_order: DateOrder::Mdy,
            interval_style: IntervalStyle::Postgres,
            search_configuration: None,
            bytea_escape: false,
            extra_float_digits: 1,
            client_encoding: None,
            transaction_micros: 0,
            statement_micros: 0,
            enums: EnumTypes::default(),
            session: None,
            host: None,
            entropy: None,
            row_stamp: 0,
        }
    }
}
