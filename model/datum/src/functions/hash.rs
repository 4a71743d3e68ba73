//! The functions behind PostgreSQL's hash indexes, with its results. Applications call them to sample rows or to spread work.

use super::args::get;
use super::f;
use crate::function::Function;
use crate::partition_hash::of_value;
use crate::{Datum, DatumError, Release, TypeId as T};

/// The second argument, if there is one, is the seed.
fn hash(args: &[Datum], ty: Option<T>) -> Result<u64, DatumError> {
    let value: &Datum = get(args, 0)?;
    let seed = args.get(1).and_then(Datum::as_i64).unwrap_or(0);
    of_value(ty.unwrap_or_else(|| value.natural_type()), value, seed.cast_unsigned())
}

const fn narrow(oid: u32, name: &'static str, args: &'static [T]) -> Function {
    f(oid, name, args, T::INT4, |_, args| Ok(Datum::Int4(hash(args, None)? as i32))).since(Release::V0_11)
}

const fn wide(oid: u32, name: &'static str, args: &'static [T]) -> Function {
    f(oid, name, args, T::INT8, |_, args| Ok(Datum::Int8(hash(args, None)? as i64))).since(Release::V0_11)
}

pub static FUNCTIONS: &[Function] = &[
    Function { since: Release::Earlier, ..narrow(400, "hashtext", &[T::TEXT]) },
    Function { since: Release::Earlier, ..wide(448, "hashtextextended", &[T::TEXT, T::INT8]) },
    Function {
        eval: |_, args| Ok(Datum::Int4(hash(args, Some(T::BPCHAR))? as i32)),
        ..narrow(1080, "hashbpchar", &[T::BPCHAR])
    },
    Function {
        eval: |_, args| Ok(Datum::Int8(hash(args, Some(T::BPCHAR))? as i64)),
        ..wide(972, "hashbpcharextended", &[T::BPCHAR, T::INT8])
    },
    narrow(449, "hashint2", &[T::INT2]),
    wide(441, "hashint2extended", &[T::INT2, T::INT8]),
    narrow(450, "hashint4", &[T::INT4]),
    wide(425, "hashint4extended", &[T::INT4, T::INT8]),
    narrow(949, "hashint8", &[T::INT8]),
    wide(442, "hashint8extended", &[T::INT8, T::INT8]),
    narrow(453, "hashoid", &[T::OID]),
    wide(445, "hashoidextended", &[T::OID, T::INT8]),
    narrow(451, "hashfloat4", &[T::FLOAT4]),
    wide(443, "hashfloat4extended", &[T::FLOAT4, T::INT8]),
    narrow(452, "hashfloat8", &[T::FLOAT8]),
    wide(444, "hashfloat8extended", &[T::FLOAT8, T::INT8]),
    narrow(432, "hash_numeric", &[T::NUMERIC]),
    wide(780, "hash_numeric_extended", &[T::NUMERIC, T::INT8]),
    narrow(454, "hashchar", &[T::CHAR]),
    wide(446, "hashcharextended", &[T::CHAR, T::INT8]),
    narrow(455, "hashname", &[T::NAME]),
    wide(447, "hashnameextended", &[T::NAME, T::INT8]),
    narrow(422, "hashinet", &[T::INET]),
    wide(779, "hashinetextended", &[T::INET, T::INT8]),
    narrow(399, "hashmacaddr", &[T::MACADDR]),
    wide(778, "hashmacaddrextended", &[T::MACADDR, T::INT8]),
    narrow(328, "hashmacaddr8", &[T::MACADDR8]),
    wide(781, "hashmacaddr8extended", &[T::MACADDR8, T::INT8]),
    narrow(2963, "uuid_hash", &[T::UUID]),
    wide(3412, "uuid_hash_extended", &[T::UUID, T::INT8]),
    narrow(1688, "time_hash", &[T::TIME]),
    wide(3409, "time_hash_extended", &[T::TIME, T::INT8]),
    narrow(1696, "timetz_hash", &[T::TIMETZ]),
    wide(3410, "timetz_hash_extended", &[T::TIMETZ, T::INT8]),
    narrow(2039, "timestamp_hash", &[T::TIMESTAMP]),
    wide(3411, "timestamp_hash_extended", &[T::TIMESTAMP, T::INT8]),
    narrow(1697, "interval_hash", &[T::INTERVAL]),
    wide(3418, "interval_hash_extended", &[T::INTERVAL, T::INT8]),
    narrow(3252, "pg_lsn_hash", &[T::PG_LSN]),
    wide(3413, "pg_lsn_hash_extended", &[T::PG_LSN, T::INT8]),
    narrow(626, "hash_array", &[T::ANYARRAY]),
    wide(782, "hash_array_extended", &[T::ANYARRAY, T::INT8]),
    narrow(3902, "hash_range", &[T::ANYRANGE]),
    wide(3417, "hash_range_extended", &[T::ANYRANGE, T::INT8]),
    narrow(4278, "hash_multirange", &[T::ANYMULTIRANGE]),
    wide(4279, "hash_multirange_extended", &[T::ANYMULTIRANGE, T::INT8]),
];
