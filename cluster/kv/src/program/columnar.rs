//! What a cell, which keeps columnar copies, and whoever knows rows say to each other.
//!
//! A *segment* is some consecutive rows, cut into columns. The cell stores the columns as opaque bytes, and knows only the keys.

pub use crate::Bytes;
use crate::{Key, reply::Row};

/// Rows of one segment.
pub const SEGMENT_ROWS_MAX: usize = 64_000;

/// One column of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedColumn {
    pub id: u32,
    pub bytes: Vec<u8>,
    /// A few bytes that stay in memory, by which a scan may skip the segment.
    pub summary: Vec<u8>,
}

/// Cuts rows into columns.
pub trait SegmentEncoder: Send + Sync {
    /// Of the bytes. Segments of another version are built anew.
    fn version(&self) -> u32;
    /// Leaves out the columns that no row has. `None`: a value is no row.
    fn encode(&self, rows: &[Row]) -> Option<Vec<EncodedColumn>>;
}

/// A file is missing or damaged. Its cell has taken note.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreadable;

/// A stored segment. Reading it may wait for the disk.
pub trait SegmentColumns {
    fn rows(&self) -> usize;
    fn keys(&self) -> Result<Keys, Unreadable>;
    /// `None`: no row has the column.
    fn column(&self, id: u32) -> Result<Option<Bytes>, Unreadable>;
    /// `None`: no row has the column.
    fn summary(&self, id: u32) -> Option<&[u8]>;
}

/// Consecutive rows of a scan: those of a segment that still count, and between them those that have changed since.
#[derive(Clone, Copy)]
pub struct Stretch<'a> {
    pub segment: &'a dyn SegmentColumns,
    pub changed: &'a [Row],
    /// The rows in the order of their keys. Numbers from `segment.rows()` on stand for `changed`, which all come, in their order.
    pub picks: &'a [u32],
}

/// How far a run has come in a stretch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Taken {
    /// The output covers so many of the first picks.
    pub picks: usize,
    pub output_bytes: usize,
}

/// One answer in the making, from stretches that run side by side.
pub trait ColumnarRun: Send + Sync {
    /// Runs the program over the stretch with this `place` in the answer. It may take seconds. `None`: rows must be read instead.
    fn run(&self, place: usize, stretch: Stretch<'_>) -> Option<Taken>;
    /// The output of the first `places` stretches.
    fn finish(&self, places: usize) -> Bytes;
}

/// The keys of a segment.
///
/// ```text
/// count u32 | prefix length u32 | width u32 | prefix | if the width is 0: end of each suffix, u32 | suffixes      little-endian
/// ```
#[derive(Clone, Debug)]
pub struct Keys {
    count: usize,
    width: usize,
    prefix: Bytes,
    ends: Bytes,
    suffixes: Bytes,
}

impl Keys {
    /// `rows` ascend, and their keys together have less than 4 GiB.
    pub fn encode(rows: &[Row]) -> Vec<u8> {
        let prefix = match rows {
            [first, .., last] => {
                &first.key[..first.key.iter().zip(last.key.iter()).take_while(|(a, b)| a == b).count()]
            }
            _ => &[][..],
        };
        let suffixes = || rows.iter().map(|row| &row.key[prefix.len()..]);
        let first_len = suffixes().next().map_or(0, <[u8]>::len);
        let width = if suffixes().all(|suffix| suffix.len() == first_len) { first_len } else { 0 };

        let mut out = Vec::new();
        for number in [rows.len(), prefix.len(), width] {
            out.extend((number as u32).to_le_bytes());
        }
        out.extend_from_slice(prefix);
        if width == 0 {
            let mut end = 0;
            for suffix in suffixes() {
                end += suffix.len() as u32;
                out.extend(end.to_le_bytes());
            }
        }
        suffixes().for_each(|suffix| out.extend_from_slice(suffix));
        out
    }

    /// `None`: the bytes are too few.
    pub fn decode(mut bytes: Bytes) -> Option<Keys> {
        let mut take = |len: usize| (len <= bytes.len()).then(|| bytes.split_to(len));
        let head = take(12)?;
        let (count, prefix_len, width) = (number_at(&head, 0)?, number_at(&head, 1)?, number_at(&head, 2)?);

        let prefix = take(prefix_len)?;
        let ends = take(if width == 0 { count.checked_mul(4)? } else { 0 })?;
        (count.checked_mul(width)? <= bytes.len()).then_some(Keys {
            count,
            width,
            prefix,
            ends,
            suffixes: bytes,
        })
    }

    pub fn count(&self) -> usize {
        self.count
    }

    /// What all keys begin with.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// What follows the prefix in the key of a row. Empty for a row that is not there.
    #[inline]
    pub fn suffix(&self, row: usize) -> &[u8] {
        let end_of = |row: usize| number_at(&self.ends, row).unwrap_or(0);
        let range = match self.width {
            0 => row.checked_sub(1).map_or(0, end_of)..end_of(row),
            width => row * width..(row + 1) * width,
        };
        self.suffixes.get(range).unwrap_or_default()
    }

    pub fn key(&self, row: usize) -> Key {
        [self.prefix(), self.suffix(row)].concat().into()
    }

    /// As `binary_search` of a slice.
    pub fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let Some(suffix) = key.strip_prefix(self.prefix()) else {
            return Err(if key < self.prefix() { 0 } else { self.count });
        };

        let (mut low, mut high) = (0, self.count);
        while low < high {
            let middle = low + (high - low) / 2;
            match self.suffix(middle).cmp(suffix) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }
}

#[inline]
fn number_at(bytes: &[u8], place: usize) -> Option<usize> {
    Some(u32::from_le_bytes(*bytes.get(place * 4..)?.first_chunk()?) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETS: [&[&str]; 5] =
        [&[], &["tb"], &["taa", "tab", "tca"], &["t", "ta", "tabc", "tc"], &["a", "u"]];

    fn encoded(keys: &[&'static str]) -> Vec<u8> {
        let rows: Vec<Row> =
            keys.iter().map(|key| Row { key: Key::from(*key), value: Bytes::new() }).collect();
        Keys::encode(&rows)
    }

    #[test]
    fn keys_come_back_and_are_found_as_in_a_slice() {
        for set in SETS {
            let keys = Keys::decode(encoded(set).into()).unwrap();
            assert_eq!((0..keys.count()).map(|row| keys.key(row)).collect::<Vec<_>>(), set);
            for wanted in ["", "a", "s", "t", "ta", "taa", "tab", "tabc", "tb", "tcb", "u", "v"] {
                assert_eq!(keys.search(wanted.as_bytes()), set.binary_search(&wanted), "{wanted} in {set:?}");
            }
        }
    }

    #[test]
    fn no_byte_of_damage_makes_keys_panic() {
        for whole in SETS.map(encoded) {
            for (at, byte) in (0..whole.len()).flat_map(|at| [0, 1, 0xFF].map(|byte| (at, byte))) {
                let mut changed = whole.clone();
                changed[at] = byte;
                for keys in [changed, whole[..at].to_vec()].into_iter().filter_map(|b| Keys::decode(b.into()))
                {
                    let (Ok(found) | Err(found)) = keys.search(b"tab");
                    assert!(found <= keys.count() && keys.key(found).len() <= whole.len());
                }
            }
        }
    }
}
