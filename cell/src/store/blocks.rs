//! Finds the data blocks of a span through a table's index, and loads them through the block cache.

use lsm_tree::{
    Cache, SeqNo, Table, Tree, TreeId,
    file_accessor::FileAccessor,
    table::{Block, BlockHandle, IndexBlock, block::BlockType, util::load_block},
};
use std::{ops::ControlFlow, sync::Arc};

/// The stored keys in `[start, end)`, and the direction in which they are read. An empty `end` is no bound.
#[derive(Clone, Copy)]
pub(super) struct Bounds<'a> {
    pub start: &'a [u8],
    pub end: &'a [u8],
    pub reverse: bool,
}

impl Bounds<'_> {
    pub fn is_below_end(&self, key: &[u8]) -> bool {
        self.end.is_empty() || key < self.end
    }

    /// The next of some ascending items in this direction.
    #[inline]
    pub fn next_of<I: DoubleEndedIterator>(&self, items: &mut I) -> Option<I::Item> {
        if self.reverse { items.next_back() } else { items.next() }
    }
}

/// Takes the location of a data block and its last key.
type Visit<'a> = dyn FnMut(&Table, &BlockHandle, &[u8]) -> lsm_tree::Result<ControlFlow<()>> + 'a;

/// Access to the blocks of one tree.
pub(super) struct Blocks {
    tree: TreeId,
    files: FileAccessor,
    cache: Arc<Cache>,
}

impl Blocks {
    /// `None`: the tree does not share its open files.
    pub fn of(tree: &Tree) -> Option<Blocks> {
        let files = FileAccessor::DescriptorTable(tree.config.descriptor_table.clone()?);
        Some(Blocks { tree: tree.id, files, cache: tree.config.cache.clone() })
    }

    pub fn load(&self, table: &Table, handle: &BlockHandle, kind: BlockType) -> lsm_tree::Result<Block> {
        let compression = match kind {
            BlockType::Data => table.metadata.data_block_compression,
            _ => table.metadata.index_block_compression,
        };
        let Blocks { tree, files, cache } = self;
        load_block((*tree, table.id()).into(), &table.path, files, cache, handle, kind, compression)
    }

    /// Visits the data blocks that may have keys within `bounds`, without loading them. The tables of `run` ascend.
    pub fn walk(&self, run: &[Table], bounds: Bounds<'_>, visit: &mut Visit<'_>) -> lsm_tree::Result<()> {
        let run = &run[run.partition_point(|table| &table.metadata.key_range.max()[..] < bounds.start)..];
        let run = &run[..run.partition_point(|table| bounds.is_below_end(table.metadata.key_range.min()))];

        let mut tables = run.iter();
        while let Some(table) = bounds.next_of(&mut tables) {
            let levels_below = usize::from(table.regions.index.is_some());
            if self.walk_index(table, &table.regions.tli, levels_below, bounds, visit)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Visits the blocks that an index block leads to, through `levels_below` further levels of the index.
    fn walk_index(
        &self,
        table: &Table,
        handle: &BlockHandle,
        levels_below: usize,
        bounds: Bounds<'_>,
        visit: &mut Visit<'_>,
    ) -> lsm_tree::Result<ControlFlow<()>> {
        let index = IndexBlock::new(self.load(table, handle, BlockType::Index)?);
        let (bytes, mut children) = (&index.as_slice()[..], index.iter());
        let has_children = match bounds.reverse {
            true => bounds.end.is_empty() || children.seek_upper(bounds.end, SeqNo::MAX),
            false => children.seek(bounds.start, SeqNo::MAX),
        };
        if !has_children {
            return Ok(ControlFlow::Continue(()));
        }

        while let Some(child) = bounds.next_of(&mut children) {
            let prefix = child.prefix.map_or(&[][..], |prefix| &bytes[prefix.0..prefix.1]);
            let last_key = [prefix, &bytes[child.end_key.0..child.end_key.1]].concat();
            if bounds.reverse && last_key[..] < *bounds.start {
                return Ok(ControlFlow::Break(()));
            }

            let handle = BlockHandle::new(child.offset, child.size);
            let flow = match levels_below.checked_sub(1) {
                Some(levels_below) => self.walk_index(table, &handle, levels_below, bounds, visit)?,
                None => visit(table, &handle, &last_key)?,
            };
            if flow.is_break() || (!bounds.reverse && !bounds.is_below_end(&last_key)) {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}
