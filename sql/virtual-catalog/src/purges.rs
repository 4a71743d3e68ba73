//! The views of purges and their schedules in `meridian_catalog`.

use super::cluster::{BackupRows, PurgeRows, micros};
use super::definition::{Rows, row, texts};
use catalog::purge::Purge;
use datum::Datum;
use kv::Timestamp;
use tables::SessionCatalog;

fn time(at: Timestamp) -> Datum {
    // The largest value stands for `infinity`.
    Datum::Timestamptz(if at == Timestamp::MAX { i64::MAX } else { micros(at) })
}

fn bigint(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// When the last backup goes that may hold rows from before the purge.
fn backups_expire(backups: &BackupRows, database: &str, purge: &Purge) -> Option<Timestamp> {
    let names = ["", database, purge.database.as_str()];
    let statuses = backups.statuses.iter().filter(|status| names.contains(&status.database.as_str()));
    let ends = statuses.filter_map(|status| {
        let mut schedules = backups.schedules.iter();
        let schedule =
            schedules.find(|own| own.database == status.database && own.location == status.location);
        status.older_rows_until(purge.started, schedule)
    });
    ends.max()
}

pub(super) fn purges(rows: &mut Rows<'_>, catalog: &SessionCatalog, all: &PurgeRows, backups: &BackupRows) {
    for purge in &all.purges {
        let Some(database) = catalog.snapshot.database_by_id(purge.database_id) else { continue };
        let (is_open, is_paused) = (purge.finished.is_none(), all.paused_job_ids.contains(&purge.job_id));
        let state = if is_open && is_paused { "paused" } else { purge.state().name() };
        let held_back_by = Some(purge.held_back_by.as_str()).filter(|text| !text.is_empty() && !is_paused);
        row!(rows, {
            database: &database.name, job_id: bigint(purge.job_id), state: state, step: is_open.then(|| purge.step().name()),
            done: is_open.then(|| bigint(purge.done)), total: is_open.then(|| bigint(purge.total)),
            started: time(purge.started), finished: purge.finished.map(time), purged_before: purge.purged_before().map(time),
            held_back_by: held_back_by, incomplete_because: texts(purge.incomplete_because()),
            backups_expire: backups_expire(backups, &database.name, purge).map(time),
            attestation: purge.attestation.as_deref(),
        });
    }
}

pub(super) fn schedules(rows: &mut Rows<'_>, catalog: &SessionCatalog, all: &PurgeRows) {
    for (id, database) in catalog.snapshot.databases() {
        let Some(every_seconds) = database.purge_every_seconds else { continue };
        let newest = all.purges.iter().rfind(|purge| purge.database_id == id);
        row!(rows, {
            database: &database.name, every_seconds: bigint(every_seconds),
            next_start: newest.map(|purge| time(purge.next_start(every_seconds))),
            purged_before: newest.and_then(Purge::last_purged_before).map(time),
        });
    }
}
