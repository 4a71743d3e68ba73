//! Applies the codecs of extensions: modifiers, binary formats and sort keys.

use crate::extensions::{Order, Wire};
use crate::{Datum, DatumError, SqlType, TypeId};
use std::borrow::Cow;

/// The value of a domain is tagged with its base type.
pub(super) fn value(ty: TypeId, bytes: &[u8]) -> Datum {
    Datum::Packed(ty.extension_base().unwrap_or(ty), bytes.into())
}

/// A new value, if it fits the type's modifier.
pub(super) fn fitted(ty: SqlType, bytes: &[u8]) -> Result<Datum, DatumError> {
    check_modifier(ty, bytes).map(|()| value(ty.id, bytes))
}

pub(crate) fn check_modifier(ty: SqlType, bytes: &[u8]) -> Result<(), DatumError> {
    match ty.id.codec().and_then(|codec| codec.modifier.as_ref()) {
        Some(modifier) if ty.typmod >= 0 => (modifier.check)(bytes, ty.typmod),
        _ => Ok(()),
    }
}

pub(crate) fn wire(ty: TypeId) -> Option<&'static Wire> {
    ty.codec()?.wire.as_ref()
}

/// Reads the binary format of a client.
pub(crate) fn receive(ty: SqlType, body: &[u8]) -> Result<Datum, DatumError> {
    let wire = wire(ty.id).ok_or_else(|| no_binary_format(ty.id, "input"))?;
    fitted(ty, &(wire.receive)(body)?)
}

pub(crate) fn no_binary_format(ty: TypeId, direction: &str) -> DatumError {
    DatumError::UndefinedFunction(format!("no binary {direction} function available for type {ty}"))
}

/// Whether equal values of the type may differ in their bytes.
pub(crate) fn has_sort_key(ty: TypeId) -> bool {
    ty.codec().is_some_and(|codec| matches!(codec.order, Order::Keyed { .. }))
}

/// The bytes by which a value of any packed type compares.
pub(crate) fn sort_key(ty: TypeId, bytes: &[u8]) -> Cow<'_, [u8]> {
    match ty.codec().map(|codec| &codec.order) {
        Some(Order::Keyed { encode, .. }) => Cow::Owned(encode(bytes)),
        _ => Cow::Borrowed(bytes),
    }
}

/// The bytes of some value that has this `sort_key`. `None`: the key is damaged.
pub(crate) fn from_sort_key(ty: TypeId, key: Vec<u8>) -> Option<Vec<u8>> {
    match ty.codec().map(|codec| &codec.order) {
        Some(Order::Keyed { decode, .. }) => decode(&key),
        _ => Some(key),
    }
}
