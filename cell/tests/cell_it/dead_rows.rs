//! A queue over several ranges: its dead rows cost each cell once, whoever reads, and wherever ranges are cut and leases go.

use crate::raft_cluster::{Cluster, TABLE, key};
use crate::raft_executor::{Client, cluster};
use kv::{
    BatchRequest, Bytes, DomicileId, Key, Reply, Request, Span, Timestamp,
    mvcc::LockStrength,
    request::{AdminSplit, AdminTransferLease, Delete, Header, Put, Scan, WaitPolicy},
    timestamp::FOLLOWER_READ_LAG_NS,
};
use kv_client::Sender;
use runtime::SeededEntropy;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use txn::{Db, DbOptions, ScanOptions, TxnOptions};

const DONE: u64 = 3_000;
/// Versions that a read of the head may take once the dead rows are known.
const STEPS_MAX: u64 = 100;

fn jobs() -> Span {
    kv::key::index_span(DomicileId::SYSTEM, TABLE, 1)
}

fn header() -> Header {
    Header { version: kv::WIRE_VERSION, principal: "test".to_owned(), ..Default::default() }
}

/// Ten jobs behind those that are done, and a timestamp at which none was.
async fn queue() -> (Arc<Cluster>, Client, Timestamp) {
    let (c, client) = cluster().await;
    let puts = (0..DONE + 10)
        .map(|n| Request::Put(Put { key: key(n), value: "job".into(), sequence: 0, ..Default::default() }));
    let filled = client.0.send(BatchRequest::new(header(), puts)).await.unwrap().timestamp;

    let deletes =
        (0..DONE).map(|n| Request::Delete(Delete { key: key(n), sequence: 0, ..Default::default() }));
    client.0.send(BatchRequest::new(header(), deletes)).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    (c, client, filled)
}

/// What `work` returns, and the versions that all cells have read for it.
async fn counted<T>(c: &Cluster, work: impl Future<Output = T>) -> (T, u64) {
    let scanned = || -> u64 {
        c.cells().iter().map(|cell| cell.scan_counters().versions_scanned.load(Ordering::Relaxed)).sum()
    };
    let before = scanned();
    (work.await, scanned() - before)
}

async fn head(client: &Client, header: Header) -> Key {
    let scan = Request::Scan(Scan { span: jobs(), reverse: false, lock: 0 });
    let reply = client.0.send(BatchRequest::new(Header { keys_max: 1, ..header }, [scan])).await.unwrap();
    match &reply.replies[0].reply {
        Some(Reply::Scan(page)) => page.rows[0].key.clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn workers_skip_dead_rows_across_splits_and_moves_of_the_lease() {
    let (c, client, filled) = queue().await;
    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    let claim = async || {
        let (txn, lock, wait) = (db.begin(TxnOptions::default()), LockStrength::Exclusive, WaitPolicy::Skip);
        let page = txn.scan(jobs(), ScanOptions { lock, wait, keys_max: 1, ..Default::default() }).await;
        (txn, page.unwrap().rows[0].key.clone())
    };
    let ((first, job), steps) = counted(&c, claim()).await;
    assert!(job == key(DONE) && steps >= 2 * DONE, "{steps}");

    for at in [1_001, 2_001] {
        client.send(Request::AdminSplit(AdminSplit { key: key(at) })).await.unwrap();
    }
    first.delete(job).await.unwrap();
    first.flush().await.unwrap();
    let ((second, job), steps) = counted(&c, claim()).await;
    assert!(job == key(DONE + 1) && steps <= STEPS_MAX, "{steps}");
    first.commit().await.unwrap();
    second.rollback().await;

    // The former leaseholder applies this as a follower, and must see it when the lease comes back.
    let holds = |store: &u64| {
        c.cell(*store)
            .ranges()
            .iter()
            .any(|range| range.leaseholder && range.descriptor.contains(&key(1_500)))
    };
    let holder = (1..=3).find(holds).unwrap();
    let move_lease = async |target_store| {
        let transfer = AdminTransferLease { key: key(1_500), target_store };
        client.send(Request::AdminTransferLease(transfer)).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
    };
    move_lease(holder % 3 + 1).await;
    assert!(counted(&c, head(&client, header())).await.1 >= 2_000);
    assert!(counted(&c, head(&client, header())).await.1 <= STEPS_MAX);
    client.put(1_500, "again").await.unwrap();
    move_lease(holder).await;

    let (job, steps) = counted(&c, head(&client, header())).await;
    assert!(job == key(1_500) && steps <= STEPS_MAX, "{steps}");
    assert_eq!(head(&client, Header { timestamp: filled, ..header() }).await, key(0));
}

#[tokio::test(start_paused = true)]
async fn a_serializable_read_conflicts_with_a_row_in_the_span_that_it_has_skipped() {
    let (c, client, _) = queue().await;
    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    head(&client, header()).await;

    // Each finds the dead span empty, and puts a row there.
    let both = [db.begin(TxnOptions::default()), db.begin(TxnOptions::default())];
    for (txn, n) in both.iter().zip([700, 1_700]) {
        let (page, steps) =
            counted(&c, txn.scan(Span::new(key(0), key(2_001)), ScanOptions::default())).await;
        assert!(page.unwrap().rows.is_empty() && steps <= STEPS_MAX, "{steps}");
        txn.put(key(n), Bytes::from_static(b"the only one")).await.unwrap();
    }

    let (first, steps) = counted(&c, both[0].commit()).await;
    assert!(first.is_ok() && steps <= STEPS_MAX, "{steps}");
    assert!(matches!(both[1].commit().await, Err(txn::TxnError::Restart { .. })));
}

#[tokio::test(start_paused = true)]
async fn reads_without_the_lease_skip_dead_rows_too() {
    let (c, client, _) = queue().await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let served = || -> u64 {
        c.cells().iter().map(|cell| cell.counters().follower_reads_served.load(Ordering::Relaxed)).sum()
    };

    let mut steps = 0;
    for round in 0..40 {
        let timestamp = c.now().saturating_sub_ns(FOLLOWER_READ_LAG_NS);
        let (job, read) =
            counted(&c, head(&client, Header { timestamp, follower_read: true, ..header() })).await;
        assert_eq!(job, key(DONE), "round {round}");
        steps += read;
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    assert!(served() >= 30, "{}", served());
    assert!(steps <= 3 * 2 * DONE + 40 * STEPS_MAX, "{steps}");
}
