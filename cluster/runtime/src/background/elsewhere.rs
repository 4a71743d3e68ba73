//! Stands in for `linux` on other systems, where background work only yields by itself.

use std::io::{self, ErrorKind::Unsupported};
use std::time::Duration;

pub(super) fn lengthen_time_slice() -> io::Result<()> {
    Err(Unsupported.into())
}

pub fn time_on_core() -> io::Result<Duration> {
    Err(Unsupported.into())
}
