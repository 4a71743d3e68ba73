//! The type `xid8`: the number of a transaction, in 64 bits without a sign.

use super::Codec;
use crate::function::EvalFn;
use crate::functions::args::{FromDatum, IntoDatum, Oid, pure};
use crate::{Datum, TypeId as T};

pub(super) static CODEC: Codec = Codec {
    parse: |text| Some(parse(text)?.to_be_bytes().to_vec()),
    receive: |body| number(body).map(|_| body.to_vec()),
    text: |bytes| Some(number(bytes)?.to_string()),
    name: "xid8",
};

/// The cast to `xid` keeps the lower half.
pub(crate) const XID8_TO_XID: EvalFn = pure!(|id: Xid8| Oid(id.0 as u32));

#[derive(Clone, Copy)]
pub(crate) struct Xid8(pub u64);

impl FromDatum<'_> for Xid8 {
    fn from_datum(datum: &Datum) -> Option<Self> {
        match datum {
            Datum::Packed(T::XID8, bytes) => number(bytes).map(Xid8),
            _ => None,
        }
    }
}

impl IntoDatum for Xid8 {
    fn into_datum(self) -> Datum {
        Datum::Packed(T::XID8, self.0.to_be_bytes().to_vec().into())
    }
}

fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}

/// Reads as C does: `0x` begins a hexadecimal number, `0` an octal one, and a negative one counts down from the end.
pub(crate) fn parse(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text.strip_prefix('-').unwrap_or(text);
    let magnitude = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16).ok()?,
        None => u64::from_str_radix(digits, if digits.starts_with('0') { 8 } else { 10 }).ok()?,
    };
    Some(if text.starts_with('-') { magnitude.wrapping_neg() } else { magnitude })
}
