//! How much memory this process may take: what `--memory` says, or else the limit of its container.

use crate::allocator;
use crate::cgroup::Groups;
use parking_lot::Mutex;
use std::fs::read_to_string;
use std::sync::{Arc, OnceLock};
use tables::budget::Trimming;

/// What a process of each role needs whatever it is told.
pub const CELL_BYTES_MIN: u64 = 256 << 20;
pub const ROUTER_BYTES_MIN: u64 = 128 << 20;

static SOURCES: OnceLock<Sources> = OnceLock::new();
static FOLLOWERS: Mutex<Vec<Follower>> = Mutex::new(Vec::new());

/// A cache or a pool whose size goes by the bound.
struct Follower {
    /// The bound for which it is sized.
    bound: u64,
    resize: Box<dyn Fn(u64) + Send>,
}

impl Follower {
    fn follow(&mut self, bound: u64) {
        if std::mem::replace(&mut self.bound, bound) != bound {
            (self.resize)(bound);
        }
    }
}

/// What decides the bound besides the limit of the container, in bytes.
#[derive(Clone, Copy)]
struct Sources {
    stated: u64,
    least: u64,
    machine: Option<u64>,
}

impl Sources {
    fn given(self, container: Option<u64>) -> Option<u64> {
        let container = container.filter(|bytes| Some(*bytes) < self.machine);
        Some(self.stated).filter(|bytes| *bytes > 0).into_iter().chain(container).min()
    }

    fn bound(self, container: Option<u64>) -> Option<u64> {
        self.given(container).map(|bytes| bytes.max(self.least))
    }
}

/// Settles the bound of the process, from which on large statements are refused, and returns it. `stated_bytes` is `--memory`.
/// Returns 0 if neither that nor a container sets one. Statements then end at the memory of the machine.
pub fn settle(stated_bytes: u64, least_bytes: u64) -> u64 {
    let machine = read_to_string("/proc/meminfo").ok().and_then(|text| machine_bytes(&text));
    let sources = Sources { stated: stated_bytes, least: least_bytes, machine };
    let container = Groups::of_process().memory_bytes();
    SOURCES.get_or_init(|| sources);

    let given = sources.given(container);
    if let Some(bytes) = given.filter(|bytes| *bytes < least_bytes) {
        tracing::warn!(
            bytes,
            least_bytes,
            "the process needs more memory than it is given; raise --memory or its container's limit"
        );
    }

    let bound = sources.bound(container);
    if let Some(bytes) = bound.or(machine) {
        runtime::heap::set_limit(usize::try_from(bytes).unwrap_or(usize::MAX));
        if bytes < allocator::AMPLE_BYTES_MIN {
            allocator::economize();
        }
    }
    datum::budget::set_fallback(tables::budget::check_process, Arc::new(tables::budget::RowBudget));
    tables::budget::set_trimming(Trimming { heap: allocator::trim_heap, stack: allocator::trim_stack });
    bound.unwrap_or(0)
}

/// Has `resize` called with each new bound, for something that is sized for `bound` now. Both are as `settle` returns them.
pub fn on_change(bound: u64, resize: impl Fn(u64) + Send + 'static) {
    FOLLOWERS.lock().push(Follower { bound, resize: Box::new(resize) });
}

/// Moves the bound, and what is sized by it, with a limit that has changed in place.
pub fn follow(groups: &Groups) {
    let Some(sources) = SOURCES.get() else { return };
    let bound = sources.bound(groups.memory_bytes());
    if let Some(bytes) = bound.or(sources.machine) {
        runtime::heap::set_limit(usize::try_from(bytes).unwrap_or(usize::MAX));
    }
    FOLLOWERS.lock().iter_mut().for_each(|follower| follower.follow(bound.unwrap_or(0)));
}

fn machine_bytes(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bound_is_the_lowest_that_is_given_and_never_below_what_the_role_needs() {
        let bound = |stated, container| Sources { stated, least: 200, machine: Some(9_000) }.bound(container);
        assert_eq!(
            [bound(500, Some(700)), bound(800, Some(700)), bound(0, Some(100))],
            [500, 700, 200].map(Some)
        );
        assert_eq!([bound(0, None), bound(0, Some(u64::MAX))], [None, None]);
    }

    #[test]
    fn a_follower_hears_each_change_once() {
        let (sender, heard) = std::sync::mpsc::channel();
        let resize = Box::new(move |bound: u64| sender.send(bound).unwrap());
        let mut follower = Follower { bound: 500, resize };
        [500, 900, 900, 0].into_iter().for_each(|bound| follower.follow(bound));
        assert_eq!(heard.try_iter().collect::<Vec<_>>(), [900, 0]);
    }

    #[test]
    fn the_memory_of_the_machine_is_given_in_kibibytes() {
        assert_eq!(machine_bytes("MemTotal:        2048 kB\nMemFree: 1 kB\n"), Some(2 << 20));
    }
}
