//! Views whose printed text must differ from PostgreSQL's, because that would mean another query.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{rows, run};

#[tokio::test(flavor = "multi_thread")]
async fn a_printed_view_gives_the_rows_of_the_view() {
    let demo = Demo::start();
    run(&session(&demo, 0, "app").await.0, "create database printed").await;
    let (client, _) = session(&demo, 0, "printed").await;
    let tables = "create table a (x int, n int); create table b (x int, n bigint); create table c (x int); create table d (y int);
        insert into a values (1, null); insert into b values (2, null); insert into c values (3); insert into d values (4)";
    run(&client, tables).await;

    let views = [
        ("select (select j.x from c) from a full join b using (x) as j order by 1", "1\n2"),
        ("select j.x from a full join b using (x) as j full join c using (x) order by 1 limit 2", "1\n2"),
        ("select (select x from d) from a full join b using (x) order by 1", "1\n2"),
        ("select (row(x, n)::record, 1) = (row(x, n)::record, 1) as same from a", "t"),
        ("select (a, 1) = (row(1, null::int)::record, 1) as same from a", "t"),
    ];
    for (number, (query, _)) in views.iter().enumerate() {
        run(&client, &format!("create view v{number} as {query}")).await;
    }
    run(&client, "alter table d rename y to x").await;

    for (number, (query, wanted)) in views.iter().enumerate() {
        let printed = rows(&client, &format!("select pg_get_viewdef('v{number}')")).await;
        assert_eq!(rows(&client, &format!("table v{number}")).await, *wanted, "{query}");
        assert_eq!(rows(&client, &printed).await, *wanted, "{printed}");
    }
}
