//! A Bloom filter over the keys of a hash join's build side, by which a scan drops rows that can find no partner.
//!
//! Each key sets four bits of one word, so a test reads memory once. The hashes are part of the wire format.

/// About one in a hundred absent keys passes.
const BITS_PER_KEY: usize = 12;
const ODD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Holds every key that it was made of, and a few more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFilter {
    /// Never empty.
    words: Vec<u64>,
}

impl KeyFilter {
    pub fn of_hashes(hashes: &[u64]) -> KeyFilter {
        let mut filter = KeyFilter { words: vec![0; (hashes.len() * BITS_PER_KEY).div_ceil(64).max(1)] };
        for hash in hashes {
            let word = filter.word_of(*hash);
            filter.words[word] |= bits_of(*hash);
        }
        filter
    }

    pub fn from_words(words: Vec<u64>) -> Option<KeyFilter> {
        (!words.is_empty()).then_some(KeyFilter { words })
    }

    pub fn words(&self) -> &[u64] {
        &self.words
    }

    #[inline]
    pub fn may_hold(&self, hash: u64) -> bool {
        let bits = bits_of(hash);
        self.words[self.word_of(hash)] & bits == bits
    }

    /// Integers of all widths hash alike. Source: the finaliser of Steele, Lea and Flood's SplitMix.
    #[inline]
    pub fn hash_integer(value: i64) -> u64 {
        let mixed = (value as u64).wrapping_add(ODD);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    #[inline]
    pub fn hash_bytes(value: &[u8]) -> u64 {
        value.chunks(8).fold(value.len() as u64, |hash, chunk| {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            KeyFilter::hash_integer((hash ^ u64::from_le_bytes(word)) as i64)
        })
    }

    #[inline]
    fn word_of(&self, hash: u64) -> usize {
        (((hash >> 32) * self.words.len() as u64) >> 32) as usize
    }
}

#[inline]
fn bits_of(hash: u64) -> u64 {
    [0, 6, 12, 18].iter().fold(0, |bits, shift| bits | 1 << (hash >> shift & 63))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_passes_and_few_others_do() {
        let hashes: Vec<u64> = (0..10_000).map(|key| KeyFilter::hash_integer(key * 2)).collect();
        let filter = KeyFilter::of_hashes(&hashes);
        assert!(hashes.iter().all(|hash| filter.may_hold(*hash)));

        let others = (0..10_000).filter(|key| filter.may_hold(KeyFilter::hash_integer(key * 2 + 1))).count();
        assert!(others < 200, "{others} of 10,000");
        assert!(!KeyFilter::of_hashes(&[]).may_hold(KeyFilter::hash_bytes(b"")));
    }
}
