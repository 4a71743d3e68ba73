//! The functions and aggregates that the binder puts in the place of collated operations. No statement can name them.
//!
//! An `order` argument is the text of an `Order`.

use super::order::key;
use crate::aggregates::aggregate;
use crate::aggregates::simple::{extreme_bytes, first_value};
use crate::compare::{compare, equal};
use crate::extensions::pg_trgm::with_ascii_words;
use crate::function::{Aggregate, Function};
use crate::functions::args::{eval, get, pure};
use crate::functions::pattern::text_like;
use crate::functions::{f, n};
use crate::{Datum, DatumError, EvalContext, TypeId as T, value_format};
use icu_casemap::CaseMapperBorrowed;
use icu_locale_core::LanguageIdentifier;
use std::cmp::Ordering;
use std::sync::Arc;

/// `(value, oid)`: the value. It holds a COLLATE clause until the statement is bound.
pub static COLLATE: Function =
    f(0, "collate", &[T::ANY, T::OID], T::ANY, pure!(|value: &Datum| value.clone()));
/// `(value, order)`
pub static SORT_KEY: Function =
    f(0, "sort_key", &[T::ANY, T::TEXT], T::ANY, eval!(|value: &Datum, order: &str| key(order, value)));
/// `(value [, order])`: bytes that sort as the value's key, and from which `UNPACK` gets the value back.
pub static PACK: Function = f(0, "with_sort_key", &[T::ANY, T::TEXT], T::BYTEA, pack);
/// `(packed [, element type])`. An array of packed values gives an array.
pub static UNPACK: Function = f(0, "without_sort_key", &[T::BYTEA], T::ANY, unpack_all);
/// `(order, values...)`
pub static GREATEST: Function =
    n(0, "greatest_by", &[T::TEXT], T::ANY, |_, args| extreme(args, Ordering::Greater));
pub static LEAST: Function = n(0, "least_by", &[T::TEXT], T::ANY, |_, args| extreme(args, Ordering::Less));
/// `(value, other, order)`
pub static NULLIF: Function = n(0, "nullif_by", &[T::ANY, T::ANY, T::TEXT], T::ANY, null_if);
/// `(array, value, order)`
pub static ARRAY_REMOVE: Function = n(0, "array_remove_by", &[T::ANY, T::ANY, T::TEXT], T::ANY, array_remove);
/// `(array, value, replacement, order)`
pub static ARRAY_REPLACE: Function = n(0, "array_replace_by", &[T::ANY], T::ANY, array_replace);

/// `(text, locale)`
pub static UPPER: Function =
    f(0, "upper", &[T::TEXT, T::TEXT], T::TEXT, pure!(|s: &str, l: &str| upper(s, l)));
pub static LOWER: Function =
    f(0, "lower", &[T::TEXT, T::TEXT], T::TEXT, pure!(|s: &str, l: &str| lower(s, l)));
pub static INITCAP: Function =
    f(0, "initcap", &[T::TEXT, T::TEXT], T::TEXT, pure!(|s: &str, l: &str| initcap(s, l)));
pub static CASEFOLD: Function = f(
    0,
    "casefold",
    &[T::TEXT, T::TEXT],
    T::TEXT,
    pure!(|s: &str| CaseMapperBorrowed::new().fold_string(s).into_owned()),
);
/// `(text, pattern, locale)`
pub static ILIKE: Function = f(
    0,
    "ilike",
    &[T::TEXT, T::TEXT, T::TEXT],
    T::BOOL,
    eval!(|s: &str, pattern: &str, l: &str| text_like(&lower(s, l), &lower(pattern, l))),
);

/// `(text, pattern, locale)`, under a nondeterministic collation.
pub static LIKE: Function = f(
    0,
    "like_by",
    &[T::TEXT, T::TEXT, T::TEXT],
    T::BOOL,
    eval!(|s: &str, pattern: &str, l: &str| super::like::matches(s, pattern, l)),
);

/// These four serve the collations that know only the letters of ASCII. They take no locale.
pub static ASCII_UPPER: Function =
    f(0, "upper_ascii", &[T::TEXT], T::TEXT, pure!(|s: &str| s.to_ascii_uppercase()));
pub static ASCII_LOWER: Function =
    f(0, "lower_ascii", &[T::TEXT], T::TEXT, pure!(|s: &str| s.to_ascii_lowercase()));
pub static ASCII_INITCAP: Function =
    f(0, "initcap_ascii", &[T::TEXT], T::TEXT, pure!(|s: &str| ascii_initcap(s)));
pub static ASCII_ILIKE: Function = f(
    0,
    "ilike_ascii",
    &[T::TEXT, T::TEXT],
    T::BOOL,
    eval!(|s: &str, pattern: &str| text_like(&s.to_ascii_lowercase(), &pattern.to_ascii_lowercase())),
);

/// `(pattern)`: a regular expression, or an array of patterns, that follows the same rule.
pub static ASCII_PATTERN: Function =
    f(0, "pattern_ascii", &[T::ANY], T::ANY, pure!(|pattern: &Datum| crate::pattern::ascii::marked(pattern)));

/// `(texts)`: an operand of `pg_trgm` in a database that knows only ASCII.
pub static ASCII_WORDS: Function =
    f(0, "words_ascii", &[T::ANY], T::ANY, pure!(|texts: &Datum| with_ascii_words(texts)));

/// All of the above and those of citext, for whoever reads a plan.
pub fn all() -> impl Iterator<Item = &'static Function> {
    let of_keys =
        [&COLLATE, &SORT_KEY, &PACK, &UNPACK, &GREATEST, &LEAST, &NULLIF, &ARRAY_REMOVE, &ARRAY_REPLACE];
    of_keys
        .into_iter()
        .chain([&UPPER, &LOWER, &INITCAP, &CASEFOLD, &ILIKE, &crate::functions::array_order::COLLATED_SORT])
        .chain([
            &ASCII_UPPER,
            &ASCII_LOWER,
            &ASCII_INITCAP,
            &ASCII_ILIKE,
            &ASCII_PATTERN,
            &ASCII_WORDS,
            &LIKE,
        ])
        .chain(crate::extensions::citext::SEARCHES)
}

/// Over what `PACK` gives.
pub static MIN: Aggregate =
    aggregate(0, "min", &[T::BYTEA], T::BYTEA, &[T::BYTEA], |_| extreme_bytes(Ordering::Less));
pub static MAX: Aggregate =
    aggregate(0, "max", &[T::BYTEA], T::BYTEA, &[T::BYTEA], |_| extreme_bytes(Ordering::Greater));
pub static FIRST: Aggregate = aggregate(0, "first", &[T::BYTEA], T::BYTEA, &[T::BYTEA], first_value);

pub fn aggregates(name: &str) -> impl Iterator<Item = &'static Aggregate> {
    [&MIN, &MAX, &FIRST].into_iter().filter(move |aggregate| aggregate.name == name)
}

/// The key, the value, and where the value begins.
fn pack(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (value, mut out) = (get::<&Datum>(args, 0)?, Vec::new());
    if let Some(order) = args.get(1).and_then(Datum::as_str) {
        let key = key(order, value)?;
        crate::key::encode(&mut out, key.natural_type(), &key);
    }

    let start = out.len() as u32;
    value_format::encode_named(&mut out, value);
    out.extend(start.to_be_bytes());
    Ok(Datum::bytea(out))
}

fn unpack_all(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    match args {
        [Datum::Array(array), Datum::Oid(element)] => {
            let values = array.values.iter().map(unpack).collect::<Result<Vec<_>, _>>()?;
            Ok(Datum::Array(Arc::new(array.with_values(T(*element), values))))
        }
        _ => unpack(get::<&Datum>(args, 0)?),
    }
}

fn unpack(packed: &Datum) -> Result<Datum, DatumError> {
    let Datum::Bytea(packed) = packed else { return Ok(Datum::Null) };
    let value = packed
        .split_last_chunk::<4>()
        .and_then(|(all, start)| all.get(u32::from_be_bytes(*start) as usize..));
    value_format::decode(&mut value.unwrap_or_default())
}

fn extreme(args: &[Datum], better: Ordering) -> Result<Datum, DatumError> {
    let order: &str = get(args, 0)?;
    let mut best: Option<(Datum, &Datum)> = None;
    for value in args[1..].iter().filter(|value| !value.is_null()) {
        let key = key(order, value)?;
        if best.as_ref().is_none_or(|(best, _)| compare(T::BYTEA, &key, best) == better) {
            best = Some((key, value));
        }
    }
    Ok(best.map_or(Datum::Null, |(_, value)| value.clone()))
}

fn null_if(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (value, other, order): (&Datum, &Datum, &str) = (get(args, 0)?, get(args, 1)?, get(args, 2)?);
    Ok(if equal(T::BYTEA, &key(order, value)?, &key(order, other)?) { Datum::Null } else { value.clone() })
}

/// Gives the elements that equal a value the very bytes of that value, so that an ordinary function finds them.
fn by_bytes(name: &str, ctx: &EvalContext, args: &[Datum], order: &str) -> Result<Datum, DatumError> {
    let (mut args, sought) = (args.to_vec(), get::<&Datum>(args, 1)?);
    if let Datum::Array(array) = &mut args[0] {
        let wanted = key(order, sought)?;
        for value in &mut Arc::make_mut(array).values {
            if equal(T::BYTEA, &key(order, value)?, &wanted) {
                *value = sought.clone();
            }
        }
    }

    let function = crate::functions::by_name(name).first();
    (function.ok_or_else(|| DatumError::Internal(format!("there is no {name}")))?.eval)(ctx, &args)
}

fn array_remove(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let order = get(args, 2)?;
    by_bytes("array_remove", ctx, &args[..2], order)
}

fn array_replace(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let order = get(args, 3)?;
    by_bytes("array_replace", ctx, &args[..3], order)
}

fn language(locale: &str) -> LanguageIdentifier {
    LanguageIdentifier::try_from_str(locale.split('-').next().unwrap_or_default())
        .unwrap_or(LanguageIdentifier::UNKNOWN)
}

fn upper(text: &str, locale: &str) -> String {
    CaseMapperBorrowed::new().uppercase_to_string(text, &language(locale)).into_owned()
}

fn lower(text: &str, locale: &str) -> String {
    CaseMapperBorrowed::new().lowercase_to_string(text, &language(locale)).into_owned()
}

/// A word goes on over combining accents, apostrophes and underscores.
fn initcap(text: &str, locale: &str) -> String {
    let ends_word = |c: char| !c.is_alphanumeric() && !matches!(c, '\'' | '’' | '_' | '\u{300}'..='\u{36f}');
    let (language, mapper) = (language(locale), CaseMapperBorrowed::new());
    let title =
        |word| mapper.titlecase_segment_with_only_case_data_to_string(word, &language, Default::default());
    text.split_inclusive(ends_word).map(title).collect()
}

fn ascii_initcap(text: &str) -> String {
    let mut text = text.to_ascii_lowercase();
    let mut is_in_word = false;
    for at in 0..text.len() {
        let is_alphanumeric = text.as_bytes()[at].is_ascii_alphanumeric();
        if is_alphanumeric && !is_in_word {
            text[at..=at].make_ascii_uppercase();
        }
        is_in_word = is_alphanumeric;
    }
    text
}
