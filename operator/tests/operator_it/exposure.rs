//! The objects of a Database behind a load balancer, and with the keys for ServiceAccounts' tokens.

use operator::build::{Certificates, Input, objects};
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn built(routers: Value) -> Vec<Value> {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    database.spec.routers = serde_json::from_value(routers).unwrap();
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
        has_token_keys: true,
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    })
}

fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> &'a Value {
    objects.iter().find(|it| it["kind"] == kind && it["metadata"]["name"] == name).unwrap()
}

#[test]
fn with_the_proxy_protocol_only_the_proxied_port_is_exposed() {
    let mut routers = json!({
        "serviceType": "LoadBalancer", "externalTrafficPolicy": "Local", "loadBalancerSourceRanges": ["192.0.2.0/24"],
        "serviceAnnotations": { "a": "b" }, "console": true,
    });
    let exposure = |service: &Value| {
        let spec = &service["spec"];
        json!([
            spec["type"],
            spec["externalTrafficPolicy"],
            spec["loadBalancerSourceRanges"],
            service["metadata"]["annotations"]
        ])
    };
    let exposed = json!(["LoadBalancer", "Local", ["192.0.2.0/24"], { "a": "b" }]);
    assert_eq!(exposure(find(&built(routers.clone()), "Service", "shop")), exposed);

    routers["proxyProtocol"] = json!({ "proxies": ["10.0.0.0/24", "fd00::/8"] });
    let objects = built(routers);
    assert_eq!(exposure(find(&objects, "Service", "shop")), json!(["ClusterIP", null, null, null]));
    assert_eq!(exposure(find(&objects, "Service", "shop-proxied")), exposed);

    for (port, service) in [("26258", "shop-proxied"), ("8444", "shop-console-local")] {
        let with_port = objects.iter().filter(|object| object.to_string().contains(port));
        let names: Vec<_> = with_port.map(|object| object["metadata"]["name"].as_str().unwrap()).collect();
        assert_eq!(names, ["shop-router", service, "shop-router-local"]);
    }
}

#[test]
fn cells_mount_the_keys_for_tokens_only_if_they_serve_sql() {
    for (in_cells, expected) in [(false, vec!["Deployment"]), (true, vec!["StatefulSet", "Deployment"])] {
        let objects = built(json!({ "inCells": in_cells }));
        let with_keys = objects.iter().filter(|object| object.to_string().contains("MERIDIAN_TOKEN_KEYS"));
        assert_eq!(with_keys.map(|object| object["kind"].as_str().unwrap()).collect::<Vec<_>>(), expected);
    }
}
