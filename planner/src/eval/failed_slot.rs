//! Keeps the error of a subquery that has run early, until an expression uses its value.
//!
//! PostgreSQL runs a subquery when it is first needed, so one in an untaken branch of CASE never fails. A slot runs before the first
//! row. If it fails, it holds a value of no type in place of its result, and the evaluator raises the error when it reads that.
//! The error is encoded into that value because `Env::slots` must stay a slice of values: PL/pgSQL keeps its variables there.

use crate::calls::Calls;
use crate::plan::Slot;
use crate::rules::{effects::tree_acts, for_each_scalar_mut};
use datum::error::Raised;
use datum::{Datum, DatumError, TypeId};

const NO_TYPE: TypeId = TypeId(0);

/// Whether a statement can go on after the slot has failed. It cannot undo a part of the slot's effects, or of a routine's work.
pub fn may_defer(slot: &Slot) -> bool {
    let (mut rel, mut has_calls) = (slot.rel.clone(), false);
    for_each_scalar_mut(&mut rel, &mut |expr| has_calls |= Calls::of(expr) != Calls::None);
    !has_calls && !tree_acts(&mut rel)
}

/// The value of a slot that has failed. `context` has the lines of the error's CONTEXT.
pub fn holding(error: Raised, context: Option<String>) -> Datum {
    let Raised { code, message, detail, hint, schema, table, column, data_type, constraint } = error;
    let texts = [Some(message), detail, hint, schema, table, column, data_type, constraint, context];
    let texts = texts.map(Option::unwrap_or_default).join("\0");
    Datum::Packed(NO_TYPE, [code.as_slice(), texts.as_bytes()].concat().into())
}

pub fn is_failure(value: &Datum) -> bool {
    matches!(value, Datum::Packed(NO_TYPE, _))
}

/// # Errors
/// The slot has failed.
pub(super) fn read(value: &Datum) -> Result<Datum, DatumError> {
    let Datum::Packed(NO_TYPE, bytes) = value else { return Ok(value.clone()) };

    let (code, texts) = bytes.split_first_chunk::<5>().expect("a failure begins with its SQLSTATE");
    let texts = String::from_utf8_lossy(texts);
    let mut texts = texts.split('\0').map(|text| (!text.is_empty()).then(|| text.to_owned()));
    let [message, detail, hint, schema, table, column, data_type, constraint, context]: [Option<String>; 9] =
        std::array::from_fn(|_| texts.next().flatten());

    let (code, message) = (*code, message.unwrap_or_default());
    let raised = Raised { code, message, detail, hint, schema, table, column, data_type, constraint };
    let error = DatumError::Raised(Box::new(raised));
    Err(match context {
        Some(context) => error.in_routine(context),
        None => error,
    })
}
