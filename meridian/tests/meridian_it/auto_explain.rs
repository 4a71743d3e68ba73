//! The plans of slow statements are logged, without a value.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use std::sync::mpsc;
use workload::postgres::connect_and_hear;

#[tokio::test(flavor = "multi_thread")]
async fn slow_statements_are_logged_with_their_plans_and_without_values() {
    let (data, log) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let demo = Demo::open(data.path(), &[], log.reopen().unwrap().into());
    let (hear, heard) = mpsc::channel();
    let hear = move |notice: tokio_postgres::error::DbError| {
        drop(hear.send(format!("{} {}", notice.severity(), notice.message())))
    };
    let mut client = connect_and_hear(&demo.url, hear).await.unwrap();
    let lines = |word: &str| {
        let log = std::fs::read_to_string(log.path()).unwrap();
        log.lines()
            .filter(|line| line.contains("auto_explain") && line.contains(word))
            .collect::<Vec<_>>()
            .join("\n")
    };

    let tables = "create table t (id int primary key, v text, g text generated always as (v || 'hush') stored); create role plain;
        insert into t select i, 'hush' from generate_series(1, 5) i";
    run(&client, tables).await;
    refused(&client, "load 'other'", "58P01", "could not access file").await;
    run(&client, "load 'auto_explain'; set auto_explain.log_min_duration = '1h'; select 1 as too_quick")
        .await;
    run(&client, "set auto_explain.log_min_duration = 50").await;
    run(&client, "select pg_sleep(0.06) as slow_enough").await;
    run(
        &client,
        "set auto_explain.log_min_duration = 0; set auto_explain.sample_rate = 0; select 1 as not_drawn",
    )
    .await;
    run(&client, "reset auto_explain.sample_rate").await;
    refused(&client, "select 1 / (id - 1) as failed from t", "22012", "").await;
    assert_eq!([lines("too_quick"), lines("not_drawn"), lines("failed")], ["", "", ""]);
    assert!(lines("slow_enough").contains("rows=1"));

    let statements = "insert into t values (770077, 'hush') on conflict (id) do update set v = 'hush';
        update t set v = 'hush' /* hush */ where id in (770077, 2) and v like 'hush%';
        with w as (delete from t where id > 770077 returning v) select (select max(v) || 'hush' from w) limit 770077;
        merge into t using unnest(array['hush']) u on v = u and id < -770077 when matched then update set v = 'hush';
        create table copied as select v from t where id = 770077;
        prepare p as select v as prepared from t where id = $1 or $1 is null; execute p(770077);
        declare c cursor for select v as fetched from t where v = 'hush'; fetch 2 from c; fetch 1 from c; close c";
    run(&client, statements).await;
    let block = client.transaction().await.unwrap();
    let portal = block.bind("select id as portions from t where v = $1", &[&"hush"]).await.unwrap();
    while !block.query_portal(&portal, 4).await.unwrap().is_empty() {}
    block.commit().await.unwrap();

    for (word, part) in [
        ("update t set v = $1", "Set: v = ?"),
        ("merge into", "Merge on t"),
        ("copied", "Insert on copied"),
        ("as prepared", "Index Cond: id = ?"),
        ("as fetched", "rows=3 sql="),
        ("as portions", "rows=6 sql="),
    ] {
        let found = lines(word);
        assert!(found.lines().count() == 1 && found.contains(part), "{word}: {found}");
    }
    let all = lines("");
    assert!(!all.contains("hush") && !all.contains("770077"), "{all}");
    assert_eq!(heard.try_iter().count(), 0);

    let options = "set auto_explain.log_analyze = on; set auto_explain.log_timing = off; set auto_explain.log_settings = on;
        set enable_mergejoin = off; set client_min_messages = log";
    run(&client, options).await;
    run(&client, "select v from t group by v").await;
    run(
        &client,
        "set auto_explain.log_level = notice; set auto_explain.log_format = json; select v from t group by v",
    )
    .await;
    let [text, json] = <[String; 2]>::try_from(heard.try_iter().collect::<Vec<_>>()).unwrap();
    for part in [
        "LOG duration: ",
        "Query Text: select v",
        "(actual rows=1 loops=1)",
        "read: 6 rows of t",
        "Settings: enable_mergejoin = 'off'",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert!(json.starts_with("NOTICE duration: ") && json.contains(r#""Actual Rows": 1"#), "{json}");

    run(&client, "set role plain").await;
    refused(&client, "load 'auto_explain'", "42501", "").await;
    let names = rows(&client, "select name from pg_settings where name like 'auto_explain.%'").await;
    assert_eq!(names.lines().count(), 12);
    for name in names.lines() {
        refused(&client, &format!("reset {name}"), "42501", "permission denied to set").await;
    }
}
