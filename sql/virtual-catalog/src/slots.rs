//! The views of replication slots. They show stored rows, so every router gives the same answer.

use super::cluster::{SlotRows, micros};
use super::definition::{Rows, row, texts};
use catalog::rights::Need;
use catalog::slot::{Reached, Slot};
use datum::{Datum, Interval};
use std::net::SocketAddr;
use tables::SessionCatalog;

/// Fills the view `name`.
pub(super) fn view(rows: &mut Rows<'_>, name: &str, catalog: &SessionCatalog, all: &SlotRows) {
    for slot in all.slots.iter().filter(|slot| !slot.is_abandoned(all.now)) {
        let Some(database) = catalog.snapshot.database_by_id(slot.database_id) else { continue };
        let (pid, loss) = (slot.active_pid(all.now), slot.loss(all.now));
        match name {
            "pg_replication_slots" => row!(rows, {
                slot_name: &slot.name, plugin: &slot.plugin, slot_type: "logical", datoid: slot.database_id,
                database: &database.name, temporary: slot.owner.is_some(), active: pid.is_some(), active_pid: pid,
                restart_lsn: loss.is_none().then_some(Datum::PgLsn(slot.confirmed)),
                confirmed_flush_lsn: Datum::PgLsn(slot.confirmed),
                wal_status: if loss.is_some() { "lost" } else { "reserved" }, two_phase: false,
                conflicting: loss.is_some(), invalidation_reason: loss.is_some().then_some("rows_removed"), failover: false,
                synced: false,
            }),
            "replication_slots" => row!(rows, {
                name: &slot.name, database: &database.name, plugin: &slot.plugin, region: &slot.region,
                publications: texts(slot.publications.clone()), active: pid.is_some(),
                lag_seconds: seconds(slot.lag_ns(all.now)), retention_seconds: seconds(slot.retention_ns), lost: loss,
            }),
            _ if pid.is_some() => pg_stat_replication(rows, catalog, slot),
            _ => {}
        }
    }
}

fn seconds(ns: u64) -> Datum {
    Datum::Float8((ns / 1_000_000) as f64 / 1e3)
}

fn pg_stat_replication(rows: &mut Rows<'_>, catalog: &SessionCatalog, slot: &Slot) {
    let survey = (catalog.survey)();
    let backend = survey.with_pid(slot.pid).iter().find(|backend| backend.router_id == slot.claimed_by);
    let (Some(backend), Some(stream)) = (backend, slot.stream) else { return };

    if catalog.may(Need::Observe(backend.user_id)).is_err() {
        row!(rows, {
            pid: backend.pid, usesysid: backend.user_id, usename: &backend.user, application_name: &backend.application_name,
        });
        return;
    }

    let client = backend.client.parse::<SocketAddr>().ok();
    let position = |reached: Reached| Datum::PgLsn(reached.position);
    let lag = |reached: Reached| Datum::Interval(Interval::new(0, 0, (reached.lag_ns / 1_000).cast_signed()));
    row!(rows, {
        pid: backend.pid, usesysid: backend.user_id, usename: &backend.user, application_name: &backend.application_name,
        client_addr: client.map(|client| Datum::Inet(client.ip().to_canonical().into())),
        client_port: client.map(|client| i32::from(client.port())), backend_start: Datum::Timestamptz(backend.backend_start),
        state: if stream.has_caught_up { "streaming" } else { "catchup" }, sent_lsn: Datum::PgLsn(stream.sent),
        write_lsn: stream.written.map(position), flush_lsn: stream.flushed.map(position), replay_lsn: stream.applied.map(position),
        write_lag: stream.written.map(lag), flush_lag: stream.flushed.map(lag), replay_lag: stream.applied.map(lag),
        sync_priority: 0_i32, sync_state: "async", reply_time: stream.replied_at.map(|at| Datum::Timestamptz(micros(at))),
    });
}
