//! Presence reads and scans of many spans against real cells: what foreign keys are made of.

use crate::{
    bytes,
    cells::{Cells, split},
    row,
};
use kv::{Key, Span};
use kv_client::Measure;
use txn::{Db, Hold, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions};

pub fn parent() -> Key {
    row(16, 1)
}

fn child() -> Key {
    row(16, 200)
}

pub async fn with_parent() -> (Cells, Db) {
    let cells = Cells::start(&[16, 17], 0).await;
    let db = cells.db();
    db.put(parent(), bytes(0)).await.unwrap();
    (cells, db)
}

pub fn begin(db: &Db) -> Transaction {
    let txn = db.begin(TxnOptions::default());
    txn.allow_weak_locks();
    txn
}

/// A transaction that fails where another would wait.
fn impatient(db: &Db) -> Transaction {
    let txn = begin(db);
    txn.set_lock_timeout_ms(1);
    txn
}

async fn delete(db: &Db, key: Key) -> Result<(), TxnError> {
    let txn = impatient(db);
    txn.delete(key).await?;
    txn.commit().await.map(drop)
}

fn requests(measure: &Measure) -> u64 {
    measure.so_far().values().map(|cost| cost.requests).sum()
}

/// The fewest requests of several runs: one may need more to find a leaseholder.
async fn fewest(run: impl AsyncFn() -> u64) -> u64 {
    let mut fewest = u64::MAX;
    for _ in 0..10 {
        fewest = fewest.min(run().await);
    }
    fewest
}

#[tokio::test]
async fn a_presence_read_and_an_overwrite_do_not_notice_each_other() {
    let (_cells, db) = with_parent().await;
    for hold in [Hold::Lock, Hold::Prove] {
        let (writer, reader) = (impatient(&db), impatient(&db));
        writer.get(parent()).await.unwrap();
        for value in [1, 2] {
            assert_eq!(reader.hold_present(&[parent(), child()], hold).await.unwrap(), [true, false]);
            writer.put(parent(), bytes(value)).await.unwrap();
            writer.flush().await.unwrap();
        }
        reader.refresh("over the intent").await.unwrap();
        assert!(writer.commit().await.unwrap().commit_ts < reader.read_ts(), "the writer was pushed");

        db.put(parent(), bytes(3)).await.unwrap();
        assert_eq!(reader.hold_present(&[parent()], hold).await.unwrap(), [true]);
        reader.refresh("over the version").await.unwrap();
    }
}

#[tokio::test]
async fn a_refresh_fails_when_a_key_has_gone_or_come() {
    let (_cells, db) = with_parent().await;
    let (of_present, of_absent) = (begin(&db), begin(&db));
    of_present.hold_present(&[parent()], Hold::Prove).await.unwrap();
    of_absent.hold_present(&[child()], Hold::Prove).await.unwrap();

    delete(&db, parent()).await.unwrap();
    db.put(child(), bytes(0)).await.unwrap();
    for txn in [of_present, of_absent] {
        assert_eq!(txn.refresh("a test").await.unwrap_err().kind(), TxnErrorKind::Restart);
    }
}

#[tokio::test]
async fn more_keys_than_are_remembered_one_by_one_still_ignore_overwrites() {
    let (_cells, db) = with_parent().await;
    let long = |n| Key::from([&row(17, n)[..], &[1; 4_000]].concat());
    let keys: Vec<Key> = (0..100).map(long).collect();
    let fill = begin(&db);
    for key in &keys {
        fill.put(key.clone(), bytes(0)).await.unwrap();
    }
    fill.commit().await.unwrap();

    let txn = begin(&db);
    assert_eq!(txn.hold_present(&keys, Hold::Prove).await.unwrap(), [true; 100]);
    db.put(long(2), bytes(1)).await.unwrap();
    txn.refresh("after an overwrite").await.unwrap();
    delete(&db, long(2)).await.unwrap();
    assert_eq!(txn.refresh("after a deletion").await.unwrap_err().kind(), TxnErrorKind::Restart);
}

#[tokio::test]
async fn an_older_deleter_does_not_commit_below_a_new_child() {
    let (_cells, db) = with_parent().await;
    let deleter = begin(&db);
    assert_eq!(deleter.get(child()).await.unwrap(), None);

    let inserter = begin(&db);
    inserter.put(child(), bytes(1)).await.unwrap();
    inserter.require_present(parent(), 0).await.unwrap();
    inserter.commit().await.unwrap();

    deleter.delete(parent()).await.unwrap();
    assert_eq!(deleter.commit().await.unwrap_err().kind(), TxnErrorKind::Restart);
}

#[tokio::test]
async fn a_deleter_waits_for_a_held_key() {
    let (_cells, db) = with_parent().await;
    let holder = begin(&db);
    holder.hold_present(&[parent()], Hold::Lock).await.unwrap();
    assert!(matches!(delete(&db, parent()).await, Err(TxnError::LockTimeout { .. })));
}

#[tokio::test]
async fn an_intent_that_a_rollback_can_turn_into_a_deletion_is_waited_for() {
    let (_cells, db) = with_parent().await;
    let deleter = begin(&db);
    deleter.delete(parent()).await.unwrap();
    let savepoint = deleter.savepoint();
    deleter.put(parent(), bytes(1)).await.unwrap();
    deleter.flush().await.unwrap();

    for hold in [Hold::Lock, Hold::Prove] {
        let found = impatient(&db).hold_present(&[parent()], hold).await;
        assert!(matches!(found, Err(TxnError::LockTimeout { .. })), "{hold:?}: {found:?}");
    }

    deleter.rollback_to(savepoint).unwrap();
    deleter.commit().await.unwrap();
    assert_eq!(begin(&db).hold_present(&[parent()], Hold::Lock).await.unwrap(), [false]);
}

#[tokio::test]
async fn a_presence_read_sees_the_writes_of_its_own_statement() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db);
    txn.begin_statement();
    txn.delete(parent()).await.unwrap();
    txn.put(child(), bytes(1)).await.unwrap();
    for state in ["buffered", "sent"] {
        let found = txn.hold_present(&[child(), parent(), child()], Hold::Lock).await.unwrap();
        assert_eq!(found, [true, false, true], "{state}");
        txn.flush().await.unwrap();
    }

    assert_eq!(txn.get(child()).await.unwrap(), None);
    txn.see_own_writes();
    assert_eq!(txn.get(child()).await.unwrap(), Some(bytes(1)));
}

#[tokio::test]
async fn required_keys_cost_no_request_in_the_range_of_the_commit_and_one_in_another() {
    let (_cells, db) = with_parent().await;
    for n in [2, 3] {
        db.put(row(16, n), bytes(0)).await.unwrap();
    }
    let insert = async || {
        let txn = begin(&db);
        let measure = txn.measure();
        txn.put(child(), bytes(1)).await.unwrap();
        for n in 1..=3 {
            txn.require_present(row(16, n), n).await.unwrap();
        }
        assert!(txn.commit().await.unwrap().one_phase);
        requests(&measure)
    };

    assert_eq!(fewest(&insert).await, 1);
    split(&db, row(16, 100)).await;
    assert_eq!(fewest(&insert).await, 2);
}

#[tokio::test]
async fn a_missing_required_key_fails_every_kind_of_commit() {
    let (_cells, db) = with_parent().await;
    split(&db, row(16, 100)).await;
    let writes = [vec![], vec![child()], vec![child(), row(16, 5)], vec![child(), row(17, 5)]];
    for missing in [row(16, 2), row(16, 201), row(17, 1)] {
        for keys in &writes {
            let txn = begin(&db);
            for key in keys {
                txn.put(key.clone(), bytes(1)).await.unwrap();
            }
            txn.require_present(parent(), 6).await.unwrap();
            txn.require_present(missing.clone(), 7).await.unwrap();

            let error = txn.commit().await.unwrap_err();
            assert!(
                matches!(&error, TxnError::ConditionFailed { tag: 7, key } if *key == missing),
                "{error:?}"
            );
            assert_eq!(db.get(child()).await.unwrap(), None);
        }
    }
}

#[tokio::test]
async fn a_requirement_fails_its_statement_and_is_rolled_back_with_it() {
    let (_cells, db) = with_parent().await;
    let txn = begin(&db);
    let savepoint = txn.savepoint();
    txn.require_present(child(), 7).await.unwrap();
    assert!(matches!(txn.end_statement().await, Err(TxnError::ConditionFailed { tag: 7, .. })));
    txn.rollback_to(savepoint).unwrap();
    txn.commit().await.unwrap();
}

#[tokio::test]
async fn many_spans_are_scanned_with_one_request_for_each_range() {
    let (_cells, db) = with_parent().await;
    split(&db, row(17, 101)).await;
    let txn = begin(&db);
    for n in 0..200 {
        txn.put(row(17, n), bytes(0)).await.unwrap();
    }
    let spans: Vec<Span> = (0..50).map(|n| Span::new(row(17, 4 * n), row(17, 4 * n + 3))).collect();
    let all: Vec<Key> = (0..200).filter(|n| n % 4 < 3).map(|n| row(17, n)).collect();

    for keys_max in [7, 76, 1_000] {
        let (mut rest, mut found) = (spans.clone(), Vec::new());
        while !rest.is_empty() {
            let pages = txn.scan_many(&rest, ScanOptions { keys_max, ..Default::default() }).await.unwrap();
            assert_eq!(pages.len(), rest.len());
            assert!(pages.iter().map(|page| page.rows.len() as u64).sum::<u64>() <= keys_max);
            found.extend(pages.iter().flat_map(|page| &page.rows).map(|row| row.key.clone()));
            rest = pages.into_iter().filter_map(|page| page.resume).collect();
        }
        assert_eq!(found, all, "in pages of {keys_max}");
    }
    txn.commit().await.unwrap();

    let scan = async || {
        let reader = begin(&db);
        let measure = reader.measure();
        reader.scan_many(&spans, ScanOptions { keys_max: 1_000, ..Default::default() }).await.unwrap();
        requests(&measure)
    };
    assert_eq!(fewest(scan).await, 2);
}

#[tokio::test]
async fn a_limit_for_each_span_leaves_room_for_the_later_spans() {
    let (_cells, db) = with_parent().await;
    split(&db, row(17, 105)).await;
    let txn = begin(&db);
    // The span that crosses the split has rows only in the second range.
    let numbers = (0..100).chain(105..200);
    for n in numbers.clone() {
        txn.put(row(17, n), bytes(0)).await.unwrap();
    }
    txn.commit().await.unwrap();

    let spans: Vec<Span> = (0..20).map(|n| Span::new(row(17, 10 * n), row(17, 10 * n + 10))).collect();
    let firsts: Vec<Key> = numbers.filter(|n| n % 10 == 0 || *n == 105).map(|n| row(17, n)).collect();
    let scan = async || {
        let reader = begin(&db);
        let measure = reader.measure();
        let options = ScanOptions { keys_max: 30, span_keys_max: 1, ..Default::default() };
        let pages = reader.scan_many(&spans, options).await.unwrap();
        let found: Vec<Key> = pages.iter().flat_map(|page| &page.rows).map(|row| row.key.clone()).collect();
        assert_eq!(found, firsts);
        assert!(pages.iter().all(|page| page.resume.is_some()));
        requests(&measure)
    };
    assert_eq!(fewest(scan).await, 2);
}
