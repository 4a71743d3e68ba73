//! A replica with commits that its group has lost keeps them until an administrator discards it.

use crate::{
    raft_cluster::{Cluster, FIRST, first_range, key, until},
    raft_executor::{Client, cluster},
    rebuild::{order, rows, until_reported},
    wishes::range_of,
};
use cell::seam::{LogChange, LogStore, StateReader, StateStore};
use kv::{
    Bytes, DomicileId, ReplicaChange, ReplicaKind, Request, StoreId, Timestamp,
    command::{Keyspace, WriteBatch},
    damage::Condition,
    request::{AdminChangeReplicas, AdminTransferLease, Increment},
    reshape::{Absorb, Order, Reshape},
};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const ROWS: usize = 20;
/// Longer than any timer of a cell that could delete a replica. The clock is simulated.
const ALL_TIMERS: Duration = Duration::from_secs(70);

/// Cells 1 and 2 acknowledge rows while cell 3 is down. They are large enough for several pages of an export.
async fn acknowledged_by_two() -> (Arc<Cluster>, Client) {
    acknowledge(cluster().await.0).await
}

async fn acknowledge(c: Arc<Cluster>) -> (Arc<Cluster>, Client) {
    let client = Client(c.distributor(77));
    client.get(0).await;
    c.crash(3).await;
    for n in 0..ROWS as u64 {
        client.put(n, &"x".repeat(10_000)).await.unwrap();
    }
    (c, client)
}

/// As `go_on_without_commits`. Then cell 1 returns.
async fn lose_commits(c: &Arc<Cluster>, later_writes: u64) -> Client {
    let client = go_on_without_commits(c, later_writes).await;
    c.start(1).await;
    until_reported(c, 1, Condition::Quarantined).await;
    client
}

/// Cell 2 forgets everything, and goes on with cell 3 while cell 1 is down.
async fn go_on_without_commits(c: &Arc<Cluster>, later_writes: u64) -> Client {
    // The log does not learn that the state is durable.
    c.disks[&1].state.persist().unwrap();
    c.crash(1).await;
    c.crash(2).await;

    let (disk, mut all) = (&c.disks[&2], WriteBatch::default());
    for keyspace in [Keyspace::Versions, Keyspace::Local] {
        disk.state.range(keyspace, &[], &[], false).for_each(|row| all.delete(keyspace, &row.unwrap().0));
    }
    disk.state.write(&[&all]).unwrap();
    for group in disk.log.groups() {
        disk.log.submit(group, vec![LogChange::Remove], Box::new(|_| ()));
    }
    c.start(2).await.create_range(first_range()).await.unwrap();
    c.start(3).await;

    let client = Client(c.distributor(78));
    for n in 0..later_writes {
        client.put(100 + n, "later").await.unwrap();
    }
    client
}

/// Counts the test's rows in all quarantined replicas of cell 1.
async fn exported_rows(c: &Cluster) -> usize {
    let (cell, mut count) = (c.cell(1), 0);
    for range in cell.quarantined().into_keys() {
        let mut cursor = Some(Bytes::new());
        while let Some(from) = cursor {
            let (page, next) = cell.quarantined_rows(range, from).await.unwrap();
            count += page.iter().filter(|row| row.key >= key(0)).count();
            cursor = Some(next).filter(|next| !next.is_empty());
        }
    }
    count
}

#[tokio::test(start_paused = true)]
async fn lost_commits_outlast_removal_snapshots_and_restarts_until_they_are_discarded() {
    // The log of the new leader is shorter than the lost one, or longer.
    for (later_writes, restarts) in [(1, 0), (60, 1)] {
        let (c, _) = acknowledged_by_two().await;
        let client = lose_commits(&c, later_writes).await;
        for kind in [ReplicaKind::Leaving, ReplicaKind::Voter] {
            for _ in 0..restarts {
                c.crash(1).await;
                assert!(c.start(1).await.damage().unwrap().has_quarantined_replicas());
            }
            order(&client, 1, kind).await;
            sleep(ALL_TIMERS).await;
        }
        c.cell(1).destroy_domicile(DomicileId::SYSTEM).await.unwrap();
        assert_eq!(exported_rows(&c).await, ROWS);

        c.cell(1).discard_quarantined(FIRST).await.unwrap();
        assert!(c.cell(1).discard_quarantined(FIRST).await.is_err());
        let is_rebuilt = || rows(&c, 1) == later_writes as usize && c.cell(1).damage().is_none();
        until("the replica is rebuilt", 60, is_rebuilt).await;
        c.crash(1).await;
        assert!(c.start(1).await.broken_ranges().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_reveals_lost_commits_after_the_log_is_purged() {
    let (c, _) = acknowledge(Cluster::with_executors(|config| config.purge_entries_min = 1).await).await;
    let client = go_on_without_commits(&c, 1).await;

    // The new history overtakes the lost one in every counter, so that only the terms tell them apart.
    for _ in 0..2 {
        for store in [2, 3] {
            c.crash(store).await;
        }
        for store in [2, 3] {
            c.start(store).await;
        }
        client.put(100, "later").await.unwrap();
    }
    for n in 0..100 {
        client.put(100 + n, "later").await.unwrap();
        sleep(Duration::from_secs(1)).await;
    }
    let lost_through = c.disks[&1].log.last_index(FIRST).unwrap();
    for store in [2, 3] {
        assert!(c.disks[&store].log.read(FIRST, 1, lost_through + 2, usize::MAX).unwrap().is_empty());
    }

    c.start(1).await;
    until_reported(&c, 1, Condition::Quarantined).await;
    assert_eq!(exported_rows(&c).await, ROWS);
}

#[tokio::test(start_paused = true)]
async fn the_ranges_of_a_lost_split_are_quarantined_too() {
    let (c, client) = acknowledged_by_two().await;
    client.send(Request::cut(key(10), None)).await.unwrap();
    let client = lose_commits(&c, 1).await;

    order(&client, 1, ReplicaKind::Leaving).await;
    until("all three ranges are quarantined", 120, || c.cell(1).quarantined().len() == 3).await;
    assert_eq!(exported_rows(&c).await, ROWS);

    for range in c.cell(1).quarantined().into_keys() {
        c.cell(1).discard_quarantined(range).await.unwrap();
    }
    until("all three are deleted", 120, || c.cell(1).replica_count() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_discarded_replica_never_runs_again_and_keeps_its_rows_while_it_is_a_member() {
    let (c, _) = acknowledged_by_two().await;
    lose_commits(&c, 1).await;
    c.cell(1).discard_quarantined(FIRST).await.unwrap();
    c.crash(1).await;
    c.start(1).await;

    until_reported(&c, 1, Condition::Stopped).await;
    sleep(ALL_TIMERS).await;
    assert_eq!((c.cell(1).replica_count(), rows(&c, 1)), (0, ROWS));
}

/// Removes the replicas of cell 1, which is down, from all ranges.
async fn remove_absent_cell(c: &Cluster, client: &Client) {
    for range in c.cell(2).ranges() {
        let changes = vec![ReplicaChange::new(StoreId(1), ReplicaKind::Leaving)];
        let order = AdminChangeReplicas { key: range.descriptor.span.start.clone(), generation: 0, changes };
        client.send(Request::AdminChangeReplicas(order)).await.unwrap();
    }
    let is_removed = || c.cell(2).ranges().iter().all(|range| range.descriptor.replicas.len() == 2);
    until("cell 1 is removed", 60, is_removed).await;
    sleep(Duration::from_secs(2)).await;
}

/// How a replica that was replaced in its absence learns of that.
#[derive(Clone, Copy, Debug)]
enum Discovery {
    Asking,
    AskingWhileStopped,
    SnapshotForSuccessor,
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_replaced_in_its_absence_keeps_lost_commits() {
    for discovery in [Discovery::Asking, Discovery::AskingWhileStopped, Discovery::SnapshotForSuccessor] {
        let (c, _) = acknowledged_by_two().await;
        let client = go_on_without_commits(&c, 1).await;
        remove_absent_cell(&c, &client).await;

        let cell = c.start(1).await;
        match discovery {
            Discovery::Asking => {}
            Discovery::AskingWhileStopped => {
                cell.replica(FIRST).unwrap().set_fault("a write failed".to_owned())
            }
            Discovery::SnapshotForSuccessor => order(&client, 1, ReplicaKind::Voter).await,
        }
        until_reported(&c, 1, Condition::Quarantined).await;
        c.crash(1).await;
        c.start(1).await;
        assert_eq!(exported_rows(&c).await, ROWS, "{discovery:?}");

        c.cell(1).discard_quarantined(FIRST).await.unwrap();
        until("the replica is deleted", 60, || rows(&c, 1) <= 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_ranges_of_a_lost_split_outlast_the_replacement_of_their_parent() {
    // The counter of range ids has fallen back too, so later splits use the lost ids again unless it skips them.
    for ids_skipped in [0, 10_000] {
        let (c, client) = acknowledged_by_two().await;
        client.send(Request::cut(key(10), None)).await.unwrap();
        let client = go_on_without_commits(&c, 1).await;
        let skip = Increment { key: kv::key::range_id_counter(), by: ids_skipped, sequence: 0 };
        client.send(Request::Increment(skip)).await.unwrap();
        remove_absent_cell(&c, &client).await;
        client.send(Request::cut(key(5), None)).await.unwrap();

        c.start(1).await;
        until("all three ranges are quarantined", 120, || c.cell(1).quarantined().len() == 3).await;
        assert_eq!(exported_rows(&c).await, ROWS);
        assert_eq!(client.get(100).await.as_deref(), Some("later"));
        assert!([2, 3].iter().all(|store| c.cell(*store).quarantined().is_empty()));
    }
}

#[tokio::test(start_paused = true)]
async fn of_the_replicas_that_missed_a_merge_only_that_with_lost_commits_stays() {
    let c = Cluster::with_executors(|config| config.merge_after = Duration::ZERO).await;
    let client = Client(c.distributor(77));
    client.get(0).await;
    client.send(Request::cut(key(10), Some(Timestamp::ZERO))).await.unwrap();
    sleep(Duration::from_secs(2)).await;
    let right = range_of(&client, key(10)).await.id();

    // Cell 1 has applied entries of the right range that the others lack. Its index is field 3 of the applied state.
    c.cell(1).persist().await.unwrap();
    c.crash(1).await;
    let (state, mut batch) = (&c.disks[&1].state, WriteBatch::default());
    let row = [&right.0.to_be_bytes()[..], &[3]].concat();
    let applied = state.get(Keyspace::Local, &row).unwrap().unwrap();
    batch.put(Keyspace::Local, &row, &[&applied[..], &[3 << 3, 127]].concat());
    state.write(&[&batch]).unwrap();

    for store in [2, 3] {
        c.crash(store).await;
        c.start(store).await.allow_reshaping();
    }
    remove_absent_cell(&c, &client).await;
    for n in [0, 10] {
        let transfer = AdminTransferLease { key: key(n), target_store: 2 };
        client.send(Request::AdminTransferLease(transfer)).await.unwrap();
    }
    sleep(Duration::from_secs(1)).await;
    let merge = Absorb { generation: range_of(&client, key(0)).await.generation, right_id: right.0 };
    client.send(Request::Reshape(Reshape::new(key(0), Order::Absorb(merge)))).await.unwrap();

    let cell = c.start(1).await;
    let is_decided =
        || cell.replica_count() + cell.broken_ranges().len() == 1 && cell.quarantined().contains_key(&right);
    until("only the right replica is left", 120, is_decided).await;
}
