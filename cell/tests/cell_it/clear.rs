//! A dropped index is cleared by one command in each range, and not before its last reader is gone.

use crate::raft_cluster::{Cluster, FIRST, until};
use crate::raft_executor::Client;
use cell::{
    node::{Cell, describe_comparison},
    seam::{StateReader, StateStore},
};
use kv::{
    BatchRequest, DomicileId, Key, KvError, ReplicaChange, ReplicaKind, Reply, Request, Span, Timestamp,
    clear::{Clear, ClearReply},
    command::{Keyspace, WriteBatch},
    key,
    mvcc::{IntentValue, LockRecord, LockStrength},
    request::{AdminChangeReplicas, AdminSplit, Header, Put, Scan},
    reshape::{Order, Reshape},
};
use kv_client::{Sender, holds};
use prost::Message;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const ROWS: usize = 30;
const VALUE_BYTES: usize = 1_000;
/// Indexes 1 and 3 stay in use.
const DROPPED: u32 = 2;
/// Longer than these cells keep old versions.
const RETENTION: Duration = Duration::from_secs(11);

fn index(id: u32) -> Span {
    key::index_span(DomicileId::SYSTEM, key::TABLE_FIRST_USER, id)
}

fn row(id: u32, n: usize) -> Key {
    [&index(id).start[..], &n.to_be_bytes()].concat().into()
}

struct World {
    cluster: Arc<Cluster>,
    client: Client,
    before_drop: Timestamp,
    unused_since: Timestamp,
}

impl World {
    /// Only cell 2 frees space within a test, so the stores differ.
    async fn new() -> World {
        let cluster = Cluster::with_executors(|config| {
            if config.store_id.0 == 2 {
                config.collect_every = Duration::from_secs(1);
            }
        })
        .await;
        let client = Client(cluster.distributor(77));
        for key in (1..=3).flat_map(|id| (0..ROWS).map(move |n| row(id, n))) {
            client
                .send(Request::Put(Put {
                    key,
                    value: vec![7; VALUE_BYTES].into(),
                    sequence: 0,
                    ..Default::default()
                }))
                .await
                .unwrap();
        }
        sleep(Duration::from_secs(1)).await;
        let before_drop = cluster.now();
        World { cluster, client, before_drop, unused_since: before_drop.add_ns(1) }
    }

    async fn order(&self, key: Key, span: Span) -> Result<ClearReply, KvError> {
        let order = Order::Clear(Box::new(Clear { span, unused_since: self.unused_since }));
        match self.client.send(Request::Reshape(Reshape::new(key, order))).await? {
            Reply::Clear(reply) => Ok(reply),
            other => panic!("{other:?}"),
        }
    }

    /// Returns the number of ranges that have obeyed.
    async fn clear(&self) -> usize {
        let (mut next, mut ranges) = (Some(index(DROPPED).start), 0);
        while let Some(key) = next {
            let reply = self.order(key, index(DROPPED)).await.unwrap();
            ranges += usize::from(reply.retry_at.is_none());
            next = reply.resume;
        }
        sleep(Duration::from_secs(2)).await;
        ranges
    }

    async fn count(&self, id: u32, header: Header) -> Result<usize, KvError> {
        let header = Header { version: kv::WIRE_VERSION, principal: "test".to_owned(), ..header };
        let scan = Request::Scan(Scan { span: index(id), ..Default::default() });
        match self.client.0.send(BatchRequest::new(header, [scan])).await?.replies.remove(0).reply {
            Some(Reply::Scan(found)) => Ok(found.rows.len()),
            other => panic!("{other:?}"),
        }
    }

    /// The versions of each index in a store.
    fn stored(&self, store: u64) -> [usize; 3] {
        let state = &self.cluster.disks[&store].state;
        [1, 2, 3]
            .map(index)
            .map(|span| state.range(Keyspace::Versions, &span.start, &span.end, false).count())
    }

    async fn assert_replicas_agree(&self) {
        self.cluster.cells().iter().for_each(Cell::allow_comparison);
        for range in self.cluster.cell(1).ranges() {
            let said = describe_comparison(&self.cluster.cell(1).compare_replicas(&range.descriptor).await);
            assert!(said.contains("cells 1, 2, 3") && said.ends_with("agree"), "{said}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_span_outlasts_retention_and_protection_and_then_its_past_is_refused() {
    let w = World::new().await;
    let past = |follower_read| Header { timestamp: w.before_drop, follower_read, ..Default::default() };
    assert_eq!(w.clear().await, 0);

    let (key, value) = (holds::key_of(w.before_drop), holds::encode(w.before_drop, Timestamp::MAX).into());
    w.client
        .send(Request::Put(Put { key: key.clone(), value, sequence: 0, ..Default::default() }))
        .await
        .unwrap();
    sleep(RETENTION).await;
    assert_eq!(w.clear().await, 0);
    assert_eq!(w.count(DROPPED, past(false)).await.unwrap(), ROWS);

    holds::remove(&*w.client.0, key).await.unwrap();
    assert_eq!(w.clear().await, 1);
    for follower_read in [false, true] {
        let read = w.count(DROPPED, past(follower_read)).await;
        assert!(matches!(read, Err(KvError::BelowCollection(_))), "{read:?}");
    }

    let of_job = || Header { timestamp: w.cluster.now(), is_background: true, ..Default::default() };
    assert!(matches!(w.count(DROPPED, of_job()).await, Err(KvError::InvalidRequest(_))));
    assert_eq!(w.count(3, of_job()).await.unwrap(), ROWS);
}

#[tokio::test(start_paused = true)]
async fn replicas_agree_through_a_repeated_order_a_split_and_a_crash() {
    let w = World::new().await;
    let split =
        async |n| w.client.send(Request::AdminSplit(AdminSplit { key: row(DROPPED, n) })).await.unwrap();
    split(10).await;
    split(20).await;
    sleep(RETENTION).await;

    let bytes_before = w.cluster.cell(3).replica_bytes();
    assert_eq!([w.clear().await, w.clear().await], [3, 3]);
    let freed_rows = (bytes_before - w.cluster.cell(3).replica_bytes()) as usize / VALUE_BYTES;
    assert!((ROWS - 2..=ROWS + 2).contains(&freed_rows), "{freed_rows}");

    split(25).await;
    w.cluster.crash(2).await;
    w.cluster.start(2).await;
    until("cell 2 has freed the space", 60, || w.stored(2) == [ROWS, 0, ROWS]).await;
    assert_eq!(w.stored(1), [ROWS; 3]);
    w.assert_replicas_agree().await;
}

#[tokio::test(start_paused = true)]
async fn a_raft_snapshot_leaves_out_cleared_versions() {
    let w = World::new().await;
    sleep(RETENTION).await;
    assert_eq!(w.clear().await, 1);

    w.cluster.start(4).await;
    let changes = vec![ReplicaChange::new(kv::StoreId(4), ReplicaKind::NonVoter)];
    let order = AdminChangeReplicas { key: row(1, 0), generation: 0, changes };
    w.client.send(Request::AdminChangeReplicas(order)).await.unwrap();
    until("cell 4 has a replica", 30, || w.cluster.statuses(FIRST).contains_key(&4)).await;
    assert_eq!([w.stored(1), w.stored(4)], [[ROWS; 3], [ROWS, 0, ROWS]]);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_intent_is_resolved_first() {
    let w = World::new().await;
    let intent = LockRecord {
        txn_id: vec![9; size_of::<kv::TxnId>()].into(),
        timestamp: w.before_drop,
        txn_start: w.before_drop,
        strength: LockStrength::Intent as i32,
        history: vec![IntentValue::default()],
        ..Default::default()
    };
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Locks, &row(DROPPED, 5), &intent.encode_to_vec());
    (1..=3).for_each(|store| w.cluster.disks[&store].state.write(&[&batch]).unwrap());
    sleep(3 * RETENTION).await;

    assert_eq!(w.clear().await, 1);
    assert_eq!(w.cluster.disks[&3].state.get(Keyspace::Locks, &row(DROPPED, 5)).unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn only_a_whole_user_table_or_index_is_cleared() {
    let w = World::new().await;
    sleep(RETENTION).await;
    for span in [
        key::domicile_span(DomicileId::SYSTEM),
        key::table_span(DomicileId::SYSTEM, key::TABLE_CELL),
        Span::new(index(1).start, index(2).end),
        Span::new(row(1, 5), index(1).end),
        Span::point(index(1).start),
    ] {
        let refused = w.order(span.start.clone(), span).await;
        assert!(matches!(refused, Err(KvError::InvalidRequest(_))), "{refused:?}");
    }

    let table = key::table_span(DomicileId::SYSTEM, key::TABLE_FIRST_USER);
    assert_eq!(w.order(table.start.clone(), table).await.unwrap(), ClearReply::default());
    until("cell 2 has freed the space", 60, || w.stored(2) == [0; 3]).await;
}
