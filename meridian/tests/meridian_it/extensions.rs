//! What `tests/sql/extensions.slt` and `creation.slt` cannot show: other routers, COPY, and what PostgreSQL answers otherwise.

use crate::backends::session;
use crate::backups::{add_site, job};
use crate::cut_off::until;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::SinkExt;
use tokio_postgres::error::DbError;

#[tokio::test(flavor = "multi_thread")]
async fn a_prepared_call_follows_its_extension_at_another_router() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create extension pgcrypto").await;

    // The first of Eric Young's vectors for Blowfish.
    let zeros = r"'\x0000000000000000'";
    run(&b, &format!("prepare p as select encrypt({zeros}, {zeros}, 'bf-ecb/pad:none')")).await;
    assert_eq!(rows(&b, "execute p").await, r"\x4ef997456198dd78");
    for (call, code) in [
        ("pgp_sym_encrypt('a', 'b', 'debug=1')", "0A000"),
        ("crypt('a', '$2b$04$abcdefghijklmnopqrstuv')", "0A000"),
        ("crypt('a', '$2a$31$abcdefghijklmnopqrstuv')", "54000"),
    ] {
        refused(&b, &format!("select {call}"), code, "").await;
    }

    let hashes = "set local statement_timeout = 100; select crypt(i::text, gen_salt('bf', 10)) from generate_series(1, 200) i";
    refused(&b, hashes, "57014", "statement timeout").await;

    let seeded = "select setseed(0), gen_random_bytes(16)";
    assert_ne!(rows(&b, seeded).await, rows(&b, seeded).await);

    run(&a, "drop extension pgcrypto").await;
    refused(&b, "execute p", "42883", "encrypt").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pgp_message_that_is_not_as_expected_gives_one_notice() {
    let demo = Demo::start();
    let (sender, heard) = std::sync::mpsc::channel();
    let hear = move |notice: DbError| sender.send(notice.message().to_owned()).unwrap();
    let client = workload::postgres::connect_and_hear(&demo.url, hear).await.unwrap();
    run(&client, "create extension pgcrypto").await;

    // With constants alone, the planner tries the call first, and has no session for a notice.
    let message = rows(&client, "select pgp_sym_encrypt('text', 'pw', 'compress-algo=2')").await;
    let call =
        format!("select pgp_sym_decrypt('{message}', 'pw', 'expect-compress-algo=1, expect-s2k-mode=3')");
    assert_eq!(rows(&client, &call).await, "text");
    let notices: Vec<String> = heard.try_iter().collect();
    assert_eq!(notices, ["pgp_decrypt: unexpected compress_algo: expected 1 got 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_skips_the_rows_that_fail_its_condition_and_a_commit_empties_a_temporary_table() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    run(
        &client,
        "create temp table t (id int primary key check (id > 0), v int default 2) on commit delete rows",
    )
    .await;
    refused(&client, "insert into t values (1), (1)", "23505", "t_pkey").await;
    run(&client, "insert into t values (3)").await;
    refused(&client, "copy t from stdin where id in (select 1)", "0A000", "subquery").await;
    refused(&client, "copy t from stdin where count(*) > 0", "42803", "COPY FROM WHERE").await;

    run(&client, "begin").await;
    let mut sink = Box::pin(client.copy_in("copy t (id) from stdin where t.id > v").await.unwrap());
    sink.send(&b"-1\n\\N\n3\n2\n4\n"[..]).await.unwrap();
    assert_eq!(sink.as_mut().finish().await.unwrap(), 2);
    assert_eq!(rows(&client, "select id from t order by id").await, "3\n4");
    assert_eq!(rows(&client, "commit; select count(*) from t").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_extensions_reach_regions_copies_streams_and_backups() {
    const ALL: &str = "select path, tags, area, embedding from things order by path";
    const NEAREST: &str = "select path from things order by embedding <=> '[1,2]' limit 1";
    let (demo, vault) = (Demo::start(), tempfile::tempdir().unwrap());
    let admin = session(&demo, 0, "app").await.0;
    run(&admin, r#"create database shop primary region "eu-west" regions "us-east""#).await;
    let shop = session(&demo, 0, "shop").await.0;
    for statement in [
        "create extension ltree; create extension hstore; create extension cube; create extension vector",
        "create table things (path ltree primary key, tags hstore, area cube unique, embedding vector(2))
             locality regional by row",
        "create index on things using gin (tags)",
        "alter table things set columnar replica 1",
        "create publication news for table things",
        "select pg_create_logical_replication_slot('news', 'pgoutput')",
        "insert into things (meridian_region, path, tags, area, embedding) values
             ('eu-west', 'a.b', 'k=>1', '(2),(1)', '[-0,1]'), ('us-east', 'a', 'l=>NULL', '(3)', '[2,4]')",
    ] {
        run(&shop, statement).await;
    }
    let stored = "a|\"l\"=>NULL|(3)|[2,4]\na.b|\"k\"=>\"1\"|(2),(1)|[-0,1]";
    let twin = "insert into things (meridian_region, path, area) values ('us-east', 'c', '(1),(2)')";
    refused(&shop, twin, "23505", "things_area_key").await;

    until(&shop, "select bool_and(available) from meridian_catalog.columnar_replicas", "t").await;
    for store in ["columns", "rows"] {
        run(&shop, &format!("set meridian.read_from = '{store}'")).await;
        assert_eq!(rows(&shop, ALL).await, stored, "{store}");
        assert_eq!(rows(&shop, NEAREST).await, "a", "{store}");
        assert_eq!(rows(&shop, "select path from things where area = '(1),(2)'").await, "a.b", "{store}");
    }

    // A subscriber finds a type that is not built in by its name, which a message `Y` gives.
    let types =
        "select count(*) from pg_logical_slot_peek_binary_changes('news', null, null, 'proto_version', '1',
             'publication_names', 'news') where get_byte(data, 0) = ascii('Y') and position('ltree' in data) > 0";
    until(&shop, types, "1").await;

    // A binary stream sends a type without a binary format as text.
    for statement in [
        "create extension intarray; create table filters (id int primary key, query query_int)",
        "alter publication news add table filters",
        "insert into filters values (1, '1&2')",
    ] {
        run(&shop, statement).await;
    }
    let filters =
        "select count(*) from pg_logical_slot_peek_binary_changes('news', null, null, 'proto_version', '1',
             'publication_names', 'news', 'binary', 'true') where position('1 & 2' in data) > 0";
    until(&shop, filters, "1").await;

    add_site(&admin, "", vault.path()).await;
    job(&admin, "backup database shop into location vault").await;
    job(&admin, "restore database shop from location vault with new_db_name = 'again'").await;
    let again = session(&demo, 1, "again").await.0;
    assert_eq!(rows(&again, ALL).await, stored);
    assert_eq!(rows(&again, "select path from things where tags ? 'k'").await, "a.b");

    run(&shop, "create table many as select i, array[i, 1]::vector v from generate_series(1, 20000) i").await;
    run(&shop, "analyze many").await;
    let plan = rows(&shop, "explain (distsql) select i from many order by v <=> '[1,2]' limit 3").await;
    assert!(plan.contains("Sent by Cells: first rows"), "{plan}");
}
