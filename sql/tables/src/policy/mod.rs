//! Policies in WebAssembly as statements use them: which modules this router has loaded, and what they say of rows.
//!
//! ```text
//! value      a row's values as the contract has them
//! modules    the modules of a catalog, each loaded before a statement can ask it
//! functions  SQL functions of LANGUAGE wasm, which the same host runs
//! border     where a policy is asked in a database with super regions
//! ask        rows to shard keys and regions, through functions that generated columns call
//! monitor    what a policy that is only watched would have done with written rows
//! travel     whether rows may leave their region, for cells that are asked for them
//! keys       whether a unique key may be looked up in other regions
//! summaries  whether an aggregate may leave where its rows may not
//! ```
//!
//! A module that is not there, or fails, has no answer: whatever needs one fails with it.

mod value;
mod modules;
mod functions;
mod border;
mod ask;
mod monitor;
mod travel;
mod keys;
mod summaries;

pub use ask::{
    NEW_SHARD_KEY, UnmatchedName, accepts, check_columns, check_rename, check_travel, function, is_same_key,
    keys_by, may_travel, place, shard_keys, shard_shape, unmatched_names, warnings,
};
pub use border::{Border, denied_replicas};
pub use functions::load_function;
pub(crate) use keys::KeyPolicy;
pub use modules::{PolicyModule, PolicyModules, Reader, keep_compiled_in, load, shard_key_module};
pub use monitor::{Monitor, WRITTEN, Watch};
pub use planner::policy::{Purpose, Use, all_uses, call_sql, residency, shard_key, uses, watched};
pub use policies::is_cached_module;
pub use summaries::{needs_summary, summarise};
pub use travel::{TravelPolicies, named_columns};

use crate::error::{MessageSource, SqlError, SqlState};
use datum::DatumError;
use policies::{Error, Kind};

/// What to do where a new version of a module makes other shard keys, and tables cannot be resharded yet.
pub const OTHER_KEYS_HINT: &str = "Rows lie where their keys have put them. The statement moves them once the cluster's upgrade is finished.";

impl From<Error> for SqlError {
    fn from(e: Error) -> SqlError {
        let state = match (&e, e.kind()) {
            (Error::ModuleTooLarge { .. } | Error::RowTooLarge { .. }, _) => SqlState::PROGRAM_LIMIT_EXCEEDED,
            (Error::SettingsRefused { .. }, _) => SqlState::INVALID_PARAMETER_VALUE,
            (Error::ColumnsRefused { .. }, _) => SqlState::DATATYPE_MISMATCH,
            (_, Kind::Unfit) => SqlState::INVALID_OBJECT_DEFINITION,
            (_, Kind::Refused) => SqlState::CHECK_VIOLATION,
            (_, Kind::Failed) => SqlState::EXTERNAL_ROUTINE_EXCEPTION,
        };
        SqlError::new(state, e.to_string()).with_source(MessageSource::Expression)
    }
}

/// What an expression says when the policy that it calls has no answer.
fn no_answer(e: &Error) -> DatumError {
    match e.kind() {
        Kind::Refused => DatumError::CheckViolation(e.to_string()),
        Kind::Unfit | Kind::Failed => DatumError::ExternalRoutineException(e.to_string()),
    }
}
