//! What PostgreSQL is told about storing a table: parameters, the index to cluster on, the replica identity, options of columns.
//!
//! The catalog keeps it for tools and dumps, publications use the replica identity and UNLOGGED, and the scheduler uses the
//! options of expiry. Nothing here changes how rows are stored or read.

use crate::descriptor::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use crate::expiry::Expiry;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum ReplicaIdentity {
    PrimaryKey = 0,
    Full = 1,
    Nothing = 2,
    Index = 3,
}

impl ReplicaIdentity {
    /// The letter in `pg_class.relreplident` and in pgoutput.
    pub fn letter(self) -> u8 {
        match self {
            ReplicaIdentity::PrimaryKey => b'd',
            ReplicaIdentity::Full => b'f',
            ReplicaIdentity::Nothing => b'n',
            ReplicaIdentity::Index => b'i',
        }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct TableStorage {
    /// Each is `name=value`.
    #[prost(string, repeated, tag = "1")]
    pub parameters: Vec<String>,
    /// The OID of the index of CLUSTER ON, which may be gone.
    #[prost(uint32, tag = "2")]
    pub clustered_oid: u32,
    #[prost(enumeration = "ReplicaIdentity", tag = "3")]
    pub replica_identity: i32,
    /// The same of REPLICA IDENTITY USING INDEX.
    #[prost(uint32, tag = "4")]
    pub identity_oid: u32,
    /// By the id of the column.
    #[prost(btree_map = "uint32, message", tag = "5")]
    pub columns: BTreeMap<u32, ColumnStorage>,
    /// It has a field of its own so that no parameter stored by an earlier release starts deleting rows.
    #[prost(message, optional, tag = "1840")]
    pub expiry: Option<Expiry>,
    /// UNLOGGED. The rows are as durable as any others, but no publication covers them.
    #[prost(bool, tag = "1841")]
    pub is_unlogged: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ColumnStorage {
    /// A name of `STRATEGIES`; empty: that of the column's type.
    #[prost(string, tag = "1")]
    pub strategy: String,
    /// A name of `COMPRESSIONS`, or empty.
    #[prost(string, tag = "2")]
    pub compression: String,
    #[prost(int32, optional, tag = "3")]
    pub statistics_target: Option<i32>,
    /// Each is `name=value`.
    #[prost(string, repeated, tag = "4")]
    pub parameters: Vec<String>,
}

/// With their letters in `pg_attribute.attstorage`.
pub const STRATEGIES: [(&str, u8); 4] =
    [("plain", b'p'), ("external", b'e'), ("extended", b'x'), ("main", b'm')];
/// With their letters in `pg_attribute.attcompression`.
pub const COMPRESSIONS: [(&str, u8); 2] = [("pglz", b'p'), ("lz4", b'l')];

/// The letter of a name in one of these lists.
pub fn letter(list: &[(&str, u8)], name: &str) -> Option<u8> {
    list.iter().find(|(known, _)| *known == name).map(|(_, letter)| *letter)
}

impl TableDescriptor {
    pub fn replica_identity(&self) -> ReplicaIdentity {
        self.storage.as_ref().map_or(ReplicaIdentity::PrimaryKey, |storage| storage.replica_identity())
    }

    /// The index whose key identifies rows for consumers of changes. A deferrable primary key does not.
    pub fn identity_index(&self) -> Option<&IndexDescriptor> {
        match self.replica_identity() {
            ReplicaIdentity::PrimaryKey => self.primary_key().filter(|key| !key.is_deferrable()),
            ReplicaIdentity::Index => {
                let oid = self.storage.as_ref()?.identity_oid;
                self.all_indexes().find(|index| index.oid == oid && index.is_public() && index.is_named())
            }
            ReplicaIdentity::Full | ReplicaIdentity::Nothing => None,
        }
    }

    /// The key columns of `identity_index`.
    pub fn identity_columns(&self) -> impl Iterator<Item = &ColumnDescriptor> {
        let keys = self.identity_index().into_iter().flat_map(|index| &index.columns);
        keys.filter_map(|key| self.column(key.declared_column_id()))
    }

    pub fn is_unlogged(&self) -> bool {
        self.storage.as_ref().is_some_and(|storage| storage.is_unlogged)
    }

    pub fn expiry(&self) -> Option<&Expiry> {
        self.storage.as_ref()?.expiry.as_ref()
    }

    /// The id of the column that each update sets to its default, under `ttl_expire_after`.
    pub fn renewed_column(&self) -> Option<u32> {
        self.expiry().filter(|expiry| expiry.has_column())?;
        self.column_by_name(crate::expiry::COLUMN).map(|column| column.id)
    }

    pub fn column_storage(&self, column_id: u32) -> Option<&ColumnStorage> {
        self.storage.as_ref()?.columns.get(&column_id)
    }

    /// Edits `storage`, which stays absent while it says nothing.
    pub fn edit_storage(&mut self, edit: impl FnOnce(&mut TableStorage)) {
        let mut storage = self.storage.take().unwrap_or_default();
        edit(&mut storage);
        storage
            .columns
            .retain(|id, column| self.column(*id).is_some() && *column != ColumnStorage::default());
        self.storage = (*storage != TableStorage::default()).then_some(storage);
    }

    /// Whether it has something that stands behind `Feature::StorageOptions`.
    pub fn has_storage_options(&self) -> bool {
        self.storage.is_some()
            || self
                .all_indexes()
                .any(|index| !index.parameters.is_empty() || !index.statistics_targets.is_empty())
            || self.checks.iter().any(|check| check.not_inherited)
    }

    /// Takes out all that `has_storage_options` looks for.
    pub fn forget_storage_options(&mut self) {
        self.storage = None;
        let primaries = std::iter::once(&mut self.primary).chain(self.new_primary.as_deref_mut());
        for index in primaries.chain(&mut self.indexes) {
            index.parameters.clear();
            index.statistics_targets.clear();
        }
        self.checks.iter_mut().for_each(|check| check.not_inherited = false);
    }
}
