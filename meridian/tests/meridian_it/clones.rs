//! CREATE DATABASE ... TEMPLATE: contents, privileges, regions, a busy source and crashes.

use crate::backends::{session, until};
use crate::cluster::{Cluster, REGIONS};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use std::sync::atomic::{AtomicBool, Ordering};

const SHOP: &str = "
    create type mood as enum ('sad', 'glad');
    create table people (id serial primary key, name text unique, mood mood, home regclass, notes text);
    create table orders (id bigint generated always as identity primary key, person int references people);
    create index on people using gin (to_tsvector('simple', name));
    create function greet(text) returns text return 'hello ' || $1;
    create view greetings as select greet(name) from people;
    insert into people (name, mood, notes) values ('ann', 'sad', repeat('x', 100000)), ('bob', 'glad', null);
    insert into orders (person) select 1 from generate_series(1, 100);
    create materialized view totals as select count(*) from orders";
const PEOPLE: &str =
    "select id, name, mood, home = 'people'::regclass, length(notes) from people order by id";
const STATISTICS: &str = "select reltuples, most_common_vals from pg_class, pg_stats
    where relname = 'orders' and tablename = relname and attname = 'person'";

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_has_every_commit_and_then_its_own_life() {
    let demo = Demo::start();
    let admin = session(&demo, 1, "app").await.0;
    run(&admin, "create database shop; alter database shop set work_mem = '7MB'").await;
    let shop = session(&demo, 0, "shop").await.0;
    for sql in SHOP.split(";\n") {
        run(&shop, sql).await;
    }
    run(&shop, "update people set home = 'people'; create temp table scratch as select 1").await;
    run(&shop, "analyze").await;

    // Another router clones right after the commit, and the source's session stays open.
    run(&admin, r#"CREATE DATABASE "shop 1" WITH TEMPLATE "shop" ENCODING 'UTF8' CONNECTION LIMIT 9"#).await;
    run(&admin, r#"alter database "shop 1" rename to copy"#).await;
    let copy = session(&demo, 2, "copy").await.0;
    assert_eq!(rows(&copy, PEOPLE).await, "1|ann|sad|t|100000\n2|bob|glad|t|NULL");
    assert_eq!(rows(&copy, "select min(greet), (table totals) from greetings").await, "hello ann|100");
    assert_eq!(
        rows(&copy, "check table people, orders").await,
        rows(&shop, "check table people, orders").await
    );
    until(&copy, STATISTICS, "100|{1}").await;
    assert_eq!(rows(&copy, "insert into people (name) values ('cy') returning id").await, "3");
    assert_eq!(rows(&copy, "insert into orders (person) values (3) returning id").await, "101");
    refused(&copy, "insert into people (name) values ('ann')", "23505", "people_name_key").await;
    refused(&copy, "delete from people where id = 1", "23503", "orders").await;
    assert_ne!(rows(&copy, "show work_mem").await, "7MB");
    assert_eq!(rows(&copy, "select datconnlimit from pg_database where datname = 'copy'").await, "9");
    assert_eq!(rows(&shop, "select count(*), nextval('people_id_seq') from people").await, "2|3");

    run(&admin, "create database bare template shop with no data").await;
    let bare = session(&demo, 0, "bare").await.0;
    assert_eq!(rows(&bare, "select count(*), nextval('people_id_seq') from people").await, "0|1");
    refused(&bare, "table totals", "55000", "has not been populated").await;

    run(&admin, "create database if not exists copy template shop").await;
    for (sql, code, text) in [
        ("create database copy template shop", "42P04", "already exists"),
        ("create database x template absent", "3D000", "template database \"absent\""),
        ("create database x template shop encoding 'LATIN1'", "0A000", "LATIN1"),
        ("create database x template shop locale 'sv_SE.UTF-8'", "22023", "incompatible"),
        ("create database x template shop primary region \"eu-west\"", "0A000", "regions"),
        ("create database x as of system time '-1s'", "42601", "TEMPLATE"),
        ("create database x with owner root with (expires = '1h')", "42601", "TEMPLATE"),
        ("create database x with (expires = '1h')", "42601", "TEMPLATE"),
        ("create database x template shop with expires = '1h'", "42601", "need parentheses"),
        ("alter database copy set expires = '1h'", "42601", "need parentheses"),
        ("alter database copy set postgres_version to 17", "22023", "18"),
        ("create database x template shop with (expires = 3)", "22023", "expires"),
        ("create database x template shop with (expires = '-1 day')", "22023", "expires"),
        ("create database x template shop with (expire = '1 day')", "22023", "not recognized"),
        ("alter database shop set (expires = '1 day')", "55000", "not a clone that expires"),
        ("alter database copy set (backup = false)", "55000", "included in backups"),
        ("create database x is_template maybe", "42601", "Boolean"),
        ("begin; create database x template shop", "25001", "transaction block"),
    ] {
        refused(&admin, sql, code, text).await;
    }

    run(&admin, "rollback").await;
    run(&admin, "drop database shop with (force)").await;
    assert_eq!(rows(&copy, "select count(*) from orders").await, "101");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_expires_and_is_not_backed_up_unless_it_is_kept() {
    let (demo, bucket) = (Demo::start(), tempfile::tempdir().unwrap());
    let admin = session(&demo, 0, "app").await.0;
    run(&admin, "create database shop").await;
    run(&session(&demo, 0, "shop").await.0, "create table items as select 7 as n").await;
    for name in ["kept", "brief"] {
        run(&admin, &format!("create database {name} template shop with (expires = '1 day')")).await;
    }
    let listed = "select name, expires > now() + '23h', is_backed_up from meridian_catalog.databases
        where name in ('kept', 'brief') order by 1";
    assert_eq!(rows(&admin, listed).await, "brief|t|f\nkept|t|f");

    refused(&admin, "alter database kept rename to live", "55000", "a clone that expires").await;

    run(&admin, &format!("create backup location main at 'file://{}'", bucket.path().display())).await;
    run(&admin, "backup cluster into location main").await;
    run(&admin, "alter database kept set (expires = 'never')").await;
    run(&admin, "backup cluster into location main").await;
    run(&admin, "restore database kept from location main with new_db_name = restored").await;
    assert_eq!(rows(&session(&demo, 1, "restored").await.0, "table items").await, "7");
    refused(&admin, "restore database brief from location main with new_db_name = x", "58P01", "brief").await;

    let user = session(&demo, 2, "brief").await.0;
    run(&admin, "drop database brief with (force, expired)").await;
    run(&user, "begin; insert into items values (8)").await;
    run(&admin, "alter database brief set (expires = '1 ms')").await;
    until(&admin, listed, "kept|NULL|t").await;
    assert!(user.batch_execute("commit").await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_owner_clones_a_database_that_is_no_template() {
    let demo = Demo::start();
    let admin = session(&demo, 0, "app").await.0;
    run(&admin, "create role ann createdb; create role bob createdb; create role cy").await;
    run(&admin, "create database shop owner ann; revoke connect on database shop from public").await;
    run(&session(&demo, 0, "shop").await.0, "create table secrets as select 1 as n").await;

    run(&admin, "set role cy").await;
    refused(&admin, "create database x template shop", "42501", "create database").await;
    run(&admin, "set role bob").await;
    refused(&admin, "create database x template shop", "42501", "to copy database \"shop\"").await;
    refused(&admin, "alter database shop is_template true", "42501", "owner").await;
    run(&admin, "set role ann").await;
    refused(&admin, "create database x template shop owner bob", "42501", "bob").await;
    refused(&admin, "create database x template shop as of system time '-1s'", "42501", "superuser").await;
    run(&admin, "create database of_ann template shop is_template = on").await;
    run(&admin, "alter database shop with is_template = true").await;
    refused(&admin, "drop database shop", "42809", "template").await;
    run(&admin, "set role bob").await;
    run(&admin, "create database of_bob template shop").await;

    let listed =
        "select datname, datdba::regrole, datistemplate, has_database_privilege('cy', oid, 'connect')
        from pg_database where datname ~ 'of_|shop' order by 1";
    assert_eq!(rows(&admin, listed).await, "of_ann|ann|t|t\nof_bob|bob|f|t\nshop|ann|t|f");
    let copy = session(&demo, 1, "of_bob").await.0;
    run(&copy, "set role bob").await;
    refused(&copy, "create table own (n int)", "42501", "schema public").await;
    refused(&copy, "table secrets", "42501", "secrets").await;

    run(&admin, "reset role; alter database shop is_template false").await;
    run(&admin, "create database of_cy template shop owner cy").await;
    run(&session(&demo, 1, "of_cy").await.0, "set role cy; create table own (n int)").await;
    run(&admin, "drop database shop with (force)").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_regional_database_is_cloned_whole_and_within_its_borders() {
    let demo = Demo::start();
    let admin = session(&demo, 2, "app").await.0;
    run(&admin, r#"create database bank primary region "eu-west" regions "us-east""#).await;
    let bank = session(&demo, 0, "bank").await.0;
    let accounts =
        "accounts (id int, balance int, primary key (meridian_region, id)) locality regional by row";
    run(&bank, &format!("create table {accounts}; create table moves (id serial primary key)")).await;
    run(&bank, "create table rates (rate int) locality global; insert into rates values (7)").await;
    let opening =
        "insert into accounts (meridian_region, id, balance) values ('eu-west', 1, 100), ('us-east', 2, 0)";
    run(&bank, opening).await;

    let unrestricted = rows(&bank, "select clock_timestamp()").await;
    run(&admin, "alter database bank placement restricted").await;
    let too_wide = format!("create database x template bank as of system time '{unrestricted}'");
    refused(&admin, &too_wide, "55000", "confined to fewer regions").await;
    let idle = rows(&bank, "select clock_timestamp()").await;

    let is_done = AtomicBool::new(false);
    let transfer = "update accounts set balance = balance + 2 * id - 3; insert into moves default values";
    run(&bank, transfer).await;
    let transfers = async {
        while !is_done.load(Ordering::Relaxed) {
            run(&bank, transfer).await;
        }
    };
    let clones = async {
        run(&admin, "create database busy template bank").await;
        run(&admin, &format!("create database past template bank as of system time '{idle}'")).await;
        is_done.store(true, Ordering::Relaxed);
    };
    tokio::join!(transfers, clones);

    let (busy, past) = (session(&demo, 0, "busy").await.0, session(&demo, 1, "past").await.0);
    let whole =
        "select sum(balance), sum(balance) filter (where id = 2) = (select nullif(count(*), 0) from moves),
        nextval('moves_id_seq') > (select max(id) from moves), (table rates) from accounts";
    assert_eq!(rows(&busy, whole).await, "100|t|t|7");
    let balances = "select meridian_region, balance from accounts order by id";
    assert_eq!(rows(&past, balances).await, "eu-west|100\nus-east|0");

    let verdict = "select meridian_residency_report('busy') -> 'summary' ->> 'verdict'";
    until(&busy, verdict, "clean").await;

    run(&bank, "drop table accounts").await;
    run(&admin, r#"alter database bank drop region "us-east""#).await;
    let left = format!("create database x template bank as of system time '{idle}'");
    refused(&admin, &left, "55000", "confined to fewer regions").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_continues_after_a_crash_at_any_step() {
    let (dir, region) = (tempfile::tempdir().unwrap(), REGIONS[0]);
    let mut cluster = Cluster::with_regions(dir.path(), &[(region, 3)], &[]).await;
    let items = "create table items (id serial primary key, label text unique);
        insert into items (label) select repeat(md5(i::text), 4) from generate_series(1, 30000) i";
    run(&cluster.connect(region, "app").await, items).await;
    let digest = "select count(*), sum(hashtext(label || id)) from items";
    let expected = rows(&cluster.connect(region, "app").await, digest).await;

    // The job is filed, the closed database exists, and rows have been copied.
    let steps = [
        "exists (select from meridian_catalog.jobs where description ~ 'NAME')",
        "exists (select from pg_database where datname = 'NAME')",
        "exists (select from meridian_catalog.jobs where description ~ 'NAME' and (rows_done > 0 or state = 'succeeded'))",
    ];
    for (number, step) in steps.into_iter().enumerate() {
        let name = format!("copy_{number}");
        let (creator, watcher) = (cluster.connect(region, "app").await, cluster.connect(region, "app").await);
        let sql = format!("create database {name} template app");
        let creating = tokio::spawn(async move { creator.batch_execute(&sql).await });
        until(&watcher, &format!("select {}", step.replace("NAME", &name)), "t").await;
        cluster.restart();
        creating.abort();

        let is_open = format!("select datallowconn from pg_database where datname = '{name}'");
        crate::cut_off::until(&cluster.connect(region, "app").await, &is_open, "t").await;
        let copy = cluster.connect(region, &name).await;
        assert_eq!(rows(&copy, digest).await, expected, "{step}");
        assert_eq!(rows(&copy, "select nextval('items_id_seq') > 30000").await, "t");
    }
}
