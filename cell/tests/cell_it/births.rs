//! A replica that is created while a snapshot for it comes in: it starts once, and keeps its log.

use crate::raft_cluster::{Cluster, FIRST, first_range, key, until};
use cell::{
    raft::{
        self,
        codec::{SnapshotPart, kind},
    },
    replica::state::{LeaseState, LocalState},
    transport::{RaftHandler, RaftRequest, TransportError, Verdict},
};
use kv::{ReplicaId, Request, StoreId, Timestamp, request::AdminTransferLease};
use prost::Message;
use proto::TrafficClass;
use std::{sync::Arc, time::Duration};

/// The replica of store 1, which leads first.
const LEADER: ReplicaId = ReplicaId(11);

/// A part on its way from store 1 to store 3.
fn message(part: &SnapshotPart) -> RaftRequest {
    RaftRequest {
        range_id: FIRST,
        from_store: StoreId(1),
        from_replica: LEADER,
        to_replica: ReplicaId(13),
        kind: kind::SNAPSHOT,
        payload: part.encode_to_vec().into(),
        traffic: TrafficClass::Replication,
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_is_refused_when_its_replica_was_created_while_it_waited() {
    let c = Arc::new(Cluster::new());
    for store in 1..=2 {
        c.start(store).await;
    }
    for store in 1..=2 {
        c.cell(store).create_range(first_range()).await.unwrap();
    }
    c.put(1, "before").await.unwrap();

    // Only this test reaches the third cell. It sends the range as it was seeded: a head and no rows.
    c.peers.set_hook(Some(Arc::new(|_, to| if to == StoreId(3) { Verdict::Drop } else { Verdict::Deliver })));
    let (cell, disk) = (c.start(3).await, &c.disks[&3]);
    let seeded = LocalState::new(first_range(), LEADER, LeaseState::default(), Timestamp::ZERO, 0);
    cell.handle(message(&SnapshotPart::new(1, 0, seeded.encode_head()))).await.unwrap();

    // The creation waits for the first sync of its log, and keeps other births out meanwhile.
    disk.log.set_sync_delay(Some(Arc::new(|| Duration::from_secs(1))));
    let creator = cell.clone();
    let creating = tokio::spawn(async move { creator.create_range(first_range()).await });
    until("the creation has written its rows", 10, || LocalState::exists(&disk.state, FIRST).unwrap()).await;
    assert!(cell.replica(FIRST).is_none());

    // The paused clock ends that sync only when every task waits, so the last part finds no replica.
    let last = SnapshotPart::last(1, 1, &raft::vote(raft::SEED_TERM, LEADER.0));
    let answer = cell.handle(message(&last)).await;
    let reason = format!("range {FIRST} was born here while its snapshot came in");
    assert_eq!(answer, Err(TransportError::Refused(reason)));
    creating.await.unwrap().unwrap();

    disk.log.set_sync_delay(None);
    c.peers.set_hook(None);
    c.put(2, "after").await.unwrap();
    let applied = c.statuses(FIRST).values().map(|range| range.applied_index).max().unwrap();
    until("it catches up", 60, || c.statuses(FIRST)[&3].applied_index >= applied).await;

    c.send(Request::AdminTransferLease(AdminTransferLease { key: key(1), target_store: 3 })).await.unwrap();
    until("it holds the lease", 60, || c.leaseholder(FIRST) == Some(3)).await;
    assert_eq!(c.get(1).await.unwrap(), "before");
    assert_eq!(c.get(2).await.unwrap(), "after");
}
