//! What the plan of a cursor tells UPDATE and DELETE ... WHERE CURRENT OF.
//!
//! A row has no address here but its key. So the query of a cursor also yields the keys of its tables, in columns behind those
//! that the client sees, and the write becomes one by that key. The session also asks by these keys what its transaction has done to
//! a row since DECLARE.

use datum::Datum;
use datum::functions::ctid::key_bytes;

/// The columns that a cursor's query has for WHERE CURRENT OF.
#[derive(Clone, Default)]
pub struct CursorKeys {
    /// It says FOR UPDATE or a weaker form, and has the keys of just the locked tables.
    pub is_locking: bool,
    /// In the order of their columns. Empty if the rows of the query are not rows of tables.
    pub tables: Vec<TableKey>,
    /// A LIMIT may have ended a locking query that has yielded so many rows.
    pub limit_rows: Option<u64>,
}

#[derive(Clone)]
pub struct TableKey {
    pub table_id: u32,
    /// Where its columns begin in a row of the query.
    pub position: usize,
    /// Empty for a partitioned table whose partitions have primary keys of their own.
    pub column_ids: Vec<u32>,
    /// The position among them of `tableoid`, if the table has partitions or children.
    pub tableoid: Option<usize>,
    pub identity: Identity,
}

/// The columns of a `TableKey` that identify a row within the table or partition that stores it.
#[derive(Clone)]
pub enum Identity {
    /// The positions of `bind::ctid::identity_column_ids`.
    Key(Vec<usize>),
    /// The position of the `ctid` of these columns.
    Carried(usize),
    Unknown,
}

impl TableKey {
    /// The id of the table or partition that stores a row of the query, and the row's identity there. `None`: the key lacks them.
    pub fn identity(&self, row: &[Datum]) -> Option<(u32, Vec<u8>)> {
        let key = &row[self.position..];
        let table_id =
            if let Some(Datum::Oid(id)) = self.tableoid.map(|at| &key[at]) { *id } else { self.table_id };
        let identity = match &self.identity {
            Identity::Key(positions) => {
                key_bytes(&positions.iter().map(|at| key[*at].clone()).collect::<Vec<_>>())
            }
            Identity::Carried(at) => {
                let Datum::Packed(_, ctid) = &key[*at] else { return None };
                ctid.to_vec()
            }
            Identity::Unknown => return None,
        };
        Some((table_id, identity))
    }
}

impl CursorKeys {
    /// How many columns at the end of a row the client does not see.
    pub fn width(&self) -> usize {
        self.tables.iter().map(|table| table.column_ids.len()).sum()
    }
}
