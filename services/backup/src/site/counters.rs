//! Chooses the value of a restored sequence.
//!
//! A transaction can allocate values shortly after its commit timestamp, so a restored row may have a value that the counter reached only
//! after the restored time. Those allocations must count, but a later `setval` or RESTART must not: it may be the mistake that is being
//! undone. A counter does not record who wrote it, so the size of each step decides. A small `setval` passes for an allocation, which
//! only skips values.

use crate::moment::SECOND_NS;
use catalog::SequenceDescriptor;
use kv::Bytes;
use kv::draw::Series;

/// A transaction allocates its values at most this long after its timestamp, because ranges close older timestamps.
pub const ALLOCATED_WITHIN_NS: u64 = 15 * SECOND_NS;
/// Twice the largest block of `tables::sequence`, which leaves room for the values that a leaseholder stores ahead.
const STEP_VALUES_MAX: i128 = 1 << 21;

pub struct Counter {
    series: Series,
    cache: i64,
    /// The stored form. `None`: the sequence was never used.
    pub value: Option<Bytes>,
    /// It includes allocations from after the restored time.
    pub is_advanced: bool,
    /// It was set after the restored time. That version and all later ones are ignored.
    pub was_set: bool,
}

impl Counter {
    pub fn of(sequence: &SequenceDescriptor) -> Counter {
        let SequenceDescriptor { start, restarted_at, increment, min, max, cycle, cache, .. } = *sequence;
        let series = Series { first: restarted_at.unwrap_or(start), increment, min, max, cycles: cycle };
        Counter { series, cache, value: None, is_advanced: false, was_set: false }
    }

    /// Takes the next version from after the restored time.
    pub fn follow(&mut self, later: Bytes) {
        let Series { increment, min, max, .. } = self.series;
        let next = self.series.next_after(self.value.as_deref());
        let steps_to = |value: i128| (value - next).checked_div(increment.into()).unwrap_or(0);
        let step = steps_to(self.series.next_after(Some(&later[..])));
        if self.was_set || step <= 0 {
            return;
        }

        let remaining = steps_to(i128::from(if increment > 0 { max } else { min })) + 1;
        let step_max = STEP_VALUES_MAX.min(remaining / 2).max(self.cache.into());
        // An allocation stores just the last value, without the mark of `setval(..., false)`.
        self.was_set = step > step_max || later.len() != size_of::<i64>();
        if !self.was_set {
            (self.value, self.is_advanced) = (Some(later), true);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn next_value(increment: i64, limit: i64, later: &[i64]) -> (i128, bool) {
        let sequence = SequenceDescriptor {
            start: 1,
            increment,
            min: -limit,
            max: limit,
            cache: 1,
            ..Default::default()
        };
        let mut counter = Counter::of(&sequence);
        later.iter().for_each(|value| counter.follow(Bytes::copy_from_slice(&value.to_be_bytes())));
        (counter.series.next_after(counter.value.as_deref()), counter.was_set)
    }

    #[test]
    fn allocations_count_up_to_the_first_jump() {
        let int = i64::from(i32::MAX);
        assert_eq!(next_value(1, int, &[1, 4_097, 30]), (4_098, false));
        assert_eq!(next_value(1, int, &[1, 2, int, 3]), (3, true));
        assert_eq!(next_value(-2, i64::MAX, &[1, -1, -int]), (-3, true));
        assert_eq!(next_value(1, 10, &[1, 9]), (2, true));
        assert_eq!(next_value(1, 3, &[1, 2, 3]), (4, false));
    }
}
