//! The kernel's maximum error. An NTP daemon sets it, and the kernel lets it grow until the next time.
//!
//! The status bit "unsynchronised" says nothing here: chronyd leaves it set unless it also keeps the hardware clock.
//!
//! systemd-timesyncd does not measure the error. At every poll it sets the maximum and the estimated error to zero, however wrong
//! the clock or its server is. The kernel never raises the estimated error, so that field reveals the daemon.
//!
//! Source: `adjtimex(2)`, and `manager_adjust_clock` in systemd.

use std::io;

/// `u64::MAX`: no daemon measures the error, or the clock was stepped since.
///
/// # Errors
/// The call is forbidden here.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
pub fn error_ns() -> io::Result<u64> {
    // Safety: the structure consists of integers. With no mode set, the kernel changes nothing and writes only the structure.
    let (state, time) = unsafe {
        let mut time: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&raw mut time), time)
    };
    if state < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(bound_ns(&time).unwrap_or(u64::MAX))
}

#[cfg(target_os = "linux")]
fn bound_ns(time: &libc::timex) -> Option<u64> {
    /// The kernel lets the error grow no further, and begins there.
    const UNKNOWN_US: u64 = 16_000_000;
    /// The kernel adds its tolerance only at each full second.
    const UNCOUNTED_NS: u64 = 500_000;

    // timesyncd sets both flags when it slews, and only STA_NANO when it steps. chronyd, whose estimate may round to zero, sets neither.
    if time.esterror == 0 && time.status & (libc::STA_PLL | libc::STA_NANO) != 0 {
        return None;
    }
    // A sandbox that only imitates the call reports a maximum error of zero.
    let error_us = u64::try_from(time.maxerror).ok().filter(|us| (1..UNKNOWN_US).contains(us))?;

    // The maximum error need not include the offset that the kernel has yet to slew away.
    let unit_ns = if time.status & libc::STA_NANO == 0 { 1_000 } else { 1 };
    let offset_ns = u64::try_from(time.offset.checked_abs()?).ok()?.checked_mul(unit_ns)?;
    offset_ns.checked_add(error_us * 1_000 + UNCOUNTED_NS)
}

/// # Errors
/// Always.
#[cfg(not(target_os = "linux"))]
pub fn error_ns() -> io::Result<u64> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use libc::{STA_NANO, STA_PLL, STA_UNSYNC};

    #[test]
    #[allow(unsafe_code)]
    fn only_a_measured_error_counts_and_the_pending_offset_is_added() {
        for (writer, status, offset, maxerror, esterror, expected_us) in [
            ("timesyncd slews", STA_PLL | STA_NANO, 200_000_000, 500, 0, None),
            ("timesyncd agrees with its server", STA_PLL | STA_NANO, 0, 8_000, 0, None),
            ("timesyncd has stepped", STA_NANO, 0, 500, 0, None),
            ("ntpd in nanoseconds", STA_PLL | STA_NANO, -100_000_000, 2_000, 30, Some(102_500)),
            ("ntpd in microseconds", STA_PLL, 100_000, 2_000, 30, Some(102_500)),
            ("chronyd", STA_UNSYNC, 0, 2_000, 30, Some(2_500)),
            ("chronyd with a reference clock", 0, 0, 10, 0, Some(510)),
            ("no daemon", STA_UNSYNC, 0, 16_000_000, 16_000_000, None),
            ("a sandbox", 0, 0, 0, 0, None),
        ] {
            // Safety: the structure consists of integers.
            let mut time: libc::timex = unsafe { std::mem::zeroed() };
            (time.status, time.offset, time.maxerror, time.esterror) = (status, offset, maxerror, esterror);
            assert_eq!(bound_ns(&time).map(|ns| ns / 1_000), expected_us, "{writer}");
        }
    }
}
