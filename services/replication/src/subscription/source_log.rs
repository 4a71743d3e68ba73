//! Identifies the log to which a subscription's positions belong.
//!
//! A position is only an offset. A promoted standby starts a new timeline where its log ends, and writes other changes at the offsets
//! that it has missed. A subscriber that continued at its position would skip them:
//!
//! ```text
//! timeline 1   ----------+=====P      the subscriber has applied up to P
//! timeline 2             +---------   the changes from the fork to P would never arrive
//! ```

use crate::pgoutput::Lsn;
use tables::error::{SqlError, SqlResult, SqlState};

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct SourceLog {
    #[prost(uint64, tag = "1")]
    pub system_id: u64,
    #[prost(uint32, tag = "2")]
    pub timeline: u32,
    /// The position at which the timeline has begun; 0: unknown. Two standbys can both be promoted to the same number.
    #[prost(uint64, tag = "3")]
    pub timeline_start: u64,
    /// A stream from a standby continues into the next timeline without a sign.
    #[prost(bool, tag = "4")]
    pub is_standby: bool,
}

impl SourceLog {
    /// The value of the option `source_log` that accepts this log.
    pub fn name(&self) -> String {
        format!("{}/{}", self.system_id, self.timeline)
    }
}

/// The log that the source has now.
#[derive(Clone)]
pub struct History {
    pub log: SourceLog,
    /// The earlier timelines, oldest first, each with the position at which the next one has begun.
    ancestors: Vec<(u32, Lsn)>,
}

/// How a subscription's log relates to the source's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Divergence {
    OtherSystem,
    /// The source's timeline does not descend from the subscription's.
    OtherBranch,
    /// The logs are equal only below this position.
    Fork(Lsn),
}

impl History {
    /// `file` is the result of TIMELINE_HISTORY, whose lines have a timeline, its end and a reason.
    pub fn new(log: SourceLog, file: &str) -> History {
        let entry = |line: &str| -> Option<(u32, Lsn)> {
            let mut words = line.split_whitespace();
            Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
        };
        let ancestors: Vec<(u32, Lsn)> = file.lines().filter_map(entry).collect();
        let timeline_start = ancestors.last().map_or(0, |(_, end)| end.0);
        History { log: SourceLog { timeline_start, ..log }, ancestors }
    }

    /// Returns `None` if this history includes `known` up to `reached`. The source's slot is at `confirmed`.
    pub fn divergence(&self, known: &SourceLog, reached: Lsn, confirmed: Lsn) -> Option<Divergence> {
        if known.system_id != self.log.system_id {
            return Some(Divergence::OtherSystem);
        }

        let mut start = 0;
        for (timeline, end) in self.ancestors.iter().copied().chain([(self.log.timeline, Lsn::MAX)]) {
            let has_same_start = start == known.timeline_start || start == 0 || known.timeline_start == 0;
            if timeline == known.timeline && has_same_start {
                // Only a stream of the new timeline can have moved the slot past the fork.
                let has_followed = known.is_standby && confirmed > end;
                return (reached > end && !has_followed).then_some(Divergence::Fork(end));
            }
            start = end.0;
        }
        Some(Divergence::OtherBranch)
    }

    /// The error that stops a subscription which has reached this position of `known`.
    pub fn refusal(&self, known: &SourceLog, reached: Lsn, divergence: Divergence) -> SqlError {
        let SourceLog { system_id, timeline, .. } = self.log;
        let (text, effect) = match divergence {
            Divergence::OtherSystem => (
                format!(
                    "the source has the system identifier {system_id}, but the subscription follows {}",
                    known.system_id
                ),
                "If the tables are equal to the source's at its slot, as after pg_upgrade",
            ),
            Divergence::OtherBranch => (
                format!(
                    "the source's timeline {timeline} does not continue the timeline {} that the subscription follows",
                    known.timeline
                ),
                "If the tables are equal to the source's at its slot",
            ),
            Divergence::Fork(at) => (
                format!(
                    "the source's timeline {timeline} forks at {at}, but changes of timeline {} up to {reached} are here",
                    known.timeline
                ),
                "To keep the changes that the source has lost, and continue at the fork",
            ),
        };
        SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(format!(
            "Check the connection string, or empty the tables and create the subscription again. \
             {effect}, run ALTER SUBSCRIPTION ... SET (source_log = '{}').",
            self.log.name()
        ))
    }
}

/// Checks the value of the option `source_log`, and returns it as `SourceLog::name` writes it.
pub fn parse_name(text: &str) -> SqlResult<String> {
    let parse = || -> Option<SourceLog> {
        let (system_id, timeline) = text.split_once('/')?;
        Some(SourceLog {
            system_id: system_id.parse().ok()?,
            timeline: timeline.parse().ok()?,
            ..Default::default()
        })
    };
    parse().map(|log| log.name()).ok_or_else(|| {
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid source_log: \"{text}\""))
            .with_hint("Write the source's system identifier and timeline, such as '7431852096/2'.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_includes_a_timeline_up_to_its_fork() {
        let log = |timeline, timeline_start| SourceLog {
            system_id: 7,
            timeline,
            timeline_start,
            is_standby: false,
        };
        let history =
            History::new(log(4, 0), "1\t0/10\tno recovery target specified\n\n3\t0/30\tat a restore point\n");
        assert_eq!(history.log, log(4, 0x30));

        let standby = SourceLog { is_standby: true, ..log(1, 0) };
        for (known, reached, confirmed, expected) in [
            (log(1, 0), 0x10, 0, None),
            (log(1, 0), 0x11, 0x11, Some(Divergence::Fork(Lsn(0x10)))),
            (standby, 0x11, 0x11, None),
            (standby, 0x11, 0x10, Some(Divergence::Fork(Lsn(0x10)))),
            (log(2, 0x10), 0x11, 0, Some(Divergence::OtherBranch)),
            (log(3, 0x10), 0x30, 0, None),
            (log(4, 0x30), 0x99, 0, None),
            (log(4, 0x31), 0x99, 0, Some(Divergence::OtherBranch)),
            (log(5, 0x40), 0x99, 0, Some(Divergence::OtherBranch)),
            (SourceLog { system_id: 8, ..log(4, 0x30) }, 0, 0, Some(Divergence::OtherSystem)),
        ] {
            assert_eq!(history.divergence(&known, Lsn(reached), Lsn(confirmed)), expected, "{known:?}");
        }
    }
}
