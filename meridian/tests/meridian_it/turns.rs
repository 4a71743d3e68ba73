//! A session far from its rows gets its turn while nearer ones go on without a pause.

use crate::cut_off::{answer, connect, run};
use crate::demo::Demo;
use std::cell::Cell;
use tokio_postgres::Client;

/// Repeats `near` in its session for as long as `far` needs for three rounds. Every statement must answer "done".
async fn race(near: (&Client, &[&str]), far: (&Client, &str)) {
    let is_over = Cell::new(false);
    let busy = async {
        for sql in near.1.iter().cycle().take_while(|_| !is_over.get()) {
            assert_eq!(answer(near.0, sql).await, "done", "{sql}");
        }
    };
    let distant = async {
        for _ in 0..3 {
            assert_eq!(answer(far.0, far.1).await, "done", "{}", far.1);
        }
        is_over.set(true);
    };
    tokio::join!(busy, distant);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_distant_session_gets_its_turn() {
    let demo = Demo::start_with(&["--wan-ms", "20"]);
    let create = r#"create database shop primary region "eu-west" regions "us-east""#;
    run(&connect(&demo.url).await, create).await;
    let in_shop = |url: &str| format!("{url}{}dbname=shop", if url.contains('?') { '&' } else { '?' });
    let (near, far) = (connect(&in_shop(&demo.urls[0])).await, connect(&in_shop(&demo.urls[1])).await);
    for sql in [
        "create table m (id int primary key, email text unique, visits int) locality regional by row",
        "insert into m values (1, 'ann', 0)",
        "create table jobs (id int primary key, due int unique, runs int)",
        "insert into jobs select i, i, 0 from generate_series(1, 5000) i",
    ] {
        run(&near, sql).await;
    }

    let visit = "update m set visits = visits + 1 where email = 'ann' returning 'done'";
    race((&near, &[visit]), (&far, visit)).await;

    let moves = [
        "update m set meridian_region = 'us-east' where email = 'ann' returning 'done'",
        "update m set meridian_region = 'eu-west' where email = 'ann' returning 'done'",
    ];
    let upsert =
        "insert into m values (2, 'ann', 0) on conflict (email) do update set visits = 0 returning 'done'";
    race((&near, &moves), (&far, visit)).await;
    race((&near, &moves), (&far, upsert)).await;

    for choice in ["runs = 0 order by id", "due > 0 order by due"] {
        let work = format!(
            "update jobs set runs = runs + 1, due = -id \
             where id = (select id from jobs where {choice} limit 1 for update skip locked) returning 'done'"
        );
        race((&near, &[&work]), (&far, &work)).await;
    }
    assert_eq!(answer(&near, "select max(runs) from jobs").await, "1");
}

/// Its commit takes longer than the pause between two looks of the routers at the catalog.
#[tokio::test(flavor = "multi_thread")]
async fn a_distant_migration_commits() {
    let demo = Demo::start_with(&["--wan-ms", "150"]);
    let (near, far) = (connect(&demo.urls[0]).await, connect(&demo.urls[1]).await);
    run(&near, "create table t (id int primary key); insert into t values (1)").await;
    run(&connect(&demo.urls[2]).await, "select * from t").await;

    run(&far, "begin; alter table t add b int; update t set b = id; commit").await;
    let filled = near.query_one("select b from t", &[]).await.expect("the new column");
    assert_eq!(filled.get::<_, i32>(0), 1);
}
