//! Checks the structure of a JSON text, and tells a sink what it meets.

use super::DEPTH_MAX;
use super::error::too_deep;
use super::lexer::{Escapes, Lexer, Token};
use crate::DatumError;

pub(crate) trait Sink {
    /// Takes the key, the scalar or the bracket at which the lexer stands.
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Key,
    Scalar,
    Open,
    Close,
}

/// The sink of whoever only checks a text.
impl Sink for () {
    fn take(&mut self, _: &Lexer<'_>, _: Role) -> Result<(), DatumError> {
        Ok(())
    }
}

pub(crate) fn parse(text: &str, escapes: Escapes, sink: &mut impl Sink) -> Result<(), DatumError> {
    let mut parser = Parser { lexer: Lexer::new(text, escapes)?, sink };
    parser.value(DEPTH_MAX)?;
    parser.require(Token::End, "end of input")
}

struct Parser<'a, S> {
    lexer: Lexer<'a>,
    sink: &'a mut S,
}

impl<S: Sink> Parser<'_, S> {
    fn require(&self, token: Token, expected: &str) -> Result<(), DatumError> {
        if self.lexer.token == token { Ok(()) } else { Err(self.lexer.unexpected(expected)) }
    }

    fn pass(&mut self, role: Role) -> Result<(), DatumError> {
        crate::budget::spend(crate::budget::CALL_STEPS)?;
        self.sink.take(&self.lexer, role)?;
        self.lexer.advance()
    }

    /// `depth`: how many more containers may be opened.
    fn value(&mut self, depth: usize) -> Result<(), DatumError> {
        let (close, expected) = match self.lexer.token {
            Token::ArrayStart => (Token::ArrayEnd, "\",\" or \"]\""),
            Token::ObjectStart => (Token::ObjectEnd, "\",\" or \"}\""),
            Token::String | Token::Number | Token::True | Token::False | Token::Null => {
                return self.pass(Role::Scalar);
            }
            _ => return Err(self.lexer.unexpected("JSON value")),
        };
        let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
        self.pass(Role::Open)?;

        let mut expected_key = "string or \"}\"";
        let mut has_more = self.lexer.token != close;
        while has_more {
            if close == Token::ObjectEnd {
                self.key(std::mem::replace(&mut expected_key, "string"))?;
            }
            self.value(depth)?;
            has_more = self.lexer.token == Token::Comma;
            if has_more {
                self.lexer.advance()?;
            }
        }

        self.require(close, expected)?;
        self.pass(Role::Close)
    }

    fn key(&mut self, expected: &str) -> Result<(), DatumError> {
        self.require(Token::String, expected)?;
        self.pass(Role::Key)?;
        self.require(Token::Colon, "\":\"")?;
        self.lexer.advance()
    }
}
