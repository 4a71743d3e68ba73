//! A coordinator that is silent for longer than ranges keep records: what it is told afterwards is true.

use crate::{
    bytes,
    cells::{Cells, split},
    cut_off::{is_commit, stored},
    presence::begin,
    row,
};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, Key, KvError, RangeDescriptor, Request, StoreId, TxnStatus,
    error::Message, transaction::ENDED_KEPT_MS,
};
use kv_client::CellTransport;
use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::Notify;
use txn::{Db, PrepareError, Transaction, TxnError, TxnErrorKind, Verdict};

/// The collector passes once a minute.
pub const UNTIL_COLLECTED: Duration = Duration::from_millis(ENDED_KEPT_MS + 150_000);

/// The network of a process that can be cut off, by the test or as soon as a commit or a PREPARE has taken effect.
struct Link {
    inner: Arc<dyn CellTransport>,
    is_cut: AtomicBool,
    cuts_after_commit: AtomicBool,
    stops_before_abort: AtomicBool,
    was_cut: Notify,
    keeps_commit: AtomicBool,
    /// A commit that lies in a paused cell, which has not looked at it yet.
    kept: Mutex<Option<(StoreId, BatchRequest)>>,
}

impl Link {
    fn new(cells: &Cells) -> Arc<Link> {
        Arc::new(Link {
            inner: cells.transport(),
            is_cut: false.into(),
            cuts_after_commit: false.into(),
            stops_before_abort: false.into(),
            was_cut: Notify::new(),
            keeps_commit: false.into(),
            kept: Mutex::default(),
        })
    }
}

#[async_trait]
impl CellTransport for Link {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if self.is_cut.load(Ordering::Relaxed) {
            return Err(KvError::unavailable("cut off"));
        }
        let ends_as = |status: TxnStatus| {
            batch.iter().any(|request| matches!(request, Request::EndTxn(end) if end.status == status as i32))
        };
        let commits = batch.iter().any(is_commit) || ends_as(TxnStatus::Prepared);
        let aborts = ends_as(TxnStatus::Aborted);
        if aborts && self.stops_before_abort.swap(false, Ordering::Relaxed) {
            self.was_cut.notify_one();
            tokio::task::yield_now().await;
        }
        if commits && self.keeps_commit.swap(false, Ordering::Relaxed) {
            *self.kept.lock() = Some((store, batch));
            return std::future::pending().await;
        }
        let reply = self.inner.send(store, batch).await?;
        if commits && self.cuts_after_commit.swap(false, Ordering::Relaxed) {
            self.is_cut.store(true, Ordering::Relaxed);
            self.was_cut.notify_one();
            // The coordinator learns of the loss only when it is polled again.
            tokio::task::yield_now().await;
            return Err(KvError::Ambiguous(Message::new("the answer was lost")));
        }
        Ok(reply)
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.inner.cells()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.inner.root_range()
    }
}

#[tokio::test(start_paused = true)]
async fn a_transaction_that_was_aborted_in_its_silence_does_not_commit_the_rest() {
    let cells = Cells::start(&[16], 0).await;
    let (link, keys) = (Link::new(&cells), [row(16, 1), row(16, 2)]);
    let txn = begin(&cells.db_over(link.clone()));
    for key in &keys {
        txn.put(key.clone(), bytes(1)).await.unwrap();
    }
    txn.flush().await.unwrap();
    link.is_cut.store(true, Ordering::Relaxed);

    // A reader aborts it and removes one of its intents. Later the record goes too.
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(stored(&cells, &keys[..1]).await, [None]);
    tokio::time::sleep(UNTIL_COLLECTED).await;

    link.is_cut.store(false, Ordering::Relaxed);
    let ended = txn.commit().await;
    assert!(matches!(ended, Err(TxnError::Aborted { .. })), "{ended:?}");
    assert_eq!(stored(&cells, &keys).await, [None, None]);
}

#[tokio::test(start_paused = true)]
async fn an_old_transaction_that_was_never_silent_enters_a_new_domicile() {
    let cells = Cells::start(&[16, 17], 0).await;
    let keys = [row(16, 1), row(17, 1)];
    let txn = begin(&cells.db());
    txn.put(keys[0].clone(), bytes(1)).await.unwrap();
    txn.flush().await.unwrap();

    tokio::time::sleep(Duration::from_millis(ENDED_KEPT_MS / 2 + 5_000)).await;
    txn.put(keys[1].clone(), bytes(1)).await.unwrap();
    txn.commit().await.unwrap();
    assert_eq!(stored(&cells, &keys).await, [Some(bytes(1)), Some(bytes(1))]);
}

#[tokio::test(start_paused = true)]
async fn a_commit_whose_answer_was_lost_before_the_silence_is_not_called_aborted() {
    let cells = Cells::start(&[16, 17], 0).await;
    split(&cells.db(), row(16, 100)).await;
    split(&cells.db(), row(16, 200)).await;

    // In one phase, with the record's range, without it, and over domiciles; each once more for a commit that is cancelled.
    let ways = [[(16, 1), (16, 2)], [(16, 3), (16, 103)], [(16, 104), (16, 204)], [(16, 5), (17, 5)]];
    let mut paused = Vec::new();
    for (way, is_cancelled) in ways.into_iter().flat_map(|way| [(way, false), (way, true)]) {
        let keys = way.map(|(domicile, n)| row(domicile, if is_cancelled { n + 10 } else { n }));
        let link = Link::new(&cells);
        let db = cells.db_before_upgrade("", link.clone());
        begin(&db).get_many(&keys).await.unwrap();
        let txn = begin(&db);
        for key in &keys {
            txn.put(key.clone(), bytes(1)).await.unwrap();
        }

        // A future that nobody polls stands for a stopped process.
        let (cancel, cancelled) = tokio::sync::oneshot::channel::<()>();
        let mut commit = Box::pin(async move { txn.commit_unless(async { _ = cancelled.await }).await });
        link.cuts_after_commit.store(true, Ordering::Relaxed);
        tokio::select! {
            biased;
            () = link.was_cut.notified() => {}
            ended = &mut commit => panic!("{ended:?}"),
        }
        paused.push((keys, link, commit, (!is_cancelled).then_some(cancel)));
    }
    tokio::time::sleep(UNTIL_COLLECTED).await;

    for (keys, link, commit, _uncancelled) in paused {
        link.is_cut.store(false, Ordering::Relaxed);
        let told = commit.await.map_err(|error| error.kind());
        let found = stored(&cells, &keys).await;
        match told {
            Ok(_) => assert_eq!(found, [Some(bytes(1)), Some(bytes(1))]),
            Err(TxnErrorKind::Ambiguous) => assert_eq!(found[0], found[1]),
            Err(kind) => assert_eq!(found, [None, None], "it was told {kind:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_cancelled_commit_stays_forbidden_after_its_marker_is_collected() {
    let cells = Cells::start(&[16], 0).await;
    let (link, keys) = (Link::new(&cells), [row(16, 1)]);
    let db = cells.db_over(link.clone());
    begin(&db).get_many(&keys).await.unwrap();

    let txn = begin(&db);
    txn.put(keys[0].clone(), bytes(1)).await.unwrap();
    link.keeps_commit.store(true, Ordering::Relaxed);
    let told = txn.commit_unless(tokio::time::sleep(Duration::from_secs(1))).await;
    assert!(matches!(told, Err(TxnError::Cancelled)), "{told:?}");

    tokio::time::sleep(UNTIL_COLLECTED).await;
    assert_eq!(stored(&cells, &keys).await, [None]);
    let (store, copy) = link.kept.lock().take().unwrap();
    let late = cells.transport().send(store, copy).await;
    assert!(matches!(late, Err(KvError::CommitTooLate(_))), "{late:?}");
    assert_eq!(stored(&cells, &keys).await, [None]);
}

const NAME: &str = "transfer";

async fn about_to_prepare(db: &Db, key: &Key) -> Transaction {
    let txn = begin(db);
    txn.put(key.clone(), bytes(1)).await.unwrap();
    txn.hold_for(NAME, |_| false).await.unwrap();
    txn.enter(NAME, kv::Bytes::new()).await.unwrap();
    txn
}

/// Stops `work` where its link says so. Another commits the prepared transaction, and `work` goes on when the record is gone.
async fn outlast_a_commit<T>(cells: &Cells, link: &Link, work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    tokio::select! {
        biased;
        () = link.was_cut.notified() => {}
        _ = &mut work => panic!("it has not stopped"),
    }

    tokio::time::advance(Duration::from_millis(1)).await;
    let other = cells.db();
    let entry = other.prepared_txn(NAME).await.unwrap().unwrap();
    assert!(other.end_prepared(&entry, Verdict::Commit).await.unwrap());
    tokio::time::sleep(UNTIL_COLLECTED).await;

    link.is_cut.store(false, Ordering::Relaxed);
    work.await
}

#[tokio::test(start_paused = true)]
async fn a_transaction_that_another_has_committed_is_not_called_unprepared() {
    let cells = Cells::start(&[16], 0).await;
    let (link, keys) = (Link::new(&cells), [row(16, 1)]);
    let txn = about_to_prepare(&cells.db_over(link.clone()), &keys[0]).await;

    link.cuts_after_commit.store(true, Ordering::Relaxed);
    let told = outlast_a_commit(&cells, &link, txn.prepare()).await;
    assert!(matches!(told, Err(PrepareError::Txn(TxnError::Ambiguous { .. }))), "{told:?}");
    assert_eq!(stored(&cells, &keys).await, [Some(bytes(1))]);
}

#[tokio::test(start_paused = true)]
async fn a_transaction_that_another_has_committed_is_not_called_rolled_back() {
    let cells = Cells::start(&[16], 0).await;
    let (link, keys) = (Link::new(&cells), [row(16, 1)]);
    let db = cells.db_over(link.clone());
    about_to_prepare(&db, &keys[0]).await.prepare().await.unwrap();
    let entry = db.prepared_txn(NAME).await.unwrap().unwrap();

    link.stops_before_abort.store(true, Ordering::Relaxed);
    let told = outlast_a_commit(&cells, &link, db.end_prepared(&entry, Verdict::RollBack)).await;
    assert!(told.is_err(), "{told:?}");
    assert_eq!(stored(&cells, &keys).await, [Some(bytes(1))]);
}
