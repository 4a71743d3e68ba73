//! Decides whether the writes to a row have left the columns alone that a read has used.
//!
//! Transactions are serialized by their timestamps. A read that would give the same result at a later timestamp can therefore move
//! there, whichever versions were written in between.
//!
//! An intent is harmless if the result is the same whether it commits or not. Its transaction may still change a used column, but
//! that is a new write, which the timestamp cache moves above the refresh.

use super::{MvccError, read};
use crate::seam::StateReader;
use kv::{Bytes, Key, Timestamp, TxnId, large::RowView, travel::TravelPolicy};

/// The columns that a read has used.
#[derive(Clone, Copy)]
pub struct UsedColumns<'a> {
    /// Ascending.
    pub ids: &'a [u32],
    /// The cell itself does not know the format of rows.
    pub row_format: &'a dyn TravelPolicy,
}

impl UsedColumns<'_> {
    /// Whether the columns and the existence of the row are the same at both timestamps, whatever becomes of a rival's intent.
    pub(super) fn are_unchanged(
        &self,
        reader: &dyn StateReader,
        key: &Key,
        own: TxnId,
        (from, to): (Timestamp, Timestamp),
    ) -> Result<bool, MvccError> {
        let row_at = |at| read::version_at(reader, key, at).map(|version| version.and_then(|(_, row)| row));
        let before = row_at(from)?;
        if !self.agree(key, before.as_ref(), row_at(to)?.as_ref()) {
            return Ok(false);
        }

        // The whole history counts, because a rollback to a savepoint restores an earlier value without telling the range.
        let intent =
            read::lock_of(reader, key)?.filter(|lock| lock.txn_id[..] != own.0[..] && lock.timestamp <= to);
        Ok(intent.is_none_or(|lock| {
            lock.history.iter().all(|write| self.agree(key, before.as_ref(), write.value.as_ref()))
        }))
    }

    /// Compares stored bytes, so 1.0 differs from 1.00. A value that is not a row differs from every value.
    /// Equal references within one row have equal values.
    fn agree(&self, key: &Key, before: Option<&Bytes>, after: Option<&Bytes>) -> bool {
        let used = |row: &Bytes| self.row_format.keep_columns(RowView::of(key, row).columns, self.ids);
        match (before, after) {
            (Some(before), Some(after)) => used(before).is_some_and(|before| Some(before) == used(after)),
            (None, None) => true,
            _ => false,
        }
    }
}
