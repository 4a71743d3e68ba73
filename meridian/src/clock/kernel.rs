//! The kernel's maximum error. An NTP daemon sets it, and the kernel lets it grow until the next time.
//!
//! The status bit "unsynchronised" says nothing here: chronyd leaves it set unless it also keeps the hardware clock.
//!
//! Source: `adjtimex(2)`.

use std::io;

/// `u64::MAX`: no daemon keeps the clock, or it was stepped since.
///
/// # Errors
/// The call is forbidden here.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
pub fn error_ns() -> io::Result<u64> {
    /// The kernel lets the error grow no further, and begins there.
    const UNKNOWN_US: u64 = 16_000_000;

    // Safety: the structure consists of integers. With no mode set, the kernel changes nothing and writes only the structure.
    let (state, time) = unsafe {
        let mut time: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&raw mut time), time)
    };
    if state < 0 {
        return Err(io::Error::last_os_error());
    }

    // No daemon claims an error of nothing; a sandbox that only imitates the call does.
    let known_us = u64::try_from(time.maxerror).ok().filter(|us| (1..UNKNOWN_US).contains(us));
    Ok(known_us.map_or(u64::MAX, |us| us * 1_000 + UNCOUNTED_NS))
}

/// The kernel adds its tolerance only at each full second.
#[cfg(target_os = "linux")]
const UNCOUNTED_NS: u64 = 500_000;

/// # Errors
/// Always.
#[cfg(not(target_os = "linux"))]
pub fn error_ns() -> io::Result<u64> {
    Err(io::ErrorKind::Unsupported.into())
}
