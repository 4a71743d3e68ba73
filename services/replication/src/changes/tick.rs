//! Maps commit timestamps to the 64-bit positions of PostgreSQL's protocol.
//!
//! ```text
//! position = tick << 24 | offset      offset 0: BEGIN   1..: rows   FFFFFE: the commit   FFFFFF: its end
//! ```
//! A stored version does not name its transaction, but all versions of one transaction have the same timestamp. The commits of a tick
//! are sent as one transaction, so several may be joined and none is torn.

use crate::pgoutput::Lsn;
use kv::Timestamp;
use std::time::Duration;

const TICK_NS: u64 = 8_000_000;
/// 2020-01-01 and 2000-01-01 in Unix time.
const FIRST_TICK_NS: u64 = 1_577_836_800_000_000_000;
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;

const OFFSET_BITS: u32 = 24;
const COMMIT_OFFSET: u64 = 0xFF_FFFE;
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

    /// Returns the last tick that a stream from `position` does not send.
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

    /// Returns its end in microseconds since 2000.
    pub fn commit_micros(self) -> i64 {
        (self.end().wall_ns / 1_000) as i64 - POSTGRES_EPOCH_MICROS
    }

    pub fn xid(self) -> u32 {
        (FIRST_XID + self.0 % ((1 << u32::BITS) - FIRST_XID)) as u32
    }

    pub fn begin_lsn(self) -> Lsn {
        self.lsn(0)
    }

    /// Rows count from 1. Those beyond the last offset repeat the first, because a consumer that restarts would skip repeats of the last.
    pub(super) fn row_lsn(self, number: u64) -> Lsn {
        self.lsn(if number < COMMIT_OFFSET { number } else { 1 })
    }

    pub fn commit_lsn(self) -> Lsn {
        self.lsn(COMMIT_OFFSET)
    }

    pub fn end_lsn(self) -> Lsn {
        self.lsn(COMMIT_OFFSET + 1)
    }

    fn lsn(self, offset: u64) -> Lsn {
        Lsn(self.0 << OFFSET_BITS | offset)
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
        for position in [TICK.begin_lsn(), TICK.row_lsn(7), TICK.commit_lsn()] {
            assert_eq!(Tick::before(position), TICK.prev());
        }
        assert_eq!(Tick::before(TICK.end_lsn()), TICK);
    }

    #[test]
    fn rows_beyond_the_last_offset_repeat_the_first() {
        assert!(TICK.row_lsn(COMMIT_OFFSET - 1) < TICK.commit_lsn());
        assert_eq!(TICK.row_lsn(COMMIT_OFFSET), TICK.row_lsn(1));
    }

    #[test]
    fn every_position_has_a_time() {
        assert!(Tick::before(Lsn(0)).end() < Tick::before(Lsn(u64::MAX)).next().end());
    }
}
