//! What the process exports: counters of its cells and routers, as Prometheus metrics.

use crate::clock::metrics::ClockMetrics;
use crate::local::LocalCluster;
use crate::traffic::Meter;
use cell::node::{Cell, counts::Count};
use control::view::{Health, View};
use parking_lot::Mutex;
use prometheus::{GaugeVec, IntCounterVec, IntGaugeVec, Opts, PullingGauge, Registry};
use router::Router;
use std::collections::BTreeMap;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use std::time::Instant;

/// What a demo shows: a registry for each router, and one for the cells.
///
/// # Errors
/// A name is registered twice: a fault in this program.
pub fn of_demo<'a>(
    cluster: &Arc<LocalCluster>,
    routers: impl Iterator<Item = (&'a str, &'a Router)>,
) -> anyhow::Result<Vec<Registry>> {
    let mut out = Vec::new();
    for (region, router) in routers {
        let labels = [("region".to_owned(), region.to_owned())].into();
        let registry = Registry::new_custom(None, Some(labels))?;
        router.services().metrics.register(&registry)?;
        out.push(registry);
    }
    let cells = Registry::new();
    cells.register(Box::new(Cells::new(cluster.cells.values().cloned().collect())?))?;
    cells.register(Box::new(Meter::new(cluster.peers.traffic().clone())?))?;
    out.push(cells);
    Ok(out)
}

/// Exports whether this process trusts its clock, and with what error.
///
/// # Errors
/// The registry has it already: a fault in this program.
pub fn register_clock(registry: &Registry, clock: Arc<runtime::Clock>) -> prometheus::Result<()> {
    registry.register(Box::new(ClockMetrics::new(clock.clone())?))?;
    let is_trusted = Box::new(move || f64::from(clock.check().is_ok()));
    let help = "1 while the clock agrees with those of the cells";
    registry.register(Box::new(PullingGauge::new("meridian_clock_trusted", help, is_trusted)?))
}

/// A gauge of the seconds since a recurring event, or since its own registration.
pub struct Age(Arc<Mutex<Instant>>);

impl Age {
    /// A heartbeat needs the leaseholder of the root range, which runs the placement driver. Its age therefore shows that there is a
    /// driver even to a Prometheus that does not scrape the driver's cell.
    ///
    /// # Errors
    /// The registry has it already: a fault in this program.
    pub fn of_heartbeat(registry: &Registry) -> prometheus::Result<Age> {
        Age::register(
            registry,
            "meridian_heartbeat_age_seconds",
            "time since this cell's last successful heartbeat",
        )
    }

    fn register(registry: &Registry, name: &str, help: &str) -> prometheus::Result<Age> {
        let last = Arc::new(Mutex::new(Instant::now()));
        let age = Age(last.clone());
        let seconds = Box::new(move || last.lock().elapsed().as_secs_f64());
        registry.register(Box::new(PullingGauge::new(name, help, seconds)?))?;
        Ok(age)
    }

    pub fn reset(&self) {
        *self.0.lock() = Instant::now();
    }
}

/// How well all ranges are: set by the cell that drives placement, absent in the others.
pub struct RangeGauges {
    counts: IntGaugeVec,
    age: Age,
}

impl RangeGauges {
    /// # Errors
    /// The registry has them already: a fault in this program.
    pub fn register(registry: &Registry) -> anyhow::Result<RangeGauges> {
        let help = "ranges by state: ok, under_replicated, unavailable; from the cell that drives placement";
        let gauges = IntGaugeVec::new(Opts::new("meridian_ranges", help), &["state"])?;
        registry.register(Box::new(gauges.clone()))?;

        let help = "time since this cell last examined all ranges, or found that it does not run the placement driver";
        let age = Age::register(registry, "meridian_placement_age_seconds", help)?;
        Ok(RangeGauges { counts: gauges, age })
    }
    pub fn set(&self, view: &View) {
        self.age.reset();
        for health in Health::ALL {
            let count = i64::try_from(view.count(health)).unwrap_or(i64::MAX);
            self.counts.with_label_values(&[health.name()]).set(count);
        }
    }
    pub fn clear(&self) {
        self.age.reset();
        self.counts.reset();
    }
}

/// Reads the counters of cells when somebody asks.
pub struct Cells {
    cells: Vec<Cell>,
    ranges: IntGaugeVec,
    sleeping: IntGaugeVec,
    leases: IntGaugeVec,
    bytes: IntGaugeVec,
    faults: IntGaugeVec,
    quarantined: IntGaugeVec,
    disk_used: IntGaugeVec,
    disk_free: IntGaugeVec,
    disk_level: IntGaugeVec,
    reads_served: IntGaugeVec,
    reads_missed: IntGaugeVec,
    /// In the order of `load_percents`.
    loads: [GaugeVec; 4],
}

impl Cells {
    /// # Errors
    /// Names are malformed: a fault in this program.
    pub fn new(cells: Vec<Cell>) -> anyhow::Result<Cells> {
        let gauge = |name: &str, help: &str| IntGaugeVec::new(Opts::new(name, help), &["store"]);
        let ratio = |name: &str, help: &str| GaugeVec::new(Opts::new(name, help), &["store"]);
        Ok(Cells {
            cells,
            loads: [
                ratio(
                    "meridian_cell_cpu_queue_ratio",
                    "share of the last 30 seconds in which requests queued for CPU",
                )?,
                ratio(
                    "meridian_cell_disk_queue_ratio",
                    "share of the last 30 seconds in which writes queued for the disk",
                )?,
                ratio(
                    "meridian_cell_replication_task_ratio",
                    "share of one core that the busiest Raft task of a leased range uses",
                )?,
                ratio(
                    "meridian_cell_apply_task_ratio",
                    "share of one core that the busiest apply task of a leased range uses",
                )?,
            ],
            ranges: gauge("meridian_cell_replicas", "replicas on the store")?,
            sleeping: gauge(
                "meridian_cell_sleeping_replicas",
                "replicas of idle ranges, whose Raft groups are stopped",
            )?,
            leases: gauge("meridian_cell_leases", "ranges whose lease the store may use now")?,
            bytes: gauge("meridian_cell_bytes", "bytes of the ranges' data on the store, an estimate")?,
            faults: gauge("meridian_cell_stopped_replicas", "replicas that stopped for good")?,
            quarantined: gauge(
                "meridian_cell_quarantined_replicas",
                "replicas that contradict their groups, and wait for an administrator",
            )?,
            disk_used: gauge("meridian_cell_disk_used_bytes", "what the store's state and log take")?,
            disk_free: gauge("meridian_cell_disk_free_bytes", "what the store's file system has left")?,
            disk_level: gauge(
                "meridian_cell_disk_level",
                "0: plenty of disk; 1: make room, or writes will be refused; 2: writes are refused",
            )?,
            reads_served: gauge(
                "meridian_cell_follower_reads_served",
                "reads that replicas served without the lease, since the cell started",
            )?,
            reads_missed: gauge(
                "meridian_cell_follower_reads_missed",
                "reads that replicas sent on to the leaseholder, since the cell started",
            )?,
        })
    }

    /// Every counter of the cells, by name.
    fn totals(&self) -> BTreeMap<&'static str, IntCounterVec> {
        let mut totals = BTreeMap::new();
        for cell in &self.cells {
            for Count { name, help, value } in cell.counts() {
                let total = totals.entry(name).or_insert_with(|| {
                    let options = Opts::new(format!("meridian_cell_{name}_total"), help);
                    IntCounterVec::new(options, &["store"]).expect("the name of a field is a valid name")
                });
                total.with_label_values(&[cell.store_id().0.to_string()]).inc_by(value);
            }
        }
        totals
    }

    fn gauges(&self) -> [&IntGaugeVec; 11] {
        let Cells { ranges, leases, bytes, faults, disk_used, disk_free, disk_level, .. } = self;
        let Cells { sleeping, quarantined, reads_served, reads_missed, .. } = self;
        [
            ranges,
            sleeping,
            leases,
            bytes,
            faults,
            quarantined,
            disk_used,
            disk_free,
            disk_level,
            reads_served,
            reads_missed,
        ]
    }
}

fn load_percents(cell: &Cell) -> [u32; 4] {
    let load = cell.load().unwrap_or_default();
    let replication = load.hot.iter().map(|range| range.replication_percent).max().unwrap_or(0);
    let apply = load.hot.iter().map(|range| range.apply_percent).max().unwrap_or(0);
    [load.cpu_queue_percent, load.disk_queue_percent, replication, apply]
}

impl prometheus::core::Collector for Cells {
    fn desc(&self) -> Vec<&prometheus::core::Desc> {
        self.gauges()
            .into_iter()
            .flat_map(|g| g.desc())
            .chain(self.loads.iter().flat_map(|g| g.desc()))
            .collect()
    }
    fn collect(&self) -> Vec<prometheus::proto::MetricFamily> {
        for cell in &self.cells {
            let store = cell.store_id().0.to_string();
            let ranges = cell.ranges();
            let count = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
            self.ranges.with_label_values(&[&store]).set(count(ranges.len()));
            self.sleeping.with_label_values(&[&store]).set(count(ranges.iter().filter(|r| r.asleep).count()));
            self.leases
                .with_label_values(&[&store])
                .set(count(ranges.iter().filter(|r| r.leaseholder).count()));
            let bytes = ranges.iter().map(|r| r.bytes).sum::<u64>();
            self.bytes.with_label_values(&[&store]).set(i64::try_from(bytes).unwrap_or(i64::MAX));
            let stopped = ranges.iter().filter(|r| r.fault.is_some()).count() + cell.broken_ranges().len();
            self.faults.with_label_values(&[&store]).set(count(stopped));
            self.quarantined.with_label_values(&[&store]).set(count(cell.quarantined().len()));
            let disk = cell.disk();
            let bytes = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
            self.disk_used.with_label_values(&[&store]).set(bytes(disk.used_bytes));
            self.disk_free.with_label_values(&[&store]).set(bytes(disk.free_bytes));
            self.disk_level.with_label_values(&[&store]).set(disk.level as i64);
            let counters = cell.counters();
            let read = |counter: &AtomicU64| bytes(counter.load(Ordering::Relaxed));
            self.reads_served.with_label_values(&[&store]).set(read(&counters.follower_reads_served));
            self.reads_missed.with_label_values(&[&store]).set(read(&counters.follower_reads_missed));
            for (gauge, percent) in self.loads.iter().zip(load_percents(cell)) {
                gauge.with_label_values(&[&store]).set(f64::from(percent) / 100.0);
            }
        }

        let totals = self.totals().into_values().flat_map(|total| total.collect());
        let loads = self.loads.iter().flat_map(|g| g.collect());
        self.gauges().into_iter().flat_map(|g| g.collect()).chain(loads).chain(totals).collect()
    }
}
