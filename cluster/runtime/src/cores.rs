//! How much of the machine's processors the process may use. The binary reads the limit of its container, and reports it here.

use std::num::NonZero;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// The bits of an `f64`. Zero: nobody has reported a share.
static SHARE: AtomicU64 = AtomicU64::new(0);
static IS_MACHINE_FULL: AtomicBool = AtomicBool::new(false);
static USES_MOST_OF_SHARE: AtomicBool = AtomicBool::new(false);

/// In cores, and so possibly a fraction. It changes with the limit.
pub fn share() -> f64 {
    match SHARE.load(Relaxed) {
        0 => seen_by_libraries() as f64,
        bits => f64::from_bits(bits),
    }
}

/// The threads that it takes to use all of the share.
pub fn count() -> usize {
    (share().ceil() as usize).max(1)
}

/// `limit` is that of the container, in cores, if it has one.
pub fn set_limit(limit: Option<f64>) {
    let processors = processors().unwrap_or_else(seen_by_libraries);
    SHARE.store(share_of(processors, limit).to_bits(), Relaxed);
}

/// Whether this and other processes leave no processor of the machine, or of a limit that they share, idle.
pub fn is_machine_full() -> bool {
    IS_MACHINE_FULL.load(Relaxed)
}

pub fn set_machine_full(is_full: bool) {
    IS_MACHINE_FULL.store(is_full, Relaxed);
}

/// Whether this process alone uses more than half of its share.
pub fn uses_most_of_share() -> bool {
    USES_MOST_OF_SHARE.load(Relaxed)
}

pub fn set_uses_most_of_share(uses_most: bool) {
    USES_MOST_OF_SHARE.store(uses_most, Relaxed);
}

/// The number by which libraries size themselves: the limit at the first call, rounded down.
pub fn seen_by_libraries() -> usize {
    static COUNT: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get));
    *COUNT
}

fn share_of(processors: usize, limit: Option<f64>) -> f64 {
    let all = processors.max(1) as f64;
    limit.filter(|limit| *limit > 0.0).map_or(all, |limit| limit.min(all))
}

/// Those on which the calling thread may run, whatever its limit.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
fn processors() -> Option<usize> {
    // Safety: the set consists of integers, and the kernel writes no more than the size that it is given.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        if libc::sched_getaffinity(0, size_of_val(&set), &raw mut set) != 0 {
            return None;
        }
        usize::try_from(libc::CPU_COUNT(&set)).ok()
    }
}

#[cfg(not(target_os = "linux"))]
fn processors() -> Option<usize> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_is_the_limit_or_the_machine_whichever_is_less() {
        let shares = [Some(0.5), Some(2.5), Some(64.0), Some(0.0), None].map(|limit| share_of(4, limit));
        assert_eq!(shares, [0.5, 2.5, 4.0, 4.0, 4.0]);
    }
}
