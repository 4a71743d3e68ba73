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

use super::collisions::Collisions;
use super::exclusion::Checker;
use super::rewrite::draft::is_same;
use super::rewrite::mirror::RowChange;
use super::row_entries::{Parts, RowEntries};
use super::row_versions::row_stamp;
use super::table::{IndexEntry, TableCodec};
use super::unsettled::{self, Unsettled};
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use datum::{Datum, EvalContext};
use kv::{Bytes, Key, request::WaitPolicy};
use txn::{EntryWrite, Transaction};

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
    /// Those of a reshard's other shape count apart, so that an update may move as many keys as without it.
    mirrored_bytes: usize,
    /// Entries of searched exclusion constraints that are checked as soon as they are written.
    searched: Unsettled,
    /// Only for tables with a change log.
    collisions: Collisions,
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

    pub(super) fn push_mirrored(&mut self, key: Key, value: Bytes) {
        self.mirrored_bytes += size_of::<MovedEntry>() + key.len() + value.len();
        self.entries.push(MovedEntry { key, value, unique_tag: None, elsewhere: Vec::new() });
    }

    /// # Errors
    /// As `TableCodec::insert`.
    pub async fn write(&mut self, txn: &Transaction) -> SqlResult<()> {
        let MovedEntries { entries, mut searched, collisions, .. } = std::mem::take(self);
        collisions.log(txn);
        for MovedEntry { key, value, unique_tag, elsewhere } in entries {
            let Some(tag) = unique_tag else {
                txn.put(key, value).await?;
                continue;
            };
            for other in elsewhere {
                txn.require_absent(other, tag).await?;
            }
            txn.insert(key, value, tag).await?;
        }
        for list in searched.take() {
            Box::pin(list.search_now(txn)).await?;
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
        self.insert_deferring(txn, row, known_unique, None).await
    }

    /// As `insert`. With `unsettled`, deferrable constraints are left to the caller's check; without, they are like any other.
    pub async fn insert_deferring(
        &self,
        txn: &Transaction,
        row: &[Datum],
        known_unique: &[usize],
        unsettled: Option<&mut Unsettled>,
    ) -> SqlResult<()> {
        // Without a stamp, the row would get the `ctid` of one that had its key.
        let may_reuse_key = self.row_id.is_none() && txn.has_freed_key();
        let parts = if may_reuse_key { Parts::Stamped(row_stamp(txn)) } else { Parts::Whole };
        self.insert_entries(txn, row, parts, known_unique, unsettled).await
    }

    /// Adds a row that an update has moved here from another partition.
    pub(super) async fn insert_moved(
        &self,
        txn: &Transaction,
        row: &[Datum],
        unsettled: &mut Unsettled,
    ) -> SqlResult<()> {
        self.insert_entries(txn, row, Parts::Stamped(row_stamp(txn)), &[], Some(unsettled)).await
    }

    async fn insert_entries(
        &self,
        txn: &Transaction,
        row: &[Datum],
        parts: Parts,
        known_unique: &[usize],
        mut unsettled: Option<&mut Unsettled>,
    ) -> SqlResult<()> {
        self.primary().check_region(row)?;
        let made_for_it = self.primary().key_columns.iter().any(|k| Some(k.position) == self.row_id);
        let mut entries = RowEntries::default();
        for (tag, index) in self.indexes.iter().enumerate() {
            if index.state == ElementState::DeleteOnly {
                continue;
            }

            index.encode(row, parts, &mut entries)?;
            for (key, value) in entries.iter() {
                if let Some(unsettled) = unsettled.as_deref_mut().filter(|_| index.is_deferrable)
                    && let Some(distinct) = unsettled.note(&self.table, index, key, row)?
                {
                    Box::pin(txn.put(distinct, Bytes::copy_from_slice(value))).await?;
                    continue;
                }
                let write = if tag == 0 && made_for_it {
                    // Its key is a row id made for this row.
                    EntryWrite::InsertNew(value, tag as u64)
                } else if (index.unique || index.holds_rows) && !index.is_replaced {
                    if !known_unique.contains(&tag) {
                        for other in self.elsewhere(tag, key) {
                            Box::pin(txn.require_absent(other, tag as u64)).await?;
                        }
                    }
                    EntryWrite::Insert(value, tag as u64)
                } else {
                    EntryWrite::Put(value)
                };
                txn.write_entry(key, write).await?;
                match unsettled.as_deref_mut() {
                    _ if !index.is_searched => {}
                    Some(unsettled) => unsettled.note_searched(&self.table, index, key)?,
                    None => Box::pin(self.search_now(txn, index, Key::copy_from_slice(key))).await?,
                }
            }
            if tag == 0 {
                self.log(txn, None, Some((row, &entries)));
            }
        }

        if let Some(other) = &self.resharded {
            Box::pin(other.write(txn, None, Some(row), None, unsettled)).await?;
        }
        self.write_mirror(txn, None, Some(row)).await
    }

    /// Whether the conditions on a new row's own entries are all that its indexes check.
    pub fn checks_only_own_entries(&self) -> bool {
        let checks_more = |index: &IndexEntry| index.is_deferrable || index.is_searched || index.over_regions;
        self.mirrors.is_empty() && self.resharded.is_none() && !self.indexes.iter().any(checks_more)
    }

    /// Checks a new entry of a searched exclusion constraint.
    pub(super) async fn search_now(&self, txn: &Transaction, index: &IndexEntry, key: Key) -> SqlResult<()> {
        Checker::new(&self.table, index, txn)?.check_now(&[key]).await
    }

    /// The keys in other regions that must be absent for a new key of an index to be unique.
    pub(super) fn elsewhere(&self, tag: usize, key: &[u8]) -> Vec<Key> {
        let index = &self.indexes[tag];
        if !index.over_regions || index.codec.has_null(key) {
            return Vec::new();
        }
        index.codec.elsewhere(key).collect()
    }

    /// Takes a row away.
    ///
    /// # Errors
    /// As the transaction's writes.
    pub async fn delete(&self, txn: &Transaction, row: &[Datum]) -> SqlResult<()> {
        let mut entries = RowEntries::default();
        for (tag, index) in self.indexes.iter().enumerate() {
            stored_keys(index, row, &mut entries)?;
            for key in entries.keys() {
                self.take_out(txn, index, key, row).await?;
            }
            if tag == 0 {
                self.log(txn, Some((row, &entries)), None);
            }
        }

        self.note_change(txn, row, txn::RowChange::Deleted);
        if let Some(other) = &self.resharded {
            Box::pin(other.write(txn, Some(row), None, None, None)).await?;
        }
        self.write_mirror(txn, Some(row), None).await
    }

    async fn take_out(
        &self,
        txn: &Transaction,
        index: &IndexEntry,
        key: &[u8],
        row: &[Datum],
    ) -> SqlResult<()> {
        if index.is_deferrable
            && let Some(distinct) = Box::pin(unsettled::find(txn, index, key, row)).await?
        {
            return Ok(txn.write_entry(&distinct, EntryWrite::Delete).await?);
        }
        if index.is_filling && matches!(Box::pin(self.look(txn, index, key, row)).await?, Present::Other) {
            return Ok(());
        }
        // The key of the row itself has been locked with the row.
        let is_wanted = index.is_searched || index.unique && !index.holds_rows && !index.codec.has_null(key);
        // Also where nothing is: the fill may put the row's entry below.
        Ok(txn.write_entry(key, if is_wanted { EntryWrite::GiveUp } else { EntryWrite::Delete }).await?)
    }

    /// What lies at the key of `row` in an index that is being filled.
    async fn look(
        &self,
        txn: &Transaction,
        index: &IndexEntry,
        key: &[u8],
        row: &[Datum],
    ) -> SqlResult<Present> {
        // With a lock: the fill must not put the row's entry there between this look and the write that follows from it.
        let found = txn.get_for_update(Key::copy_from_slice(key), WaitPolicy::Block).await?;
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
        self.update_deferring(txn, old, new, moved, None).await
    }

    /// As `update_among`, with `unsettled` as for `insert_deferring`.
    pub async fn update_deferring(
        &self,
        txn: &Transaction,
        old: &[Datum],
        new: &[Datum],
        moved: &mut MovedEntries,
        mut unsettled: Option<&mut Unsettled>,
    ) -> SqlResult<()> {
        let region = self.primary().region();
        if region.is_some_and(|at| old[at].label() != new[at].label()) {
            self.primary().check_region(new)?;
        }

        if moved.collisions.must_search(self.table.id) {
            Box::pin(moved.collisions.search(self, txn)).await?;
        }

        let (mut before, mut after, mut logged) = (RowEntries::default(), RowEntries::default(), None);
        let (stamped, mut change) = (Parts::Stamped(row_stamp(txn)), txn::RowChange::Updated);
        for (tag, index) in self.indexes.iter().enumerate() {
            let is_logged = tag == 0 && self.logged.is_some();
            if !is_logged
                && index.is_computed()
                && index.state == ElementState::Public
                && is_untouched(index, old, new)
            {
                continue;
            }
            stored_keys(index, old, &mut before)?;
            if index.state == ElementState::DeleteOnly {
                for key in before.keys() {
                    txn.write_entry(key, EntryWrite::Delete).await?;
                }
                continue;
            }

            index.encode(new, stamped, &mut after)?;
            if tag == 0 && before.keys().ne(after.keys()) {
                change = txn::RowChange::Rekeyed;
            }
            let mut old_keys = before.keys().peekable();
            for (key, value) in after.iter() {
                while let Some(gone) = old_keys.next_if(|old_key| *old_key < key) {
                    self.take_out(txn, index, gone, old).await?;
                }
                // An entry of a deferrable index may not lie at its key, so any change writes it anew.
                let is_anew = || index.is_deferrable && !is_untouched(index, old, new);
                if old_keys.next_if(|old_key| *old_key == key && !is_anew()).is_some() {
                    self.keep(txn, tag, key, value, old).await?;
                    continue;
                }
                if let Some(gone) = old_keys.next_if_eq(&key) {
                    self.take_out(txn, index, gone, old).await?;
                }
                if let Some(unsettled) = unsettled.as_deref_mut().filter(|_| index.is_deferrable)
                    && let Some(distinct) = unsettled.note(&self.table, index, key, new)?
                {
                    // It waits like any other: a later row may still have this primary key, and so this distinct key.
                    let value = Bytes::copy_from_slice(value);
                    moved.push(MovedEntry { key: distinct, value, unique_tag: None, elsewhere: Vec::new() });
                    continue;
                }
                if index.is_searched {
                    unsettled.as_deref_mut().unwrap_or(&mut moved.searched).note_searched(
                        &self.table,
                        index,
                        key,
                    )?;
                }
                moved.push(self.moved_entry(tag, key, value, &before));
            }
            for gone in old_keys {
                self.take_out(txn, index, gone, old).await?;
            }
            if is_logged {
                logged = self.log(txn, Some((old, &before)), Some((new, &after)));
            }
            if let Some(logged) = logged {
                moved.collisions.note(self, tag, [&before, &after], logged);
            }
        }

        self.note_change(txn, old, change);
        if let Some(other) = &self.resharded {
            Box::pin(other.write(txn, Some(old), Some(new), Some(&mut *moved), unsettled)).await?;
        }

        // Indexes that are being built or dropped are kept right row by row.
        if moved.bytes >= MOVED_BYTES_MAX
            || moved.mirrored_bytes >= 2 * MOVED_BYTES_MAX
            || self.indexes.iter().any(|index| index.state != ElementState::Public)
            || !self.mirrors.is_empty()
        {
            Box::pin(moved.write(txn)).await?;
        }
        self.write_mirror(txn, Some(old), Some(new)).await
    }

    /// Writes an entry of the row `old` that keeps its key.
    async fn keep(
        &self,
        txn: &Transaction,
        tag: usize,
        key: &[u8],
        value: &[u8],
        old: &[Datum],
    ) -> SqlResult<()> {
        let (index, copy) = (&self.indexes[tag], Bytes::copy_from_slice);
        if index.is_deferrable
            && index.state != ElementState::Public
            && Box::pin(unsettled::find(txn, index, key, old)).await?.is_some()
        {
            // It waits for its check, and nothing in it changes.
            return Ok(());
        }
        if index.is_filling {
            let expected = match Box::pin(self.look(txn, index, key, old)).await? {
                Present::Nothing => None,
                Present::Own(value) => Some(value),
                Present::Other => {
                    return Err(self.unique_violation(tag as u64, &copy(key), &EvalContext::default()));
                }
            };
            return Ok(Box::pin(txn.cput(copy(key), copy(value), expected, tag as u64)).await?);
        }

        // An entry that stays as it is needs no write; the row itself is written also then, for its lock.
        // The old code of a vector index is not at hand.
        let has_code = index.codec.width() > old.len();
        if index.holds_rows
            || has_code
            || index.state != ElementState::Public
            || index.codec.encode_value(old) != value
        {
            txn.write_entry(key, EntryWrite::Put(value)).await?;
        }
        Ok(())
    }

    /// An entry whose key is none of those that its row had `before`.
    fn moved_entry(&self, tag: usize, key: &[u8], value: &[u8], before: &RowEntries) -> MovedEntry {
        let index = &self.indexes[tag];
        let is_unique = (index.unique || index.holds_rows) && !index.is_replaced;
        // A row that only moves takes its uniqueness with it.
        let columns = index.codec.split(key).map(|(_, columns)| columns);
        let is_new =
            || before.keys().all(|old| index.codec.split(old).map(|(_, columns)| columns) != columns);
        MovedEntry {
            key: Key::copy_from_slice(key),
            value: Bytes::copy_from_slice(value),
            unique_tag: is_unique.then_some(tag as u64),
            elsewhere: if is_unique && is_new() { self.elsewhere(tag, key) } else { Vec::new() },
        }
    }

    async fn write_mirror(
        &self,
        txn: &Transaction,
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
    ) -> SqlResult<()> {
        if self.mirrors.is_empty() {
            return Ok(());
        }

        let mut change = RowChange { before: old.map(Into::into), after: new.map(Into::into) };
        let mut source = self;
        for mirror in &self.mirrors {
            change = Box::pin(mirror.write(txn, source, &change)).await?;
            source = mirror.codec();
        }
        Ok(())
    }
}

/// The keys of a stored row. While an index is built, a row for which they fail has none, and can be mended or deleted.
fn stored_keys(index: &IndexEntry, row: &[Datum], out: &mut RowEntries) -> SqlResult<()> {
    index.encode(row, Parts::Keys, out).or_else(|error| match index.state {
        ElementState::Public => Err(error),
        ElementState::DeleteOnly | ElementState::WriteOnly => Ok(()),
    })
}

/// Whether an update leaves alone all that the entries of an index depend on.
fn is_untouched(index: &IndexEntry, old: &[Datum], new: &[Datum]) -> bool {
    (0..old.len()).all(|at| !index.codec.depends_on(at) || is_same(&old[at], &new[at]))
}
