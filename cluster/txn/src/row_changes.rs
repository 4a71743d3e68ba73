//! Records what a transaction does to the rows of its open cursors.
//!
//! A cursor reads the rows as they were at DECLARE, and knows them only by their keys. The transaction may delete such a row, and
//! give its key to another one. The record tells the two apart. It names rows by identities that are opaque here.

use crate::sequence::Sequences;
use kv::{Span, key};
use std::collections::BTreeMap;

/// The changes that one cursor remembers. Beyond them, it knows nothing of any row.
pub const ROW_CHANGES_MAX: usize = 2_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowChange {
    Updated,
    Deleted,
    /// An update has changed the row's primary key or its region.
    Rekeyed,
}

/// The reason why a record cannot answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Untracked {
    TooMany,
    /// A remote task has written rows of the table.
    RemoteWrites,
}

/// The changes that a cursor wants to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tracked {
    All,
    /// Only those that free a key.
    Removals,
}

pub(crate) struct Record {
    table_ids: Vec<u32>,
    tracked: Tracked,
    /// By table, identity and kind: the sequence number of the first such change that was not undone.
    changes: BTreeMap<(u32, Vec<u8>, RowChange), u32>,
    untracked: Option<Untracked>,
}

#[derive(Default)]
pub(crate) struct RowChanges {
    pub records: BTreeMap<u64, Record>,
    last_number: u64,
    /// A row has given up its key, so that a new row could be taken for it.
    pub has_freed_key: bool,
}

impl RowChanges {
    /// Starts a record, and returns its number.
    pub fn start(&mut self, table_ids: Vec<u32>, tracked: Tracked) -> u64 {
        self.last_number += 1;
        let record = Record { table_ids, tracked, changes: BTreeMap::new(), untracked: None };
        self.records.insert(self.last_number, record);
        self.last_number
    }

    fn of_table(&mut self, table_id: u32) -> impl Iterator<Item = &mut Record> {
        self.records
            .values_mut()
            .filter(move |own| own.untracked.is_none() && own.table_ids.contains(&table_id))
    }

    /// Notes a change whose writes are the last ones.
    pub fn note(
        &mut self,
        table_id: u32,
        change: RowChange,
        identity: &dyn Fn() -> Vec<u8>,
        sequences: &Sequences,
    ) {
        let is_removal = change != RowChange::Updated;
        self.has_freed_key |= is_removal;

        for record in self.of_table(table_id).filter(|own| is_removal || own.tracked == Tracked::All) {
            let first = record.changes.entry((table_id, identity(), change)).or_insert(sequences.last());
            if sequences.is_ignored(*first) {
                *first = sequences.last();
            }
            if record.changes.len() > ROW_CHANGES_MAX {
                (record.changes, record.untracked) = (BTreeMap::new(), Some(Untracked::TooMany));
            }
        }
    }

    pub fn note_task(&mut self, written: &Span) {
        let Ok((_, table_id, ..)) = key::split_prefix(&written.start) else { return };
        self.of_table(table_id).for_each(|record| record.untracked = Some(Untracked::RemoteWrites));
    }
}

impl Record {
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.untracked.is_none()
    }

    /// The first change that has freed the row's key, or else an update.
    pub fn change_of(
        &self,
        table_id: u32,
        identity: &[u8],
        sequences: &Sequences,
    ) -> Result<Option<RowChange>, Untracked> {
        self.untracked.map_or(Ok(()), Err)?;
        let bound = |change| (table_id, identity.to_vec(), change);
        let all = self.changes.range(bound(RowChange::Updated)..=bound(RowChange::Rekeyed));
        let lasting = all
            .map(|((.., change), first)| (*change, *first))
            .filter(|(_, first)| !sequences.is_ignored(*first));
        Ok(lasting
            .min_by_key(|(change, first)| (*change == RowChange::Updated, *first))
            .map(|(change, _)| change))
    }
}
