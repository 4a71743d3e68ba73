//! A position in a change stream: PostgreSQL's log sequence number.

use super::reader::FormatError;
use std::fmt;
use std::str::FromStr;

/// Written as two groups of hexadecimal digits, such as `16/B374D848`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lsn(pub u64);

impl Lsn {
    /// Stands for no position in the protocol.
    pub const ZERO: Lsn = Lsn(0);
    pub const MAX: Lsn = Lsn(u64::MAX);
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 as u32)
    }
}

impl fmt::Debug for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Lsn {
    type Err = FormatError;

    fn from_str(text: &str) -> Result<Lsn, FormatError> {
        let half = |digits: &str| u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'));
        text.split_once('/')
            .and_then(|(high, low)| Some(Lsn((u64::from(half(high)?) << 32) | u64::from(half(low)?))))
            .ok_or_else(|| FormatError::InvalidLsn(text.to_owned()))
    }
}
