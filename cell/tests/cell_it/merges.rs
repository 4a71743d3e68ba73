//! Two ranges become one: what the merged range owes to both, which cuts stay, and stores that crash or miss a step.

use crate::raft_cluster::{Cluster, key, until};
use crate::raft_executor::Client;
use crate::wishes::range_of;
use cell::{seam::LogStore as _, transport::Verdict};
use kv::{
    BatchRequest, KvError, RangeDescriptor, RangeId, ReplicaChange, ReplicaKind, Reply, Request, Span,
    StoreId, Timestamp,
    descriptor::Frozen,
    request::{AdminChangeReplicas, AdminTransferLease, Get, Header, Put},
    reshape::{Absorb, Freeze, Order, Release, Reshape},
};
use kv_client::Sender;
use runtime::SeededEntropy;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::sleep;
use txn::{Db, DbOptions};

const ROWS: u64 = 40;
/// The first row of the right range.
const BORDER: u64 = 20;

/// Two neighbours with rows. Cell 1 leads the left one and cell 2 the right one.
struct Pair {
    cells: Arc<Cluster>,
    client: Client,
    left: RangeDescriptor,
    right: RangeDescriptor,
}

impl Pair {
    async fn new() -> Pair {
        Pair::with(Some(Timestamp::ZERO), Duration::ZERO).await
    }

    async fn with(kept_until: Option<Timestamp>, merge_after: Duration) -> Pair {
        let cells = Cluster::with_executors(move |config| {
            config.merge_after = merge_after;
            config.purge_entries_min = 20;
        })
        .await;
        cells.cells().iter().for_each(cell::node::Cell::allow_reshaping);
        let client = Client(cells.distributor(77));
        for n in 0..ROWS {
            client.put(n, "old").await.unwrap();
        }

        client.send(Request::cut(key(BORDER), kept_until)).await.unwrap();
        until("all cells have the cut", 10, || (1..=3).all(|store| cells.cell(store).replica_count() == 3))
            .await;
        sleep(Duration::from_secs(2)).await;
        for (n, target_store) in [(0, 1), (BORDER, 2)] {
            client
                .send(Request::AdminTransferLease(AdminTransferLease { key: key(n), target_store }))
                .await
                .unwrap();
        }
        sleep(Duration::from_secs(1)).await;

        let (left, right) = (range_of(&client, key(0)).await, range_of(&client, key(BORDER)).await);
        Pair { cells, client, left, right }
    }

    async fn order(&self, n: u64, order: Order) -> Result<(), KvError> {
        self.client.send(Request::Reshape(Reshape::new(key(n), order))).await.map(drop)
    }

    async fn merge(&self) -> Result<(), KvError> {
        let generation = range_of(&self.client, key(0)).await.generation;
        self.order(0, Order::Absorb(Absorb { generation, right_id: self.right.range_id })).await
    }

    async fn assert_refused(&self, why: &str) {
        let refusal = self.merge().await.unwrap_err().to_string();
        assert!(refusal.contains(why), "{refusal}");
        assert!(!self.has_frozen());
    }

    fn has_frozen(&self) -> bool {
        self.cells.statuses(self.right.id()).values().any(|status| status.descriptor.frozen.is_some())
    }

    fn has_right(&self, store: u64) -> bool {
        self.cells.cell(store).replica(self.right.id()).is_some()
    }

    /// Waits until all three stores have the same ranges, which serve and leave no gap.
    async fn settle(&self) {
        let spans = |store: u64| {
            let ranges = self.cells.cell(store).ranges().into_iter();
            let sound = ranges.filter(|range| range.fault.is_none() && range.descriptor.frozen.is_none());
            let mut spans: Vec<Span> = sound.map(|range| range.descriptor.span.clone()).collect();
            spans.sort();
            spans
        };
        let is_whole = |store: u64| {
            let own = spans(store);
            own == spans(1)
                && own.len() == self.cells.cell(store).replica_count()
                && own.windows(2).all(|pair| pair[0].end == pair[1].start)
                && own.last().is_some_and(|last| last.end == self.right.span.end)
        };
        until("the stores agree on the ranges", 60, || (1..=3).all(is_whole)).await;
    }

    async fn assert_rows(&self, value: &str) {
        for n in 0..ROWS {
            assert_eq!(self.client.get(n).await.as_deref(), Some(value), "row {n}");
        }
    }

    async fn write_rows(&self, value: &str) {
        for n in 0..ROWS {
            self.client.put(n, value).await.unwrap();
        }
    }

    /// Merges, while store 3 hears nothing once it has said that its right range is durably frozen.
    async fn merge_without_third(&self) {
        let (disk, right) =
            (self.cells.disks[&3].state.clone(), self.cells.cell(3).replica(self.right.id()).unwrap());
        let is_cut_off = AtomicBool::new(false);
        self.cells.peers.set_hook(Some(Arc::new(move |from: StoreId, to: StoreId| {
            is_cut_off.fetch_or(right.is_frozen() && disk.unpersisted() == 0, Ordering::Relaxed);
            let is_lost = is_cut_off.load(Ordering::Relaxed) && [from.0, to.0].contains(&3);
            if is_lost { Verdict::Drop } else { Verdict::Deliver }
        })));

        self.merge().await.unwrap();
        until("the leader has only the merged range", 5, || !self.has_right(1)).await;
        assert!(self.has_right(3));
    }
}

#[tokio::test(start_paused = true)]
async fn a_merged_range_has_the_rows_of_both_and_nothing_is_left_of_the_right_one() {
    let pair = Pair::new().await;
    let bytes = |range: RangeId| pair.cells.statuses(range)[&1].bytes;
    let (bytes_before, late_client) =
        (bytes(pair.left.id()) + bytes(pair.right.id()), Client(pair.cells.distributor(78)));
    late_client.get(BORDER).await.unwrap();

    pair.merge().await.unwrap();
    pair.settle().await;
    assert_eq!(bytes(pair.left.id()), bytes_before);
    pair.assert_rows("old").await;
    late_client.put(BORDER, "by an outdated address").await.unwrap();

    let has_log = |store: u64| pair.cells.disks[&store].log.groups().contains(&pair.right.id());
    until("the logs of the right range are gone", 10, || !(1..=3).any(has_log)).await;
    sleep(Duration::from_secs(5)).await;
    let row = pair.client.send(Request::Get(Get { key: pair.left.meta_key(), lock: 0 })).await.unwrap();
    assert!(
        matches!(&row, Reply::Get(found) if found.value.is_none()),
        "the border has an addressing row: {row:?}"
    );
    assert_eq!(range_of(&Client(pair.cells.distributor(79)), key(BORDER)).await.id(), pair.left.id());

    pair.client.send(Request::cut(key(BORDER), None)).await.unwrap();
    pair.write_rows("cut again").await;
    pair.settle().await;
    pair.assert_rows("cut again").await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_below_what_the_right_range_has_read() {
    let pair = Pair::new().await;
    let send = async |timestamp: Timestamp, request: Request| {
        let header = Header {
            version: kv::WIRE_VERSION,
            principal: "test".to_owned(),
            timestamp,
            ..Default::default()
        };
        pair.client.0.send(BatchRequest::new(header, [request])).await.unwrap().timestamp
    };
    let read_at = send(Timestamp::ZERO, Request::Get(Get { key: key(30), lock: 0 })).await;

    pair.merge().await.unwrap();
    let written_at = send(
        read_at.prev(),
        Request::Put(Put { key: key(30), value: "late".into(), sequence: 0, ..Default::default() }),
    )
    .await;
    assert!(written_at > read_at, "written at {written_at}, read at {read_at}");
}

#[tokio::test(start_paused = true)]
async fn a_transaction_keeps_its_record_and_its_intents() {
    let pair = Pair::new().await;
    let entropy = Arc::new(SeededEntropy::new(9));
    let db = Db::new(pair.cells.distributor(9), pair.cells.clock(), entropy, DbOptions::default());
    let writer = db.begin(Default::default());
    for n in (0..ROWS).rev() {
        writer.put(key(n), "new").await.unwrap();
        writer.flush().await.unwrap();
    }
    // Its heartbeat writes the record, in the right range.
    sleep(Duration::from_secs(3)).await;

    pair.merge().await.unwrap();
    writer.commit().await.unwrap();
    pair.assert_rows("new").await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_keeps_its_deferred_locks_in_both_ranges() {
    let pair = Pair::new().await;
    pair.cells.cells().iter().for_each(cell::node::Cell::allow_lock_handover);
    let entropy = Arc::new(SeededEntropy::new(9));
    let db = Db::new(pair.cells.distributor(9), pair.cells.clock(), entropy, DbOptions::default());
    let holder = db.begin(Default::default()).with_isolation(txn::Isolation::ReadCommitted);
    holder.store_locks();
    holder.store_locks_later();
    for n in [0, BORDER] {
        holder.begin_statement();
        let statement = holder.clone().at_snapshot(Timestamp::ZERO);
        statement.get_for_update(key(n), kv::request::WaitPolicy::Block).await.unwrap();
        holder.fix_snapshot();
    }
    holder.put(key(1), "new").await.unwrap();

    pair.merge().await.unwrap();
    holder.commit().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_cut_by_hand_stays_until_it_is_released() {
    let pair = Pair::with(None, Duration::ZERO).await;
    pair.order(BORDER, Order::Cut(Timestamp::ZERO)).await.unwrap();
    pair.assert_refused("the cut is kept").await;

    let release = |within: Span| Order::Release(Release { within, bytes_min: 0 });
    pair.order(BORDER, release(Span::new(key(0), key(BORDER)))).await.unwrap();
    pair.order(BORDER + 1, release(Span::new(key(0), key(ROWS)))).await.unwrap();
    pair.assert_refused("the cut is kept").await;

    pair.order(BORDER, release(Span::new(key(0), key(ROWS)))).await.unwrap();
    pair.merge().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_cut_with_an_expiry_stays_until_then() {
    let pair = Pair::new().await;
    pair.order(BORDER, Order::Cut(pair.cells.now().add_ns(20_000_000_000))).await.unwrap();
    sleep(Duration::from_secs(15)).await;
    pair.assert_refused("the cut is kept").await;

    sleep(Duration::from_secs(10)).await;
    pair.merge().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_range_in_use_is_not_merged() {
    let pair = Pair::with(Some(Timestamp::ZERO), Duration::from_secs(20)).await;
    let read = async |seconds: u64, right_reads: u64| {
        for _ in 0..seconds {
            for n in std::iter::once(0).chain((0..right_reads).map(|_| BORDER)) {
                pair.client.get(n).await.unwrap();
            }
            sleep(Duration::from_secs(1)).await;
        }
    };
    read(40, 50).await;
    pair.assert_refused("the right range is in use").await;

    read(40, 1).await;
    pair.merge().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn nothing_freezes_while_a_store_is_down() {
    let pair = Pair::new().await;
    pair.cells.crash(3).await;
    pair.assert_refused("is not ready").await;
    assert_eq!(range_of(&pair.client, key(BORDER)).await.generation, pair.right.generation);
}

#[tokio::test(start_paused = true)]
async fn a_range_whose_merge_nobody_leads_has_it_given_up_before_it_serves() {
    let pair = Pair::new().await;
    let freeze = Freeze { generation: pair.right.generation, frozen: Frozen::of(&pair.left) };
    pair.order(BORDER, Order::Freeze(freeze)).await.unwrap();
    assert!(pair.has_frozen());

    pair.client.put(BORDER, "old").await.unwrap();
    assert!(range_of(&pair.client, key(0)).await.generation > pair.left.generation);
    pair.settle().await;
    assert!((1..=3).all(|store| pair.has_right(store)));
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_has_missed_the_thaw_sends_clients_on() {
    let pair = Pair::new().await;
    let freeze = Freeze { generation: pair.right.generation, frozen: Frozen::of(&pair.left) };
    pair.order(BORDER, Order::Freeze(freeze)).await.unwrap();
    let is_frozen = |store: u64| pair.cells.cell(store).replica(pair.right.id()).unwrap().is_frozen();
    until("all replicas are frozen", 2, || (1..=3).all(is_frozen)).await;

    // Clients still reach store 1, and a new one asks it first.
    pair.cells.peers.set_hook(Some(Arc::new(|from: StoreId, to: StoreId| {
        if matches!((from.0, to.0), (1, 2 | 3) | (2 | 3, 1)) { Verdict::Drop } else { Verdict::Deliver }
    })));
    until("the others have thawed", 60, || !(2..=3).any(is_frozen)).await;

    assert_eq!(Client(pair.cells.distributor(78)).get(BORDER).await.as_deref(), Some("old"));
    assert!(is_frozen(1));
}

#[tokio::test(start_paused = true)]
async fn a_store_that_has_missed_the_merge_gets_it_with_a_snapshot() {
    let pair = Pair::new().await;
    pair.merge_without_third().await;
    let missed = pair.cells.statuses(pair.left.id())[&1].applied_index;
    for _ in 0..12 {
        pair.write_rows("new").await;
        sleep(Duration::from_secs(10)).await;
    }
    assert!(pair.cells.statuses(pair.left.id())[&1].purged_index > missed);
    assert!(pair.has_right(3), "its left replica may yet need these rows");

    pair.cells.peers.set_hook(None);
    pair.settle().await;
    pair.cells.crash(3).await;
    pair.cells.start(3).await;
    pair.settle().await;

    pair.assert_rows("new").await;
    sleep(Duration::from_secs(2)).await;
    pair.client
        .send(Request::AdminTransferLease(AdminTransferLease { key: key(0), target_store: 3 }))
        .await
        .unwrap();
    pair.assert_rows("new").await;
}

#[tokio::test(start_paused = true)]
async fn a_store_that_has_missed_a_merge_and_a_split_completes_the_majority_of_the_new_range() {
    let pair = Pair::new().await;
    pair.merge_without_third().await;
    pair.client.send(Request::cut(key(BORDER), None)).await.unwrap();
    let missed = pair.cells.statuses(pair.left.id())[&1].applied_index;
    for _ in 0..12 {
        pair.write_rows("new").await;
        sleep(Duration::from_secs(10)).await;
    }
    assert!(pair.cells.statuses(pair.left.id())[&1].purged_index > missed);

    // The frozen replica is in the way of the new range, which cannot answer for its keys without store 3.
    pair.cells.crash(2).await;
    pair.cells.peers.set_hook(None);
    until("the frozen replica is gone", 60, || !pair.has_right(3)).await;
    pair.assert_rows("new").await;
}

#[tokio::test(start_paused = true)]
async fn a_store_that_has_missed_the_merge_and_left_the_range_removes_both_replicas() {
    let pair = Pair::new().await;
    pair.cells.start(4).await;
    pair.merge_without_third().await;

    let changes = vec![
        ReplicaChange::new(StoreId(4), ReplicaKind::Voter),
        ReplicaChange::new(StoreId(3), ReplicaKind::Leaving),
    ];
    let generation = range_of(&pair.client, key(0)).await.generation;
    pair.client
        .send(Request::AdminChangeReplicas(AdminChangeReplicas { key: key(0), generation, changes }))
        .await
        .unwrap();
    let has_left = || pair.cells.statuses(pair.left.id())[&1].descriptor.replica_on(StoreId(3)).is_none();
    until("store 3 is no member", 60, has_left).await;

    pair.cells.peers.set_hook(None);
    until("store 3 has the first range only", 120, || pair.cells.cell(3).replica_count() == 1).await;
    pair.assert_rows("old").await;
}

/// Says whether the crash came while a replica was frozen.
async fn crash_after(delay: Duration, stores: &[u64]) -> bool {
    let pair = Arc::new(Pair::new().await);
    let step = Duration::from_millis(1);
    pair.cells.peers.set_hook(Some(Arc::new(move |_: StoreId, _: StoreId| Verdict::Delay(step))));
    for disk in pair.cells.disks.values() {
        disk.log.set_sync_delay(Some(Arc::new(move || step)));
    }

    let merging = tokio::spawn({
        let pair = pair.clone();
        async move { pair.merge().await.is_ok() }
    });
    sleep(delay).await;
    let was_frozen = pair.has_frozen();
    futures::future::join_all(stores.iter().map(|store| pair.cells.crash(*store))).await;
    for store in stores {
        pair.cells.start(*store).await;
    }

    let is_confirmed = merging.await.unwrap();
    pair.assert_rows("old").await;
    pair.write_rows("new").await;
    pair.settle().await;
    pair.assert_rows("new").await;
    assert!(
        !is_confirmed || !pair.has_right(1),
        "a confirmed merge is undone by a crash of {stores:?} at {delay:?}"
    );
    was_frozen
}

#[tokio::test(start_paused = true)]
async fn a_merge_survives_a_crash_at_any_time() {
    for stores in [&[1u64][..], &[2], &[3], &[1, 2, 3]] {
        let mut frozen = Vec::new();
        for delay_ms in [2, 6, 9, 12, 15, 18, 22, 26, 30, 36, 200] {
            frozen.push(crash_after(Duration::from_millis(delay_ms), stores).await);
        }
        assert!(
            frozen.contains(&true) && frozen.last() == Some(&false),
            "the crashes miss the merge: {frozen:?}"
        );
    }
}
