//! What the plan of a cursor tells UPDATE and DELETE ... WHERE CURRENT OF.
//!
//! A row has no address here but its key. So the query of a cursor also yields the keys of its tables, in columns behind those
//! that the client sees, and the write becomes one by that key. The session also asks by these keys what its transaction has done to
//! a row since DECLARE.

use crate::partitions::{CTID_ID, TABLEOID_ID};
use datum::Datum;
use datum::functions::ctid::key_bytes;

/// The columns that a cursor's query has for WHERE CURRENT OF.
#[derive(Clone, Default)]
pub struct CursorKeys {
    /// It says FOR UPDATE or a weaker form, and has the keys of just the locked tables.
    pub is_locking: bool,
    /// In the order of their columns. Empty if the rows of the query are not rows of tables.
    pub tables: Vec<TableKey>,
}

#[derive(Clone)]
pub struct TableKey {
    pub table_id: u32,
    /// Where its columns begin in a row of the query.
    pub position: usize,
    /// Empty for a partitioned table whose partitions have primary keys of their own.
    pub column_ids: Vec<u32>,
    /// As `bind::ctid::identity_column_ids`.
    pub identity_ids: Vec<u32>,
}

impl TableKey {
    /// The id of the table or partition that stores a row of the query, and the row's identity there. `None`: the key lacks them.
    pub fn identity(&self, row: &[Datum]) -> Option<(u32, Vec<u8>)> {
        let value = |id: u32| Some(&row[self.position + self.column_ids.iter().position(|own| *own == id)?]);
        let table_id =
            if let Some(Datum::Oid(leaf_id)) = value(TABLEOID_ID) { *leaf_id } else { self.table_id };
        if let Some(Datum::Packed(_, carried)) = value(CTID_ID) {
            return Some((table_id, carried.to_vec()));
        }

        let key: Option<Vec<Datum>> = self.identity_ids.iter().map(|id| value(*id).cloned()).collect();
        Some((table_id, key_bytes(&key?)))
    }
}

impl CursorKeys {
    /// How many columns at the end of a row the client does not see.
    pub fn width(&self) -> usize {
        self.tables.iter().map(|table| table.column_ids.len()).sum()
    }
}
