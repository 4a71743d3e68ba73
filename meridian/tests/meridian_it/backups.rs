//! The statements of backup, over folders. `scripts/backup` has the kills and the failing buckets.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::sql::{refused, rows, run, table};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use tokio_postgres::Client;

/// Options of a schedule. By default, a second full backup would begin in a test that runs at midnight.
pub const QUICK_LOG: &str = "log_every = '1 s', full = '@every 24 h'";

/// The row of a job.
pub struct Done {
    pub id: String,
    pub kind: String,
    pub moment: String,
    pub rows: u64,
    pub detail: String,
}

pub async fn job(client: &Client, sql: &str) -> Done {
    let row = table(client, sql).await.pop().expect("a row");
    let [id, state, kind, _, moment, rows, _, detail] = <[String; 8]>::try_from(row).expect("eight columns");
    assert_eq!(state, "succeeded", "{sql}");
    Done { id, kind, moment, rows: rows.parse().expect("a number"), detail }
}

/// Gives the location `vault` a site; an empty region means the default site.
pub async fn add_site(client: &Client, region: &str, folder: &Path) {
    let whose = if region.is_empty() { String::new() } else { format!("for region \"{region}\"") };
    run(client, &format!("create backup location vault {whose} at 'file://{}'", folder.display())).await;
}

pub fn all_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            files.extend(all_files(&path));
        } else {
            files.push(path);
        }
    }
    files
}

pub fn data_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = all_files(folder);
    files.retain(|path| path.extension().is_some_and(|extension| extension == "data"));
    files
}

const SHOP: &str = "create type mood as enum ('calm', 'cross');
    create table customers (id serial primary key, name text not null unique, moods mood[]);
    create table orders (id int generated always as identity primary key, customer int references customers, note text);
    create table scrap (id int primary key);
    create view busy as select customer, count(*) as orders from orders group by customer;
    grant select on busy to clerk";
const ROWS: &str = "insert into customers (name, moods) values ('Ada', '{calm,cross}'), ('Bo', null);
    insert into orders (customer, note) select 1 + i % 2, md5(i::text) from generate_series(1, 2000) i;
    insert into scrap values (1)";

/// A session in `app`, and one in the new database `shop`.
async fn shop(demo: &Demo, folder: &Path) -> (Client, Client) {
    let admin = session(demo, 0, "app").await.0;
    run(&admin, "create role clerk").await;
    run(&admin, "create database shop").await;
    add_site(&admin, "", folder).await;

    let shop = session(demo, 0, "shop").await.0;
    run(&shop, SHOP).await;
    run(&shop, ROWS).await;
    (admin, shop)
}

/// Definitions and rows, without any OID.
async fn picture(client: &Client) -> Vec<String> {
    let mut picture = Vec::new();
    for sql in [
        "select relname, relkind, relacl from pg_class where relnamespace = 'public'::regnamespace order by 1",
        "select conname, pg_get_constraintdef(oid) from pg_constraint where connamespace = 'public'::regnamespace order by 1",
        "select * from customers order by id",
        "select count(*), md5(string_agg(id || note, '' order by id)) from orders",
        "select id from orders where note = 'changed'",
        "select * from busy order by 1",
    ] {
        picture.push(rows(client, sql).await);
    }
    picture
}

#[tokio::test(flavor = "multi_thread")]
async fn full_and_incremental_backups_give_their_moments_back() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, folder.path()).await;
    let first = job(&admin, "backup database shop into location vault with incremental").await;
    assert_eq!(first.kind, "full", "it had nothing to build on");
    let early = picture(&shop).await;

    run(
        &shop,
        "update orders set note = 'changed' where id = 7; delete from orders where id between 100 and 110",
    )
    .await;
    let small = job(&admin, "backup database shop into location vault with incremental").await;
    assert!(small.kind == "incremental" && small.rows * 10 < first.rows, "{} of {}", small.rows, first.rows);

    // The entries of a new index are ingested, and no reader of changes sees them.
    run(&shop, "create index on orders (note)").await;
    run(&shop, "drop table scrap").await;
    run(&shop, "insert into customers (name, moods) values ('Cy', '{cross}')").await;
    let labelled = "backup database shop into location vault with incremental, label = 'third'";
    let third = job(&admin, labelled).await;
    let late = picture(&shop).await;
    run(&shop, "delete from orders").await;
    assert_eq!(job(&admin, labelled).await.id, third.id);

    let listed = table(&admin, "show backups in location vault").await;
    let listed: Vec<[&str; 3]> = listed.iter().map(|row| [&*row[0], &*row[2], &*row[4]]).collect();
    assert_eq!(
        listed,
        [&first, &small, &third].map(|done| ["shop", done.kind.as_str(), done.moment.as_str()])
    );

    let from = "from location vault";
    job(
        &admin,
        &format!(
            "restore database shop {from} as of system time '{}' with new_db_name = 'early'",
            first.moment
        ),
    )
    .await;
    assert_eq!(picture(&session(&demo, 1, "early").await.0).await, early);
    job(&admin, &format!("restore database shop {from} with new_db_name = 'late'")).await;
    let restored = session(&demo, 2, "late").await.0;
    assert_eq!(picture(&restored).await, late);

    assert_eq!(rows(&restored, "insert into orders (customer) values (3) returning id > 2000").await, "t");
    refused(&restored, "insert into orders (customer) values (999)", "23503", "").await;
    refused(&restored, "insert into customers (name) values ('Ada')", "23505", "").await;
    refused(&restored, "set role clerk; select * from orders", "42501", "").await;
    assert_eq!(rows(&shop, "select count(*) from orders").await, "0", "the original shares nothing with it");

    job(&admin, &format!("restore database shop tables (customers) {from} with new_db_name = 'part'")).await;
    let part = session(&demo, 0, "part").await.0;
    assert_eq!(rows(&part, "select count(*), to_regclass('orders') from customers").await, "3|NULL");

    let verified = job(&admin, "verify backup database shop in location vault with level = 'restore'").await;
    assert!(verified.detail.contains("equal to the database"), "{}", verified.detail);
    until(&admin, "select count(*) from pg_database where datname like 'meridian_verify%'", "0").await;
    let status = "select first_restorable, last_restorable, verify_level from meridian_catalog.backup_status";
    assert_eq!(rows(&admin, status).await, format!("{}|{}|restore", first.moment, third.moment));
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_and_damage_are_named_and_leave_nothing_behind() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, _) = shop(&demo, folder.path()).await;
    let backup = "backup database shop into location vault";
    let restore = "restore database shop from location vault with new_db_name = 'again'";
    let verify = "verify backup database shop in location vault";
    refused(&admin, restore, "58P01", "has no backup").await;
    job(&admin, backup).await;

    for (sql, code, text) in [
        ("backup database nowhere into location vault", "3D000", "nowhere"),
        ("backup database shop into location nowhere", "42704", "nowhere"),
        ("backup database shop into location vault with colour = 'red'", "22023", "colour"),
        ("restore database shop from location vault", "42P04", "new_db_name"),
        (
            "restore database shop from location vault as of system time '-1h' with new_db_name = 'again'",
            "55000",
            "first moment",
        ),
        ("verify backup cluster in location vault with level = 'restore'", "0A000", "whole cluster"),
        ("create backup location vault at 'file:///elsewhere'", "42710", "already exists"),
        ("create backup location vault for region mars at 'file:///elsewhere'", "42704", "mars"),
        (
            "create backup schedule s for cluster into location vault with full = '61 * * * *'",
            "22023",
            "full",
        ),
        ("set role clerk; backup database shop into location vault", "42501", ""),
        ("set role clerk; show backups in location vault", "42501", ""),
    ] {
        refused(&admin, sql, code, text).await;
    }
    refused(&admin, &format!("begin; {backup}"), "25001", "transaction block").await;
    run(&admin, "rollback").await;

    let seen = "select (select count(*) from meridian_catalog.backup_locations), count(*) > 0 from meridian_catalog.backup_jobs";
    assert_eq!(rows(&admin, seen).await, "1|t");
    assert_eq!(rows(&admin, &format!("set role clerk; {seen}; reset role")).await, "0|f");

    let largest =
        data_files(folder.path()).into_iter().max_by_key(|path| path.metadata().unwrap().len()).unwrap();
    let (name, whole) = (largest.file_name().unwrap().to_str().unwrap(), std::fs::read(&largest).unwrap());
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    std::fs::write(&largest, damaged).unwrap();
    for sql in [verify, restore] {
        refused(&admin, sql, "XX001", &format!("{name} is damaged")).await;
    }
    std::fs::remove_file(&largest).unwrap();
    refused(&admin, verify, "XX001", &format!("{name} is missing")).await;
    until(&admin, "select count(*) from pg_database where datname = 'again'", "0").await;
    let failing = "select verify_error is not null from meridian_catalog.backup_status";
    until(&admin, failing, "t").await;

    std::fs::write(&largest, whole).unwrap();
    job(&admin, &format!("{verify} with level = 'decode'")).await;
    assert_eq!(rows(&admin, failing).await, "f");
    job(&admin, restore).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_builds_on_one_that_was_made_while_there_was_no_sequence() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, folder.path()).await;
    let backup = "backup database shop into location vault";
    job(&admin, backup).await;

    run(&shop, "drop table customers, orders cascade").await;
    let between = rows(&shop, "select clock_timestamp()").await;
    run(&shop, "create table notes (id serial primary key)").await;
    run(&shop, "insert into notes default values").await;
    job(&admin, &format!("{backup} with incremental")).await;
    job(&admin, &format!("{backup} as of system time '{between}'")).await;

    job(&admin, "restore database shop from location vault with new_db_name = 'again'").await;
    let again = session(&demo, 0, "again").await.0;
    assert_eq!(rows(&again, "insert into notes default values returning id > 1").await, "t");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_passes_a_prepared_transaction_and_the_next_has_its_rows() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, folder.path()).await;
    let backup = "backup database shop into location vault with incremental";
    run(&shop, "begin; insert into scrap values (2); prepare transaction 'open'").await;
    job(&admin, backup).await;

    run(&shop, "commit prepared 'open'").await;
    let next = job(&admin, backup).await;
    assert_eq!((next.kind.as_str(), next.rows), ("incremental", 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_passes_large_new_indexes_without_a_copy_and_a_restore_builds_them() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let (admin, shop) = shop(&demo, folder.path()).await;
    run(&shop, "create table wide (id int primary key, body text)").await;
    let body = "(select string_agg(md5(i || '/' || j), '') from generate_series(1, 20) j)";
    run(&shop, &format!("insert into wide select i, {body} from generate_series(1, 2000) i")).await;

    run(&admin, &format!("create backup schedule s for database shop into location vault with {QUICK_LOG}"))
        .await;
    let status = |test: &str| format!("select {test} from meridian_catalog.backup_status");
    until(&admin, &status("last_full is not null"), "t").await;
    let bytes = || data_bytes(folder.path());
    let full_bytes = bytes();

    run(&shop, "create unique index wide_body on wide (body)").await;
    run(&shop, "create index wide_upper on wide (upper(body)) where id > 10").await;
    run(&shop, "update wide set body = 'changed' where id = 77; delete from wide where id = 78").await;
    let moment = rows(&shop, "select clock_timestamp()").await;
    until(&admin, &status(&format!("last_restorable > '{moment}' and error is null")), "t").await;
    assert!(bytes() - full_bytes < full_bytes / 4, "{} after {full_bytes}", bytes());

    job(&admin, "restore database shop from location vault with new_db_name = 'again'").await;
    let again = session(&demo, 1, "again").await.0;
    let checked = rows(&shop, "check table wide").await;
    assert!(checked.contains("wide_body") && checked.contains("wide_upper"), "{checked}");
    assert_eq!(rows(&again, "check table wide").await, checked);
    refused(&again, "insert into wide values (0, 'changed')", "23505", "wide_body").await;

    let verified = job(&admin, "verify backup database shop in location vault with level = 'restore'").await;
    assert!(verified.detail.contains("equal to the database"), "{}", verified.detail);
}

fn data_bytes(folder: &Path) -> u64 {
    data_files(folder).iter().map(|path| path.metadata().unwrap().len()).sum()
}

/// Returns the present moment, once the log has passed it.
async fn logged_moment(admin: &Client) -> String {
    let moment = rows(admin, "select clock_timestamp()").await;
    let passed =
        format!("select last_restorable > '{moment}' and error is null from meridian_catalog.backup_status");
    until(admin, &passed, "t").await;
    moment
}

#[tokio::test(flavor = "multi_thread")]
async fn rewritten_and_restored_rows_are_in_the_bucket_before_clients_see_them() {
    let (demo, folder) = (Demo::start(), tempfile::tempdir().unwrap());
    let admin = session(&demo, 0, "app").await.0;
    run(&admin, "create database shop").await;
    add_site(&admin, "", folder.path()).await;
    let shop = session(&demo, 0, "shop").await.0;
    run(&shop, "create table wide (id int not null, body text)").await;
    let body = "(select string_agg(md5(i || '/' || j), '') from generate_series(1, 5) j)";
    run(&shop, &format!("insert into wide select i, {body} from generate_series(1, 1500) i")).await;

    run(&admin, &format!("create backup schedule s for cluster into location vault with {QUICK_LOG}")).await;
    until(&admin, "select last_full is not null from meridian_catalog.backup_status", "t").await;
    let table_bytes = data_bytes(folder.path());

    let (picture, mut seen) =
        ("select count(*), md5(string_agg(id || body, '' order by id)) from wide", Vec::new());
    for (id, change) in [
        (1, "alter table wide add primary key (id)"),
        (2, "alter table wide alter column body type text using upper(body)"),
    ] {
        let before = data_bytes(folder.path());
        run(&shop, change).await;
        let at_switch = data_bytes(folder.path());
        run(&shop, &format!("update wide set body = 'changed' where id = {id}")).await;
        seen.push((logged_moment(&admin).await, rows(&shop, picture).await));

        let (ahead, behind) = (at_switch - before, data_bytes(folder.path()) - at_switch);
        assert!(
            ahead > table_bytes / 2 && behind < table_bytes / 4,
            "{change}: {ahead} and {behind} of {table_bytes}"
        );
    }

    for (number, (moment, expected)) in seen.iter().enumerate() {
        let as_of = format!("as of system time '{moment}' with new_db_name = 'again{number}'");
        job(&admin, &format!("restore database shop from location vault {as_of}")).await;
        assert_eq!(rows(&session(&demo, 1, &format!("again{number}")).await.0, picture).await, *expected);
    }
    let at_opening = data_bytes(folder.path());
    logged_moment(&admin).await;
    assert!(data_bytes(folder.path()) - at_opening < table_bytes / 4);

    job(&admin, "restore database again1 from location vault with new_db_name = 'third'").await;
    assert_eq!(rows(&session(&demo, 2, "third").await.0, picture).await, seen[1].1);
}

/// From the headers of the data files.
fn domiciles_in(folder: &Path) -> BTreeSet<Vec<u8>> {
    data_files(folder).into_iter().map(|path| std::fs::read(path).unwrap()[8..12].to_vec()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_region_logs_into_its_own_folder_and_another_cluster_restores_any_moment() {
    let (demo, eu, us) = (Demo::start(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let admin = session(&demo, 2, "app").await.0;
    run(&admin, "create role staff; create role clerk login in role staff").await;
    run(&admin, r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (in_eu, in_us) = (session(&demo, 0, "shop").await.0, session(&demo, 1, "shop").await.0);
    run(&in_eu, "create table people (id int, primary key (meridian_region, id)) locality regional by row")
        .await;
    run(&in_eu, "insert into people (id) values (1)").await;
    run(&in_us, "insert into people (id) values (2)").await;

    add_site(&admin, "eu-west", eu.path()).await;
    refused(&admin, "backup database shop into location vault", "55000", "no site for region \"us-east\"")
        .await;
    add_site(&admin, "us-east", us.path()).await;
    run(&admin, &format!("create backup schedule always for cluster into location vault with {QUICK_LOG}"))
        .await;
    let status =
        |test: &str| format!("select {test} from meridian_catalog.backup_status where schedule = 'always'");
    until(&admin, &status("last_full is not null"), "t").await;
    for without_site in [
        r#"alter database shop add region "ap-south""#,
        r#"create database far primary region "ap-south" placement restricted"#,
    ] {
        refused(&admin, without_site, "55000", "backup schedule \"always\" would stop").await;
    }
    run(&admin, r#"create database near primary region "us-east" placement restricted"#).await;

    run(&in_us, "insert into people (id) values (3)").await;
    run(&in_eu, "update people set id = 4 where meridian_region = 'eu-west'").await;
    let before = rows(&in_eu, "select clock_timestamp()").await;
    run(&in_eu, "drop table people").await;
    let after = rows(&in_eu, "select clock_timestamp()").await;
    until(&admin, &status(&format!("last_restorable > '{after}' and error is null")), "t").await;

    refused(&admin, "drop backup location vault", "2BP01", "always").await;
    run(&admin, "drop backup schedule always").await;
    until(&admin, "select count(*) from meridian_catalog.backup_schedules", "0").await;
    drop(demo);

    let (of_eu, of_us) = (domiciles_in(eu.path()), domiciles_in(us.path()));
    assert!(of_eu.len() > 1 && of_us.len() > 1, "{of_eu:?} {of_us:?}");
    assert_eq!(of_eu.intersection(&of_us).count(), 1, "they share the catalog alone: {of_eu:?} {of_us:?}");

    // The regions change places.
    let other = Demo::start();
    let admin = session(&other, 0, "app").await.0;
    add_site(&admin, "us-east", eu.path()).await;
    add_site(&admin, "eu-west", us.path()).await;
    // At the newest moment the table is gone, so the folders may hold nothing that tells them apart.
    for start in ["restore cluster from", "verify backup database shop in"] {
        let sql = format!("{start} location vault as of system time '{before}'");
        refused(&admin, &sql, "55000", "holds the rows of region").await;
    }
    let swapped = "region_map = 'eu-west=us-east, us-east=eu-west'";
    let restore = format!("restore cluster from location vault as of system time '{before}' with {swapped}");
    job(&admin, &restore).await;
    let shop = session(&other, 0, "shop").await.0;
    assert_eq!(
        rows(&shop, "select id, meridian_region from people order by id").await,
        "2|eu-west\n3|eu-west\n4|us-east"
    );
    let clerk =
        "select rolcanlogin, pg_has_role('clerk', 'staff', 'member') from pg_roles where rolname = 'clerk'";
    assert_eq!(rows(&admin, clerk).await, "t|t");
    refused(&admin, &restore, "42P04", "skip_existing").await;

    job(&admin, &format!("restore database shop from location vault with new_db_name = 'newest', {swapped}"))
        .await;
    assert_eq!(rows(&session(&other, 1, "newest").await.0, "select to_regclass('people')").await, "NULL");
}
