//! The text form of a value whose type only the value itself tells.

use crate::network::inet_text;
use crate::{Datum, DatumError, EvalContext, TypeId as T, text_format};

/// The type that a value shows by its variant. A reg* value shows as oid, a char(n) as text.
pub(crate) fn type_of(datum: &Datum) -> T {
    match datum {
        Datum::Null => T::UNKNOWN,
        Datum::Bool(_) => T::BOOL,
        Datum::Int2(_) => T::INT2,
        Datum::Int4(_) => T::INT4,
        Datum::Int8(_) => T::INT8,
        Datum::Float4(_) => T::FLOAT4,
        Datum::Float8(_) => T::FLOAT8,
        Datum::Numeric(_) => T::NUMERIC,
        Datum::Text(_) => T::TEXT,
        Datum::Bytea(_) => T::BYTEA,
        Datum::Char(_) => T::CHAR,
        Datum::Date(_) => T::DATE,
        Datum::Timestamp(_) => T::TIMESTAMP,
        Datum::Timestamptz(_) => T::TIMESTAMPTZ,
        Datum::Time(_) => T::TIME,
        Datum::Timetz(_) => T::TIMETZ,
        Datum::Bit(_) => T::BIT,
        Datum::Varbit(_) => T::VARBIT,
        Datum::Money(_) => T::MONEY,
        Datum::PgLsn(_) => T::PG_LSN,
        Datum::Packed(ty, _) => *ty,
        Datum::Interval(_) => T::INTERVAL,
        Datum::Uuid(_) => T::UUID,
        Datum::Inet(_) => T::INET,
        Datum::Cidr(_) => T::CIDR,
        Datum::Macaddr(_) => T::MACADDR,
        Datum::Macaddr8(_) => T::MACADDR8,
        Datum::Json(_) => T::JSON,
        Datum::Jsonb(_) => T::JSONB,
        Datum::JsonPath(_) => T::JSONPATH,
        Datum::Range(value) => value.ty(),
        Datum::Oid(_) => T::OID,
        Datum::Array(array) => array.element.array().unwrap_or(T::TEXT_ARRAY),
        Datum::Enum(value) => value.ty,
        Datum::Record(row) => row.type_id(),
        Datum::Void => T::VOID,
    }
}

/// As the cast to text gives it: as `output`, but for booleans and inet.
pub(crate) fn cast_to_text(ctx: &EvalContext, datum: &Datum) -> Result<String, DatumError> {
    match datum {
        Datum::Bool(value) => Ok(value.to_string()),
        Datum::Inet(inet) => Ok(inet_text::with_mask(*inet)),
        other => output(ctx, other),
    }
}

/// As the output function of its type prints it.
pub(crate) fn output(ctx: &EvalContext, datum: &Datum) -> Result<String, DatumError> {
    text_format::try_output(datum, type_of(datum), ctx)
}
