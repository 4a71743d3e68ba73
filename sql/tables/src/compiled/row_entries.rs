//! Turns a row into its entries in one index. Every writer, job and check gets them here.
//!
//! ```text
//! predicate   not true: no entry, and no key is evaluated
//! btree       one entry
//! vector      one entry, whose value is the code of the last key
//! inverted    one entry for each distinct term of the keys
//! ```
//! Expressions are evaluated without a session, so that every process gets the same entries.

use super::stored::{OneTable, enums};
use crate::error::{SqlError, SqlResult};
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, TableDescriptor, search, vector_index};
use datum::inverted::Term;
use datum::{Datum, EvalContext};
use planner::TableRef;
use planner::bind::index::BoundIndex;
use planner::parse::literals::search_objects_of_key;
use std::sync::OnceLock;

/// Room for the encoded entries of most rows.
const ENTRY_BYTES: usize = 512;
/// A longer term is cut. Searches then find more rows, which their filter takes out.
const TERM_BYTES_MAX: usize = 256;
const LENGTH_BYTES: usize = size_of::<usize>();

/// The entries of one row in one index, in the order of their keys.
pub struct RowEntries {
    /// Keys and values in turn, each behind its length.
    bytes: Vec<u8>,
}

impl Default for RowEntries {
    fn default() -> RowEntries {
        RowEntries { bytes: Vec::with_capacity(ENTRY_BYTES) }
    }
}

/// What is wanted of entries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Parts {
    /// The values stay empty.
    Keys,
    Whole,
    /// As `Whole`, and a primary entry has this stamp (`catalog::row::XMIN_STAMP_ID`).
    Stamped(i64),
}

impl RowEntries {
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || Some((take(&mut rest)?, take(&mut rest)?)))
    }

    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.iter().map(|(key, _)| key)
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// See `IndexEntry::encode`.
    pub(super) fn encode(
        &mut self,
        codec: &IndexCodec,
        how: Option<&Computation>,
        row: &[Datum],
        parts: Parts,
    ) -> SqlResult<()> {
        self.clear();
        let result = match how {
            None => self.push(codec, row, parts),
            Some(how) => how.extend(row, &mut |row| self.push(codec, row, parts)),
        };
        result.inspect_err(|_| self.clear())
    }

    fn push(&mut self, codec: &IndexCodec, row: &[Datum], parts: Parts) -> SqlResult<()> {
        let start = self.open();
        codec.encode_key_into(row, &mut self.bytes)?;
        self.close(start);
        let key = start..self.bytes.len();

        let start = self.open();
        match parts {
            Parts::Keys => {}
            Parts::Whole => codec.encode_value_into(row, &mut self.bytes),
            Parts::Stamped(stamp) => codec.encode_stamped_into(row, Some(stamp), &mut self.bytes),
        }
        self.close(start);
        Ok(codec.check_size(&self.bytes[key], &self.bytes[start..])?)
    }

    fn open(&mut self) -> usize {
        self.bytes.extend_from_slice(&[0; LENGTH_BYTES]);
        self.bytes.len()
    }

    fn close(&mut self, start: usize) {
        let length = self.bytes.len() - start;
        self.bytes[start - LENGTH_BYTES..start].copy_from_slice(&length.to_ne_bytes());
    }
}

fn take<'b>(rest: &mut &'b [u8]) -> Option<&'b [u8]> {
    let (length, tail) = rest.split_first_chunk::<LENGTH_BYTES>()?;
    let (part, tail) = tail.split_at(usize::from_ne_bytes(*length));
    *rest = tail;
    Some(part)
}

/// The expressions of a computed index. They are bound at the first write, since readers do not need them.
pub struct Computation {
    table: TableRef,
    index: IndexDescriptor,
    bound: OnceLock<(BoundIndex, EvalContext)>,
}

impl Computation {
    /// `None`: the index has only columns.
    pub fn of(table: &TableRef, index: &IndexDescriptor) -> Option<Box<Computation>> {
        let new = || Computation { table: table.clone(), index: index.clone(), bound: OnceLock::new() };
        index.is_computed().then(|| Box::new(new()))
    }

    fn bound(&self) -> SqlResult<&(BoundIndex, EvalContext)> {
        if let Some(bound) = self.bound.get() {
            return Ok(bound);
        }
        let table = &*self.table.descriptor;
        let bound = BoundIndex::new(&OneTable(&self.table), table, &self.index)?;

        // Only the objects of text search that the index names are kept from changing.
        let named: Vec<u32> = self.index.expressions().flat_map(search_objects_of_key).collect();
        let mut enums = enums(table);
        enums.set_search_objects(search::ready(search::needed_for(&table.search_objects, &named)));
        Ok(self.bound.get_or_init(|| (bound, EvalContext { enums, ..EvalContext::default() })))
    }

    fn code(&self, vector: &Datum) -> SqlResult<Datum> {
        let lacking =
            || SqlError::internal(format!("index \"{}\" has no class for vectors", self.index.name));
        let class = self.index.nearest_class(&self.table.descriptor).ok_or_else(lacking)?;
        Ok(if vector.is_null() { Datum::Null } else { Datum::bytea((class.code)(vector)?) })
    }

    /// Gives `each` the row with the computed keys behind it, once for each entry.
    fn extend(&self, row: &[Datum], each: &mut dyn FnMut(&[Datum]) -> SqlResult<()>) -> SqlResult<()> {
        let (BoundIndex { keys, predicate }, ctx) = self.bound()?;
        let eval = |expr| planner::eval(expr, row, &[], &[], ctx);
        if let Some(predicate) = predicate
            && eval(predicate)?.as_bool() != Some(true)
        {
            return Ok(());
        }

        if !self.index.is_inverted() {
            let mut extended = std::borrow::Cow::Borrowed(row);
            let (keys, vector) = keys.split_at(keys.len() - usize::from(self.index.is_vector()));
            for (key, _) in keys.iter().zip(&self.index.columns).filter(|(_, key)| key.expression.is_some()) {
                extended.to_mut().push(eval(key)?);
            }
            if let [vector] = vector {
                extended.to_mut().extend([vector_index::LIST, self.code(&eval(vector)?)?]);
            }
            return each(&extended);
        }

        let mut terms = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            let class = inverted_class(&self.table.descriptor, &self.index, at)?;
            terms.extend(
                class.terms(&with_room_for_terms(eval(key)?)?)?.iter().map(|term| stored_term(at, term)),
            );
        }
        terms.sort_unstable();
        terms.dedup();

        let mut extended = [row, &[Datum::Null]].concat();
        for term in terms {
            extended[row.len()] = Datum::bytea(term);
            each(&extended)?;
        }
        Ok(())
    }
}

pub(super) fn inverted_class(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    key: usize,
) -> SqlResult<datum::inverted::Class> {
    let class = index.columns.get(key).map(|key| key.inverted_class(table));
    class.ok_or_else(|| SqlError::internal(format!("key {key} of index \"{}\" has no terms", index.name)))
}

/// Asks the budget before an array is taken apart. Each element becomes a term, which is copied on its way into a key.
pub(super) fn with_room_for_terms(value: Datum) -> SqlResult<Datum> {
    const TERM_BYTES: usize = 128;
    const COPIES: usize = 3;
    if matches!(value, Datum::Array(_)) {
        let extent = value.extent();
        datum::budget::reserve(extent.values * TERM_BYTES + extent.payload_bytes * COPIES)?;
    }
    Ok(value)
}

/// A term as an entry's key holds it: behind the position of the index's key that it is of.
pub(super) fn stored_term(key: usize, term: &[u8]) -> Term {
    [&[key as u8], &term[..term.len().min(TERM_BYTES_MAX)]].concat()
}
