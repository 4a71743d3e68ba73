//! The catalogs and views of subscriptions. None has a password, because descriptors have none.

use super::cluster::ClusterInfo;
use super::definition::{Definition, Rows, row, texts};
use catalog::rights::{Denied, Need, predefined};
use catalog::subscription::{Subscription, SubscriptionStatus, TableStatus};
use datum::Datum;
use tables::SessionCatalog;
use tables::query::QueryError;

pub const PG_SUBSCRIPTION: u32 = 6100;

/// The subscriptions of the session's database.
pub fn own(catalog: &SessionCatalog) -> &[Subscription] {
    catalog
        .snapshot
        .database_by_id(catalog.database_id)
        .map_or(&[], |database| database.subscriptions.as_slice())
}

/// Whether `fill` makes the rows of this table.
pub fn fills(name: &str) -> bool {
    matches!(
        name,
        "pg_subscription"
            | "pg_subscription_rel"
            | "pg_stat_subscription"
            | "pg_stat_subscription_stats"
            | "subscriptions"
    )
}

/// `columns` are those that the statement reads.
pub async fn fill(
    rows: &mut Rows<'_>,
    (definition, columns): (&Definition, &[usize]),
    cluster: &dyn ClusterInfo,
    catalog: &SessionCatalog,
) -> Result<(), QueryError> {
    let name = &*definition.table.name;
    let reads = |wanted: &str| {
        columns.iter().any(|at| definition.table.columns.get(*at).is_some_and(|own| *own.0 == *wanted))
    };
    let sees_connections = catalog.may(Need::Inherit(predefined::READ_ALL_DATA)).is_ok();
    let is_shared = !matches!(name, "pg_subscription_rel" | "subscriptions");
    // The definitions alone are readable while a database's region is down.
    let needs_status = name != "pg_subscription" || reads("subskiplsn");

    let databases: Vec<_> =
        catalog.snapshot.databases().filter(|(id, _)| is_shared || *id == catalog.database_id).collect();
    for (database_id, database) in databases {
        for own in &database.subscriptions {
            if reads("subconninfo") && !sees_connections {
                let denied = Denied::NoPrivilege { kind: "table".into(), name: name.to_owned() };
                return Err(QueryError::Sql(denied.into()));
            }
            let mut status = match needs_status {
                true => cluster.subscription(database, own).await?,
                false => SubscriptionStatus::default(),
            };
            if !is_shared {
                status.tables.retain(|table| catalog.snapshot.table(table.table_id).is_some());
            }

            match name {
                "pg_subscription" => pg_subscription(rows, database_id, own, &status),
                "pg_subscription_rel" => pg_subscription_rel(rows, own, &status),
                "pg_stat_subscription" => pg_stat_subscription(rows, own, &status),
                "pg_stat_subscription_stats" => pg_stat_subscription_stats(rows, own, &status),
                _ => subscriptions(rows, own, &status),
            }
        }
    }
    Ok(())
}

fn pg_subscription(rows: &mut Rows<'_>, database_id: u32, own: &Subscription, status: &SubscriptionStatus) {
    let streaming = if rows.version().is_18() { Datum::Char(b'f') } else { Datum::Bool(false) };
    row!(rows, {
        oid: own.oid, subdbid: database_id, subskiplsn: Datum::PgLsn(status.skip_lsn.unwrap_or(0)), subname: &own.name,
        subowner: own.owner, subenabled: own.is_enabled(), subtwophasestate: b'd', subdisableonerr: true,
        subconninfo: &own.connection, subslotname: own.slot_name.as_ref(), subsynccommit: "on",
        subpublications: texts(own.publications.clone()), substream: streaming, subpasswordrequired: true, subrunasowner: true,
        suborigin: "any", subfailover: own.failover == Some(true),
    });
}

fn pg_subscription_rel(rows: &mut Rows<'_>, own: &Subscription, status: &SubscriptionStatus) {
    for table in &status.tables {
        row!(rows, {
            srsubid: own.oid, srrelid: table.table_id, srsubstate: table.state, srsublsn: table.copied_lsn.map(Datum::PgLsn),
        });
    }
}

fn pg_stat_subscription(rows: &mut Rows<'_>, own: &Subscription, status: &SubscriptionStatus) {
    let lsn = status.pid.and(status.applied_lsn).map(Datum::PgLsn);
    let time = |micros: Option<i64>| status.pid.and(micros).map(Datum::Timestamptz);
    row!(rows, {
        subid: own.oid, subname: &own.name, pid: status.pid, received_lsn: lsn.clone(),
        last_msg_send_time: time(status.source_micros), last_msg_receipt_time: time(status.applied_micros),
        latest_end_lsn: lsn, latest_end_time: time(status.source_micros), worker_type: status.pid.map(|_| "apply"),
    });
}

fn pg_stat_subscription_stats(rows: &mut Rows<'_>, own: &Subscription, status: &SubscriptionStatus) {
    row!(rows, {
        subid: own.oid, subname: &own.name, apply_error_count: status.apply_errors.cast_signed(),
        sync_error_count: status.copy_errors.cast_signed(),
    });
}

fn subscriptions(rows: &mut Rows<'_>, own: &Subscription, status: &SubscriptionStatus) {
    let sum =
        |of: fn(&TableStatus) -> u64| status.tables.iter().map(of).fold(0, i64::saturating_add_unsigned);
    let lag_bytes =
        status.source_lsn.zip(status.applied_lsn).map(|(source, applied)| source.saturating_sub(applied));
    row!(rows, {
        name: &own.name, state: status.state, error: status.error.as_ref(), tables: sum(|_| 1),
        tables_copied: sum(|table| table.is_copied().into()), rows_copied: sum(|table| table.rows_copied),
        rows_estimated: sum(|table| table.rows_estimated), applied_lsn: status.applied_lsn.map(Datum::PgLsn),
        source_lsn: status.source_lsn.map(Datum::PgLsn), lag_bytes: lag_bytes.map(u64::cast_signed),
        lag_seconds: status.lag_seconds.map(Datum::Float8), region: status.region.as_ref(),
        job_id: own.is_enabled().then_some(own.job_id.cast_signed()),
    });
}
