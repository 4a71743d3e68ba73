//! Reads near the client: of the past at any replica, and of the present where a GLOBAL domicile commits in the future.

use crate::{
    bytes,
    cells::{Cells, split},
    number, row,
};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, KvError, RangeDescriptor,
    Request, Span, StoreId, key,
    request::{AdminTransferLease, Put, WaitPolicy},
    timestamp::FOLLOWER_READ_LAG_NS,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use prost::Message;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use txn::{Db, Hold, TxnError, TxnOptions};

/// The domicile of these tests.
const D: u32 = 16;

/// Notes who is asked for rows of [`D`].
struct Witness {
    inner: Arc<dyn CellTransport>,
    asked: Mutex<Vec<u64>>,
}

#[async_trait]
impl CellTransport for Witness {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if batch.iter().any(|r| key::domicile_of(&r.span().start) == Ok(DomicileId(D))) {
            self.asked.lock().push(store.0);
        }
        self.inner.send(store, batch).await
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.inner.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.inner.root_range()
    }
}

/// A process in the region of a store, and whom it asks.
fn process(cells: &Cells, store: u64) -> (Db, Arc<Witness>) {
    let witness = Arc::new(Witness { inner: cells.transport(), asked: Mutex::default() });
    (cells.db_in(&format!("r{store}"), witness.clone()), witness)
}

pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let begun = Instant::now();
    while !holds().await {
        assert!(begun.elapsed() < Duration::from_secs(30), "{what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn the_past_is_read_in_the_own_region() {
    let cells = Cells::start(&[D], 10_000_000).await;
    cells.db().put(row(D, 1), bytes(7)).await.unwrap();
    tokio::time::sleep(Duration::from_nanos(FOLLOWER_READ_LAG_NS + 500_000_000)).await;
    for store in 1..=3 {
        let (db, witness) = process(&cells, store);
        let read = async || {
            witness.asked.lock().clear();
            let start = db.clock().now().to_timestamp().saturating_sub_ns(FOLLOWER_READ_LAG_NS);
            let options = TxnOptions { start: Some(start), follower_read: true, ..Default::default() };
            assert_eq!(number(db.begin(options).get(row(D, 1)).await.unwrap()), 7);
            *witness.asked.lock() == [store]
        };
        until("the nearest replica serves alone", read).await;
    }
}

#[tokio::test]
async fn ranges_that_are_hidden_are_asked_once_up_to_where_they_are_closed() {
    let cells = Cells::start(&[D], 0).await;
    split(&cells.db(), row(D, 5)).await;
    let hidden = DomicileDescriptor {
        domicile_id: D,
        hides_keys: true,
        regions: vec!["r1".to_owned()],
        ..Default::default()
    };
    cells.db().put(key::domicile_row(DomicileId(D)), hidden.encode_to_vec()).await.unwrap();
    let spans = [Span::new(row(D, 0), row(D, 9))];
    let ((inside, _), (outside, witness)) = (process(&cells, 1), process(&cells, 2));
    inside.closed_near(&spans).await.unwrap();
    assert!(outside.closed_near(&spans).await.is_err());
    assert_eq!(*witness.asked.lock(), [1]);
}

async fn global(max_offset_ns: u64) -> Cells {
    let cells = Cells::start(&[D, 17], max_offset_ns).await;
    let db = cells.db();
    let domicile = DomicileDescriptor { domicile_id: D, global: true, ..Default::default() };
    db.put(key::domicile_row(DomicileId(D)), domicile.encode_to_vec()).await.unwrap();
    db.put(row(D, 1), bytes(0)).await.unwrap();
    until("the future is closed", async || {
        cells.closed(D) > db.clock().now().to_timestamp().add_ns(max_offset_ns)
    })
    .await;
    cells
}

#[tokio::test]
async fn what_a_global_domicile_commits_is_read_at_once_and_at_home_in_every_region() {
    let cells = global(20_000_000).await;
    let db = cells.db();
    let processes: Vec<_> = (1..=3).map(|store| (store, process(&cells, store))).collect();
    for (_, (db, _)) in &processes {
        // Learns where everything is.
        db.begin(TxnOptions::default()).get(row(D, 1)).await.unwrap();
    }
    let mut at_home = 0;
    for n in 1..=10 {
        let begun = Instant::now();
        let txn = db.begin(TxnOptions::default());
        txn.put(row(D, 1), bytes(n)).await.unwrap();
        assert!(txn.commit().await.unwrap().one_phase);
        assert!(
            begun.elapsed() > Duration::from_millis(200),
            "its time lay in the future: {:?}",
            begun.elapsed()
        );
        for (store, (db, witness)) in &processes {
            witness.asked.lock().clear();
            let txn = db.begin(TxnOptions::default());
            assert_eq!(number(txn.get(row(D, 1)).await.unwrap()), n, "in region {store}");
            txn.commit().await.unwrap();
            at_home += usize::from(witness.asked.lock().iter().all(|asked| asked == store));
        }
    }
    assert!(at_home >= 27, "{at_home} of 30 reads went no further than to the own region");
}

#[tokio::test]
async fn a_lease_that_is_given_over_takes_along_what_is_closed() {
    let cells = global(20_000_000).await;
    let db = cells.db();
    for target_store in [1, 2, 3, 1] {
        let closed = cells.newest_closed(D);
        let transfer = AdminTransferLease { key: row(D, 1), target_store };
        db.send(vec![Request::AdminTransferLease(transfer)], 10_000).await.unwrap();
        let put = Request::Put(Put { key: row(D, 1), value: bytes(1), sequence: 0, ..Default::default() });
        let at = db.send(vec![put], 10_000).await.unwrap().timestamp;
        assert!(at > closed, "store {target_store} wrote at {at}, and up to {closed} was closed");
    }
}

/// Adds one to a row of each of two domiciles.
async fn add(db: Db, lock: bool) -> Result<(), TxnError> {
    db.run(TxnOptions::default(), move |txn| async move {
        for d in [D, 17] {
            let seen = match lock {
                true => txn.get_for_update(row(d, 1), WaitPolicy::Block).await?.value,
                false => txn.get(row(d, 1)).await?,
            };
            txn.put(row(d, 1), bytes(number(seen) + 1)).await?;
        }
        Ok(())
    })
    .await
}

#[tokio::test]
async fn transactions_that_read_and_write_a_global_domicile_and_others_commit() {
    let cells = Arc::new(global(20_000_000).await);
    cells.db().put(row(17, 1), bytes(0)).await.unwrap();
    let begun = Instant::now();
    add(cells.db(), false).await.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(3), "alone it took {:?}", begun.elapsed());
    let adds = (0..4).map(|n| {
        let cells = cells.clone();
        async move {
            for _ in 0..3 {
                add(process(&cells, 1 + n % 3).0, true).await.unwrap();
            }
        }
    });
    futures::future::join_all(adds).await;
    for d in [D, 17] {
        assert_eq!(number(cells.db().get(row(d, 1)).await.unwrap()), 13);
    }
}

#[tokio::test]
async fn the_presence_of_a_global_key_is_read_and_proved_in_the_own_region() {
    let cells = global(20_000_000).await;
    for store in 1..=3 {
        let (db, witness) = process(&cells, store);
        let write_children = async || {
            witness.asked.lock().clear();
            let block = db.begin(TxnOptions::default());
            block.put(row(17, 1), bytes(1)).await.unwrap();
            block.flush().await.unwrap();
            assert_eq!(block.hold_present(&[row(D, 1), row(17, 1)], Hold::Prove).await.unwrap(), [true; 2]);
            block.refresh("a test").await.unwrap();
            block.commit().await.unwrap();

            let single = db.begin(TxnOptions::default());
            single.put(row(17, 2), bytes(1)).await.unwrap();
            single.require_present(row(D, 1), 0).await.unwrap();
            single.commit().await.unwrap();
            *witness.asked.lock() == [store; 3]
        };
        until("the nearest replica serves alone", write_children).await;
    }
}
