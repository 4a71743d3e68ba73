//! The handle by which a cursor reads its record of changed rows (`row_changes`).

use crate::row_changes::{RowChange, Tracked, Untracked};
use crate::{Transaction, TxnError, coordinator::Coordinator};
use futures::future::BoxFuture;
use kv::{Key, Span, Timestamp, request::Refresh};
use std::sync::Arc;

/// Records changes until it is dropped.
pub struct RowWatch {
    of: Arc<Coordinator>,
    number: u64,
}

impl RowWatch {
    pub fn is_of(&self, txn: &Transaction) -> bool {
        Arc::ptr_eq(&self.of, &txn.inner)
    }

    /// Whether no row can have changed.
    pub fn is_quiet(&self) -> bool {
        self.of.state.lock().row_changes.records[&self.number].is_empty()
    }

    /// Returns the first change that has freed the row's key, or else an update. Changes that were undone do not count.
    ///
    /// # Errors
    /// The record is incomplete, and stays so.
    pub fn change_of(&self, table_id: u32, identity: &[u8]) -> Result<Option<RowChange>, Untracked> {
        let state = self.of.state.lock();
        state.row_changes.records[&self.number].change_of(table_id, identity, &state.sequences)
    }
}

impl Drop for RowWatch {
    fn drop(&mut self) {
        self.of.state.lock().row_changes.records.remove(&self.number);
    }
}

impl Transaction {
    /// Records from now on what this transaction does to the rows of these tables.
    pub fn watch_rows(&self, table_ids: Vec<u32>, tracked: Tracked) -> RowWatch {
        RowWatch {
            of: self.inner.clone(),
            number: self.inner.state.lock().row_changes.start(table_ids, tracked),
        }
    }

    /// Call it after the writes of an update or a deletion. `identity` must not use the transaction.
    pub fn note_row_change(&self, table_id: u32, change: RowChange, identity: &dyn Fn() -> Vec<u8>) {
        let state = &mut *self.inner.state.lock();
        state.row_changes.note(table_id, change, identity, &state.sequences);
    }

    /// Whether the transaction has deleted a row, or changed the key of one.
    pub fn has_freed_key(&self) -> bool {
        self.inner.state.lock().row_changes.has_freed_key
    }

    /// Whether this handle is a cursor's, or that of an enclosing statement, and the transaction has written since it was made.
    pub fn has_later_writes(&self) -> bool {
        self.view.sequence.is_some_and(|seen| seen < self.write_sequence())
    }

    /// A number that is higher than for any earlier statement that has written.
    pub fn earlier_writes(&self) -> u32 {
        self.inner.state.lock().sequences.read_at()
    }

    /// Whether no other transaction has written a key since `from`. This one must have locked the key.
    pub fn is_unchanged_since(&self, key: Key, from: Timestamp) -> BoxFuture<'_, Result<bool, TxnError>> {
        Box::pin(async move {
            let locked_at = self.inner.state.lock().weak.as_ref().map(|weak| weak.locked_at);
            let at = self
                .inner
                .services
                .clock
                .now()
                .to_timestamp()
                .max(self.read_ts())
                .max(locked_at.unwrap_or(from));
            let read = Refresh { span: Span::point(key), from, presence_only: false, columns: None };
            self.inner.are_unchanged(&[read], at).await
        })
    }
}
