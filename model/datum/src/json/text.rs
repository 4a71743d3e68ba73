//! Looks into well-formed JSON text without changing how it is written, and quotes strings.

use super::Kind;
use super::grammar::{self, Role, Sink};
use super::lexer::{Escapes, Lexer, Token};
use crate::DatumError;
use std::borrow::Cow;
use std::fmt::Write;

/// As `quote`, for a string of any length. A control character takes up to six bytes.
pub(crate) fn quote_within(
    out: &mut String,
    text: &str,
    room: crate::text_format::Room,
) -> Result<(), DatumError> {
    let quoted = |byte: u8| match byte {
        0x08 | 0x0C | b'\n' | b'\r' | b'\t' | b'"' | b'\\' => 2,
        ..b' ' => 6,
        _ => 1,
    };
    room(out.len() + text.bytes().map(quoted).sum::<usize>())?;
    quote(out, text);
    Ok(())
}

/// Appends a string as a JSON literal.
pub(crate) fn quote(out: &mut String, text: &str) {
    out.push('"');
    let mut rest = text;
    while let Some(at) = rest.bytes().position(|byte| byte < b' ' || byte == b'"' || byte == b'\\') {
        out.push_str(&rest[..at]);
        match rest.as_bytes()[at] {
            0x08 => out.push_str("\\b"),
            0x0C => out.push_str("\\f"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            control => {
                // Writing to a String does not fail.
                let _ = write!(out, "\\u{control:04x}");
            }
        }
        rest = &rest[at + 1..];
    }
    out.push_str(rest);
    out.push('"');
}

/// The string that a literal stands for.
pub(super) fn unquote(literal: &str) -> Result<Cow<'_, str>, DatumError> {
    if literal.contains('\\') {
        return Ok(Lexer::new(literal, Escapes::Decoded)?.string.into());
    }
    Ok(literal.trim_matches('"').into())
}

/// The kind of a value that has no white space before it.
pub(super) fn kind(value: &str) -> Kind {
    match value.bytes().next() {
        Some(b'{') => Kind::Object,
        Some(b'[') => Kind::Array,
        Some(b'"') => Kind::String,
        Some(b't' | b'f') => Kind::Boolean,
        Some(b'n') => Kind::Null,
        _ => Kind::Number,
    }
}

/// The elements of an array, or the keys and values of an object by turns, as they are written.
pub(super) fn children(container: &str, escapes: Escapes) -> Result<Vec<&str>, DatumError> {
    let mut lexer = Lexer::new(container, escapes)?;
    let mut children = Vec::new();
    let (mut depth, mut start) = (0, 0);
    while lexer.token != Token::End {
        if depth == 1 {
            start = lexer.start;
        }
        match lexer.token {
            Token::ArrayStart | Token::ObjectStart => depth += 1,
            Token::ArrayEnd | Token::ObjectEnd => depth -= 1,
            _ => {}
        }

        let ends_value =
            !matches!(lexer.token, Token::ArrayStart | Token::ObjectStart | Token::Comma | Token::Colon);
        if depth == 1 && ends_value {
            children.push(&container[start..lexer.end]);
        }
        crate::budget::spend(crate::budget::CALL_STEPS)?;
        lexer.advance()?;
    }

    // Each child becomes a part, and then a datum.
    crate::budget::reserve(children.len() * 2 * size_of::<crate::Datum>())?;
    Ok(children)
}

/// The text without white space, and without the members of objects whose value is null.
pub(crate) fn strip_nulls(text: &str, in_arrays: bool) -> Result<String, DatumError> {
    let mut stripped = Stripped { in_arrays, ..Stripped::default() };
    grammar::parse(text, Escapes::Decoded, &mut stripped)?;
    Ok(stripped.out)
}

#[derive(Default)]
struct Stripped {
    out: String,
    /// The null elements of arrays are left out too.
    in_arrays: bool,
    /// Where the member begins whose value comes next.
    member_start: Option<usize>,
}

impl Sink for Stripped {
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError> {
        if let (Some(start), Token::Null) = (self.member_start.take(), lexer.token) {
            self.out.truncate(start);
            return Ok(());
        }
        if self.in_arrays && lexer.token == Token::Null && !self.out.is_empty() {
            return Ok(());
        }
        self.member_start = (role == Role::Key).then_some(self.out.len());

        if role != Role::Close && !self.out.is_empty() && !self.out.ends_with(['[', '{', ':']) {
            self.out.push(',');
        }
        match lexer.token {
            Token::String => quote(&mut self.out, &lexer.string),
            _ => self.out.push_str(lexer.written()),
        }
        if role == Role::Key {
            self.out.push(':');
        }
        Ok(())
    }
}
