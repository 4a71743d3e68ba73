//! Rows with large values in the features that need whole rows, and in queries that run in the cells.

use crate::backends::session;
use crate::backups::{add_site, job};
use crate::cut_off::until;
use crate::demo::Demo;
use crate::monitoring::total;
use crate::sql::{confine_to_own_regions, refused, rows, run};
use tokio_postgres::Client;

const COLUMNS: &str = "id int primary key, country text, views int check (views >= 0), body text";
const INSERT: &str =
    "insert into docs select id, 'DE', 0, repeat(md5(id::text), 300) from generate_series(1, 100) id";
const IS_INTACT: &str = "body = repeat(md5(id::text), 300)";

fn large_values(demo: &Demo, verb: &str) -> u64 {
    total(demo, &format!("meridian_cell_large_values_{verb}_total"))
}

async fn assert_intact(client: &Client, table: &str) {
    assert_eq!(
        rows(client, &format!("select count(*) from {table} where {IS_INTACT}")).await,
        "100",
        "{table}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_jobs_backups_and_columnar_replicas_get_whole_rows() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let admin = &session(&demo, 0, "app").await.0;
    run(admin, "create database library").await;
    add_site(admin, "", folder.path()).await;
    let client = &session(&demo, 0, "library").await.0;
    run(client, &format!("create table docs ({COLUMNS}); create table seen (id int, body text)")).await;
    run(client, INSERT).await;
    job(admin, "backup database library into location vault").await;

    let error = client.batch_execute("update docs set views = -1 where id = 1").await.unwrap_err();
    let detail = error.as_db_error().and_then(|error| error.detail()).unwrap();
    assert!(detail.starts_with("Failing row contains (1, DE, -1, c4ca4238"), "{detail}");

    for sql in [
        "create function see() returns trigger language plpgsql as $$ begin insert into seen values (old.id, old.body); return new; end $$",
        "create trigger see before update on docs for each row execute function see()",
        "update docs set views = 1",
        "drop trigger see on docs",
    ] {
        run(client, sql).await;
    }
    assert_intact(client, "seen").await;
    let past = rows(client, "select clock_timestamp()").await;
    run(client, "update seen set body = upper(body)").await;
    assert_intact(client, &format!("seen as of system time '{past}'")).await;

    run(client, "select set_config('app.terms', repeat('t''', 3000), false)").await;
    run(client, "alter table seen add terms text default current_setting('app.terms')").await;
    assert_eq!(
        rows(client, "select count(*) from seen where terms = current_setting('app.terms')").await,
        "100"
    );

    // This row is larger than the blocks that jobs and restores make of other rows.
    run(client, "create table huge as select 1 as id, repeat('x', 9000000) as body").await;
    run(client, "alter table huge add primary key (id)").await;
    refused(client, "update huge set body = repeat(body, 8)", "54000", "row is too big for table \"huge\"")
        .await;

    run(client, "update docs set views = 2").await;
    job(admin, "backup database library into location vault with incremental").await;
    let written = large_values(&demo, "written");
    job(admin, "restore database library from location vault with new_db_name = 'again'").await;
    assert!(large_values(&demo, "written") >= written + 200, "a restore separates the values too");
    let restored = &session(&demo, 0, "again").await.0;
    assert_intact(restored, "docs").await;
    assert_eq!(rows(restored, "select length(body) from huge").await, "9000000");

    for sql in [
        "create unique index on docs (md5(body))",
        "alter table docs alter views type numeric",
        "create policy module spread from builtin 'hash-buckets' with (buckets = 4)",
        "alter table docs set shard by spread(id) rest before switch",
        "alter table docs reshard complete",
        "alter table docs set columnar replica 1",
    ] {
        run(client, sql).await;
        run(client, "update docs set views = views + 1 where id <= 5").await;
        assert_intact(client, "docs").await;
    }
    until(client, "select bool_and(progress = 1 and available) from meridian_catalog.columnar_replicas", "t")
        .await;
    run(client, "update docs set views = 0 where id = 9").await;
    run(client, "set meridian.read_from = 'columns'").await;
    assert_intact(client, "docs").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_that_must_stay_is_not_read_for_another_region_and_moves_with_its_row() {
    let demo = Demo::start();
    let create = r#"create database library primary region "eu-west" regions "us-east", "ap-south""#;
    run(&session(&demo, 0, "app").await.0, create).await;
    confine_to_own_regions(&session(&demo, 0, "app").await.0, "library").await;
    let (eu, us) = (&session(&demo, 0, "library").await.0, &session(&demo, 1, "library").await.0);
    run(eu, "create policy module home from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'body')").await;
    run(eu, &format!("create table docs ({COLUMNS}) residency home (country)")).await;
    run(eu, INSERT).await;
    run(eu, "analyze docs").await;

    let before = ["read", "written"].map(|verb| large_values(&demo, verb));
    run(eu, "update docs set views = id where country = 'DE'").await;
    assert_eq!(rows(us, "select sum(views) from docs").await, "5050");
    assert_eq!(rows(us, "select id, country from docs order by views desc limit 1").await, "100|DE");
    refused(us, "select body from docs where id = 1", "42501", "body").await;
    assert_eq!(["read", "written"].map(|verb| large_values(&demo, verb)), before);

    run(eu, &format!("create table spread ({COLUMNS}) locality regional by row")).await;
    run(eu, &INSERT.replace("docs", "spread")).await;
    run(us, "begin; update spread set views = 1").await;
    assert_intact(us, "spread").await;
    run(us, "update spread set meridian_region = 'us-east' where id <= 10; commit").await;
    assert_intact(eu, "spread").await;

    // A range does not return these four rows at once, so each statement needs several pages, near the rows and far from them.
    run(eu, "update spread set body = repeat('x', 4500000) where id between 21 and 24; analyze spread").await;
    let listed = "id in (1, 21, 22, 23, 24, 99, 200)";
    for client in [eu, us] {
        for regions in ["true", "meridian_region in ('eu-west', 'us-east')"] {
            let read = format!("select count(*), sum(length(body)) from spread where {listed} and {regions}");
            assert_eq!(rows(client, &read).await, "6|18019200");
        }
    }
    let upsert = "on conflict (id) do update set views = length(spread.body)";
    run(eu, &format!("insert into spread (id) select generate_series(20, 25) {upsert}")).await;
    assert_eq!(rows(eu, "select sum(views) from spread where id between 20 and 25").await, "18019200");
}

#[tokio::test(flavor = "multi_thread")]
async fn joins_and_upserts_read_only_the_documents_that_they_use() {
    let demo = Demo::start();
    let client = &session(&demo, 0, "app").await.0;
    run(client, &format!("create table docs ({COLUMNS}, raw bytea, tags jsonb)")).await;
    run(client, INSERT).await;
    // Half of these values are small.
    let (raw, tags) = ("convert_to(left(body, id * 80), 'utf8')", "to_jsonb(left(body, id * 80))");
    run(client, &format!("update docs set raw = {raw}, tags = {tags}")).await;
    run(
        client,
        "create table hits as select id, md5(id::text) as start from generate_series(10, 100, 10) id",
    )
    .await;
    run(client, "analyze docs, hits").await;

    let statements = [
        "update docs set views = views + 1 from hits where hits.id = docs.id",
        "update docs set views = views + 1 from hits where hits.id = docs.id + 0",
        "update docs set views = views + n from (values (1, 2), (99, 3)) v (id, n) where v.id = docs.id",
        "update docs set views = views + (select count(*) from hits where hits.id = docs.id)",
        "begin; delete from docs using hits where hits.id = docs.id; rollback",
    ];
    run_without_documents(&demo, client, &statements).await;

    for sql in [
        "update docs set views = views + 1 from hits where start = left(body, 32)",
        "update docs set views = views + 1 from hits where hits.id = docs.id and starts_with(body, start)",
        "update docs set views = views + (select count(*) from hits where starts_with(body, start))",
        "insert into docs (id) select id from hits on conflict (id) do update set views = docs.views + 1 where length(docs.body) = 9600",
    ] {
        run(client, sql).await;
    }
    let intact =
        format!("select count(*), sum(views) from docs where {IS_INTACT} and raw = {raw} and tags = {tags}");
    assert_eq!(rows(client, &intact).await, "100|75");
}

/// Runs statements that must neither read nor write a large value.
async fn run_without_documents(demo: &Demo, client: &Client, statements: &[&str]) {
    let counts = || ["read", "written"].map(|verb| large_values(demo, verb));
    let before = counts();
    for sql in statements {
        run(client, sql).await;
        assert_eq!(counts(), before, "{sql}");
    }
}

/// Creates `docs`, whose definition ends with `rest`, and fills it.
async fn with_documents(demo: &Demo, rest: &str) -> Client {
    let client = session(demo, 0, "app").await.0;
    run(&client, &format!("create table docs ({COLUMNS}) {rest}")).await;
    run(&client, INSERT).await;
    run(&client, "analyze docs").await;
    client
}

async fn define_touch(client: &Client, body: &str) {
    let head = "create or replace function touch() returns trigger language plpgsql";
    run(client, &format!("{head} as $$ declare n alias for new; r docs; begin {body}; end $$")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_read_only_the_documents_that_they_use() {
    let demo = Demo::start();
    let client = &with_documents(&demo, "").await;
    define_touch(client, "new.country := old.country || new.views; return new").await;
    let setup = "create trigger early before update on docs for each row execute function touch();
        create trigger late after update or delete on docs for each row when (old.id = 2) execute function touch();
        create procedure negate(inout id int) language plpgsql as 'begin id := -id; end';
        prepare visit as update docs set views = 1 where id in (1, -1) returning id, country";
    run(client, setup).await;
    let upsert = "insert into docs (id) values (2) on conflict (id) do update set views = 1";
    run_without_documents(
        &demo,
        client,
        &["execute visit", upsert, "begin; delete from docs where id = 2; rollback"],
    )
    .await;

    // The prepared statement must follow each new body.
    for (body, expected) in [
        ("new.country := length(n.body); return new", "1|9600"),
        ("new.country := left(to_jsonb(old) ->> 'body', 4); return new", "1|c4ca"),
        ("execute 'select left($1, 2)' into new.country using old.body; return new", "1|c4"),
        ("new.id := -1; return new", "-1|c4"),
        ("call negate(new.id); return new", "1|c4"),
        ("select * into r from docs where id = old.id; r.country := 'DE'; return r", "1|DE"),
    ] {
        define_touch(client, body).await;
        assert_eq!(rows(client, "execute visit").await, expected, "{body}");
    }

    define_touch(client, "new.country := 'long'; return new").await;
    let conditional = "create or replace trigger early before update on docs for each row
        when (length(new.body) = 9600) execute function touch()";
    run(client, conditional).await;
    assert_eq!(rows(client, "execute visit").await, "1|long");
    assert_intact(client, "docs").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn views_and_row_policies_read_only_the_documents_that_they_test() {
    let demo = Demo::start();
    let client = &with_documents(&demo, "").await;
    let setup =
        "create view quiet with (security_barrier) as select * from docs where views < 5 with check option;
        create view lengthy as select * from docs where length(body) > views with check option;
        create role editor; grant all on docs to editor; alter table docs enable row level security;
        create policy german on docs using (country = 'DE')";
    run(client, setup).await;
    let edit = "set role editor; update docs set views = 3 where id = 1; reset role";
    let statements = [
        "update quiet set views = 1 where id < 3",
        "insert into quiet (id) values (2) on conflict (id) do update set views = 2",
        "begin; delete from quiet where id = 2; rollback",
        edit,
    ];
    run_without_documents(&demo, client, &statements).await;

    let error = client.batch_execute("update quiet set views = 5 where id = 1").await.unwrap_err();
    let detail = error.as_db_error().and_then(|error| error.detail()).unwrap();
    assert!(detail.starts_with("Failing row contains (1, DE, 5, c4ca4238"), "{detail}");
    run(client, "insert into lengthy (id) values (2) on conflict (id) do update set views = 9599").await;
    run(client, "alter policy german on docs with check (length(body) = 9600)").await;
    run(client, edit).await;
    assert_intact(client, "docs").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_read_documents_only_for_their_own_checks_and_for_moves() {
    let demo = Demo::start();
    let partitions = "partition by range (id); create table low partition of docs for values from (0) to (50);
        create table high (body text, id int not null, country text, views int constraint docs_views_check check (views >= 0));
        alter table docs attach partition high default";
    let client = &with_documents(&demo, partitions).await;
    let statements = [
        "update docs set views = views + 1 where id in (1, 99)",
        "update docs set views = n from (values (2, 2), (98, 3)) v (id, n) where v.id = docs.id",
        "insert into docs (id) values (3), (97) on conflict (id) do update set views = 1",
        "merge into docs using (values (4), (96)) v (id) on v.id = docs.id when matched then update set views = 1",
        "begin; delete from docs where id in (1, 99); rollback",
    ];
    run_without_documents(&demo, client, &statements).await;

    run(client, "alter table high add check (length(body) = 9600)").await;
    for sql in statements {
        run(client, sql).await;
    }
    define_touch(client, "new.id := 101; return new").await;
    run(client, "create trigger move before update on low for each row execute function touch()").await;
    run(client, "update docs set views = 0 where id = 1; update docs set id = 1 where id = 101").await;
    assert_intact(client, "docs").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn merge_reads_documents_only_if_one_of_its_clauses_uses_them() {
    let demo = Demo::start();
    let client = &with_documents(&demo, "").await;
    let merge = |clauses: &str| {
        format!("merge into docs using (values (1), (2), (200)) v (id) on v.id = docs.id {clauses}")
    };
    let toggle = merge(
        "when matched and v.id = 200 then delete when matched then update set views = views + 1
        when not matched then insert values (v.id, 'DE', 0, 'short')",
    );
    run_without_documents(&demo, client, &[&toggle, &toggle]).await;

    for clauses in [
        "when matched and length(body) = 9600 then update set views = views + 1",
        "when matched and v.id = 1 then update set views = views + 1 when matched then update set views = length(body)",
    ] {
        run(client, &merge(clauses)).await;
    }
    assert_eq!(rows(client, "select count(*), sum(views) from docs").await, "100|9604");
    assert_intact(client, "docs").await;
}
