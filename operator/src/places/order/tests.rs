//! The order of statements for super regions.

use super::steps;
use crate::layout::{Change, Layout};
use crds::{DatabaseSpec, LogicalDatabase};
use serde_json::{Value, from_value, json};
use std::collections::BTreeMap;

/// Brings a layout to a manifest. Returns the steps without quotes.
fn converge(layout: &mut Layout, regions: &str, mut fields: Value) -> Vec<String> {
    let spec: DatabaseSpec = from_value(
        json!({ "regions": [{ "name": "w", "cells": 1, "witness": true }, { "name": "lu", "cells": 2 }] }),
    )
    .unwrap();
    fields["name"] = json!("app");
    fields["owner"] = json!("app");
    let database: LogicalDatabase = from_value(fields).unwrap();
    let regions: Vec<&str> = regions.split(' ').collect();
    let live = BTreeMap::from([("uk".to_owned(), 3), ("w".to_owned(), 3)]);

    let mut texts = Vec::new();
    for step in steps(&spec, &database, &regions, layout, &live) {
        let text = step.iter().map(Change::to_string).collect::<Vec<_>>().join("; ");
        texts.push(text.replace('"', ""));
        step.iter().for_each(|change| layout.apply(change));
    }
    assert!(steps(&spec, &database, &regions, layout, &live).is_empty(), "steps remain after {texts:?}");
    texts
}

fn with_tables(regions: &str, fields: Value) -> Layout {
    let mut layout = Layout::default();
    converge(&mut layout, regions, fields);
    Layout { has_tables: true, ..layout }
}

fn named(name: &str, members: &str) -> Value {
    json!({ "name": name, "regions": members.split(' ').collect::<Vec<_>>() })
}

fn eu(members: &str) -> Value {
    json!({ "superRegions": [named("eu", members)] })
}

/// A restricted database whose super region survives a region.
fn strict_eu(members: &str) -> Value {
    let mut fields = eu(members);
    fields["placement"] = json!("Restricted");
    fields["superRegions"][0]["survive"] = json!("Region");
    fields
}

#[test]
fn a_new_database_is_confined_before_it_gets_a_foreign_region() {
    assert_eq!(
        converge(&mut Layout::default(), "de us fr w", strict_eu("de fr w")),
        [
            "SET PRIMARY REGION de",
            "ADD SUPER REGION eu VALUES de, fr, w SURVIVE REGION FAILURE",
            "PLACEMENT RESTRICTED",
            "ADD REGION us",
        ]
    );
}

#[test]
fn a_region_with_two_cells_never_has_to_hold_all_voters() {
    let first = "SET PRIMARY REGION de REGIONS de, lu, w SURVIVE REGION FAILURE";
    assert_eq!(converge(&mut Layout::default(), "de lu w", json!({ "survive": "Region" })), [first]);

    let confined =
        format!("{first}; ADD SUPER REGION eu VALUES de, lu, w SURVIVE REGION FAILURE; SURVIVE ZONE FAILURE");
    for has_tables in [false, true] {
        assert_eq!(
            converge(&mut Layout { has_tables, ..Layout::default() }, "de us lu w", strict_eu("de lu w")),
            [confined.as_str(), "PLACEMENT RESTRICTED", "ADD REGION us"]
        );
    }
}

#[test]
fn with_tables_new_members_join_one_by_one_and_a_witness_last() {
    assert_eq!(
        converge(&mut with_tables("de", json!({})), "de us w fr", strict_eu("w de fr")),
        [
            "ADD SUPER REGION eu VALUES de SURVIVE ZONE FAILURE",
            "PLACEMENT RESTRICTED",
            "ALTER SUPER REGION eu VALUES de, fr SURVIVE ZONE FAILURE",
            "ALTER SUPER REGION eu VALUES de, fr, w SURVIVE REGION FAILURE",
            "ADD REGION us",
        ]
    );
}

#[test]
fn restricted_regions_join_in_one_statement() {
    let mut layout = with_tables("de fr", json!({ "placement": "Restricted" }));
    assert_eq!(converge(&mut layout, "de fr", eu("de fr")), ["ADD SUPER REGION eu VALUES de, fr"]);
}

#[test]
fn a_member_is_replaced_without_losing_the_goal_or_freeing_its_rows() {
    let mut layout = with_tables("uk de fr", strict_eu("uk de fr"));
    assert_eq!(
        converge(&mut layout, "de fr it", strict_eu("de fr it")),
        [
            "ALTER SUPER REGION eu VALUES de, fr, it, uk SURVIVE REGION FAILURE",
            "SET PRIMARY REGION de",
            "ALTER SUPER REGION eu VALUES de, fr, it SURVIVE REGION FAILURE",
            "DROP REGION uk",
        ]
    );
}

#[test]
fn a_region_leaves_and_joins_again_in_one_statement_each() {
    let mut layout = with_tables("de uk", eu("de uk"));
    let apart = json!({ "superRegions": [named("eu", "de"), named("uk", "uk")] });
    assert_eq!(converge(&mut layout, "de uk", apart), ["ALTER SUPER REGION eu VALUES de"]);
    assert_eq!(converge(&mut layout, "de uk", eu("de uk")), ["ALTER SUPER REGION eu VALUES de, uk"]);
}

#[test]
fn a_former_member_is_freed_in_a_step_of_its_own() {
    assert_eq!(
        converge(&mut with_tables("de uk", eu("de uk")), "de uk", eu("de")),
        ["ALTER SUPER REGION eu VALUES de", "DROP SUPER REGION uk"]
    );
}

#[test]
fn super_regions_are_dropped_only_if_the_manifest_has_the_field() {
    let mut layout = Layout { has_tables: false, ..with_tables("de fr", eu("de fr")) };
    assert!(converge(&mut layout, "de fr", json!({})).is_empty());
    assert_eq!(converge(&mut layout, "de fr", json!({ "superRegions": [] })), ["DROP SUPER REGION eu"]);
}

#[test]
fn the_primary_region_moves_before_the_restriction_ends() {
    let loosened = |fields: Value| {
        converge(&mut with_tables("de fr ie us", fields), "us de fr ie", json!({ "placement": "Default" }))
    };
    assert_eq!(loosened(strict_eu("de fr ie")), ["SET PRIMARY REGION us", "PLACEMENT DEFAULT"]);
    assert_eq!(
        loosened(json!({ "placement": "Restricted" })),
        ["SET PRIMARY REGION us", "PLACEMENT DEFAULT"]
    );
}

#[test]
fn the_restriction_ends_before_a_super_region_is_dropped() {
    let dropped = |placement: &str| {
        let mut layout = with_tables("de fr ie", strict_eu("de fr ie"));
        converge(&mut layout, "de fr ie", json!({ "superRegions": [], "placement": placement }))
    };
    assert_eq!(dropped("Restricted"), ["DROP SUPER REGION eu"]);
    assert_eq!(dropped("Default"), ["PLACEMENT DEFAULT", "DROP SUPER REGION eu"]);
}

#[test]
fn a_rename_is_one_transaction() {
    let renamed = json!({ "superRegions": [named("europe", "de fr")] });
    assert_eq!(
        converge(&mut with_tables("de fr us", eu("de fr")), "de fr us", renamed),
        ["DROP SUPER REGION eu; ADD SUPER REGION europe VALUES de, fr"]
    );
}

#[test]
fn a_region_leaves_one_super_region_before_it_joins_another() {
    let both = |west: &str, east: &str| json!({ "superRegions": [named("west", west), named("eu", east)] });
    assert_eq!(
        converge(&mut with_tables("de uk us", both("us", "de uk")), "de uk us", both("uk us", "de")),
        ["ALTER SUPER REGION eu VALUES de", "ALTER SUPER REGION west VALUES uk, us"]
    );
}

#[test]
fn a_goal_passes_between_database_and_super_region_without_a_gap() {
    let mut inherited = eu("de fr ie");
    inherited["survive"] = json!("Region");
    let mut own = inherited.clone();
    own["survive"] = json!("Zone");
    own["superRegions"][0]["survive"] = json!("Region");

    let mut layout = with_tables("de fr ie", inherited.clone());
    assert_eq!(
        converge(&mut layout, "de fr ie", own),
        ["ALTER SUPER REGION eu SURVIVE REGION FAILURE", "SURVIVE ZONE FAILURE"]
    );
    assert_eq!(
        converge(&mut layout, "de fr ie", inherited),
        ["SURVIVE REGION FAILURE", "ALTER SUPER REGION eu SURVIVE DEFAULT"]
    );
}

#[test]
fn a_witness_or_a_lost_region_is_dropped_without_leaving_first() {
    let mut layout = with_tables("de fr ie lost w", strict_eu("de fr ie lost w"));
    assert_eq!(
        converge(&mut layout, "de fr ie", strict_eu("de fr ie")),
        ["DROP REGION lost", "DROP REGION w"]
    );
}
