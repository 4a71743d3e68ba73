//! The last write of each key, in maps that a reader can keep while writers go on.

use crate::seam::{StateReader, StoreError};
use bytes::Bytes;
use imbl::OrdMap;
use kv::command::{Keyspace, WriteBatch, WriteIter};
use smallvec::SmallVec;
use std::ops::Bound;

/// Most keys lie in the nodes of the map, so a search follows few pointers.
type InlineKey = SmallVec<[u8; 36]>;

/// What a write takes in a half-filled node.
const ENTRY_BYTES: usize = 2 * size_of::<(InlineKey, Option<Bytes>)>();

/// The memory that the batches take in a layer at most.
pub(super) fn bytes_of(batches: &[&WriteBatch]) -> usize {
    batches.iter().map(|batch| batch.as_bytes().len() + batch.len() * ENTRY_BYTES).sum()
}

#[derive(Clone, Default)]
pub(super) struct Layer {
    /// By keyspace. `None` is a deletion.
    writes: [OrdMap<InlineKey, Option<Bytes>>; Keyspace::ALL.len()],
    /// Replaced writes count too, because the values of a batch share one allocation.
    pub bytes: usize,
}

impl Layer {
    /// Adds all writes, or none if a batch is malformed.
    pub fn add(&mut self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        batches.iter().flat_map(|batch| batch.iter()).try_for_each(|write| write.map(drop))?;

        for batch in batches {
            let flat = Bytes::copy_from_slice(batch.as_bytes());
            for write in WriteIter::new(&flat).flatten() {
                let value = write.value.map(|value| flat.slice_ref(value));
                self.writes[write.keyspace as usize].insert(InlineKey::from_slice(write.key), value);
            }
        }
        self.bytes += bytes_of(batches);
        Ok(())
    }

    /// `Some(None)`: the key is deleted.
    pub fn get(&self, keyspace: Keyspace, key: &[u8]) -> Option<Option<Bytes>> {
        self.writes[keyspace as usize].get(key).cloned()
    }

    /// Whether it has a write in `[start, end)`. An empty `end` is no bound.
    pub fn touches(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> bool {
        self.writes[keyspace as usize]
            .get_next(start)
            .is_some_and(|(key, _)| end.is_empty() || key[..] < *end)
    }

    /// The writes in a span that it [touches](Layer::touches), as they are now.
    pub fn range(
        &self,
        keyspace: Keyspace,
        (start, end): (&[u8], &[u8]),
        reverse: bool,
    ) -> impl Iterator<Item = (Bytes, Option<Bytes>)> + use<> {
        let writes = self.writes[keyspace as usize].clone();
        let mut lower = Bound::Included(InlineKey::from_slice(start));
        let mut upper =
            if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(InlineKey::from_slice(end)) };

        std::iter::from_fn(move || {
            let mut rest = writes.range::<_, InlineKey>((lower.as_ref(), upper.as_ref()));
            let ((key, value), passed) =
                if reverse { (rest.next_back()?, &mut upper) } else { (rest.next()?, &mut lower) };
            *passed = Bound::Excluded(key.clone());
            Some((Bytes::copy_from_slice(key), value.clone()))
        })
    }

    /// The writes that `store` needs to show the same rows. A lock or marker that it has never seen needs no tombstone.
    pub fn to_batch(&self, store: &dyn StateReader) -> WriteBatch {
        let mut batch = WriteBatch::default();
        for (keyspace, writes) in Keyspace::ALL.into_iter().zip(&self.writes) {
            let is_short_lived = matches!(keyspace, Keyspace::Locks | Keyspace::Markers);
            for (key, value) in writes {
                match value {
                    Some(value) => batch.put(keyspace, key, value),
                    None if is_short_lived && matches!(store.get(keyspace, key), Ok(None)) => {}
                    None => batch.delete(keyspace, key),
                }
            }
        }
        batch
    }
}
