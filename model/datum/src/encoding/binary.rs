//! Converts the texts within the binary form of a value, which are in the client's encoding too.

use super::Encoding;
use crate::extensions::WireTexts;
use crate::{DatumError, TypeId};

/// Arrays and rows within one another.
const DEPTH_MAX: usize = 64;

type Convert<'a> = &'a dyn Fn(&[u8]) -> Result<Vec<u8>, DatumError>;

/// # Errors
/// As `Encoding::decode`. What is malformed passes, for the reader of the type to refuse.
pub fn from_client(encoding: Encoding, ty: TypeId, body: &[u8]) -> Result<Vec<u8>, DatumError> {
    recode(ty, body, &|text| encoding.decode(text).map(String::into_bytes), DEPTH_MAX)
}

/// # Errors
/// As `Encoding::encode`.
pub fn to_client(encoding: Encoding, ty: TypeId, body: &[u8]) -> Result<Vec<u8>, DatumError> {
    recode(ty, body, &|text| encoding.encode_bytes(text), DEPTH_MAX)
}

fn recode(ty: TypeId, body: &[u8], convert: Convert<'_>, depth: usize) -> Result<Vec<u8>, DatumError> {
    let Some(depth) = depth.checked_sub(1) else {
        return Err(DatumError::ProgramLimitExceeded(format!("value is nested more than {DEPTH_MAX} deep")));
    };
    let word = |at: usize| body.get(at..)?.first_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes));

    let texts = crate::packed::extension::wire(ty).map_or(WireTexts::None, |wire| wire.texts);

    // Where the parts begin, and their type unless each names its own.
    let (mut at, element) = match (ty, ty.category()) {
        // The version number of jsonb and jsonpath is a character of ASCII.
        (TypeId::JSON | TypeId::JSONB | TypeId::JSONPATH | TypeId::CSTRING, _) | (_, 'S' | 'E' | 'X') => {
            return convert(body);
        }
        _ if texts == WireTexts::Whole => return convert(body),
        _ if texts == WireTexts::Counted => (4, Some(TypeId::TEXT.0)),
        (TypeId::RECORD, _) | (_, 'C') => (4, None),
        (_, 'A') => (12 + 8 * word(0).unwrap_or(0) as usize, word(8)),
        _ => return Ok(body.to_vec()),
    };

    let (mut out, mut copied) = (Vec::with_capacity(body.len()), 0);
    while let Some(oid) = element.or_else(|| word(at)) {
        at += if element.is_some() { 0 } else { 4 };
        let Some(length) = word(at) else { break };
        at += 4;
        if length == u32::MAX {
            continue;
        }
        let Some(part) = body.get(at..at + length as usize) else { break };

        let converted = recode(TypeId(oid), part, convert, depth)?;
        out.extend_from_slice(&body[copied..at - 4]);
        out.extend_from_slice(&(converted.len() as u32).to_be_bytes());
        out.extend_from_slice(&converted);
        at += part.len();
        copied = at;
    }
    out.extend_from_slice(&body[copied..]);
    Ok(out)
}
