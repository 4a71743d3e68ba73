//! The last hour of the load of each cell and router, which `meridian_catalog.load_history` fetches.
//!
//! It lies in the memory of the process and not in ranges, so it costs no writes and can be read while ranges are unavailable.

use crate::{cpu, watchdog};
use cell::node::Cell;
use kv::figures::{DiskSample, FigureSource, Figures, LoadSample, SqlSample, Topics};
use parking_lot::Mutex;
use prometheus::core::{Collector, Metric};
use proto::Traffic;
use router::server::Services;
use runtime::watch::Kind;
use runtime::{PhysicalClock, SystemClock};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

const SAMPLE_EVERY_S: u64 = 10;
const SAMPLES_MAX: usize = 3_600 / SAMPLE_EVERY_S as usize;

/// The links whose counts a cell or router reports: those from its region. Of each process and region, one does that.
pub struct OwnLinks {
    pub traffic: Traffic,
    pub region: String,
}

/// Clones share the samples.
#[derive(Clone, Default)]
struct History(Arc<Mutex<VecDeque<LoadSample>>>);

impl History {
    fn source(&self, links: Option<OwnLinks>) -> FigureSource {
        let history = self.clone();
        Arc::new(move |topics: Topics| {
            let links = links.as_ref().filter(|_| topics.borders);
            Figures {
                samples: if topics.load { history.0.lock().iter().copied().collect() } else { Vec::new() },
                borders: links.map(|links| links.traffic.borders_from(&links.region)).unwrap_or_default(),
            }
        })
    }

    /// A moment has one sample, also after a stall or a step of the clock.
    fn add(&self, sample: LoadSample) {
        let mut samples = self.0.lock();
        while samples.back().is_some_and(|last| last.at_s >= sample.at_s) {
            samples.pop_back();
        }
        samples.push_back(sample);
        if samples.len() > SAMPLES_MAX {
            samples.pop_front();
        }
    }
}

/// Waits for the next moment, and takes what every process has.
async fn next_sample() -> LoadSample {
    runtime::beat::tick(Duration::from_secs(SAMPLE_EVERY_S)).await;

    let (now_s, found) = (SystemClock.wall_ns() / 1_000_000_000, watchdog::found());
    let stalls = Kind::ALL.into_iter().flat_map(|kind| found.stalls(kind));
    LoadSample {
        at_s: (now_s + SAMPLE_EVERY_S / 2) / SAMPLE_EVERY_S * SAMPLE_EVERY_S,
        cpu_permille: (cpu::usage().load * 1e3) as u32,
        stalled_waits: stalls.map(|stall| stall.waiters).sum(),
        sql: None,
        disk: None,
    }
}

/// Never ends.
pub async fn record_cell(cell: Cell, links: Option<OwnLinks>) {
    let history = History::default();
    cell.report_figures_from(history.source(links));
    loop {
        let (sample, disk) = (next_sample().await, cell.disk());
        let free_bytes = (disk.free_bytes != u64::MAX).then_some(disk.free_bytes);
        history
            .add(LoadSample { disk: Some(DiskSample { used_bytes: disk.used_bytes, free_bytes }), ..sample });
    }
}

/// Never ends.
pub async fn record_router(services: Arc<Services>, links: Option<OwnLinks>) {
    let history = History::default();
    services.figures.get_or_init(|| history.source(links));

    let mut earlier = Totals::of(&services.metrics);
    loop {
        let sample = next_sample().await;
        let now = Totals::of(&services.metrics);
        let sessions = services.metrics.connections.get().unsigned_abs();
        history.add(LoadSample { sql: Some(SqlSample { sessions, ..now.since(&earlier) }), ..sample });
        earlier = now;
    }
}

/// A router's counters at one moment.
struct Totals {
    at: Instant,
    statements: u64,
    retries: u64,
    errors: u64,
    /// Times in seconds, each with the statements that took no longer.
    buckets: Vec<(f64, u64)>,
}

impl Totals {
    fn of(metrics: &router::Metrics) -> Totals {
        let (times, errors) = (metrics.statement_seconds.metric(), metrics.errors.collect());
        let (histogram, errors) =
            (times.get_histogram(), errors.iter().flat_map(|family| family.get_metric()));
        Totals {
            at: Instant::now(),
            statements: histogram.get_sample_count(),
            retries: metrics.retries.get(),
            errors: errors.map(|metric| metric.get_counter().get_value() as u64).sum(),
            buckets: histogram.get_bucket().iter().map(|b| (b.upper_bound(), b.cumulative_count())).collect(),
        }
    }

    fn since(&self, earlier: &Totals) -> SqlSample {
        let statements = self.statements.saturating_sub(earlier.statements);
        let both = self.buckets.iter().zip(&earlier.buckets);
        let buckets: Vec<_> = both.map(|(now, before)| (now.0, now.1.saturating_sub(before.1))).collect();
        let microseconds =
            |share| quantile(&buckets, statements, share).map(|seconds| (seconds * 1e6) as u64);
        SqlSample {
            span_ms: (self.at - earlier.at).as_millis() as u64,
            statements,
            retries: self.retries.saturating_sub(earlier.retries),
            errors: self.errors.saturating_sub(earlier.errors),
            p50_us: microseconds(0.5),
            p99_us: microseconds(0.99),
            sessions: 0,
        }
    }
}

/// Assumes that values lie evenly within their bucket, as Prometheus does. Beyond the last bucket it gives that one's bound.
fn quantile(buckets: &[(f64, u64)], count: u64, share: f64) -> Option<f64> {
    if count == 0 {
        return None;
    }

    let rank = share * count as f64;
    let (mut lower, mut below) = (0.0, 0.0);
    for &(upper, up_to) in buckets {
        let up_to = up_to as f64;
        if up_to >= rank {
            return Some(lower + (upper - lower) * (rank - below) / (up_to - below));
        }
        (lower, below) = (upper, up_to);
    }
    Some(lower)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_tells_of_its_own_seconds_only() {
        let metrics = router::Metrics::new();
        (0..50).for_each(|_| metrics.statement_seconds.observe(4.0));
        let earlier = Totals::of(&metrics);
        assert_eq!(earlier.since(&earlier).p99_us, None);

        (0..98).for_each(|_| metrics.statement_seconds.observe(0.0015));
        (0..2).for_each(|_| metrics.statement_seconds.observe(99.0));
        metrics.errors.with_label_values(&["40001"]).inc();
        metrics.errors.with_label_values(&["23505"]).inc_by(2);
        let sample = Totals::of(&metrics).since(&earlier);
        assert_eq!((sample.statements, sample.errors, sample.p99_us), (100, 3, Some(30_000_000)));
        assert!(sample.p50_us.is_some_and(|us| (1_000..2_000).contains(&us)), "{sample:?}");
    }

    #[test]
    fn the_history_holds_an_hour_and_each_moment_once() {
        let history = History::default();
        for at_s in (0..=5_000).step_by(10).chain([4_990]) {
            history.add(LoadSample { at_s, ..Default::default() });
        }

        let samples = history.source(None)(Topics { load: true, borders: false }).samples;
        assert!(samples.iter().map(|sample| sample.at_s).eq((1_410..=4_990).step_by(10)));
    }
}
