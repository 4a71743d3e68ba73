//! Programs over stretches of a columnar copy against the same programs over entries.

use super::skip::Bounds;
use super::tests::{TABLE_ID, entry, program, rows, table};
use super::{Body, Output, Prepared, Run};
use crate::vector::random::{self, Random};
use crate::{column, segment};
use catalog::row::IndexCodec;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{Datum, Numeric, TypeId, value_format};
use planner::Scalar;
use planner::program::columnar::{Bytes, EncodedColumn, Keys, SegmentColumns, Stretch, Unreadable};
use planner::program::{End, Entry, Program};
use std::sync::Arc;

/// Positions of columns in `table`.
const INTEGER: usize = 3;
const DATE: usize = 4;
const NUMBER: usize = 6;
const TEXT: usize = 8;

struct Segment {
    keys: Keys,
    columns: Vec<EncodedColumn>,
}

impl Segment {
    fn of(entries: &[Entry]) -> Segment {
        let keys = Keys::decode(Keys::encode(entries).into()).unwrap();
        Segment { keys, columns: segment::encode(entries).unwrap() }
    }

    fn find(&self, id: u32) -> Option<&EncodedColumn> {
        self.columns.iter().find(|column| column.id == id)
    }
}

impl SegmentColumns for Segment {
    fn rows(&self) -> usize {
        self.keys.count()
    }

    fn keys(&self) -> Result<Keys, Unreadable> {
        Ok(self.keys.clone())
    }

    fn column(&self, id: u32) -> Result<Option<Bytes>, Unreadable> {
        Ok(self.find(id).map(|column| column.bytes.clone().into()))
    }

    fn summary(&self, id: u32) -> Option<&[u8]> {
        self.find(id).map(|column| &column.summary[..])
    }
}

/// Entries of the primary index in the order of their keys. `edit` gets each row with its number, which is its key.
fn numbered(table: &TableDescriptor, edit: impl Fn(i64, &mut [Datum])) -> Vec<Entry> {
    let codec = IndexCodec::new(TABLE_ID, table, &table.primary).unwrap();
    let make = |(mut row, number): (Vec<Datum>, i64)| {
        (row[0], row[1]) = (Datum::Int8(number), Datum::text("eu"));
        edit(number, &mut row);
        entry(&codec, &row)
    };
    rows(table).into_iter().cycle().zip(0..120).map(make).collect()
}

fn of_one_scale(number: i64, row: &mut [Datum]) {
    if !row[NUMBER].is_null() {
        row[NUMBER] = Datum::Numeric(Numeric::new(number * 10 - 700, 2));
    }
}

fn whole_rows(table: &TableDescriptor, filter: Option<Scalar>) -> Arc<Prepared> {
    let fetch = table.columns.iter().map(|column| column.id).collect();
    let program = program(table, &table.primary, fetch, End::Rows { limit: u64::MAX });
    Arc::new(Prepared::new(Program { filter, ..program }).unwrap())
}

fn shown(prepared: &Prepared, output: &Output) -> Vec<String> {
    let Body::Batches(batches) = Output::decode(&output.encode().unwrap()).unwrap().body else {
        panic!("no rows")
    };
    let rows = batches.iter().flat_map(|batch| column::to_rows(batch, &prepared.decoder.types).unwrap());
    rows.map(|row| format!("{row:?}")).collect()
}

/// Of the `stored` rows some are gone, and some are replaced by those of `later`, by chances in percent.
fn assert_as_entries(
    prepared: &Arc<Prepared>,
    stored: &[Entry],
    later: &[Entry],
    [gone, replaced]: [usize; 2],
) {
    let mut random = Random::new((gone + replaced) as u64);
    let (mut picks, mut changed, mut present) = (Vec::new(), Vec::new(), Vec::new());
    for (row, (old, new)) in stored.iter().zip(later).enumerate() {
        if random.percent(replaced) {
            picks.push((stored.len() + changed.len()) as u32);
            changed.push(new.clone());
            present.push(new.clone());
        } else if !random.percent(gone) {
            picks.push(row as u32);
            present.push(old.clone());
        }
    }

    let mut by_entries = Run::new(prepared.clone());
    by_entries.feed(&present).unwrap();
    let stretch = Stretch { segment: &Segment::of(stored), changed: &changed, picks: &picks };
    let (output, taken) = prepared.run_stretch(stretch, &|| false).unwrap();
    assert_eq!(taken.picks, picks.len());
    assert_eq!(shown(prepared, &output), shown(prepared, &by_entries.finish().unwrap()));
}

const CHANCES: [[usize; 2]; 5] = [[0, 0], [30, 0], [10, 20], [0, 100], [100, 0]];

#[test]
fn every_type_reads_as_in_entries_whatever_has_changed() {
    let table = table();
    let prepared = whole_rows(&table, None);
    let with_new_text = |number: i64, row: &mut [Datum]| {
        of_one_scale(number + 1, row);
        row[TEXT] = Datum::text(format!("new {}", number % 7));
    };
    let sets = [numbered(&table, |_, _| ()), numbered(&table, of_one_scale), numbered(&table, with_new_text)];

    for (stored, later) in sets.iter().flat_map(|stored| sets.iter().map(move |later| (stored, later))) {
        CHANCES.into_iter().for_each(|chances| assert_as_entries(&prepared, stored, later, chances));
    }
}

#[test]
fn a_segment_from_before_a_change_of_the_table_reads_as_its_rows_do() {
    let mut table = table();
    table.indexes.clear();
    let before = numbered(&table, of_one_scale);

    // Each column gets a twin, which is the second row's value in all rows that lack it.
    let values = rows(&table).remove(1);
    let twins = table.columns.iter().zip(&values).zip(100..).map(|((column, value), id)| {
        let mut missing = Vec::new();
        value_format::encode(&mut missing, value);
        ColumnDescriptor { id, missing_value: Some(missing.into()), ..column.clone() }
    });
    let twins: Vec<_> = twins.collect();
    let mut wider = table.clone();
    wider.columns.extend(twins);

    let codec = IndexCodec::new(TABLE_ID, &wider, &wider.primary).unwrap();
    let twice = |(row, old): (Vec<Datum>, &Entry)| Entry {
        key: old.key.clone(),
        ..entry(&codec, &[&row[..], &row[..]].concat())
    };
    let after: Vec<Entry> = rows(&table).into_iter().cycle().zip(&before).map(twice).collect();
    let mixed: Vec<Entry> = (0..before.len()).map(|row| [&before, &after][row % 2][row].clone()).collect();

    wider.columns.retain(|column| column.id <= 2 || !column.id.is_multiple_of(3));
    let prepared = whole_rows(&wider, None);
    for stored in [&before, &mixed] {
        CHANCES.into_iter().for_each(|chances| assert_as_entries(&prepared, stored, &after, chances));
    }
}

#[test]
fn a_segment_is_skipped_only_if_none_of_its_rows_passes() {
    let table = table();
    let value = |at: usize, number: i64| match at {
        INTEGER => (TypeId::INT4, Datum::Int4(number as i32)),
        DATE => (TypeId::DATE, Datum::Date(number as i32)),
        NUMBER => (TypeId::NUMERIC, Datum::Numeric(Numeric::new(number, 1))),
        _ => (TypeId::TEXT, Datum::text(format!("{:04}", number + 100))),
    };
    let shifted = |by: i64| {
        numbered(&table, |number, row| {
            for at in [INTEGER, DATE, NUMBER, TEXT] {
                row[at] = if number % 9 == 4 { Datum::Null } else { value(at, number + by).1 };
            }
        })
    };
    let (stored, later) = (shifted(0), shifted(100));
    let segment = Segment::of(&stored);

    for (at, name) in [INTEGER, DATE, NUMBER, TEXT]
        .into_iter()
        .flat_map(|at| ["<", "<=", "=", ">=", ">"].map(|name| (at, name)))
    {
        for number in [-1, 0, 119, 120] {
            let (ty, constant) = value(at, number);
            let args = vec![Scalar::column(at, ty), Scalar::constant(constant, ty)];
            let filter =
                Scalar::Operator { operator: random::operator(name, ty, ty), args, ty: TypeId::BOOL.plain() };
            let prepared = whole_rows(&table, Some(filter.clone()));

            let mut run = Run::new(prepared.clone());
            run.feed(&stored).unwrap();
            let may_hold = Bounds { decoder: &prepared.decoder, segment: &segment }.may_hold(&filter);
            assert_eq!(may_hold, run.finish().unwrap().passed > 0, "column {at} {name} {number}");
            assert_as_entries(&prepared, &stored, &later, [10, 20]);
        }
    }
}
