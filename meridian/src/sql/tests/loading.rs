//! Statements on a router that has not loaded their tables, and plans that outlive changes.

use super::serve_router;
use crate::{demo, local};
use catalog::{ClusterVersion, reserved};
use prost::Message;
use router::Router;
use std::sync::Arc;
use tables::snapshot::Mention;
use tokio_postgres::{Client, SimpleQueryMessage, types::ToSql};

/// With them the database is too large to be loaded at its first use.
const IDLE_TABLES: usize = 120;

const SCHEMA: &str = "
    create type mood as enum ('sad', 'glad'); create sequence free; create schema front; create role reader;
    create table parents (id serial primary key, mood mood, n int default nextval('free'));
    create table children (id int primary key, parent int references parents on delete cascade);
    create table toys (child int references children on delete cascade deferrable initially deferred);
    insert into parents (mood) values ('sad'), ('glad'); insert into children values (1, 1); insert into toys values (1);
    create table tickets (id serial); create table front.stubs (n int default nextval('tickets_id_seq'));
    create table seats (id serial); create view next_seat as select nextval('seats_id_seq');
    create table doors (id serial); create table keys (n int); create policy low on keys using (n < currval('doors_id_seq'));
    create sequence quota; create table claims (n int check (n < currval('quota')));
    create table rounds (id serial, n int); create sequence spare start 5 owned by rounds.id; select nextval('spare');
    create table renamed_child (parent int constraint strays_parent_fkey references idle12)";

/// Statements with their last value or their SQLSTATE. They load only what they use.
const NARROW: &[(&str, &str)] = &[
    ("select mood from parents where id = 2", "glad"),
    ("select * from missing", "42P01"),
    ("insert into parents (mood) values ('sad') returning n > 2", "t"),
    ("insert into children values (2, 99)", "23503"),
    ("begin; insert into toys values (99); commit", "23503"),
    ("delete from parents where id = 1; select count(*) from toys", "0"),
    ("select nextval('free') > 3", "t"),
    ("update parents set n = nextval('fr' || 'ee') where id = 2 returning n > 4", "t"),
    ("select to_regclass('idle7') is null", "f"),
    ("select to_regclass('missing') is null", "t"),
    ("prepare counted as select count(*) from idle1; execute counted", "0"),
    ("begin; declare c cursor with hold for select count(*) from idle2; commit; fetch c", "0"),
    ("select count(*) from pg_enum where enumlabel = 'glad'", "1"),
    ("select count(*) from pg_type where typname in ('mood', 'idle1', '_idle2', 'idle3_pkey', 'int4')", "4"),
    (
        "select count(*) from pg_type t join pg_namespace n on typnamespace = n.oid where typname = 'hstore'",
        "0",
    ),
    ("select typname from pg_type where 23 = oid", "int4"),
    ("select typname from pg_type where typelem in (23, 1)", "_int4"),
    ("select typname from pg_type where typtype in ('e', 'd')", "mood"),
    ("select a.typname from pg_type a, pg_type b where a.typname = '_idle1' and b.oid = 16", "_idle1"),
    ("create table idle3 (id int)", "42P07"),
    ("create table idle3_pkey (id int)", "42P07"),
    ("create table fresh (id serial primary key); insert into fresh default values returning id", "1"),
    ("create temp table copied as select * from idle4; drop table copied", ""),
    ("grant select on idle5 to reader", ""),
    ("select 'idle7'::regclass", "idle7"),
    ("alter table idle6 rename to idle7", "42P07"),
    ("alter table idle10 add a int default 1, add b int check (b > 0)", ""),
    ("begin; create index on idle10 (a); commit", ""),
    ("drop index idle10_a_idx; alter table idle10 drop b", ""),
    ("alter table idle10 add constraint known foreign key (a) references idle11", ""),
    ("drop table idle11", "2BP01"),
    ("begin; drop table idle11 cascade; rollback", ""),
    ("drop table fresh; select to_regclass('fresh_id_seq') is null", "t"),
    ("drop sequence free", "2BP01"),
    ("begin; alter table parents drop id cascade; rollback", ""),
    ("drop table tickets", "2BP01"),
    ("drop table seats", "2BP01"),
    ("drop table doors", "2BP01"),
    ("drop sequence quota", "2BP01"),
    ("alter table tickets set schema front", ""),
    ("drop table front.tickets cascade; insert into front.stubs default values returning n is null", "t"),
    ("truncate parents", "0A000"),
    ("begin; truncate parents cascade; select count(*) from children; rollback", "0"),
    ("truncate rounds restart identity; select nextval('spare')", "5"),
    ("insert into rounds (n) values (1); alter table rounds alter n type bigint", ""),
    ("alter table rounds add primary key (id)", ""),
    ("alter table rounds drop constraint rounds_pkey", ""),
    ("create table strays (parent int references idle12)", ""),
    ("alter table strays drop constraint strays_parent_fkey1", ""),
    ("alter sequence free rename to moved; insert into parents (mood) values ('sad') returning n > 5", "t"),
];

/// These need the whole database.
const WIDE: &[(&str, &str)] = &[
    (
        "begin; declare t cursor for select format_type(oid, null) from pg_type where typtype = 'e'; fetch t; commit",
        "mood",
    ),
    ("select count(*) from pg_type where typname = 'mood' or typname like 'idle%'", "121"),
    ("select count(*) from pg_type where typtype = 'b' and typname like '_idle%'", "120"),
    ("select count(*) from pg_type where typelem = 0 and typname like 'idle%'", "120"),
    ("select a.typname from pg_type a, pg_type b where b.typname = 'idle1' and a.oid = b.typarray", "_idle1"),
    ("select count(*) from pg_tables where tablename like 'idle%'", "120"),
    ("select count(to_regclass('idle' || n)) from generate_series(0, 200) n", "120"),
    ("select pg_get_serial_sequence('parents', 'id')", "public.parents_id_seq"),
    ("begin isolation level repeatable read read only; select 1; select count(*) from idle1; commit", "0"),
    ("drop type mood", "2BP01"),
    ("drop role reader", "2BP01"),
];

async fn answer(client: &Client, sql: &str) -> String {
    let value = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    };
    match client.simple_query(sql).await {
        Ok(messages) => messages.iter().rev().find_map(value).unwrap_or_default(),
        Err(error) => error.code().expect(sql).code().to_owned(),
    }
}

/// A version without an entry in the change log makes a router begin anew.
async fn unload(router: &Router) {
    router.services().db.increment(reserved::catalog_version_key(), 1).await.unwrap();
    router.services().catalog.refresh().await.unwrap();
    assert_eq!(loaded_relations(router), 0);
}

fn loaded_relations(router: &Router) -> usize {
    let snapshot = router.services().catalog.cache().unwrap().current().unwrap();
    snapshot.all_loaded().filter(|entry| entry.is_relation()).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_router_loads_what_statements_use_and_keeps_plans_that_still_hold() {
    let dir = tempfile::tempdir().unwrap();
    let places = local::tests::places();
    let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places[..3], None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let connect = async |router_id| {
        let (router, address, _) = serve_router(&cluster, "eu-west", router_id).await;
        let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
        (router, workload::postgres::connect(&url).await.unwrap())
    };
    let ((router, client), (_, other)) = (connect(1).await, connect(2).await);
    let idle: Vec<_> =
        (0..IDLE_TABLES).map(|n| format!("create table idle{n} (id int primary key)")).collect();
    other.batch_execute(&idle.join(";")).await.unwrap();
    other.batch_execute(SCHEMA).await.unwrap();

    let mut wide = Vec::new();
    for &(sql, expected) in NARROW {
        unload(&router).await;
        assert_eq!(answer(&client, sql).await, expected, "{sql}");
        wide.extend((loaded_relations(&router) >= 10).then_some(sql));
    }
    assert_eq!(wide, [""; 0]);
    for &(sql, expected) in WIDE {
        unload(&router).await;
        assert_eq!(answer(&client, sql).await, expected, "{sql}");
    }

    let row_type = answer(&other, "select typarray from pg_type where typname = 'idle1'").await;
    unload(&router).await;
    assert_eq!(
        answer(&client, &format!("select typname from pg_type where oid = '{row_type}'")).await,
        "_idle1"
    );
    assert_eq!(loaded_relations(&router), 1);

    types_are_found_by_parameters(&router, &client, row_type.parse().unwrap()).await;
    a_change_of_a_table_writes_the_mention_that_its_check_lacked(&router, &client).await;
    an_upgrade_writes_the_rows_of_mentions(&router, &client).await;
    transactions_outlive_what_is_loaded(&router, &client).await;
    other_routers_show_at_once(&router, &client, &other).await;
    plans_follow_their_names(&router, &client).await;
    cluster.shutdown().await;
}

async fn types_are_found_by_parameters(router: &Router, client: &Client, array_of_rows: u32) {
    let cases: [(&str, &(dyn ToSql + Sync), &str); 4] = [
        ("t.oid = $1", &23u32, "int4"),
        ("$1 = t.oid", &array_of_rows, "_idle1"),
        ("t.oid = $1::int8", &i64::from(array_of_rows), "_idle1"),
        ("typname = $1", &"idle2", "idle2"),
    ];
    for (condition, value, expected) in cases {
        unload(router).await;
        let sql =
            format!("select typname from pg_type t left join pg_range on rngtypid = t.oid where {condition}");
        assert_eq!(client.query_one(&sql, &[value]).await.unwrap().get::<_, &str>(0), expected);
        assert!(loaded_relations(router) <= 1, "{condition}");
    }
}

/// Gives a transaction that has yet to commit.
async fn without_mentions(router: &Router) -> txn::Transaction {
    let txn = router.services().db.begin(Default::default());
    for row in txn.scan(Mention::all_span(), Default::default()).await.unwrap().rows {
        txn.delete(row.key).await.unwrap();
    }
    txn
}

async fn a_change_of_a_table_writes_the_mention_that_its_check_lacked(router: &Router, client: &Client) {
    without_mentions(router).await.commit().await.unwrap();
    assert_eq!(answer(client, "alter table claims alter n set default nextval('quota')").await, "");

    unload(router).await;
    assert_eq!(answer(client, "drop sequence quota").await, "2BP01");
}

async fn an_upgrade_writes_the_rows_of_mentions(router: &Router, client: &Client) {
    let db = &router.services().db;
    let txn = without_mentions(router).await;
    let old = ClusterVersion::V0_7.descriptor().encode_to_vec();
    txn.put(reserved::descriptor_key(reserved::CLUSTER_ID), old).await.unwrap();
    txn.commit().await.unwrap();

    unload(router).await;
    assert_eq!(answer(client, "drop table seats").await, "2BP01");

    schema::raise_cluster_version(db).await.unwrap();
    assert_eq!(schema::check_catalog(db).await.unwrap(), [""; 0]);
    unload(router).await;
    assert_eq!(answer(client, "drop table seats").await, "2BP01");
    assert!(loaded_relations(router) < 10);
}

async fn transactions_outlive_what_is_loaded(router: &Router, client: &Client) {
    client.batch_execute("begin; insert into toys values (99)").await.unwrap();
    unload(router).await;
    assert_eq!(answer(client, "create table beside (id int); commit").await, "23503");

    client.batch_execute("begin; alter table idle8 rename to renamed").await.unwrap();
    unload(router).await;
    assert_eq!(answer(client, "select to_regclass('idle8') is null").await, "t");
    assert_eq!(answer(client, "select count(*) from renamed, idle9; commit").await, "0");
}

async fn other_routers_show_at_once(router: &Router, client: &Client, other: &Client) {
    unload(router).await;
    let looks = [
        "select count(*) + 1 from {}",
        "select count(to_regclass('{}'))",
        "select count(*) from information_schema.tables where table_name = '{}'",
    ];
    for (n, look) in looks.iter().enumerate() {
        let look = look.replace("{}", &format!("late{n}"));
        assert_ne!(answer(client, &look).await, "1");
        other.batch_execute(&format!("create table late{n} (id int)")).await.unwrap();
        assert_eq!(answer(client, &look).await, "1", "{look}");
    }

    let then = answer(other, "select clock_timestamp()").await;
    other.batch_execute("drop table late0").await.unwrap();
    unload(router).await;
    assert_eq!(answer(client, &format!("select count(*) from late0 as of system time '{then}'")).await, "0");
}

async fn plans_follow_their_names(router: &Router, client: &Client) {
    const QUERY: &str = "select count(*) || ' ' || 'sad'::mood from idle5";
    client.batch_execute("set search_path = front, public").await.unwrap();
    assert_eq!(answer(client, QUERY).await, "0 sad");

    client.batch_execute("alter table idle1 add n int; create type other as enum ('a')").await.unwrap();
    let misses = &router.services().metrics.plan_cache_misses;
    let before = misses.get();
    assert_eq!(answer(client, QUERY).await, "0 sad");
    assert_eq!(misses.get(), before);

    for (change, expected) in [
        ("begin; create table front.idle5 as values (1), (2)", "2 sad"),
        ("rollback", "0 sad"),
        ("create table front.idle5 as values (1)", "1 sad"),
        ("set role reader", "0 sad"),
        ("reset role; grant usage on schema front to reader; set role reader", "42501"),
        ("reset role; alter type mood rename value 'sad' to 'blue'", "22P02"),
    ] {
        client.batch_execute(change).await.expect(change);
        assert_eq!(answer(client, QUERY).await, expected, "after {change}");
    }
}
