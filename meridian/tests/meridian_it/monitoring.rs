//! docs/reference/metrics.md lists exactly the metrics that are exported.

use crate::demo::Demo;
use crate::sql::run;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::time::Duration;
use workload::postgres::connect;

/// Where metrics are declared. A demo does not show all: it has no operator, and a metric with labels appears with its first value.
const DECLARED_IN: [&str; 10] = [
    "src/metrics.rs",
    "src/clock/metrics.rs",
    "src/backup_metrics.rs",
    "src/subscription_metrics.rs",
    "src/slot_metrics.rs",
    "src/purge_schedules.rs",
    "src/scheduler/metrics.rs",
    "src/token_keys.rs",
    "../sql/router/src/metrics.rs",
    "../operator/src/metrics.rs",
];

pub fn get(demo: &Demo, path: &str) -> String {
    let mut socket = std::net::TcpStream::connect(&demo.http).unwrap();
    write!(socket, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    answer
}

/// Waits until no router has a transaction in memory. All sessions must be closed or outside a transaction.
pub async fn assert_transactions_are_freed(demo: &Demo) {
    const POLLS_MAX: usize = 600;
    let mut left = Vec::new();
    for _ in 0..POLLS_MAX {
        left = counts(demo, "meridian_txn_in_memory", "");
        if left.iter().max() == Some(&0) {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    panic!("the routers have not freed these numbers of transactions: {left:?}");
}

/// Returns the values of a counter's series that contain `text`.
fn counts(demo: &Demo, name: &str, text: &str) -> Vec<u64> {
    let scraped = get(demo, "/metrics");
    let series = scraped.lines().filter(|line| line.starts_with(name) && line.contains(text));
    series.map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).collect()
}

/// Sums all series of a counter, which must exist.
pub fn total(demo: &Demo, name: &str) -> u64 {
    let counts = counts(demo, name, "");
    assert!(!counts.is_empty(), "the metrics lack {name}");
    counts.iter().sum()
}

fn is_name(word: &&str) -> bool {
    word.starts_with("meridian_") && word.chars().all(|c| c.is_ascii_lowercase() || c == '_')
}

fn has_measured(scraped: &str, kind: &str) -> bool {
    let series = format!("meridian_wait_seconds_count{{kind=\"{kind}\"}} ");
    scraped.lines().find_map(|line| line.strip_prefix(&series)).is_some_and(|count| count != "0")
}

/// Only a request that meets another one waits for a latch, so a reader and a writer race for a row.
async fn race_until_a_latch_is_awaited(demo: &Demo) {
    let (reader, writer) = (connect(&demo.url).await.unwrap(), connect(&demo.url).await.unwrap());
    let race = async {
        while !has_measured(&get(demo, "/metrics"), "latch") {
            let reads = async {
                for _ in 0..20 {
                    run(&reader, "select v from t where id = 1").await;
                }
            };
            tokio::join!(reads, run(&writer, "update t set v = v + 1 where id = 1"));
        }
    };
    tokio::time::timeout(Duration::from_secs(60), race).await.expect("a latch is measured");
}

/// Sums a counter's series with this label value over all routers.
fn total_with(demo: &Demo, name: &str, label: &str) -> u64 {
    counts(demo, name, &format!("\"{label}\"")).iter().sum()
}

async fn assert_commits_and_flushes_are_counted(demo: &Demo) {
    let client = connect(&demo.url).await.unwrap();
    run(&client, "alter table t split at values (100)").await;
    run(&client, "insert into t values (100, 0)").await;

    let (commits, flushes) = ("meridian_txn_commits_total", "meridian_txn_flushes_total");
    let flushed = "begin; explain analyze update t set v = 0 where id = 1; commit";
    for (sql, name, label) in [
        ("update t set v = 0 where id = 1", commits, "in_cell"),
        ("begin; update t set v = 0 where id = 1; commit", commits, "one_phase"),
        ("update t set v = 0 where id in (1, 100)", commits, "parallel"),
        (flushed, commits, "two_phase"),
        (flushed, flushes, "statement"),
    ] {
        // A commit falls back to a slower protocol while a lease moves, so the statement may have to run again.
        let before = total_with(demo, name, label);
        let repeat = async {
            while total_with(demo, name, label) == before {
                run(&client, sql).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), repeat).await.expect(label);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manual_lists_every_metric_and_no_other() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, "create table t (id int primary key, v int); insert into t values (1, 0)").await;
    race_until_a_latch_is_awaited(&demo).await;
    assert_commits_and_flushes_are_counted(&demo).await;
    let scraped = get(&demo, "/metrics");
    let manual = std::fs::read_to_string("../docs/reference/metrics.md").unwrap();

    let sources = DECLARED_IN.map(|path| std::fs::read_to_string(path).unwrap());
    let mut exported: BTreeSet<&str> = sources.iter().flat_map(|s| s.split('"')).filter(is_name).collect();
    for (name, kind) in scraped.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' ')) {
        assert_eq!(kind == "counter", name.ends_with("_total"), "{name} is a {kind}");
        assert!(manual.contains(&format!("| `{name}` | {kind} |")), "the manual lacks the {kind} {name}");
        exported.insert(name);
    }
    let first_columns = manual.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    assert_eq!(first_columns.filter(is_name).collect::<BTreeSet<_>>(), exported);

    let guide = std::fs::read_to_string("../docs/operations/monitoring.md").unwrap();
    let alerts = guide.split("\n## ").find(|section| section.starts_with("Alerts")).unwrap();
    for name in alerts.split(|c: char| !c.is_alphanumeric() && c != '_').filter(is_name) {
        assert!(exported.contains(name.trim_end_matches("_bucket")), "an alert names {name}");
    }

    for kind in ["log_sync", "proposal", "latch", "lease", "catalog"] {
        assert!(has_measured(&scraped, kind), "no {kind} was measured");
    }
    assert!(get(&demo, "/healthz").ends_with("ok\n"));
}
