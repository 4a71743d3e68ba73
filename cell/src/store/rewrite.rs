//! Replaces the store's files by new ones, so that no file holds a row that was deleted or overwritten before.
//!
//! ```text
//! journals   pad the open one until fjall starts the next -> flush every keyspace -> fjall removes the old ones
//! tables     flush every keyspace -> wait for older snapshots -> compact each keyspace in full -> wait for the readers of old files
//! ```
//! All of these are ordinary operations of fjall, so a crash loses only the progress. Each step checks on the disk that the old files are gone.

use super::{
    FjallStore, backlog::UNUSED_KEY, compactions, directory::sync_directory, journal, name, standard,
    store_error, sweeper::sweep,
};
use crate::seam::{StateFiles, StoreError};
use fjall::{AbstractTree, Slice};
use kv::command::Keyspace;
use lsm_tree::{TableId, file::TABLES_FOLDER};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::Path,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// fjall starts a new journal at the first flush after 64,000,000 bytes, and has no call for it. The padding consists of deletions of
/// one long key, which journals store uncompressed and flushes reduce to almost nothing. Source: fjall 3.1.13, worker_pool.rs.
const PADDING_KEY_BYTES: usize = 16 << 10;
const PADDING_KEYS_PER_FLUSH: usize = 256;
const PADDING_FLUSHES_MAX: usize = 32;
/// A compaction can remove the write by which fjall would recognize a flushed keyspace, so one round of flushes may not be enough.
const FLUSH_ROUNDS_MAX: usize = 8;

/// The longest wait for a flush, a snapshot or a reader.
const WAIT_MAX: Duration = Duration::from_secs(900);
const FIRST_PAUSE: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// A full compaction that waits for another one keeps all further ones from starting, so it first waits this long for a quiet moment.
const QUIET_WAIT: Duration = Duration::from_secs(30);

/// One call of `StateStore::rewrite_files`.
pub(super) struct Rewrite<'a> {
    pub store: &'a FjallStore,
    pub cancelled: &'a CancellationToken,
}

impl Rewrite<'_> {
    pub fn run(&self, files: StateFiles) -> Result<(), StoreError> {
        self.store.check()?;
        match files {
            StateFiles::Journals => self.replace_journals(),
            StateFiles::Tables => self.replace_tables(),
        }
    }

    fn replace_journals(&self) -> Result<(), StoreError> {
        let data = self.store.directory.data();
        let Some(newest) = journal::newest(&data)? else { return Ok(()) };
        self.close_journal(&data, &newest)?;

        // fjall removes journals from the oldest to the newest, after each flush.
        for _ in 0..FLUSH_ROUNDS_MAX {
            self.flush_all()?;
            if !newest.try_exists().map_err(io_error)? {
                return sync_directory(&data);
            }
        }
        Err(StoreError::Refused("the store has not removed its old journals".to_owned()))
    }

    fn close_journal(&self, data: &Path, open: &Path) -> Result<(), StoreError> {
        let (padded, key) = (self.store.keyspace(Keyspace::Store), Slice::from(vec![0u8; PADDING_KEY_BYTES]));
        for _ in 0..PADDING_FLUSHES_MAX {
            for _ in 0..PADDING_KEYS_PER_FLUSH {
                self.store.pace_bulk_writer();
                padded.remove(key.clone()).map_err(store_error)?;
            }

            // The flush would sync the padding under the lock that all writers take. It also reports a failure.
            drop(File::open(open).and_then(|file| file.sync_data()));
            self.flush(Keyspace::Store)?;
            if journal::newest(data)?.as_deref() != Some(open) {
                return Ok(());
            }
        }
        Err(StoreError::Refused("the store has not started a new journal".to_owned()))
    }

    fn replace_tables(&self) -> Result<(), StoreError> {
        let database = self.store.database();
        let written_below = database.seqno();
        self.flush_all()?;

        // A compaction keeps every entry that an open snapshot may read.
        self.wait_for("a snapshot of the store to end", || {
            self.release_old_versions()?;
            Ok(database.supervisor.snapshot_tracker.get_seqno_safe_to_gc() >= written_below)
        })?;

        // Each keyspace frees its old files before the next one needs space.
        for keyspace in Keyspace::ALL {
            self.compact(keyspace)?;
            self.wait_for_old_tables(keyspace)?;
        }
        Ok(())
    }

    fn compact(&self, keyspace: Keyspace) -> Result<(), StoreError> {
        let begun = Instant::now();
        self.wait_for("other compactions", || {
            Ok(self.store.database().active_compactions() == 0 || begun.elapsed() >= QUIET_WAIT)
        })?;

        let (stored, old) = (self.store.keyspace(keyspace), self.tables_in_use(keyspace));
        if old.is_empty() {
            return Ok(());
        }
        compactions::cancellable(self.cancelled, || stored.major_compact()).map_err(store_error)?;

        // lsm-tree reports success also if it has declined the compaction.
        if !old.is_disjoint(&self.tables_in_use(keyspace)) {
            return Err(StoreError::Refused(format!("the keyspace {} was not compacted", name(keyspace))));
        }
        Ok(())
    }

    /// Waits until every file that exists now is either gone or a part of the tree. That covers replaced tables and drafts.
    fn wait_for_old_tables(&self, keyspace: Keyspace) -> Result<(), StoreError> {
        let folder = standard(self.store.keyspace(keyspace)).config.path.join(TABLES_FOLDER);
        let mut unexplained = table_files(&folder).map_err(io_error)?;

        self.wait_for("unused tables to be removed, which a restart of the cell also does", || {
            self.release_old_versions()?;
            let (in_use, stored) = (self.tables_in_use(keyspace), table_files(&folder).map_err(io_error)?);
            unexplained.retain(|id| stored.contains(id) && !in_use.contains(id));
            Ok(unexplained.is_empty())
        })?;
        sync_directory(&folder)
    }

    fn tables_in_use(&self, keyspace: Keyspace) -> BTreeSet<TableId> {
        let version = self.store.keyspace(keyspace).tree.current_version();
        version.iter_tables().map(|table| table.id()).collect()
    }

    /// fjall regards the state before a flush or compaction as needed until a write has followed.
    fn release_old_versions(&self) -> Result<(), StoreError> {
        self.store.keyspace(Keyspace::Store).remove(UNUSED_KEY).map_err(store_error)?;
        sweep(self.store.database(), &self.store.keyspaces);
        Ok(())
    }

    fn flush_all(&self) -> Result<(), StoreError> {
        Keyspace::ALL.into_iter().try_for_each(|keyspace| self.flush(keyspace))
    }

    /// Returns when all earlier writes of the keyspace are in tables.
    fn flush(&self, keyspace: Keyspace) -> Result<(), StoreError> {
        let (stored, seqno) = (self.store.keyspace(keyspace), self.store.database().seqno());
        self.store.pace_bulk_writer();
        stored.remove(UNUSED_KEY).map_err(store_error)?;
        stored.rotate_memtable().map_err(store_error)?;

        self.wait_for("a flush", || {
            Ok(stored.sealed_memtable_count() == 0
                || stored.tree.get_highest_persisted_seqno() >= Some(seqno))
        })
    }

    fn wait_for(
        &self,
        awaited: &str,
        mut is_over: impl FnMut() -> Result<bool, StoreError>,
    ) -> Result<(), StoreError> {
        let (begun, mut pause) = (Instant::now(), FIRST_PAUSE);
        while !self.cancelled.is_cancelled() {
            if is_over()? {
                return Ok(());
            }
            if begun.elapsed() >= WAIT_MAX {
                return Err(StoreError::Refused(format!("it has waited {WAIT_MAX:?} for {awaited}")));
            }
            std::thread::sleep(pause);
            pause = PAUSE_MAX.min(2 * pause);
        }
        Err(StoreError::Refused("the rewrite of the store was cancelled".to_owned()))
    }
}

fn table_files(folder: &Path) -> io::Result<BTreeSet<TableId>> {
    let mut ids = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        ids.extend(entry?.file_name().to_str().and_then(|name| name.parse::<TableId>().ok()));
    }
    Ok(ids)
}

fn io_error(error: io::Error) -> StoreError {
    StoreError::Io(format!("cannot list the files of the store: {error}"))
}
