//! What the executor asks of whoever sends a program to the cells, and what it gets back.

use kv::Bytes;

/// An entry of an index, as it is stored.
pub type Entry = kv::reply::Row;

#[derive(Clone)]
pub struct Order {
    /// The program in the wire format. `None`: it runs at the gateway, so entries are wanted.
    pub code: Option<Bytes>,
    pub demand: Demand,
}

/// How much of a scan its reader takes. What is read in vain costs time, and conflicts with writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    All,
    /// It may stop at any time.
    Unknown,
    /// It stops after so many rows that pass the filter.
    AtMost(u64),
}

/// A stretch of a scan. Pieces come in the scan's order.
pub enum Piece {
    /// A cell has run the program.
    Output(Bytes),
    /// The gateway has to run it.
    Entries(Vec<Entry>),
}
