//! Measures for how much of the time a cell's requests queue for a processor or for the disk.
//!
//! A cell can be at its limit at a low share of the processors: it may not see its CPU limit, share a crowded machine, or have a slow disk.
//! The maintenance samples the queues four times a second, so requests pay nothing, and a stall of any length yields one sample.
//! A request that waits for a lock or for another cell is in neither queue.

use kv::load::CellLoad;
use runtime::admission::Report;
use std::time::Duration;
use tokio::time::Instant;

/// The samples of 30 seconds.
const SAMPLES: u32 = 120;
/// A smaller delay of tasks may come from the timers alone.
const LATENESS_MIN: Duration = Duration::from_millis(3);
/// Fewer waiting requests are no queue: a lone client on a noisy machine gains nothing from more cells. The estimate is low,
/// because it counts one delay for each request, and a write is delayed at each step of its replication.
const WAITING_REQUESTS_MIN: u128 = 1;

/// One bit for each sample, the newest lowest.
#[derive(Clone, Copy, Default)]
struct Samples(u128);

impl Samples {
    fn push(&mut self, is_queueing: bool) {
        self.0 = ((self.0 << 1) | u128::from(is_queueing)) & ((1 << SAMPLES) - 1);
    }

    fn percent(self) -> u32 {
        self.0.count_ones() * 100 / SAMPLES
    }
}

#[derive(Default)]
pub(crate) struct Queueing {
    cpu: Samples,
    disk: Samples,
    /// The time of the last sample, and the count of requests then.
    sampled: Option<(Instant, u64)>,
}

impl Queueing {
    pub(crate) fn sample(&mut self, admission: &Report, is_disk_queueing: bool) {
        let now = Instant::now();
        let Some((before, requests_before)) = self.sampled.replace((now, admission.requests)) else { return };

        // Little's law: the length of a queue is the rate of arrivals times their wait.
        let arrivals = u128::from(admission.requests.saturating_sub(requests_before));
        let waiting = arrivals * admission.lateness.as_micros() / (now - before).as_micros().max(1);
        self.cpu.push(admission.lateness >= LATENESS_MIN && waiting >= WAITING_REQUESTS_MIN);
        self.disk.push(is_disk_queueing);
    }

    /// Fills only the fields about queueing.
    pub(crate) fn report(&self) -> CellLoad {
        CellLoad {
            cpu_queue_percent: self.cpu.percent(),
            disk_queue_percent: self.disk.percent(),
            ..Default::default()
        }
    }
}
