//! What a table is: its definition makes it again, its generated columns follow its rows, its defaults know the cluster.

use super::demo::Demo;
use super::sql::{refused, rows, run, table};
use futures::{SinkExt, StreamExt};
use std::pin::pin;
use tokio_postgres::{Client, error::SqlState};
use workload::postgres::{connect, connect_and_hear};

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_what_its_definition_says() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    definitions_make_equal_tables(&client).await;
    a_definition_reads_like_this(&client).await;
    a_hidden_generated_column_is_kept_right(&client).await;
    copy_leaves_generated_columns_out(&client).await;
    defaults_know_where_they_are_evaluated(&demo).await;
    what_earlier_releases_accepted_is_accepted(&client).await;
    safeguards_without_effect_are_refused(&demo, &client).await;
    truncate_is_refused_beside_an_open_cursor(&client).await;
}

async fn safeguards_without_effect_are_refused(demo: &Demo, client: &Client) {
    let url = format!("{}&options=--meridian.consistancy%3Dexternal", demo.url);
    assert!(workload::postgres::connect(&url).await.is_err(), "a start-up option is checked too");
    run(client, "create role audited; create table guarded (a int); create database kept").await;

    for (sql, code, subject) in [
        ("create table t1 (a int) with (schema_locked = true)", "22023", "schema_locked"),
        ("create table t1 (a int) with (ttl_expire_afer = '1 day')", "22023", "ttl_expire_afer"),
        ("create table t1 with (ttl_expire_after = '1 day') (a int)", "42601", "syntax error"),
        ("create index on guarded (a) with (fastupdate = on)", "22023", "fastupdate"),
        ("alter table guarded set (ttl_job_cron = '@daily')", "22023", "when a row expires"),
        ("alter table guarded set (ttl = 'on')", "22023", "when a row expires"),
        ("alter table guarded reset (ttl_expire_afer)", "22023", "ttl_expire_afer"),
        ("create table t1 (a int) tablespace encrypted", "42704", "encrypted"),
        ("create index on guarded (a) tablespace encrypted", "42704", "encrypted"),
        ("create database d1 tablespace encrypted", "42704", "encrypted"),
        ("set default_tablespace = encrypted", "42704", "encrypted"),
        ("set temp_tablespaces = pg_default, encrypted", "42704", "encrypted"),
        ("set default_table_access_method = tde_heap", "42704", "tde_heap"),
        ("drop database kept with (expird)", "42601", "expird"),
        ("drop database kept restrict", "42601", "syntax error"),
        ("set meridian.consistancy = 'external'", "42602", "consistancy"),
        ("alter database app set pgaudit.logs = 'all'", "42602", "pgaudit.logs"),
        ("alter system set pgaudit.logs = 'all'", "42602", "pgaudit.logs"),
        ("alter database app set cron.timezone = 'CET'", "42602", "cron.timezone"),
        ("select set_config('PGAudit.roles', 'audited', false)", "42602", "pgaudit.roles"),
        ("alter database app set pgaudit.role = nobody", "42704", "nobody"),
        ("set cron.launch_active_jobs = off", "55P02", "cannot be set here"),
        ("alter role audited set meridian.advisory_locks = 'primary_region'", "55P02", "cannot be set here"),
        ("alter database app set meridian.hba = 'host all all all reject'", "55P02", "cannot be set here"),
        ("set pgaudit.log_parameter = on", "0A000", "never holds values"),
        ("create function audited() returns int set pgaudit.log_parameter = on return 1", "0A000", "values"),
        ("alter role audited set pgauditlogtofile.log_directory = 'log'", "0A000", "pgauditlogtofile"),
        ("alter role audited set safeupdate.enabled = on", "0A000", "safeupdate"),
        ("set local role audited; set pgaudit.log = 'all'", "42501", "pgaudit.log"),
        ("set local role audited; set temp_file_limit = -1", "42501", "temp_file_limit"),
    ] {
        refused(client, sql, code, subject).await;
    }

    for sql in [
        "set default_tablespace = ''; set default_table_access_method = heap; set temp_tablespaces = ''",
        "set app.consistancy = 'external'; set safeupdate.enabled = off",
        "alter role audited reset pgaudit.logs; alter database app reset meridian.consistancy",
        "alter table guarded set (ttl = off, autovacuum_vacuum_max_threshold = 9), reset (schema_locked)",
        "drop database kept cascade",
    ] {
        run(client, sql).await;
    }

    let sorted =
        "select count(*) from (select md5(g::text) from generate_series(1, 60000) g order by 1 offset 1) s";
    run(client, "set meridian.query_memory = '2MB'; set temp_file_limit = '64kB'").await;
    refused(client, sorted, "53100", "temp_file_limit").await;
    run(client, "reset temp_file_limit").await;
    assert_eq!(rows(client, sorted).await, "59999");
    run(client, "reset meridian.query_memory").await;

    let (hear, heard) = std::sync::mpsc::channel();
    let hear = move |notice: tokio_postgres::error::DbError| drop(hear.send(notice.to_string()));
    let client = connect_and_hear(&demo.url, hear).await.expect("a connection");
    for (options, warnings) in [("full", 1), ("(full true)", 1), ("(full false)", 0)] {
        run(&client, &format!("vacuum {options} guarded")).await;
        assert_eq!(heard.try_iter().filter(|notice| notice.contains("VACUUM FULL")).count(), warnings);
    }
}

async fn truncate_is_refused_beside_an_open_cursor(client: &Client) {
    run(
        client,
        "create table shelf (id int primary key); create table box (shelf int references shelf) partition by list (shelf);
         create table boxes partition of box default; create view packed as table box;
         insert into shelf values (1); insert into box values (1), (1)",
    )
    .await;
    for statements in [
        "truncate box",
        "fetch c; truncate boxes",
        "truncate shelf cascade",
        "do $$ begin truncate box; end $$",
    ] {
        run(client, "begin; declare c cursor for table packed").await;
        refused(client, statements, "55006", "being used by active queries").await;
        run(client, "rollback").await;
    }

    run(client, "declare held cursor with hold for table box").await;
    run(client, "begin; declare c cursor for table box; close c; truncate box; commit").await;
    assert_eq!(rows(client, "fetch all held").await, "1\n1");
}

async fn what_earlier_releases_accepted_is_accepted(client: &Client) {
    run(client, "create table parted (a int primary key) partition by list (a)").await;
    run(client, "create table beside (a int, b int, primary key (a, b)) interleave in parted").await;
}

const TABLES: &str = r#"
create table plain (a int);
create table "Odd names" ("select" int primary key, "Ü x" text default 'it''s', "c""d" int, check ("select" > 0));
create table kinds (
    b bool, i2 int2, i4 int4 default 1 + 2, i8 int8 default -5, f4 real, f8 float8 default 1e10,
    n numeric, np numeric(10, 2) default 0.10, t text, v varchar(7) default 'x' || 'y', c char(3), ba bytea default '\x00',
    d date default current_date, ts timestamp(3), tz timestamptz default (now() at time zone 'utc'), iv interval day to second,
    u uuid default gen_random_uuid(), j json default '{"a": 1}', o oid, ia int[] default '{1,2}', va varchar(5)[],
    region text default gateway_region(), row_number int8 default unique_rowid()
);
alter table kinds alter b set default true and not false;
create table numbers (
    a serial, b bigserial, c int2 generated always as identity,
    d int generated by default as identity (start with 10 increment by -2 minvalue -100 maxvalue 10 cycle cache 1),
    e int8 generated always as identity (start 7)
);
create sequence alone start 5;
create table owner (a int default nextval('alone'), b int);
alter sequence alone owned by owner.a;
create table constraints (
    a int not null, b int constraint positive check (b > 0), c text, d text, e int, g int generated always as (a * 2) stored,
    constraint pk primary key (a, g), constraint both_ways unique (b, c) include (d), unique (d),
    constraint sum check (a + b > 1 or c is null)
);
create index on constraints (b desc, c nulls first, d desc nulls last);
create unique index "By E" on constraints (e) include (a, b);
comment on table constraints is 'what ''it'' is \ for';
comment on column constraints.c is 'a column';
create table computed (
    a int, t text, g text generated always as (upper(t)) stored, h int not null generated always as (a + 1) stored,
    k int not visible default 5, l text not visible generated always as (case when a > 1 then 'x' else t end) stored,
    primary key (h), check (g <> 'NO')
);
create index on computed (l, k);
"#;
const NAMES: [&str; 7] = ["plain", "\"Odd names\"", "kinds", "numbers", "owner", "constraints", "computed"];

/// What the catalog tells of a table, without numbers that are given anew.
async fn catalog(client: &Client, name: &str) -> String {
    let literal = name.replace('\'', "''");
    let mut out = String::new();
    for query in [
        "select a.*, pg_get_expr(d.adbin, d.adrelid, true) from (select attname, format_type(atttypid, atttypmod), attnum, \
         attnotnull, attidentity, attgenerated, attrelid, col_description(attrelid, attnum) from pg_attribute \
         where attnum > 0) a left join pg_attrdef d on adrelid = attrelid and adnum = attnum \
         where attrelid = '{}'::regclass order by attnum",
        "select pg_get_indexdef(indexrelid), indisprimary, indisunique, indoption, indkey from pg_index \
         where indrelid = '{}'::regclass order by 1",
        "select conname, contype, convalidated, pg_get_constraintdef(oid) from pg_constraint \
         where conrelid = '{}'::regclass order by 1",
        "select obj_description('{}'::regclass, 'pg_class')",
        "select seqtypid, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle from pg_sequence join pg_depend \
         on objid = seqrelid where refobjid = '{}'::regclass order by refobjsubid",
    ] {
        let attrelid = table(client, &format!("select '{literal}'::regclass::oid")).await[0][0].clone();
        out += &rows(client, &query.replace("{}", &literal)).await.replace(&attrelid, "<oid>");
        out += "\n--\n";
    }
    out
}

async fn definitions_make_equal_tables(client: &Client) {
    run(client, TABLES).await;
    for name in NAMES {
        let show = format!("show create table {name}");
        let (definition, before) = (table(client, &show).await[0][1].clone(), catalog(client, name).await);
        run(client, &format!("drop table {name}")).await;
        run(client, &definition).await;
        assert_eq!(table(client, &show).await[0][1], definition);
        assert_eq!(catalog(client, name).await, before, "{definition}");
    }
    run(client, "insert into computed (a, t) values (1, 'x'), (2, 'y')").await;
    assert_eq!(rows(client, "select *, k, l from computed where l = 'x' and a = 2").await, "2|y|Y|3|5|x");
    run(client, "insert into kinds (i2) values (1), (2)").await;
}

async fn a_definition_reads_like_this(client: &Client) {
    let shown = table(client, "show create table public.constraints").await.swap_remove(0);
    assert_eq!(shown[0], "constraints");
    let expected = "\
CREATE TABLE public.constraints (
  a integer NOT NULL,
  b integer,
  c text,
  d text,
  e integer,
  g integer NOT NULL GENERATED ALWAYS AS (a * 2) STORED,
  CONSTRAINT pk PRIMARY KEY (a, g),
  CONSTRAINT both_ways UNIQUE (b, c) INCLUDE (d),
  CONSTRAINT constraints_d_key UNIQUE (d),
  CONSTRAINT positive CHECK (b > 0),
  CONSTRAINT sum CHECK (a + b > 1 or c is null)
);
CREATE INDEX constraints_b_c_d_idx ON public.constraints USING btree (b DESC, c NULLS FIRST, d DESC NULLS LAST);
CREATE UNIQUE INDEX \"By E\" ON public.constraints USING btree (e) INCLUDE (a, b);
COMMENT ON TABLE public.constraints IS E'what ''it'' is \\\\ for';
COMMENT ON COLUMN public.constraints.c IS 'a column';";
    assert_eq!(shown[1], expected);
    let error = client.simple_query("show create table nowhere").await.expect_err("there is none");
    assert_eq!(error.code(), Some(&SqlState::UNDEFINED_TABLE));
    let error = client.simple_query("show create table pg_class").await.expect_err("nobody made it");
    assert_eq!(error.code(), Some(&SqlState::WRONG_OBJECT_TYPE));
}

/// As the region of a row is.
async fn a_hidden_generated_column_is_kept_right(client: &Client) {
    let place = "case when country in ('de', 'fr') then 'eu' else 'us' end";
    run(client, &format!(
        "create table person (id int primary key, country text, region text not visible not null as ({place}) stored);
         create index on person (region);
         insert into person values (1, 'de'), (2, 'us'); insert into person (id, country) select 3, 'fr';
         update person set country = 'us' where id = 1;
         insert into person values (2, 'x') on conflict (id) do update set country = 'de';"
    ))
    .await;
    assert_eq!(rows(client, "select * from person where region = 'eu' order by id").await, "2|de\n3|fr");
    assert_eq!(rows(client, "select id, region from person where region = 'us'").await, "1|us");
    let error = client.batch_execute("insert into person (id, region) values (9, 'eu')").await.unwrap_err();
    assert_eq!(error.code().map(|c| c.code()), Some("428C9"));
    let error = client.batch_execute("update person set region = 'eu'").await.unwrap_err();
    assert_eq!(
        error.as_db_error().and_then(|e| e.detail()),
        Some("Column \"region\" is a generated column.")
    );
}

async fn copy_leaves_generated_columns_out(client: &Client) {
    run(client, "create table copied (a int, g int generated always as (a * 2) stored unique, b text)").await;
    let sink = client.copy_in("copy copied from stdin").await.expect("COPY begins");
    let mut sink = pin!(sink);
    sink.send(&b"1\tx\n2\ty\n"[..]).await.expect("rows are taken");
    assert_eq!(sink.finish().await.expect("COPY ends"), 2);
    assert_eq!(rows(client, "select a, g, b from copied where g = 4").await, "2|4|y");
    let out = client.copy_out("copy copied to stdout").await.expect("COPY begins");
    let mut out = pin!(out);
    let mut lines: Vec<u8> = Vec::new();
    while let Some(piece) = out.next().await {
        lines.extend_from_slice(&piece.expect("a piece"));
    }
    let mut lines: Vec<&str> = std::str::from_utf8(&lines).expect("UTF-8").lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["1\tx", "2\ty"]);
    let error = client.batch_execute("copy copied (a, g) to stdout").await.expect_err("as PostgreSQL");
    assert_eq!(error.code(), Some(&SqlState::INVALID_COLUMN_REFERENCE));
}

async fn defaults_know_where_they_are_evaluated(demo: &Demo) {
    let first = connect(&demo.urls[0]).await.expect("a connection");
    run(
        &first,
        "create table place (id int8 default unique_rowid() primary key, r text default gateway_region(), n int)",
    )
    .await;
    let mut regions = Vec::new();
    for url in &demo.urls {
        let client = connect(url).await.expect("a connection");
        run(&client, "insert into place (n) select i from generate_series(1, 300) i").await;
        regions.push(rows(&client, "select gateway_region()").await);
    }
    regions.sort();
    let counts = regions.iter().map(|r| format!("{r}|300")).collect::<Vec<_>>().join("\n");
    assert_eq!(rows(&first, "select r, count(*) from place group by r order by r").await, counts);
    regions.dedup();
    assert!(regions.len() == demo.urls.len() && regions.iter().all(|r| !r.is_empty()), "{regions:?}");
}
