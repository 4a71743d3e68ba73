//! What clients notice when a leaseholder is lost, to everybody or only to them.

use crate::raft_cluster::{Cluster, FIRST, first_range, key, until};
use async_trait::async_trait;
use cell::{
    execute::RangeReplica,
    transport::{LocalPeers, Verdict},
};
use kv::{
    BatchReply, BatchRequest, CellDescriptor, Header, KvError, RangeDescriptor, Request, StoreId,
    error::Message,
    request::{Get, Put},
};
use kv_client::{CellTransport, Distributor, RouteOptions};
use runtime::SeededEntropy;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};
use txn::{Db, DbOptions, Transaction, TxnOptions};

/// When a connection is given up whose packets vanish.
const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// The network of a client, on which the packets for one store vanish.
struct Blind {
    cells: LocalPeers,
    to: AtomicU64,
    /// Each begins at the root range.
    lookups: AtomicU64,
}

#[async_trait]
impl CellTransport for Blind {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if store.0 != self.to.load(Ordering::Relaxed) {
            return self.cells.send(store, batch).await;
        }
        sleep(KEEP_ALIVE).await;
        Err(KvError::Ambiguous(Message::new("the keep-alive is missing")))
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.cells()
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.lookups.fetch_add(1, Ordering::Relaxed);
        Some(first_range())
    }
}

/// Three cells, a client that has written, and the leaseholder.
async fn started() -> (Arc<Cluster>, Arc<Blind>, Db, u64) {
    let mut c = Cluster::new();
    c.plain = false;
    let c = Arc::new(c);
    c.begin().await;

    let network =
        Arc::new(Blind { cells: c.peers.clone(), to: AtomicU64::new(0), lookups: AtomicU64::new(0) });
    let (clock, entropy) = (c.clock(), Arc::new(SeededEntropy::new(9)));
    let sender = Distributor::new(network.clone(), clock.clone(), entropy.clone(), RouteOptions::default());
    let db = Db::new(sender, clock, entropy, DbOptions::default());
    write(&db, 0).await;
    let holder = c.leaseholder(FIRST).unwrap();
    (c, network, db, holder)
}

async fn write(db: &Db, n: u64) {
    db.run(TxnOptions::default(), |txn: Transaction| async move { txn.put(key(n), vec![1]).await })
        .await
        .unwrap();
}

/// Loses the messages between cells for which `is_cut` holds. Clients are not touched.
fn cut(c: &Cluster, is_cut: impl Fn(u64, u64) -> bool + Send + Sync + 'static) {
    let judge = move |from: StoreId, to: StoreId| {
        if from.0 != 0 && is_cut(from.0, to.0) { Verdict::Drop } else { Verdict::Deliver }
    };
    c.peers.set_hook(Some(Arc::new(judge)));
}

fn forwarded(c: &Cluster, store: u64) -> u64 {
    c.cell(store).counters().batches_forwarded.load(Ordering::Relaxed)
}

#[tokio::test(start_paused = true)]
async fn a_client_waits_a_lost_lease_out_without_a_look_up() {
    let (c, network, db, holder) = started().await;
    let before = network.lookups.load(Ordering::Relaxed);
    let ends = c.statuses(FIRST)[&holder].lease.expiration;
    network.to.store(holder, Ordering::Relaxed);
    c.crash(holder).await;

    let lookups_within_lease = async {
        sleep(Duration::from_nanos(ends.wall_ns - c.clock().now().to_timestamp().wall_ns) * 9 / 10).await;
        network.lookups.load(Ordering::Relaxed) - before
    };
    assert_eq!(tokio::join!(write(&db, 1), lookups_within_lease).1, 0);
}

#[tokio::test(start_paused = true)]
async fn with_one_link_cut_requests_go_by_the_third_cell() {
    for step in [1, 2] {
        let (c, network, db, holder) = started().await;
        let apart = (holder + step - 1) % 3 + 1;
        let third = 6 - holder - apart;
        let lease = c.statuses(FIRST)[&holder].lease.sequence;
        cut(&c, move |from, to| [from, to] == [holder, apart] || [from, to] == [apart, holder]);
        sleep(KEEP_ALIVE).await;
        network.to.store(holder, Ordering::Relaxed);

        // In virtual time: no write waits for the connection to break.
        for n in 1..=120 {
            let began = Instant::now();
            write(&db, n).await;
            assert!(began.elapsed() < KEEP_ALIVE, "write {n} took {:?}", began.elapsed());
            assert!(db.get(key(n)).await.unwrap().is_some());
            sleep(Duration::from_millis(500)).await;
        }
        assert_eq!(c.statuses(FIRST)[&holder].lease.sequence, lease, "the lease has stayed");
        assert_eq!(forwarded(&c, apart), 0);
        assert!(forwarded(&c, third) >= 240);

        network.to.store(0, Ordering::Relaxed);
        c.peers.set_hook(None);
        sleep(2 * KEEP_ALIVE).await;
        let before = forwarded(&c, third);
        write(&db, 0).await;
        assert_eq!(forwarded(&c, third), before, "the direct way is taken again");
    }
}

fn early_elections(c: &Cluster) -> u64 {
    c.cells().iter().map(|cell| cell.counters().early_elections.load(Ordering::Relaxed)).sum()
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_nobody_hears_is_replaced_by_one_early_election() {
    for still_hears in [false, true] {
        let (c, _, db, holder) = started().await;
        sleep(Duration::from_millis(100)).await;
        if still_hears {
            let judge = move |from: StoreId, to: StoreId| match () {
                () if from.0 == holder => Verdict::Drop,
                () if to.0 == holder && from.0 != 0 => Verdict::DropReply,
                () => Verdict::Deliver,
            };
            c.peers.set_hook(Some(Arc::new(judge)));
        } else {
            c.crash(holder).await;
        }

        let other_leads =
            || c.statuses(FIRST).iter().any(|(store, range)| *store != holder && range.raft_leader);
        until("another leads", 2, other_leads).await;
        assert_eq!(early_elections(&c), 1);
        c.peers.set_hook(None);
        write(&db, 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_answers_or_that_a_majority_hears_is_not_replaced_early() {
    let (c, _, _, holder) = started().await;
    let apart = holder % 3 + 1;
    cut(&c, move |from, to| [from, to] == [holder, apart] || [from, to] == [apart, holder]);
    sleep(Duration::from_secs(10)).await;
    c.peers.set_hook(None);
    sleep(Duration::from_secs(2)).await;
    assert!(c.statuses(FIRST)[&holder].raft_leader);

    // Its heartbeats stay away, and its cell answers.
    cut(&c, move |from, _| from == holder);
    sleep(Duration::from_secs(10)).await;
    assert_eq!(early_elections(&c), 0);
}

/// Holds back all messages to and from a cell for a time, as if it got no processor.
async fn starve(c: &Cluster, store: u64, time: Duration) {
    let end = Instant::now() + time;
    let judge = move |from: StoreId, to: StoreId| match [from.0, to.0].contains(&store) {
        true => Verdict::Delay(end - Instant::now()),
        false => Verdict::Deliver,
    };
    c.peers.set_hook(Some(Arc::new(judge)));
    sleep(time).await;
    c.peers.set_hook(None);
}

#[tokio::test(start_paused = true)]
async fn a_starved_leader_is_not_replaced_early_and_one_that_stays_silent_is() {
    let (c, _, _, holder) = started().await;
    // A range outside the system domicile has the short lease and the short patience.
    let domicile = kv::DomicileId(16);
    let span = kv::key::domicile_span(domicile);
    let range = RangeDescriptor { range_id: 900, domicile_id: domicile.0, span, ..first_range() };
    for cell in c.cells() {
        cell.create_range(range.clone()).await.unwrap();
    }
    let leader = c.cell(holder).replica(range.id()).unwrap();
    let keep_busy = async |seconds: u64| {
        for _ in 0..10 * seconds {
            leader.acquire_lease(kv::Timestamp::ZERO).await.unwrap();
            sleep(Duration::from_millis(100)).await;
        }
    };

    // The first pause ends within a long lease. It shows that the cell is slow, which protects the short lease in later pauses.
    leader.acquire_lease(kv::Timestamp::ZERO).await.unwrap();
    for _ in 0..4 {
        starve(&c, holder, Duration::from_millis(1_400)).await;
        keep_busy(5).await;
    }
    assert_eq!(early_elections(&c), 0);

    keep_busy(60).await;
    starve(&c, holder, Duration::from_millis(1_700)).await;
    assert!(early_elections(&c) > 0);
}

#[tokio::test(start_paused = true)]
async fn a_write_that_another_leader_has_truncated_frees_its_key_while_the_lease_goes_on() {
    for cut_ms in (1_200..4_000).step_by(200) {
        let (c, _, _, holder) = started().await;
        let at_holder = async |request: Request| {
            let range_generation = c.statuses(FIRST)[&holder].descriptor.generation;
            let header = Header {
                version: kv::WIRE_VERSION,
                range_id: FIRST.0,
                range_generation,
                ..Default::default()
            };
            c.peers.send(StoreId(holder), BatchRequest::new(header, [request])).await
        };
        cut(&c, move |from, to| from == holder || to == holder);

        // Reads have the lease extended, and propose no command that would decide the write.
        let reads = async {
            sleep(Duration::from_millis(cut_ms)).await;
            c.peers.set_hook(None);
            for _ in 0..300 {
                drop(at_holder(Request::Get(Get { key: key(2), lock: 0 })).await);
                sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::select! {
            _ = at_holder(Request::Put(Put { key: key(1), value: "cut off".into(), sequence: 0, ..Default::default() })) => {}
            () = reads => panic!("the write has no fate after a cut of {cut_ms} ms"),
        }

        c.peers.set_hook(None);
        c.put(1, "after").await.unwrap();
    }
}
