//! Reads the segment in which the ClockBound daemon publishes the error of the system clock.
//!
//! ```text
//! 0 magic   12 version   14 generation (odd while it is written)   16 as of   32 void after   48 bound
//! 56 disruption marker   64 drift   68 status   72 whether the daemon follows disruptions
//! ```
//! Numbers are in the machine's byte order, and the two times are `timespec`s of the monotonic clock.
//!
//! Source: PROTOCOL.md in the documentation of github.com/aws/clock-bound, version 2 of the format.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

pub const USUAL_PATH: &str = "/var/run/clockbound/shm0";

const SEGMENT_BYTES: usize = 73;
const MAGIC: [u32; 2] = [0x414D_5A4E, 0x4342_0200];
const VERSION: u16 = 2;
const SYNCHRONISED: u32 = 1;
const FREE_RUNNING: u32 = 2;
/// The hypervisor changes a marker in this device when it disrupts the clock, as by a live migration.
const VMCLOCK_PATH: &str = "/dev/vmclock0";
const VMCLOCK_MAGIC: &[u8] = b"VCLK";
const NS_PER_SECOND: i128 = 1_000_000_000;

type Segment = [u8; SEGMENT_BYTES];

/// `u64::MAX`: the daemon vouches for nothing, as after a live migration.
///
/// # Errors
/// There is no such segment, or it is being written.
pub fn error_ns(path: &Path) -> io::Result<u64> {
    // Opening a pipe would block.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("the segment is no file"));
    }
    let read = || -> io::Result<Segment> {
        let mut segment = [0; SEGMENT_BYTES];
        File::open(path)?.read_exact(&mut segment)?;
        Ok(segment)
    };

    let segment = read()?;
    if segment != read()? {
        return Err(io::Error::other("the segment is being written"));
    }
    let error_ns = error_in(&segment, monotonic_ns()?).map_err(io::Error::other)?;
    Ok(if has_missed_disruption(&segment, Path::new(VMCLOCK_PATH)) { u64::MAX } else { error_ns })
}

/// Whether the clock was disrupted after the daemon wrote the segment. A process that cannot read the device relies on the daemon.
///
/// Source: `vmclock-abi.h` of Linux. The marker is the little-endian number at offset 16.
fn has_missed_disruption(segment: &Segment, vmclock: &Path) -> bool {
    let mut head = [0; 24];
    segment[72] != 0
        && File::open(vmclock).and_then(|mut device| device.read_exact(&mut head)).is_ok()
        && head.starts_with(VMCLOCK_MAGIC)
        && head[16..] != u64::from_ne_bytes(field(segment, 56)).to_le_bytes()
}

fn field<const N: usize>(segment: &Segment, at: usize) -> [u8; N] {
    std::array::from_fn(|byte| segment[at + byte])
}

fn error_in(segment: &Segment, now_ns: i128) -> Result<u64, &'static str> {
    let short = |at| u16::from_ne_bytes(field(segment, at));
    let long = |at| u32::from_ne_bytes(field(segment, at));
    let signed = |at| i128::from(i64::from_ne_bytes(field(segment, at)));
    let time_ns = |at: usize| signed(at) * NS_PER_SECOND + signed(at + 8);

    if [long(0), long(4)] != MAGIC || short(12) != VERSION {
        return Err("the file is no segment of version 2");
    }
    if short(14) == 0 || short(14) & 1 == 1 {
        return Err("the segment is being written");
    }
    if ![SYNCHRONISED, FREE_RUNNING].contains(&long(68)) || !(time_ns(16)..time_ns(32)).contains(&now_ns) {
        return Ok(u64::MAX);
    }

    let drifted_ns = (now_ns - time_ns(16)).saturating_mul(i128::from(long(64))) / NS_PER_SECOND;
    let bound_ns = u64::try_from(signed(48)).map_err(|_| "the segment's bound is negative")?;
    Ok(bound_ns.saturating_add(u64::try_from(drifted_ns).unwrap_or(u64::MAX)))
}

/// `Instant` does not tell its origin, by which the daemon goes.
#[allow(unsafe_code)]
fn monotonic_ns() -> io::Result<i128> {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // Safety: the kernel writes only this structure.
    if unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut time) } < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(i128::from(time.tv_sec) * NS_PER_SECOND + i128::from(time.tv_nsec))
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::{Entropy, SeededEntropy};

    /// A bound of 100 µs that grows by 15 µs a second, for 1,000 s from `as_of_seconds` on.
    fn written(as_of_seconds: i64) -> Segment {
        let mut segment = [0; SEGMENT_BYTES];
        let mut put = |at: usize, bytes: &[u8]| segment[at..at + bytes.len()].copy_from_slice(bytes);
        put(0, &MAGIC[0].to_ne_bytes());
        put(4, &MAGIC[1].to_ne_bytes());
        put(12, &VERSION.to_ne_bytes());
        put(14, &4u16.to_ne_bytes());
        put(16, &as_of_seconds.to_ne_bytes());
        put(32, &(as_of_seconds + 1_000).to_ne_bytes());
        put(48, &100_000i64.to_ne_bytes());
        put(64, &15_000u32.to_ne_bytes());
        put(68, &SYNCHRONISED.to_ne_bytes());
        segment
    }

    #[test]
    fn the_bound_grows_by_the_daemons_drift_until_it_is_void() {
        let at = |seconds: i128| error_in(&written(50), seconds * NS_PER_SECOND).unwrap();
        assert_eq!([49, 50, 60, 1_050].map(at), [u64::MAX, 100_000, 250_000, u64::MAX]);
    }

    #[test]
    fn a_segment_that_is_being_written_is_refused_and_a_disrupted_one_has_no_bound() {
        let with = |at: usize, bytes: &[u8]| {
            let mut segment = written(50);
            segment[at..at + bytes.len()].copy_from_slice(bytes);
            error_in(&segment, 50 * NS_PER_SECOND)
        };
        assert!(with(14, &5u16.to_ne_bytes()).is_err());
        assert_eq!(with(68, &3u32.to_ne_bytes()), Ok(u64::MAX));
        assert!(with(48, &(-1i64).to_ne_bytes()).is_err());
    }

    #[test]
    fn a_file_is_read_by_the_monotonic_clock() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("shm0");
        assert!(error_ns(&path).is_err() && error_ns(dir.path()).is_err());

        std::fs::write(&path, written((monotonic_ns().unwrap() / NS_PER_SECOND) as i64)).unwrap();
        assert!(error_ns(&path).unwrap() >= 100_000);
    }

    #[test]
    fn a_damaged_segment_is_refused_or_read_without_a_panic() {
        let entropy = SeededEntropy::new(1);
        for _ in 0..10_000 {
            let mut segment = written(50);
            for _ in 0..=entropy.below(8) {
                segment[entropy.below(SEGMENT_BYTES as u64) as usize] = entropy.below(256) as u8;
            }
            assert!(error_in(&segment, 60 * NS_PER_SECOND).is_err() || segment[..8] == written(50)[..8]);
        }
    }

    #[test]
    fn a_disruption_counts_before_the_daemon_has_seen_it() {
        let dir = tempfile::tempdir().unwrap();
        let vmclock = dir.path().join("vmclock0");
        let has_missed = |follows: u8, marker: u64| {
            let mut segment = written(50);
            segment[56..64].copy_from_slice(&marker.to_ne_bytes());
            segment[72] = follows;
            has_missed_disruption(&segment, &vmclock)
        };
        assert!(!has_missed(1, 6));

        std::fs::write(&vmclock, [VMCLOCK_MAGIC, &[0; 12], &7u64.to_le_bytes()].concat()).unwrap();
        assert_eq!([has_missed(1, 6), has_missed(1, 7), has_missed(0, 0)], [true, false, false]);
    }
}
