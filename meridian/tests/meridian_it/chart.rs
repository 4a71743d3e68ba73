//! The chart's dashboard and alert rules name only metrics and labels that exist.
//!
//! They are compared with docs/reference/metrics.md, which `monitoring` compares with what a process exports.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Prometheus gives them to every series of a PodMonitor, or to those of a histogram.
const ADDED_LABELS: [&str; 4] = ["namespace", "job", "pod", "le"];

/// The labels of each series.
type Known = BTreeMap<String, BTreeSet<String>>;

fn read(path: &str) -> String {
    std::fs::read_to_string(format!("../{path}")).unwrap()
}

fn known_series(manual: &str) -> Known {
    let mut known = Known::new();
    for row in manual.lines().filter(|line| line.starts_with("| `meridian_")) {
        let columns: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
        let suffixes = match columns[1] {
            "histogram" => vec!["_bucket", "_sum", "_count"],
            "counter" | "gauge" => vec![""],
            _ => continue,
        };
        // The table of cells has no column of labels.
        let labels = if columns.len() == 4 { columns[2] } else { "store" };
        for suffix in suffixes {
            let name = format!("{}{suffix}", columns[0].trim_matches('`'));
            known.insert(name, words(labels).chain(ADDED_LABELS).map(str::to_owned).collect());
        }
    }
    known
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn series_in(expression: &str) -> impl Iterator<Item = &str> {
    words(expression).filter(|word| word.starts_with("meridian_"))
}

/// Those by which it selects and groups.
fn labels_in(expression: &str) -> Vec<&str> {
    let mut labels = Vec::new();
    for (open, close) in [("{", '}'), ("by (", ')')] {
        for list in expression.split(open).skip(1).filter_map(|rest| rest.split(close).next()) {
            labels.extend(list.split(',').filter_map(|item| words(item).next()));
        }
    }
    labels
}

/// The names in it that stand for nothing.
fn unknown_in<'e>(expression: &'e str, known: &Known) -> Vec<&'e str> {
    let (found, mut unknown): (Vec<&str>, Vec<&str>) =
        series_in(expression).partition(|name| known.contains_key(*name));
    let exists = |label: &str| found.iter().any(|name| known[*name].contains(label));
    unknown.extend(labels_in(expression).into_iter().filter(|label| !exists(label)));
    unknown
}

#[test]
fn a_wrong_name_is_found() {
    let known = known_series(&read("docs/reference/metrics.md"));
    for (expression, wrong) in [
        (r#"sum by (pod) (meridian_ranges{state="ok"} + meridian_rangers)"#, "meridian_rangers"),
        (r#"meridian_ranges{job="$job", kind!="ok"}"#, "kind"),
        ("sum by (job, class) (meridian_ranges)", "class"),
        ("meridian_ranges_bucket", "meridian_ranges_bucket"),
    ] {
        assert_eq!(unknown_in(expression, &known), [wrong]);
    }
}

#[test]
fn the_dashboard_names_only_what_exists() {
    let known = known_series(&read("docs/reference/metrics.md"));
    let dashboard: Value = serde_json::from_str(&read("helm/meridian/files/dashboard.json")).unwrap();
    for variable in dashboard["templating"]["list"].as_array().unwrap() {
        assert!(unknown_in(variable["query"].as_str().unwrap(), &known).is_empty(), "{variable}");
    }

    let panels = dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row");
    let targets: Vec<&Value> = panels.flat_map(|panel| panel["targets"].as_array().unwrap()).collect();
    assert!(!targets.is_empty());
    for target in targets {
        let expression = target["expr"].as_str().unwrap();
        assert!(series_in(expression).next().is_some(), "{expression}");
        let unknown = unknown_in(expression, &known);
        assert!(unknown.is_empty(), "{expression} names {unknown:?}");
    }
}

#[test]
fn the_alerts_name_only_what_exists_and_cover_those_of_the_manual() {
    let manual = read("docs/operations/monitoring.md");
    let rules = read("helm/meridian/templates/alerts.yaml");
    let known = known_series(&read("docs/reference/metrics.md"));

    let mut watched = BTreeSet::new();
    for line in rules.lines().filter_map(|line| line.trim_start().strip_prefix("expr: ")) {
        // A threshold may be one of the chart's values.
        let expression = line.split("{{").next().unwrap();
        let unknown = unknown_in(expression, &known);
        assert!(unknown.is_empty(), "{expression} names {unknown:?}");
        watched.extend(series_in(expression));
    }

    let section = manual.split("\n## ").find(|section| section.starts_with("Alerts")).unwrap();
    for name in series_in(section) {
        assert!(watched.contains(name), "the chart has no alert on {name}");
    }
}
