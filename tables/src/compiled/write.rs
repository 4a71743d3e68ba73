//! Writes one row of a table to all its indexes, whatever state they are in.
//!
//! ```text
//!               insert   update                         delete
//! Public        entry    old entry out, new one in      entry out
//! WriteOnly     entry    old entry out, new one in      entry out
//! DeleteOnly    -        old entry out                  entry out
//! ```
//! While a unique index is filled, a row's entry may be missing and another row may have taken its key: writers look first,
//! and touch no other row's entry. The fill then finds every key of which there are two (`catalog_store::backfill`).
//!
//! Where an index has a part in each region, a new key that must be unique over all of them must be absent from the other parts, too:
//! that is looked at when the statement ends, for all its rows at once.
//!
//! Source: Rae et al., "Online, Asynchronous Schema Change in F1", VLDB 2013, section 3.

use super::rewrite::mirror::RowChange;
use super::table::{IndexEntry, TableCodec};
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use datum::{Datum, EvalContext};
use kv::{Bytes, Key, request::WaitPolicy};
use txn::Transaction;

/// What lies at a key of an index that is being filled.
enum Present {
    Nothing,
    Own(Bytes),
    Other,
}

/// Bytes of moved entries that wait for the end of their statement.
const MOVED_BYTES_MAX: usize = 8 << 20;

/// The entries that an update puts at other keys. They are written when all old ones are out, so that a row may take a key that
/// another gives up: rows come in the order of their keys, in which `SET n = n + 1` could never succeed otherwise.
#[derive(Default)]
pub struct MovedEntries {
    entries: Vec<MovedEntry>,
    bytes: usize,
}

struct MovedEntry {
    key: Key,
    value: Bytes,
    /// The number of its index, if that is unique.
    unique_tag: Option<u64>,
    elsewhere: Vec<Key>,
}

impl MovedEntries {
    fn push(&mut self, entry: MovedEntry) {
        self.bytes +=
            size_of::<MovedEntry>() + entry.key.len() * (1 + entry.elsewhere.len()) + entry.value.len();
        self.entries.push(entry);
    }

    /// # Errors
    /// As `TableCodec::insert`.
    pub async fn write(&mut self, txn: &Transaction) -> SqlResult<()> {
        for MovedEntry { key, value, unique_tag, elsewhere } in std::mem::take(self).entries {
            let Some(tag) = unique_tag else {
                txn.put(key, value).await?;
                continue;
            };
            for other in elsewhere {
                txn.require_absent(other, tag).await?;
            }
            txn.insert(key, value, tag).await?;
        }
        Ok(())
    }
}

impl TableCodec {
    /// Adds a row, given by position in the descriptor. A conflict comes as `TxnError::ConditionFailed` whose tag is the
    /// index's number (see `unique_violation`), now or when the writes are sent. `known_unique`: numbers of indexes whose keys are
    /// known to be nowhere in other regions.
    ///
    /// # Errors
    /// As the transaction's writes; 54000 for a key that is too long.
    pub async fn insert(&self, txn: &Transaction, row: &[Datum], known_unique: &[usize]) -> SqlResult<()> {
        self.primary().check_region(row)?;
        let made_for_it = self.primary().key_columns.iter().any(|k| Some(k.position) == self.row_id);
        for (tag, index) in self.indexes.iter().enumerate() {
            if index.state == ElementState::DeleteOnly {
                continue;
            }
            let (key, value) = (index.codec.encode_key(row)?, index.codec.encode_value(row));
            if tag == 0 && made_for_it {
                // Its key is a row id made for this row.
                txn.insert_new(key, value, tag as u64).await?;
            } else if (index.unique || index.holds_rows) && !index.is_replaced {
                if !known_unique.contains(&tag) {
                    for other in self.elsewhere(tag, &key, row) {
                        txn.require_absent(other, tag as u64).await?;
                    }
                }
                txn.insert(key, value, tag as u64).await?;
            } else {
                txn.put(key, value).await?;
            }
        }
        self.write_mirror(txn, None, Some(row)).await
    }

    /// The keys in other regions that must be absent for a new key of an index to be unique.
    pub(super) fn elsewhere(&self, tag: usize, key: &Key, row: &[Datum]) -> Vec<Key> {
        let index = &self.indexes[tag];
        if !index.over_regions || index.codec.key_columns.iter().any(|k| row[k.position].is_null()) {
            return Vec::new();
        }
        index.codec.elsewhere(key).collect()
    }

    /// Takes a row away.
    ///
    /// # Errors
    /// As the transaction's writes.
    pub async fn delete(&self, txn: &Transaction, row: &[Datum]) -> SqlResult<()> {
        for index in &self.indexes {
            self.take_out(txn, index, row).await?;
        }
        self.write_mirror(txn, Some(row), None).await
    }
    async fn take_out(&self, txn: &Transaction, index: &IndexEntry, row: &[Datum]) -> SqlResult<()> {
        let key = index.codec.encode_key(row)?;
        if index.is_filling && matches!(self.look(txn, index, &key, row).await?, Present::Other) {
            return Ok(());
        }
        // Also where nothing is: the fill may put the row's entry below.
        Ok(txn.delete(key).await?)
    }
    /// What lies at the key of `row` in an index that is being filled.
    async fn look(
        &self,
        txn: &Transaction,
        index: &IndexEntry,
        key: &Key,
        row: &[Datum],
    ) -> SqlResult<Present> {
        // With a lock: the fill must not put the row's entry there between this look and the write that follows from it.
        let found = txn.get_for_update(key.clone(), WaitPolicy::Block).await?;
        let Some(value) = found.value else { return Ok(Present::Nothing) };
        let mut found = row.to_vec();
        let mut wanted = vec![false; row.len()];
        self.primary().row_key().for_each(|p| wanted[p] = true);
        index.codec.decode(key, &value, &wanted, &mut found)?;
        let own = self.primary().encode_key(&found)? == self.primary().encode_key(row)?;
        Ok(if own { Present::Own(value) } else { Present::Other })
    }

    /// Makes `old` `new`.
    ///
    /// # Errors
    /// As `insert`.
    pub async fn update(&self, txn: &Transaction, old: &[Datum], new: &[Datum]) -> SqlResult<()> {
        let mut moved = MovedEntries::default();
        self.update_among(txn, old, new, &mut moved).await?;
        moved.write(txn).await
    }

    /// As `update`, for one of many rows. The caller writes `moved` after the last of them.
    ///
    /// # Errors
    /// As `insert`.
    pub async fn update_among(
        &self,
        txn: &Transaction,
        old: &[Datum],
        new: &[Datum],
        moved: &mut MovedEntries,
    ) -> SqlResult<()> {
        let region = self.primary().region();
        if region.is_some_and(|at| old[at].label() != new[at].label()) {
            self.primary().check_region(new)?;
        }
        for (tag, index) in self.indexes.iter().enumerate() {
            let old_key = index.codec.encode_key(old)?;
            if index.state == ElementState::DeleteOnly {
                txn.delete(old_key).await?;
                continue;
            }
            let (new_key, new_value) = (index.codec.encode_key(new)?, index.codec.encode_value(new));
            if old_key == new_key && index.is_filling {
                let expected = match self.look(txn, index, &old_key, old).await? {
                    Present::Nothing => None,
                    Present::Own(value) => Some(value),
                    Present::Other => {
                        return Err(self.unique_violation(tag as u64, &old_key, &EvalContext::default()));
                    }
                };
                txn.cput(new_key, new_value, expected, tag as u64).await?;
                continue;
            }
            if old_key == new_key {
                // An entry that stays as it is needs no write; the row itself is written also then, for its lock.
                if index.holds_rows
                    || index.state != ElementState::Public
                    || index.codec.encode_value(old) != new_value
                {
                    txn.put(new_key, new_value).await?;
                }
                continue;
            }
            self.take_out(txn, index, old).await?;
            let is_unique = (index.unique || index.holds_rows) && !index.is_replaced;
            // A row that only moves takes its uniqueness with it.
            let columns = |key| index.codec.split(key).map(|k| k.1);
            let is_new = columns(&old_key) != columns(&new_key);
            let elsewhere = if is_unique && is_new { self.elsewhere(tag, &new_key, new) } else { Vec::new() };
            moved.push(MovedEntry {
                key: new_key,
                value: new_value,
                unique_tag: is_unique.then_some(tag as u64),
                elsewhere,
            });
        }

        // Indexes that are being built or dropped are kept right row by row.
        if moved.bytes >= MOVED_BYTES_MAX
            || self.indexes.iter().any(|index| index.state != ElementState::Public)
            || !self.mirrors.is_empty()
        {
            moved.write(txn).await?;
        }
        self.write_mirror(txn, Some(old), Some(new)).await
    }

    async fn write_mirror(
        &self,
        txn: &Transaction,
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
    ) -> SqlResult<()> {
        let mut change = RowChange { before: old.map(Into::into), after: new.map(Into::into) };
        let mut source = self;
        for mirror in &self.mirrors {
            change = Box::pin(mirror.write(txn, source, &change)).await?;
            source = mirror.codec();
        }
        Ok(())
    }
}
