//! Faults on request bite, end by themselves, and lose nothing.

use crate::raft_cluster::{Cluster, FIRST, until};
use cell::injected::FaultKind;
use proto::wire::InjectFaultRequest;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

const LASTS: Duration = Duration::from_secs(30);

fn order(store_id: u64, kind: FaultKind, amount_ms: i64) -> InjectFaultRequest {
    InjectFaultRequest { store_id, kind: kind as i32, duration_ms: LASTS.as_millis() as u64, amount_ms }
}

async fn cluster() -> Arc<Cluster> {
    Cluster::started_with(|config| config.injected = Some(Arc::default())).await
}

#[tokio::test(start_paused = true)]
async fn a_leaseholder_falls_behind_while_its_fault_lasts_and_catches_up_afterwards() {
    for kind in [FaultKind::Crash, FaultKind::CutOff, FaultKind::FailingDisk, FaultKind::PausedApply] {
        let c = cluster().await;
        c.put(1, "before").await.unwrap();
        let victim = c.leaseholder(FIRST).unwrap();
        c.cell(victim).inject_fault(order(victim, kind, 0)).unwrap();
        *c.avoid.lock() = Some(victim);

        let began = Instant::now();
        while c.put(2, "meanwhile").await.is_err() {
            assert!(began.elapsed() < LASTS, "{kind:?}: no other replica takes over");
        }
        let applied = |store: u64| c.statuses(FIRST)[&store].applied_index;
        let newest = (1..=3).map(applied).max().unwrap();
        assert!(applied(victim) < newest, "{kind:?} has had no effect");

        let is_well = || c.statuses(FIRST)[&victim].fault.is_none() && applied(victim) >= newest;
        until("the victim catches up", 60, is_well).await;
        assert!(began.elapsed() >= LASTS, "{kind:?} has ended early");
        assert_eq!(c.get(1).await.unwrap(), "before");
        assert_eq!(c.get(2).await.unwrap(), "meanwhile");
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_whose_apply_hangs_calls_no_early_election() {
    let c = cluster().await;
    c.put(0, "before").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    // Of two followers with equal logs, it would be the one to stand.
    let victim = if holder == 1 { 2 } else { 1 };
    c.cell(victim).inject_fault(order(victim, FaultKind::PausedApply, 0)).unwrap();
    *c.avoid.lock() = Some(victim);
    for n in 1..=6 {
        c.put(n, "meanwhile").await.unwrap();
        tokio::time::sleep(Duration::from_millis(500)).await;
    }

    c.crash(holder).await;
    let other_leads = || c.statuses(FIRST).iter().any(|(store, range)| *store != holder && range.raft_leader);
    until("another leads", 20, other_leads).await;
    assert_eq!(c.cell(victim).counters().early_elections.load(Ordering::Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn slow_disks_delay_each_commit_until_their_fault_is_ended() {
    let c = cluster().await;
    c.put(1, "x").await.unwrap();
    let delay = Duration::from_millis(200);
    for store in 1..=3 {
        c.cell(store).inject_fault(order(store, FaultKind::SlowDisk, 200)).unwrap();
    }
    let began = Instant::now();
    c.put(1, "y").await.unwrap();
    assert!(began.elapsed() >= delay);

    for store in 1..=3 {
        let end = InjectFaultRequest { duration_ms: 0, ..order(store, FaultKind::SlowDisk, 0) };
        c.cell(store).inject_fault(end).unwrap();
        assert!(!c.cell(store).injected_faults().unwrap().has(FaultKind::SlowDisk));
    }
    c.put(1, "z").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_cell_refuses_what_it_does_not_allow() {
    let refusal = |c: &Cluster, order| c.cell(1).inject_fault(order).unwrap_err().to_string();
    let closed = Cluster::started().await;
    assert!(refusal(&closed, order(1, FaultKind::Crash, 0)).contains("--allow-faults"));

    let open = cluster().await;
    assert!(refusal(&open, order(2, FaultKind::Crash, 0)).contains("this is s1"));
    assert!(refusal(&open, order(1, FaultKind::ClockSkew, 10)).contains("shares its clock"));
    assert!(refusal(&open, order(1, FaultKind::SlowDisk, i64::MIN)).contains("exceeds"));
    assert!(refusal(&open, order(1, FaultKind::Unspecified, 0)).contains("unknown kind"));
}
