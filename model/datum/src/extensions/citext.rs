//! The extension citext: text that compares in lower case.
//!
//! Its values are plain text here. The binder compares their sort keys (`collation::Order`), and gives searches their forms below.

use super::types::Type;
use crate::Release;
use crate::function::Function;
use crate::functions::args::get;
use crate::functions::{f, text};
use crate::{Datum, DatumError, EvalContext, TypeId as T};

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

/// The characters that have a case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Letters {
    All,
    Ascii,
}

impl Letters {
    /// By whether a call has an argument at this position.
    fn at(args: &[Datum], position: usize) -> Letters {
        if args.len() > position { Letters::Ascii } else { Letters::All }
    }

    fn lower(self, text: &str) -> String {
        if self == Letters::Ascii { text.to_ascii_lowercase() } else { text::lower(text) }
    }

    fn upper(self, text: &str) -> String {
        if self == Letters::Ascii { text.to_ascii_uppercase() } else { text::upper(text) }
    }
}

/// The bytes of each match of `sought`. Lower case has as many characters as its text, but not as many bytes.
fn matches(
    text: &str,
    sought: &str,
    count_max: usize,
    letters: Letters,
) -> Result<Vec<std::ops::Range<usize>>, DatumError> {
    crate::budget::reserve(text.len() + sought.len())?;
    let (folded, sought) = (letters.lower(text), letters.lower(sought));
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

fn pieces<'t>(text: &'t str, separator: &str, letters: Letters) -> Result<Vec<&'t str>, DatumError> {
    let (mut pieces, mut start) = (Vec::new(), 0);
    for found in matches(text, separator, usize::MAX, letters)?.into_iter().filter(|found| !found.is_empty())
    {
        pieces.push(&text[start..found.start]);
        start = found.end;
    }
    pieces.push(&text[start..]);
    Ok(pieces)
}

fn position(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let text: &str = get(args, 0)?;
    let found = matches(text, get(args, 1)?, 1, Letters::at(args, 2))?;
    Ok(Datum::Int4(found.first().map_or(0, |found| text[..found.start].chars().count() as i32 + 1)))
}

fn replace(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let to: &str = get(args, 2)?;
    let pieces = pieces(get(args, 0)?, get(args, 1)?, Letters::at(args, 3))?;
    let kept: usize = pieces.iter().map(|piece| piece.len()).sum();
    crate::budget::reserve_value((pieces.len() - 1).saturating_mul(to.len()).saturating_add(kept))?;
    Ok(Datum::text(pieces.join(to)))
}

/// As in PostgreSQL, a piece that is not there is NULL, unlike that of text.
fn split_part(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let pieces = pieces(get(args, 0)?, get(args, 1)?, Letters::at(args, 3))?;
    let at = usize::try_from(get::<i32>(args, 2)?).ok().and_then(|number| number.checked_sub(1));
    Ok(at.and_then(|at| pieces.get(at)).map_or(Datum::Null, |piece| Datum::text(*piece)))
}

/// As in PostgreSQL, the characters in lower case are translated first, and then those in upper case.
fn translate(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (from, to, letters): (&str, &str, Letters) = (get(args, 1)?, get(args, 2)?, Letters::at(args, 3));
    let half = text::translate(get(args, 0)?, &letters.lower(from), to)?;
    text::translate(&half, &letters.upper(from), to).map(Datum::text)
}

/// The citext variants of the text functions with these names. With a further argument, they know only the case of ASCII.
pub static SEARCHES: &[Function] = &[
    f(0, "strpos", &[T::CITEXT, T::CITEXT], T::INT4, position),
    f(0, "replace", &[T::CITEXT, T::CITEXT, T::CITEXT], T::TEXT, replace),
    f(0, "split_part", &[T::CITEXT, T::CITEXT, T::INT4], T::TEXT, split_part),
    f(0, "translate", &[T::CITEXT, T::CITEXT, T::TEXT], T::TEXT, translate),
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
