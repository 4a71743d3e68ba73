//! The packets of a message or a key: a tag, a length and a body (RFC 4880, section 4).

use super::corrupt;
use crate::DatumError;
use std::borrow::Cow;

pub const PUBLIC_SESSION_KEY: u8 = 1;
pub const SIGNATURE: u8 = 2;
pub const PASSWORD_SESSION_KEY: u8 = 3;
pub const SECRET_KEY: u8 = 5;
pub const PUBLIC_KEY: u8 = 6;
pub const SECRET_SUBKEY: u8 = 7;
pub const COMPRESSED: u8 = 8;
/// Encrypted data without a hash of their content.
pub const UNPROTECTED: u8 = 9;
pub const MARKER: u8 = 10;
pub const LITERAL: u8 = 11;
pub const TRUST: u8 = 12;
pub const USER_ID: u8 = 13;
pub const PUBLIC_SUBKEY: u8 = 14;
pub const USER_ATTRIBUTE: u8 = 17;
pub const PROTECTED: u8 = 18;
pub const GNUPG_COMMENT: u8 = 61;

const NEW_FORMAT: u8 = 0xC0;
/// The first byte of a length after which the body goes on. Its low bits are the length's logarithm.
const PARTIAL_LENGTH: u8 = 0xE0;
/// A longer body is written in parts, because PostgreSQL reads no length above 16 MiB.
pub const PART_BYTES: usize = 1 << 16;

pub fn put(out: &mut Vec<u8>, tag: u8, mut body: &[u8]) {
    out.push(NEW_FORMAT | tag);
    while let Some(part) = body.split_off(..PART_BYTES) {
        out.push(PARTIAL_LENGTH | PART_BYTES.ilog2() as u8);
        out.extend_from_slice(part);
    }

    match body.len() {
        length @ ..192 => out.push(length as u8),
        length => {
            out.push(255);
            out.extend((length as u32).to_be_bytes());
        }
    }
    out.extend_from_slice(body);
}

pub fn take_bytes<'i>(input: &mut &'i [u8], count: usize) -> Result<&'i [u8], DatumError> {
    input.split_off(..count).ok_or_else(corrupt)
}

pub fn take_byte(input: &mut &[u8]) -> Result<u8, DatumError> {
    input.split_off_first().copied().ok_or_else(corrupt)
}

pub fn take_length(input: &mut &[u8], bytes: usize) -> Result<usize, DatumError> {
    Ok(take_bytes(input, bytes)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

/// Of the first packet. `None`: none begins here.
pub fn tag(input: &[u8]) -> Option<u8> {
    match *input.first()? {
        first @ NEW_FORMAT.. => Some(first & !NEW_FORMAT),
        first @ 0x80..NEW_FORMAT => Some(first >> 2 & 0x0F),
        _ => None,
    }
}

/// The tag and body of the first packet. It allocates only for bytes that are there, whatever a length claims.
pub fn take<'i>(input: &mut &'i [u8]) -> Result<(u8, Cow<'i, [u8]>), DatumError> {
    let tag = tag(input).ok_or_else(corrupt)?;
    let first = take_byte(input)?;
    if first < NEW_FORMAT {
        let length = if first & 3 == 3 { input.len() } else { take_length(input, 1 << (first & 3))? };
        return Ok((tag, Cow::Borrowed(take_bytes(input, length)?)));
    }

    let mut parts = Vec::new();
    let length = loop {
        match take_length(input, 1)? {
            short @ ..192 => break short,
            high @ 192..224 => break ((high - 192) << 8) + take_length(input, 1)? + 192,
            255 => break take_length(input, 4)?,
            partial => parts.extend_from_slice(take_bytes(input, 1 << (partial & 0x1F))?),
        }
    };
    let last = take_bytes(input, length)?;
    if parts.is_empty() {
        return Ok((tag, Cow::Borrowed(last)));
    }
    parts.extend_from_slice(last);
    Ok((tag, Cow::Owned(parts)))
}
