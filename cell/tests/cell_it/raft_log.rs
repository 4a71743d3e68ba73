//! The durable index and what is purged below it.

use crate::raft_cluster::{Cluster, FIRST, until};
use std::sync::Arc;

async fn small() -> Arc<Cluster> {
    let mut c = Cluster::new();
    c.purge_entries_min = 20;
    let c = Arc::new(c);
    c.begin().await;
    c
}

#[tokio::test(start_paused = true)]
async fn the_log_is_purged_only_below_what_is_durable_and_everywhere() {
    let c = small().await;
    for n in 0..100 {
        c.put(n, "x").await.unwrap();
    }
    until("purged on all", 60, || c.statuses(FIRST).values().all(|s| s.purged_index > 80)).await;
    for s in c.statuses(FIRST).values() {
        assert!(s.purged_index <= s.durable_index, "{} > {}", s.purged_index, s.durable_index);
        assert!(s.fault.is_none());
    }
    for store in 1..=3 {
        c.crash(store).await;
    }
    for store in 1..=3 {
        c.start(store).await;
    }
    for n in 0..100 {
        assert_eq!(c.get(n).await.unwrap(), "x");
    }
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_until_every_replica_has_it() {
    let c = small().await;
    c.put(0, "x").await.unwrap();
    let holder = c.leaseholder(FIRST).unwrap();
    let down = holder % 3 + 1;
    c.crash(down).await;
    for n in 0..200 {
        c.put(n, "y").await.unwrap();
    }
    tokio::time::sleep(std::time::Duration::from_secs(40)).await;
    assert!(c.statuses(FIRST).values().all(|s| s.purged_index < 30), "{:?}", c.statuses(FIRST));
    c.start(down).await;
    c.put(201, "z").await.unwrap();
    until("purged on all", 60, || c.statuses(FIRST).values().all(|s| s.purged_index > 150)).await;
    assert_eq!(
        c.cell(holder).network_counters().snapshots_sent.load(std::sync::atomic::Ordering::Relaxed),
        0
    );
}

#[tokio::test(start_paused = true)]
async fn few_entries_are_purged_if_they_are_large_or_the_disk_is_short_of_room() {
    let c = Cluster::started().await;
    let purged_above = |index| c.statuses(FIRST).values().all(|s| s.purged_index > index);
    for n in 0..10 {
        c.put(n, &"x".repeat(500_000)).await.unwrap();
    }
    until("large entries are purged", 60, || purged_above(20)).await;

    for n in 0..30 {
        c.put(n, "y").await.unwrap();
    }
    tokio::time::sleep(std::time::Duration::from_secs(30)).await;
    assert!(!purged_above(50));
    c.disks.values().for_each(|disk| disk.state.set_free_bytes(700 << 20));
    until("small entries are purged", 60, || purged_above(50)).await;
}
