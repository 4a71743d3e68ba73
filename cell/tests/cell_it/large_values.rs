//! Large values under keys of their own, in a row format whose only large column follows the first byte.

use crate::raft_cluster::{Cluster, until};
use crate::raft_executor::Client;
use cell::{
    node::Cell,
    seam::{StateReader, StateStore},
};
use kv::{
    BatchRequest, Bytes, DomicileId, Header, Key, KvError, Reply, Request, Span, Timestamp, Txn,
    command::{Keyspace, WriteBatch},
    key,
    large::VALUE_BYTES_MIN,
    request::{Collect, ConditionalPut, Get, Put, Scan},
    reshape::{Absorb, Order, Reshape},
    travel::{Answer, Journey, TravelPolicy},
};
use kv_client::Sender;
use std::{ops::Range, sync::Arc, time::Duration};
use tokio::time::sleep;

const ROW_BYTES: usize = 2 * VALUE_BYTES_MIN;

struct OneColumn;

impl TravelPolicy for OneColumn {
    fn check(&self, _: Journey) -> Answer<'_> {
        Box::pin(async { Ok(()) })
    }
    fn keep_columns(&self, _: &[u8], _: &[u32]) -> Option<Bytes> {
        None
    }
    fn large_columns(&self, value: &[u8]) -> Vec<(u32, Range<usize>)> {
        Vec::from_iter((value.len() > VALUE_BYTES_MIN).then_some((1, 1..value.len())))
    }
}

async fn before_upgrade() -> (Arc<Cluster>, Client) {
    let c = Cluster::with_executors(|config| {
        config.travel = Some(Arc::new(OneColumn));
        (config.merge_after, config.purge_entries_min) = (Duration::ZERO, 10);
    })
    .await;
    let client = Client(c.distributor(77));
    (c, client)
}

async fn upgraded() -> (Arc<Cluster>, Client) {
    let (c, client) = before_upgrade().await;
    c.cells().iter().for_each(Cell::allow_large_values);
    (c, client)
}

fn row_key(n: u64) -> Key {
    key::system_row(key::TABLE_FIRST_USER, n)
}

fn table() -> Span {
    key::index_span(DomicileId::SYSTEM, key::TABLE_FIRST_USER, 1)
}

fn document(byte: u8) -> Bytes {
    vec![byte; ROW_BYTES].into()
}

fn put(n: u64, value: Bytes) -> Request {
    Request::Put(Put { key: row_key(n), value, sequence: 0, ..Default::default() })
}

async fn send(client: &Client, header: Header, requests: Vec<Request>) -> Reply {
    let header = Header { version: kv::WIRE_VERSION, ..header };
    client.0.send(BatchRequest::new(header, requests)).await.unwrap().replies.remove(0).reply.unwrap()
}

async fn get(client: &Client, n: u64, header: Header) -> Bytes {
    match send(client, header, vec![Request::Get(Get { key: row_key(n), lock: 0 })]).await {
        Reply::Get(got) => got.value.unwrap(),
        other => panic!("{other:?}"),
    }
}

fn stored_values(c: &Cluster, store: u64) -> Vec<(Key, Bytes)> {
    c.disks[&store].state.range(Keyspace::Values, &[], &[], false).map(Result::unwrap).collect()
}

async fn until_stored(c: &Cluster, count: usize) {
    until("all replicas have just these values", 60, || {
        (1..=3).all(|store| stored_values(c, store).len() == count)
    })
    .await;
}

async fn collect_garbage(c: &Cluster) {
    sleep(Duration::from_secs(30)).await;
    for cell in c.cells() {
        cell.collect_versions().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn values_stay_in_their_rows_until_the_upgrade_and_conditions_see_no_difference() {
    let (c, client) = before_upgrade().await;
    client.send(put(1, document(1))).await.unwrap();
    let at = c.now();
    let txn = Txn {
        id: vec![7; 16].into(),
        read_ts: at,
        write_ts: at,
        start_ts: at,
        sequence: 2,
        ..Txn::default()
    };
    let header = Header { txn: Some(txn), ..Header::default() };
    let intents = [1, 2].map(|sequence| {
        Request::Put(Put { key: row_key(2), value: document(9), sequence, ..Default::default() })
    });
    send(&client, header.clone(), intents.to_vec()).await;

    c.cells().iter().for_each(Cell::allow_large_values);
    send(&client, header, intents.to_vec()).await;
    assert!((1..=3).all(|store| stored_values(&c, store).is_empty()), "a repeated write changes nothing");

    for (old, new, holds) in [(1, 2, true), (1, 3, false), (2, 4, true)] {
        let put = ConditionalPut {
            key: row_key(1),
            value: document(new),
            expected: Some(document(old)),
            sequence: 0,
            ..Default::default()
        };
        assert_eq!(client.send(Request::ConditionalPut(put)).await.is_ok(), holds);
    }
    assert_eq!(get(&client, 1, Header::default()).await, document(4));
    until_stored(&c, 2).await;
    assert!(stored_values(&c, 1).iter().all(|(_, value)| value.len() < ROW_BYTES / 10));
}

#[tokio::test(start_paused = true)]
async fn a_reference_neither_moves_to_another_key_nor_outlives_its_value() {
    let (c, client) = upgraded().await;
    client.send(put(1, document(1))).await.unwrap();
    let carried = get(&client, 1, Header { unused_columns: u64::MAX, ..Header::default() }).await;
    assert!(carried.len() < 100);
    assert!(matches!(client.send(put(2, carried.clone())).await, Err(KvError::TxnRetry(_))));

    // The value survives the version that brought it, and also an outdated request to collect it.
    client.send(put(1, carried.clone())).await.unwrap();
    collect_garbage(&c).await;
    let large_values = vec![stored_values(&c, 1).remove(0).0];
    let collect = Collect { span: table(), large_values, ..Collect::default() };
    client.send(Request::Collect(collect)).await.unwrap();
    assert_eq!(get(&client, 1, Header::default()).await, document(1));

    client.send(put(1, document(2))).await.unwrap();
    collect_garbage(&c).await;
    until_stored(&c, 1).await;
    assert!(matches!(client.send(put(1, carried)).await, Err(KvError::TxnRetry(_))));
    assert_eq!(get(&client, 1, Header::default()).await, document(2));
}

#[tokio::test(start_paused = true)]
async fn a_value_whose_hash_is_taken_stays_in_its_row() {
    let (c, client) = upgraded().await;
    client.send(put(1, document(1))).await.unwrap();
    client.send(put(2, document(2))).await.unwrap();
    until_stored(&c, 2).await;

    let (values, mut collision) = (stored_values(&c, 1), WriteBatch::default());
    collision.put(Keyspace::Values, &values[0].0, &values[1].1);
    (1..=3).for_each(|store| c.disks[&store].state.write(&[&collision]).unwrap());
    client.send(put(1, document(1))).await.unwrap();
    assert_eq!(get(&client, 1, Header::default()).await, document(1));
}

#[tokio::test(start_paused = true)]
async fn pages_are_bounded_by_their_filled_rows() {
    let (_c, client) = upgraded().await;
    for n in 1..=5 {
        client.send(put(n, document(n as u8))).await.unwrap();
    }

    for (reverse, expected) in [(false, [1, 2, 3, 4, 5]), (true, [5, 4, 3, 2, 1])] {
        let (mut rest, mut rows) = (Some(table()), Vec::new());
        while let Some(span) = rest {
            let header = Header { bytes_max: 3 * ROW_BYTES as u64, ..Header::default() };
            let scan = Request::Scan(Scan { span, reverse, lock: 0 });
            let Reply::Scan(page) = send(&client, header, vec![scan]).await else { panic!("no page") };
            assert!(page.rows.len() <= 3);
            rows.extend(page.rows.into_iter().map(|row| row.value));
            rest = page.resume;
        }
        assert_eq!(rows, expected.map(document));
    }
}

#[tokio::test(start_paused = true)]
async fn values_follow_their_rows_through_a_snapshot_a_split_and_a_merge_and_are_compared() {
    let (c, client) = upgraded().await;
    c.crash(3).await;
    for n in 0..100 {
        client.send(put(n, document(n as u8))).await.unwrap();
        sleep(Duration::from_secs(1)).await;
    }
    let returned = c.start(3).await;
    until_stored(&c, 100).await;
    let is_installed =
        || returned.counts().any(|count| count.name == "snapshots_installed" && count.value > 0);
    until("a snapshot has brought them", 10, is_installed).await;

    c.cells().iter().for_each(Cell::allow_reshaping);
    c.cells().iter().for_each(Cell::allow_comparison);
    client.send(Request::cut(row_key(50), Some(Timestamp::ZERO))).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    let mut ranges = c.cell(1).ranges();
    ranges.sort_by_key(|range| range.descriptor.span.start.clone());
    let [.., left, right] = &ranges[..] else { panic!("no split") };
    assert!(left.bytes.abs_diff(right.bytes) < right.bytes / 4, "{} and {}", left.bytes, right.bytes);

    let absorb = Absorb { generation: left.descriptor.generation, right_id: right.descriptor.range_id };
    client.send(Request::Reshape(Reshape::new(row_key(0), Order::Absorb(absorb)))).await.unwrap();
    for n in [0, 49, 50, 99] {
        assert_eq!(get(&client, n, Header::default()).await, document(n as u8));
    }

    sleep(Duration::from_secs(5)).await;
    let merged = c.statuses(left.descriptor.id())[&1].descriptor.clone();
    assert_eq!(c.cell(1).compare_replicas(&merged).await.groups.len(), 1);
    let mut loss = WriteBatch::default();
    loss.delete(Keyspace::Values, &stored_values(&c, 3)[70].0);
    c.disks[&3].state.write(&[&loss]).unwrap();
    assert_eq!(c.cell(1).compare_replicas(&merged).await.groups.len(), 2);
}
