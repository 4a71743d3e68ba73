//! Moments as people see them. A backup ends at a whole microsecond, so that its moment can be typed as it was shown.

use datum::{Datum, EvalContext};
use kv::Timestamp;

pub const SECOND_NS: u64 = 1_000_000_000;
pub const MINUTE_S: u64 = 60;
pub const HOUR_S: u64 = 60 * MINUTE_S;
pub const DAY_S: u64 = 24 * HOUR_S;
/// Microseconds from 1970 to 2000, PostgreSQL's epoch.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// The last whole microsecond that is not after `at`.
pub fn rounded_down(at: Timestamp) -> Timestamp {
    Timestamp::new(at.wall_ns - at.wall_ns % 1_000, 0)
}

/// The first whole microsecond after `at`.
pub fn next(at: Timestamp) -> Timestamp {
    Timestamp::new(rounded_down(at).wall_ns.saturating_add(1_000), 0)
}

/// Whole seconds from `earlier` to `later`; 0 if they are the other way round.
pub fn seconds_between(earlier: Timestamp, later: Timestamp) -> u64 {
    later.wall_ns.saturating_sub(earlier.wall_ns) / SECOND_NS
}

pub fn seconds_before(at: Timestamp, seconds: u64) -> Timestamp {
    at.saturating_sub_ns(seconds.saturating_mul(SECOND_NS))
}

fn micros(at: Timestamp) -> i64 {
    (at.wall_ns / 1_000) as i64 - EPOCH_MICROS
}

/// NULL for zero.
pub fn datum(at: Timestamp) -> Datum {
    if at.is_zero() { Datum::Null } else { Datum::Timestamptz(micros(at)) }
}

/// In UTC.
pub fn text(at: Timestamp) -> String {
    let mut out = String::new();
    datum::datetime::write_timestamptz(&mut out, micros(at), &EvalContext::default());
    out
}
