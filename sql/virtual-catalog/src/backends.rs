//! pg_stat_activity, pg_locks and pg_blocking_pids, over all routers.
//!
//! Row locks appear as in PostgreSQL: a transaction holds a lock on its own id, and a waiter asks for a share of the holder's. No key
//! is shown, and none travels.

use super::definition::{Rows, row};
use catalog::locks::LockKind;
use catalog::rights::Need;
use datum::{Datum, TypeId};
use kv::{key::TABLE_FIRST_USER, mvcc::LockStrength};
use std::net::SocketAddr;
use tables::SessionCatalog;
use tables::activity::locks::ShownLock;
use tables::activity::{Backend, Survey};

/// The first bytes of a transaction's random id stand for PostgreSQL's transaction number.
fn xid(txn_id: &[u8]) -> Option<u32> {
    txn_id.first_chunk().copied().map(u32::from_be_bytes)
}

/// As in PostgreSQL, a transaction that has only read has no number.
fn xid_of(backend: &Backend) -> Option<u32> {
    xid(&backend.txn_id).filter(|_| !backend.written_tables.is_empty() || !backend.locked_tables.is_empty())
}

pub fn pg_stat_activity(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let survey = (catalog.survey)();
    for b in survey.backends() {
        let seen = catalog.may(Need::Observe(b.user_id)).is_ok();
        let time = |at: Option<i64>| at.filter(|_| seen).map(Datum::Timestamptz);
        let client = b.client.parse::<SocketAddr>().ok().filter(|_| seen);
        let wait = match b.state.as_str() {
            "active" if b.queued_as.is_some() => b.queued_as.as_deref().map(|class| ("Admission", class)),
            "active" if b.lock_wait.as_ref().is_some_and(|wait| wait.lock.tag.table_id().is_none()) => {
                Some(("Lock", "advisory"))
            }
            "active" if !b.awaited_pids.is_empty() || b.lock_wait.is_some() => Some(("Lock", "relation")),
            "active" => survey.wait_of(b).map(|_| ("Lock", "transactionid")),
            _ => Some(("Client", "ClientRead")),
        };
        let (wait_event_type, wait_event) = wait.filter(|_| seen).unzip();

        row!(rows, {
            datid: b.database_id, datname: &b.database, pid: b.pid, usesysid: b.user_id, usename: &b.user,
            application_name: &b.application_name,
            client_addr: client.map(|c| Datum::Inet(c.ip().to_canonical().into())),
            client_port: client.map(|c| i32::from(c.port())),
            backend_start: time(Some(b.backend_start)), xact_start: time(b.transaction_start),
            query_start: time(Some(b.query_start)), state_change: time(Some(b.state_change)),
            wait_event_type: wait_event_type, wait_event: wait_event, state: seen.then_some(&b.state),
            backend_xid: xid_of(b), query: if seen { &*b.query } else { "<insufficient privilege>" },
            backend_type: b.backend_type.as_deref().unwrap_or("client backend"),
        });
    }
}

pub fn pg_locks(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let survey = (catalog.survey)();
    for backend in survey.backends() {
        let owner = format!("{}/{}", backend.pid, xid(&backend.txn_id).unwrap_or(0));
        backend.locks.iter().for_each(|lock| explicit_lock(rows, backend, &owner, *lock, None));
        if let Some(wait) = &backend.lock_wait {
            explicit_lock(rows, backend, &owner, wait.lock, Some(wait.since_micros));
        }
        if !backend.txn_id.is_empty() {
            held_locks(rows, backend, &owner);
            awaited_lock(rows, &survey, backend, &owner);
        }
    }
}

/// An advisory lock or one of LOCK TABLE; with the time since when it is waited for, unless it is granted.
fn explicit_lock(rows: &mut Rows<'_>, b: &Backend, owner: &str, lock: ShownLock, waitstart: Option<i64>) {
    let relation = lock.tag.table_id();
    let key = relation.is_none().then_some(lock.tag.key.cast_unsigned());
    row!(rows, {
        locktype: if relation.is_some() { "relation" } else { "advisory" }, database: b.database_id, relation: relation,
        classid: key.map(|key| (key >> 32) as u32), objid: key.map(|key| key as u32),
        objsubid: key.map(|_| if lock.tag.kind() == LockKind::Pair { 2i16 } else { 1i16 }),
        virtualtransaction: owner, pid: b.pid, mode: lock.mode().name(), granted: waitstart.is_none(), fastpath: false,
        waitstart: waitstart.map(Datum::Timestamptz),
    });
}

fn held_locks(rows: &mut Rows<'_>, b: &Backend, owner: &str) {
    row!(rows, {
        locktype: "virtualxid", virtualxid: owner, virtualtransaction: owner, pid: b.pid, mode: "ExclusiveLock",
        granted: true, fastpath: false,
    });
    if let Some(xid) = xid_of(b) {
        row!(rows, {
            locktype: "transactionid", transactionid: xid, virtualtransaction: owner, pid: b.pid,
            mode: "ExclusiveLock", granted: true, fastpath: false,
        });
    }

    for (tables, mode) in [(&b.written_tables, "RowExclusiveLock"), (&b.locked_tables, "RowShareLock")] {
        for &table in tables.iter().filter(|table| **table >= TABLE_FIRST_USER) {
            row!(rows, {
                locktype: "relation", database: b.database_id, relation: table, virtualtransaction: owner,
                pid: b.pid, mode: mode, granted: true, fastpath: false,
            });
        }
    }
}

fn awaited_lock(rows: &mut Rows<'_>, survey: &Survey, b: &Backend, owner: &str) {
    let Some(wait) = survey.wait_of(b) else { return };
    row!(rows, {
        locktype: "transactionid", transactionid: wait.holders.first().and_then(|holder| xid(holder)),
        virtualtransaction: owner, pid: b.pid, mode: "ShareLock", granted: false, fastpath: false,
        waitstart: Datum::Timestamptz(survey.taken_micros.saturating_sub_unsigned(wait.waited_us)),
    });

    // The waiter's place in the queue of the row. It names the table.
    if wait.table_id >= TABLE_FIRST_USER {
        let mode = match LockStrength::try_from(wait.strength).unwrap_or(LockStrength::Exclusive) {
            LockStrength::None | LockStrength::KeyShare => "AccessShareLock",
            LockStrength::Share => "RowShareLock",
            LockStrength::NoKeyUpdate => "ExclusiveLock",
            LockStrength::Exclusive | LockStrength::Intent => "AccessExclusiveLock",
        };
        row!(rows, {
            locktype: "tuple", database: b.database_id, relation: wait.table_id, virtualtransaction: owner,
            pid: b.pid, mode: mode, granted: true, fastpath: false,
        });
    }
}

pub fn pg_blocking_pids(catalog: &SessionCatalog, args: &[Datum]) -> Datum {
    let Some(&Datum::Int4(pid)) = args.first() else { return Datum::Null };
    Datum::array(TypeId::INT4, (catalog.survey)().blocking_pids(pid).into_iter().map(Datum::Int4).collect())
}

/// Whether a session waits for one of the listed sessions. PostgreSQL's isolation tester asks this after each step.
pub fn pg_isolation_test_session_is_blocked(catalog: &SessionCatalog, args: &[Datum]) -> Datum {
    let [Datum::Int4(pid), Datum::Array(listed)] = args else { return Datum::Null };
    let is_listed = |blocker: i32| listed.values.iter().any(|value| value.as_i64() == Some(blocker.into()));
    Datum::Bool((catalog.survey)().blocking_pids(*pid).into_iter().any(is_listed))
}
