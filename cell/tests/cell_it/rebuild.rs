//! A damaged replica leaves its range and comes back as a copy of its peers, but never while they need it.

use crate::{
    raft_cluster::{Cluster, FIRST, key, until},
    raft_executor::{Client, cluster},
};
use cell::seam::{StateReader, StateStore};
use kv::{
    ReplicaChange, ReplicaKind, Request, StoreId,
    command::{Keyspace, WriteBatch},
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

fn rows(c: &Cluster, store: u64) -> usize {
    c.disks[&store].state.range(Keyspace::Versions, &key(0), &key(u64::MAX), false).count()
}

/// Does what the placement driver would.
async fn add_voter(c: &Cluster, client: &Client, store: u64) {
    let changes = vec![ReplicaChange::new(StoreId(store), ReplicaKind::Voter)];
    client
        .send(Request::AdminChangeReplicas(AdminChangeReplicas { key: key(0), generation: 0, changes }))
        .await
        .unwrap();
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
    until("the damaged replica is gone", 120, || c.cell(2).broken_ranges().is_empty()).await;
    assert_eq!(client.get(1).await.unwrap(), "x");
}
