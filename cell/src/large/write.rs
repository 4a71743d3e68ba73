//! Replaces the large values of a written row by references.
//!
//! A reference is derived from the value's content. A writer that sends an unchanged value again therefore stores and replicates only
//! the reference. The hash is not trusted: the bytes are compared, and after a collision the new value stays in its row.

use super::read::{ValueReader, references_of_intent, references_of_newest};
use crate::{compress, seam::StoreError};
use kv::{
    Bytes,
    large::{Field, Reference, RowView},
};
use std::{collections::BTreeMap, ops::Range};

/// The values that one batch has added, compressed and by their stored keys.
#[derive(Default)]
pub(crate) struct AddedValues(BTreeMap<Vec<u8>, Bytes>);

/// A row as it is stored, and the new entries of the keyspace of values that it needs.
pub(crate) struct Separated {
    pub row: Bytes,
    pub values: Vec<(Vec<u8>, Bytes)>,
}

impl AddedValues {
    /// `large_columns` has the id and the position of each value to separate.
    pub fn separate(
        &mut self,
        reader: ValueReader<'_>,
        key: &[u8],
        row: &RowView<'_>,
        large_columns: Vec<(u32, Range<usize>)>,
    ) -> Result<Separated, StoreError> {
        let (mut references, mut values) = (row.references.clone(), Vec::new());
        for (column, at) in large_columns {
            // Only a malformed row has a reference within a value.
            if row.references.iter().any(|(other, _)| other.start < at.end && at.start < other.end) {
                continue;
            }

            let value = &row.columns[at.clone()];
            let reference = Reference::to(column, value);
            let stored_key = reference.stored_key(key);
            let existing = match self.0.get(&stored_key) {
                Some(added) => Some(compress::expand(added)?),
                None => reader.get(key, reference)?,
            };
            if existing.is_none() {
                let compressed = compress::compress(value);
                self.0.insert(stored_key.clone(), compressed.clone());
                values.push((stored_key, compressed));
            }
            if existing.is_none_or(|existing| existing[..] == *value) {
                references.push((at, reference));
            }
        }

        references.sort_by_key(|(at, _)| at.start);
        let fields = references.into_iter().map(|(at, reference)| (at, Field::Reference(reference)));
        Ok(Separated { row: row.replace(fields.collect()), values })
    }
}

/// Whether the values exist to which a written row refers. The row that it replaces usually proves this without a read of them.
pub(crate) fn has_all_values(
    reader: ValueReader<'_>,
    key: &[u8],
    row: &RowView<'_>,
) -> Result<bool, StoreError> {
    if row.references.is_empty() {
        return Ok(true);
    }

    let mut known = references_of_intent(reader.state, key)?;
    known.extend(references_of_newest(reader.state, key)?);
    for (_, reference) in &row.references {
        if !known.contains(reference) && reader.get(key, *reference)?.is_none() {
            return Ok(false);
        }
    }
    Ok(true)
}
