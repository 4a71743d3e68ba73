//! Bytes as text: headers, base64 and a checksum between two lines of dashes (RFC 4880, section 6).

use super::failed;
use crate::functions::encode::{decode, encode};
use crate::{Array, Datum, DatumError};

/// CRC-24.
fn checksum(data: &[u8]) -> [u8; 3] {
    let mut sum = 0x00B7_04CE_u32;
    for byte in data {
        sum ^= u32::from(*byte) << 16;
        for _ in 0..8 {
            sum = if sum & 0x0080_0000 == 0 { sum << 1 } else { (sum << 1) ^ 0x0186_4CFB };
        }
    }
    let [_, bytes @ ..] = sum.to_be_bytes();
    bytes
}

/// `part`: `key` or `value`.
fn header_text<'t>(text: &'t Datum, part: &str) -> Result<&'t str, DatumError> {
    let null = || DatumError::NullValueNotAllowed(format!("null value not allowed for header {part}"));
    let forbidden = match text.as_str().ok_or_else(null)? {
        text if !text.is_ascii() => "non-ASCII characters",
        text if part == "key" && text.contains(": ") => "\": \"",
        text if text.contains('\n') => "newlines",
        text => return Ok(text),
    };
    Err(DatumError::InvalidParameterValue(format!("header {part} must not contain {forbidden}")))
}

fn header_lines(keys: &Array, values: &Array) -> Result<String, DatumError> {
    if keys.is_multidimensional() || keys.dimension_count() != values.dimension_count() {
        return Err(DatumError::ArraySubscriptError("wrong number of array subscripts".to_owned()));
    }
    if keys.values.len() != values.values.len() {
        return Err(DatumError::ArraySubscriptError("mismatched array dimensions".to_owned()));
    }

    let mut lines = String::new();
    for (key, value) in keys.values.iter().zip(&values.values) {
        lines += &format!("{}: {}\n", header_text(key, "key")?, header_text(value, "value")?);
    }
    Ok(lines)
}

/// `headers`: their keys and their values.
pub fn wrap(data: &[u8], headers: Option<(&Array, &Array)>) -> Result<String, DatumError> {
    let headers = headers.map_or(Ok(String::new()), |(keys, values)| header_lines(keys, values))?;
    let body: String = encode(data, "base64")?.lines().flat_map(|line| [line, "\n"]).collect();
    let sum = encode(&checksum(data), "base64")?;
    Ok(format!("-----BEGIN PGP MESSAGE-----\n{headers}\n{body}={sum}\n-----END PGP MESSAGE-----\n"))
}

fn damaged() -> DatumError {
    failed("Corrupt ascii-armor")
}

/// The lines between the dashes of the first armored part of a text.
fn inner_lines(text: &str) -> Result<Vec<&str>, DatumError> {
    let mut lines: Vec<&str> =
        text.lines().skip_while(|line| !line.starts_with("-----BEGIN")).skip(1).collect();
    lines.truncate(lines.iter().position(|line| line.starts_with("-----END")).ok_or_else(damaged)?);
    Ok(lines)
}

/// The bytes of the first armored part of a text.
pub fn open(text: &str) -> Result<Vec<u8>, DatumError> {
    let lines = inner_lines(text)?;
    let read = || {
        let body = lines[lines.iter().position(|line| line.is_empty())?..].concat();
        let (data, sum) = body.rsplit_once('=')?;
        let data = decode(data, "base64").ok()?;
        (decode(sum, "base64").ok()? == checksum(&data)).then_some(data)
    };
    read().ok_or_else(damaged)
}

/// A row of key and value for each header of the first armored part of a text.
pub fn headers(text: &str) -> Result<Vec<Vec<Datum>>, DatumError> {
    let lines = inner_lines(text)?.into_iter().take_while(|line| !line.is_empty());
    let rows = lines
        .map(|line| line.split_once(": ").map(|(key, value)| vec![Datum::text(key), Datum::text(value)]));
    rows.collect::<Option<_>>().ok_or_else(damaged)
}
