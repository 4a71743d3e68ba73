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
/// A process that is throttled for this part of the time, although it uses little of its limit, shares that limit with others.
const SHARED_THROTTLING_MIN: f64 = 0.25;
/// A machine counts as full for so many looks, because its cells report queueing for some seconds after the load has ended.
const FULL_LOOKS: u32 = 12;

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

/// Tells whether the process competes with others for its processors.
#[derive(Default)]
struct Contention {
    /// Moving averages of the machine's idle cores, and of the part of its share that the process uses.
    idle_cores: Option<f64>,
    used: f64,
    full_looks_left: u32,
}

impl Contention {
    /// The figures describe the time since the last look.
    fn look(&mut self, idle_cores: Option<f64>, used: f64, throttled: f64) {
        let average = |before: f64, now: f64| before + (now - before) * LOOK_WEIGHT;
        self.idle_cores = idle_cores.map(|now| average(self.idle_cores.unwrap_or(now), now));
        self.used = average(self.used, used);

        let shares_limit = throttled >= SHARED_THROTTLING_MIN && !self.uses_most_of_share();
        let is_full = shares_limit || self.idle_cores.is_some_and(|idle| idle < IDLE_CORES_MIN);
        self.full_looks_left = if is_full { FULL_LOOKS } else { self.full_looks_left.saturating_sub(1) };
    }

    fn is_machine_full(&self) -> bool {
        self.full_looks_left > 0
    }

    fn uses_most_of_share(&self) -> bool {
        self.used > 0.5
    }
}

/// Follows the limit and the load of the process.
pub struct CpuMeter {
    last: Reading,
    /// The number of threads that serve requests, which is fixed at the start.
    workers: usize,
    /// The machine's idle time at the last look.
    idle_time: Option<Duration>,
    contention: Contention,
}

impl CpuMeter {
    /// Call it before anything is sized by `runtime::cores`.
    pub fn start() -> CpuMeter {
        let last = Reading::take(&Groups::of_process());
        CpuMeter {
            last,
            workers: crate::workers_for(cores::count()),
            idle_time: None,
            contention: Contention::default(),
        }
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

        let requested = REQUESTED_CORES.get().copied().unwrap_or(f64::INFINITY);
        let Usage { load, throttled } = now.usage_since(earlier, requested.min(self.workers as f64));
        self.look_at_machine(earlier, now, throttled);

        let mut usage = USAGE.lock();
        *usage = Usage { load: usage.load + (load - usage.load) * LOOK_WEIGHT, throttled };
    }

    fn look_at_machine(&mut self, earlier: Reading, now: Reading, throttled: f64) {
        let in_cores = |time: Duration| time.div_duration_f64((now.at - earlier.at).max(TICK));
        let idle = std::fs::read_to_string("/proc/stat").ok().and_then(|stat| idle_time(&stat));
        let idle_times = std::mem::replace(&mut self.idle_time, idle).zip(idle);
        let idle_cores = idle_times.map(|(before, after)| in_cores(after.saturating_sub(before)));

        self.contention.look(
            idle_cores,
            in_cores(now.used.saturating_sub(earlier.used)) / now.share,
            throttled,
        );
        cores::set_machine_full(self.contention.is_machine_full());
        cores::set_uses_most_of_share(self.contention.uses_most_of_share());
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
    fn a_process_tells_its_own_limit_from_one_that_it_shares() {
        let mut contention = Contention::default();
        let mut after = |looks: u32, idle_cores: f64, used: f64, throttled: f64| {
            (0..looks).for_each(|_| contention.look(Some(idle_cores), used, throttled));
            (contention.is_machine_full(), contention.uses_most_of_share())
        };
        assert_eq!(after(30, 1.5, 0.07, 0.0), (false, false), "a hidden limit");
        assert_eq!(after(30, 1.5, 0.97, 0.8), (false, true), "its own limit");
        assert_eq!(after(30, 1.5, 0.33, 0.8), (true, false), "a limit for three");
        assert_eq!(after(30, 0.1, 0.33, 0.0), (true, false), "a machine for three");
        assert_eq!(
            after(10, 2.0, 0.0, 0.0),
            (true, false),
            "a pause, in which the cell still reports queueing"
        );
        assert_eq!(after(10, 2.0, 0.0, 0.0), (false, false));
    }

    #[test]
    fn times_are_found_behind_any_name() {
        let stat = "77 (a) b c) S 1 77 77 0 -1 4194304 90 0 0 0 150 50 7 7 20 0 1 0";
        assert_eq!(user_and_system(stat), Some(Duration::from_secs(2)));
    }
}
