//! The function behind the constraints of hash partitions.

use super::{ns, variadic};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, partition_hash};

pub const SATISFIES_HASH: &str = "satisfies_hash_partition";

/// With the OID 0, as in a stored constraint, the keys have the right types already. For another the catalog checks them.
fn satisfies_hash(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Oid(parent), Datum::Int4(modulus), Datum::Int4(remainder), keys @ ..] = args else {
        return Ok(Datum::Bool(false));
    };
    let why = match (*modulus, *remainder) {
        (..=0, _) => "modulus for hash partition must be an integer value greater than zero",
        (_, ..0) => "remainder for hash partition must be an integer value greater than or equal to zero",
        _ if remainder >= modulus => "remainder for hash partition must be less than modulus",
        _ => "",
    };
    if !why.is_empty() {
        return Err(DatumError::InvalidParameterValue(why.to_owned()));
    }
    if let Some(session) = ctx.session.as_ref().filter(|_| *parent != 0) {
        return session.catalog_function(SATISFIES_HASH, args);
    }

    let hash = partition_hash::of_keys(keys.iter().map(|key| (T::UNKNOWN, key)))?;
    Ok(Datum::Bool(hash % u64::from(modulus.unsigned_abs()) == u64::from(remainder.unsigned_abs())))
}

pub static FUNCTIONS: &[Function] =
    &[variadic(ns(5028, SATISFIES_HASH, &[T::OID, T::INT4, T::INT4, T::ANY], T::BOOL, satisfies_hash))];
