//! Replaces the references in a row by their values.

use crate::{
    cleared, compress,
    seam::{StateReader, StoreError},
};
use kv::{
    Bytes, Timestamp,
    command::Keyspace,
    key::Redacted,
    large::{self, Field, Reference, RowView},
    mvcc::{self, LockRecord},
};
use std::sync::atomic::{AtomicU64, Ordering};

/// Reads large values from one state.
#[derive(Clone, Copy)]
pub(crate) struct ValueReader<'a> {
    pub state: &'a dyn StateReader,
    pub read_count: Option<&'a AtomicU64>,
}

impl<'a> ValueReader<'a> {
    pub fn uncounted(state: &'a dyn StateReader) -> Self {
        ValueReader { state, read_count: None }
    }

    pub fn get(self, key: &[u8], reference: Reference) -> Result<Option<Bytes>, StoreError> {
        let Some(stored) = self.state.get(Keyspace::Values, &reference.stored_key(key))? else {
            return Ok(None);
        };
        if let Some(count) = self.read_count {
            count.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Some(compress::expand(&stored)?))
    }

    /// Fills in the values of the wanted columns. Returns `None` if one of them is missing.
    pub fn try_fill(
        self,
        key: &[u8],
        row: Bytes,
        is_wanted: impl Fn(u32) -> bool,
    ) -> Result<Option<Bytes>, StoreError> {
        let view = RowView::of(key, &row);
        if !view.references.iter().any(|(_, reference)| is_wanted(reference.column)) {
            return Ok(Some(row));
        }

        let mut fields = Vec::with_capacity(view.references.len());
        for (at, reference) in &view.references {
            let field = match is_wanted(reference.column) {
                true => self.get(key, *reference)?.map(Field::Value),
                false => Some(Field::Reference(*reference)),
            };
            let Some(field) = field else { return Ok(None) };
            fields.push((at.clone(), field));
        }
        Ok(Some(view.replace(fields)))
    }

    /// As `try_fill`, for a row of the same state, where a missing value means corruption.
    pub fn fill(self, key: &[u8], row: Bytes, is_wanted: impl Fn(u32) -> bool) -> Result<Bytes, StoreError> {
        match self.try_fill(key, row.clone(), is_wanted)? {
            Some(filled) => Ok(filled),
            // A cleared span disappears piece by piece, and a reader that passes over it ignores its rows.
            None if cleared::list(self.state)?.iter().any(|span| span.contains(key)) => Ok(row),
            None => Err(StoreError::Corrupt(format!("a large value of {} is missing", Redacted(key)))),
        }
    }

    /// Fills in all values of a stored row or deletion.
    #[inline]
    pub fn make_whole(self, key: &[u8], row: &mut Option<Bytes>) -> Result<(), StoreError> {
        if let Some(row) = row.as_mut().filter(|row| large::has_references(key, row)) {
            *row = self.fill(key, row.clone(), |_| true)?;
        }
        Ok(())
    }
}

pub(crate) fn references_of(key: &[u8], row: Option<Bytes>) -> Vec<Reference> {
    let references = row.map(|row| RowView::of(key, &row).references).unwrap_or_default();
    references.into_iter().map(|(_, reference)| reference).collect()
}

pub(super) fn references_of_newest(
    state: &dyn StateReader,
    key: &[u8],
) -> Result<Vec<Reference>, StoreError> {
    let Some((_, version)) = state.version(key, Timestamp::MAX)? else { return Ok(Vec::new()) };
    Ok(references_of(key, mvcc::into_value(version)?))
}

/// The references in the whole history of a key's intent, since a rollback to a savepoint can restore any of its rows.
pub(super) fn references_of_intent(
    state: &dyn StateReader,
    key: &[u8],
) -> Result<Vec<Reference>, StoreError> {
    let Some(lock) = state.get(Keyspace::Locks, key)? else { return Ok(Vec::new()) };
    let history = LockRecord::decode_shared(lock)?.history;
    Ok(history.into_iter().flat_map(|write| references_of(key, write.value)).collect())
}
