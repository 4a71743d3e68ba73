//! Blocks of columns against the row codec, over every kind of index and column.

use super::{Body, Columns, Output, Prepared, Run};
use crate::{ExecError, column, lean};
use arrow::array::ArrayRef;
use catalog::descriptor::{EnumMember, UsedEnum};
use catalog::row::{IndexCodec, Layout};
use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, Partition, TableDescriptor};
use datum::{Datum, EvalContext, SqlType, TypeId, text_format, value_format};
use planner::Scalar;
use planner::plan::{AggregateCall, AggregateFunction, SortKey};
use planner::program::{End, Entry, KeyFilter, Program};
use std::sync::Arc;

pub(super) const TABLE_ID: u32 = 100;
const MOOD: TypeId = TypeId(16_400);
const REGION_ID: u32 = 2;

/// A column's id is its place here, from 1. The first two make the primary key and the region.
const COLUMNS: [(TypeId, [&str; 3]); 16] = [
    (TypeId::INT8, ["0", "-9223372036854775808", "9223372036854775807"]),
    (TypeId::TEXT, ["eu", "us", "eu"]),
    (TypeId::INT2, ["-32768", "0", "32767"]),
    (TypeId::INT4, ["-1", "2147483647", "128"]),
    (TypeId::DATE, ["-infinity", "1999-12-31", "infinity"]),
    (TypeId::TIMESTAMPTZ, ["2020-01-01 12:00+02", "infinity", "1900-01-01 00:00Z"]),
    (TypeId::NUMERIC, ["1.10", "NaN", "123456789012345678901234567890.5"]),
    (TypeId::FLOAT8, ["-0", "NaN", "1e300"]),
    (
        TypeId::TEXT,
        ["", "é", "a text that is long enough to need a second byte for its length, if it is repeated"],
    ),
    (TypeId::BPCHAR, ["a  ", "a", " "]),
    (TypeId::BYTEA, ["\\x00ff", "", "\\x00"]),
    (TypeId::BOOL, ["t", "f", "t"]),
    (TypeId::UUID, ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"; 3]),
    (TypeId::INT4_ARRAY, ["{}", "{1,NULL}", "{3}"]),
    (MOOD, ["sad", "ok", "ok"]),
    (TypeId(MOOD.0 + 1), ["{sad}", "{ok,NULL}", "{}"]),
];

pub(super) fn table() -> TableDescriptor {
    let column = |((ty, _), id): (&(TypeId, _), u32)| ColumnDescriptor {
        id,
        type_oid: ty.0,
        typmod: -1,
        ..Default::default()
    };
    let part = |region: &str, domicile_id| Partition { region: region.into(), domicile_id, closed: false };
    let index = |id: u32, keys: &[u32]| IndexDescriptor {
        id,
        unique: id.is_multiple_of(2),
        columns: keys
            .iter()
            .map(|&column_id| IndexColumn {
                column_id,
                descending: id.is_multiple_of(5),
                nulls_reversed: id.is_multiple_of(3),
                ..Default::default()
            })
            .collect(),
        stored_column_ids: vec![7, 9],
        partitions: vec![part("eu", 20), part("us", 21)],
        region_column_id: REGION_ID,
        ..Default::default()
    };
    let member = |place: &str, label: &str| EnumMember { place: place.into(), label: label.into() };

    let keys = (3..=16).flat_map(|id| [vec![id], vec![4, id], vec![id, 3, REGION_ID]]);
    TableDescriptor {
        columns: COLUMNS.iter().zip(1..).map(column).collect(),
        primary: IndexDescriptor { stored_column_ids: vec![], ..index(1, &[1]) },
        indexes: keys.zip(2..).map(|(keys, id)| index(id, &keys)).collect(),
        enums: vec![UsedEnum {
            type_id: MOOD.0,
            members: vec![member("8", "sad"), member("P", "ok")],
            definition: None,
        }],
        ..Default::default()
    }
}

/// Every value of every column, and NULLs in changing places.
pub(super) fn rows(table: &TableDescriptor) -> Vec<Vec<Datum>> {
    let mut ctx = EvalContext::default();
    ctx.enums.insert(table.enums[0].enum_type());
    let value = |row: usize, at: usize| {
        let (ty, texts) = COLUMNS[at];
        let text = texts[row % 3].repeat(if at == 8 { 2 } else { 1 });
        let is_null = at >= 2 && row >= 3 && (row + at).is_multiple_of(4);
        if is_null { Datum::Null } else { text_format::input(ty.plain(), &text, &ctx).unwrap() }
    };
    (0..15).map(|row| (0..COLUMNS.len()).map(|at| value(row, at)).collect()).collect()
}

pub(super) fn entry(codec: &IndexCodec, row: &[Datum]) -> Entry {
    Entry { key: codec.encode_key(row).unwrap(), value: codec.encode_value(row) }
}

fn entries(table: &TableDescriptor, index: &IndexDescriptor) -> Vec<Entry> {
    let codec = IndexCodec::new(TABLE_ID, table, index).unwrap();
    rows(table).iter().map(|row| entry(&codec, row)).collect()
}

pub(super) fn program(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    fetch: Vec<u32>,
    end: End,
) -> Program {
    Program {
        layout: Layout::new(TABLE_ID, table, index, &fetch),
        output: (0..fetch.len()).collect(),
        fetch,
        key_filters: Vec::new(),
        filter: None,
        projections: Vec::new(),
        end,
        settings: EvalContext::default(),
    }
}

/// Runs a program as a cell does, and reads its output as the gateway does.
fn answer(program: &Program, entries: &[Entry]) -> Vec<Vec<Datum>> {
    let received = planner::wire::decode(&planner::wire::encode(program).unwrap()).unwrap();
    let types: Vec<SqlType> = received.fetched_types().unwrap();
    let mut run = Run::new(Arc::new(Prepared::new(received).unwrap()));
    run.feed(entries).unwrap();

    let bytes = run.finish().unwrap().encode().unwrap();
    let Body::Batches(batches) = Output::decode(&bytes).unwrap().body else { panic!("no rows") };
    batches.iter().flat_map(|batch| column::to_rows(batch, &types).unwrap()).collect()
}

fn assert_reads_as_the_row_codec(table: &TableDescriptor, index: &IndexDescriptor, entries: &[Entry]) {
    let codec = IndexCodec::new(TABLE_ID, table, index).unwrap();
    let covered: Vec<usize> = (0..table.columns.len()).filter(|at| codec.covers(*at)).collect();
    let alone = covered.iter().map(|at| vec![*at]);
    for positions in alone.chain([covered.iter().rev().copied().collect(), Vec::new()]) {
        let expected = entries.iter().map(|entry| {
            let mut row = vec![Datum::Null; table.columns.len()];
            codec.decode(&entry.key, &entry.value, &vec![true; row.len()], &mut row).unwrap();
            positions.iter().map(|at| row[*at].clone()).collect::<Vec<_>>()
        });

        let fetch = positions.iter().map(|at| table.columns[*at].id).collect();
        let read = answer(&program(table, index, fetch, End::Rows { limit: u64::MAX }), entries);
        let expected: Vec<_> = expected.collect();
        assert_eq!(format!("{read:?}"), format!("{expected:?}"), "index {}, columns {positions:?}", index.id);
    }
}

#[test]
fn columns_read_as_rows_do() {
    let table = table();
    for index in table.all_indexes() {
        assert_reads_as_the_row_codec(&table, index, &entries(&table, index));
    }
}

#[test]
fn rows_from_before_a_change_read_missing_values_and_skip_dropped_columns() {
    let mut table = table();
    let entries = entries(&table, &table.primary);
    table.indexes.clear();
    let values = rows(&table).remove(1);
    let added = table.columns.iter().zip(&values).zip(100..).map(|((column, value), id)| {
        let mut missing = Vec::new();
        value_format::encode(&mut missing, value);
        ColumnDescriptor { id, missing_value: Some(missing.into()), ..column.clone() }
    });
    let added: Vec<_> = added.collect();
    table.columns.retain(|column| column.id <= REGION_ID || column.id.is_multiple_of(2));
    table.columns.extend(added);

    assert_reads_as_the_row_codec(&table, &table.primary, &entries);
}

#[test]
fn the_first_rows_are_those_of_a_stable_sort() {
    let table = table();
    let (entries, rows) = (entries(&table, &table.primary), rows(&table));
    for (at, (ty, _)) in COLUMNS.iter().enumerate() {
        for (descending, nulls_first) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut order: Vec<usize> = (0..rows.len()).collect();
            order.sort_by(|a, b| {
                datum::compare::compare_ordered(*ty, &rows[*a][at], &rows[*b][at], descending, nulls_first)
            });
            order[..6].sort_unstable();
            let expected: Vec<_> = order[..6].iter().map(|row| &rows[*row]).collect();

            let keys = vec![SortKey { expr: Scalar::column(at, *ty), descending, nulls_first }];
            let program = program(&table, &table.primary, (1..=16).collect(), End::First { keys, count: 6 });
            assert_eq!(format!("{:?}", answer(&program, &entries)), format!("{expected:?}"), "{ty}");
        }
    }
}

#[test]
fn a_damaged_entry_is_an_error() {
    let table = table();
    let program = program(&table, &table.primary, (1..=16).collect(), End::Rows { limit: u64::MAX });
    let prepared = Arc::new(Prepared::new(program).unwrap());
    let whole = entries(&table, &table.primary).remove(1);

    let cut = Entry { value: whole.value.slice(..whole.value.len() - 1), ..whole.clone() };
    let other_index = Entry { key: whole.key.slice(1..), ..whole };
    for damaged in [cut, other_index] {
        assert!(Run::new(prepared.clone()).feed(&[damaged]).is_err());
    }
}

struct Segment(Vec<ArrayRef>);

impl Columns for Segment {
    fn column(&self, fetched: usize) -> Result<ArrayRef, ExecError> {
        Ok(self.0[fetched].clone())
    }
}

/// The rows or the states of an output, as text.
fn shown(run: Run, types: &[SqlType]) -> String {
    match Output::decode(&run.finish().unwrap().encode().unwrap()).unwrap().body {
        Body::States(groups) => format!("{:?}", crate::aggregate::decode_states(&groups).unwrap()),
        Body::Batches(batches) => {
            assert!(
                batches.iter().all(|batch| *batch.schema_ref() == column::schema(types)),
                "a lean column has left"
            );
            format!(
                "{:?}",
                batches.iter().flat_map(|batch| column::to_rows(batch, types).unwrap()).collect::<Vec<_>>()
            )
        }
    }
}

#[test]
fn lean_columns_give_the_output_of_entries() {
    const NUMBER: usize = 6;
    const TEXTS: [usize; 4] = [1, 8, 9, 14];
    let table = table();
    let types: Vec<SqlType> = COLUMNS.iter().map(|(ty, _)| ty.plain()).collect();
    let mut rows: Vec<Vec<Datum>> = rows(&table).into_iter().cycle().take(300).collect();
    for (number, row) in rows.iter_mut().enumerate().filter(|(_, row)| !row[NUMBER].is_null()) {
        row[NUMBER] = Datum::Numeric(datum::Numeric::new(number as i64 * 10 - 700, 2));
    }

    let codec = IndexCodec::new(TABLE_ID, &table, &table.primary).unwrap();
    let batch = column::to_batch(&column::schema(&types), &types, &rows).unwrap();
    let segment =
        Segment(batch.columns().iter().zip(&types).map(|(values, ty)| lean::packed(values, ty.id)).collect());
    assert!(TEXTS.iter().chain([&NUMBER]).all(|at| lean::is_lean(segment.0[*at].as_ref())));

    let column = |at: usize| Scalar::column(at, types[at]);
    let sum =
        datum::aggregates::by_name("sum").iter().copied().find(|sum| sum.args == [TypeId::NUMERIC]).unwrap();
    let (function, args, ty) = (AggregateFunction::Registered(sum), vec![column(NUMBER)], types[NUMBER]);
    let calls =
        vec![AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty }];
    let ends = [
        End::Rows { limit: u64::MAX },
        End::Rows { limit: 7 },
        End::First {
            keys: vec![SortKey { expr: column(NUMBER), descending: true, nulls_first: false }],
            count: 5,
        },
        End::Groups { groups: TEXTS.map(column).to_vec(), calls: calls.clone() },
        End::Groups { groups: vec![column(9)], calls },
    ];
    let keys = Arc::new(KeyFilter::of_hashes(&[KeyFilter::hash_bytes(b"eu")]));

    for end in ends {
        for (step, key_filters) in [(1, Vec::new()), (2, Vec::new()), (1, vec![(1, keys.clone())])] {
            let program =
                Program { key_filters, ..program(&table, &table.primary, (1..=16).collect(), end.clone()) };
            let prepared = Arc::new(Prepared::new(program).unwrap());
            let chosen: Vec<u32> = (3..300).step_by(step).collect();
            let entries: Vec<Entry> = chosen.iter().map(|at| entry(&codec, &rows[*at as usize])).collect();

            let (mut by_entries, mut by_columns) = (Run::new(prepared.clone()), Run::new(prepared));
            by_entries.feed(&entries).unwrap();
            assert_eq!(by_columns.feed_columns(&segment, &chosen).unwrap(), chosen.len());
            assert_eq!(shown(by_columns, &types), shown(by_entries, &types));
        }
    }
}
