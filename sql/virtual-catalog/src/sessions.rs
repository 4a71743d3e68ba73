//! The views of a session's cursors and prepared statements, and of this router's connections and counters.

use super::definition::{Rows, row};
use catalog::rights::Need;
use datum::{Datum, TypeId};
use std::collections::HashMap;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::RouterState;

fn router(catalog: &SessionCatalog) -> Option<Arc<dyn RouterState>> {
    catalog.session()?.router()
}

pub fn pg_cursors(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(session) = catalog.session() else { return };
    for c in session.cursors() {
        row!(rows, {
            name: c.name, statement: &c.statement, is_holdable: c.is_holdable, is_binary: c.is_binary,
            is_scrollable: c.is_scrollable, creation_time: Datum::Timestamptz(c.created_micros),
        });
    }
}

pub fn pg_prepared_statements(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(session) = catalog.session() else { return };
    for s in session.statements() {
        let types = |all: &[datum::SqlType]| {
            Datum::array(TypeId::REGTYPE, all.iter().map(|ty| Datum::Oid(ty.id.0)).collect())
        };
        row!(rows, {
            name: s.name, statement: &s.statement, prepare_time: Datum::Timestamptz(s.created_micros),
            parameter_types: types(&s.parameters), result_types: (!s.results.is_empty()).then(|| types(&s.results)),
            from_sql: s.from_sql,
            generic_plans: s.executions - s.custom_plans, custom_plans: s.custom_plans,
        });
    }
}

pub fn pg_prepared_xacts(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(session) = catalog.session() else { return };
    for p in session.shown_prepared() {
        row!(rows, {
            transaction: p.number, gid: p.name, prepared: Datum::Timestamptz(p.prepared_micros),
            owner: catalog.snapshot.role_by_id(p.owner_id).map(|role| &role.name),
            database: catalog.snapshot.database_by_id(p.database_id).map(|database| &database.name),
        });
    }
}

pub fn pg_stat_ssl(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(router) = router(catalog) else { return };
    for session in router.connections() {
        if session.user_id.is_none_or(|user| catalog.may(Need::Observe(user)).is_err()) {
            continue;
        }
        let (tls, certificate) = (session.encryption.as_ref(), session.certificate.as_ref());
        let serial = certificate.and_then(|names| {
            datum::text_format::input(datum::TypeId::NUMERIC.plain(), &names.serial, &Default::default()).ok()
        });
        row!(rows, {
            pid: session.pid, ssl: tls.is_some(), version: tls.map(|t| t.version), cipher: tls.map(|t| &t.cipher),
            bits: tls.map(|t| t.bits), client_dn: certificate.map(|names| &names.subject), client_serial: serial,
            issuer_dn: certificate.map(|names| &names.issuer),
        });
    }
}

/// Columns that nothing measures are NULL.
pub fn pg_stat_database(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(router) = router(catalog) else { return };
    let mut ages: HashMap<u32, Vec<i64>> = HashMap::new();
    for session in router.connections() {
        ages.entry(session.database_id).or_default().push(session.age_micros);
    }

    let millis = |micros: i64| Datum::Float8(micros as f64 / 1e3);
    for (id, database) in catalog.snapshot.databases() {
        let (c, ages) = (router.counters(id), ages.remove(&id).unwrap_or_default());
        row!(rows, {
            datid: id, datname: &database.name, numbackends: i32::try_from(ages.len()).ok(),
            xact_commit: c.commits.get(), xact_rollback: c.rollbacks.get(), tup_inserted: c.inserted.get(),
            tup_updated: c.updated.get(), tup_deleted: c.deleted.get(), deadlocks: c.deadlocks.get(),
            session_time: millis(c.session_micros.get() + ages.iter().sum::<i64>()),
            active_time: millis(c.active_micros.get()), sessions: c.sessions.get(),
            sessions_abandoned: c.abandoned.get(), sessions_fatal: c.fatal.get(), sessions_killed: c.killed.get(),
            stats_reset: Datum::Timestamptz(router.started_micros()),
        });
    }
}

fn statistics_reset(catalog: &SessionCatalog) -> Datum {
    router(catalog).map_or(Datum::Null, |router| Datum::Timestamptz(router.started_micros()))
}

/// Meridian has no archiver, background writer or checkpointer. Monitoring tools expect one row for each, so it counts nothing.
pub fn pg_stat_archiver(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, { archived_count: 0i64, failed_count: 0i64, stats_reset: statistics_reset(catalog) });
}

pub fn pg_stat_bgwriter(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, {
        checkpoints_timed: 0i64, checkpoints_req: 0i64, checkpoint_write_time: Datum::Float8(0.0),
        checkpoint_sync_time: Datum::Float8(0.0), buffers_checkpoint: 0i64, buffers_clean: 0i64, maxwritten_clean: 0i64,
        buffers_backend: 0i64, buffers_backend_fsync: 0i64, buffers_alloc: 0i64, stats_reset: statistics_reset(catalog),
    });
}

pub fn pg_stat_checkpointer(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, {
        num_timed: 0i64, num_requested: 0i64, num_done: 0i64, restartpoints_timed: 0i64, restartpoints_req: 0i64,
        restartpoints_done: 0i64, write_time: Datum::Float8(0.0), sync_time: Datum::Float8(0.0), buffers_written: 0i64,
        slru_written: 0i64, stats_reset: statistics_reset(catalog),
    });
}
