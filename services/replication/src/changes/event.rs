//! The output of a change stream, which the output plug-ins encode.

use super::tick::Commit;
use crate::pgoutput::Lsn;
use catalog::storage::ReplicaIdentity;
use datum::{Datum, EnumTypes, SqlType};
use std::sync::Arc;
use tables::snapshot::CatalogSnapshot;

pub enum Event {
    /// Starts a transaction, which has at least one change.
    Begin {
        lsn: Lsn,
        commit: Commit,
    },
    Row {
        lsn: Lsn,
        relation: Arc<Relation>,
        change: Change,
    },
    Truncate {
        lsn: Lsn,
        relations: Vec<Arc<Relation>>,
        cascades: bool,
        restarts_identity: bool,
    },
    Commit(Commit),
    /// All transactions that commit below this position have been yielded. It never comes within a transaction.
    Resolved(Lsn),
}

/// A change of one row. Rows are laid out as [`Relation::columns`], and an `old` row is NULL outside the replica identity.
#[derive(Clone, Debug)]
pub enum Change {
    Insert {
        new: Vec<Datum>,
    },
    /// `old` is absent if `new` identifies the row.
    Update {
        old: Option<Vec<Datum>>,
        new: Vec<Datum>,
        /// The columns that `new` lacks. They keep a large value that the same transaction has both written and overwritten.
        unchanged: Vec<usize>,
    },
    /// `old` is absent only if the table has no replica identity, and the stream has no publications.
    Delete {
        old: Option<Vec<Datum>>,
    },
}

/// A table as consumers see it. Changes share one allocation for as long as the table stays the same.
#[derive(Clone)]
pub struct Relation {
    pub id: u32,
    pub schema: String,
    pub name: String,
    pub identity: ReplicaIdentity,
    pub columns: Vec<Column>,
    /// The user-defined types of its columns.
    pub types: EnumTypes,
    /// Its database as of this version of the table.
    pub catalog: Arc<CatalogSnapshot>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    pub ty: SqlType,
    /// Whether it belongs to the replica identity.
    pub is_key: bool,
}
