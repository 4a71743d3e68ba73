//! Chains of backups through lost files and changes of regions, their events, and their deletion. `scripts/backup/repair.py` has repairs.

use crate::attempts::listener;
use crate::backends::{session, until};
use crate::backups::{QUICK_LOG, add_site, data_files, job};
use crate::demo::Demo;
use crate::sql::{refused, rows, run, table};
use std::fs;
use std::path::Path;
use tokio_postgres::Client;

const BACKUP: &str = "backup database shop into location vault";
const INCREMENTAL: &str = "backup database shop into location vault with incremental";
const VERIFY: &str = "verify backup database shop in location vault";
const EVENTS: &str = "show backup events for database shop in location vault";

async fn status(admin: &Client, columns: &str) -> String {
    rows(admin, &format!("select {columns} from meridian_catalog.backup_status")).await
}

/// The log takes seconds, so this polls slowly.
pub async fn until_status(admin: &Client, condition: &str) {
    let shown = format!("case when {condition} then 'reached' else s::text end");
    until(admin, &format!("select {shown} from pg_sleep(0.2), meridian_catalog.backup_status s"), "reached")
        .await;
}

pub async fn now(client: &Client) -> String {
    rows(client, "select clock_timestamp()").await
}

/// Writes a key file with one key for each letter.
fn write_keys(file: &Path, letters: &str) {
    let lines: Vec<String> = letters.chars().map(|letter| letter.to_string().repeat(64)).collect();
    fs::write(file.with_extension("new"), lines.join("\n")).unwrap();
    fs::rename(file.with_extension("new"), file).unwrap();
}

fn encrypted(folder: &Path, key_file: &Path) -> String {
    format!("at 'file://{}' with key_file = '{}'", folder.display(), key_file.display())
}

async fn assert_explains(client: &Client, statement: &str, text: &str) {
    let lines = rows(client, &format!("explain {statement}")).await;
    assert!(lines.contains(text), "{statement}: {lines}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_backup_builds_on_unreadable_ones_and_an_unused_series_can_be_dropped() {
    let (demo, home) = (Demo::start(), tempfile::tempdir().unwrap());
    let [folder, away, key_file] = ["bucket", "away", "key"].map(|name| home.path().join(name));
    let admin = session(&demo, 0, "app").await.0;
    write_keys(&key_file, "a");
    run(&admin, "create role clerk").await;
    run(&admin, "create database shop").await;
    run(&admin, &format!("create backup location vault {}", encrypted(&folder, &key_file))).await;
    let shop = session(&demo, 1, "shop").await.0;
    run(&shop, "create table t (id int primary key); insert into t select generate_series(1, 200)").await;

    assert_explains(&admin, INCREMENTAL, "full backup, because there is no earlier one").await;
    assert_explains(&admin, BACKUP, "bucket, encrypted").await;
    assert!(!folder.exists());
    let first = job(&admin, BACKUP).await;
    run(&shop, "delete from t where id > 50").await;
    assert_eq!(job(&admin, INCREMENTAL).await.kind, "incremental");
    assert_eq!(table(&admin, EVENTS).await[0][1..6], ["shop", "delete", "public.t", "150", &first.moment]);

    let becomes_full = async |reason: &str| {
        let done = job(&admin, INCREMENTAL).await;
        assert!(done.kind == "full" && done.detail.contains(reason), "{}: {}", done.kind, done.detail);
        assert_eq!(status(&admin, "last_restorable, error").await, format!("{}|NULL", done.moment));
    };
    let newest_file = || data_files(&folder).into_iter().max().unwrap();
    fs::remove_file(newest_file()).unwrap();
    becomes_full("is missing").await;

    // Only a verification or a restore reads the contents of a file.
    for reader in [VERIFY, "restore database shop from location vault with new_db_name = 'again'"] {
        data_files(&folder).iter().for_each(|file| fs::write(file, "damaged").unwrap());
        refused(&admin, reader, "XX001", "damaged").await;
        until_status(&admin, "last_restorable is null and error like 'a full backup is needed%'").await;
        becomes_full("damaged").await;
    }

    write_keys(&key_file, "b");
    becomes_full("needs the key").await;
    write_keys(&key_file, "c");
    refused(&admin, VERIFY, "XX001", "no earlier moment is whole").await;
    write_keys(&key_file, "b");

    let series = status(&admin, "series").await;
    let drop_series = format!("drop backup series '{series}' in location vault");
    fs::rename(&folder, &away).unwrap();
    for sql in [INCREMENTAL, &drop_series] {
        until(&admin, "select count(*) from meridian_catalog.backup_jobs where finished is null", "0").await;
        refused(&admin, sql, "58P01", "has vanished").await;
    }
    assert!(!folder.exists());
    fs::rename(&away, &folder).unwrap();

    run(&admin, "create backup schedule s for database shop into location vault with paused").await;
    run(&admin, &format!("create backup location alias at 'file://{}'", folder.display())).await;
    let through_alias = drop_series.replace("vault", "alias");
    for (sql, code, text) in [
        (drop_series.as_str(), "55006", "schedule \"s\""),
        (&through_alias, "55006", "schedule \"s\""),
        (&format!("{drop_series} before"), "42601", ""),
        (&format!("set role clerk; {drop_series}"), "42501", ""),
        (&format!("set role clerk; {EVENTS}"), "42501", ""),
        (&format!("{EVENTS} with min_rows = 'many'"), "22023", "min_rows"),
        ("drop backup series '' in location vault", "22023", "series"),
        ("drop backup series '../bucket' in location vault", "22023", "series"),
        ("drop backup series '..' in location vault", "22023", "series"),
        ("drop backup series '.' in location vault", "22023", "series"),
        (&drop_series.replace(&series, &format!("{series}/roots")), "22023", "series"),
        (&drop_series.replace(&series, &series[..8]), "42704", "has no series"),
    ] {
        refused(&admin, sql, code, text).await;
    }
    run(&admin, "drop backup schedule s").await;

    // Without the key, the series might be another cluster's.
    refused(&admin, &through_alias, "55006", "force").await;
    let file = newest_file();
    job(&admin, &format!("{through_alias} with force")).await;
    assert_eq!((status(&admin, "count(*)").await.as_str(), data_files(&folder).len()), ("0", 0));

    // An interrupted deletion leaves layers without a root.
    fs::write(&file, "left").unwrap();
    job(&admin, &drop_series).await;
    assert!(!file.exists());
    job(&admin, &drop_series.replace("series", "series if exists")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_has_no_hole_at_changes_of_regions_and_notices_a_lost_folder_or_key() {
    let (demo, home) = (Demo::start(), tempfile::tempdir().unwrap());
    let [eu, us, away, key_file] = ["eu", "us", "away", "key"].map(|name| home.path().join(name));
    let admin = session(&demo, 1, "app").await.0;
    write_keys(&key_file, "a");
    run(&admin, r#"create database shop primary region "eu-west" placement restricted"#).await;
    run(&admin, &format!("create backup location vault for region 'eu-west' {}", encrypted(&eu, &key_file)))
        .await;
    let shop = session(&demo, 0, "shop").await.0;
    run(&shop, "create table t (id int primary key, v int unique, w int)").await;
    run(&shop, "insert into t select i, i from generate_series(1, 300) i").await;
    run(&admin, &format!("create backup schedule s for database shop into location vault with {QUICK_LOG}"))
        .await;
    until_status(&admin, "last_full is not null").await;
    let first = status(&admin, "first_restorable").await;

    let add = r#"alter database shop add region "us-east""#;
    refused(&admin, add, "55000", "would stop: backup location \"vault\" has no site for region").await;
    refused(&admin, &format!("explain {add}"), "55000", "would stop").await;
    let before_add = now(&admin).await;

    // The log waits until the folder behind the link exists.
    std::os::unix::fs::symlink(&us, home.path().join("mount")).unwrap();
    add_site(&admin, "us-east", &home.path().join("mount")).await;
    run(&admin, add).await;
    // EXPLAIN ANALYZE turns the buffered writes into intents.
    run(&shop, "begin; delete from t where id > 150; explain analyze select 1; commit").await;
    run(&shop, "create table r (id int, primary key (meridian_region, id)) locality regional by row").await;
    for client in [&shop, &session(&demo, 1, "shop").await.0] {
        run(client, "insert into r (id) select generate_series(1, 60)").await;
    }
    for sql in [
        "truncate r",
        "drop table r",
        "alter table t drop column w",
        "create temp table x (a int)",
        "drop table x",
    ] {
        run(&shop, sql).await;
    }
    until_status(&admin, "error is not null").await;
    fs::create_dir(&us).unwrap();

    let (set_primary, drop_region) = (
        r#"alter database shop set primary region "us-east""#,
        r#"alter database shop drop region "eu-west""#,
    );
    assert_explains(&admin, set_primary, "must take a full backup").await;
    let before_move = now(&admin).await;
    run(&admin, &format!("set local meridian.may_export = on; {set_primary}")).await;
    run(&shop, "delete from t where id > 140").await;
    assert_explains(&admin, drop_region, "for earlier moments").await;
    run(&admin, drop_region).await;
    let after_move = now(&admin).await;
    until_status(&admin, &format!("last_restorable > '{after_move}' and error is null")).await;

    let events = table(&admin, EVENTS).await;
    let listed: Vec<String> = events.iter().map(|row| row[2..5].join("|")).collect();
    let wanted = [
        "delete|public.t|150",
        "delete|public.r|120",
        "drop table|public.r|NULL",
        "drop column|public.t.w|NULL",
    ];
    assert_eq!(listed, wanted);
    assert_eq!(table(&admin, &format!("{EVENTS} with min_rows = 1")).await.len(), 5);
    assert_eq!(table(&admin, &format!("{EVENTS} as of system time '{}'", events[0][0])).await.len(), 1);

    fs::rename(&us, &away).unwrap();
    until_status(&admin, "last_restorable is null and error like '%has vanished%'").await;
    fs::rename(&away, &us).unwrap();
    until_status(&admin, "last_restorable > last_full and error is null").await;
    let mut logs = table(&shop, "show backups in location vault").await;
    logs.retain(|row| row[2] == "log");
    assert_eq!((logs.len(), &logs[0][3]), (1, &first), "{logs:?}");
    assert_eq!(status(&admin, "first_restorable").await, first);

    write_keys(&key_file, "b");
    until_status(&admin, &format!("first_restorable > '{after_move}' and last_restorable > last_full")).await;
    job(&admin, VERIFY).await;
    write_keys(&key_file, "ba");

    run(&admin, "drop backup schedule s").await;
    let moments = [(&before_add, "300"), (&events[0][5], "300"), (&before_move, "150"), (&after_move, "140")];
    for (number, (moment, count)) in moments.into_iter().enumerate() {
        let options = format!("as of system time '{moment}' with new_db_name = 'again{number}'");
        job(&admin, &format!("restore database shop from location vault {options}")).await;
        let again = session(&demo, 1, &format!("again{number}")).await.0;
        assert_eq!(rows(&again, "select count(*) from t").await, count, "{moment}");
    }

    until(&admin, "select count(*) from meridian_catalog.backup_jobs where finished is null", "0").await;
    job(&admin, &format!("drop backup series '{}' in location vault", events[0][6])).await;
    assert_eq!(data_files(home.path()).len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_restores_either_side_of_a_large_truncate_and_does_not_repeat_a_large_value() {
    let (demo, home) = (Demo::start(), tempfile::tempdir().unwrap());
    let admin = session(&demo, 0, "app").await.0;
    run(&admin, "create database shop").await;
    run(&admin, &format!("create backup location vault at 'file://{}'", home.path().display())).await;
    let shop = session(&demo, 0, "shop").await.0;
    run(&shop, "create table t (id int primary key, v int unique)").await;
    run(&shop, "create table docs (id int primary key, views int, body bytea, likes int)").await;
    let body = "(select string_agg(sha256(i::text::bytea), '' order by i) from generate_series(1, 10000) i)";
    run(&shop, &format!("insert into docs values (1, 0, {body}, 0)")).await;
    run(&admin, &format!("create backup schedule s for database shop into location vault with {QUICK_LOG}"))
        .await;
    until_status(&admin, "last_full is not null").await;

    let count_up = "do $$ begin for i in 1..20 loop update docs set views = views + 1, likes = likes + 2; commit; end loop; end $$";
    run(&shop, count_up).await;
    run(&shop, "insert into t select i, i from generate_series(1, 1001) i").await;
    run(&shop, "insert into t values (0, 0); truncate t; insert into t values (1, 2)").await;
    run(&shop, "insert into t values (2, 1)").await;
    run(&shop, count_up).await;
    let after = now(&shop).await;
    until_status(&admin, &format!("last_restorable > '{after}'")).await;
    run(&admin, "drop backup schedule s").await;

    let events = table(&admin, EVENTS).await;
    let listed: Vec<String> = events.iter().map(|row| row[2..5].join("|")).collect();
    assert_eq!(listed, ["truncate|public.t|NULL"]);
    for (name, moment, wanted) in [("early", &events[0][5], "1001|20|40|t"), ("late", &after, "2|40|80|t")] {
        let options = format!("as of system time '{moment}' with new_db_name = '{name}'");
        job(&admin, &format!("restore database shop from location vault {options}")).await;
        let restored = format!("select (select count(*) from t), views, likes, body = {body} from docs");
        assert_eq!(rows(&session(&demo, 0, name).await.0, &restored).await, wanted);
    }

    // Each file may have the body of 320,000 bytes once.
    let sizes: Vec<u64> = data_files(home.path()).iter().map(|file| file.metadata().unwrap().len()).collect();
    assert!(sizes.iter().all(|bytes| *bytes < 2 * 320_000), "{sizes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_backup_into_other_sites_leaves_the_log_restorable() {
    let (demo, [default, eu]) = (Demo::start(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let (admin, shop) = crate::restores::shop(&demo, r#"primary region "eu-west""#).await;
    let schedule = format!("create backup schedule s for database shop into location vault with {QUICK_LOG}");
    add_site(&admin, "", default.path()).await;
    run(&shop, "create table t (id int primary key); insert into t values (1)").await;
    run(&admin, &schedule).await;
    until_status(&admin, "last_restorable > last_full").await;

    // The log reaches a full backup whose site is gone.
    run(&admin, "drop backup schedule s").await;
    until(
        &admin,
        "select count(finished) from meridian_catalog.jobs where description = 'BACKUP SCHEDULE s'",
        "1",
    )
    .await;
    add_site(&admin, "eu-west", eu.path()).await;
    let full = job(&admin, BACKUP).await.moment;
    let (warned, mut notices) = listener(&demo).await;
    run(&warned, "drop backup location vault for region 'eu-west'").await;
    assert!(notices.try_recv().unwrap().contains("existing backups may have rows in"));

    run(&shop, "insert into t values (2)").await;
    let two_rows = now(&shop).await;
    run(&shop, "insert into t values (3)").await;
    let three_rows = now(&shop).await;
    run(&admin, &schedule).await;
    until_status(&admin, &format!("last_restorable > '{three_rows}' and last_restorable > last_full")).await;
    run(&admin, "drop backup schedule s").await;
    let next = rows(&admin, &format!("select timestamptz '{full}' + interval '1 microsecond'")).await;
    let backups = table(&admin, "show backups in location vault").await;
    assert!(backups.iter().any(|row| row[2] == "full" && row[3] == next), "{next}: {backups:?}");

    // A full backup of a time that the log has passed goes to a new site.
    add_site(&admin, "eu-west", eu.path()).await;
    job(&admin, &format!("{BACKUP} as of system time '{two_rows}'")).await;
    for (name, moment, count) in [("two", &two_rows, "2"), ("three", &three_rows, "3")] {
        let options = format!("as of system time '{moment}' with new_db_name = '{name}'");
        job(&admin, &format!("restore database shop from location vault {options}")).await;
        assert_eq!(rows(&session(&demo, 0, name).await.0, "select count(*) from t").await, count);
    }
}
