//! Reads the rows of one memtable, or of one run of tables, a batch at a time.
//!
//! A batch is one buffer, into which keys and values are copied straight from the blocks of lsm-tree. Each batch begins with a seek
//! behind the last key of the one before, so nothing stays borrowed between two.

use super::COPY_BYTES_MAX;
use bytes::{Buf, Bytes};
use lsm_tree::{
    Cache, InternalValue, Memtable, SeqNo, Slice, Table, TreeId, ValueType,
    file_accessor::FileAccessor,
    table::{
        Block, BlockHandle, DataBlock, IndexBlock,
        block::{BlockType, decoder::ParsedItem},
        util::load_block,
    },
};
use std::{collections::VecDeque, ops::Deref, sync::Arc};

/// Most scans are short, so batches begin small and grow. A row that somebody keeps holds its whole batch in memory.
const BATCH_BYTES_FIRST: usize = 1 << 10;
const BATCH_BYTES_MAX: usize = 32 << 10;
const BATCH_GROWTH: usize = 4;
/// A seek that discards so many rows at the end of a batch makes the batches small again.
const DISCARDED_ROWS_MAX: usize = 16;

pub(super) enum Origin {
    Memtable(Arc<Memtable>),
    /// Tables in the order of their keys.
    Run(Arc<dyn Deref<Target = [Table]> + Send + Sync>),
}

/// What all sources of one scan share.
pub(super) struct Scan {
    pub tree: TreeId,
    pub files: FileAccessor,
    pub cache: Arc<Cache>,
    /// Empty: there is none.
    pub end: Vec<u8>,
}

/// The newest write of each key in one origin. It always has a next row.
pub(super) struct Source {
    origin: Origin,
    /// Keys and short values of `rows`, one after the other.
    bytes: Bytes,
    rows: VecDeque<Row>,
    /// Where the next batch begins.
    resume: Option<Vec<u8>>,
    batch_bytes: usize,
}

struct Row {
    key_len: usize,
    seqno: SeqNo,
    value: Value,
}

enum Value {
    Removed,
    /// Its length.
    Copied(usize),
    Shared(Bytes),
}

impl Source {
    /// `None`: the origin has no key from `start` to the scan's end.
    pub fn open(origin: Origin, start: &[u8], scan: &Scan) -> lsm_tree::Result<Option<Source>> {
        let (bytes, rows) = Default::default();
        let mut source = Source { origin, bytes, rows, resume: None, batch_bytes: BATCH_BYTES_FIRST };
        source.read(start, scan)?;
        Ok((!source.rows.is_empty()).then_some(source))
    }

    pub fn key(&self) -> &[u8] {
        &self.bytes[..self.rows[0].key_len]
    }

    pub fn seqno(&self) -> SeqNo {
        self.rows[0].seqno
    }

    /// The next row, unless it is a removal. `go_on` or `seek` must follow.
    pub fn take(&mut self) -> Option<(Bytes, Bytes)> {
        let row = self.rows.pop_front().expect("a source has a next row");
        let key = self.bytes.split_to(row.key_len);
        match row.value {
            Value::Removed => None,
            Value::Copied(len) => Some((key, self.bytes.split_to(len))),
            Value::Shared(value) => Some((key, value)),
        }
    }

    /// Whether there is a next row. If not, the source must be dropped.
    pub fn go_on(&mut self, scan: &Scan) -> lsm_tree::Result<bool> {
        if self.rows.is_empty()
            && let Some(start) = self.resume.take()
        {
            self.batch_bytes = (BATCH_GROWTH * self.batch_bytes).min(BATCH_BYTES_MAX);
            self.read(&start, scan)?;
        }
        Ok(!self.rows.is_empty())
    }

    /// Like `go_on`, but skips the rows below `to`. It searches the origin only if the batch ends before that key.
    pub fn seek(&mut self, to: &[u8], scan: &Scan) -> lsm_tree::Result<bool> {
        let rows_before = self.rows.len();
        while let Some(row) = self.rows.front() {
            if self.key() >= to {
                return Ok(true);
            }
            let value_len = if let Value::Copied(len) = row.value { len } else { 0 };
            self.bytes.advance(row.key_len + value_len);
            self.rows.pop_front();
        }

        if rows_before >= DISCARDED_ROWS_MAX {
            self.batch_bytes = BATCH_BYTES_FIRST;
        }
        if let Some(resume) = self.resume.take() {
            self.read(to.max(&resume[..]), scan)?;
        }
        Ok(!self.rows.is_empty())
    }

    fn read(&mut self, start: &[u8], scan: &Scan) -> lsm_tree::Result<()> {
        let (rows, room) = (&mut self.rows, self.batch_bytes);
        let mut batch =
            Batch { scan, bytes: Vec::new(), rows, last_key: 0..0, room, shared_bytes: 0, end: None };
        match &self.origin {
            Origin::Memtable(memtable) => batch.read_memtable(memtable, start),
            Origin::Run(tables) => batch.read_run(tables, start)?,
        }

        self.resume = (batch.end == Some(End::Full)).then(|| [&batch.bytes[batch.last_key], &[0]].concat());
        self.bytes = batch.bytes.into();
        Ok(())
    }
}

/// A batch in the making.
struct Batch<'a> {
    scan: &'a Scan,
    bytes: Vec<u8>,
    rows: &'a mut VecDeque<Row>,
    last_key: std::ops::Range<usize>,
    room: usize,
    shared_bytes: usize,
    end: Option<End>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Full,
    OfScan,
}

impl Batch<'_> {
    fn is_beyond(&self, key: &[u8]) -> bool {
        !self.scan.end.is_empty() && key >= &self.scan.end[..]
    }

    /// Takes a write whose key comes in two pieces. Of the writes of one key the newest comes first, and the others are left out.
    /// `value`: where it lies; `None` for a removal.
    #[inline]
    fn push(&mut self, key: [&[u8]; 2], seqno: SeqNo, value: Option<(&Slice, std::ops::Range<usize>)>) {
        let at = self.bytes.len();
        if at == 0 {
            // The row that fills the batch exceeds its room.
            self.bytes.reserve(self.room + self.room / 8);
        }
        self.bytes.extend_from_slice(key[0]);
        self.bytes.extend_from_slice(key[1]);
        if self.bytes[self.last_key.clone()] == self.bytes[at..] {
            return self.bytes.truncate(at);
        }
        self.last_key = at..self.bytes.len();

        let value = match value {
            None => Value::Removed,
            Some((slice, range)) if range.len() > COPY_BYTES_MAX => {
                self.shared_bytes += range.len();
                Value::Shared(Bytes::from_owner(slice.clone()).slice(range))
            }
            Some((slice, range)) => {
                self.bytes.extend_from_slice(&slice[range.clone()]);
                Value::Copied(range.len())
            }
        };
        self.rows.push_back(Row { key_len: self.last_key.len(), seqno, value });
        if self.bytes.len() + self.shared_bytes >= self.room {
            self.end = Some(End::Full);
        }
    }

    fn read_memtable(&mut self, memtable: &Memtable, start: &[u8]) {
        // No key is empty, and lsm-tree makes no bound of an empty one.
        let start = if start.is_empty() { &[0] } else { start };
        let first =
            InternalValue::from_components(start, Slice::from(&[][..]), SeqNo::MAX, ValueType::Tombstone);
        for entry in memtable.items.range(first.key..) {
            let (key, value) = (entry.key(), entry.value());
            if self.end.is_some() || self.is_beyond(&key.user_key) {
                return;
            }
            self.push(
                [&key.user_key, &[]],
                key.seqno,
                (!key.is_tombstone()).then_some((value, 0..value.len())),
            );
        }
    }

    fn read_run(&mut self, tables: &[Table], start: &[u8]) -> lsm_tree::Result<()> {
        let first = tables.partition_point(|table| &table.metadata.key_range.max()[..] < start);
        for table in &tables[first..] {
            if self.end.is_some() || self.is_beyond(table.metadata.key_range.min()) {
                break;
            }
            let levels_below = usize::from(table.regions.index.is_some());
            self.read_index(table, &table.regions.tli, levels_below, start)?;
        }
        Ok(())
    }

    /// Reads the blocks that an index block leads to, through `levels_below` further levels of the index.
    fn read_index(
        &mut self,
        table: &Table,
        handle: &BlockHandle,
        levels_below: usize,
        start: &[u8],
    ) -> lsm_tree::Result<()> {
        let index = IndexBlock::new(self.load(table, handle, BlockType::Index)?);
        let mut children = index.iter();
        if !children.seek(start, SeqNo::MAX) {
            return Ok(());
        }

        for child in children {
            let handle = BlockHandle::new(child.offset, child.size);
            if let Some(levels_below) = levels_below.checked_sub(1) {
                self.read_index(table, &handle, levels_below, start)?;
            } else {
                let may_end =
                    !self.scan.end.is_empty() && child.compare_key(&self.scan.end, index.as_slice()).is_ge();
                let block = DataBlock::new(self.load(table, &handle, BlockType::Data)?);
                self.read_block(&block, table.global_seqno(), start, may_end.then_some(&self.scan.end));
            }
            if self.end.is_some() {
                break;
            }
        }
        Ok(())
    }

    /// `end`: that of the scan, if the block reaches it.
    fn read_block(&mut self, block: &DataBlock, added_seqno: SeqNo, start: &[u8], end: Option<&[u8]>) {
        let data = block.as_slice();
        let (bytes, mut items) = (&data[..], block.iter());
        if self.rows.is_empty() {
            items.seek(start);
        }

        for item in items {
            if end.is_some_and(|end| item.compare_key(end, bytes).is_ge()) {
                self.end = Some(End::OfScan);
                return;
            }
            let prefix = item.prefix.map_or(&[][..], |prefix| &bytes[prefix.0..prefix.1]);
            let value = item.value.map(|value| (data, value.0..value.1));
            self.push([prefix, &bytes[item.key.0..item.key.1]], item.seqno + added_seqno, value);
            if self.end.is_some() {
                return;
            }
        }
    }

    fn load(&self, table: &Table, handle: &BlockHandle, kind: BlockType) -> lsm_tree::Result<Block> {
        let compression = match kind {
            BlockType::Data => table.metadata.data_block_compression,
            _ => table.metadata.index_block_compression,
        };
        let Scan { tree, files, cache, .. } = self.scan;
        load_block((*tree, table.id()).into(), &table.path, files, cache, handle, kind, compression)
    }
}
