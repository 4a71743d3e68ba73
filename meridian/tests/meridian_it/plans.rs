//! What a session sees of the planner: its settings, and EXPLAIN with costs and as JSON.

use super::demo::Demo;
use super::sql::{rows, run};

#[tokio::test(flavor = "multi_thread")]
async fn settings_choose_the_method_and_not_the_answer() {
    let demo = Demo::start();
    let client = workload::postgres::connect(&demo.url).await.expect("a session");
    let table = "create table t (id int primary key, k int);
        insert into t select i, nullif(i % 7, 0) from generate_series(1, 50) i";
    run(&client, table).await;

    // The statements stay prepared while the settings change.
    let sql = "select count(*) from t a join t b on b.id = a.k";
    let query = client.prepare(sql).await.expect("prepared");
    let explain = client.prepare(&format!("explain (costs off) {sql}")).await.expect("prepared");
    for (settings, method) in [
        ("set enable_nestloop = off", "Hash Join"),
        ("set enable_hashjoin = off", "Merge Join"),
        ("set enable_mergejoin = off; reset enable_nestloop", "Lookup Join"),
        ("set enable_indexscan = off", "Nested Loop"),
    ] {
        run(&client, settings).await;
        let plan: String =
            client.query(&explain, &[]).await.expect("a plan").iter().map(|r| r.get::<_, &str>(0)).collect();
        assert!(plan.contains(method) && !plan.contains("cost="), "{settings}: {plan}");
        assert_eq!(client.query_one(&query, &[]).await.expect("a count").get::<_, i64>(0), 43, "{settings}");
    }

    // A look-up must not find a row that the statement has moved to its key.
    run(&client, "reset all; create table u (id int primary key, k int); create index on u (k)").await;
    run(&client, "insert into u select i, i from generate_series(1, 1500) i; set enable_seqscan = off").await;
    let moving = "update u set k = k + 1 where k in (select g from generate_series(1, 2000) g)";
    assert!(rows(&client, &format!("explain {moving}")).await.contains("Lookup Join"));
    run(&client, moving).await;
    assert_eq!(rows(&client, "select count(*) from u where k = id + 1").await, "1500");

    run(&client, "reset all").await;
    let point = "select k from t where id = 1";
    assert!(rows(&client, &format!("explain {point}")).await.contains(" rows=1 width="));
    let json = rows(&client, &format!("explain (analyze, format json) {point}")).await;
    assert!(json.contains(r#""Index Name": "t_pkey""#) && json.contains(r#""Execution Time": "#), "{json}");
    run(&client, &format!("select $j${json}$j$::json")).await;
}
