//! What common values and a histogram say about the share of a column's rows. All results are fractions of all rows.

use crate::statistics::ColumnStatistics;
use datum::compare::compare;
use datum::{Datum, TypeId};
use std::cmp::Ordering;

/// A range that reaches past the end of a histogram holds at least this share: rows may have been added there.
const PAST_THE_END: f64 = 0.001;
/// Fewer bounds than this are no sample of a column.
const SAMPLE_MIN: usize = 10;
const DAY_MICROS: f64 = 86_400e6;

/// A value, and whether it belongs to the range that it bounds.
pub type Bound<'a> = Option<(&'a Datum, bool)>;

#[derive(Clone, Copy)]
pub struct Values<'a> {
    pub statistics: &'a ColumnStatistics,
    pub ty: TypeId,
}

impl Values<'_> {
    /// The share of the rows whose values are neither NULL nor common.
    fn rest(&self) -> f64 {
        let common: f64 = self.statistics.common.iter().map(|(_, share)| share).sum();
        (1.0 - self.statistics.null_fraction - common).max(0.0)
    }

    fn uncommon(&self) -> f64 {
        self.rest() / (self.statistics.distinct - self.statistics.common.len() as f64).max(1.0)
    }

    /// Each execution of a prepared statement compares its parameters with all common values, and most of these are integers.
    #[inline]
    fn order(&self, a: &Datum, b: &Datum) -> Ordering {
        match (a, b) {
            (Datum::Int4(a), Datum::Int4(b)) => a.cmp(b),
            (Datum::Int8(a), Datum::Int8(b)) => a.cmp(b),
            (Datum::Int4(a), Datum::Int8(b)) => i64::from(*a).cmp(b),
            (Datum::Int8(a), Datum::Int4(b)) => a.cmp(&i64::from(*b)),
            _ => self.order_by_type(a, b),
        }
    }

    fn order_by_type(&self, a: &Datum, b: &Datum) -> Ordering {
        if std::mem::discriminant(a) != std::mem::discriminant(b)
            && let (Some(a), Some(b)) = (number(a), number(b))
        {
            return a.total_cmp(&b);
        }
        compare(self.ty, a, b)
    }

    pub fn equal(&self, value: &Datum) -> f64 {
        let common = self.statistics.common.iter().find(|(common, _)| self.order(common, value).is_eq());
        common.map_or_else(|| self.uncommon(), |(_, share)| *share)
    }

    /// `None`: the values are not known.
    pub fn range(&self, low: Bound<'_>, high: Bound<'_>) -> Option<f64> {
        // A value beyond the column's type also becomes NULL.
        if [low, high].iter().flatten().any(|(value, _)| value.is_null()) {
            return Some(0.0);
        }

        let ColumnStatistics { common, histogram, .. } = self.statistics;
        let admits = |value: &Datum, bound: Bound<'_>, inside: Ordering| {
            bound.is_none_or(|(bound, is_inclusive)| match self.order(value, bound) {
                Ordering::Equal => is_inclusive,
                order => order == inside,
            })
        };
        let is_inside = |value| admits(value, low, Ordering::Greater) && admits(value, high, Ordering::Less);
        let of_common: f64 =
            common.iter().filter(|(value, _)| is_inside(value)).map(|(_, share)| share).sum();
        if histogram.len() < 2 {
            return self.by_common(of_common).map(|share| share.max(PAST_THE_END));
        }

        let from = low.map_or(0.0, |(value, _)| self.below(value));
        let to = high.map_or(1.0, |(value, _)| self.below(value));
        let least = if to >= 1.0 || to <= 0.0 { PAST_THE_END } else { 0.0 };
        Some((of_common + (to - from).max(0.0) * self.rest()).max(self.uncommon()).max(least))
    }

    /// The share of the rows that pass a test, with the histogram's bounds as a sample. If none of these passes, the share
    /// is below that of a bucket, and at most `guess`.
    pub fn passing(&self, guess: f64, test: &dyn Fn(&Datum) -> Option<bool>) -> Option<f64> {
        let mut of_common = 0.0;
        for (value, share) in &self.statistics.common {
            of_common += if test(value)? { *share } else { 0.0 };
        }
        let sample = &self.statistics.histogram;
        if sample.len() < SAMPLE_MIN {
            return self.by_common(of_common);
        }

        let passed = sample.iter().map(|value| test(value).map(f64::from)).sum::<Option<f64>>()?;
        let size = sample.len() as f64;
        let share = if passed == 0.0 { guess.min(0.5 / size) } else { passed / size };
        Some(of_common + share * self.rest())
    }

    /// Takes the other values to be like the common ones, if these are most.
    fn by_common(&self, share: f64) -> Option<f64> {
        let not_null = 1.0 - self.statistics.null_fraction;
        let common = not_null - self.rest();
        (common > 0.5 * not_null).then(|| share * not_null / common)
    }

    /// The share of the histogram that lies below a value.
    fn below(&self, value: &Datum) -> f64 {
        let bounds = &self.statistics.histogram;
        let after = bounds.partition_point(|bound| self.order(bound, value).is_lt());
        if after == 0 || after == bounds.len() {
            return f64::from(after != 0);
        }
        let within = within(&bounds[after - 1], &bounds[after], value).filter(|share| share.is_finite());
        ((after - 1) as f64 + within.map_or(0.5, |share| share.clamp(0.0, 1.0))) / (bounds.len() - 1) as f64
    }
}

/// Where a value lies between two others, from 0 to 1.
fn within(low: &Datum, high: &Datum, value: &Datum) -> Option<f64> {
    let (low, high, value) = match (low.as_str(), high.as_str(), value.as_str()) {
        (Some(low), Some(high), Some(value)) => {
            let shared = low.bytes().zip(high.bytes()).take_while(|(a, b)| a == b).count();
            let digits = |text: &str| -> f64 {
                text.bytes().skip(shared).zip(1..=6).map(|(byte, at)| f64::from(byte) / 256f64.powi(at)).sum()
            };
            (digits(low), digits(high), digits(value))
        }
        _ => (number(low)?, number(high)?, number(value)?),
    };
    Some((value - low) / (high - low))
}

/// A value's place on a line that it shares with the types that it can be compared with.
fn number(value: &Datum) -> Option<f64> {
    match value {
        Datum::Float4(x) => Some(f64::from(*x)),
        Datum::Float8(x) => Some(*x),
        Datum::Numeric(x) => Some(x.to_f64_lossy()),
        Datum::Date(days) => Some(f64::from(*days) * DAY_MICROS),
        Datum::Money(cents) => Some(*cents as f64),
        Datum::Time(micros) | Datum::Timestamp(micros) | Datum::Timestamptz(micros) => Some(*micros as f64),
        _ => value.as_i64().map(|x| x as f64),
    }
}
