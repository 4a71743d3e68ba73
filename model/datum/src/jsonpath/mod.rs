//! The type `jsonpath`: SQL/JSON paths, as PostgreSQL's manual has them in 8.14.7 and 9.16.2.
//!
//! `lexer` and `parse` read a path into `syntax`, and `print` writes it. `run` evaluates it over the items of `item`, with
//! `methods` and `predicates`. `equalities` tells an index what a document must hold.

mod syntax;
mod lexer;
mod parse;
mod print;
mod moment;
mod item;
pub(crate) mod run;
mod conversions;
mod methods;
mod predicates;
pub(crate) mod equalities;
pub mod sql_query;
pub(crate) mod sql_table;

use crate::DatumError;
use std::fmt;
use std::sync::Arc;
use syntax::{Expr, Mode};

/// The first byte of the binary wire format, which text follows.
const WIRE_VERSION: u8 = 1;

/// A parsed path. Cheap to clone.
#[derive(Clone)]
pub struct JsonPath(Arc<Parsed>);

struct Parsed {
    source: Box<str>,
    mode: Mode,
    expr: Expr,
    uses: parse::Uses,
}

impl JsonPath {
    /// # Errors
    /// For the client: the text is malformed or too complex.
    pub fn parse(text: &str) -> Result<JsonPath, DatumError> {
        let (mode, expr, uses) = parse::parse(text)?;
        Ok(JsonPath(Arc::new(Parsed { source: text.into(), mode, expr, uses })))
    }

    /// The text as it was written, which is also the stored form. Reading parses it again, so the parser and the
    /// compiler of regular expressions must go on accepting all that they have ever accepted.
    pub fn source(&self) -> &str {
        &self.0.source
    }

    /// Whether a method makes dates or times, so that the result may depend on the session's time zone.
    pub fn has_datetime(&self) -> bool {
        self.0.uses.datetime
    }

    /// Whether it has syntax of PostgreSQL 16 to 18, which release 0.9 cannot parse.
    pub fn has_new_syntax(&self) -> bool {
        self.0.uses.new_syntax
    }

    /// Appends the text as PostgreSQL prints it.
    pub fn write_into(&self, out: &mut String) {
        print::write(out, self.0.mode, &self.0.expr);
    }

    pub(crate) fn send_into(&self, out: &mut Vec<u8>) {
        let mut text = String::new();
        self.write_into(&mut text);
        out.push(WIRE_VERSION);
        out.extend_from_slice(text.as_bytes());
    }

    pub(crate) fn receive(body: &[u8]) -> Result<JsonPath, DatumError> {
        JsonPath::parse(crate::binary_format::versioned_text(crate::TypeId::JSONPATH, WIRE_VERSION, body)?)
    }
}

impl fmt::Debug for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.source())
    }
}
