//! A read that nobody polls any more holds nobody else up.

use super::serve;
use crate::demo;
use crate::local::{self, LocalCluster};
use cell::{node::Cell, transport::Verdict};
use control::registry;
use control::view::{DOMICILE_WAIT, NEVER, View};
use futures::FutureExt;
use kv::{DomicileDescriptor, StoreId};
use kv_client::CellTransport;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

/// Only a standstill takes so long.
const PATIENCE: Duration = Duration::from_secs(60);

async fn start(cells: usize) -> (TempDir, Arc<LocalCluster>) {
    let dir = tempfile::tempdir().unwrap();
    let cluster = LocalCluster::start(dir.path(), &local::tests::places()[..cells], None).await.unwrap();
    (dir, Arc::new(cluster))
}

/// Applies a verdict to what cells say to each other. Clients still reach them.
fn between_cells(cluster: &LocalCluster, verdict: Verdict) {
    cluster
        .peers
        .set_hook(Some(Arc::new(move |from, _| if from == StoreId(0) { Verdict::Deliver } else { verdict })));
}

async fn until_all_leases_end(cluster: &LocalCluster) {
    let ended = async {
        while cluster.cells.values().flat_map(Cell::ranges).any(|range| range.leaseholder) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, ended).await.expect("the leases end");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cluster_answers_after_the_driver_has_read_without_leases() {
    let (_dir, cluster) = start(3).await;
    for n in 0..8 {
        cluster.domiciles().make_domicile(DomicileDescriptor::anywhere(format!("d{n}"))).await.unwrap();
    }

    // In some rounds a lease comes back before the reads meet.
    for _ in 0..3 {
        read_during_an_outage(&cluster).await;
    }
    cluster.shutdown().await;
}

/// The pauses say how long each fault lasts. The cluster must answer afterwards, however they fall.
async fn read_during_an_outage(cluster: &LocalCluster) {
    let mut view =
        View::read_cells(&cluster.home(), &mut Default::default(), Some(cluster.peers.cells()), NEVER)
            .await
            .unwrap();
    between_cells(cluster, Verdict::Drop);
    until_all_leases_end(cluster).await;

    // The cells find each other again while the driver cannot reach them. Its cache is empty, so all of its reads need the system range.
    cluster.peers.set_hook(Some(Arc::new(
        |from, _| if from == StoreId(0) { Verdict::Drop } else { Verdict::Deliver },
    )));
    let db = cluster.db("elsewhere");
    let driver = tokio::spawn(async move { view.read_ranges(&db).await });
    sleep(DOMICILE_WAIT * 2 / 3).await;

    // The first read times out while the others queue behind a request for the lease.
    between_cells(cluster, Verdict::Drop);
    sleep(DOMICILE_WAIT / 2).await;
    between_cells(cluster, Verdict::Deliver);

    timeout(PATIENCE, registry::domiciles(&cluster.home())).await.expect("the cluster answers").unwrap();
    timeout(PATIENCE, driver).await.expect("the driver goes on").unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_that_are_left_waiting_for_a_lease_hold_nobody_up() {
    let (_dir, cluster) = start(3).await;
    let domicile = cluster.domiciles().make_domicile(DomicileDescriptor::anywhere("d".into())).await.unwrap();
    until_all_leases_end(&cluster).await;
    between_cells(&cluster, Verdict::Delay(Duration::from_millis(50)));

    let db = cluster.home();
    let read = || futures::future::try_join(registry::domiciles(&db), registry::ranges(&db, domicile));
    let mut left = Box::pin(read());
    drop((&mut left).now_or_never());

    timeout(PATIENCE, read()).await.expect("the cluster answers").unwrap();
    drop(left);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_suspended_portal_does_not_hold_up_its_transaction() {
    let (_dir, cluster) = start(3).await;
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let mut client = workload::postgres::connect(&url).await.unwrap();
    let other = workload::postgres::connect(&url).await.unwrap();
    let tables = "create table items (id int primary key); insert into items select generate_series(1, 40);
        create table counter (id int primary key, n int); insert into counter values (1, 0)";
    client.batch_execute(tables).await.unwrap();

    // The join has look-ups under way when the client stops reading.
    cluster.peers.set_hook(Some(Arc::new(|_, _| Verdict::Delay(Duration::from_millis(20)))));
    let keys: Vec<String> = (1..=40).map(|key| format!("({key})")).collect();
    let join = format!("select id from (values {}) keys (k) left join items on id = k", keys.join(","));
    let txn = client.transaction().await.unwrap();
    let portal = txn.bind(&join, &[]).await.unwrap();
    assert_eq!(txn.query_portal(&portal, 1).await.unwrap().len(), 1);

    // A newer version makes the transaction refresh, which waits for all of its reads.
    let count = "update counter set n = n + 1 where id = 1";
    other.batch_execute(count).await.unwrap();
    timeout(PATIENCE, txn.batch_execute(count)).await.expect("the transaction goes on").unwrap();

    assert_eq!(txn.query_portal(&portal, 0).await.unwrap().len(), 39);
    txn.commit().await.unwrap();
    cluster.shutdown().await;
}
