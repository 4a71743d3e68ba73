//! Ascending scans of the newest state of the tree of versions, merged from the batches of its memtable and its runs.
//!
//! The iterator of lsm-tree builds each row anew and hands it through six layers, which is most of what a scan costs. This one
//! gives the same rows, and leaves to the library what is rare or needs an older state.

use super::source::{Origin, Scan, Source};
use crate::seam::{Pair, Seek, StoreError};
use bytes::Bytes;
use kv::command::Keyspace;
use lsm_tree::{AbstractTree, Tree, file_accessor::FileAccessor};
use std::cmp::Ordering;

/// The index of a table is read through the block cache, and may take this share of it. The cache has up to eight shards for each
/// core, and keeps no block that fills one.
fn index_share_max() -> u64 {
    16 * runtime::cores::seen_by_libraries() as u64
}

pub(super) struct Ascending {
    scan: Scan,
    /// In the order of their next keys, which all differ.
    sources: Vec<Source>,
    /// The first source has given its row, and is not in its place yet.
    has_taken: bool,
}

impl Ascending {
    /// The rows in `[start, end)`; an empty `end` is no bound. `None`: the tree's own iterator must serve, as during a flush.
    pub fn open(tree: &Tree, start: &[u8], end: &[u8]) -> lsm_tree::Result<Option<Ascending>> {
        // If one memtable is the only one all the while, it and these tables make up the tree.
        let memtable = tree.active_memtable();
        let is_only = tree.sealed_memtable_count() == 0;
        let version = tree.current_version();
        let is_whole = is_only && tree.active_memtable().id() == memtable.id();
        let Some(files) = tree.config.descriptor_table.clone().filter(|_| is_whole) else { return Ok(None) };

        let index_bytes_max = tree.config.cache.capacity() / index_share_max();
        let span = super::bounds(start, end);
        let mut origins = vec![Origin::Memtable(memtable)];
        for run in version.iter_levels().flat_map(|level| level.iter()) {
            let Some((first, last)) = run.range_overlap_indexes::<&[u8], _>(&span) else { continue };
            if run[first..=last].iter().any(|table| u64::from(table.regions.tli.size()) > index_bytes_max) {
                return Ok(None);
            }
            origins.push(Origin::Run(run.clone()));
        }

        let (files, cache) = (FileAccessor::DescriptorTable(files), tree.config.cache.clone());
        let scan = Scan { tree: tree.id, files, cache, end: end.to_vec() };
        let mut rows = Ascending { scan, sources: Vec::new(), has_taken: false };
        for origin in origins {
            if let Some(source) = Source::open(origin, start, &rows.scan)? {
                rows.sources.insert(0, source);
                rows.place(0)?;
            }
        }
        Ok(Some(rows))
    }

    /// Moves a source back to its place. Of two writes of one key, the older is dropped.
    fn place(&mut self, mut at: usize) -> lsm_tree::Result<()> {
        while let [source, next, ..] = &mut self.sources[at..] {
            match source.key().cmp(next.key()) {
                Ordering::Less => break,
                Ordering::Greater => std::mem::swap(source, next),
                Ordering::Equal => {
                    if source.seqno() < next.seqno() {
                        std::mem::swap(source, next);
                    }
                    next.take();
                    if !next.go_on(&self.scan)? {
                        self.sources.remove(at + 1);
                        break;
                    }
                }
            }
            at += 1;
        }
        Ok(())
    }

    fn try_next(&mut self) -> lsm_tree::Result<Option<(Bytes, Bytes)>> {
        loop {
            runtime::background::step();
            if std::mem::take(&mut self.has_taken) {
                if self.sources[0].go_on(&self.scan)? {
                    self.place(0)?;
                } else {
                    self.sources.remove(0);
                }
            }

            let Some(first) = self.sources.first_mut() else { return Ok(None) };
            self.has_taken = true;
            if let Some(row) = first.take() {
                return Ok(Some(row));
            }
        }
    }

    fn try_seek(&mut self, to: &[u8]) -> lsm_tree::Result<()> {
        while std::mem::take(&mut self.has_taken)
            || self.sources.first().is_some_and(|first| first.key() < to)
        {
            runtime::background::step();
            if self.sources[0].seek(to, &self.scan)? {
                self.place(0)?;
            } else {
                self.sources.remove(0);
            }
        }
        Ok(())
    }

    /// Ends the scan.
    fn fail(&mut self, error: lsm_tree::Error) -> StoreError {
        self.sources.clear();
        super::read_error(Keyspace::Versions, error.into())
    }
}

impl Iterator for Ascending {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.try_next().map_err(|error| self.fail(error)).transpose()
    }
}

impl Seek for Ascending {
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        self.try_seek(to).map_err(|error| self.fail(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seam::{StateReader, StateStore};
    use crate::store::{FjallStore, StoreOptions, standard};
    use kv::command::{Keyspace::Versions, WriteBatch};
    use kv::{Timestamp, block::BlockBuilder, mvcc};
    use rand::{RngExt, SeedableRng, rngs::SmallRng};

    const KEYS: u16 = 6_000;

    fn key(n: u16) -> Vec<u8> {
        [&b"a prefix that keys share"[..], &n.to_be_bytes()].concat()
    }

    /// Puts and removals of short, empty and long values, some several times.
    fn write(store: &FjallStore, rng: &mut SmallRng) {
        let first = rng.random_range(0..KEYS);
        for _ in 0..rng.random_range(1..400) {
            let (mut batch, n) = (WriteBatch::default(), first.saturating_add(rng.random_range(0..300)));
            let key = mvcc::version_key(&key(n), Timestamp::new(1, 0));
            let len = [0, 7, 100, 100, 300, 1_025, 9_000][rng.random_range(0..7)];
            if rng.random_bool(0.3) {
                batch.delete(Versions, &key);
            } else {
                batch.put(Versions, &key, &vec![rng.random(); len]);
            }
            store.write(&[&batch]).unwrap();
        }
    }

    fn ingest(store: &FjallStore, keys: impl Iterator<Item = u16>, at: u64) {
        let mut block = BlockBuilder::default();
        keys.for_each(|n| block.push(&key(n), Some(&[n as u8; 400])));
        store.ingest(&block.finish(Timestamp::new(at, 0))).unwrap();
    }

    /// Into tables whose indexes have two levels.
    fn compact(versions: &fjall::Keyspace, table_bytes: u64) {
        versions.tree.major_compact(table_bytes, 0).unwrap();
        assert!(versions.tree.current_version().iter_tables().any(|table| table.regions.index.is_some()));
    }

    /// Returns how many of the scans were not left to the library.
    fn compare(store: &FjallStore, rng: &mut SmallRng) -> usize {
        let mut spans =
            vec![(Vec::new(), Vec::new()), (key(KEYS / 2), Vec::new()), (b"z".to_vec(), Vec::new())];
        for _ in 0..20 {
            let first = rng.random_range(0..KEYS);
            let stored = |n| mvcc::version_key(&key(n), Timestamp::new(1, 0)).to_vec();
            spans.push((key(first), key(first + rng.random_range(1..200))));
            spans.push((stored(first), stored(first + rng.random_range(1..4))));
        }

        let (snapshot, tree) = (store.snapshot(), standard(store.keyspace(Versions)));
        let mut compared = 0;
        for (start, end) in spans {
            let Some(rows) = Ascending::open(tree, &start, &end).unwrap() else { continue };
            let expected = snapshot.range(Versions, &start, &end, false).map(Result::unwrap);
            assert!(rows.map(Result::unwrap).eq(expected), "from {start:?} to {end:?}");
            compared += 1;

            let (mut ours, mut theirs) = (store.cursor(&start, &end), snapshot.cursor(&start, &end));
            while let Some(row) = theirs.next().map(Result::unwrap) {
                assert_eq!(ours.next().unwrap().unwrap(), row);
                let (found, _) = mvcc::split_version_key(&row.0).unwrap();
                let n = u16::from_be_bytes(*found.last_chunk().unwrap());
                for _ in 0..rng.random_range(0..3) {
                    let to = key(n + [0, 1, 2, 9, 150][rng.random_range(0..5usize)]);
                    ours.seek(&to).and(theirs.seek(&to)).unwrap();
                }
            }
            assert!(ours.next().is_none());
        }
        compared
    }

    #[test]
    fn gives_the_rows_that_the_library_gives() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::default()).unwrap();
        let (versions, rng) = (store.keyspace(Versions), &mut SmallRng::seed_from_u64(1));
        // While it lives, tables keep several writes of a key.
        let oldest = store.database().snapshot();
        ingest(&store, 0..KEYS, 1);

        let mut compared = 0;
        for round in 0..16 {
            write(&store, rng);
            match round % 4 {
                0 | 2 => versions.rotate_memtable_and_wait().unwrap(),
                1 => ingest(&store, (round * 300..KEYS).step_by(7).take(100), u64::from(round) + 1),
                _ if round == 3 => compact(versions, u64::MAX),
                _ if round == 11 => compact(versions, 5_000),
                _ => {}
            }
            write(&store, rng);
            compared += compare(&store, rng);
        }
        drop(oldest);
        assert!(compared > 300, "{compared}");
    }

    #[test]
    fn rows_of_a_memtable_that_waits_for_its_flush_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        let mut batch = WriteBatch::default();
        batch.put(Versions, b"a", b"1");
        store.write(&[&batch]).unwrap();

        store.keyspace(Versions).tree.rotate_memtable().unwrap();
        assert_eq!(store.range(Versions, &[], &[], false).count(), 1);
    }
}
