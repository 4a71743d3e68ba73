//! Reads and writes lexemes in the texts of vectors and queries: bare, or in single quotes, with backslash as the escape character.

use crate::characters::is_space;
use crate::error::{Error, Result};

pub(crate) struct Scanner<'a> {
    pub whole: &'a str,
    pub rest: &'a str,
    /// What errors call the text's type.
    type_name: &'static str,
}

impl<'a> Scanner<'a> {
    pub fn new(whole: &'a str, type_name: &'static str) -> Scanner<'a> {
        Scanner { whole, rest: whole, type_name }
    }

    pub fn error(&self, what: &str) -> Error {
        Error::Syntax(format!("{what} in {}: \"{}\"", self.type_name, self.whole))
    }

    pub fn syntax_error(&self) -> Error {
        self.error("syntax error")
    }

    pub fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    pub fn take(&mut self) -> Option<char> {
        self.take_if(|_| true)
    }

    pub fn take_if(&mut self, test: impl Fn(char) -> bool) -> Option<char> {
        let next = self.peek().filter(|c| test(*c))?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    pub fn take_while(&mut self, test: impl Fn(char) -> bool) -> &'a str {
        let taken;
        (taken, self.rest) = self.rest.split_at(self.rest.find(|c| !test(c)).unwrap_or(self.rest.len()));
        taken
    }

    pub fn eat(&mut self, wanted: char) -> bool {
        self.take_if(|c| c == wanted).is_some()
    }

    /// Gives the character that follows them.
    pub fn skip_spaces(&mut self) -> Option<char> {
        self.take_while(is_space);
        self.peek()
    }

    /// A bare lexeme takes its first character in any case, and ends before a space, a colon, or one of `ends`.
    pub fn lexeme(&mut self, ends: &str) -> Result<String> {
        let mut lexeme = String::new();
        if !self.eat('\'') {
            let is_inner = |c: char| !is_space(c) && c != ':' && !ends.contains(c);
            while let Some(c) = if lexeme.is_empty() { self.take() } else { self.take_if(is_inner) } {
                lexeme.push(self.unescaped(c)?);
            }
            return Ok(lexeme);
        }

        loop {
            match self.take().ok_or_else(|| self.syntax_error())? {
                '\'' if !self.eat('\'') => break,
                c => lexeme.push(self.unescaped(c)?),
            }
        }
        if lexeme.is_empty() { Err(self.syntax_error()) } else { Ok(lexeme) }
    }

    fn unescaped(&mut self, c: char) -> Result<char> {
        let missing = |whole| Error::Syntax(format!("there is no escaped character: \"{whole}\""));
        if c == '\\' { self.take().ok_or_else(|| missing(self.whole)) } else { Ok(c) }
    }
}

pub(crate) fn write_quoted(out: &mut String, lexeme: &str) {
    out.push('\'');
    for c in lexeme.chars() {
        if matches!(c, '\'' | '\\') {
            out.push(c);
        }
        out.push(c);
    }
    out.push('\'');
}
