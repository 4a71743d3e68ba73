//! Schema changes while routers cannot reach each other: `serve` gives each a relay of its own.

use super::*;
use local::LocalCluster;
use tokio_postgres::error::SqlState as Code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_router_without_a_relay_is_asked_by_mail() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Arc::new(LocalCluster::start(dir.path(), &local::tests::places(), None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let connect = async |router_id| {
        let (address, upkeep) = serve(&cluster, "eu-west", router_id).await;
        let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
        (workload::postgres::connect(&url).await.unwrap(), upkeep)
    };
    let ((changer, _upkeep), (user, _other)) = (connect(1).await, connect(2).await);
    changer.batch_execute("create table t (id int primary key); create table u (id int)").await.unwrap();

    user.batch_execute("begin; insert into t values (1)").await.unwrap();
    changer.batch_execute("drop table u").await.unwrap();
    let rename = "alter table t rename column id to k";
    let refused = changer
        .batch_execute(&format!("begin; set local lock_timeout = 2000; {rename}; commit"))
        .await
        .unwrap_err();
    assert_eq!(refused.code(), Some(&Code::LOCK_NOT_AVAILABLE));

    user.batch_execute("commit").await.unwrap();
    changer.batch_execute(rename).await.unwrap();
    assert_eq!(user.query_one("select * from t", &[]).await.unwrap().get::<_, i32>("k"), 1);
    cluster.shutdown().await;
}
