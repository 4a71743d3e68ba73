//! Rows that cells return with their index entries: they save a call, and behave like any other read.

use crate::{
    bytes,
    cells::{Cells, split, widen_uncertainty},
    near::until,
    number, row,
    travel::Guard,
};
use kv::{
    Bytes, DomicileDescriptor, DomicileId, Key, Request, Span, Timestamp, key,
    prefetch::{BYTES_MAX, ENTRIES_MAX},
    reply::Row,
    request::{AdminTransferLease, ColumnIds, WaitPolicy},
    timestamp::FOLLOWER_READ_LAG_NS,
};
use prost::Message;
use std::{ops::Range, sync::Arc};
use txn::{Db, Isolation, ScanOptions, Transaction, TxnError, TxnOptions, Values};

const D: u32 = 16;
const ROWS: u64 = ENTRIES_MAX as u64 + 1;
const LEVELS: [Isolation; 3] = [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];

/// The index entry of row `n`.
fn entry(n: u64) -> Key {
    [&key::index_prefix(DomicileId(D), 100, 2)[..], &n.to_be_bytes()].concat().into()
}

/// The key mapping is the prefix of the rows.
fn row_keys(prefix: &[u8], entries: &[Row]) -> Option<Vec<Key>> {
    entries.iter().map(|entry| Some([prefix, entry.key.get(prefix.len()..)?].concat().into())).collect()
}

fn prefetching(of_rows: Values) -> Values {
    Values::All.prefetching(row(D, 0).slice(..key::INDEX_PREFIX_LEN), of_rows)
}

/// Starts cells in which row `n` has the value `n`. Store 3 prefetches nothing, like release 0.9.
async fn start(max_offset_ns: u64) -> (Cells, Db) {
    let cells = Cells::start_configured(&[D], max_offset_ns, |config| {
        config.travel = Some(Arc::new(Guard::default()));
        if config.store_id.0 != 3 {
            config.row_keys = Some(row_keys);
        }
    })
    .await;

    let db = cells.db();
    let txn = begin(&db);
    for n in 0..ROWS {
        txn.put(row(D, n), bytes(n as i64)).await.unwrap();
        txn.put(entry(n), bytes(0)).await.unwrap();
    }
    txn.commit().await.unwrap();
    move_lease(&db, row(D, 0), 1).await;
    (cells, db)
}

fn begin(db: &Db) -> Transaction {
    db.begin(TxnOptions::default())
}

/// Also lets the client find the new leaseholder.
async fn move_lease(db: &Db, key: Key, target_store: u64) {
    let transfer = Request::AdminTransferLease(AdminTransferLease { key: key.clone(), target_store });
    db.send(vec![transfer], 10_000).await.unwrap();
    begin(db).get(key).await.unwrap();
}

async fn read_entries(txn: &Transaction, rows: Range<u64>) {
    let options = ScanOptions { values: prefetching(Values::All), ..Default::default() };
    txn.scan(Span::new(entry(rows.start), entry(rows.end)), options).await.unwrap();
}

/// Returns the values of rows, and the calls that they took.
async fn read_rows(txn: &Transaction, rows: Range<u64>) -> (Vec<i64>, u64) {
    let (measure, keys) = (txn.measure(), rows.map(|n| row(D, n)).collect::<Vec<_>>());
    let values = txn.get_many(&keys).await.unwrap().into_iter().map(number).collect();
    (values, measure.so_far().values().map(|cost| cost.requests).sum())
}

async fn look_up(txn: &Transaction, rows: Range<u64>) -> (Vec<i64>, u64) {
    read_entries(txn, rows.clone()).await;
    read_rows(txn, rows).await
}

#[tokio::test(start_paused = true)]
async fn only_the_rows_of_other_cells_need_a_call() {
    let (_cells, db) = start(0).await;
    for level in LEVELS {
        let txn = begin(&db).with_isolation(level).at_snapshot(Timestamp::ZERO);
        assert_eq!(look_up(&txn, 1..4).await, (vec![1, 2, 3], 0), "{level:?}");
    }

    for at in [row(D, 2), row(D, 3), entry(0), entry(2)] {
        split(&db, at.clone()).await;
        begin(&db).get(at).await.unwrap();
    }
    assert_eq!(look_up(&begin(&db), 1..4).await, (vec![1, 2, 3], 0));
    move_lease(&db, row(D, 2), 2).await;
    assert_eq!(look_up(&begin(&db), 1..4).await, (vec![1, 2, 3], 1));

    move_lease(&db, row(D, 3), 3).await;
    move_lease(&db, entry(2), 3).await;
    assert_eq!(look_up(&begin(&db), 3..5).await, (vec![3, 4], 1), "an older cell");
}

#[tokio::test(start_paused = true)]
async fn a_prefetched_row_pushes_writers_and_is_refreshed_only_if_it_was_used() {
    let (_cells, db) = start(0).await;
    let (writer, reader, idle) = (begin(&db), begin(&db), begin(&db));
    assert_eq!(look_up(&reader, 1..2).await, (vec![1], 0));
    read_entries(&idle, 1..2).await;

    writer.put(row(D, 1), bytes(10)).await.unwrap();
    assert!(writer.commit().await.unwrap().commit_ts > idle.read_ts());
    assert!(matches!(reader.refresh("test").await, Err(TxnError::Restart { .. })));

    idle.refresh("test").await.unwrap();
    assert_eq!(read_rows(&idle, 1..2).await, (vec![10], 1), "the prefetched row is outdated");
}

#[tokio::test(start_paused = true)]
async fn own_writes_and_locks_take_precedence() {
    let (_cells, db) = start(0).await;
    let txn = begin(&db);
    let (savepoint, cursor) = (txn.savepoint(), txn.cursor());
    txn.put(row(D, 1), bytes(10)).await.unwrap();
    assert_eq!(look_up(&txn, 1..3).await, (vec![10, 2], 0));

    read_entries(&txn, 1..3).await;
    txn.flush().await.unwrap();
    assert_eq!(read_rows(&txn, 1..3).await.0, [10, 2]);
    assert_eq!(look_up(&cursor, 1..3).await.0, [1, 2]);
    assert_eq!(look_up(&txn, 1..3).await.0, [10, 2]);
    txn.rollback_to(savepoint).unwrap();
    assert_eq!(look_up(&txn, 1..3).await.0, [1, 2]);

    let holder = begin(&db);
    read_entries(&holder, 5..6).await;
    holder.get_for_update(row(D, 5), WaitPolicy::Block).await.unwrap();
    assert!(begin(&db).get_for_update(row(D, 5), WaitPolicy::Skip).await.unwrap().skipped);
}

#[tokio::test(start_paused = true)]
async fn an_intent_or_an_uncertain_value_is_left_to_the_ordinary_read() {
    let (_cells, db) = start(200_000_000).await;
    let writer = begin(&db);
    writer.put(row(D, 1), bytes(10)).await.unwrap();
    writer.flush().await.unwrap();
    let reader = db.begin(TxnOptions { not_before: writer.write_ts(), ..Default::default() });
    read_entries(&reader, 1..2).await;
    writer.commit().await.unwrap();
    assert_eq!(read_rows(&reader, 1..2).await.0, [10]);

    widen_uncertainty(&db, row(D, ROWS)).await;
    let reader = begin(&db);
    db.put(row(D, 2), bytes(20)).await.unwrap();
    assert_eq!(look_up(&reader, 2..3).await.0, [20]);
}

#[tokio::test(start_paused = true)]
async fn limits_bound_the_prefetched_rows() {
    let (_cells, db) = start(0).await;
    let received_rows = async |keys_max: u64| -> u64 {
        let txn = begin(&db);
        let measure = txn.measure();
        let options = ScanOptions { keys_max, values: prefetching(Values::All), ..Default::default() };
        txn.scan(Span::new(entry(0), entry(ROWS)), options).await.unwrap();
        measure.so_far().values().map(|cost| cost.rows).sum::<u64>() - keys_max
    };
    assert_eq!(received_rows(2).await, 2);
    assert_eq!(received_rows(ROWS - 1).await, ROWS - 1);
    assert_eq!(received_rows(ROWS).await, 0);

    db.put(row(D, 0), Bytes::from(vec![0; BYTES_MAX])).await.unwrap();
    assert_eq!((received_rows(1).await, received_rows(2).await), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_follower_prefetches_rows_of_the_past() {
    let (cells, db) = start(0).await;
    let now = || db.clock().now().to_timestamp();
    let (filled_at, past) = (now(), || now().saturating_sub_ns(FOLLOWER_READ_LAG_NS));
    until("the rows are old", async || past() > filled_at).await;

    let near = cells.db_in("r2", cells.transport());
    until("the follower answers alone", async || {
        let txn = near.begin(TxnOptions { start: Some(past()), follower_read: true, ..Default::default() });
        let measure = txn.measure();
        look_up(&txn, 1..3).await == (vec![1, 2], 0) && measure.so_far().keys().eq(["r2"])
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn only_permitted_columns_of_the_same_table_leave_a_region() {
    let (cells, db) = start(0).await;
    let (regions, home_region) = (vec!["r1".to_owned()], "r1".to_owned());
    let home =
        DomicileDescriptor { domicile_id: D, hides_keys: true, regions, home_region, ..Default::default() };
    let other_table = Key::from(key::index_prefix(DomicileId(D), 101, 1));
    db.put(Key::from([&other_table[..], &1u64.to_be_bytes()].concat()), bytes(1)).await.unwrap();
    db.put(key::domicile_row(DomicileId(D)), home.encode_to_vec()).await.unwrap();

    let outside = cells.db_in("r2", cells.transport());
    let txn = outside.begin(TxnOptions { principal: "ann".into(), catalog_version: 1, ..Default::default() });
    let permitted = || Values::Columns(ColumnIds { ids: vec![7] });
    let received_rows = async |prefix: Key, of_rows: Values| -> u64 {
        let measure = txn.measure();
        txn.read_many(&[entry(1)], permitted().prefetching(prefix, of_rows), None).await.unwrap();
        measure.so_far().values().map(|cost| cost.rows).sum::<u64>() - 1
    };
    let same_table = row(D, 0).slice(..key::INDEX_PREFIX_LEN);
    assert_eq!(received_rows(same_table.clone(), Values::All).await, 0);
    assert_eq!(received_rows(other_table, permitted()).await, 0);
    assert_eq!(received_rows(same_table, permitted()).await, 1);

    assert!(matches!(txn.get(row(D, 1)).await, Err(TxnError::TravelRefused(_))));
    let measure = txn.measure();
    let trimmed = txn.read_many(&[row(D, 1)], permitted(), None).await.unwrap();
    assert_eq!(trimmed[0].value.as_deref(), Some(&[1u8][..]));
    assert!(measure.so_far().is_empty());
}
