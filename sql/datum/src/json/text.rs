//! Looks into well-formed JSON text without changing how it is written, and quotes strings.

use super::Kind;
use super::grammar::{self, Role, Sink};
use super::lexer::{Escapes, Lexer, Token};
use crate::DatumError;
use std::borrow::Cow;
use std::fmt::Write;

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
        lexer.advance()?;
    }
    Ok(children)
}

/// The text without white space, and without the members of objects whose value is null.
pub(crate) fn strip_nulls(text: &str) -> Result<String, DatumError> {
    let mut stripped = Stripped::default();
    grammar::parse(text, Escapes::Decoded, &mut stripped)?;
    Ok(stripped.out)
}

#[derive(Default)]
struct Stripped {
    out: String,
    /// Where the member begins whose value comes next.
    member_start: Option<usize>,
}

impl Sink for Stripped {
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError> {
        if let (Some(start), Token::Null) = (self.member_start.take(), lexer.token) {
            self.out.truncate(start);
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
