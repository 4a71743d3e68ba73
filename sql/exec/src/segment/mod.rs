//! The columns of a segment of a columnar copy (`kv::program::columnar`), as bytes.
//!
//! A column holds exactly the stored values that rows have under its id. Its form follows from these values, and not from a table's
//! descriptor. So building a segment needs no catalog, and no change of a table makes one wrong: a reader applies the layout of its own
//! program, as it does to rows.

mod shape;
mod packed;
mod summary;
mod encode;
mod decode;

pub(crate) use decode::Column;
pub use encode::{VERSION, encode};
pub(crate) use summary::Summary;

#[cfg(test)]
mod tests;
