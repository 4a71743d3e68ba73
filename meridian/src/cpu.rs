//! The share of the processors that this process has, and how much of it is used. The placement driver takes leases from a cell that is
//! short of them.

use crate::cgroup::{Groups, Throttling};
use parking_lot::Mutex;
use runtime::cores;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// The unit of the times in /proc.
pub const TICK: Duration = Duration::from_millis(10);
/// A look weighs so much in the moving average of the load.
const LOOK_WEIGHT: f64 = 0.25;
/// A machine with fewer idle cores is full.
const IDLE_CORES_MIN: f64 = 0.5;

static USAGE: Mutex<Usage> = Mutex::new(Usage { load: 0.0, throttled: 0.0 });
static REQUESTED_CORES: OnceLock<f64> = OnceLock::new();

/// Both are between 0 and 1, and 0 on systems other than Linux.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Usage {
    /// The part of its share that the process has used in the last seconds, or `throttled` if that is more. So a process is also busy
    /// if others in its group take the time, or if it needs its share in bursts.
    pub load: f64,
    /// The part of the time since the look before in which its limit has stopped it.
    pub throttled: f64,
}

/// As of the last look.
pub fn usage() -> Usage {
    *USAGE.lock()
}

/// Measures the load against the cores that are reserved for this process. It may still use more while they are free.
pub fn set_request(millicores: u32) {
    assert!(millicores > 0, "the load is divided by the request");
    REQUESTED_CORES.get_or_init(|| f64::from(millicores) / 1e3);
}

pub fn percent() -> u32 {
    (usage().load * 100.0) as u32
}

#[derive(Clone, Copy)]
struct Reading {
    at: Instant,
    share: f64,
    used: Duration,
    throttling: Throttling,
}

impl Reading {
    /// Also tells `runtime::cores` the limit.
    fn take(groups: &Groups) -> Reading {
        let limit = groups.cpu_limit();
        cores::set_limit(limit.map(|limit| limit.cores));
        let throttling = limit.map(|limit| limit.throttling).unwrap_or_default();
        Reading { at: Instant::now(), share: cores::share(), used: used(), throttling }
    }

    /// Only `cores_max` of the share count: the number of worker threads, or the CPU request if that is lower.
    fn usage_since(self, earlier: Reading, cores_max: f64) -> Usage {
        let part = |time: Duration| time.div_duration_f64((self.at - earlier.at).max(TICK));
        let busy = part(self.used.saturating_sub(earlier.used)) / self.share.min(cores_max);

        let periods = self.throttling.periods.saturating_sub(earlier.throttling.periods);
        let stopped = self.throttling.stopped.saturating_sub(earlier.throttling.stopped);
        let throttled = part(periods.min(stopped)).min(1.0);
        Usage { load: busy.clamp(throttled, 1.0), throttled }
    }
}

/// Follows the limit and the load of the process.
pub struct CpuMeter {
    last: Reading,
    /// The number of threads that serve requests, which is fixed at the start.
    workers: usize,
    /// The machine's idle time at the last look, and the moving average of its idle cores.
    idle_time: Option<Duration>,
    idle_cores: f64,
}

impl CpuMeter {
    /// Call it before anything is sized by `runtime::cores`.
    pub fn start() -> CpuMeter {
        let last = Reading::take(&Groups::of_process());
        CpuMeter { last, workers: crate::workers_for(cores::count()), idle_time: None, idle_cores: 0.0 }
    }

    /// For about every second.
    pub fn look(&mut self, groups: &Groups) {
        let now = Reading::take(groups);
        let earlier = std::mem::replace(&mut self.last, now);
        if now.share != earlier.share {
            tracing::info!(
                cores = now.share,
                before = earlier.share,
                "the share of the processors has changed"
            );
            if cores::count() > self.workers {
                tracing::warn!(
                    threads = self.workers,
                    "short statements can use all of it only after a restart"
                );
            }
        }

        self.look_at_machine(now.at - earlier.at);

        let requested = REQUESTED_CORES.get().copied().unwrap_or(f64::INFINITY);
        let Usage { load, throttled } = now.usage_since(earlier, requested.min(self.workers as f64));
        let mut usage = USAGE.lock();
        *usage = Usage { load: usage.load + (load - usage.load) * LOOK_WEIGHT, throttled };
    }

    fn look_at_machine(&mut self, elapsed: Duration) {
        let now = std::fs::read_to_string("/proc/stat").ok().and_then(|stat| idle_time(&stat));
        let Some((before, now)) = std::mem::replace(&mut self.idle_time, now).zip(now) else { return };

        let idle_cores = now.saturating_sub(before).div_duration_f64(elapsed.max(TICK));
        self.idle_cores += (idle_cores - self.idle_cores) * LOOK_WEIGHT;
        cores::set_machine_full(self.idle_cores < IDLE_CORES_MIN);
    }
}

/// `None` in sandboxes that report only zeros. Source: proc_stat(5), `idle` and `iowait` of the first line.
fn idle_time(stat: &str) -> Option<Duration> {
    let fields = stat.strip_prefix("cpu ")?.split_whitespace().skip(3).take(2);
    let ticks: u64 = fields.map(|field| field.parse::<u64>().ok()).sum::<Option<_>>()?;
    (ticks > 0).then(|| Duration::from_millis(ticks * TICK.as_millis() as u64))
}

/// The processor time of the whole process. Zero on systems other than Linux.
pub fn used() -> Duration {
    std::fs::read_to_string("/proc/self/stat")
        .ok()
        .and_then(|stat| user_and_system(&stat))
        .unwrap_or_default()
}

/// Source: proc_pid_stat(5), fields 14 and 15. The second field is a name in brackets, which may hold anything.
fn user_and_system(stat: &str) -> Option<Duration> {
    let fields = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: u64 = fields.map(|field| field.parse::<u64>().ok()).sum::<Option<_>>()?;
    Some(Duration::from_millis(ticks * TICK.as_millis() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of a second in which the process had `share`. The times are in milliseconds.
    fn usage_of(share: f64, used: u64, periods: u64, stopped: u64) -> Usage {
        let [used, periods, stopped] = [used, periods, stopped].map(Duration::from_millis);
        let earlier =
            Reading { at: Instant::now(), share, used: Duration::ZERO, throttling: Throttling::default() };
        let at = earlier.at + Duration::from_secs(1);
        Reading { at, share, used, throttling: Throttling { periods, stopped } }.usage_since(earlier, 4.0)
    }

    #[test]
    fn a_machine_is_idle_also_while_it_waits_for_its_disk() {
        assert_eq!(idle_time("cpu  7 8 9 150 50 0 3\ncpu0 1"), Some(Duration::from_secs(2)));
        assert_eq!(idle_time("cpu  0 0 0 0 0 0 0"), None);
    }

    #[test]
    fn the_load_is_a_part_of_the_share_and_not_of_a_whole_core() {
        let loads = [0.125, 0.25, 0.5, 4.0].map(|share| usage_of(share, 250, 0, 0).load);
        assert_eq!(loads, [1.0, 1.0, 0.5, 0.0625]);
        assert_eq!(usage_of(64.0, 250, 0, 0).load, 0.0625, "there are four workers");
    }

    #[test]
    fn a_process_that_is_stopped_for_long_is_busy_however_little_it_gets() {
        assert_eq!(usage_of(1.0, 250, 1_000, 750), Usage { load: 0.75, throttled: 0.75 });
        // Brief stops in every period, and one stop on many processors.
        assert_eq!(usage_of(1.0, 250, 1_000, 125), Usage { load: 0.25, throttled: 0.125 });
        assert_eq!(usage_of(1.0, 250, 125, 5_000), Usage { load: 0.25, throttled: 0.125 });
    }

    #[test]
    fn times_are_found_behind_any_name() {
        let stat = "77 (a) b c) S 1 77 77 0 -1 4194304 90 0 0 0 150 50 7 7 20 0 1 0";
        assert_eq!(user_and_system(stat), Some(Duration::from_secs(2)));
    }
}
