//! The extension citext: text that compares in lower case.
//!
//! Its values are plain text here. The binder compares their sort keys (`collation::Order`), and gives searches their forms below.

use super::types::Type;
use crate::Release;
use crate::function::Function;
use crate::functions::args::eval;
use crate::functions::{f, text};
use crate::{DatumError, TypeId as T};

pub const NAME: &str = "citext";

impl T {
    pub const CITEXT: T = T(12_900);
    pub const CITEXT_ARRAY: T = T(12_901);

    /// Whether it is citext or the type of its arrays.
    pub fn is_of_citext(self) -> bool {
        matches!(self, T::CITEXT | T::CITEXT_ARRAY)
    }
}

pub(super) const TYPES: &[Type] = &[crate::extension_type!(12900, "citext", 'S', Release::Earlier, None)];

/// The bytes of each match of `sought`. Lower case has as many characters as its text, but not as many bytes.
fn matches(text: &str, sought: &str, count_max: usize) -> Result<Vec<std::ops::Range<usize>>, DatumError> {
    crate::budget::reserve(text.len() + sought.len())?;
    let (folded, sought) = (text::lower(text), text::lower(sought));
    let mut places =
        folded.char_indices().map(|(at, _)| at).zip(text.char_indices().map(|(at, _)| at)).peekable();
    let mut original = |at: usize| {
        while places.next_if(|(folded, _)| *folded < at).is_some() {}
        places.peek().map_or(text.len(), |(_, own)| *own)
    };
    let found = folded.match_indices(&sought).take(count_max);
    found
        .map(|(at, found)| crate::budget::poll().map(|()| original(at)..original(at + found.len())))
        .collect()
}

fn pieces<'t>(text: &'t str, separator: &str) -> Result<Vec<&'t str>, DatumError> {
    let (mut pieces, mut start) = (Vec::new(), 0);
    for found in matches(text, separator, usize::MAX)?.into_iter().filter(|found| !found.is_empty()) {
        pieces.push(&text[start..found.start]);
        start = found.end;
    }
    pieces.push(&text[start..]);
    Ok(pieces)
}

fn position(text: &str, sought: &str) -> Result<i32, DatumError> {
    Ok(matches(text, sought, 1)?.first().map_or(0, |found| text[..found.start].chars().count() as i32 + 1))
}

fn replace(text: &str, from: &str, to: &str) -> Result<String, DatumError> {
    let pieces = pieces(text, from)?;
    let kept: usize = pieces.iter().map(|piece| piece.len()).sum();
    crate::budget::reserve_value((pieces.len() - 1).saturating_mul(to.len()).saturating_add(kept))?;
    Ok(pieces.join(to))
}

/// As in PostgreSQL, a piece that is not there is NULL, unlike that of text.
fn split_part(text: &str, separator: &str, number: i32) -> Result<Option<String>, DatumError> {
    let pieces = pieces(text, separator)?;
    let at = usize::try_from(number).ok().and_then(|number| number.checked_sub(1));
    Ok(at.and_then(|at| pieces.get(at)).map(|piece| (*piece).to_owned()))
}

/// As in PostgreSQL, the characters in lower case are translated first, and then those in upper case.
fn translate(text: &str, from: &str, to: &str) -> Result<String, DatumError> {
    text::translate(&text::translate(text, &text::lower(from), to)?, &text::upper(from), to)
}

/// What calls of the functions of text with these names mean for citext.
pub static SEARCHES: &[Function] = &[
    f(0, "strpos", &[T::CITEXT, T::CITEXT], T::INT4, eval!(|s: &str, sought: &str| position(s, sought))),
    f(
        0,
        "replace",
        &[T::CITEXT, T::CITEXT, T::CITEXT],
        T::TEXT,
        eval!(|s: &str, a: &str, b: &str| replace(s, a, b)),
    ),
    f(
        0,
        "split_part",
        &[T::CITEXT, T::CITEXT, T::INT4],
        T::TEXT,
        eval!(|s: &str, by: &str, n: i32| split_part(s, by, n)),
    ),
    f(
        0,
        "translate",
        &[T::CITEXT, T::CITEXT, T::TEXT],
        T::TEXT,
        eval!(|s: &str, a: &str, b: &str| translate(s, a, b)),
    ),
];

/// The position of the flags among the arguments of a regular-expression function that citext overloads.
pub fn flags_position(function: &str) -> Option<usize> {
    match function {
        "regexp_match" | "regexp_matches" | "regexp_split_to_array" | "regexp_split_to_table" => Some(2),
        "regexp_replace" => Some(3),
        _ => None,
    }
}

/// Whether the extension's schema has an overload of the `pg_catalog` function with this name.
pub fn overloads(function: &str) -> bool {
    matches!(function, "min" | "max")
        || flags_position(function).is_some()
        || SEARCHES.iter().any(|search| search.name == function)
}
