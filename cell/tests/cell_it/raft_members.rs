//! Replicas that come and go: snapshots, joint consensus, removal, with crashes on the way.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use cell::transport::Verdict;
use kv::{
    KvError, RangeDescriptor, ReplicaChange, ReplicaKind, Request, StoreId,
    request::{AdminChangeReplicas, AdminSplit, AdminTransferLease, WaitPolicy},
};
use runtime::SeededEntropy;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use txn::{Db, DbOptions};

/// A voter comes to one store, and the replica of another goes; 0: none.
fn swap(n: u64, add: u64, remove: u64) -> AdminChangeReplicas {
    let changes = [(add, ReplicaKind::Voter), (remove, ReplicaKind::Leaving)].into_iter();
    let changes = changes.filter(|(s, _)| *s != 0).map(|(s, to)| ReplicaChange::new(StoreId(s), to));
    AdminChangeReplicas { key: key(n), generation: 0, changes: changes.collect() }
}
async fn change(c: &Arc<Cluster>, n: u64, add: u64, remove: u64) -> Result<(), KvError> {
    c.send(Request::AdminChangeReplicas(swap(n, add, remove))).await.map(drop)
}
/// What replicas are to become, decided by the newest descriptor.
async fn order(c: &Arc<Cluster>, n: u64, changes: &[(u64, ReplicaKind)]) -> Result<(), KvError> {
    let changes = changes.iter().map(|(s, to)| ReplicaChange::new(StoreId(*s), *to)).collect();
    let request = AdminChangeReplicas { key: key(n), generation: range(c, n).generation, changes };
    c.send(Request::AdminChangeReplicas(request)).await.map(drop)
}
/// The stores whose replicas vote, and those that only read.
fn roles(range: &RangeDescriptor) -> [Vec<u64>; 2] {
    [ReplicaKind::Voter, ReplicaKind::NonVoter].map(|kind| {
        let mut on: Vec<u64> = range.replicas.iter().filter(|r| r.is(kind)).map(|r| r.store_id).collect();
        on.sort_unstable();
        on
    })
}
async fn until_roles(c: &Arc<Cluster>, n: u64, voters: &[u64], readers: &[u64]) {
    until(&format!("{voters:?} vote and {readers:?} read"), 60, || {
        let range = range(c, n);
        !range.is_changing() && roles(&range) == [voters, readers]
    })
    .await;
}
/// The newest descriptor of the range with a key.
fn range(c: &Cluster, n: u64) -> RangeDescriptor {
    let all = c.cells().into_iter().flat_map(|cell| cell.ranges());
    let with_key = all.filter(|r| r.descriptor.contains(&key(n)));
    (*with_key.max_by_key(|r| r.descriptor.generation).unwrap().descriptor).clone()
}
fn stores(range: &RangeDescriptor) -> BTreeSet<u64> {
    range.replicas.iter().map(|r| r.store_id).collect()
}
async fn settled(c: &Arc<Cluster>, n: u64, on: &[u64]) -> Duration {
    let wanted: BTreeSet<u64> = on.iter().copied().collect();
    until(&format!("the range of {n} is on {on:?}"), 60, || {
        let range = range(c, n);
        !range.is_changing() && stores(&range) == wanted
    })
    .await
}
/// Whether only these cells have a replica with the key.
fn lies_on(c: &Cluster, n: u64, on: &[u64]) -> bool {
    let has = |cell: &cell::node::Cell| cell.ranges().iter().any(|r| r.descriptor.contains(&key(n)));
    c.cells().iter().all(|cell| has(cell) == on.contains(&cell.store_id().0))
}

/// Writes to the first keys in turn, until it is aborted.
fn keep_writing(
    c: &Arc<Cluster>,
    keys: u64,
    value: &'static str,
    pause_ms: u64,
) -> tokio::task::JoinHandle<()> {
    let c = c.clone();
    tokio::spawn(async move {
        for n in 0.. {
            drop(c.put(n % keys, value).await);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    })
}

#[tokio::test(start_paused = true)]
async fn of_two_changes_at_once_one_is_refused() {
    use cell::execute::RangeReplica;
    let c = Cluster::started().await;
    c.put(1, "x").await.unwrap();
    let replica = c.cell(c.leaseholder(FIRST).unwrap()).replica(FIRST).unwrap();
    let lease = replica.check_lease(kv::Timestamp::ZERO).unwrap();
    let order = swap(1, 4, 0);
    let add = || replica.change_replicas(&lease, &order);
    let (a, b) = tokio::join!(add(), add());
    assert!(a.is_ok() != b.is_ok(), "{a:?} {b:?}");
    assert_eq!(range(&c, 1).replicas.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_range_moves_to_a_new_cell_with_all_its_rows() {
    let c = Cluster::started().await;
    let value = "v".repeat(3_000);
    for n in 0..400 {
        c.put(n, &value).await.unwrap();
    }
    c.start(4).await;
    let holder = c.leaseholder(FIRST).unwrap();
    change(&c, 1, 4, holder).await.unwrap();
    for n in 400..500 {
        c.put(n, "while it moved").await.unwrap();
    }
    let on: Vec<u64> = (1..=4).filter(|s| *s != holder).collect();
    println!("moved after {:?}", settled(&c, 1, &on).await);
    until("the old replica is gone", 30, || lies_on(&c, 1, &on)).await;
    // The new replica counts: the group goes on with it and one other.
    let other = on.iter().copied().find(|s| *s != 4).unwrap();
    c.crash(other).await;
    for n in [0, 399, 450] {
        assert_eq!(c.get(n).await.unwrap(), if n < 400 { value.as_str() } else { "while it moved" });
    }
    c.put(1, "after").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_slow_snapshot_of_one_range_does_not_block_the_change_of_another() {
    let c = Cluster::started_with(|config| config.snapshot_bytes_per_second = 1_000).await;
    let value = "v".repeat(3_000);
    for n in 0..100 {
        c.put(n, &value).await.unwrap();
    }
    c.send(Request::AdminSplit(AdminSplit { key: key(200) })).await.unwrap();
    c.put(300, "right").await.unwrap();

    c.start(4).await;
    for n in [1, 300] {
        change(&c, n, 4, 0).await.unwrap();
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
    order(&c, 300, &[(4, ReplicaKind::Leaving)]).await.unwrap();
    settled(&c, 300, &[1, 2, 3]).await;
    assert!(range(&c, 1).is_changing());
}

#[tokio::test(start_paused = true)]
async fn a_lost_disk_is_replaced() {
    let c = Cluster::started().await;
    for n in 0..50 {
        c.put(n, "kept").await.unwrap();
    }
    c.crash(3).await;
    c.start(5).await;
    c.put(51, "with two").await.unwrap();
    change(&c, 1, 5, 3).await.unwrap();
    settled(&c, 1, &[1, 2, 5]).await;
    c.crash(2).await;
    assert_eq!(c.get(49).await.unwrap(), "kept");
    c.put(52, "with the new one").await.unwrap();
    // The old replica comes back, is told nothing, and finds out.
    c.start(2).await;
    c.start(3).await;
    until("it asked", 60, || lies_on(&c, 1, &[1, 2, 5])).await;
}

#[tokio::test(start_paused = true)]
async fn a_leaseholder_that_was_replaced_unawares_goes_and_lets_its_waiters_go() {
    let mut c = Cluster::new();
    c.plain = false;
    let c = Arc::new(c);
    c.begin().await;
    for store in 4..=6 {
        c.start(store).await;
    }
    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    let (holder, waiter) = (db.begin(Default::default()), db.begin(Default::default()));
    holder.put(key(1), "held").await.unwrap();
    holder.flush().await.unwrap();
    let waiting =
        tokio::spawn(async move { waiter.get_for_update(key(1), WaitPolicy::Block).await.map(drop) });
    tokio::time::sleep(Duration::from_secs(1)).await;

    let old = c.leaseholder(FIRST).unwrap();
    let is_cut = move |from: StoreId, to: StoreId| (from.0 == old) != (to.0 == old);
    c.peers.set_hook(Some(Arc::new(
        move |from, to| if is_cut(from, to) { Verdict::Drop } else { Verdict::Deliver },
    )));
    *c.avoid.lock() = Some(old);
    let mut on = vec![1, 2, 3];
    on.sort_by_key(|store| *store != old);
    for (place, new) in (4..=6).enumerate() {
        change(&c, 1, new, on[place]).await.unwrap();
        on[place] = new;
        settled(&c, 1, &on).await;
        c.peers.set_root_range(range(&c, 1));
    }
    until("only the cut cell has an old replica", 30, || lies_on(&c, 1, &[old, 4, 5, 6])).await;

    c.peers.set_hook(None);
    holder.rollback().await;
    until("the old leaseholder has gone", 60, || lies_on(&c, 1, &on)).await;
    until("the waiter has an answer", 60, || waiting.is_finished()).await;
}

#[tokio::test(start_paused = true)]
async fn who_was_away_for_long_gets_a_snapshot_when_its_disk_has_room() {
    let c =
        Cluster::started_with(|config| (config.purge_entries_min, config.disk_reserve_bytes) = (50, 0)).await;
    c.put(1, "x").await.unwrap();
    let follower = c.leaseholder(FIRST).unwrap() % 3 + 1;
    c.crash(follower).await;
    for n in 0..300 {
        c.put(n, "while it was away").await.unwrap();
    }
    let purged = || c.statuses(FIRST).values().map(|s| s.purged_index).max().unwrap();
    let writing = keep_writing(&c, 300, "while it was away", 200);
    until("the log is not kept for ever", 200, || purged() > 200).await;
    writing.abort();

    c.disks[&follower].state.set_free_bytes(c.statuses(FIRST).values().map(|s| s.bytes).max().unwrap());
    c.start(follower).await;
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(c.cell(follower).counters().snapshots_installed.load(Ordering::Relaxed), 0);

    c.disks[&follower].state.set_free_bytes(u64::MAX);
    until("it has caught up", 60, || {
        let s = c.statuses(FIRST);
        let most = s.values().map(|s| s.applied_index).max().unwrap();
        s.get(&follower).is_some_and(|s| s.applied_index == most && s.fault.is_none())
    })
    .await;
    assert_eq!(c.cell(follower).counters().snapshots_installed.load(Ordering::Relaxed), 1);
    // Its state is whole: it serves with one other.
    let third = (1..=3).find(|s| *s != follower && Some(*s) != c.leaseholder(FIRST)).unwrap();
    c.crash(third).await;
    c.put(7, "after").await.unwrap();
    assert_eq!(c.get(299).await.unwrap(), "while it was away");
}

/// Returns a cluster and its crashed cell, which has missed a split that no log holds any more.
async fn with_a_missed_split() -> (Arc<Cluster>, u64) {
    let mut c = Cluster::new();
    c.purge_entries_min = 50;
    let c = Arc::new(c);
    c.begin().await;
    c.put(1, "x").await.unwrap();
    let follower = c.leaseholder(FIRST).unwrap() % 3 + 1;
    c.crash(follower).await;
    c.put(300, "right").await.unwrap();
    c.send(Request::AdminSplit(AdminSplit { key: key(200) })).await.unwrap();
    let writing = keep_writing(&c, 100, "left", 100);
    until("the log no longer has the split", 300, || {
        c.cells().iter().flat_map(|cell| cell.ranges()).any(|r| r.purged_index > 200)
    })
    .await;
    writing.abort();
    (c, follower)
}

#[tokio::test(start_paused = true)]
async fn a_right_half_that_was_passed_over_gets_its_voter_without_a_leader() {
    let (c, follower) = with_a_missed_split().await;
    until("no cell has the split in its log", 300, || {
        c.cells().iter().all(|cell| cell.ranges().iter().any(|r| r.purged_index > 200))
    })
    .await;

    // The restart leaves the remaining replica of the right half a follower.
    let survivor = follower % 3 + 1;
    c.crash(survivor % 3 + 1).await;
    c.crash(survivor).await;
    c.start(survivor).await;
    c.start(follower).await;
    until("the right half has a leader", 60, || {
        let mut replicas = c.cells().into_iter().flat_map(|cell| cell.ranges());
        replicas.any(|r| r.raft_leader && r.descriptor.contains(&key(300)))
            && c.cell(follower).ranges().len() == 3
    })
    .await;
    assert_eq!(c.get(300).await.unwrap(), "right");
}

#[tokio::test(start_paused = true)]
async fn a_right_half_that_was_passed_over_comes_as_a_snapshot() {
    let (c, follower) = with_a_missed_split().await;
    c.start(follower).await;
    until("both halves are there", 60, || {
        let ranges = c.cell(follower).ranges();
        let has = |n| ranges.iter().any(|r| r.descriptor.contains(&key(n)) && r.fault.is_none());
        ranges.len() == 3 && has(1) && has(300)
    })
    .await;
}

/// Moves a range and crashes `who` after `delay`: the move is completed all the same, and nothing is lost.
async fn crash_while_moving(delay: Duration, who: u64) {
    let c = Cluster::started().await;
    let value = "v".repeat(5_000);
    for n in 0..100 {
        c.put(n, &value).await.unwrap();
    }
    c.start(4).await;
    let holder = c.leaseholder(FIRST).unwrap();
    let gone = holder % 3 + 1;
    change(&c, 1, 4, gone).await.unwrap();
    tokio::time::sleep(delay).await;
    let who = if who == 0 { holder } else { who };
    c.crash(who).await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    c.start(who).await;
    let on: Vec<u64> = (1..=4).filter(|s| *s != gone).collect();
    settled(&c, 1, &on).await;
    for n in 0..100 {
        assert_eq!(c.get(n).await.unwrap(), value, "{n} after {who} crashed at {delay:?}");
    }
    until("the old replica is gone", 60, || lies_on(&c, 1, &on)).await;
    let faults: Vec<_> = c.cells().iter().flat_map(|cell| cell.ranges()).filter_map(|r| r.fault).collect();
    assert!(faults.is_empty(), "{faults:?}");
}

#[tokio::test(start_paused = true)]
async fn a_move_survives_crashes_of_the_new_cell_and_of_the_leaseholder() {
    for ms in [0, 20, 60, 120, 250, 260, 270, 300, 400, 600, 1_000, 1_300] {
        for who in [0, 4] {
            crash_while_moving(Duration::from_millis(ms), who).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_is_refused_by_name() {
    let c = Cluster::started().await;
    c.put(1, "x").await.unwrap();
    for (add, remove, text) in [(2, 0, "has a replica on s2 already"), (0, 6, "has no replica on s6")] {
        let e = change(&c, 1, add, remove).await.unwrap_err();
        assert!(e.to_string().contains(text), "{e}");
    }
    // A learner whose store never answers is taken back, by whoever has seen that it comes.
    change(&c, 1, 6, 0).await.unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    change(&c, 1, 0, 6).await.expect_err("it does not say that it has seen the change");
    order(&c, 1, &[(6, ReplicaKind::Leaving)]).await.unwrap();
    settled(&c, 1, &[1, 2, 3]).await;
    c.put(1, "y").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_non_voter_has_everything_and_counts_for_nothing() {
    let c = Cluster::started().await;
    for n in 0..100 {
        c.put(n, "before").await.unwrap();
    }
    c.start(4).await;
    order(&c, 1, &[(4, ReplicaKind::NonVoter)]).await.unwrap();
    until_roles(&c, 1, &[1, 2, 3], &[4]).await;
    c.put(1, "after").await.unwrap();
    let applied = |store: u64| c.statuses(FIRST).get(&store).map_or(0, |s| s.applied_index);
    until("it has the log", 10, || applied(4) == (1..=3).map(applied).max().unwrap()).await;

    let give = AdminTransferLease { key: key(1), target_store: 4 };
    let refused = c.send(Request::AdminTransferLease(give)).await.unwrap_err();
    assert!(refused.to_string().contains("does not vote"), "{refused}");
    // Its cell may stop, and be the last to come back: nobody waits for it.
    c.crash(4).await;
    c.put(2, "without it").await.unwrap();
    c.start(4).await;
    // Halves of a range have the same kinds.
    c.send(Request::AdminSplit(AdminSplit { key: key(50) })).await.unwrap();
    assert_eq!(roles(&range(&c, 60)), [vec![1, 2, 3], vec![4]]);
    c.put(60, "right").await.unwrap();
    // With one voter of three it is no majority, and it does not lead.
    c.crash(1).await;
    c.crash(2).await;
    let writing = keep_writing(&c, 1, "lost", 100);
    tokio::time::sleep(Duration::from_secs(10)).await;
    writing.abort();
    assert!(!c.cell(4).ranges().iter().any(|r| r.leaseholder || r.raft_leader));
    assert_eq!(c.leaseholder(FIRST), None);
    assert!(c.cell(4).has_caught_up(), "a cell that only reads waits for no leader");
    c.start(1).await;
    c.put(1, "with two").await.unwrap();
    assert_eq!(c.get(2).await.unwrap(), "without it");
}

#[tokio::test(start_paused = true)]
async fn who_votes_changes_without_a_copy() {
    let c = Cluster::started().await;
    for n in 0..50 {
        c.put(n, "kept").await.unwrap();
    }
    for store in [4, 5] {
        c.start(store).await;
    }
    order(&c, 1, &[(4, ReplicaKind::NonVoter), (5, ReplicaKind::NonVoter)]).await.unwrap();
    until_roles(&c, 1, &[1, 2, 3], &[4, 5]).await;
    let copies = || -> u64 {
        c.cells().iter().map(|c| c.counters().snapshots_installed.load(Ordering::Relaxed)).sum()
    };
    let (before, holder) = (copies(), c.leaseholder(FIRST).unwrap());
    let (other, stays) = (holder % 3 + 1, (holder + 1) % 3 + 1);
    // The leaseholder is among those that only read from now on.
    let (vote, read) = (ReplicaKind::Voter, ReplicaKind::NonVoter);
    order(&c, 1, &[(4, vote), (5, vote), (holder, read), (other, read)]).await.unwrap();
    let (mut readers, voters) = (vec![holder, other], [stays, 4, 5]);
    readers.sort_unstable();
    until_roles(&c, 1, &voters, &readers).await;
    c.crash(holder).await;
    c.crash(stays).await;
    c.put(1, "by the new ones").await.unwrap();
    assert!(c.leaseholder(FIRST).is_some_and(|s| s == 4 || s == 5));
    assert_eq!(c.get(49).await.unwrap(), "kept");
    assert_eq!(copies(), before);
    c.start(holder).await;
    c.start(stays).await;
    // And back.
    order(&c, 1, &[(4, read), (5, ReplicaKind::Leaving), (holder, vote), (other, vote)]).await.unwrap();
    until_roles(&c, 1, &[1, 2, 3], &[4]).await;
    until("the one that went is gone", 60, || lies_on(&c, 1, &[1, 2, 3, 4])).await;
    assert_eq!(copies(), before);
    let all = [(1, ReplicaKind::Leaving), (2, ReplicaKind::Leaving), (3, ReplicaKind::Leaving), (4, vote)];
    let refused = order(&c, 1, &all).await.unwrap_err();
    assert!(refused.to_string().contains("would keep none of its voters"), "{refused}");
}

/// All voters but one change at once, and `who` crashes after `delay`: the change is completed all the same.
#[tokio::test(start_paused = true)]
async fn a_move_of_several_survives_crashes() {
    for (ms, who) in
        [0, 100, 250, 270, 300, 500, 1_000].into_iter().flat_map(|ms| [(ms, 0), (ms, 4), (ms, 5)])
    {
        let c = Cluster::started().await;
        for n in 0..50 {
            c.put(n, "kept").await.unwrap();
        }
        c.start(4).await;
        c.start(5).await;
        let holder = c.leaseholder(FIRST).unwrap();
        let stays = holder % 3 + 1;
        let go = (1..=3).filter(|s| *s != stays).map(|s| (s, ReplicaKind::Leaving));
        let come = [4, 5].map(|s| (s, ReplicaKind::Voter));
        order(&c, 1, &go.chain(come).collect::<Vec<_>>()).await.unwrap();
        tokio::time::sleep(Duration::from_millis(ms)).await;
        // Also the one that stays, which has the lease by then, perhaps.
        let who = if who == 0 { stays } else { who };
        c.crash(who).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
        c.start(who).await;
        until_roles(&c, 1, &[stays, 4, 5], &[]).await;
        for n in 0..50 {
            assert_eq!(c.get(n).await.unwrap(), "kept", "{n} after {who} crashed at {ms} ms");
        }
    }
}
