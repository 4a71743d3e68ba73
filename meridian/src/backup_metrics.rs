//! The gauges of backup schedules. Every router computes them from the system domicile, so they go on when a schedule's worker is gone.

use catalog::backup::{BackupIndex, Schedule, Status};
use catalog::slot::Slot;
use kv::Timestamp;
use prometheus::{GaugeVec, Opts};
use std::collections::BTreeSet;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::sync::watch;
use txn::{Db, ScanOptions, ScanPage, TxnOptions};
use virtual_catalog::BackupRows;

const READ_EVERY: Duration = Duration::from_secs(5);
const LABELS: [&str; 3] = ["schedule", "database", "location"];

/// In the order of `values`.
const GAUGES: [(&str, &str); 7] = [
    (
        "meridian_backup_lag_seconds",
        "age of the last moment that can be restored, or of a schedule that has none",
    ),
    ("meridian_backup_continuous", "1 if the schedule writes a log"),
    ("meridian_backup_failing", "1 while the schedule has an error"),
    ("meridian_backup_overdue_seconds", "how long a full or incremental backup has been due without success"),
    ("meridian_backup_verify_failing", "1 if the last VERIFY BACKUP has failed"),
    ("meridian_backup_first_restorable_timestamp_seconds", "the first moment that can be restored; 0: none"),
    ("meridian_backup_verified_timestamp_seconds", "when VERIFY BACKUP last succeeded; 0: never"),
];

fn values(schedule: &Schedule, status: &Status, now: Timestamp) -> [f64; GAUGES.len()] {
    let seconds = |at: Timestamp| at.wall_ns as f64 / 1e9;
    let age = |at: Timestamp| (seconds(now) - seconds(at)).max(0.0);
    // A turn that has passed counts even if no worker has noticed it.
    let turns =
        [status.turns.next_full, status.turns.next_incremental].into_iter().filter(|at| !at.is_zero());
    [
        age(if status.restorable_until().is_zero() { schedule.created } else { status.last_restorable }),
        f64::from(schedule.is_continuous),
        f64::from(!status.error().is_empty()),
        turns.chain(status.turns.due_since()).min().map_or(0.0, age),
        f64::from(!status.verify_error.is_empty()),
        seconds(status.first_restorable),
        seconds(status.verified_at),
    ]
}

pub fn gauges() -> Vec<GaugeVec> {
    let gauge = |(name, help): (&str, &str)| {
        GaugeVec::new(Opts::new(name, help), &LABELS).expect("the names are constants")
    };
    GAUGES.into_iter().map(gauge).collect()
}

/// Keeps `gauges` up to date; never ends. While the system domicile does not answer, the ages grow from what it last said.
///
/// The same request reads the replication slots for `slot_metrics`, so a cluster without slots pays no call for them.
pub async fn follow(db: Db, gauges: Vec<GaugeVec>, slot_readings: watch::Sender<Option<Vec<Slot>>>) {
    let (mut rows, mut shown) = (BackupRows::default(), BTreeSet::<[String; 3]>::new());
    loop {
        runtime::beat::pause(READ_EVERY).await;
        let (backups, slots) =
            tokio::time::timeout(READ_EVERY, read(&db)).await.ok().and_then(Result::ok).unzip();
        rows = backups.unwrap_or(rows);
        slot_readings.send_replace(slots);

        let (now, blank, earlier) =
            (db.clock().now().to_timestamp(), Status::default(), std::mem::take(&mut shown));
        for schedule in rows.schedules.iter().filter(|schedule| !schedule.is_paused) {
            let labels = [schedule.name.clone(), schedule.database.clone(), schedule.location.clone()];
            for (gauge, value) in
                gauges.iter().zip(values(schedule, rows.status_of(schedule).unwrap_or(&blank), now))
            {
                gauge.with_label_values(&labels.each_ref().map(String::as_str)).set(value);
            }
            shown.insert(labels);
        }
        for labels in earlier.difference(&shown) {
            for gauge in &gauges {
                gauge.remove_label_values(&labels.each_ref().map(String::as_str)).ok();
            }
        }
    }
}

async fn read(db: &Db) -> SqlResult<(BackupRows, Vec<Slot>)> {
    let reader = db.begin(TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() });
    let spans = [BackupIndex::Schedules.span(&[]), Slot::span()];
    let pages = reader.scan_many(&spans, ScanOptions::default()).await?;

    let schedules: Vec<Schedule> = decoded(&pages[0])?;
    let statuses = if schedules.is_empty() { Vec::new() } else { backup::records::all_statuses(db).await? };
    Ok((BackupRows { schedules, statuses, sites: Vec::new() }, decoded(&pages[1])?))
}

fn decoded<R: prost::Message + Default>(page: &ScanPage) -> SqlResult<Vec<R>> {
    page.rows.iter().map(|row| schema::claim::decode(&row.value)).collect()
}
