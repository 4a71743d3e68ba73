//! What one cluster of several decides, for single situations and in two seeded models.

mod decisions;
mod foundings;
mod turns;

use super::maintenance::Maintenance;
use super::plan::{Plan, plan};
use super::situation::{Permits, Situation};
use super::survey::{Peer, Survey};
use crate::cells::{Answer, Cluster};
use crate::clusters::Clusters;
use crate::decide::Homes;
use crate::names::Names;
use crate::observe::{CellPod, Observed};
use crate::secrets::Founding;
use crds::DatabaseSpec;
use proto::wire::{CellOverview, OverviewReply, StatusReply};
use serde_json::json;
use std::collections::BTreeMap;

/// Each has one region of its own name. The first is the founder.
const CLUSTERS: [&str; 3] = ["eu", "us", "ap"];
/// In each cluster. Cells are numbered over all clusters from 0, and their stores from 1.
const CELLS: usize = 2;
const ALL_CELLS: usize = CLUSTERS.len() * CELLS;

fn names() -> Names {
    Names { database: "shop".to_owned(), namespace: "default".to_owned() }
}

fn spec() -> DatabaseSpec {
    let clusters = CLUSTERS
        .map(|name| json!({ "name": name, "domain": format!("{name}.test"), "cidrs": [], "founder": name == "eu" }));
    let regions = CLUSTERS.map(|name| json!({ "name": name, "cluster": name, "cells": CELLS }));
    serde_json::from_value(json!({ "revision": 1, "clusters": clusters, "regions": regions })).unwrap()
}

fn cells_of(cluster: usize) -> std::ops::Range<usize> {
    cluster * CELLS..(cluster + 1) * CELLS
}

fn pod_name(cell: usize) -> String {
    format!("shop-{}-{}", CLUSTERS[cell / CELLS], cell % CELLS)
}

fn address(cell: usize) -> String {
    names().cell_address_in(&pod_name(cell), &format!("{}.test", CLUSTERS[cell / CELLS]))
}

fn ready_pod(cell: usize) -> CellPod {
    let (set, ordinal) = (format!("shop-{}", CLUSTERS[cell / CELLS]), (cell % CELLS) as i32);
    CellPod { name: pod_name(cell), set, ordinal, ready: true, ..Default::default() }
}

fn observed(cluster: usize) -> Observed {
    let sets = BTreeMap::from([(format!("shop-{}", CLUSTERS[cluster]), CELLS as i32)]);
    Observed { sets, cells: cells_of(cluster).map(ready_pod).collect(), ..Default::default() }
}

fn healthy() -> OverviewReply {
    let live = |cell: usize| CellOverview {
        store_id: cell as u64 + 1,
        address: address(cell),
        region: CLUSTERS[cell / CELLS].to_owned(),
        version: "0.9.0".to_owned(),
        state: "live".to_owned(),
        replicas: 1,
        ..Default::default()
    };
    OverviewReply { cells: (0..ALL_CELLS).map(live).collect(), voters: 3, ..Default::default() }
}

fn empty(cell: usize) -> StatusReply {
    StatusReply { address: address(cell), version: "0.9.0".to_owned(), ..Default::default() }
}

/// What a cluster hears if each cell gives this answer, or has no address.
fn survey(own: usize, status: impl Fn(usize) -> Option<StatusReply>) -> Survey {
    let answers = |cluster: usize| -> Vec<Answer> {
        let answer =
            |cell| Some(Answer { address: names().cell_address(&pod_name(cell)), status: Ok(status(cell)?) });
        cells_of(cluster).filter_map(answer).collect()
    };
    let peer = |cluster: usize| {
        let answers = answers(cluster);
        let answers = if answers.is_empty() { Err("no such name".to_owned()) } else { Ok(answers) };
        Peer { cluster: CLUSTERS[cluster].to_owned(), answers }
    };
    let peers = (0..CLUSTERS.len()).filter(|cluster| *cluster != own).map(peer).collect();
    Survey { own: answers(own), own_name_fault: None, peers, known_id: None }
}

/// All that a look of one cluster has found.
struct Look {
    own: usize,
    spec: DatabaseSpec,
    names: Names,
    observed: Observed,
    maintenance: Maintenance,
    survey: Survey,
    cluster: Cluster,
    homes: Homes,
    founding: Founding,
    permits: Option<Permits>,
    is_steward: bool,
}

impl Look {
    /// All is as the spec says, and another cluster is the steward.
    fn at_rest(own: usize) -> Look {
        Look {
            own,
            spec: spec(),
            names: names(),
            observed: observed(own),
            maintenance: Maintenance::default(),
            survey: survey(own, |cell| Some(StatusReply { initialized: true, ..empty(cell) })),
            cluster: Cluster::Running(Box::new(healthy())),
            homes: Some(BTreeMap::new()),
            founding: Founding::Done,
            permits: Some(Permits { is_newest: true, ..Default::default() }),
            is_steward: false,
        }
    }

    /// All cells run, and are empty.
    fn at_first(own: usize) -> Look {
        let (cluster, survey) = (Cluster::New { waiting: Vec::new() }, survey(own, |cell| Some(empty(cell))));
        Look { cluster, survey, founding: Founding::NotBegun, permits: None, ..Look::at_rest(own) }
    }

    fn situation(&self) -> Situation<'_> {
        let clusters = Clusters::of(&self.spec, Some(CLUSTERS[self.own]), &self.names, &self.observed.sets);
        Situation {
            clusters: clusters.unwrap().unwrap(),
            names: &self.names,
            observed: &self.observed,
            maintenance: self.maintenance,
            survey: &self.survey,
            cluster: &self.cluster,
            homes: &self.homes,
            founding: self.founding,
            permits: self.permits.as_ref(),
            is_steward: self.is_steward,
            held: None,
        }
    }

    fn plan(&self) -> Plan {
        plan(&self.situation())
    }
}
