//! Backups and restores of databases with super regions.

use crate::backends::{session, until};
use crate::backup_chains::{now, until_status};
use crate::backups::{QUICK_LOG, add_site, all_files, job};
use crate::demo::Demo;
use crate::restores::{BACKUP, reports, restore, shop};
use crate::sql::{WarnedClient, refused, rows, run};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use tokio_postgres::Client;

const TWO: &str = r#"values "eu-west", "us-east""#;
const THREE: &str = r#"values "eu-west", "us-east", "ap-south""#;
const PEOPLE: &str =
    "create table people (name text, primary key (meridian_region, name)) locality regional by row;
    create table plain (name text primary key)";
const ROWS: &str = "insert into plain values ('MARK-PRIMARY');
    insert into people (name, meridian_region) values ('MARK-EU', 'eu-west'), ('MARK-US', 'us-east'), ('MARK-AP', 'ap-south')";
const COUNTS: &str = "select (select count(*) from people), count(*) from plain";

/// Creates the database `shop` with the super region `west`, and returns sessions in `app` and in `shop`.
async fn confined_shop(demo: &Demo, members: &str) -> (Client, Client) {
    let (admin, shop) = shop(demo, r#"primary region "eu-west""#).await;
    run(&admin, &format!("alter database shop add super region west {members}")).await;
    run(&admin, r#"alter database shop add region if not exists "ap-south""#).await;
    run(&shop, PEOPLE).await;
    run(&shop, ROWS).await;
    (admin, shop)
}

fn site_for_west(members: &str, folder: &Path) -> String {
    format!(
        "create or replace backup location vault for super region west {members} at 'file://{}'",
        folder.display()
    )
}

async fn start_log(admin: &Client) {
    run(
        admin,
        &format!("create backup schedule always for database shop into location vault with {QUICK_LOG}"),
    )
    .await;
    until_status(admin, "last_full is not null").await;
}

/// Returns the markers that any file of a site contains. docs/internals/backup-format.md has the layout of frames.
fn markers_in(folder: &Path) -> Vec<&'static str> {
    let mut payloads = tempfile::NamedTempFile::new().unwrap();
    for path in all_files(folder) {
        let stored = std::fs::read(path).unwrap();
        let mut frames = &stored[36..];
        while let Some(length) = frames.first_chunk::<4>() {
            let end = 8 + u32::from_be_bytes(*length) as usize;
            payloads.write_all(&frames[8..end]).unwrap();
            frames = &frames[end + 32..];
        }
    }

    let plain = Command::new("zstd").arg("-dc").arg(payloads.path()).output().expect("zstd is installed");
    assert!(plain.status.success());
    let text = String::from_utf8_lossy(&plain.stdout);
    ["AP", "EU", "PRIMARY", "US"].into_iter().filter(|name| text.contains(&format!("MARK-{name}"))).collect()
}

fn formats_in(folder: &Path) -> BTreeSet<u8> {
    all_files(folder).into_iter().map(|path| std::fs::read(path).unwrap()[4]).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn confined_rows_reach_no_site_outside_under_either_placement() {
    let demo = Demo::start();
    let outsider = session(&demo, 2, "app").await.0;
    let (admin, shop) = confined_shop(&demo, TWO).await;
    run(&shop, "analyze").await;

    for placement in ["default", "restricted"] {
        let [default, west, ap] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        run(&admin, &format!("alter database shop placement {placement}")).await;
        add_site(&admin, "", default.path()).await;
        add_site(&admin, "ap-south", ap.path()).await;
        run(&admin, &site_for_west(THREE, west.path())).await;
        refused(&outsider, BACKUP, "55000", "FOR SUPER REGION").await;

        run(&admin, &site_for_west("", west.path())).await;
        job(&outsider, BACKUP).await;
        assert_eq!(markers_in(west.path()), ["EU", "PRIMARY", "US"]);
        assert_eq!(markers_in(ap.path()), ["AP"]);
        assert!(markers_in(default.path()).is_empty());
        assert_eq!(formats_in(default.path()), BTreeSet::from([2]));
        run(&admin, "drop backup location vault").await;
    }

    let folder = tempfile::tempdir().unwrap();
    add_site(&admin, "", folder.path()).await;
    job(&admin, "backup database app into location vault").await;
    assert_eq!(formats_in(folder.path()), BTreeSet::from([1]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_the_border_and_the_rows_of_a_member_without_cells() {
    let (demo, [west, ap]) = (Demo::start(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let outsider = session(&demo, 2, "app").await.0;
    refused(&outsider, &site_for_west("", west.path()), "42704", "no database has").await;
    refused(&outsider, &site_for_west("values mars", west.path()), "42704", "mars").await;
    run(&outsider, &site_for_west(TWO, west.path())).await;
    add_site(&outsider, "ap-south", ap.path()).await;
    let admin = confined_shop(&demo, TWO).await.0;
    job(&admin, BACKUP).await;

    let renamed = restore("", "new_db_name = 'renamed', region_map = 'eu-west=gone'");
    reports(&outsider, &renamed, &["succeeded", "regions have no cells", "\"gone\""]).await;
    assert_eq!(rows(&session(&demo, 1, "renamed").await.0, COUNTS).await, "3|1");
    reports(&admin, "show super regions from database renamed", &["west|{gone,us-east}"]).await;

    let no_member = restore("", "new_db_name = 'x', region_map = 'eu-west=gone, us-east=lost'");
    refused(&admin, &no_member, "42704", "has no cells").await;
    let wider = restore("plain", "into_db = 'renamed', new_table_name = 'again'");
    refused(&admin, &wider, "55000", "would copy them to \"gone\"").await;

    run(&admin, "drop backup location vault for super region west").await;
    job(&admin, &restore("", "new_db_name = 'rest', without_regions = 'eu-west, us-east'")).await;
    assert_eq!(rows(&session(&demo, 2, "rest").await.0, COUNTS).await, "1|0");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_a_restore_and_a_clone_go_on_without_the_home_region() {
    let (demo, west) = (Demo::start(), tempfile::tempdir().unwrap());
    confined_shop(&demo, &format!("{THREE} survive region failure")).await;
    let (admin, shop) = (session(&demo, 1, "app").await.0, session(&demo, 1, "shop").await.0);
    run(&admin, &site_for_west("", west.path())).await;
    start_log(&admin).await;

    run(&admin, "select meridian_inject_fault('crash', 'eu-west', '1 hour')").await;
    let insert = "insert into plain values ('later') on conflict do nothing; select count(*) from plain";
    crate::cut_off::until(&shop, insert, "2").await;
    let written = now(&shop).await;
    until_status(&admin, &format!("last_restorable > '{written}'")).await;

    reports(&admin, &restore("", "new_db_name = 'again'"), &["succeeded", "\"eu-west\""]).await;
    until(&session(&demo, 2, "again").await.0, COUNTS, "3|2").await;
    run(&admin, "create database copy template shop").await;
    until(&session(&demo, 2, "copy").await.0, COUNTS, "3|2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_leaves_once_the_sites_allow_it() {
    let (demo, [west, ap]) = (Demo::start(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let (admin, shop) = confined_shop(&demo, THREE).await;
    run(&shop, "create table mails (mail text primary key) locality regional by row").await;
    run(&admin, &site_for_west("", west.path())).await;
    start_log(&admin).await;
    let early = rows(&admin, "select last_full from meridian_catalog.backup_status").await;
    run(&shop, "drop table mails").await;

    let leave = format!("alter database shop alter super region west {TWO}");
    let (sender, notices) = std::sync::mpsc::channel();
    let hear = move |notice: tokio_postgres::error::DbError| drop(sender.send(notice.message().to_owned()));
    let listener = workload::postgres::connect_and_hear(&demo.url, hear).await.unwrap();
    refused(&listener, &leave, "55000", "would divide").await;
    assert_eq!(notices.try_iter().find(|notice| notice.contains("may now be stored")), None);

    run(&admin, &site_for_west(TWO, west.path())).await;
    refused(&admin, &leave, "55000", "no site for region \"ap-south\"").await;
    reports(&admin, "show super regions from database shop", &["{ap-south,eu-west,us-east}"]).await;

    add_site(&admin, "ap-south", ap.path()).await;
    let warnings = WarnedClient::connect(&demo.url).await.warnings_of(&leave).await;
    assert!(warnings.contains("until they are deleted: \"shop/ap-south\""), "{warnings}");
    let left = now(&admin).await;
    until_status(&admin, &format!("last_restorable > '{left}'")).await;

    let verify = format!(
        "verify backup database shop in location vault as of system time '{early}' with level = 'restore'"
    );
    reports(&admin, &verify, &["not restored", "wider borders"]).await;

    // The key of this table was checked in all regions, which the new border forbids.
    let mails = format!(
        "restore database shop tables (mails) from location vault as of system time '{early}' with into_db = 'shop'"
    );
    refused(&admin, &mails, "42P16", "mails").await;
    job(&admin, &restore("people", "into_db = 'shop', new_table_name = 'again'")).await;
    assert_eq!(rows(&shop, "select count(*) from again").await, "3");
}
