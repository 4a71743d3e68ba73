//! Repeats a write to a resharded table in the shape that is not in force.
//!
//! The shape in force checks all constraints, and the other has the same values. So these writes have no conditions, and a
//! statement fares as it would without them. Unique keys change hands in the same order in both shapes: new keys of an update wait
//! with its other `MovedEntries`, and those of deferrable constraints with its `Unsettled` ones.
//!
//! An entry that stays as it is gets no write, even during the fill. The fill reads the rows after the last writer has ended that did
//! not maintain this shape, so only later differences need a writer.

use super::rewrite::resharding::OtherShape;
use super::row_entries::{Parts, RowEntries};
use super::table::IndexEntry;
use super::unsettled::{self, Unsettled};
use super::write::MovedEntries;
use crate::error::{SqlError, SqlResult};
use datum::Datum;
use kv::{Bytes, Key};
use txn::{EntryWrite, Transaction};

impl OtherShape {
    /// An insert has no `old` row, and a delete no `new` one. Both are of the shape in force.
    ///
    /// # Errors
    /// The new row has no key in this shape; others as the transaction's writes.
    pub(super) async fn write(
        &self,
        txn: &Transaction,
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
        mut moved: Option<&mut MovedEntries>,
        mut unsettled: Option<&mut Unsettled>,
    ) -> SqlResult<()> {
        let (old, new) = self.convert_write(old, new).map_err(|error| self.in_context(error))?;
        let (old_row, new_row) = (old.as_deref().unwrap_or_default(), new.as_deref().unwrap_or_default());

        let (mut before, mut after) = (RowEntries::default(), RowEntries::default());
        for index in self.indexes() {
            // A row whose key is too long has got no entries.
            if old.is_some() && index.encode(old_row, Parts::Whole, &mut before).is_err() {
                before.clear();
            }
            if new.is_some() {
                index.encode(new_row, Parts::Whole, &mut after).map_err(|error| self.in_context(error))?;
            }

            let mut old_entries = before.iter().peekable();
            for (key, value) in after.iter() {
                while let Some((gone, _)) = old_entries.next_if(|entry| entry.0 < key) {
                    take_out(txn, index, gone, old_row).await?;
                }
                match old_entries.next_if(|entry| entry.0 == key) {
                    Some((_, old_value)) if old_value == value => continue,
                    Some(_) if !index.is_deferrable => {
                        txn.write_entry(key, EntryWrite::Put(value)).await?;
                        continue;
                    }
                    Some(_) => take_out(txn, index, key, old_row).await?,
                    None => {}
                }

                let distinct = match unsettled.as_deref_mut().filter(|_| index.is_deferrable) {
                    Some(unsettled) => unsettled.note_mirrored(&self.codec.table, index, key, new_row)?,
                    None => None,
                };
                let key = distinct.as_deref().unwrap_or(key);
                match moved.as_deref_mut() {
                    Some(moved) => {
                        moved.push_mirrored(Key::copy_from_slice(key), Bytes::copy_from_slice(value))
                    }
                    None => txn.write_entry(key, EntryWrite::Put(value)).await?,
                }
            }
            for (gone, _) in old_entries {
                take_out(txn, index, gone, old_row).await?;
            }
        }
        Ok(())
    }

    fn in_context(&self, error: SqlError) -> SqlError {
        let table = &self.codec.descriptor().name;
        error.with_context(format!(
            "keeping the row under both shard keys of \"{table}\", which is being resharded"
        ))
    }
}

/// Writes a deletion also where nothing is: the fill may put the row's entry below.
async fn take_out(txn: &Transaction, index: &IndexEntry, key: &[u8], row: &[Datum]) -> SqlResult<()> {
    let distinct = match index.is_deferrable {
        true => Box::pin(unsettled::find(txn, index, key, row)).await?,
        false => None,
    };
    Ok(txn.write_entry(distinct.as_deref().unwrap_or(key), EntryWrite::Delete).await?)
}
