//! Transactions that stay open: where their late writes commit, what garbage collection does to them, and that they are freed.

use crate::{
    bytes,
    cells::Cells,
    faults::Faults,
    presence::{begin, parent, with_parent},
    row, wait_for,
    weak::statement,
};
use futures::future::BoxFuture;
use kv::{Request, Span, request::WaitPolicy};
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};
use tokio::time::{Duration, sleep};
use txn::{Isolation, Recheck, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// A recheck with a fixed answer. Its handle, which no real one may own, has a destructor that locks the transaction's state.
struct FixedRecheck {
    holds: bool,
    _handle: Option<Transaction>,
}

impl Recheck for FixedRecheck {
    fn holds(&self, _: Transaction) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(self.holds))
    }
}

#[tokio::test(start_paused = true)]
async fn no_recheck_is_dropped_under_the_lock_of_its_transaction() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
    let add = |bytes| {
        txn.add_recheck(Arc::new(FixedRecheck { holds: true, _handle: Some(statement(&txn)) }), bytes)
    };

    let savepoint = txn.savepoint();
    add(0);
    txn.rollback_to(savepoint).unwrap();
    add(0);
    txn.restart_statement(txn.retry("the test asks for it")).await.unwrap();
    // This one exceeds the memory for rechecks.
    add(1 << 30);

    assert_eq!(db.counts().in_memory(), 1);
    drop(txn);
    assert_eq!(db.counts().in_memory(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_late_write_is_missing_from_the_past_and_needs_one_attempt_to_commit() {
    let (cells, db) = with_parent().await;
    for level in [Isolation::Serializable, Isolation::RepeatableRead, Isolation::ReadCommitted] {
        // The read is in the range of the write, or in another one.
        for read in [row(16, 2), row(17, 2)] {
            db.put(parent(), bytes(0)).await.unwrap();
            sleep(SECOND / 10).await;
            let faults = Faults::new(cells.transport(), 1, 0, 0);
            let txn = begin(&cells.db_over(faults.clone())).with_isolation(level);
            statement(&txn).get(parent()).await.unwrap();
            statement(&txn).get(read).await.unwrap();

            sleep(SECOND / 10).await;
            let before = db.clock().now().to_timestamp();
            sleep(SECOND / 2).await;
            let attempts = Arc::new(AtomicUsize::new(0));
            let counted = attempts.clone();
            *faults.filter.lock() = Some(Box::new(move |request| {
                counted.fetch_add(usize::from(matches!(request, Request::EndTxn(_))), Ordering::Relaxed);
                true
            }));
            statement(&txn).delete(parent()).await.unwrap();
            txn.commit().await.unwrap();

            let past = db.begin(TxnOptions { start: Some(before), ..Default::default() });
            assert_eq!(past.get(parent()).await.unwrap(), Some(bytes(0)), "{level:?}");
            assert_eq!(attempts.load(Ordering::Relaxed), 1, "{level:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_late_write_fails_over_a_read_that_was_overwritten_long_before() {
    let (_cells, db) = with_parent().await;
    sleep(SECOND).await;
    let (reader, early_writer, late_writer) = (begin(&db), begin(&db), begin(&db));
    for txn in [&reader, &early_writer, &late_writer] {
        statement(txn).get(parent()).await.unwrap();
    }
    sleep(SECOND / 100).await;
    db.put(parent(), bytes(1)).await.unwrap();
    statement(&early_writer).put(row(16, 2), bytes(1)).await.unwrap();

    sleep(SECOND / 2).await;
    statement(&late_writer).put(row(16, 3), bytes(1)).await.unwrap();
    for txn in [&reader, &early_writer] {
        assert_eq!(statement(txn).get(parent()).await.unwrap(), Some(bytes(0)));
        txn.commit().await.unwrap();
    }
    assert_eq!(late_writer.commit().await.unwrap_err().kind(), TxnErrorKind::Restart);
}

#[tokio::test(start_paused = true)]
async fn a_weak_transaction_outlasts_garbage_collection() {
    let cells = Cells::start_configured(&[16], 0, |config| config.collect_after = 3 * MINUTE).await;
    let db = cells.db();
    let children = |n: u64| Span::new(row(16, 100 * n), row(16, 100 * n + 9));

    // Each locks a row. It may write that row, and may search for children, with a recheck that has this answer.
    let (mut open, cases) =
        (Vec::new(), [(false, None), (true, None), (true, Some(true)), (true, Some(false))]);
    for (n, (writes, recheck)) in (1..).zip(cases) {
        let txn = begin(&db).with_isolation(Isolation::ReadCommitted);
        txn.store_locks();
        statement(&txn).get_for_update(row(16, n), WaitPolicy::Block).await.unwrap();
        if writes {
            txn.put(row(16, n), bytes(1)).await.unwrap();
        }
        if let Some(holds) = recheck {
            txn.add_recheck(Arc::new(FixedRecheck { holds, _handle: None }), 0);
            txn.clone().for_checks().for_search().scan(children(n), ScanOptions::default()).await.unwrap();
            db.put(children(n).start, bytes(1)).await.unwrap();
        }
        open.push((txn, recheck != Some(false)));
    }

    let reader = db.begin(TxnOptions { start: Some(db.clock().now().to_timestamp()), ..Default::default() });
    for value in [1, 2] {
        sleep(SECOND).await;
        db.put(row(16, 50), bytes(value)).await.unwrap();
    }
    sleep(5 * MINUTE + 10 * SECOND).await;
    assert!(matches!(reader.get(row(16, 50)).await, Err(TxnError::BelowCollection { .. })));
    drop(reader);

    for (txn, commits) in open {
        txn.begin_statement();
        let failure = txn.commit().await.err().map(|error| error.kind());
        assert_eq!(failure, (!commits).then_some(TxnErrorKind::Restart));
    }
    wait_for("all transactions to be freed", || db.counts().in_memory() == 0).await;
}
