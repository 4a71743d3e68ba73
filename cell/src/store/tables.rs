//! Writes a block as a table of level 0, past journal and memtable.
//!
//! fjall's own ingestion gives a table the newest sequence number. For that it flushes the memtable under the journal's lock, and
//! then starts a compaction, which rewrites all that this flush overlaps. A version never changes, so its table can take the oldest
//! number instead and needs neither: replay and removal of journals go by the highest number in the tables, which stays as it is.
//! The compaction after the next flush takes all such tables at once.

use super::{
    FjallStore,
    drafts::{TableFile, discard},
    standard, store_error,
};
use crate::seam::{Draft, StateStore, StoreError};
use fjall::AbstractTree;
use kv::{block::Block, command::Keyspace, mvcc};
use lsm_tree::{
    Checksum, CompressionType, InternalValue, KeyRange, SeqNo, Slice, Table, Tree, ValueType,
    config::BloomConstructionPolicy, file::TABLES_FOLDER, table::Writer,
};
use runtime::{
    background,
    watch::{self, Kind},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// A table costs seven syncs, so a smaller block is cheaper in the memtable.
pub(super) const TABLE_BYTES_MIN: usize = 256 << 10;
/// Before compression. A scan pays a system call for each, and a read of one key unpacks a whole one.
const DATA_BLOCK_BYTES: u32 = 8 << 10;
const OLDEST: SeqNo = 0;
/// Beyond these bounds of level 0 a block goes into the memtable, whose flush starts a compaction. A read asks every table that
/// overlaps its key, and `backlog` refuses writers at twice `RUNS_MAX`.
const OVERLAPPING_RUNS_MAX: usize = 10;
pub(super) const RUNS_MAX: usize = 12;
const TABLES_MAX: usize = 512;
/// lsm-tree ranks level 0 by its number of tables, so many small ones would starve all other compactions. The level below would grow
/// without bound, and be rewritten each time. Blocks go into the memtable while that level exceeds twice its target size.
const NEXT_LEVEL_BYTES_MAX: u64 = 512 << 20;
/// If no table has come for so long, level 0 may keep only so many runs. That leaves room for the next load.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
const SETTLED_RUNS_MAX: usize = 4;
/// More tables are compacted even during a load, while there is still room for others.
const SETTLED_TABLES_MAX: usize = TABLES_MAX / 2;

impl FjallStore {
    /// See `StateStore::ingest`.
    pub(super) fn write_block(&self, block: &Block) -> Result<(), StoreError> {
        self.check()?;
        if block.entries.is_empty() {
            return Ok(());
        }

        let writer = self.table_writers.clone();
        if !self.has_room_for_table(block, Arc::strong_count(&writer) - 2) {
            drop(writer);
            return self.write(&[&block.to_batch()]);
        }

        let _wait = watch::begin(Kind::StoreWrite, "state store");
        let failed = |e: lsm_tree::Error| self.poison(store_error(e.into()));
        let tree = standard(self.keyspace(Keyspace::Versions));
        let file = self.drafts.take(block).map_or_else(|| write_table(tree, block), Ok).map_err(failed)?;
        let tables = [open_table(tree, file).map_err(failed)?];
        *self.last_table.lock() = Some(Instant::now());

        // Registering moves fjall's visible sequence number, which would show the first half of a batch that is being written.
        let _alone = self.registering.write();
        let unseen = self.database().supervisor.snapshot_tracker.get_seqno_safe_to_gc();
        tree.register_tables(&tables, None, None, &[], unseen).map_err(failed)
    }

    /// See `StateStore::draft`. A failure is left to `write_block`, which writes the table again.
    pub(super) fn draft_table(&self, block: &Block) -> Option<Draft> {
        let tree = standard(self.keyspace(Keyspace::Versions));
        let write = || {
            write_table(tree, block)
                .inspect_err(|error| tracing::warn!(%error, "a table was not written ahead"))
                .ok()
        };

        let is_of_use =
            self.check().is_ok() && !block.entries.is_empty() && self.has_room_for_table(block, 0);
        is_of_use.then(|| self.drafts.add(block, write) as Draft)
    }

    /// Starts the compaction of the runs that a load has left. A store that is only read afterwards would never flush.
    pub(super) fn settle_tables(&self, now: Instant) -> Result<(), StoreError> {
        // fjall forgets a request for a compaction while another has the tables.
        if self.database().active_compactions() > 0 {
            return Ok(());
        }

        let version = self.keyspace(Keyspace::Versions).tree.current_version();
        let has_many_tables = version.l0().table_count() > SETTLED_TABLES_MAX;
        let is_due =
            self.last_table.lock().take_if(|last| has_many_tables || now >= *last + SETTLED_AFTER).is_some();
        if is_due && (has_many_tables || version.l0().run_count() > SETTLED_RUNS_MAX) {
            self.flush_all()?;
        }
        Ok(())
    }

    /// Each of the tables that are `coming` may add a run.
    fn has_room_for_table(&self, block: &Block, coming: usize) -> bool {
        let version = self.keyspace(Keyspace::Versions).tree.current_version();
        let level = version.l0();
        let overlapping = || {
            let keys = key_range(block);
            level.iter().filter(|run| !run.get_overlapping(&keys).is_empty()).count()
        };

        level.run_count() + coming < RUNS_MAX
            && !self.has_too_many_tables()
            && (level.run_count() < OVERLAPPING_RUNS_MAX || overlapping() < OVERLAPPING_RUNS_MAX)
    }

    /// Whether a block that overlaps all runs would go into the memtable.
    pub(super) fn is_level_0_full(&self) -> bool {
        self.keyspace(Keyspace::Versions).tree.l0_run_count() >= OVERLAPPING_RUNS_MAX
            || self.has_too_many_tables()
    }

    /// Whether level 0 or the next level that has tables is at its bound.
    fn has_too_many_tables(&self) -> bool {
        let version = self.keyspace(Keyspace::Versions).tree.current_version();
        // The last level has no target size.
        let next =
            version.iter_levels().take(version.level_count() - 1).skip(1).find(|next| !next.is_empty());
        version.l0().table_count() >= TABLES_MAX
            || next.is_some_and(|next| next.size() > NEXT_LEVEL_BYTES_MAX)
    }
}

/// It takes a pass over the whole block.
fn key_range(block: &Block) -> KeyRange {
    let keys = || block.iter().map(|(key, _)| key).inspect(|_| background::step());
    let ends = [keys().next(), keys().last()];
    KeyRange::new(ends.map(|key| Slice::from(mvcc::version_key(key.unwrap_or_default(), block.at))).into())
}

/// Writes and syncs the file of a block that is not empty. If it is never registered, the next start removes it.
fn write_table(tree: &Tree, block: &Block) -> lsm_tree::Result<TableFile> {
    let id = tree.table_id_counter.next();
    let path = tree.config.path.join(TABLES_FOLDER).join(id.to_string());
    let writer = Writer::new(path.clone(), id, 0)?;

    // A fragment could keep the last free space of the disk.
    let checksum = fill_table(writer, block).inspect_err(|_| discard(&path))?;
    Ok(TableFile { path, checksum })
}

fn fill_table(writer: Writer, block: &Block) -> lsm_tree::Result<Checksum> {
    let mut writer = writer
        .use_data_block_size(DATA_BLOCK_BYTES)
        .use_data_block_compression(CompressionType::Lz4)
        .use_bloom_policy(BloomConstructionPolicy::BitsPerKey(0.0));

    let (suffix, mut stored_key) = (mvcc::version_key(&[], block.at), Vec::new());
    for (key, version) in block.iter() {
        key.clone_into(&mut stored_key);
        stored_key.extend_from_slice(&suffix);
        writer.write(InternalValue::from_components(&stored_key[..], version, OLDEST, ValueType::Value))?;
        background::step();
    }

    let (_, checksum) = writer.finish()?.expect("the block has an entry");
    Ok(checksum)
}

fn open_table(tree: &Tree, TableFile { path, checksum }: TableFile) -> lsm_tree::Result<Table> {
    let config = &tree.config;
    let (cache, files, pins_filter, pins_index) =
        (config.cache.clone(), config.descriptor_table.clone(), false, true);
    Table::recover(path, checksum, OLDEST, tree.id, cache, files, pins_filter, pins_index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        seam::StateReader,
        store::{StoreOptions, tests::copy_as_on_disk},
    };
    use kv::{Timestamp, block::BlockBuilder, command::WriteBatch};

    fn block(keys: &str, at: u64) -> Block {
        let mut builder = BlockBuilder::default();
        keys.bytes().for_each(|key| builder.push(&[key], Some(b"value")));
        builder.finish(Timestamp::new(at, 0))
    }

    fn keys(reader: &dyn StateReader) -> String {
        reader.range(Keyspace::Versions, &[], &[], false).map(|pair| char::from(pair.unwrap().0[0])).collect()
    }

    #[test]
    fn a_table_survives_a_crash_beside_the_journal_and_may_come_again() {
        let (dir, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        store.write(&[&block("az", 1).to_batch()]).unwrap();
        store.persist().unwrap();
        let before = store.snapshot();
        store.ingest(&block("bcd", 2)).unwrap();
        assert_eq!([keys(&*before), keys(&*store.snapshot()), keys(&store)], ["az", "abcdz", "abcdz"]);
        assert_eq!(store.keyspace(Keyspace::Versions).table_count(), 1, "the memtable was not flushed");

        copy_as_on_disk(dir.path(), copy.path());
        let store = FjallStore::open(copy.path(), &StoreOptions::small()).unwrap();
        assert_eq!(keys(&store), "abcdz");

        let mut collected = WriteBatch::default();
        collected.delete(Keyspace::Versions, &mvcc::version_key(b"c", Timestamp::new(2, 0)));
        store.ingest(&block("bcd", 2)).unwrap();
        store.write(&[&collected]).unwrap();
        assert_eq!(keys(&store), "abdz");

        store.keyspace(Keyspace::Versions).rotate_memtable_and_wait().unwrap();
        store.keyspace(Keyspace::Versions).major_compact().unwrap();
        assert_eq!(keys(&store), "abdz");
    }

    fn files(store: &FjallStore) -> Vec<std::ffi::OsString> {
        let folder = standard(store.keyspace(Keyspace::Versions)).config.path.join(TABLES_FOLDER);
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect()
    }

    #[test]
    fn a_draft_becomes_the_table_of_an_equal_block_only() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let unused = [block("ac", 1), block("ab", 2)].map(|other| store.draft(&other).unwrap());
        let others = files(&store);
        let used = store.draft(&block("ab", 1)).unwrap();
        let own: Vec<_> = files(&store).into_iter().filter(|file| !others.contains(file)).collect();
        assert_eq!((others.len(), own.len(), keys(&store).len()), (2, 1, 0));

        store.ingest(&block("ab", 1)).unwrap();
        drop((used, unused));
        assert_eq!((files(&store), keys(&store)), (own, "ab".to_owned()));
    }

    #[test]
    fn a_crash_leaves_nothing_of_a_draft() {
        let (dir, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        store.ingest(&block("a", 1)).unwrap();
        let _draft = store.draft(&block("b", 2)).unwrap();

        copy_as_on_disk(dir.path(), copy.path());
        let restarted = FjallStore::open(copy.path(), &StoreOptions::small()).unwrap();
        assert_eq!((files(&restarted).len(), keys(&restarted)), (1, "a".to_owned()));
        restarted.ingest(&block("c", 3)).unwrap();
        assert_eq!(keys(&restarted), "ac");
    }

    #[test]
    fn overlapping_blocks_do_not_pile_up_in_level_0() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        (1..=40).for_each(|at| store.ingest(&block("az", at)).unwrap());

        assert_eq!(keys(&store).len(), 80);
        assert!(store.keyspace(Keyspace::Versions).tree.l0_run_count() <= OVERLAPPING_RUNS_MAX);
        assert!(store.is_level_0_full());

        settle(&store);
        assert!(!store.is_level_0_full());
        assert_eq!(keys(&store).len(), 80);
    }

    #[test]
    fn tables_that_are_being_written_count_as_runs() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let _others = vec![store.table_writers.clone(); RUNS_MAX - 1];
        store.ingest(&block("a", 1)).unwrap();
        store.ingest(&block("b", 2)).unwrap();

        assert_eq!(store.keyspace(Keyspace::Versions).table_count(), 1);
        assert_eq!(keys(&store), "ab");
    }

    #[test]
    fn many_tables_in_one_run_make_room_for_the_next_load() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        (0..=SETTLED_TABLES_MAX as u64).for_each(|at| store.ingest(&block("a", at + 1)).unwrap());
        assert_eq!(store.keyspace(Keyspace::Versions).tree.l0_run_count(), 1);

        settle(&store);
        assert_eq!(keys(&store).len(), SETTLED_TABLES_MAX + 1);
    }

    /// Waits until level 0 is empty.
    fn settle(store: &FjallStore) {
        let begun = Instant::now();
        while store.keyspace(Keyspace::Versions).tree.l0_run_count() > 0 {
            store.settle_tables(begun + SETTLED_AFTER).unwrap();
            assert!(begun.elapsed() < Duration::from_secs(60), "no compaction has come");
            std::thread::yield_now();
        }
    }
}
