//! A fixed rotation that spreads a vector's length evenly over its dimensions, so that one quantiser suits the output of every model.
//!
//! Each round flips pseudo-random signs and applies a Walsh-Hadamard transform. That needs a power of two, so the rounds take the
//! first and the last such block in turn. Stored codes depend on every constant here, and on the order of the additions.
//!
//! Source: Ailon and Chazelle, "The Fast Johnson-Lindenstrauss Transform and Approximate Nearest Neighbors", 2009.

const ROUNDS: u64 = 4;

/// Rotates a vector in place. It must have at least one dimension.
pub(super) fn rotate(vector: &mut [f64]) {
    let block = 1 << vector.len().ilog2();
    for round in 0..ROUNDS {
        flip_signs(vector, round);
        let start = if round.is_multiple_of(2) { 0 } else { vector.len() - block };
        hadamard(&mut vector[start..start + block]);
    }
}

fn flip_signs(vector: &mut [f64], round: u64) {
    for (number, chunk) in (0..).zip(vector.chunks_mut(64)) {
        let signs = split_mix((round << 32) | number);
        for (bit, value) in chunk.iter_mut().enumerate() {
            *value = f64::from_bits(value.to_bits() ^ ((signs >> bit) << 63));
        }
    }
}

/// The output function of the generator SplitMix64.
pub(super) fn split_mix(seed: u64) -> u64 {
    let mixed = seed.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

/// The length of `block` must be a power of two.
fn hadamard(block: &mut [f64]) {
    for level in 0..block.len().ilog2() {
        let width = 1 << level;
        for pair in block.chunks_exact_mut(2 * width) {
            let (low, high) = pair.split_at_mut(width);
            for (a, b) in low.iter_mut().zip(high) {
                (*a, *b) = (*a + *b, *a - *b);
            }
        }
    }

    let scale = 1.0 / (block.len() as f64).sqrt();
    block.iter_mut().for_each(|value| *value *= scale);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_keeps_lengths_and_angles_and_spreads_a_single_dimension() {
        for dimensions in [65, 127, 128, 384, 1536] {
            let [first, last] = [0, dimensions - 1].map(|axis| {
                let mut unit = vec![0.0; dimensions];
                unit[axis] = 1.0;
                rotate(&mut unit);
                unit
            });
            let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();

            assert!((dot(&first, &first) - 1.0).abs() < 1e-12 && dot(&first, &last).abs() < 1e-12);
            assert!(first.iter().chain(&last).all(|value| value.abs() < 0.6), "{dimensions}");
        }
    }
}
