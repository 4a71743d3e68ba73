//! The buffer's form for many writes: packed as blocks carry them, in one lane for each index.
//!
//! A lane keeps the order of the calls, so a rollback cuts its end and a flush its front. It is sorted when it is sent, and gets
//! a search tree only if the transaction looks for a key in it.

use crate::buffer::{BufferedWrite, Check, WriteKind};
use kv::{
    Bytes, Key, Span,
    key::INDEX_PREFIX_LEN,
    request::WriteBlock,
    write_block::{Action, BlockWrite},
};
use std::{
    cell::{Ref, RefCell},
    collections::{BTreeMap, BTreeSet},
};

/// Where a write lies in its lane, and what only the coordinator knows of it.
#[derive(Clone, Copy, Debug)]
struct Slot {
    offset: u32,
    check: Option<Check>,
    tag: u64,
}

#[derive(Debug, Default)]
struct Lane {
    bytes: Vec<u8>,
    slots: Vec<Slot>,
    /// Keys and numbers of the first slots.
    tree: RefCell<BTreeSet<(Key, usize)>>,
}

impl Lane {
    fn write(&self, offset: u32) -> BlockWrite<'_> {
        BlockWrite::take(&mut &self.bytes[offset as usize..]).expect("a slot points at a write")
    }

    fn unpack(&self, slot: Slot) -> BufferedWrite {
        let BlockWrite { key, sequence, action } = self.write(slot.offset);
        let kind = match action {
            Action::Put(value) => WriteKind::Put(Bytes::copy_from_slice(value)),
            Action::Delete => WriteKind::Delete,
            Action::Conditional { value, expected } => WriteKind::Conditional {
                value: Bytes::copy_from_slice(value),
                expected: expected.map(Bytes::copy_from_slice),
                check: slot.check.expect("a conditional write has a check"),
            },
        };
        BufferedWrite::new(Key::copy_from_slice(key), kind, sequence, slot.tag)
    }

    /// How many writes lie at or below `sequence`, and their bytes.
    fn up_to(&self, sequence: u32) -> (usize, usize) {
        let count = self.slots.partition_point(|slot| self.write(slot.offset).sequence <= sequence);
        (count, self.slots.get(count).map_or(self.bytes.len(), |slot| slot.offset as usize))
    }

    /// The tree, with at least the first `count` writes.
    fn tree(&self, count: usize) -> Ref<'_, BTreeSet<(Key, usize)>> {
        let missing = self.tree.borrow().len()..count;
        let entries = missing.map(|at| (Key::copy_from_slice(self.write(self.slots[at].offset).key), at));
        self.tree.borrow_mut().extend(entries);
        self.tree.borrow()
    }

    fn block(&self, sequence: u32) -> Option<WriteBlock> {
        let (count, bytes) = self.up_to(sequence);
        let offsets = self.slots[..count].iter().map(|slot| slot.offset);
        let key = |offset| self.write(offset).key;
        if offsets.clone().map(key).is_sorted() {
            return WriteBlock::new(offsets.map(|offset| self.write(offset)), bytes);
        }

        // Twelve bytes of the columns and the offset make one number. Only where those bytes are equal do the writes decide.
        let columns = |offset| leading(key(offset).get(INDEX_PREFIX_LEN..).unwrap_or_default()) >> u32::BITS;
        let mut order: Vec<u128> =
            offsets.map(|offset| columns(offset) << u32::BITS | u128::from(offset)).collect();
        order.sort_unstable();
        for tied in order.chunk_by_mut(|a, b| a >> u32::BITS == b >> u32::BITS) {
            tied.sort_by_key(|number| key(*number as u32));
        }
        WriteBlock::new(order.into_iter().map(|number| self.write(number as u32)), bytes)
    }
}

/// The first 16 bytes as a number, which never falls where the bytes ascend.
fn leading(bytes: &[u8]) -> u128 {
    u128::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(|| {
        let mut padded = [0; 16];
        padded[..bytes.len()].copy_from_slice(bytes);
        padded
    }))
}

fn lane_of(key: &[u8]) -> u128 {
    leading(key) >> (8 * (16 - INDEX_PREFIX_LEN))
}

/// No lane is empty.
#[derive(Debug, Default)]
pub(crate) struct Packed {
    lanes: BTreeMap<u128, Lane>,
    /// Bytes that came since a flush last began.
    pub fresh_bytes: usize,
    /// Bytes that came before that.
    pub flushed_bytes: usize,
}

impl Packed {
    pub fn is_empty(&self) -> bool {
        self.lanes.is_empty()
    }

    pub fn push(&mut self, write: &BufferedWrite) {
        let (action, check) = match &write.kind {
            WriteKind::Put(value) => (Action::Put(value), None),
            WriteKind::Delete => (Action::Delete, None),
            WriteKind::Conditional { value, expected, check } => {
                (Action::Conditional { value, expected: expected.as_deref() }, Some(*check))
            }
            WriteKind::Increment => unreachable!("a numbered commit flushes packed writes first"),
        };
        self.append(BlockWrite { key: &write.key, sequence: write.sequence, action }, check, write.tag);
    }

    pub fn append(&mut self, write: BlockWrite<'_>, check: Option<Check>, tag: u64) {
        let lane = self.lanes.entry(lane_of(write.key)).or_default();
        let offset = u32::try_from(lane.bytes.len()).expect("the buffer is flushed far below 4 GiB");
        write.encode(&mut lane.bytes);
        lane.slots.push(Slot { offset, check, tag });
        self.fresh_bytes += lane.bytes.len() - offset as usize + size_of::<Slot>();
    }

    /// The oldest write to each index.
    pub fn firsts(&self) -> impl Iterator<Item = BlockWrite<'_>> {
        self.lanes.values().map(|lane| lane.write(0))
    }

    /// The memory that the writes up to `sequence` take.
    pub fn bytes_up_to(&self, sequence: u32) -> usize {
        self.lanes
            .values()
            .map(|lane| lane.up_to(sequence))
            .map(|(count, bytes)| bytes + count * size_of::<Slot>())
            .sum()
    }

    /// The writes up to `sequence`, in key order.
    pub fn blocks(&self, sequence: u32) -> impl Iterator<Item = WriteBlock> {
        self.lanes.values().filter_map(move |lane| lane.block(sequence))
    }

    /// As `WriteBuffer::value_at`.
    pub fn value_at(&self, key: &Key, sequence: u32) -> Option<Option<Bytes>> {
        let lane = self.lanes.get(&lane_of(key))?;
        let (count, _) = lane.up_to(sequence);
        let at = lane.tree(count).range((key.clone(), 0)..(key.clone(), count)).next_back()?.1;
        Some(lane.write(lane.slots[at].offset).value().map(Bytes::copy_from_slice))
    }

    /// The lanes of the indexes that `span` may meet.
    fn lanes_in<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Lane> {
        let is_before_end = move |lane: u128| {
            let prefix = &lane.to_be_bytes()[16 - INDEX_PREFIX_LEN..];
            lane == lane_of(&span.start) || prefix < &span.end[..]
        };
        let met = self.lanes.range(lane_of(&span.start)..).take_while(move |(lane, _)| is_before_end(**lane));
        met.map(|(_, lane)| lane)
    }

    /// Whether a write up to `sequence` goes to an index that `span` may meet.
    pub fn may_touch(&self, span: &Span, sequence: u32) -> bool {
        self.lanes_in(span).any(|lane| lane.write(0).sequence <= sequence)
    }

    /// Copies the writes up to `sequence` in `span`, by key and then from the oldest to the newest.
    pub fn writes_in(&self, span: &Span, sequence: u32) -> Vec<BufferedWrite> {
        let mut writes = Vec::new();
        for lane in self.lanes_in(span) {
            let (count, _) = lane.up_to(sequence);
            let tree = lane.tree(count);
            let within = tree.range((span.start.clone(), 0)..).take_while(|(key, _)| span.contains(key));
            writes.extend(within.filter(|(_, at)| *at < count).map(|(_, at)| lane.unpack(lane.slots[*at])));
        }
        writes
    }

    /// Whether a condition of a write after `sequence` must be known at the end of its statement.
    pub fn has_conditions_after(&self, sequence: u32) -> bool {
        let mut slots = self.lanes.values().flat_map(|lane| &lane.slots[lane.up_to(sequence).0..]);
        slots.any(|slot| slot.check == Some(Check::AtStatementEnd))
    }

    /// The check and the tag of the newest conditional write of `key`.
    pub fn condition_of(&self, key: &Key) -> Option<(Check, u64)> {
        let lane = self.lanes.get(&lane_of(key))?;
        let mut of_key = lane.slots.iter().rev().filter(|slot| lane.write(slot.offset).key == &key[..]);
        of_key.find_map(|slot| Some((slot.check?, slot.tag)))
    }

    /// Forgets the writes up to `sequence`.
    pub fn sent(&mut self, sequence: u32) {
        self.cut(sequence, |lane, count, bytes| {
            lane.bytes.drain(..bytes);
            lane.slots.drain(..count);
            lane.slots.iter_mut().for_each(|slot| slot.offset -= bytes as u32);
        });
    }

    pub fn truncate_after(&mut self, sequence: u32) {
        self.cut(sequence, |lane, count, bytes| {
            lane.bytes.truncate(bytes);
            lane.slots.truncate(count);
        });
        // A rollback also ends the flush that runs.
        self.fresh_bytes = self.bytes_up_to(sequence);
    }

    fn cut(&mut self, sequence: u32, cut: impl Fn(&mut Lane, usize, usize)) {
        self.lanes.retain(|_, lane| {
            let ((count, bytes), before) = (lane.up_to(sequence), lane.slots.len());
            cut(lane, count, bytes);
            if lane.slots.len() < before {
                lane.tree.get_mut().clear();
            }
            !lane.slots.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Keys of three indexes, of which some differ only behind their first 16 bytes of columns.
    fn key(n: u8) -> Key {
        let prefix = kv::key::index_prefix(kv::DomicileId(16), 100, u32::from(n % 3));
        [&prefix[..], &[n % 2; 16], &[n]].concat().into()
    }

    proptest! {
        #[test]
        fn packed_writes_behave_like_a_list(steps in prop::collection::vec((0u8..12, 0u8..18, 0u32..12), 1..60)) {
            let (mut packed, mut list) = (Packed::default(), Vec::<BufferedWrite>::new());
            for (sequence, (what, n, back)) in (1u32..).zip(steps) {
                let at = sequence.saturating_sub(back);
                match what {
                    0 => {
                        packed.sent(at);
                        list.retain(|write| write.sequence > at);
                    }
                    1 => {
                        packed.truncate_after(at);
                        list.retain(|write| write.sequence <= at);
                    }
                    _ => {
                        let kind = if what < 5 { WriteKind::Delete } else { WriteKind::Put(vec![what].into()) };
                        list.push(BufferedWrite::new(key(n), kind, sequence, 0));
                        packed.push(&list[list.len() - 1]);
                    }
                }

                let mut seen: Vec<_> = list.iter().filter(|write| write.sequence <= at).collect();
                let newest = seen.iter().rfind(|write| write.key == key(n));
                prop_assert_eq!(packed.value_at(&key(n), at), newest.map(|write| write.kind.value().cloned()));
                let index = Span::prefix(&key(n)[..INDEX_PREFIX_LEN]);
                prop_assert_eq!(packed.may_touch(&index, at), seen.iter().any(|write| index.contains(&write.key)));

                seen.sort_by_key(|write| write.key.clone());
                let blocks: Vec<_> = packed.blocks(at).collect();
                let sent = blocks.iter().flat_map(WriteBlock::iter).map(|write| write.request());
                prop_assert!(sent.eq(seen.iter().map(|write| write.request())));
            }
        }
    }
}
