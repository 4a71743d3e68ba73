//! Locks that are stored only if their transaction lasts: what they spare, and that no holder commits after a rival has had one.

use crate::{
    bytes,
    cells::Cells,
    faults::Faults,
    presence::{begin, parent, with_parent},
    row,
};
use kv::{
    Key, Request, Timestamp,
    mvcc::LockStrength,
    request::{AdminTransferLease, RangeInfo, WaitPolicy},
    transaction::LOCK_AGAIN_INTERVAL_MS,
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use txn::{Db, Isolation, Transaction, TxnErrorKind, Values};

pub fn holder(db: &Db) -> Transaction {
    let txn = begin(db).with_isolation(Isolation::ReadCommitted);
    txn.store_locks();
    txn.store_locks_later();
    txn
}

pub async fn lock(txn: &Transaction, key: Key) {
    txn.begin_statement();
    txn.clone().at_snapshot(Timestamp::ZERO).get_for_update(key, WaitPolicy::Block).await.unwrap();
    txn.fix_snapshot();
}

async fn range_info(db: &Db) -> kv::reply::RangeInfoReply {
    let mut reply = db.send(vec![Request::RangeInfo(RangeInfo { key: parent() })], 30_000).await.unwrap();
    let Some(kv::Reply::RangeInfo(info)) = reply.replies.pop().unwrap().reply else {
        panic!("no range info")
    };
    info
}

pub async fn move_lease_once(db: &Db) {
    let target_store = range_info(db).await.lease.unwrap().store_id % 3 + 1;
    let transfer = AdminTransferLease { key: parent(), target_store };
    db.send(vec![Request::AdminTransferLease(transfer)], 30_000).await.unwrap();
}

/// A holder of `parent()`, whose requests for locks no longer get through.
async fn silenced_holder(cells: &Cells, locked_for: Duration) -> (Transaction, Arc<Faults>) {
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = holder(&cells.db_over(faults.clone()));
    lock(&txn, parent()).await;
    tokio::time::sleep(locked_for).await;
    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(get) if get.lock != 0)));
    (txn, faults)
}

pub async fn is_locked(db: &Db) -> bool {
    let rival = begin(db);
    let got = rival.get_for_update(parent(), WaitPolicy::Skip).await.unwrap();
    rival.commit().await.unwrap();
    got.skipped
}

#[tokio::test(start_paused = true)]
async fn a_short_transaction_replicates_its_locks_together_or_not_at_all() {
    const ROWS: u64 = 20;
    let (_cells, db) = with_parent().await;
    let before = range_info(&db).await.applied_index;

    let txn = holder(&db);
    for n in 100..100 + ROWS {
        lock(&txn, row(16, n)).await;
        if n % 2 == 0 {
            txn.delete(row(16, n)).await.unwrap();
        }
    }
    txn.await_release_at_end();
    txn.commit().await.unwrap();

    // The locks of the rows that are not written, the commit, the release, and perhaps an extension of the lease.
    let commands = range_info(&db).await.applied_index - before;
    assert!(commands <= 4, "{commands} commands for {ROWS} locks");
}

#[tokio::test(start_paused = true)]
async fn the_lock_of_a_written_row_needs_a_clean_up_only_if_it_was_stored() {
    let (cells, db) = with_parent().await;
    for case in ["deferred", "stored by a reminder", "stored under a savepoint"] {
        let faults = Faults::new(cells.transport(), 1, 0, 0);
        let resolutions = Arc::new(AtomicUsize::new(0));
        let counter = resolutions.clone();
        *faults.filter.lock() = Some(Box::new(move |request| {
            counter.fetch_add(usize::from(matches!(request, Request::ResolveIntent(_))), Ordering::Relaxed);
            true
        }));

        let txn = holder(&cells.db_over(faults));
        lock(&txn, parent()).await;
        if case == "stored by a reminder" {
            tokio::time::sleep(Duration::from_millis(3 * LOCK_AGAIN_INTERVAL_MS)).await;
        } else if case == "stored under a savepoint" {
            txn.savepoint();
        }
        lock(&txn, parent()).await;
        txn.delete(parent()).await.unwrap();
        txn.await_release_at_end();
        assert!(txn.commit().await.unwrap().one_phase, "{case}");

        assert_eq!(resolutions.load(Ordering::Relaxed) == 0, case == "deferred", "{case}");
        assert!(!is_locked(&db).await, "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_that_lasts_is_stored_and_then_needs_no_reminder() {
    let (cells, db) = with_parent().await;
    let (txn, _faults) = silenced_holder(&cells, Duration::from_millis(3 * LOCK_AGAIN_INTERVAL_MS)).await;
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    move_lease_once(&db).await;
    assert!(is_locked(&db).await);
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_lock_in_another_region_is_stored_at_once() {
    let (cells, db) = with_parent().await;
    let region = format!("r{}", range_info(&db).await.lease.unwrap().store_id % 3 + 1);
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let txn = holder(&cells.db_in(&region, faults.clone()));
    lock(&txn, parent()).await;
    *faults.filter.lock() = Some(Box::new(|r| !matches!(r, Request::Get(get) if get.lock != 0)));
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    move_lease_once(&db).await;
    assert!(is_locked(&db).await);
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_key_that_was_absent_under_key_share_may_be_inserted_meanwhile() {
    let (_cells, db) = with_parent().await;
    let (txn, absent) = (holder(&db), [row(16, 50)]);
    txn.begin_statement();
    let reader = txn.clone().at_snapshot(Timestamp::ZERO);
    reader.lock_many(&absent, Values::All, LockStrength::KeyShare, WaitPolicy::Block).await.unwrap();
    txn.fix_snapshot();
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    let inserter = begin(&db);
    inserter.put(row(16, 50), bytes(1)).await.unwrap();
    inserter.flush().await.unwrap();
    txn.commit().await.unwrap();
    inserter.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_next_leaseholder_stores_a_deferred_lock_before_any_rival_gets_it() {
    let (_cells, db) = with_parent().await;
    let txn = holder(&db);
    lock(&txn, parent()).await;
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    move_lease_once(&db).await;
    assert!(is_locked(&db).await);
    txn.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_holder_does_not_commit_after_a_rival_has_had_its_lock_and_left_no_trace() {
    for writes_the_row in [false, true] {
        let (cells, db) = with_parent().await;
        let (txn, faults) = silenced_holder(&cells, Duration::ZERO).await;
        if writes_the_row {
            txn.delete(parent()).await.unwrap();
        } else {
            txn.put(row(17, 1), bytes(1)).await.unwrap();
        }

        move_lease_once(&db).await;
        assert!(!is_locked(&db).await, "the lock is lost");
        *faults.filter.lock() = None;

        assert_eq!(txn.commit().await.unwrap_err().kind(), TxnErrorKind::Restart);
        assert_eq!(db.get(parent()).await.unwrap(), Some(bytes(0)));
        assert_eq!(db.get(row(17, 1)).await.unwrap(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn lease_transfers_hand_a_lock_over_without_its_holder() {
    let (cells, db) = with_parent().await;
    cells.allow_lock_handover();
    let (txn, faults) = silenced_holder(&cells, Duration::ZERO).await;
    txn.put(row(17, 1), bytes(1)).await.unwrap();

    for _ in 0..3 {
        move_lease_once(&db).await;
        assert!(is_locked(&db).await);
    }
    *faults.filter.lock() = None;
    txn.await_release_at_end();
    txn.commit().await.unwrap();
    assert!(!is_locked(&db).await);
}

#[tokio::test(start_paused = true)]
async fn a_lease_transfer_hands_over_the_locks_of_a_long_scan() {
    let (cells, db) = with_parent().await;
    cells.allow_lock_handover();
    let writer = begin(&db);
    for n in 100..500 {
        writer.put(row(16, n), bytes(0)).await.unwrap();
    }
    writer.commit().await.unwrap();

    let rows = kv::Span::new(row(16, 100), row(16, 500));
    let locking =
        txn::ScanOptions { lock: LockStrength::Exclusive, wait: WaitPolicy::Skip, ..Default::default() };
    let (txn, rival) = (begin(&db), begin(&db));
    assert_eq!(txn.scan(rows.clone(), locking.clone()).await.unwrap().rows.len(), 400);
    move_lease_once(&db).await;
    assert_eq!(rival.scan(rows, locking).await.unwrap().rows.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_handover_does_not_vouch_for_a_lock_that_was_lost_before_it() {
    let (cells, db) = with_parent().await;
    let (txn, faults) = silenced_holder(&cells, Duration::ZERO).await;
    txn.put(row(17, 1), bytes(1)).await.unwrap();
    move_lease_once(&db).await;
    assert!(!is_locked(&db).await, "the lock is lost");

    cells.allow_lock_handover();
    move_lease_once(&db).await;
    *faults.filter.lock() = None;
    assert_eq!(txn.commit().await.unwrap_err().kind(), TxnErrorKind::Restart);
}

fn long_key(n: u16) -> Key {
    [&row(16, 2)[..], &[7; 30_000], &n.to_be_bytes()].concat().into()
}

/// Locks the long keys with even numbers below `end`, in memory.
async fn lock_long_keys(db: &Db, end: u16) -> Transaction {
    let txn = begin(db).with_isolation(Isolation::ReadCommitted).for_checks();
    let keys: Vec<Key> = (0..end).step_by(2).map(long_key).collect();
    for keys in keys.chunks(100) {
        txn.are_there(keys, true).await.unwrap();
    }
    txn
}

#[tokio::test(start_paused = true)]
async fn a_lease_stays_while_its_locks_are_too_many_to_hand_over() {
    let (cells, db) = with_parent().await;
    cells.allow_lock_handover();
    let txn = lock_long_keys(&db, 200).await;

    let target_store = range_info(&db).await.lease.unwrap().store_id % 3 + 1;
    let transfer = Request::AdminTransferLease(AdminTransferLease { key: parent(), target_store });
    let refusal = db.send(vec![transfer], 30_000).await.unwrap_err();
    assert!(refusal.to_string().contains("too many row locks"), "{refusal}");

    txn.await_release_at_end();
    txn.commit().await.unwrap();
    move_lease_once(&db).await;
}

/// The last hundred keys exceed the 64 MiB that are kept unpacked.
#[tokio::test(start_paused = true)]
async fn packed_keys_are_proved_exactly() {
    for (written, is_locked) in [(4_601, false), (4_602, true)] {
        let (_cells, db) = with_parent().await;
        let txn = lock_long_keys(&db, 4_660).await;
        if is_locked {
            // Without a handover the locks are lost.
            move_lease_once(&db).await;
        }
        db.put(long_key(written), bytes(1)).await.unwrap();

        txn.look_at_present().await.unwrap();
        txn.put(parent(), bytes(1)).await.unwrap();
        let failure = txn.commit().await.err().map(|error| error.kind());
        assert_eq!(failure, is_locked.then_some(TxnErrorKind::Restart));
    }
}
