//! Finds the keys at which the LSM's blocks end, from the indexes of its tables. It reads no data block.
//!
//! A memtable has no index, so its keys in the span are walked. Its size does not depend on the size of the span.

use super::{FjallStore, read_error, standard};
use crate::seam::{StateReader, StoreError, block_ends};
use kv::{Key, Span, command::Keyspace};
use lsm_tree::{
    AbstractTree, InternalValue, Memtable, SeqNo, Slice, Table, Tree, ValueType,
    file_accessor::FileAccessor,
    table::{BlockHandle, IndexBlock, block::BlockType, util::load_block},
};
use std::time::Duration;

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
        let Some(files) = tree.config.descriptor_table.clone() else { return Ok(None) };
        let search = Search { tree, files: FileAccessor::DescriptorTable(files), span };

        for polls in 0..FLUSH_POLLS_MAX {
            if let Some(keys) = search.in_tree().map_err(|e| read_error(keyspace, e.into()))? {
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

struct Search<'a> {
    tree: &'a Tree,
    files: FileAccessor,
    span: &'a Span,
}

impl Search<'_> {
    /// `None`: a flush is in progress.
    fn in_tree(&self) -> lsm_tree::Result<Option<Vec<Key>>> {
        let memtable = self.tree.active_memtable();
        if self.tree.sealed_memtable_count() > 0 {
            return Ok(None);
        }
        let version = self.tree.current_version();

        let mut keys = self.in_memtable(&memtable);
        for table in version.iter_tables() {
            let stored = &table.metadata.key_range;
            if stored.min()[..] < self.span.end[..] && stored.max()[..] >= self.span.start[..] {
                let levels_below = usize::from(table.regions.index.is_some());
                self.in_index(table, &table.regions.tli, levels_below, &mut keys)?;
            }
        }
        Ok(Some(keys))
    }

    fn in_memtable(&self, memtable: &Memtable) -> Vec<Key> {
        let start = &self.span.start[..];
        let first =
            InternalValue::from_components(start, Slice::from(&[][..]), SeqNo::MAX, ValueType::Tombstone);

        let (mut keys, mut ends_block) = (Vec::new(), block_ends());
        for entry in memtable.items.range(first.key..) {
            let key = &entry.key().user_key[..];
            if !self.span.contains(key) {
                break;
            }
            if ends_block(key.len() + entry.value().len()) {
                keys.push(Key::copy_from_slice(key));
            }
        }
        keys
    }

    /// Adds the last keys of the data blocks that an index block leads to, through `levels_below` further levels of the index.
    fn in_index(
        &self,
        table: &Table,
        handle: &BlockHandle,
        levels_below: usize,
        keys: &mut Vec<Key>,
    ) -> lsm_tree::Result<()> {
        let index = IndexBlock::new(load_block(
            (self.tree.id, table.id()).into(),
            &table.path,
            &self.files,
            &self.tree.config.cache,
            handle,
            BlockType::Index,
            table.metadata.index_block_compression,
        )?);
        let (bytes, mut children) = (&index.as_slice()[..], index.iter());
        if !children.seek(&self.span.start, SeqNo::MAX) {
            return Ok(());
        }

        for child in children {
            if let Some(levels_below) = levels_below.checked_sub(1) {
                self.in_index(table, &BlockHandle::new(child.offset, child.size), levels_below, keys)?;
            }
            let prefix = child.prefix.map_or(&[][..], |prefix| &bytes[prefix.0..prefix.1]);
            let last = Key::from([prefix, &bytes[child.end_key.0..child.end_key.1]].concat());
            if last >= self.span.end {
                break;
            }
            if levels_below == 0 {
                keys.push(last);
            }
        }
        Ok(())
    }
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
