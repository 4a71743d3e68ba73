//! Partial, expression and inverted indexes: they follow random writes, are used where they may be, and change no answer.
//! Deferrable keys where one session cannot show them.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;
use workload::postgres::connect;

const TABLE: &str = "create table t (id int primary key, n int, name text, live boolean, tags int[])";
const INDEXES: [&str; 5] = [
    "create unique index by_name on t (lower(name)) where live",
    "create index by_share on t ((60 / n) desc, id) include (name) where n > 0",
    "create unique index by_n on t (n, name) nulls not distinct where not live",
    "create index by_tags on t using gin (tags)",
    "create index by_some on t (id) where n in (1, 2) or name is null",
];

/// Conditions, each with the index that serves it; none may serve those with an empty name.
const CONDITIONS: [(&str, &str); 16] = [
    ("live and lower(name) = 'n3'", "by_name"),
    ("live is true and lower(name) like 'n1%'", "by_name"),
    ("lower(name) = 'n3'", ""),
    ("live is not false and lower(name) = 'n3'", ""),
    ("n >= 3 and 60 / n > 12", "by_share"),
    ("(n = 3 or n between 4 and 5) and 60 / n = 15", "by_share"),
    ("n >= 0", ""),
    ("live = false and n is null", "by_n"),
    ("name is null", "by_some"),
    ("n = 1 or name is null", "by_some"),
    ("n = 0 or name is null", ""),
    ("tags @> '{1,2}'", "by_tags"),
    ("tags && '{3,4,5}'", "by_tags"),
    ("tags <@ '{0,1,2,3}'", "by_tags"),
    ("tags = '{}'", "by_tags"),
    ("tags @> '{}'", "by_tags"),
];

/// The values of n, name, live and tags.
fn values(rng: &mut StdRng) -> String {
    let tags: Vec<String> = (0..rng.random_range(0..5)).map(|_| rng.random_range(0..7).to_string()).collect();
    let all = [
        rng.random_range(0..6).to_string(),
        format!("'{}{}'", if rng.random() { 'n' } else { 'N' }, rng.random_range(0..25)),
        rng.random::<bool>().to_string(),
        format!("'{{{}}}'", tags.join(",")),
    ];
    all.map(|value| if rng.random_ratio(1, 7) { "null".to_owned() } else { value }).join(", ")
}

/// A key that another region has got since a transaction began makes it restart, which then finds the duplicate.
fn is_conflict(error: &tokio_postgres::Error) -> bool {
    error
        .code()
        .is_some_and(|code| [SqlState::UNIQUE_VIOLATION, SqlState::T_R_SERIALIZATION_FAILURE].contains(code))
}

async fn write_at_random(client: &Client, seed: u64, statements: usize) {
    let mut rng = StdRng::seed_from_u64(seed);
    for _ in 0..statements {
        let (id, values) = (rng.random_range(0..60), values(&mut rng));
        let insert = format!("insert into t (id, n, name, live, tags) values ({id}, {values})");
        let sql = match rng.random_range(0..8) {
            0 => format!("delete from t where id = {id}"),
            1 => format!("update t set (n, name, live, tags) = ({values}) where id = {id}"),
            2 => format!("update t set live = not live, id = id + 1 where id = {id}"),
            3 => format!(
                "update t set tags = tags[2:] || {}, n = 5 - n where tags @> '{{{}}}' and live",
                id % 5,
                id % 7
            ),
            4 => format!("{insert} on conflict (lower(name)) where live do update set tags = excluded.tags"),
            _ => format!("{insert} on conflict do nothing"),
        };
        if let Err(error) = client.batch_execute(&sql).await {
            assert!(is_conflict(&error), "{sql}: {error:?}");
        }
    }
}

/// Connections to a new database, in each of its two regions.
async fn two_regions(demo: &Demo) -> (Client, Client) {
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database wide primary region "eu-west" regions "us-east""#).await;
    let [here, there] = [0, 1].map(|at| demo.urls[at].replace("/app?", "/wide?"));
    (connect(&here).await.expect("a connection"), connect(&there).await.expect("a connection"))
}

async fn assert_checks_clean(client: &Client) {
    let findings = rows(client, "check table t").await;
    assert!(findings.lines().all(|line| line.ends_with("|0|") || line.ends_with("|0|NULL")), "{findings}");
}

async fn assert_sound(client: &Client) {
    assert_checks_clean(client).await;
    for (condition, index) in CONDITIONS {
        let query = format!("select id, name from t where {condition} order by id + 0");
        let plan = rows(client, &format!("explain select * from t where {condition}")).await;
        let wanted = if index.is_empty() { "Seq Scan".to_owned() } else { format!("using {index} ") };
        assert!(plan.contains(&wanted), "{condition}: {plan}");

        let by_index = rows(client, &query).await;
        run(client, "set enable_indexscan = off").await;
        assert_eq!(by_index, rows(client, &query).await, "{condition}");
        run(client, "reset enable_indexscan").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_follow_random_writes_while_they_are_built_and_rewritten() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    let writer = connect(&demo.url).await.expect("a connection");
    run(&client, &format!("{TABLE}; {}; {}", INDEXES[0], INDEXES[2])).await;
    write_at_random(&writer, 1, 80).await;

    let changes = [
        format!("{}; {}", INDEXES[1], INDEXES[4]),
        INDEXES[3].replace("index", "index concurrently"),
        "alter table t alter column id type bigint".to_owned(),
    ];
    for (seed, change) in (2..).zip(changes) {
        tokio::join!(run(&client, &change), write_at_random(&writer, seed, 60));
    }
    assert_sound(&client).await;

    // Another writer keeps the indexes of an open transaction right.
    run(&client, "drop index by_share, by_tags").await;
    run(&client, &format!("begin; {}; {}", INDEXES[1], INDEXES[3])).await;
    write_at_random(&writer, 5, 60).await;
    run(&client, "commit").await;
    assert_sound(&client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_hold_over_regions() {
    let demo = Demo::start();
    let (here, there) = two_regions(&demo).await;
    run(&here, &format!("{TABLE} locality regional by row; {}", INDEXES.join("; "))).await;
    for seed in 0..2 {
        write_at_random(&here, seed, 25).await;
        write_at_random(&there, seed + 10, 25).await;
    }
    assert_sound(&here).await;

    run(&here, "insert into t values (100, 1, 'Far', true), (101, null, 'far', false)").await;
    refused(&there, "insert into t values (102, null, 'far', false)", "23505", "by_n").await;
    run(&there, "insert into t values (102, 1, 'FAR', null)").await;
    let error =
        there.batch_execute("update t set live = true where id = 102").await.expect_err("a duplicate");
    assert_eq!(error.as_db_error().and_then(|e| e.detail()), Some("Key (lower(name))=(far) already exists."));
    refused(
        &here,
        "create unique index on t (upper(name)) where id in (100, 102)",
        "23505",
        "could not create",
    )
    .await;

    run(&here, "alter table t set locality regional by table").await;
    assert_sound(&here).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_lists_orders_joins_and_parameters_use_the_indexes() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, &format!("{TABLE}; {}", INDEXES.join("; "))).await;
    let filled = "select i, i % 6, 'N' || i, true, array[i % 2, 2 + i % 3, 10 + i / 500] from generate_series(1, 2100) i";
    run(&client, &format!("insert into t {filled}")).await;
    assert_sound(&client).await;

    for (operator, tags, count) in
        [("@>", vec![1, 2, 13], 83), ("&&", vec![0, 2], 1400), ("@>", vec![], 2100)]
    {
        let query = format!("select count(*) from t where tags {operator} $1");
        let found: i64 = client.query_one(&query, &[&tags]).await.expect("a count").get(0);
        assert_eq!(found, count, "{operator} {tags:?}");
    }

    run(
        &client,
        "create table d as select id, jsonb_build_object('n', n, 'tags', tags) as doc from t where id <= 300",
    )
    .await;
    run(&client, "create index by_doc on d using gin (doc jsonb_path_ops); prepare wanted (jsonb) as select count(*) from d where doc @> $1").await;
    let plan = rows(&client, "explain select * from d where doc @@ '$.n == 3'").await;
    assert!(plan.contains("using by_doc"), "{plan}");
    assert_eq!(rows(&client, r#"execute wanted ('{"n": 3, "tags": [1]}')"#).await, "50");
    let plan = rows(&client, r#"explain select * from d where doc @> '{"n": 3}' or doc @> '{"n": 4}'"#).await;
    assert!(plan.contains("using by_doc") && plan.contains("::jsonb OR doc @>"), "{plan}");

    let first = "select lower(name) from t where live order by lower(name) desc limit 2";
    let plan = rows(&client, &format!("explain {first}")).await;
    assert!(plan.contains("Backward using by_name") && !plan.contains("Sort"), "{plan}");
    assert_eq!(rows(&client, first).await, "n999\nn998");

    run(&client, "set enable_hashjoin = off; set enable_mergejoin = off").await;
    let join = "select id from (values ('n7'), ('n0')) v (wanted) join t on lower(name) = wanted where live";
    let plan = rows(&client, &format!("explain {join}")).await;
    assert!(plan.contains("Lookup") && plan.contains("using by_name"), "{plan}");
    assert_eq!(rows(&client, join).await, "7");
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_keys_hold_between_transactions_and_regions() {
    let demo = Demo::start();
    let (here, there) = two_regions(&demo).await;
    let table = "create table t (id int primary key, k int unique deferrable initially deferred)";
    run(&here, &format!("{table} locality regional by row; insert into t values (1, 1)")).await;
    run(&there, "insert into t values (2, 2)").await;

    run(&here, "begin; update t set k = 2 where id = 1").await;
    assert_eq!(rows(&here, "select id from t where k = 2 order by id").await, "1\n2");
    run(&here, "update t set k = 1 where id = 2; commit").await;
    refused(&there, "insert into t values (3, 2)", "23505", "t_k_key").await;

    run(&here, "begin; insert into t values (3, 7)").await;
    run(&there, "begin; insert into t values (4, 7); commit").await;
    let error = here.batch_execute("commit").await.expect_err("a duplicate");
    assert!(is_conflict(&error), "{error:?}");

    assert_eq!(rows(&here, "select id, k from t order by k").await, "2|1\n1|2\n4|7");
    assert_checks_clean(&here).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_keys_outlast_shifts_steps_and_savepoints() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, "create table t (id int primary key, k text unique deferrable initially deferred)").await;

    let twins = "insert into t values (1, 'k'), (2, 'k')";
    for statements in [
        format!("{twins}; update t set id = id + 1"),
        "with a as (insert into t values (1, 'k')) insert into t values (2, 'k')".to_owned(),
        "merge into t using (values (1), (2)) v (n) on id = n when not matched then insert values (n, 'k')"
            .to_owned(),
        format!("savepoint a; {twins}; release a"),
        format!(
            "{twins}; savepoint a; delete from t where id = 1; set constraints all immediate; rollback to a"
        ),
    ] {
        run(&client, &format!("begin; {statements}")).await;
        refused(&client, "commit", "23505", "t_k_key").await;
    }

    run(&client, &format!("begin; {twins}; update t set id = id + 1; delete from t where id = 3; commit"))
        .await;
    assert_eq!(rows(&client, "select id from t where k = 'k'").await, "2");

    // One distinct key is noted twice.
    let insert = "insert into t values (5, 'm')";
    run(&client, &format!("begin; {insert}; delete from t where id = 5; savepoint a; {insert}; commit"))
        .await;
    run(&client, "with a as (insert into t values (6, 'n')) update t set k = 'o' where id = 2").await;
    assert_eq!(rows(&client, "select id from t where k in ('m', 'n', 'o') order by id").await, "2\n5\n6");
    assert_checks_clean(&client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_distributed_table_takes_computed_and_deferrable_indexes() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, "create table t (id int, name text, tags int[])").await;
    run(&client, "select create_distributed_table('t', 'id')").await;
    run(&client, "alter table t add primary key (name, id) deferrable").await;
    run(&client, "create index by_name on t (lower(name)) where id > 1").await;
    run(&client, "create index by_tags on t using gin ((tags || 9))").await;
    run(&client, "insert into t values (1, 'A', '{1}'), (2, 'A', '{2}'); update t set id = id + 1").await;

    refused(&client, "insert into t values (2, 'A')", "23505", "t_pkey").await;
    refused(&client, "create unique index on t (lower(name))", "0A000", "cannot create constraint").await;
    assert_eq!(
        rows(&client, "select id from t where lower(name) = 'a' and id > 1 order by id").await,
        "2\n3"
    );

    let search = "select id from t where (tags || 9) @> '{2}'";
    let plan = rows(&client, &format!("explain {search}")).await;
    assert!(plan.contains("using by_tags"), "{plan}");
    assert_eq!(rows(&client, search).await, "3");
    assert_checks_clean(&client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_predicate_prints_as_postgresql_would_print_it_after_a_restore() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, TABLE).await;
    run(&client, "create index nested on t (id) where ((live and n = 1) and id = 2) and (n = 3 and live)")
        .await;

    let printed =
        rows(&client, "select pg_get_expr(indpred, indrelid) from pg_index where indpred is not null").await;
    assert_eq!(printed, "(live AND (n = 1) AND (id = 2) AND ((n = 3) AND live))");
}
