//! The objects of a Database with `routers.inCells`.

use operator::build::{Certificates, Input, leaseholder_service, objects};
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn database(in_cells: bool) -> crds::Database {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    database.spec = serde_json::from_value(json!({
        "regions": [
            { "name": "eu", "cells": 3, "columnar": { "cells": 1 } },
            { "name": "ap", "cells": 1, "witness": true },
        ],
        "routers": {
            "inCells": in_cells, "requireTls": true, "requireSuperuserCertificate": true, "logConnections": true, "maxConnections": 50,
        },
    }))
    .unwrap();
    database
}

fn built(database: &crds::Database) -> Vec<Value> {
    objects(&Input {
        database,
        cluster: None,
        cell_image: "meridian:1",
        router_image: "meridian:1",
        replicas: &BTreeMap::new(),
        may_evict: true,
        certificates: &Certificates { ca: "ca".to_owned(), pairs: BTreeMap::new() },
        operator_namespace: "meridian-system",
        has_pod_monitors: false,
        backup_sites: &[],
        has_token_keys: false,
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    })
}

#[test]
fn only_cells_that_can_hold_leases_serve_sql_and_under_the_rules_of_the_routers() {
    let (without, mut changed) = (built(&database(false)), built(&database(true)));
    changed.retain(|object| !without.contains(object));
    let [policy, cells] = &changed[..] else { panic!("{} objects have changed", changed.len()) };

    let ingress = &policy["spec"]["ingress"];
    assert_eq!(ingress[0]["ports"], json!([{ "port": 26300 }]));
    assert_eq!(ingress[1], json!({ "ports": [{ "port": 8080 }, { "port": 26257 }] }));

    assert_eq!(cells["metadata"]["name"], "shop-eu");
    let variables = cells["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
    for (name, value) in [
        ("MERIDIAN_CELL_LISTEN_SQL", "0.0.0.0:26257"),
        ("MERIDIAN_NO_BACKUPS", "true"),
        ("MERIDIAN_REQUIRE_TLS", "true"),
        ("MERIDIAN_REQUIRE_SUPERUSER_CERTIFICATE", "true"),
        ("MERIDIAN_LOG_CONNECTIONS", "true"),
        ("MERIDIAN_MAX_CONNECTIONS", "50"),
    ] {
        assert!(variables.contains(&json!({ "name": name, "value": value })), "{name}");
    }
}

#[test]
fn the_leaseholder_service_matches_the_labels_and_the_port_of_a_cell_or_of_the_routers() {
    let database = database(true);
    let objects = built(&database);
    for (pod, kind) in [(Some("shop-eu-1"), "StatefulSet"), (None, "Deployment")] {
        let service = leaseholder_service(&database, &database.spec.regions[0], pod);
        assert_eq!(service["metadata"]["name"], "shop-leaseholder-eu");

        let template = &objects.iter().find(|object| object["kind"] == kind).unwrap()["spec"]["template"];
        let mut selector = service["spec"]["selector"].as_object().unwrap().clone();
        assert_eq!(selector.remove("statefulset.kubernetes.io/pod-name"), pod.map(Value::from));
        assert!(selector.iter().all(|(label, value)| template["metadata"]["labels"][label] == *value));

        let ports = template["spec"]["containers"][0]["ports"].as_array().unwrap();
        assert!(ports.iter().any(|port| port["name"] == service["spec"]["ports"][0]["targetPort"]));
    }
}
