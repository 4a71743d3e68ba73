//! Range types and their multiranges (manual 8.17): sets of values of an ordered subtype.
//!
//! ```text
//! kind    which types there are, and what they are made of
//! piece   a stretch of the subtype between two cuts
//! value   a range value or a multirange as a list of pieces, and the algebra of such lists
//! text    the text format
//! wire    the binary format
//! ```

mod kind;
mod piece;
mod value;
pub(crate) mod text;
pub(crate) mod wire;

pub use kind::{BUILT_IN, RANGE_IDS_END, RangeType, SUBTYPES};
pub use piece::{Cut, Piece};
pub use value::RangeValue;
