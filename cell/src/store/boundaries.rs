//! Finds the keys at which the LSM's blocks end, from the indexes of its tables. It reads no data block.
//!
//! A memtable has no index, so its keys in the span are walked. Its size does not depend on the size of the span.

use super::{
    FjallStore,
    blocks::{Blocks, Bounds},
    memtable, read_error, standard,
};
use crate::seam::{StateReader, StoreError, block_ends};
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
