//! Who may do what: an account without rights, certificates, rules for traffic, and what monitoring reads.

use super::{Input, other_clusters, owned, owned_by};
use crate::names::{LABEL_DATABASE, Names, OPERATOR_NAME};
use crate::ports;
use base64::{Engine, engine::general_purpose::STANDARD};
use crds::Database;
use proto::certs::{CA_CERT, NODE_CERT, NODE_KEY, Pair};
use serde_json::{Value, json};

/// Cells and routers ask nothing of Kubernetes.
pub fn service_account(input: &Input<'_>, names: &Names) -> Value {
    let mut metadata = owned(input, names, &names.database, "database");
    if let Some(annotations) = &input.database.spec.service_account_annotations {
        metadata["annotations"] = json!(annotations);
    }
    json!({
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": metadata,
        "automountServiceAccountToken": false,
    })
}

/// What a process gets as --certs. It reads the files again when they change.
pub fn tls_secret(database: &Database, name: &str, ca: &str, pair: &Pair) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": owned_by(database, &Names::of(database), name, "tls"),
        "type": "Opaque",
        "data": {
            CA_CERT: STANDARD.encode(ca),
            NODE_CERT: STANDARD.encode(&pair.cert),
            NODE_KEY: STANDARD.encode(&pair.key),
        },
    })
}

fn policy(input: &Input<'_>, names: &Names, name: &str, component: &str, ingress: Value) -> Value {
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": owned(input, names, name, component),
        "spec": {
            "podSelector": { "matchLabels": names.selector(component) },
            "policyTypes": ["Ingress"],
            "ingress": ingress,
        },
    })
}

/// Only the database's own processes and the operator reach the cells' own port. Those of other clusters are known by their addresses alone.
pub fn cell_policy(input: &Input<'_>, names: &Names) -> Value {
    let operator = json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": input.operator_namespace } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": OPERATOR_NAME } },
    });
    let own = json!({ "podSelector": { "matchLabels": { LABEL_DATABASE: names.database } } });
    let mut peers = vec![own, operator];
    for other in other_clusters(input).into_iter().filter(|other| !other.is_lost()) {
        peers.extend(other.cidrs.iter().map(|cidr| json!({ "ipBlock": { "cidr": cidr } })));
    }

    let mut open = vec![json!({ "port": ports::HTTP })];
    if input.database.spec.routers.in_cells == Some(true) {
        open.push(json!({ "port": ports::SQL }));
    }
    let ingress = json!([
        { "from": peers, "ports": [{ "port": ports::CELL }] },
        { "ports": open },
    ]);
    policy(input, names, &names.cells(), "cell", ingress)
}

pub fn router_policy(input: &Input<'_>, names: &Names) -> Value {
    let routers = &input.database.spec.routers;
    let (has_console, is_proxied) = (routers.console == Some(true), routers.proxy_protocol.is_some());
    let mut open = vec![ports::SQL, ports::HTTP];
    open.extend(has_console.then_some(ports::CONSOLE));
    open.extend(is_proxied.then_some(ports::SQL_PROXIED));
    open.extend((has_console && is_proxied).then_some(ports::CONSOLE_PROXIED));

    let ingress = json!([{ "ports": open.iter().map(|port| json!({ "port": port })).collect::<Vec<_>>() }]);
    policy(input, names, &names.routers(), "router", ingress)
}

pub fn pod_monitor(input: &Input<'_>, names: &Names) -> Value {
    json!({
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "PodMonitor",
        "metadata": owned(input, names, &names.database, "monitoring"),
        "spec": {
            "selector": { "matchLabels": { LABEL_DATABASE: names.database } },
            "podMetricsEndpoints": [{ "port": "http", "path": "/metrics" }],
        },
    })
}
