//! Reduces a vector to four bits for each dimension, and estimates its inner product with a query from them.
//!
//! ```text
//! code    length f32, correction f32, levels      the low half of byte i is dimension i, the high half is dimension i + bytes
//! query   length f64, step f64, sum f64, one i8 for each half of a byte
//! ```
//! The direction of the vector is rotated, after which its elements are close to normally distributed, and each is rounded to one
//! of 16 levels. The correction scales the levels so that their inner product with the direction is 1, which removes the bias of
//! the estimate. Only operations that IEEE 754 defines exactly are used, so every processor computes the same code.
//!
//! Source: Gao and Long, "RaBitQ: Quantizing High-Dimensional Vectors with a Theoretical Error Bound", SIGMOD 2024.

use super::rotation::rotate;

/// The distance between levels, in standard deviations, at which 16 of them have the least squared error for a normal distribution.
const LEVEL_STEP: f64 = 0.335;
const LEVEL_MAX: f64 = 15.0;
/// Level `n` stands for `n - MIDDLE`.
const MIDDLE: f64 = LEVEL_MAX / 2.0;

/// The properties of two vectors, as estimated from a code and a query.
pub(super) struct Estimate {
    pub length: f64,
    pub query_length: f64,
    pub inner_product: f64,
}

fn length_of(vector: &[f64]) -> f64 {
    vector.iter().map(|value| value * value).sum::<f64>().sqrt()
}

/// Appends the code of a vector.
pub(super) fn encode(mut vector: Vec<f64>, out: &mut Vec<u8>) {
    let length = length_of(&vector);
    rotate(&mut vector);

    let per_step = if length > 0.0 { (vector.len() as f64).sqrt() / (LEVEL_STEP * length) } else { 0.0 };
    let level = |value: &f64| (value * per_step + MIDDLE + 0.5).clamp(0.0, LEVEL_MAX) as u8;
    let mut levels: Vec<u8> = vector.iter().map(level).collect();
    let alignment: f64 =
        levels.iter().zip(&vector).map(|(level, value)| (f64::from(*level) - MIDDLE) * value).sum();
    let correction = if length > 0.0 { length / alignment } else { 0.0 };

    out.extend((length as f32).to_le_bytes());
    out.extend((correction as f32).to_le_bytes());
    levels.resize(levels.len().next_multiple_of(2), 0);
    let (low, high) = levels.split_at(levels.len() / 2);
    out.extend(low.iter().zip(high).map(|(low, high)| low | (high << 4)));
}

/// Appends the form of a query that `estimate` reads.
pub(super) fn prepare(mut query: Vec<f64>, out: &mut Vec<u8>) {
    let length = length_of(&query);
    rotate(&mut query);

    let step = query.iter().fold(f64::MIN_POSITIVE, |most, value| most.max(value.abs() / f64::from(i8::MAX)));
    let mut elements: Vec<i8> = query.iter().map(|value| (value / step).round() as i8).collect();
    let sum: f64 = elements.iter().copied().map(f64::from).sum();

    out.extend([length, step, sum].into_iter().flat_map(f64::to_le_bytes));
    elements.resize(elements.len().next_multiple_of(2), 0);
    out.extend(elements.into_iter().map(i8::cast_unsigned));
}

/// Returns `None` if the sizes of the code and the query do not fit each other.
pub(super) fn estimate(mut code: &[u8], mut query: &[u8]) -> Option<Estimate> {
    let mut of_code = || take(&mut code).map(|bytes| f64::from(f32::from_le_bytes(bytes)));
    let (length, correction) = (of_code()?, of_code()?);
    let mut of_query = || take(&mut query).map(f64::from_le_bytes);
    let (query_length, step, sum) = (of_query()?, of_query()?, of_query()?);
    if query.len() != 2 * code.len() {
        return None;
    }

    let (low, high) = query.split_at(code.len());
    let products = sum_of_products::<0>(code, low) + sum_of_products::<4>(code, high);
    let inner_product = (f64::from(products) - MIDDLE * sum) * step * correction * length;
    Some(Estimate { length, query_length, inner_product })
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*first)
}

/// The inner loop of a search, which the compiler vectorises. A vector has too few dimensions for the sum to overflow.
fn sum_of_products<const SHIFT: u32>(levels: &[u8], query: &[u8]) -> i32 {
    let product = |(byte, element): (&u8, &u8)| {
        i32::from((byte >> SHIFT) & 0xF).wrapping_mul(element.cast_signed().into())
    };
    levels.iter().zip(query).map(product).fold(0, i32::wrapping_add)
}
