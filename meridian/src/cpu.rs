//! How much of its processors this process uses. The placement driver takes leases from a cell that is short of them.

use std::time::{Duration, Instant};

/// The unit of the times in /proc.
pub const TICK: Duration = Duration::from_millis(10);

pub struct CpuMeter {
    /// Within the limit of a container.
    processors: usize,
    read_at: Instant,
    used: Duration,
    share: f64,
}

impl CpuMeter {
    pub fn start() -> CpuMeter {
        CpuMeter { processors: runtime::cores::count(), read_at: Instant::now(), used: used(), share: 0.0 }
    }

    /// A moving average, in which the time since the last call weighs half. 0 on systems other than Linux.
    pub fn percent(&mut self) -> u32 {
        let (now, used) = (Instant::now(), used());
        let busy = used.saturating_sub(self.used).div_duration_f64((now - self.read_at).max(TICK));

        self.share = self.share.midpoint((busy / self.processors as f64).min(1.0));
        (self.read_at, self.used) = (now, used);
        (self.share * 100.0) as u32
    }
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

    #[test]
    fn times_are_found_behind_any_name() {
        let stat = "77 (a) b c) S 1 77 77 0 -1 4194304 90 0 0 0 150 50 7 7 20 0 1 0";
        assert_eq!(user_and_system(stat), Some(Duration::from_secs(2)));
    }
}
