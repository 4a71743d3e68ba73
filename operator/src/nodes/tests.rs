//! The verdicts for pods on nodes of the right region, of another, and of none.

use super::*;
use serde_json::{Value, json};

struct World {
    spec: DatabaseSpec,
    observed: Observed,
    labels: Labels,
}

impl World {
    /// Each region has a name and a `nodeSelector`. Each node is named after its label, except `bare`.
    fn new(regions: &[(&str, &Value)]) -> World {
        let region =
            |(name, nodes): &(&str, &Value)| json!({ "name": name, "cells": 3, "nodeSelector": nodes });
        let spec = json!({ "regions": regions.iter().map(region).collect::<Vec<_>>() });
        let mut labels = Labels::default();
        labels.of_nodes.extend(["eu", "us", "eu-1"].map(|name| (name.to_owned(), Some(name.to_owned()))));
        labels.of_nodes.insert("bare".to_owned(), None);
        World { spec: serde_json::from_value(spec).unwrap(), observed: Observed::default(), labels }
    }

    /// Starts a cell on each node, from a template that selects `label`.
    fn run(&mut self, region: &str, label: Option<&str>, nodes: &[&str]) {
        self.observed.node_labels.insert(region.to_owned(), label.map(str::to_owned));
        self.observed.pod_nodes.extend(nodes.iter().enumerate().map(|(ordinal, node)| PodNode {
            name: format!("{region}-{ordinal}"),
            region: region.to_owned(),
            node: (*node).to_owned(),
            is_cell: true,
            is_scheduled: true,
            can_move: label.is_some(),
        }));
        if label.is_none() && !self.labels.of_nodes.contains_key(region) {
            self.labels.unknown_regions.insert(region.to_owned());
        }
    }

    fn verdict(&self) -> Verdict {
        judge(&self.spec, &self.observed, &self.labels)
    }

    fn reasons(&self) -> Vec<&'static str> {
        self.verdict().problems.iter().map(|problem| problem.reason).collect()
    }
}

fn pool() -> Value {
    json!({ "pool": "db" })
}

#[test]
fn a_pod_restarts_if_its_node_has_another_label_or_none_but_not_if_the_node_is_gone() {
    let mut world = World::new(&[("eu", &pool())]);
    world.run("eu", Some("eu"), &["eu", "us", "bare", "deleted"]);
    assert_eq!(world.reasons(), [WRONG_REGION; 2]);
    assert_eq!(Vec::from_iter(world.verdict().to_restart), ["eu-1", "eu-2"]);
}

#[test]
fn a_volume_abroad_is_reported_while_its_pod_waits() {
    let mut world = World::new(&[("eu", &pool())]);
    world.run("eu", Some("eu"), &["us"]);
    world.observed.pod_nodes[0].is_scheduled = false;

    let verdict = world.verdict();
    assert!(verdict.to_restart.is_empty());
    assert!(verdict.problems[0].message.contains("kubectl delete pvc data-eu-0"));
}

#[test]
fn a_region_of_the_previous_release_gets_its_label_if_a_node_has_it() {
    let mut world = World::new(&[("eu", &pool()), ("us", &pool())]);
    world.run("eu", None, &["eu", "us"]);
    world.run("us", None, &["us"]);
    assert!(world.verdict().kept_labels.is_empty());
    assert_eq!(world.reasons(), [WRONG_REGION]);
}

#[test]
fn a_region_of_the_previous_release_whose_label_no_node_has_keeps_its_pods() {
    let mut world = World::new(&[("main", &pool()), ("us", &pool())]);
    world.run("main", None, &["eu", "eu-1", "bare"]);
    assert_eq!(world.verdict().kept_labels, BTreeMap::from([("main".to_owned(), None)]));
    assert!(world.reasons().is_empty());

    world.run("main", None, &["us"]);
    assert_eq!(world.reasons(), [WRONG_REGION], "it must not run in another region");
    assert!(world.verdict().to_restart.is_empty(), "it could return to the same node");
}

#[test]
fn a_region_takes_another_label_only_if_no_cell_has_to_move() {
    let mapped = json!({ LABEL_NODE_REGION: "eu-1" });
    for (nodes, is_refused) in [(&["eu"][..], true), (&["eu-1"][..], false), (&[][..], false)] {
        let mut world = World::new(&[("eu", &mapped)]);
        world.run("eu", Some("eu"), nodes);
        assert_eq!(world.reasons(), Vec::from_iter(is_refused.then_some("RegionMoved")));
        assert_eq!(world.verdict().kept_labels.get("eu"), is_refused.then(|| Some("eu".to_owned())).as_ref());
    }
}
