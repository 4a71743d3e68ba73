//! Decodes the sorted records of a window, numbers them, and groups them into one transaction for each tick.

use super::event::{Change, Event};
use super::order::{Phase, Record};
use super::plan::Plan;
use super::shape::Shape;
use super::sorter::Sorted;
use super::tick::Tick;
use crate::pgoutput::Lsn;
use catalog::trigger::Operation;
use kv::reply::Row;
use std::sync::Arc;
use tables::SqlResult;

/// The encoded records from which one batch is made, approximately.
const BATCH_BYTES: usize = 128 << 10;

pub struct Framer {
    pub plan: Arc<Plan>,
    records: Sorted,
    /// The end of the window, until it has been announced.
    last: Option<Tick>,
    /// The open transaction, and the number of its changes so far.
    open: Option<Tick>,
    changes: u64,
}

impl Framer {
    pub fn new(plan: Arc<Plan>, records: Sorted, last: Tick) -> Framer {
        Framer { plan, records, last: Some(last), open: None, changes: 0 }
    }

    pub fn is_finished(&self) -> bool {
        self.last.is_none()
    }

    /// Returns the next events, which are none if filters reject all rows of the batch. It may block on the disk.
    pub fn next_batch(&mut self) -> SqlResult<Vec<Event>> {
        let (mut events, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES {
            let Some((_, encoded)) = self.records.pop()? else {
                events.extend(self.open.take().map(Event::Commit));
                events.extend(self.last.take().map(Event::Resolved));
                break;
            };
            bytes += encoded.len();
            self.append(&Record::from_bytes(encoded)?, &mut events)?;
        }
        Ok(events)
    }

    fn append(&mut self, record: &Record, events: &mut Vec<Event>) -> SqlResult<()> {
        if record.phase() == Phase::Truncate {
            let lsn = self.next_position(Tick::of(record.at), events);
            events.push(Event::Truncate { lsn, relations: self.plan.truncations[&record.at].clone() });
            return Ok(());
        }

        let shape = &self.plan.reads[record.read as usize].shape;
        if let Some(change) = change_of(shape, record)? {
            let relation = shape.relation_for(&change);
            let lsn = self.next_position(Tick::of(record.at), events);
            events.push(Event::Row { lsn, relation, change });
        }
        Ok(())
    }

    /// Numbers a change, after starting its transaction if necessary.
    fn next_position(&mut self, tick: Tick, events: &mut Vec<Event>) -> Lsn {
        if self.open != Some(tick) {
            assert!(self.open < Some(tick) && Some(tick) <= self.last, "changes are out of order");
            events.extend(self.open.replace(tick).map(Event::Commit));
            events.push(Event::Begin(tick));
            self.changes = 0;
        }
        self.changes += 1;
        tick.row_lsn(self.changes)
    }
}

/// An update becomes an insertion or a deletion if a filter accepts only one of its rows, or if it has been split.
fn change_of(shape: &Shape, record: &Record) -> SqlResult<Option<Change>> {
    let operation = match (&record.old, &record.new) {
        (None, _) => Operation::Insert,
        (_, None) => Operation::Delete,
        _ => Operation::Update,
    };
    let published = |row: &Option<Row>, omitted_in: Phase| match row {
        Some(row) if record.phase() != omitted_in => shape.published_row(row, operation),
        _ => Ok(None),
    };
    Ok(shape.change(published(&record.old, Phase::Insert)?, published(&record.new, Phase::Delete)?))
}
