//! Shared locks against real cells: upgrades, circles, dead holders and leases that move.

use crate::{
    faults::Faults,
    presence::{begin, parent, with_parent},
    row,
};
use kv::{
    Key, Request,
    mvcc::LockStrength::{self, Exclusive, KeyShare, NoKeyUpdate, Share},
    request::{AdminTransferLease, WaitPolicy},
};
use std::{sync::atomic::Ordering, time::Duration};
use txn::{Hold, Isolation, Transaction, TxnError, TxnOptions, Values};

async fn lock(txn: &Transaction, key: Key, strength: LockStrength) -> Result<(), TxnError> {
    txn.lock_many(&[key], Values::None, strength, WaitPolicy::Block).await.map(drop)
}

async fn is_granted(txn: &Transaction, key: Key, strength: LockStrength) -> bool {
    !txn.lock_many(&[key], Values::None, strength, WaitPolicy::Skip).await.unwrap()[0].skipped
}

#[tokio::test]
async fn every_lock_is_exclusive_until_weak_ones_are_allowed() {
    let (_cells, db) = with_parent().await;
    let holder = db.begin(TxnOptions::default());
    lock(&holder, parent(), KeyShare).await.unwrap();
    assert!(!is_granted(&begin(&db), parent(), KeyShare).await);
}

#[tokio::test]
async fn of_two_sharers_that_upgrade_the_younger_dies_though_a_third_holds_on() {
    let (_cells, db) = with_parent().await;
    let [idle, old, young] = [(); 3].map(|()| begin(&db));
    for txn in [&idle, &old, &young] {
        lock(txn, parent(), Share).await.unwrap();
    }

    let dies = async {
        let result = lock(&young, parent(), NoKeyUpdate).await;
        young.rollback().await;
        idle.rollback().await;
        result
    };
    let (survivor, victim) = tokio::join!(lock(&old, parent(), NoKeyUpdate), dies);
    assert!(matches!(victim, Err(TxnError::Deadlock { .. })), "{victim:?}");
    survivor.unwrap();
}

/// Takes as long as a heartbeat's expiry.
#[tokio::test]
async fn shared_locks_of_a_dead_coordinator_are_freed_by_waiting_and_by_skipping() {
    let (cells, db) = with_parent().await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let dying = cells.db_over(faults.clone());
    let holders = [(); 3].map(|()| begin(&dying));
    for txn in &holders {
        lock(txn, parent(), KeyShare).await.unwrap();
        lock(txn, row(17, 1), Share).await.unwrap();
    }
    faults.cut.store(true, Ordering::Relaxed);

    let freed = async {
        lock(&begin(&db), parent(), Exclusive).await.unwrap();
        let mut looks = tokio::time::interval(Duration::from_millis(50));
        while !is_granted(&begin(&db), row(17, 1), Exclusive).await {
            looks.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), freed).await.expect("the locks stay");
}

#[tokio::test]
async fn locks_keep_their_strength_when_the_lease_moves() {
    let (_cells, db) = with_parent().await;
    let holder = begin(&db);
    holder.hold_present(&[parent()], Hold::Lock).await.unwrap();
    lock(&holder, row(16, 2), Share).await.unwrap();
    for target_store in [1, 2] {
        let transfer = AdminTransferLease { key: parent(), target_store };
        db.send(vec![Request::AdminTransferLease(transfer)], 30_000).await.unwrap();
    }

    let other = begin(&db);
    assert!(!is_granted(&other, parent(), Exclusive).await);
    assert!(is_granted(&other, parent(), NoKeyUpdate).await);
    assert!(!is_granted(&other, row(16, 2), NoKeyUpdate).await);
    assert!(is_granted(&other, row(16, 2), Share).await);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_returns_an_upgraded_lock_to_its_earlier_strength() {
    let (_cells, db) = with_parent().await;
    let outwaits = async |strength| {
        let other = begin(&db);
        other.set_lock_timeout_ms(500);
        let is_granted = lock(&other, parent(), strength).await.is_ok();
        other.rollback().await;
        is_granted
    };

    // The locks of the weaker level are stored.
    for level in [Isolation::Serializable, Isolation::ReadCommitted] {
        let txn = begin(&db).with_isolation(level).for_checks();
        txn.store_locks();
        txn.allow_weakening();
        lock(&txn, parent(), KeyShare).await.unwrap();
        let outer = txn.savepoint();
        lock(&txn, parent(), Share).await.unwrap();
        let inner = txn.savepoint();
        lock(&txn, parent(), Exclusive).await.unwrap();
        txn.delete(parent()).await.unwrap();
        txn.flush().await.unwrap();
        assert!(!outwaits(KeyShare).await, "{level:?}");

        txn.rollback_to(inner).unwrap();
        assert_eq!([outwaits(Share).await, outwaits(NoKeyUpdate).await], [true, false], "{level:?}");
        txn.rollback_to(outer).unwrap();
        assert_eq!([outwaits(NoKeyUpdate).await, outwaits(Exclusive).await], [true, false], "{level:?}");
        txn.rollback().await;
    }
}
