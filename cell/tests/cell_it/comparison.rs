//! The comparison of replicas finds every planted difference, and nothing else.

use crate::raft_cluster::{Cluster, FIRST, TABLE, key, until};
use crate::{backlog::pause_apply, raft_executor::Client, wishes::range_of};
use cell::{
    node::{Cell, describe_comparison},
    seam::{StateReader, StateStore},
};
use kv::{
    Request, Timestamp,
    command::{Keyspace, WriteBatch},
    reshape::{Absorb, Order, Reshape},
};
use proto::wire::RangeComparison;
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::{sleep, timeout};

async fn started() -> Arc<Cluster> {
    let c = Cluster::started_with(|config| config.injected = Some(Arc::default())).await;
    c.put(0, "secret").await.unwrap();
    assert_eq!(compare(&c).await.omissions, ["the upgrade to 0.10 is not finished"]);
    c.cells().iter().for_each(Cell::allow_comparison);
    assert_eq!(describe_comparison(&compare(&c).await), "range 1: cells 1, 2, 3 agree");
    c
}

async fn compare(c: &Cluster) -> RangeComparison {
    let range = c.statuses(FIRST)[&2].descriptor.clone();
    c.cell(2).compare_replicas(&range).await
}

/// Writes to one store, past the log, at the stored key of row 0.
fn plant(c: &Cluster, store: u64, keyspace: Keyspace, value: Option<&[u8]>) {
    let (state, mut batch) = (&c.disks[&store].state, WriteBatch::default());
    let (stored_key, _) = state.first(Keyspace::Versions, &key(0), &key(1)).unwrap().unwrap();
    match value {
        Some(value) => batch.put(keyspace, &stored_key, value),
        None => batch.delete(keyspace, &stored_key),
    }
    state.write(&[&batch]).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_differs_from_a_majority_is_named_and_quarantined() {
    let other = Some(&b"other"[..]);
    for (store, keyspace, value, entries) in [
        (1, Keyspace::Versions, other, 1),
        (2, Keyspace::Versions, None, 0),
        (3, Keyspace::Locks, other, 2),
        (3, Keyspace::Markers, other, 2),
    ] {
        let c = started().await;
        plant(&c, store, keyspace, value);
        let said = describe_comparison(&compare(&c).await);
        let index = format!("table {TABLE}, index 1 differs (1 against {entries} entries)");
        assert!(
            said.ends_with(&format!("against cell {store}; {index}; quarantined on cell {store}")),
            "{said}"
        );

        until("the replica is quarantined", 10, || c.cell(store).quarantined().contains_key(&FIRST)).await;
        assert_eq!(c.get(0).await.unwrap(), "secret");
    }
}

#[tokio::test(start_paused = true)]
async fn a_witness_is_left_out_and_a_tie_stops_no_replica() {
    let c = crate::witnesses::started().await;
    c.cells().iter().for_each(Cell::allow_comparison);
    assert_eq!(describe_comparison(&compare(&c).await), "range 1: cells 1, 2 agree");

    plant(&c, 2, Keyspace::Versions, None);
    let result = compare(&c).await;
    assert_eq!((result.groups.len(), result.quarantined_store_ids.len()), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_lags_hashes_the_same_index_or_is_an_omission() {
    let c = started().await;
    pause_apply(&c, 3, 3_000);
    let writes = async {
        for n in 1..100 {
            c.put(n, "later").await.unwrap();
        }
    };
    assert_eq!(describe_comparison(&tokio::join!(compare(&c), writes).0), "range 1: cells 1, 2, 3 agree");

    pause_apply(&c, 3, 60_000);
    assert_eq!(
        describe_comparison(&compare(&c).await),
        "range 1: cells 1, 2 agree; cell 3 is too far behind"
    );
    c.crash(3).await;
    assert_eq!(describe_comparison(&compare(&c).await), "range 1: cells 1, 2 agree; cell 3 does not answer");
    c.start(3).await;
    assert_eq!(describe_comparison(&compare(&c).await), "range 1: cells 1, 2, 3 agree");
}

#[tokio::test(start_paused = true)]
async fn a_refusal_that_only_some_replicas_have_deleted_is_no_difference() {
    let c = started().await;
    plant(&c, 3, Keyspace::Markers, Some(&c.now().encode()));
    assert_eq!(compare(&c).await.groups.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn writes_splits_merges_and_garbage_collection_raise_no_alarm() {
    let c = Cluster::with_executors(|config| {
        (config.merge_after, config.collect_after) = (Duration::ZERO, Duration::from_secs(1));
        config.collect_every = Duration::from_secs(1);
    })
    .await;
    for cell in c.cells() {
        cell.allow_reshaping();
        cell.allow_comparison();
    }

    let (client, cell) = (Client(c.distributor(77)), c.cell(1));
    let counters = cell.counters();
    let churn = async {
        while counters.merges.load(Relaxed) < 3 || counters.versions_collected.load(Relaxed) == 0 {
            client.send(Request::cut(key(5), Some(Timestamp::ZERO))).await.unwrap();
            for n in 0..10 {
                client.put(n, "row").await.unwrap();
                sleep(Duration::from_millis(200)).await;
            }
            let (left, right) = (range_of(&client, key(0)).await, range_of(&client, key(5)).await);
            let absorb = Order::Absorb(Absorb { generation: left.generation, right_id: right.range_id });
            drop(client.send(Request::Reshape(Reshape::new(key(0), absorb))).await);
        }
    };
    let comparisons = async {
        loop {
            for range in cell.ranges() {
                let result = cell.compare_replicas(&range.descriptor).await;
                assert!(result.groups.len() <= 1, "{}", describe_comparison(&result));
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        ended = timeout(Duration::from_secs(120), churn) => ended.expect("ranges merge, and versions are collected"),
        _ = comparisons => {}
    }
    assert!(counters.ranges_compared.load(Relaxed) > 30 + counters.comparisons_incomplete.load(Relaxed));
}

#[tokio::test(start_paused = true)]
async fn the_periodic_pass_finds_a_difference_in_a_sleeping_range() {
    let c = started().await;
    c.send(Request::cut(key(0), None)).await.unwrap();
    c.cells().iter().for_each(Cell::allow_sleep);
    let sleeps = || c.cell(3).ranges().iter().any(|range| range.asleep && range.descriptor.contains(&key(0)));
    until("the range sleeps", 60, sleeps).await;

    plant(&c, 3, Keyspace::Versions, None);
    for cell in c.cells() {
        tokio::spawn(async move { cell.compare_periodically(Duration::from_secs(5)).await });
    }
    let is_found = || c.cells().iter().any(|cell| cell.counters().replica_differences.load(Relaxed) > 0);
    until("the difference is found", 60, is_found).await;
}
