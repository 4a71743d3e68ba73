//! Gathers small writes in memory, and hands them to the state store as one sorted batch.
//!
//! ```text
//! small write -> open layer --seal--> sealed layer --flush--> store
//! large write -> flush, then straight to the store
//! ```
//! Most intents and votes are deleted within a fraction of a second, and each command replaces its range's applied state. Such rows
//! then never reach the LSM, and apply needs no other thread.
//!
//! Invariant: the store never holds a write without all that had returned before it began. A crash loses the rest, as it loses
//! whatever is not synced, and the Raft log brings it back. Only ingested blocks may be ahead.
//!
//! Writers work in parallel: they share the lock of the layers, and lock one stripe of the open layer for each key. A reader takes
//! that lock exclusively, just long enough to clone two pointers, so it never sees half a write. A layer that a reader holds does not
//! change: the next writer replaces it with a copy, which shares the nodes of its maps.

mod layer;
mod read;

use crate::{
    panics,
    seam::{Cursor, Draft, Pair, Pairs, Room, StateReader, StateStore, StoreError},
};
use bytes::Bytes;
use kv::{
    block::Block,
    command::{Keyspace, WriteBatch},
};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use read::{Layers, Snapshot};
use runtime::{
    background::{Class, Paced},
    watch,
};
use std::{
    sync::{Arc, OnceLock, mpsc},
    thread::JoinHandle,
    time::{Duration, Instant},
};

/// A write that takes more memory passes by the buffer: it would hold a thread of the runtime for too long.
pub(crate) const SMALL_WRITE_BYTES_MAX: usize = 128 << 10;
/// Beside a flush or sync of this age writers wait, so that a leader notices a disk that hangs (`replica::stall`).
const ROWS_WAIT_AFTER: Duration = Duration::from_secs(1);
const LEASES_WAIT_AFTER: Duration = Duration::from_secs(10);

/// A state store behind a buffer of writes. Dropping it flushes the buffer.
pub struct BufferedStore<S: StateStore> {
    inner: Arc<Inner<S>>,
    bytes_max: usize,
    flusher: Option<Flusher>,
}

struct Inner<S> {
    store: S,
    /// Shared by writers, and exclusive for readers.
    layers: RwLock<Layers>,
    /// Held for a whole flush.
    flushing: Mutex<()>,
    flush_began: Mutex<Option<Instant>>,
    failure: OnceLock<String>,
    /// Keeps the sealed layer as it is while a snapshot is taken. That may wait for the disk, which nobody does under `layers`.
    sealing: RwLock<()>,
}

struct Flusher {
    wake: mpsc::SyncSender<()>,
    thread: JoinHandle<()>,
}

impl<S: StateStore + 'static> BufferedStore<S> {
    /// Each of the two layers takes about `bytes_max` at most. The writer that finds no room flushes the buffer.
    pub fn new(store: S, bytes_max: usize) -> Self {
        let inner = Inner {
            store,
            layers: RwLock::default(),
            flushing: Mutex::default(),
            flush_began: Mutex::default(),
            failure: OnceLock::new(),
            sealing: RwLock::default(),
        };
        BufferedStore { inner: Arc::new(inner), bytes_max, flusher: None }
    }

    /// Adds a thread that flushes the buffer when it is half full.
    ///
    /// # Errors
    /// The operating system has no thread to give.
    pub fn with_flusher(mut self) -> std::io::Result<Self> {
        let (inner, (wake, woken)) = (self.inner.clone(), mpsc::sync_channel(1));
        let thread = watch::thread("state-flusher", move || {
            for () in woken {
                let _paced = Paced::begin(Class::Long);
                inner.flush_or_warn();
            }
        })?;

        self.flusher = Some(Flusher { wake, thread });
        Ok(self)
    }
}

impl<S: StateStore> Inner<S> {
    fn layers(&self) -> Layers {
        self.layers.write().clone()
    }

    /// No reader holds the open layer, or can take it, while the result lives.
    fn layers_for_writer(&self) -> RwLockReadGuard<'_, Layers> {
        let layers = self.layers.read();
        if Arc::strong_count(&layers.open) == 1 {
            return layers;
        }
        drop(layers);

        let mut layers = self.layers.write();
        Arc::make_mut(&mut layers.open);
        RwLockWriteGuard::downgrade(layers)
    }

    /// Brings all writes that have returned into the store, and then runs `finish` on it.
    fn flush(&self, finish: impl FnOnce(&S) -> Result<(), StoreError>) -> Result<(), StoreError> {
        let _alone = self.flushing.lock();
        self.check()?;
        self.seal();

        *self.flush_began.lock() = Some(Instant::now());
        let flushed = self.or_poison(|| self.write_sealed().and_then(|()| finish(&self.store)));
        *self.flush_began.lock() = None;
        flushed
    }

    /// Runs a write of the store. After its failure the buffer must take nothing more, or replicas would go on without a store.
    fn or_poison(&self, write: impl FnOnce() -> Result<(), StoreError>) -> Result<(), StoreError> {
        let written = panics::catch(write).unwrap_or_else(|why| Err(StoreError::Io(why)));
        written.inspect_err(|error| drop(self.failure.set(error.to_string())))
    }

    fn check(&self) -> Result<(), StoreError> {
        self.failure.get().map_or(Ok(()), |why| Err(StoreError::Poisoned(why.clone())))
    }

    fn seal(&self) {
        let next = Arc::new(self.layers().open.successor());
        self.change_layers(|layers| {
            assert_eq!(layers.sealed.bytes(), 0, "the store has the writes of the last sealed layer");
            layers.sealed = std::mem::replace(&mut layers.open, next);
        });
    }

    /// The next writer gets the error too.
    fn flush_or_warn(&self) {
        if let Err(error) = self.flush(|_| Ok(())) {
            tracing::warn!(%error, "buffered writes have not reached the state store");
        }
    }

    fn write_sealed(&self) -> Result<(), StoreError> {
        let sealed = self.layers().sealed;
        if sealed.bytes() > 0 {
            self.store.write(&[&sealed.to_batch(&self.store)])?;
            self.change_layers(|layers| layers.sealed = Arc::default());
        }
        Ok(())
    }

    fn change_layers(&self, change: impl FnOnce(&mut Layers)) {
        let _no_snapshot = self.sealing.write();
        change(&mut self.layers.write());
    }
}

/// Whether the batches change nothing but leases and applied states. A range has few such rows, and they must not wait for room:
/// a range that is only read keeps its lease while the store holds rows back.
fn is_local(batches: &[&WriteBatch]) -> bool {
    batches.iter().flat_map(|batch| batch.iter().flatten()).all(|write| write.keyspace == Keyspace::Local)
}

impl<S: StateStore> StateReader for BufferedStore<S> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.inner.layers().get(&self.inner.store, keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        self.inner.layers().range(&self.inner.store, keyspace, (start, end), reverse)
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        self.inner.layers().cursor(&self.inner.store, start, end, reverse)
    }

    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.inner.layers().first(&self.inner.store, keyspace, (start, end))
    }
}

impl<S: StateStore> StateStore for BufferedStore<S> {
    fn snapshot(&self) -> Box<dyn StateReader> {
        let _no_change = self.inner.sealing.read();
        Box::new(Snapshot { layers: self.inner.layers(), store: self.inner.store.snapshot() })
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.try_write(batches).unwrap_or_else(|| {
            self.inner.flush(|_| Ok(()))?;
            self.inner.or_poison(|| self.inner.store.write(batches))
        })
    }

    fn try_write(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        if let Err(error) = self.inner.check() {
            return Some(Err(error));
        }

        let flush_began = *self.inner.flush_began.lock();
        let flush_age = flush_began.map_or(Duration::ZERO, |began| began.elapsed());
        let (bytes, half) = (layer::bytes_of(batches), self.bytes_max / 2);
        if bytes > SMALL_WRITE_BYTES_MAX.min(half) || flush_age >= LEASES_WAIT_AFTER {
            return None;
        }

        if let Some(malformed) = batches.iter().flat_map(|batch| batch.iter()).find_map(Result::err) {
            return Some(Err(malformed.into()));
        }

        let allows =
            |total: usize| (total <= self.bytes_max && flush_age < ROWS_WAIT_AFTER) || is_local(batches);
        let layers = self.inner.layers_for_writer();
        let before = layers.open.reserve(bytes, allows)?;
        layers.open.add(batches);
        drop(layers);

        if let Some(flusher) = self.flusher.as_ref().filter(|_| (before..before + bytes).contains(&half)) {
            // A full channel means that a flush is due already.
            let _ = flusher.wake.try_send(());
        }
        Some(Ok(()))
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.inner.flush(S::persist)
    }

    fn ingest(&self, block: &Block) -> Result<(), StoreError> {
        self.inner.or_poison(|| self.inner.store.ingest(block))
    }

    fn draft(&self, block: &Block) -> Option<Draft> {
        self.inner.store.draft(block)
    }

    fn table_bytes_min(&self) -> usize {
        self.inner.store.table_bytes_min()
    }

    fn check_file(&self, within: &kv::Span, from: u64) -> Option<crate::seam::CheckedFile> {
        self.inner.store.check_file(within, from)
    }

    fn block_boundaries(
        &self,
        keyspace: Keyspace,
        span: &kv::Span,
    ) -> Result<Option<Vec<kv::Key>>, StoreError> {
        let buffered = self.inner.layers().block_boundaries(keyspace, span);
        let stored = self.inner.store.block_boundaries(keyspace, span)?;
        Ok(stored.map(|keys| keys.into_iter().chain(buffered).collect()))
    }

    fn drop_files(&self, within: &kv::Span) -> Result<(), StoreError> {
        self.inner.store.drop_files(within)
    }

    fn drop_cleared(&self, keyspace: Keyspace, span: &kv::Span) -> Result<bool, StoreError> {
        self.inner.store.drop_cleared(keyspace, span)
    }

    fn rewrite_files(
        &self,
        files: crate::seam::StateFiles,
        cancelled: &tokio_util::sync::CancellationToken,
    ) -> Result<(), StoreError> {
        self.inner.store.rewrite_files(files, cancelled)
    }

    fn compact_deleted(&self, keyspace: Keyspace, bytes: u64) -> Result<(), StoreError> {
        self.inner.store.compact_deleted(keyspace, bytes)
    }

    fn used_bytes(&self) -> u64 {
        self.inner.store.used_bytes()
    }

    fn room(&self) -> Result<Room, StoreError> {
        self.inner.store.room()
    }

    fn backlog(&self) -> Option<String> {
        self.inner.store.backlog()
    }

    fn is_compaction_behind(&self) -> bool {
        self.inner.store.is_compaction_behind()
    }

    fn wait_for_flushes(&self) {
        self.inner.store.wait_for_flushes();
    }
}

impl<S: StateStore> Drop for BufferedStore<S> {
    fn drop(&mut self) {
        if let Some(Flusher { wake, thread }) = self.flusher.take() {
            drop(wake);
            // The watchdog has reported a panic.
            drop(thread.join());
        }
        self.inner.flush_or_warn();
    }
}

#[cfg(test)]
mod tests;
