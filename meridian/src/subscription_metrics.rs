//! The gauges of subscriptions. Every router computes them from the stored progress, so they go on when a worker is gone.

use prometheus::{GaugeVec, Opts};
use schema::CatalogStore;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use txn::Db;

const READ_EVERY: Duration = Duration::from_secs(5);

const GAUGES: [(&str, &str); 3] = [
    (
        "meridian_subscription_lag_seconds",
        "age of the source's state that is applied; 0 before the stream begins",
    ),
    ("meridian_subscription_failing", "1 while the subscription has an error, or its status cannot be read"),
    ("meridian_subscription_uncopied_tables", "tables whose first copy is not finished"),
];

pub fn gauges() -> [GaugeVec; 3] {
    GAUGES.map(|(name, help)| {
        GaugeVec::new(Opts::new(name, help), &["database", "subscription"]).expect("the names are constants")
    })
}

/// Keeps `gauges` up to date; never ends. It sends no request while no subscription is enabled.
pub async fn follow(db: Db, catalog: Arc<dyn CatalogStore>, gauges: [GaugeVec; 3]) {
    let ([lag, failing, uncopied], mut shown) = (&gauges, BTreeSet::<[String; 2]>::new());
    loop {
        runtime::beat::pause(READ_EVERY).await;
        let Some(snapshot) = catalog.cache().and_then(|cache| cache.current()) else { continue };
        let mut enabled = Vec::new();
        for (_, database) in snapshot.databases() {
            enabled.extend(
                database.subscriptions.iter().filter(|own| own.is_enabled()).map(|own| (database, own)),
            );
        }

        let earlier = std::mem::take(&mut shown);
        for (database, own) in enabled {
            let labels = [database.name.as_str(), own.name.as_str()];
            shown.insert(labels.map(str::to_owned));
            let read = Box::pin(replication::subscription::status(&db, database, own));
            let Ok(Ok(status)) = tokio::time::timeout(READ_EVERY, read).await else {
                failing.with_label_values(&labels).set(1.0);
                continue;
            };
            lag.with_label_values(&labels).set(status.lag_seconds.unwrap_or(0.0));
            failing.with_label_values(&labels).set(f64::from(status.error.is_some()));
            uncopied
                .with_label_values(&labels)
                .set(status.tables.iter().filter(|own| !own.is_copied()).count() as f64);
        }
        for labels in earlier.difference(&shown) {
            for gauge in &gauges {
                gauge.remove_label_values(&labels.each_ref().map(String::as_str)).ok();
            }
        }
    }
}
