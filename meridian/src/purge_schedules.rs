//! Starts the purges that are due, and keeps their gauges.
//!
//! Every router does both, from its own copy of the catalog and the newest record of each database. Of several routers that find a
//! purge due, one files its job.

use catalog::DatabaseDescriptor;
use catalog::purge::{Purge, PurgeState};
use futures::future::BoxFuture;
use kv::Timestamp;
use prometheus::{GaugeVec, Opts};
use router::server::Services;
use schema::purge::{PurgeService, Purges, StatisticsPublisher, newest_purges};
use schema::statistics::store::Updates;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;

const LOOK_EVERY: Duration = Duration::from_secs(5);
/// While no database has a schedule or a record, only one look in so many reads the records.
const IDLE_LOOKS: u32 = 12;
/// Names the steps that a test leaves out, with commas between them.
const SKIP_VARIABLE: &str = "MERIDIAN_PURGE_SKIP";

/// In the order of `values`.
const GAUGES: [(&str, &str); 4] = [
    ("meridian_purge_age_seconds", "time since the start of the newest complete purge; +Inf: there is none"),
    (
        "meridian_purge_running_seconds",
        "time since the start of the purge that has not ended; 0: there is none",
    ),
    ("meridian_purge_incomplete", "1 if the newest purge is incomplete or has failed"),
    ("meridian_purge_interval_seconds", "the interval of PURGE EVERY; 0: there is no schedule"),
];

fn values(database: &DatabaseDescriptor, newest: Option<&Purge>, now: Timestamp) -> [f64; GAUGES.len()] {
    let age = |at: Timestamp| now.wall_ns.saturating_sub(at.wall_ns) as f64 / 1e9;
    let is_incomplete = |purge: &Purge| {
        matches!(purge.state(), PurgeState::Incomplete | PurgeState::Failed) || !purge.exceptions.is_empty()
    };
    [
        newest.and_then(Purge::last_purged_before).map_or(f64::INFINITY, age),
        newest.filter(|purge| purge.finished.is_none()).map_or(0.0, |purge| age(purge.started)),
        f64::from(newest.is_some_and(is_incomplete)),
        database.purge_every_seconds.unwrap_or(0) as f64,
    ]
}

pub fn gauges() -> Vec<GaugeVec> {
    let gauge = |(name, help): (&str, &str)| {
        GaugeVec::new(Opts::new(name, help), &["database"]).expect("the names are constants")
    };
    GAUGES.into_iter().map(gauge).collect()
}

struct RouterStatistics(Arc<Services>);

impl StatisticsPublisher for RouterStatistics {
    fn publish(&self, database_id: u32, at: Timestamp, updates: Updates) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(router::statistics::publish(&self.0, database_id, at, updates))
    }
}

/// The service that runs the jobs of purges at a router.
pub fn service(
    services: &Arc<Services>,
    purges: &Purges,
    cells: Arc<dyn schema::CellPurges>,
) -> PurgeService {
    let skipped = std::env::var(SKIP_VARIABLE).unwrap_or_default();
    PurgeService {
        db: purges.db.clone(),
        region: services.options.region.clone(),
        jobs: purges.jobs.clone(),
        cells,
        statistics: Arc::new(RouterStatistics(services.clone())),
        skipped_steps: skipped.split(',').map(|step| step.trim().to_owned()).collect(),
    }
}

/// Runs until the router ends. While the system domicile does not answer, the ages grow from what it last said.
pub async fn follow(services: Arc<Services>, purges: Purges, gauges: Vec<GaugeVec>) {
    let (mut newest, mut shown, mut look) = (Vec::<Purge>::new(), BTreeSet::<String>::new(), 0);
    loop {
        runtime::beat::pause(LOOK_EVERY).await;
        look = (look + 1) % IDLE_LOOKS;
        let Some(catalog) = services.catalog.cache().and_then(|cache| cache.current()) else { continue };
        let databases: Vec<(u32, Arc<DatabaseDescriptor>)> =
            catalog.databases().map(|(id, database)| (id, database.clone())).collect();
        drop(catalog);

        let has_schedules = databases.iter().any(|(_, database)| database.purge_every_seconds.is_some());
        let mut is_fresh = false;
        if (has_schedules || !shown.is_empty() || look == 0)
            && let Ok(Ok(read)) = tokio::time::timeout(LOOK_EVERY, newest_purges(&purges.db)).await
        {
            (newest, is_fresh) = (read, true);
        }

        let (now, earlier) = (purges.db.clock().now().to_timestamp(), std::mem::take(&mut shown));
        for (id, database) in &databases {
            let purge = newest.iter().find(|purge| purge.database_id == *id);
            if purge.is_none() && database.purge_every_seconds.is_none() {
                continue;
            }
            for (gauge, value) in gauges.iter().zip(values(database, purge, now)) {
                gauge.with_label_values(&[database.name.as_str()]).set(value);
            }
            shown.insert(database.name.clone());

            if is_fresh
                && database.restoring_job_id == 0
                && let Err(error) = purges.start_if_due(*id, database, purge).await
            {
                tracing::debug!(database = *id, code = %error.code(), "a scheduled purge was not started here");
            }
        }
        for name in earlier.difference(&shown) {
            for gauge in &gauges {
                gauge.remove_label_values(&[name.as_str()]).ok();
            }
        }
    }
}
