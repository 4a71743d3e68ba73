//! Tells when a write of fjall touches only memory, so that a task can make it without a detour over another thread.
//!
//! That is so while the journal's buffer has room, nobody else uses the journal, and no flush or compaction runs. One that
//! begins between the look and the write can still make that write wait, as it can any read.

use super::FjallStore;
use crate::seam::StoreError;
use fjall::{AbstractTree, PersistMode};
use kv::command::WriteBatch;
use parking_lot::{RwLock, RwLockReadGuard};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Source: fjall 3.1.13, `JOURNAL_BUFFER_BYTES`.
const BUFFER_BYTES: usize = 8 << 10;
/// What the journal adds at most to the flat form of one write, and of a commit.
const WRITE_OVERHEAD_BYTES: usize = 16;
const COMMIT_OVERHEAD_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct JournalUse {
    /// Shared by the calls that may wait for the disk, and exclusive for a write in place.
    users: RwLock<()>,
    /// At least what the buffer holds.
    buffered_bytes: AtomicUsize,
}

impl JournalUse {
    /// Keeps writes in place away while the caller may hold fjall's lock on the journal.
    pub(super) fn enter(&self) -> RwLockReadGuard<'_, ()> {
        self.users.read_recursive()
    }

    /// What the batches take in the buffer, if they fit.
    fn room_for(&self, batches: &[&WriteBatch]) -> Option<usize> {
        let each = batches.iter().map(|batch| batch.as_bytes().len() + batch.len() * WRITE_OVERHEAD_BYTES);
        let bytes = each.sum::<usize>() + COMMIT_OVERHEAD_BYTES;
        (self.buffered_bytes.load(Ordering::SeqCst) + bytes < BUFFER_BYTES).then_some(bytes)
    }
}

impl FjallStore {
    /// See `StateStore::write`. A write that does not fit the buffer empties it.
    pub(super) fn write_waiting(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        let _user = self.journal.enter();
        if let Some(bytes) = self.journal.room_for(batches) {
            return self.write_to_buffer(batches, bytes);
        }

        self.journal.buffered_bytes.store(0, Ordering::SeqCst);
        self.commit(batches, Some(PersistMode::Buffer))
    }

    /// See `StateStore::try_write`.
    pub(super) fn write_in_place(&self, batches: &[&WriteBatch]) -> Option<Result<(), StoreError>> {
        let _alone = self.journal.users.try_write()?;
        let _no_table = self.registering.try_read()?;
        let bytes = self.journal.room_for(batches)?;

        let is_calm = |keyspace: &fjall::Keyspace| {
            keyspace.sealed_memtable_count() == 0
                && keyspace.tree.l0_run_count() < super::backlog::LEVEL_0_RUNS_MAX
        };
        (self.database().active_compactions() == 0 && self.keyspaces.iter().all(is_calm))
            .then(|| self.write_to_buffer(batches, bytes))
    }

    fn write_to_buffer(&self, batches: &[&WriteBatch], bytes: usize) -> Result<(), StoreError> {
        self.commit(batches, None)?;
        self.journal.buffered_bytes.fetch_add(bytes, Ordering::SeqCst);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        seam::{StateReader, StateStore},
        store::StoreOptions,
    };
    use kv::command::Keyspace;
    use std::{fs::File, io::Read};

    #[test]
    fn a_write_in_place_never_reaches_the_file_system() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let journal = || {
            let mut bytes = Vec::new();
            File::open(dir.path().join("data/0.jnl"))
                .unwrap()
                .take(256 << 10)
                .read_to_end(&mut bytes)
                .unwrap();
            bytes
        };

        let (empty, mut in_place) = (journal(), 0);
        for n in 0..400usize {
            let mut batch = WriteBatch::default();
            batch.put(Keyspace::Local, &n.to_be_bytes(), &vec![1; n]);
            (0..n % 9).for_each(|key| batch.delete(Keyspace::Locks, &key.to_be_bytes()));

            let before = journal();
            match store.try_write(&[&batch]) {
                Some(written) => {
                    written.unwrap();
                    assert!(journal() == before, "write {n}");
                    in_place += 1;
                }
                None => store.write(&[&batch]).unwrap(),
            }
            assert_eq!(store.get(Keyspace::Local, &n.to_be_bytes()).unwrap().unwrap().len(), n);
        }
        assert!(in_place > 200 && journal() != empty, "{in_place}");

        let _syncing = store.journal.enter();
        assert!(store.try_write(&[]).is_none());
    }
}
