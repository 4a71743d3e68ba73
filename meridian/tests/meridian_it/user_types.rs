//! Domains and composite types beside other sessions, in restricted regions, and in the binary protocol.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::drivers::Raw;
use crate::sql::{refused, rows, run};
use bytes::Bytes;
use futures::SinkExt;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{Kind, Type};

fn words(numbers: &[i32]) -> Raw {
    Raw(numbers.iter().flat_map(|number| number.to_be_bytes()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn types_hold_beside_other_sessions() {
    let demo = Demo::start();
    let (one, first) = session(&demo, 0, "app").await;
    let (two, second) = session(&demo, 1, "app").await;
    let (watcher, _) = session(&demo, 2, "app").await;
    let blockers = format!("select unnest(pg_blocking_pids({second}))");
    let commit_when_waited_for = || async {
        until(&watcher, &blockers, &first).await;
        run(&one, "commit").await;
    };
    run(&one, "create domain score as int; create table scores (id int primary key, n score)").await;

    // A row that is on its way is seen by the new constraint.
    run(&one, "begin; insert into scores values (1, -1)").await;
    let add = "alter domain score add constraint fair check (value >= 0)";
    tokio::join!(refused(&two, add, "23514", "column \"n\" of table \"scores\""), commit_when_waited_for());
    run(&one, "delete from scores").await;

    // A writer that comes second meets the constraint, also with a plan from before.
    let insert = two.prepare("insert into scores values ($1, $2::int)").await.expect("a plan");
    two.execute(&insert, &[&2, &2]).await.expect("a row");
    run(&one, &format!("begin; {add}")).await;
    let (late, ()) = tokio::join!(two.execute(&insert, &[&3, &-3]), commit_when_waited_for());
    assert_eq!(late.expect_err("a negative score").code(), Some(&SqlState::CHECK_VIOLATION));

    a_savepoint_takes_changes_back(&one).await;
    parameters_and_copy_are_checked(&one).await;
    expressions_keep_their_attributes(&one).await;
    rows_are_checked_in_their_region(&demo, &one).await;

    indexes_keep_agreeing_with_composite_values(&one).await;
    a_literal_with_a_date_keeps_its_label(&one).await;
    a_rewrite_stores_no_oid_for_a_name(&one).await;
}

async fn a_rewrite_stores_no_oid_for_a_name(client: &Client) {
    run(client, "create table audited (source regclass); insert into audited values ('audited')").await;
    refused(client, "alter table audited alter source type text", "0A000", "regclass").await;
    for (change, name) in
        [("varchar(63) using source::text", "audited"), ("text[] using array[source]", "{audited}")]
    {
        run(client, &format!("begin; alter table audited alter source type {change}")).await;
        assert_eq!(rows(client, "select source::text from audited").await, name);
        run(client, "rollback").await;
    }
    run(client, "alter table audited alter source type oid").await;
}

async fn a_literal_with_a_date_keeps_its_label(client: &Client) {
    run(client, "create type phase as enum ('early'); create type dated as (p phase, d date)").await;
    run(client, "create table phases (x dated default '(early,01/02/2024)')").await;
    refused(client, "alter type phase rename value 'early' to 'first'", "0A000", "early").await;
}

async fn indexes_keep_agreeing_with_composite_values(client: &Client) {
    run(client, "create type duo as (a int, b int); create table duos (id int primary key, x duo)").await;
    run(client, "create index of_field on duos (((x).a))").await;
    run(client, "create index of_whole on duos (id) where x is not null").await;
    refused(client, "alter type duo add attribute c int", "0A000", "of_whole").await;
    refused(client, "alter type duo drop attribute b", "0A000", "of_whole").await;
    run(client, "drop index of_whole").await;
    run(client, "alter type duo add attribute c int, drop attribute b").await;
    refused(client, "alter type duo drop attribute a, add attribute a int", "2BP01", "depend").await;

    run(client, "create extension if not exists citext").await;
    run(client, "create type login as (name citext)").await;
    refused(client, "create table logins (x login unique)", "0A000", "citext").await;
    run(client, "create collation blind (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
        .await;
    run(client, "create domain blind_text as text collate blind").await;
    run(client, "create type nick as (name blind_text)").await;
    refused(client, "create table nicks (x nick primary key)", "0A000", "nondeterministic").await;
}

async fn a_savepoint_takes_changes_back(client: &Client) {
    run(client, "create type pair as (a int, b score); create table pairs (p pair primary key)").await;
    run(client, "insert into pairs values ('(1,2)')").await;
    run(client, "begin; savepoint s; alter type pair add attribute c int; update pairs set p.c = 3").await;
    assert_eq!(rows(client, "table pairs").await, "(1,2,3)");
    run(client, "rollback to s; commit; check table pairs").await;
    assert_eq!(rows(client, "table pairs").await, "(1,2)");
}

async fn parameters_and_copy_are_checked(client: &Client) {
    let insert = client.prepare("insert into scores values (4, $1) returning n").await.expect("a plan");
    assert_eq!(insert.params()[0].kind(), &Kind::Domain(Type::INT4));
    assert_eq!(insert.columns()[0].type_(), &Type::INT4);
    let error = client.execute(&insert, &[&words(&[-1])]).await.expect_err("a negative score");
    assert_eq!(error.as_db_error().and_then(|error| error.constraint()), Some("fair"));

    let score = insert.params()[0].oid() as i32;
    let echo = client.prepare("select $1::pair").await.expect("a plan");
    assert!(matches!(echo.columns()[0].type_().kind(), Kind::Composite(fields) if fields.len() == 2));
    let pair = words(&[2, 23, -1, score, 4, 7]);
    assert_eq!(client.query_one(&echo, &[&pair]).await.expect("a pair").get::<_, Raw>(0), pair);
    for (wrong, code) in [
        (words(&[2, 23, -1, score, 4, -7]), SqlState::CHECK_VIOLATION),
        (words(&[1, 23, -1]), SqlState::DATATYPE_MISMATCH),
        (words(&[2, 25, -1, score, -1]), SqlState::DATATYPE_MISMATCH),
        (words(&[2, 23, 8, 1]), SqlState::INVALID_BINARY_REPRESENTATION),
    ] {
        assert_eq!(client.query_one(&echo, &[&wrong]).await.expect_err("no pair").code(), Some(&code));
    }

    for (table, line) in [("scores", "5\t-5\n"), ("pairs", "(5,-5)\n")] {
        let sink = client.copy_in::<_, Bytes>(&*format!("copy {table} from stdin")).await.expect("COPY");
        let mut sink = std::pin::pin!(sink);
        sink.send(Bytes::from_static(line.as_bytes())).await.expect("a line");
        assert_eq!(
            sink.finish().await.expect_err("a negative score").code(),
            Some(&SqlState::CHECK_VIOLATION)
        );
    }
}

async fn expressions_keep_their_attributes(client: &Client) {
    refused(client, "alter type pair drop attribute a", "0A000", "pairs_pkey").await;
    run(client, "create view opened as select (p).* from pairs").await;
    refused(client, "alter type pair add attribute c int", "2BP01", "depend").await;
    run(client, "drop view opened; create index firsts on pairs (((p).a))").await;
    refused(client, "alter type pair drop attribute a", "2BP01", "depend").await;
    run(client, "alter type pair rename attribute b to z").await;
    assert_eq!(rows(client, "select (p).z from pairs where (p).a = 1").await, "2");

    refused(
        client,
        "create domain selfish as int; alter domain selfish add check (value::selfish > 0)",
        "54001",
        "itself",
    )
    .await;
    refused(client, "create temp table brief (a int); create table lasting (b brief)", "0A000", "temporary")
        .await;
}

async fn rows_are_checked_in_their_region(demo: &Demo, root: &Client) {
    run(
        root,
        r#"create database shut primary region "eu-west" regions "eu-west", "us-east" placement restricted"#,
    )
    .await;
    let ((here, _), (there, _)) = (session(demo, 0, "shut").await, session(demo, 1, "shut").await);
    run(&here, "create domain word as text; create table words (w word) locality regional by row").await;
    run(&there, "insert into words values ('secret'), (null)").await;

    refused(&here, "alter domain word set not null", "23502", "contains null values").await;
    refused(&here, "alter domain word add check (length(value) < 5)", "23514", "violate the new constraint")
        .await;
    let error =
        here.batch_execute("alter domain word add check (value::int > 0)").await.expect_err("no number");
    assert!(!format!("{error:?}").contains("secret"), "{error:?}");

    run(&there, "update words set w = 'ok' where meridian_region = 'us-east'").await;
    run(&here, "alter domain word set not null; alter domain word add check (length(value) < 5)").await;
    refused(&there, "insert into words values ('secret')", "23514", "word_check").await;
}
