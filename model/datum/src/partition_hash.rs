//! The hash by which PostgreSQL assigns rows to hash partitions. A dump fills each partition directly, so it restores only where
//! every bit agrees.
//!
//! Source: Bob Jenkins, lookup3 (2006), with PostgreSQL's start values, as a little-endian machine computes it.

use crate::range_types::{Cut, Piece};
use crate::{Datum, DatumError, TypeId};
use core::net::IpAddr;

const SEED: u64 = 0x7A5B_2236_7996_DCFD;
/// Decimal digits of one digit of PostgreSQL's numeric.
const GROUP_DIGITS: usize = 4;

/// Whether values of the type can be keys of hash partitions.
pub fn is_hashable(ty: TypeId) -> bool {
    use TypeId as T;
    let numbers = [T::BOOL, T::INT2, T::INT4, T::INT8, T::OID, T::FLOAT4, T::FLOAT8, T::NUMERIC];
    let strings = [T::TEXT, T::VARCHAR, T::BPCHAR, T::NAME, T::CHAR, T::BYTEA, T::UUID];
    let others = [
        T::DATE,
        T::TIME,
        T::TIMESTAMP,
        T::TIMESTAMPTZ,
        T::INTERVAL,
        T::INET,
        T::CIDR,
        T::MACADDR,
        T::MACADDR8,
    ];
    let plain = ty.innermost();
    let is_built_in = numbers.iter().chain(&strings).chain(&others).any(|own| *own == plain);
    is_built_in && (plain != T::BPCHAR || ty == plain)
        || plain.codec().is_some_and(|codec| codec.hash.is_some())
}

/// The hash of a row's keys, each with its type.
///
/// # Errors
/// A type is not hashable.
pub fn of_keys<'a>(keys: impl IntoIterator<Item = (TypeId, &'a Datum)>) -> Result<u64, DatumError> {
    let mut all = 0u64;
    for (ty, key) in keys.into_iter().filter(|(_, key)| !key.is_null()) {
        let spread = 0x49a0_f4dd_15e5_a8e3_u64.wrapping_add(all << 54).wrapping_add(all >> 7);
        all ^= of_value(ty, key, SEED)?.wrapping_add(spread);
    }
    Ok(all)
}

/// With the seed 0, the low half is PostgreSQL's hash of 32 bits.
pub(crate) fn of_value(ty: TypeId, value: &Datum, seed: u64) -> Result<u64, DatumError> {
    if let Datum::Packed(own, bytes) = value
        && let Some(hash) = own.codec().and_then(|codec| codec.hash)
    {
        return Ok(hash(bytes, seed));
    }

    Ok(match value {
        Datum::Null => 0,
        Datum::Bool(value) => of_integer(i64::from(*value), seed),
        Datum::Char(value) => of_integer(i64::from(value.cast_signed()), seed),
        Datum::Int2(value) => of_integer(i64::from(*value), seed),
        Datum::Int4(value) | Datum::Date(value) => of_integer(i64::from(*value), seed),
        Datum::Int8(value) | Datum::Time(value) => of_integer(*value, seed),
        Datum::Timestamp(value) | Datum::Timestamptz(value) => of_integer(*value, seed),
        Datum::Timetz(time) => of_integer(time.micros, seed) ^ of_integer((-time.offset).into(), seed),
        Datum::PgLsn(value) => of_integer(value.cast_signed(), seed),
        Datum::Interval(value) => of_integer(value.comparison_value() as i64, seed),
        Datum::Oid(value) => with_seed(&value.to_le_bytes(), seed),
        Datum::Float4(value) => of_float(f64::from(*value), seed),
        Datum::Float8(value) => of_float(*value, seed),
        Datum::Numeric(number) if !number.is_finite() => seed,
        Datum::Numeric(_) => {
            of_decimal(&crate::text_format::output(value, TypeId::NUMERIC, &Default::default()), seed)
        }
        Datum::Text(text) if ty == TypeId::BPCHAR => with_seed(text.trim_end_matches(' ').as_bytes(), seed),
        Datum::Text(text) => with_seed(text.as_bytes(), seed),
        Datum::Bytea(bytes) => with_seed(bytes, seed),
        Datum::Uuid(bytes) => with_seed(bytes, seed),
        Datum::Macaddr(bytes) => with_seed(bytes, seed),
        Datum::Macaddr8(bytes) => with_seed(bytes, seed),
        Datum::Inet(inet) | Datum::Cidr(inet) => with_seed(
            &match inet.address() {
                IpAddr::V4(address) => [&[2, inet.mask_len()][..], &address.octets()].concat(),
                IpAddr::V6(address) => [&[3, inet.mask_len()][..], &address.octets()].concat(),
            },
            seed,
        ),
        Datum::Array(array) => array.values.iter().try_fold(1u64, |all, element| {
            of_value(array.element, element, seed).map(|hash| all.wrapping_mul(31).wrapping_add(hash))
        })?,
        Datum::Range(range) if range.is_multirange() => {
            range.pieces().iter().try_fold(1u64, |all, piece| {
                of_piece(range.kind().subtype, Some(piece), seed)
                    .map(|hash| all.wrapping_mul(31).wrapping_add(hash))
            })?
        }
        Datum::Range(range) => of_piece(range.kind().subtype, range.pieces().first(), seed)?,
        other => {
            let what = format!("type {} has no hash function", other.natural_type());
            return Err(DatumError::InvalidParameterValue(what));
        }
    })
}

/// Mixes the hashes of the bounds into that of PostgreSQL's flags for them. `None` is the empty range.
fn of_piece(subtype: TypeId, piece: Option<&Piece>, seed: u64) -> Result<u64, DatumError> {
    const EMPTY: i64 = 1;
    const LOWER_INCLUSIVE: i64 = 2;
    const UPPER_INCLUSIVE: i64 = 4;
    const NO_LOWER: i64 = 8;
    const NO_UPPER: i64 = 16;

    let rotated = |hash: u64| {
        u64::from(((hash >> 32) as u32).rotate_left(1)) << 32 | u64::from((hash as u32).rotate_left(1))
    };
    let Some(Piece { lower, upper }) = piece else { return Ok(rotated(of_integer(EMPTY, seed))) };

    let lower_flag = match lower {
        Cut::Below(_) => LOWER_INCLUSIVE,
        Cut::Above(_) => 0,
        Cut::Start | Cut::End => NO_LOWER,
    };
    let upper_flag = match upper {
        Cut::Above(_) => UPPER_INCLUSIVE,
        Cut::Below(_) => 0,
        Cut::Start | Cut::End => NO_UPPER,
    };
    let of_bound = |cut: &Cut| cut.value().map_or(Ok(0), |value| of_value(subtype, value, seed));
    Ok(rotated(of_integer(lower_flag | upper_flag, seed) ^ of_bound(lower)?) ^ of_bound(upper)?)
}

/// Equal integers of all widths have the same hash.
fn of_integer(value: i64, seed: u64) -> u64 {
    let high = (value >> 32) as u32;
    with_seed(&(value as u32 ^ if value >= 0 { high } else { !high }).to_le_bytes(), seed)
}

fn of_float(value: f64, seed: u64) -> u64 {
    if value == 0.0 {
        return seed;
    }
    with_seed(&if value.is_nan() { f64::NAN } else { value }.to_le_bytes(), seed)
}

/// The hash of a number's digits in base 10,000, without zeros at either end, and of the weight of the first.
fn of_decimal(text: &str, seed: u64) -> u64 {
    let unsigned = text.trim_start_matches('-');
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let [left, right] = [whole, fraction].map(|part| part.len().next_multiple_of(GROUP_DIGITS));
    let padded =
        format!("{}{whole}{fraction}{}", "0".repeat(left - whole.len()), "0".repeat(right - fraction.len()));

    let number = |group: &[u8]| group.iter().fold(0u16, |sum, digit| sum * 10 + u16::from(digit - b'0'));
    let digits: Vec<u16> = padded.as_bytes().chunks(GROUP_DIGITS).map(number).collect();
    let ends = digits.iter().position(|digit| *digit != 0).zip(digits.iter().rposition(|digit| *digit != 0));
    let Some((first, last)) = ends else { return seed.wrapping_sub(1) };

    let weight = (left / GROUP_DIGITS) as i64 - 1 - first as i64;
    let bytes: Vec<u8> = digits[first..=last].iter().flat_map(|digit| digit.to_le_bytes()).collect();
    with_seed(&bytes, seed) ^ weight.cast_unsigned()
}

/// With the seed 0, the low half is PostgreSQL's hash of 32 bits.
pub fn with_seed(bytes: &[u8], seed: u64) -> u64 {
    let mut state = [0x9e37_79b9_u32.wrapping_add(bytes.len() as u32).wrapping_add(3_923_095); 3];
    let add = |state: &mut [u32; 3], words: [u32; 3]| {
        state.iter_mut().zip(words).for_each(|(own, word)| *own = own.wrapping_add(word));
    };
    let words = |block: &[u8]| {
        let mut words = [0u32; 3];
        block.iter().enumerate().for_each(|(at, byte)| words[at / 4] |= u32::from(*byte) << (at % 4 * 8));
        words
    };
    if seed != 0 {
        add(&mut state, [(seed >> 32) as u32, seed as u32, 0]);
        mix(&mut state);
    }

    let (blocks, tail) = bytes.as_chunks::<12>();
    for block in blocks {
        add(&mut state, words(block));
        mix(&mut state);
    }
    // The lowest byte of the last word is left free.
    let [a, b, c] = words(tail);
    add(&mut state, [a, b, c << 8]);

    for (step, bits) in [14, 11, 25, 16, 4, 14, 24].into_iter().enumerate() {
        let (own, other) = ((step + 2) % 3, state[(step + 1) % 3]);
        state[own] = (state[own] ^ other).wrapping_sub(other.rotate_left(bits));
    }
    u64::from(state[1]) << 32 | u64::from(state[2])
}

fn mix(state: &mut [u32; 3]) {
    for (step, bits) in [4, 6, 8, 16, 19, 4].into_iter().enumerate() {
        let (own, next, last) = (step % 3, (step + 1) % 3, (step + 2) % 3);
        state[own] = state[own].wrapping_sub(state[last]) ^ state[last].rotate_left(bits);
        state[last] = state[last].wrapping_add(state[next]);
    }
}
