//! Derives changes from versions, for the commits that have no change log (see `plan`).
//!
//! Versions hold only the net effect of a timestamp. It goes out as truncations, deletions, updates and insertions, each by table and
//! key. Updates that change unique columns could then collide with each other, so if a table has several, each is split into a deletion
//! and an insertion.
//!
//! ```text
//! rows before and after a commit ---> differences --------------------------------+
//! insertions, deletions ------------> moves (tables in several regions) ----------+--> window
//! updates <-------------- pairs ------+                                           |
//!    +--- of unique columns --------> rekeyed ------------------------------------+
//! ```
//! Each stage is a sorter, so the size of a transaction does not affect the memory.

use super::plan::{LAST_STEP, Plan, ReadKind};
use super::record::{Kind, Record, Window, txn_key};
use super::sorter::Sorter;
use kv::changes::Version;
use kv::key::INDEX_PREFIX_LEN;
use kv::reply::Row;
use kv::{Timestamp, TxnId};
use prost::Message;
use std::path::PathBuf;
use std::sync::Arc;
use tables::SqlResult;

fn key_of(record: &Record) -> &[u8] {
    record.new.as_ref().or(record.old.as_ref()).map_or(&[], |row| &row.key[..])
}

/// Returns the kind of a record that has only one row.
fn unpaired_kind(record: &Record) -> Kind {
    if record.new.is_some() { Kind::Insert } else { Kind::Delete }
}

fn unknown_txn(at: Timestamp) -> Vec<u8> {
    txn_key(at, Timestamp::ZERO, TxnId::default())
}

pub struct NetEffect {
    plan: Arc<Plan>,
    /// Rows by their digest.
    differences: Sorter,
    /// Insertions and deletions by their key without its domicile.
    moves: Sorter,
    /// Updates of unique columns, by their table.
    rekeyed: Sorter,
}

impl NetEffect {
    pub fn new(plan: Arc<Plan>, spill_directory: Option<PathBuf>) -> NetEffect {
        let [differences, moves, rekeyed] = std::array::from_fn(|_| Sorter::new(spill_directory.clone()));
        NetEffect { plan, differences, moves, rekeyed }
    }

    /// Adds a version that the read with this index has found. The order of the calls does not matter.
    pub fn add(
        &mut self,
        index: usize,
        Version { key, at, value, previous }: Version,
        window: &mut Window,
    ) -> SqlResult<()> {
        let read = &self.plan.reads[index];
        let (old, new) = if read.kind == ReadKind::RowsBefore { (value, None) } else { (previous, value) };
        let [mut old, new] = [old, new].map(|value| value.map(|value| Row { key: key.clone(), value }));
        if let (Some(row), Some(bound)) = (&old, &read.bound)
            && !read.shape.is_within(row, bound)?
        {
            old = None;
        }
        let record = Record { at, read: index as u32, old, new, ..Default::default() };

        let row = match (&record.old, &record.new) {
            (None, None) => return Ok(()),
            (Some(_), Some(_)) => return self.add_update(record, window),
            (Some(row), None) | (None, Some(row)) => row,
        };
        match read.kind {
            ReadKind::RowsBefore | ReadKind::RowsAfter => {
                let key = self.sort_key(&record, Kind::Update, &read.shape.digest(row)?);
                self.differences.push(key, record.encode_to_vec())
            }
            ReadKind::Versions { .. } if read.shape.domiciles.len() > 1 => {
                let key = self.sort_key(&record, Kind::Update, &row.key[INDEX_PREFIX_LEN..]);
                self.moves.push(key, record.encode_to_vec())
            }
            _ => self.place(unpaired_kind(&record), record, window),
        }
    }

    pub fn finish(mut self, window: &mut Window) -> SqlResult<()> {
        self.cancel_equal_rows(window)?;
        self.pair_moves(window)?;
        self.split_rekeyed(window)?;

        for (at, truncated) in &self.plan.truncations {
            let shapes = truncated.iter().map(|shape| window.index_of(shape)).collect();
            let record = Record { at: *at, kind: Kind::Truncate as i32, shapes, ..Default::default() };
            window.push(unknown_txn(*at), &record)?;
        }
        Ok(())
    }

    fn sort_key(&self, record: &Record, kind: Kind, suffix: &[u8]) -> Vec<u8> {
        let read = &self.plan.reads[record.read as usize];
        let step = if let ReadKind::Versions { step } = read.kind { step } else { LAST_STEP };
        let table_id = read.shape.table_id();
        [&unknown_txn(record.at)[..], &step.to_be_bytes(), &[kind as u8], &table_id.to_be_bytes(), suffix]
            .concat()
    }

    fn place(&self, kind: Kind, mut record: Record, window: &mut Window) -> SqlResult<()> {
        record.set_kind(kind);
        record.shapes = vec![window.index_of(&self.plan.reads[record.read as usize].shape)];
        window.push(self.sort_key(&record, kind, key_of(&record)), &record)
    }

    fn add_update(&mut self, record: Record, window: &mut Window) -> SqlResult<()> {
        let (old, new) = record.old.as_ref().zip(record.new.as_ref()).expect("an update has both rows");
        if !self.plan.reads[record.read as usize].shape.changes_constrained_column(old, new)? {
            return self.place(Kind::Update, record, window);
        }
        let key = self.sort_key(&record, Kind::Update, &[]);
        self.rekeyed.push(key, record.encode_to_vec())
    }

    /// A table without a key can have any number of equal rows, so they are counted.
    fn cancel_equal_rows(&mut self, window: &mut Window) -> SqlResult<()> {
        let mut rows = self.differences.drain()?;
        while let Some(key) = rows.next_key().map(<[u8]>::to_vec) {
            let (mut old, mut new, mut surplus) = (None, None, 0i64);
            while let Some(bytes) = rows.pop_of(&key)? {
                let record = Record::from_bytes(bytes)?;
                let (example, sign) = if record.new.is_some() { (&mut new, 1) } else { (&mut old, -1) };
                surplus += sign;
                if example.as_ref().is_none_or(|least: &Record| key_of(&record) < key_of(least)) {
                    *example = Some(record);
                }
            }

            let example = if surplus > 0 { new } else { old };
            for record in std::iter::repeat_n(example, surplus.unsigned_abs() as usize).flatten() {
                self.place(unpaired_kind(&record), record, window)?;
            }
        }
        Ok(())
    }

    /// A key has at most one record for each region.
    fn pair_moves(&mut self, window: &mut Window) -> SqlResult<()> {
        let mut moves = self.moves.drain()?;
        while let Some(key) = moves.next_key().map(<[u8]>::to_vec) {
            let mut records = Vec::new();
            while let Some(bytes) = moves.pop_of(&key)? {
                records.push(Record::from_bytes(bytes)?);
            }
            records.sort_by(|a, b| key_of(a).cmp(key_of(b)));

            let (mut deleted, inserted): (Vec<_>, Vec<_>) =
                records.into_iter().partition(|record| record.new.is_none());
            for record in inserted {
                match deleted.pop() {
                    Some(Record { old, .. }) => self.add_update(Record { old, ..record }, window)?,
                    None => self.place(Kind::Insert, record, window)?,
                }
            }
            deleted.into_iter().try_for_each(|record| self.place(Kind::Delete, record, window))?;
        }
        Ok(())
    }

    fn split_rekeyed(&mut self, window: &mut Window) -> SqlResult<()> {
        let (mut updates, mut previous) = (self.rekeyed.drain()?, Vec::new());
        while let Some((table, bytes)) = updates.pop()? {
            let record = Record::from_bytes(bytes)?;
            if table == previous || updates.next_key() == Some(&table[..]) {
                let record = Record { is_split: true, ..record };
                self.place(Kind::Delete, record.clone(), window)?;
                self.place(Kind::Insert, record, window)?;
            } else {
                self.place(Kind::Update, record, window)?;
            }
            previous = table;
        }
        Ok(())
    }
}
