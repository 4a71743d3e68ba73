//! From what a manifest says and SQL has to the statements between them.

use super::{locality, order, set_locality, strays, wanted_regions};
use crate::layout::{Change, Layout};
use crds::{Database, DatabaseSpec, LogicalDatabase, Table};
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn spec(database: Value) -> DatabaseSpec {
    let region = |name: &str| json!({ "name": name, "cells": 3 });
    let all: Database = serde_json::from_value(json!({
        "apiVersion": "meridiandb.dev/v1alpha1",
        "kind": "Database",
        "metadata": { "name": "shop" },
        "spec": { "regions": [region("eu"), region("us"), region("ap")], "databases": [database] },
    }))
    .unwrap();
    all.spec
}

/// What is done to a database that has these regions, by a manifest with these fields.
fn done(fields: Value, found: &Layout) -> String {
    let mut database = json!({ "name": "app", "owner": "app" });
    database.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let spec = spec(database);
    let database: &LogicalDatabase = &spec.databases[0];
    let wanted = wanted_regions(&spec, database, database.primary_region.as_deref().unwrap());
    let changes = order::steps(&spec, database, &wanted, found, &BTreeMap::new()).concat();
    changes.iter().map(Change::to_string).collect::<Vec<_>>().join("; ")
}

fn has(primary: &str, regions: &[&str]) -> Layout {
    Layout {
        primary: Some(primary.to_owned()),
        regions: regions.iter().map(|r| (*r).to_owned()).collect(),
        ..Layout::default()
    }
}

#[test]
fn a_database_gets_the_regions_of_the_manifest() {
    let all = json!({ "primaryRegion": "us" });
    assert_eq!(
        done(all.clone(), &Layout::default()),
        r#"SET PRIMARY REGION "us"; ADD REGION "eu"; ADD REGION "ap""#
    );
    assert_eq!(done(all.clone(), &has("us", &["us", "eu", "ap"])), "");
    assert_eq!(done(all, &has("eu", &["eu", "us", "ap"])), r#"SET PRIMARY REGION "us""#);
    let restricted = json!({ "primaryRegion": "us", "placement": "Restricted" });
    assert_eq!(
        done(restricted.clone(), &Layout::default()),
        r#"SET PRIMARY REGION "us"; PLACEMENT RESTRICTED; ADD REGION "eu"; ADD REGION "ap""#,
        "no region gets copies that it must not have"
    );
    assert_eq!(done(restricted, &has("us", &["us", "eu"])), r#"PLACEMENT RESTRICTED; ADD REGION "ap""#);
    let two = json!({ "primaryRegion": "ap", "regions": ["us"] });
    assert_eq!(
        done(two, &has("eu", &["eu", "us"])),
        r#"ADD REGION "ap"; SET PRIMARY REGION "ap"; DROP REGION "eu""#,
        "the old primary region can go only when there is a new one"
    );
}

#[test]
fn what_is_left_out_is_left_alone_and_what_excludes_each_other_is_never_there_at_once() {
    let found = Layout { restricted: true, ..has("eu", &["eu", "us", "ap"]) };
    assert_eq!(done(json!({ "primaryRegion": "eu" }), &found), "");
    let region = json!({ "primaryRegion": "eu", "survive": "Region", "placement": "Default" });
    assert_eq!(done(region.clone(), &found), "PLACEMENT DEFAULT; SURVIVE REGION FAILURE");
    let found = Layout { survives: Some(crds::Survive::Region), ..has("eu", &["eu", "us", "ap"]) };
    assert_eq!(done(region, &found), "");
    let restricted = json!({ "primaryRegion": "eu", "survive": "Zone", "placement": "Restricted" });
    assert_eq!(done(restricted, &found), "SURVIVE ZONE FAILURE; PLACEMENT RESTRICTED");
    let six = json!({ "primaryRegion": "eu", "survive": "ZoneAndNode", "placement": "Restricted" });
    assert_eq!(
        done(six, &found),
        "SURVIVE ZONE FAILURE; PLACEMENT RESTRICTED; SURVIVE ZONE AND NODE FAILURE"
    );
}

#[test]
fn localities_are_written_as_the_catalog_has_them() {
    let text = |table: Value| locality(&serde_json::from_value::<Table>(table).unwrap()).unwrap();
    assert_eq!(text(json!({ "name": "t", "locality": "Global" })), "GLOBAL");
    assert_eq!(text(json!({ "name": "t", "locality": "RegionalByRow" })), "REGIONAL BY ROW");
    let hidden = json!({ "name": "t", "locality": "RegionalByRow", "as": "crdb_region" });
    assert_eq!(text(hidden), "REGIONAL BY ROW");
    let column = json!({ "name": "t", "locality": "RegionalByRow", "as": "home" });
    assert_eq!(text(column), r#"REGIONAL BY ROW AS "home""#);
    let primary = json!({ "name": "t", "locality": "RegionalByTable" });
    assert_eq!(text(primary), "REGIONAL BY TABLE IN PRIMARY REGION");
    let there = json!({ "name": "t", "locality": "RegionalByTable", "region": "us" });
    assert_eq!(text(there), r#"REGIONAL BY TABLE IN "us""#);
}

#[test]
fn a_policy_goes_with_the_locality_that_it_needs() {
    assert_eq!(set_locality("GLOBAL", false), "SET LOCALITY GLOBAL");
    assert_eq!(set_locality("GLOBAL", true), "DROP RESIDENCY");
    assert_eq!(set_locality("REGIONAL BY ROW", true), "SET LOCALITY REGIONAL BY ROW");
}

#[test]
fn a_region_that_goes_is_named_by_who_still_has_it() {
    let spec = spec(json!({ "name": "app", "owner": "app", "primaryRegion": "eu" }));
    let homes = |region: &str, databases: &[&str]| {
        Some(BTreeMap::from([(region.to_owned(), databases.iter().map(|d| (*d).to_owned()).collect())]))
    };
    assert_eq!(strays(&spec, &homes("eu", &["other"])), [], "the region is there");
    assert_eq!(strays(&spec, &homes("mars", &["app"])), [], "its own DROP REGION says what is wrong");
    let found = strays(&spec, &homes("mars", &["app", "other"]));
    assert_eq!(found.len(), 1);
    assert!(found[0].message.contains(r#"ALTER DATABASE "other" DROP REGION "mars""#), "{found:?}");
}
