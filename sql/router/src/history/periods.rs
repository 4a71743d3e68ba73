//! A statement's executions in the recent past, kept in a few intervals of fixed length.
//!
//! A period is reported as the running interval and enough whole ones before it. The last hour thus covers 60 to 70 minutes.

use std::collections::{BTreeMap, VecDeque};
use tables::activity::latencies::Latencies;
use tables::activity::past::{ALL_TIME, Tally};

const MINUTE_MICROS: i64 = 60_000_000;
/// The running interval and six whole ones.
const INTERVALS_MAX: usize = 7;

/// The newest intervals of `MINUTES` that had executions, each with its number since 2000-01-01.
#[derive(Default)]
struct Intervals<const MINUTES: u32>(VecDeque<(i64, Latencies)>);

impl<const MINUTES: u32> Intervals<MINUTES> {
    fn number(micros: i64) -> i64 {
        micros / (i64::from(MINUTES) * MINUTE_MICROS)
    }

    /// Returns the interval of this time, or a newer one that has already begun.
    fn at(&mut self, micros: i64) -> &mut Latencies {
        let number = Self::number(micros);
        if self.0.back().is_none_or(|(newest, _)| *newest < number) {
            if self.0.len() == INTERVALS_MAX {
                self.0.pop_front();
            }
            self.0.push_back((number, Latencies::default()));
        }
        &mut self.0.back_mut().expect("an interval was just added").1
    }

    fn last(&self, minutes: u32, now_micros: i64) -> (u32, Latencies) {
        let first = Self::number(now_micros) - i64::from(minutes / MINUTES);
        let mut sum = Latencies::default();
        self.0.iter().filter(|(number, _)| *number >= first).for_each(|(_, interval)| sum.add(interval));
        (minutes, sum)
    }
}

#[derive(Default)]
pub struct Periods {
    short: Intervals<10>,
    long: Intervals<240>,
    all: Latencies,
}

impl Periods {
    /// Counts one execution at the time when it ended.
    pub fn record(&mut self, execution: &Tally) {
        let ended_micros = execution.last_micros + (execution.total_ms * 1e3) as i64;
        for period in [self.short.at(ended_micros), self.long.at(ended_micros), &mut self.all] {
            period.record(execution.total_ms, execution.rows, execution.retries);
        }
    }

    /// Returns the periods that had executions, by their length in minutes.
    pub fn report(&self, now_micros: i64) -> BTreeMap<u32, Latencies> {
        let periods = [
            self.short.last(10, now_micros),
            self.short.last(60, now_micros),
            self.long.last(24 * 60, now_micros),
            (ALL_TIME, self.all.clone()),
        ];
        periods.into_iter().filter(|(_, period)| period.calls() > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_executions_leave_the_shorter_periods_first() {
        let mut periods = Periods::default();
        (0..3_000).for_each(|minute| periods.record(&Tally::one(minute * MINUTE_MICROS, 1.0, 0)));
        let calls = |minute: i64| -> Vec<(u32, u64)> {
            periods
                .report(minute * MINUTE_MICROS)
                .iter()
                .map(|(minutes, period)| (*minutes, period.calls()))
                .collect()
        };

        assert_eq!(calls(2_999), [(ALL_TIME, 3_000), (10, 20), (60, 70), (1_440, 1_560)]);
        assert_eq!(calls(3_030), [(ALL_TIME, 3_000), (60, 30), (1_440, 1_560)]);
        assert_eq!(calls(9_000), [(ALL_TIME, 3_000)]);
        assert_eq!((periods.short.0.len(), periods.long.0.len()), (INTERVALS_MAX, INTERVALS_MAX));
    }
}
