//! Cuts rows into columns.
//!
//! ```text
//! column   shape | flags | bits: has a value, if some row has none | bits: is NULL, if some row says so | values
//! values   numbers:  packed
//!          others:   if coded: the code of each, packed | the length of each string, packed | the strings
//! ```
//! Only rows with a value have a place among the values. Most NULLs are not stored at all (`catalog::row`).

use super::packed::pack;
use super::shape::Shape;
use super::summary::{BOUND_BYTES_MAX, Summary};
use catalog::row::StoredColumns;
use datum::Datum;
use datum::value_format::{self, peek};
use planner::program::Entry;
use planner::program::columnar::EncodedColumn;
use std::collections::HashMap;

/// Of the bytes of columns and summaries.
pub const VERSION: u32 = 1;

pub(super) const HAS_GAPS: u8 = 1;
pub(super) const HAS_NULLS: u8 = 2;
pub(super) const IS_CODED: u8 = 4;

/// Strings get a dictionary if it has no more entries than this, and each serves so many rows on average.
const DICTIONARY_MAX: usize = 16_384;
const REPEATS_MIN: usize = 4;

/// The columns of some rows. `None`: a value is no row.
pub fn encode(rows: &[Entry]) -> Option<Vec<EncodedColumn>> {
    // One column at a time, so that memory does not grow with their number.
    let mut walks = Vec::with_capacity(rows.len());
    for row in rows {
        let mut walk = StoredColumns::of(&row.value)?;
        walks.push((walk.take()?, walk));
    }

    let mut columns = Vec::new();
    while let Some(id) = walks.iter().filter_map(|(next, _)| next.map(|(id, _)| id)).min() {
        let mut found = Found::new(rows.len());
        for (row, (next, walk)) in walks.iter_mut().enumerate() {
            if let Some((_, stored)) = next.filter(|(own, _)| *own == id) {
                found.add(row, stored);
                *next = walk.take()?;
            }
        }
        columns.push(found.encode(id));
        runtime::background::offer_core();
    }
    Some(columns)
}

/// What the rows have of one column.
struct Found<'v> {
    rows: usize,
    has_value: Vec<u8>,
    is_null: Vec<u8>,
    nulls: usize,
    values: Vec<&'v [u8]>,
}

impl<'v> Found<'v> {
    fn new(rows: usize) -> Found<'v> {
        let bits = vec![0; rows.div_ceil(8)];
        Found { rows, has_value: bits.clone(), is_null: bits, nulls: 0, values: Vec::new() }
    }

    fn add(&mut self, row: usize, stored: &'v [u8]) {
        if peek::is_null(stored) {
            self.is_null[row / 8] |= 1 << (row % 8);
            self.nulls += 1;
        } else {
            self.has_value[row / 8] |= 1 << (row % 8);
            self.values.push(stored);
        }
    }

    fn encode(self, id: u32) -> EncodedColumn {
        let (mut values, mut bounds) = (Vec::new(), Vec::new());
        let (shape, mut flags) = match numbers(&self.values) {
            Some((shape, numbers)) => {
                pack(&mut values, &numbers);
                // The bits of floats are in another order than their values.
                if !matches!(shape, Shape::Float4 | Shape::Float8) {
                    let ends = numbers.iter().min().into_iter().chain(numbers.iter().max());
                    ends.for_each(|end| shape.put_number(&mut bounds, *end));
                }
                (shape, 0)
            }
            None => {
                let (shape, strings) =
                    texts(&self.values).unwrap_or_else(|| (Shape::Any, self.values.clone()));
                let ends = || strings.iter().min().into_iter().chain(strings.iter().max());
                if shape != Shape::Any && ends().all(|end| end.len() <= BOUND_BYTES_MAX) {
                    ends().for_each(|end| shape.put_string(&mut bounds, end));
                }
                (shape, put_strings(&mut values, &strings))
            }
        };

        let mut bits = Vec::new();
        for (flag, is_needed, own) in [
            (HAS_GAPS, self.values.len() < self.rows, &self.has_value),
            (HAS_NULLS, self.nulls > 0, &self.is_null),
        ] {
            if is_needed {
                flags |= flag;
                bits.extend_from_slice(own);
            }
        }
        let bytes = [&shape.to_bytes()[..], &[flags][..], &bits[..], &values[..]].concat();
        EncodedColumn {
            id,
            bytes,
            summary: Summary::encode(self.values.len() + self.nulls < self.rows, &bounds),
        }
    }
}

/// Stored values as numbers, if all are of one shape.
fn numbers(values: &[&[u8]]) -> Option<(Shape, Vec<i64>)> {
    let (shape, _) = Shape::number(values.first()?)?;
    let number =
        |stored: &&[u8]| Shape::number(stored).filter(|(own, _)| *own == shape).map(|(_, number)| number);
    Some((shape, values.iter().map(number).collect::<Option<_>>()?))
}

/// The bytes of stored values, if all are texts.
fn texts<'v>(values: &[&'v [u8]]) -> Option<(Shape, Vec<&'v [u8]>)> {
    let mut empty = Vec::new();
    value_format::encode(&mut empty, &Datum::text(""));
    let tag = empty[0];

    let text = |stored: &&'v [u8]| peek::string(stored).filter(|_| stored[0] == tag);
    Some((Shape::Text { tag }, values.iter().map(text).collect::<Option<_>>()?))
}

/// Returns the flag that says how.
fn put_strings(out: &mut Vec<u8>, strings: &[&[u8]]) -> u8 {
    let coded = coded(strings);
    if let Some((codes, _)) = &coded {
        pack(out, codes);
    }

    let listed = coded.as_ref().map_or(strings, |(_, dictionary)| &dictionary[..]);
    pack(out, &listed.iter().map(|string| string.len() as i64).collect::<Vec<_>>());
    listed.iter().for_each(|string| out.extend_from_slice(string));
    if coded.is_some() { IS_CODED } else { 0 }
}

/// The code of each string and their dictionary, if that pays.
fn coded<'v>(strings: &[&'v [u8]]) -> Option<(Vec<i64>, Vec<&'v [u8]>)> {
    let entries_max = DICTIONARY_MAX.min(strings.len() / REPEATS_MIN);
    let (mut known, mut dictionary) = (HashMap::new(), Vec::new());
    let mut codes = Vec::with_capacity(strings.len());
    for &string in strings {
        codes.push(*known.entry(string).or_insert_with(|| {
            dictionary.push(string);
            dictionary.len() as i64 - 1
        }));
        if dictionary.len() > entries_max {
            return None;
        }
    }
    (!dictionary.is_empty()).then_some((codes, dictionary))
}
