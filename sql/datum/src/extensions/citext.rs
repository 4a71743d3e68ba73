//! The extension citext: text that compares in lower case.
//!
//! Its values are plain text here. The binder compares their sort keys (`collation::Order`), and gives searches their forms below.

use crate::Release;
use crate::function::Function;
use crate::functions::args::{eval, pure};
use crate::functions::{f, text};
use crate::types::TypeInfo;
use crate::{DatumError, TypeId as T};

pub const NAME: &str = "citext";
/// The type as kept SQL text and messages name it, since only the catalog knows its schema.
pub const MARK: &str = "‹12900›";

impl T {
    /// Drivers take smaller numbers than 10,000 for types that they must know.
    pub const CITEXT: T = T(12_900);
    pub const CITEXT_ARRAY: T = T(12_901);

    /// Whether it is citext or the type of its arrays.
    pub fn is_of_citext(self) -> bool {
        matches!(self, T::CITEXT | T::CITEXT_ARRAY)
    }
}

pub static TYPES: [TypeInfo; 2] = [
    TypeInfo {
        id: T::CITEXT,
        name: NAME,
        sql_name: MARK,
        len: -1,
        category: 'S',
        preferred: false,
        array: T::CITEXT_ARRAY,
        element: T(0),
        since: Release::Earlier,
    },
    TypeInfo {
        id: T::CITEXT_ARRAY,
        name: "_citext",
        sql_name: "‹12900›[]",
        len: -1,
        category: 'A',
        preferred: false,
        array: T(0),
        element: T::CITEXT,
        since: Release::Earlier,
    },
];

/// The bytes of each match of `sought`. Lower case has as many characters as its text, but not as many bytes.
fn matches(text: &str, sought: &str) -> Vec<std::ops::Range<usize>> {
    let (folded, sought) = (text::lower(text), text::lower(sought));
    let mut places =
        folded.char_indices().map(|(at, _)| at).zip(text.char_indices().map(|(at, _)| at)).peekable();
    let mut original = |at: usize| {
        while places.next_if(|(folded, _)| *folded < at).is_some() {}
        places.peek().map_or(text.len(), |(_, own)| *own)
    };
    folded.match_indices(&sought).map(|(at, found)| original(at)..original(at + found.len())).collect()
}

fn pieces<'t>(text: &'t str, separator: &str) -> Vec<&'t str> {
    let (mut pieces, mut start) = (Vec::new(), 0);
    for found in matches(text, separator).into_iter().filter(|found| !found.is_empty()) {
        pieces.push(&text[start..found.start]);
        start = found.end;
    }
    pieces.push(&text[start..]);
    pieces
}

fn position(text: &str, sought: &str) -> i32 {
    matches(text, sought).first().map_or(0, |found| text[..found.start].chars().count() as i32 + 1)
}

fn replace(text: &str, from: &str, to: &str) -> Result<String, DatumError> {
    /// As PostgreSQL's limit for a value.
    const RESULT_BYTES_MAX: usize = 1 << 30;

    let pieces = pieces(text, from);
    if pieces.len().saturating_mul(to.len()) > RESULT_BYTES_MAX {
        return Err(DatumError::ProgramLimitExceeded(format!("result exceeds {RESULT_BYTES_MAX} bytes")));
    }
    Ok(pieces.join(to))
}

/// As in PostgreSQL, a piece that is not there is NULL, unlike that of text.
fn split_part(text: &str, separator: &str, number: i32) -> Option<String> {
    pieces(text, separator)
        .get(usize::try_from(number).ok()?.checked_sub(1)?)
        .map(|piece| (*piece).to_owned())
}

/// As in PostgreSQL, the characters in lower case are translated first, and then those in upper case.
fn translate(text: &str, from: &str, to: &str) -> String {
    let pass = |text: &str, from: String| -> String {
        text.chars()
            .filter_map(|c| from.chars().position(|own| own == c).map_or(Some(c), |at| to.chars().nth(at)))
            .collect()
    };
    pass(&pass(text, text::lower(from)), text::upper(from))
}

/// What calls of the functions of text with these names mean for citext.
pub static SEARCHES: &[Function] = &[
    f(0, "strpos", &[T::CITEXT, T::CITEXT], T::INT4, pure!(|s: &str, sought: &str| position(s, sought))),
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
        pure!(|s: &str, by: &str, n: i32| split_part(s, by, n)),
    ),
    f(
        0,
        "translate",
        &[T::CITEXT, T::CITEXT, T::TEXT],
        T::TEXT,
        pure!(|s: &str, a: &str, b: &str| translate(s, a, b)),
    ),
];
