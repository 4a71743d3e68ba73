//! Columns against the stored values that they were made of, and against damage.

use super::{Column, Summary, encode};
use crate::vector::random::{self, Random};
use datum::{Datum, value_format};
use planner::program::Entry;

fn stored(datum: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    value_format::encode(&mut out, datum);
    out
}

/// Rows with one column, of id 3. An empty value stands for a row that lacks it.
fn entries(values: &[Vec<u8>]) -> Vec<Entry> {
    let value =
        |stored: &Vec<u8>| if stored.is_empty() { vec![1] } else { [&[1, 3][..], &stored[..]].concat() };
    values.iter().map(|stored| Entry { key: Default::default(), value: value(stored).into() }).collect()
}

/// The stored values of each column of some random rows. NULLs are left out in some columns, and in some rows of others.
fn random_columns(seed: u64) -> Vec<Vec<Vec<u8>>> {
    let rows = Random::new(seed).rows(1 + seed as usize * 7 % 90);
    let column = |at: usize| {
        let value =
            |(number, row): (usize, &Vec<Datum>)| match row[at].is_null() && (at + number) % 3 > at % 2 {
                true => Vec::new(),
                false => stored(&row[at]),
            };
        rows.iter().enumerate().map(value).collect()
    };
    (0..random::types().len()).map(column).collect()
}

#[test]
fn a_column_gives_back_the_stored_bytes() {
    for values in (0..40).flat_map(random_columns) {
        let columns = encode(&entries(&values)).unwrap();
        let Some(encoded) = columns.first() else {
            assert!(values.iter().all(Vec::is_empty));
            continue;
        };

        let column = Column::decode(&encoded.bytes, values.len()).unwrap();
        assert_eq!((columns.len(), encoded.id), (1, 3));
        assert_eq!(column.stored(&mut Vec::new()), values);

        let is_lacked = values.iter().any(Vec::is_empty);
        assert_eq!(
            (column.is_lacked(), Summary::decode(&encoded.summary).unwrap().is_lacked),
            (is_lacked, is_lacked)
        );
    }
}

#[test]
fn small_numbers_and_texts_that_repeat_take_a_byte_each() {
    let numerics = |n: i64| Datum::Numeric(datum::Numeric::new(1_000_000 + n % 200, 2));
    let texts = |n: i64| Datum::text(["DELIVER IN PERSON", "COLLECT COD", "NONE"][n as usize % 3]);
    for make in [numerics as fn(i64) -> Datum, texts, |n: i64| Datum::Date(-9_000 + n as i32 % 256)] {
        let values: Vec<Vec<u8>> = (0..1_000).map(|n| stored(&make(n))).collect();
        let bytes = encode(&entries(&values)).unwrap().remove(0).bytes.len();
        assert!(bytes < 1_100, "{bytes} bytes for {:?}", make(0));
    }
}

#[test]
fn a_value_that_is_no_row_is_refused() {
    for value in [&[][..], &[9], &[1, 3], &[1, 3, 0x0D, 5, b'a'], &[1, 3, 0x02, 0, 0x02]] {
        assert!(
            encode(&[Entry { key: Default::default(), value: value.to_vec().into() }]).is_none(),
            "{value:?}"
        );
    }
}

#[test]
fn damaged_columns_are_refused_or_read_without_a_panic() {
    let types = random::types();
    for (values, ty) in (0..6).flat_map(|seed| random_columns(seed).into_iter().zip(types.clone())) {
        let Some(whole) = encode(&entries(&values)).unwrap().pop().map(|column| column.bytes) else {
            continue;
        };
        for at in 0..whole.len().min(48) {
            assert!(Column::decode(&whole[..at], values.len()).is_none(), "cut at {at}");
            for byte in [0, 9, 0x7F, 0xFF] {
                let mut damaged = whole.clone();
                damaged[at] = byte;
                let Some(column) = Column::decode(&damaged, values.len()) else { continue };

                assert_eq!(column.stored(&mut Vec::new()).len(), values.len());
                if column.suits(ty.id) {
                    assert!(column.into_array().ok().is_none_or(|array| array.len() == values.len()));
                }
            }
        }
    }
}
