//! The inner loops of distances. They read vectors in place, and the compiler turns them into the processor's vector instructions.
//!
//! A compiler may not reorder a sum of floats, so each kernel keeps `LANES` independent sums and combines them in a fixed order at the end.
//! Every processor therefore computes the same bits. Sums have single precision as in pgvector, except for the norm.
//! Each loop has one sum and a function of its own, because LLVM does not vectorise larger bodies reliably.
//!
//! The two arguments of a kernel must have the same length.

use super::element::Element;
use std::ops::Add;

/// Four registers of SSE2 or NEON, which hides the latency of an addition. Another number would change the last digits of distances.
const LANES: usize = 16;

/// Sums `term` over all pairs of elements.
#[inline(always)]
fn sum<E: Element, S: Copy + Default + Add<Output = S>>(a: &[E], b: &[E], term: impl Fn(f32, f32) -> S) -> S {
    let ((a_chunks, a_rest), (b_chunks, b_rest)) = (a.as_chunks::<LANES>(), b.as_chunks::<LANES>());

    let mut lanes = [S::default(); LANES];
    for (a, b) in a_chunks.iter().zip(b_chunks) {
        for (lane, total) in lanes.iter_mut().enumerate() {
            *total = *total + term(a[lane].to_f32(), b[lane].to_f32());
        }
    }

    let rest = a_rest.iter().zip(b_rest).map(|(a, b)| term(a.to_f32(), b.to_f32()));
    lanes.into_iter().chain(rest).fold(S::default(), S::add)
}

#[inline(never)]
pub(crate) fn inner_product<E: Element>(a: &[E], b: &[E]) -> f32 {
    sum(a, b, |a, b| a * b)
}

#[inline(never)]
pub(crate) fn l2_squared<E: Element>(a: &[E], b: &[E]) -> f32 {
    sum(a, b, |a, b| (a - b) * (a - b))
}

#[inline(never)]
pub(crate) fn l1<E: Element>(a: &[E], b: &[E]) -> f32 {
    sum(a, b, |a, b| (a - b).abs())
}

#[inline(never)]
fn sum_of_squares<E: Element>(vector: &[E]) -> f32 {
    sum(vector, vector, |a, _| a * a)
}

/// Lies between 0 and 2, or is NaN if a vector is zero.
pub(crate) fn cosine_distance<E: Element>(a: &[E], b: &[E]) -> f64 {
    let norms = (f64::from(sum_of_squares(a)) * f64::from(sum_of_squares(b))).sqrt();
    1.0 - (f64::from(inner_product(a, b)) / norms).clamp(-1.0, 1.0)
}

/// The Euclidean length. It cannot overflow.
pub(crate) fn norm<E: Element>(vector: &[E]) -> f64 {
    sum(vector, vector, |a, _| f64::from(a) * f64::from(a)).sqrt()
}

/// Counts the ones in `combine` of two bit strings, which must map a pair of zeros to zero.
#[inline(always)]
fn count_ones(a: &[u8], b: &[u8], combine: impl Fn(u64, u64) -> u64) -> u64 {
    let ((a_words, a_rest), (b_words, b_rest)) = (a.as_chunks(), b.as_chunks());
    let ones = |a: u64, b: u64| u64::from(combine(a, b).count_ones());

    let words =
        a_words.iter().zip(b_words).map(|(a, b)| ones(u64::from_le_bytes(*a), u64::from_le_bytes(*b)));
    let rest = a_rest.iter().zip(b_rest).map(|(a, b)| ones(u64::from(*a), u64::from(*b)));
    words.sum::<u64>() + rest.sum::<u64>()
}

/// The number of bits that differ.
pub(crate) fn hamming(a: &[u8], b: &[u8]) -> u64 {
    count_ones(a, b, |a, b| a ^ b)
}

/// The share of the ones in either string that are not in both. It is 1 for strings without ones.
pub(crate) fn jaccard(a: &[u8], b: &[u8]) -> f64 {
    let common = count_ones(a, b, |a, b| a & b);
    1.0 - common as f64 / count_ones(a, b, |a, b| a | b).max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::super::element::{Half, Single};
    use super::*;

    /// Small integers, whose sums are exact in any order.
    fn integers(length: usize, step: usize) -> Vec<f32> {
        (0..length).map(|at| ((at * step + 1) % 11) as f32 - 5.0).collect()
    }

    fn check_kernels<E: Element>(length: usize) {
        let (a, b) = (integers(length, 3), integers(length, 7));
        let plain = |term: fn(f32, f32) -> f32| a.iter().zip(&b).map(|(a, b)| term(*a, *b)).sum::<f32>();
        let [x, y] =
            [&a, &b].map(|floats| floats.iter().filter_map(|float| E::from_f32(*float)).collect::<Vec<E>>());

        assert_eq!(inner_product(&x, &y), plain(|a, b| a * b));
        assert_eq!(l2_squared(&x, &y), plain(|a, b| (a - b) * (a - b)));
        assert_eq!(l1(&x, &y), plain(|a, b| (a - b).abs()));
        assert_eq!(norm(&x), f64::from(plain(|a, _| a * a)).sqrt());
        assert!(
            (cosine_distance(&x, &y) - (1.0 - f64::from(plain(|a, b| a * b)) / norm(&x) / norm(&y))).abs()
                < 1e-12
        );
    }

    #[test]
    fn kernels_agree_with_plain_loops_at_every_length() {
        for length in 1..=3 * LANES + 1 {
            check_kernels::<Single>(length);
            check_kernels::<Half>(length);
        }
    }

    #[test]
    fn elements_of_one_lane_are_summed_first() {
        let mut vector = [1f32.to_le_bytes(); 2 * LANES];
        (vector[0], vector[LANES]) = (1e30f32.to_le_bytes(), (-1e30f32).to_le_bytes());
        assert_eq!(inner_product(&vector, &[1f32.to_le_bytes(); 2 * LANES]), 30.0);
    }

    #[test]
    fn bits_are_counted_in_whole_words_and_in_the_rest() {
        for length in 1..=40 {
            let (a, b) = (vec![0b1110_0000; length], vec![0b0111_0000; length]);
            assert_eq!(hamming(&a, &b), 2 * length as u64);
            assert_eq!(jaccard(&a, &b), 0.5);
        }
        assert_eq!(jaccard(&[0], &[0]), 1.0);
    }
}
