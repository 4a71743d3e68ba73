//! Asks Linux to prefer other threads to this one, and what this one has used.
//!
//! Since 6.12 a thread may choose its time slice without any privilege. One that wakes with a shorter slice than the running
//! thread has takes the core at once, and not at the next tick. The slice does not change a thread's share of the time, so
//! it cannot starve the holder of a latch. Earlier kernels ignore it.
//!
//! Source: `sched_setattr(2)`, and Documentation/scheduler/sched-eevdf.rst.

use std::{io, time::Duration};

/// Above the default, which is at most 3 ms.
const LONG_SLICE_NS: u64 = 5_000_000;

/// Gives the calling thread the long slice for the rest of its life. Its policy and its niceness stay.
pub(super) fn lengthen_time_slice() -> io::Result<()> {
    set_attributes(&libc::sched_attr { sched_runtime: LONG_SLICE_NS, ..fair_attributes()? })
}

/// The processor time that the calling thread has used.
#[allow(unsafe_code)]
pub fn time_on_core() -> io::Result<Duration> {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // Safety: the kernel writes only this structure.
    checked(unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) }.into())?;
    Ok(Duration::from_secs(time.tv_sec.unsigned_abs()) + Duration::from_nanos(time.tv_nsec.unsigned_abs()))
}

/// Fails under another policy, which an administrator has chosen.
fn fair_attributes() -> io::Result<libc::sched_attr> {
    let attributes = attributes()?;
    let is_fair = [libc::SCHED_OTHER, libc::SCHED_BATCH].contains(&attributes.sched_policy.cast_signed());
    if is_fair { Ok(attributes) } else { Err(io::ErrorKind::Unsupported.into()) }
}

#[allow(unsafe_code)]
fn attributes() -> io::Result<libc::sched_attr> {
    // Safety: the structure consists of integers, and the kernel writes no more than the size that it is given.
    unsafe {
        let mut attributes: libc::sched_attr = std::mem::zeroed();
        checked(libc::syscall(libc::SYS_sched_getattr, 0, &raw mut attributes, size_of_val(&attributes), 0))?;
        Ok(attributes)
    }
}

#[allow(unsafe_code)]
fn set_attributes(attributes: &libc::sched_attr) -> io::Result<()> {
    // Safety: the kernel only reads, and no more than the size that it has itself put into the structure.
    checked(unsafe { libc::syscall(libc::SYS_sched_setattr, 0, std::ptr::from_ref(attributes), 0) })
}

fn checked(result: libc::c_long) -> io::Result<()> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_gets_the_long_slice_and_keeps_its_niceness() {
        let in_a_thread = || {
            let before = libc::sched_attr { sched_nice: 19, ..attributes().unwrap() };
            set_attributes(&before).unwrap();
            lengthen_time_slice().unwrap();
            (before, attributes().unwrap())
        };
        let (before, after) = std::thread::spawn(in_a_thread).join().unwrap();

        assert_eq!((after.sched_policy, after.sched_nice), (before.sched_policy, 19));
        let kernel_has_slices = before.sched_runtime > 0;
        assert_eq!(after.sched_runtime, if kernel_has_slices { LONG_SLICE_NS } else { 0 });
    }
}
