//! Types whose values are held in their binary wire format, because little is computed with them.
//!
//! Equal values have equal bytes, and bytes compare as their values do. So keys, rows and executors need to know none of these types.

pub(crate) mod snapshot;
pub(crate) mod tid;
pub(crate) mod xid8;

use crate::{Datum, DatumError, TypeId as T};

/// How the values of one type are read and printed.
struct Codec {
    /// From text to the bytes that are held. `None`: it is malformed.
    parse: fn(&str) -> Option<Vec<u8>>,
    /// The same from the bytes of a client.
    receive: fn(&[u8]) -> Option<Vec<u8>>,
    /// `None`: the bytes are damaged.
    text: fn(&[u8]) -> Option<String>,
    /// What errors call the type.
    name: &'static str,
}

fn codec(ty: T) -> Option<&'static Codec> {
    match ty {
        T::TID => Some(&tid::CODEC),
        T::XID8 => Some(&xid8::CODEC),
        T::PG_SNAPSHOT | T::TXID_SNAPSHOT => Some(&snapshot::CODEC),
        _ => None,
    }
}

impl T {
    /// Whether its values are `Datum::Packed`.
    pub fn is_packed(self) -> bool {
        codec(self).is_some()
    }

    /// Whether it is such a type or an array of one. Release 0.6 has none of them.
    pub fn holds_packed_values(self) -> bool {
        self.element().unwrap_or(self).is_packed()
    }
}

fn codec_of_packed(ty: T) -> Result<&'static Codec, DatumError> {
    codec(ty).ok_or_else(|| DatumError::Internal(format!("type {ty} is not packed")))
}

pub(crate) fn parse(ty: T, text: &str) -> Result<Datum, DatumError> {
    let codec = codec_of_packed(ty)?;
    let bytes = (codec.parse)(text).ok_or_else(|| DatumError::invalid_text(codec.name, text))?;
    Ok(Datum::Packed(ty, bytes.into()))
}

pub(crate) fn receive(ty: T, body: &[u8]) -> Result<Datum, DatumError> {
    let malformed = || DatumError::InvalidBinaryRepresentation {
        type_name: ty.to_string(),
        why: format!("these {} bytes are no such value", body.len()),
    };
    Ok(Datum::Packed(ty, (codec_of_packed(ty)?.receive)(body).ok_or_else(malformed)?.into()))
}

/// The text of a value. Its bytes have passed `parse` or `receive`, also on their way from storage.
pub(crate) fn text(ty: T, bytes: &[u8]) -> String {
    codec(ty).and_then(|codec| (codec.text)(bytes)).unwrap_or_default()
}
