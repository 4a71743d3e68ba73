//! One router changes the schema while another serves sessions by what it knew before.

use super::demo::Demo;
use super::policies::becomes;
use super::sql::{refused, run, table};
use std::time::Duration;
use tokio_postgres::{Client, error::SqlState};
use workload::postgres::connect;

async fn number(client: &Client, sql: &str) -> i64 {
    client.query_one(sql, &[]).await.unwrap_or_else(|e| panic!("{sql}: {e:?}")).get(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_of_another_router_follow() {
    let demo = Demo::start();
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[1]).await.expect("a connection to another router");
    a_table_is_made_anew(&here, &there).await;
    a_block_builds_on_what_was_just_made_elsewhere(&here, &there).await;
    a_prepared_statement_keeps_its_columns(&here, &there).await;
    a_long_reader_meets_a_new_index(&here, &there).await;
    a_block_that_only_reads_outlives_a_schema_change(&here, &there).await;
    statements_of_one_message_are_run_again_together(&here, &there).await;
    a_cancelled_job_does_not_get_through(&demo, &here, &there).await;
    a_new_user_logs_in_elsewhere(&demo, &here).await;
    deep_text_is_refused_and_harms_nobody(&there).await;
}

async fn a_table_is_made_anew(here: &Client, there: &Client) {
    run(here, "create table anew (id int primary key)").await;
    run(there, "insert into anew values (1), (2)").await;
    run(here, "drop table anew; create table anew (id int primary key, v text default 'new')").await;
    run(there, "insert into anew (id) values (1)").await;
    assert_eq!(number(there, "select count(*) from anew where v = 'new'").await, 1);
    assert_eq!(
        number(here, "select count(*) from anew").await,
        1,
        "nothing went into the table that is gone"
    );
}

async fn a_block_builds_on_what_was_just_made_elsewhere(here: &Client, there: &Client) {
    for n in 0..5 {
        run(here, &format!("create policy module fresh{n} from builtin 'hash-buckets'")).await;
        let made = format!("create table spread{n} (id int primary key) shard by fresh{n}(id)");
        run(there, &format!("{made}; insert into spread{n} values (1)")).await;
        assert_eq!(number(there, &format!("select count(*) from spread{n} where id = 1")).await, 1);
    }
}

async fn a_prepared_statement_keeps_its_columns(here: &Client, there: &Client) {
    run(here, "create table shape (a int8 primary key); insert into shape values (7)").await;
    let all = there.prepare("select * from shape").await.expect("prepared");
    assert_eq!(there.query_one(&all, &[]).await.expect("a row").len(), 1);
    run(here, "alter table shape add column b int").await;
    let error = there.query(&all, &[]).await.expect_err("a row of another shape");
    assert_eq!(error.code(), Some(&SqlState::FEATURE_NOT_SUPPORTED), "{error:?}");
    let again = there.prepare("select * from shape").await.expect("prepared again");
    assert_eq!(there.query_one(&again, &[]).await.expect("a row").len(), 2);
}

async fn a_long_reader_meets_a_new_index(here: &Client, there: &Client) {
    run(here, "create table read (id int primary key, v int)").await;
    run(here, "insert into read select i, i % 10 from generate_series(1, 1000) i").await;
    run(there, "begin").await;
    assert_eq!(number(there, "select count(*) from read where v = 3").await, 100);
    run(here, "create index on read (v); delete from read where v = 3 and id > 500").await;
    // No index of now shows its time, and what it has read is no more: it may fail, but not read anything else.
    let again = there.query_one("select count(*) from read where v = 3", &[]).await;
    let code = again.as_ref().err().and_then(|e| e.code().cloned());
    assert_eq!(code, Some(SqlState::T_R_SERIALIZATION_FAILURE), "{again:?}");
    run(there, "rollback").await;
    assert_eq!(number(there, "select count(*) from read where v = 3").await, 50);
}

/// Longer than the promise on the catalog that it began with.
async fn a_block_that_only_reads_outlives_a_schema_change(here: &Client, there: &Client) {
    run(there, "begin").await;
    assert_eq!(number(there, "select count(*) from read").await, 950);
    run(here, "create table beside (id int primary key)").await;
    tokio::time::sleep(Duration::from_secs(11)).await;
    assert_eq!(number(there, "select count(*) from read").await, 950);
    run(there, "commit").await;
}

async fn statements_of_one_message_are_run_again_together(here: &Client, there: &Client) {
    run(here, "create table counted (n int); insert into counted values (1)").await;
    let disturb = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        run(there, "update counted set n = 10").await;
    };
    let counting = "select n from counted; select pg_sleep(1); update counted set n = n + 1 returning n";
    let (seen, ()) = tokio::join!(table(here, counting), disturb);
    assert_eq!(seen, [["10"], [""], ["11"]], "what it read first has changed before it wrote");
}

/// Whichever router is told, and though the job would be done before its worker looks the next time.
async fn a_cancelled_job_does_not_get_through(demo: &Demo, here: &Client, there: &Client) {
    run(here, "create table kept (id int primary key, v int); insert into kept values (1, 1)").await;
    let job = "from meridian_catalog.jobs where state = 'running' and description like '%kept_v%'";
    for url in [&demo.urls[0], &demo.urls[2]] {
        let told = connect(url).await.expect("a connection to the router that is told");
        // An open writer holds the job up.
        run(there, "begin; delete from kept where id = 0").await;
        let cancel = async {
            becomes(&told, &format!("select count(*) {job}"), "1").await;
            let id = number(&told, &format!("select id {job}")).await;
            run(&told, &format!("cancel job {id}")).await;
            run(there, "rollback").await;
        };
        tokio::join!(
            refused(here, "create index concurrently kept_v on kept (v)", "57014", "was cancelled"),
            cancel
        );
        let left = "select count(*) from pg_indexes where indexname = 'kept_v'";
        assert_eq!(number(here, left).await, 0);
    }
}

async fn a_new_user_logs_in_elsewhere(demo: &Demo, here: &Client) {
    run(here, "create user reader password 'of-books'; grant select on read to reader").await;
    let (_, place) = demo.urls[2].split_once('@').expect("a URL with a user");
    let url = format!("postgresql://reader:of-books@{place}");
    let reader = connect(&url).await.expect("the new user logs in at once");
    assert_eq!(number(&reader, "select count(*) from read").await, 950);
    let error = reader.batch_execute("delete from read").await.expect_err("only SELECT was granted");
    assert_eq!(error.code(), Some(&SqlState::INSUFFICIENT_PRIVILEGE));
}

async fn deep_text_is_refused_and_harms_nobody(client: &Client) {
    const DEPTH: usize = 20_000;
    let parentheses = format!("select {}1{}", "(".repeat(DEPTH), ")".repeat(DEPTH));
    let sum = format!("select 1{}", " + 1".repeat(DEPTH));
    let nested = format!("{}select 1 a{}", "select * from (".repeat(DEPTH), ") t".repeat(DEPTH));
    for sql in [parentheses, sum, nested] {
        // An answer or an error by name, but one or the other.
        if let Err(e) = client.simple_query(&sql).await {
            assert!(e.as_db_error().is_some(), "{}...: {e:?}", &sql[..30]);
        }
    }
    assert_eq!(number(client, "select 1::int8").await, 1);
}
