//! The forms of a vector beside the one that it holds: its text, its binary format, its sort key, and the modifier of its type.
//!
//! ```text
//! text       [1,2.5,-3]
//! binary     dimensions (16 bits), zero (16 bits), the elements; all big-endian
//! sort key   the big-endian elements; a negative one is inverted, and any other has its sign bit set
//! ```

use super::element::Element;
use super::value::{
    DIMENSIONS_MAX, Vector, check_dimensions, data_exception, element, expect_dimensions, out_of_range,
    write_element,
};
use crate::members::detailed;
use datum::extensions::{Codec, Modifier, Order, Wire, WireTexts};
use datum::{DatumError, EvalContext};

const SPACES: [char; 6] = [' ', '\t', '\n', '\r', '\x0B', '\x0C'];
const SIGN: u8 = 0x80;

pub(super) const fn codec<E: Element>() -> Codec {
    Codec {
        wire: Some(Wire { send: send::<E>, receive: receive::<E>, texts: WireTexts::None }),
        order: Order::Keyed { encode: sort_key::<E>, decode: from_sort_key::<E> },
        modifier: Some(Modifier { parse: parse_modifier::<E>, check: check_modifier::<E> }),
        ..Codec::new(parse::<E>, write::<E>, is_valid::<E>)
    }
}

/// It does not look at the elements, because no function panics on one that is not finite.
fn is_valid<E: Element>(bytes: &[u8]) -> bool {
    bytes.len().is_multiple_of(size_of::<E>()) && (1..=DIMENSIONS_MAX).contains(&E::slice_of(bytes).len())
}

fn parse<E: Element>(text: &str) -> Result<Vec<u8>, DatumError> {
    let invalid = || DatumError::invalid_text(E::TYPE_NAME, text);
    let invalid_because = |detail: &str| detailed(*b"22P02", invalid().to_string(), detail);

    let Some(mut rest) = text.trim_start_matches(SPACES).strip_prefix('[') else {
        return Err(invalid_because("Vector contents must start with \"[\"."));
    };
    if rest.trim_start_matches(SPACES).starts_with(']') {
        check_dimensions::<E>(0)?;
    }

    let mut elements: Vec<E> = Vec::new();
    loop {
        check_dimensions::<E>(elements.len() + 1)?;
        let (number, after) = rest.split_at(rest.find([',', ']']).unwrap_or(rest.len()));
        elements.push(parse_element(number.trim_matches(SPACES)).ok_or_else(invalid)??);

        let Some(more) = after.strip_prefix(',') else {
            return match after.trim_end_matches(SPACES) {
                "]" => Ok(E::bytes_of(&elements).to_vec()),
                "" => Err(invalid()),
                _ => Err(invalid_because("Junk after closing right brace.")),
            };
        };
        rest = more;
    }
}

/// Returns `None` if the text is no number. A number that is too small becomes zero.
fn parse_element<E: Element>(number: &str) -> Option<Result<E, DatumError>> {
    let has_digits = || number.contains(|c: char| c.is_ascii_digit());
    Some(
        element(number.parse().ok()?)
            .map_err(|error| if has_digits() { out_of_range::<E>(number) } else { error }),
    )
}

fn write<E: Element>(out: &mut String, bytes: &[u8], _: &EvalContext) {
    for (at, value) in Vector(E::slice_of(bytes)).floats().enumerate() {
        out.push(if at == 0 { '[' } else { ',' });
        write_element(out, value);
    }
    out.push(']');
}

/// Converts elements between little-endian and big-endian.
fn swapped<E: Element>(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.chunks_exact_mut(size_of::<E>()).for_each(<[u8]>::reverse);
    bytes
}

fn send<E: Element>(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend((E::slice_of(bytes).len() as u16).to_be_bytes());
    out.extend([0, 0]);
    out.extend(swapped::<E>(bytes.to_vec()));
}

fn receive<E: Element>(body: &[u8]) -> Result<Vec<u8>, DatumError> {
    let wrong_length = || DatumError::InvalidBinaryRepresentation {
        type_name: E::TYPE_NAME.into(),
        why: format!("{} bytes do not match the number of dimensions", body.len()),
    };

    let (&[a, b, c, d], elements) = body.split_first_chunk::<4>().ok_or_else(wrong_length)?;
    let (dimensions, unused) = (i16::from_be_bytes([a, b]).max(0) as usize, i16::from_be_bytes([c, d]));
    check_dimensions::<E>(dimensions)?;
    if unused != 0 {
        return Err(data_exception(format!("expected unused to be 0, not {unused}")));
    }
    if elements.len() != dimensions * size_of::<E>() {
        return Err(wrong_length());
    }

    let bytes = swapped::<E>(elements.to_vec());
    for sent in E::slice_of(&bytes) {
        element::<E>(sent.to_any_f32())?;
    }
    Ok(bytes)
}

/// Vectors compare element by element, and then by their dimensions. Both zeros are equal.
fn sort_key<E: Element>(bytes: &[u8]) -> Vec<u8> {
    let mut key = swapped::<E>(bytes.to_vec());
    for (part, value) in key.chunks_exact_mut(size_of::<E>()).zip(Vector(E::slice_of(bytes)).floats()) {
        if value < 0.0 { invert(part) } else { part[0] |= SIGN }
    }
    key
}

fn from_sort_key<E: Element>(key: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = key.to_vec();
    for part in bytes.chunks_exact_mut(size_of::<E>()) {
        if part[0] & SIGN == 0 { invert(part) } else { part[0] ^= SIGN }
    }
    is_valid::<E>(key).then(|| swapped::<E>(bytes))
}

fn invert(bytes: &mut [u8]) {
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
}

fn parse_modifier<E: Element>(numbers: &[i64]) -> Result<i32, DatumError> {
    let name = E::TYPE_NAME;
    let message = match *numbers {
        [..=0] => format!("dimensions for type {name} must be at least 1"),
        [dimensions] if dimensions <= DIMENSIONS_MAX as i64 => return Ok(dimensions as i32),
        [_] => format!("dimensions for type {name} cannot exceed {DIMENSIONS_MAX}"),
        _ => "invalid type modifier".to_owned(),
    };
    Err(DatumError::InvalidParameterValue(message))
}

/// A negative modifier allows any dimensions.
pub(super) fn check_modifier<E: Element>(bytes: &[u8], modifier: i32) -> Result<(), DatumError> {
    usize::try_from(modifier).map_or(Ok(()), |expected| expect_dimensions(expected, E::slice_of(bytes).len()))
}

#[cfg(test)]
mod tests {
    use super::super::element::{Half, Single};
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// Every form of accepted bytes leads back to them.
    fn check_forms<E: Element>(bytes: &[u8]) {
        assert!(is_valid::<E>(bytes));
        assert!(E::slice_of(bytes).iter().all(|element| element.to_any_f32().is_finite()));

        let (mut text, mut sent, key) = (String::new(), Vec::new(), sort_key::<E>(bytes));
        write::<E>(&mut text, bytes, &EvalContext::default());
        send::<E>(&mut sent, bytes);
        assert_eq!(parse::<E>(&text).unwrap(), bytes);
        assert_eq!(receive::<E>(&sent).unwrap(), bytes);
        assert_eq!(sort_key::<E>(&from_sort_key::<E>(&key).unwrap()), key);
    }

    fn check_order<E: Element>(a: &[f32], b: &[f32]) {
        let key = |floats: &[f32]| sort_key::<E>(&parse::<E>(&format!("{floats:?}")).unwrap());
        assert_eq!(Some(key(a).cmp(&key(b))), a.partial_cmp(b));
    }

    #[test]
    fn parsing_stops_at_the_first_element_beyond_the_limit() {
        let text = format!("[{}junk", "1,".repeat(DIMENSIONS_MAX));
        assert!(matches!(parse::<Single>(&text), Err(DatumError::ProgramLimitExceeded(_))));
    }

    #[test]
    fn the_binary_format_refuses_what_the_text_format_does() {
        let message = |body: &[u8]| receive::<Half>(body).unwrap_err().to_string();
        assert_eq!(message(&[0, 1, 0, 0, 0xFC, 0]), "infinite value not allowed in halfvec");
        assert_eq!(message(&[0, 1, 0, 0, 0x7C, 1]), "NaN not allowed in halfvec");
        assert_eq!(message(&[0xFF, 0xFF, 0, 0]), "halfvec must have at least 1 dimension");
        assert_eq!(message(&[0, 1, 0, 7, 0, 0]), "expected unused to be 0, not 7");
    }

    fn floats() -> impl Strategy<Value = Vec<f32>> {
        vec(proptest::sample::select(vec![-65504.0, -1.5, -1e-7, -0.0, 0.0, 1e-7, 1.0, 1.5]), 1..4)
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn any_text_is_refused_or_round_trips(text in r" ?\[(-?[0-9]{1,5}(\.[0-9]|e-?[0-9]{1,2})?,|[-,.\]\[ é]|nan|inf){0,4}[0-9]?\]?") {
            parse::<Single>(&text).iter().for_each(|bytes| check_forms::<Single>(bytes));
            parse::<Half>(&text).iter().for_each(|bytes| check_forms::<Half>(bytes));
        }

        #[test]
        fn any_bytes_are_refused_or_round_trip(dimensions in 0..3u8, rest in vec(any::<u8>(), 0..9), cut in 0..40usize) {
            let mut body = [&[0, dimensions, 0, 0], &rest[..]].concat();
            body.truncate(cut);
            receive::<Single>(&body).iter().for_each(|bytes| check_forms::<Single>(bytes));
            receive::<Half>(&body).iter().for_each(|bytes| check_forms::<Half>(bytes));
            prop_assert_eq!(from_sort_key::<Half>(&rest).is_some(), is_valid::<Half>(&rest));
        }

        #[test]
        fn sort_keys_compare_as_elements_do(a in floats(), b in floats()) {
            check_order::<Single>(&a, &b);
            check_order::<Half>(&a, &b);
        }
    }
}
