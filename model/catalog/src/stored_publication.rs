//! A publication as the descriptor of its database stores it. `publication` computes what it covers.
//!
//! Tables and columns are named by their ids, so renames and rewrites leave a publication unchanged.

use crate::trigger::Operation;
use prost::Message;
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Message)]
pub struct Publication {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub owner: u32,
    /// The bits of the published `Operation`s.
    #[prost(uint32, tag = "4")]
    pub operations: u32,
    #[prost(bool, tag = "5")]
    pub is_for_all_tables: bool,
    /// The changes of a partition are published under the name of its topmost published ancestor.
    #[prost(bool, tag = "6")]
    pub is_via_root: bool,
    /// Only the rows of this region or super region are published. Empty: those of all regions.
    #[prost(string, tag = "7")]
    pub region: String,
    /// Rows may be streamed to a region that may not store them.
    #[prost(bool, tag = "8")]
    pub may_export: bool,
    /// The tables of FOR TABLE, by id.
    #[prost(btree_map = "uint32, message", tag = "9")]
    pub tables: BTreeMap<u32, ListedTable>,
    /// The schemas of FOR TABLES IN SCHEMA by id, each with its OID in `pg_publication_namespace`.
    #[prost(btree_map = "uint32, uint32", tag = "10")]
    pub schemas: BTreeMap<u32, u32>,
    #[prost(string, optional, tag = "11")]
    pub comment: Option<String>,
    /// The option `publish_hidden_columns`.
    #[prost(bool, tag = "12")]
    pub has_hidden_columns: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct ListedTable {
    /// The OID in `pg_publication_rel`.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    /// The column list, ascending. Empty: all columns, including future ones.
    #[prost(uint32, repeated, tag = "2")]
    pub column_ids: Vec<u32>,
    /// The row filter, in the form of an index predicate. It uses only built-in objects.
    #[prost(string, optional, tag = "3")]
    pub filter_sql: Option<String>,
    #[prost(uint32, repeated, tag = "4")]
    pub filter_column_ids: Vec<u32>,
}

/// The publications under which a transaction had logged changes when it altered them.
#[derive(Clone, PartialEq, Message)]
pub struct EarlierPublications {
    #[prost(bytes = "vec", tag = "1")]
    pub txn_id: Vec<u8>,
    /// They apply to the transaction's steps up to this number (`change_log::Step`) that no earlier entry covers.
    #[prost(uint32, tag = "2")]
    pub last_number: u32,
    #[prost(message, repeated, tag = "3")]
    pub publications: Vec<Publication>,
}

impl Publication {
    pub const ALL_OPERATIONS: u32 = Operation::Insert as u32
        | Operation::Update as u32
        | Operation::Delete as u32
        | Operation::Truncate as u32;

    pub fn publishes(&self, operation: Operation) -> bool {
        self.operations & operation as u32 != 0
    }
}

impl ListedTable {
    /// The columns of the column list and of the row filter.
    pub fn used_column_ids(&self) -> impl Iterator<Item = u32> {
        self.column_ids.iter().chain(&self.filter_column_ids).copied()
    }
}
