//! The type `jsonb`: a document in a binary form, in which a field is found without reading the others.
//!
//! `node` has the layout and reads it; `build` and `parse` write it within the bounds of `cost`. `compare` orders documents
//! and tests containment, `edit` makes changed copies, and `gin` gives the keys of an inverted index.

mod node;
mod cost;
pub(crate) mod build;
mod parse;
mod print;
pub mod compare;
pub(crate) mod edit;
pub mod gin;

pub use node::Node;

use crate::DatumError;
use std::fmt;
use std::sync::Arc;

/// The first byte of the stored form. Another layout would get another number.
const STORED_VERSION: u8 = 1;
/// The first byte of the binary wire format, which text follows.
const WIRE_VERSION: u8 = 1;

/// A document within `json::DEPTH_MAX` and the bounds of `cost`. Cheap to clone.
#[derive(Clone)]
pub struct Jsonb(Arc<[u8]>);

impl Jsonb {
    pub fn root(&self) -> Node<'_> {
        Node(&self.0)
    }

    /// Bytes in memory.
    pub fn size(&self) -> usize {
        self.0.len()
    }

    /// Appends the stored form with its length before it.
    pub(crate) fn store(&self, out: &mut Vec<u8>) {
        crate::value_format::put_varint(out, 1 + self.0.len() as u64);
        out.push(STORED_VERSION);
        out.extend_from_slice(&self.0);
    }

    /// Takes the stored form without its length. Only the outermost value is checked, so this costs no more than a copy.
    pub(crate) fn from_stored(stored: &[u8]) -> Result<Jsonb, DatumError> {
        let why = match stored {
            [STORED_VERSION, value @ ..] if Node(value).is_framed() => return Ok(Jsonb(value.into())),
            [STORED_VERSION, ..] => "malformed value",
            _ => "unknown version",
        };
        Err(DatumError::CorruptEncoding { what: "jsonb", why })
    }

    pub(crate) fn send_into(&self, out: &mut Vec<u8>) {
        out.push(WIRE_VERSION);
        out.extend_from_slice(self.root().to_string().as_bytes());
    }

    pub(crate) fn receive(body: &[u8]) -> Result<Jsonb, DatumError> {
        Jsonb::parse(crate::binary_format::versioned_text(crate::TypeId::JSONB, WIRE_VERSION, body)?)
    }
}

impl From<Node<'_>> for Jsonb {
    fn from(node: Node<'_>) -> Jsonb {
        Jsonb(node.0.into())
    }
}

impl fmt::Debug for Jsonb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.root(), f)
    }
}
