//! Finds the updates of a statement that a subscriber could not apply in their order.
//!
//! `UPDATE t SET n = n + 1` succeeds on a unique column, because the new entries wait until the old ones are out (`MovedEntries`). A
//! subscriber checks row by row, and a swap has no valid order at all. An update that takes a value which a later row still has is
//! therefore marked in the change log, and streams send it as a deletion and, after the last row, an insertion.

use super::change_log::{LoggedChange, log_step};
use super::exclusion::Checker;
use super::row_entries::RowEntries;
use super::table::TableCodec;
use crate::error::SqlResult;
use catalog::change_log::{StepKind, put_step};
use kv::{DomicileId, Key};
use planner::TableRef;
use std::collections::BTreeMap;
use txn::Transaction;

/// It holds at most one key for each moved entry.
#[derive(Default)]
pub(super) struct Collisions {
    /// The keys that updates have taken in unique indexes, without their domiciles.
    taken: BTreeMap<Vec<u8>, LoggedChange>,
    /// By table, the entries of exclusion constraints that its last update has taken, with the numbers of their indexes.
    unsearched: BTreeMap<u32, Vec<(usize, Key, LoggedChange)>>,
    postponed: BTreeMap<(u32, LoggedChange), TableRef>,
}

fn value_of(key: &[u8]) -> &[u8] {
    &key[size_of::<DomicileId>()..]
}

impl Collisions {
    /// Notes the entries of one index before and after an update.
    pub fn note(
        &mut self,
        codec: &TableCodec,
        tag: usize,
        [before, after]: [&RowEntries; 2],
        change: LoggedChange,
    ) {
        let (index, table) = (&codec.indexes[tag], &codec.table);
        let is_constraint = index.unique || index.holds_rows || index.is_searched;
        if !is_constraint || index.is_deferrable || before.keys().map(value_of).eq(after.keys().map(value_of))
        {
            return;
        }

        if index.is_searched {
            let entries = after.keys().map(|key| (tag, Key::copy_from_slice(key), change));
            self.unsearched.entry(table.id).or_default().extend(entries);
            return;
        }
        for earlier in before.keys().filter_map(|key| self.taken.get(value_of(key))) {
            self.postponed.insert((table.id, *earlier), table.clone());
        }
        self.taken.extend(after.keys().map(|key| (value_of(key).to_vec(), change)));
    }

    pub fn must_search(&self, table_id: u32) -> bool {
        self.unsearched.contains_key(&table_id)
    }

    /// Searches for rivals of the table's last update before the next one, so that a statement of one row pays nothing.
    pub async fn search(&mut self, codec: &TableCodec, txn: &Transaction) -> SqlResult<()> {
        let table = &codec.table;
        for (tag, key, change) in self.unsearched.remove(&table.id).unwrap_or_default() {
            if Checker::new(table, &codec.indexes[tag], txn)?.is_taken(&key).await? {
                self.postponed.insert((table.id, change), table.clone());
            }
        }
        Ok(())
    }

    /// Marks the colliding updates, once all old entries are out.
    pub fn log(self, txn: &Transaction) {
        if self.postponed.is_empty() {
            return;
        }
        let end = txn.number_change().to_be_bytes();
        for ((_, LoggedChange { domicile, number }), table) in self.postponed {
            log_step(txn, &table, domicile, |out| put_step(out, StepKind::Postponed, number, &end, &[]));
        }
    }
}
