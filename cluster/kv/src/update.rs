//! An update of one row that the leaseholder computes and commits, so that no lock is held across the network.
//!
//! The batch is always an `Update` and a one-phase `EndTxn` at the same key. Its two replies tell the outcome:
//!
//! ```text
//! Done     Committed    the row was written
//! Done     Pending      the row was read at the reply's read timestamp, and stays as it is
//! absent   Pending      declined: nothing was read or written, and the sender must do the work itself
//! ```

use crate::{Bytes, Key};

/// Replaces the value at `key` by the result of a program, which is opaque here. Since release 0.10.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Update {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    /// The part of the program that all executions of a statement share.
    #[prost(bytes = "bytes", tag = "2")]
    pub code: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    pub arguments: Bytes,
    /// The value that an upsert writes if the key has none.
    #[prost(bytes = "bytes", optional, tag = "4")]
    pub if_absent: Option<Bytes>,
    /// `Header::unused_columns` for the program and for the returned row.
    #[prost(fixed64, tag = "5")]
    pub unused_columns: u64,
    /// `Put::log` for a computed value, and for `if_absent`.
    #[prost(bytes = "bytes", tag = "6")]
    pub log: Bytes,
    #[prost(bytes = "bytes", tag = "7")]
    pub log_if_absent: Bytes,
}

/// The result of an update's program for an existing row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Computed {
    Value(Bytes),
    /// The row does not meet the program's condition.
    Unchanged,
    /// The program has failed, or this binary cannot run it.
    Declined,
}
