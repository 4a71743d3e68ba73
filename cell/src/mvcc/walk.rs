//! Finds what lies at many ascending keys: walks along while they lie close together, seeks when they do not.
//!
//! A batch that writes where nothing is costs one seek in all instead of one for each key. Locks are looked up key by key
//! until many are found: a walk would step over all that are gone between two keys. Keys in the cache of newest versions need
//! no walk, so the commit of rows that were just locked does not read the LSM. Nor do new keys in spans that have key filters.

use super::{MvccError, read};
use crate::{
    merge::Peeking,
    seam::{Cursor, Pair, Pairs, StateReader},
};
use bytes::Bytes;
use kv::{Key, Span, Timestamp, command::Keyspace, mvcc};
use std::iter::Peekable;

/// Versions passed before a seek is tried instead.
const VERSIONS_BEFORE_SEEK: usize = 3;

/// Locks passed before a seek is tried instead.
const STEPS_BEFORE_SEEK: usize = 32;

/// Locks that are found one by one before a walk is tried, which ends where they lie far apart.
const LOCKS_BEFORE_WALK: usize = 64;

/// After so many misses in a row the walk stops asking the cache, which would only slow down a bulk write.
const CACHE_MISSES_MAX: usize = 64;

/// After so many misses in a row the walk reports its wasted seeks. A short transaction should not wait for the scan that they may cause.
const CACHE_MISSES_BEFORE_REPORTS: usize = 32;

/// All versions, seen in ascending order.
struct Versions<'a> {
    reader: &'a dyn StateReader,
    end: Key,
    /// Opened by the first key that needs it.
    rows: Option<Peeking<Cursor<'a>>>,
    /// Steps were not enough for the last call of `at`.
    has_sought: bool,
}

impl Versions<'_> {
    /// The first row at or above `start`, which never goes back.
    fn at(&mut self, start: &[u8]) -> Result<Option<&Pair>, MvccError> {
        let rows = self.rows.get_or_insert_with(|| Peeking::new(self.reader.cursor(start, &self.end, false)));
        // Steps, unlike seeks, let the store read ever larger batches while the keys are close together.
        for _ in 0..VERSIONS_BEFORE_SEEK {
            if !matches!(rows.peek(), Some(Ok((key, _))) if key[..] < *start) {
                break;
            }
            rows.pop();
        }

        self.has_sought = matches!(rows.peek(), Some(Ok((key, _))) if key[..] < *start);
        rows.seek(start)?;
        match rows.peek() {
            None => Ok(None),
            Some(Ok(pair)) => Ok(Some(pair)),
            Some(Err(e)) => Err(e.clone().into()),
        }
    }
}

/// Locks and newest versions at ascending keys.
pub struct Walk<'a> {
    reader: &'a dyn StateReader,
    span: Span,
    versions: Versions<'a>,
    /// Until `is_free` has found none.
    may_have_locks: bool,
    locks: Option<Peekable<Pairs<'a>>>,
    locks_found: usize,
    /// Consecutive keys that the cache did not know.
    cache_misses: usize,
}

/// What lies at one key.
#[derive(Debug, Default)]
pub struct Found {
    /// As it is stored.
    pub lock: Option<Bytes>,
    pub newest: Option<read::Version>,
}

impl<'a> Walk<'a> {
    /// Over the keys of `span`, which is no point.
    pub fn new(reader: &'a dyn StateReader, span: &Span) -> Self {
        Walk {
            reader,
            span: span.clone(),
            may_have_locks: true,
            locks: None,
            locks_found: 0,
            versions: Versions { reader, end: read::versions_end(&span.end), rows: None, has_sought: false },
            cache_misses: 0,
        }
    }
    /// Whether nothing lies in the whole span.
    ///
    /// # Errors
    /// The store's.
    pub fn is_free(&mut self) -> Result<bool, MvccError> {
        self.may_have_locks = self.reader.first(Keyspace::Locks, &self.span.start, &self.span.end)?.is_some();
        Ok(!self.may_have_locks && self.versions.at(&self.span.start)?.is_none())
    }
    /// What lies at `key`, which is above the one asked for before.
    ///
    /// # Errors
    /// The store's.
    pub fn find(&mut self, key: &[u8]) -> Result<Found, MvccError> {
        let lock = self.lock(key)?;
        if self.cache_misses < CACHE_MISSES_MAX
            && let Some(cached) = self.reader.cached_version(key)
        {
            self.cache_misses = 0;
            let newest = cached.map(|(at, version)| mvcc::into_value(version).map(|value| (at, value)));
            return Ok(Found { lock, newest: newest.transpose()? });
        }
        self.cache_misses += 1;
        if self.reader.is_known_absent(key) {
            return Ok(Found { lock, newest: None });
        }

        let newest = match self.versions.at(key)? {
            None => None,
            Some((found, value)) => {
                let (at, ts) = mvcc::split_version_key(found)?;
                if at == key {
                    Some((ts, mvcc::decode_version(value)?))
                } else if at.starts_with(key) {
                    // The key's own versions may lie behind those of the longer one (`prefixes`).
                    read::version_at(self.reader, key, Timestamp::MAX)?
                } else {
                    None
                }
            }
        };
        if newest.is_none() && self.versions.has_sought && self.cache_misses > CACHE_MISSES_BEFORE_REPORTS {
            self.reader.note_wasted_seek(key);
        }
        Ok(Found { lock, newest })
    }

    /// As `find`, for the lock alone.
    ///
    /// # Errors
    /// The store's.
    pub fn lock(&mut self, key: &[u8]) -> Result<Option<Bytes>, MvccError> {
        if !self.may_have_locks {
            return Ok(None);
        }
        if let Some(locks) = &mut self.locks {
            for _ in 0..STEPS_BEFORE_SEEK {
                match locks.next_if(|row| !matches!(row, Ok((next, _)) if &next[..] > key)).transpose()? {
                    Some((passed, _)) if &passed[..] < key => {}
                    row => return Ok(row.map(|(_, lock)| lock)),
                }
            }
            (self.locks, self.locks_found) = (None, 0);
        }

        let lock = self.reader.get(Keyspace::Locks, key)?;
        self.locks_found += usize::from(lock.is_some());
        if self.locks_found == LOCKS_BEFORE_WALK {
            self.locks = Some(self.reader.range(Keyspace::Locks, key, &self.span.end, false).peekable());
        }
        Ok(lock)
    }

    /// The value of `key`, the one last asked for, at exactly `at`.
    ///
    /// # Errors
    /// The store's.
    pub fn version(&mut self, key: &Key, at: Timestamp) -> Result<Option<Option<Bytes>>, MvccError> {
        let wanted = mvcc::version_key(key, at);
        match self.versions.at(&wanted)? {
            Some((found, value)) if found[..] == wanted[..] => Ok(Some(mvcc::decode_version(value)?)),
            _ => Ok(None),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::{memory::MemoryStore, seam::StateStore};
    use kv::command::WriteBatch;
    use proptest::prelude::*;

    pub fn key(n: u16) -> Key {
        let mut out = kv::key::index_prefix(kv::DomicileId(16), 100, 1);
        kv::encoding::put_u64(&mut out, u64::from(n));
        out.into()
    }

    #[test]
    fn a_walk_finds_locks_that_lie_close_together_and_far_apart() {
        let (store, mut batch) = (MemoryStore::default(), WriteBatch::default());
        (0..1_000).filter(|n| n % 3 > 0).for_each(|n| batch.put(Keyspace::Locks, &key(n), &key(n)));
        store.write(&[&batch]).unwrap();

        let mut walk = Walk::new(&store, &Span::new(key(0), key(1_000)));
        for n in (0..1_000).filter(|n| n % 300 < 200 && n % 7 > 0) {
            assert_eq!(walk.lock(&key(n)).unwrap(), (n % 3 > 0).then(|| key(n)));
        }
    }

    #[test]
    fn a_unique_key_is_found_behind_its_distinct_keys() {
        use crate::prefixes::tests::{distinct, settled, unique};
        let store = MemoryStore::default();
        store.write(&[&settled(1, b"row", 5).to_batch()]).unwrap();
        let row = Some((Timestamp::new(5, 0), Some(Bytes::from_static(b"row"))));

        assert_eq!(read::version_at(&store, &unique(1), Timestamp::MAX).unwrap(), row);
        let mut walk = Walk::new(&store, &Span::new(unique(0), unique(9)));
        assert_eq!(walk.find(&unique(1)).unwrap().newest, row);
        assert_eq!(walk.find(&distinct(1, 0)).unwrap().newest, None);
        assert_eq!(walk.find(&unique(2)).unwrap().newest, None);
    }

    proptest! {
        #[test]
        fn a_walk_finds_what_a_look_at_each_key_finds(
            versions in prop::collection::vec((0u16..60, 1u64..9), 0..80),
            locks in prop::collection::btree_set(0u16..60, 0..10),
            wanted in prop::collection::btree_set(0u16..60, 1..30),
        ) {
            let store = MemoryStore::default();
            let mut batch = WriteBatch::default();
            for (n, at) in versions {
                let value = mvcc::encode_version(Some(&at.to_be_bytes()));
                batch.put(Keyspace::Versions, &mvcc::version_key(&key(n), Timestamp::new(at, 0)), &value);
            }
            for n in locks {
                batch.put(Keyspace::Locks, &key(n), b"lock");
            }
            store.write(&[&batch]).unwrap();
            let (first, last) = (*wanted.first().unwrap(), *wanted.last().unwrap());
            let mut walk = Walk::new(&store, &Span::new(key(first), kv::key::next(&key(last))));
            for n in wanted {
                let found = walk.find(&key(n)).unwrap();
                prop_assert_eq!(&found.newest, &read::version_at(&store, &key(n), Timestamp::MAX).unwrap());
                prop_assert_eq!(found.lock, store.get(Keyspace::Locks, &key(n)).unwrap());
                let oldest = Timestamp::new(1, 0);
                let there = walk.version(&key(n), oldest).unwrap();
                let exact = read::version_at(&store, &key(n), oldest).unwrap().filter(|(at, _)| *at == oldest);
                prop_assert_eq!(there, exact.map(|(_, v)| v));
            }
        }
    }
}
