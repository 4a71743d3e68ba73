//! The type `tsvector`: the distinct lexemes of a document, each with its positions.

mod position;
mod packed;
mod formats;
mod edit;

pub use edit::of_lexemes;
pub use formats::{parse, receive};
pub(crate) use packed::{Builder, CONTENT_BYTES_MAX, LEXEME_BYTES_MAX};
pub use packed::{Entry, Vector};
pub use position::{Position, Weight};
