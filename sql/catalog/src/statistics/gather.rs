//! One pass over the rows that a table has in one domicile, in bounded memory.
//!
//! The stored bytes of all rows go into counters and sketches. Each row draws a lot from its number, the rows with the lowest lots
//! form the sample, and only these are decoded.

use super::sketch::{Sketch, scramble};
use super::spread::Sampled;
use super::stored::{ColumnCounts, FORMAT, PartRows, PartValues, TableCounts};
use crate::row::{Fields, IndexCodec};
use crate::{CatalogError, ColumnDescriptor, TableDescriptor};
use datum::Datum;
use kv::{DomicileId, Timestamp};
use prost::Message;
use std::collections::BinaryHeap;

const SAMPLE_ROWS_MAX: usize = 30_000;
/// Wide rows make a smaller sample. Each counts with the memory that it takes when it is decoded.
const SAMPLE_BYTES_MAX: usize = 48 << 20;
/// The values of a part are one stored row. Columns that do not fit keep only their counts.
const VALUES_BYTES_MAX: usize = 1 << 20;
/// A sketch cannot tell this share of distinct values from all.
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
            let new = || Tally { column: column.clone(), present: 0, bytes: 0, sketch: Sketch::default() };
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
        })
    }

    /// Takes the next entry of the primary index.
    ///
    /// # Errors
    /// It is corrupt.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), CatalogError> {
        let tallies = &mut self.tallies;
        self.fields.each(key, value, |position, bytes| {
            if let Some(tally) = &mut tallies[position] {
                tally.present += 1;
                tally.bytes += bytes.len() as u64;
                tally.sketch.add(bytes);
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

    /// The statistics of the rows, which were read as of `at`. It calls `pause` between small steps of its work.
    pub fn finish(mut self, at: Timestamp, pause: fn()) -> (TableCounts, PartValues) {
        let (sampled_rows, columns) = self.decode_sample(pause);
        let is_whole = u64::from(sampled_rows) == self.rows;
        let mut counts = TableCounts {
            format: FORMAT,
            primary_id: self.fields.codec().index_id(),
            at,
            parts: vec![PartRows { domicile_id: self.domicile.0, rows: self.rows }],
            bytes: self.bytes,
            ..Default::default()
        };

        let (mut values, mut room) = (Vec::new(), VALUES_BYTES_MAX);
        for (tally, sampled) in self.tallies.iter().zip(columns) {
            let Some(tally) = tally else { continue };
            pause();
            let (column, sampled) = (&tally.column, Sampled::new(&tally.column, sampled));
            let distinct =
                if is_whole { sampled.distinct() } else { tally.distinct().max(sampled.distinct()) };
            counts.columns.push(ColumnCounts {
                id: column.id,
                type_oid: column.type_oid,
                typmod: column.typmod,
                present: tally.present,
                distinct,
                bytes: tally.bytes,
            });

            let found = sampled.into_values((!is_whole).then_some(distinct));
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

impl Tally {
    fn distinct(&self) -> u64 {
        let estimate = self.sketch.estimate();
        if estimate >= self.present as f64 * ALL_DISTINCT_SHARE {
            self.present
        } else {
            estimate.round() as u64
        }
    }
}
