//! Large statements: their writes travel as blocks, and are sent while the statement goes on.

use crate::{
    bytes,
    cells::{Cells, split},
    number,
    presence::begin,
    row,
};
use kv::{Bytes, Span, mvcc::LockStrength, request::WaitPolicy};
use std::ops::Range;
use txn::{BlockLimits, Db, ScanOptions, Transaction, TxnError};

/// It keeps about 700 writes for one phase.
fn db_of(cells: &Cells) -> Db {
    let db = cells.db();
    db.set_block_limits(BlockLimits { writes_min: 20, flush_bytes: 10_000, held_bytes: 40_000 });
    db
}

async fn insert(txn: &Transaction, rows: impl Iterator<Item = u64>) -> Result<(), TxnError> {
    txn.begin_statement();
    for n in rows {
        txn.insert(row(16, n), bytes(1), n).await?;
    }
    Ok(())
}

async fn put(txn: &Transaction, rows: Range<u64>, value: Bytes) {
    txn.begin_statement();
    for n in rows {
        txn.put(row(16, n), value.clone()).await.unwrap();
    }
}

async fn sum(txn: &Transaction) -> i64 {
    txn.begin_statement();
    let page = txn.scan(Span::new(row(16, 0), row(16, 1 << 20)), ScanOptions::default()).await.unwrap();
    page.rows.into_iter().map(|row| number(Some(row.value))).sum()
}

#[tokio::test(start_paused = true)]
async fn a_packed_buffer_answers_reads_and_commits_in_one_phase() {
    let cells = Cells::start(&[16], 0).await;
    let db = db_of(&cells);
    assert_eq!(sum(&begin(&db)).await, 0);

    let txn = begin(&db);
    put(&txn, 0..500, bytes(2)).await;
    txn.end_statement().await.unwrap();
    txn.begin_statement();
    assert_eq!(txn.get(row(16, 499)).await.unwrap(), Some(bytes(2)));

    assert!(txn.commit().await.unwrap().one_phase);
    assert_eq!(sum(&begin(&db)).await, 1_000);
}

#[tokio::test(start_paused = true)]
async fn many_writes_leave_before_the_commit_unless_one_batch_can_commit_them() {
    let cells = Cells::start(&[16, 17], 0).await;
    let txn = begin(&db_of(&cells));
    put(&txn, 0..5, bytes(1)).await;
    assert!(!txn.must_flush_before_commit(true), "few writes take no time");

    put(&txn, 5..300, bytes(1)).await;
    assert!(!txn.must_flush_before_commit(false));
    assert!(txn.must_flush_before_commit(true));

    txn.put(row(17, 0), bytes(1)).await.unwrap();
    assert!(txn.must_flush_before_commit(false));
    txn.flush().await.unwrap();
    assert!(!txn.must_flush_before_commit(true));
    assert_eq!(txn.commit().await.unwrap().domiciles, 2);
}

#[tokio::test(start_paused = true)]
async fn a_load_in_any_order_survives_a_split_and_a_rollback_during_a_flush() {
    let cells = Cells::start(&[16], 0).await;
    let db = db_of(&cells);
    let txn = begin(&db);
    insert(&txn, (0..4_000).map(|n| n * 997 % 4_000)).await.unwrap();
    txn.end_statement().await.unwrap();
    split(&db, row(16, 2_001)).await;

    let savepoint = txn.savepoint();
    put(&txn, 3_500..4_500, bytes(7)).await;
    txn.rollback_to(savepoint).unwrap();
    put(&txn, 1_900..2_100, bytes(2)).await;
    assert_eq!(sum(&txn).await, 4_200);

    txn.commit().await.unwrap();
    assert_eq!(sum(&begin(&db)).await, 4_200);
}

#[tokio::test(start_paused = true)]
async fn a_duplicate_is_named_wherever_its_twin_lies() {
    let cells = Cells::start(&[16], 0).await;
    let db = db_of(&cells);
    db.put(row(16, 9_000), bytes(1)).await.unwrap();

    for (before, twin, after) in
        [(100, 9_000, 0), (100, 7, 0), (100, 9_000, 2_000), (2_000, 7, 0), (2_000, 7, 500)]
    {
        let txn = begin(&db);
        let load = async {
            insert(&txn, (0..before).chain([twin]).chain(before..before + after)).await?;
            txn.commit().await
        };
        let error = load.await.unwrap_err();
        assert!(matches!(error, TxnError::ConditionFailed { tag, .. } if tag == twin), "{error}");

        txn.rollback().await;
        assert_eq!(sum(&begin(&db)).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_flush_whose_command_would_be_too_large_is_halved() {
    let cells = Cells::start(&[16], 0).await;
    let txn = begin(&cells.db());
    let rows = 0..1 + (cell::evaluate::COMMAND_BYTES_MAX >> 23) as u64;
    put(&txn, rows.clone(), vec![0; 1 << 23].into()).await;

    // Each intent keeps its large value beside the small one.
    txn.savepoint();
    put(&txn, rows.clone(), bytes(1)).await;
    assert_eq!(sum(&txn).await, rows.end as i64);
}

#[tokio::test(start_paused = true)]
async fn rows_are_locked_together_only_if_all_are_free_and_unchanged() {
    let cells = Cells::start(&[16], 0).await;
    let db = db_of(&cells);
    split(&db, row(16, 350)).await;
    let (reader, other) = (begin(&db), begin(&db));
    assert_eq!(sum(&reader).await, 0);

    db.put(row(16, 50), bytes(1)).await.unwrap();
    other.get_for_update(row(16, 150), WaitPolicy::Block).await.unwrap();
    put(&other, 250..251, bytes(1)).await;
    other.flush().await.unwrap();
    for first in [0, 100, 200, 300] {
        let keys = (first..first + 100).filter(|n| *n != 333).map(|n| row(16, n)).collect();
        assert_eq!(reader.lock_unchanged(keys, LockStrength::Exclusive).await.unwrap(), first == 300);
    }

    split(&db, row(16, 370)).await;
    for (n, is_free) in [(49, true), (300, false), (333, true), (369, false), (370, false)] {
        assert_eq!(
            begin(&db).get_for_update(row(16, n), WaitPolicy::Error).await.is_ok(),
            is_free,
            "row {n}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_transaction_does_not_wait_for_its_flush_to_free_its_locks() {
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db();
    db.set_block_limits(BlockLimits { writes_min: 1, flush_bytes: 100, held_bytes: 100 });
    let (blocker, txn) = (begin(&db), begin(&db));
    blocker.get_for_update(row(16, 2), WaitPolicy::Block).await.unwrap();
    txn.get_for_update(row(16, 1), WaitPolicy::Block).await.unwrap();
    put(&txn, 2..3, vec![0; 1_000].into()).await;
    drop(txn);

    let next = begin(&db);
    next.set_lock_timeout_ms(3_000);
    next.get_for_update(row(16, 1), WaitPolicy::Block).await.unwrap();
    blocker.commit().await.unwrap();
    assert_eq!(db.get(row(16, 2)).await.unwrap(), None);
}
