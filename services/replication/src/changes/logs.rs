//! Merges the change logs of a window (`kv::change_log`) into the changes of each transaction, in the order of its statements.
//!
//! A transaction has logs for each table and domicile. They pass through a sorter, so its size does not affect the memory:
//!
//! ```text
//! commit timestamp, transaction id, CLOCK, clock descending       once for each log; the first decides the transaction's place
//! commit timestamp, transaction id, STEP, number, table           the steps, which become one change for each update and truncation
//! ```

use super::plan::Plan;
use super::published::Selection;
use super::record::{Kind, Record, TXN_KEY_BYTES, Window, txn_key};
use super::shape::Shape;
use super::sorter::Sorter;
use catalog::change_log::{StepKind, Steps, decode_descriptor};
use catalog::publication::EarlierPublications;
use kv::change_log::ChangeLog;
use kv::changes::Version;
use kv::reply::Row;
use kv::{Bytes, Timestamp, key};
use prost::Message;
use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::path::PathBuf;
use std::sync::Arc;
use tables::{SqlError, SqlResult};

const CLOCK: u8 = 0;
const STEP: u8 = 1;

/// A step in the sorter. One that holds the row before an update has the kind `Update`, and no new row.
#[derive(Clone, PartialEq, Message)]
struct Part {
    #[prost(uint32, tag = "1")]
    domicile_id: u32,
    #[prost(message, required, tag = "2")]
    record: Record,
    /// See `Step::argument`. If it is no truncation, the step only postpones an update.
    #[prost(uint32, optional, tag = "3")]
    argument: Option<u32>,
}

pub struct Logs {
    plan: Arc<Plan>,
    parts: Sorter,
    /// The shapes of steps that a transaction has written beside a schema change, by read, descriptor and index of the earlier
    /// publications. `None`: not published.
    seen: BTreeMap<(usize, Option<Bytes>, Option<usize>), Option<Arc<Shape>>>,
}

impl Logs {
    pub fn new(plan: Arc<Plan>, spill_directory: Option<PathBuf>) -> Logs {
        Logs { plan, parts: Sorter::new(spill_directory), seen: BTreeMap::new() }
    }

    /// Adds a log that the read with this index has found. The order of the calls does not matter.
    pub fn add(&mut self, read: usize, version: Version, window: &mut Window) -> SqlResult<()> {
        let log = version.value.as_ref().and_then(ChangeLog::parse);
        let log = log.ok_or_else(|| SqlError::internal("a change log is malformed"))?;
        let (domicile, table_id, _, _) = key::split_prefix(&version.key).map_err(SqlError::internal)?;

        let txn = txn_key(version.at, Timestamp::ZERO, log.txn_id);
        let descending = log.clock.encode().map(|byte| !byte);
        self.parts.push(
            [&txn[..], &[CLOCK], &descending[..]].concat(),
            txn_key(version.at, log.clock, log.txn_id),
        )?;

        let plan = self.plan.clone();
        let (before, after) = plan.around(version.at);
        let earlier = before.earlier_publications(after)?;
        for step in Steps::of(table_id, &log) {
            let step = step?;
            let has_argument = matches!(step.kind, StepKind::Postponed | StepKind::Truncate { .. });
            let argument = step.argument().filter(|_| has_argument);
            let mut partitioned_ids = BTreeMap::new();
            if matches!((step.kind, &after.selection), (StepKind::Truncate { .. }, Selection::AllTables)) {
                partitioned_ids.extend(step.truncated_ancestors());
            }
            let applies =
                |own: &EarlierPublications| own.txn_id == log.txn_id.0 && step.number <= own.last_number;
            let publications = earlier.iter().position(applies);
            let Some(shape) = self.shape_of(read, step.descriptor, publications)? else { continue };
            let mut record = Record {
                at: version.at,
                read: read as u32,
                shapes: vec![window.index_of(&shape)],
                is_logged: true,
                partitioned_ids,
                ..Default::default()
            };
            let (row, mut group_id) = (Some(Row { key: step.key, value: step.row }), table_id);
            match step.kind {
                StepKind::Insert => (record.kind, record.new) = (Kind::Insert as i32, row),
                StepKind::Before => (record.kind, record.old) = (Kind::Update as i32, row),
                StepKind::Update => (record.kind, record.new) = (Kind::Update as i32, row),
                StepKind::Delete => (record.kind, record.old) = (Kind::Delete as i32, row),
                StepKind::Postponed => record.set_kind(Kind::Update),
                StepKind::Truncate { cascades, restarts_identity } => {
                    (record.cascades, record.restarts_identity, group_id) = (cascades, restarts_identity, 0);
                    record.set_kind(Kind::Truncate);
                }
            }

            let key = [&txn[..], &[STEP], &step.number.to_be_bytes(), &group_id.to_be_bytes()].concat();
            self.parts.push(key, Part { domicile_id: domicile.0, record, argument }.encode_to_vec())?;
        }
        Ok(())
    }

    fn shape_of(
        &mut self,
        index: usize,
        descriptor: Option<Bytes>,
        publications: Option<usize>,
    ) -> SqlResult<Option<Arc<Shape>>> {
        let read = &self.plan.reads[index];
        if !read.is_schema_change {
            return Ok(Some(read.shape.clone()));
        }

        Ok(match self.seen.entry((index, descriptor, publications)) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(unknown) => {
                let id = read.shape.table_id();
                let table = unknown.key().1.as_ref().map(|bytes| decode_descriptor(id, bytes)).transpose()?;
                let (before, after) = self.plan.around(read.to);
                let all = before.earlier_publications(after)?;
                let earlier = publications.and_then(|at| all.get(at));
                unknown.insert(before.shape_within_commit(after, earlier, id, table)?).clone()
            }
        })
    }

    pub fn finish(mut self, window: &mut Window) -> SqlResult<()> {
        let (mut parts, mut txn, mut place) = (self.parts.drain()?, Vec::new(), Vec::new());
        while let Some((key, value)) = parts.pop()? {
            let (own_txn, rest) = key.split_at(TXN_KEY_BYTES);
            if rest[0] == CLOCK {
                if own_txn != txn {
                    (txn, place) = (own_txn.to_vec(), value);
                }
                continue;
            }

            // A number occurs at most four times for each table and domicile.
            let (mut group, mut next) = (Vec::new(), Some(value));
            while let Some(bytes) = next {
                group.push(Part::decode(Bytes::from(bytes)).map_err(SqlError::internal)?);
                next = parts.pop_of(&key)?;
            }
            if group[0].record.kind() == Kind::Truncate {
                let truncation = self.truncation(group, window);
                window.push([&place[..], rest].concat(), &truncation)?;
                continue;
            }

            for (Part { record, argument, .. }, position) in pair_updates(group).into_iter().zip(0u32..) {
                let suffix = [rest, &position.to_be_bytes()].concat();
                let key = [&place[..], &suffix[..]].concat();
                let Some(end) = argument else {
                    window.push(key, &record)?;
                    continue;
                };

                let half = |kind: Kind| Record {
                    kind: kind as i32,
                    is_split: record.kind() == Kind::Update,
                    ..record.clone()
                };
                if record.kind() == Kind::Update {
                    window.push(key, &half(Kind::Delete))?;
                }
                window.push(
                    [&place[..], &[STEP], &end.to_be_bytes(), &suffix[..]].concat(),
                    &half(Kind::Insert),
                )?;
            }
        }
        Ok(())
    }

    /// As in PostgreSQL, a truncation of only some partitions is not published under the name of their root.
    fn truncation(&self, mut group: Vec<Part>, window: &Window) -> Record {
        group.sort_by_key(|part| part.argument);
        let mut shapes: Vec<u32> = group.iter().map(|part| part.record.shapes[0]).collect();
        let shape = |index: u32| &window.shapes[index as usize];
        let table_ids: BTreeSet<u32> = shapes.iter().map(|index| shape(*index).table_id()).collect();

        // The statement's positions also count tables without a log.
        let partitioned: BTreeMap<u32, u32> =
            group.iter().flat_map(|part| part.record.partitioned_ids.clone()).collect();
        let positions: BTreeSet<u32> =
            group.iter().filter_map(|part| part.argument).chain(partitioned.keys().copied()).collect();
        let ranks = positions.iter().zip(0u32..);
        let partitioned_ids: BTreeMap<u32, u32> =
            ranks.filter_map(|(position, rank)| Some((rank, *partitioned.get(position)?))).collect();

        let record = group.swap_remove(0).record;
        let (before, after) = self.plan.around(record.at);
        let is_whole = |root_id: u32| {
            let mut leaves = before.shapes.iter().filter(|(_, leaf)| leaf.relation.id == root_id);
            leaves.all(|(id, _)| {
                table_ids.contains(id) || after.shapes.get(id).is_none_or(|leaf| leaf.relation.id != root_id)
            })
        };
        let mut root_ids = BTreeSet::new();
        shapes.retain(|index| {
            let root_id = shape(*index).relation.id;
            root_ids.insert(root_id) && (table_ids.contains(&root_id) || is_whole(root_id))
        });
        Record { shapes, partitioned_ids, ..record }
    }
}

/// Gives each update its old row and its postponement. If a row has moved, and only one of its domiciles is published, the update is an
/// insertion or a deletion.
fn pair_updates(mut group: Vec<Part>) -> Vec<Part> {
    group.sort_by_key(|part| part.domicile_id);
    let postponements: Vec<Part> = group.extract_if(.., |part| part.argument.is_some()).collect();
    let is_before = |part: &mut Part| part.record.kind() == Kind::Update && part.record.new.is_none();
    let mut befores: Vec<Part> = group.extract_if(.., is_before).collect();

    for Part { domicile_id, record, argument } in
        group.iter_mut().filter(|part| part.record.kind() == Kind::Update)
    {
        let is_own = |part: &Part| part.domicile_id == *domicile_id;
        *argument = postponements.iter().find(|part| is_own(part)).and_then(|part| part.argument);
        record.old = befores.iter().position(is_own).and_then(|own| befores.remove(own).record.old);

        // An empty key marks a row that has come from another domicile.
        if record.old.as_ref().is_some_and(|old| old.key.is_empty()) {
            record.old = befores.pop().and_then(|before| before.record.old);
            record.set_kind(if record.old.is_some() { Kind::Update } else { Kind::Insert });
        }
    }
    for mut left in befores {
        left.record.set_kind(Kind::Delete);
        group.push(left);
    }
    group
}
