//! Sorts the versions of a window into an order in which a subscriber can apply them.
//!
//! The store keeps only the net effect of a transaction, and not the order of its statements. The changes of one timestamp therefore go
//! out as truncations, deletions, updates and insertions, each by table and key. That order can violate a unique index in one case: an
//! update takes a value that another update releases. Only such an update is split into a deletion and an insertion.
//!
//! ```text
//! rows before and after a commit ---> differences --------------------------------+
//! insertions, deletions ------------> moves (tables in several regions) ----------+--> ordered
//! updates <-------------- pairs ------+                                           |
//!    +--- of unique values ---------> claims ---> rekeyed ------------------------+
//! ```
//! Each stage is a sorter, so the size of a transaction does not affect the memory.

use super::plan::{LAST_STEP, Plan, ReadKind};
use super::sorter::{Sorted, Sorter};
use kv::changes::Version;
use kv::key::INDEX_PREFIX_LEN;
use kv::reply::Row;
use kv::{Bytes, Timestamp};
use prost::Message;
use std::path::PathBuf;
use std::sync::Arc;
use tables::{SqlError, SqlResult};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Phase {
    Truncate = 0,
    Delete = 1,
    Update = 2,
    Insert = 3,
}

/// A change as the sorters hold it. Both halves of a split update have both rows.
#[derive(Clone, PartialEq, Message)]
pub struct Record {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(enumeration = "Phase", tag = "2")]
    pub phase: i32,
    /// An index into `Plan::reads`.
    #[prost(uint32, tag = "3")]
    pub read: u32,
    #[prost(message, optional, tag = "4")]
    pub old: Option<Row>,
    #[prost(message, optional, tag = "5")]
    pub new: Option<Row>,
}

impl Record {
    pub fn from_bytes(bytes: Vec<u8>) -> SqlResult<Record> {
        Record::decode(Bytes::from(bytes)).map_err(SqlError::internal)
    }

    fn key(&self) -> &[u8] {
        self.new.as_ref().or(self.old.as_ref()).map_or(&[], |row| &row.key[..])
    }

    /// Returns the phase of a record that has only one row.
    fn unpaired_phase(&self) -> Phase {
        if self.new.is_some() { Phase::Insert } else { Phase::Delete }
    }
}

pub struct Orderer {
    plan: Arc<Plan>,
    /// Rows by their digest.
    differences: Sorter,
    /// Insertions and deletions by their key without its domicile.
    moves: Sorter,
    /// By unique value: an empty value if an update releases it, and the key in `rekeyed` of an update that takes it.
    claims: Sorter,
    /// Updates that take a unique value. An empty value precedes one that must be split.
    rekeyed: Sorter,
    ordered: Sorter,
}

impl Orderer {
    pub fn new(plan: Arc<Plan>, spill_directory: Option<PathBuf>) -> Orderer {
        let [differences, moves, claims, rekeyed, ordered] =
            std::array::from_fn(|_| Sorter::new(spill_directory.clone()));
        Orderer { plan, differences, moves, claims, rekeyed, ordered }
    }

    /// Adds a version that the read with this index has found. The order of the calls does not matter.
    pub fn add(&mut self, index: usize, Version { key, at, value, previous }: Version) -> SqlResult<()> {
        let read = &self.plan.reads[index];
        let (old, new) = if read.kind == ReadKind::RowsBefore { (value, None) } else { (previous, value) };
        let [mut old, new] = [old, new].map(|value| value.map(|value| Row { key: key.clone(), value }));
        if let (Some(row), Some(bound)) = (&old, &read.bound)
            && !read.shape.is_within(row, bound)?
        {
            old = None;
        }
        let record = Record { at, phase: 0, read: index as u32, old, new };

        let row = match (&record.old, &record.new) {
            (None, None) => return Ok(()),
            (Some(_), Some(_)) => return self.add_update(record),
            (Some(row), None) | (None, Some(row)) => row,
        };
        match read.kind {
            ReadKind::RowsBefore | ReadKind::RowsAfter => {
                let key = self.sort_key(&record, Phase::Update, &read.shape.digest(row)?);
                self.differences.push(key, record.encode_to_vec())
            }
            ReadKind::Versions { .. } if read.shape.domiciles.len() > 1 => {
                let key = self.sort_key(&record, Phase::Update, &row.key[INDEX_PREFIX_LEN..]);
                self.moves.push(key, record.encode_to_vec())
            }
            ReadKind::Versions { .. } | ReadKind::NewRows => self.place(record.unpaired_phase(), record),
        }
    }

    /// Returns all records in their final order.
    pub fn finish(mut self) -> SqlResult<Sorted> {
        self.cancel_equal_rows()?;
        self.pair_moves()?;
        self.split_contested_updates()?;

        for at in self.plan.truncations.keys() {
            let record = Record { at: *at, phase: Phase::Truncate as i32, ..Default::default() };
            self.ordered.push(Timestamp::encode(*at).to_vec(), record.encode_to_vec())?;
        }
        self.ordered.drain()
    }

    /// The key does not depend on the bounds of the window, so each reading of a tick gives the same order.
    fn sort_key(&self, record: &Record, phase: Phase, suffix: &[u8]) -> Vec<u8> {
        let read = &self.plan.reads[record.read as usize];
        let step = if let ReadKind::Versions { step } = read.kind { step } else { LAST_STEP };
        [
            &record.at.encode()[..],
            &step.to_be_bytes(),
            &[phase as u8],
            &read.shape.table_id().to_be_bytes(),
            suffix,
        ]
        .concat()
    }

    fn place(&mut self, phase: Phase, mut record: Record) -> SqlResult<()> {
        record.set_phase(phase);
        let key = self.sort_key(&record, phase, record.key());
        self.ordered.push(key, record.encode_to_vec())
    }

    fn add_update(&mut self, record: Record) -> SqlResult<()> {
        let (old, new) = record.old.as_ref().zip(record.new.as_ref()).expect("an update has both rows");
        let changes = self.plan.reads[record.read as usize].shape.unique_changes(old, new)?;
        if changes.is_empty() {
            return self.place(Phase::Update, record);
        }

        let own_key = self.sort_key(&record, Phase::Update, record.key());
        for change in changes {
            for (unique_value, taker) in [(change.released, Vec::new()), (change.taken, own_key.clone())] {
                let Some(unique_value) = unique_value else { continue };
                let key = self.sort_key(&record, Phase::Update, &unique_value);
                self.claims.push(key, taker)?;
            }
        }
        self.rekeyed.push(own_key, record.encode_to_vec())
    }

    /// A table without a key can have any number of equal rows, so they are counted.
    fn cancel_equal_rows(&mut self) -> SqlResult<()> {
        let mut rows = self.differences.drain()?;
        while let Some(key) = rows.next_key().map(<[u8]>::to_vec) {
            let (mut old, mut new, mut surplus) = (None, None, 0i64);
            while let Some(bytes) = rows.pop_of(&key)? {
                let record = Record::from_bytes(bytes)?;
                let (example, sign) = if record.new.is_some() { (&mut new, 1) } else { (&mut old, -1) };
                surplus += sign;
                if example.as_ref().is_none_or(|least: &Record| record.key() < least.key()) {
                    *example = Some(record);
                }
            }

            let example = if surplus > 0 { new } else { old };
            for record in std::iter::repeat_n(example, surplus.unsigned_abs() as usize).flatten() {
                self.place(record.unpaired_phase(), record)?;
            }
        }
        Ok(())
    }

    /// A key has at most one record for each region.
    fn pair_moves(&mut self) -> SqlResult<()> {
        let mut moves = self.moves.drain()?;
        while let Some(key) = moves.next_key().map(<[u8]>::to_vec) {
            let mut records = Vec::new();
            while let Some(bytes) = moves.pop_of(&key)? {
                records.push(Record::from_bytes(bytes)?);
            }
            records.sort_by(|a, b| a.key().cmp(b.key()));

            let (mut deleted, inserted): (Vec<_>, Vec<_>) =
                records.into_iter().partition(|record| record.new.is_none());
            for record in inserted {
                match deleted.pop() {
                    Some(Record { old, .. }) => self.add_update(Record { old, ..record })?,
                    None => self.place(Phase::Insert, record)?,
                }
            }
            deleted.into_iter().try_for_each(|record| self.place(Phase::Delete, record))?;
        }
        Ok(())
    }

    fn split_contested_updates(&mut self) -> SqlResult<()> {
        let (mut claims, mut released) = (self.claims.drain()?, Vec::new());
        while let Some((unique_value, taker)) = claims.pop()? {
            if taker.is_empty() {
                released = unique_value;
            } else if unique_value == released {
                self.rekeyed.push(taker, Vec::new())?;
            }
        }

        let (mut updates, mut contested) = (self.rekeyed.drain()?, Vec::new());
        while let Some((key, bytes)) = updates.pop()? {
            if bytes.is_empty() {
                contested = key;
            } else if key == contested {
                let record = Record::from_bytes(bytes)?;
                self.place(Phase::Delete, record.clone())?;
                self.place(Phase::Insert, record)?;
            } else {
                self.place(Phase::Update, Record::from_bytes(bytes)?)?;
            }
        }
        Ok(())
    }
}
