//! Parts that several extensions build their members from: comparisons, and errors with a detail.

use datum::compare::compare;
use datum::error::Raised;
use datum::function::EvalFn;
use datum::functions::args::pure;
use datum::{Datum, DatumError};
use std::cmp::Ordering;

fn ordering(a: &Datum, b: &Datum) -> Ordering {
    compare(a.natural_type(), a, b)
}

pub(crate) const COMPARE: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b) as i32);
pub(crate) const EQUAL: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_eq());
pub(crate) const NOT_EQUAL: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_ne());
pub(crate) const LESS: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_lt());
pub(crate) const LESS_OR_EQUAL: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_le());
pub(crate) const GREATER: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_gt());
pub(crate) const GREATER_OR_EQUAL: EvalFn = pure!(|a: &Datum, b: &Datum| ordering(a, b).is_ge());

/// An error with the SQLSTATE `code` and a DETAIL line.
pub(crate) fn detailed(code: [u8; 5], message: impl Into<String>, detail: impl Into<String>) -> DatumError {
    let raised = Raised { code, message: message.into(), detail: Some(detail.into()), ..Raised::default() };
    DatumError::Raised(Box::new(raised))
}
