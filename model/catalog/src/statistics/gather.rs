//! One pass over the rows that a table has in one domicile, in bounded memory.
//!
//! The stored bytes of all rows go into counters and sketches. Each row draws a lot from its number, the rows with the lowest lots
//! form the sample, and only these are decoded.
//!
//! The pass over a large table sees only some of its blocks, and the counts are extrapolated.

use super::distinct::BlockValues;
use super::sketch::{Sketch, scramble};
use super::spread::Sampled;
use super::stored::{ColumnCounts, FORMAT, PartRows, PartValues, TableCounts};
use crate::row::{Fields, IndexCodec};
use crate::{CatalogError, ColumnDescriptor, TableDescriptor};
use datum::Datum;
use kv::{DomicileId, Timestamp};
use prost::Message;
use std::collections::BinaryHeap;

pub const SAMPLE_ROWS_MAX: usize = 30_000;
/// Wide rows make a smaller sample. Each counts with the memory that it takes when it is decoded.
pub const SAMPLE_BYTES_MAX: usize = 48 << 20;
/// The values of a part are one stored row. Columns that do not fit keep only their counts.
const VALUES_BYTES_MAX: usize = 1 << 20;
/// An estimate cannot tell this share of distinct values from all.
const ALL_DISTINCT_SHARE: f64 = 0.975;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SampledRow {
    lot: u64,
    key: Vec<u8>,
    value: Vec<u8>,
}

struct Tally {
    column: ColumnDescriptor,
    present: u64,
    bytes: u64,
    sketch: Sketch,
    /// Replaces the sketch if only some blocks are read.
    of_blocks: BlockValues,
}

pub struct Gatherer {
    fields: Fields,
    domicile: DomicileId,
    /// By position; `None` for a column that is not analysed.
    tallies: Vec<Option<Tally>>,
    rows: u64,
    bytes: u64,
    sample: BinaryHeap<SampledRow>,
    sample_bytes: usize,
    /// The lowest lot that has left the sample.
    lot_limit: u64,
    /// The cluster of the current block. `None`: all rows are read.
    cluster: Option<u16>,
}

impl Gatherer {
    /// # Errors
    /// The descriptor is malformed.
    pub fn new(
        table_id: u32,
        table: &TableDescriptor,
        domicile: DomicileId,
        column_ids: &[u32],
    ) -> Result<Gatherer, CatalogError> {
        let tally = |column: &ColumnDescriptor| {
            let new = || Tally {
                column: column.clone(),
                present: 0,
                bytes: 0,
                sketch: Sketch::default(),
                of_blocks: BlockValues::default(),
            };
            column_ids.contains(&column.id).then(new)
        };
        Ok(Gatherer {
            fields: Fields::new(IndexCodec::new(table_id, table, &table.primary)?),
            domicile,
            tallies: table.columns.iter().map(tally).collect(),
            rows: 0,
            bytes: 0,
            sample: BinaryHeap::new(),
            sample_bytes: 0,
            lot_limit: u64::MAX,
            cluster: None,
        })
    }

    /// Says that the following rows are neighbours in a sampled block. Blocks that were chosen together have the same `cluster`.
    pub fn begin_block(&mut self, cluster: u16) {
        self.cluster = Some(cluster);
        self.tallies.iter_mut().flatten().for_each(|tally| tally.of_blocks.begin_block());
    }

    /// The rows that were added, and their bytes.
    pub fn added(&self) -> (u64, u64) {
        (self.rows, self.bytes)
    }

    /// Takes the next entry of the primary index.
    ///
    /// # Errors
    /// It is corrupt.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), CatalogError> {
        let (tallies, cluster) = (&mut self.tallies, self.cluster);
        self.fields.each(key, value, |position, bytes| {
            if let Some(tally) = &mut tallies[position] {
                tally.present += 1;
                tally.bytes += bytes.len() as u64;
                match cluster {
                    Some(cluster) => tally.of_blocks.add(bytes, cluster),
                    None => tally.sketch.add(bytes),
                }
            }
        })?;
        self.rows += 1;
        self.bytes += (key.len() + value.len()) as u64;

        let lot = scramble(self.rows);
        if lot < self.lot_limit {
            self.admit(SampledRow { lot, key: key.to_vec(), value: value.to_vec() });
        }
        Ok(())
    }

    fn admit(&mut self, row: SampledRow) {
        let decoded = self.tallies.len() * size_of::<Datum>();
        let bytes = |row: &SampledRow| row.key.len() + row.value.len() + decoded;
        self.sample_bytes += bytes(&row);
        self.sample.push(row);

        while (self.sample.len() > SAMPLE_ROWS_MAX || self.sample_bytes > SAMPLE_BYTES_MAX)
            && let Some(highest) = self.sample.pop()
        {
            self.sample_bytes -= bytes(&highest);
            self.lot_limit = highest.lot;
        }
    }

    /// The statistics of a part that has `scale` times the added rows, which were read as of `at`.
    /// It calls `pause` between small steps of its work.
    pub fn finish(mut self, at: Timestamp, scale: f64, pause: fn()) -> (TableCounts, PartValues) {
        let (sampled_rows, columns) = self.decode_sample(pause);
        let scaled = |count: u64| (count as f64 * scale).round() as u64;
        let is_whole = u64::from(sampled_rows) == scaled(self.rows);
        let mut counts = TableCounts {
            format: FORMAT,
            primary_id: self.fields.codec().index_id(),
            at,
            parts: vec![PartRows { domicile_id: self.domicile.0, rows: scaled(self.rows) }],
            bytes: scaled(self.bytes),
            ..Default::default()
        };

        let (mut values, mut room) = (Vec::new(), VALUES_BYTES_MAX);
        for (tally, sampled) in self.tallies.into_iter().zip(columns) {
            let Some(tally) = tally else { continue };
            pause();
            let (column, sampled) = (&tally.column, Sampled::new(&tally.column, sampled));
            let present = scaled(tally.present);
            let (estimate, common_max) = if is_whole {
                (sampled.distinct(), usize::MAX)
            } else if self.cluster.is_some() {
                let estimate = tally.of_blocks.estimate(scale, present);
                (round_distinct(estimate.distinct, present), estimate.recurring)
            } else {
                (round_distinct(tally.sketch.estimate(), present), usize::MAX)
            };
            let distinct = estimate.max(sampled.distinct());
            counts.columns.push(ColumnCounts {
                id: column.id,
                type_oid: column.type_oid,
                typmod: column.typmod,
                present,
                distinct,
                bytes: scaled(tally.bytes),
            });

            let found = sampled.into_values((!is_whole).then_some(distinct), common_max);
            if let Some(left) = room.checked_sub(found.encoded_len()) {
                room = left;
                values.push(found);
            }
        }
        (counts, PartValues { format: FORMAT, sampled_rows, columns: values })
    }

    /// The number of rows, and by position their values that are not NULL.
    fn decode_sample(&mut self, pause: fn()) -> (u32, Vec<Vec<Datum>>) {
        let wanted: Vec<bool> = self.tallies.iter().map(Option::is_some).collect();
        let (mut rows, mut columns) = (0, vec![Vec::new(); wanted.len()]);
        let mut row = vec![Datum::Null; wanted.len()];

        for sampled in std::mem::take(&mut self.sample) {
            pause();
            // A row may hold a member of an enum type that is newer than the descriptor.
            if self.fields.codec().decode(&sampled.key, &sampled.value, &wanted, &mut row).is_err() {
                continue;
            }
            rows += 1;
            for (column, value) in columns.iter_mut().zip(&mut row).filter(|(_, value)| !value.is_null()) {
                column.push(std::mem::replace(value, Datum::Null));
            }
        }
        (rows, columns)
    }
}

fn round_distinct(estimate: f64, present: u64) -> u64 {
    if estimate >= present as f64 * ALL_DISTINCT_SHARE { present } else { estimate.round() as u64 }
}
