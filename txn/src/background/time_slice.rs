//! Asks Linux to let other threads interrupt this one as soon as they wake.
//!
//! Since 6.12 a thread may choose its time slice without any privilege. One that wakes with a shorter slice than the running
//! thread has takes the core at once, and not at the next tick. The slice does not change a thread's share of the time, so
//! unlike a low priority it cannot starve the holder of a latch. Earlier kernels ignore it.
//!
//! Source: `sched_setattr(2)`, and Documentation/scheduler/sched-eevdf.rst.

use std::io;

/// Above the default, which is at most 3 ms.
const LONG_SLICE_NS: u64 = 5_000_000;

/// Gives the calling thread the long slice for the rest of its life. Its policy and its niceness stay.
pub(super) fn lengthen() -> io::Result<()> {
    let attributes = attributes()?;
    let is_fair = [libc::SCHED_OTHER, libc::SCHED_BATCH].contains(&attributes.sched_policy.cast_signed());
    if !is_fair {
        return Ok(());
    }
    set_attributes(&libc::sched_attr { sched_runtime: LONG_SLICE_NS, ..attributes })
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
            lengthen().unwrap();
            (before, attributes().unwrap())
        };
        let (before, after) = std::thread::spawn(in_a_thread).join().unwrap();

        assert_eq!((after.sched_policy, after.sched_nice), (before.sched_policy, 19));
        let kernel_has_slices = before.sched_runtime > 0;
        assert_eq!(after.sched_runtime, if kernel_has_slices { LONG_SLICE_NS } else { 0 });
    }
}
