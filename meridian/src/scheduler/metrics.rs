//! The gauges of expiry. Every router computes them from the stored status, so they go on when the scheduler has stopped.

use super::records;
use catalog::Feature;
use catalog::scheduler::{ExpiringTable, Passes, SchedulerIndex};
use prometheus::{GaugeVec, Opts};
use schema::CatalogStore;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;
use txn::Db;

const READ_EVERY: Duration = Duration::from_secs(5);

const GAUGES: [(&str, &str); 3] = [
    (
        "meridian_expiry_oldest_row_seconds",
        "age of the oldest expired row that the last pass could not delete",
    ),
    ("meridian_expiry_overdue_seconds", "how long a pass has been due without succeeding"),
    ("meridian_expiry_paused", "1 while ttl_pause is set"),
];

/// The values of `GAUGES` by the names of database and table.
type Readings = BTreeMap<[String; 2], [u64; 3]>;

pub fn gauges() -> [GaugeVec; 3] {
    GAUGES.map(|(name, help)| {
        GaugeVec::new(Opts::new(name, help), &["database", "table"]).expect("the names are constants")
    })
}

/// Keeps `gauges` up to date; never ends. It sends no request while no rows expire and the catalog is unchanged.
pub async fn follow(db: Db, catalog: Arc<dyn CatalogStore>, gauges: [GaugeVec; 3]) {
    let (mut shown, mut read_version) = (Readings::new(), None);
    loop {
        runtime::beat::pause(READ_EVERY).await;
        let Some(snapshot) = catalog.cache().and_then(|cache| cache.current()) else { continue };
        let is_idle = shown.is_empty() && read_version == Some(snapshot.version);
        if is_idle || !snapshot.cluster_version.allows(Feature::SCHEDULER) {
            continue;
        }
        let Ok(readings) = read(&db, &snapshot).await else { continue };

        for (labels, values) in &readings {
            for (gauge, value) in gauges.iter().zip(values) {
                gauge.with_label_values(&labels.each_ref().map(String::as_str)).set(*value as f64);
            }
        }
        for labels in shown.keys().filter(|labels| !readings.contains_key(*labels)) {
            for gauge in &gauges {
                gauge.remove_label_values(&labels.each_ref().map(String::as_str)).ok();
            }
        }
        (shown, read_version) = (readings, Some(snapshot.version));
    }
}

/// Each value is the greatest among the regions of a table, and among the tables of one name.
async fn read(db: &Db, catalog: &CatalogSnapshot) -> SqlResult<Readings> {
    let mut readings = Readings::new();
    let tables: Vec<ExpiringTable> = records::all(db, SchedulerIndex::Tables).await?;
    if tables.is_empty() {
        return Ok(readings);
    }

    let all: Vec<Passes> = records::all(db, SchedulerIndex::Passes).await?;
    let now = db.clock().now().to_timestamp();
    for table in tables {
        let Some(database) = catalog.database_by_id(table.database_id) else { continue };
        let [oldest, overdue, paused] = readings.entry([database.name.clone(), table.name]).or_default();
        let is_paused = table.expiry.is_paused();
        *paused = (*paused).max(is_paused.into());
        for passes in all.iter().filter(|passes| passes.table_id == table.id) {
            *oldest = (*oldest).max(passes.oldest_row_seconds(now));
            *overdue = (*overdue).max(if is_paused { 0 } else { passes.overdue_seconds(now) });
        }
    }
    Ok(readings)
}
