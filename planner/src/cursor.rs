//! What the plan of a cursor tells UPDATE and DELETE ... WHERE CURRENT OF.
//!
//! A row has no address here but its key. So the query of a cursor also yields the keys of its tables, in columns behind those
//! that the client sees, and the write becomes one by that key.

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
    /// Empty for a partitioned table without a primary key, whose partitions have nothing in common to find a row by.
    pub column_ids: Vec<u32>,
}

impl CursorKeys {
    /// How many columns at the end of a row the client does not see.
    pub fn width(&self) -> usize {
        self.tables.iter().map(|table| table.column_ids.len()).sum()
    }
}
