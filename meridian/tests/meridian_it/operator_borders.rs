//! The operator's statements for borders, run against the demo without Kubernetes.

use crate::cut_off::{answer, connect, run};
use crate::demo::Demo;
use crds::{DatabaseSpec, Mode, MoveKind, MovePlan};
use operator::{
    Approvals, Code, Places, Policies, Policy, Refusals, Sessions, Version, Wanted, check_version,
    find_module, first_ready_held, place_by_policy, place_databases, place_tables,
};
use serde_json::{Value, from_value, json};
use std::time::Duration;
use tokio_postgres::Client;

const LOOKS_MAX: usize = 240;
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The database `app`, with further fields.
fn manifest_with(fields: &Value, approved: &[&str]) -> DatabaseSpec {
    let regions = ["eu-west", "us-east"].map(|name| json!({ "name": name, "cells": 3 }));
    let mut app = json!({ "name": "app", "owner": "root", "primaryRegion": "eu-west" });
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    from_value(json!({ "regions": regions, "databases": [app], "approvedPlans": approved })).unwrap()
}

fn manifest(super_regions: &Value, approved: &[&MovePlan]) -> DatabaseSpec {
    let hashes: Vec<&str> = approved.iter().map(|plan| plan.hash.as_str()).collect();
    manifest_with(&json!({ "superRegions": super_regions }), &hashes)
}

/// The parts of the operator that place rows.
struct Operator {
    url: String,
    admin: Client,
    /// The mode of the PolicyModule `homes`.
    mode: Mode,
}

impl Sessions for Operator {
    async fn open(&self, _: &str) -> Result<Client, tokio_postgres::Error> {
        Ok(connect(&self.url).await)
    }
}

impl Operator {
    async fn of(demo: &Demo) -> Operator {
        let admin = connect(&demo.url.replace("/app?", "/postgres?")).await;
        Operator { url: demo.url.clone(), admin, mode: Mode::Enforce }
    }

    /// Reconciles until a plan waits for approval, or the database and its replicas match the manifest.
    async fn converge(&self, spec: &DatabaseSpec) -> Option<MovePlan> {
        let policy = Policy { mode: self.mode, loaded: (None, None) };
        let policies = Policies::from([(("app".to_owned(), "homes".to_owned()), policy)]);
        let (admin, mut looks, mut last) = (&self.admin, tokio::time::interval(LOOK_EVERY), String::new());
        for _ in 0..LOOKS_MAX {
            looks.tick().await;
            let (mut places, refusals) = (Places::new(spec), &mut Refusals::new());
            let outcome = async {
                place_databases(admin, spec, refusals, &mut places).await?;
                place_tables(self, admin, spec, refusals, &mut places).await?;
                let read_policies = || std::future::ready(Ok(policies.clone()));
                place_by_policy(self, admin, read_policies, spec, refusals, &mut places).await
            };
            let outcome = outcome.await;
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

    /// Checks that an edit changes nothing until its plan is approved, and then runs it. Returns the plan.
    async fn approve(&self, fields: &Value, state_sql: &str) -> MovePlan {
        let before = answer(&self.admin, state_sql).await;
        let plan = self.converge(&manifest_with(fields, &[])).await.expect("the edit needs approval");
        assert_eq!(answer(&self.admin, state_sql).await, before, "{plan:?}");

        self.converge(&manifest_with(fields, &[&plan.hash])).await;
        assert_ne!(answer(&self.admin, state_sql).await, before, "{plan:?}");
        plan
    }
}

async fn borders(admin: &Client) -> String {
    let sql = "select super_region_name || regions::text from meridian_catalog.super_regions order by 1";
    answer(admin, sql).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_border_widens_only_with_an_approval_that_has_not_been_used() {
    let demo = Demo::start();
    let (app, operator) = (connect(&demo.url).await, Operator::of(&demo).await);
    let apart =
        json!([{ "name": "west", "regions": ["eu-west"] }, { "name": "us-east", "regions": ["us-east"] }]);
    let joined = json!([{ "name": "west", "regions": ["eu-west", "us-east"] }]);

    assert_eq!(operator.converge(&manifest(&apart, &[])).await, None);
    run(&app, "create table t (id int primary key); insert into t values (1)").await;
    let join = operator.converge(&manifest(&joined, &[])).await.expect("joining needs approval");
    assert_eq!(join.effects[0], r#"Widens a border: us-east may store rows of eu-west (tables "t")"#);
    assert_eq!(borders(&operator.admin).await, "us-east{us-east} west{eu-west}");

    let approved = manifest(&joined, &[&join]);
    assert_eq!(operator.converge(&approved).await, None);
    assert_eq!(borders(&operator.admin).await, "west{eu-west,us-east}");

    // The region leaves without an approval, and the old manifest does not bring it back.
    assert_eq!(operator.converge(&manifest(&apart, &[])).await, None);
    let again = operator.converge(&approved).await.expect("the approval is used up");
    assert_eq!(again.change, join.change);

    // A rename is a transaction of two statements, which together widen nothing.
    let renamed =
        json!([{ "name": "eu", "regions": ["eu-west"] }, { "name": "us-east", "regions": ["us-east"] }]);
    assert_eq!(operator.converge(&manifest(&renamed, &[])).await, None);

    let none = json!([]);
    let dropping = operator.converge(&manifest(&none, &[])).await.expect("dropping needs approval");
    assert_eq!(borders(&operator.admin).await, "eu{eu-west} us-east{us-east}");
    assert_eq!(operator.converge(&manifest(&none, &[&dropping])).await, None);
    assert_eq!(borders(&operator.admin).await, "");
}

/// Asks whether the module `homes` may get these settings. The code is the statement's parameter, as that of a ConfigMap is.
async fn replace_module(app: &mut Client, settings: [&str; 2], approved: &[&str]) -> Result<Version, String> {
    let code = &include_bytes!("../../../wasm-policies/policies/built/by-country.wasm")[..];
    let found = find_module(&*app, "homes").await.unwrap().unwrap();
    let settings = [("eu-west", settings[0]), ("otherwise", "us-east"), ("stay", settings[1])];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let wanted = Wanted { code: Code::Given { sha256: found.sha256.clone() }, settings, kind: None };

    let approvals = Approvals::of(&manifest_with(&json!({}), approved));
    check_version(app, "homes", (&wanted, Some(code)), &found, &approvals)
        .await
        .map_err(|why| why.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_edit_lifts_a_restriction_without_an_approval() {
    const TABLE: &str =
        "select concat(locality, residency) from meridian_catalog.tables where table_name = 'people'";
    const DATABASE: &str =
        "select primary_region || placement from meridian_catalog.databases where name = 'app'";
    let demo = Demo::start();
    let (mut app, mut operator) = (connect(&demo.url).await, Operator::of(&demo).await);
    let restricted = |table: Value| json!({ "placement": "Restricted", "tables": [table] });
    let residency = json!({ "module": "homes", "columns": ["country"] });
    let by_policy =
        restricted(json!({ "name": "people", "locality": "RegionalByRow", "residency": residency }));

    // The first placement needs none.
    assert_eq!(operator.converge(&manifest_with(&json!({ "placement": "Restricted" }), &[])).await, None);
    run(
        &app,
        "create table people (id uuid primary key default gen_random_uuid(), country text, iban text);
        insert into people (country) values ('DE'), ('US');
        create policy module homes from builtin 'by-country' with ('eu-west' = 'DE FR', otherwise = 'us-east', stay = 'iban')",
    )
    .await;
    assert_eq!(operator.converge(&manifest_with(&by_policy, &[])).await, None);

    assert_eq!(replace_module(&mut app, ["DE FR", "iban country"], &[]).await, Ok(Version::Approved));
    for (settings, effect) in
        [(["FR", "iban"], "rows of eu-west may move to us-east"), (["DE FR", "id"], "may read iban")]
    {
        let waiting = replace_module(&mut app, settings, &[]).await.unwrap_err();
        assert!(waiting.contains(effect), "{waiting}");
        let hash = waiting.split(' ').nth(1).unwrap();
        assert_eq!(replace_module(&mut app, settings, &[hash]).await, Ok(Version::Approved));
    }

    operator.mode = Mode::Monitor;
    let monitored = operator.approve(&by_policy, TABLE).await;
    assert!(
        monitored.effects.iter().any(|line| line.contains("every region may read iban")),
        "{monitored:?}"
    );
    operator.mode = Mode::Enforce;
    assert_eq!(operator.converge(&manifest_with(&by_policy, &[])).await, None);
    operator.mode = Mode::Monitor;
    let again = operator.converge(&manifest_with(&by_policy, &[&monitored.hash])).await;
    assert_eq!(again.expect("the approval is used up").change, monitored.change);

    let global = restricted(json!({ "name": "people", "locality": "Global" }));
    assert!(operator.approve(&global, TABLE).await.change.ends_with("DROP RESIDENCY"));
    assert!(operator.approve(&global, TABLE).await.change.ends_with("SET LOCALITY GLOBAL"));

    operator.approve(&json!({ "placement": "Restricted", "primaryRegion": "us-east" }), DATABASE).await;
    operator.approve(&json!({ "placement": "Default", "primaryRegion": "us-east" }), DATABASE).await;
}
