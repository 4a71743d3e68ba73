//! A cell reports its damaged replicas, and deletes one only after its range has removed it. The tests give the placement driver's orders.

use crate::{
    raft_cluster::{Cluster, FIRST, key, until},
    raft_executor::{Client, cluster},
};
use cell::seam::{StateReader, StateStore};
use kv::{
    ReplicaChange, ReplicaKind, Request, StoreId,
    command::{Keyspace, WriteBatch},
    damage::Condition,
    request::AdminChangeReplicas,
};
use std::{sync::Arc, time::Duration};

/// Starts a cell again with an applied state that does not decode.
async fn damage(c: &Arc<Cluster>, store: u64) {
    c.cell(store).persist().await.unwrap();
    c.crash(store).await;
    let mut rows = WriteBatch::default();
    rows.put(Keyspace::Local, &[&FIRST.0.to_be_bytes()[..], &[3]].concat(), b"\xff\xff\xff");
    c.disks[&store].state.write(&[&rows]).unwrap();
    assert_eq!(c.start(store).await.broken_ranges().len(), 1);
}

pub fn rows(c: &Cluster, store: u64) -> usize {
    c.disks[&store].state.range(Keyspace::Versions, &key(0), &key(u64::MAX), false).count()
}

pub async fn order(client: &Client, store: u64, kind: ReplicaKind) {
    let changes = vec![ReplicaChange::new(StoreId(store), kind)];
    let order = AdminChangeReplicas { key: key(0), generation: 0, changes };
    client.send(Request::AdminChangeReplicas(order)).await.unwrap();
}

pub async fn until_reported(c: &Cluster, store: u64, condition: Condition) {
    let worst = || c.cell(store).damage()?.replicas.first().map(|replica| replica.condition());
    until("the damage is reported", 30, || worst() == Some(condition)).await;
}

pub async fn add_voter(c: &Cluster, client: &Client, store: u64) {
    order(client, store, ReplicaKind::Voter).await;
    let votes = || c.statuses(FIRST).get(&store).is_some_and(|own| !own.descriptor.is_changing());
    until("the new replica votes", 60, votes).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_does_not_load_is_made_anew_under_another_id() {
    let (c, client) = cluster().await;
    for n in 0..20 {
        client.put(n, "x").await.unwrap();
    }
    let victim = c.leaseholder(FIRST).unwrap() % 3 + 1;
    let old_id = c.statuses(FIRST)[&victim].replica_id;
    damage(&c, victim).await;
    until_reported(&c, victim, Condition::Stopped).await;

    order(&client, victim, ReplicaKind::Leaving).await;
    until("the damaged replica is gone", 60, || c.cell(victim).broken_ranges().is_empty()).await;
    assert_eq!(rows(&c, victim), 0);
    add_voter(&c, &client, victim).await;
    assert!(c.statuses(FIRST)[&victim].replica_id > old_id);
    assert_eq!(rows(&c, victim), 20);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_replica_keeps_its_rows_while_the_others_have_no_majority() {
    let (c, client) = cluster().await;
    client.put(1, "x").await.unwrap();
    until("all have the row", 10, || (1..=3).all(|store| rows(&c, store) == 1)).await;
    c.crash(1).await;
    damage(&c, 2).await;

    tokio::time::sleep(Duration::from_secs(120)).await;
    assert_eq!((c.cell(2).broken_ranges().len(), rows(&c, 2)), (1, 1));

    c.start(1).await;
    order(&client, 2, ReplicaKind::Leaving).await;
    until("the damaged replica is gone", 120, || c.cell(2).broken_ranges().is_empty()).await;
    assert_eq!(client.get(1).await.unwrap(), "x");
}

/// Makes the newest version of a row undecodable on one store.
fn spoil_row(c: &Cluster, store: u64, n: u64) {
    let state = &c.disks[&store].state;
    let (stored_key, _) = state.first(Keyspace::Versions, &key(n), &key(n + 1)).unwrap().unwrap();
    let mut spoiled = WriteBatch::default();
    spoiled.put(Keyspace::Versions, &stored_key, b"\xff");
    state.write(&[&spoiled]).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_range_serves_a_row_that_only_one_replica_can_read() {
    for sound in 1..=3 {
        let (c, client) = cluster().await;
        client.put(1, "x").await.unwrap();
        until("all have the row", 10, || (1..=3).all(|store| rows(&c, store) == 1)).await;
        let holder = c.leaseholder(FIRST).unwrap();
        (1..=3).filter(|store| *store != sound).for_each(|store| spoil_row(&c, store, 1));

        assert_eq!(client.get(1).await.unwrap(), "x");
        client.put(2, "y").await.unwrap();
        assert_eq!(c.leaseholder(FIRST), Some(sound));
        assert!(c.statuses(FIRST).values().all(|status| status.fault.is_none()));
        if holder != sound {
            until_reported(&c, holder, Condition::Unreadable).await;
        }
    }
}
