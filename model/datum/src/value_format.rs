//! The stored form of a value: self-describing, compact, fast for integers and text. Not ordered (see `key`).
//!
//! ```text
//! tag u8, then:  integers, date, oid   varint (signed ones zigzag)      text, bytea, json   length varint, bytes
//!                floats, timestamps    fixed, little-endian             uuid          16 bytes
//!                numeric               scale varint, then zigzag varint (small) or length varint and two's complement
//!                interval              months, days, microseconds as zigzag varints
//!                time, money           zigzag varint;   timetz   microseconds and seconds east, so too;   pg_lsn   varint
//!                bit, varbit           number of bits varint, length varint, bytes
//!                inet, cidr            length of the mask, 4 or 16, so many bytes;   macaddr(8)   6 or 8 bytes
//!                jsonb                 length varint, version, value (`jsonb::node`);   jsonpath   as text, as it was written
//!                tid, xid8, snapshots  type varint, length varint, the bytes of the wire
//!                range types           see `range_value`
//!                array                 element oid, lower bound, count, values;   record   count, values
//!                array of several dimensions   element oid, their number, lower bound and length of each, count, values
//!                enum                  length varint, the member's place; in memory: type, length varint, place NUL label
//! ```
//! A form never changes under its tag: a new form gets a new tag. The bytes are on disk: a golden test pins them.

mod composite;
pub mod peek;
mod range_value;

use crate::array::{DIMENSIONS_MAX, Dimension};
use crate::numeric::{SMALL_SCALE_MAX, Small};
use crate::{Array, Datum, DatumError, EnumValue, Inet, Interval, JsonPath, Jsonb, Numeric, TypeId};
use num_bigint::BigInt;
use num_traits::ToPrimitive;
use std::sync::Arc;

const NULL: u8 = 0x00;
const FALSE: u8 = 0x01;
const TRUE: u8 = 0x02;
const INT2: u8 = 0x03;
const INT4: u8 = 0x04;
const INT8: u8 = 0x05;
const FLOAT4: u8 = 0x06;
const FLOAT8: u8 = 0x07;
const NUMERIC_SMALL: u8 = 0x08;
const NUMERIC_LARGE: u8 = 0x09;
const NUMERIC_NAN: u8 = 0x0A;
const NUMERIC_INFINITY: u8 = 0x0B;
const NUMERIC_NEG_INFINITY: u8 = 0x0C;
const TEXT: u8 = 0x0D;
const BYTEA: u8 = 0x0E;
const CHAR: u8 = 0x0F;
const DATE: u8 = 0x10;
const TIMESTAMP: u8 = 0x11;
const TIMESTAMPTZ: u8 = 0x12;
const INTERVAL: u8 = 0x13;
const UUID: u8 = 0x14;
const OID: u8 = 0x15;
const ARRAY: u8 = 0x16;
const RECORD: u8 = 0x17;
const VOID: u8 = 0x18;
const JSON: u8 = 0x19;
const ENUM: u8 = 0x1A;
/// Never stored.
const ENUM_NAMED: u8 = 0x1B;
const INET: u8 = 0x1C;
const CIDR: u8 = 0x1D;
const MACADDR: u8 = 0x1E;
const MACADDR8: u8 = 0x1F;
/// Never stored.
const RECORD_NAMED: u8 = 0x20;
/// Never stored.
const RECORD_TYPED: u8 = 0x40;
const JSONB: u8 = 0x21;
const RANGE_VALUE: u8 = 0x41;
const JSONPATH: u8 = 0x22;
const ARRAY_SHAPED: u8 = 0x60;
const TIME: u8 = 0x61;
const TIMETZ: u8 = 0x62;
const BIT: u8 = 0x63;
const VARBIT: u8 = 0x64;
const MONEY: u8 = 0x65;
const PG_LSN: u8 = 0x66;
const PACKED: u8 = 0x67;

/// How deep records and arrays may nest in stored bytes.
const DEPTH_MAX: u32 = 64;

/// No SQL type has this id.
const REFERENCE_TYPE: TypeId = TypeId(1);

/// Whether a datum stands for a large value that is stored separately. It can only be written back to its row.
#[inline]
pub fn is_reference(datum: &Datum) -> bool {
    matches!(datum, Datum::Packed(REFERENCE_TYPE, _))
}

/// Appends a value. Of an enum value the label is left out: the reader has it in the catalog (`EnumType::name`).
pub fn encode(out: &mut Vec<u8>, datum: &Datum) {
    write(out, datum, false);
}

/// As `encode`, for bytes that stay in memory and are read without a catalog.
pub fn encode_named(out: &mut Vec<u8>, datum: &Datum) {
    write(out, datum, true);
}

fn write(out: &mut Vec<u8>, datum: &Datum, named: bool) {
    match datum {
        Datum::Null => out.push(NULL),
        Datum::Bool(false) => out.push(FALSE),
        Datum::Bool(true) => out.push(TRUE),
        Datum::Int2(v) => signed(out, INT2, i64::from(*v)),
        Datum::Int4(v) => signed(out, INT4, i64::from(*v)),
        Datum::Int8(v) => signed(out, INT8, *v),
        Datum::Float4(v) => {
            out.push(FLOAT4);
            out.extend_from_slice(&v.to_le_bytes());
        }
        Datum::Float8(v) => {
            out.push(FLOAT8);
            out.extend_from_slice(&v.to_le_bytes());
        }
        Datum::Numeric(Numeric::NaN) => out.push(NUMERIC_NAN),
        Datum::Numeric(Numeric::Infinity) => out.push(NUMERIC_INFINITY),
        Datum::Numeric(Numeric::NegInfinity) => out.push(NUMERIC_NEG_INFINITY),
        Datum::Numeric(Numeric::Finite { digits, scale }) => match digits.to_i64() {
            Some(small) => {
                out.push(NUMERIC_SMALL);
                put_varint(out, u64::from(*scale));
                put_varint(out, zigzag(small));
            }
            None => {
                out.push(NUMERIC_LARGE);
                put_varint(out, u64::from(*scale));
                bytes(out, &digits.to_signed_bytes_le());
            }
        },
        Datum::Text(s) => {
            out.push(TEXT);
            bytes(out, s.as_bytes());
        }
        Datum::Bytea(b) => {
            out.push(BYTEA);
            bytes(out, b);
        }
        Datum::Char(c) => out.extend_from_slice(&[CHAR, *c]),
        Datum::Date(v) => signed(out, DATE, i64::from(*v)),
        Datum::Timestamp(v) => {
            out.push(TIMESTAMP);
            out.extend_from_slice(&v.to_le_bytes());
        }
        Datum::Timestamptz(v) => {
            out.push(TIMESTAMPTZ);
            out.extend_from_slice(&v.to_le_bytes());
        }
        Datum::Time(v) => signed(out, TIME, *v),
        Datum::Timetz(time) => {
            signed(out, TIMETZ, time.micros);
            put_varint(out, zigzag(time.offset.into()));
        }
        Datum::Bit(bits) => put_bits(out, BIT, bits),
        Datum::Varbit(bits) => put_bits(out, VARBIT, bits),
        Datum::Money(v) => signed(out, MONEY, *v),
        Datum::PgLsn(v) => {
            out.push(PG_LSN);
            put_varint(out, *v);
        }
        Datum::Packed(ty, packed) => {
            out.push(PACKED);
            put_varint(out, u64::from(ty.0));
            bytes(out, packed);
        }
        Datum::Interval(i) => {
            signed(out, INTERVAL, i64::from(i.months));
            put_varint(out, zigzag(i64::from(i.days)));
            put_varint(out, zigzag(i.micros));
        }
        Datum::Uuid(u) => {
            out.push(UUID);
            out.extend_from_slice(u);
        }
        Datum::Inet(inet) => {
            out.extend_from_slice(&[INET, inet.mask_len()]);
            inet.put_address(out);
        }
        Datum::Cidr(inet) => {
            out.extend_from_slice(&[CIDR, inet.mask_len()]);
            inet.put_address(out);
        }
        Datum::Macaddr(address) => {
            out.push(MACADDR);
            out.extend_from_slice(address);
        }
        Datum::Macaddr8(address) => {
            out.push(MACADDR8);
            out.extend_from_slice(address);
        }
        Datum::Json(s) => {
            out.push(JSON);
            bytes(out, s.as_bytes());
        }
        Datum::Jsonb(document) => {
            out.push(JSONB);
            document.store(out);
        }
        Datum::Range(value) => {
            out.push(RANGE_VALUE);
            range_value::write(out, value, named);
        }
        Datum::JsonPath(path) => {
            out.push(JSONPATH);
            bytes(out, path.source().as_bytes());
        }
        Datum::Oid(v) => {
            out.push(OID);
            put_varint(out, u64::from(*v));
        }
        Datum::Array(a) => {
            out.push(if a.is_multidimensional() { ARRAY_SHAPED } else { ARRAY });
            put_varint(out, u64::from(a.element.0));
            if a.is_multidimensional() {
                put_dimensions(out, a);
            } else {
                put_varint(out, zigzag(i64::from(a.lower_bound)));
            }
            put_varint(out, a.values.len() as u64);
            for v in &a.values {
                write(out, v, named);
            }
        }
        Datum::Record(row) if !named && row.type_id().is_composite() => composite::write_stored(out, row),
        Datum::Record(fields) => {
            if let Some(row_type) = fields.row_type().filter(|_| named) {
                return composite::write_typed(out, row_type, fields);
            }
            let names = fields.names().filter(|_| named);
            out.push(if names.is_some() { RECORD_NAMED } else { RECORD });
            put_varint(out, fields.len() as u64);
            names.into_iter().flatten().for_each(|name| bytes(out, name.as_bytes()));
            for v in fields.iter() {
                write(out, v, named);
            }
        }
        Datum::Enum(v) if named => {
            out.push(ENUM_NAMED);
            put_varint(out, u64::from(v.ty.0));
            bytes(out, v.text().as_bytes());
        }
        Datum::Enum(v) => {
            out.push(ENUM);
            bytes(out, v.place().as_bytes());
        }
        Datum::Void => out.push(VOID),
    }
}

/// Reads one value from the front of `input` and moves it on.
///
/// # Errors
/// `CorruptEncoding`: the data is damaged.
pub fn decode(input: &mut &[u8]) -> Result<Datum, DatumError> {
    read(input, DEPTH_MAX)
}

/// Moves `input` past one value without building it.
///
/// # Errors
/// `CorruptEncoding`: the data is damaged.
pub fn skip(input: &mut &[u8]) -> Result<(), DatumError> {
    skip_nested(input, DEPTH_MAX)
}

/// Appends what `encode` appends for this numeric.
#[inline]
pub fn encode_small_numeric(out: &mut Vec<u8>, small: Small) {
    out.extend_from_slice(&[NUMERIC_SMALL, small.scale]);
    put_varint(out, zigzag(small.digits));
}

/// Reads the bytes of exactly one value, if it is a numeric that fits a `Small`.
#[inline]
pub fn small_numeric(encoded: &[u8]) -> Option<Small> {
    let [NUMERIC_SMALL, scale @ 0..=SMALL_SCALE_MAX, varint @ ..] = encoded else { return None };
    let digits = varint.iter().rev().fold(0, |high, byte| high << 7 | u64::from(byte & 0x7F));
    Some(Small { digits: unzigzag(digits), scale: *scale })
}

fn zigzag(v: i64) -> u64 {
    ((v << 1) ^ (v >> 63)) as u64
}
fn unzigzag(v: u64) -> i64 {
    ((v >> 1) as i64) ^ -((v & 1) as i64)
}
fn signed(out: &mut Vec<u8>, tag: u8, v: i64) {
    out.push(tag);
    put_varint(out, zigzag(v));
}
fn bytes(out: &mut Vec<u8>, v: &[u8]) {
    put_varint(out, v.len() as u64);
    out.extend_from_slice(v);
}

/// Appends 7 bits a byte, low first; the high bit says that more follow.
pub fn put_varint(out: &mut Vec<u8>, mut v: u64) {
    while v >= 0x80 {
        out.push(v as u8 | 0x80);
        v >>= 7;
    }
    out.push(v as u8);
}
/// Reads what `put_varint` wrote.
///
/// # Errors
/// `CorruptEncoding`.
pub fn take_varint(input: &mut &[u8]) -> Result<u64, DatumError> {
    let mut v = 0u64;
    for shift in (0..64).step_by(7) {
        let b = byte(input)?;
        v |= u64::from(b & 0x7F) << shift;
        if b & 0x80 == 0 {
            return if shift == 63 && b > 1 { Err(corrupt("varint too long")) } else { Ok(v) };
        }
    }
    Err(corrupt("varint too long"))
}

fn corrupt(why: &'static str) -> DatumError {
    DatumError::CorruptEncoding { what: "value", why }
}
fn byte(input: &mut &[u8]) -> Result<u8, DatumError> {
    let Some((&b, rest)) = input.split_first() else { return Err(corrupt("ends early")) };
    *input = rest;
    Ok(b)
}
fn fixed<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], DatumError> {
    let Some((head, rest)) = input.split_first_chunk::<N>() else { return Err(corrupt("ends early")) };
    *input = rest;
    Ok(*head)
}
fn take_bytes<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], DatumError> {
    let len = take_varint(input)?;
    if len > input.len() as u64 {
        return Err(corrupt("ends early"));
    }
    let (head, rest) = input.split_at(len as usize);
    *input = rest;
    Ok(head)
}
fn take_text<'a>(input: &mut &'a [u8]) -> Result<&'a str, DatumError> {
    std::str::from_utf8(take_bytes(input)?).map_err(|_| corrupt("text is not UTF-8"))
}
fn take_signed(input: &mut &[u8]) -> Result<i64, DatumError> {
    take_varint(input).map(unzigzag)
}
fn take_i32(input: &mut &[u8]) -> Result<i32, DatumError> {
    i32::try_from(take_signed(input)?).map_err(|_| corrupt("integer out of range"))
}
fn take_u32(input: &mut &[u8]) -> Result<u32, DatumError> {
    u32::try_from(take_varint(input)?).map_err(|_| corrupt("integer out of range"))
}
/// A count of values that follow; each has at least one byte.
fn take_count(input: &mut &[u8]) -> Result<usize, DatumError> {
    let count = take_varint(input)?;
    if count > input.len() as u64 { Err(corrupt("ends early")) } else { Ok(count as usize) }
}
fn take_scale(input: &mut &[u8]) -> Result<u16, DatumError> {
    let scale = take_varint(input)?;
    if scale > u64::from(crate::numeric::SCALE_MAX) {
        return Err(corrupt("numeric scale out of range"));
    }
    Ok(scale as u16)
}

fn put_bits(out: &mut Vec<u8>, tag: u8, bits: &crate::Bits) {
    out.push(tag);
    put_varint(out, bits.count() as u64);
    bytes(out, bits.bytes());
}

fn take_bits(input: &mut &[u8]) -> Result<crate::Bits, DatumError> {
    let count = take_u32(input)? as usize;
    crate::Bits::from_bytes(take_bytes(input)?, count).ok_or_else(|| corrupt("bits do not fill their bytes"))
}

fn put_dimensions(out: &mut Vec<u8>, array: &Array) {
    out.push(array.dimension_count() as u8);
    for dimension in array.dimensions() {
        put_varint(out, zigzag(dimension.lower.into()));
        put_varint(out, dimension.length as u64);
    }
}

fn take_dimensions(input: &mut &[u8]) -> Result<Vec<Dimension>, DatumError> {
    let count = usize::from(byte(input)?);
    if count > DIMENSIONS_MAX {
        return Err(corrupt("too many dimensions"));
    }
    (0..count).map(|_| Ok(Dimension { lower: take_i32(input)?, length: take_count(input)? })).collect()
}

fn take_inet(input: &mut &[u8]) -> Result<Inet, DatumError> {
    let mask_len = byte(input)?;
    Inet::from_octets(take_bytes(input)?, mask_len).ok_or_else(|| corrupt("malformed network address"))
}

/// An element that is stored in one byte takes a whole datum.
fn read_elements(input: &mut &[u8], depth: u32) -> Result<Vec<Datum>, DatumError> {
    let count = take_count(input)?;
    crate::budget::reserve(count * size_of::<Datum>())?;

    let mut values = Vec::with_capacity(count);
    for _ in 0..count {
        values.push(read(input, depth - 1)?);
    }
    Ok(values)
}

fn read(input: &mut &[u8], depth: u32) -> Result<Datum, DatumError> {
    Ok(match byte(input)? {
        NULL => Datum::Null,
        FALSE => Datum::Bool(false),
        TRUE => Datum::Bool(true),
        INT2 => Datum::Int2(i16::try_from(take_signed(input)?).map_err(|_| corrupt("integer out of range"))?),
        INT4 => Datum::Int4(take_i32(input)?),
        INT8 => Datum::Int8(take_signed(input)?),
        FLOAT4 => Datum::Float4(f32::from_le_bytes(fixed(input)?)),
        FLOAT8 => Datum::Float8(f64::from_le_bytes(fixed(input)?)),
        NUMERIC_SMALL => {
            let scale = take_scale(input)?;
            Datum::Numeric(Numeric::new(take_signed(input)?, scale))
        }
        NUMERIC_LARGE => {
            let scale = take_scale(input)?;
            Datum::Numeric(Numeric::new(BigInt::from_signed_bytes_le(take_bytes(input)?), scale))
        }
        NUMERIC_NAN => Datum::Numeric(Numeric::NaN),
        NUMERIC_INFINITY => Datum::Numeric(Numeric::Infinity),
        NUMERIC_NEG_INFINITY => Datum::Numeric(Numeric::NegInfinity),
        TEXT => Datum::Text(Arc::from(take_text(input)?)),
        JSON => Datum::Json(Arc::from(take_text(input)?)),
        JSONB => Datum::Jsonb(Jsonb::from_stored(take_bytes(input)?)?),
        RANGE_VALUE => range_value::read(input, depth)?,
        JSONPATH => {
            Datum::JsonPath(JsonPath::parse(take_text(input)?).map_err(|_| corrupt("malformed jsonpath"))?)
        }
        BYTEA => Datum::Bytea(Arc::from(take_bytes(input)?)),
        CHAR => Datum::Char(byte(input)?),
        DATE => Datum::Date(take_i32(input)?),
        TIMESTAMP => Datum::Timestamp(i64::from_le_bytes(fixed(input)?)),
        TIMESTAMPTZ => Datum::Timestamptz(i64::from_le_bytes(fixed(input)?)),
        TIME => Datum::Time(take_signed(input)?),
        TIMETZ => Datum::Timetz(crate::Timetz { micros: take_signed(input)?, offset: take_i32(input)? }),
        BIT => Datum::Bit(take_bits(input)?),
        VARBIT => Datum::Varbit(take_bits(input)?),
        MONEY => Datum::Money(take_signed(input)?),
        PG_LSN => Datum::PgLsn(take_varint(input)?),
        PACKED => match (TypeId(take_u32(input)?), take_bytes(input)?) {
            (REFERENCE_TYPE, reference) => Datum::Packed(REFERENCE_TYPE, reference.into()),
            (ty, packed) => {
                crate::packed::receive(ty, packed).map_err(|_| corrupt("malformed packed value"))?
            }
        },
        INTERVAL => {
            let (months, days) = (take_i32(input)?, take_i32(input)?);
            Datum::Interval(Interval { months, days, micros: take_signed(input)? })
        }
        UUID => Datum::Uuid(fixed(input)?),
        INET => Datum::Inet(take_inet(input)?),
        CIDR => Datum::Cidr(take_inet(input)?),
        MACADDR => Datum::Macaddr(fixed(input)?),
        MACADDR8 => Datum::Macaddr8(fixed(input)?),
        OID => Datum::Oid(take_u32(input)?),
        ARRAY | ARRAY_SHAPED | RECORD | RECORD_NAMED | RECORD_TYPED if depth == 0 => {
            return Err(corrupt("nested too deep"));
        }
        RECORD_TYPED => composite::read_typed(input, depth)?,
        ARRAY => {
            let element = TypeId(take_u32(input)?);
            let lower_bound = take_i32(input)?;
            Array::starting_at(element, lower_bound, read_elements(input, depth)?).into()
        }
        ARRAY_SHAPED => {
            let (element, dimensions) = (TypeId(take_u32(input)?), take_dimensions(input)?);
            let values = read_elements(input, depth)?;
            Array::shaped(element, &dimensions, values).map_err(|_| corrupt("malformed dimensions"))?.into()
        }
        RECORD => {
            let count = take_count(input)?;
            Datum::Record((0..count).map(|_| read(input, depth - 1)).collect::<Result<Vec<_>, _>>()?.into())
        }
        RECORD_NAMED => {
            let count = take_count(input)?;
            let names =
                (0..count).map(|_| take_text(input).map(Arc::<str>::from)).collect::<Result<_, _>>()?;
            let values = (0..count).map(|_| read(input, depth - 1)).collect::<Result<_, _>>()?;
            Datum::Record(crate::Record::named(names, values))
        }
        ENUM => Datum::Enum(EnumValue::from_text(TypeId::UNKNOWN, take_text(input)?)),
        ENUM_NAMED => {
            let ty = TypeId(take_u32(input)?);
            Datum::Enum(EnumValue::from_text(ty, take_text(input)?))
        }
        VOID => Datum::Void,
        _ => return Err(corrupt("unknown tag")),
    })
}

fn skip_nested(input: &mut &[u8], depth: u32) -> Result<(), DatumError> {
    match byte(input)? {
        NULL | FALSE | TRUE | NUMERIC_NAN | NUMERIC_INFINITY | NUMERIC_NEG_INFINITY | VOID => {}
        INT2 | INT4 | INT8 | DATE | OID | TIME | MONEY | PG_LSN => {
            take_varint(input)?;
        }
        FLOAT4 => {
            fixed::<4>(input)?;
        }
        FLOAT8 | TIMESTAMP | TIMESTAMPTZ | MACADDR8 => {
            fixed::<8>(input)?;
        }
        NUMERIC_SMALL | TIMETZ => {
            take_varint(input)?;
            take_varint(input)?;
        }
        NUMERIC_LARGE | BIT | VARBIT | PACKED => {
            take_varint(input)?;
            take_bytes(input)?;
        }
        TEXT | BYTEA | JSON | JSONB | JSONPATH | ENUM => {
            take_bytes(input)?;
        }
        RANGE_VALUE => range_value::skip(input, depth)?,
        ENUM_NAMED => {
            take_varint(input)?;
            take_bytes(input)?;
        }
        CHAR => {
            byte(input)?;
        }
        INTERVAL => {
            for _ in 0..3 {
                take_varint(input)?;
            }
        }
        INET | CIDR => {
            take_inet(input)?;
        }
        MACADDR => {
            fixed::<6>(input)?;
        }
        UUID => {
            fixed::<16>(input)?;
        }
        ARRAY | ARRAY_SHAPED | RECORD if depth == 0 => return Err(corrupt("nested too deep")),
        tag @ (ARRAY | ARRAY_SHAPED | RECORD) => {
            if tag == ARRAY_SHAPED {
                take_varint(input)?;
                take_dimensions(input)?;
            }
            if tag == ARRAY {
                take_varint(input)?;
                take_varint(input)?;
            }
            for _ in 0..take_count(input)? {
                skip_nested(input, depth - 1)?;
            }
        }
        _ => return Err(corrupt("unknown tag")),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn round_trip(d: &Datum) -> Vec<u8> {
        let mut out = Vec::new();
        encode(&mut out, d);
        let mut input = &out[..];
        assert_eq!(format!("{:?}", decode(&mut input).unwrap()), format!("{d:?}"));
        assert!(input.is_empty());
        let mut input = &out[..];
        skip(&mut input).unwrap();
        assert!(input.is_empty());
        out
    }

    #[test]
    fn golden_bytes_never_change() {
        let cases: Vec<(Datum, &str)> = vec![
            (Datum::Null, "00"),
            (Datum::Bool(false), "01"),
            (Datum::Bool(true), "02"),
            (Datum::Int2(-1), "0301"),
            (Datum::Int4(300), "04d804"),
            (Datum::Int8(i64::MIN), "05ffffffffffffffffff01"),
            (Datum::Float4(1.5), "060000c03f"),
            (Datum::Float8(-0.0), "070000000000000080"),
            (Datum::Numeric("1.10".parse().unwrap()), "0802dc01"),
            (Datum::Numeric("-12345678901234567890".parse().unwrap()), "0900092ef5e0147356ab54ff"),
            (Datum::Numeric(Numeric::NaN), "0a"),
            (Datum::Numeric(Numeric::Infinity), "0b"),
            (Datum::Numeric(Numeric::NegInfinity), "0c"),
            (Datum::text("hé"), "0d0368c3a9"),
            (Datum::bytea([0, 255]), "0e0200ff"),
            (Datum::Char(b'r'), "0f72"),
            (Datum::Date(-1), "1001"),
            (Datum::Timestamp(1), "110100000000000000"),
            (Datum::Timestamptz(-2), "12feffffffffffffff"),
            (Datum::Interval(Interval::new(1, -1, 64)), "1302018001"),
            (Datum::Uuid([7; 16]), "1407070707070707070707070707070707"),
            (Datum::Oid(200), "15c801"),
            (Datum::array(TypeId::INT4, vec![Datum::Int4(1), Datum::Null]), "16170202040200"),
            (Datum::Record(vec![Datum::Int4(1), Datum::text("a")].into()), "170204020d0161"),
            (Datum::Void, "18"),
        ];
        for (datum, want) in cases {
            assert_eq!(hex::encode(round_trip(&datum)), want, "{datum:?}");
        }
    }

    #[test]
    fn an_enum_value_is_stored_without_its_label() {
        let mood = TypeId(16_384);
        let array = Datum::array(mood, vec![Datum::Enum(EnumValue::new(mood, "P", "ok"))]);
        let mut out = Vec::new();
        encode(&mut out, &array);
        assert_eq!(hex::encode(&out), "1680800102011a0150");
        skip(&mut &out[..]).unwrap();
        out.clear();
        encode_named(&mut out, &array);
        let back = decode(&mut &out[..]).unwrap();
        assert_eq!(format!("{back:?}"), format!("{array:?}"));
        skip(&mut &out[..]).unwrap();
    }

    proptest! {
        #[test]
        fn values_come_back(a: i64, b: i32, c: f64, s: String, n: i128, scale in 0u16..400) {
            for d in [Datum::Int8(a), Datum::Int4(b), Datum::Float8(c), Datum::text(&s), Datum::Timestamp(a),
                      Datum::Numeric(Numeric::new(n, scale)), Datum::Interval(Interval::new(b, b, a))] {
                round_trip(&d);
            }
        }
        #[test]
        fn torn_or_foreign_bytes_are_errors_not_panics(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = decode(&mut &bytes[..]);
            let _ = skip(&mut &bytes[..]);
        }
    }
}
