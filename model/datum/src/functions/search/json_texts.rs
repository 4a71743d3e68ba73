//! The texts within a document of `json` or `jsonb`: to be read in their order, or to be replaced.

use crate::json::Kind;
use crate::json::grammar::{self, Role, Sink};
use crate::json::lexer::{Escapes, Lexer, Token};
use crate::json::text::quote;
use crate::{Datum, DatumError, Jsonb, budget};
use std::borrow::Cow;

/// Which parts of a document count.
#[derive(Clone, Copy, Default)]
pub(super) struct Parts {
    keys: bool,
    strings: bool,
    numbers: bool,
    booleans: bool,
}

impl Parts {
    pub const STRINGS: Parts = Parts { keys: false, strings: true, numbers: false, booleans: false };

    /// Those that a string or an array of strings names.
    pub fn named(filter: &Jsonb) -> Result<Parts, DatumError> {
        let invalid = |text: &str| DatumError::InvalidParameterValue(text.to_owned());
        let names = match filter.root().kind() {
            Kind::Array => filter.root().elements().collect(),
            Kind::Object => return Err(invalid("wrong flag type, only arrays and scalars are allowed")),
            _ => vec![filter.root()],
        };

        let mut parts = Parts::default();
        for name in names {
            let name = name.as_str().ok_or_else(|| invalid("flag array element is not a string"))?;
            match name.to_ascii_lowercase().as_str() {
                "all" => parts = Parts { keys: true, strings: true, numbers: true, booleans: true },
                "key" => parts.keys = true,
                "string" => parts.strings = true,
                "numeric" => parts.numbers = true,
                "boolean" => parts.booleans = true,
                _ => return Err(invalid(&format!("wrong flag in flag array: \"{name}\""))),
            }
        }
        Ok(parts)
    }
}

struct Visitor<F>(F);

impl<F: FnMut(&Lexer<'_>, Role) -> Result<(), DatumError>> Sink for Visitor<F> {
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError> {
        (self.0)(lexer, role)
    }
}

fn visit(
    document: &Datum,
    visitor: impl FnMut(&Lexer<'_>, Role) -> Result<(), DatumError>,
) -> Result<(), DatumError> {
    let text = match document {
        Datum::Json(text) => Cow::Borrowed(&**text),
        Datum::Jsonb(document) => Cow::Owned(document.root().printed()?),
        _ => return Err(DatumError::Internal("a document is neither text nor JSON".to_owned())),
    };
    grammar::parse(&text, Escapes::Decoded, &mut Visitor(visitor))
}

pub(super) fn for_each(
    document: &Datum,
    parts: Parts,
    mut each: impl FnMut(&str) -> Result<(), DatumError>,
) -> Result<(), DatumError> {
    visit(document, |lexer, role| match lexer.token {
        Token::String if role == Role::Key && parts.keys || role != Role::Key && parts.strings => {
            each(&lexer.string)
        }
        Token::Number if parts.numbers => each(lexer.written()),
        Token::True | Token::False if parts.booleans => each(lexer.written()),
        _ => Ok(()),
    })
}

/// The document with other strings as its values. `json` loses its white space.
pub(super) fn with_strings(
    document: &Datum,
    change: impl Fn(&str) -> Result<String, DatumError>,
) -> Result<Datum, DatumError> {
    let mut out = String::new();
    visit(document, |lexer, role| {
        if role != Role::Close && !out.is_empty() && !out.ends_with(['[', '{', ':']) {
            out.push(',');
        }
        match lexer.token {
            Token::String if role == Role::Key => quote(&mut out, &lexer.string),
            Token::String => quote(&mut out, &change(&lexer.string)?),
            _ => out.push_str(lexer.written()),
        }
        out.extend((role == Role::Key).then_some(':'));
        budget::grow_value(out.len())
    })?;
    Ok(if matches!(document, Datum::Jsonb(_)) {
        Datum::Jsonb(Jsonb::parse(&out)?)
    } else {
        Datum::Json(out.into())
    })
}
