//! The nodes that a region's pods select, and the routers that the Services select.

use operator::build::{Certificates, Input, objects};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const LABEL: &str = "topology.kubernetes.io/region";

fn built(
    spec: &Value,
    kept_labels: &BTreeMap<String, Option<String>>,
    shared_region: Option<&str>,
) -> Vec<Value> {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    database.spec = serde_json::from_value(spec.clone()).unwrap();
    objects(&Input {
        database: &database,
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
        kept_labels,
        shared_region,
    })
}

#[test]
fn a_node_selector_adds_to_the_label_of_the_region() {
    let (pool, mapped) = (json!({ "pool": "db" }), json!({ "pool": "db", LABEL: "eu-central-1" }));
    let kept = BTreeMap::from([("main".to_owned(), None)]);
    let cases = [
        ("eu", &pool, &json!({ "pool": "db", LABEL: "eu" })),
        ("eu", &mapped, &mapped),
        ("local", &pool, &pool),
        ("main", &pool, &pool),
    ];
    for (name, given, wanted) in cases {
        let objects =
            built(&json!({ "regions": [{ "name": name, "cells": 3, "nodeSelector": given }] }), &kept, None);
        let selectors =
            objects.iter().filter_map(|object| object.pointer("/spec/template/spec/nodeSelector"));
        assert_eq!(selectors.collect::<Vec<_>>(), [wanted; 2], "region {name}");
    }
}

#[test]
fn only_the_operator_has_a_service_of_all_regions() {
    let spec = json!({
        "regions": [{ "name": "eu", "cells": 3 }, { "name": "us", "cells": 3 }],
        "routers": { "proxyProtocol": { "proxies": ["10.0.0.0/24"] } },
    });
    let objects = built(&spec, &BTreeMap::new(), Some("us"));
    let of_routers =
        objects.iter().filter(|it| it["spec"]["selector"]["app.kubernetes.io/component"] == "router");
    let regions =
        of_routers.map(|it| json!([it["metadata"]["name"], it["spec"]["selector"]["meridiandb.dev/region"]]));
    assert_eq!(
        Value::from_iter(regions),
        json!([
            ["shop", "us"],
            ["shop-proxied", "us"],
            ["shop-operator", null],
            ["shop-router-eu", "eu"],
            ["shop-router-us", "us"]
        ])
    );
}

#[test]
fn routers_know_while_the_service_leads_to_several_regions() {
    let (eu, us) = (json!({ "name": "eu", "cells": 3 }), json!({ "name": "us", "cells": 3 }));
    let told = |regions: Value, shared_region| {
        let objects = built(&json!({ "regions": regions }), &BTreeMap::new(), shared_region);
        objects.iter().filter(|object| object.to_string().contains("MERIDIAN_SHARED_ADDRESS")).count()
    };
    assert_eq!(told(json!([eu, us]), None), 2);
    assert_eq!(told(json!([eu, us]), Some("us")), 0);
    assert_eq!(told(json!([eu]), None), 0);
}
