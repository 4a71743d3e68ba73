//! Commits in several domiciles whose proposal reaches only some records, and whose coordinator never cleans up.

use crate::{
    bytes, cells::Cells, copies::records, cut_off::stored, presence::begin, row, silence::UNTIL_COLLECTED,
};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, DomicileId, KvError, Request, Timestamp, TxnStatus, key,
    request::PushKind,
    transaction::{HEARTBEAT_EXPIRY_MS, HEARTBEAT_INTERVAL_MS},
};
use kv_client::{Sender, recover};
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use txn::{Db, DbOptions, Transaction, TxnError, TxnErrorKind};

const SYSTEM: u32 = DomicileId::SYSTEM.0;
const WEST: u32 = 16;
const EAST: u32 = 17;
/// In this virtual time a commit gets as far as it can, and sends no heartbeat yet.
const MOMENT: Duration = Duration::from_millis(200);
const UNTIL_EXPIRED: Duration = Duration::from_millis(2 * HEARTBEAT_EXPIRY_MS);

/// Delays the proposals for some domiciles, and resolves no intent.
struct Withholding {
    inner: Arc<dyn Sender>,
    domiciles: watch::Sender<Vec<u32>>,
}

#[async_trait]
impl Sender for Withholding {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let first = batch.iter().next().cloned();
        match first {
            Some(Request::ResolveIntent(_)) => return std::future::pending().await,
            Some(Request::PushTxn(push)) => {
                let domicile = key::domicile_of(&push.record_key).unwrap().0;
                self.domiciles.subscribe().wait_for(|withheld| !withheld.contains(&domicile)).await.unwrap();
            }
            _ => {}
        }
        self.inner.send(batch).await
    }
}

/// A transaction that is about to change one row in each domicile from 0 to 1.
struct Fixture {
    cells: Cells,
    db: Db,
    txn: Transaction,
    withheld: watch::Sender<Vec<u32>>,
}

impl Fixture {
    async fn before_upgrade(withheld: &[u32]) -> Fixture {
        let cells = Cells::start(&[WEST, EAST], 0).await;
        let (direct, withheld) = (cells.db(), watch::Sender::new(withheld.to_vec()));
        for domicile in [WEST, EAST] {
            direct.put(row(domicile, 1), bytes(0)).await.unwrap();
        }

        let sender = Arc::new(Withholding { inner: direct.sender().clone(), domiciles: withheld.clone() });
        let db = Db::new(sender, direct.clock().clone(), direct.entropy().clone(), DbOptions::default());
        db.allow_fast_writes();
        let txn = begin(&db);
        for domicile in [WEST, EAST] {
            txn.put(row(domicile, 1), bytes(1)).await.unwrap();
        }
        Fixture { cells, db, txn, withheld }
    }

    async fn new(withheld: &[u32]) -> Fixture {
        let fixture = Fixture::before_upgrade(withheld).await;
        fixture.db.allow_unanimous_commits();
        fixture
    }

    /// Reads the rows one after the other.
    async fn assert_values(&self, order: [u32; 2], value: i64) {
        for domicile in order {
            assert_eq!(stored(&self.cells, &[row(domicile, 1)]).await, [Some(bytes(value))], "{domicile}");
        }
    }

    fn pushee(&self, domicile: u32) -> recover::Pushee {
        recover::Pushee {
            id: self.txn.id(),
            domicile: DomicileId(domicile),
            start: self.txn.start_ts(),
            epoch: 0,
        }
    }

    async fn push(&self, domicile: u32, kind: PushKind) -> kv::reply::TxnReply {
        let (db, pushee) = (self.cells.db(), self.pushee(domicile));
        recover::push(&**db.sender(), &pushee, kind, Timestamp::ZERO, None).await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn an_acknowledged_commit_cannot_be_aborted_although_it_has_no_deciding_record() {
    let f = Fixture::new(&[SYSTEM]).await;
    let info = f.txn.commit().await.unwrap();
    sleep(UNTIL_EXPIRED).await;
    assert_eq!(records(&f.db, SYSTEM).await, 0);

    let record = f.push(EAST, PushKind::Abort).await;
    assert_eq!((record.txn_status(), record.write_ts), (TxnStatus::Committed, info.commit_ts));
    f.assert_values([WEST, EAST], 1).await;
}

#[tokio::test(start_paused = true)]
async fn garbage_collection_completes_a_commit_that_has_outlasted_a_heartbeat() {
    let f = Fixture::new(&[SYSTEM, EAST]).await;
    let mut commit = pin!(f.txn.commit());
    timeout(Duration::from_millis(2 * HEARTBEAT_INTERVAL_MS), &mut commit).await.unwrap_err();
    f.withheld.send_replace(vec![SYSTEM]);
    commit.await.unwrap();
    assert_eq!(records(&f.db, SYSTEM).await, 0, "a pending record would expire");

    sleep(UNTIL_COLLECTED).await;
    assert_eq!((records(&f.db, WEST).await, records(&f.db, EAST).await), (0, 0));
    f.assert_values([WEST, EAST], 1).await;
}

#[tokio::test(start_paused = true)]
async fn the_deciding_record_commits_without_a_silent_participant() {
    let f = Fixture::new(&[EAST]).await;
    f.txn.commit().await.unwrap();
    f.assert_values([EAST, WEST], 1).await;
}

#[tokio::test(start_paused = true)]
async fn the_first_reader_decides_a_partly_accepted_commit_for_all() {
    for (order, value) in [([WEST, EAST], 1), ([EAST, WEST], 0)] {
        let f = Fixture::new(&[SYSTEM, EAST]).await;
        timeout(MOMENT, f.txn.commit()).await.unwrap_err();
        sleep(UNTIL_EXPIRED).await;
        f.assert_values(order, value).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_moves_above_a_reader_that_came_before_its_proposal() {
    let f = Fixture::new(&[SYSTEM, EAST]).await;
    let mut commit = pin!(f.txn.commit());
    timeout(MOMENT, &mut commit).await.unwrap_err();
    let reader = begin(&f.cells.db());
    for domicile in [EAST, WEST] {
        assert_eq!(reader.get(row(domicile, 1)).await.unwrap(), Some(bytes(0)));
    }

    f.withheld.send_replace(vec![SYSTEM]);
    timeout(MOMENT, &mut commit).await.expect_err("a contested record accepts nothing");
    f.withheld.send_replace(Vec::new());
    assert!(commit.await.unwrap().commit_ts > reader.read_ts());
    f.assert_values([WEST, EAST], 1).await;
}

#[tokio::test(start_paused = true)]
async fn an_abort_that_comes_before_the_proposal_fails_the_commit() {
    let f = Fixture::new(&[SYSTEM, EAST]).await;
    let mut commit = pin!(f.txn.commit());
    timeout(MOMENT, &mut commit).await.unwrap_err();
    assert_eq!(f.push(EAST, PushKind::Abort).await.txn_status(), TxnStatus::Aborted);

    f.withheld.send_replace(Vec::new());
    assert!(matches!(commit.await, Err(TxnError::Aborted { .. })));
    assert_eq!(f.push(SYSTEM, PushKind::Query).await.domiciles, [WEST, EAST]);
    f.assert_values([WEST, EAST], 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_commit_is_not_revived_by_the_record_that_has_accepted_it() {
    let f = Fixture::new(&[SYSTEM, EAST]).await;
    assert!(matches!(f.txn.commit_unless(sleep(MOMENT)).await, Err(TxnError::Cancelled)));
    assert_eq!(f.push(SYSTEM, PushKind::Query).await.domiciles, [WEST, EAST]);
    f.assert_values([WEST, EAST], 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_proposal_that_arrives_after_the_collection_of_an_abort_is_not_acknowledged() {
    let f = Fixture::new(&[SYSTEM, EAST]).await;
    let mut commit = pin!(f.txn.commit());
    timeout(MOMENT, &mut commit).await.unwrap_err();
    f.push(EAST, PushKind::Abort).await;
    f.assert_values([WEST, EAST], 0).await;

    // The coordinator's heartbeats would keep the delegated records from being collected.
    let keys = [WEST, EAST].map(|id| key::txn_record(DomicileId(id), f.txn.id()));
    kv_client::resolve::remove_records(&**f.db.sender(), keys.to_vec(), true).await.unwrap();
    sleep(UNTIL_COLLECTED).await;
    assert_eq!(records(&f.db, SYSTEM).await, 0);

    f.withheld.send_replace(Vec::new());
    assert_eq!(commit.await.unwrap_err().kind(), TxnErrorKind::Ambiguous);
}

#[tokio::test(start_paused = true)]
async fn no_proposal_passes_the_commit_deadline() {
    let f = Fixture::new(&[]).await;
    f.txn.set_commit_below(f.txn.write_ts());
    f.txn.commit().await.unwrap_err();
    f.assert_values([WEST, EAST], 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_deciding_record_that_could_expire_rules_out_a_proposal() {
    let f = Fixture::new(&[SYSTEM, WEST, EAST]).await;
    f.txn.flush().await.unwrap();
    sleep(Duration::from_millis(HEARTBEAT_INTERVAL_MS) + MOMENT).await;
    timeout(MOMENT, f.txn.commit()).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn nothing_is_proposed_until_the_upgrade_is_finished() {
    let f = Fixture::before_upgrade(&[SYSTEM, WEST, EAST]).await;
    timeout(MOMENT, f.txn.commit()).await.unwrap().unwrap();

    let (db, pushee) = (f.cells.db(), f.pushee(WEST));
    let local = recover::push_record(
        &**db.sender(),
        &pushee,
        pushee.domicile,
        PushKind::Query,
        Timestamp::ZERO,
        None,
    );
    assert!(local.await.unwrap().domiciles.is_empty());
}
