//! The gate of `catalog::version`, over a catalog that records no version, as release 0.1 leaves it.

use super::{find_table, serve};
use crate::{demo, local};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, TableDescriptor, names, reserved};
use kv::request::WaitPolicy;
use prost::Message;
use schema::raise_cluster_version;
use std::sync::Arc;
use tokio_postgres::error::SqlState;
use txn::Db;

/// The first database. Its schema `public` has the next id.
const APP: u32 = reserved::FIRST_USER_ID;
const GATED: [&str; 14] = [
    "create table children (parent int references parents)",
    "create table spread (id int primary key using hash with (bucket_count = 2))",
    "create table inside (id int primary key) interleave in parents",
    "alter table parents alter column size type bigint",
    "create table peers (address text check (family(address::inet) = 4))",
    "create table shifts (starts time)",
    "create table masks (n int check (n::bit(2) <> B'11'))",
    "create table boards (cells int[] default '{{1},{2}}')",
    "create table corners (cells int[] check (cells[1][1] > 0))",
    "insert into grids values (array_fill(0, '{2,2}'))",
    "create table notes (doc jsonb)",
    "create table drafts (doc json check (doc ->> 'title' <> ''))",
    "create table shapes (doc json, kind text generated always as (json_typeof(doc)) stored)",
    "alter table parents add column code int; create index on parents (code)",
];

async fn format_of(db: &Db, table: &str) -> u32 {
    let (id, _) = find_table(db, table).await;
    let stored = db.get(reserved::descriptor_key(id)).await.unwrap().unwrap();
    Descriptor::decode_checked(id, &stored).unwrap().format
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_features_and_formats_wait_until_the_upgrade_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let places = local::tests::places();
    let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places[..3], None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let db = cluster.home();
    let forget = |txn: txn::Transaction| async move {
        txn.delete(reserved::descriptor_key(reserved::CLUSTER_ID)).await
    };
    db.run(Default::default(), forget).await.unwrap();

    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();
    client
        .batch_execute(
            "create table parents (id int primary key, size int); insert into parents values (1, 1)",
        )
        .await
        .unwrap();
    client.batch_execute("create table grids (cells int[])").await.unwrap();
    for sql in GATED {
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{sql}");
        assert!(error.as_db_error().unwrap().hint().unwrap().contains("meridian upgrade finish"));
    }
    assert_eq!(format_of(&db, "parents").await, 1);

    raise_cluster_version(&db).await.unwrap();
    for sql in GATED {
        client.batch_execute(sql).await.expect(sql);
    }
    assert_eq!(format_of(&db, "parents").await, 2);
    cluster.shutdown().await;
}

/// A new cluster whose catalog records an earlier version.
async fn cluster_at(dir: &std::path::Path, version: ClusterVersion) -> Arc<local::LocalCluster> {
    let places = local::tests::places();
    let cluster = Arc::new(local::LocalCluster::start(dir, &places[..3], None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let lower = |txn: txn::Transaction| async move {
        txn.put(reserved::descriptor_key(reserved::CLUSTER_ID), version.descriptor().encode_to_vec()).await
    };
    cluster.home().run(Default::default(), lower).await.unwrap();
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_definition_holds_what_release_0_6_cannot_bind() {
    // Each has one place for the name of a function.
    const DEFINITIONS: [&str; 7] = [
        "create table checked_@ (word text check (@(word) <> 0))",
        "create index on words (@(word))",
        "create index on words (word) where @(word) > 0",
        "create table parted_@ (word text) partition by range (@(word))",
        "create domain word_@ as text check (@(value) <> 0)",
        "create view viewed_@ as select (select @(word)) as n from words",
        "create policy by_@ on words using (@(word) > 0)",
    ];
    let dir = tempfile::tempdir().unwrap();
    let cluster = cluster_at(dir.path(), ClusterVersion::V0_6).await;
    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();

    client.batch_execute("create table words (word text)").await.unwrap();
    for sql in DEFINITIONS {
        client.batch_execute(&sql.replace('@', "length")).await.expect(sql);
        let error = client.batch_execute(&sql.replace('@', "hashtext")).await.expect_err(sql);
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{sql}");
    }

    raise_cluster_version(&cluster.home()).await.unwrap();
    for sql in DEFINITIONS {
        client.batch_execute(&sql.replace('@', "hashtext")).await.expect(sql);
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_stored_holds_what_release_0_7_cannot_read() {
    const WAITING: [&str; 4] = [
        "create view placed as select ctid from words",
        "create policy by_place on words using (ctid <> '(0,1)')",
        "create table sealed (secret bytea check (pgp_key_id(secret) <> ''))",
        "insert into places select ctid from words",
    ];
    let dir = tempfile::tempdir().unwrap();
    let cluster = cluster_at(dir.path(), ClusterVersion::V0_7).await;
    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();

    for sql in [
        "create extension pgcrypto",
        "create table words (word text check (hashtext(word) <> 0)); create table places (place tid)",
        "insert into words values ('a'), ('a'); insert into places values ('(0,1)')",
        "delete from words where ctid in (select min(ctid) from words)",
    ] {
        client.batch_execute(sql).await.expect(sql);
    }
    for sql in WAITING {
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{sql}");
    }

    raise_cluster_version(&cluster.home()).await.unwrap();
    for sql in WAITING {
        client.batch_execute(sql).await.expect(sql);
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_store_no_array_that_release_0_5_cannot_read() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = cluster_at(dir.path(), ClusterVersion::V0_5).await;
    let db = cluster.home();

    let (address, _upkeep) = serve(&cluster, "eu-west", 1).await;
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();
    let convert = "alter table sketches alter column nested type int[] using nested::int[]";
    for sql in [
        "create table sketches (flat text, nested text); insert into sketches values ('{1}', '{{1}}')",
        "create table plans (sizes int[]); insert into plans values ('{1,1}')",
        "alter table sketches alter column flat type int[] using flat::int[]",
    ] {
        client.batch_execute(sql).await.expect(sql);
    }
    for sql in [convert, "alter table plans add grid int[] generated always as (array_fill(0, sizes)) stored"]
    {
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{sql}");
    }

    raise_cluster_version(&db).await.unwrap();
    client.batch_execute(convert).await.unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_upgrade_is_finished_with_a_row_for_each_name() {
    const COPIES: std::ops::Range<u32> = 1_000_000..1_010_000;
    let (dir, places) = (tempfile::tempdir().unwrap(), local::tests::places());
    let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places[..3], None).await.unwrap());
    demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
    let db = cluster.home();

    // The catalog of 0.3, in which the first key has the name of the second table.
    let txn = db.begin(Default::default());
    for row in txn.scan(names::all_span(), Default::default()).await.unwrap().rows {
        txn.delete(row.key).await.unwrap();
    }
    let tables = COPIES.map(|id| old_table(id, if id == COPIES.start { "t1000001" } else { "" }));
    for descriptor in tables.chain([ClusterVersion::V0_3.descriptor()]) {
        txn.put(reserved::descriptor_key(descriptor.id), descriptor.encode_to_vec()).await.unwrap();
    }
    txn.commit().await.unwrap();

    // A lock on the last name stops the upgrade when it has sent most rows.
    let name = |id: u32| names::Name::relation(APP, APP + 1, &format!("t{id}")).key();
    let obstacle = db.begin(Default::default());
    obstacle.get_for_update(name(COPIES.end - 1), WaitPolicy::Block).await.unwrap();
    let has_begun = async {
        while db.begin(Default::default()).get_for_update(name(COPIES.start), WaitPolicy::Error).await.is_ok()
        {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        ended = raise_cluster_version(&db) => panic!("the upgrade has passed a lock: {ended:?}"),
        () = has_begun => obstacle.rollback().await,
    }
    assert_eq!(schema::cluster_version(&db).await.unwrap(), ClusterVersion::V0_3);

    raise_cluster_version(&db).await.unwrap();
    assert_eq!(schema::cluster_version(&db).await.unwrap(), ClusterVersion::CURRENT);
    assert_eq!(schema::check_catalog(&db).await.unwrap(), [""; 0]);
    assert_eq!(find_table(&db, "t1000000").await.1.primary.name, "t10000011");
    cluster.shutdown().await;
}

fn old_table(id: u32, key_name: &str) -> Descriptor {
    let mut table = TableDescriptor {
        name: format!("t{id}"),
        database_id: APP,
        schema_id: APP + 1,
        ..Default::default()
    };
    table.primary.name = key_name.to_owned();
    table.primary.over_row_ids = key_name.is_empty();
    Descriptor::new(id, DescriptorKind::Table(table))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn literals_of_release_0_8_are_settled_under_the_defaults_of_their_database() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = cluster_at(dir.path(), ClusterVersion::V0_8).await;
    let (db, (address, _upkeep)) = (cluster.home(), serve(&cluster, "eu-west", 1).await);
    let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
    let client = workload::postgres::connect(&url).await.unwrap();
    for sql in [
        "alter database app set timezone = 'Asia/Tokyo'",
        "alter database app set datestyle = 'ISO, DMY'",
        "alter database app set intervalstyle = sql_standard",
        "create table target ()",
        "create table visits (at timestamptz check (true), day date, made timestamptz, names regclass default 'target', lag interval)",
    ] {
        client.batch_execute(sql).await.expect(sql);
    }

    // A router of 0.8 could not show an OID by name.
    let (id, mut table) = find_table(&db, "visits").await;
    assert_eq!(table.columns[3].default_sql.as_deref(), Some("'public.target'::regclass"));

    table.checks[0].check_sql = "at >= '2025-01-01'".to_owned();
    table.columns[1].default_sql = Some("'01/02/2024'".to_owned());
    table.columns[2].default_sql = Some("'now'".to_owned());
    table.columns[4].default_sql = Some("'-1 2:00:00'".to_owned());
    let key = reserved::descriptor_key(id);
    db.run(Default::default(), |txn| {
        let (key, table) = (key.clone(), table.clone());
        async move {
            let stored = Descriptor::decode(txn.get(key.clone()).await?.unwrap()).unwrap();
            txn.put(key, Descriptor { kind: Some(DescriptorKind::Table(table)), ..stored }.encode_to_vec())
                .await
        }
    })
    .await
    .unwrap();

    crate::upgrade::open_catalog(&db).await.unwrap();
    let (_, table) = find_table(&db, "visits").await;
    let defaults: Vec<_> = table.columns.iter().filter_map(|column| column.default_sql.as_deref()).collect();
    let target = format!("'{}'::regclass", find_table(&db, "target").await.0);
    let (now, lag) = ("'now'::text::timestamp with time zone", "'-1 days -02:00:00'::interval");
    assert_eq!(defaults, ["'2024-02-01'::date", now, target.as_str(), lag]);
    assert_eq!(table.checks[0].check_sql, "at >= '2024-12-31 15:00:00+00'::timestamp with time zone");
    cluster.shutdown().await;
}
