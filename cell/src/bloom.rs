//! A Bloom filter to which threads may add keys while others read it.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use xxhash_rust::xxh3::xxh3_64;

/// A filter at its capacity errs for one absent key in 700, and for one in 140 with half as many keys again.
const BITS_PER_KEY: usize = 16;
const PROBES: u64 = 5;

pub(crate) struct BloomFilter {
    words: Box<[AtomicU64]>,
}

impl BloomFilter {
    /// A filter that holds `keys`, and has room for `capacity` keys in all.
    pub fn new<'k>(capacity: usize, keys: impl IntoIterator<Item = &'k [u8]>) -> BloomFilter {
        let mut words = vec![0u64; (capacity.max(1) * BITS_PER_KEY).div_ceil(64)];
        for key in keys {
            for (word, mask) in bits(key, words.len()) {
                words[word] |= mask;
            }
        }
        BloomFilter { words: words.into_iter().map(AtomicU64::new).collect() }
    }

    pub fn may_contain(&self, key: &[u8]) -> bool {
        bits(key, self.words.len()).all(|(word, mask)| self.words[word].load(Relaxed) & mask != 0)
    }

    pub fn insert(&self, key: &[u8]) {
        for (word, mask) in bits(key, self.words.len()) {
            self.words[word].fetch_or(mask, Relaxed);
        }
    }

    pub fn capacity(&self) -> usize {
        64 * self.words.len() / BITS_PER_KEY
    }

    pub fn bytes(&self) -> usize {
        8 * self.words.len()
    }
}

/// The word and mask of each of a key's bits, by double hashing.
fn bits(key: &[u8], words: usize) -> impl Iterator<Item = (usize, u64)> {
    let (hash, len) = (xxh3_64(key), words as u64 * 64);
    (0..PROBES).map(move |probe| {
        let bit = ((hash.wrapping_add(probe.wrapping_mul(hash << 32)) >> 32) * len) >> 32;
        ((bit / 64) as usize, 1u64 << (bit % 64))
    })
}
