//! Cells that have nothing to do: what they leave out, and what brings them back.

use crate::raft_cluster::{Cluster, FIRST, first_range, key, until};
use cell::node::Cell;
use kv::{DomicileId, RangeDescriptor, Span};
use runtime::SeededEntropy;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;
use txn::{Db, DbOptions};

async fn quiet() -> (Arc<Cluster>, Db) {
    let mut c = Cluster::new();
    c.plain = false;
    let c = Arc::new(c);
    c.begin().await;
    c.cells().iter().for_each(Cell::allow_sleep);

    let db = Db::new(c.distributor(9), c.clock(), Arc::new(SeededEntropy::new(9)), DbOptions::default());
    db.put(key(0), "old").await.unwrap();
    until("all cells are quiet", 20, || c.cells().iter().all(Cell::is_quiet)).await;
    (c, db)
}

fn leader(c: &Cluster) -> Option<u64> {
    c.statuses(FIRST).into_iter().find_map(|(store, status)| status.raft_leader.then_some(store))
}

/// The Raft messages of all cells in the next five seconds.
async fn messages(c: &Cluster) -> u64 {
    let sent = || {
        c.cells()
            .iter()
            .map(|cell| cell.network_counters().messages_sent.load(Ordering::Relaxed))
            .sum::<u64>()
    };
    let before = sent();
    sleep(Duration::from_secs(5)).await;
    sent() - before
}

#[tokio::test(start_paused = true)]
async fn one_heartbeat_a_second_keeps_the_leader_and_its_claim_to_the_lease() {
    let (c, db) = quiet().await;
    let first = leader(&c).unwrap();
    sleep(Duration::from_millis(60_100)).await;
    assert_eq!(messages(&c).await, 2 * 5);

    for cell in c.cells() {
        let root = cell.replica(FIRST).unwrap();
        assert!(cell.is_quiet() && !root.holds_lease());
        assert_eq!(root.keeps_lease(), cell.store_id().0 == first);
    }
    db.put(key(0), "new").await.unwrap();
    assert_eq!(c.leaseholder(FIRST), Some(first));
}

#[tokio::test(start_paused = true)]
async fn a_dead_leader_is_replaced_as_soon_as_in_a_busy_cell() {
    for after_ms in (0..1_000).step_by(110) {
        let (c, db) = quiet().await;
        sleep(Duration::from_millis(after_ms)).await;
        c.crash(leader(&c).unwrap()).await;

        let took = until("another replica leads", 10, || leader(&c).is_some()).await;
        assert!(took < Duration::from_millis(2_350), "{took:?} after a crash at {after_ms} ms");
        db.put(key(0), "new").await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn many_writes_bring_the_ticks_back() {
    let (c, db) = quiet().await;
    for n in 0..100 {
        db.put(key(n), "new").await.unwrap();
    }

    until("no cell is quiet", 2, || !c.cells().iter().any(Cell::is_quiet)).await;
    assert!(messages(&c).await >= 2 * 9);
}

#[tokio::test(start_paused = true)]
async fn a_range_of_a_database_ends_the_quiet_at_once_and_until_it_sleeps() {
    let (c, _db) = quiet().await;
    let span = kv::key::domicile_span(DomicileId(16));
    let range = RangeDescriptor { range_id: 99, domicile_id: 16, span, ..first_range() };

    // Alone it finds no leader, and so never sleeps.
    c.cell(1).create_range(range).await.unwrap();
    assert!(!c.cell(1).is_quiet());
    sleep(Duration::from_secs(30)).await;
    assert!(!c.cell(1).is_quiet() && c.cell(2).is_quiet());
}

#[tokio::test(start_paused = true)]
async fn a_span_is_unchanged_only_between_its_writes() {
    let (_c, db) = quiet().await;
    // The pause lets this clock pass the logical part of the cells' clocks.
    let now = async || {
        sleep(Duration::from_millis(1)).await;
        db.clock().now().to_timestamp()
    };
    let is_unchanged = |from, to| db.is_unchanged(Span::new(key(0), key(5)), from, to);

    let first = now().await;
    db.put(key(5), "outside").await.unwrap();
    let second = now().await;
    assert!(is_unchanged(first, second).await);
    assert!(!is_unchanged(second, first).await, "the clock was set back");

    db.put(key(4), "inside").await.unwrap();
    let third = now().await;
    assert!(!is_unchanged(second, third).await);
    assert!(is_unchanged(third, now().await).await);
}
