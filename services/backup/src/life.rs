//! When the keys of a span belong to a backup, and at which times they need a copy.

use kv::{Span, Timestamp};
use std::collections::BTreeMap;

/// A time `[since, until)` in which keys are public, or on standby.
#[derive(Clone, Copy, Debug)]
pub struct Period {
    pub since: Timestamp,
    pub until: Timestamp,
    /// The job for which they are on standby.
    pub standby_for: Option<u64>,
}

impl Period {
    pub fn on_standby_for(self, job_id: u64) -> Period {
        Period { standby_for: Some(job_id), ..self }
    }

    /// The part of it that lies in `other`, which may be empty.
    pub fn within(self, other: Period) -> Period {
        Period { since: self.since.max(other.since), until: self.until.min(other.until), ..self }
    }
}

/// A time at which keys that were followed before become public, and so need a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Return {
    pub at: Timestamp,
    /// They were on standby for this job up to then, so any copy from that time will do. `None`: they were gone for a while, as the
    /// span of sequences is while its domicile has no sequence.
    pub after_standby_for: Option<u64>,
}

/// When the keys of a span belong to the subject, within a window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Life {
    /// The start of the window, unless they begin to belong later.
    pub since: Timestamp,
    /// `Timestamp::MAX` if they still do at its end.
    pub until: Timestamp,
    /// The oldest first.
    pub returns: Vec<Return>,
    /// No moment needs them before their first return.
    pub begins_on_standby: bool,
    /// That of its last period.
    pub standby_for: Option<u64>,
}

pub type Lives = BTreeMap<Span, Life>;

impl Life {
    pub fn of(Period { since, until, standby_for }: Period) -> Life {
        Life { since, until, returns: Vec::new(), begins_on_standby: standby_for.is_some(), standby_for }
    }

    /// From when on the keys need no further copy.
    pub fn last_start(&self) -> Timestamp {
        self.returns.last().map_or(self.since, |last| last.at)
    }

    /// Adds a period that begins no earlier than those that it has.
    pub fn prolong(&mut self, period: Period) {
        let has_break = period.since > self.until;
        if period.standby_for.is_none() && (has_break || self.standby_for.is_some()) {
            let after_standby_for = self.standby_for.filter(|_| !has_break);
            self.returns.push(Return { at: period.since, after_standby_for });
        }
        (self.until, self.standby_for) = (self.until.max(period.until), period.standby_for);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the returns, each with its job.
    fn returns(periods: &[(u64, u64, Option<u64>)]) -> Vec<(u64, Option<u64>)> {
        let period = |&(since, until, standby_for): &(u64, u64, Option<u64>)| Period {
            since: Timestamp::new(since, 0),
            until: Timestamp::new(until, 0),
            standby_for,
        };
        let mut life = Life::of(period(&periods[0]));
        periods.iter().for_each(|own| life.prolong(period(own)));
        life.returns.iter().map(|own| (own.at.wall_ns, own.after_standby_for)).collect()
    }

    #[test]
    fn only_a_copy_from_the_standby_right_before_serves_a_switch() {
        assert_eq!(returns(&[(1, 2, Some(7)), (2, 3, Some(7)), (3, 9, None)]), [(3, Some(7))]);
        assert_eq!(returns(&[(1, 2, Some(7)), (4, 5, Some(8)), (5, 9, None)]), [(5, Some(8))]);
        assert_eq!(returns(&[(1, 2, Some(7)), (4, 9, None)]), [(4, None)]);
        assert!(returns(&[(1, 2, None), (2, 9, Some(7))]).is_empty());
    }
}
