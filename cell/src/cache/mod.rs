//! Answers the frequent reads of a state store from memory: the newest versions of a key or a short span, and that a key has no
//! version, lock or marker.
//!
//! ```text
//! write    store -> key filters -> newest versions -> live keys -> the caller hears of it
//! read     memory, or else the store
//! ```
//! Invariant: a read that begins after a write has returned gets what the store would answer. Every write must pass this layer, and
//! two writes of one key must not run at the same time. Snapshots read the store alone.

mod page;
mod read_indexes;
mod newest;
mod live_keys;
mod last_writes;
mod key_filters;

use crate::seam::{
    self, CachedRows, Cursor, Draft, Pair, Pairs, Room, StateReader, StateStore, StoreError, StoredVersion,
};
use bytes::Bytes;
use key_filters::KeyFilters;
use kv::{
    Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
    mvcc,
};
use last_writes::LastWrites;
use live_keys::LiveKeys;
use newest::NewestVersions;
use parking_lot::Mutex;
use std::sync::OnceLock;

/// Shares of the memory, in sixteenths. The key filters borrow theirs from the newest versions, as far as they need it.
const NEWEST_SIXTEENTHS: usize = 12;
const FILTER_SIXTEENTHS_MAX: usize = 8;

struct Budget {
    sixteenth: usize,
    newest_bytes: usize,
}

/// A state store behind its caches.
pub struct CachedStore<S> {
    store: S,
    newest: NewestVersions,
    filters: KeyFilters,
    budget: Mutex<Budget>,
    last_writes: LastWrites,
    locks: LiveKeys,
    markers: LiveKeys,
    /// A failed write may have changed the store and not the caches.
    failure: OnceLock<String>,
}

impl<S: StateStore> CachedStore<S> {
    /// Reads the keys of all locks and markers. The caches take at most about `bytes_max`.
    pub fn new(store: S, bytes_max: u64) -> Self {
        let sixteenth = sixteenth_of(bytes_max);
        let newest_bytes = NEWEST_SIXTEENTHS * sixteenth;
        let is_empty = matches!(store.first(Keyspace::Versions, &[], &[]), Ok(None));
        let cached = CachedStore {
            store,
            newest: NewestVersions::new(newest_bytes),
            filters: KeyFilters::default(),
            budget: Mutex::new(Budget { sixteenth, newest_bytes }),
            last_writes: LastWrites::new((!is_empty).then(tokio::time::Instant::now)),
            locks: LiveKeys::new(Keyspace::Locks, 3 * sixteenth),
            markers: LiveKeys::new(Keyspace::Markers, sixteenth),
            failure: OnceLock::new(),
        };
        cached.reload_caches();
        cached
    }

    /// Gives each cache its part of another `bytes_max`.
    pub fn resize(&self, bytes_max: u64) {
        let sixteenth = sixteenth_of(bytes_max);
        self.budget.lock().sixteenth = sixteenth;
        if self.filters.bytes() > FILTER_SIXTEENTHS_MAX * sixteenth {
            self.filters.forget_all();
        }
        self.fit_newest();
        self.locks.resize(3 * sixteenth);
        self.markers.resize(sixteenth);
    }

    /// Gives the newest versions the memory that the key filters leave. A resize is slow, so it goes by whole sixteenths.
    fn fit_newest(&self) {
        let mut budget = self.budget.lock();
        let borrowed = self.filters.bytes().div_ceil(budget.sixteenth.max(1)).min(FILTER_SIXTEENTHS_MAX);
        let newest_bytes = (NEWEST_SIXTEENTHS - borrowed) * budget.sixteenth;
        if std::mem::replace(&mut budget.newest_bytes, newest_bytes) != newest_bytes {
            self.newest.resize(newest_bytes);
        }
    }

    fn live_keys(&self, keyspace: Keyspace) -> Option<&LiveKeys> {
        match keyspace {
            Keyspace::Locks => Some(&self.locks),
            Keyspace::Markers => Some(&self.markers),
            _ => None,
        }
    }

    /// Tells the caches what the store has written. Versions go first, so a reader finds an intent or its version.
    fn note(&self, batches: &[&WriteBatch]) {
        let writes = || batches.iter().flat_map(|batch| batch.iter().flatten());
        let versions = || writes().filter(|write| write.keyspace == Keyspace::Versions);
        self.filters.note(versions().filter_map(|write| Some(mvcc::split_version_key(write.key).ok()?.0)));
        for write in versions() {
            if let Ok((key, at)) = mvcc::split_version_key(write.key) {
                self.last_writes.note(key, at);
                self.newest.note(key, at, write.value);
            }
        }

        for write in writes() {
            match (self.live_keys(write.keyspace), write.value) {
                (Some(keys), Some(_)) => keys.insert(write.key),
                (Some(keys), None) => keys.remove(write.key),
                (None, _) => {}
            }
        }
    }

    fn check(&self) -> Result<(), StoreError> {
        self.failure.get().map_or(Ok(()), |why| Err(StoreError::Poisoned(why.clone())))
    }

    fn fail(&self, error: StoreError) -> StoreError {
        self.failure.get_or_init(|| error.to_string());
        error
    }
}

fn sixteenth_of(bytes: u64) -> usize {
    usize::try_from(bytes / 16).unwrap_or(usize::MAX / 16)
}

impl<S: StateStore> StateReader for CachedStore<S> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.check()?;
        if self.live_keys(keyspace).is_some_and(|keys| keys.lacks(key)) {
            return Ok(None);
        }
        self.store.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        if let Err(error) = self.check() {
            return Box::new(std::iter::once(Err(error)));
        }

        match self.live_keys(keyspace).and_then(|keys| keys.between(start, end)) {
            None => self.store.range(keyspace, start, end, reverse),
            Some(live_keys::Found::Many(span)) => self.store.range(keyspace, &span.start, &span.end, reverse),
            Some(live_keys::Found::Few(mut keys)) => {
                if reverse {
                    keys.reverse();
                }
                let row = move |key: Bytes| Ok(self.store.get(keyspace, &key)?.map(|value| (key, value)));
                Box::new(keys.into_iter().map(row).filter_map(Result::transpose))
            }
        }
    }

    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        match self.live_keys(keyspace) {
            Some(_) => self.range(keyspace, start, end, false).next().transpose(),
            None => self.store.first(keyspace, start, end),
        }
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        // `range` reports the failure.
        if self.check().is_ok() {
            self.store.cursor(start, end, reverse)
        } else {
            seam::reopening_cursor(self, start, end, reverse)
        }
    }

    fn cached_version(&self, key: &[u8]) -> Option<Option<StoredVersion>> {
        self.check().ok()?;
        self.newest.get(key)
    }

    fn is_known_absent(&self, key: &[u8]) -> bool {
        self.check().is_ok() && self.filters.lacks(key)
    }

    fn note_wasted_seek(&self, key: &[u8]) {
        let bytes_max = FILTER_SIXTEENTHS_MAX * self.budget.lock().sixteenth;
        if self.filters.note_wasted_seek(&self.store, key, bytes_max) {
            self.fit_newest();
        }
    }

    fn cached_rows(&self, within: &kv::Span, reverse: bool, limit: Timestamp) -> Option<CachedRows> {
        self.check().ok()?;
        self.newest.scan(within, reverse, limit)
    }

    fn is_unwritten_since(&self, span: &kv::Span, since: Timestamp, now: Timestamp) -> bool {
        self.last_writes.is_unwritten_since(span, since, now)
    }

    fn version(&self, key: &[u8], at: Timestamp) -> Result<Option<StoredVersion>, StoreError> {
        self.check()?;
        match self.newest.read(&self.store, key)? {
            Some((newest, _)) if newest > at => self.store.version(key, at),
            newest => Ok(newest),
        }
    }
}

impl<S: StateStore> StateStore for CachedStore<S> {
    fn snapshot(&self) -> Box<dyn StateReader> {
        self.store.snapshot()
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.store.write(batches).map_err(|e| self.fail(e))?;
        self.note(batches);
        Ok(())
    }

    fn try_write(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        let written = self.store.try_write(batches)?;
        Some(written.map(|()| self.note(batches)).map_err(|e| self.fail(e)))
    }

    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        self.store.ingest(block).map_err(|e| self.fail(e))?;
        for (key, _) in block.iter() {
            self.last_writes.note(key, block.at);
            runtime::background::step();
        }
        self.filters.note(block.iter().map(|(key, _)| key).inspect(|_| runtime::background::step()));
        self.newest.note_block(block);
        Ok(())
    }

    fn draft(&self, block: &Block) -> Option<Draft> {
        self.store.draft(block)
    }

    fn table_bytes_min(&self) -> usize {
        self.store.table_bytes_min()
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.store.persist().map_err(|e| self.fail(e))
    }

    fn reload_caches(&self) {
        self.locks.reload(&self.store);
        self.markers.reload(&self.store);
        self.filters.drop_unused();
        self.fit_newest();
    }

    fn check_file(&self, within: &kv::Span, from: u64) -> Option<crate::seam::CheckedFile> {
        self.store.check_file(within, from)
    }

    fn block_boundaries(
        &self,
        keyspace: Keyspace,
        span: &kv::Span,
    ) -> Result<Option<Vec<kv::Key>>, StoreError> {
        self.store.block_boundaries(keyspace, span)
    }

    fn drop_files(&self, within: &kv::Span) -> Result<(), StoreError> {
        let dropped = self.store.drop_files(within);
        // Without the removals in a dropped file, older versions can reappear.
        self.filters.forget_all();
        self.newest.forget_all();
        dropped
    }

    fn drop_cleared(&self, keyspace: Keyspace, span: &kv::Span) -> Result<bool, StoreError> {
        let dropped = self.store.drop_cleared(keyspace, span);
        if !matches!(dropped, Ok(false)) {
            self.filters.forget_all();
            self.newest.forget_all();
        }
        dropped
    }

    fn rewrite_files(
        &self,
        files: crate::seam::StateFiles,
        cancelled: &tokio_util::sync::CancellationToken,
    ) -> Result<(), StoreError> {
        self.store.rewrite_files(files, cancelled)
    }

    fn compact_deleted(&self, keyspace: Keyspace, bytes: u64) -> Result<(), StoreError> {
        self.store.compact_deleted(keyspace, bytes)
    }

    fn used_bytes(&self) -> u64 {
        self.store.used_bytes()
    }

    fn room(&self) -> Result<Room, StoreError> {
        self.store.room()
    }

    fn backlog(&self) -> Option<String> {
        self.store.backlog()
    }

    fn is_compaction_behind(&self) -> bool {
        self.store.is_compaction_behind()
    }

    fn wait_for_flushes(&self) {
        self.store.wait_for_flushes();
    }
}

#[cfg(test)]
mod tests;
