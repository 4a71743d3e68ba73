//! Finds the keys at which the LSM's blocks end, from the indexes of its tables. It reads no data block.
//!
//! A memtable has no index, so its keys in the span are walked. Its size does not depend on the size of the span.

use super::{
    FjallStore,
    blocks::{Blocks, Bounds},
    memtable, read_error, standard,
};
use crate::seam::{Division, StateReader, StoreError, VERSIONS_BLOCK_BYTES, block_ends};
use kv::{Key, Span, command::Keyspace};
use lsm_tree::{AbstractTree, Tree};
use std::{ops::ControlFlow, time::Duration};

/// lsm-tree hides a memtable while it is flushed. A span with more blocks than this waits for the flush, and a smaller one is read.
const SMALL_SPAN_BLOCKS_MAX: usize = 128;
const FLUSH_POLL: Duration = Duration::from_millis(10);
const FLUSH_POLLS_MAX: u32 = 1_000;

impl FjallStore {
    /// See `StateStore::block_boundaries`.
    pub(super) fn find_boundaries(
        &self,
        keyspace: Keyspace,
        span: &Span,
    ) -> Result<Option<Vec<Key>>, StoreError> {
        self.check()?;
        let tree = standard(self.keyspace(keyspace));
        let Some(blocks) = Blocks::of(tree) else { return Ok(None) };

        for polls in 0..FLUSH_POLLS_MAX {
            if let Some(keys) = in_tree(tree, &blocks, span).map_err(|e| read_error(keyspace, e.into()))? {
                return Ok(Some(keys));
            }
            if polls == 0
                && let Some(keys) = self.boundaries_if_small(keyspace, span)?
            {
                return Ok(Some(keys));
            }
            std::thread::sleep(FLUSH_POLL);
        }
        Ok(None)
    }

    /// See `StateStore::split_points`. It ignores the memtables.
    pub(super) fn find_split_points(&self, span: &Span, division: Division) -> Result<Vec<Key>, StoreError> {
        self.check()?;
        let tree = standard(self.keyspace(Keyspace::Versions));
        let Some(blocks) = Blocks::of(tree) else { return Ok(Vec::new()) };
        let bounds = Bounds { start: &span.start, end: &span.end, reverse: division.reverse };
        let piece_blocks = division.piece_bytes.div_ceil(VERSIONS_BLOCK_BYTES.into()) as usize;

        // Any one run may hold all of the first blocks.
        let (version, mut keys) = (tree.current_version(), Vec::new());
        for run in version.iter_levels().flat_map(|level| level.iter()) {
            let enough = keys.len() + division.pieces * piece_blocks;
            let walked = blocks.walk(run, bounds, &mut |_, _, last_key| {
                if bounds.is_below_end(last_key) {
                    keys.push(Key::copy_from_slice(last_key));
                }
                Ok(if keys.len() < enough { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
            });
            walked.map_err(|e| read_error(Keyspace::Versions, e.into()))?;
        }

        keys.sort();
        if division.reverse {
            keys.reverse();
        }
        Ok(keys.into_iter().skip(piece_blocks - 1).step_by(piece_blocks).take(division.pieces).collect())
    }

    fn boundaries_if_small(&self, keyspace: Keyspace, span: &Span) -> Result<Option<Vec<Key>>, StoreError> {
        let (mut keys, mut ends_block) = (Vec::new(), block_ends());
        for row in self.range(keyspace, &span.start, &span.end, false) {
            let (key, value) = row?;
            if ends_block(key.len() + value.len()) {
                keys.push(key);
            }
            if keys.len() > SMALL_SPAN_BLOCKS_MAX {
                return Ok(None);
            }
        }
        Ok(Some(keys))
    }
}

/// `None`: a flush is in progress.
fn in_tree(tree: &Tree, blocks: &Blocks, span: &Span) -> lsm_tree::Result<Option<Vec<Key>>> {
    let active = tree.active_memtable();
    if tree.sealed_memtable_count() > 0 {
        return Ok(None);
    }
    let version = tree.current_version();

    let bounds = Bounds { start: &span.start, end: &span.end, reverse: false };
    let (mut keys, mut ends_block) = (Vec::new(), block_ends());
    let _ = memtable::walk(&active, bounds, |key, _, value| {
        if ends_block(key.len() + value.map_or(0, |value| value.len())) {
            keys.push(Key::copy_from_slice(key));
        }
        ControlFlow::Continue(())
    });

    for run in version.iter_levels().flat_map(|level| level.iter()) {
        blocks.walk(run, bounds, &mut |_, _, last_key| {
            if bounds.is_below_end(last_key) {
                keys.push(Key::copy_from_slice(last_key));
            }
            Ok(ControlFlow::Continue(()))
        })?;
    }
    Ok(Some(keys))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::buffer::BufferedStore;
    use crate::seam::StateStore;
    use crate::store::StoreOptions;
    use kv::command::WriteBatch;

    #[test]
    fn split_points_count_the_blocks_of_all_runs() {
        let key = |n: u32| Key::copy_from_slice(&n.to_be_bytes());
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        for run in 0..2 {
            let mut batch = WriteBatch::default();
            (0..2_000).for_each(|n| batch.put(Keyspace::Versions, &key(2 * n + run), &[7; 200]));
            store.write(&[&batch]).unwrap();
            store.keyspace(Keyspace::Versions).rotate_memtable_and_wait().unwrap();
        }

        // A piece has about 800 rows.
        let span = Span::new(key(500), key(3_500));
        for (reverse, pieces, found) in [(false, 2, 2), (true, 2, 2), (false, 9, 3), (true, 9, 3)] {
            let points =
                store.split_points(&span, Division { pieces, piece_bytes: 160 << 10, reverse }).unwrap();
            let mut ends = vec![if reverse { 3_500u32 } else { 500 }];
            ends.extend(points.iter().map(|key| u32::from_be_bytes(key[..].try_into().unwrap())));
            assert_eq!(points.len(), found, "{ends:?}");
            assert!(ends.windows(2).all(|pair| (650..950).contains(&pair[0].abs_diff(pair[1]))), "{ends:?}");
        }
    }

    #[test]
    fn rows_have_boundaries_in_tables_in_the_memtable_and_in_the_buffer() {
        let key = |n: u32| Key::copy_from_slice(&n.to_be_bytes());
        let write = |store: &dyn StateStore, numbers: std::ops::Range<u32>| {
            for n in numbers {
                let mut batch = WriteBatch::default();
                batch.put(Keyspace::Versions, &key(n), &[7; 200]);
                store.write(&[&batch]).unwrap();
            }
        };
        let assert_even = |store: &dyn StateStore, start: u32, end: u32| {
            let span = Span::new(key(start), key(end));
            let keys = store.block_boundaries(Keyspace::Versions, &span).unwrap().unwrap();
            assert!(keys.iter().all(|key| span.contains(key)));
            assert!((35..50).contains(&((end - start) as usize / keys.len())), "{} keys", keys.len());

            let number = |key: &Key| u32::from_be_bytes(key[..].try_into().unwrap());
            let mut ends: Vec<u32> = keys.iter().map(number).chain([start, end]).collect();
            ends.sort_unstable();
            assert!(ends.windows(2).all(|pair| pair[1] - pair[0] < 100), "{ends:?}");
        };

        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        write(&store, 0..2_000);
        let versions = store.keyspace(Keyspace::Versions).clone();
        versions.rotate_memtable_and_wait().unwrap();
        write(&store, 2_000..4_000);
        let buffered = BufferedStore::new(store, 4 << 20);
        write(&buffered, 4_000..6_000);
        assert_even(&buffered, 500, 1_500);
        assert_even(&buffered, 500, 5_500);

        // This seals the memtable without starting its flush.
        versions.tree.rotate_memtable().unwrap();
        drop(versions);
        assert_even(&buffered, 500, 5_500);
    }
}
