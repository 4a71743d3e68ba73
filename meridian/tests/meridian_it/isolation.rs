//! The isolation levels give PostgreSQL's answers, and constraints hold at all of them.

use crate::cut_off::{answer, connect, run, until};
use crate::demo::Demo;
use crate::monitoring::assert_transactions_are_freed;
use crate::sql::refused;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio_postgres::{Client, SimpleQueryMessage};

const CASES: &str = include_str!("../isolation.txt");
const TABLES: &str = "create table t (id int primary key, v int); create table p (id int primary key, v int);
    create table c (id int primary key, p int references p on delete cascade); create index on c (p);
    create table slots (id int primary key, at int4range, exclude using gist (at with &&));
    create table loose (id int primary key, p int references p);
    create table login (id int primary key, mail text unique, n int, p int references p on delete cascade);
    create table watched (id int primary key); create table watcher (id int primary key, w int references watched on delete cascade);
    create function note() returns trigger language plpgsql as 'begin return null; end';
    create trigger note after delete on watched for each row execute function note();
    create table badge (id int primary key, code text unique deferrable, name text); create unique index on badge (lower(name))";
const ROWS: &str = "delete from t; delete from slots; delete from loose; delete from login; delete from badge; delete from p;
    insert into t values (1, 10), (2, 20); insert into p values (1, 0), (2, 0)";
const SHOW: &str = "show transaction_isolation";

fn with_option(url: &str, option: &str) -> String {
    format!("{url}{}{option}", if url.contains('?') { '&' } else { '?' })
}

/// What a statement says, in the words of `CASES`.
async fn outcome(client: Arc<Client>, sql: &'static str) -> String {
    let messages = match client.simple_query(sql).await {
        Ok(messages) => messages,
        Err(error) => return error.code().map_or("closed", |code| code.code()).to_owned(),
    };
    let (mut values, mut count) = (None, 0);
    for message in &messages {
        match message {
            SimpleQueryMessage::RowDescription(_) => values = Some(Vec::new()),
            SimpleQueryMessage::Row(row) => values.get_or_insert_default().extend(row.get(0)),
            SimpleQueryMessage::CommandComplete(rows) => count = *rows,
            _ => {}
        }
    }

    let is_write = ["insert", "update", "delete", "merge"].iter().any(|verb| sql.starts_with(verb));
    match values {
        Some(values) if values.is_empty() => "none".to_owned(),
        Some(values) => values.join(" "),
        None if is_write => format!("{count} row{}", if count == 1 { "" } else { "s" }),
        None => "ok".to_owned(),
    }
}

/// Runs the steps of a case at the level that has this place among its answers. A session runs `before_wait` before it waits for a row.
async fn play(
    sessions: &[(Arc<Client>, String)],
    name: &str,
    steps: &'static str,
    place: usize,
    before_wait: &str,
) {
    let mut waiting = BTreeMap::new();
    for step in steps.lines().filter(|step| !step.is_empty()) {
        let (number, rest) = step.split_once(' ').unwrap();
        let (client, pid) = &sessions[number.parse::<usize>().unwrap()];
        let (sql, answers) = rest.split_once(" => ").unwrap_or((rest, ""));
        let wanted = answers.split(" / ").nth(place).unwrap_or(answers);

        let said = match (sql, wanted) {
            (_, "waits") => {
                if !before_wait.is_empty() && !sql.starts_with("lock") {
                    run(client, before_wait).await;
                }
                waiting.insert(number, tokio::spawn(outcome(client.clone(), sql)));
                until(&sessions[0].0, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
                continue;
            }
            ("wakes", _) => waiting.remove(number).unwrap().await.unwrap(),
            _ => outcome(client.clone(), sql).await,
        };
        let has_succeeded = said == "ok" || said.contains(" row");
        assert!(said == wanted || wanted.is_empty() && has_succeeded, "{name}: {step}: got {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_that_meet_get_the_answers_of_postgresql() {
    play_all_cases(Demo::start(), "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_that_meet_get_these_answers_with_a_clock_offset() {
    // Uncertainty may move the snapshot of a first statement past the commit that it has waited for, where PostgreSQL fails.
    play_all_cases(Demo::with_clock_offset(), "select from p where id = 0").await;
}

/// Under REPEATABLE READ, a session runs `take_snapshot` before it waits.
async fn play_all_cases(demo: Demo, take_snapshot: &str) {
    let mut sessions = Vec::new();
    for _ in 0..4 {
        let client = connect(&demo.url).await;
        let pid = answer(&client, "select pg_backend_pid()").await;
        sessions.push((Arc::new(client), pid));
    }
    run(&sessions[0].0, TABLES).await;

    for case in CASES.split("\ncase ").skip(1) {
        let (name, steps) = case.split_once('\n').unwrap();
        for (place, level) in name.split(':').next().unwrap().split(' ').enumerate() {
            let level = match level {
                "rc" => "read committed",
                "rr" => "repeatable read",
                _ => "serializable",
            };
            run(&sessions[0].0, ROWS).await;
            for (client, _) in &sessions[1..] {
                run(client, &format!("begin isolation level {level}")).await;
            }
            let before_wait = if level == "repeatable read" { take_snapshot } else { "" };
            play(&sessions, &format!("{level} of {name}"), steps, place, before_wait).await;
            for (client, _) in &sessions[1..] {
                run(client, "rollback").await;
            }
        }
    }
    assert_transactions_are_freed(&demo).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_level_comes_from_the_nearest_who_has_chosen_one() {
    let demo = Demo::with_clock_offset();
    let root = connect(&demo.url).await;
    assert_eq!(answer(&root, SHOW).await, "serializable");
    refused(&root, "create database shop with isolation 'snapshot'", "22023", "snapshot").await;

    run(&root, "create database shop with isolation 'read committed'").await;
    let shop = with_option(&demo.url, "dbname=shop");
    let level_at = async |url: &str| answer(&connect(url).await, SHOW).await;
    assert_eq!(level_at(&shop).await, "read committed");

    let role = answer(&root, "select current_user").await;
    run(&root, &format!("alter role {role} set default_transaction_isolation to 'repeatable read'")).await;
    assert_eq!(level_at(&shop).await, "repeatable read");
    let asked = with_option(&shop, "options=-cdefault_transaction_isolation%3Dserializable");
    assert_eq!(level_at(&asked).await, "serializable");
    let stored = "select setconfig[1] from pg_db_role_setting order by setrole";
    let both = "default_transaction_isolation=read committed default_transaction_isolation=repeatable read";
    assert_eq!(answer(&root, stored).await, both);

    run(&root, &format!("alter role {role} reset all")).await;
    run(&root, "alter database shop reset default_transaction_isolation").await;
    assert_eq!(level_at(&shop).await, "serializable");

    for (sql, shown) in [
        ("set session characteristics as transaction isolation level read uncommitted", "read uncommitted"),
        ("begin; set default_transaction_isolation = 'read committed'", "read uncommitted"),
        ("set transaction_isolation = 'repeatable read'", "repeatable read"),
        ("select 1; set transaction isolation level repeatable read", "repeatable read"),
        ("commit and chain", "repeatable read"),
        ("commit", "read committed"),
    ] {
        run(&root, sql).await;
        assert_eq!(answer(&root, SHOW).await, shown, "{sql}");
        assert_eq!(answer(&root, "select current_setting('transaction_isolation')").await, shown, "{sql}");
        if sql.starts_with("begin") || sql.starts_with("set transaction_") {
            // The query has taken the block's snapshot.
            run(&root, "commit and chain").await;
        }
    }

    let change = "set transaction isolation level serializable";
    refused(&root, &format!("begin; select 1; {change}"), "25001", "before any query").await;
    run(&root, "rollback").await;
    refused(&root, &format!("begin; savepoint s; {change}"), "25001", "subtransaction").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_committed_fails_nobody_and_loses_nothing() {
    const WRITERS: usize = 4;
    const ROUNDS: usize = 12;
    let demo = Demo::with_clock_offset();
    let root = connect(&demo.url).await;
    run(&root, "create table t (id int primary key, n int, pad text); create index on t (n)").await;
    run(&root, "insert into t select i, 0, repeat('x', 200) from generate_series(1, 600) i").await;

    let statements = [
        "update t set n = n + 1 where id = 1",
        "select * from t order by id for update",
        "update t set n = n + 1 where id % 100 = 1 returning pad",
        "insert into t values (1, 0) on conflict (id) do update set n = t.n + 1",
    ];
    let write = async |first: usize| {
        let client = connect(&demo.url).await;
        for sql in statements.iter().cycle().skip(first).take(ROUNDS) {
            for sql in ["begin isolation level read committed", "select * from t", *sql, "commit"] {
                run(&client, sql).await;
            }
        }
    };
    join_all((0..WRITERS).map(write)).await;

    assert_eq!(answer(&root, "select n from t where id = 1").await, (WRITERS * ROUNDS / 4 * 3).to_string());
    let problems = crate::sql::table(&root, "check table t").await;
    assert!(problems.iter().all(|row| row[4] == "0"), "{problems:?}");
}

/// Runs `waiting` until it waits for the open transaction of `holder`, and then commits that.
async fn after_commit<T>(
    holder: &Client,
    watcher: &Client,
    pid: &str,
    waiting: impl Future<Output = T>,
) -> T {
    let commit = async {
        until(watcher, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
        run(holder, "commit").await;
    };
    tokio::join!(waiting, commit).0
}

#[tokio::test(flavor = "multi_thread")]
async fn read_committed_goes_on_from_what_it_has_waited_for() {
    let demo = Demo::with_clock_offset();
    let (holder, waiter, watcher) =
        (connect(&demo.url).await, connect(&demo.url).await, connect(&demo.url).await);
    let pid = answer(&waiter, "select pg_backend_pid()").await;
    run(&holder, "create table jobs (id int primary key, queue int, state text)").await;
    run(&holder, "create index fresh on jobs (queue) where state = 'new'").await;
    run(&holder, "insert into jobs select i, i, 'new' from generate_series(1, 1000) i").await;
    run(&waiter, "begin isolation level read committed; select 1").await;

    // The scan of a partial index does not test its condition, which the row no longer meets.
    let take = "update jobs set state = 'done' where queue = 1 and state = 'new' returning id";
    let plan = crate::sql::rows(&watcher, &format!("explain {take}")).await;
    assert!(plan.contains("using fresh"), "{plan}");
    run(&holder, &format!("begin; {take}")).await;
    assert_eq!(after_commit(&holder, &watcher, &pid, answer(&waiter, take)).await, "");
    run(&waiter, "commit").await;

    // A query has its snapshot from Bind on, and waits for the table at Execute.
    run(&waiter, "begin isolation level read committed; select 1").await;
    run(&holder, "begin; lock table jobs; update jobs set queue = 0 where id = 2").await;
    let read = waiter.query_one("select queue from jobs where id = 2", &[]);
    assert_eq!(after_commit(&holder, &watcher, &pid, read).await.unwrap().get::<_, i32>(0), 0);
    run(&waiter, "commit").await;

    // A REINDEX that waits for one table of a schema holds no other.
    run(&holder, "create table dropped (id int primary key)").await;
    run(&holder, "begin; lock table jobs in share update exclusive mode").await;
    tokio::join!(run(&waiter, "reindex schema public"), async {
        until(&watcher, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
        run(&watcher, "drop table dropped").await;
        run(&holder, "commit").await;
    });

    run(&watcher, "create database newer with isolation 'read committed' postgres_version 18").await;
    merge_by_source_locks_only_its_changes(&demo.url.replace("/app?", "/newer?")).await;
}

async fn merge_by_source_locks_only_its_changes(url: &str) {
    const MERGE: &str = "merge into t using (values (1, 1), (2, 20), (5, 5)) s (id, v) on s.id = t.id
        when matched and t.v <> s.v then update set v = t.v + s.v
        when not matched then insert values (s.id, s.v)
        when not matched by source and t.v = 3 then delete";
    let (holder, waiter, watcher) = (connect(url).await, connect(url).await, connect(url).await);
    let pid = answer(&waiter, "select pg_backend_pid()").await;
    run(&holder, "create table t (id int primary key, v int)").await;
    run(&holder, "insert into t values (1, 1), (2, 2), (3, 3), (4, 4)").await;

    run(&holder, "begin; update t set v = 100 where id = 2").await;
    run(&waiter, "begin").await;
    after_commit(&holder, &watcher, &pid, run(&waiter, MERGE)).await;
    assert_eq!(
        crate::sql::rows(&watcher, "select id from t order by id for update skip locked").await,
        "1\n4"
    );
    assert_eq!(crate::sql::rows(&waiter, "select v from t order by id; commit").await, "1\n120\n4\n5");
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_stay_unique_and_parents_stay_over_regions() {
    let demo = Demo::with_clock_offset();
    let create =
        r#"create database shop with isolation 'read committed' primary region "eu-west" regions "us-east""#;
    run(&connect(&demo.url).await, create).await;
    let in_shop = async |at: usize| connect(&with_option(&demo.urls[at], "dbname=shop")).await;
    let (eu, us, watcher) = (in_shop(0).await, in_shop(1).await, in_shop(0).await);
    run(&eu, "create table plans (id int primary key) locality global").await;
    let members = "create table m (id int primary key, email text unique, n int, plan int references plans)";
    run(&eu, &format!("{members} locality regional by row")).await;
    run(&eu, "insert into plans values (1), (2)").await;
    let blockers =
        format!("select cardinality(pg_blocking_pids({}))", answer(&us, "select pg_backend_pid()").await);

    let upsert =
        "insert into m values (4, 'bob', 0) on conflict (email) do update set n = m.n + 1 returning n";
    for (first, second, wanted) in [
        ("insert into m values (1, 'ann', 0)", "insert into m values (2, 'ann', 0)", "23505"),
        ("insert into m values (3, 'bob', 0)", upsert, "1"),
        ("insert into m values (5, 'cy', 0, 1)", "delete from plans where id = 1", "23503"),
        ("delete from plans where id = 2", "insert into m values (6, 'di', 0, 2)", "23503"),
        ("delete from m where id = 3", upsert, "0"),
        ("insert into m values (7, 'ed', 0)", "insert into m values (8, 'ed', 0) on conflict do nothing", ""),
        ("delete from m where id = 7", "insert into m values (8, 'ed', 0) returning id", "8"),
        (
            "update m set meridian_region = 'us-east', n = 7 where email = 'ann'",
            "update m set n = n + 1 where email = 'ann' returning n",
            "8",
        ),
    ] {
        run(&eu, &format!("begin; {first}")).await;
        run(&us, "begin").await;
        let commit = async {
            until(&watcher, &blockers, "1").await;
            run(&eu, "commit").await;
        };
        assert_eq!(tokio::join!(answer(&us, second), commit).0, wanted, "{second}");
        run(&us, "commit").await;
    }

    // Whoever has given a key up may take it again, whatever its rival has locked in other regions.
    for again in ["", "on conflict (email) do update set n = 1"] {
        run(&eu, "delete from m where id = 10; insert into m values (10, 'flo', 0)").await;
        run(&eu, "begin; delete from m where id = 10").await;
        run(&us, "begin").await;
        let commit = async {
            until(&watcher, &blockers, "1").await;
            run(&eu, &format!("insert into m values (10, 'flo', 0) {again}; commit")).await;
        };
        assert_eq!(tokio::join!(answer(&us, "insert into m values (11, 'flo', 0)"), commit).0, "23505");
        run(&us, "rollback").await;
    }

    // A serializable writer locks nothing in other regions unless it finds its key there.
    run(&eu, "begin; update m set email = 'cyd' where id = 5").await;
    run(&us, "begin isolation level serializable; select 1").await;
    let commit = async {
        until(&watcher, &blockers, "1").await;
        run(&eu, "commit").await;
    };
    assert_eq!(tokio::join!(answer(&us, "insert into m values (9, 'cy', 0) returning id"), commit).0, "9");
    run(&us, "commit").await;
}
