//! A purge removes old versions and log entries from every replica, waits for what protects them, and names what is in its way.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use crate::raft_executor::{Client, cluster};
use cell::{
    node::PurgeStep,
    seam::{LogStore, StateReader},
};
use kv::{
    Bytes, DomicileId, ReplicaChange, ReplicaKind, Request, StoreId, Timestamp,
    command::Keyspace,
    request::{AdminChangeReplicas, AdminSplit, Delete, Put},
};
use kv_client::holds::Hold;
use prost::Message;
use proto::wire::{PurgeOrders, PurgeReply, PurgeRequest};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::sleep;

const ERASED: &str = "an erased person";
/// Markers and records of transactions stay for ten minutes.
const ROUNDS_MAX: usize = 900;

/// Drives the running cells, as the job does.
struct Driver<'a> {
    cluster: &'a Cluster,
    horizon: Timestamp,
    skipped: Vec<PurgeStep>,
    replies: BTreeMap<u64, PurgeReply>,
}

impl Driver<'_> {
    fn start(cluster: &Cluster) -> Driver<'_> {
        Driver {
            cluster,
            horizon: cluster.now().add_ns(1_000_000),
            skipped: Vec::new(),
            replies: BTreeMap::new(),
        }
    }

    async fn until(&mut self, name: &str, holds: impl Fn(&BTreeMap<u64, PurgeReply>) -> bool) {
        for _ in 0..ROUNDS_MAX {
            self.round();
            if holds(&self.replies) {
                return;
            }
            sleep(Duration::from_secs(1)).await;
        }
        panic!("{name}: {:#?}", self.replies);
    }

    async fn finish(&mut self) {
        self.until("all cells finish", |all| all.values().all(|reply| reply.cleaned_at_ns > 0)).await;
    }

    fn round(&mut self) {
        let (earlier, cells) = (std::mem::take(&mut self.replies), self.cluster.cells());
        let orders = PurgeOrders {
            collected: earlier.values().flat_map(|reply| reply.collected.clone()).collect(),
            absent_stores: (1..=3)
                .filter(|store| cells.iter().all(|cell| cell.store_id().0 != *store))
                .collect(),
            may_clean: earlier.values().any(|reply| reply.is_collected),
        };
        for cell in cells {
            let request = PurgeRequest {
                store_id: cell.store_id().0,
                domicile_ids: vec![DomicileId::SYSTEM.0],
                horizon_ns: self.horizon.wall_ns,
                orders: Some(orders.clone()),
                subject: None,
            };
            self.replies.insert(request.store_id, cell.purge(&request, &self.skipped).unwrap());
        }
    }
}

fn has_text(bytes: &[u8]) -> bool {
    bytes.windows(ERASED.len()).any(|window| window == ERASED.as_bytes())
}

/// Whether the rows and the logs of a store hold the text.
fn traces(c: &Cluster, store: u64) -> (bool, bool) {
    let disk = &c.disks[&store];
    let in_rows = disk.state.range(Keyspace::Versions, &[], &[], false).any(|row| has_text(&row.unwrap().1));
    let in_log =
        |group| disk.log.read(group, 0, 1_000_000, usize::MAX).unwrap().iter().any(|e| has_text(&e.data));
    (in_rows, disk.log.groups().into_iter().any(in_log))
}

/// Deletes one row and overwrites another, in different ranges.
async fn erase(client: &Client) {
    client.put(1, ERASED).await.unwrap();
    client.put(9, ERASED).await.unwrap();
    client.send(Request::AdminSplit(AdminSplit { key: key(5) })).await.unwrap();
    client.send(Request::Delete(Delete { key: key(1), sequence: 0, ..Default::default() })).await.unwrap();
    client.put(9, "corrected").await.unwrap();
    sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn no_replica_keeps_a_trace_also_if_its_cell_returns_late() {
    let (c, client) = cluster().await;
    erase(&client).await;
    c.cell(3).persist().await.unwrap();
    assert_eq!([1, 2, 3].map(|store| traces(&c, store)), [(true, true); 3]);

    c.crash(3).await;
    let mut driver = Driver::start(&c);
    driver.until("old versions are still readable", |all| all[&1].readable_until_ns > 0).await;
    driver.finish().await;
    assert_eq!([1, 2, 3].map(|store| traces(&c, store)), [(false, false), (false, false), (true, true)]);

    c.start(3).await;
    driver.finish().await;
    assert_eq!(traces(&c, 3), (false, false));
    assert_eq!((client.get(1).await, client.get(9).await), (None, Some("corrected".to_owned())));
}

#[tokio::test(start_paused = true)]
async fn a_skipped_step_leaves_its_trace() {
    for (step, left) in [(PurgeStep::Collect, (true, false)), (PurgeStep::CutLog, (false, true))] {
        let (c, client) = cluster().await;
        erase(&client).await;
        let mut driver = Driver { skipped: vec![step], ..Driver::start(&c) };
        driver.finish().await;
        assert_eq!(traces(&c, 2), left, "{step:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_protected_timestamp_is_named_and_kept() {
    let (c, client) = cluster().await;
    let hold =
        Hold { owner: "job 17".to_owned(), domicile_ids: Vec::new(), at: c.now(), age_max_ns: 1 << 50 };
    let (hold_key, value) = (Hold::key_of(&hold.owner), Bytes::from(hold.encode_to_vec()));
    client
        .send(Request::Put(Put { key: hold_key.clone(), value, sequence: 0, ..Default::default() }))
        .await
        .unwrap();
    erase(&client).await;

    let mut driver = Driver::start(&c);
    let is_named = |reply: &PurgeReply| reply.waiting_for.iter().any(|wait| wait.contains("job 17"));
    driver.until("the hold is named", |all| all.values().any(is_named)).await;
    assert!(traces(&c, 1).0 && driver.replies.values().all(|reply| !reply.is_collected));

    client.send(Request::Delete(Delete { key: hold_key, sequence: 0, ..Default::default() })).await.unwrap();
    driver.finish().await;
    assert_eq!(traces(&c, 1), (false, false));
}

#[tokio::test(start_paused = true)]
async fn a_quarantined_replica_and_a_full_disk_are_named() {
    let (c, client) = cluster().await;
    erase(&client).await;
    c.cell(3).replica(FIRST).unwrap().quarantine("a test says so");
    c.disks[&2].state.set_free_bytes(cell::node::DISK_RESERVE_BYTES + (64 << 20));

    let mut driver = Driver::start(&c);
    driver.until("the sound cell finishes", |all| all[&1].cleaned_at_ns > 0).await;
    for (store, obstacle) in [(2, "free disk space"), (3, "range 1 is quarantined")] {
        let reply = &driver.replies[&store];
        assert!(
            reply.cleaned_at_ns == 0 && reply.obstacles.iter().any(|why| why.contains(obstacle)),
            "{reply:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_witness_keeps_its_log_until_every_full_voter_has_collected() {
    let (c, client) = cluster().await;
    c.start(4).await;
    client.put(0, "before").await.unwrap();
    let witness = ReplicaChange { is_witness: true, ..ReplicaChange::new(StoreId(4), ReplicaKind::Voter) };
    let changes = vec![witness, ReplicaChange::new(StoreId(3), ReplicaKind::Leaving)];
    let change = AdminChangeReplicas { key: key(0), generation: 0, changes };
    client.send(Request::AdminChangeReplicas(change)).await.unwrap();
    until("the witness votes", 60, || !c.statuses(FIRST)[&1].descriptor.is_changing()).await;

    c.crash(2).await;
    client.put(1, ERASED).await.unwrap();
    client.put(1, "corrected").await.unwrap();
    let mut driver = Driver::start(&c);
    driver.until("the leader finishes", |all| all[&1].cleaned_at_ns > 0).await;
    assert!(traces(&c, 4).1 && driver.replies[&4].obstacles.iter().any(|why| why.ends_with("for s2")));

    c.start(2).await;
    driver.finish().await;
    assert!(!traces(&c, 4).1);
}
