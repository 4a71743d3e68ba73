//! Reads the limits of the process's control groups, of version 1 or 2. The lowest limit of a group and of those above it counts.
//!
//! A container without a namespace of its own sees its group at the root, under none of the names that /proc gives.
//! Source: cgroups(7), and Documentation/scheduler/sched-bwc.rst.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The groups of a process.
pub struct Groups {
    /// The text of /proc/self/cgroup.
    names: String,
    root: PathBuf,
}

#[derive(Clone, Copy)]
enum Version {
    One,
    Two,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CpuLimit {
    pub cores: f64,
    /// Of the group that sets the limit.
    pub throttling: Throttling,
}

/// What a group has lost to its limit since it was made, in two measures. Each alone says too much.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Throttling {
    /// The whole length of the periods in which it was stopped, however briefly.
    pub periods: Duration,
    /// The time for which it was stopped, summed over the processors.
    pub stopped: Duration,
}

impl Groups {
    /// As of now: a process can be moved to another group. There are none on systems other than Linux.
    pub fn of_process() -> Groups {
        let names = read_to_string("/proc/self/cgroup").unwrap_or_default();
        Groups { names, root: "/sys/fs/cgroup".into() }
    }

    /// Version 1 says "no limit" by a huge number. Above `memory.high` the kernel stalls the process, so that is a limit too.
    pub fn memory_bytes(&self) -> Option<u64> {
        let limit = |(version, folder): (Version, PathBuf)| match version {
            Version::One => number(&folder.join("memory.limit_in_bytes")),
            Version::Two => {
                ["memory.max", "memory.high"].iter().filter_map(|name| number(&folder.join(name))).min()
            }
        };
        self.folders("memory").into_iter().filter_map(limit).min()
    }

    pub fn cpu_limit(&self) -> Option<CpuLimit> {
        let limits = self.folders("cpu").into_iter().filter_map(|(version, at)| cpu_limit(version, &at));
        limits.min_by(|a, b| a.cores.total_cmp(&b.cores))
    }

    /// Those that may hold a limit of `controller`, from the process's own group upwards.
    fn folders(&self, controller: &str) -> Vec<(Version, PathBuf)> {
        let memberships = self.names.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        let mut folders = Vec::new();
        for (controllers, group) in memberships {
            let (version, mount) = match controllers {
                "" => (Version::Two, self.root.clone()),
                _ if controllers.split(',').any(|name| name == controller) => {
                    (Version::One, self.root.join(controller))
                }
                _ => continue,
            };
            let groups = Path::new(group.trim_start_matches('/')).ancestors();
            folders.extend(groups.map(|group| (version, mount.join(group))));
        }
        folders
    }
}

fn number(file: &Path) -> Option<u64> {
    read_to_string(file).ok()?.trim().parse().ok()
}

/// A group without a limit has the quota `max` or -1.
fn cpu_limit(version: Version, folder: &Path) -> Option<CpuLimit> {
    let (quota_us, period_us): (u64, u64) = match version {
        Version::One => {
            (number(&folder.join("cpu.cfs_quota_us"))?, number(&folder.join("cpu.cfs_period_us"))?)
        }
        Version::Two => {
            let text = read_to_string(folder.join("cpu.max")).ok()?;
            let (quota, period) = text.trim().split_once(' ')?;
            (quota.parse().ok()?, period.parse().ok()?)
        }
    };
    if quota_us == 0 || period_us == 0 {
        return None;
    }

    let counters = read_to_string(folder.join("cpu.stat")).unwrap_or_default();
    let counter = |name: &str| {
        let line = counters.lines().filter_map(|line| line.split_once(' ')).find(|(key, _)| *key == name);
        line.and_then(|(_, value)| value.parse::<u64>().ok()).unwrap_or(0)
    };
    let throttling = Throttling {
        periods: Duration::from_micros(counter("nr_throttled").saturating_mul(period_us)),
        stopped: match version {
            Version::One => Duration::from_nanos(counter("throttled_time")),
            Version::Two => Duration::from_micros(counter("throttled_usec")),
        },
    };
    Some(CpuLimit { cores: quota_us as f64 / period_us as f64, throttling })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read<T>(names: &str, files: &[(&str, &str)], limit: fn(&Groups) -> T) -> T {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        limit(&Groups { names: names.to_owned(), root: root.path().to_owned() })
    }

    fn memory(names: &str, files: &[(&str, &str)]) -> Option<u64> {
        read(names, files, Groups::memory_bytes)
    }

    fn cores(names: &str, files: &[(&str, &str)]) -> Option<f64> {
        read(names, files, Groups::cpu_limit).map(|limit| limit.cores)
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_parents_counts() {
        assert_eq!(memory("0::/\n", &[("memory.max", "1073741824\n")]), Some(1 << 30));
        assert_eq!(memory("0::/\n", &[("memory.max", "max\n")]), None);
        assert_eq!(
            memory("0::/pod/own\n", &[("pod/memory.max", "700\n"), ("pod/own/memory.max", "max\n")]),
            Some(700)
        );
        for (max, high) in [("max\n", "600\n"), ("700\n", "600\n"), ("600\n", "max\n")] {
            assert_eq!(memory("0::/\n", &[("memory.max", max), ("memory.high", high)]), Some(600));
        }
        assert_eq!(memory("", &[("memory.max", "700\n")]), None);

        let nested = [("pod/cpu.max", "50000 100000\n"), ("pod/own/cpu.max", "150000 100000\n")];
        assert_eq!(cores("0::/pod/own\n", &nested), Some(0.5));
    }

    #[test]
    fn version_1_is_read_with_and_without_a_namespace() {
        let groups = "5:cpu,cpuacct:/other\n4:memory:/docker/ab\n0::/\n";
        assert_eq!(memory(groups, &[("memory/memory.limit_in_bytes", "900\n")]), Some(900));
        let nested = [
            ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory/docker/ab/memory.limit_in_bytes", "800\n"),
        ];
        assert_eq!(memory(groups, &nested), Some(800));

        let quota = [("cpu/cpu.cfs_quota_us", "2500\n"), ("cpu/cpu.cfs_period_us", "10000\n")];
        assert_eq!(cores(groups, &quota), Some(0.25));
        assert_eq!(cores("3:cpuset:/\n2:cpuacct:/\n", &quota), None);
    }

    #[test]
    fn a_missing_or_senseless_quota_is_no_limit() {
        for text in ["max 100000\n", "", "5000\n", "5000 0\n", "0 100000\n", "-1 100000\n"] {
            assert_eq!(cores("0::/\n", &[("cpu.max", text)]), None, "{text}");
        }
        let unlimited = [("cpu/cpu.cfs_quota_us", "-1\n"), ("cpu/cpu.cfs_period_us", "100000\n")];
        assert_eq!(cores("1:cpu:/\n", &unlimited), None);
    }

    #[test]
    fn both_versions_tell_their_throttling() {
        let one = [
            ("cpu/cpu.cfs_quota_us", "5000\n"),
            ("cpu/cpu.cfs_period_us", "10000\n"),
            ("cpu/cpu.stat", "nr_periods 90\nnr_throttled 30\nthrottled_time 70000000\n"),
        ];
        let two = [("cpu.max", "5000 10000\n"), ("cpu.stat", "nr_throttled 30\nthrottled_usec 70000\n")];

        let throttling =
            Throttling { periods: Duration::from_millis(300), stopped: Duration::from_millis(70) };
        let expected = Some(CpuLimit { cores: 0.5, throttling });
        assert_eq!(read("1:cpu:/\n", &one, Groups::cpu_limit), expected);
        assert_eq!(read("0::/\n", &two, Groups::cpu_limit), expected);
    }
}
