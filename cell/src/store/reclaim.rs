//! Returns the space of cleared spans to the file system.
//!
//! At a start, fjall replays all journal entries above the highest sequence number in its tables. If the newest table were dropped,
//! its rows would come back. An *anchor* prevents that: a row outside all ranges, which is rewritten and flushed before each drop.

use super::{FjallStore, store_error};
use crate::seam::StoreError;
use fjall::AbstractTree;
use kv::{
    DomicileId, Span, Timestamp,
    command::{Keyspace, WriteBatch},
    key, mvcc,
};
use std::time::Duration;

const POLL: Duration = Duration::from_millis(10);
const POLLS_MAX: u32 = 3_000;
/// lsm-tree cannot compact a chosen span, and a full compaction holds up all others. Larger trees wait for ordinary compactions.
const COMPACTED_BYTES_MAX: u64 = 512 << 20;
/// A full compaction needs deletions of this size, and of at least this fraction of the tree.
const DELETED_BYTES_MIN: u64 = 1 << 20;
const DELETED_DIVISOR: u64 = 4;

impl FjallStore {
    /// See `StateStore::drop_cleared`.
    pub(super) fn drop_cleared_tables(&self, keyspace: Keyspace, span: &Span) -> Result<bool, StoreError> {
        let is_within = |table: &lsm_tree::Table| {
            let keys = &table.metadata.key_range;
            span.contains(keys.min()) && span.contains(keys.max())
        };
        if !self.keyspace(keyspace).tree.current_version().iter_tables().any(is_within) {
            return Ok(false);
        }

        self.flush_anchor(keyspace)?;
        // While the drop waits for a compaction, no other can start. So it prefers a moment without any.
        wait_until(|| self.database().active_compactions() == 0);
        let dropped = self.keyspace(keyspace).tree.drop_range::<&[u8], _>(&span.start[..]..&span.end[..]);
        dropped.map_err(|error| store_error(error.into()))?;
        self.flush_anchor(keyspace)?;
        Ok(true)
    }

    /// See `StateStore::compact_deleted`.
    pub(super) fn compact_if_worthwhile(
        &self,
        keyspace: Keyspace,
        deleted_bytes: u64,
    ) -> Result<(), StoreError> {
        let stored = self.keyspace(keyspace);
        let tree_bytes = stored.tree.disk_space();
        let is_worthwhile = tree_bytes <= COMPACTED_BYTES_MAX
            && deleted_bytes >= DELETED_BYTES_MIN.max(tree_bytes / DELETED_DIVISOR);
        if !is_worthwhile || self.directory.room()?.free_bytes < 2 * tree_bytes {
            return Ok(());
        }

        self.flush_anchor(keyspace)?;
        if wait_until(|| self.database().active_compactions() == 0) {
            stored.major_compact().map_err(store_error)?;
            self.flush_anchor(keyspace)?;
        }
        Ok(())
    }

    /// Writes the anchor and waits for its flush. A flush also makes fjall delete the replaced files that no snapshot reads.
    fn flush_anchor(&self, keyspace: Keyspace) -> Result<(), StoreError> {
        let anchor = mvcc::version_key(&key::index_prefix(DomicileId(0), 0, 0), Timestamp::ZERO);
        let (mut batch, seqno) = (WriteBatch::default(), self.database().seqno());
        batch.put(keyspace, &anchor, &mvcc::encode_version(None));
        self.commit(&[&batch])?;

        let stored = self.keyspace(keyspace);
        self.pace_bulk_writer();
        stored.rotate_memtable().map_err(store_error)?;
        if wait_until(|| stored.tree.get_highest_persisted_seqno() >= Some(seqno)) {
            return Ok(());
        }
        Err(StoreError::Refused("the memtable was not flushed in time".to_owned()))
    }
}

/// Returns whether the condition came true in time.
fn wait_until(holds: impl Fn() -> bool) -> bool {
    for _ in 0..POLLS_MAX {
        if holds() {
            return true;
        }
        std::thread::sleep(POLL);
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        seam::{StateReader, StateStore},
        store::{StoreOptions, standard},
    };
    use xxhash_rust::xxh3::xxh3_64;

    const ROWS: u64 = 20;
    const TABLE_BYTES: u64 = ROWS * (64 << 10);

    fn table(id: u32) -> Span {
        key::table_span(DomicileId(16), id)
    }

    /// Writes one file with incompressible rows of these tables.
    fn fill(store: &FjallStore, ids: &[u32]) {
        let value: Vec<u8> =
            (0..TABLE_BYTES / ROWS / 8).flat_map(|n| xxh3_64(&n.to_be_bytes()).to_be_bytes()).collect();
        let mut batch = WriteBatch::default();
        for id in ids {
            for row in 0..ROWS {
                batch.put(Keyspace::Versions, &[&table(*id).start[..], &row.to_be_bytes()].concat(), &value);
            }
        }
        store.write(&[&batch]).unwrap();
        store.keyspace(Keyspace::Versions).rotate_memtable_and_wait().unwrap();
    }

    fn rows(reader: &dyn StateReader, id: u32) -> u64 {
        reader.range(Keyspace::Versions, &table(id).start, &table(id).end, false).count() as u64
    }

    /// The size of the files, in units of one table's rows.
    fn tables_on_disk(store: &FjallStore) -> u64 {
        let folder =
            standard(store.keyspace(Keyspace::Versions)).config.path.join(lsm_tree::file::TABLES_FOLDER);
        let files = std::fs::read_dir(folder).unwrap().filter_map(|file| file.ok()?.metadata().ok());
        files.map(|file| file.len()).sum::<u64>() / TABLE_BYTES
    }

    #[test]
    fn a_dropped_file_frees_its_space_and_the_journal_does_not_bring_it_back() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        fill(&store, &[100]);
        fill(&store, &[101]);
        assert_eq!(tables_on_disk(&store), 2);

        assert!(store.drop_cleared(Keyspace::Versions, &table(101)).unwrap());
        assert!(wait_until(|| tables_on_disk(&store) == 1));
        drop(store);
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        assert_eq!([100, 101].map(|id| rows(&store, id)), [ROWS, 0]);
    }

    #[test]
    fn an_earlier_snapshot_still_reads_a_dropped_file() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        fill(&store, &[100]);
        let before = store.snapshot();
        assert!(store.drop_cleared(Keyspace::Versions, &table(100)).unwrap());
        assert_eq!([rows(&*before, 100), rows(&store, 100)], [ROWS, 0]);
    }

    #[test]
    fn a_shared_file_is_compacted_and_not_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        fill(&store, &[100, 101]);
        assert!(!store.drop_cleared(Keyspace::Versions, &table(101)).unwrap());

        let mut deletions = WriteBatch::default();
        for row in store.range(Keyspace::Versions, &table(101).start, &table(101).end, false) {
            deletions.delete(Keyspace::Versions, &row.unwrap().0);
        }
        store.write(&[&deletions]).unwrap();
        store.compact_deleted(Keyspace::Versions, TABLE_BYTES).unwrap();
        assert!(wait_until(|| tables_on_disk(&store) == 1));
        assert_eq!([100, 101].map(|id| rows(&store, id)), [ROWS, 0]);
    }
}
