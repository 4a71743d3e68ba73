//! The erasure ledger: the rows that transactions have deleted or updated while `meridian.erasure` was set.
//!
//! ```text
//! /domicile/86/1/ transaction id, sequence   -> Entry, in the domicile of its row
//! /domicile/86/2/ transaction id, request    -> the request's label, in each domicile that got an entry
//! /domicile/86/3/ transaction id, table id   -> nothing, in each domicile that got an entry for it; absent before 0.11
//! /system/74/6/                              -> the secret of the hashes; absent until the cluster's first erasure
//! ```
//! The timestamp of a version is the time of the erasure, unless a purge has rewritten the entry. Entries are also stored in buckets, so
//! every later release must read them.

use crate::backup::BackupIndex;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, TxnId, encoding, key};
use prost::Message;

pub const TABLE_LEDGER: u32 = 86;
const INDEX_ENTRIES: u32 = 1;
const INDEX_REQUESTS: u32 = 2;
const INDEX_TABLES: u32 = 3;

/// The setting that marks a transaction. Its value labels the request.
pub const SETTING: &str = "meridian.erasure";

/// The deletion or update of one row. It holds none of the row's old values.
#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    #[prost(uint32, tag = "2")]
    pub table_id: u32,
    /// The key of `hash`. It is repeated here because a restore must work after the cluster is lost.
    #[prost(bytes = "bytes", tag = "3")]
    pub secret: Bytes,
    /// The keyed hash of the row's primary key.
    #[prost(bytes = "bytes", tag = "4")]
    pub hash: Bytes,
    /// Orders the entries of one transaction.
    #[prost(uint32, tag = "5")]
    pub sequence: u32,
    /// The new values of an update. Empty for a deletion.
    #[prost(message, repeated, tag = "6")]
    pub values: Vec<NewValue>,
    /// The time of the erasure, once a purge has removed the new values and left only the ids of their columns.
    #[prost(message, optional, tag = "7")]
    pub erased_at: Option<Timestamp>,
}

impl Entry {
    /// Returns the entry of an update without its new values, or `None` if it has none. `at` is the timestamp of its version.
    pub fn without_values(self, at: Timestamp) -> Option<Entry> {
        if self.values.is_empty() || self.erased_at.is_some() {
            return None;
        }
        let bare = |value: &NewValue| NewValue { column_id: value.column_id, ..Default::default() };
        let values = self.values.iter().map(bare).collect();
        Some(Entry { values, erased_at: Some(at), ..self })
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct NewValue {
    #[prost(uint32, tag = "1")]
    pub column_id: u32,
    #[prost(uint32, tag = "2")]
    pub type_oid: u32,
    /// In the format of `datum::value_format`.
    #[prost(bytes = "bytes", tag = "3")]
    pub stored: Bytes,
}

pub fn secret_key() -> Key {
    BackupIndex::LedgerSecret.key(&["secret"])
}

pub fn entry_key(domicile: DomicileId, txn: TxnId, sequence: u32) -> Key {
    let mut out = key::index_prefix(domicile, TABLE_LEDGER, INDEX_ENTRIES);
    out.extend_from_slice(&txn.0);
    encoding::put_u32(&mut out, sequence);
    out.into()
}

pub fn entries_span(domicile: DomicileId) -> Span {
    key::index_span(domicile, TABLE_LEDGER, INDEX_ENTRIES)
}

pub fn request_key(domicile: DomicileId, txn: TxnId, request: &str) -> Key {
    let mut out = key::index_prefix(domicile, TABLE_LEDGER, INDEX_REQUESTS);
    out.extend_from_slice(&txn.0);
    encoding::put_bytes(&mut out, request.as_bytes());
    out.into()
}

pub fn requests_span(domicile: DomicileId) -> Span {
    key::index_span(domicile, TABLE_LEDGER, INDEX_REQUESTS)
}

/// The key that tells readers of the past which table a transaction has erased rows of. Unlike an entry, it may cross any border.
pub fn table_key(domicile: DomicileId, txn: TxnId, table_id: u32) -> Key {
    let mut out = key::index_prefix(domicile, TABLE_LEDGER, INDEX_TABLES);
    out.extend_from_slice(&txn.0);
    encoding::put_u32(&mut out, table_id);
    out.into()
}

pub fn tables_span(domicile: DomicileId) -> Span {
    key::index_span(domicile, TABLE_LEDGER, INDEX_TABLES)
}

/// Returns the transaction of a `request_key` or a `table_key`, and the table of the latter.
pub fn decode_key(stored: &[u8]) -> Option<(TxnId, Option<u32>)> {
    let (txn, rest) = stored.get(key::INDEX_PREFIX_LEN..)?.split_first_chunk()?;
    let of_tables = key::index_prefix(key::domicile_of(stored).ok()?, TABLE_LEDGER, INDEX_TABLES);
    let table_id = rest.first_chunk().filter(|_| stored.starts_with(&of_tables));
    Some((TxnId(*txn), table_id.copied().map(u32::from_be_bytes)))
}
