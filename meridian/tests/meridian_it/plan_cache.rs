//! Values get the plan that suits them, and are not planned for where they decide nothing. No answer tells which plan has run.

use crate::demo::Demo;
use crate::monitoring::get;
use crate::sql::{refused, rows, run};
use tokio_postgres::error::ErrorPosition;
use tokio_postgres::{Client, SimpleQueryMessage};
use workload::postgres::connect;

const ORDERS: &str = "create table orders (id int primary key, tenant int, active bool, path text, doc jsonb, note text);
    insert into orders select i, case when i % 100 = 0 then i else 1 end, i % 1000 <> 0, '/' || i, jsonb_build_object('ref', i), 'n'
        from generate_series(1, 12000) i;
    create index by_tenant on orders (tenant); create index inactive on orders (note) where not active;
    create index by_path on orders (path); create index by_ref on orders ((doc ->> 'ref')); analyze orders";

/// How many statements have been planned.
fn planned(demo: &Demo) -> u64 {
    let metrics = get(demo, "/metrics");
    let lines = metrics.lines().filter(|line| line.starts_with("meridian_sql_plan_cache_misses_total"));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// The outline of the plan that ran last for the statement whose text has this word.
async fn last_plan(client: &Client, word: &str) -> String {
    let from = "pg_stat_statements join meridian_catalog.statement_plans using (userid, dbid, queryid)";
    rows(client, &format!("select plan from {from} where strpos(query, '{word}') > 0")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_value_decides_the_plan_in_parameters_and_in_the_text() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, ORDERS).await;

    // A condition, and values with the rows that they find and the way to these.
    let cases: [(&str, &[(&str, &str, &str)]); 7] = [
        (
            "$1::int is null or id = $1",
            &[("null", "12000", "Seq Scan"), ("5", "1", "orders_pkey"), ("6", "1", "orders_pkey")],
        ),
        (
            "id = coalesce($1, id)",
            &[("null", "12000", "Seq Scan"), ("5", "1", "orders_pkey"), ("0", "0", "orders_pkey")],
        ),
        (
            "$1 = '' or path = $1",
            &[("''", "12000", "Seq Scan"), ("'/5'", "1", "by_path"), ("'/6'", "1", "by_path")],
        ),
        ("active = $1", &[("'t'", "11988", "Seq Scan"), ("'f'", "12", "inactive")]),
        ("tenant = $1", &[("200", "1", "by_tenant"), ("1", "11880", "Seq Scan"), ("300", "1", "by_tenant")]),
        (
            "path like $1",
            &[("'%/777'", "1", "Seq Scan"), ("'/777%'", "11", "by_path"), ("'/778%'", "11", "by_path")],
        ),
        ("doc ->> $1 = '7'", &[("'other'", "0", "Seq Scan"), ("'ref'", "1", "by_ref")]),
    ];
    for (number, (condition, values)) in cases.into_iter().enumerate() {
        let query =
            |name: &str| format!("select count(note) as {name}{number} from orders where {condition}");
        run(&client, &format!("prepare p{number} as {}", query("given"))).await;
        for (value, count, way) in values.iter().cycle().take(3 * values.len()) {
            let executed = ("given", format!("execute p{number} ({value})"));
            for (name, sql) in [executed, ("written", query("written").replace("$1", value))] {
                assert_eq!(rows(&client, &sql).await, *count, "{sql}");
                let plan = last_plan(&client, &format!("{name}{number}")).await;
                assert!(plan.contains(way), "{condition}, {sql}: {plan}");
            }
        }
    }

    let explained = client.query("explain select * from orders where active = $1", &[&false]).await.unwrap();
    assert!(explained.iter().any(|row| row.get::<_, &str>(0).contains("using inactive")));
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_decide_nothing_are_not_planned_for() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, ORDERS).await;

    for (sql, plans_max) in [
        ("select note from orders where id = $1", 2),
        ("update orders set tenant = $1::int + 1 where id = $1", 2),
        ("insert into orders (id, note) values (-$1::int, 'new')", 2),
        ("select note from orders where $1::int is null or id = $1", 4),
        ("select note from orders where id between $1 and $1::int + 9 order by id limit 5", 4),
        ("select sum(tenant) from orders where id in ($1, 7, 8)", 4),
    ] {
        let (statement, before) = (client.prepare(sql).await.unwrap(), planned(&demo));
        for id in 5000..5040 {
            client.execute(&statement, &[&id]).await.unwrap();
        }
        let between = planned(&demo);
        for id in 5040..5080 {
            let text = sql.replace("$1", &id.to_string());
            if id % 2 == 0 {
                run(&client, &text).await;
            } else {
                client.query_typed(&text, &[]).await.unwrap();
            }
        }
        let (given, written) = (between - before, planned(&demo) - between);
        assert!(given < plans_max && written <= plans_max, "{sql}: {given} and {written} plans");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_cache_mode_overrules_the_choice() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, ORDERS).await;
    run(&client, "prepare point as select note from orders where id = $1").await;
    run(&client, "prepare optional (int) as select note from orders where $1 is null or id = $1").await;

    for (mode, point, optional, counts) in [
        ("auto", "id = $1", "id = 5", "0|1\n1|0"),
        ("force_generic_plan", "id = $1", "$1 IS NULL", "1|1\n2|0"),
        ("force_custom_plan", "id = 5", "id = 5", "1|2\n2|1"),
    ] {
        run(&client, &format!("set plan_cache_mode = {mode}; execute point (5); execute optional (5)")).await;
        for (name, shown) in [("point", point), ("optional", optional)] {
            let plan = rows(&client, &format!("explain execute {name} (5)")).await;
            assert!(plan.contains(shown), "{mode}: {plan}");
        }
        let counted = "select generic_plans, custom_plans from pg_prepared_statements order by name";
        assert_eq!(rows(&client, counted).await, counts, "{mode}");
    }

    // A value fails only where a row needs it, whichever plan runs.
    run(&client, "prepare ratio (int) as select 1 / $1 from orders where id = 0; execute ratio (0)").await;
}

/// Columns, rows and counts, or all of the error.
async fn outcome(client: &Client, sql: &str) -> String {
    let show = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => {
            format!("{:?}", (0..row.len()).map(|at| row.get(at)).collect::<Vec<_>>())
        }
        other => format!("{other:?}"),
    };
    match client.simple_query(sql).await {
        Ok(messages) => messages.iter().map(show).collect(),
        Err(error) => format!("{:?}", error.as_db_error().expect(sql)),
    }
}

const KINDS: &str = "create type mood as enum ('sad', 'glad'); create domain small as int check (value < 10);
    create table t (id int primary key, n int2, d numeric(4, 1), v varchar(3), c char(3), m mood, s small, at timestamptz,
        day date, span interval day, tags text[]);
    insert into t (id, n, v, at, day) values (1, 0, 'a', '2024-01-02 00:00+00', '2024-01-02'), (2, 5, '7', '2024-02-01 00:00+00', '2024-02-01');
    create table parts (id int) partition by range (id); create table low partition of parts for values from (0) to (10);
    create table high partition of parts for values from (10) to (20); insert into parts values (1), (11)";

/// Statements, and what takes the place of `?` in them.
const ALIKE: &[(&str, &[&str])] = &[
    (
        "select ?, pg_typeof(?)",
        &["1", "2", "-3", "2147483648", "-2147483648", "-2147483649", "1.0", "1.00", "1e2", "'a'", "'b'"],
    ),
    (
        "select ?::int, ?::varchar(2), interval ? day, ?::numeric(3, 1)",
        &["'1'", "'2'", "'345'", "'x'", "'3'"],
    ),
    ("select id, n from t order by ? desc", &["1", "2", "3", "1"]),
    ("select n + ?, count(*) from t group by n + ? order by n + ?", &["1", "2", "3"]),
    ("select id from t order by id limit ?", &["0", "1", "2", "-1", "'1'", "'x'"]),
    ("select 1 / ? from t where id = 9", &["1", "2", "0", "3"]),
    ("select case when ? = 0 then 0 else 6 / ? end", &["1", "2", "0", "3"]),
    ("select id from t where 10 / n > 1 and d is null and n <> ?::numeric", &["0", "-0", "0.0", "0.00"]),
    ("select id from t where v::int > 1 and v like ?", &["'7%'", "'7'", "'7_'", "'%'"]),
    (
        "select id from t where ? between day and at",
        &["'2024-01-02'", "'2024-02-01'", "'2024-01-02 10:00'", "'x'"],
    ),
    (
        "select id from t where at = ? or day = ?",
        &["'2024-01-02'", "'01/02/2024'", "'02/01/2024'", "'13/01/2024'"],
    ),
    ("select ?::timestamptz = now()", &["'epoch'", "'2024-01-01'", "'now'"]),
    ("select id from t where v in (?, 'z') or tags && array[?]", &["'a'", "'7'", "'long one'"]),
    ("select ?::regclass", &["'t'", "'low'", "'none'", "'high'"]),
    ("select id from parts where id = ?", &["1", "11", "12"]),
    ("select 1 as a union select ? order by 1", &["'1'", "'2'", "'x'", "'3'"]),
    ("update t set n = ? where id = 9", &["1", "2", "40000", "3"]),
    ("update t set v = ?, c = ? where id = 9", &["'a'", "'b'", "'long'", "'c    '"]),
    (
        "update t set d = ?, s = ? where id = 1 returning d, s",
        &["'1'", "'2'", "'10'", "1.25", "2.35", "1000.1"],
    ),
    ("update t set span = ?, c = ? where id = 1 returning span, c", &["'1'", "'2'", "'3 '"]),
    ("update t set m = ? where id = 1 returning m", &["'sad'", "'glad'", "'mad'", "'sad'"]),
    (
        "update t set s = ? where id = 2 returning (select ? + count(*) from t u where u.id < t.id)",
        &["1", "2", "3"],
    ),
    (
        "insert into t (id) values (? + 2) on conflict (id) do update set s = ? returning id, s",
        &["1", "2", "1", "2"],
    ),
    (
        "merge into t using (select ? as id) u on t.id = u.id when matched then delete when not matched then do nothing",
        &["3", "4", "5"],
    ),
    ("select 1; /* é */ select ?::int2", &["'1'", "'2'", "'40000'"]),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_plan_answers_and_fails_as_a_statement_s_own() {
    let demo = Demo::start();
    let mut sessions = Vec::new();
    for (schema, mode) in [("shared", "auto"), ("own", "force_custom_plan")] {
        let client = connect(&demo.url).await.unwrap();
        run(
            &client,
            &format!("create schema {schema}; set search_path = {schema}; set plan_cache_mode = {mode}"),
        )
        .await;
        run(&client, KINDS).await;
        sessions.push(client);
    }

    for (round, settings) in
        ["set timezone = 'UTC'", "set timezone = 'Asia/Tokyo'; set datestyle = 'ISO, DMY'"]
            .into_iter()
            .enumerate()
    {
        for client in &sessions {
            run(client, settings).await;
        }
        for (statement, values) in ALIKE {
            for (at, value) in values.iter().enumerate() {
                // The spaces move the positions, and make the text a new one.
                let sql = format!("{}{}", " ".repeat(20 * round + at), statement.replace('?', value));
                let shared = outcome(&sessions[0], &sql).await;
                assert_eq!(shared.replace("shared", "own"), outcome(&sessions[1], &sql).await, "{sql}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_plan_follows_schema_rights_and_policies() {
    let demo = Demo::start();
    let (client, other) = (connect(&demo.url).await.unwrap(), connect(&demo.url).await.unwrap());
    run(&client, "create table t (id int primary key, v int); insert into t values (1, 1), (2, 2), (3, 3); create role reader").await;
    let read = |id: &str| format!("select v from t where id = {id}");
    for id in ["1", "2", "3"] {
        assert_eq!(rows(&client, &read(id)).await, id);
    }
    let shown = "select query from pg_stat_activity where query like 'select v%'";
    assert_eq!(rows(&other, shown).await, read("3"));
    let counted = "select calls from pg_stat_statements where query = 'select v from t where id = $1'";
    assert_eq!(rows(&other, counted).await, "3");

    run(&client, "set role reader").await;
    refused(&client, &read("01"), "42501", "permission denied").await;
    run(&other, "grant select on t to reader; alter table t enable row level security; create policy odd on t using (v % 2 = 1)").await;
    assert_eq!([rows(&client, &read("02")).await, rows(&client, &read("03")).await], ["", "3"]);
    run(&client, "reset role").await;
    assert_eq!(rows(&client, &read("002")).await, "2");

    run(&other, "alter table t rename v to w").await;
    let error = client.simple_query(&format!("   {}", read("1"))).await.unwrap_err();
    assert_eq!(error.as_db_error().unwrap().position(), Some(&ErrorPosition::Original(11)));
    run(&other, "alter table t add v text default 'new'").await;
    assert_eq!(rows(&client, &read("003")).await, "new");
}
