//! Keeps the error of a subquery that has run early, until an expression uses its value.
//!
//! PostgreSQL runs a subquery when it is first needed, so one in an untaken branch of CASE never fails. A slot runs before the first
//! row. If it fails, it holds a value of no type in place of its result, and the evaluator raises the error when it reads that.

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

/// The value of a slot that has failed. `texts` are the error's SQLSTATE, message, detail and hint.
pub fn holding(texts: [&str; 4]) -> Datum {
    Datum::Packed(NO_TYPE, texts.join("\0").as_bytes().into())
}

pub fn is_failure(value: &Datum) -> bool {
    matches!(value, Datum::Packed(NO_TYPE, _))
}

/// # Errors
/// The slot has failed.
pub(super) fn read(value: &Datum) -> Result<Datum, DatumError> {
    let Datum::Packed(NO_TYPE, bytes) = value else { return Ok(value.clone()) };

    let texts = String::from_utf8_lossy(bytes);
    let mut texts = texts.split('\0');
    let mut next = || texts.next().filter(|text| !text.is_empty()).map(str::to_owned);
    let code = next().and_then(|code| code.into_bytes().try_into().ok()).unwrap_or(*b"XX000");
    let (message, detail, hint) = (next().unwrap_or_default(), next(), next());
    Err(DatumError::Raised(Box::new(Raised { code, message, detail, hint, ..Raised::default() })))
}
