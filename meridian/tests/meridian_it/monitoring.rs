//! docs/monitoring.md lists exactly the metrics that are exported.

use crate::demo::Demo;
use crate::sql::run;
use std::collections::BTreeSet;
use std::io::{Read, Write};

/// Where metrics are declared. A demo does not show all: it has no operator, and a metric with labels appears with its first value.
const DECLARED_IN: [&str; 3] = ["src/metrics.rs", "../router/src/metrics.rs", "../operator/src/metrics.rs"];

fn get(demo: &Demo, path: &str) -> String {
    let mut socket = std::net::TcpStream::connect(&demo.http).unwrap();
    write!(socket, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    answer
}

fn is_name(word: &&str) -> bool {
    word.starts_with("meridian_") && word.chars().all(|c| c.is_ascii_lowercase() || c == '_')
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manual_lists_every_metric_and_no_other() {
    let demo = Demo::start();
    let client = workload::postgres::connect(&demo.url).await.unwrap();
    run(&client, "create table t (id int primary key); insert into t values (1)").await;
    let scraped = get(&demo, "/metrics");
    let manual = std::fs::read_to_string("../docs/monitoring.md").unwrap();

    let sources = DECLARED_IN.map(|path| std::fs::read_to_string(path).unwrap());
    let mut exported: BTreeSet<&str> = sources.iter().flat_map(|s| s.split('"')).filter(is_name).collect();
    for (name, kind) in scraped.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' ')) {
        assert_eq!(kind == "counter", name.ends_with("_total"), "{name} is a {kind}");
        assert!(manual.contains(&format!("| `{name}` | {kind} |")), "the manual lacks the {kind} {name}");
        exported.insert(name);
    }
    let first_columns = manual.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    assert_eq!(first_columns.filter(is_name).collect::<BTreeSet<_>>(), exported);

    let alerts = manual.split("\n## ").find(|section| section.starts_with("Alerts")).unwrap();
    for name in alerts.split(|c: char| !c.is_alphanumeric() && c != '_').filter(is_name) {
        assert!(exported.contains(name.trim_end_matches("_bucket")), "an alert names {name}");
    }

    for kind in ["log_sync", "proposal", "latch", "lease", "catalog"] {
        let series = format!("meridian_wait_seconds_count{{kind=\"{kind}\"}} ");
        let count = scraped.lines().find_map(|line| line.strip_prefix(&series));
        assert!(count.is_some_and(|count| count != "0"), "no {kind} was measured");
    }
    assert!(get(&demo, "/healthz").ends_with("ok\n"));
}
