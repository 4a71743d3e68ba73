//! The gate of `catalog::version`, over a catalog that records no version, as release 0.1 leaves it.

use super::{find_table, serve};
use crate::{demo, local};
use catalog::{Descriptor, reserved};
use schema::raise_cluster_version;
use std::sync::Arc;
use tokio_postgres::error::SqlState;
use txn::Db;

const GATED: [&str; 4] = [
    "create table children (parent int references parents)",
    "alter table parents alter column size type bigint",
    "create table peers (address text check (family(address::inet) = 4))",
    "alter table parents add column code int; create index on parents (code)",
];

async fn format_of(db: &Db, table: &str) -> u32 {
    let (id, _) = find_table(db, table).await;
    let stored = db.get(reserved::descriptor_key(id)).await.unwrap().unwrap();
    Descriptor::decode_checked(id, &stored).unwrap().format
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_features_and_formats_wait_until_the_upgrade_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let places = local::tests::places();
    let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places[..3], None).await.unwrap());
    demo::make_database(&cluster, "secret").await.unwrap();
    let db = cluster.home();
    let forget = |txn: txn::Transaction| async move {
        txn.delete(reserved::descriptor_key(reserved::CLUSTER_ID)).await
    };
    db.run(Default::default(), forget).await.unwrap();

    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();
    client
        .batch_execute(
            "create table parents (id int primary key, size int); insert into parents values (1, 1)",
        )
        .await
        .unwrap();
    for sql in GATED {
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{sql}");
        assert!(error.as_db_error().unwrap().hint().unwrap().contains("meridian upgrade finish"));
    }
    assert_eq!(format_of(&db, "parents").await, 1);

    raise_cluster_version(&db).await.unwrap();
    for sql in GATED {
        client.batch_execute(sql).await.expect(sql);
    }
    assert_eq!(format_of(&db, "parents").await, 2);
    cluster.shutdown().await;
}
