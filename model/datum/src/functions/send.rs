//! The send functions of the types: a value's binary wire format as bytea.

use super::{f, fs};
use crate::binary_format::output_into;
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};

/// Evaluates the send function of any type.
pub fn send(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    args.iter().try_for_each(crate::binary_format::reserve_output)?;
    let mut out = Vec::new();
    args.iter().for_each(|v| output_into(&mut out, v, v.natural_type()));
    Ok(Datum::bytea(&out))
}

pub static FUNCTIONS: &[Function] = &[
    f(2437, "boolsend", &[T::BOOL], T::BYTEA, send),
    f(2431, "bpcharsend", &[T::BPCHAR], T::BYTEA, send),
    f(2413, "byteasend", &[T::BYTEA], T::BYTEA, send),
    f(2435, "charsend", &[T::CHAR], T::BYTEA, send),
    f(2499, "cidr_send", &[T::CIDR], T::BYTEA, send),
    f(2469, "date_send", &[T::DATE], T::BYTEA, send),
    f(2425, "float4send", &[T::FLOAT4], T::BYTEA, send),
    f(2427, "float8send", &[T::FLOAT8], T::BYTEA, send),
    f(2497, "inet_send", &[T::INET], T::BYTEA, send),
    f(2405, "int2send", &[T::INT2], T::BYTEA, send),
    f(2407, "int4send", &[T::INT4], T::BYTEA, send),
    f(2409, "int8send", &[T::INT8], T::BYTEA, send),
    f(2479, "interval_send", &[T::INTERVAL], T::BYTEA, send),
    f(324, "json_send", &[T::JSON], T::BYTEA, send),
    f(3837, "range_send", &[T::ANYRANGE], T::BYTEA, send),
    f(4234, "multirange_send", &[T::ANYMULTIRANGE], T::BYTEA, send),
    f(3803, "jsonb_send", &[T::JSONB], T::BYTEA, send),
    f(4004, "jsonpath_send", &[T::JSONPATH], T::BYTEA, send),
    f(2495, "macaddr_send", &[T::MACADDR], T::BYTEA, send),
    f(3447, "macaddr8_send", &[T::MACADDR8], T::BYTEA, send),
    f(2423, "namesend", &[T::NAME], T::BYTEA, send),
    f(2461, "numeric_send", &[T::NUMERIC], T::BYTEA, send),
    f(2419, "oidsend", &[T::OID], T::BYTEA, send),
    f(2415, "textsend", &[T::TEXT], T::BYTEA, send),
    f(2457, "bit_send", &[T::BIT], T::BYTEA, send),
    f(2459, "varbit_send", &[T::VARBIT], T::BYTEA, send),
    f(2493, "cash_send", &[T::MONEY], T::BYTEA, send),
    f(3239, "pg_lsn_send", &[T::PG_LSN], T::BYTEA, send),
    f(2429, "point_send", &[T::POINT], T::BYTEA, send).since(Release::V0_9),
    fs(2899, "xml_send", &[T::XML], T::BYTEA, send).since(Release::V0_9),
    f(3638, "tsvectorsend", &[T::TSVECTOR], T::BYTEA, send).since(Release::V0_9),
    f(3640, "tsquerysend", &[T::TSQUERY], T::BYTEA, send).since(Release::V0_9),
    f(2439, "tidsend", &[T::TID], T::BYTEA, send),
    f(5083, "xid8send", &[T::XID8], T::BYTEA, send),
    f(2471, "time_send", &[T::TIME], T::BYTEA, send),
    f(2473, "timetz_send", &[T::TIMETZ], T::BYTEA, send),
    f(2475, "timestamp_send", &[T::TIMESTAMP], T::BYTEA, send),
    f(2477, "timestamptz_send", &[T::TIMESTAMPTZ], T::BYTEA, send),
    f(2962, "uuid_send", &[T::UUID], T::BYTEA, send),
    f(2433, "varcharsend", &[T::VARCHAR], T::BYTEA, send),
];
