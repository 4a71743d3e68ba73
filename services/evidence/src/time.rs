//! A moment in a report.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// Milliseconds since 1970, written as RFC 3339 in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Time(pub u64);

impl Time {
    /// The first one at or after a reading of a clock.
    pub fn of_ns(wall_ns: u64) -> Time {
        Time(wall_ns.div_ceil(1_000_000))
    }

    pub fn wall_ns(self) -> u64 {
        self.0.saturating_mul(1_000_000)
    }

    pub fn since_1970(self) -> Duration {
        Duration::from_millis(self.0)
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let moment = i64::try_from(self.0).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        write!(f, "{:.3}", moment.unwrap_or(jiff::Timestamp::MAX))
    }
}

impl From<Time> for String {
    fn from(time: Time) -> String {
        time.to_string()
    }
}

impl TryFrom<String> for Time {
    type Error = &'static str;

    /// Takes only the text that `Display` gives, so that a file shows what was signed.
    fn try_from(text: String) -> Result<Time, Self::Error> {
        let ms = text.parse::<jiff::Timestamp>().ok().and_then(|at| u64::try_from(at.as_millisecond()).ok());
        ms.map(Time)
            .filter(|time| time.to_string() == text)
            .ok_or("a time is written as 2027-01-31T12:00:00.000Z")
    }
}
