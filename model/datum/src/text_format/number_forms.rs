//! The forms of input that PostgreSQL 16 added: `0x1F`, `0o17`, `0b101`, underscores between digits, and the date `+infinity`.
//!
//! The lexers of SQL and of JSON paths accept the numbers in every database. Input functions accept them only in version 18, through
//! [`input_in`]. Each reader first converts such a number to plain decimal text.

use crate::{Datum, DatumError, EvalContext, PostgresVersion, SqlType, TypeId};
use num_bigint::BigUint;

/// The bits of the largest value of type `numeric`, rounded up. Longer literals are refused before the quadratic conversion.
const BITS_MAX: usize = 435_416;

fn radix_of(text: &[u8]) -> Option<u32> {
    match text {
        [b'0', b'x' | b'X', ..] => Some(16),
        [b'0', b'o' | b'O', ..] => Some(8),
        [b'0', b'b' | b'B', ..] => Some(2),
        _ => None,
    }
}

/// Finds the end of the digits that begin at `start`. An underscore must stand between two digits, or after a prefix.
fn digits_end(text: &[u8], start: usize, radix: u32) -> usize {
    let is_digit = |at: usize| text.get(at).is_some_and(|byte| char::from(*byte).is_digit(radix));
    let mut end = start;
    while is_digit(end) || (text.get(end) == Some(&b'_') && is_digit(end + 1) && (end > start || radix != 10))
    {
        end += 1;
    }
    end
}

/// Measures the unsigned number at the start of a text, which begins with a digit, or with a point and a digit.
pub fn literal_len(text: &[u8]) -> usize {
    if let Some(end) = radix_of(text).map(|radix| digits_end(text, 2, radix)).filter(|end| *end > 2) {
        return end;
    }

    // Two points separate the bounds of a loop in PL/pgSQL.
    let mut end = digits_end(text, 0, 10);
    if text.get(end) == Some(&b'.') && text.get(end + 1) != Some(&b'.') {
        end = digits_end(text, end + 1, 10);
    }
    if matches!(text.get(end), Some(b'e' | b'E')) {
        let first = end + 1 + usize::from(matches!(text.get(end + 1), Some(b'+' | b'-')));
        end = Some(digits_end(text, first, 10)).filter(|last| *last > first).unwrap_or(end);
    }
    end
}

/// Whether a literal has a prefix or an underscore.
pub fn is_new_form(literal: &str) -> bool {
    literal.contains('_') || radix_of(literal.as_bytes()).is_some()
}

/// Converts a literal that [`literal_len`] has measured to decimal digits without underscores.
///
/// # Errors
/// `NumericValueOutOfRange`: no type can hold the value.
pub fn to_decimal(literal: &str) -> Result<String, DatumError> {
    let plain = literal.replace('_', "");
    let Some(radix) = radix_of(plain.as_bytes()) else { return Ok(plain) };

    let digits = plain[2..].trim_start_matches('0');
    if digits.len() * radix.ilog2() as usize > BITS_MAX {
        return Err(DatumError::NumericValueOutOfRange("value overflows numeric format".to_owned()));
    }
    Ok(BigUint::parse_bytes(digits.as_bytes(), radix).unwrap_or_default().to_string())
}

/// Whether a text is the date or timestamp `+infinity`, which version 18 reads as `infinity`.
pub fn is_plus_infinity(ty: TypeId, text: &str) -> bool {
    let is_infinity = |word: &str| word.trim_ascii_start().eq_ignore_ascii_case("infinity");
    matches!(ty, TypeId::DATE | TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ)
        && text.trim_ascii().strip_prefix('+').is_some_and(is_infinity)
}

/// Reads a value as the input functions of a version do.
///
/// # Errors
/// As [`super::input`].
pub fn input_in(
    version: PostgresVersion,
    ty: SqlType,
    text: &str,
    ctx: &EvalContext,
) -> Result<Datum, DatumError> {
    let text = if version.is_18() && is_plus_infinity(ty.id, text) { "infinity" } else { text };
    let read = super::input(ty, text, ctx);
    if !version.is_18() || !matches!(read, Err(DatumError::InvalidTextRepresentation { .. })) {
        return read;
    }

    match ty.id {
        TypeId::INT2 | TypeId::INT4 | TypeId::INT8 | TypeId::NUMERIC => {
            input_new_form(ty, text, ctx).unwrap_or(read)
        }
        TypeId::INT2_ARRAY | TypeId::INT4_ARRAY | TypeId::INT8_ARRAY | TypeId::NUMERIC_ARRAY => {
            let texts = super::input(TypeId::TEXT_ARRAY.plain(), text, ctx)?;
            let (Datum::Array(texts), Some(element)) = (texts, ty.element()) else { return read };
            let value = |text: &Datum| {
                text.as_str().map_or(Ok(Datum::Null), |text| input_in(version, element, text, ctx))
            };
            let values = texts.values.iter().map(value).collect::<Result<_, _>>()?;
            Ok(texts.with_values(element.id, values).into())
        }
        _ => read,
    }
}

/// `None`: the text has none of the new forms that the type accepts.
fn input_new_form(ty: SqlType, text: &str, ctx: &EvalContext) -> Option<Result<Datum, DatumError>> {
    let signed = text.trim_ascii();
    let (sign, literal) = signed.split_at(usize::from(signed.starts_with(['+', '-'])));
    if !is_new_form(literal) || literal_len(literal.as_bytes()) != literal.len() {
        return None;
    }

    match to_decimal(literal).and_then(|digits| super::input(ty, &format!("{sign}{digits}"), ctx)) {
        Err(DatumError::InvalidTextRepresentation { .. }) => None,
        Err(DatumError::NumericValueOutOfRange(_)) if ty.id != TypeId::NUMERIC => {
            let what = format!("value \"{text}\" is out of range for type {}", ty.id);
            Some(Err(DatumError::NumericValueOutOfRange(what)))
        }
        read => Some(read),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(version: PostgresVersion, text: &str) -> Option<i64> {
        input_in(version, TypeId::INT8.plain(), text, &EvalContext::default()).ok()?.as_i64()
    }

    #[test]
    fn every_radix_reads_back_only_in_version_18() {
        let values =
            std::iter::successors(Some(1u64), |v| Some(v.wrapping_mul(6_364_136_223_846_793_005) + 2));
        for value in values.take(200).zip((1..64).cycle()).map(|(bits, shift)| (bits >> shift) as i64) {
            for text in [
                format!("0x{value:X}"),
                format!("0o_{value:o}"),
                format!(" +0b{value:b} "),
                format!("0_{value}"),
            ] {
                assert_eq!(read(PostgresVersion::V18, &text), Some(value), "{text}");
                assert_eq!(read(PostgresVersion::V15, &text), None, "{text}");
            }
        }
    }

    #[test]
    fn every_short_text_is_measured_and_converted_without_a_panic() {
        const ALPHABET: &[u8] = b"019_xbe.-";
        for code in 0..ALPHABET.len().pow(5) {
            let letter = |place| char::from(ALPHABET[code / ALPHABET.len().pow(place) % ALPHABET.len()]);
            let text: String = (0..5).map(letter).collect();
            read(PostgresVersion::V18, &text);

            if text.starts_with(|c: char| c.is_ascii_digit()) {
                let decimal = to_decimal(&text[..literal_len(text.as_bytes())]).unwrap();
                assert!(decimal.parse::<f64>().is_ok(), "{text}");
            }
        }
    }

    #[test]
    fn a_literal_beyond_numeric_is_refused() {
        assert!(to_decimal(&format!("0x{}", "f".repeat(BITS_MAX / 4 + 1))).is_err());
    }
}
