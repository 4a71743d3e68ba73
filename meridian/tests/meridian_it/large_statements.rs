//! Statements of many rows, whose writes go as blocks: they answer as small ones do, also beside other writers.

use crate::demo::Demo;
use crate::sql::{rows, run};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use workload::postgres::connect;

const TABLE: &str = "create table t (id int primary key, u int unique, v int); create index on t (v);
    insert into t select n, n * 7919 % 30011, 0 from generate_series(1, 30000) n";
const TOTALS: &str = "select count(*) || ' ' || sum(v) from t";

#[tokio::test(flavor = "multi_thread")]
async fn large_statements_see_each_other_and_name_their_duplicates() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, TABLE).await;

    // The first duplicate in the order of the rows lies in the second index, and behind another one there.
    let twice = "insert into t select case n when 2000 then 5 else -n end,
        case n when 1500 then 15838 when 1600 then 7919 else -n end, 0 from generate_series(1, 3000) n";
    for sql in [twice.to_owned(), format!("begin; {twice}")] {
        let error = client.batch_execute(&sql).await.unwrap_err();
        let error = error.as_db_error().unwrap();
        assert_eq!(
            (error.constraint(), error.detail()),
            (Some("t_u_key"), Some("Key (u)=(15838) already exists."))
        );
    }

    run(&client, "rollback").await;
    run(&client, "begin; update t set v = 1 where id % 3 = 0; savepoint s; delete from t where v + 0 = 0")
        .await;
    assert_eq!(rows(&client, TOTALS).await, "10000 10000");
    run(&client, "rollback to s; update t set id = id + 1, v = 2 * v; update t set u = u + 1; commit").await;
    assert_eq!(rows(&client, TOTALS).await, "30000 20000");
    assert_eq!(rows(&client, "select count(*) from t where v = 2").await, "10000");
    assert_eq!(rows(&client, "select id from t where u = 7920").await, "2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_statement_that_searches_an_index_changes_each_row_once_in_key_order() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    let setup = "create table t (id int primary key, v int, w int); create index on t (v);
        insert into t select n, n * 7919 % 6000, n % 2 from generate_series(1, 6000) n";
    run(&client, setup).await;
    run(&client, "alter table t split at values (3000)").await;
    run(&client, "set enable_seqscan = off").await;

    run(&client, "begin; update t set v = v + 1000 where v between 0 and 4999").await;
    assert_eq!(rows(&client, TOTALS).await, "6000 22997000");
    let deleted = client.query("delete from t where v between 0 and 5499 and w = 1 returning id", &[]).await;
    let deleted: Vec<i32> = deleted.unwrap().iter().map(|row| row.get(0)).collect();
    assert_eq!((deleted.len(), deleted.is_sorted()), (2_500, true));
    run(&client, "commit").await;
    assert_eq!(rows(&client, "select count(*) from t where v between 0 and 5499").await, "2500");
}

#[tokio::test(flavor = "multi_thread")]
async fn small_writers_neither_starve_a_large_update_nor_lose_to_it() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, TABLE).await;

    let is_done = AtomicBool::new(false);
    let small = async |step: u64| {
        let (client, mut count) = (connect(&demo.url).await.unwrap(), 0);
        while !is_done.load(Relaxed) {
            count += 1;
            run(&client, &format!("update t set v = v + 1 where id = {}", 1 + count * step % 30_000)).await;
        }
        count
    };
    let large = async {
        run(&client, "update t set v = v + 1").await;
        run(&client, "update t set v = v + 1 where id % 2 = 0").await;
        is_done.store(true, Relaxed);
    };

    let (first, second, ()) = tokio::join!(small(7_919), small(12_007), large);
    assert_eq!(rows(&client, TOTALS).await, format!("30000 {}", 45_000 + first + second));
}
