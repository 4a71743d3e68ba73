//! Helpers for types whose values hold their bytes as text.

use datum::{Datum, EvalContext, TypeId};

/// The text that a value of this type holds.
pub fn of(ty: TypeId, datum: &Datum) -> Option<&str> {
    match datum {
        Datum::Packed(own, bytes) if *own == ty => str::from_utf8(bytes).ok(),
        _ => None,
    }
}

pub fn write(out: &mut String, bytes: &[u8], _: &EvalContext) {
    out.push_str(&String::from_utf8_lossy(bytes));
}

pub fn is_valid(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok()
}
