//! Who gets a row: locks after a newer version, SKIP LOCKED, and locks that were lost.

use crate::{
    bytes,
    cells::split,
    faults::Faults,
    presence::{begin, parent, with_parent},
    row,
};
use kv::{
    Key, Request, Span,
    mvcc::LockStrength,
    request::{AdminTransferLease, Ingest, WaitPolicy},
};
use txn::{ScanOptions, TxnError};

fn skipping(keys_max: u64) -> ScanOptions {
    ScanOptions { lock: LockStrength::Exclusive, wait: WaitPolicy::Skip, keys_max, ..Default::default() }
}

#[tokio::test(start_paused = true)]
async fn a_locking_read_that_meets_a_newer_version_keeps_its_turn_while_its_statement_restarts() {
    let (_cells, db) = with_parent().await;
    let far = begin(&db);
    far.get(parent()).await.unwrap();
    db.put(parent(), bytes(1)).await.unwrap();
    let error = far.get_for_update(parent(), WaitPolicy::Block).await.unwrap_err();

    assert!(begin(&db).get_for_update(parent(), WaitPolicy::Skip).await.unwrap().skipped);
    far.restart_statement(error).await.unwrap();
    assert_eq!(far.get_for_update(parent(), WaitPolicy::Block).await.unwrap().value, Some(bytes(1)));
}

#[tokio::test(start_paused = true)]
async fn a_worker_gets_the_first_free_candidates_in_its_own_order_and_proves_only_those() {
    let (_cells, db) = with_parent().await;
    split(&db, row(16, 100)).await;
    let keys = [101, 3, 102, 2, 103, 1].map(|n| row(16, n));
    for key in &keys {
        db.put(key.clone(), bytes(0)).await.unwrap();
    }
    let (worker, other) = (begin(&db), begin(&db));
    other.get_for_update(row(16, 101), WaitPolicy::Block).await.unwrap();
    db.put(row(16, 3), bytes(1)).await.unwrap();

    let options = ScanOptions { skips_newer: true, ..skipping(2) };
    let pages = worker.scan_many(&keys.map(Span::point), options).await.unwrap();
    let got: Vec<Key> = pages.into_iter().flat_map(|page| page.rows).map(|row| row.key).collect();
    assert_eq!(got, [row(16, 102), row(16, 2)]);

    assert!(!other.get_for_update(row(16, 103), WaitPolicy::Skip).await.unwrap().skipped);
    other.delete(row(16, 101)).await.unwrap();
    other.commit().await.unwrap();
    worker.refresh("it moves").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_committed_row_is_not_skipped_while_its_intent_is_unresolved() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::ResolveIntent(_))));
    let producer = begin(&cells.db_over(faults));
    for domicile in [16, 17] {
        producer.put(row(domicile, 5), bytes(5)).await.unwrap();
    }
    producer.commit().await.unwrap();

    let page = begin(&db).scan(Span::new(row(17, 0), row(17, 9)), skipping(0)).await.unwrap();
    assert_eq!(page.rows.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_insert_that_has_lost_its_lock_does_not_overwrite_what_an_index_fill_has_put_below_it() {
    let (cells, db) = with_parent().await;
    let filled_at = db.clock().now().to_timestamp();
    tokio::time::advance(std::time::Duration::from_millis(10)).await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = begin(&cells.db_over(faults.clone()));
    txn.insert(row(16, 2), bytes(1), 0).await.unwrap();
    txn.end_statement().await.unwrap();

    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(_))));
    for target_store in [1, 2] {
        let transfer = AdminTransferLease { key: parent(), target_store };
        db.send(vec![Request::AdminTransferLease(transfer)], 30_000).await.unwrap();
    }
    let block = Ingest::new(std::iter::once((&row(16, 2), &bytes(2))), filled_at).unwrap();
    assert!(db.ingest(block, filled_at).await.unwrap().is_empty());

    *faults.filter.lock() = None;
    let ended = txn.commit().await;
    assert!(matches!(ended, Err(TxnError::Aborted { .. })), "{ended:?}");
    assert_eq!(db.get(row(16, 2)).await.unwrap(), Some(bytes(2)));
}
