//! Whole numbers as their distances from the least one, each in as few whole bytes as the greatest needs.
//!
//! ```text
//! count varint | least i64 | width: 0, 1, 2, 4 or 8 | distances        little-endian
//! ```
//! Bits would be smaller in memory. On the disk, compression takes the rest.

use datum::value_format::{put_varint, take_varint};

pub(super) fn pack(out: &mut Vec<u8>, numbers: &[i64]) {
    let least = numbers.iter().copied().min().unwrap_or(0);
    let distance = |number: &i64| number.abs_diff(least);
    let width: u8 = match numbers.iter().map(distance).max().unwrap_or(0) {
        0 => 0,
        1..=0xFF => 1,
        0x100..=0xFFFF => 2,
        0x1_0000..=0xFFFF_FFFF => 4,
        _ => 8,
    };

    put_varint(out, numbers.len() as u64);
    out.extend(least.to_le_bytes());
    out.push(width);
    for number in numbers {
        out.extend_from_slice(&distance(number).to_le_bytes()[..usize::from(width)]);
    }
}

/// Moves `input` past them. `None`: they are malformed, or more than `count_max`.
pub(super) fn unpack(input: &mut &[u8], count_max: usize) -> Option<Vec<i64>> {
    let count = usize::try_from(take_varint(input).ok()?).ok().filter(|count| *count <= count_max)?;
    let (least, rest) = input.split_first_chunk::<8>()?;
    let (width, rest) = rest.split_first()?;
    let (distances, rest) = rest.split_at_checked(count * usize::from(*width))?;
    *input = rest;

    let least = i64::from_le_bytes(*least);
    match *width {
        0 => Some(vec![least; count]),
        1 => Some(widened(distances, least, |bytes| u8::from_le_bytes(bytes).into())),
        2 => Some(widened(distances, least, |bytes| u16::from_le_bytes(bytes).into())),
        4 => Some(widened(distances, least, |bytes| u32::from_le_bytes(bytes).into())),
        8 => Some(widened(distances, least, i64::from_le_bytes)),
        _ => None,
    }
}

fn widened<const WIDTH: usize>(distances: &[u8], least: i64, read: impl Fn([u8; WIDTH]) -> i64) -> Vec<i64> {
    distances.as_chunks::<WIDTH>().0.iter().map(|bytes| least.wrapping_add(read(*bytes))).collect()
}
