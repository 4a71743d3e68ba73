//! `pg_stat_statements` sums what all routers have run, and neither it nor the slow log keeps a value.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

/// A session at each router, once the routers hear each other.
async fn sessions(demo: &Demo) -> [Client; 3] {
    let clients =
        [session(demo, 0, "app").await.0, session(demo, 1, "app").await.0, session(demo, 2, "app").await.0];
    for client in &clients {
        until(client, "select count(*) from pg_stat_activity", "3").await;
    }
    clients
}

/// Calls and rows of the statement with this text.
async fn counted(client: &Client, text: &str) -> String {
    rows(client, &format!("select calls, rows from pg_stat_statements where query = '{text}'")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn executions_of_all_routers_and_protocols_are_summed_and_reset() {
    let demo = Demo::start();
    let [mut first, second, third] = sessions(&demo).await;
    run(&first, "create extension pg_stat_statements; create table t (id int primary key, v int)").await;
    run(&first, "insert into t values (1, 1), (2, 1), (3, 1)").await;
    run(&second, "INSERT INTO t VALUES (4, 1)").await;
    refused(&second, "insert into t values (4, 1)", "23505", "").await;
    let inserts = "select calls, rows from pg_stat_statements where query ilike 'insert%'";
    assert_eq!(rows(&third, inserts).await, "2|4");

    let read = "select id from t where v = $1";
    run(&first, "select id from t where v = 1").await;
    run(&second, &format!("prepare p as {read}; execute p(1); execute p(2)")).await;
    let prepared = third.prepare(read).await.unwrap();
    assert_eq!(third.query(&prepared, &[&1]).await.unwrap().len(), 4);
    assert_eq!(counted(&third, read).await, "4|12");

    // A portal counts once, however many portions it gives.
    let block = first.transaction().await.unwrap();
    let portal = block.bind(read, &[&1]).await.unwrap();
    for wanted in [3, 1] {
        assert_eq!(block.query_portal(&portal, 3).await.unwrap().len(), wanted);
    }
    block.commit().await.unwrap();
    assert_eq!(counted(&third, read).await, "5|16");
    let of_read = format!("from pg_stat_statements s where query = '{read}'");
    let times = "0 < min_exec_time and min_exec_time < mean_exec_time and mean_exec_time < max_exec_time
        and max_exec_time < total_exec_time and stddev_exec_time > 0 and wal_bytes + shared_blks_hit = 0";
    assert_eq!(rows(&first, &format!("select {times} {of_read}")).await, "t");

    let plan = format!(
        "select (select plan from meridian_catalog.statement_plans p where p.queryid = s.queryid) {of_read}"
    );
    assert_eq!(rows(&first, &plan).await, "Seq Scan on t");
    run(&third, "create index by_v on t (v); set enable_seqscan = off").await;
    third.query(&prepared, &[&1]).await.unwrap();
    assert_eq!(rows(&first, &plan).await, "Index Scan using by_v on t");

    let since = rows(&first, "select stats_reset from pg_stat_statements_info").await;
    let is_reset = format!("select stats_reset > '{since}', dealloc from pg_stat_statements_info");
    run(&second, &format!("select pg_stat_statements_reset(queryid => queryid) {of_read}")).await;
    assert_eq!(
        [counted(&first, read).await, rows(&first, inserts).await, rows(&first, &is_reset).await],
        ["", "2|4", "f|0"]
    );
    third.query(&prepared, &[&1]).await.unwrap();
    assert_eq!(counted(&first, read).await, "1|4");

    run(&first, "select pg_stat_statements_reset()").await;
    assert_eq!(
        rows(&second, "select query from pg_stat_statements").await,
        "select pg_stat_statements_reset()"
    );
    assert_eq!(rows(&second, &is_reset).await, "t|0");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_readers_of_all_statistics_see_the_statements_of_other_roles() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    run(
        &client,
        "create role author; create role heir in role author; create role monitor in role pg_read_all_stats",
    )
    .await;
    run(&client, "set role author").await;
    run(&client, "select 1 as own").await;

    let seen = "select s.query, queryid is null, p.plan from pg_stat_statements s
        left join meridian_catalog.statement_plans p using (userid, queryid) where userid = 'author'::regrole and rows = 1 and calls = 1
        and s.query not like '%statement_plans%'";
    for (role, wanted) in [
        ("heir", "<insufficient privilege>|t|NULL"),
        ("monitor", "select $1 as own|f|Values"),
        ("author", "select $1 as own|f|Values"),
    ] {
        run(&client, &format!("set role {role}")).await;
        assert_eq!(rows(&client, seen).await, wanted, "{role}");
        refused(&client, "select pg_stat_statements_reset()", "42501", "permission denied for function")
            .await;
        refused(&client, "set log_min_duration_statement = -1", "42501", "permission denied to set").await;
    }

    run(&client, "set role heir").await;
    let plans = "select count(*) from meridian_catalog.statement_plans where userid <> 'heir'::regrole";
    assert_eq!(rows(&client, plans).await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_value_is_in_texts_plans_or_the_slow_log() {
    let (data, log) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let demo = Demo::open(data.path(), &["--log", "warn,slow=info"], log.reopen().unwrap().into());
    let (client, _) = session(&demo, 0, "app").await;
    run(&client, "select 1 as while_off").await;
    run(&client, "set log_min_duration_statement = '1h'; select 1 as too_quick").await;
    run(&client, "set log_min_duration_statement = 0").await;

    let statements = "create table t (id int primary key, v text default 'hush');
        insert into t values (770077, 'hush'), (2, $$hush$$) on conflict (id) do update set v = 'hush';
        select v /* hush */ from t where id in (770077, 2) and v like 'hush%' limit 770077;
        select * from unnest(array['hush']), generate_series(770077, 770077);
        explain update t set v = 'hush' where id = 770077;
        prepare p as select $1 || 'hush'; execute p('hush');
        create role r password 'hush';
        set app.tenant = hush";
    run(&client, statements).await;
    client.execute("delete from t where v = $1", &[&"hush"]).await.unwrap();

    let kept =
        "select query, plan from pg_stat_statements join meridian_catalog.statement_plans using (queryid)";
    let kept = rows(&client, kept).await;
    let log = std::fs::read_to_string(log.path()).unwrap();
    let texts: String = log.lines().filter_map(|line| Some(line.split_once(" sql=")?.1)).collect();
    for text in [&kept, &texts] {
        assert!(text.contains("create role r password $1") && text.contains("select $1 || $2"), "{text}");
        assert!(!text.contains("hush") && !text.contains("770077"), "{text}");
    }
    assert!(!log.contains("hush") && !log.contains("while_off") && !log.contains("too_quick"), "{log}");

    let id = rows(&client, "select queryid from pg_stat_statements where query like 'delete%'").await;
    let line = log.lines().find(|line| line.contains(&format!("queryid={id} duration_ms="))).expect(&log);
    assert!(line.ends_with(r#"rows=2 sql="delete from t where v = $1""#), "{line}");
}
