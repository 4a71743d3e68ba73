//! Runs the stall detector on a thread of its own, so that it also reports when the runtime's threads are blocked, and exports what it finds.
//! The same thread follows the limits of the container.

use crate::cgroup::Groups;
use crate::cpu::{self, CpuMeter};
use parking_lot::Mutex;
use prometheus::proto::{Bucket, Counter, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType};
use runtime::watch::{self, Detector, Kind};
use std::sync::{Arc, LazyLock};
use tokio::{runtime::Handle, task::JoinHandle, time::Instant};

/// A copy, so that probes are answered while the detector's thread is blocked on the log.
static FOUND: LazyLock<Mutex<Arc<Detector>>> = LazyLock::new(Mutex::default);

/// Watches this process until it ends. Call it once, inside the runtime.
///
/// # Errors
/// The thread cannot be started.
pub fn start(meter: CpuMeter) -> std::io::Result<()> {
    let runtime = Handle::current();
    watch::thread("watchdog", move || run(&runtime, meter)).map(drop)
}

fn run(runtime: &Handle, mut meter: CpuMeter) {
    let mut detector = Detector::default();
    let mut pulse: Option<JoinHandle<()>> = None;
    loop {
        // This wait lasts until a thread of the runtime is free.
        if pulse.as_ref().is_none_or(JoinHandle::is_finished) {
            let wait = watch::begin(Kind::Task, "a free thread");
            pulse = Some(runtime.spawn(async move { drop(wait) }));
        }

        // The pulse wakes a worker, so it comes with the other chores.
        std::thread::sleep(runtime::beat::after(watch::LOOK_EVERY) - Instant::now());
        detector.note(watch::waits().look(), watch::deaths());
        *FOUND.lock() = Arc::new(detector.clone());

        let groups = Groups::of_process();
        meter.look(&groups);
        crate::memory::follow(&groups);
        if let Some(admission) = runtime::admission::Admission::installed() {
            admission.note_share(runtime::cores::share(), cpu::usage().throttled);
        }
    }
}

/// What the last look has found.
pub fn found() -> Arc<Detector> {
    FOUND.lock().clone()
}

/// The metrics of tasks, waits and processors, which every role has.
pub fn metrics() -> Vec<MetricFamily> {
    use MetricType::{COUNTER, GAUGE, HISTOGRAM};

    let found = found();
    let stalled = by_kind(|kind| gauge(found.stalls(kind).map(|stall| stall.waiters).sum()));
    let oldest = by_kind(|kind| gauge(found.stalls(kind).next().map_or(0, |stall| stall.seconds.into())));
    let totals = by_kind(|kind| counter(found.total(kind)));
    let died = vec![counter(watch::deaths().iter().map(|death| death.count).sum())];
    let healthy = vec![gauge(found.health().is_ok().into())];
    let usage = cpu::usage();
    let [share, load, throttled] =
        [runtime::cores::share(), usage.load, usage.throttled].map(|value| vec![real_gauge(value)]);
    vec![
        family("meridian_cpu_share_cores", "processors that the process may use", GAUGE, share),
        family("meridian_cpu_load_ratio", "part of its share that it uses", GAUGE, load),
        family(
            "meridian_cpu_throttled_ratio",
            "part of the time in which its limit stops it",
            GAUGE,
            throttled,
        ),
        family("meridian_wait_seconds", "time of waits that have ended", HISTOGRAM, by_kind(latencies)),
        family("meridian_stalled_waits", "waits that are overdue now", GAUGE, stalled),
        family("meridian_stall_seconds", "age of the oldest overdue wait", GAUGE, oldest),
        family("meridian_stalls_total", "waits that became overdue", COUNTER, totals),
        family("meridian_tasks_died_total", "tasks that others rely on and that died", COUNTER, died),
        family("meridian_healthy", "1 while /healthz succeeds", GAUGE, healthy),
    ]
}

pub fn family(name: &str, help: &str, kind: MetricType, metrics: Vec<Metric>) -> MetricFamily {
    let mut family = MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(help.to_owned());
    family.set_field_type(kind);
    family.set_metric(metrics);
    family
}

fn by_kind(metric: impl Fn(Kind) -> Metric) -> Vec<Metric> {
    Kind::ALL.map(|kind| labelled(metric(kind), "kind", kind.name())).into()
}

pub fn labelled(mut metric: Metric, name: &str, value: &str) -> Metric {
    let mut label = LabelPair::default();
    label.set_name(name.to_owned());
    label.set_value(value.to_owned());
    metric.set_label(vec![label]);
    metric
}

fn gauge(value: u64) -> Metric {
    real_gauge(value as f64)
}

pub fn real_gauge(value: f64) -> Metric {
    let mut gauge = Gauge::default();
    gauge.set_value(value);
    Metric::from_gauge(gauge)
}

fn counter(value: u64) -> Metric {
    real_counter(value as f64)
}

pub fn real_counter(value: f64) -> Metric {
    let (mut counter, mut metric) = (Counter::default(), Metric::default());
    counter.set_value(value);
    metric.set_counter(counter);
    metric
}

fn latencies(kind: Kind) -> Metric {
    let ended = watch::waits().latencies(kind);
    let mut so_far = 0;
    let buckets = watch::BUCKETS_US.into_iter().zip(ended.buckets).map(|(bound_us, count)| {
        so_far += count;
        let mut bucket = Bucket::default();
        bucket.set_upper_bound(bound_us as f64 / 1e6);
        bucket.set_cumulative_count(so_far);
        bucket
    });

    let (mut histogram, mut metric) = (Histogram::default(), Metric::default());
    histogram.set_bucket(buckets.collect());
    histogram.set_sample_count(ended.count);
    histogram.set_sample_sum(ended.sum.as_secs_f64());
    metric.set_histogram(histogram);
    metric
}
