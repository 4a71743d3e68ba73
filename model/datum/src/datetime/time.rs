//! Times of day, without and with an offset from UTC. A time is the microseconds since midnight, up to 24:00:00 inclusive.

use super::civil::{DAY_MICROS, HOUR_MICROS, MINUTE_MICROS, SECOND_MICROS, round_timestamp};
use super::print::{displacement, pad, seconds};
use super::zone::Zone;
use crate::{DatumError, Interval};
use std::cmp::Ordering;

/// An offset that is received is less than this in either direction.
const OFFSET_END_SECONDS: i32 = 16 * 3600;

/// A time of day with its offset. Two are equal only if both parts are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timetz {
    pub micros: i64,
    /// Seconds east of UTC.
    pub offset: i32,
}

impl Timetz {
    /// The zone's clock at an instant.
    pub fn at(utc_micros: i64, zone: &Zone) -> Timetz {
        Timetz {
            micros: zone.to_local(utc_micros).rem_euclid(DAY_MICROS),
            offset: zone.offset_at(utc_micros),
        }
    }

    /// Microseconds since midnight UTC of the same date. They may be negative, or more than a day.
    pub fn utc_micros(self) -> i64 {
        self.micros - i64::from(self.offset) * SECOND_MICROS
    }

    /// The same moment on a clock with another offset.
    pub fn with_offset(self, offset: i32) -> Timetz {
        Timetz {
            micros: (self.utc_micros() + i64::from(offset) * SECOND_MICROS).rem_euclid(DAY_MICROS),
            offset,
        }
    }

    pub(crate) fn write_into(self, out: &mut String) {
        write_time(out, self.micros);
        displacement(out, self.offset);
    }

    /// On the wire the offset counts west.
    pub(crate) fn send_into(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.micros.to_be_bytes());
        out.extend_from_slice(&self.offset.wrapping_neg().to_be_bytes());
    }

    pub(crate) fn receive(body: [u8; 12]) -> Result<Timetz, DatumError> {
        let [time @ .., a, b, c, d] = body;
        let (micros, west) = (checked_time(i64::from_be_bytes(time))?, i32::from_be_bytes([a, b, c, d]));
        if west.saturating_abs() >= OFFSET_END_SECONDS {
            return Err(DatumError::InvalidTimeZoneDisplacement(
                "time zone displacement out of range".into(),
            ));
        }
        Ok(Timetz { micros, offset: -west })
    }

    pub(crate) fn rounded(self, typmod: i32) -> Timetz {
        Timetz { micros: round_time(self.micros, typmod), ..self }
    }
}

/// By the moment, and then from east to west.
impl Ord for Timetz {
    fn cmp(&self, other: &Timetz) -> Ordering {
        self.utc_micros().cmp(&other.utc_micros()).then(other.offset.cmp(&self.offset))
    }
}

impl PartialOrd for Timetz {
    fn partial_cmp(&self, other: &Timetz) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

pub(crate) fn checked_time(micros: i64) -> Result<i64, DatumError> {
    if (0..=DAY_MICROS).contains(&micros) {
        Ok(micros)
    } else {
        Err(DatumError::DatetimeFieldOverflow("time out of range".into()))
    }
}

/// Rounds to as many digits of a second as the modifier says.
pub(crate) fn round_time(micros: i64, typmod: i32) -> i64 {
    round_timestamp(micros, typmod)
}

/// Goes round the clock. Days and months do not count.
pub(crate) fn time_add(micros: i64, interval: &Interval) -> i64 {
    (micros + interval.micros % DAY_MICROS).rem_euclid(DAY_MICROS)
}

/// As `time_add`, backwards.
pub(crate) fn time_sub(micros: i64, interval: &Interval) -> i64 {
    (micros - interval.micros % DAY_MICROS).rem_euclid(DAY_MICROS)
}

/// Appends a time, which is the same in every DateStyle.
pub(crate) fn write_time(out: &mut String, micros: i64) {
    pad(out, (micros / HOUR_MICROS) as i32, 2);
    out.push(':');
    pad(out, (micros % HOUR_MICROS / MINUTE_MICROS) as i32, 2);
    out.push(':');
    seconds(out, (micros % MINUTE_MICROS / SECOND_MICROS) as i32, (micros % SECOND_MICROS) as i32, 2);
}
