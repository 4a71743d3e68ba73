//! Finds the large values to which no version or intent refers: those of collected versions, and of writes that were rolled back.
//!
//! The search takes no latch, so it only yields candidates. The `Collect` that deletes them checks each again under its latch.

use super::read::{references_of, references_of_intent, references_of_newest};
use crate::{
    cleared,
    seam::{StateReader, StoreError},
};
use kv::{
    Key, Span, Timestamp,
    command::Keyspace,
    key,
    large::{self, Reference},
    mvcc,
    request::Collect,
};
use std::collections::BTreeSet;

/// The stored values that one search reads at most.
const SEARCHED_MAX: usize = 1_000;
const SEARCHED_BYTES_MAX: usize = 8 << 20;
/// The versions that a `Collect` of several rows reads under its latch. A row with more gets its own, so that no other row waits.
const VERSIONS_MAX: usize = 10_000;

/// The references of the row that was checked last.
#[derive(Default)]
pub(crate) struct LiveReferences {
    row_key: Vec<u8>,
    references: BTreeSet<Reference>,
    versions_read: usize,
}

impl LiveReferences {
    /// Whether a version or an intent refers to the value at `stored_key`.
    pub fn contains(&mut self, state: &dyn StateReader, stored_key: &[u8]) -> Result<bool, StoreError> {
        let key = large::row_key(stored_key);
        let Some(reference) = Reference::of_stored_key(stored_key) else { return Ok(false) };
        if self.row_key != key {
            if references_of_newest(state, key)?.contains(&reference) {
                return Ok(true);
            }

            // The intent is read first, because it may become a version meanwhile.
            let mut references = BTreeSet::from_iter(references_of_intent(state, key)?);
            let newest = mvcc::version_key(key, Timestamp::MAX);
            for pair in state.range(Keyspace::Versions, &newest, &mvcc::after_versions(key), false) {
                references.extend(references_of(key, mvcc::into_value(pair?.1)?));
                self.versions_read += 1;
                runtime::background::step();
            }
            (self.row_key, self.references) = (key.to_vec(), references);
        }
        Ok(self.references.contains(&reference))
    }
}

/// Searches the values of a range, starting at the stored key `from`. Returns the request that deletes the candidates, if there are
/// any, and the key at which the next search starts.
pub(crate) fn search(
    state: &dyn StateReader,
    range: &Span,
    from: &[u8],
) -> Result<(Option<Collect>, Option<Key>), StoreError> {
    let (mut live, mut large_values) = (LiveReferences::default(), Vec::<Key>::new());
    let (mut bytes, mut resume) = (0, None);
    let parts = cleared::remaining(state, &Span::new(Key::copy_from_slice(from), range.end.clone()))?;
    let values = parts.iter().flat_map(|part| state.range(Keyspace::Values, &part.start, &part.end, false));
    for (searched, pair) in values.enumerate() {
        let (stored_key, value) = pair?;
        if searched == SEARCHED_MAX || bytes >= SEARCHED_BYTES_MAX {
            resume = Some(stored_key);
            break;
        }
        bytes += value.len();
        if range.contains(large::row_key(&stored_key)) && !live.contains(state, &stored_key)? {
            let is_other_row = |first: &Key| large::row_key(first) != large::row_key(&stored_key);
            if live.versions_read > VERSIONS_MAX && large_values.first().is_some_and(is_other_row) {
                resume = Some(stored_key);
                break;
            }
            large_values.push(stored_key);
        }
        runtime::background::offer_core();
    }

    let rows = || large_values.iter().map(|stored_key| large::row_key(stored_key));
    let span = rows().min().zip(rows().max());
    let span = span.map(|(first, last)| Span::new(Key::copy_from_slice(first), key::next(last)));
    Ok((span.map(|span| Collect { span, large_values, ..Collect::default() }), resume))
}
