//! READ COMMITTED and REPEATABLE READ against real cells: uncertain values, and locks that are lost.

use crate::{
    bytes,
    cells::{Cells, widen_uncertainty},
    faults::Faults,
    presence::{begin, parent, with_parent},
    row,
};
use futures::future::BoxFuture;
use kv::{
    Request, Span, Timestamp,
    mvcc::LockStrength,
    request::{AdminTransferLease, WaitPolicy},
    transaction::LOCK_AGAIN_INTERVAL_MS,
};
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use txn::{ClockBounds, Db, Hold, Isolation, RouterClocks, ScanOptions, Transaction, TxnError};

/// Begins a statement, and gives the handle with which it reads.
pub fn statement(txn: &Transaction) -> Transaction {
    txn.fix_snapshot();
    txn.begin_statement();
    txn.clone().at_snapshot(Timestamp::ZERO)
}

async fn move_lease(db: &Db) {
    for target_store in [1, 2] {
        let transfer = AdminTransferLease { key: parent(), target_store };
        db.send(vec![Request::AdminTransferLease(transfer)], 30_000).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn an_uncertain_value_restarts_an_open_snapshot_and_is_unseen_by_a_fixed_one() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();
    let set_both = async |value| {
        for n in [1, 2] {
            db.put(row(16, n), bytes(value)).await.unwrap();
        }
    };
    set_both(0).await;
    widen_uncertainty(&db, row(16, 3)).await;

    let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
    let query = statement(&txn);
    query.get(row(16, 1)).await.unwrap();
    set_both(1).await;
    let error = query.get(row(16, 2)).await.unwrap_err();
    assert!(txn.show_snapshot().is_err(), "no row may leave behind the failure");

    txn.restart_statement(error).await.unwrap();
    assert_eq!(query.get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    txn.show_snapshot().unwrap();
    set_both(2).await;
    assert_eq!(query.get(row(16, 2)).await.unwrap(), Some(bytes(1)));
    assert_eq!(statement(&txn).get(row(16, 2)).await.unwrap(), Some(bytes(2)));
}

#[tokio::test(start_paused = true)]
async fn a_writer_that_begins_while_a_first_read_travels_does_not_fail_the_reader() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();
    for (n, isolation) in [(1, Isolation::Serializable), (2, Isolation::ReadCommitted)] {
        let key = row(16, n);
        db.put(key.clone(), bytes(0)).await.unwrap();

        let (reader, writer) = (begin(&db), begin(&db).with_isolation(isolation));
        statement(&writer).get_for_update(key.clone(), WaitPolicy::Block).await.unwrap();
        statement(&writer).put(key.clone(), bytes(1)).await.unwrap();
        assert_eq!(reader.get(key.clone()).await.unwrap(), Some(bytes(0)));
        writer.commit().await.unwrap();
        assert_eq!(reader.get(key).await.unwrap(), Some(bytes(0)), "{isolation:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_survives_a_change_of_leaseholder() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
    statement(&txn).get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    move_lease(&db).await;

    assert!(begin(&db).get_for_update(parent(), WaitPolicy::Skip).await.unwrap().skipped);
    statement(&txn).put(parent(), bytes(1)).await.unwrap();
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_lock_of_a_row_that_is_newer_than_its_statement_survives_too() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
    let query = statement(&txn);
    tokio::time::advance(std::time::Duration::from_millis(1)).await;
    db.put(parent(), bytes(5)).await.unwrap();
    assert_eq!(query.get_for_update(parent(), WaitPolicy::Block).await.unwrap().value, Some(bytes(5)));
    move_lease(&db).await;

    assert!(begin(&db).get_for_update(parent(), WaitPolicy::Skip).await.unwrap().skipped);
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_stored_lock_needs_no_reminder_and_is_free_when_the_commit_returns() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = begin(&cells.db_over(faults.clone())).with_isolation(Isolation::ReadCommitted);
    txn.store_locks();
    txn.await_release_at_end();
    statement(&txn).get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(get) if get.lock != 0)));
    move_lease(&db).await;
    assert!(begin(&db).get_for_update(parent(), WaitPolicy::Skip).await.unwrap().skipped);

    txn.commit().await.unwrap();
    assert!(!begin(&db).get_for_update(parent(), WaitPolicy::Skip).await.unwrap().skipped);
}

#[tokio::test(start_paused = true)]
async fn one_request_gets_past_thousands_of_stored_locks_of_a_dead_holder() {
    let (cells, db) = with_parent().await;
    let loader = begin(&db);
    for n in 0..3_000 {
        loader.put(row(16, n), bytes(0)).await.unwrap();
    }
    loader.commit().await.unwrap();
    let all = || Span::new(row(16, 0), row(16, 3_000));
    let locking = || ScanOptions { lock: LockStrength::Exclusive, ..Default::default() };

    let dying = Faults::new(cells.transport(), 1, 0, 0);
    let holder = begin(&cells.db_over(dying.clone())).with_isolation(Isolation::ReadCommitted);
    holder.store_locks();
    statement(&holder).scan(all(), locking()).await.unwrap();
    dying.cut.store(true, Ordering::Relaxed);

    let faults = Faults::new(cells.transport(), 2, 0, 0);
    let rival = begin(&cells.db_over(faults.clone()));
    rival.get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    let was_sent = AtomicBool::new(false);
    *faults.filter.lock() =
        Some(Box::new(move |r| !matches!(r, Request::Scan(_)) || !was_sent.swap(true, Ordering::Relaxed)));
    assert_eq!(rival.scan(all(), locking()).await.unwrap().rows.len(), 3_000);
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_was_taken_for_dead_does_not_commit_in_one_phase_elsewhere() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = begin(&cells.db_over(faults.clone())).with_isolation(Isolation::ReadCommitted);
    txn.store_locks();
    statement(&txn).get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::HeartbeatTxn(_))));
    let rival = begin(&db);
    rival.get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    rival.commit().await.unwrap();

    assert!(txn.commit().await.is_err());
    assert_eq!(db.get(row(17, 1)).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_rival_that_holds_a_lost_lock_fails_the_commit_without_a_write() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = begin(&cells.db_over(faults.clone())).with_isolation(Isolation::ReadCommitted);
    statement(&txn).get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(_))));
    move_lease(&db).await;
    let rival = begin(&db);
    rival.get_for_update(parent(), WaitPolicy::Block).await.unwrap();
    *faults.filter.lock() = None;
    tokio::time::sleep(std::time::Duration::from_millis(4 * LOCK_AGAIN_INTERVAL_MS)).await;
    rival.commit().await.unwrap();

    let ended = txn.commit().await;
    assert!(matches!(ended, Err(TxnError::Restart { .. })), "{ended:?}");
    assert_eq!(db.get(row(17, 1)).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_lost_lock_fails_every_way_to_commit() {
    // The rows that are locked, and how many of them are written.
    for (locked, written) in [(1, 1), (1, 0), (3, 1), (2_000, 2_000), (2_000, 1), (2_000, 0)] {
        let (cells, db) = with_parent().await;
        let filler = begin(&db);
        for n in 1..=locked {
            filler.put(row(16, n), bytes(0)).await.unwrap();
        }
        filler.commit().await.unwrap();

        let faults = Faults::new(cells.transport(), 1, 0, 0);
        let txn = begin(&cells.db_over(faults.clone())).with_isolation(Isolation::ReadCommitted);
        let options = ScanOptions { lock: LockStrength::Exclusive, ..Default::default() };
        let page = statement(&txn).scan(Span::new(row(16, 0), row(16, 5_000)), options).await.unwrap();
        assert_eq!(page.rows.len() as u64, locked);
        for n in 1..=written {
            txn.put(row(16, n), bytes(1)).await.unwrap();
        }

        *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(_))));
        move_lease(&db).await;
        db.put(parent(), bytes(7)).await.unwrap();
        *faults.filter.lock() = None;

        tokio::time::advance(std::time::Duration::from_millis(1)).await;
        txn.begin_statement();
        let ended = txn.commit().await;
        assert!(matches!(ended, Err(TxnError::Restart { .. })), "{locked}, {written}: {ended:?}");
        assert_eq!(db.get(parent()).await.unwrap(), Some(bytes(7)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_child_that_has_lost_its_lock_does_not_outlive_its_parent() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let child = begin(&cells.db_over(faults.clone())).with_isolation(Isolation::ReadCommitted).for_checks();
    child.begin_statement();
    child.put(row(17, 1), bytes(1)).await.unwrap();
    assert_eq!(child.hold_present(&[parent()], Hold::Prove).await.unwrap(), [true]);

    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Presence(_))));
    move_lease(&db).await;
    let remover = begin(&db);
    remover.scan(Span::new(row(17, 0), row(17, 9)), ScanOptions::default()).await.unwrap();
    remover.delete(parent()).await.unwrap();
    remover.commit().await.unwrap();
    *faults.filter.lock() = None;

    assert!(child.commit().await.is_err());
    assert_eq!(db.get(row(17, 1)).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_is_not_read_where_a_reinserted_key_hides_its_row() {
    let (_cells, db) = with_parent().await;
    for is_flushed in [false, true] {
        let txn = begin(&db).with_isolation(Isolation::RepeatableRead);
        let insert = async |key: kv::Key| {
            statement(&txn).insert(key, bytes(1), 0).await.unwrap();
            let checked = if is_flushed { txn.flush().await } else { txn.end_statement().await };
            checked.unwrap();
        };
        statement(&txn).get(row(16, 9)).await.unwrap();

        // The snapshot has never had this row.
        db.put(row(16, 2), bytes(0)).await.unwrap();
        for key in [parent(), row(16, 2)] {
            let other = begin(&db);
            other.delete(key).await.unwrap();
            other.commit().await.unwrap();
        }
        insert(row(16, 2)).await;
        assert!(statement(&txn).get(parent()).await.unwrap().is_some());

        insert(parent()).await;
        assert!(matches!(statement(&txn).get(parent()).await, Err(TxnError::SnapshotTooOld { .. })));
        txn.rollback().await;
        db.put(parent(), bytes(0)).await.unwrap();
    }
}

struct GivenClocks(ClockBounds);

impl RouterClocks for GivenClocks {
    fn bounds_at(&self, _: tokio::time::Instant) -> BoxFuture<'_, ClockBounds> {
        Box::pin(std::future::ready(self.0))
    }
}

#[tokio::test(start_paused = true)]
async fn a_fixed_snapshot_follows_the_commits_that_the_clocks_of_the_routers_had_reached() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();

    // Each case gives the rows that are written, whether the lower and the upper bound cover them, and the value that is then read.
    for (written, covers, expected) in [
        (&[2][..], [false, false], Some(0)),
        (&[2], [false, true], Some(1)),
        (&[1, 2], [false, true], Some(0)),
        (&[1, 2], [true, true], None),
    ] {
        for n in [1, 2] {
            db.put(row(16, n), bytes(0)).await.unwrap();
        }
        widen_uncertainty(&db, row(16, 3)).await;
        let txn = begin(&db).with_isolation(Isolation::RepeatableRead);
        statement(&txn).get(row(16, 1)).await.unwrap();
        for n in written {
            db.put(row(16, *n), bytes(1)).await.unwrap();
        }

        let [lower, upper] = covers
            .map(|is_covered| if is_covered { db.clock().now().to_timestamp() } else { Timestamp::ZERO });
        txn.keep_uncertainty(&Arc::new(GivenClocks(ClockBounds { lower, upper })));
        let read = statement(&txn).get(row(16, 2)).await;
        assert_eq!(read.ok().flatten(), expected.map(bytes), "{written:?} {covers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn read_committed_fails_instead_of_missing_a_commit_after_rows_were_sent() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();

    for is_of_routine in [false, true] {
        widen_uncertainty(&db, row(16, 3)).await;
        let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
        let reading = statement(&txn);
        reading.get(row(16, 1)).await.unwrap();
        if is_of_routine {
            txn.forbid_restart();
        } else {
            txn.show_snapshot().unwrap();
        }
        for n in [1, 2] {
            db.put(row(16, n), bytes(1)).await.unwrap();
        }

        let ahead = db.clock().now().to_timestamp();
        txn.keep_uncertainty(&Arc::new(GivenClocks(ClockBounds { lower: ahead, upper: ahead })));
        assert!(matches!(reading.get(row(16, 2)).await, Err(TxnError::SnapshotTooOld { .. })));
    }
}

#[tokio::test(start_paused = true)]
async fn read_committed_passes_a_silent_router_before_rows_are_sent() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();
    let set_both = async |value| {
        for n in [1, 2] {
            db.put(row(16, n), bytes(value)).await.unwrap();
        }
    };
    set_both(0).await;
    widen_uncertainty(&db, row(16, 3)).await;
    let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
    txn.keep_uncertainty(&Arc::new(GivenClocks(ClockBounds {
        lower: Timestamp::MAX,
        upper: Timestamp::MAX,
    })));
    let reading = statement(&txn);
    reading.get(row(16, 1)).await.unwrap();

    set_both(1).await;
    let restart = txn.pass_faster_clocks().await.unwrap_err();
    txn.restart_statement(restart).await.unwrap();
    assert_eq!(reading.get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    txn.pass_faster_clocks().await.unwrap();
    txn.show_snapshot().unwrap();

    set_both(2).await;
    assert_eq!(reading.get(row(16, 2)).await.unwrap(), Some(bytes(1)));
}

#[tokio::test(start_paused = true)]
async fn no_uncertain_value_moves_an_exported_snapshot() {
    let cells = Cells::start(&[16], 250_000_000).await;
    let db = cells.db();
    widen_uncertainty(&db, row(16, 3)).await;
    let txn = begin(&db).with_isolation(Isolation::RepeatableRead);
    statement(&txn).get(row(16, 1)).await.unwrap();
    db.put(row(16, 2), bytes(1)).await.unwrap();

    let bounds = ClockBounds { lower: Timestamp::ZERO, upper: db.clock().now().to_timestamp() };
    txn.keep_uncertainty(&Arc::new(GivenClocks(bounds)));
    let exported = statement(&txn).settle_reads().await.unwrap();
    assert_eq!(statement(&txn).get(row(16, 2)).await.unwrap(), Some(bytes(1)));
    assert_eq!(statement(&txn).settle_reads().await.unwrap(), exported);
}
