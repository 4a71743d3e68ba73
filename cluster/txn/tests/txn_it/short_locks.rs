//! Short transactions store no locks: what they cost, and that their locks protect as stored ones do.

use crate::{
    bytes,
    cells::{Cells, split},
    faults::Faults,
    presence::{begin, parent, with_parent},
    row,
    store_later::{holder, is_locked, lock, move_lease_once},
};
use kv::{Bytes, Key, Request, Span, Timestamp, mvcc::LockStrength, request::WaitPolicy};
use parking_lot::Mutex;
use std::sync::Arc;
use txn::{Db, Hold, ScanOptions, Transaction, TxnErrorKind, TxnOptions};

const FUTURE_NS: u64 = 100_000_000;

fn child() -> Key {
    row(16, 1_000)
}

fn short_holder(db: &Db) -> Transaction {
    let txn = holder(db);
    txn.keep_short_locks_in_memory();
    txn.await_release_at_end();
    txn
}

fn is_locking(request: &Request) -> bool {
    matches!(request, Request::Get(_) | Request::Presence(_)) && request.is_write()
}

/// A transaction whose requests can be recorded or dropped.
struct Watched {
    txn: Transaction,
    faults: Arc<Faults>,
}

impl Watched {
    fn begin(cells: &Cells) -> Watched {
        let faults = Faults::new(cells.transport(), 1, 0, 0);
        Watched { txn: short_holder(&cells.db_over(faults.clone())), faults }
    }

    fn record(&self) -> Arc<Mutex<Vec<Request>>> {
        let sent = Arc::new(Mutex::new(Vec::new()));
        let log = sent.clone();
        *self.faults.filter.lock() = Some(Box::new(move |request| {
            log.lock().push(request.clone());
            true
        }));
        sent
    }

    fn prevent_storing(&self) {
        *self.faults.filter.lock() = Some(Box::new(|request| !is_locking(request)));
    }
}

/// The ways to lock `parent()`.
#[derive(Clone, Copy, Debug)]
enum Way {
    Key,
    Parent,
    Savepoint,
    Scan { reverse: bool, keys_max: u64 },
    TwoScans,
}

const WHOLE_SCAN: Way = Way::Scan { reverse: false, keys_max: 0 };
const WAYS: [Way; 7] = [
    Way::Key,
    Way::Parent,
    Way::Savepoint,
    WHOLE_SCAN,
    Way::Scan { reverse: false, keys_max: 500 },
    Way::Scan { reverse: true, keys_max: 500 },
    Way::TwoScans,
];

impl Way {
    async fn lock_and_write_child(self, txn: &Transaction) {
        let rows = Span::new(row(16, 0), row(16, 900));
        let locking = ScanOptions { lock: LockStrength::Exclusive, keys_max: 500, ..Default::default() };
        let query = || txn.clone().at_snapshot(Timestamp::ZERO);

        txn.begin_statement();
        match self {
            Way::Key => lock(txn, parent()).await,
            Way::Parent => {
                txn.clone().for_checks().hold_present(&[parent()], Hold::Lock).await.unwrap();
            }
            Way::Savepoint => {
                txn.savepoint();
                lock(txn, parent()).await;
            }
            Way::Scan { reverse, keys_max } => {
                query().scan(rows, ScanOptions { reverse, keys_max, ..locking }).await.unwrap();
            }
            Way::TwoScans => {
                query().scan_many(&[rows, Span::new(row(16, 910), row(16, 920))], locking).await.unwrap();
            }
        }
        txn.fix_snapshot();
        txn.put(child(), bytes(1)).await.unwrap();
    }
}

fn is_clean_up(request: &Request) -> bool {
    matches!(request, Request::ResolveIntent(_))
}

#[tokio::test(start_paused = true)]
async fn a_commit_stores_no_lock_and_releases_those_of_its_range() {
    let (cells, db) = with_parent().await;
    for is_apart in [false, true] {
        if is_apart {
            split(&db, child()).await;
        }
        for way in WAYS {
            let watched = Watched::begin(&cells);
            way.lock_and_write_child(&watched.txn).await;
            assert!(is_locked(&db).await, "{way:?}");

            let sent = watched.record();
            assert!(watched.txn.commit().await.unwrap().one_phase, "{way:?}");
            assert!(!sent.lock().iter().any(is_locking), "{way:?}");
            assert_eq!(sent.lock().iter().any(is_clean_up), is_apart, "{way:?}");
            assert!(!is_locked(&db).await, "{way:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_that_an_unnoticed_split_has_moved_is_released() {
    let (cells, db) = with_parent().await;
    let txn = short_holder(&cells.db());
    Way::Key.lock_and_write_child(&txn).await;
    split(&db, child()).await;
    txn.commit().await.unwrap();
    assert!(!is_locked(&db).await);
}

#[tokio::test(start_paused = true)]
async fn only_a_scan_of_more_than_256_rows_stores_its_locks() {
    let (cells, db) = with_parent().await;
    for (new_rows, is_stored) in [(2..=256, false), (257..=257, true)] {
        let writer = begin(&db);
        for n in new_rows {
            writer.put(row(16, n), bytes(0)).await.unwrap();
        }
        writer.commit().await.unwrap();

        let watched = Watched::begin(&cells);
        WHOLE_SCAN.lock_and_write_child(&watched.txn).await;
        assert!(is_locked(&db).await);
        let sent = watched.record();
        watched.txn.commit().await.unwrap();
        assert_eq!(sent.lock().iter().any(is_clean_up), is_stored);
    }
}

/// The scans cover three ranges, of which the middle one loses its locks.
#[tokio::test(start_paused = true)]
async fn no_holder_commits_after_a_rival_has_had_its_lock() {
    let (cells, db) = with_parent().await;
    split(&db, parent()).await;
    split(&db, row(16, 2)).await;
    for way in WAYS {
        let watched = Watched::begin(&cells);
        way.lock_and_write_child(&watched.txn).await;
        watched.prevent_storing();
        move_lease_once(&db).await;
        let rival = begin(&db);
        rival.await_release_at_end();
        rival.get_for_update(parent(), WaitPolicy::Block).await.unwrap();
        rival.commit().await.unwrap();

        watched.record();
        assert_eq!(watched.txn.commit().await.unwrap_err().kind(), TxnErrorKind::Restart, "{way:?}");
    }
}

/// A write without a lock does not wait for the grace period of a new lease, so the promise does not hold against it.
#[tokio::test(start_paused = true)]
async fn a_commit_notices_a_deletion_that_took_no_lock() {
    let (cells, db) = with_parent().await;
    for way in WAYS {
        db.put(parent(), bytes(0)).await.unwrap();
        let watched = Watched::begin(&cells);
        way.lock_and_write_child(&watched.txn).await;
        watched.prevent_storing();
        move_lease_once(&db).await;
        let deleter = begin(&db);
        deleter.delete(parent()).await.unwrap();
        deleter.commit().await.unwrap();
        assert_eq!(db.get(child()).await.unwrap(), None);

        watched.record();
        assert_eq!(watched.txn.commit().await.unwrap_err().kind(), TxnErrorKind::Restart, "{way:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_holder_sees_a_commit_that_was_pushed_into_the_future() {
    let (cells, db) = with_parent().await;
    for is_parallel in [false, true] {
        if is_parallel {
            split(&db, child()).await;
        }
        let txn = short_holder(&db);
        Way::Key.lock_and_write_child(&txn).await;
        let value = bytes(2 + i64::from(is_parallel));
        txn.put(child(), value.clone()).await.unwrap();
        txn.put(parent(), bytes(0)).await.unwrap();

        let future = db.clock().now().to_timestamp().add_ns(FUTURE_NS);
        let reader = db.begin(TxnOptions { not_before: future, ..Default::default() });
        reader.get(child()).await.unwrap();

        // KEY SHARE does not meet the new version of the parent.
        let next = short_holder(&cells.db());
        let following = async {
            next.clone().for_checks().hold_present(&[parent()], Hold::Lock).await.unwrap();
            next.begin_statement();
            next.clone().at_snapshot(Timestamp::ZERO).get(child()).await.unwrap()
        };
        let (committed, seen) = tokio::join!(txn.commit(), following);
        assert!(committed.unwrap().commit_ts > future);
        assert_eq!(seen, Some(value));
        next.rollback().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_that_was_rolled_back_is_not_stored_and_a_later_one_is() {
    let (cells, db) = with_parent().await;
    let watched = Watched::begin(&cells);
    let savepoint = watched.txn.savepoint();
    lock(&watched.txn, row(16, 2)).await;
    watched.txn.rollback_to(savepoint).unwrap();
    Way::Key.lock_and_write_child(&watched.txn).await;

    watched.prevent_storing();
    move_lease_once(&db).await;
    assert!(is_locked(&db).await);
    db.put(row(16, 2), bytes(1)).await.unwrap();
    watched.txn.commit().await.unwrap();
}

async fn select_for_update(txn: &Transaction) -> Option<Bytes> {
    txn.begin_statement();
    let got = txn.clone().at_snapshot(Timestamp::ZERO).get_for_update(parent(), WaitPolicy::Block).await;
    txn.fix_snapshot();
    got.unwrap().value
}

#[tokio::test(start_paused = true)]
async fn a_locked_row_is_read_again_only_after_a_rollback_or_a_write() {
    let (cells, db) = with_parent().await;
    let watched = Watched::begin(&cells);
    let (txn, savepoint) = (&watched.txn, watched.txn.savepoint());
    select_for_update(txn).await;
    let sent = watched.record();
    assert_eq!(select_for_update(txn).await, Some(bytes(0)));
    assert!(sent.lock().is_empty());

    txn.rollback_to(savepoint).unwrap();
    db.put(parent(), bytes(1)).await.unwrap();
    assert_eq!(select_for_update(txn).await, Some(bytes(1)));
    assert!(is_locked(&db).await);

    txn.put(parent(), bytes(2)).await.unwrap();
    assert_eq!(select_for_update(txn).await, Some(bytes(2)));
    txn.flush().await.unwrap();
    assert_eq!(select_for_update(txn).await, Some(bytes(2)));
    txn.commit().await.unwrap();
}
