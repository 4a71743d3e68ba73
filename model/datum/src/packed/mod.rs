//! Types whose values are held in their binary wire format, because little is computed with them. Those of `search` have a form of their own.
//!
//! The bytes of a built-in type compare as its values do, if these have an order. A type of an extension has its own form and may have
//! a sort key (`extension`). Keys, rows and executors need to know none of these types.

pub(crate) mod extension;
pub(crate) mod point;
pub(crate) mod search;
pub(crate) mod snapshot;
pub(crate) mod tid;
pub(crate) mod xid8;
pub(crate) mod xml;

use crate::{Datum, DatumError, EvalContext, SqlType, TypeId as T};
use point::Point;

/// How the values of one type are read and printed. `point` and `xml` have none, because their texts depend on settings.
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
        matches!(self, T::POINT | T::XML | T::TSVECTOR | T::TSQUERY)
            || codec(self).is_some()
            || self.codec().is_some()
    }

    /// Whether it is such a type or an array of one. Release 0.6 has none of them.
    pub fn holds_packed_values(self) -> bool {
        self.element().unwrap_or(self).is_packed()
    }
}

fn codec_of_packed(ty: T) -> Result<&'static Codec, DatumError> {
    codec(ty).ok_or_else(|| DatumError::Internal(format!("type {ty} is not packed")))
}

pub(crate) fn parse(ty: SqlType, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    if let Some(codec) = ty.id.codec() {
        return extension::fitted(ty, &(codec.parse)(text)?);
    }

    let ty = ty.id;
    let codec = match ty {
        T::POINT => return point::parse(text),
        T::XML => return xml::parse(text, ctx),
        T::TSVECTOR | T::TSQUERY => return search::parse(ty, text, ctx),
        _ => codec_of_packed(ty)?,
    };
    let bytes = (codec.parse)(text).ok_or_else(|| DatumError::invalid_text(codec.name, text))?;
    Ok(Datum::Packed(ty, bytes.into()))
}

/// Storage reads its values so too, and therefore `xml` is not parsed here, and the types of text search and of extensions are packed already.
pub(crate) fn receive(ty: T, body: &[u8]) -> Result<Datum, DatumError> {
    let malformed = || DatumError::InvalidBinaryRepresentation {
        type_name: ty.to_string(),
        why: format!("these {} bytes are no such value", body.len()),
    };
    if let Some(codec) = ty.codec() {
        return (codec.is_valid)(body).then(|| extension::value(ty, body)).ok_or_else(malformed);
    }

    let bytes = match ty {
        T::POINT => Point::unpack(body).map(|_| body.into()),
        T::XML => Some(body.into()),
        T::TSVECTOR | T::TSQUERY => search::is_packed(ty, body).then(|| body.into()),
        _ => (codec_of_packed(ty)?.receive)(body).map(Into::into),
    };
    Ok(Datum::Packed(ty, bytes.ok_or_else(malformed)?))
}

/// Appends the text of a value. Its bytes have passed `parse` or `receive`, also on their way from storage.
pub(crate) fn write(out: &mut String, ty: T, bytes: &[u8], ctx: &EvalContext) {
    match ty {
        T::POINT => Point::unpack(bytes).into_iter().for_each(|point| point.write_into(out, ctx)),
        T::XML => xml::write(out, bytes),
        T::TSVECTOR | T::TSQUERY => search::write(out, ty, bytes),
        _ => match ty.codec() {
            Some(codec) => (codec.write)(out, bytes, ctx),
            None => out.extend(codec(ty).and_then(|codec| (codec.text)(bytes))),
        },
    }
}
