//! Which domiciles go when databases and regions are dropped, and which stay.

use super::serve;
use crate::{demo, local, wiring::Databases};
use control::{registry, removal::Remover};
use kv::DomicileDescriptor;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use txn::history::{self, Hold};

/// Takes one step of marking, sweeping and clearing, without a grace period. Returns the domiciles that are left.
async fn look(cluster: &local::LocalCluster, users: &Databases) -> Vec<DomicileDescriptor> {
    let (cells, db) = (cluster.cells.values().cloned().collect::<Vec<_>>(), cluster.home());
    Remover { cells: &cells, db: &db, users, grace: Duration::ZERO }.look().await.unwrap();
    registry::domiciles(&db).await.unwrap()
}

/// Takes all three steps. Returns the names of the domiciles that are left.
async fn remove_unused(cluster: &local::LocalCluster, users: &Databases) -> BTreeSet<String> {
    look(cluster, users).await;
    look(cluster, users).await;
    let rows = look(cluster, users).await;

    let held: BTreeSet<_> =
        cluster.cells.values().flat_map(|cell| cell.ranges()).map(|r| r.descriptor.domicile()).collect();
    assert_eq!(held, rows.iter().map(DomicileDescriptor::id).collect());
    rows.into_iter().map(|row| row.name).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn domiciles_go_when_no_database_needs_them() {
    let dir = tempfile::tempdir().unwrap();
    let cluster =
        Arc::new(local::LocalCluster::start(dir.path(), &local::tests::places(), None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let (address, _) = serve(&cluster, "eu-west", 1).await;
    let connect = async |database: &str| {
        let url = format!("postgresql://root:secret@{address}/{database}?sslmode=require");
        workload::postgres::connect(&url).await.unwrap()
    };

    let (root, users) = (connect("postgres").await, Databases::default());
    root.batch_execute(r#"create database shop primary region "eu-west""#).await.unwrap();
    connect("shop")
        .await
        .batch_execute("create table t (id serial); insert into t default values")
        .await
        .unwrap();
    let add = r#"alter database shop add region "us-east""#;

    root.batch_execute(&format!("begin; {add}")).await.unwrap();
    assert!(
        remove_unused(&cluster, &users).await.contains("shop/us-east"),
        "an open transaction has claimed it"
    );
    root.batch_execute("rollback").await.unwrap();
    // The lock is freed after the answer, so the three steps may begin at any look.
    let gone = async { while look(&cluster, &users).await.iter().any(|row| row.name == "shop/us-east") {} };
    tokio::time::timeout(Duration::from_secs(60), gone).await.expect("it goes once the lock is free");
    assert!(!remove_unused(&cluster, &users).await.contains("shop/us-east"));

    root.batch_execute(add).await.unwrap();
    root.batch_execute(r#"alter database shop drop region "us-east""#).await.unwrap();
    assert!(remove_unused(&cluster, &users).await.contains("shop/us-east"), "its past can be read");

    let (db, rows) = (cluster.home(), look(&cluster, &users).await);
    let hold = Hold {
        owner: "a backup".to_owned(),
        domicile_ids: rows
            .iter()
            .filter(|row| row.name == "shop/primary")
            .map(|row| row.domicile_id)
            .collect(),
        at: db.clock().now().to_timestamp(),
        age_max_ns: history::AGE_MAX.as_nanos() as u64,
    };
    history::place(&db, &hold).await.unwrap();
    root.batch_execute("drop database shop").await.unwrap();
    assert!(remove_unused(&cluster, &users).await.contains("shop/primary"), "a hold names it");
    history::release(&db, &hold.owner).await.unwrap();

    root.batch_execute("drop database app").await.unwrap();
    assert_eq!(
        Vec::from_iter(remove_unused(&cluster, &users).await),
        ["app/primary", "system"],
        "postgres shares one"
    );
    root.batch_execute("create table t (id int); insert into t values (1)").await.unwrap();
    cluster.shutdown().await;
}
