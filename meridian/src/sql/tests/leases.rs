//! Schema changes while routers cannot reach each other: `serve` gives each a relay of its own.

use super::*;
use local::LocalCluster;
use tokio_postgres::error::SqlState as Code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_router_without_a_relay_is_asked_by_mail_and_a_silent_one_loses_its_lease() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Arc::new(LocalCluster::start(dir.path(), &local::tests::places(), None).await.unwrap());
    demo::make_database(&cluster, "secret").await.unwrap();
    let connect = async |router_id| {
        let (address, upkeep) = serve(&cluster, "eu-west", router_id).await;
        let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
        (workload::postgres::connect(&url).await.unwrap(), upkeep)
    };
    let ((changer, _upkeep), (user, upkeep)) = (connect(1).await, connect(2).await);
    changer.batch_execute("create table t (id int primary key); create table u (id int)").await.unwrap();

    user.batch_execute("begin; insert into t values (1)").await.unwrap();
    changer.batch_execute("drop table u").await.unwrap();
    user.batch_execute("commit; begin; insert into t values (2)").await.unwrap();

    upkeep.abort();
    changer.batch_execute("alter table t rename column id to k").await.unwrap();
    assert_eq!(changer.query("select k from t", &[]).await.unwrap().len(), 1);

    // The router joins again for this statement, which must not prolong the old transaction.
    let late = user.batch_execute("select 1; commit").await.unwrap_err();
    assert_eq!(late.code(), Some(&Code::T_R_SERIALIZATION_FAILURE));
    user.batch_execute("insert into t (k) values (2)").await.unwrap();
    cluster.shutdown().await;
}
