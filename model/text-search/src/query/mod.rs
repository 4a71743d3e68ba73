//! The type `tsquery`: lexemes that AND, OR, NOT and phrases join.

mod tree;
mod formats;
mod assemble;
mod parse;
mod rewrite;

pub use tree::{Node, Operand, Operator, Query};
