//! Residency reports of the demo: what they list, who may have them, and that stray files, silent cells and forgeries show.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use evidence::attestation::Place;
use evidence::subject::CopyKind;
use evidence::{Finding, Report, Verdict};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio_postgres::Client;

const WAIT: Duration = Duration::from_secs(120);
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// The first report of the client's database that is as wanted.
pub async fn report_that(client: &Client, is_wanted: impl Fn(&Report) -> bool) -> Report {
    let began = tokio::time::Instant::now();
    loop {
        let report = Report::from_json(&rows(client, "select meridian_residency_report()").await).unwrap();
        if is_wanted(&report) {
            return report;
        }
        assert!(began.elapsed() < WAIT, "{:#?} {:#?}", report.summary.findings, report.silences);
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

pub fn is_clean(report: &Report) -> bool {
    report.summary.verdict == Verdict::Clean
}

/// The zones of the cells with stray keys in this place, and the names of their domiciles.
fn strays(report: &Report, place: Place) -> Vec<(&str, &str)> {
    let (premises, mut found) = (&report.subject.premises, Vec::new());
    for finding in &report.summary.findings {
        if let Finding::Stray { cell, find } = finding
            && find.place == place
        {
            let (cell, domicile) = (premises.cell(*cell).unwrap(), premises.domicile(find.domicile).unwrap());
            found.push((cell.zone.as_str(), domicile.name.as_str()));
        }
    }
    found
}

/// Gives the log files of all cells of a `region` further names, which begin with `name`, in the directory of another cell.
pub fn plant_log_files(region: &Path, cell: &Path, name: &str) -> Vec<PathBuf> {
    let list =
        |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let files = list(region).flat_map(|store| list(&store.join("log/data")).collect::<Vec<_>>());

    let mut planted = Vec::new();
    for file in files.filter(|file| file.extension().is_some_and(|ending| ending == "raftlog")) {
        let link = cell.join(format!("{name}-{}", planted.len()));
        std::fs::hard_link(file, &link).unwrap();
        planted.push(link);
    }
    planted
}

/// Runs `meridian residency` in a directory. Says whether it has succeeded, and all that it has printed.
pub fn residency(dir: &Path, args: &[&str]) -> (bool, String) {
    let output = crate::binary::command().current_dir(dir).arg("residency").args(args).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_shows_where_rows_are_and_what_is_wrong() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let demo = Demo::open(&data, &[], Stdio::inherit());
    let root = workload::postgres::connect(&demo.url).await.unwrap();
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;

    let url = demo.url.replace("/app?", "/vault?");
    let client = workload::postgres::connect(&url).await.unwrap();
    let bucket = dir.path().join("bucket");
    std::fs::create_dir(&bucket).unwrap();
    for sql in [
        "create policy module by_country from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US')",
        "create table people (id uuid primary key default gen_random_uuid(), name text, country text) residency by_country(country)",
        "insert into people (name, country) values ('Ada Lovelace', 'DE'), ('Grace Hopper', 'US')",
        "create table \"<notes>\" (body text primary key)",
        "insert into \"<notes>\" values ('Ada Lovelace')",
        "alter table \"<notes>\" set columnar replica 1",
        &format!("create backup location safe for region 'eu-west' at 'file://{}'", bucket.display()),
        "create backup schedule nightly for database vault into location safe",
    ] {
        run(&client, sql).await;
    }

    it_lists_rules_copies_and_traffic(&client).await;
    it_is_a_function_for_those_who_monitor(&root).await;
    it_is_checked_offline_and_forgeries_are_refused(dir.path(), &url);
    stray_files_are_found(&client, dir.path(), &url).await;
    what_a_move_leaves_behind_is_shown(&client).await;

    run(&root, "select meridian_inject_fault('cut_off', 'ap-south-b', '1 hour')").await;
    let report = report_that(&client, |report| report.silences.len() == 1).await;
    assert_eq!((report.summary.verdict, report.attestations.len()), (Verdict::Incomplete, 8));
}

async fn it_lists_rules_copies_and_traffic(client: &Client) {
    let has_columns = |report: &Report| {
        report
            .subject
            .ranges
            .iter()
            .flat_map(|range| &range.copies)
            .any(|copy| copy.kind == CopyKind::Columns)
    };
    let first = report_that(client, |report| is_clean(report) && has_columns(report)).await;
    let (subject, premises) = (&first.subject, &first.subject.premises);
    assert!(first.attestations.len() == 9 && first.attestations.iter().all(|signed| signed.scan.files > 0));
    assert!(!first.to_json().contains("Lovelace"));

    let [notes, people] = &subject.tables[..] else { panic!("{:?}", subject.tables) };
    assert_eq!(notes.locality.as_deref(), Some("REGIONAL BY TABLE IN PRIMARY REGION"));
    let policy = people.policy.as_ref().unwrap();
    let stored =
        rows(client, "select sha256 from meridian_catalog.policy_modules where name = 'by_country'").await;
    assert_eq!(
        (&policy.code_sha256, policy.columns.join(","), people.domiciles.len()),
        (&stored, "country".to_owned(), 2)
    );

    let of_us = premises.domiciles.iter().find(|domicile| domicile.name == "vault/us-east").unwrap();
    let copies =
        subject.ranges.iter().filter(|range| range.domicile == of_us.id).flat_map(|range| &range.copies);
    let copies: Vec<_> = copies.map(|copy| (copy.kind, copy.region.as_deref())).collect();
    assert!(
        copies.len() >= 3 && copies.iter().all(|copy| *copy == (CopyKind::Voter, Some("us-east"))),
        "{copies:?}"
    );
    assert!(!subject.backups.is_empty(), "the rows of eu-west have a site");
    assert!(
        subject
            .backups
            .iter()
            .all(|backup| backup.domicile != of_us.id && backup.region.as_deref() == Some("eu-west"))
    );

    let sent = |report: &Report| -> u64 {
        let crossings = report.summary.traffic.crossings.iter();
        let to_us =
            crossings.filter(|way| way.from == "eu-west" && way.to == "us-east" && way.class == "statements");
        to_us.map(|way| way.bytes).sum()
    };
    run(client, "insert into people (name, country) values (repeat('x', 100000), 'US')").await;
    let (second, third) = (report_that(client, |_| true).await, report_that(client, |_| true).await);
    assert_eq!(second.subject.earlier.as_ref().map(|earlier| earlier.report.clone()), Some(subject.digest()));
    assert!((100_000..900_000).contains(&sent(&second)), "the one process counts once: {}", sent(&second));
    assert!(sent(&third) < 100_000);
}

async fn it_is_a_function_for_those_who_monitor(root: &Client) {
    let verdicts = "select datname, meridian_residency_report(datname::text)->'summary'->>'verdict'
        from pg_database where datname in ('app', 'vault') order by 1";
    assert_eq!(rows(root, verdicts).await, "app|unrestricted\nvault|clean");

    let nonce = "meridian_residency_report()->'subject'->>'nonce'";
    assert_eq!(rows(root, &format!("select {nonce} = ({nonce})")).await, "t");
    assert_ne!(rows(root, &format!("select {nonce}")).await, rows(root, &format!("select {nonce}")).await);
    run(root, "do $$ begin assert meridian_residency_report('vault')->>'format' = '1'; end $$").await;
    run(root, "create table reports (made json)").await;
    run(root, "insert into reports select meridian_residency_report()").await;
    assert_eq!(rows(root, "select count(*) from reports").await, "1");

    refused(root, "select meridian_residency_report('nowhere')", "3D000", "nowhere").await;
    refused(root, "begin; create table t (); select meridian_residency_report()", "25001", "schema").await;
    run(root, "rollback").await;
    run(root, "create role auditor; set role auditor").await;
    refused(root, "select meridian_residency_report()", "42501", "pg_monitor").await;
    run(root, "reset role; grant pg_monitor to auditor").await;
    run(root, "set role auditor").await;
    run(root, "select meridian_residency_report('vault'); reset role").await;
}

const VERIFY: [&str; 4] = ["verify", "report.json", "--ca", "data/certs/ca.crt"];

fn it_is_checked_offline_and_forgeries_are_refused(dir: &Path, url: &str) {
    let (is_done, said) = residency(dir, &["report", "--url", url, "--out", "report.json"]);
    assert!(is_done && said.contains("verdict: clean") && said.contains("not checked"), "{said}");

    let (is_done, said) = residency(dir, &[&VERIFY[..], &["--html", "report.html"]].concat());
    assert!(is_done && said.contains("is genuine") && said.contains("in one process"), "{said}");
    let page = std::fs::read_to_string(dir.join("report.html")).unwrap();
    assert!(page.contains("does not prove") && page.contains("&lt;notes&gt;") && !page.contains("Lovelace"));

    assert!(
        said.contains("signed: ap-south, eu-west, us-east") && said.contains("No region was required"),
        "{said}"
    );
    let (is_done, said) = residency(dir, &[&VERIFY[..], &["--region", "eu-west,us-east"]].concat());
    assert!(is_done && !said.contains("No region was required"), "{said}");
    let (is_done, said) = residency(dir, &[&VERIFY[..], &["--region", "eu-west,sa-east"]].concat());
    assert!(!is_done && said.contains("certificate of region sa-east"), "{said}");

    assert!(crate::cluster::succeeds(&["certs", "ca", "--dir", dir.join("other").to_str().unwrap()]));
    let (is_done, said) = residency(dir, &["verify", "report.json", "--ca", "other/ca.crt"]);
    assert!(!is_done && said.contains("not genuine"), "{said}");

    let (is_done, said) =
        residency(dir, &["verify", "report.json", "--ca", "other/ca.crt", "--html", "report.html"]);
    assert!(!is_done && said.contains("report.html is left as it was"), "{said}");
    let (is_done, said) = residency(dir, &[&VERIFY[..], &["--html", "./report.json"]].concat());
    assert!(!is_done && said.contains("a file of its own"), "{said}");
    assert!(residency(dir, &VERIFY).0, "the report is whole");
}

async fn stray_files_are_found(client: &Client, dir: &Path, url: &str) {
    let abroad = dir.join("data/ap-south/ap-south-c");
    std::fs::write(abroad.join("Ada Lovelace.csv"), "Ada Lovelace,DE").unwrap();
    let report = report_that(client, |_| true).await;
    assert!(
        matches!(report.summary.findings[..], [Finding::UnexplainedFiles { count: 1, .. }]),
        "{:?}",
        report.summary
    );
    assert!(report.summary.verdict == Verdict::Incomplete && !report.to_json().contains("Lovelace"));
    std::fs::remove_file(abroad.join("Ada Lovelace.csv")).unwrap();

    let cache = abroad.join("policy-cache");
    std::fs::create_dir_all(&cache).unwrap();
    let disguised = [cache.join("2027-01-01"), cache.join(format!("{:064x}-{:016x}", 1, 2))];
    disguised.iter().for_each(|path| std::fs::write(path, "Ada Lovelace,DE\n".repeat(9)).unwrap());
    let findings = report_that(client, |_| true).await.summary.findings;
    assert!(matches!(findings[..], [Finding::UnexplainedFiles { count: 2, .. }]), "{findings:?}");
    disguised.iter().for_each(|path| std::fs::remove_file(path).unwrap());

    let planted = plant_log_files(&dir.join("data/us-east"), &abroad, "old");
    assert!(!residency(dir, &["report", "--url", url, "--out", "report.json"]).0);
    let genuine = std::fs::read_to_string(dir.join("report.json")).unwrap();
    assert_eq!(
        strays(&Report::from_json(&genuine).unwrap(), Place::LeftOverFiles),
        [("ap-south-c", "vault/us-east")]
    );
    let (is_done, said) = residency(dir, &VERIFY);
    assert!(!is_done && said.contains("is genuine") && said.contains("the verdict is violated"), "{said}");

    let forgeries: [(&str, Value); 3] = [
        ("/summary/verdict", json!("clean")),
        ("/attestations/8/scan/finds", json!([])),
        ("/subject/tables", json!([])),
    ];
    for (place, value) in forgeries {
        let mut forged: Value = serde_json::from_str(&genuine).unwrap();
        *forged.pointer_mut(place).unwrap() = value;
        std::fs::write(dir.join("report.json"), forged.to_string()).unwrap();
        let (is_done, said) = residency(dir, &[&VERIFY[..], &["--html", "forged.html"]].concat());
        assert!(
            !is_done && said.contains("not genuine") && !dir.join("forged.html").exists(),
            "{place}: {said}"
        );
    }

    planted.iter().for_each(|link| std::fs::remove_file(link).unwrap());
    report_that(client, is_clean).await;
}

/// The replicas go to the new primary region. Their rows stay in the files of the old one.
async fn what_a_move_leaves_behind_is_shown(client: &Client) {
    // The schedule has no site in the new primary region, so it would refuse the move.
    run(client, "drop backup schedule nightly").await;
    crate::backends::until(client, "select count(*) from meridian_catalog.backup_schedules", "0").await;

    run(client, r#"set local meridian.may_export = on; alter database vault set primary region "us-east""#)
        .await;
    let is_deleted = |finding: &Finding| matches!(finding, Finding::Leaving { find, .. } if find.place == Place::EngineFiles);
    let report = report_that(client, |report| report.summary.findings.iter().all(is_deleted)).await;

    assert_eq!(report.summary.verdict, Verdict::Leaving);
    for finding in &report.summary.findings {
        let said = evidence::describe(&report, finding);
        assert!(said.contains("in eu-west still holds rows of vault/primary"), "{said}");
    }
}
