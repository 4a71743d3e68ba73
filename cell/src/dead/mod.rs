//! Remembers the spans in which scans have found only deleted keys, so that later scans seek past them.
//!
//! ```text
//! write    enters the recent writes -> cuts its keys out of the spans -> store -> is finished
//! scan     takes a mark -> reads the store -> reports a span, less the keys that were written since the mark
//! ```
//! Invariant: at every moment, the newest version of each key in a remembered span is a deletion, and no version there is younger
//! than the span's age says. This is a fact about one store, and every write of versions passes this layer. So it holds whoever has
//! the lease, however the ranges are cut, and whether a version comes by a command, a block or a snapshot.
//!
//! Removing versions cuts nothing, because it brings no key back: collection removes a deletion after all that it covers, and a range
//! whose rows are being cleared serves nobody. Locks are not this layer's business: scans look for them in dead spans as anywhere.
//! `mvcc::versions` finds and uses the spans.

mod span_map;
mod index;
mod writes;
mod registry;

use crate::buffer::SMALL_WRITE_BYTES_MAX;
use crate::faults::Faults;
use crate::seam::{
    CachedRows, Cursor, DeadSpan, DeadSpans, Draft, Pair, Pairs, Room, StateReader, StateStore, StoreError,
    StoredVersion, Strides, TakeIntent, WriteMark,
};
use kv::{
    Bytes, Span, Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
    mvcc,
};
pub use registry::{DeadLimits, Registry, ScanCounters};
use std::{ops::Deref, sync::Arc};
use writes::Change;

/// A store, or a snapshot of one, with the dead spans of that store.
pub struct Watched<S> {
    inner: S,
    registry: Arc<Registry>,
    /// Of a snapshot: it may lack the writes from here on.
    taken_at: Option<WriteMark>,
}

pub type WatchedStore = Watched<Arc<dyn StateStore>>;

impl WatchedStore {
    /// Nobody else may write versions to `inner` from now on, and `registry` serves no other store.
    pub fn new(inner: Arc<dyn StateStore>, registry: Arc<Registry>) -> WatchedStore {
        Watched { inner, registry, taken_at: None }
    }
}

fn changes<'a>(batches: &'a [&'a WriteBatch]) -> impl Iterator<Item = Change<'a>> {
    let writes = batches.iter().flat_map(|batch| batch.iter().flatten());
    writes.filter(|write| write.keyspace == Keyspace::Versions).filter_map(|write| {
        let (key, _) = mvcc::split_version_key(write.key).ok()?;
        Some(Change { key, adds: write.value.is_some() })
    })
}

impl<S: Sync> DeadSpans for Watched<S> {
    fn strides(&self) -> Strides {
        self.registry.strides()
    }

    fn mark(&self) -> WriteMark {
        self.taken_at.unwrap_or_else(|| self.registry.mark())
    }

    fn next(&self, within: &Span, reverse: bool, at: Timestamp) -> Option<DeadSpan> {
        self.registry.next(within, reverse, at, self.taken_at)
    }

    fn learn(&self, found: DeadSpan, mark: WriteMark) {
        self.registry.learn(found, mark);
    }

    fn count(&self, versions_scanned: u64, spans_skipped: u64) {
        self.registry.count(versions_scanned, spans_skipped);
    }
}

impl<S: Deref<Target: StateReader> + Send + Sync> StateReader for Watched<S> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.inner.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        self.inner.range(keyspace, start, end, reverse)
    }

    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.inner.first(keyspace, start, end)
    }

    fn version(&self, key: &[u8], at: Timestamp) -> Result<Option<StoredVersion>, StoreError> {
        self.inner.version(key, at)
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        self.inner.cursor(start, end, reverse)
    }

    fn cached_version(&self, key: &[u8]) -> Option<Option<StoredVersion>> {
        self.inner.cached_version(key)
    }

    fn is_known_absent(&self, key: &[u8]) -> bool {
        self.inner.is_known_absent(key)
    }

    fn note_wasted_seek(&self, key: &[u8]) {
        self.inner.note_wasted_seek(key);
    }

    fn cached_rows(&self, within: &Span, reverse: bool, limit: Timestamp) -> Option<CachedRows> {
        let limit =
            if self.registry.has_fault(Faults::scan_cache_past_newer) { Timestamp::MAX } else { limit };
        self.inner.cached_rows(within, reverse, limit)
    }

    fn may_have_locks(&self, span: &Span, own: kv::TxnId) -> Result<bool, StoreError> {
        self.inner.may_have_locks(span, own)
    }

    fn take_paged(&self, span: &Span, take: TakeIntent<'_>) -> Result<kv::Key, StoreError> {
        self.inner.take_paged(span, take)
    }

    fn paged_bytes(&self, span: &Span) -> u64 {
        self.inner.paged_bytes(span)
    }

    fn is_unwritten_since(&self, span: &Span, since: Timestamp, now: Timestamp) -> bool {
        self.inner.is_unwritten_since(span, since, now)
    }

    fn dead_spans(&self) -> Option<&dyn DeadSpans> {
        Some(self)
    }
}

impl StateStore for WatchedStore {
    fn snapshot(&self) -> Box<dyn StateReader> {
        let taken_at = Some(self.registry.mark());
        Box::new(Watched { inner: self.inner.snapshot(), registry: self.registry.clone(), taken_at })
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        let _under_way = self.registry.begin_write(|| changes(batches));
        self.inner.write(batches)
    }

    fn try_write(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        // The buffer would refuse it anyway, and a task should not walk through all of its keys first.
        if batches.iter().map(|batch| batch.as_bytes().len()).sum::<usize>() > SMALL_WRITE_BYTES_MAX {
            return None;
        }

        let _under_way = self.registry.begin_write(|| changes(batches));
        self.inner.try_write(batches)
    }

    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        let changes = || {
            let entries = block.iter().inspect(|_| runtime::background::step());
            entries.map(|(key, _)| Change { key, adds: true })
        };
        let _under_way = self.registry.begin_write(changes);
        self.inner.ingest(block)
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.inner.persist()
    }

    fn draft(&self, block: &Block) -> Option<Draft> {
        self.inner.draft(block)
    }

    fn table_bytes_min(&self) -> usize {
        self.inner.table_bytes_min()
    }

    fn reload_caches(&self) {
        self.inner.reload_caches();
    }

    fn check_file(&self, within: &kv::Span, from: u64) -> Option<crate::seam::CheckedFile> {
        self.inner.check_file(within, from)
    }

    fn block_boundaries(
        &self,
        keyspace: Keyspace,
        span: &kv::Span,
    ) -> Result<Option<Vec<kv::Key>>, StoreError> {
        self.inner.block_boundaries(keyspace, span)
    }

    fn drop_files(&self, within: &kv::Span) -> Result<(), StoreError> {
        self.inner.drop_files(within)
    }

    fn drop_cleared(&self, keyspace: Keyspace, span: &kv::Span) -> Result<bool, StoreError> {
        self.inner.drop_cleared(keyspace, span)
    }

    fn rewrite_files(
        &self,
        files: crate::seam::StateFiles,
        cancelled: &tokio_util::sync::CancellationToken,
    ) -> Result<(), StoreError> {
        self.inner.rewrite_files(files, cancelled)
    }

    fn compact_deleted(&self, keyspace: Keyspace, bytes: u64) -> Result<(), StoreError> {
        self.inner.compact_deleted(keyspace, bytes)
    }

    fn used_bytes(&self) -> u64 {
        self.inner.used_bytes()
    }

    fn room(&self) -> Result<Room, StoreError> {
        self.inner.room()
    }

    fn backlog(&self) -> Option<String> {
        self.inner.backlog()
    }

    fn is_compaction_behind(&self) -> bool {
        self.inner.is_compaction_behind()
    }

    fn wait_for_flushes(&self) {
        self.inner.wait_for_flushes();
    }
}

#[cfg(test)]
mod tests;
