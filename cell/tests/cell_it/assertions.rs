//! A failed assertion or a panic stops one replica by name, and the range goes on.

use crate::{
    hooked_store::{Call, hook},
    raft_cluster::{Cluster, FIRST, key, until},
    raft_executor::cluster,
    rebuild::{order, until_reported},
};
use cell::{
    execute::{Proposal, RangeReplica},
    replica::state,
    seam::StateStore,
};
use kv::{
    KvError, Request, Timestamp,
    command::{Keyspace, WriteBatch},
    mvcc::{self, IntentValue, LockRecord},
    request::Delete,
};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// Waits until the replica on `store` has stopped, checks that no other has, and returns why.
async fn only_fault(c: &Cluster, store: u64) -> String {
    until("the replica stops", 30, || c.statuses(FIRST)[&store].fault.is_some()).await;
    let mut faults: Vec<String> = c.statuses(FIRST).into_values().filter_map(|s| s.fault).collect();
    assert_eq!(faults.len(), 1, "{faults:?}");
    faults.remove(0)
}

async fn all_run_again(c: &Cluster) {
    let applied = c.statuses(FIRST).values().map(|s| s.applied_index).max().unwrap();
    let all_run = || c.statuses(FIRST).values().all(|s| s.fault.is_none() && s.applied_index >= applied);
    until("all replicas run", 30, all_run).await;
}

#[tokio::test(start_paused = true)]
async fn a_bad_command_stops_its_proposer_and_never_reaches_the_log() {
    let history = [2, 1].map(|sequence| IntentValue { sequence, value: None, ..Default::default() }).into();
    let disordered = LockRecord { txn_id: vec![1; 16].into(), history, ..Default::default() };
    let (mut outside, mut intent) = (WriteBatch::default(), WriteBatch::default());
    outside.put(Keyspace::Versions, &mvcc::version_key(b"\xff\xff", Timestamp::MAX), b"\0");
    intent.put(Keyspace::Locks, &key(1), &disordered.encode_to_bytes());

    let (c, client) = cluster().await;
    for (writes, what) in [(outside, "outside the range"), (intent, "out of order")] {
        client.put(1, what).await.unwrap();
        let holder = c.leaseholder(FIRST).unwrap();
        let replica = c.cell(holder).replica(FIRST).unwrap();

        let refused = replica.propose(&replica.lease(), Proposal { writes, ..Default::default() }).await;
        assert!(matches!(refused.unwrap_err().into(), KvError::Bug(_)));
        let fault = only_fault(&c, holder).await;
        assert!(fault.starts_with(&format!("range r1 on s{holder}: assertion failed")), "{fault}");
        assert!(fault.contains(what), "{fault}");

        assert_eq!(client.get(1).await.unwrap(), what);
        assert_ne!(c.leaseholder(FIRST), Some(holder));
        all_run_again(&c).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_state_differs_stops_at_apply_and_is_quarantined_when_its_range_removes_it() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    let follower = c.leaseholder(FIRST).unwrap() % 3 + 1;
    let mut narrow = (*c.statuses(FIRST)[&follower].descriptor).clone();
    narrow.span.end = key(5);

    c.crash(follower).await;
    let mut rows = WriteBatch::default();
    state::put_descriptor(&mut rows, &narrow);
    c.disks[&follower].state.write(&[&rows]).unwrap();
    c.start(follower).await;
    client.put(9, "y").await.unwrap();

    assert!(only_fault(&c, follower).await.contains("outside the range"));

    until_reported(&c, follower, kv::damage::Condition::Stopped).await;
    order(&client, follower, kv::ReplicaKind::Leaving).await;
    until("the replica is quarantined", 60, || c.cell(follower).quarantined().contains_key(&FIRST)).await;
    assert_eq!(c.cell(follower).counters().replicas_restarted.load(Ordering::Relaxed), 0);
    assert!(c.cell(follower).last_restart_cause().unwrap().contains("outside the range"));
    assert_eq!(client.get(9).await.unwrap(), "y");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_panics_on_every_leaseholder_does_not_end_the_range() {
    let c = Cluster::started().await;
    c.put(1, "x").await.unwrap();

    for _ in 0..5 {
        // The plain evaluator panics at a deletion.
        let error = c
            .send(Request::Delete(Delete { key: key(1), sequence: 0, ..Default::default() }))
            .await
            .unwrap_err();
        assert!(matches!(&error, KvError::Bug(m) if m.text.contains("range r1 on s")), "{error}");
        assert!(c.statuses(FIRST).values().any(|s| s.fault.is_some()));
    }
    assert_eq!(c.get(1).await.unwrap(), "x");
    all_run_again(&c).await;

    let restarts =
        c.cells().into_iter().map(|cell| cell.counters().replicas_restarted.load(Ordering::Relaxed));
    assert_eq!(restarts.sum::<u64>(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_apply_stops_the_leaseholder_and_another_serves() {
    let broken = Arc::new(AtomicU64::new(0));
    let seen = broken.clone();
    let c = Cluster::started_with(move |config| {
        let (store, broken) = (config.store_id.0, seen.clone());
        hook(config, move |call| {
            assert!(call != Call::WriteRows || broken.load(Ordering::Relaxed) != store, "planted");
        });
    })
    .await;
    c.put(1, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();

    broken.store(holder, Ordering::Relaxed);
    // The cell's own write of its descriptor may meet the panic first.
    let written = c.put(1, "y").await;
    assert!(matches!(written, Ok(()) | Err(KvError::Ambiguous(_))), "{written:?}");
    assert!(only_fault(&c, holder).await.ends_with("assertion failed: planted"));
    assert_eq!(c.get(1).await.unwrap(), "y");
}

#[tokio::test(start_paused = true)]
async fn a_raft_group_that_dies_in_silence_is_found_and_started_again() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();

    let replica = c.cell(holder).replica(FIRST).unwrap();
    replica.raft().unwrap().external_request(|_| panic!("planted")).await.unwrap();
    assert!(only_fault(&c, holder).await.contains("Raft group of range r1 stopped"));

    client.put(2, "y").await.unwrap();
    all_run_again(&c).await;
}
