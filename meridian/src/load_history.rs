//! The recent load of each cell and router, which `load_history`, `load_history_day` and `processes` in `meridian_catalog` fetch.
//!
//! It is kept in the memory of the process and not in ranges, so it costs no writes and can be read while ranges are unavailable.

use crate::{allocator, cpu, watchdog};
use cell::node::Cell;
use kv::figures::{DiskSample, FigureSource, Figures, LoadSample, ProcessState, SqlSample, Topics};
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
const DAY_SAMPLE_S: u64 = 300;
const DAY_SAMPLES_MAX: usize = 86_400 / DAY_SAMPLE_S as usize;

/// The links whose counts a cell or router reports: those from its region. Of each process and region, one does that.
pub struct OwnLinks {
    pub traffic: Traffic,
    pub region: String,
}

/// Each queue has the oldest sample first.
#[derive(Default)]
struct Samples {
    hour: VecDeque<LoadSample>,
    day: VecDeque<LoadSample>,
}

/// Clones share the samples.
#[derive(Clone, Default)]
struct History(Arc<Mutex<Samples>>);

impl History {
    fn source(&self, links: Option<OwnLinks>) -> FigureSource {
        let (history, started_s) = (self.clone(), now_s());
        Arc::new(move |topics: Topics| {
            let links = links.as_ref().filter(|_| topics.borders);
            let borders = links.map(|links| links.traffic.borders_from(&links.region)).unwrap_or_default();
            let process = topics.process.then(|| process_state(started_s));

            let Samples { hour, day } = &*history.0.lock();
            Figures {
                samples: if topics.load { hour.iter().copied().collect() } else { Vec::new() },
                day_samples: if topics.day { day.iter().copied().collect() } else { Vec::new() },
                process: process.map(|state| ProcessState { newest: hour.back().copied(), ..state }),
                borders,
            }
        })
    }

    /// `day_sql` is a router's work since the start of the day sample that contains `sample`.
    fn add(&self, sample: LoadSample, day_sql: Option<SqlSample>) {
        let Samples { hour, day } = &mut *self.0.lock();
        push(hour, sample, SAMPLES_MAX);

        let at_s = day_sample_start_s(sample.at_s);
        let earlier = day.back().filter(|last| last.at_s == at_s).unwrap_or(&sample);
        let peaks = LoadSample {
            at_s,
            cpu_permille: sample.cpu_permille.max(earlier.cpu_permille),
            stalled_waits: sample.stalled_waits.max(earlier.stalled_waits),
            memory_bytes: sample.memory_bytes.max(earlier.memory_bytes),
            lock_wait_us_per_second: sample.lock_wait_us_per_second.max(earlier.lock_wait_us_per_second),
            sql: day_sql,
            disk: sample.disk,
        };
        push(day, peaks, DAY_SAMPLES_MAX);
    }
}

/// A moment has one sample, also after a stall or a step of the clock.
fn push(samples: &mut VecDeque<LoadSample>, sample: LoadSample, samples_max: usize) {
    while samples.back().is_some_and(|last| last.at_s >= sample.at_s) {
        samples.pop_back();
    }
    samples.push_back(sample);
    if samples.len() > samples_max {
        samples.pop_front();
    }
}

fn day_sample_start_s(sample_end_s: u64) -> u64 {
    sample_end_s.saturating_sub(1) / DAY_SAMPLE_S * DAY_SAMPLE_S
}

fn now_s() -> u64 {
    SystemClock.wall_ns() / 1_000_000_000
}

fn memory_bytes() -> Option<u64> {
    allocator::resident_bytes().map(|bytes| bytes as u64)
}

fn process_state(started_s: u64) -> ProcessState {
    let limit_bytes = runtime::heap::limit_bytes();
    ProcessState {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        started_s,
        memory_bytes: memory_bytes(),
        memory_limit_bytes: (limit_bytes != usize::MAX).then_some(limit_bytes as u64),
        newest: None,
    }
}

/// Waits for the next moment, and measures what cells and routers have in common.
async fn next_sample() -> LoadSample {
    let lock_waits = || runtime::watch::waits().latencies(Kind::Lock).sum;
    let (began, waited_before) = (Instant::now(), lock_waits());
    runtime::beat::tick(Duration::from_secs(SAMPLE_EVERY_S)).await;

    let (waited, found) = (lock_waits().saturating_sub(waited_before), watchdog::found());
    let stalls = Kind::ALL.into_iter().flat_map(|kind| found.stalls(kind));
    LoadSample {
        at_s: (now_s() + SAMPLE_EVERY_S / 2) / SAMPLE_EVERY_S * SAMPLE_EVERY_S,
        cpu_permille: (cpu::usage().load * 1e3) as u32,
        stalled_waits: stalls.map(|stall| stall.waiters).sum(),
        memory_bytes: memory_bytes(),
        lock_wait_us_per_second: Some(
            (waited.as_micros() as f64 / began.elapsed().as_secs_f64().max(1.0)) as u64,
        ),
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
        let disk = Some(DiskSample { used_bytes: disk.used_bytes, free_bytes });
        history.add(LoadSample { disk, ..sample }, None);
    }
}

/// Never ends.
pub async fn record_router(services: Arc<Services>, links: Option<OwnLinks>) {
    let history = History::default();
    services.figures.get_or_init(|| history.source(links));

    let mut earlier = Totals::of(&services.metrics);
    let (mut day_start_s, mut at_day_start) = (0, earlier.clone());
    loop {
        let sample = next_sample().await;
        if day_start_s != day_sample_start_s(sample.at_s) {
            (day_start_s, at_day_start) = (day_sample_start_s(sample.at_s), earlier.clone());
        }

        let now = Totals::of(&services.metrics);
        let sessions = services.metrics.connections.get().unsigned_abs();
        let since = |start: &Totals| Some(SqlSample { sessions, ..now.since(start) });
        history.add(LoadSample { sql: since(&earlier), ..sample }, since(&at_day_start));
        earlier = now;
    }
}

/// A router's counters at one moment.
#[derive(Clone)]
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
            history.add(LoadSample { at_s, ..Default::default() }, None);
        }

        let samples = history.source(None)(Topics { load: true, ..Default::default() }).samples;
        assert!(samples.iter().map(|sample| sample.at_s).eq((1_410..=4_990).step_by(10)));
    }

    #[test]
    fn the_history_holds_a_day_in_longer_samples_with_their_peaks() {
        let history = History::default();
        for at_s in (10..=90_010).step_by(10) {
            let cpu_permille = if at_s == 89_800 { 900 } else { 5 };
            history.add(LoadSample { at_s, cpu_permille, ..Default::default() }, None);
        }

        let samples = history.source(None)(Topics { day: true, ..Default::default() }).day_samples;
        assert!(samples.iter().map(|sample| sample.at_s).eq((3_900..=90_000).step_by(300)));
        assert!(samples.iter().rev().take(3).map(|sample| sample.cpu_permille).eq([5, 900, 5]));
    }
}
