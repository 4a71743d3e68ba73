//! The gauges of replication slots. Every router computes them from the stored rows, so they go on when a slot has no consumer.

use catalog::slot::Slot;
use kv::Timestamp;
use prometheus::{GaugeVec, Opts};
use replication::slots::Slots;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The gauges stand still while the slots are maintained.
const MAINTENANCE_TIMEOUT: Duration = Duration::from_secs(30);

/// In the order of `values`.
const GAUGES: [(&str, &str); 4] = [
    ("meridian_replication_slot_lag_seconds", "age of the oldest change that the consumer may still need"),
    ("meridian_replication_slot_retention_seconds", "the lag at which the slot is lost"),
    ("meridian_replication_slot_active", "1 while a session uses the slot"),
    ("meridian_replication_slot_lost", "1 if the slot can no longer deliver every change"),
];

fn values(slot: &Slot, now: Timestamp) -> [f64; GAUGES.len()] {
    [
        slot.lag_ns(now) as f64 / 1e9,
        slot.retention_ns as f64 / 1e9,
        f64::from(slot.active_pid(now).is_some()),
        f64::from(slot.loss(now).is_some()),
    ]
}

pub fn gauges() -> Vec<GaugeVec> {
    let gauge = |(name, help): (&str, &str)| {
        GaugeVec::new(Opts::new(name, help), &["slot"]).expect("the names are constants")
    };
    GAUGES.into_iter().map(gauge).collect()
}

/// Updates `gauges` and maintains the slots after each of `readings`. While readings fail (`None`), the last known lags grow.
pub async fn follow(
    service: Arc<Slots>,
    mut readings: watch::Receiver<Option<Vec<Slot>>>,
    gauges: Vec<GaugeVec>,
) {
    let mut shown = Vec::<Slot>::new();
    while readings.changed().await.is_ok() {
        let reading = readings.borrow_and_update().clone();
        let Some(slots) = reading else {
            show(&gauges, &shown, service.now());
            continue;
        };

        for dropped in shown.iter().filter(|old| slots.iter().all(|slot| slot.name != old.name)) {
            for gauge in &gauges {
                gauge.remove_label_values(&[dropped.name.as_str()]).ok();
            }
        }
        shown = slots;
        show(&gauges, &shown, service.now());

        if let Ok(Err(error)) = tokio::time::timeout(MAINTENANCE_TIMEOUT, service.maintain(&shown)).await {
            tracing::debug!(%error, "replication slots are maintained later");
        }
    }
}

fn show(gauges: &[GaugeVec], slots: &[Slot], now: Timestamp) {
    for slot in slots {
        for (gauge, value) in gauges.iter().zip(values(slot, now)) {
            gauge.with_label_values(&[slot.name.as_str()]).set(value);
        }
    }
}
