//! The formats of PostgreSQL's logical replication, for both directions: positions, the messages of `pgoutput` (version 1), and the
//! frames that carry them in CopyData.
//!
//! Source: PostgreSQL's manual, "Streaming Replication Protocol" and "Logical Replication Message Formats".

mod reader;
mod lsn;
mod message;
mod frame;
#[cfg(test)]
mod tests;

pub use frame::{Feedback, Frame};
pub use lsn::Lsn;
pub use message::{Column, Identity, Message, OldRow, Relation, Tuple, Value};
pub use reader::FormatError;
