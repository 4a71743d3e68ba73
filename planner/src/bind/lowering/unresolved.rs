//! The placeholder for a function of a key or a generated column whose body names an object that does not exist yet.
//!
//! It counts as immutable, so that the table can be defined, and fails when a row needs it. See `catalog::routine_copies`.

use crate::callee::Callee;
use crate::pure::{Body, Pure, Reads};
use datum::error::Raised;
use datum::function::Volatility;
use datum::{Datum, DatumError, EvalContext};
use std::sync::Arc;

const UNDEFINED_FUNCTION: [u8; 5] = *b"42883";

struct Unresolved(Raised);

impl Body for Unresolved {
    fn call(&self, _: &[Datum], _: &EvalContext) -> Result<Datum, DatumError> {
        Err(DatumError::Raised(Box::new(self.0.clone())))
    }
}

/// `detail` says what is wrong with the body.
pub fn placeholder(callee: &Callee, detail: Option<String>) -> Arc<Pure> {
    let name = callee.descriptor().name.clone();
    let error = Raised {
        code: UNDEFINED_FUNCTION,
        message: format!("function {name} cannot compute a key or a generated column yet"),
        detail,
        hint: Some(
            "Create the objects that its body names. Its functions must be immutable and read no table."
                .to_owned(),
        ),
        ..Raised::default()
    };
    Arc::new(Pure {
        name,
        volatility: Volatility::Immutable,
        reads: Reads::Arguments,
        reads_time_zone: false,
        is_strict: false,
        is_leakproof: false,
        cost: 1,
        fields: callee.fields.clone(),
        fingerprint: callee.routine.id.into(),
        calls_wasm: false,
        fails_in_jobs: false,
        body: Box::new(Unresolved(error)),
    })
}
