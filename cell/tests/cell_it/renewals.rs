//! Leases that are renewed without commands, and bundled heartbeats: their cost, their safety, and failover with many ranges.

use crate::raft_cluster::{Cluster, first_range, until};
use cell::{
    execute::{Proposal, RangeReplica},
    injected::FaultKind,
    node::Cell,
    replica::Replica,
    transport::{KvHandler, Verdict},
};
use kv::{
    BatchRequest, DomicileId, Header, RangeDescriptor, RangeId, Request, StoreId, Timestamp,
    request::{AdminSplit, Get},
};
use proto::wire::InjectFaultRequest;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const STEP: Duration = Duration::from_millis(100);

/// Three cells with ranges outside the system domicile. Store 1 holds their leases.
struct Busy {
    cells: Arc<Cluster>,
    ranges: Vec<RangeId>,
}

impl Busy {
    async fn before_upgrade(count: u32) -> Busy {
        let cells = Cluster::with_executors(|config| config.injected = Some(Arc::default())).await;
        let mut ranges = Vec::new();
        for number in 0..count {
            let domicile = DomicileId(16 + number);
            let (range_id, span) = (900 + u64::from(number), kv::key::domicile_span(domicile));
            let range = RangeDescriptor { range_id, domicile_id: domicile.0, span, ..first_range() };
            for store in [3, 2, 1] {
                cells.cell(store).create_range(range.clone()).await.unwrap();
            }
            ranges.push(range.id());
        }

        let busy = Busy { cells, ranges };
        until("store 1 leads", 5, || busy.replicas(1).iter().all(|replica| replica.is_raft_leader())).await;
        let holders = busy.replicas(1);
        futures::future::try_join_all(holders.iter().map(|holder| holder.acquire_lease(Timestamp::ZERO)))
            .await
            .unwrap();
        busy
    }

    async fn renewing(count: u32) -> Busy {
        let busy = Busy::before_upgrade(count).await;
        busy.cells.cells().iter().for_each(Cell::allow_shared_heartbeats);

        // The command that makes a lease renewable comes after 2.5 s, and its commit index up to 2.4 s later.
        busy.serve(1, 6).await;
        assert!(busy.replicas(1).iter().all(|replica| replica.lease().is_renewable()));
        busy
    }

    fn replicas(&self, store: u64) -> Vec<Arc<Replica>> {
        self.ranges.iter().map(|range| self.cells.cell(store).replica(*range).unwrap()).collect()
    }

    fn first(&self, store: u64) -> Arc<Replica> {
        self.cells.cell(store).replica(self.ranges[0]).unwrap()
    }

    /// Uses all leases of a store, none of which may lapse.
    async fn serve(&self, store: u64, seconds: u32) {
        for _ in 0..10 * seconds {
            for replica in self.replicas(store) {
                replica.check_lease(Timestamp::ZERO).unwrap();
            }
            sleep(STEP).await;
        }
    }

    /// The sum of a counter over the running cells.
    fn total(&self, name: &str) -> u64 {
        let cells = self.cells.cells();
        cells.iter().map(|cell| cell.counts().find(|count| count.name == name).unwrap().value).sum()
    }

    fn judge(&self, verdict: impl Fn(u64, u64) -> Verdict + Send + Sync + 'static) {
        self.cells.peers.set_hook(Some(Arc::new(move |from: StoreId, to: StoreId| verdict(from.0, to.0))));
    }

    fn cut(&self, is_cut: impl Fn(u64, u64) -> bool + Send + Sync + 'static) {
        self.judge(move |from, to| if is_cut(from, to) { Verdict::Drop } else { Verdict::Deliver });
    }

    /// Waits until the first range's lease has left store 1, and returns the rest of its grace period in virtual time.
    async fn grace_of_successor(&self) -> Duration {
        let successor = || [self.first(2), self.first(3)].into_iter().find(|replica| replica.holds_lease());
        until("the lease is taken over", 5, || successor().is_some()).await;
        successor().unwrap().concurrency().locks_from().unwrap() - Instant::now()
    }

    /// Keeps asking all replicas for the first range's lease until it has left store 1, and checks that the two leases do not overlap.
    async fn await_successor(&self) {
        let (former, mut served_until) = (self.first(1), self.first(1).lease().expiration);
        for _ in 0..200 {
            if let Ok(lease) = former.check_lease(Timestamp::ZERO) {
                served_until = lease.expiration;
            }
            for replica in [self.first(2), self.first(3)] {
                if let Ok(lease) = replica.check_lease(Timestamp::ZERO) {
                    assert!(lease.start >= served_until, "{lease:?} starts before {served_until}");
                    assert!(!former.holds_lease());
                    return;
                }
                tokio::spawn(async move { drop(replica.acquire_lease(Timestamp::ZERO).await) });
            }
            sleep(STEP).await;
        }
        panic!("no other replica takes the lease");
    }
}

async fn check_cost_and_failover(count: u32) {
    let (busy, ranges) = (Busy::renewing(count).await, u64::from(count));
    let applied = || busy.replicas(1).iter().map(|replica| replica.applied().log_id().index).sum::<u64>();
    let (entries, messages, renewals) =
        (applied(), busy.total("messages_sent"), busy.total("leases_renewed"));
    busy.serve(1, 2).await;
    assert_eq!(applied(), entries, "renewals write no commands");
    assert!(busy.total("leases_renewed") - renewals >= 7 * ranges);

    // Each follower gets at most two bundles a tick. The rest is for the system's range.
    let messages = busy.total("messages_sent") - messages;
    assert!(messages <= 2 * 2 * 8 + 12, "{messages} messages for {ranges} ranges");

    let term = |replica: &Arc<Replica>| replica.applied().log_id().committed_leader_id().term;
    let next_terms: Vec<u64> = busy.replicas(1).iter().map(|replica| term(replica) + 1).collect();
    busy.cells.crash(1).await;
    let survivors = [busy.replicas(2), busy.replicas(3)].concat();
    let held = || survivors.iter().filter(|replica| replica.holds_lease()).count();

    // In virtual time, and without any request.
    let took = until("all leases are taken over", 5, || held() == busy.ranges.len()).await;
    assert!(took < Duration::from_millis(1_400), "{took:?} for {ranges} ranges");
    sleep(5 * STEP).await;
    assert_eq!(
        busy.replicas(2).iter().map(term).collect::<Vec<_>>(),
        next_terms,
        "one election for each range"
    );
}

#[tokio::test(start_paused = true)]
async fn messages_and_failover_time_do_not_grow_with_the_ranges() {
    check_cost_and_failover(1).await;
    check_cost_and_failover(60).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow without optimisation"]
async fn a_thousand_ranges_fail_over_like_one() {
    check_cost_and_failover(1_000).await;
}

#[tokio::test(start_paused = true)]
async fn the_grace_period_starts_early_only_if_the_holder_is_unreachable_and_no_lock_is_claimed() {
    let unclaimed = Busy::renewing(1).await;
    unclaimed.cells.crash(1).await;
    assert!(unclaimed.grace_of_successor().await < 9 * STEP);

    let silent = Busy::renewing(1).await;
    silent.judge(|from, to| if from == 1 || to == 1 { Verdict::Delay(600 * STEP) } else { Verdict::Deliver });
    assert!(silent.grace_of_successor().await > 9 * STEP);

    // The survivors cannot serve these claims before the takeover.
    let claimed = Busy::renewing(1).await;
    let range_id = claimed.ranges[0].0;
    let header = Header { version: kv::WIRE_VERSION, range_id, locks_again: true, ..Default::default() };
    let key = kv::key::table_span(DomicileId(16), kv::key::TABLE_FIRST_USER).start;
    let claim = BatchRequest::new(header, [Request::Get(Get { key, lock: 0 })]);
    claimed.cells.crash(1).await;
    for cell in claimed.cells.cells() {
        let claim = claim.clone();
        tokio::spawn(async move {
            for _ in 0..20 {
                drop(tokio::time::timeout(STEP / 10, KvHandler::handle(&cell, claim.clone())).await);
                sleep(STEP).await;
            }
        });
    }
    assert!(claimed.grace_of_successor().await > 9 * STEP);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_renewed_or_bundled_before_the_upgrade_is_finished() {
    let busy = Busy::before_upgrade(1).await;
    busy.serve(1, 5).await;
    assert_eq!([busy.total("leases_renewed"), busy.total("messages_bundled")], [0, 0]);
    assert!(!busy.first(1).lease().is_renewable());
}

#[tokio::test(start_paused = true)]
async fn a_successor_waits_for_renewals_that_it_has_missed_and_that_their_supporter_has_forgotten() {
    for restarts in [false, true] {
        let busy = Busy::renewing(1).await;
        busy.cut(|from, to| [from, to] == [1, 2] || [from, to] == [2, 1]);
        busy.serve(1, 3).await;
        let (holder, successor) = (busy.first(1), busy.first(2));
        assert!(successor.lease().expiration < busy.cells.now());
        if restarts {
            busy.cells.crash(3).await;
            busy.cells.start(3).await;
        }

        // The transfer reaches only store 3, which may then vote at once.
        holder.raft().unwrap().trigger().transfer_leader(successor.replica_id().0).await.unwrap();
        sleep(Duration::from_millis(1)).await;
        busy.cut(|from, to| from == 1 || to == 1);
        successor.raft().unwrap().trigger().elect(false).await.unwrap();
        until("store 2 leads", 1, || successor.is_raft_leader()).await;

        assert!(holder.holds_lease());
        busy.await_successor().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_is_mute_stopped_or_cannot_apply_loses_its_lease() {
    let mute = Busy::renewing(1).await;
    mute.cut(|from, _| from == 1);
    mute.await_successor().await;

    let stopped = Busy::renewing(1).await;
    stopped.first(1).set_fault("planted".to_owned());
    stopped.await_successor().await;

    let stalled = Busy::renewing(1).await;
    let pause = InjectFaultRequest {
        store_id: 1,
        kind: FaultKind::PausedApply as i32,
        duration_ms: 60_000,
        amount_ms: 0,
    };
    stalled.cells.cell(1).inject_fault(pause).unwrap();
    let holder = stalled.first(1);
    tokio::spawn(async move { holder.propose(&holder.lease(), Proposal::default()).await.is_ok() });
    stalled.await_successor().await;
}

#[tokio::test(start_paused = true)]
async fn neither_lost_answers_nor_stopped_replicas_in_live_cells_renew_a_lease() {
    for are_stopped in [false, true] {
        let busy = Busy::renewing(1).await;
        if are_stopped {
            busy.first(2).set_fault("planted".to_owned());
            busy.first(3).set_fault("planted".to_owned());
        } else {
            busy.judge(|from, _| if from == 1 { Verdict::DropReply } else { Verdict::Deliver });
        }
        until("the lease lapses", 2, || busy.first(1).check_lease(Timestamp::ZERO).is_err()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_right_half_of_a_split_serves_at_once_and_fails_over() {
    let mut busy = Busy::renewing(1).await;
    let key = kv::key::table_span(DomicileId(16), kv::key::TABLE_FIRST_USER + 1).start;
    busy.cells.send(Request::AdminSplit(AdminSplit { key: key.clone() })).await.unwrap();
    let right =
        busy.cells.cell(1).replicas().into_iter().find(|replica| replica.descriptor().span.start == key);
    busy.ranges.insert(0, right.unwrap().range_id());

    busy.serve(1, 4).await;
    busy.cut(|from, to| from == 1 || to == 1);
    busy.await_successor().await;
}

#[tokio::test(start_paused = true)]
async fn a_renewed_lease_is_transferred_and_its_range_sleeps_and_wakes() {
    let busy = Busy::renewing(1).await;
    busy.first(1).transfer_lease(StoreId(2)).await.unwrap();
    until("store 2 holds the lease", 1, || busy.first(2).holds_lease()).await;
    busy.serve(2, 5).await;
    assert!(busy.first(2).lease().is_renewable() && !busy.first(1).holds_lease());

    busy.cells.cells().iter().for_each(Cell::allow_sleep);
    until("the range sleeps", 30, || (1..=3).all(|store| busy.first(store).is_asleep())).await;
    let before = busy.first(2).lease();
    assert!(busy.first(2).acquire_lease(Timestamp::ZERO).await.unwrap().start >= before.expiration);
}
