//! Sketches, samples and the stored form of statistics.

use super::sketch::{Sketch, scramble};
use super::*;
use crate::row::IndexCodec;
use crate::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor, reserved};
use datum::{Datum, TypeId, value_format};
use kv::{DomicileId, Timestamp};
use prost::Message;

const TABLE: u32 = 20_000;

/// The first column is the key.
fn table(types: &[TypeId]) -> TableDescriptor {
    let column =
        |(id, ty): (u32, &TypeId)| ColumnDescriptor { id, type_oid: ty.0, typmod: -1, ..Default::default() };
    let key = IndexColumn { column_id: 1, ..Default::default() };
    let primary = IndexDescriptor { id: 1, columns: vec![key], domicile_id: 16, ..Default::default() };
    TableDescriptor { columns: (1..).zip(types).map(column).collect(), primary, ..Default::default() }
}

/// Writes rows as one version of a table, and analyses them as another.
fn gather(
    [written, read]: [&TableDescriptor; 2],
    rows: impl Iterator<Item = Vec<Datum>>,
) -> (TableCounts, PartValues) {
    let codec = IndexCodec::new(TABLE, written, &written.primary).unwrap();
    let ids: Vec<u32> = read.columns.iter().map(|column| column.id).collect();
    let mut gatherer = Gatherer::new(TABLE, read, DomicileId(16), &ids).unwrap();
    rows.for_each(|row| gatherer.add(&codec.encode_key(&row).unwrap(), &codec.encode_value(&row)).unwrap());
    gatherer.finish(Timestamp::new(7, 0), 1.0, || ())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn a_sketch_is_close_at_every_size() {
    let (mut sketch, mut bytes) = (Sketch::default(), Vec::new());
    for number in 1..=1_500_000 {
        bytes.clear();
        value_format::encode(&mut bytes, &Datum::Int8(number * 32));
        sketch.add(&bytes);
        if [1, 25, 1_000, 20_000, 45_000, 52_000, 200_000, 1_500_000].contains(&number) {
            let estimate = sketch.estimate();
            assert!((estimate / number as f64 - 1.0).abs() < 0.03, "{estimate} for {number}");
        }
    }
}

#[test]
fn a_large_table_with_clustered_and_skewed_columns_is_described_well() {
    let table = table(&[TypeId::INT4; 4]);
    let row = |n: i32| {
        let skewed = Datum::Int4(if n % 5 == 0 { -1 } else { n });
        vec![
            Datum::Int4(n),
            Datum::Int4(n / 4),
            skewed,
            if n % 4 == 0 { Datum::Int4(n % 3) } else { Datum::Null },
        ]
    };
    let (counts, values) = gather([&table; 2], (0..200_000).map(row));
    assert_eq!((counts.rows(), values.sampled_rows), (200_000, 30_000));
    let [key, clustered, _, sparse] = counts.columns[..] else { panic!("{counts:?}") };
    assert_eq!((key.distinct, sparse.distinct, sparse.present), (200_000, 3, 50_000));
    assert!(clustered.distinct.abs_diff(50_000) < 1_500, "{clustered:?}");

    let spread = |at: usize| Spread::of(&table, &table.columns[at], &[(200_000, &values)]).unwrap();
    assert_eq!((spread(1).common.len(), spread(3).common.len(), spread(3).histogram.len()), (0, 3, 0));
    let [(Datum::Int4(-1), fraction)] = spread(2).common[..] else { panic!("{:?}", spread(2).common) };
    assert!((fraction - 0.2).abs() < 0.01, "{fraction}");

    let bounds = spread(0).histogram;
    assert_eq!(bounds.len(), 101);
    for (at, bound) in (0..).zip(&bounds) {
        assert!(bound.as_i64().unwrap().abs_diff(at * 2_000) < 2_000, "bound {at} is {bound:?}");
    }
}

#[test]
fn a_sample_of_blocks_describes_sorted_random_and_skewed_columns() {
    let table = table(&[TypeId::INT8; 7]);
    let codec = IndexCodec::new(TABLE, &table, &table.primary).unwrap();
    let mut gatherer = Gatherer::new(TABLE, &table, DomicileId(16), &[1, 2, 3, 4, 5, 6, 7]).unwrap();
    // Of two million rows, it reads 40 neighbours in every 2,000.
    for block in 0..1_000u16 {
        gatherer.begin_block(block);
        let first = u64::from(block) * 2_000 + scramble(block.into()) % 1_960;
        for n in first..first + 40 {
            let skewed = if n.is_multiple_of(5) { 0 } else { n };
            let row = [n, n / 4, n / 300, n / 100_000, scramble(n) % 100_000, n % 7, skewed];
            let row = row.map(|value| Datum::Int8(value as i64));
            gatherer.add(&codec.encode_key(&row).unwrap(), &codec.encode_value(&row)).unwrap();
        }
    }

    let (counts, values) = gatherer.finish(Timestamp::new(7, 0), 50.0, || ());
    assert_eq!((counts.rows(), counts.columns[0].distinct), (2_000_000, 2_000_000));
    for (column, distinct) in counts.columns.iter().zip([2e6, 5e5, 6_667.0, 20.0, 1e5, 7.0, 1.6e6]) {
        assert!((column.distinct as f64 / distinct - 1.0).abs() < 0.25, "{column:?}");
    }
    let common = [0, 1, 3, 5, 6].map(|at| values.columns[at].common_rows.len());
    assert_eq!(common, [0, 0, 20, 7, 1]);
    assert!(values.columns[2].common_rows.len() < 10, "a value is not common for filling one block");
}

#[test]
fn wide_values_are_counted_but_not_kept_and_wide_rows_make_a_small_sample() {
    let table = table(&[TypeId::INT4, TypeId::TEXT]);
    let wide = Datum::text("w".repeat(1 << 20));
    let (counts, values) = gather([&table; 2], (0..60).map(|n| vec![Datum::Int4(n), wide.clone()]));
    assert_eq!((counts.columns[1].distinct, counts.columns[1].bytes >> 20, values.sampled_rows), (1, 60, 47));
    let spread = Spread::of(&table, &table.columns[1], &[(60, &values)]).unwrap();
    assert!(spread.common.is_empty() && spread.histogram.is_empty());
}

#[test]
fn older_rows_count_with_the_default_of_a_new_column_and_without_a_dropped_one() {
    let old = table(&[TypeId::NUMERIC, TypeId::TEXT, TypeId::INT4]);
    let mut new = table(&[TypeId::NUMERIC, TypeId::TEXT, TypeId::INT4, TypeId::BOOL, TypeId::BOOL]);
    let mut default = Vec::new();
    value_format::encode(&mut default, &Datum::Bool(true));
    new.columns[3].missing_value = Some(default.into());
    new.columns.remove(1);

    let key =
        |n: i32| datum::text_format::input(TypeId::NUMERIC.plain(), &n.to_string(), &Default::default());
    let row = |n| vec![key(n).unwrap(), Datum::text("gone"), Datum::Int4(n % 2)];
    let (counts, _) = gather([&old, &new], (0..10).map(row));
    let found: Vec<_> = counts.columns.iter().map(|c| (c.id, c.present, c.distinct)).collect();
    assert_eq!(found, [(1, 10, 10), (3, 10, 2), (4, 10, 1), (5, 0, 0)]);

    new.columns[1].type_oid = TypeId::INT8.0;
    assert!(counts.of(&new.columns[0]).is_some() && counts.of(&new.columns[1]).is_none());
}

#[test]
fn parts_are_weighed_by_their_rows() {
    let table = table(&[TypeId::INT4; 2]);
    let part = |keys: std::ops::Range<i32>, values: i32| {
        gather([&table; 2], keys.map(|n| vec![Datum::Int4(n), Datum::Int4(n % values)]))
    };
    let (small, large) = (part(0..1_000, 1), part(1_000..4_000, 2));
    let sum = TableCounts::sum(&table, &[small.0, large.0]);
    assert_eq!((sum.rows(), sum.columns[0].distinct, sum.columns[1].distinct), (4_000, 4_000, 2));

    let spread = |at: usize| Spread::of(&table, &table.columns[at], &[(1_000, &small.1), (3_000, &large.1)]);
    let thousandths = |(value, fraction): &(Datum, f64)| (value.as_i64().unwrap(), (fraction * 1e3).round());
    assert_eq!(
        spread(1).unwrap().common.iter().map(thousandths).collect::<Vec<_>>(),
        [(0, 625.0), (1, 375.0)]
    );
    let median = spread(0).unwrap().histogram[50].as_i64().unwrap();
    assert!(median.abs_diff(2_000) < 50, "{median}");
}

#[test]
fn stored_bytes_never_change() {
    assert_eq!(hex(&reserved::counts_key(TABLE)), "0000000100000049000000010000000000004e20");
    assert_eq!(
        hex(&reserved::values_key(DomicileId(16), TABLE, 1)),
        "00000010000000490000000200004e2000000001"
    );

    let table = table(&[TypeId::INT4, TypeId::TEXT]);
    let (mut counts, values) = gather([&table; 2], (1..=2).map(|n| vec![Datum::Int4(n), Datum::text("a")]));
    (counts.manual, counts.automatic) = (Runs { count: 1, last_ns: 8 }, Runs { count: 2, last_ns: 9 });
    assert_eq!(
        hex(&counts.encode_to_vec()),
        concat!(
            "080110011a020807220408101002282c",
            "320c08011017180120022802300a",
            "320c080210191801200228013006",
            "3a0408011008420408021009"
        )
    );
    assert_eq!(
        hex(&values.encode_to_vec()),
        concat!("08011002", "1a0e0801101718013204040204043802", "1a0e08021019180122030d01612a0102")
    );

    assert_eq!(TableCounts::from_stored(counts.encode_to_vec().into()).as_ref(), Some(&counts));
    assert_eq!(TableCounts::from_stored(TableCounts { format: 2, ..counts }.encode_to_vec().into()), None);
    assert_eq!(PartValues::from_stored(PartValues { format: 2, ..values }.encode_to_vec().into()), None);
}
