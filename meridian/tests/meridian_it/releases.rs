//! This binary opens the data that earlier releases stored, and restores their backups (`tests/releases`). The tests need psql, tar
//! and zstd.

use super::backends::until;
use super::demo::Demo;
use super::sql::{rows, run};
use std::path::Path;
use std::process::{Command, Stdio};
use workload::postgres::connect;

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_1_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-1")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_2_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-2")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_3_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-3")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_4_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-4")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_5_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-5")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_6_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-6")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_7_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-7")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_8_is_read_whole_and_upgraded() {
    let dir = is_read_whole_and_upgraded(Path::new("tests/releases/format-8")).await;

    // Its deferrable keys have been rebuilt, so no finding has a detail.
    let demo = Demo::open(&dir.path().join("data"), &[], Stdio::inherit());
    let client = connect(&demo.url.replace("/app", "/store")).await.expect("a connection");
    let findings = rows(&client, "check table seats, crowd").await;
    assert!(findings.contains("crowd|crowd_pkey|unique index|20000|0|"), "{findings}");
    assert!(findings.lines().all(|line| line.ends_with("|0|")), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_9_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-9")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_format_10_is_read_whole_and_upgraded() {
    is_read_whole_and_upgraded(Path::new("tests/releases/format-10")).await;
}

/// The folder and the scope of each region's backup site.
const REGION_SITES: [(&str, &str); 3] =
    [("eu-west", "region 'eu-west'"), ("us-east", "region 'us-east'"), ("ap-south", "region 'ap-south'")];

#[tokio::test(flavor = "multi_thread")]
async fn backups_of_format_1_are_restored_into_an_empty_cluster() {
    is_restored_whole(&Demo::start(), Path::new("tests/releases/backup-1"), &REGION_SITES, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_of_format_2_are_restored_without_their_erased_rows() {
    let atlantic = ("atlantic", r#"super region atlantic values "eu-west", "us-east""#);
    let sites = [&REGION_SITES[..], &[atlantic]].concat();
    let demo = Demo::start();
    let _backups =
        is_restored_whole(&demo, Path::new("tests/releases/backup-2"), &sites, "with login_rules").await;

    // Unlike the original, the restored database neither expires rows nor runs cron jobs.
    let client = connect(&demo.url.replace("/app", "/modern")).await.expect("a connection");
    assert_eq!(rows(&client, "select distinct state from meridian_catalog.row_expiry").await, "paused");
    assert_eq!(rows(&client, "show cron.launch_active_jobs").await, "off");

    let events = rows(&client, "show backup events for cluster in location kept").await;
    assert!(events.contains("|store|drop table|public.gone|"), "{events}");
    assert!(events.contains("|modern|truncate|public.queue|"), "{events}");
}

/// Restores the release's backups to their moment, and checks the answers. Returns the unpacked backups.
async fn is_restored_whole(
    demo: &Demo,
    release: &Path,
    sites: &[(&str, &str)],
    options: &str,
) -> tempfile::TempDir {
    let release = release.canonicalize().expect("the folder of the backups");
    let expected = std::fs::read_to_string(release.join("read.expected")).expect("the expected answers");
    let dir = unpack(&release.join("backups.tar.zst"));
    let (backups, key) = (dir.path().join("backups"), release.join("test.key"));
    let moment = std::fs::read_to_string(backups.join("moment")).expect("the moment to restore");

    let client = connect(&demo.url).await.expect("a connection");
    for (folder, scope) in sites {
        let site = format!("'file://{}' with key_file = '{}'", backups.join(folder).display(), key.display());
        run(&client, &format!("create backup location kept for {scope} at {site}")).await;
    }
    let restore =
        format!("restore cluster from location kept as of system time '{}' {options}", moment.trim());
    run(&client, &restore).await;

    assert_eq!(answers(&release, &demo.url), expected);
    dir
}

fn unpack(archive: &Path) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let unpacked = Command::new("tar").arg("xf").arg(archive).arg("-C").arg(dir.path()).status();
    assert!(
        unpacked.expect("tar starts").success(),
        "{} does not unpack: is zstd installed?",
        archive.display()
    );
    dir
}

async fn is_read_whole_and_upgraded(release: &Path) -> tempfile::TempDir {
    let expected = std::fs::read_to_string(release.join("read.expected")).expect("the expected answers");
    let dir = unpack(&release.join("data.tar.zst"));

    for start in ["as the release left it", "after the upgrade and a kill"] {
        let demo = Demo::open(&dir.path().join("data"), &[], Stdio::inherit());
        assert_eq!(comparable(&answers(release, &demo.url)), comparable(&expected), "{start}");

        let client = connect(&demo.url).await.expect("a connection");
        let version = rows(&client, "select version from meridian_catalog.cluster").await;
        assert_eq!(version, catalog::ClusterVersion::CURRENT.to_string());

        let rebuilds = "select count(*) from meridian_catalog.jobs where description like 'rebuild %'";
        until(&client, &format!("{rebuilds} and state <> 'succeeded'"), "0").await;
    }
    dir
}

/// What psql prints for `read.sql`, with errors in their places.
fn answers(release: &Path, url: &str) -> String {
    let mut psql = Command::new("sh");
    psql.args(["-c", r#"psql "$0" -Xq -f read.sql 2>&1"#, url]).current_dir(release).env("LC_ALL", "C.UTF-8");
    String::from_utf8(psql.output().expect("a shell starts").stdout).expect("UTF-8")
}

/// The lines without what depends on how far the rebuilds have come: a remark of CHECK TABLE, and the widths of its columns.
fn comparable(answers: &str) -> Vec<String> {
    const NOT_YET_REBUILT: &str =
        "in the form of release 0.8: finish the upgrade, or REINDEX if no job rebuilds it";

    let is_rule = |line: &&str| line.contains("-+-") && line.chars().all(|c| "-+".contains(c));
    let lines = answers.lines().filter(|line| !is_rule(line));
    lines
        .map(|line| match line.contains("| problems |") {
            true => line.split_whitespace().collect(),
            false => line.replace(NOT_YET_REBUILT, ""),
        })
        .collect()
}
