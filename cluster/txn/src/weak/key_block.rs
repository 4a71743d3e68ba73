//! Locked keys in prefix-compressed form, so that a transaction can remember millions of them exactly.

use kv::{
    Key, Span,
    key::{self, INDEX_PREFIX_LEN},
};

/// Keys of one block, and their bytes when unpacked.
const KEYS_MAX: usize = 1_024;
const UNPACKED_BYTES_MAX: usize = 1 << 20;

/// Keys of one index, in any order.
pub(super) struct KeyBlock {
    /// For each key, the lengths of the prefix that it shares with its predecessor and of the rest.
    lengths: Vec<(u32, u32)>,
    suffixes: Vec<u8>,
    unpacked_bytes: usize,
    last: Key,
    lowest: Key,
    highest: Key,
}

impl KeyBlock {
    pub fn new(first: Key) -> KeyBlock {
        KeyBlock {
            lengths: vec![(0, first.len() as u32)],
            suffixes: first.to_vec(),
            unpacked_bytes: first.len(),
            last: first.clone(),
            lowest: first.clone(),
            highest: first,
        }
    }

    pub fn accepts(&self, key: &Key) -> bool {
        self.lengths.len() < KEYS_MAX
            && self.unpacked_bytes < UNPACKED_BYTES_MAX
            && key.get(..INDEX_PREFIX_LEN).is_some_and(|index| self.last.starts_with(index))
    }

    pub fn push(&mut self, key: Key) {
        let shared = self.last.iter().zip(key.iter()).take_while(|(a, b)| a == b).count();
        self.lengths.push((shared as u32, (key.len() - shared) as u32));
        self.suffixes.extend_from_slice(&key[shared..]);
        self.unpacked_bytes += key.len();

        if key < self.lowest {
            self.lowest = key.clone();
        } else if key > self.highest {
            self.highest = key.clone();
        }
        self.last = key;
    }

    /// Estimates the memory that the block takes.
    pub fn bytes(&self) -> usize {
        let bounds = self.last.len() + self.lowest.len() + self.highest.len();
        size_of::<KeyBlock>() + size_of_val(&self.lengths[..]) + self.suffixes.len() + bounds
    }

    /// The smallest span that contains all keys.
    pub fn span(&self) -> Span {
        Span::new(self.lowest.clone(), key::next(&self.highest))
    }

    pub fn keys(&self) -> impl Iterator<Item = Key> + '_ {
        let (mut key, mut suffixes) = (Vec::<u8>::new(), self.suffixes.iter());
        self.lengths.iter().map(move |(shared, rest)| {
            key.truncate(*shared as usize);
            key.extend(suffixes.by_ref().take(*rest as usize));
            Key::copy_from_slice(&key)
        })
    }
}
