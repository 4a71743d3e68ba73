//! Pure routines: those whose bodies touch no table and change nothing, and so run within the evaluator of expressions.
//!
//! They need no nested statement, so jobs and remote tasks can call them. They do not travel to the cells in programs and fragments.

use datum::function::{Accumulator, Volatility};
use datum::record::RowType;
use datum::{Datum, DatumError, EvalContext, Function, SqlType};
use std::sync::{Arc, OnceLock, Weak};

/// What a body reads, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reads {
    /// Also the settings by which values are read and printed. Where results are stored in keys, these are fixed.
    Arguments,
    /// The role or a setting.
    Session,
    /// The time at which the transaction or the statement began.
    StartTime,
    /// Random numbers or the clock.
    Chance,
}

/// A body that is ready to run.
pub trait Body: Send + Sync {
    /// # Errors
    /// For the client.
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError>;

    /// Whether `call_rows` is much quicker than single calls.
    fn is_batched(&self) -> bool {
        false
    }

    /// # Errors
    /// As `call`, of whichever row.
    fn call_rows(&self, rows: &[&[Datum]], ctx: &EvalContext) -> Result<Vec<Datum>, DatumError> {
        rows.iter().map(|args| self.call(args, ctx)).collect()
    }
}

/// A pure routine with the types of one call.
pub struct Pure {
    pub name: String,
    pub volatility: Volatility,
    pub reads: Reads,
    /// Its results may depend on the time zone.
    pub reads_time_zone: bool,
    pub is_strict: bool,
    pub is_leakproof: bool,
    /// As the routine declares it, in calls of operators.
    pub cost: usize,
    /// Of a result of type `record`.
    pub fields: Option<Arc<RowType>>,
    /// Equal only for the same routine with the same definition, also of the routines that it calls.
    pub fingerprint: u64,
    /// A module of WebAssembly sees many rows at once, so only its word says that a result depends on one row alone.
    pub calls_wasm: bool,
    /// It calls a built-in function that a job cannot call (`fails_in_jobs`).
    pub fails_in_jobs: bool,
    pub body: Box<dyn Body>,
}

impl Pure {
    /// # Errors
    /// For the client.
    pub fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        if self.skips(args) {
            return Ok(Datum::Null);
        }
        datum::budget::poll()?;
        self.body.call(args, ctx)
    }

    /// # Errors
    /// As `call`, of whichever row.
    pub fn call_rows(&self, rows: &[&[Datum]], ctx: &EvalContext) -> Result<Vec<Datum>, DatumError> {
        let called: Vec<&[Datum]> = rows.iter().copied().filter(|args| !self.skips(args)).collect();
        let mut results = self.body.call_rows(&called, ctx)?.into_iter();
        let result = |args: &&[Datum]| if self.skips(args) { None } else { results.next() };
        Ok(rows.iter().map(result).map(|value| value.unwrap_or(Datum::Null)).collect())
    }

    fn skips(&self, args: &[Datum]) -> bool {
        self.is_strict && args.iter().any(Datum::is_null)
    }
}

/// A routine whose body is still being bound, and which a recursive call in that body will run.
pub struct OpenRoutine {
    pub callee: crate::callee::Callee,
    /// Weak, because the finished routine owns the call.
    pub finished: OnceLock<Weak<Pure>>,
}

/// An aggregate of CREATE AGGREGATE, with the types of one call.
pub struct OwnAggregate {
    pub id: u32,
    pub name: String,
    /// Of its functions.
    pub reads: Reads,
    /// Gives the first state.
    pub initial: Box<dyn Body>,
    /// Takes the state and a row's arguments.
    pub transition: Box<dyn Body>,
    /// Rows with a NULL are left out, and the first value takes the place of an initial NULL.
    pub is_strict: bool,
    /// Takes the state.
    pub finish: Box<dyn Body>,
}

impl OwnAggregate {
    pub fn accumulator(self: &Arc<Self>) -> Box<dyn Accumulator> {
        Box::new(Running { aggregate: self.clone(), state: None })
    }
}

struct Running {
    aggregate: Arc<OwnAggregate>,
    /// `None` before the first row.
    state: Option<Datum>,
}

impl Accumulator for Running {
    fn add(&mut self, ctx: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let own = &*self.aggregate;
        let is_first = self.state.is_none();
        let state = self.state.take().map_or_else(|| own.initial.call(&[], ctx), Ok)?;

        self.state = Some(match args.first() {
            Some(first) if own.is_strict && is_first && state.is_null() => first.clone(),
            _ => own
                .transition
                .call(&std::iter::once(state).chain(args.iter().cloned()).collect::<Vec<_>>(), ctx)?,
        });
        Ok(())
    }

    fn state(&self) -> Vec<Datum> {
        Vec::new()
    }

    fn merge(&mut self, _: &EvalContext, _: &[Datum]) -> Result<(), DatumError> {
        Err(DatumError::Internal(format!("aggregate {} has no partial states", self.aggregate.name)))
    }

    fn result(&self, ctx: &EvalContext) -> Result<Datum, DatumError> {
        let state = self.state.clone().map_or_else(|| self.aggregate.initial.call(&[], ctx), Ok)?;
        self.aggregate.finish.call(&[state], ctx)
    }

    fn size(&self) -> usize {
        let extent = self.state.as_ref().map(Datum::extent);
        size_of::<Running>()
            + extent.map_or(0, |extent| extent.values * size_of::<Datum>() + extent.payload_bytes)
    }
}

/// A function of `LANGUAGE wasm`.
pub struct WasmFunction<'a> {
    /// In SQL, for messages.
    pub name: &'a str,
    /// The module in base64.
    pub code: &'a str,
    /// Its name in the module.
    pub symbol: &'a str,
    pub arguments: &'a [SqlType],
    pub result: SqlType,
}

/// Loads the module unless this process has it, and asks it for the function.
pub type LoadWasm = fn(&WasmFunction<'_>) -> Result<Box<dyn Body>, DatumError>;

static LOAD_WASM: OnceLock<LoadWasm> = OnceLock::new();

/// The first call in a process counts.
pub fn install_wasm(load: LoadWasm) {
    LOAD_WASM.get_or_init(|| load);
}

impl WasmFunction<'_> {
    /// # Errors
    /// For the client: the module does not load, or has no such function.
    pub fn load(&self) -> Result<Box<dyn Body>, DatumError> {
        let absent = || DatumError::FeatureNotSupported("this program runs no WebAssembly".to_owned());
        LOAD_WASM.get().ok_or_else(absent)?(self)
    }
}

/// Of the functions that ask the session, those that only read what it has at hand.
pub const OF_SESSION: [&str; 17] = [
    "current_database",
    "current_query",
    "current_schema",
    "current_schemas",
    "current_setting",
    "current_user",
    "enum_first",
    "enum_last",
    "enum_range",
    "gateway_region",
    "now",
    "pg_backend_pid",
    "session_user",
    "statement_timestamp",
    "transaction_timestamp",
    "version",
    "pg_size_pretty",
];

/// Of the volatile functions, those that change nothing.
pub const OF_CHANCE: [&str; 15] = [
    "array_sample",
    "array_shuffle",
    "clock_timestamp",
    "gen_random_bytes",
    "gen_random_uuid",
    "gen_salt",
    "random",
    "random_normal",
    "timeofday",
    "unique_rowid",
    "uuid_generate_v1",
    "uuid_generate_v1mc",
    "uuid_generate_v4",
    "uuidv4",
    "uuidv7",
];

/// The functions that may ask the session, but also work without one. They need only random numbers, enum labels or the statement's time.
const OF_JOBS: [&str; 21] = [
    "array_sample",
    "array_shuffle",
    "enum_first",
    "enum_last",
    "enum_range",
    "gen_random_bytes",
    "gen_random_uuid",
    "gen_salt",
    "pg_size_bytes",
    "pg_size_pretty",
    "pgp_pub_encrypt",
    "pgp_pub_encrypt_bytea",
    "pgp_sym_encrypt",
    "pgp_sym_encrypt_bytea",
    "random",
    "random_normal",
    "uuid_generate_v1",
    "uuid_generate_v1mc",
    "uuid_generate_v4",
    "uuidv4",
    "uuidv7",
];

/// Whether a built-in function needs more of the session than the settings that a job stores.
pub fn fails_in_jobs(function: &Function) -> bool {
    datum::functions::asks_session(function)
        && !OF_JOBS.contains(&function.name)
        && !datum::search::reads_default_configuration(function)
}
