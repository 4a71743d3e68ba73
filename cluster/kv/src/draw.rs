//! The request that draws values from the counter of a sequence.
//!
//! ```text
//! absent             `Series::first` comes next
//! 8 bytes            no value beyond this one was handed out
//! 8 bytes and a 0    this value comes next
//! ```
//! The stored value of a counter may lie ahead of the last value that was drawn, and the leaseholder hands out the values
//! between the two from memory. Whoever lacks that memory goes on behind the stored value, so a loss leaves a gap and no more.

use crate::Key;

/// What a `Draw` does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum DrawKind {
    /// Takes up to `count` values. The reply is `Drawn`.
    Take = 0,
    /// Returns the last `count` values of the `Take` with the same `id`, unless the counter has moved since.
    GiveBack = 1,
    /// Answers as a `Get` would if nothing were stored ahead.
    Look = 2,
    /// As `Look`, and stores the answer, so that any later draw changes the stored value.
    Settle = 3,
}

/// Alone in its batch, and without a transaction. Sending it twice leaves at most a gap. Since release 0.9.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Draw {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(enumeration = "DrawKind", tag = "2")]
    pub kind: i32,
    /// A random number, by which `GiveBack` names its `Take`.
    #[prost(fixed64, tag = "3")]
    pub id: u64,
    #[prost(uint32, tag = "4")]
    pub count: u32,
    #[prost(message, required, tag = "5")]
    pub series: Series,
    /// How many values the stored one may lie ahead.
    #[prost(uint32, tag = "6")]
    pub ahead_max: u32,
    /// Of `GiveBack`: the last value that the `Take` has got.
    #[prost(sint64, tag = "7")]
    pub last: i64,
}

/// The values that a counter runs through.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Series {
    #[prost(sint64, tag = "1")]
    pub first: i64,
    /// Not 0.
    #[prost(sint64, tag = "2")]
    pub increment: i64,
    #[prost(sint64, tag = "3")]
    pub min: i64,
    #[prost(sint64, tag = "4")]
    pub max: i64,
    /// At one end it begins again at the other.
    #[prost(bool, tag = "5")]
    pub cycles: bool,
}

/// Values that follow each other in their series.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Drawn {
    #[prost(sint64, tag = "1")]
    pub first: i64,
    /// 0: the series is at its end.
    #[prost(uint32, tag = "2")]
    pub count: u32,
}

impl Series {
    /// The value that comes after a stored counter. It may lie beyond the limits.
    pub fn next_after(&self, stored: Option<&[u8]>) -> i128 {
        match stored.and_then(|stored| stored.split_first_chunk::<8>()) {
            Some((last, [])) => i128::from(i64::from_be_bytes(*last)) + i128::from(self.increment),
            Some((next, _)) => i64::from_be_bytes(*next).into(),
            None => self.first.into(),
        }
    }

    /// Up to `count` values from `next` on. They stop at the end of the series, also if it cycles.
    pub fn take(&self, next: i128, count: u32) -> Drawn {
        let within = i64::try_from(next).ok().filter(|next| (self.min..=self.max).contains(next));
        let anew = self.cycles.then_some(if self.increment > 0 { self.min } else { self.max });
        match (within.or(anew), count.checked_sub(1)) {
            (Some(first), Some(further)) => Drawn { first, count: self.steps_from(first, further) + 1 },
            _ => Drawn::default(),
        }
    }

    /// The value that comes `steps` after `value`, or the last one before the end.
    pub fn advance(&self, value: i64, steps: u32) -> i64 {
        // The product may leave 64 bits, but the sum does not.
        value.wrapping_add(i64::from(self.steps_from(value, steps)).wrapping_mul(self.increment))
    }

    /// How many of `steps` fit between `value` and the end.
    fn steps_from(&self, value: i64, steps: u32) -> u32 {
        let end = if self.increment > 0 { self.max } else { self.min };
        let room = (i128::from(end) - i128::from(value)).checked_div(self.increment.into()).unwrap_or(0);
        room.clamp(0, steps.into()) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_draw_stops_at_the_end_and_the_next_one_cycles() {
        let up = Series { first: 5, increment: 2, min: 1, max: 10, cycles: false };
        assert_eq!(up.take(up.next_after(None), 9), Drawn { first: 5, count: 3 });
        assert_eq!(up.take(up.next_after(Some(&9i64.to_be_bytes())), 1).count, 0);
        assert_eq!(Series { cycles: true, ..up }.take(11, 2), Drawn { first: 1, count: 2 });

        let down = Series { increment: -3, cycles: true, ..up };
        assert_eq!(down.take(5, 9), Drawn { first: 5, count: 2 });
        assert_eq!(down.take(-1, 1), Drawn { first: 10, count: 1 });
    }

    #[test]
    fn no_step_leaves_64_bits() {
        let wide = Series { first: 0, increment: i64::MAX, min: i64::MIN, max: i64::MAX, cycles: false };
        assert_eq!(wide.advance(i64::MIN, u32::MAX), i64::MAX - 1);
        assert_eq!(wide.take(wide.next_after(Some(&i64::MAX.to_be_bytes())), 1).count, 0);
        assert_eq!(Series { increment: i64::MIN, ..wide }.advance(0, 7), i64::MIN);
    }
}
