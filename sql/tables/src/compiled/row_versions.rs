//! Tells the versions of rows apart: by stamps for `xmin` and `ctid` (`planner::bind::xmin`), and by a record of changes for cursors.

use super::table::TableCodec;
use crate::error::{SqlError, SqlResult, SqlState};
use datum::Datum;
use datum::functions::ctid::key_bytes;
use datum::functions::xmin::stamp_of_statement;
use kv::Timestamp;
use planner::bind::ctid::identity_column_ids;
use txn::{RowChange, Transaction};

/// The stamp of the rows that the transaction's current statement writes.
pub fn row_stamp(txn: &Transaction) -> i64 {
    let [.., a, b, c, d] = txn.id().0;
    stamp_of_statement(u32::from_le_bytes([a, b, c, d]), txn.earlier_writes())
}

impl TableCodec {
    /// Tells the transaction's cursors of a change that it has just written to the row `old`.
    pub(super) fn note_change(&self, txn: &Transaction, old: &[Datum], change: RowChange) {
        let identity = || {
            let table = self.descriptor();
            let position = |id: u32| table.columns.iter().position(|column| column.id == id);
            let positions = identity_column_ids(table).into_iter().filter_map(position);
            key_bytes(&positions.map(|at| old[at].clone()).collect::<Vec<_>>())
        };
        txn.note_row_change(self.table.id, change, &identity);
    }

    /// Refuses the locked row at a cursor's key if another transaction has written it since `fetched_at`. It may be another row.
    pub(super) async fn require_fetched(
        &self,
        txn: &Transaction,
        row: &[Datum],
        fetched_at: Timestamp,
    ) -> SqlResult<()> {
        if txn.is_unchanged_since(self.primary().encode_key(row)?, fetched_at).await? {
            return Ok(());
        }
        let text = "could not serialize access to the row of a cursor due to concurrent update";
        Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text)
            .with_hint("Declare the cursor with FOR UPDATE."))
    }
}
