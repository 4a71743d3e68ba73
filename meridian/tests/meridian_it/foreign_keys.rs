//! Foreign keys where sessions meet, and with many rows. What a single session sees is in `scripts/programs/foreign_keys`.

use super::demo::Demo;
use super::sql::{refused, rows, run, table};
use tokio_postgres::{Client, error::SqlState};
use workload::postgres::connect;

#[tokio::test(flavor = "multi_thread")]
async fn children_keep_their_parents() {
    let demo = Demo::start();
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[1]).await.expect("a connection to another router");

    writers_of_other_columns_neither_wait_nor_fail(&here, &there).await;
    a_new_child_and_the_removal_of_its_parent_wait_for_each_other(&here, &there).await;
    a_deferred_check_fails_if_the_parent_went_meanwhile(&here, &there).await;
    many_rows_take_few_requests(&here).await;
    parents_and_children_are_found_by_their_shard_keys(&here).await;
    a_foreign_key_goes_with_the_unique_constraint_that_failed(&here).await;
    the_job_finds_an_orphan_that_the_statement_did_not_try(&here).await;
    a_dump_is_restored_in_one_transaction(&here).await;
    racing_sessions_leave_no_orphan(&demo, &here).await;
}

async fn writers_of_other_columns_neither_wait_nor_fail(here: &Client, there: &Client) {
    run(here, "create table account (id int primary key, code int unique, balance int)").await;
    run(here, "create table entry (account int references account, code int references account (code))")
        .await;
    run(here, "insert into account values (1, 1, 0), (2, 2, 0), (3, 3, 0)").await;

    // Either would wait for ever if it waited at all.
    run(here, "begin; insert into entry values (1, 1)").await;
    run(there, "update account set id = 1, balance = balance + 1 where id = 1").await;
    // EXPLAIN ANALYZE turns the buffered writes into intents.
    run(there, "begin; update account set balance = balance + 1 where id = 1; explain analyze select 1")
        .await;
    run(here, "insert into entry values (1, 1)").await;
    // This read moves the children's commit above the first update, so their checks are refreshed.
    run(there, "select count(*) from entry; commit").await;
    run(here, "commit").await;
    assert_eq!(
        rows(here, "select balance, (select count(*) from entry) from account where id = 1").await,
        "2|2"
    );
}

async fn a_new_child_and_the_removal_of_its_parent_wait_for_each_other(here: &Client, there: &Client) {
    for (column, key) in [("account", "id"), ("code", "code")] {
        let child = format!("insert into entry ({column}) values (2)");
        let rekey = format!("update account set {key} = 9 where id = 2");
        for removal in ["delete from account where id = 2", &rekey] {
            for (first, second) in [(&*child, removal), (removal, &*child)] {
                run(here, &format!("begin; {first}")).await;
                run(there, "set lock_timeout = '200ms'").await;
                refused(there, &format!("begin; {second}"), "55P03", "lock timeout").await;
                run(there, "rollback").await;
                run(there, "reset lock_timeout").await;
                run(here, "rollback").await;
            }
        }
    }

    run(here, "begin; insert into entry values (2)").await;
    let removal = refused(there, "delete from account where id = 2", "23503", "entry_account_fkey");
    tokio::join!(removal, run(here, "commit"));
}

async fn a_deferred_check_fails_if_the_parent_went_meanwhile(here: &Client, there: &Client) {
    run(here, "create table note (account int references account initially deferred)").await;
    run(here, "begin; insert into note values (3)").await;
    run(there, "delete from account where id = 3").await;

    let error = here.batch_execute("commit").await.expect_err("the parent has gone");
    assert!(is_conflict(&error), "{error:?}");
    assert_eq!(rows(here, "select count(*) from note").await, "0");
}

/// The requests to all regions that EXPLAIN ANALYZE counts for a statement.
async fn requests(client: &Client, sql: &str) -> u32 {
    let lines = table(client, &format!("explain analyze {sql}")).await.concat();
    let regions = lines.iter().find(|line| line.starts_with("regions: ")).expect("a line about regions");
    regions.split('(').skip(1).map(|part| part.split(' ').next().unwrap().parse::<u32>().unwrap()).sum()
}

async fn many_rows_take_few_requests(client: &Client) {
    // Keys are long enough for a statement to look for parents, and to unpack keys, in several batches.
    run(client, "create table big (id text primary key)").await;
    run(client, "create table small (id int primary key, big text references big on update cascade on delete cascade); create index on small (big)").await;
    let keys = "lpad(n::text, 120, 'x') from generate_series(1, 2500) n";
    run(client, &format!("insert into big select {keys}")).await;
    refused(
        client,
        &format!("insert into small select 0, 'none' union all select n, {keys}"),
        "23503",
        "small_big_fkey",
    )
    .await;

    for (statement, children) in [
        (&*format!("insert into small select n, {keys}"), "2500|0"),
        ("update big set id = id || '!'", "2500|2500"),
        ("delete from big", "0|0"),
    ] {
        let asked = requests(client, statement).await;
        assert!(asked < 150, "{statement}: {asked} requests");
        assert_eq!(
            rows(client, "select count(*), count(*) filter (where big like '%!') from small").await,
            children
        );
    }
}

async fn parents_and_children_are_found_by_their_shard_keys(client: &Client) {
    run(client, "create policy module spread from builtin 'hash-buckets'").await;
    run(client, "create table tenant (id int primary key) shard by spread(id)").await;
    let columns =
        "tenant bigint references tenant on update cascade on delete cascade, n int, primary key (tenant, n)";
    run(client, &format!("create table doc ({columns}) shard by spread(tenant)")).await;

    run(
        client,
        "insert into tenant values (1), (2), (3); insert into doc values (1, 1), (2, 1), (2, 2), (3, 1)",
    )
    .await;
    refused(client, "insert into doc values (4, 1)", "23503", "doc_tenant_fkey").await;
    run(client, "update tenant set id = 7 where id = 2; delete from tenant where id = 1").await;
    assert_eq!(
        rows(client, "select tenant, n from doc where tenant in (1, 2, 3, 7) order by 1, 2").await,
        "3|1\n7|1\n7|2"
    );
}

async fn a_foreign_key_goes_with_the_unique_constraint_that_failed(client: &Client) {
    run(client, "create table twin (n int); insert into twin values (1), (1); create table cousin (n int)")
        .await;
    let both = "alter table twin add unique (n); alter table cousin add foreign key (n) references twin (n) not valid";
    refused(client, both, "23505", "twin_n_key").await;
    super::policies::becomes(
        client,
        "select count(*) from pg_constraint where conname = 'cousin_n_fkey'",
        "0",
    )
    .await;
}

async fn the_job_finds_an_orphan_that_the_statement_did_not_try(client: &Client) {
    run(client, "create table late (id int primary key, account int)").await;
    run(client, "insert into late select n, 1 from generate_series(1, 1500) n union all select 9999, 77")
        .await;
    let add = "alter table late add constraint owed foreign key (account) references account";
    let validated = "select convalidated from pg_constraint where conname = 'owed'";

    refused(client, add, "23503", "owed").await;
    assert_eq!(rows(client, validated).await, "");

    run(client, &format!("{add} not valid")).await;
    refused(client, "alter table late validate constraint owed", "23503", "owed").await;
    assert_eq!(rows(client, validated).await, "f");
}

async fn a_dump_is_restored_in_one_transaction(client: &Client) {
    let dump = "begin;
        create table restored (id int not null, code int, boss int);
        insert into restored values (1, 10, null), (2, 20, 1);
        alter table restored add primary key (id);
        alter table restored add unique (code);
        create index on restored (boss);
        alter table restored add foreign key (boss) references restored;
        commit";
    run(client, dump).await;

    assert_eq!(rows(client, "select code from restored where boss = 1").await, "20");
    refused(client, "insert into restored values (2, 30, 1)", "23505", "restored_pkey").await;
    refused(client, "delete from restored where code = 10", "23503", "restored_boss_fkey").await;
}

fn is_conflict(error: &tokio_postgres::Error) -> bool {
    let conflicts = [
        SqlState::FOREIGN_KEY_VIOLATION,
        SqlState::UNIQUE_VIOLATION,
        SqlState::T_R_SERIALIZATION_FAILURE,
        SqlState::T_R_DEADLOCK_DETECTED,
    ];
    error.code().is_some_and(|code| conflicts.contains(code))
}

async fn racing_sessions_leave_no_orphan(demo: &Demo, client: &Client) {
    run(
        client,
        "create table a (id int primary key, code int unique);
         create table b (id int primary key, a int references a on delete cascade on update cascade);
         create table c (b int references b on delete set null initially deferred, code int references a (code) on delete cascade);
         create index on b (a)",
    )
    .await;
    let sessions = demo.urls.iter().zip(1..).map(|(url, seed)| race(url, seed));
    let children: u32 = futures::future::join_all(sessions).await.iter().sum();
    assert!(children > 0, "no child was ever written");
}

/// Writes a few keys in a seeded order and counts orphans after each statement; says how many inserts of children succeeded.
async fn race(url: &str, mut state: u32) -> u32 {
    const ORPHANS: &str = "select (select count(*) from b where a not in (select id from a))
        + (select count(*) from c where b is not null and b not in (select id from b) or code not in (select code from a))";
    let client = connect(url).await.expect("a connection");
    let mut below = |bound: u32| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) % bound
    };

    let mut children = 0;
    for _ in 0..60 {
        let (kind, x, y) = (below(9), below(3), below(3));
        let statement = match kind {
            0 | 1 => format!("insert into b values ({x}, {y})"),
            2 | 3 => format!("insert into c values ({x}, {y})"),
            4 | 5 => format!("insert into a values ({x}, {x})"),
            6 => format!("update a set id = {x} where id = {y}"),
            7 => format!("delete from b where id = {x}"),
            _ => format!("delete from a where id = {x}"),
        };
        let sql = if below(2) == 0 { statement } else { format!("begin; {statement}; commit") };
        match client.batch_execute(&sql).await {
            Ok(()) => children += u32::from(kind < 4),
            Err(error) => {
                assert!(is_conflict(&error), "{sql}: {error:?}");
                run(&client, "rollback").await;
            }
        }
        assert_eq!(rows(&client, ORPHANS).await, "0", "after {sql}");
    }
    children
}
