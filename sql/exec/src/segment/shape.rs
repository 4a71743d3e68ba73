//! What all values of a column have in common, and those that are a number in all but name.

use datum::numeric::Small;
use datum::{Datum, value_format};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Bool,
    Int2,
    Int4,
    Int8,
    Date,
    Timestamp,
    Timestamptz,
    /// By its bits, as the next.
    Float4,
    Float8,
    Numeric {
        scale: u8,
    },
    /// The bytes of texts. `tag` begins their stored form.
    Text {
        tag: u8,
    },
    /// Stored values as they are.
    Any,
}

impl Shape {
    /// Each at the place that is its code.
    fn all(detail: u8) -> [Shape; 12] {
        use Shape::*;
        let (numeric, text) = (Numeric { scale: detail }, Text { tag: detail });
        [Bool, Int2, Int4, Int8, Date, Timestamp, Timestamptz, Float4, Float8, numeric, text, Any]
    }

    pub fn to_bytes(self) -> [u8; 2] {
        let detail = match self {
            Shape::Numeric { scale: detail } | Shape::Text { tag: detail } => detail,
            _ => 0,
        };
        let code = Shape::all(detail).iter().position(|shape| *shape == self).expect("all shapes are listed");
        [code as u8, detail]
    }

    pub fn from_bytes([code, detail]: [u8; 2]) -> Option<Shape> {
        let shape = Shape::all(detail).get(usize::from(code)).copied();
        shape.filter(
            |shape| !matches!(shape, Shape::Numeric { scale } if *scale > datum::numeric::SMALL_SCALE_MAX),
        )
    }

    pub fn is_number(self) -> bool {
        !matches!(self, Shape::Text { .. } | Shape::Any)
    }

    /// A whole stored value as a number, if it is one.
    pub fn number(mut stored: &[u8]) -> Option<(Shape, i64)> {
        if let Some(Small { digits, scale }) = value_format::small_numeric(stored) {
            return Some((Shape::Numeric { scale }, digits));
        }

        // None of these is stored in more bytes, and a large value is not worth decoding.
        const BYTES_MAX: usize = 11;
        if stored.len() > BYTES_MAX {
            return None;
        }
        Some(match value_format::decode(&mut stored).ok()? {
            Datum::Bool(value) => (Shape::Bool, value.into()),
            Datum::Int2(value) => (Shape::Int2, value.into()),
            Datum::Int4(value) => (Shape::Int4, value.into()),
            Datum::Int8(value) => (Shape::Int8, value),
            Datum::Date(value) => (Shape::Date, value.into()),
            Datum::Timestamp(value) => (Shape::Timestamp, value),
            Datum::Timestamptz(value) => (Shape::Timestamptz, value),
            Datum::Float4(value) => (Shape::Float4, value.to_bits().into()),
            Datum::Float8(value) => (Shape::Float8, value.to_bits() as i64),
            _ => return None,
        })
    }

    /// The reverse of `number`: appends the stored value.
    pub fn put_number(self, out: &mut Vec<u8>, number: i64) {
        let datum = match self {
            Shape::Numeric { scale } => {
                return value_format::encode_small_numeric(out, Small { digits: number, scale });
            }
            Shape::Bool => Datum::Bool(number != 0),
            Shape::Int2 => Datum::Int2(number as i16),
            Shape::Int4 => Datum::Int4(number as i32),
            Shape::Int8 => Datum::Int8(number),
            Shape::Date => Datum::Date(number as i32),
            Shape::Timestamp => Datum::Timestamp(number),
            Shape::Timestamptz => Datum::Timestamptz(number),
            Shape::Float4 => Datum::Float4(f32::from_bits(number as u32)),
            Shape::Float8 => Datum::Float8(f64::from_bits(number as u64)),
            Shape::Text { .. } | Shape::Any => Datum::Null,
        };
        value_format::encode(out, &datum);
    }

    /// Appends the stored value of which a column that is no number keeps these bytes.
    pub fn put_string(self, out: &mut Vec<u8>, bytes: &[u8]) {
        if let Shape::Text { tag } = self {
            out.push(tag);
            value_format::put_varint(out, bytes.len() as u64);
        }
        out.extend_from_slice(bytes);
    }
}
