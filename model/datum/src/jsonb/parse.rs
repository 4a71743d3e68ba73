//! Reads JSON text into the binary form, in one pass and one buffer.

use super::Jsonb;
use super::build::{write_array, write_number, write_object};
use super::cost::Cost;
use super::node::{FALSE, NULL, Node, STRING, TRUE};
use crate::DatumError;
use crate::json::error::check_size;
use crate::json::grammar::{self, Role, Sink};
use crate::json::lexer::{Escapes, Lexer, Token};

impl Jsonb {
    /// # Errors
    /// For the client: the text is malformed, too large or nested too deeply.
    pub fn parse(text: &str) -> Result<Jsonb, DatumError> {
        let mut builder = Builder {
            bytes: Vec::with_capacity(text.len()),
            starts: Vec::new(),
            open: Vec::new(),
            cost: Cost::default(),
        };
        grammar::parse(text, Escapes::Decoded, &mut builder)?;
        Ok(Jsonb(builder.bytes.into()))
    }
}

/// The children of open containers lie one after the other. When a container closes, it takes the place of its children.
struct Builder {
    bytes: Vec<u8>,
    /// Where each open container begins in `bytes`, and each of their keys and values.
    starts: Vec<usize>,
    /// The places of the open containers in `starts`.
    open: Vec<usize>,
    cost: Cost,
}

impl Sink for Builder {
    fn take(&mut self, lexer: &Lexer<'_>, role: Role) -> Result<(), DatumError> {
        if role == Role::Close {
            return self.close(lexer.token);
        }

        let (start, level) = (self.bytes.len(), self.open.len());
        self.starts.push(start);
        match lexer.token {
            Token::String => {
                self.bytes.extend((role == Role::Scalar).then_some(STRING));
                self.bytes.extend_from_slice(lexer.string.as_bytes());
            }
            Token::Number => {
                write_number(&mut self.bytes, lexer.written().parse()?);
                self.cost.add_digits(Node(&self.bytes[start..]))?;
            }
            Token::True => self.bytes.push(TRUE),
            Token::False => self.bytes.push(FALSE),
            Token::Null => self.bytes.push(NULL),
            _ => self.open.push(self.starts.len() - 1),
        }
        self.cost.add_bytes(self.bytes.len() - start, level)?;
        check_size(self.bytes.len())
    }
}

impl Builder {
    fn close(&mut self, bracket: Token) -> Result<(), DatumError> {
        let own = self.open.pop().expect("the grammar closes only what it has opened");
        let base = self.starts[own];
        self.starts.push(self.bytes.len());
        crate::budget::reserve(self.bytes.len() - base + (self.starts.len() - own) * 2 * size_of::<&[u8]>())?;
        let body = self.bytes.split_off(base);
        let children: Vec<&[u8]> =
            self.starts[own + 1..].windows(2).map(|ends| &body[ends[0] - base..ends[1] - base]).collect();
        self.starts.truncate(own + 1);

        if bracket == Token::ArrayEnd {
            return write_array(&mut self.bytes, &children);
        }
        write_object(&mut self.bytes, children.chunks_exact(2).map(|pair| (pair[0], pair[1])).collect())
    }
}
