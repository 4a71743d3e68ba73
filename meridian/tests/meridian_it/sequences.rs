//! The values of a sequence grow in the order in which they are drawn, over all sessions and routers.

use crate::cut_off::{answer, connect, run};
use crate::demo::Demo;
use futures::SinkExt;
use futures::future::join_all;
use std::cell::Cell;
use tokio_postgres::Client;

const ONE_ROW: &str = "insert into t (v) values (0) returning id";
const LISTED_ROWS: &str = "insert into t (v) values (1), (2), (3) returning id";
const QUERIED_ROWS: &str = "insert into t (v) select generate_series(1, 3) returning id";

async fn ids(client: &Client, sql: &str) -> Vec<i64> {
    answer(client, sql).await.split(' ').map(|id| id.parse().expect(sql)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn values_grow_over_sessions_and_routers() {
    let demo = Demo::start();
    let (a, b) = (connect(&demo.urls[0]).await, connect(&demo.urls[1]).await);
    run(&a, "create table t (id serial primary key, other int generated always as identity, v int)").await;

    // No statement keeps values for a later one.
    for (client, sql, wanted) in [
        (&a, ONE_ROW, "1"),
        (&b, ONE_ROW, "2"),
        (&a, LISTED_ROWS, "3 4 5"),
        (&b, QUERIED_ROWS, "6 7 8"),
        (&a, ONE_ROW, "9"),
    ] {
        assert_eq!(answer(client, sql).await, wanted, "{sql}");
    }
    let mut copy = std::pin::pin!(b.copy_in("copy t (v) from stdin").await.unwrap());
    copy.send(&b"1\n2\n3\n"[..]).await.unwrap();
    copy.finish().await.unwrap();
    assert_eq!(answer(&a, ONE_ROW).await, "13");
    assert_eq!(answer(&b, "select count(*) from t where id <> other").await, "0");

    // So many draws make the leaseholder store values ahead.
    let newest = Cell::new(0);
    let insert = async |(client, sql): (&Client, &str)| {
        for _ in 0..20 {
            let before = newest.get();
            let drawn = ids(client, sql).await;
            assert!(before < drawn[0] && drawn.is_sorted(), "{drawn:?} after {before}");
            newest.set(newest.get().max(drawn[drawn.len() - 1]));
        }
    };
    let c = connect(&demo.urls[0]).await;
    join_all([(&a, ONE_ROW), (&b, QUERIED_ROWS), (&c, LISTED_ROWS)].map(insert)).await;
    assert!(ids(&b, "select last_value from t_id_seq").await[0] >= newest.get());

    // What is stored ahead does not outlive these.
    assert_eq!(answer(&a, "select setval('t_id_seq', 100000)").await, "100000");
    assert_eq!(answer(&b, ONE_ROW).await, "100001");
    run(&b, "alter sequence t_other_seq restart with 7").await;
    assert_eq!(answer(&a, "insert into t (v) values (0) returning other").await, "7");

    run(&a, "create sequence cached cache 10").await;
    for (client, wanted) in [(&a, "1"), (&b, "11"), (&a, "2")] {
        assert_eq!(answer(client, "select nextval('cached')").await, wanted);
    }
}
