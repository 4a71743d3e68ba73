//! Counters of one router, for Prometheus.

use kv::error::RetryCause;
use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{
    GaugeVec, Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, Opts, PullingGauge, Registry,
};
use schema::cache::CatalogCache;
use std::sync::{Arc, Weak};
use tables::error::{SqlError, SqlState};
use txn::TxnCounts;

/// Bounds of the latency buckets, seconds.
const LATENCY_BUCKETS: [f64; 14] =
    [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0];

/// All counters of a router. Registered once, with `register`.
pub struct Metrics {
    pub connections: IntGauge,
    pub connections_total: IntCounter,
    pub connections_refused: IntCounter,
    /// By kind (select, insert, ...) and road (compiled, datafusion, router).
    pub statements: IntCounterVec,
    /// By SQLSTATE.
    pub errors: IntCounterVec,
    /// The errors 40001 among them, by `failure_cause`.
    serialization_failures: IntCounterVec,
    pub statement_seconds: Histogram,
    /// Statements and transactions that were tried again without the client's knowledge.
    pub retries: IntCounter,
    /// Attempts that failed by a value within their uncertainty, seen by the client or not.
    pub uncertainty_restarts: IntCounter,
    pub cancels: IntCounter,
    pub plan_cache_hits: IntCounter,
    pub plan_cache_misses: IntCounter,
    pub copied_rows: IntCounter,
    /// Written rows of tables with a policy in MODE MONITOR, by what it says of them.
    pub watched_rows: IntCounterVec,
    /// Those of services that run beside the router, which set them.
    pub further: Vec<GaugeVec>,
    /// Their descriptors are counted at each scrape.
    pub(crate) caches: Arc<Mutex<Vec<Weak<CatalogCache>>>>,
    pub(crate) transactions: TxnMetrics,
}

/// Exports the totals that the transaction coordinator keeps.
#[derive(Clone)]
pub(crate) struct TxnMetrics {
    /// The mutex admits one scrape at a time, since each one brings the counters up to date.
    source: Arc<Mutex<Arc<TxnCounts>>>,
    commits: IntCounterVec,
    flushes: IntCounterVec,
    in_memory: IntGauge,
}

impl TxnMetrics {
    pub(crate) fn follow(&self, counts: Arc<TxnCounts>) {
        *self.source.lock() = counts;
    }
}

impl Collector for TxnMetrics {
    fn desc(&self) -> Vec<&Desc> {
        [self.commits.desc(), self.flushes.desc(), self.in_memory.desc()].concat()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let source = self.source.lock();
        let mut families = Vec::new();
        for (counters, totals) in [(&self.commits, source.commits()), (&self.flushes, source.flushes())] {
            counters.reset();
            for (label, total) in totals {
                counters.with_label_values(&[label]).inc_by(total);
            }
            families.extend(counters.collect());
        }

        self.in_memory.set(source.in_memory() as i64);
        families.extend(self.in_memory.collect());
        families
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Metrics::new()
    }
}

fn made<T>(metric: Result<T, prometheus::Error>) -> T {
    metric.expect("names and labels are constants of the right form")
}

/// The label for the cause of a serialization failure.
fn failure_cause(error: &SqlError) -> &'static str {
    match error.0.cause {
        Some(RetryCause::Conflict) => "conflict",
        Some(RetryCause::Uncertainty) => "uncertainty",
        Some(RetryCause::SchemaChange) => "schema_change",
        Some(RetryCause::LostLock) => "lost_lock",
        Some(RetryCause::Aborted) => "aborted",
        None => "other",
    }
}

impl Metrics {
    pub fn new() -> Metrics {
        let counter = |name: &str, help: &str| made(IntCounter::new(name, help));
        let counters =
            |name: &str, help: &str, labels: &[&str]| made(IntCounterVec::new(Opts::new(name, help), labels));
        Metrics {
            connections: made(IntGauge::new("meridian_sql_connections", "client connections now")),
            connections_total: counter("meridian_sql_connections_total", "client connections accepted"),
            connections_refused: counter(
                "meridian_sql_connections_refused_total",
                "client connections turned away",
            ),
            statements: counters("meridian_sql_statements_total", "statements run", &["kind", "road"]),
            errors: counters("meridian_sql_errors_total", "errors sent to clients", &["sqlstate"]),
            serialization_failures: counters(
                "meridian_sql_serialization_failures_total",
                "errors 40001 sent to clients",
                &["cause"],
            ),
            statement_seconds: made(Histogram::with_opts(
                HistogramOpts::new("meridian_sql_statement_seconds", "time of a statement in the router")
                    .buckets(LATENCY_BUCKETS.to_vec()),
            )),
            further: Vec::new(),
            caches: Arc::default(),
            transactions: TxnMetrics {
                source: Arc::default(),
                commits: counters("meridian_txn_commits_total", "commits with writes", &["protocol"]),
                flushes: counters("meridian_txn_flushes_total", "write buffers sent as intents", &["cause"]),
                in_memory: made(IntGauge::new(
                    "meridian_txn_in_memory",
                    "transactions that have not been freed",
                )),
            },
            retries: counter("meridian_sql_retries_total", "statements tried again by the server"),
            uncertainty_restarts: counter(
                "meridian_sql_uncertainty_restarts_total",
                "attempts that failed because clocks could not tell whether a value was older",
            ),
            cancels: counter("meridian_sql_cancels_total", "cancel requests that met a session"),
            plan_cache_hits: counter("meridian_sql_plan_cache_hits_total", "statements planned before"),
            plan_cache_misses: counter("meridian_sql_plan_cache_misses_total", "statements planned anew"),
            copied_rows: counter("meridian_sql_copied_rows_total", "rows through COPY"),
            watched_rows: counters(
                "meridian_sql_watched_rows_total",
                "written rows by what a policy in MODE MONITOR says of them",
                &["table", "module", "outcome"],
            ),
        }
    }

    /// Counts an error that is sent to a client.
    pub(crate) fn count_error(&self, error: &SqlError) {
        self.errors.with_label_values(&[error.code().label()]).inc();
        if error.code() == SqlState::SERIALIZATION_FAILURE {
            self.serialization_failures.with_label_values(&[failure_cause(error)]).inc();
        }
    }

    /// # Errors
    /// They are in the registry already.
    pub fn register(&self, registry: &Registry) -> Result<(), prometheus::Error> {
        registry.register(Box::new(self.connections.clone()))?;
        registry.register(Box::new(self.connections_total.clone()))?;
        registry.register(Box::new(self.connections_refused.clone()))?;
        registry.register(Box::new(self.statements.clone()))?;
        registry.register(Box::new(self.errors.clone()))?;
        registry.register(Box::new(self.serialization_failures.clone()))?;
        registry.register(Box::new(self.statement_seconds.clone()))?;
        registry.register(Box::new(self.retries.clone()))?;
        registry.register(Box::new(self.uncertainty_restarts.clone()))?;
        registry.register(Box::new(self.cancels.clone()))?;
        registry.register(Box::new(self.plan_cache_hits.clone()))?;
        registry.register(Box::new(self.plan_cache_misses.clone()))?;
        registry.register(Box::new(self.copied_rows.clone()))?;
        registry.register(Box::new(self.watched_rows.clone()))?;
        registry.register(Box::new(self.transactions.clone()))?;
        self.further.iter().try_for_each(|gauges| registry.register(Box::new(gauges.clone())))?;

        let caches = self.caches.clone();
        let loaded = |cache: &Weak<CatalogCache>| Some(cache.upgrade()?.current()?.all_loaded().len() as f64);
        let count = Box::new(move || caches.lock().iter().filter_map(loaded).fold(0.0, |sum, n| sum + n));
        registry.register(Box::new(PullingGauge::new(
            "meridian_sql_descriptors",
            "descriptors in memory",
            count,
        )?))
    }
}
