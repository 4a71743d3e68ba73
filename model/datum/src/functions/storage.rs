//! Functions about how values are held: their sizes, and the upkeep of indexes.

use super::args::{eval, session};
use super::{fs, fv};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, value_format};

/// PostgreSQL counts them before each value whose type has no fixed length.
const LENGTH_BYTES: usize = 4;

/// Bytes before compression.
fn size(value: &Datum) -> Result<i32, DatumError> {
    let bytes = match (value, value.natural_type().width()) {
        (_, width @ 1..) => return Ok(width.into()),
        (Datum::Text(_) | Datum::Bytea(_) | Datum::Json(_) | Datum::Jsonb(_), _) => value.payload_bytes(),
        _ => {
            value.extent().reserve_encoding()?;
            let mut stored = Vec::new();
            value_format::encode(&mut stored, value);
            stored.len()
        }
    };
    i32::try_from(LENGTH_BYTES + bytes).map_err(|_| DatumError::out_of_range("integer"))
}

/// Hands the call to the session.
macro_rules! upkeep {
    ($oid:literal, $name:literal, [$($arg:ident),*], $result:ident) => {
        fv($oid, $name, &[$(T::$arg),*], T::$result, |ctx: &EvalContext, args: &[Datum]| {
            session(ctx)?.catalog_function($name, args)
        })
    };
}

pub static FUNCTIONS: &[Function] = &[
    fs(1269, "pg_column_size", &[T::ANY], T::INT4, eval!(|value: &Datum| size(value))),
    upkeep!(3789, "gin_clean_pending_list", [REGCLASS], INT8),
    upkeep!(3952, "brin_summarize_new_values", [REGCLASS], INT4),
    upkeep!(3999, "brin_summarize_range", [REGCLASS, INT8], INT4),
    upkeep!(4014, "brin_desummarize_range", [REGCLASS, INT8], VOID),
];
