//! What `tests/sql/extensions.slt` and `creation.slt` cannot show: other routers, COPY, and what PostgreSQL answers otherwise.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::SinkExt;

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
        ("pgp_pub_encrypt('a', 'b')", "0A000"),
        ("pgp_sym_encrypt('a', 'b', 'compress-algo=1')", "0A000"),
        ("gen_salt('des')", "0A000"),
        ("crypt('a', 'ab')", "0A000"),
        ("encrypt('a', 'b', 'cast5')", "0A000"),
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
