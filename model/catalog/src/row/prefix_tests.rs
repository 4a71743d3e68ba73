//! No two keys that an index can write are prefixes of each other, as the store demands (`kv::key`).

use super::{IndexCodec, Layout};
use crate::foreign_key::Timing;
use crate::index::KeyForm;
use crate::together::Buckets;
use crate::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, text_format};
use kv::Key;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// Types with few values each, of which some begin as others do.
const TYPES: [(TypeId, [&str; 4]); 6] = [
    (TypeId::INT4, ["0", "1", "256", "-1"]),
    (TypeId::INT8, ["0", "3", "4", "16777216"]),
    (TypeId::TEXT, ["", "a", "a\u{1}", "a\u{3}"]),
    (TypeId::BYTEA, ["\\x", "\\x00", "\\x0001", "\\x00ff"]),
    (TypeId::NUMERIC, ["0", "1", "1.01", "NaN"]),
    (TypeId::FLOAT8, ["0", "1", "-1", "Infinity"]),
];
/// The first two columns are the primary key.
const COLUMNS: usize = 4;

fn keys() -> impl Strategy<Value = Vec<IndexColumn>> {
    let key = |(column_id, (descending, nulls_reversed))| IndexColumn {
        column_id,
        descending,
        nulls_reversed,
        ..Default::default()
    };
    prop::collection::btree_map(1..=COLUMNS as u32, any::<(bool, bool)>(), 1..3)
        .prop_map(move |keys| keys.into_iter().map(key).collect())
}

fn index() -> impl Strategy<Value = IndexDescriptor> {
    let forms = prop::sample::select(vec![KeyForm::Plain, KeyForm::Marked, KeyForm::Searched]);
    (keys(), forms, any::<[bool; 3]>()).prop_map(
        |(columns, form, [unique, nulls_not_distinct, is_hashed])| {
            let is_deferrable = form != KeyForm::Plain;
            IndexDescriptor {
                id: 2,
                columns,
                unique: unique || is_deferrable,
                nulls_not_distinct,
                timing: if is_deferrable { Timing::InitiallyDeferred } else { Timing::NotDeferrable } as i32,
                key_form: form as i32,
                buckets: is_hashed.then_some(Buckets { count: 2, columns: 1, ranges: 1 }),
                ..Default::default()
            }
        },
    )
}

fn table(types: [usize; COLUMNS], descending: bool, index: IndexDescriptor) -> TableDescriptor {
    let column =
        |(id, ty): (u32, usize)| ColumnDescriptor { id, type_oid: TYPES[ty].0.0, ..Default::default() };
    let key = |column_id| IndexColumn { column_id, descending, ..Default::default() };
    TableDescriptor {
        columns: (1..).zip(types).map(column).collect(),
        primary: IndexDescriptor { id: 1, unique: true, columns: vec![key(1), key(2)], ..Default::default() },
        indexes: vec![index],
        ..Default::default()
    }
}

/// A choice beyond a type's values is NULL, except in the primary key.
fn row(types: [usize; COLUMNS], choices: [usize; COLUMNS]) -> Vec<Datum> {
    let value = |at: usize| {
        let (ty, values) = TYPES[types[at]];
        let text = values.get(if at < 2 { choices[at] % values.len() } else { choices[at] });
        text.map_or(Datum::Null, |text| {
            text_format::input(ty.plain(), text, &EvalContext::default()).unwrap()
        })
    };
    (0..COLUMNS).map(value).collect()
}

/// The keys at which the entry of a row may lie.
fn written_keys(codec: &IndexCodec, index: &IndexDescriptor, row: &[Datum]) -> Vec<Key> {
    let key = codec.encode_key(row).unwrap();
    let distinct = codec.distinct_key(&key, row).filter(|_| index.is_deferrable());
    assert!(distinct.iter().all(|distinct| codec.settled_key(distinct, key.len()) == key));
    distinct.into_iter().chain([key]).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn no_key_of_an_index_is_a_prefix_of_another(
        types in prop::array::uniform4(0..TYPES.len()),
        (descending, index) in (any::<bool>(), index()),
        rows in prop::collection::vec(prop::array::uniform4(0..5usize), 1..30),
    ) {
        let table = table(types, descending, index);
        for index in table.all_indexes() {
            let codec = IndexCodec::new(100, &table, index).unwrap();
            let mut keys: Vec<Key> =
                rows.iter().flat_map(|choices| written_keys(&codec, index, &row(types, *choices))).collect();
            keys.sort_unstable();
            keys.dedup();
            prop_assert!(keys.is_sorted_by(|a, b| !b.starts_with(a)), "{keys:?}");
        }
    }

    #[test]
    fn a_cell_reads_the_primary_key_wherever_an_entry_lies(
        types in prop::array::uniform4(0..TYPES.len()),
        (descending, index) in (any::<bool>(), index()),
        choices in prop::array::uniform4(0..5usize),
    ) {
        let (table, row) = (table(types, descending, index), row(types, choices));
        let index = &table.indexes[0];
        let codec = IndexCodec::new(100, &table, index).unwrap();
        let in_cell = Layout::new(100, &table, index, &[1, 2, 3, 4]).codec().unwrap();

        for key in written_keys(&codec, index, &row) {
            let mut read = vec![Datum::Null; COLUMNS];
            in_cell.decode(&key, &codec.encode_value(&row), &[true, true, false, false], &mut read).unwrap();
            prop_assert_eq!(format!("{:?}", &read[..2]), format!("{:?}", &row[..2]));

            for at in 0..2 {
                let whole = in_cell.fixed_key_place(at).and_then(|place| place.read(&key));
                prop_assert!(whole.is_none_or(|whole| row[at].as_i64() == Some(whole)));
                let alone = in_cell.column(at, &key, &[]).unwrap();
                let is_lossy = datum::key::type_is_lossy(TYPES[types[at]].0);
                let is_same = format!("{alone:?}") == format!("{:?}", row[at]);
                prop_assert!(is_lossy || alone.is_null() || is_same);
            }
        }
    }
}
