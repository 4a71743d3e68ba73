//! Hash tables that number their keys in the order of arrival and allocate nothing for a single key.

use datafusion_common::hash_utils::RandomState;
use std::hash::{BuildHasher, Hash};

/// The number of a key that a closed table does not have.
pub(super) const ABSENT: u32 = u32::MAX;

const SLOTS_MIN: usize = 16;

/// Whether a table takes new keys.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Admission {
    Open,
    Closed,
}

/// Finds the numbers of keys that lie elsewhere, by linear probing.
struct Slots {
    /// A key's hash and its number, or `ABSENT` in a free slot. At most three quarters are taken.
    slots: Vec<(u32, u32)>,
    len: usize,
    hasher: RandomState,
}

impl Slots {
    fn new() -> Slots {
        // A seed that clients cannot know keeps them from choosing keys that collide.
        let seed = std::hash::RandomState::new().hash_one(());
        Slots { slots: vec![(0, ABSENT); SLOTS_MIN], len: 0, hasher: RandomState::with_seed(seed) }
    }

    #[inline]
    fn number(&mut self, key: impl Hash, admission: Admission, is_key: impl Fn(usize) -> bool) -> u32 {
        let hash = self.hasher.hash_one(key);
        let hash = (hash.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) as u32;
        let mask = self.slots.len() - 1;
        let mut at = hash as usize & mask;
        loop {
            match self.slots[at] {
                (_, ABSENT) => break,
                (other, number) if other == hash && is_key(number as usize) => return number,
                _ => at = (at + 1) & mask,
            }
        }
        if admission == Admission::Closed {
            return ABSENT;
        }

        let number = self.len as u32;
        self.slots[at] = (hash, number);
        self.len += 1;
        if self.len > self.slots.len() / 4 * 3 {
            self.grow();
        }
        number
    }

    fn grow(&mut self) {
        let mut slots = vec![(0, ABSENT); self.slots.len() * 2];
        let mask = slots.len() - 1;
        for slot in self.slots.iter().filter(|slot| slot.1 != ABSENT) {
            let mut at = slot.0 as usize & mask;
            while slots[at].1 != ABSENT {
                at = (at + 1) & mask;
            }
            slots[at] = *slot;
        }
        self.slots = slots;
    }
}

/// Strings of bytes, one behind the other.
#[derive(Default)]
pub(super) struct Arena {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Arena {
    pub fn push_with(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.bytes);
        self.ends.push(self.bytes.len());
    }

    #[inline]
    pub fn get(&self, number: usize) -> &[u8] {
        let start = number.checked_sub(1).map_or(0, |previous| self.ends[previous]);
        &self.bytes[start..self.ends[number]]
    }

    pub fn size_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(self.ends.as_slice())
    }
}

/// Keys of any length.
pub(super) struct ByteTable {
    slots: Slots,
    keys: Arena,
}

impl ByteTable {
    pub fn new() -> ByteTable {
        ByteTable { slots: Slots::new(), keys: Arena::default() }
    }

    pub fn len(&self) -> usize {
        self.slots.len
    }

    /// The number of a key; a new one gets `len()`.
    #[inline]
    pub fn number(&mut self, key: &[u8], admission: Admission) -> u32 {
        let next = self.len();
        let number = self.slots.number(key, admission, |number| self.keys.get(number) == key);
        if number as usize == next {
            self.keys.push_with(|bytes| bytes.extend_from_slice(key));
        }
        number
    }

    pub fn size_bytes(&self) -> usize {
        size_of_val(self.slots.slots.as_slice()) + self.keys.size_bytes()
    }
}

/// Keys that all have the same number of words.
pub(super) struct WordTable {
    slots: Slots,
    width: usize,
    keys: Vec<i64>,
}

impl WordTable {
    pub fn new(width: usize) -> WordTable {
        WordTable { slots: Slots::new(), width, keys: Vec::new() }
    }

    pub fn len(&self) -> usize {
        self.slots.len
    }

    pub fn get(&self, number: usize) -> &[i64] {
        &self.keys[number * self.width..][..self.width]
    }

    /// The number of a key; a new one gets `len()`.
    #[inline]
    pub fn number(&mut self, key: &[i64], admission: Admission) -> u32 {
        let next = self.len();
        let is_key = |number: usize| key.iter().zip(&self.keys[number * self.width..]).all(|(a, b)| a == b);
        let number = self.slots.number(key, admission, is_key);
        if number as usize == next {
            self.keys.extend_from_slice(key);
        }
        number
    }

    pub fn size_bytes(&self) -> usize {
        size_of_val(self.slots.slots.as_slice()) + size_of_val(self.keys.as_slice())
    }
}
