//! Restores that differ from their originals, and what they report. `scripts/backup/disaster.py` has the smaller clusters.

use crate::backends::{session, until};
use crate::backups::{QUICK_LOG, add_site, data_files, job};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

pub const BACKUP: &str = "backup database shop into location vault";

pub fn restore(tables: &str, options: &str) -> String {
    let tables = if tables.is_empty() { String::new() } else { format!("tables ({tables})") };
    format!("restore database shop {tables} from location vault with {options}")
}

/// Runs a statement whose answer must contain all these texts.
pub async fn reports(client: &Client, sql: &str, texts: &[&str]) {
    let answer = rows(client, sql).await;
    for text in texts {
        assert!(answer.contains(text), "{sql} does not report {text}: {answer}");
    }
}

pub async fn shop(demo: &Demo, clauses: &str) -> (Client, Client) {
    let admin = session(demo, 0, "app").await.0;
    run(&admin, &format!("create database shop {clauses}")).await;
    (admin, session(demo, 0, "shop").await.0)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_other_regions_are_restored_without_one_bucket() {
    let (demo, [eu, us, ap]) = (Demo::start(), [(); 3].map(|()| tempfile::tempdir().unwrap()));
    let (admin, shop) =
        shop(&demo, r#"primary region "eu-west" regions "us-east", "ap-south" survive region failure"#).await;
    add_site(&admin, "eu-west", eu.path()).await;
    add_site(&admin, "us-east", us.path()).await;
    add_site(&admin, "ap-south", ap.path()).await;
    run(&shop, r#"create table people (id int primary key, mail text unique) locality regional by row;
        create table eu (id int primary key, person int references people);
        create table ap (id int primary key) locality regional by table in "ap-south";
        create view eastern as select id from people where 'us-east' = meridian_region;
        insert into people (id, mail, meridian_region) values (1, 'a', 'eu-west'), (2, 'b', 'us-east'), (3, 'c', 'ap-south');
        insert into eu values (1, 1), (3, 3); insert into ap values (1)"#).await;
    job(&admin, BACKUP).await;
    std::fs::remove_dir_all(ap.path()).unwrap();
    std::fs::create_dir(ap.path()).unwrap();

    refused(&admin, &restore("", "new_db_name = 'whole'"), "55000", "without_regions = 'ap-south'").await;
    refused(&admin, &restore("eu", "new_db_name = 'x', without_regions = 'mars'"), "22023", "mars").await;
    job(&session(&demo, 2, "app").await.0, &restore("eu", "into_db = 'shop', new_table_name = 'eu2'")).await;
    assert_eq!(rows(&shop, "select count(*) from eu2").await, "2");

    let without = "without_regions = 'ap-south'";
    job(&admin, &restore("people", &format!("into_db = 'shop', new_table_name = 'few', {without}"))).await;
    run(&shop, "insert into few (id, mail, meridian_region) values (3, 'c', 'ap-south')").await;
    refused(&shop, "insert into few values (4, 'b')", "23505", "few_mail_key").await;

    // The lost region has no cells under its new name, and another region takes its old one.
    run(&admin, r#"drop backup location vault for region "us-east""#).await;
    run(&admin, r#"drop backup location vault for region "ap-south""#).await;
    add_site(&admin, "ap-south", us.path()).await;
    let rest = restore(
        "",
        &format!("new_db_name = 'rest', {without}, region_map = 'ap-south=mars, us-east=ap-south'"),
    );
    let differences = [
        r#"tables are empty: "ap""#,
        r#"rows of the omitted regions: "people""#,
        r#"parents lack rows: "eu.eu_person_fkey""#,
        r#"regions are dropped: "ap-south""#,
        "lowered to SURVIVE ZONE FAILURE",
    ];
    let plan = [&differences[..], &["Creates database \"rest\"", "\"ap-south\": up to 2 rows"]].concat();
    reports(&admin, &format!("explain {rest}"), &plan).await;
    reports(&admin, &rest, &differences).await;

    let rest = session(&demo, 1, "rest").await.0;
    assert_eq!(
        rows(&rest, "select id, meridian_region from people order by id").await,
        "1|eu-west\n2|ap-south"
    );
    assert_eq!(rows(&rest, "select * from eastern").await, "2");
    let validate = "alter table eu validate constraint eu_person_fkey";
    refused(&rest, validate, "23503", "").await;
    run(&rest, "insert into ap values (1); insert into people values (3, 'c')").await;
    run(&rest, validate).await;
}

const ORDERS: &str = "create role clerk; create role temp;
    create type mood as enum ('calm', 'cross');
    create domain amount as int check (value > 0);
    create function twice(int) returns int language sql immutable as 'select 2 * $1';
    create table customers (id int primary key);
    create table audit (id int);
    create table orders (id serial primary key, customer int references customers, moods mood[], n amount unique check (twice(n) < 99));
    create table lines (id int references orders);
    create function noted() returns trigger language plpgsql as 'begin insert into audit values (new.id); return new; end';
    create trigger noted after insert on orders for each row execute function noted();
    create view recent as select id from orders;
    create view joined as select * from orders natural join lines;
    grant select on orders to clerk, temp;
    create table parts (id int generated always as identity primary key) partition by hash (id);
    create table parts_all partition of parts for values with (modulus 1, remainder 0);
    create table refs (id int primary key, r regclass, o oid generated always as (r::oid) stored unique, plain oid);
    create table links (r regclass, many regclass[]);
    create index on links ((r::oid));
    create index on links using gin (many);
    insert into customers values (1); insert into orders (customer, moods, n) values (1, '{cross}', 1);
    insert into parts default values; insert into refs values (1, 'refs'); insert into links values ('refs', '{refs}')";

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_restored_beside_and_into_a_live_database() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, "").await;
    add_site(&admin, "", folder.path()).await;
    run(&shop, ORDERS).await;
    job(&admin, BACKUP).await;
    run(&shop, "alter role clerk rename to teller; drop owned by temp; drop role temp").await;

    beside_the_original(&demo, &admin).await;
    into_the_original(&admin, &session(&demo, 1, "shop").await.0).await;

    // Another database gets the types, routines and tables that it lacks.
    job(&admin, &restore("orders", "into_db = 'app'")).await;
    assert_eq!(
        rows(&admin, "insert into orders (moods, n) values ('{calm}', 3); select count(*) from audit").await,
        "3"
    );
    job(&admin, &restore("orders", "into_db = 'app', new_table_name = 'second'")).await;
    assert_eq!(
        rows(&admin, "select moods from orders join second using (moods) order by 1").await,
        "{cross}\n{glad}"
    );

    // A restore that fails at its rows leaves no table. The header of a file names its domicile.
    for file in data_files(folder.path()) {
        if std::fs::read(&file).unwrap()[8..12] != kv::DomicileId::SYSTEM.0.to_be_bytes() {
            std::fs::remove_file(file).unwrap();
        }
    }
    refused(&admin, &restore("customers", "into_db = 'app'"), "XX001", "is missing").await;
    until(&admin, "select count(*) from meridian_catalog.backup_jobs where finished is null", "0").await;
    assert_eq!(rows(&admin, "select to_regclass('customers')").await, "NULL");
}

async fn beside_the_original(demo: &Demo, admin: &Client) {
    let differences = [
        r#"memberships: "temp""#,
        r#"role "clerk" is now called "teller""#,
        r#"further objects are restored: "audit", "recent""#,
        r#"left out: "joined""#,
        "lines.lines_id_fkey",
        "orders.orders_customer_fkey",
        r#"OIDs of the original: "refs.plain""#,
    ];
    reports(admin, &restore("orders, refs, links", "new_db_name = 'part'"), &differences).await;
    let part = session(demo, 0, "part").await.0;
    run(&part, "insert into orders (n) values (2)").await;
    assert_eq!(
        rows(&part, "select count(*), has_table_privilege('teller', 'orders', 'select') from recent").await,
        "2|t"
    );
    assert_eq!(
        rows(&part, "select l.r from refs join links l on l.r::oid = o where many @> '{refs}'").await,
        "refs"
    );
    reports(&part, "check table links", &["links_many_idx"]).await;
    reports(
        admin,
        "verify backup database shop in location vault with level = 'restore'",
        &["equal to the database"],
    )
    .await;
}

async fn into_the_original(admin: &Client, shop: &Client) {
    for (tables, options, code, text) in [
        ("orders", "into_db = 'shop'", "42P07", "new_table_name"),
        ("orders", "into_db = 'nowhere'", "3D000", "nowhere"),
        ("", "into_db = 'shop'", "22023", "TABLES"),
        ("orders, refs", "into_db = 'shop', new_table_name = 'x'", "22023", "one table"),
        ("", "survive = 'meteor'", "22023", "zone or none"),
    ] {
        refused(admin, &restore(tables, options), code, text).await;
    }

    let copy = restore("parts", "into_db = 'shop', new_table_name = 'old'");
    for sql in [format!("explain {copy}"), copy] {
        reports(admin, &sql, &[r#"new names: "old_all", "old_all_pkey", "old_id_seq", "old_pkey""#]).await;
    }
    assert_eq!(
        rows(shop, "drop table parts; insert into old default values; select count(*) from old_all").await,
        "2"
    );

    run(
        shop,
        "drop view recent, joined; alter table orders rename to damaged; alter type mood add value 'glad'",
    )
    .await;
    let orders = restore("orders", "into_db = 'shop'");
    reports(admin, &orders, &[r#"NOT VALID: "orders.orders_customer_fkey""#, "orders_id_seq1"]).await;
    run(shop, "drop table damaged cascade").await;
    run(shop, "insert into orders (moods, n) values ('{glad}', 2)").await;
    assert_eq!(
        rows(shop, "set role teller; select moods from orders order by id; reset role").await,
        "{cross}\n{glad}"
    );
    assert_eq!(rows(shop, "select count(*) from audit").await, "2");
    for (sql, code) in [
        ("insert into orders (n) values (1)", "23505"),
        ("insert into orders (n) values (50)", "23514"),
        ("delete from customers", "23503"),
        ("drop type mood", "2BP01"),
        ("drop function twice", "2BP01"),
    ] {
        refused(shop, sql, code, "").await;
    }
    run(shop, "alter table orders validate constraint orders_customer_fkey").await;

    // The next backup has the ingested rows.
    job(admin, &format!("{BACKUP} with incremental")).await;
    run(shop, "drop table orders; alter domain amount add check (value > 1)").await;
    refused(admin, &orders, "55000", "type \"amount\"").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_undoes_a_later_setval_and_has_the_last_commit_of_a_dropped_database() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, "").await;
    add_site(&admin, "", folder.path()).await;
    run(&shop, "create table t (id serial primary key); create sequence ring maxvalue 10 cycle").await;
    run(&shop, "insert into t values (-1)").await;
    run(&admin, &format!("create backup schedule s for database shop into location vault with {QUICK_LOG}"))
        .await;
    until(&admin, "select last_full is not null from meridian_catalog.backup_status", "t").await;

    run(&shop, "insert into t default values; select nextval('ring')").await;
    let moment = rows(&shop, "select clock_timestamp()").await;
    run(&shop, "select setval('t_id_seq', 2147483647), setval('ring', 9); insert into t values (0)").await;
    job(&admin, &restore("t", "into_db = 'shop', new_table_name = 'grafted'")).await;
    run(&shop, "insert into grafted values (-2)").await;

    // The log's next worker starts after the drop.
    let schedule = rows(&admin, "select job_id from meridian_catalog.backup_schedules").await;
    run(&admin, &format!("pause job {schedule}")).await;
    run(&admin, "drop database shop with (force)").await;
    run(&admin, &format!("resume job {schedule}")).await;
    job(&admin, &restore("", "new_db_name = 'last'")).await;
    let last = session(&demo, 0, "last").await.0;
    assert_eq!(rows(&last, "select id from grafted where id < 0 order by id").await, "-2\n-1");

    run(&admin, "drop backup schedule s").await;
    job(&admin, &format!("restore database shop from location vault as of system time '{moment}'")).await;
    let early = session(&demo, 0, "shop").await.0;
    assert_eq!(
        rows(&early, "insert into t default values returning id < 10000, nextval('ring')").await,
        "t|2"
    );

    job(&admin, BACKUP).await;
    reports(&admin, &format!("explain {}", restore("", "new_db_name = 'x'")), &["older series"]).await;
    refused(&admin, &format!("explain analyze {BACKUP}"), "0A000", "ANALYZE").await;
    refused(&admin, &format!("create role r; set role r; explain {BACKUP}"), "42501", "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_do_not_rely_on_objects_that_were_replaced_or_moved() {
    let (demo, [eu, us]) = (Demo::start(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let (admin, shop) =
        shop(&demo, r#"primary region "eu-west" regions "us-east" placement restricted"#).await;
    add_site(&admin, "eu-west", eu.path()).await;
    add_site(&admin, "us-east", us.path()).await;
    let create = r#"create role guest; grant create on schema public to guest;
        create table readers (who name); create table secrets as select 1 as id;
        alter table secrets enable row level security; grant select on secrets, readers to guest;
        create policy listed on secrets using (current_user in (select who from readers));
        create type vote as enum ('no', 'yes'); create type reply as enum ('yes', 'no');
        create table answers (a vote, b reply);
        create table parent (id int primary key);
        create table child (id int references parent) locality regional by table in "eu-west""#;
    for sql in [create, RENAMED_ROLES, MOVED_SOURCES, SERIALS] {
        run(&shop, sql).await;
    }
    job(&admin, BACKUP).await;
    run(&shop, "drop table secrets, readers, answers, child").await;

    run(&shop, "set role guest; create table readers (who name); insert into readers values ('guest')").await;
    reports(&admin, &restore("secrets", "into_db = 'shop'"), &["readers1"]).await;
    assert_eq!(rows(&shop, "select count(*) from secrets; reset role").await, "0");

    run(&shop, "drop type vote; alter type reply rename to vote").await;
    refused(&admin, &restore("answers", "into_db = 'shop'"), "55000", "type \"vote\"").await;

    after_roles_were_renamed(&admin, &shop).await;
    after_a_source_has_moved(&admin, &shop).await;

    run(&shop, r#"set local meridian.may_export = on; alter database shop set primary region "us-east""#)
        .await;
    reports(&admin, &restore("child", "into_db = 'shop'"), &[r#"left out: "child.child_id_fkey""#]).await;
    after_the_primary_region_has_changed(&admin, &session(&demo, 1, "shop").await.0).await;
}

const RENAMED_ROLES: &str = "create role boss; create role intern; create role auditor;
    create table wages (id int);
    grant select on wages to boss, auditor; grant insert on wages to intern";

async fn after_roles_were_renamed(admin: &Client, shop: &Client) {
    run(shop, "drop table wages; drop role boss, auditor; create role newcomer").await;
    run(shop, "alter role intern rename to boss; alter role newcomer rename to auditor").await;
    let wages = restore("wages", "into_db = 'shop'");
    let differences =
        [r#"role "boss" is now called "boss_dropped_"#, r#"dropped roles of their names: "auditor""#];
    for sql in [&format!("explain {wages}"), &wages] {
        reports(admin, sql, &differences).await;
    }

    // A second restore uses the role that the first one has created.
    job(admin, &format!("{wages}, new_table_name = 'again'")).await;
    let privileges =
        "select has_table_privilege(oid, 'again', 'select'), has_table_privilege(oid, 'again', 'insert')
        from pg_roles where rolname like 'boss%' order by rolname";
    assert_eq!(rows(shop, privileges).await, "f|t\nt|f");
}

const MOVED_SOURCES: &str = "create table source (id int primary key); insert into source values (1);
    create view plain as select id from source;
    create function highest() returns int language plpgsql as 'begin return (select max(id) from source); end';
    create materialized view direct as select id from source;
    create materialized view by_view as select id from plain;
    create materialized view by_function as select highest();
    create materialized view unfilled as select id from source with no data";

async fn after_a_source_has_moved(admin: &Client, shop: &Client) {
    let relocate = r#"alter table source set locality regional by table in "us-east""#;
    run(shop, "drop materialized view direct, by_view, by_function, unfilled").await;
    job(admin, &restore("by_function", "into_db = 'shop'")).await;
    assert_eq!(rows(shop, "select * from by_function").await, "1");
    refused(shop, relocate, "42P16", "by_function").await;

    run(shop, "drop materialized view by_function").await;
    run(shop, relocate).await;
    for view in ["direct", "by_view", "by_function"] {
        refused(admin, &restore(view, "into_db = 'shop'"), "42P16", r#"rows of table "source""#).await;
    }
    job(admin, &restore("unfilled", "into_db = 'shop'")).await;
    assert_eq!(rows(shop, "select count(*) from meridian_catalog.misplaced_views").await, "0");
}

const SERIALS: &str = r#"create table pinned (id serial primary key) locality regional by table in "eu-west";
    create table spread (id int generated always as identity, primary key (meridian_region, id)) locality regional by row;
    insert into pinned default values; insert into spread (meridian_region) values ('eu-west'), ('us-east')"#;

async fn after_the_primary_region_has_changed(admin: &Client, shop: &Client) {
    run(shop, "drop table pinned, spread, wages").await;
    let moved = r#"sequences move to region "us-east": "spread_id_seq""#;
    reports(admin, &restore("pinned, spread", "into_db = 'shop'"), &[moved]).await;
    for (table, count) in [("pinned", "2"), ("spread", "3")] {
        let sql = format!("insert into {table} default values; select count(distinct id) from {table}");
        assert_eq!(rows(shop, &sql).await, count);
    }

    refused(admin, &restore("wages", "into_db = 'shop'"), "55000", r#"restricted to region "eu-west""#).await;

    // A materialized view whose rows are omitted must not pass for an empty result.
    job(admin, &restore("direct", "into_db = 'shop', without_regions = 'eu-west'")).await;
    refused(shop, "select * from direct", "55000", "populated").await;
}
