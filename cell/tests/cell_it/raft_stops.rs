//! What a cell does before it ends, and what ends a replica or its writes while the others go on.

use crate::raft_cluster::{Cluster, FIRST, first_range, key, until};
use crate::raft_executor::{Client, cluster};
use cell::{
    execute::RangeReplica,
    node::reserve::DiskLevel,
    seam::{StateReader, StateStore},
};
use kv::{
    Bytes, DomicileId, KvError, RangeDescriptor, Request, StoreId,
    command::{Keyspace, WriteBatch},
    key as keys, mvcc,
    request::{Get, Put},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn a_cell_that_leaves_makes_nobody_wait() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    c.cell(holder).leave().await;
    assert_ne!(c.leaseholder(FIRST), Some(holder));
    let start = Instant::now();
    client.put(2, "y").await.unwrap();
    c.crash(holder).await;
    client.put(3, "z").await.unwrap();
    assert!(start.elapsed() < Duration::from_millis(500), "{:?}", start.elapsed());
    assert_eq!(client.get(1).await.unwrap(), "x");
}

#[tokio::test(start_paused = true)]
async fn cells_that_stop_together_need_not_wait_for_their_old_leases() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    let all = c.cells();
    futures::future::join_all(all.iter().map(|cell| cell.end_leases())).await;
    assert_eq!(c.leaseholder(FIRST), None);
    assert!(tokio::time::timeout(Duration::from_millis(200), client.put(2, "no")).await.is_err());
    for store in 1..=3 {
        c.cell(store).shutdown().await.unwrap();
    }
    let start = Instant::now();
    for store in 1..=3 {
        c.start(store).await;
    }
    assert_eq!(client.get(1).await.unwrap(), "x");
    assert!(start.elapsed() < Duration::from_millis(1_500), "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_rows_do_not_read_back_is_reported_and_the_others_serve() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    let state = &c.disks[&holder].state;
    let (newest, oldest) =
        (mvcc::version_key(&key(1), kv::Timestamp::MAX), mvcc::version_key(&key(1), kv::Timestamp::ZERO));
    let (version, _) = state.first(Keyspace::Versions, &newest, &oldest).unwrap().unwrap();
    let mut rows = WriteBatch::default();
    rows.put(Keyspace::Versions, &version, b"");
    state.write(&[&rows]).unwrap();
    assert_eq!(client.get(1).await.unwrap(), "x");
    assert_ne!(c.leaseholder(FIRST), Some(holder));
    crate::rebuild::until_reported(&c, holder, kv::damage::Condition::Unreadable).await;
    client.put(2, "y").await.unwrap();
}

const ROWS: DomicileId = DomicileId::FIRST_USER;

async fn put_row(c: &Cluster, store: u64) -> Result<(), KvError> {
    let mut key = keys::index_prefix(ROWS, 100, 1);
    key.push(1);
    let header = kv::Header { range_id: 2, version: kv::WIRE_VERSION, ..Default::default() };
    let put =
        Put { key: key.clone().into(), value: Bytes::from_static(b"row"), sequence: 0, ..Default::default() };
    c.cell(store).handle_batch(kv::BatchRequest::new(header.clone(), [Request::Put(put)])).await?;
    let get = Get { key: key.into(), lock: 0 };
    c.cell(store).handle_batch(kv::BatchRequest::new(header, [Request::Get(get)])).await.map(drop)
}

/// With a second range for rows, whose lease is on the first cell.
async fn cluster_with_rows() -> (Arc<Cluster>, Client) {
    let (c, client): (_, Client) = cluster().await;
    let range = RangeDescriptor {
        range_id: 2,
        span: keys::domicile_span(ROWS),
        domicile_id: ROWS.0,
        ..first_range()
    };
    for store in 1..=3 {
        c.cell(store).create_range(range.clone()).await.unwrap();
    }
    until("the first replica leads", 5, || c.cell(1).ranges()[1].raft_leader).await;
    put_row(&c, 1).await.unwrap();
    (c, client)
}

#[tokio::test(start_paused = true)]
async fn rows_are_sent_back_while_the_store_is_behind() {
    let (c, client) = cluster_with_rows().await;
    let replica = c.cell(1).replica(kv::RangeId(2)).unwrap();

    c.disks.values().for_each(|disk| disk.state.set_backlog(Some("3 memtables wait")));
    until("the backlog is seen", 2, || replica.admit_rows().is_err()).await;
    let refused = put_row(&c, 1).await;
    assert!(matches!(&refused, Err(KvError::Overloaded(m)) if m.text.contains("3 memtables")), "{refused:?}");
    client.put(1, "the system domicile goes on").await.unwrap();

    c.disks[&1].state.set_backlog(None);
    until("the backlog is gone", 2, || replica.admit_rows().is_ok()).await;
    put_row(&c, 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn at_the_disk_reserve_rows_are_refused_until_there_is_room() {
    let (c, client) = cluster_with_rows().await;

    c.disks[&1].state.set_free_bytes(700 << 20);
    until("the alarm", 2, || c.cell(1).disk().level == DiskLevel::Alarm).await;
    put_row(&c, 1).await.unwrap();

    c.disks[&1].state.set_free_bytes(400 << 20);
    until("the reserve", 2, || c.cell(1).disk().level == DiskLevel::Full).await;
    let refused = put_row(&c, 1).await;
    assert!(matches!(&refused, Err(KvError::StoreFull(m)) if m.text.contains("400 MiB")), "{refused:?}");
    let get = Get { key: keys::index_prefix(ROWS, 100, 1).into(), lock: 0 };
    let header = kv::Header { range_id: 2, version: kv::WIRE_VERSION, ..Default::default() };
    c.cell(1).handle_batch(kv::BatchRequest::new(header, [Request::Get(get)])).await.unwrap();
    client.put(1, "the system domicile goes on").await.unwrap();

    c.disks[&1].state.set_free_bytes(2 << 30);
    until("room", 2, || c.cell(1).disk().level == DiskLevel::Plenty).await;
    put_row(&c, 1).await.unwrap();

    // Another store that holds a replica is full.
    c.cell(1).note_full_stores(BTreeMap::from([(StoreId(3), "s3 is full".to_owned())]));
    assert!(matches!(put_row(&c, 1).await, Err(KvError::StoreFull(_))));
    c.cell(1).note_full_stores(BTreeMap::new());
    put_row(&c, 1).await.unwrap();
}
