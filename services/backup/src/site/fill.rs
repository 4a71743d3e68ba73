//! Restores or clones the rows and the sequences of one domicile.
//!
//! ```text
//! layers -> merged to the moment -> new ids -> sorted blocks -> ingested, some at a time
//! ```
//! Secondary indexes that the layers lack, or that are computed from OIDs, are built from the restored rows afterwards.
//! So are those of the tables from which erased rows are left out.

use super::counters::Counter;
use super::eraser::Eraser;
use super::origin::{Medium, Origin, Row};
use super::stored::Stored;
use super::write::split_at;
use crate::context::Context;
use crate::failure::without_values;
use crate::order::{Answer, Order, Part};
use crate::remarks::listing;
use crate::transplant::Transplant;
use crate::{history, records, selection};
use catalog::{Descriptor, DescriptorKind, Feature, reserved};
use kv::request::Ingest;
use kv::{DomicileId, Key, Span, Timestamp, key};
use planner::TableRef;
use runtime::background::Class;
use schema::Report;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tables::crossings::{Crossing, Marks};
use tables::error::{SqlError, SqlResult};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use txn::Db;

/// A block ends with the row that passes this.
const BLOCK_BYTES: usize = 3 << 20;
const LOTS_IN_FLIGHT_MAX: usize = 3;
/// A batch with more bytes has a very large row, and is written before the next one is read.
const CONCURRENT_LOT_BYTES_MAX: usize = 8 << 20;
const KEEP_POSITION_EVERY: Duration = Duration::from_secs(5);
/// Ranges are cut ahead at this size, if the domicile would have so many. A smaller one stays whole, as it would if it had grown.
const RANGE_BYTES: u64 = 96 << 20;
const RANGES_MIN: usize = 6;

/// Rows with their new keys.
#[derive(Default)]
struct Lot {
    blocks: Vec<Ingest>,
    /// Each of these is written by a transaction.
    transactional: Vec<Row>,
}

struct Filling<'a> {
    cx: &'a Context,
    part: &'a Part,
    origin: Origin,
    transplant: Arc<Transplant>,
    new: DomicileId,
    eraser: Option<Arc<Eraser>>,
    /// Until the upgrade to 0.11 is finished, a cell may refuse a block with a larger row, so a transaction writes that row.
    ingested_row_bytes_max: usize,
}

/// Fills a domicile from a backup.
pub async fn fill(cx: &Context, order: &Order, part: &Part, report: &Report) -> SqlResult<Answer> {
    let _turn = cx.turn_at(&order.site).await;
    let stored = Stored::open(cx, order, part.moment).await?;
    let (descriptors, transplant) = stored.transplant(part).await?;

    let old = DomicileId(part.domicile_id);
    let layers = stored.layers_of(old);
    report.set_left(layers.iter().map(|layer| layer.versions).sum());
    let medium = Medium::Backup { stack: Box::new(stored.stack(old).await?), stored: Box::new(stored) };

    let answer = Filling::new(cx, part, medium, transplant)?.run(order, descriptors, report).await?;
    Ok(Answer { bytes: layers.iter().map(|layer| layer.stored_bytes).sum(), ..answer })
}

/// Fills a domicile from the source of a clone.
pub async fn copy(cx: &Context, order: &Order, part: &Part, report: &Report) -> SqlResult<Answer> {
    let _turn = cx.turn_at(&order.site).await;
    let descriptors = history::descriptors_at(&cx.db, part.destination.source_id, part.moment).await?;
    let transplant = selection::transplant(&descriptors, &part.destination, &part.options, &part.roles)?.1;
    let filling = Filling::new(cx, part, Medium::Database(cx.db.clone()), Arc::new(transplant))?;
    filling.run(order, descriptors, report).await
}

/// How far a restore has come with a domicile.
#[derive(Clone, PartialEq, prost::Message)]
struct Position {
    /// All lesser keys of the backup are in.
    #[prost(bytes = "bytes", tag = "1")]
    next: Key,
    #[prost(uint64, tag = "2")]
    rows: u64,
    /// The old spans of the indexes that are built from the rows.
    #[prost(message, repeated, tag = "3")]
    absent: Vec<Span>,
    /// The new tables for which that is done.
    #[prost(uint32, repeated, tag = "4")]
    built: Vec<u32>,
}

impl<'a> Filling<'a> {
    fn new(cx: &'a Context, part: &'a Part, medium: Medium, transplant: Arc<Transplant>) -> SqlResult<Self> {
        let new = part.destination.domiciles.get(&part.domicile_id);
        let new = new.ok_or_else(|| SqlError::internal("a domicile without its new one"))?;
        let origin = Origin { domicile: DomicileId(part.domicile_id), moment: part.moment, medium };
        Ok(Filling {
            cx,
            part,
            origin,
            transplant,
            new: DomicileId(*new),
            eraser: None,
            ingested_row_bytes_max: BLOCK_BYTES,
        })
    }

    async fn run(
        mut self,
        order: &Order,
        descriptors: Vec<Descriptor>,
        report: &Report,
    ) -> SqlResult<Answer> {
        self.eraser = Box::pin(Eraser::with_values(self.cx, order, self.part, &descriptors)).await?;
        let (db, at) = (&self.cx.db, self.part.at);
        if schema::cluster_version(db).await?.allows(Feature::LargestRows) {
            self.ingested_row_bytes_max = kv::VALUE_BYTES_MAX;
        }
        db.clock().reach(at).await;
        let filled = async {
            let remarks = self.counters(&descriptors).await?;
            self.statistics(&descriptors).await?;
            Box::pin(self.exports()).await?;
            drop(descriptors);
            self.rows(report).await.map(|rows| Answer { rows, remarks, ..Default::default() })
        };
        let answer = txn::history::keep(db, at, Box::pin(filled)).await?;
        report.set_left(0);
        Ok(answer)
    }

    /// Returns their number.
    async fn rows(&self, report: &Report) -> SqlResult<u64> {
        let mut position: Position =
            records::get(&self.cx.db, self.position_key()).await?.unwrap_or_default();

        // The bucket may have got a copy of an index since an earlier attempt has passed it by.
        let has_erased = |span: &Span| {
            self.eraser.as_ref().is_some_and(|eraser| eraser.concerns(span))
                && self.transplant.secondary_index(span).is_some()
        };
        let is_absent = |span: &Span| {
            position.absent.contains(span)
                || self.origin.lacks_index(&self.transplant, span)
                || has_erased(span)
        };
        let (absent, spans): (Vec<Span>, Vec<Span>) =
            self.transplant.spans(self.origin.domicile).into_iter().partition(is_absent);
        if absent != position.absent {
            (position.absent, position.built) = (absent, Vec::new());
        }

        self.ingest(spans, &mut position, report).await?;
        self.build_absent(&mut position, report).await?;
        Ok(position.rows)
    }

    fn position_key(&self) -> Key {
        records::position_key(self.new, self.part.job_id)
    }

    /// Replicas of GLOBAL rows that lack the last blocks may still serve the present. This write returns when that time has passed.
    async fn keep(&self, position: &Position) -> SqlResult<()> {
        self.cx.db.put(self.position_key(), prost::Message::encode_to_vec(position)).await?;
        Ok(())
    }

    async fn build_absent(&self, position: &mut Position, report: &Report) -> SqlResult<()> {
        let mut indexes = BTreeMap::<u32, Vec<u32>>::new();
        for (table_id, index_id) in
            position.absent.iter().filter_map(|span| self.transplant.secondary_index(span))
        {
            indexes.entry(table_id).or_default().push(index_id);
        }
        indexes.retain(|table_id, _| !position.built.contains(table_id));

        for (id, index_ids) in indexes {
            let descriptor = self.transplant.table(id).expect("the table of a restored index is restored");
            let table = TableRef { id, version: 0, descriptor: Arc::new(descriptor.clone()) };
            let built = schema::fill_closed(&self.cx.db, &table, &index_ids, self.new, report).await;
            built.map_err(|error| without_values("the build of an index", id, error))?;

            position.built.push(id);
            self.keep(position).await?;
        }
        Ok(())
    }

    /// Ingests what the origin has of `spans`, from the position on.
    async fn ingest(&self, spans: Vec<Span>, position: &mut Position, report: &Report) -> SqlResult<()> {
        let db = &self.cx.db;
        let mut cuts = VecDeque::from(self.origin.split_points(&spans, RANGE_BYTES)?);
        if cuts.len() + 1 < RANGES_MIN {
            cuts.clear();
        }
        cuts.retain(|cut| *cut >= position.next);

        let mut rows = self.origin.read_watched(split_at(spans, &position.next).1, report.hindered.clone());
        let (mut writing, mut kept) = (VecDeque::new(), Instant::now());
        let throttle = report.throttle(db);
        loop {
            let gathered = rows.next_batch().await?;
            let is_last = gathered.is_none();
            let bytes: usize = gathered.iter().flat_map(|(old, _)| old).map(|(_, value)| value.len()).sum();
            if let Some((old, end)) = gathered {
                let (passed, count) = (cuts.partition_point(|cut| *cut <= old[0].0), old.len() as u64);
                let (transplant, eraser, at) = (self.transplant.clone(), self.eraser.clone(), self.part.at);
                let row_bytes_max = self.ingested_row_bytes_max;
                let pack = move || {
                    new_rows(&transplant, eraser.as_deref(), old)
                        .map(|rows| blocks_of(rows, at, row_bytes_max))
                };
                let lot = Class::Background.run(pack).await?;
                if passed > 0 {
                    cuts.drain(..passed);
                    self.cut_before(&lot).await?;
                }

                let written: Vec<Span> = lot.blocks.iter().map(|block| block.span.clone()).collect();
                throttle.admit(&written).await;
                let write = write(db.clone(), lot, at, Closed::of(self.part));
                writing.push_back((AbortOnDropHandle::new(tokio::spawn(write)), end, count));
            }

            let writing_max =
                if is_last || bytes > CONCURRENT_LOT_BYTES_MAX { 1 } else { LOTS_IN_FLIGHT_MAX };
            while writing.len() >= writing_max {
                let Some((written, end, count)) = writing.pop_front() else { break };
                written.await.map_err(SqlError::internal)??;
                (position.next, position.rows) = (end, position.rows + count);
                report.advance(count);
            }

            if is_last || kept.elapsed() >= KEEP_POSITION_EVERY {
                self.keep(position).await?;
                kept = Instant::now();
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// Lets a range begin with a lot. Tables of a group share their boundaries, which is left to the cells.
    async fn cut_before(&self, lot: &Lot) -> SqlResult<()> {
        let Some(first) = lot.blocks.first().map(|block| block.span.start.clone()) else { return Ok(()) };
        let table_id = key::split_prefix(&first).map_or(0, |(_, table_id, _, _)| table_id);
        if self.transplant.table(table_id).is_some_and(|table| table.group().is_none()) {
            schema::cuts::split_until(&self.cx.db, &BTreeSet::from([first]), Some(Timestamp::ZERO)).await?;
        }
        Ok(())
    }

    /// Copies the common values and histograms, which are row data. A backup has none, and they could show erased rows.
    async fn statistics(&self, descriptors: &[Descriptor]) -> SqlResult<()> {
        let (Medium::Database(db), None) = (&self.origin.medium, &self.eraser) else { return Ok(()) };
        let mut tables = self.transplant.table_pairs(descriptors);
        tables.retain(|table| table.keeps_values_in(self.origin.domicile));

        let keys: Vec<Key> = tables.iter().map(|table| table.old_values_key(self.origin.domicile)).collect();
        let stored = records::reader(db, self.part.moment).get_many(&keys).await?;
        let mut rows: Vec<Row> = tables
            .iter()
            .zip(stored)
            .filter_map(|(table, values)| table.values_row(values?, self.new))
            .collect();
        rows.sort();
        let lot = blocks_of(rows, self.part.at, self.ingested_row_bytes_max);
        write(db.clone(), lot, self.part.at, Closed::of(self.part)).await
    }

    /// Marks the tables that hold exported values, for residency reports.
    async fn exports(&self) -> SqlResult<()> {
        let (destination, domicile) = (&self.part.destination, self.origin.domicile);
        let old = Marks { kind: Crossing::Export, database_id: destination.source_id, domicile };
        let ids = match &self.origin.medium {
            Medium::Backup { stored, .. } => stored.exported_table_ids(domicile)?,
            Medium::Database(db) => old.table_ids(&records::reader(db, self.part.moment)).await?,
        };
        let ids: BTreeSet<u32> = ids.into_iter().filter_map(|id| self.transplant.new_id(id)).collect();

        let new = Marks { database_id: destination.database_id, domicile: self.new, ..old };
        for id in ids {
            new.commit(&self.cx.db, id).await?;
        }
        Ok(())
    }

    /// Restores the sequences, and returns remarks on them.
    async fn counters(&self, descriptors: &[Descriptor]) -> SqlResult<Vec<String>> {
        let mut counters = BTreeMap::new();
        for Descriptor { id, kind, .. } in descriptors {
            if let Some(DescriptorKind::Sequence(sequence)) = kind
                && sequence.domicile_id == self.origin.domicile.0
                && let Some(new_id) = self.transplant.new_id(*id)
            {
                counters.insert(
                    reserved::sequence_key(self.origin.domicile, *id),
                    (Counter::of(sequence), new_id, &sequence.name),
                );
            }
        }
        if counters.is_empty() {
            return Ok(Vec::new());
        }

        let mut by_key: BTreeMap<Key, &mut Counter> =
            counters.iter_mut().map(|(key, (counter, ..))| (key.clone(), counter)).collect();
        self.origin.read_counters(&mut by_key).await?;

        let (mut rows, mut advanced, mut set) = (Vec::new(), Vec::new(), Vec::new());
        for (counter, new_id, name) in counters.into_values() {
            advanced.extend(counter.is_advanced.then_some(name));
            set.extend(counter.was_set.then_some(name));
            rows.extend(counter.value.map(|value| (reserved::sequence_key(self.new, new_id), value)));
        }

        // Backups already follow the counters of an open database, and would miss a version that is ingested into the past.
        let closed = Closed::of(self.part);
        let lot = match closed {
            Closed::Database { .. } => blocks_of(rows, self.part.at, self.ingested_row_bytes_max),
            Closed::Table { .. } => Lot { blocks: Vec::new(), transactional: rows },
        };
        write(self.cx.db.clone(), lot, self.part.at, closed).await?;

        let set = listing("sequences were set just after the restored time, which is undone", set);
        Ok(set.into_iter().chain(listing("sequences skip values", advanced)).collect())
    }
}

/// How the catalog shows that clients cannot reach the restored rows yet.
#[derive(Clone, Copy)]
enum Closed {
    Database {
        id: u32,
        job_id: u64,
    },
    /// This table has no descriptor.
    Table {
        id: u32,
    },
}

impl Closed {
    fn of(part: &Part) -> Closed {
        match part.destination.table_ids.first() {
            Some(id) => Closed::Table { id: *id },
            None => Closed::Database { id: part.destination.database_id, job_id: part.job_id },
        }
    }

    async fn holds(self, txn: &txn::Transaction) -> SqlResult<bool> {
        let (Closed::Database { id, .. } | Closed::Table { id }) = self;
        let stored = txn.get(reserved::descriptor_key(id)).await?;
        let Closed::Database { job_id, .. } = self else { return Ok(stored.is_none()) };
        let kind = Descriptor::decode_checked(id, &stored.unwrap_or_default())?.kind;
        Ok(matches!(kind, Some(DescriptorKind::Database(database)) if database.restoring_job_id == job_id))
    }
}

/// Returns the rows that are not erased, sorted by their new keys.
fn new_rows(transplant: &Transplant, eraser: Option<&Eraser>, mut old: Vec<Row>) -> SqlResult<Vec<Row>> {
    if let Some(eraser) = eraser {
        old = eraser.filter(old)?;
    }
    let mut rows = Vec::with_capacity(old.len());
    for (key, value) in &old {
        rows.extend(transplant.row(key, value)?);
        runtime::background::step();
    }
    rows.sort_by(|a: &Row, b: &Row| a.0.cmp(&b.0));
    Ok(rows)
}

/// `rows` are sorted.
fn blocks_of(mut rows: Vec<Row>, at: Timestamp, row_bytes_max: usize) -> Lot {
    let large = rows.extract_if(.., |(_, value)| value.len() > row_bytes_max).collect();
    let (mut blocks, mut start, mut bytes) = (Vec::new(), 0, 0);
    for (position, (key, value)) in rows.iter().enumerate() {
        bytes += key.len() + value.len();
        if bytes >= BLOCK_BYTES || position + 1 == rows.len() {
            let block = Ingest::new(rows[start..=position].iter().map(|(key, value)| (key, value)), at);
            blocks.extend(block.map(|block| Ingest { is_uncontested: true, ..block }));
            (start, bytes) = (position + 1, 0);
        }
    }
    Lot { blocks, transactional: large }
}

async fn write(db: Db, lot: Lot, at: Timestamp, closed: Closed) -> SqlResult<()> {
    for block in lot.blocks {
        db.ingest(block, at).await?;
    }

    // These get the timestamp of their commit, so it must come before the database opens.
    for (key, value) in &lot.transactional {
        records::transact(&db, |txn| {
            Box::pin(async move {
                if !closed.holds(&txn).await? {
                    return Err(crate::failure::not_now("the restore has ended"));
                }
                Ok(txn.put(key.clone(), value.clone()).await?)
            })
        })
        .await?;
    }
    Ok(())
}
