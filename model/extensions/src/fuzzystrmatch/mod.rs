//! The extension fuzzystrmatch: phonetic codes, and the edit distance between texts.

mod cursor;
mod soundex;
mod daitch_mokotoff;
mod metaphone;
mod double_metaphone;
mod levenshtein;
#[cfg(test)]
mod tests;

use daitch_mokotoff::{codes_of_0_10, daitch_mokotoff};
use datum::extensions::Extension;
use datum::functions::args::{eval, get, pure};
use datum::functions::f;
use datum::{Datum, DatumError, EvalContext, Function, TypeId as T};
use double_metaphone::double_metaphone;
use levenshtein::{Costs, levenshtein};
use soundex::{difference, soundex};

/// The most bytes of the argument and of the result of `metaphone`, as in PostgreSQL.
const METAPHONE_BYTES_MAX: usize = 255;

fn checked_metaphone(text: &str, length_max: i32) -> Result<String, DatumError> {
    let too_long = |what: &str| {
        DatumError::InvalidParameterValue(format!(
            "{what} exceeds the maximum length of {METAPHONE_BYTES_MAX} bytes"
        ))
    };

    match usize::try_from(length_max).unwrap_or(0) {
        _ if text.is_empty() => Ok(String::new()),
        _ if text.len() > METAPHONE_BYTES_MAX => Err(too_long("argument")),
        0 => Err(DatumError::raised(*b"2200F", "output cannot be empty string")),
        length_max @ 1..=METAPHONE_BYTES_MAX => Ok(metaphone::metaphone(text, length_max)),
        _ => Err(too_long("output")),
    }
}

/// NULL if the name has no code. `datum::functions::superseded` adds a second argument to get the codes of release 0.10.
fn daitch_mokotoff_codes(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let name: &str = get(args, 0)?;
    let codes = if args.len() > 1 { codes_of_0_10(name)? } else { daitch_mokotoff(name)? };
    let codes: Vec<Datum> = codes.into_iter().map(Datum::text).collect();
    Ok(if codes.is_empty() { Datum::Null } else { Datum::array(T::TEXT, codes) })
}

const FUNCTIONS: &[Function] = &[
    f(15_400, "soundex", &[T::TEXT], T::TEXT, pure!(|text: &str| soundex(text))),
    f(15_401, "text_soundex", &[T::TEXT], T::TEXT, pure!(|text: &str| soundex(text))),
    f(15_402, "difference", &[T::TEXT, T::TEXT], T::INT4, pure!(|a: &str, b: &str| difference(a, b))),
    f(
        15_403,
        "metaphone",
        &[T::TEXT, T::INT4],
        T::TEXT,
        eval!(|text: &str, length: i32| checked_metaphone(text, length)),
    ),
    f(15_404, "dmetaphone", &[T::TEXT], T::TEXT, pure!(|text: &str| double_metaphone(text).primary)),
    f(15_405, "dmetaphone_alt", &[T::TEXT], T::TEXT, pure!(|text: &str| double_metaphone(text).alternate)),
    f(
        15_406,
        "levenshtein",
        &[T::TEXT, T::TEXT],
        T::INT4,
        eval!(|a: &str, b: &str| levenshtein(a, b, Costs::UNIT, None)),
    ),
    f(
        15_407,
        "levenshtein",
        &[T::TEXT, T::TEXT, T::INT4, T::INT4, T::INT4],
        T::INT4,
        eval!(|a: &str, b: &str, insertion: i32, deletion: i32, substitution: i32| {
            levenshtein(a, b, Costs::new(insertion, deletion, substitution), None)
        }),
    ),
    f(
        15_408,
        "levenshtein_less_equal",
        &[T::TEXT, T::TEXT, T::INT4],
        T::INT4,
        eval!(|a: &str, b: &str, bound: i32| levenshtein(a, b, Costs::UNIT, Some(bound))),
    ),
    f(
        15_409,
        "levenshtein_less_equal",
        &[T::TEXT, T::TEXT, T::INT4, T::INT4, T::INT4, T::INT4],
        T::INT4,
        eval!(|a: &str, b: &str, insertion: i32, deletion: i32, substitution: i32, bound: i32| {
            levenshtein(a, b, Costs::new(insertion, deletion, substitution), Some(bound))
        }),
    ),
    f(15_410, "daitch_mokotoff", &[T::TEXT], T::TEXT_ARRAY, daitch_mokotoff_codes),
];

pub const EXTENSION: Extension = Extension {
    functions: FUNCTIONS,
    ..Extension::new("fuzzystrmatch", "1.1", "phonetic codes and edit distances of texts")
};
