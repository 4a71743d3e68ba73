//! Scans of the newest state of the tree of versions in either direction, merged from the batches of its memtable and its runs.
//!
//! The iterator of lsm-tree builds each row anew and hands it through six layers, which is most of what a scan costs. This one
//! gives the same rows, and leaves to the library what is rare or needs an older state.

use super::{
    COPY_BYTES_MAX,
    blocks::Blocks,
    rows::Arena,
    source::{Origin, Scan, Source},
};
use crate::seam::{Borrower, Pair, Seek, StoreError};
use kv::command::Keyspace;
use lsm_tree::{AbstractTree, Tree};
use std::cmp::Ordering;

/// The index of a table is read through the block cache, and may take this share of it. The cache has up to eight shards for each
/// core, and keeps no block that fills one.
fn index_share_max() -> u64 {
    16 * runtime::cores::seen_by_libraries() as u64
}

pub(super) struct Merged {
    scan: Scan,
    /// In the scan's order of their current keys, which all differ.
    #[allow(clippy::vec_box, reason = "sources with interleaved keys change places for most rows")]
    sources: Vec<Box<Source>>,
    /// The first source has given its current row. It advances only when another row is needed.
    has_taken: bool,
    arena: Arena,
}

impl Merged {
    /// The rows in `[start, end)`; an empty `end` is no bound. `None`: the tree's own iterator must serve, as during a flush.
    pub fn open(tree: &Tree, start: &[u8], end: &[u8], reverse: bool) -> lsm_tree::Result<Option<Merged>> {
        // If one memtable is the only one all the while, it and these tables make up the tree.
        let memtable = tree.active_memtable();
        let is_only = tree.sealed_memtable_count() == 0;
        let version = tree.current_version();
        let is_whole = is_only && tree.active_memtable().id() == memtable.id();
        let Some(blocks) = Blocks::of(tree).filter(|_| is_whole) else { return Ok(None) };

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

        let (first_bound, last_bound) = if reverse { (end, start) } else { (start, end) };
        let scan = Scan { blocks, last_bound: last_bound.to_vec(), reverse };
        let mut rows = Merged { scan, sources: Vec::new(), has_taken: false, arena: Arena::default() };
        for origin in origins {
            if let Some(source) = Source::open(origin, first_bound, &rows.scan)? {
                rows.sources.insert(0, Box::new(source));
                rows.place(0)?;
            }
        }
        Ok(Some(rows))
    }

    /// Moves a source back to its place. Of two writes of one key, the older is dropped.
    #[inline]
    fn place(&mut self, mut at: usize) -> lsm_tree::Result<()> {
        while let [source, next, ..] = &mut self.sources[at..] {
            let order = source.key().cmp(next.key());
            match if self.scan.reverse { order.reverse() } else { order } {
                Ordering::Less => break,
                Ordering::Greater => std::mem::swap(source, next),
                Ordering::Equal => {
                    if source.seqno() < next.seqno() {
                        std::mem::swap(source, next);
                    }
                    if !next.advance(&self.scan)? {
                        self.sources.remove(at + 1);
                        break;
                    }
                }
            }
            at += 1;
        }
        Ok(())
    }

    /// Takes rows while `accepts` does. The row that it refuses becomes the current row of the first source.
    #[inline]
    fn take_accepted(&mut self, mut accepts: impl FnMut(&Source) -> bool) -> lsm_tree::Result<()> {
        loop {
            runtime::background::step();
            if std::mem::take(&mut self.has_taken) {
                if self.sources[0].advance(&self.scan)? {
                    self.place(0)?;
                } else {
                    self.sources.remove(0);
                }
            }

            match self.sources.first() {
                Some(first) if accepts(first) => self.has_taken = true,
                _ => return Ok(()),
            }
        }
    }

    fn try_seek(&mut self, to: &[u8]) -> lsm_tree::Result<()> {
        assert!(!self.scan.reverse, "only ascending iterators seek");
        while std::mem::take(&mut self.has_taken)
            || self.sources.first().is_some_and(|first| first.key() < to)
        {
            runtime::background::step();
            if self.sources[0].advance_to(to, &self.scan)? {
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

impl Iterator for Merged {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Err(error) = self.take_accepted(|source| source.value().is_none()) {
            return Some(Err(self.fail(error)));
        }

        let pair = self.sources.first()?.pair(&mut self.arena);
        self.has_taken = true;
        pair.map(Ok)
    }
}

impl Seek for Merged {
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        self.try_seek(to).map_err(|error| self.fail(error))
    }

    fn lend(&mut self, borrower: &mut Borrower<'_>) -> Result<(), StoreError> {
        // `next` shares a long value, which the borrower would copy.
        let lent = self.take_accepted(|source| {
            source.value().is_none_or(|value| value.len() <= COPY_BYTES_MAX && borrower(source.key(), value))
        });
        lent.map_err(|error| self.fail(error))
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

    fn borrow_and_take(mut rows: Merged, rng: &mut SmallRng) -> Vec<Pair> {
        let mut found: Vec<Pair> = Vec::new();
        loop {
            let mut borrower = |key: &[u8], value: &[u8]| {
                let accepts = rng.random_bool(0.7);
                if accepts {
                    found.push((key.to_vec().into(), value.to_vec().into()));
                }
                accepts
            };
            rows.lend(&mut borrower).unwrap();
            let Some(row) = rows.next() else { return found };
            found.push(row.unwrap());
        }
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
            for reverse in [false, true] {
                let Some(rows) = Merged::open(tree, &start, &end, reverse).unwrap() else { continue };
                let expected = snapshot.range(Versions, &start, &end, reverse).map(Result::unwrap);
                assert!(
                    expected.eq(borrow_and_take(rows, rng)),
                    "from {start:?} to {end:?}, reverse {reverse}"
                );
                compared += 1;
            }

            let (mut ours, mut theirs) =
                (store.cursor(&start, &end, false), snapshot.cursor(&start, &end, false));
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
        assert!(compared > 600, "{compared}");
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
