//! Keeps pages of intents (`kv::intent_page`) whole, and shows them to readers as single locks.
//!
//! A row in the LSM and its tombstone cost more than all else that a loaded row needs, and an intent lives for seconds.
//!
//! ```text
//! keyspace locks   ff ff ff ff, page id, 0  ->  the page, compressed
//!                  ff ff ff ff, page id, 1  ->  a bit for each of its intents that has been deleted or replaced
//! memory           the directory: first and last key of each page
//! ```
//! This is each store's own affair, so latches, splits and snapshots know nothing of it. A page is in the directory before its rows are
//! written and until they are gone; only the rows say what is there.

mod page;
mod directory;
mod read;
mod write;

pub(crate) use page::PAGES;

use crate::seam::{
    CachedRows, Cursor, Draft, Pair, Pairs, Room, StateReader, StateStore, StoreError, StoredVersion,
    TakeIntent,
};
use directory::Directory;
use kv::{
    Bytes, Timestamp,
    block::Block,
    command::{Keyspace, WriteBatch},
};
use parking_lot::{Mutex, RwLock};
use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// Whether the value at this key of the inner store is a compressed page.
pub(crate) fn is_page(stored_key: &[u8]) -> bool {
    page::Page::id_of(stored_key).is_some()
}

/// A store, or a snapshot of one, with the directory of its pages.
pub struct Paged<S> {
    inner: S,
    directory: RwLock<Arc<Directory>>,
    /// Spares most calls a look at the directory.
    has_pages: AtomicBool,
    /// Held by a write that changes pages: after a split, two ranges share one.
    changing: Mutex<()>,
}

pub type PagedStore = Paged<Arc<dyn StateStore>>;

impl<S> Paged<S> {
    fn new(inner: S, directory: Arc<Directory>) -> Paged<S> {
        let has_pages = AtomicBool::new(!directory.is_empty());
        Paged { inner, directory: RwLock::new(directory), has_pages, changing: Mutex::default() }
    }

    /// `None`: the keyspace has no pages.
    fn directory(&self, keyspace: Keyspace) -> Option<Arc<Directory>> {
        (keyspace == Keyspace::Locks && self.has_pages.load(Ordering::Acquire))
            .then(|| self.directory.read().clone())
    }

    fn change_directory<R>(&self, change: impl FnOnce(&mut Directory) -> R) -> R {
        let mut directory = self.directory.write();
        let changed = change(Arc::make_mut(&mut directory));
        self.has_pages.store(!directory.is_empty(), Ordering::Release);
        changed
    }
}

impl PagedStore {
    /// Reads all pages of `inner`, which nobody else may write from now on.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn open(inner: Arc<dyn StateStore>) -> Result<PagedStore, StoreError> {
        let directory = Directory::load(&*inner)?;
        Ok(Paged::new(inner, Arc::new(directory)))
    }
}

impl<S: Deref<Target: StateReader> + Send + Sync> StateReader for Paged<S> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if let Some(directory) = self.directory(keyspace)
            && let Some(record) = read::get(&*self.inner, &directory, key)?
        {
            return Ok(Some(record));
        }
        self.inner.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        let end = if keyspace == Keyspace::Locks && end.is_empty() { page::PAGES } else { end };
        let singles = self.inner.range(keyspace, start, end, reverse);
        match self.directory(keyspace) {
            Some(directory) if start < end => {
                let bounds = read::Bounds { start: start.to_vec(), end: end.to_vec(), reverse };
                read::merge(&*self.inner, &directory, singles, &bounds)
            }
            _ => singles,
        }
    }

    fn is_unwritten_since(&self, span: &kv::Span, since: Timestamp, now: Timestamp) -> bool {
        self.inner.is_unwritten_since(span, since, now)
    }

    fn may_have_locks(&self, span: &kv::Span, own: kv::TxnId) -> Result<bool, StoreError> {
        let has_pages =
            self.directory(Keyspace::Locks).is_some_and(|directory| directory.has_others(span, own));
        Ok(has_pages || self.inner.may_have_locks(span, own)?)
    }

    fn paged_bytes(&self, span: &kv::Span) -> u64 {
        self.directory(Keyspace::Locks).map_or(0, |directory| directory.bytes_in(span))
    }

    fn take_paged(&self, span: &kv::Span, take: TakeIntent<'_>) -> Result<kv::Key, StoreError> {
        match self.directory(Keyspace::Locks) {
            Some(directory) => read::take_paged(&*self.inner, &directory, span, take),
            None => Ok(span.start.clone()),
        }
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

    fn cached_rows(&self, within: &kv::Span, reverse: bool, limit: Timestamp) -> Option<CachedRows> {
        self.inner.cached_rows(within, reverse, limit)
    }

    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        match keyspace {
            Keyspace::Locks => self.range(keyspace, start, end, false).next().transpose(),
            _ => self.inner.first(keyspace, start, end),
        }
    }
}

impl StateStore for PagedStore {
    fn snapshot(&self) -> Box<dyn StateReader> {
        // Held meanwhile, so it names every page of the snapshot.
        let directory = self.directory.read();
        Box::new(Paged::new(self.inner.snapshot(), directory.clone()))
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        if self.concerns_pages(batches) { self.write_with_pages(batches) } else { self.inner.write(batches) }
    }

    fn try_write(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        if self.concerns_pages(batches) { None } else { self.inner.try_write(batches) }
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.inner.persist()
    }

    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        self.inner.ingest(block)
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
        let paged = self.directory(keyspace).map(|directory| directory.last_keys(span)).unwrap_or_default();
        Ok(self.inner.block_boundaries(keyspace, span)?.map(|keys| keys.into_iter().chain(paged).collect()))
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
