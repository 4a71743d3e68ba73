//! The state of all ranges of a cell in one fjall database: a keyspace for each `kv::command::Keyspace`, batches atomic
//! across them, never synced on the commit path.
//!
//! The Raft log is the write-ahead log of this store: what is lost by power is applied again, so only [`persist`] syncs.
//! fjall's own back-pressure sleeps in the calling thread: tasks reach `write` and `persist` only through `blocking`.
//!
//! [`persist`]: crate::seam::StateStore::persist

pub(crate) mod directory;
mod options;
mod journal;
mod backlog;
mod write_back;
mod compactions;
mod sweeper;
mod rows;
mod blocks;
mod data_block;
mod memtable;
mod source;
mod merged;
mod snapshot;
mod drafts;
mod tables;
mod scrub;
mod reclaim;
mod rewrite;
mod boundaries;
pub(crate) mod inspect;

pub use directory::{make_private_directory, room_at};
pub use options::StoreOptions;

use crate::seam::{self, Cursor, Draft, Pair, Pairs, Room, StateReader, StateStore, StoreError};
use bytes::Bytes;
use compactions::Compactions;
use directory::Directory;
use fjall::{AbstractTree, Database, OwnedWriteBatch, PersistMode, SeqNo, Slice};
use kv::command::{Keyspace, WriteBatch};
use merged::Merged;
use runtime::watch::{self, Kind};
use std::{
    ops::Bound,
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use sweeper::Sweeper;

/// Format of the directory and of what is in the keyspaces.
pub const STATE_FORMAT: u32 = 1;
/// Values above it are handed out without a copy, which pins the whole block's or memtable's slice.
const COPY_BYTES_MAX: usize = 1024;
/// How long `open` waits for the threads of an earlier instance in this process to let go of fjall's own lock.
const OPEN_RETRIES: u32 = 50;

/// The product's state store.
pub struct FjallStore {
    // Dropped in this order: keyspaces and database before the directory's lock.
    keyspaces: [fjall::Keyspace; Keyspace::ALL.len()],
    database: Option<Database>,
    sweeper: Option<Sweeper>,
    poisoned: OnceLock<String>,
    /// Keeps batches out while a table enters a tree.
    registering: parking_lot::RwLock<()>,
    /// Its clones count the tables that are being written.
    table_writers: Arc<()>,
    drafts: drafts::Drafts,
    /// When a block last became a table.
    last_table: parking_lot::Mutex<Option<std::time::Instant>>,
    /// No batch with a lower sequence number is still being inserted.
    whole_below: AtomicU64,
    snapshots: snapshot::AttachedSnapshots,
    directory: Directory,
    torn_bytes: u64,
    journal_bytes_max: u64,
}

fn name(keyspace: Keyspace) -> &'static str {
    match keyspace {
        Keyspace::Versions => "versions",
        Keyspace::Locks => "locks",
        Keyspace::Markers => "markers",
        Keyspace::Local => "local",
        Keyspace::Store => "store",
        Keyspace::Values => "values",
    }
}

fn store_error(e: fjall::Error) -> StoreError {
    let text = e.to_string();
    match e {
        fjall::Error::Io(_) | fjall::Error::Storage(lsm_tree::Error::Io(_)) => StoreError::Io(text),
        fjall::Error::Poisoned => StoreError::Poisoned(text),
        fjall::Error::Locked | fjall::Error::InvalidVersion(_) => StoreError::Refused(text),
        _ => StoreError::Corrupt(text),
    }
}

fn read_error(keyspace: Keyspace, e: fjall::Error) -> StoreError {
    match store_error(e) {
        StoreError::Corrupt(text) => StoreError::Corrupt(format!("keyspace {}: {text}", name(keyspace))),
        other => other,
    }
}

fn bytes(slice: Slice) -> Bytes {
    if slice.len() <= COPY_BYTES_MAX { Bytes::copy_from_slice(&slice) } else { Bytes::from_owner(slice) }
}

fn bounds<'a>(start: &'a [u8], end: &'a [u8]) -> (Bound<&'a [u8]>, Bound<&'a [u8]>) {
    (Bound::Included(start), if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) })
}

/// Whether no key can lie in `[start, end)`; lsm-tree panics on a range that runs backwards.
fn is_empty_range(start: &[u8], end: &[u8]) -> bool {
    !end.is_empty() && start >= end
}

fn standard(keyspace: &fjall::Keyspace) -> &lsm_tree::Tree {
    let lsm_tree::AnyTree::Standard(tree) = &keyspace.tree else {
        unreachable!("no keyspace keeps its values apart");
    };
    tree
}

impl FjallStore {
    /// Opens the store in `dir`, made if it is missing. After an unclean stop the newest journal is first cut after its
    /// last whole batch.
    ///
    /// # Errors
    /// `Refused` names the process that holds it, or the other format. `Corrupt`: rebuild the cell from its peers.
    pub fn open(dir: &Path, options: &StoreOptions) -> Result<FjallStore, StoreError> {
        let directory = Directory::open(dir, "state", STATE_FORMAT)?;
        let data = directory.data();
        let mut torn_bytes = 0;
        if !directory.was_clean() {
            torn_bytes = journal::cut_torn_tail(&data)?;
            if torn_bytes > 0 {
                tracing::warn!(dir = %dir.display(), torn_bytes, "cut the torn tail of the state journal");
            }
        }

        let compactions = Keyspace::ALL.map(|_| Compactions::new(options.worker_threads));
        let database = Self::open_database(&data, options, &compactions)?;
        let open = |keyspace| {
            database.keyspace(name(keyspace), || options.of_keyspace(keyspace)).map_err(store_error)
        };
        let [versions, locks, markers, local, store, values] = Keyspace::ALL.map(open);
        let keyspaces = [versions?, locks?, markers?, local?, store?, values?];
        // fjall syncs the folder of a new keyspace, but not its entry in the parent.
        directory::sync_directory(&data.join("keyspaces"))?;
        for (compactions, keyspace) in compactions.iter().zip(&keyspaces) {
            compactions.write_back(standard(keyspace));
        }
        compactions[Keyspace::Versions as usize].watch(standard(&keyspaces[Keyspace::Versions as usize]));

        Ok(FjallStore {
            sweeper: Some(Sweeper::start(database.clone(), keyspaces.to_vec())?),
            keyspaces,
            database: Some(database),
            poisoned: OnceLock::new(),
            registering: Default::default(),
            table_writers: Arc::default(),
            drafts: Default::default(),
            last_table: Default::default(),
            whole_below: AtomicU64::new(0),
            snapshots: Default::default(),
            directory,
            torn_bytes,
            journal_bytes_max: options.journal_bytes_max,
        })
    }

    fn open_database(
        data: &Path,
        options: &StoreOptions,
        compactions: &[Compactions],
    ) -> Result<Database, StoreError> {
        let compactions = compactions.to_vec();
        let filter_of = move |keyspace: &str| {
            let position = Keyspace::ALL.into_iter().position(|known| name(known) == keyspace);
            position.and_then(|position| compactions.get(position)).cloned().unwrap_or_default()
        };

        let mut tries = 0;
        loop {
            let filter_of = filter_of.clone();
            let opened = Database::builder(data)
                .cache_size(options.cache_bytes)
                .worker_threads(options.worker_threads.max(2))
                .max_cached_files(Some(options.open_files_max))
                .max_journaling_size(options.journal_bytes_max.max(64 << 20))
                .manual_journal_persist(true)
                .with_compaction_filter_factories(Arc::new(move |keyspace| {
                    Some(Arc::new(filter_of(keyspace)))
                }))
                .open();
            match opened {
                // The directory's own lock is ours, so this can only be an earlier instance of this process, going.
                Err(fjall::Error::Locked) if tries < OPEN_RETRIES => {
                    tries += 1;
                    std::thread::sleep(Duration::from_millis(20));
                }
                other => return other.map_err(store_error),
            }
        }
    }

    /// Bytes that were cut from the journal when it was opened.
    pub fn torn_bytes(&self) -> u64 {
        self.torn_bytes
    }

    /// The size of all memtables that fjall keeps, flushed ones included.
    pub fn memtable_bytes(&self) -> u64 {
        self.keyspaces.iter().map(|stored| stored.tree.get_version_history_lock().memtable_size_sum()).sum()
    }

    fn commit(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.check()?;
        let _wait = watch::begin(Kind::StoreWrite, "state store");
        self.snapshots
            .before_write(batches.iter().map(|batch| batch.as_bytes().len()).sum(), &self.keyspaces);

        let len = batches.iter().map(|batch| batch.len()).sum();
        let mut batch = OwnedWriteBatch::with_capacity(self.database().clone(), len)
            .durability(Some(PersistMode::Buffer));
        for write in batches.iter().flat_map(|b| b.iter()) {
            let write = write.map_err(|e| self.poison(StoreError::Corrupt(format!("write batch: {e}"))))?;
            let keyspace = self.keyspace(write.keyspace);
            match write.value {
                Some(value) => batch.insert(keyspace, write.key, value),
                None => batch.remove(keyspace, write.key),
            }
        }
        let _no_table = self.registering.read_recursive();
        let lowest_seqno = self.database().seqno();
        batch.commit().map_err(|e| self.poison(store_error(e)))?;
        if len > 0 {
            self.whole_below.fetch_max(lowest_seqno + 1, Ordering::SeqCst);
            self.sweeper.iter().for_each(Sweeper::note_write);
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.check()?;
        let _wait = watch::begin(Kind::StoreSync, "state store");
        self.database().persist(PersistMode::SyncAll).map_err(|e| self.poison(store_error(e)))
    }

    fn database(&self) -> &Database {
        self.database.as_ref().expect("it is taken only by drop")
    }
    fn keyspace(&self, keyspace: Keyspace) -> &fjall::Keyspace {
        &self.keyspaces[keyspace as usize]
    }
    fn check(&self) -> Result<(), StoreError> {
        self.poisoned.get().map_or(Ok(()), |why| Err(StoreError::Poisoned(why.clone())))
    }
    fn poison(&self, e: StoreError) -> StoreError {
        self.poisoned.get_or_init(|| {
            watch::died("state-store", &e);
            e.to_string()
        });
        e
    }
}

impl StateReader for FjallStore {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.check()?;
        let found = self.keyspace(keyspace).get(key).map_err(|e| read_error(keyspace, e))?;
        Ok(found.map(bytes))
    }
    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        if let Err(e) = self.check() {
            return Box::new(std::iter::once(Err(e)));
        }

        let stored = self.keyspace(keyspace);
        if keyspace == Keyspace::Versions && !is_empty_range(start, end) {
            match Merged::open(standard(stored), start, end, reverse) {
                Ok(Some(rows)) => return Box::new(rows),
                Ok(None) => {}
                Err(e) => return Box::new(std::iter::once(Err(read_error(keyspace, e.into())))),
            }
        }
        rows::range((keyspace, stored), (start, end), SeqNo::MAX, reverse)
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        if self.check().is_ok()
            && !is_empty_range(start, end)
            && let Ok(Some(rows)) =
                Merged::open(standard(self.keyspace(Keyspace::Versions)), start, end, reverse)
        {
            return Box::new(rows);
        }
        // This calls `range`, which reports the errors.
        seam::reopening_cursor(self, start, end, reverse)
    }

    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        self.check()?;
        if is_empty_range(start, end) {
            return Ok(None);
        }

        // One row needs no snapshot: the iterator holds its tables.
        let found =
            self.keyspace(keyspace).tree.range::<&[u8], _>(bounds(start, end), SeqNo::MAX, None).next();
        let found =
            found.map(lsm_tree::Guard::into_inner).transpose().map_err(|e| read_error(keyspace, e.into()))?;
        Ok(found.map(|(key, value)| (bytes(key), bytes(value))))
    }
}

impl StateStore for FjallStore {
    fn snapshot(&self) -> Box<dyn StateReader> {
        Box::new(self.whole_snapshot())
    }
    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        self.commit(batches)
    }

    fn persist(&self) -> Result<(), StoreError> {
        self.sync()?;
        self.settle_tables(std::time::Instant::now()).map_err(|e| self.poison(e))?;
        self.bound_journals().map_err(|e| self.poison(e))
    }
    fn backlog(&self) -> Option<String> {
        self.find_backlog()
    }
    fn is_compaction_behind(&self) -> bool {
        self.database().active_compactions() > 0 && self.is_level_0_full()
    }
    fn wait_for_flushes(&self) {
        self.pace_bulk_writer();
    }
    fn ingest(&self, block: &kv::block::Block) -> Result<(), StoreError> {
        self.write_block(block)
    }
    fn draft(&self, block: &kv::block::Block) -> Option<Draft> {
        self.draft_table(block)
    }
    fn table_bytes_min(&self) -> usize {
        tables::TABLE_BYTES_MIN
    }
    fn check_file(&self, within: &kv::Span, from: u64) -> Option<crate::seam::CheckedFile> {
        self.check_table(within, from)
    }

    fn block_boundaries(
        &self,
        keyspace: Keyspace,
        span: &kv::Span,
    ) -> Result<Option<Vec<kv::Key>>, StoreError> {
        self.find_boundaries(keyspace, span)
    }

    fn drop_files(&self, within: &kv::Span) -> Result<(), StoreError> {
        self.drop_tables(within)
    }

    fn drop_cleared(&self, keyspace: Keyspace, span: &kv::Span) -> Result<bool, StoreError> {
        self.drop_cleared_tables(keyspace, span)
    }

    fn rewrite_files(
        &self,
        files: seam::StateFiles,
        cancelled: &tokio_util::sync::CancellationToken,
    ) -> Result<(), StoreError> {
        rewrite::Rewrite { store: self, cancelled }.run(files)
    }

    fn compact_deleted(&self, keyspace: Keyspace, bytes: u64) -> Result<(), StoreError> {
        self.compact_if_worthwhile(keyspace, bytes)
    }

    fn used_bytes(&self) -> u64 {
        self.database().disk_space().unwrap_or(0)
    }
    fn room(&self) -> Result<Room, StoreError> {
        self.directory.room()
    }
}

impl Drop for FjallStore {
    fn drop(&mut self) {
        let clean = self.sync();
        if let Some(sweeper) = self.sweeper.take() {
            sweeper.stop();
        }
        self.database = None;
        if let Err(e) = clean.and_then(|()| self.directory.mark_clean()) {
            tracing::warn!(error = %e, "state store was not closed cleanly");
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
