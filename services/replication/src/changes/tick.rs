//! Maps commit timestamps to the 64-bit positions of PostgreSQL's protocol.
//!
//! ```text
//! position = tick << 24 | offset      offset 0..: BEGIN and changes, counted      800000..: commits, by their time      FFFFFF: the end
//! ```
//! A commit's offset is its nanosecond within the tick, so it does not depend on the publications that are read, unless commits tie. Its
//! changes come before all commits of the tick, as those of concurrent transactions do in PostgreSQL.

use crate::pgoutput::Lsn;
use kv::Timestamp;
use std::time::Duration;

const TICK_NS: u64 = 8_000_000;
/// 2020-01-01 and 2000-01-01 in Unix time.
const FIRST_TICK_NS: u64 = 1_577_836_800_000_000_000;
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;

const OFFSET_BITS: u32 = 24;
const FIRST_COMMIT_OFFSET: u64 = 0x80_0000;
const LAST_COMMIT_OFFSET: u64 = 0xFF_FFFE;
/// The greatest logical part of a timestamp that moves an offset. It leaves room for 300,000 ties at the end of a tick.
const LOGICAL_MAX: u32 = 0xFFFF;
/// Transaction ids ascend while a tick has at most so many commits.
const XIDS_PER_TICK: u64 = 1_024;
/// PostgreSQL reserves the lower transaction ids.
const FIRST_XID: u64 = 3;

/// An interval of 8 ms of commit timestamps, which excludes its start and includes its end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tick(pub u64);

impl Tick {
    /// Returns the tick that contains a timestamp.
    pub fn of(at: Timestamp) -> Tick {
        Tick(at.prev().wall_ns.saturating_sub(FIRST_TICK_NS) / TICK_NS)
    }

    /// Returns the tick of the last position below this one.
    pub fn reached_by(position: Lsn) -> Tick {
        Tick(position.0.saturating_sub(1) >> OFFSET_BITS)
    }

    /// Returns the last tick of which a stream from `position` sends nothing.
    pub fn before(position: Lsn) -> Tick {
        Tick(position.0.saturating_add(1) >> OFFSET_BITS).prev()
    }

    pub fn prev(self) -> Tick {
        Tick(self.0.saturating_sub(1))
    }

    pub fn next(self) -> Tick {
        Tick(self.0 + 1)
    }

    pub(super) fn later_by(self, duration: Duration) -> Tick {
        Tick(self.0 + duration.as_nanos() as u64 / TICK_NS)
    }

    /// Returns its last timestamp. That is a whole microsecond, so AS OF SYSTEM TIME can name it.
    pub fn end(self) -> Timestamp {
        Timestamp::new(FIRST_TICK_NS + (self.0 + 1) * TICK_NS, 0)
    }

    /// Numbers beyond the last offset repeat the first row's, because a consumer that restarts would skip repeats of the last.
    pub(super) fn row_lsn(self, number: u64) -> Lsn {
        self.lsn(if number < FIRST_COMMIT_OFFSET { number } else { 1 })
    }

    pub fn end_lsn(self) -> Lsn {
        self.lsn(LAST_COMMIT_OFFSET + 1)
    }

    fn lsn(self, offset: u64) -> Lsn {
        Lsn(self.0 << OFFSET_BITS | offset)
    }
}

/// The place of a transaction in a stream.
#[derive(Clone, Copy, Debug)]
pub struct Commit {
    pub(super) tick: Tick,
    offset: u64,
    /// The number of earlier commits in its tick.
    index: u64,
    at: Timestamp,
}

impl Commit {
    /// Places a transaction behind the previous one. Those for which the tick has no room share its last position.
    pub(super) fn at(at: Timestamp, previous: Option<Commit>) -> Commit {
        let tick = Tick::of(at);
        let by_time = FIRST_COMMIT_OFFSET
            + at.wall_ns.saturating_sub(tick.prev().end().wall_ns)
            + u64::from(at.logical.min(LOGICAL_MAX));
        let previous = previous.filter(|previous| previous.tick == tick);
        let (least, index) = previous.map_or((0, 0), |previous| (previous.offset + 1, previous.index + 1));
        Commit { tick, offset: by_time.max(least).min(LAST_COMMIT_OFFSET), index, at }
    }

    /// Stands for all commits of a tick. Release 0.10 sends them at the same position.
    pub(super) fn of_tick(tick: Tick) -> Commit {
        Commit { tick, offset: LAST_COMMIT_OFFSET, index: 0, at: tick.end() }
    }

    /// A stream from a later position omits the transaction.
    pub fn lsn(self) -> Lsn {
        self.tick.lsn(self.offset)
    }

    pub fn end_lsn(self) -> Lsn {
        self.tick.lsn(self.offset + 1)
    }

    /// Returns its time in microseconds since 2000. It is rounded up, so that AS OF SYSTEM TIME sees the transaction.
    pub fn micros(self) -> i64 {
        (self.at.prev().wall_ns / 1_000 + 1) as i64 - POSTGRES_EPOCH_MICROS
    }

    pub fn xid(self) -> u32 {
        (FIRST_XID + (self.tick.0 * XIDS_PER_TICK + self.index) % ((1 << u32::BITS) - FIRST_XID)) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Tick = Tick(27_000_000_000);

    #[test]
    fn a_tick_contains_its_end_and_nothing_above() {
        assert_eq!(
            [TICK.end().prev(), TICK.end(), TICK.end().next()].map(Tick::of),
            [TICK, TICK, TICK.next()]
        );
    }

    #[test]
    fn a_stream_repeats_a_transaction_until_its_end_is_confirmed() {
        for position in [TICK.row_lsn(0), TICK.row_lsn(7), Commit::of_tick(TICK).lsn()] {
            assert_eq!(Tick::before(position), TICK.prev());
        }
        assert_eq!(Tick::before(TICK.end_lsn()), TICK);
    }

    #[test]
    fn rows_beyond_the_last_offset_repeat_the_first() {
        assert!(TICK.row_lsn(FIRST_COMMIT_OFFSET - 1) < Commit::at(TICK.prev().end().next(), None).lsn());
        assert_eq!(TICK.row_lsn(FIRST_COMMIT_OFFSET), TICK.row_lsn(1));
    }

    #[test]
    fn only_a_tie_makes_a_commit_depend_on_the_previous_one() {
        let first = Commit::at(TICK.prev().end().add_ns(5), None);
        assert_eq!(Commit::at(TICK.end(), Some(first)).lsn(), Commit::at(TICK.end(), None).lsn());
        assert!(Commit::at(TICK.end(), None).end_lsn() < TICK.end_lsn());

        let tied = Commit::at(first.at, Some(first));
        assert_eq!((tied.lsn(), tied.xid()), (first.end_lsn(), first.xid() + 1));
    }

    #[test]
    fn every_position_has_a_time() {
        assert!(Tick::before(Lsn(0)).end() < Tick::before(Lsn(u64::MAX)).next().end());
    }
}
