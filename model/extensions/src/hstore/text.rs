//! The text format of `hstore`: `key => value` pairs between commas, with optional double quotes and backslash escapes.

use super::value::{Hstore, encode};
use datum::{DatumError, EvalContext, budget};

fn is_space(character: char) -> bool {
    character.is_ascii_whitespace() || character == '\u{b}'
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
}

impl Parser<'_> {
    fn unexpected(&self) -> DatumError {
        let at = self.text.len() - self.rest.len();
        DatumError::SyntaxError(match self.rest.chars().next() {
            Some(character) => format!("syntax error in hstore, near \"{character}\" at position {at}"),
            None => "syntax error in hstore: unexpected end of string".into(),
        })
    }

    /// Skips spaces, and says whether anything follows them.
    fn has_more(&mut self) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        !self.rest.is_empty()
    }

    fn expect(&mut self, sign: char) -> Result<(), DatumError> {
        self.rest = self.rest.strip_prefix(sign).ok_or_else(|| self.unexpected())?;
        Ok(())
    }

    /// Takes one character, which a backslash may escape.
    fn character(&mut self) -> Result<char, DatumError> {
        self.rest = self.rest.strip_prefix('\\').unwrap_or(self.rest);
        let character = self.rest.chars().next().ok_or_else(|| self.unexpected())?;
        self.rest = &self.rest[character.len_utf8()..];
        Ok(character)
    }

    /// Takes a quoted string, or a bare one that ends at a space or at `delimiter`. The first character of a bare one may be any.
    fn string(&mut self, delimiter: char) -> Result<String, DatumError> {
        let mut string = String::new();
        if let Some(inside) = self.rest.strip_prefix('"') {
            self.rest = inside;
            while !self.rest.starts_with('"') {
                string.push(self.character()?);
            }
            self.expect('"')?;
        } else {
            string.push(self.character()?);
            while self.rest.starts_with(|next: char| next != delimiter && !is_space(next)) {
                string.push(self.character()?);
            }
        }
        budget::reserve(size_of::<String>() + string.len())?;
        Ok(string)
    }

    fn pair(&mut self) -> Result<(String, Option<String>), DatumError> {
        if self.rest.starts_with('=') {
            return Err(self.unexpected());
        }
        let key = self.string('=')?;

        self.has_more();
        self.expect('=')?;
        self.expect('>')?;
        self.has_more();

        let is_quoted = self.rest.starts_with('"');
        let value = self.string(',')?;
        Ok((key, Some(value).filter(|value| is_quoted || !value.eq_ignore_ascii_case("null"))))
    }
}

pub fn parse(text: &str) -> Result<Vec<u8>, DatumError> {
    let (mut parser, mut pairs) = (Parser { text, rest: text }, Vec::new());
    while parser.has_more() {
        pairs.push(parser.pair()?);
        if parser.has_more() {
            parser.expect(',')?;
        }
    }
    encode(pairs.iter().map(|(key, value)| (key.as_str(), value.as_deref())))
}

fn write_quoted(out: &mut String, text: &str) {
    out.push('"');
    for character in text.chars() {
        if matches!(character, '"' | '\\') {
            out.push('\\');
        }
        out.push(character);
    }
    out.push('"');
}

pub fn write(out: &mut String, bytes: &[u8], _: &EvalContext) {
    for (at, (key, value)) in Hstore(bytes).pairs().enumerate() {
        out.push_str(if at > 0 { ", " } else { "" });
        write_quoted(out, key);
        out.push_str("=>");
        match value {
            Some(value) => write_quoted(out, value),
            None => out.push_str("NULL"),
        }
    }
}
