//! Savepoints and cursors against real cells: what they keep, free and prove.

use crate::{
    bytes,
    presence::{begin, parent, with_parent},
    row,
};
use kv::{Span, mvcc::LockStrength, request::WaitPolicy};
use txn::{Db, ScanOptions, TxnError};

/// The rows up to 6 that another transaction cannot lock.
async fn locked_rows(db: &Db) -> Vec<u64> {
    let mut locked = Vec::new();
    for n in 1..=6 {
        let other = begin(db);
        other.set_lock_timeout_ms(500);
        match other.get_for_update(row(16, n), WaitPolicy::Block).await {
            Err(TxnError::LockTimeout { .. }) => locked.push(n),
            granted => drop(granted.unwrap()),
        }
    }
    locked
}

#[tokio::test(start_paused = true)]
async fn a_rollback_frees_the_locks_since_its_savepoint_and_no_others() {
    let (_cells, db) = with_parent().await;
    db.put(row(16, 3), bytes(0)).await.unwrap();
    let txn = begin(&db);
    txn.get_for_update(row(16, 1), WaitPolicy::Block).await.unwrap();
    txn.put(row(16, 2), bytes(2)).await.unwrap();

    let outer = txn.savepoint();
    txn.flush().await.unwrap();
    let locking = ScanOptions { lock: LockStrength::Exclusive, ..Default::default() };
    txn.scan(Span::new(row(16, 0), row(16, 4)), locking).await.unwrap();
    let inner = txn.savepoint();
    for n in [1, 2, 4] {
        txn.delete(row(16, n)).await.unwrap();
    }
    txn.flush().await.unwrap();
    txn.get_many_for_update(&[row(16, 5), row(16, 6)], WaitPolicy::Block).await.unwrap();
    txn.release(inner);
    assert_eq!(locked_rows(&db).await, [1, 2, 3, 4, 5, 6]);

    txn.rollback_to(outer).unwrap();
    txn.get_for_update(row(16, 6), WaitPolicy::Block).await.unwrap();
    assert_eq!(locked_rows(&db).await, [1, 2, 6]);
    txn.rollback_to(outer).unwrap();
    assert_eq!(locked_rows(&db).await, [1, 2]);

    txn.commit().await.unwrap();
    assert_eq!(
        begin(&db).get_many(&[row(16, 1), row(16, 2)]).await.unwrap(),
        [Some(bytes(0)), Some(bytes(2))]
    );
}

#[tokio::test(start_paused = true)]
async fn cursors_and_savepoints_keep_their_value_of_a_row_that_is_written_again_and_again() {
    let (_cells, db) = with_parent().await;
    for flush_every in [1, 7, 30] {
        let txn = begin(&db);
        let overwrite = async |values: std::ops::RangeInclusive<i64>| {
            for n in values {
                txn.begin_statement();
                txn.put(parent(), bytes(n)).await.unwrap();
                if n % flush_every == 0 {
                    txn.flush().await.unwrap();
                }
            }
        };
        overwrite(1..=10).await;
        let cursor = txn.cursor();
        overwrite(11..=20).await;
        let savepoint = txn.savepoint();
        overwrite(21..=30).await;

        assert_eq!(txn.get(parent()).await.unwrap(), Some(bytes(29)));
        assert_eq!(cursor.get(parent()).await.unwrap(), Some(bytes(10)));
        txn.rollback_to(savepoint).unwrap();
        txn.commit().await.unwrap();
        assert_eq!(db.get(parent()).await.unwrap(), Some(bytes(20)));
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_cursor_reads_during_another_statement_is_proved_after_its_restart() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db);
    let cursor = txn.open_cursor(None);
    txn.begin_statement();
    cursor.get(parent()).await.unwrap();
    txn.restart_statement(txn.retry("another attempt")).await.unwrap();

    db.put(parent(), bytes(1)).await.unwrap();
    assert!(matches!(txn.refresh("it moves").await, Err(TxnError::Restart { .. })));
}

#[tokio::test(start_paused = true)]
async fn the_key_that_has_failed_a_flush_counts_as_read() {
    let (_cells, db) = with_parent().await;
    let (txn, later) = (begin(&db), begin(&db));
    later.put(row(16, 2), bytes(2)).await.unwrap();
    let written_at = later.commit().await.unwrap().commit_ts;

    let savepoint = txn.savepoint();
    txn.insert(row(16, 2), bytes(0), 7).await.unwrap();
    assert!(matches!(txn.flush().await, Err(TxnError::ConditionFailed { tag: 7, .. })));
    txn.rollback_to(savepoint).unwrap();
    assert!(txn.read_ts() >= written_at);

    db.run(Default::default(), |other| async move { other.delete(row(16, 2)).await }).await.unwrap();
    assert!(matches!(txn.refresh("it moves").await, Err(TxnError::Restart { .. })));
}
