//! Idle ranges: how they fall asleep, what wakes them, and what a replica does that has missed something.

use crate::raft_cluster::{Cluster, key, until};
use cell::{node::Cell, replica::Replica, seam::StateReader, transport::Verdict};
use kv::{
    ReplicaChange, ReplicaKind, Request, StoreId, TxnId,
    command::Keyspace,
    request::{AdminChangeReplicas, AdminSplit},
};
use kv_client::staged::votes;
use runtime::SeededEntropy;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, sleep};
use txn::{Db, DbOptions};

/// Far below an election timeout, in virtual time.
const AT_ONCE: Duration = Duration::from_millis(50);

/// Three cells with a sleeping range for each of the keys `0..ranges`.
async fn sleeping(ranges: u64) -> (Arc<Cluster>, Db) {
    sleeping_in(Cluster::new(), ranges).await
}

async fn sleeping_in(mut c: Cluster, ranges: u64) -> (Arc<Cluster>, Db) {
    c.plain = false;
    let c = Arc::new(c);
    c.begin().await;
    c.cells().iter().for_each(Cell::allow_sleep);

    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    for n in 0..ranges {
        db.send(vec![Request::AdminSplit(AdminSplit { key: key(n) })], 0).await.unwrap();
        db.put(key(n), "old").await.unwrap();
    }
    for n in 0..ranges {
        until_asleep(&c, n, &[1, 2, 3]).await;
    }
    (c, db)
}

fn replica(c: &Cluster, store: u64, n: u64) -> Option<Arc<Replica>> {
    c.cell(store).replicas().into_iter().find(|replica| replica.descriptor().span.start == key(n))
}

/// Waits until the stores sleep at the same entry.
async fn until_asleep(c: &Cluster, n: u64, stores: &[u64]) {
    let end = |store: &u64| replica(c, *store, n).filter(|r| r.is_asleep()).map(|r| r.applied().log_id());
    until("the range sleeps", 60, || stores.iter().all(|s| end(s).is_some() && end(s) == end(&stores[0])))
        .await;
}

fn wakes(cell: &Cell) -> u64 {
    cell.counters().wakes.load(Ordering::Relaxed)
}

fn cut_off(c: &Cluster, store: u64) {
    let judge = move |from: StoreId, to: StoreId| {
        if from.0 == store || to.0 == store { Verdict::Drop } else { Verdict::Deliver }
    };
    c.peers.set_hook(Some(Arc::new(judge)));
}

async fn change(db: &Db, changes: &[(u64, ReplicaKind)]) {
    let changes = changes.iter().map(|(store, to)| ReplicaChange::new(StoreId(*store), *to)).collect();
    let order = AdminChangeReplicas { key: key(0), generation: 0, changes };
    db.send(vec![Request::AdminChangeReplicas(order)], 0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_range_that_another_runtime_wakes_runs_on_that_of_its_cell() {
    let (c, db) = sleeping(1).await;
    let leader = (1..=3).filter_map(|store| replica(&c, store, 0)).find(|r| r.is_in_charge()).unwrap();

    let asked = leader.clone();
    let query = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.unwrap().block_on(async {
            asked.rouse();
            sleep(AT_ONCE).await;
        });
    });
    query.join().unwrap();

    until("the range wakes", 1, || leader.is_raft_leader()).await;
    db.put(key(0), "new").await.unwrap();
    assert_eq!(leader.fault(), None);
}

#[tokio::test(start_paused = true)]
async fn sleeping_ranges_have_no_task_and_no_log() {
    const RANGES: u64 = 100;
    let (c, _db) = sleeping(RANGES).await;
    sleep(Duration::from_secs(130)).await;

    let tasks = tokio::runtime::Handle::current().metrics().num_alive_tasks();
    assert!(tasks < RANGES as usize, "{tasks} tasks");
    for cell in c.cells() {
        assert_eq!(wakes(&cell), 0);
        assert!(cell.ranges()[1..].iter().all(|r| r.asleep && r.purged_index == r.applied_index));
    }
}

#[tokio::test(start_paused = true)]
async fn a_marker_is_collected_from_a_range_that_had_none_in_its_last_sleep() {
    let mut c = Cluster::new();
    c.collect_every = Duration::from_secs(30);
    let (c, db) = sleeping_in(c, 1).await;
    sleep(2 * c.collect_every).await;

    let markers = || c.disks[&1].state.range(Keyspace::Markers, &key(0), &key(1), false).count();
    votes::decide(&**db.sender(), TxnId([7; 16]), key(0)).await.unwrap();
    until_asleep(&c, 0, &[1, 2, 3]).await;
    assert_eq!(markers(), 1);
    until("the refusal is collected", 700, || markers() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_wakes_its_range_at_once_even_without_the_former_leader() {
    let (c, db) = sleeping(2).await;
    let began = Instant::now();
    db.put(key(0), "new").await.unwrap();
    assert!(!replica(&c, 2, 0).unwrap().is_asleep() && replica(&c, 2, 1).unwrap().is_asleep());

    c.crash(replica(&c, 1, 1).unwrap().lease().store_id).await;
    assert_eq!(db.get(key(1)).await.unwrap().unwrap(), "old");
    assert!(began.elapsed() < AT_ONCE, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_restarted_cell_wakes_only_what_has_changed_without_it() {
    let (c, db) = sleeping(20).await;
    c.cell(3).persist().await.unwrap();
    c.crash(3).await;
    db.put(key(7), "new").await.unwrap();
    until_asleep(&c, 7, &[1, 2]).await;

    let cell = c.start(3).await;
    cell.allow_sleep();
    assert!(!cell.has_caught_up());
    until("it is ready", 3, || cell.has_caught_up()).await;
    until_asleep(&c, 7, &[1, 2, 3]).await;
    assert_eq!(wakes(&cell), 1);
    assert_eq!(cell.counters().snapshots_installed.load(Ordering::Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_slept_through_a_split_catches_up() {
    let (c, db) = sleeping(1).await;
    cut_off(&c, 3);
    db.send(vec![Request::AdminSplit(AdminSplit { key: key(1) })], 0).await.unwrap();
    db.put(key(1), "new").await.unwrap();
    until_asleep(&c, 0, &[1, 2]).await;
    until_asleep(&c, 1, &[1, 2]).await;

    c.peers.set_hook(None);
    until_asleep(&c, 0, &[1, 2, 3]).await;
    until_asleep(&c, 1, &[1, 2, 3]).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_slept_through_its_removal_goes() {
    let (c, db) = sleeping(1).await;
    c.start(4).await.allow_sleep();
    sleep(Duration::from_secs(5)).await;
    cut_off(&c, 3);
    change(&db, &[(4, ReplicaKind::Voter), (3, ReplicaKind::Leaving)]).await;
    until_asleep(&c, 0, &[1, 2, 4]).await;

    c.peers.set_hook(None);
    until("it is gone", 90, || replica(&c, 3, 0).is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_sleeping_non_voter_keeps_the_recent_past_and_closes_nothing_that_it_has_missed() {
    let (c, db) = sleeping(1).await;
    c.start(4).await.allow_sleep();
    change(&db, &[(4, ReplicaKind::NonVoter)]).await;
    until_asleep(&c, 0, &[1, 2, 3, 4]).await;
    sleep(Duration::from_secs(100)).await;
    assert_eq!(wakes(&c.cell(4)), 0);

    // One voter sleeps on with it, while the other two write.
    let parted = c.now();
    let judge = |from: StoreId, to: StoreId| {
        if (from.0 >= 3) == (to.0 >= 3) { Verdict::Deliver } else { Verdict::Drop }
    };
    c.peers.set_hook(Some(Arc::new(judge)));
    db.put(key(0), "new").await.unwrap();
    sleep(Duration::from_secs(30)).await;
    c.crash(4).await;
    c.start(4).await;

    let closed = replica(&c, 4, 0).unwrap().closed_up_to();
    assert!(parted.saturating_sub_ns(10_000_000_000) < closed && closed < parted, "{closed}, {parted}");
}

#[tokio::test(start_paused = true)]
async fn collection_wakes_only_a_range_with_old_versions() {
    let (c, db) = sleeping(2).await;
    db.put(key(0), "new").await.unwrap();
    until_asleep(&c, 0, &[1, 2, 3]).await;

    let before = replica(&c, 1, 0).unwrap().applied().bytes;
    for cell in c.cells() {
        cell.collect_versions().await.unwrap();
    }
    assert!(replica(&c, 1, 0).unwrap().applied().bytes < before);
    assert!(replica(&c, 1, 1).unwrap().is_asleep());
}

/// Three cells that cut ranges above `bytes_max`, with a range that begins at the key 0.
async fn with_small_ranges(bytes_max: u64) -> (Arc<Cluster>, Db) {
    let mut c = Cluster::new();
    (c.plain, c.split_sizes) = (false, cell::node::SplitSizes::all(bytes_max));
    let c = Arc::new(c);
    c.begin().await;
    c.cells().iter().for_each(Cell::allow_sleep);

    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    db.send(vec![Request::AdminSplit(AdminSplit { key: key(0) })], 0).await.unwrap();
    (c, db)
}

/// The ranges from the key 0 on, as the first cell has them.
fn pieces(c: &Cluster) -> Vec<Arc<Replica>> {
    c.cell(1).replicas().into_iter().filter(|replica| replica.descriptor().span.start >= key(0)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_range_that_only_the_intents_of_a_large_write_make_too_large_is_cut_after_their_commit() {
    const BYTES_MAX: u64 = 300_000;
    let (c, db) = with_small_ranges(BYTES_MAX).await;
    for n in 0..28 {
        db.put(key(n), vec![b'v'; 10_000]).await.unwrap();
    }

    db.allow_fast_writes();
    let load = db.begin(Default::default());
    for n in 100..1_300 {
        load.put(key(n), vec![b'v'; 30]).await.unwrap();
    }
    load.flush().await.unwrap();
    sleep(Duration::from_secs(30)).await;
    let sizes: Vec<u64> = pieces(&c).iter().map(|piece| piece.applied().bytes).collect();
    assert!(matches!(sizes[..], [bytes] if bytes > BYTES_MAX), "{sizes:?}");

    load.commit().await.unwrap();
    until("it is cut", 60, || pieces(&c).len() == 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_large_range_is_cut_without_further_use_and_sleeps_when_no_place_is_left() {
    let (c, db) = with_small_ranges(20_000).await;
    let txn = db.begin(Default::default());
    for n in 0..32 {
        txn.put(key(n), vec![b'v'; 30_000]).await.unwrap();
    }
    txn.commit().await.unwrap();

    until("all pieces sleep", 120, || pieces(&c).iter().all(|piece| piece.is_asleep())).await;
    let sizes: Vec<u64> = pieces(&c).iter().map(|piece| piece.applied().bytes).collect();
    assert!(sizes.len() >= 16 && sizes.iter().all(|bytes| *bytes < 70_000), "{sizes:?}");
}
