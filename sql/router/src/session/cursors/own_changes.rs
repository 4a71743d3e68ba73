//! Tells a cursor what its transaction has done to a row since DECLARE.
//!
//! As in PostgreSQL, a locking cursor skips the rows that have changed, and WHERE CURRENT OF leaves alone a row that has taken over
//! the key of a deleted one.

use datum::Datum;
use kv::Timestamp;
use planner::cursor::{CursorKeys, TableKey};
use planner::plan::Plan;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{ROW_CHANGES_MAX, RowChange, RowWatch, Tracked, Transaction, Untracked};

pub struct OwnChanges {
    pub watch: RowWatch,
    /// The cursor's rows are not older.
    pub declared_at: Timestamp,
}

/// The row of a WHERE CURRENT OF that other transactions were free to write.
#[derive(Clone, Copy)]
pub(crate) struct UnlockedRow {
    pub fetched_at: Timestamp,
    /// How many routines enclose the statement. The writes of its own routines are deeper.
    pub depth: usize,
}

impl OwnChanges {
    /// `None`: the rows of the query are not rows of tables.
    pub fn watch(txn: &Transaction, plan: &Plan, declared_at: Timestamp) -> Option<OwnChanges> {
        let tracked = if plan.cursor_keys.is_locking { Tracked::All } else { Tracked::Removals };
        let table_ids = plan.versions.iter().map(|(id, _)| *id);
        let new = || OwnChanges { watch: txn.watch_rows(table_ids.collect(), tracked), declared_at };
        (!plan.cursor_keys.tables.is_empty()).then(new)
    }

    /// Returns the change of one table's part of a row.
    ///
    /// # Errors
    /// 0A000 and 54000: the change is not known.
    pub fn change_of(&self, key: &TableKey, row: &[Datum]) -> SqlResult<Option<RowChange>> {
        if self.watch.is_quiet() {
            return Ok(None);
        }

        let unknown = |code, why: &str| {
            SqlError::new(code, format!("cursor cannot tell whether its row has changed, because {why}"))
                .with_hint("Select the primary key without a cursor's lock, and write by that key.")
        };
        let (table_id, identity) = key.identity(row).ok_or_else(|| {
            unknown(SqlState::FEATURE_NOT_SUPPORTED, "the partitions have keys of their own")
        })?;
        self.watch.change_of(table_id, &identity).map_err(|untracked| match untracked {
            Untracked::RemoteWrites => unknown(
                SqlState::FEATURE_NOT_SUPPORTED,
                "a foreign key has acted on the table in another region",
            ),
            Untracked::TooMany => unknown(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                &format!("more than {ROW_CHANGES_MAX} rows have changed"),
            ),
        })
    }

    /// Whether FETCH passes over a row.
    ///
    /// # Errors
    /// As `change_of`.
    pub fn skips(&self, keys: &CursorKeys, row: &[Datum]) -> SqlResult<bool> {
        for key in keys.tables.iter().filter(|_| keys.is_locking) {
            if self.change_of(key, row)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
