//! `citus_rebalance_start`, `citus_rebalance_wait` and `citus_rebalance_stop`. They write and read one row, which the placement driver obeys.

use super::context::AdminContext;
use super::layouts;
use catalog::Feature;
use catalog::layout::{Detail, Rebalance, Scope};
use catalog::moves::counted;
use catalog::reserved::rebalance_key;
use catalog::rights::Need;
use datum::Datum;
use kv::Bytes;
use planner::parse::distribute::RebalanceFunction;
use prost::Message;
use std::time::Duration;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, TxnError};

/// How often somebody looks who waits for the end.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Replicas move while their range is written, whichever is asked for.
const TRANSFER_MODES: [&str; 3] = ["auto", "force_logical", "block_writes"];

/// # Errors
/// 22P02, as for a label that Citus's type lacks.
pub(crate) fn check_transfer_mode(mode: Option<&str>) -> SqlResult<()> {
    let Some(other) = mode.filter(|mode| !TRANSFER_MODES.contains(mode)) else { return Ok(()) };
    let text = format!("invalid input value for shard_transfer_mode: \"{other}\"");
    Err(SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, text)
        .with_hint(format!("It is one of {}.", TRANSFER_MODES.join(", "))))
}

fn decoded(stored: Option<Bytes>) -> Option<Rebalance> {
    Rebalance::decode(stored?).ok()
}

/// Replaces the row by what `change` makes of it, if anything. Returns the row of before.
async fn change_row(
    db: &Db,
    change: impl Fn(Option<&Rebalance>) -> Option<Rebalance> + Sync,
) -> SqlResult<Option<Rebalance>> {
    let change = &change;
    let changed = db.run(Default::default(), |txn| async move {
        let before = decoded(txn.get(rebalance_key()).await?);
        if let Some(row) = change(before.as_ref()) {
            txn.put(rebalance_key(), row.encode_to_vec()).await?;
        }
        Ok::<_, TxnError>(before)
    });
    Ok(changed.await?)
}

fn next_id(last: Option<&Rebalance>) -> u64 {
    last.map_or(1, |row| row.id + 1)
}

fn must_not_run(last: Option<&Rebalance>) -> SqlResult<()> {
    let Some(running) = last.filter(|row| row.is_running()) else { return Ok(()) };
    Err(SqlError::new(
        SqlState::OBJECT_IN_USE,
        format!("a rebalance is already running as job {}", running.id),
    )
    .with_hint("citus_rebalance_status() shows it, and citus_rebalance_stop() ends it."))
}

/// Gives a result for each row of arguments.
///
/// # Errors
/// For the client.
pub(crate) async fn call_rebalancer(
    admin: &mut AdminContext<'_>,
    function: RebalanceFunction,
    rows: &[Vec<Datum>],
) -> SqlResult<Vec<Datum>> {
    let catalog = admin.shared.catalog();
    catalog.snapshot.cluster_version.require(Feature::PLANS_OF_MOVES)?;
    if function != RebalanceFunction::Wait {
        admin.require_read_write("a rebalance")?;
        let denied = |_| {
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, "must be superuser to start or stop a rebalance")
        };
        catalog.may(Need::Superuser).map_err(denied)?;
    }

    let mut results = Vec::with_capacity(rows.len());
    for row in rows {
        results.push(match function {
            RebalanceFunction::Start => start_rebalance(admin, row).await?,
            RebalanceFunction::Wait => wait_for_rebalance(admin).await?,
            RebalanceFunction::Stop => stop_rebalance(admin).await?,
        });
    }
    Ok(results)
}

async fn start_rebalance(admin: &mut AdminContext<'_>, arguments: &[Datum]) -> SqlResult<Datum> {
    virtual_catalog::check_rebalance_strategy(arguments.first().and_then(Datum::as_str))?;
    check_transfer_mode(arguments.get(2).and_then(Datum::as_str))?;
    let is_drain = arguments.get(1).and_then(Datum::as_bool) == Some(true);
    if arguments.iter().skip(3).any(|parallel| !parallel.is_null()) {
        admin.notices.push(SqlError::notice(
            "the parallel_* arguments have no effect: a rebalance always moves several ranges at once",
        ));
    }

    let (layout, mut moves) = (layouts::layout(admin.services, Detail::Replicas).await?, 0);
    must_not_run(layout.rebalance())?;
    let scope = if is_drain { Scope::Drain } else { Scope::All };
    admin.shared.compute_unless_interrupted(&mut || moves = layout.pending(scope).len() as u64)?;
    if moves == 0 {
        admin.notices.push(SqlError::notice("No moves available for rebalancing"));
        return Ok(Datum::Null);
    }

    let started = admin.now();
    let start = |last: Option<&Rebalance>| {
        let row = Rebalance { id: next_id(last), is_drain, moves, started, ..Default::default() };
        must_not_run(last).is_ok().then_some(row)
    };
    let last = change_row(&admin.services.db, start).await?;
    must_not_run(last.as_ref())?;

    let id = next_id(last.as_ref());
    let notice = SqlError::notice(format!("Scheduled {} as job {id}", counted(moves, "move")));
    admin.notices.push(notice.with_hint("citus_rebalance_status() shows how far it is."));
    Ok(Datum::Int8(id.cast_signed()))
}

async fn wait_for_rebalance(admin: &mut AdminContext<'_>) -> SqlResult<Datum> {
    let db = admin.services.db.clone();
    let Some(awaited) = decoded(db.get(rebalance_key()).await?).filter(Rebalance::is_running) else {
        admin
            .notices
            .push(SqlError::warning(SqlState::WARNING, "no ongoing rebalance that can be waited on"));
        return Ok(Datum::Void);
    };
    while decoded(db.get(rebalance_key()).await?).as_ref() == Some(&awaited) {
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(Datum::Void)
}

async fn stop_rebalance(admin: &AdminContext<'_>) -> SqlResult<Datum> {
    let finished = Some(admin.now());
    let stop = |last: Option<&Rebalance>| {
        last.filter(|row| row.is_running()).map(|row| Rebalance {
            finished,
            is_cancelled: true,
            ..row.clone()
        })
    };
    match change_row(&admin.services.db, stop).await?.filter(Rebalance::is_running) {
        Some(_) => Ok(Datum::Void),
        None => Err(SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "no ongoing rebalance that can be stopped",
        )),
    }
}
