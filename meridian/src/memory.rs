//! How much memory this process may take: what `--memory` says, or else the limit of its container.

use crate::allocator;
use std::fs::read_to_string;
use std::path::Path;
use std::sync::Arc;
use tables::budget::Trimming;

/// What a process of each role needs whatever it is told.
pub const CELL_BYTES_MIN: u64 = 256 << 20;
pub const ROUTER_BYTES_MIN: u64 = 128 << 20;
/// A process with less cannot spare what huge pages waste.
const HUGE_PAGES_BYTES_MIN: u64 = 2 << 30;

/// Settles the bound of the process, from which on large statements are refused, and returns it. `stated_bytes` is `--memory`.
/// Returns 0 if neither that nor a container sets one. Statements then end at the memory of the machine.
pub fn settle(stated_bytes: u64, least_bytes: u64) -> u64 {
    let machine = read_to_string("/proc/meminfo").ok().and_then(|text| machine_bytes(&text));
    let groups = read_to_string("/proc/self/cgroup").unwrap_or_default();
    // Version 1 says "no limit" by a huge number.
    let container =
        container_bytes(&groups, Path::new("/sys/fs/cgroup")).filter(|bytes| Some(*bytes) < machine);

    let given = Some(stated_bytes).filter(|bytes| *bytes > 0).into_iter().chain(container).min();
    if let Some(bytes) = given.filter(|bytes| *bytes < least_bytes) {
        tracing::warn!(
            bytes,
            least_bytes,
            "the process needs more memory than it is given; raise --memory or its container's limit"
        );
    }

    let bound = given.map(|bytes| bytes.max(least_bytes));
    if let Some(bytes) = bound.or(machine) {
        runtime::heap::set_limit(usize::try_from(bytes).unwrap_or(usize::MAX));
        if bytes < HUGE_PAGES_BYTES_MIN {
            allocator::avoid_huge_pages();
        }
    }
    datum::budget::set_fallback(tables::budget::check_process, Arc::new(tables::budget::RowBudget));
    tables::budget::set_trimming(Trimming { heap: allocator::trim_heap, stack: allocator::trim_stack });
    bound.unwrap_or(0)
}

fn machine_bytes(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

/// The lowest limit of the process's control groups and of those above them. `groups` is the text of /proc/self/cgroup.
///
/// A container without a namespace of its own sees its group at the root, under none of the names that the text gives.
/// Source: cgroups(7).
fn container_bytes(groups: &str, root: &Path) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (mount, file) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => {
                (root.join("memory"), "memory.limit_in_bytes")
            }
            _ => return None,
        };
        let limit =
            |group: &Path| read_to_string(mount.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        Path::new(group.trim_start_matches('/')).ancestors().filter_map(limit).min()
    };
    groups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        container_bytes(groups, root.path())
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_parents_counts() {
        assert_eq!(limit("0::/\n", &[("memory.max", "1073741824\n")]), Some(1 << 30));
        assert_eq!(limit("0::/\n", &[("memory.max", "max\n")]), None);
        assert_eq!(
            limit("0::/pod/own\n", &[("pod/memory.max", "700\n"), ("pod/own/memory.max", "max\n")]),
            Some(700)
        );
        assert_eq!(limit("", &[("memory.max", "700\n")]), None);
    }

    #[test]
    fn version_1_is_read_with_and_without_a_namespace() {
        let groups = "5:cpu,cpuacct:/other\n4:memory:/docker/ab\n0::/\n";
        assert_eq!(limit(groups, &[("memory/memory.limit_in_bytes", "900\n")]), Some(900));
        let nested = [
            ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory/docker/ab/memory.limit_in_bytes", "800\n"),
        ];
        assert_eq!(limit(groups, &nested), Some(800));
    }

    #[test]
    fn the_memory_of_the_machine_is_given_in_kibibytes() {
        assert_eq!(machine_bytes("MemTotal:        2048 kB\nMemFree: 1 kB\n"), Some(2 << 20));
    }
}
