//! The metrics of a process's clock: what `SHOW CLOCK` has in its row, and the time that commits have waited for it.

use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{Counter, Gauge, GaugeVec, Opts};
use runtime::Clock;
use std::sync::Arc;

/// Reads the clock when somebody asks.
pub struct ClockMetrics {
    clock: Arc<Clock>,
    /// One at a time: what is added is what is missing.
    collecting: parking_lot::Mutex<()>,
    error: GaugeVec,
    earliest: Gauge,
    latest: Gauge,
    waited: Counter,
}

impl ClockMetrics {
    /// # Errors
    /// Names are malformed: a fault in this program.
    pub fn new(clock: Arc<Clock>) -> prometheus::Result<ClockMetrics> {
        let error = Opts::new(
            "meridian_clock_error_seconds",
            "how far the clock may be from true time, by the source that says so",
        );
        Ok(ClockMetrics {
            clock,
            collecting: Default::default(),
            error: GaugeVec::new(error, &["source"])?,
            earliest: Gauge::new("meridian_clock_earliest_seconds", "true time is no earlier; since 1970")?,
            latest: Gauge::new("meridian_clock_latest_seconds", "true time is no later; since 1970")?,
            waited: Counter::new(
                "meridian_commit_wait_seconds_total",
                "what external consistency has added to commits",
            )?,
        })
    }

    fn all(&self) -> [&dyn Collector; 4] {
        [&self.error, &self.earliest, &self.latest, &self.waited]
    }
}

impl Collector for ClockMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.all().into_iter().flat_map(|metric| metric.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let _one = self.collecting.lock();
        let report = self.clock.report();
        let (wall, error) = (report.wall_ns as f64 / 1e9, report.error_ns as f64 / 1e9);

        self.error.reset();
        self.error.with_label_values(&[report.source.as_str()]).set(error);
        self.earliest.set(wall - error);
        self.latest.set(wall + error);
        self.waited.inc_by((self.clock.outwaited().as_secs_f64() - self.waited.get()).max(0.0));
        self.all().into_iter().flat_map(|metric| metric.collect()).collect()
    }
}
