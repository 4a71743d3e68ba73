//! What is held of a change of cells, before and after its approval.

use super::{Cells, Held, of_copies, of_removal};
use crate::cells::Cluster;
use crate::decide::{Homes, Step, decide};
use crate::names::Names;
use crate::observe::{CellPod, Observed};
use crds::{DatabaseSpec, MovePlan};
use proto::wire::{CellOverview, OverviewReply};
use serde_json::json;
use std::collections::BTreeMap;

struct World {
    spec: DatabaseSpec,
    names: Names,
    observed: Observed,
    cluster: Cluster,
    homes: Homes,
    listed: Vec<MovePlan>,
}

impl World {
    /// One region, whose cells all run.
    fn new(there: i32, wanted: i32) -> World {
        let spec = json!({ "regions": [{ "name": "eu", "cells": wanted }], "approval": "Manual" });
        let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
        let (mut observed, mut overview) =
            (Observed::default(), OverviewReply { voters: 3, ..Default::default() });
        observed.sets.insert("shop-eu".to_owned(), there);
        for ordinal in 0..there {
            let (name, set) = (format!("shop-eu-{ordinal}"), "shop-eu".to_owned());
            overview.cells.push(CellOverview {
                store_id: u64::from(ordinal.unsigned_abs()) + 1,
                address: names.cell_address(&name),
                region: "eu".to_owned(),
                state: "live".to_owned(),
                replicas: 20,
                ..Default::default()
            });
            observed.cells.push(CellPod { name, set, ordinal, ready: true, ..Default::default() });
        }

        let (spec, cluster) = (serde_json::from_value(spec).unwrap(), Cluster::Running(Box::new(overview)));
        World { spec, names, observed, cluster, homes: Some(BTreeMap::new()), listed: Vec::new() }
    }

    fn cells(&self) -> Cells<'_> {
        let World { spec, names, observed, cluster, homes, listed } = self;
        Cells { spec, names, observed, cluster, homes, is_known: true, listed }
    }

    fn overview(&self) -> &OverviewReply {
        let Cluster::Running(overview) = &self.cluster else { panic!("the cluster does not run") };
        overview
    }

    fn growth(&self) -> Held {
        let mut held = Held::default();
        self.cells().hold_growth(&mut held);
        held
    }

    /// While SQL gives this digest.
    fn removal(&self, digest: &str) -> Held {
        let (cells, mut held) = (self.cells(), Held::default());
        let estimate = of_removal("Moves 9 ranges", &json!({ "Digest": digest }).to_string());
        cells.hold_removal(cells.surplus(self.overview()), Ok(Some(estimate)), &mut held, &mut Vec::new());
        held
    }

    fn step(&self, held: &Held) -> Step {
        let (mut spec, mut observed) = (self.spec.clone(), self.observed.clone());
        held.hide(&mut spec, &mut observed);
        decide(&spec, &self.names, &observed, &self.cluster, &self.homes, true).step
    }

    fn approve(&mut self, held: &Held) {
        self.spec.approved_plans = Some(vec![held.plans[0].hash.clone()]);
    }
}

#[test]
fn no_cell_is_emptied_before_the_plan_as_it_is_now_is_approved() {
    let mut world = World::new(5, 3);
    let held = world.removal("up to 512 MB");
    assert_eq!(held.plans[0].change, "cells are emptied and deleted: shop-eu-3, shop-eu-4");
    assert_eq!(world.step(&held), Step::Nothing);

    world.observed.cells[0].outdated = true;
    assert!(matches!(world.step(&held), Step::Restart { .. }), "other work goes on");

    world.approve(&held);
    assert!(
        matches!(world.step(&world.removal("up to 1024 MB")), Step::Restart { .. }),
        "the plan has changed"
    );
    assert_eq!(world.step(&world.removal("up to 512 MB")), Step::Decommission { store: 5, cancel: false });
}

#[test]
fn one_approval_lasts_for_all_cells_of_a_removal_and_for_no_others() {
    let mut first = World::new(6, 4);
    let held = first.removal("d");
    first.approve(&held);

    let goes_on = |there: i32, wanted: i32, approved: Option<Vec<String>>| {
        let mut world = World::new(there, wanted);
        (world.listed, world.spec.approved_plans) = (first.removal("d").plans, approved);
        let cells = world.cells();
        cells.begun(&cells.surplus(world.overview())).is_some()
    };
    let approved = || first.spec.approved_plans.clone();
    assert!(goes_on(5, 4, approved()));
    assert!(!goes_on(5, 3, approved()) && !goes_on(4, 4, approved()) && !goes_on(5, 4, None));
}

#[test]
fn a_stateful_set_grows_only_after_the_approval() {
    let replicas = |held: &Held, name: &str| {
        let set = json!({ "kind": "StatefulSet", "metadata": { "name": name }, "spec": { "replicas": 9 } });
        held.limit(set).and_then(|set| set["spec"]["replicas"].as_i64())
    };
    let mut world = World::new(3, 4);
    world.spec.regions.push(serde_json::from_value(json!({ "name": "us", "cells": 1 })).unwrap());

    let held = world.growth();
    assert_eq!(held.plans[0].change, "shop-eu grows from 3 to 4 cells; shop-us grows from 0 to 1 cells");
    assert_eq!((replicas(&held, "shop-eu"), replicas(&held, "shop-us")), (Some(3), None));
    world.approve(&held);
    assert_eq!(replicas(&world.growth(), "shop-us"), Some(9));

    world.cluster = Cluster::Silent;
    assert_eq!(replicas(&world.growth(), "shop-eu"), Some(3), "nobody can say whether the plan still holds");
    world.observed = Observed::default();
    assert_eq!(replicas(&world.growth(), "shop-eu"), Some(9), "the first cells need no approval");
}

#[test]
fn the_number_of_copies_stays_while_it_is_held() {
    let mut world = World::new(5, 5);
    world.spec.replicas = 5;
    assert_eq!(world.step(&Held::default()), Step::Configure { voters: 5 });
    assert_eq!(world.step(&Held { voters: Some(3), ..Default::default() }), Step::Nothing);
    assert_eq!(of_copies(300 << 20, 3, 5).effects, ["Copies up to about 200 MB of replicas"]);
}
