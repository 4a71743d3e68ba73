//! Counts distinct values in 16 KiB, with a standard error of 0.8 %.
//!
//! Source: Flajolet et al., HyperLogLog (2007).

const INDEX_BITS: u32 = 14;
const REGISTERS: usize = 1 << INDEX_BITS;

pub struct Sketch(Box<[u8; REGISTERS]>);

impl Default for Sketch {
    fn default() -> Sketch {
        Sketch(Box::new([0; REGISTERS]))
    }
}

impl Sketch {
    #[inline]
    pub fn add(&mut self, value: &[u8]) {
        let hash = hash(value);
        let rank = ((hash << INDEX_BITS) | (1 << (INDEX_BITS - 1))).leading_zeros() as u8 + 1;
        let register = &mut self.0[(hash >> (u64::BITS - INDEX_BITS)) as usize];
        *register = rank.max(*register);
    }

    pub fn estimate(&self) -> f64 {
        let registers = REGISTERS as f64;
        let sum: f64 = self.0.iter().map(|rank| 1.0 / (1u64 << rank) as f64).sum();
        let raw = 0.7213 / (1.0 + 1.079 / registers) * registers * registers / sum;

        // The raw estimate is too high while many registers are empty. Their number tells more then.
        let empty = self.0.iter().filter(|rank| **rank == 0).count() as f64;
        if raw <= 3.0 * registers && empty > 0.0 { registers * (registers / empty).ln() } else { raw }
    }
}

/// The same in every process, so that the same rows give the same statistics.
#[inline]
pub fn hash(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let last = rest.iter().fold(1, |word, byte| word << 8 | u64::from(*byte));
    scramble(words.iter().fold(0, |hash, word| scramble(hash ^ u64::from_le_bytes(*word))) ^ last)
}

/// A bijection whose results look random.
///
/// Source: Steele et al., Fast splittable pseudorandom number generators (2014).
#[inline]
pub fn scramble(number: u64) -> u64 {
    let mixed = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
