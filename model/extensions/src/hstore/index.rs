//! The terms of an `hstore` in inverted indexes: one for each key, and one for each pair.

use super::value::{Hstore, Pair};
use datum::functions::args::FromDatum;
use datum::terms::{Group, Groups, Term, all_of};
use datum::{Datum, DatumError, budget};

/// The terms of a value take up to so many times its bytes.
const EXPANSION: usize = 16;

fn key_term(key: &str) -> Term {
    [b"K", key.as_bytes()].concat()
}

/// No text has a zero byte.
fn pair_term((key, value): Pair<'_>) -> Term {
    match value {
        Some(value) => [b"P", key.as_bytes(), b"\0", value.as_bytes()].concat(),
        None => [b"N", key.as_bytes()].concat(),
    }
}

fn pairs(value: &Datum) -> Result<impl Iterator<Item = Pair<'_>>, DatumError> {
    budget::reserve(EXPANSION * value.payload_bytes())?;
    Ok(Hstore::from_datum(value).into_iter().flat_map(Hstore::pairs))
}

pub fn terms(value: &Datum) -> Result<Vec<Term>, DatumError> {
    Ok(pairs(value)?.flat_map(|pair| [key_term(pair.0), pair_term(pair)]).collect())
}

pub fn search(operator: &str, operand: &Datum) -> Result<Groups, DatumError> {
    let keys = match operand {
        Datum::Array(array) => &array.values[..],
        _ => std::slice::from_ref(operand),
    };
    let keys = keys.iter().filter_map(Datum::as_str).map(key_term);
    Ok(match operator {
        "@>" => all_of(pairs(operand)?.map(pair_term)),
        "?|" => vec![Group::any(keys.collect())],
        _ => all_of(keys),
    })
}
