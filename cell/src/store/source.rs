//! Reads the rows of one memtable, or of one run of tables, a batch at a time and in either direction.
//!
//! A batch copies the keys, which blocks store in two pieces, and leaves the values in their blocks. Each batch begins with a seek
//! past the last key of the one before, so nothing stays borrowed between two.

use super::{
    COPY_BYTES_MAX,
    blocks::{Blocks, Bounds},
    data_block::DataBlock,
    memtable,
    rows::Arena,
};
use crate::seam::Pair;
use bytes::Bytes;
use lsm_tree::{Memtable, SeqNo, Slice, Table, table::block::BlockType};
use std::{
    ops::{ControlFlow, Deref, Range},
    sync::Arc,
};

/// Most scans are short, so batches begin small and grow.
const BATCH_BYTES_FIRST: usize = 1 << 10;
/// The first rows of a memtable cost a search each in reverse.
const REVERSE_BATCH_BYTES_FIRST: usize = 128;
const BATCH_BYTES_MAX: usize = 32 << 10;
const BATCH_GROWTH: usize = 4;
/// A seek that discards so many rows at the end of a batch makes the batches small again.
const DISCARDED_ROWS_MAX: usize = 16;

pub(super) enum Origin {
    Memtable(Arc<Memtable>),
    /// Tables in the order of their keys.
    Run(Arc<dyn Deref<Target = [Table]> + Send + Sync>),
}

/// The state that all sources of one scan share.
pub(super) struct Scan {
    pub blocks: Blocks,
    /// The bound at which the scan stops: its end, or its start in reverse.
    pub last_bound: Vec<u8>,
    pub reverse: bool,
}

impl Scan {
    fn bounds_from<'a>(&'a self, first_bound: &'a [u8]) -> Bounds<'a> {
        match self.reverse {
            true => Bounds { start: &self.last_bound, end: first_bound, reverse: true },
            false => Bounds { start: first_bound, end: &self.last_bound, reverse: false },
        }
    }
}

/// The newest write of each key in one origin. It always has a current row.
pub(super) struct Source {
    origin: Origin,
    batch: Batch,
    /// The index of the current row in the batch.
    current: usize,
}

impl Source {
    /// `None`: the origin has no key between `first_bound` and the scan's last bound.
    pub fn open(origin: Origin, first_bound: &[u8], scan: &Scan) -> lsm_tree::Result<Option<Source>> {
        let room = if scan.reverse { REVERSE_BATCH_BYTES_FIRST } else { BATCH_BYTES_FIRST };
        let batch = Batch { room, reverse: scan.reverse, ..Batch::default() };
        let mut source = Source { origin, batch, current: 0 };
        Ok(source.read(first_bound, scan)?.then_some(source))
    }

    #[inline]
    fn row(&self) -> &Row {
        &self.batch.rows[self.current]
    }

    #[inline]
    pub fn key(&self) -> &[u8] {
        &self.batch.bytes[self.row().key.clone()]
    }

    pub fn seqno(&self) -> SeqNo {
        self.row().seqno
    }

    /// `None`: the current row is a removal.
    #[inline]
    pub fn value(&self) -> Option<&[u8]> {
        match &self.row().value {
            Value::Removed => None,
            Value::Copied(range) => Some(&self.batch.bytes[range.clone()]),
            Value::Shared(slice, range) => Some(&self.batch.slices[*slice][range.clone()]),
        }
    }

    /// The current row for a caller that keeps it, unless it is a removal.
    pub fn pair(&self, arena: &mut Arena) -> Option<Pair> {
        let value = match &self.row().value {
            Value::Shared(slice, range) if range.len() > COPY_BYTES_MAX => {
                Bytes::from_owner(self.batch.slices[*slice].clone()).slice(range.clone())
            }
            _ => arena.copy(self.value()?),
        };
        Some((arena.copy(self.key()), value))
    }

    /// Moves to the next row, and says whether there is one. If not, the source must be dropped.
    #[inline]
    pub fn advance(&mut self, scan: &Scan) -> lsm_tree::Result<bool> {
        self.current += 1;
        if self.current < self.batch.rows.len() { Ok(true) } else { self.read_next(scan) }
    }

    /// Like `advance`, but also skips the rows below `to`. It searches the origin only if the batch ends before that key.
    pub fn advance_to(&mut self, to: &[u8], scan: &Scan) -> lsm_tree::Result<bool> {
        let rows_left = self.batch.rows.len() - self.current - 1;
        for _ in 0..rows_left {
            self.current += 1;
            if self.key() >= to {
                return Ok(true);
            }
        }

        let Some(resume) = self.batch.resume() else { return Ok(false) };
        if rows_left >= DISCARDED_ROWS_MAX {
            self.batch.room = BATCH_BYTES_FIRST;
        }
        self.read(to.max(&resume[..]), scan)
    }

    #[inline(never)]
    fn read_next(&mut self, scan: &Scan) -> lsm_tree::Result<bool> {
        let Some(resume) = self.batch.resume() else { return Ok(false) };
        self.batch.room = (BATCH_GROWTH * self.batch.room).min(BATCH_BYTES_MAX);
        self.read(&resume, scan)
    }

    /// Replaces the batch, and says whether it has a row.
    fn read(&mut self, first_bound: &[u8], scan: &Scan) -> lsm_tree::Result<bool> {
        let (batch, bounds) = (&mut self.batch, scan.bounds_from(first_bound));
        batch.clear();
        self.current = 0;

        match &self.origin {
            Origin::Memtable(writes) => batch.add_memtable(writes, bounds),
            Origin::Run(tables) => scan.blocks.walk(tables, bounds, &mut |table, handle, last_key| {
                let block = scan.blocks.load(table, handle, BlockType::Data)?;
                let flow = batch.add_block(&block.data, last_key, table.global_seqno(), bounds);
                flow.ok_or(lsm_tree::Error::InvalidHeader("DataBlock"))
            })?,
        }
        Ok(!batch.rows.is_empty())
    }
}

struct Row {
    /// A part of `Batch::bytes`.
    key: Range<usize>,
    seqno: SeqNo,
    value: Value,
}

enum Value {
    Removed,
    /// A part of `Batch::bytes`.
    Copied(Range<usize>),
    /// A part of one of `Batch::slices`.
    Shared(usize, Range<usize>),
}

/// Consecutive rows in the order of the scan.
#[derive(Default)]
struct Batch {
    rows: Vec<Row>,
    /// The keys, and the short values of a memtable.
    bytes: Vec<u8>,
    /// The blocks, or the long values of a memtable.
    slices: Vec<Slice>,
    /// The size of the keys and values. The batch is full when that reaches `room`.
    row_bytes: usize,
    room: usize,
    reverse: bool,
}

impl Batch {
    fn clear(&mut self) {
        self.rows.clear();
        self.bytes.clear();
        self.slices.clear();
        self.row_bytes = 0;
    }

    fn is_full(&self) -> bool {
        self.row_bytes >= self.room
    }

    /// The first bound of the next batch. `None`: this is the last one.
    fn resume(&self) -> Option<Vec<u8>> {
        let last = &self.bytes[self.rows.last().filter(|_| self.is_full())?.key.clone()];
        Some(if self.reverse { last.to_vec() } else { [last, &[0][..]].concat() })
    }

    /// Adds a write, and keeps only the newest of each key. In reverse that comes last, so only another key ends a full batch.
    #[inline(always)]
    fn push(&mut self, [prefix, suffix]: [&[u8]; 2], seqno: SeqNo, value: Value) -> ControlFlow<()> {
        let value_len = match &value {
            Value::Removed => 0,
            Value::Copied(range) | Value::Shared(_, range) => range.len(),
        };
        match self.rows.last_mut() {
            None => self.bytes.reserve(BATCH_BYTES_FIRST),
            Some(last) if self.bytes[last.key.clone()].strip_suffix(suffix) == Some(prefix) => {
                if self.reverse {
                    (last.seqno, last.value) = (seqno, value);
                    self.row_bytes += value_len;
                }
                return ControlFlow::Continue(());
            }
            Some(_) => {}
        }
        if self.is_full() {
            return ControlFlow::Break(());
        }

        let start = self.bytes.len();
        self.bytes.extend_from_slice(prefix);
        self.bytes.extend_from_slice(suffix);
        self.rows.push(Row { key: start..self.bytes.len(), seqno, value });
        self.row_bytes += prefix.len() + suffix.len() + value_len;
        if self.is_full() && !self.reverse { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn add_memtable(&mut self, writes: &Memtable, bounds: Bounds<'_>) {
        let _ = memtable::walk(writes, bounds, |key, seqno, value| {
            let value = match value {
                None => Value::Removed,
                Some(value) if value.len() > COPY_BYTES_MAX => {
                    self.slices.push(value.clone());
                    Value::Shared(self.slices.len() - 1, 0..value.len())
                }
                Some(value) => {
                    self.bytes.extend_from_slice(value);
                    Value::Copied(self.bytes.len() - value.len()..self.bytes.len())
                }
            };
            self.push([&key[..0], key], seqno, value)
        });
    }

    /// `None`: the block is malformed.
    fn add_block(
        &mut self,
        data: &Slice,
        last_key: &[u8],
        added_seqno: SeqNo,
        bounds: Bounds<'_>,
    ) -> Option<ControlFlow<()>> {
        let (block, slice) = (DataBlock::parse(data)?, self.slices.len());
        self.slices.push(data.clone());

        // Only the intervals that contain a bound need comparisons.
        let has_end = !bounds.is_below_end(last_key);
        let below_start = block.intervals_below(bounds.start)?;
        let below_end = if has_end { block.intervals_below(bounds.end)? } else { block.intervals };

        let (mut intervals, mut items) = (below_start.saturating_sub(1)..below_end, Vec::new());
        while let Some(interval) = bounds.next_of(&mut intervals) {
            block.decode(interval, &mut items)?;
            let mut within = &items[..];
            if interval + 1 == below_start {
                within = &within[within.partition_point(|item| item.is_below(bounds.start))..];
            }
            if has_end && interval + 1 == below_end {
                within = &within[..within.partition_point(|item| item.is_below(bounds.end))];
            }

            let mut within = within.iter();
            while let Some(item) = bounds.next_of(&mut within) {
                let value = item.value.clone().map_or(Value::Removed, |range| Value::Shared(slice, range));
                if self.push(item.key, item.seqno + added_seqno, value).is_break() {
                    return Some(ControlFlow::Break(()));
                }
            }
        }
        Some(ControlFlow::Continue(()))
    }
}
