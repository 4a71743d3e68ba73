//! The operator's statements for super regions, run against the demo without Kubernetes.

use crate::cut_off::{answer, connect, run};
use crate::demo::Demo;
use crds::{DatabaseSpec, MoveKind, MovePlan};
use operator::{Places, Refusals, first_ready_held, place_databases};
use serde_json::{Value, from_value, json};
use std::time::Duration;
use tokio_postgres::Client;

const LOOKS_MAX: usize = 240;
const LOOK_EVERY: Duration = Duration::from_millis(500);

fn manifest(super_regions: &Value, approved: &[&MovePlan]) -> DatabaseSpec {
    let regions = ["eu-west", "us-east"].map(|name| json!({ "name": name, "cells": 3 }));
    let app =
        json!({ "name": "app", "owner": "root", "primaryRegion": "eu-west", "superRegions": super_regions });
    let hashes: Vec<&str> = approved.iter().map(|plan| plan.hash.as_str()).collect();
    from_value(json!({ "regions": regions, "databases": [app], "approvedPlans": hashes })).unwrap()
}

/// Reconciles until a plan waits for approval, or the database and its replicas match the manifest.
async fn converge(admin: &Client, spec: &DatabaseSpec) -> Option<MovePlan> {
    let (mut looks, mut last) = (tokio::time::interval(LOOK_EVERY), String::new());
    for _ in 0..LOOKS_MAX {
        looks.tick().await;
        let mut places = Places::new(spec);
        let outcome = place_databases(admin, spec, &mut Refusals::new(), &mut places).await;
        if let Some(plan) = places.gate.plans.pop() {
            assert_eq!(plan.kind, MoveKind::WidenBorder);
            return Some(plan);
        }

        let held = first_ready_held(admin, spec, &[]).await;
        last = format!("{outcome:?} {places:?} {held:?}");
        assert!(places.problems.iter().all(|problem| problem.reason == "PlacementWaits"), "{last}");
        if outcome.is_ok()
            && places.waiting.is_empty()
            && !places.gate.holds("app")
            && matches!(held, Ok(None))
        {
            return None;
        }
    }
    panic!("the operator does not converge: {last}");
}

async fn borders(admin: &Client) -> String {
    let sql = "select super_region_name || regions::text from meridian_catalog.super_regions order by 1";
    answer(admin, sql).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_border_widens_only_with_an_approval_that_has_not_been_used() {
    let demo = Demo::start();
    let (app, admin) = (connect(&demo.url).await, connect(&demo.url.replace("/app?", "/postgres?")).await);
    let apart =
        json!([{ "name": "west", "regions": ["eu-west"] }, { "name": "us-east", "regions": ["us-east"] }]);
    let joined = json!([{ "name": "west", "regions": ["eu-west", "us-east"] }]);

    assert_eq!(converge(&admin, &manifest(&apart, &[])).await, None);
    run(&app, "create table t (id int primary key); insert into t values (1)").await;
    let join = converge(&admin, &manifest(&joined, &[])).await.expect("joining needs approval");
    assert_eq!(join.effects[0], "Lets rows of eu-west into us-east");
    assert_eq!(borders(&admin).await, "us-east{us-east} west{eu-west}");

    let approved = manifest(&joined, &[&join]);
    assert_eq!(converge(&admin, &approved).await, None);
    assert_eq!(borders(&admin).await, "west{eu-west,us-east}");

    // The region leaves without an approval, and the old manifest does not bring it back.
    assert_eq!(converge(&admin, &manifest(&apart, &[])).await, None);
    let again = converge(&admin, &approved).await.expect("the approval is used up");
    assert_eq!(again.change, join.change);

    let none = json!([]);
    let dropping = converge(&admin, &manifest(&none, &[])).await.expect("dropping needs approval");
    assert_eq!(borders(&admin).await, "us-east{us-east} west{eu-west}");
    assert_eq!(converge(&admin, &manifest(&none, &[&dropping])).await, None);
    assert_eq!(borders(&admin).await, "");
}
