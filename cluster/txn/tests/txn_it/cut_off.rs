//! Commits and flushes that are cut off on their way: what the caller is told stays true.

use crate::{
    bytes,
    cells::{Cells, split},
    faults::Faults,
    presence::begin,
    row,
};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, Key, KvError, RangeDescriptor, Request, StoreId, TxnStatus,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::Notify;
use txn::{Transaction, TxnError};

/// Keeps the first batch with a certain request on its way, and never answers it.
pub struct Trap {
    inner: Arc<dyn CellTransport>,
    catches: Mutex<Option<fn(&Request) -> bool>>,
    batch: Mutex<Option<BatchRequest>>,
    caught: Notify,
}

impl Trap {
    pub fn new(inner: Arc<dyn CellTransport>, catches: fn(&Request) -> bool) -> Arc<Trap> {
        Arc::new(Trap {
            inner,
            catches: Mutex::new(Some(catches)),
            batch: Mutex::default(),
            caught: Notify::new(),
        })
    }

    /// Lets the batch arrive at whichever store holds the lease.
    pub async fn deliver(&self) {
        let batch = self.batch.lock().clone().unwrap();
        for store in 1..=3 {
            drop(self.inner.send(StoreId(store), batch.clone()).await);
        }
    }

    async fn carried_out(&self) {
        self.caught.notified().await;
        self.deliver().await;
    }
}

#[async_trait]
impl CellTransport for Trap {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if self.catches.lock().take_if(|catches| batch.iter().any(*catches)).is_none() {
            return self.inner.send(store, batch).await;
        }
        *self.batch.lock() = Some(batch);
        self.caught.notify_one();
        std::future::pending().await
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.inner.cells()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.inner.root_range()
    }
}

pub fn is_commit(request: &Request) -> bool {
    matches!(request, Request::EndTxn(end) if end.status == TxnStatus::Committed as i32)
        || matches!(request, Request::Stage(_))
}

fn staged_keys() -> [Key; 2] {
    [row(16, 6), row(16, 106)]
}

/// Cells, and keys for each way to commit: in one phase, with the record's range, without it, over domiciles, and staged.
async fn each_way() -> (Cells, [[Key; 2]; 5]) {
    let cells = Cells::start(&[16, 17], 0).await;
    split(&cells.db(), row(16, 100)).await;
    split(&cells.db(), row(16, 200)).await;
    let keys = [
        [row(16, 1), row(16, 2)],
        [row(16, 3), row(16, 103)],
        [row(16, 104), row(16, 204)],
        [row(16, 5), row(17, 5)],
        staged_keys(),
    ];
    (cells, keys)
}

async fn writer(cells: &Cells, trap: &Arc<Trap>, keys: &[Key]) -> Transaction {
    let db = cells.db_before_upgrade("", trap.clone());
    if keys == staged_keys() {
        db.allow_fast_writes();
    }

    // From here on it knows the ranges, and their leases have begun.
    begin(&db).get_many(keys).await.unwrap();
    let txn = begin(&db);
    for key in keys {
        txn.put(key.clone(), bytes(1)).await.unwrap();
    }
    txn
}

pub async fn stored(cells: &Cells, keys: &[Key]) -> Vec<Option<kv::Bytes>> {
    // While the clock stands still, a new process would read below all that has happened at this instant.
    tokio::time::advance(Duration::from_millis(1)).await;
    begin(&cells.db()).get_many(keys).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_commit_does_not_happen_when_it_arrives_later() {
    let (cells, ways) = each_way().await;
    for keys in ways {
        let trap = Trap::new(cells.transport(), is_commit);
        let ended = writer(&cells, &trap, &keys).await.commit_unless(trap.caught.notified()).await;
        assert!(matches!(ended, Err(TxnError::Cancelled)), "{ended:?}");

        trap.deliver().await;
        assert_eq!(stored(&cells, &keys).await, [None, None]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_is_cancelled_too_late_succeeds() {
    let (cells, ways) = each_way().await;
    for keys in ways {
        let trap = Trap::new(cells.transport(), is_commit);
        writer(&cells, &trap, &keys).await.commit_unless(trap.carried_out()).await.unwrap();
        assert_eq!(stored(&cells, &keys).await, [Some(bytes(1)), Some(bytes(1))]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_has_timed_out_does_not_happen_when_it_arrives_later() {
    let (cells, ways) = each_way().await;
    for keys in ways {
        let trap = Trap::new(cells.transport(), is_commit);
        let txn = writer(&cells, &trap, &keys).await;
        txn.set_statement_timeout_ms(500);
        txn.begin_statement();
        let ended = txn.commit_unless(std::future::pending()).await;
        assert!(matches!(ended, Ok(_) | Err(TxnError::StatementTimeout { .. })), "{ended:?}");

        trap.deliver().await;
        let value = ended.ok().map(|_| bytes(1));
        assert_eq!(stored(&cells, &keys).await, [value.clone(), value]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_commit_is_ambiguous_if_its_range_cannot_be_asked() {
    let cells = Cells::start(&[16], 0).await;
    let faults = Faults::new(cells.transport(), 1, 0, 0);
    let trap = Trap::new(faults.clone(), is_commit);
    let interrupt = async {
        trap.caught.notified().await;
        faults.cut.store(true, Ordering::Relaxed);
    };
    let ended = writer(&cells, &trap, &[row(16, 1)]).await.commit_unless(interrupt).await;
    assert!(matches!(ended, Err(TxnError::Ambiguous { .. })), "{ended:?}");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_flush_does_not_hide_an_earlier_write_from_a_reader_above_the_commit() {
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db();
    let trap = Trap::new(cells.transport(), |request| matches!(request, Request::Delete(_)));
    let txn = writer(&cells, &trap, &[row(16, 1)]).await;
    txn.flush().await.unwrap();
    let savepoint = txn.savepoint();

    // A read of row 2 pushes the second flush above the reader.
    tokio::time::advance(Duration::from_millis(10)).await;
    let reader = begin(&db);
    reader.get(row(16, 2)).await.unwrap();
    txn.delete(row(16, 2)).await.unwrap();
    txn.put(row(16, 1), bytes(2)).await.unwrap();
    tokio::select! {
        flushed = txn.flush() => panic!("{flushed:?}"),
        () = trap.carried_out() => txn.rollback_to(savepoint).unwrap(),
    }

    assert_eq!(reader.get(row(16, 1)).await.unwrap(), None);
    assert!(txn.commit().await.unwrap().commit_ts > reader.read_ts());
    assert_eq!(db.get(row(16, 1)).await.unwrap(), Some(bytes(1)));
}
