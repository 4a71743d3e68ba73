//! Disks that are slow or hang: the runtime goes on, nothing piles up, and the replica comes back.

use crate::{
    hooked_store::{Call, hook},
    raft_cluster::{Cluster, FIRST, key, until},
};
use cell::{
    execute::RangeReplica,
    node::{Blocking, Evaluate},
    transport::Verdict,
};
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, KvError, Request, StoreId,
    request::{AdminSplit, AdminTransferLease, Put},
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::{
    runtime::Handle,
    sync::{Notify, RwLock},
    time::{Instant, timeout},
};

/// Sends until it succeeds: by the real clock, a busy machine may lose a lease at any time.
async fn insist(c: &Arc<Cluster>, request: Request) {
    for _ in 0..10 {
        if c.send(request.clone()).await.is_ok() {
            return;
        }
    }
    panic!("{request:?} never succeeds");
}

fn put(n: u64) -> Request {
    Request::Put(Put { key: key(n), value: "x".into(), sequence: 0, ..Default::default() })
}

fn split(n: u64) -> Request {
    Request::AdminSplit(AdminSplit { key: key(n) })
}

/// All cells share the test's one thread, so a single call that waited on it would stop them all.
#[tokio::test]
async fn the_runtime_and_the_range_go_on_while_the_leaseholders_store_blocks() {
    let runtime = std::thread::current().id();
    let (gate, on_runtime) = (Arc::new(RwLock::new(())), Arc::new(Mutex::new(Vec::new())));
    let shared = (gate.clone(), on_runtime.clone());
    let c = Cluster::started_with(move |config| {
        let (store, (gate, on_runtime)) = (config.store_id, shared.clone());
        config.blocking = Blocking::Threads;
        hook(config, move |call| match call {
            Call::Snapshot => {}
            _ if std::thread::current().id() == runtime => on_runtime.lock().push(call),
            _ if store == StoreId(3) => drop(gate.blocking_read()),
            _ => {}
        });
    })
    .await;
    insist(&c, Request::AdminTransferLease(AdminTransferLease { key: key(0), target_store: 3 })).await;
    insist(&c, put(0)).await;

    let blocked = gate.write().await;
    for n in 0..20 {
        insist(&c, put(n)).await;
    }
    insist(&c, split(10)).await;
    insist(&c, put(15)).await;
    c.cell(1).persist().await.unwrap();
    assert!(c.cell(3).disk().free_bytes > 0);
    assert_eq!(c.cell(3).ranges().len(), 1, "it has applied no split");

    drop(blocked);
    until("it catches up", 120, || c.cell(3).ranges().len() == 3).await;
    assert_eq!(*on_runtime.lock(), []);
}

/// The store blocks the very task that applies, as a long computation would.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_replicates_while_its_apply_task_is_held() {
    let (gate, held) = (Arc::new(RwLock::new(())), Arc::new(Mutex::new(0)));
    let shared = (gate.clone(), held.clone());
    let c = Cluster::started_with(move |config| {
        let (store, (gate, held)) = (config.store_id, shared.clone());
        config.apply_task_entries_min = 1;
        hook(config, move |call| {
            if call == Call::WriteRows && store != StoreId(1) && gate.try_read().is_err() {
                *held.lock() += 1;
                tokio::task::block_in_place(|| drop(gate.blocking_read()));
            }
        });
    })
    .await;
    insist(&c, Request::AdminTransferLease(AdminTransferLease { key: key(0), target_store: 1 })).await;

    let blocked = gate.write().await;
    insist(&c, put(0)).await;
    until("both followers are held", 120, || *held.lock() == 2).await;
    for n in 1..=20 {
        insist(&c, put(n)).await;
    }
    let applied = |store: u64| c.statuses(FIRST)[&store].applied_index;
    assert!(applied(2).max(applied(3)) + 20 <= applied(1));

    drop(blocked);
    let last = applied(1);
    until("they catch up", 120, || applied(2).min(applied(3)) >= last).await;
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_stops_while_it_installs_a_snapshot_starts_again() {
    let (gate, is_installing) = (Arc::new(RwLock::new(())), Arc::new(Notify::new()));
    let shared = (gate.clone(), is_installing.clone());
    let c = Cluster::started_with(move |config| {
        let (gate, is_installing) = shared.clone();
        config.purge_entries_min = 1;
        if gate.try_read().is_err() {
            config.blocking = Blocking::Threads;
            hook(config, move |call| {
                if call == Call::WriteRows {
                    is_installing.notify_one();
                    drop(gate.blocking_read());
                }
            });
        }
    })
    .await;
    let missed = leave_behind(&c, 3).await;

    tokio::time::resume();
    let blocked = gate.write().await;
    let cell = c.start(3).await;
    timeout(Duration::from_secs(120), is_installing.notified()).await.expect("a snapshot comes");
    assert!(timeout(Duration::from_secs(1), cell.stop()).await.is_err(), "it waits for the installation");
    drop(blocked);
    cell.shutdown().await.unwrap();

    c.start(3).await;
    assert!(c.statuses(FIRST)[&3].applied_index >= missed);
}

/// Crashes a cell that has rows, and has the others purge an entry that it lacks. Returns the entry's index.
async fn leave_behind(c: &Arc<Cluster>, store: u64) -> u64 {
    let applied = || c.statuses(FIRST).values().map(|range| range.applied_index).max().unwrap();
    insist(c, put(0)).await;
    until("it has the row", 10, || c.statuses(FIRST)[&store].applied_index == applied()).await;
    c.cell(store).persist().await.unwrap();
    c.crash(store).await;

    insist(c, put(1)).await;
    let missed = applied();
    until("the logs are purged", 300, || c.statuses(FIRST).values().all(|r| r.purged_index >= missed)).await;
    missed
}

#[tokio::test(start_paused = true)]
async fn a_group_comes_back_after_a_sync_of_minutes() {
    let c = Cluster::started().await;
    c.put(1, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    let (heir, slow) = (holder % 3 + 1, (holder + 1) % 3 + 1);
    let replica = c.cell(slow).replica(FIRST).unwrap();

    // Its task waits for the sync of its vote for the heir.
    c.disks[&slow].log.set_sync_delay(Some(Arc::new(|| Duration::from_secs(400))));
    c.cell(holder).replica(FIRST).unwrap().transfer_lease(StoreId(heir)).await.unwrap();
    until("its silence is noticed", 30, || replica.is_group_silent()).await;
    c.disks[&slow].log.set_sync_delay(None);

    let tasks = || Handle::current().metrics().num_alive_tasks();
    let before = tasks();
    tokio::time::sleep(Duration::from_secs(350)).await;
    assert!(replica.is_group_silent());
    assert!(tasks() < before + 20, "{before} tasks have become {}", tasks());

    c.put(2, "y").await.unwrap();
    let applied = c.statuses(FIRST)[&heir].applied_index;
    until("it catches up", 60, || c.statuses(FIRST)[&slow].applied_index >= applied).await;
}

#[tokio::test(start_paused = true)]
async fn a_handover_that_can_wait_needs_a_third_voter_that_has_the_log() {
    let c = Cluster::started().await;
    c.put(0, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    let (heir, third) = (StoreId(holder % 3 + 1), (holder + 1) % 3 + 1);
    let replica = c.cell(holder).replica(FIRST).unwrap();
    assert_eq!(replica.heir(&[heir]), Some(heir));

    c.crash(third).await;
    for n in 0..100 {
        c.put(n, "y").await.unwrap();
    }
    assert_eq!(replica.heir(&[heir]), None);
    assert!(matches!(replica.transfer_lease(heir).await, Err(KvError::Unavailable(_))));

    c.cell(holder).leave().await;
    until("a cell that stops hands over all the same", 1, || c.leaseholder(FIRST) == Some(heir.0)).await;
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_hangs_costs_a_round_of_purges_one_wait() {
    let c = Cluster::started_with(|config| config.purge_entries_min = 1).await;
    for n in 1..=10 {
        insist(&c, split(n)).await;
        insist(&c, put(n)).await;
    }
    let holder = c.leaseholder(FIRST).unwrap();
    let hangs = StoreId(holder % 3 + 1);
    c.peers.set_hook(Some(Arc::new(move |_, to| {
        if to == hangs { Verdict::Delay(Duration::from_secs(60)) } else { Verdict::Deliver }
    })));

    let start = Instant::now();
    c.cell(holder).persist().await.unwrap();
    assert!((500..1_000).contains(&start.elapsed().as_millis()), "{:?}", start.elapsed());
}

tokio::task_local! {
    static EVALUATING: ();
}

/// Marks the time in which an evaluator may hold latches.
struct Marked(Arc<dyn Evaluate>);

impl Evaluate for Marked {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>> {
        Box::pin(EVALUATING.scope((), self.0.evaluate(batch)))
    }
}

#[tokio::test(start_paused = true)]
async fn a_split_counts_its_right_half_before_it_takes_latches() {
    let c = Cluster::started_with(|config| {
        let make = config.evaluator.clone();
        config.evaluator = Arc::new(move |replica, concurrency| Arc::new(Marked(make(replica, concurrency))));
        hook(config, |call| assert!(EVALUATING.try_with(|()| ()).is_err(), "{call:?} under latches"));
    })
    .await;
    for n in 0..100 {
        c.put(n, &"x".repeat(1_000)).await.unwrap();
    }

    c.send(split(75)).await.unwrap();
    let ranges = c.cell(c.leaseholder(FIRST).unwrap()).ranges();
    let right = ranges.iter().find(|r| r.descriptor.contains(&key(75))).unwrap();
    assert!((25_000..27_000).contains(&right.bytes), "{}", right.bytes);
}
