//! The next step of a database, for states that follow one another.

use super::{Decision, Homes, Step, decide, leaving_regions};
use crate::cells::{Cluster, Waiting};
use crate::names::Names;
use crate::observe::{CellPod, Observed, RouterPods};
use crds::{Database, DatabaseSpec};
use proto::wire::{CellOverview, OverviewReply, UpgradeStatus};
use serde_json::json;
use std::collections::BTreeMap;

struct World {
    spec: DatabaseSpec,
    names: Names,
    observed: Observed,
    cluster: Cluster,
    homes: Homes,
    is_known: bool,
}

impl World {
    /// Pods of regions without zones; no cell answers.
    fn new(regions: &[(&str, i32)]) -> World {
        let all: Vec<_> =
            regions.iter().map(|(name, cells)| json!({ "name": name, "cells": cells })).collect();
        let database: Database = serde_json::from_value(json!({
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": "Database",
            "metadata": { "name": "shop", "namespace": "default" },
            "spec": { "regions": all },
        }))
        .unwrap();
        let names = Names::of(&database);
        let mut observed = Observed::default();
        for (region, cells) in regions {
            let set = names.cells_of(region);
            let pod = |ordinal| CellPod {
                name: format!("{set}-{ordinal}"),
                set: set.clone(),
                ordinal,
                ..Default::default()
            };
            observed.cells.extend((0..*cells).map(pod));
            observed.sets.insert(set, *cells);
        }
        let homes = Some(BTreeMap::new());
        World { spec: database.spec, names, observed, cluster: Cluster::Silent, homes, is_known: false }
    }
    /// These cells wait for a cluster.
    fn wait(&mut self, pods: &[&str]) {
        let waiting = |pod: &&str| Waiting {
            address: self.names.cell_address(pod),
            region: "eu".to_owned(),
            begun: false,
        };
        self.cluster = Cluster::New { waiting: pods.iter().map(waiting).collect() };
    }
    /// All cells are ready members.
    fn run(&mut self) {
        self.observed.cells.iter_mut().for_each(|c| c.ready = true);
        let cell = |(store_id, pod): (u64, &CellPod)| CellOverview {
            store_id,
            address: self.names.cell_address(&pod.name),
            region: pod.set.trim_start_matches("shop-").to_owned(),
            state: "live".to_owned(),
            ..Default::default()
        };
        let cells = (1..).zip(&self.observed.cells).map(cell).collect();
        self.cluster = Cluster::Running(Box::new(OverviewReply { cells, voters: 3, ..Default::default() }));
    }
    fn cell(&mut self, pod: &str) -> &mut CellOverview {
        let address = self.names.cell_address(pod);
        let Cluster::Running(overview) = &mut self.cluster else { panic!("the cluster does not run") };
        overview.cells.iter_mut().find(|c| c.address == address).unwrap()
    }
}

fn step(world: &World) -> Step {
    decision(world).step
}
fn decision(world: &World) -> Decision {
    decide(&world.spec, &world.names, &world.observed, &world.cluster, &world.homes, world.is_known)
}
fn restart(pod: &str, gently: bool) -> Step {
    Step::Restart { pod: pod.to_owned(), gently }
}

#[test]
fn a_cluster_is_made_once() {
    let mut world = World::new(&[("eu", 3)]);
    assert_eq!(step(&world), Step::Nothing, "no cell answers");
    world.wait(&["shop-eu-0", "shop-eu-1"]);
    assert_eq!(step(&world), Step::Nothing, "too few");
    world.wait(&["shop-eu-0", "shop-eu-1", "shop-eu-2"]);
    assert!(matches!(step(&world), Step::Initialize { .. }));
    world.is_known = true;
    assert_eq!(step(&world), Step::Nothing, "its cells hold data and come later");
}

#[test]
fn cells_restart_one_after_the_other_when_the_others_can_do_without() {
    let mut world = World::new(&[("eu", 3)]);
    world.run();
    assert_eq!((step(&world), decision(&world).operation), (Step::Nothing, None));
    world.observed.cells.iter_mut().for_each(|c| c.outdated = true);
    assert_eq!(step(&world), restart("shop-eu-0", true));
    world.cell("shop-eu-0").why_not_stop = "range r1 would keep 1 of 3 replicas".to_owned();
    assert_eq!(step(&world), Step::Nothing, "the budget would refuse the eviction of any cell");
    world.observed.cells[1].terminating = true;
    assert_eq!(step(&world), Step::Nothing, "one at a time");
    world.observed.cells[1] =
        CellPod { terminating: false, ready: false, outdated: false, ..world.observed.cells[1].clone() };
    assert_eq!(step(&world), Step::Nothing, "it is not back yet");
    world.observed.cells[2].ready = false;
    assert_eq!(
        step(&world),
        restart("shop-eu-2", false),
        "one that does not run by its old template holds up nobody"
    );
}

#[test]
fn a_cell_is_emptied_before_it_goes() {
    let mut world = World::new(&[("eu", 5)]);
    world.run();
    world.spec.regions[0].cells = 3;
    let store = world.cell("shop-eu-4").store_id;
    assert_eq!(step(&world), Step::Decommission { store, cancel: false });
    world.cell("shop-eu-4").state = "leaving".to_owned();
    assert_eq!(step(&world), Step::Decommission { store, cancel: false });

    world.spec.regions[0].cells = 5;
    assert_eq!(step(&world), Step::Decommission { store, cancel: true }, "somebody has changed his mind");

    world.spec.regions[0].cells = 3;
    world.cell("shop-eu-4").state = "decommissioned".to_owned();
    world.cell("shop-eu-4").replicas = 1;
    assert_eq!(step(&world), Step::Decommission { store, cancel: false }, "one came while it was emptied");
    world.cell("shop-eu-4").replicas = 0;
    let gone = Step::RemoveLast { set: "shop-eu".to_owned(), pod: "shop-eu-4".to_owned(), left: 4 };
    assert_eq!(step(&world), gone);

    world.spec.regions[0].cells = 5;
    assert_eq!(
        step(&world),
        Step::Renew { pod: "shop-eu-4".to_owned() },
        "too late: its store is not used again"
    );
}

#[test]
fn a_region_that_is_taken_out_is_emptied() {
    let mut world = World::new(&[("eu", 3), ("us", 1)]);
    world.run();
    world.spec.regions.pop();
    let store = world.cell("shop-us-0").store_id;
    assert_eq!(step(&world), Step::Decommission { store, cancel: false });
    world.cell("shop-us-0").state = "decommissioned".to_owned();
    let gone = Step::RemoveLast { set: "shop-us".to_owned(), pod: "shop-us-0".to_owned(), left: 0 };
    assert_eq!(step(&world), gone);
}

#[test]
fn a_region_that_a_database_has_keeps_its_cells() {
    let mut world = World::new(&[("eu", 3), ("us", 1)]);
    world.run();
    assert!(leaving_regions(&world.spec, &world.cluster).is_empty());
    world.spec.regions.pop();
    assert_eq!(leaving_regions(&world.spec, &world.cluster).into_iter().collect::<Vec<_>>(), ["us"]);
    world.homes = Some(BTreeMap::from([("us".to_owned(), vec!["app".to_owned()])]));
    assert_eq!(step(&world), Step::Nothing);
    let told = decision(&world).operation.unwrap();
    assert_eq!(told.message, "region us keeps its cells while databases have it: app");

    world.observed.cells[0].outdated = true;
    assert_eq!(step(&world), restart("shop-eu-0", true), "others are not held up by it");
    world.observed.cells[0].outdated = false;
    world.homes = None;
    assert_eq!(step(&world), Step::Nothing, "SQL does not say that nobody has it");
    world.homes = Some(BTreeMap::new());
    let store = world.cell("shop-us-0").store_id;
    assert_eq!(step(&world), Step::Decommission { store, cancel: false });
}

#[test]
fn routers_of_before_go_when_each_region_has_its_own() {
    let mut world = World::new(&[("eu", 3), ("us", 3)]);
    world.run();
    let routers = |name: &str, settled| RouterPods { name: name.to_owned(), settled, ..Default::default() };
    world.observed.routers = vec![routers("shop-router", true), routers("shop-router-eu", true)];
    assert_eq!(step(&world), Step::Nothing, "us has none yet");
    world.observed.routers.push(routers("shop-router-us", false));
    assert_eq!(step(&world), Step::Nothing, "they are not ready");
    world.observed.routers[2].settled = true;
    assert_eq!(step(&world), Step::RemoveRouters { names: vec!["shop-router".to_owned()] });
    world.observed.routers.remove(0);
    assert_eq!(step(&world), Step::Nothing);
    world.spec.regions.pop();
    assert_eq!(step(&world), Step::RemoveRouters { names: vec!["shop-router-us".to_owned()] });
}

#[test]
fn a_cell_that_was_there_is_missing_and_one_that_never_was_is_new() {
    let mut world = World::new(&[("eu", 4)]);
    world.run();
    world.observed.cells[3].ready = false;
    assert_eq!(decision(&world).operation, None);
    let Cluster::Running(overview) = &mut world.cluster else { panic!("it runs") };
    overview.cells.pop();
    assert_eq!(decision(&world).operation.unwrap().message, "3 of 4 cells are ready");
}

#[test]
fn evictions_wait_while_a_cell_is_missed() {
    let mut world = World::new(&[("eu", 3)]);
    world.run();
    assert!(decision(&world).may_evict);
    world.cell("shop-eu-1").state = "silent".to_owned();
    assert!(!decision(&world).may_evict);
}

#[test]
fn an_upgrade_is_finished_when_all_pods_run_the_new_image_and_nobody_holds_it() {
    fn upgrade(world: &mut World) -> &mut UpgradeStatus {
        let Cluster::Running(overview) = &mut world.cluster else { panic!("the cluster does not run") };
        overview.upgrade.get_or_insert_default()
    }
    let step_after = |change: fn(&mut World)| {
        let mut world = World::new(&[("eu", 3)]);
        world.run();
        world.observed.cell_images.insert("new".to_owned());
        let (name, image) = (world.names.routers_of("eu"), Some("new".to_owned()));
        world.observed.routers.push(RouterPods { name, wanted: 1, ready: 1, settled: true, image });
        upgrade(&mut world).pending_version = "0.2".to_owned();
        change(&mut world);
        step(&world)
    };

    assert_eq!(step_after(|_| {}), Step::FinishUpgrade);
    assert_eq!(step_after(|w| w.observed.cells[1].outdated = true), restart("shop-eu-1", true));
    assert_eq!(step_after(|w| w.observed.routers[0].image = Some("old".to_owned())), Step::Nothing);
    assert_eq!(step_after(|w| w.observed.routers[0].settled = false), Step::Nothing);
    assert_eq!(step_after(|w| w.spec.hold_upgrade = Some(true)), Step::Nothing);
    assert_eq!(step_after(|w| upgrade(w).obstacles.push("an old router drains".to_owned())), Step::Nothing);
    assert_eq!(step_after(|w| upgrade(w).pending_version.clear()), Step::Nothing);
}
