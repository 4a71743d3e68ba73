//! A value of any type.

mod extent;

pub use extent::{Extent, reserve_call, row_bytes};

use crate::{Array, EnumValue, Inet, Interval, JsonPath, Jsonb, Numeric, Record, TypeId};
use std::sync::Arc;

/// One SQL value. Cheap to clone: what is long is shared.
#[derive(Clone, Debug)]
pub enum Datum {
    Null,
    Bool(bool),
    Int2(i16),
    Int4(i32),
    Int8(i64),
    Float4(f32),
    Float8(f64),
    Numeric(Numeric),
    /// text, varchar, bpchar (with its padding), name, unknown, cstring.
    Text(Arc<str>),
    Bytea(Arc<[u8]>),
    /// `"char"`: one byte.
    Char(u8),
    /// Days since 2000-01-01; `i32::MAX` and `i32::MIN` are the infinities.
    Date(i32),
    /// Microseconds since 2000-01-01 00:00; `i64::MAX` and `i64::MIN` are the infinities.
    Timestamp(i64),
    /// Microseconds since 2000-01-01 00:00 UTC; infinities as above.
    Timestamptz(i64),
    /// Microseconds since midnight, up to a whole day.
    Time(i64),
    Timetz(crate::Timetz),
    Bit(crate::Bits),
    Varbit(crate::Bits),
    /// Cents.
    Money(i64),
    PgLsn(u64),
    /// A value as bytes: tid, xid8, the snapshots, point, xml, tsvector, tsquery, and the types of extensions.
    Packed(TypeId, Arc<[u8]>),
    Interval(Interval),
    Uuid([u8; 16]),
    Inet(Inet),
    Cidr(Inet),
    Macaddr([u8; 6]),
    Macaddr8([u8; 8]),
    /// Well-formed text.
    Json(Arc<str>),
    Jsonb(Jsonb),
    JsonPath(JsonPath),
    /// A value of a range type or of a multirange type.
    Range(Arc<crate::RangeValue>),
    /// oid and the reg* types.
    Oid(u32),
    Array(Arc<Array>),
    Enum(EnumValue),
    /// A row value: of ROW(...), comparisons of rows, and whole-row references.
    Record(Record),
    /// The result of a function that returns nothing.
    Void,
}

impl Datum {
    /// The type that a value of this form has by itself (text for all kinds of text, oid for the reg* types).
    pub fn natural_type(&self) -> TypeId {
        match self {
            Datum::Null => TypeId::UNKNOWN,
            Datum::Bool(_) => TypeId::BOOL,
            Datum::Int2(_) => TypeId::INT2,
            Datum::Int4(_) => TypeId::INT4,
            Datum::Int8(_) => TypeId::INT8,
            Datum::Float4(_) => TypeId::FLOAT4,
            Datum::Float8(_) => TypeId::FLOAT8,
            Datum::Numeric(_) => TypeId::NUMERIC,
            Datum::Text(_) => TypeId::TEXT,
            Datum::Bytea(_) => TypeId::BYTEA,
            Datum::Char(_) => TypeId::CHAR,
            Datum::Date(_) => TypeId::DATE,
            Datum::Timestamp(_) => TypeId::TIMESTAMP,
            Datum::Timestamptz(_) => TypeId::TIMESTAMPTZ,
            Datum::Time(_) => TypeId::TIME,
            Datum::Timetz(_) => TypeId::TIMETZ,
            Datum::Bit(_) => TypeId::BIT,
            Datum::Varbit(_) => TypeId::VARBIT,
            Datum::Money(_) => TypeId::MONEY,
            Datum::PgLsn(_) => TypeId::PG_LSN,
            Datum::Packed(ty, _) => *ty,
            Datum::Interval(_) => TypeId::INTERVAL,
            Datum::Uuid(_) => TypeId::UUID,
            Datum::Inet(_) => TypeId::INET,
            Datum::Cidr(_) => TypeId::CIDR,
            Datum::Macaddr(_) => TypeId::MACADDR,
            Datum::Macaddr8(_) => TypeId::MACADDR8,
            Datum::Json(_) => TypeId::JSON,
            Datum::Jsonb(_) => TypeId::JSONB,
            Datum::JsonPath(_) => TypeId::JSONPATH,
            Datum::Range(value) => value.ty(),
            Datum::Oid(_) => TypeId::OID,
            Datum::Array(a) => a.element.array().unwrap_or(TypeId::ANYARRAY),
            Datum::Enum(v) => v.ty,
            Datum::Record(row) => row.type_id(),
            Datum::Void => TypeId::VOID,
        }
    }
    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }
    pub fn text(s: impl AsRef<str>) -> Datum {
        Datum::Text(Arc::from(s.as_ref()))
    }
    pub fn bytea(b: impl AsRef<[u8]>) -> Datum {
        Datum::Bytea(Arc::from(b.as_ref()))
    }
    pub fn array(element: TypeId, values: Vec<Datum>) -> Datum {
        Datum::Array(Arc::new(Array::one_dimensional(element, values)))
    }
    pub fn as_bool(&self) -> Option<bool> {
        match self {
            Datum::Bool(b) => Some(*b),
            _ => None,
        }
    }
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Datum::Text(s) => Some(s),
            _ => None,
        }
    }
    /// The text of a text value, the label of an enum value.
    pub fn label(&self) -> Option<&str> {
        match self {
            Datum::Enum(value) => Some(value.label()),
            _ => self.as_str(),
        }
    }
    /// Bytes that a string or a document holds outside the datum itself.
    pub fn payload_bytes(&self) -> usize {
        match self {
            Datum::Text(text) | Datum::Json(text) => text.len(),
            Datum::Bytea(bytes) | Datum::Packed(_, bytes) => bytes.len(),
            Datum::Bit(bits) | Datum::Varbit(bits) => bits.bytes().len(),
            Datum::Jsonb(document) => document.size(),
            Datum::JsonPath(path) => path.source().len(),
            Datum::Range(value) => value.size(),
            _ => 0,
        }
    }
    /// The value of any integer type.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Datum::Int2(v) => Some(i64::from(*v)),
            Datum::Int4(v) => Some(i64::from(*v)),
            Datum::Int8(v) => Some(*v),
            Datum::Oid(v) => Some(i64::from(*v)),
            _ => None,
        }
    }
}
