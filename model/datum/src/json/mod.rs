//! JSON as text: its grammar, and the type `json`, which keeps a text as it was written.
//!
//! `lexer` and `grammar` check a text with PostgreSQL's errors, and `text` looks into one that was checked. `part` gives
//! functions one view of `json` and `jsonb`. `convert` makes JSON of SQL values, and `populate` makes rows of JSON.

pub mod error;
pub(crate) mod lexer;
pub(crate) mod grammar;
pub(crate) mod text;
pub(crate) mod part;
pub(crate) mod convert;
mod nested;
pub mod populate;
pub(crate) mod unique_keys;

use crate::{Datum, DatumError};

/// How deep arrays and objects may nest.
pub const DEPTH_MAX: usize = 1_000;
/// Bytes of a document that a function makes, as text or in the stored form.
pub const BYTES_MAX: usize = crate::functions::text::TEXT_BYTES_MAX;

/// The kinds of values, in the order in which `jsonb` sorts them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Null,
    String,
    Number,
    Boolean,
    Array,
    Object,
}

impl Kind {
    /// As `jsonb_typeof` has it.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::String => "string",
            Kind::Number => "number",
            Kind::Boolean => "boolean",
            Kind::Array => "array",
            Kind::Object => "object",
        }
    }

    pub fn is_scalar(self) -> bool {
        self < Kind::Array
    }
}

/// Checks a text and makes it a value of type `json`.
///
/// # Errors
/// For the client: the text is malformed or nested too deeply.
pub fn parse(text: &str) -> Result<Datum, DatumError> {
    grammar::parse(text, lexer::Escapes::Checked, &mut ())?;
    Ok(Datum::Json(text.into()))
}

/// Appends a string of any length as a JSON literal. It asks the statement's budget first.
///
/// # Errors
/// As `budget::grow_value`.
pub fn append_quoted(out: &mut String, string: &str) -> Result<(), DatumError> {
    text::quote_within(out, string, crate::budget::grow_value)
}

/// A short string, such as a name, as a JSON literal.
pub fn quoted(string: &str) -> String {
    let mut out = String::with_capacity(string.len() + 2);
    text::quote(&mut out, string);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(text: &str) -> (String, String) {
        let Err(DatumError::Json(error)) = parse(text) else { panic!("{text} is accepted") };
        (error.detail.unwrap(), error.context.unwrap())
    }

    /// The details and contexts are PostgreSQL's.
    #[test]
    fn an_error_says_what_is_wrong_and_where() {
        for (text, detail, context) in [
            ("[1,\n 07]", "Token \"07\" is invalid.", "JSON data, line 2:  07..."),
            ("{\"k\" 1}", "Expected \":\", but found \"1\".", "JSON data, line 1: {\"k\" 1..."),
            ("[é]", "Token \"é\" is invalid.", "JSON data, line 1: [é..."),
            ("\"\\é\"", "Escape sequence \"\\é\" is invalid.", "JSON data, line 1: \"\\é..."),
            ("[[]", "The input string ended unexpectedly.", "JSON data, line 1: [[]"),
        ] {
            assert_eq!(failure(text), (detail.to_owned(), context.to_owned()));
        }
    }

    #[test]
    fn nesting_is_bounded() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert!(parse(&nested(DEPTH_MAX)).is_ok());
        assert_eq!(parse(&nested(DEPTH_MAX + 1)).unwrap_err(), error::too_deep());
    }
}
