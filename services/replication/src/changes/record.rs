//! The changes of a window as the sorters hold them, and their final order.

use super::shape::Shape;
use super::sorter::{Sorted, Sorter};
use super::tick::Tick;
use kv::reply::Row;
use kv::{Bytes, Timestamp, TxnId};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use tables::{SqlError, SqlResult};

/// A sort key begins with so many bytes that identify the transaction.
pub const TXN_KEY_BYTES: usize = 2 * Timestamp::ENCODED_LEN + size_of::<TxnId>();

/// In the order in which a net effect is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Kind {
    Truncate = 0,
    Delete = 1,
    Update = 2,
    Insert = 3,
}

#[derive(Clone, PartialEq, Message)]
pub struct Record {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(enumeration = "Kind", tag = "2")]
    pub kind: i32,
    /// A logged update lacks it if the key and the replica identity stay.
    #[prost(message, optional, tag = "3")]
    pub old: Option<Row>,
    #[prost(message, optional, tag = "4")]
    pub new: Option<Row>,
    /// An index into `Plan::reads`.
    #[prost(uint32, tag = "5")]
    pub read: u32,
    /// Indexes into the shapes of the window. Only a truncation has several.
    #[prost(uint32, repeated, tag = "6")]
    pub shapes: Vec<u32>,
    /// It comes from a change log, and not from versions.
    #[prost(bool, tag = "7")]
    pub is_logged: bool,
    #[prost(bool, tag = "8")]
    pub cascades: bool,
    #[prost(bool, tag = "9")]
    pub restarts_identity: bool,
    /// The deletion or insertion is half of an update, whose rows it has.
    #[prost(bool, tag = "10")]
    pub is_split: bool,
    /// The ids of the partitioned tables that a truncation lists too, by their positions among all its tables.
    #[prost(btree_map = "uint32, uint32", tag = "11")]
    pub partitioned_ids: BTreeMap<u32, u32>,
}

impl Record {
    pub fn from_bytes(bytes: Vec<u8>) -> SqlResult<Record> {
        Record::decode(Bytes::from(bytes)).map_err(SqlError::internal)
    }
}

/// Sorts transactions by their commit timestamps, and then by their coordinators' clocks, which reflect dependencies between them.
pub fn txn_key(at: Timestamp, clock: Timestamp, id: TxnId) -> Vec<u8> {
    [&at.encode()[..], &clock.encode()[..], &id.0[..]].concat()
}

/// Collects the records of a window. No sort key depends on its bounds, so each reading of a tick gives the same order.
pub struct Window {
    sorter: Sorter,
    pub shapes: Vec<Arc<Shape>>,
    /// The index of each shape, by its address.
    indexes: BTreeMap<usize, u32>,
    /// The ticks with changes that name no transaction. Each is sent as one transaction, so that none is torn.
    pub joined: BTreeSet<Tick>,
}

impl Window {
    pub fn new(spill_directory: Option<PathBuf>) -> Window {
        Window {
            sorter: Sorter::new(spill_directory),
            shapes: Vec::new(),
            indexes: BTreeMap::new(),
            joined: BTreeSet::new(),
        }
    }

    pub fn index_of(&mut self, shape: &Arc<Shape>) -> u32 {
        *self.indexes.entry(Arc::as_ptr(shape).addr()).or_insert_with(|| {
            self.shapes.push(shape.clone());
            self.shapes.len() as u32 - 1
        })
    }

    /// `key` begins with a `txn_key`.
    pub fn push(&mut self, key: Vec<u8>, record: &Record) -> SqlResult<()> {
        if !record.is_logged {
            self.joined.insert(Tick::of(record.at));
        }
        self.sorter.push(key, record.encode_to_vec())
    }

    pub fn drain(&mut self) -> SqlResult<Sorted> {
        self.sorter.drain()
    }
}
