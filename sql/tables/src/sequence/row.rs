//! The stored counter of a sequence.
//!
//! ```text
//! absent             the first value comes next
//! 8 bytes: last      the last value that was taken; one increment before the next, where that is all that is known
//! 8 bytes: next, 0   this value comes next
//! ```
//! Only the second form can be incremented. The third is for `setval(s, n, false)`, and for a value that has none before it in 64 bits.

use catalog::SequenceDescriptor;
use kv::Bytes;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stand {
    After(i64),
    At(i64),
}

impl Stand {
    pub fn of(sequence: &SequenceDescriptor, row: Option<&[u8]>) -> Stand {
        match row.and_then(|row| row.split_first_chunk::<8>()) {
            Some((last, [])) => Stand::After(i64::from_be_bytes(*last)),
            Some((next, _)) => Stand::At(i64::from_be_bytes(*next)),
            None => Stand::At(sequence.restarted_at.unwrap_or(sequence.start)),
        }
    }

    /// One by which `next` comes next, and which can be incremented if possible.
    pub fn before(sequence: &SequenceDescriptor, next: i64) -> Stand {
        next.checked_sub(sequence.increment).map_or(Stand::At(next), Stand::After)
    }

    pub fn row(self) -> Bytes {
        match self {
            Stand::After(last) => Bytes::copy_from_slice(&last.to_be_bytes()),
            Stand::At(next) => [&next.to_be_bytes()[..], &[0]].concat().into(),
        }
    }

    /// It may lie beyond the limits of the sequence.
    pub fn next(self, sequence: &SequenceDescriptor) -> i128 {
        match self {
            Stand::After(last) => i128::from(last) + i128::from(sequence.increment),
            Stand::At(next) => i128::from(next),
        }
    }
}

/// `last_value` and `is_called` by the counter's row: the arguments with which `setval` brings a sequence to this position.
pub fn position(sequence: &SequenceDescriptor, row: Option<&[u8]>) -> (i64, bool) {
    let last = match Stand::of(sequence, row) {
        Stand::At(next) => return (next, false),
        Stand::After(last) => last,
    };

    let (bounds, first) = (sequence.min..=sequence.max, sequence.restarted_at.unwrap_or(sequence.start));
    match last.checked_add(sequence.increment) {
        Some(next) if next == first || bounds.contains(&next) && !bounds.contains(&last) => (next, false),
        // A block may have taken the counter beyond the end.
        _ => (last.clamp(sequence.min, sequence.max), true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_tells_the_next_value_at_both_ends_of_bigint() {
        let d = SequenceDescriptor {
            start: 10,
            increment: 5,
            min: i64::MIN,
            max: i64::MAX,
            ..Default::default()
        };
        assert_eq!(Stand::of(&d, None).next(&d), 10);
        for next in [i64::MIN, i64::MIN + 5, 42, i64::MAX] {
            assert_eq!(Stand::of(&d, Some(&Stand::before(&d, next).row())).next(&d), i128::from(next));
        }

        assert_eq!(position(&d, Some(&Stand::At(42).row())), (42, false));
        assert_eq!(position(&d, Some(&Stand::After(i64::MAX).row())), (i64::MAX, true));
    }
}
