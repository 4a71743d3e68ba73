//! Rows that leave the region where they live, as a cell asks about them: whoever knows the tables says whether they may, and
//! leaves out of them what is not wanted.

use crate::{Bytes, DomicileId, KvError, Timestamp, key::IndexId, key::TableId};
use std::{future::Future, ops::Range, pin::Pin};

/// Entries of an index that a gateway elsewhere wants to read for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Journey {
    /// Where they lie.
    pub domicile: DomicileId,
    /// The domicile's home region; empty: not known.
    pub home: String,
    pub table: TableId,
    pub index: IndexId,
    /// Ids of the columns that are wanted of their values; `None`: all. Keys travel whole.
    pub columns: Option<Vec<u32>>,
    /// Region of the gateway; empty: it does not say.
    pub destination: String,
    /// Of the catalog by which the gateway goes: policies must be at least as new. 0: it does not say.
    pub catalog_version: u64,
    /// They are read as of then.
    pub read_ts: Timestamp,
}

/// An answer on its way.
pub type Answer<'a> = Pin<Box<dyn Future<Output = Result<(), KvError>> + Send + 'a>>;

/// Knows the tables and their policies. It may read the system domicile to find an answer: nobody is asked about that.
pub trait TravelPolicy: Send + Sync {
    /// Whether the entries may go.
    ///
    /// # Errors
    /// `TravelRefused`: tell the client. `Unavailable`: the catalog could not be read.
    fn check(&self, journey: Journey) -> Answer<'_>;
    /// A row's value with no other columns than these (ids, ascending); `None`: it is no row.
    fn keep_columns(&self, value: &[u8], columns: &[u32]) -> Option<Bytes>;
    /// The id and the position of each column in a row's value that has at least `large::VALUE_BYTES_MIN` bytes, ascending.
    fn large_columns(&self, _value: &[u8]) -> Vec<(u32, Range<usize>)> {
        Vec::new()
    }
}
