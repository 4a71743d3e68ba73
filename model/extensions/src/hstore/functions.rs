//! The functions and operators of hstore.

use super::convert::{
    from_array, from_arrays, from_pair, from_record, populate_record, to_json, to_jsonb, to_loose_json,
    to_loose_jsonb,
};
use super::value::{HSTORE, Hstore, Pair, build};
use crate::function_operator::operator_of;
use datum::array::Dimension;
use datum::functions::args::{IntoDatum, eval, get, pure};
use datum::functions::send::send;
use datum::functions::{f, n, ns};
use datum::table_functions::{Rows, TableFunction, t, values};
use datum::{Array, Datum, DatumError, EvalContext, Function, Operator, TypeId as T, budget};
use std::collections::BTreeSet;

/// The value of a key, if the key exists.
fn fetch(args: &[Datum]) -> Result<Option<Option<&str>>, DatumError> {
    let (hstore, key): (Hstore, &str) = (get(args, 0)?, get(args, 1)?);
    Ok(hstore.pairs().find(|pair| pair.0 == key).map(|pair| pair.1))
}

fn exists(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Bool(fetch(args)?.is_some()))
}

fn is_defined(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Bool(fetch(args)?.flatten().is_some()))
}

/// The pair of each key that is not NULL.
fn lookups<'a>(hstore: Hstore<'a>, keys: &'a Array) -> impl Iterator<Item = Option<Pair<'a>>> {
    let lookup = hstore.lookup();
    keys.values.iter().filter_map(Datum::as_str).map(move |key| lookup.get(key))
}

/// The result has the shape of `keys`. Repeated keys share their value.
fn values_of(hstore: Hstore<'_>, keys: &Array) -> Result<Datum, DatumError> {
    let (lookup, all) = (hstore.lookup(), all_values(hstore)?);
    let value = |key: &Datum| {
        key.as_str().and_then(|key| lookup.position(key)).map_or(Datum::Null, |at| all[at].clone())
    };
    Ok(keys.with_values(T::TEXT, keys.values.iter().map(value).collect()).into())
}

fn slice(hstore: Hstore<'_>, keys: &Array) -> Result<Datum, DatumError> {
    build(lookups(hstore, keys).flatten())
}

fn without_keys(hstore: Hstore<'_>, keys: &Array) -> Result<Datum, DatumError> {
    let keys: BTreeSet<&str> = keys.values.iter().filter_map(Datum::as_str).collect();
    build(hstore.pairs().filter(|pair| !keys.contains(pair.0)))
}

fn without_pairs(hstore: Hstore<'_>, removed: Hstore<'_>) -> Result<Datum, DatumError> {
    let removed = removed.lookup();
    build(hstore.pairs().filter(|pair| removed.get(pair.0) != Some(*pair)))
}

/// Copies texts within the budget. Short ones take many times the bytes that they have in an hstore.
fn copied<'a>(texts: impl Iterator<Item = Option<&'a str>>) -> Result<Vec<Datum>, DatumError> {
    let copy = |text: Option<&str>| {
        budget::reserve(size_of::<Datum>() + text.map_or(0, str::len)).map(|()| text.into_datum())
    };
    texts.map(copy).collect()
}

fn all_keys(hstore: Hstore<'_>) -> Result<Vec<Datum>, DatumError> {
    copied(hstore.pairs().map(|pair| Some(pair.0)))
}

fn all_values(hstore: Hstore<'_>) -> Result<Vec<Datum>, DatumError> {
    copied(hstore.pairs().map(|pair| pair.1))
}

fn keys_and_values(hstore: Hstore<'_>) -> Result<Vec<Datum>, DatumError> {
    copied(hstore.pairs().flat_map(|(key, value)| [Some(key), value]))
}

fn text_array(texts: Vec<Datum>) -> Datum {
    Datum::array(T::TEXT, texts)
}

fn matrix(hstore: Hstore<'_>) -> Result<Datum, DatumError> {
    let texts = keys_and_values(hstore)?;
    Array::shaped(T::TEXT, &[texts.len() / 2, 2].map(Dimension::from_one), texts).map(Datum::from)
}

/// The rows of `each`, from alternating keys and values.
struct PairRows(std::vec::IntoIter<Datum>);

impl Rows for PairRows {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        Ok(self.0.next().zip(self.0.next()).map(|(key, value)| vec![key, value]))
    }
}

fn each(_: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    Ok(Box::new(PairRows(keys_and_values(get(args, 0)?)?.into_iter())))
}

/// `hstore[key] := value`. A NULL counts as an empty hstore.
fn assign(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (hstore, key, value): (Option<Hstore>, Option<&str>, Option<&str>) =
        (get(args, 0)?, get(args, 1)?, get(args, 2)?);
    let null_key =
        || DatumError::NullValueNotAllowed("hstore subscript in assignment must not be null".into());
    build(
        std::iter::once((key.ok_or_else(null_key)?, value)).chain(hstore.into_iter().flat_map(Hstore::pairs)),
    )
}

pub const ASSIGN_SUBSCRIPT: Function = n(0, "hstore_assign", &[HSTORE, T::TEXT, T::TEXT], HSTORE, assign);

/// `hstore(record)` and `populate_record`. They are only stable, because the texts of fields depend on settings.
pub const ROW_FUNCTIONS: &[u32] = &[15_200, 15_201];

pub const FUNCTIONS: &[Function] = &[
    ns(15_200, "hstore", &[T::RECORD], HSTORE, from_record),
    ns(15_201, "populate_record", &[T::ANYELEMENT, HSTORE], T::ANYELEMENT, populate_record),
    f(15_202, "fetchval", &[HSTORE, T::TEXT], T::TEXT, |_, args| {
        fetch(args).map(|found| found.flatten().into_datum())
    }),
    f(
        15_203,
        "slice_array",
        &[HSTORE, T::TEXT_ARRAY],
        T::TEXT_ARRAY,
        eval!(|h: Hstore, keys: &Array| values_of(h, keys)),
    ),
    f(15_204, "slice", &[HSTORE, T::TEXT_ARRAY], HSTORE, eval!(|h: Hstore, keys: &Array| slice(h, keys))),
    f(15_205, "exist", &[HSTORE, T::TEXT], T::BOOL, exists),
    f(15_206, "isexists", &[HSTORE, T::TEXT], T::BOOL, exists),
    f(15_207, "defined", &[HSTORE, T::TEXT], T::BOOL, is_defined),
    f(15_208, "isdefined", &[HSTORE, T::TEXT], T::BOOL, is_defined),
    f(
        15_209,
        "exists_any",
        &[HSTORE, T::TEXT_ARRAY],
        T::BOOL,
        pure!(|h: Hstore, keys: &Array| lookups(h, keys).any(|pair| pair.is_some())),
    ),
    f(
        15_210,
        "exists_all",
        &[HSTORE, T::TEXT_ARRAY],
        T::BOOL,
        pure!(|h: Hstore, keys: &Array| lookups(h, keys).all(|pair| pair.is_some())),
    ),
    f(
        15_211,
        "delete",
        &[HSTORE, T::TEXT],
        HSTORE,
        eval!(|h: Hstore, key: &str| build(h.pairs().filter(|pair| pair.0 != key))),
    ),
    f(
        15_212,
        "delete",
        &[HSTORE, T::TEXT_ARRAY],
        HSTORE,
        eval!(|h: Hstore, keys: &Array| without_keys(h, keys)),
    ),
    f(15_213, "delete", &[HSTORE, HSTORE], HSTORE, eval!(|a: Hstore, b: Hstore| without_pairs(a, b))),
    f(
        15_214,
        "hs_concat",
        &[HSTORE, HSTORE],
        HSTORE,
        eval!(|a: Hstore, b: Hstore| build(b.pairs().chain(a.pairs()))),
    ),
    f(15_215, "hs_contains", &[HSTORE, HSTORE], T::BOOL, pure!(|a: Hstore, b: Hstore| a.contains(b))),
    f(15_216, "hs_contained", &[HSTORE, HSTORE], T::BOOL, pure!(|a: Hstore, b: Hstore| b.contains(a))),
    n(15_217, "hstore", &[T::TEXT, T::TEXT], HSTORE, from_pair),
    n(15_218, "tconvert", &[T::TEXT, T::TEXT], HSTORE, from_pair),
    n(15_219, "hstore", &[T::TEXT_ARRAY, T::TEXT_ARRAY], HSTORE, from_arrays),
    f(15_220, "hstore", &[T::TEXT_ARRAY], HSTORE, from_array),
    f(15_221, "hstore_to_json", &[HSTORE], T::JSON, to_json),
    f(15_222, "hstore_to_json_loose", &[HSTORE], T::JSON, to_loose_json),
    f(15_223, "hstore_to_jsonb", &[HSTORE], T::JSONB, to_jsonb),
    f(15_224, "hstore_to_jsonb_loose", &[HSTORE], T::JSONB, to_loose_jsonb),
    f(
        15_225,
        "hstore_to_array",
        &[HSTORE],
        T::TEXT_ARRAY,
        eval!(|h: Hstore| keys_and_values(h).map(text_array)),
    ),
    f(15_226, "hstore_to_matrix", &[HSTORE], T::TEXT_ARRAY, eval!(|h: Hstore| matrix(h))),
    f(15_227, "akeys", &[HSTORE], T::TEXT_ARRAY, eval!(|h: Hstore| all_keys(h).map(text_array))),
    f(15_228, "avals", &[HSTORE], T::TEXT_ARRAY, eval!(|h: Hstore| all_values(h).map(text_array))),
    f(15_229, "hstore_eq", &[HSTORE, HSTORE], T::BOOL, pure!(|a: Hstore, b: Hstore| a == b)),
    f(15_230, "hstore_ne", &[HSTORE, HSTORE], T::BOOL, pure!(|a: Hstore, b: Hstore| a != b)),
    f(
        15_231,
        "hstore_lt",
        &[HSTORE, HSTORE],
        T::BOOL,
        pure!(|a: Hstore, b: Hstore| a.sort_key() < b.sort_key()),
    ),
    f(
        15_232,
        "hstore_le",
        &[HSTORE, HSTORE],
        T::BOOL,
        pure!(|a: Hstore, b: Hstore| a.sort_key() <= b.sort_key()),
    ),
    f(
        15_233,
        "hstore_gt",
        &[HSTORE, HSTORE],
        T::BOOL,
        pure!(|a: Hstore, b: Hstore| a.sort_key() > b.sort_key()),
    ),
    f(
        15_234,
        "hstore_ge",
        &[HSTORE, HSTORE],
        T::BOOL,
        pure!(|a: Hstore, b: Hstore| a.sort_key() >= b.sort_key()),
    ),
    f(
        15_235,
        "hstore_cmp",
        &[HSTORE, HSTORE],
        T::INT4,
        pure!(|a: Hstore, b: Hstore| a.sort_key().cmp(&b.sort_key()) as i32),
    ),
    f(15_236, "hstore_hash", &[HSTORE], T::INT4, pure!(|h: Hstore| h.hash(0) as i32)),
    f(
        15_237,
        "hstore_hash_extended",
        &[HSTORE, T::INT8],
        T::INT8,
        pure!(|h: Hstore, seed: i64| h.hash(seed as u64) as i64),
    ),
    f(15_238, "hstore_send", &[HSTORE], T::BYTEA, send),
];

pub const OPERATORS: &[Operator] = &[
    operator_of(FUNCTIONS, 15_201, "#="),
    operator_of(FUNCTIONS, 15_202, "->"),
    operator_of(FUNCTIONS, 15_203, "->"),
    operator_of(FUNCTIONS, 15_205, "?"),
    operator_of(FUNCTIONS, 15_209, "?|"),
    operator_of(FUNCTIONS, 15_210, "?&"),
    operator_of(FUNCTIONS, 15_211, "-"),
    operator_of(FUNCTIONS, 15_212, "-"),
    operator_of(FUNCTIONS, 15_213, "-"),
    operator_of(FUNCTIONS, 15_214, "||"),
    operator_of(FUNCTIONS, 15_215, "@>"),
    operator_of(FUNCTIONS, 15_216, "<@"),
    operator_of(FUNCTIONS, 15_225, "%%"),
    operator_of(FUNCTIONS, 15_226, "%#"),
    operator_of(FUNCTIONS, 15_229, "="),
    operator_of(FUNCTIONS, 15_230, "<>"),
    operator_of(FUNCTIONS, 15_231, "#<#"),
    operator_of(FUNCTIONS, 15_232, "#<=#"),
    operator_of(FUNCTIONS, 15_233, "#>#"),
    operator_of(FUNCTIONS, 15_234, "#>=#"),
];

pub const TABLE_FUNCTIONS: &[TableFunction] = &[
    t(15_280, "skeys", &[HSTORE], T::TEXT, |_, args| values(all_keys(get(args, 0)?)?)),
    t(15_281, "svals", &[HSTORE], T::TEXT, |_, args| values(all_values(get(args, 0)?)?)),
    TableFunction {
        columns: &[("key", T::TEXT), ("value", T::TEXT)],
        ..t(15_282, "each", &[HSTORE], T::RECORD, each)
    },
];
