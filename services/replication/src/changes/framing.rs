//! Decodes the sorted records of a window, gives them positions, and groups them into transactions.

use super::event::{Event, Relation};
use super::plan::Plan;
use super::record::{Kind, Record, TXN_KEY_BYTES, Window};
use super::sorter::Sorted;
use super::tick::{Commit, Tick};
use crate::pgoutput::Lsn;
use catalog::trigger::Operation;
use kv::Timestamp;
use kv::large::RowView;
use std::ops::Range;
use std::sync::Arc;
use tables::SqlResult;

/// The size of the records from which one batch is made, including their large values, approximately.
const BATCH_BYTES: usize = 512 << 10;

/// Records, each with the commit of its transaction.
pub type Batch = Vec<(Commit, Record)>;

pub struct Framer {
    pub plan: Arc<Plan>,
    window: Window,
    records: Sorted,
    /// The transactions that commit outside these positions are numbered, but not sent.
    wanted: Range<Lsn>,
    /// The end of the window, until it has been announced.
    last: Option<Tick>,
    /// The transaction of the last record that was read, with its sort key.
    reading: Option<(Vec<u8>, Commit)>,
    /// The transaction of the last change, and the positions that its tick has used for anything but commits.
    open: Option<Commit>,
    numbered: u64,
}

impl Framer {
    pub fn new(plan: Arc<Plan>, mut window: Window, wanted: Range<Lsn>, last: Tick) -> SqlResult<Framer> {
        let records = window.drain()?;
        Ok(Framer { plan, window, records, wanted, last: Some(last), reading: None, open: None, numbered: 0 })
    }

    pub fn is_finished(&self) -> bool {
        self.last.is_none()
    }

    /// Returns the next records, whose large values the caller fills in before it passes them to `frame`. It may block on the disk.
    pub fn next_batch(&mut self) -> SqlResult<Batch> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some((mut key, encoded)) = self.records.pop()?
        {
            bytes += size_of::<(Commit, Record)>() + encoded.len();
            let record = Record::from_bytes(encoded)?;
            bytes += record.new.as_ref().map_or(0, |row| RowView::of(&row.key, &row.value).whole_len());

            key.truncate(TXN_KEY_BYTES);
            let commit = match self.reading.take() {
                _ if self.window.joined.contains(&Tick::of(record.at)) => {
                    Commit::of_tick(Tick::of(record.at))
                }
                Some((txn, commit)) if txn == key => commit,
                earlier => Commit::at(record.at, earlier.map(|(_, commit)| commit)),
            };
            self.reading = Some((key, commit));
            batch.push((commit, record));
        }
        Ok(batch)
    }

    /// Returns the events of the last batch, which are none if filters reject all its rows.
    pub fn frame(&mut self, batch: Batch) -> SqlResult<Vec<Event>> {
        let mut events = Vec::new();
        for (commit, record) in batch {
            let Some(mut event) = self.event_of(&record)? else { continue };
            if self.open.map(Commit::lsn) != Some(commit.lsn()) {
                self.begin(commit, &mut events);
            }

            self.numbered += 1;
            if let Event::Row { lsn, .. } | Event::Truncate { lsn, .. } = &mut event {
                *lsn = commit.tick.row_lsn(self.numbered);
            }
            events.extend(self.wanted.contains(&commit.lsn()).then_some(event));
        }

        if self.records.next_key().is_none() {
            self.close(&mut events);
            events.extend(self.last.take().map(|last| Event::Resolved(last.end_lsn().min(self.wanted.end))));
        }
        Ok(events)
    }

    fn begin(&mut self, commit: Commit, events: &mut Vec<Event>) {
        let is_in_order = self.open.map(Commit::lsn) < Some(commit.lsn()) && Some(commit.tick) <= self.last;
        assert!(is_in_order, "changes are out of order");

        let is_same_tick = self.open.is_some_and(|open| open.tick == commit.tick);
        self.close(events);
        (self.open, self.numbered) = (Some(commit), if is_same_tick { self.numbered + 1 } else { 0 });
        if self.wanted.contains(&commit.lsn()) {
            events.push(Event::Begin { lsn: commit.tick.row_lsn(self.numbered), commit });
        }
    }

    fn close(&mut self, events: &mut Vec<Event>) {
        events.extend(self.open.take().filter(|open| self.wanted.contains(&open.lsn())).map(Event::Commit));
    }

    /// Names a partitioned table that the commit at `at` has truncated together with `leaf`.
    fn partitioned(&self, id: u32, at: Timestamp, leaf: &Relation) -> Option<Relation> {
        let (before, after) = self.plan.around(at);
        [after, before].into_iter().find_map(|version| {
            let table = version.catalog.table(id)?.descriptor;
            let schema = version.catalog.schema_name(table.schema_id)?;
            Some(Relation { id, schema, name: table.name.clone(), columns: Vec::new(), ..leaf.clone() })
        })
    }

    /// Returns a change that has no position yet, if it is published.
    fn event_of(&self, record: &Record) -> SqlResult<Option<Event>> {
        let mut shapes = record.shapes.iter().map(|index| &self.window.shapes[*index as usize]);
        if record.kind() == Kind::Truncate {
            let published =
                shapes.filter(|shape| shape.rules().iter().any(|rule| rule.takes(Operation::Truncate)));
            let mut relations: Vec<_> = published.map(|shape| shape.relation.clone()).collect();
            for (position, id) in &record.partitioned_ids {
                let relation = relations.first().and_then(|leaf| self.partitioned(*id, record.at, leaf));
                if let Some(relation) = relation {
                    relations.insert(relations.len().min(*position as usize), Arc::new(relation));
                }
            }

            let Record { cascades, restarts_identity, .. } = *record;
            let lsn = Lsn::ZERO;
            return Ok((!relations.is_empty()).then_some(Event::Truncate {
                lsn,
                relations,
                cascades,
                restarts_identity,
            }));
        }

        let shape = shapes.next().expect("the change of a row has a shape");
        let (operation, old, new) = match record.kind() {
            Kind::Insert => (Operation::Insert, None, record.new.as_ref()),
            Kind::Delete => (Operation::Delete, record.old.as_ref().or(record.new.as_ref()), None),
            _ => (Operation::Update, record.old.as_ref(), record.new.as_ref()),
        };
        let operation = if record.is_split { Operation::Update } else { operation };
        let change = match (old, new) {
            (None, Some(new)) if record.kind() == Kind::Update => shape.update_in_place(new)?,
            // Jobs write versions too, and those are no changes.
            (Some(old), Some(new)) if !record.is_logged && shape.is_same_for_consumers(old, new)? => None,
            _ => shape.change(old, new, operation)?,
        };
        Ok(change.map(|change| Event::Row { lsn: Lsn::ZERO, relation: shape.relation_for(&change), change }))
    }
}
