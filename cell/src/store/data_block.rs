//! Decodes a data block of lsm-tree, one restart interval at a time.
//!
//! The library's decoder makes three calls for each item, and parses each item twice in reverse.
//!
//! ```text
//! block       interval ... | 0xFF | offset of each interval | hash index | trailer
//! first item  type u8, seqno,             key length,    key,    [value length, value]
//! later item  type u8, seqno, prefix length, suffix length, suffix, [value length, value]
//! trailer     items of an interval u8, bytes of an offset u8, intervals u32, start of the offsets u32, ...
//! ```
//! Numbers in an item are varints. A prefix is shared with the first key of its interval.
//!
//! Source: lsm-tree 3.1.10, table/data_block/mod.rs and table/block/trailer.rs; lsm-tree is pinned exactly for this.

use lsm_tree::{SeqNo, ValueType, table::util::compare_prefixed_slice};
use std::ops::Range;

const TRAILER_BYTES: usize = 31;
const END_MARKER: u8 = 0xFF;

/// One write of a key.
pub(super) struct Item<'a> {
    /// The prefix and the suffix.
    pub key: [&'a [u8]; 2],
    pub seqno: SeqNo,
    /// The value's position in the block; `None` for a removal.
    pub value: Option<Range<usize>>,
}

impl Item<'_> {
    pub fn is_below(&self, key: &[u8]) -> bool {
        compare_prefixed_slice(self.key[0], self.key[1], key).is_lt()
    }
}

/// All methods return `None` if the block is malformed.
pub(super) struct DataBlock<'a> {
    bytes: &'a [u8],
    interval_items: usize,
    offsets: &'a [u8],
    offset_bytes: usize,
    pub intervals: usize,
}

impl<'a> DataBlock<'a> {
    pub fn parse(bytes: &'a [u8]) -> Option<DataBlock<'a>> {
        let trailer = bytes.last_chunk::<TRAILER_BYTES>()?;
        let (interval_items, offset_bytes) = (usize::from(trailer[0]), usize::from(trailer[1]));
        let intervals = little_endian(&trailer[2..6]);
        let offsets = bytes.get(little_endian(&trailer[6..10])..)?.get(..intervals * offset_bytes)?;
        Some(DataBlock { bytes, interval_items, offsets, offset_bytes, intervals })
    }

    /// Counts the intervals whose first key is below `key`.
    pub fn intervals_below(&self, key: &[u8]) -> Option<usize> {
        // The first probe settles it for most blocks of a long scan.
        let (mut low, mut high, mut probe) = (0, self.intervals, 0);
        while low < high {
            if self.reader(probe)?.item(None)?.is_below(key) {
                low = probe + 1;
            } else {
                high = probe;
            }
            probe = usize::midpoint(low, high);
        }
        Some(low)
    }

    /// Replaces `items` with those of one interval. Keys ascend, and the newest write of a key comes first.
    pub fn decode(&self, interval: usize, items: &mut Vec<Item<'a>>) -> Option<()> {
        items.clear();
        items.reserve(self.interval_items);

        let mut reader = self.reader(interval)?;
        let first = reader.item(None)?;
        let first_key = first.key[1];
        items.push(first);
        while items.len() < self.interval_items && *reader.rest.first()? != END_MARKER {
            items.push(reader.item(Some(first_key))?);
        }
        Some(())
    }

    fn reader(&self, interval: usize) -> Option<Reader<'a>> {
        let offset = self.offsets.get(interval * self.offset_bytes..)?.get(..self.offset_bytes)?;
        Some(Reader { rest: self.bytes.get(little_endian(offset)..)?, block_bytes: self.bytes.len() })
    }
}

fn little_endian(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |high, byte| (high << 8) | usize::from(*byte))
}

struct Reader<'a> {
    rest: &'a [u8],
    block_bytes: usize,
}

impl<'a> Reader<'a> {
    /// `first_key` is that of the interval, unless this is its first item.
    #[inline(always)]
    fn item(&mut self, first_key: Option<&'a [u8]>) -> Option<Item<'a>> {
        let kind = ValueType::try_from(self.byte()?).ok()?;
        let seqno = self.varint()?;
        let prefix = match first_key {
            Some(key) => key.get(..self.varint()? as usize)?,
            None => &self.rest[..0],
        };
        let key = [prefix, self.string()?];
        if kind.is_tombstone() {
            return Some(Item { key, seqno, value: None });
        }

        let len = self.string()?.len();
        let end = self.block_bytes - self.rest.len();
        Some(Item { key, seqno, value: Some(end - len..end) })
    }

    #[inline(always)]
    fn byte(&mut self) -> Option<u8> {
        let (byte, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(*byte)
    }

    #[inline(always)]
    fn varint(&mut self) -> Option<u64> {
        let mut byte = self.byte()?;
        let (mut number, mut shift) = (u64::from(byte & 0x7F), 0);
        while byte >= 0x80 {
            (byte, shift) = (self.byte()?, shift + 7);
            number |= u64::from(byte & 0x7F).checked_shl(shift)?;
        }
        Some(number)
    }

    #[inline(always)]
    fn string(&mut self) -> Option<&'a [u8]> {
        let len = self.varint()? as usize;
        let (string, rest) = self.rest.split_at_checked(len)?;
        self.rest = rest;
        Some(string)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lsm_tree::InternalValue;

    type Write = (Vec<u8>, SeqNo, Option<Vec<u8>>);

    fn writes(value_bytes: usize) -> Vec<Write> {
        (0..40u8)
            .map(|n| (vec![7, n / 8, n], 3u64.pow(n.into()), (n % 5 > 0).then(|| vec![n; value_bytes])))
            .collect()
    }

    fn encode(writes: &[Write], interval_items: u8, hash_ratio: f32) -> Vec<u8> {
        let item = |(key, seqno, value): Write| {
            let kind = if value.is_some() { ValueType::Value } else { ValueType::Tombstone };
            InternalValue::from_components(key, value.unwrap_or_default(), seqno, kind)
        };
        let items: Vec<InternalValue> = writes.iter().cloned().map(item).collect();
        lsm_tree::table::DataBlock::encode_into_vec(&items, interval_items, hash_ratio).unwrap()
    }

    fn decode(bytes: &[u8]) -> Option<Vec<Write>> {
        let (block, mut items, mut writes) = (DataBlock::parse(bytes)?, Vec::new(), Vec::new());
        for interval in 0..block.intervals {
            block.decode(interval, &mut items)?;
            for item in &items {
                writes.push((item.key.concat(), item.seqno, item.value.clone().map(|at| bytes[at].to_vec())));
            }
        }
        Some(writes)
    }

    #[test]
    fn decodes_what_the_library_encodes() {
        // The largest values make the offsets four bytes wide.
        for (value_bytes, interval_items, hash_ratio) in [(0, 1, 0.0), (130, 10, 1.5), (5_000, 16, 0.0)] {
            let writes = writes(value_bytes);
            assert_eq!(decode(&encode(&writes, interval_items, hash_ratio)), Some(writes));
        }
    }

    #[test]
    fn a_malformed_block_causes_no_panic() {
        let sound = encode(&writes(3), 16, 0.0);
        for at in 0..sound.len() {
            let mut damaged = sound.clone();
            damaged[at] ^= 0xFF;
            decode(&damaged);
        }
        assert_eq!(decode(&sound[..TRAILER_BYTES - 1]), None);
    }
}
