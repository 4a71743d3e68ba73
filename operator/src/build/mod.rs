//! Every object of a database as it should be: a pure function, written as manifests, so that it reads like what it makes.
//!
//! Tests keep its output for whole specs as text (`tests/scripts`).

mod routers;
mod cells;
mod access;
pub(crate) mod migration;

pub use routers::leaseholder_service;

use crate::clusters::part;
use crate::names::{LABEL_NODE_REGION, Names, TOKEN_KEYS_VOLUME};
use crate::zones::{node_label, routers, zones};
use crds::{Database, KubernetesCluster, Region, Site};
use proto::certs::Pair;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// What the objects depend on besides the spec.
pub struct Input<'a> {
    pub database: &'a Database,
    /// The one of `spec.clusters` whose regions are built. `None`: there are no others.
    pub cluster: Option<&'a KubernetesCluster>,
    pub cell_image: &'a str,
    /// Routers follow once all cells have the new image.
    pub router_image: &'a str,
    /// Pods that each StatefulSet has now: it never gets fewer here, since their rows must move first.
    pub replicas: &'a BTreeMap<String, i32>,
    /// One cell may be evicted now.
    pub may_evict: bool,
    pub certificates: &'a Certificates,
    pub operator_namespace: &'a str,
    /// The cluster knows PodMonitors.
    pub has_pod_monitors: bool,
    /// Of all its BackupLocations.
    pub backup_sites: &'a [Site],
    /// Pods that serve SQL mount the keys for ServiceAccounts' tokens.
    pub has_token_keys: bool,
    /// The regions whose pods select this node label, or none, instead of the spec's.
    pub kept_labels: &'a BTreeMap<String, Option<String>>,
    /// The Service of the Database's name selects only this region's routers.
    pub shared_region: Option<&'a str>,
}

/// Certificates of the processes.
#[derive(Clone)]
pub struct Certificates {
    /// What they trust, as PEM.
    pub ca: String,
    /// By the names of their Secrets.
    pub pairs: BTreeMap<String, Pair>,
}

/// All objects, in the order in which to apply them.
pub fn objects(input: &Input<'_>) -> Vec<Value> {
    let names = Names::of(input.database);
    let mut out = vec![access::service_account(input, &names)];
    out.extend(tls_secrets(input.database, input.certificates));
    out.extend([
        cells::service(input, &names),
        cells::budget(input, &names),
        routers::service(input, &names),
        routers::budget(input, &names),
        access::cell_policy(input, &names),
        access::router_policy(input, &names),
    ]);
    out.extend(routers::proxied_service(input, &names));
    out.extend(routers::operator_service(input, &names));

    let own = part(&input.database.spec, input.cluster);
    out.extend(zones(&own).iter().map(|zone| cells::stateful_set(input, &names, zone)));
    for (region, replicas) in routers(&own) {
        out.push(routers::region_service(input, &names, region));
        if input.database.spec.routers.console == Some(true) {
            out.push(routers::console_service(input, &names, region));
        }
        out.push(routers::deployment(input, &names, region, replicas));
    }
    if input.has_pod_monitors {
        out.push(access::pod_monitor(input, &names));
    }
    out
}

/// The Secrets with the processes' certificates.
pub(crate) fn tls_secrets(database: &Database, certificates: &Certificates) -> Vec<Value> {
    let secret = |(name, pair): (&String, &Pair)| access::tls_secret(database, name, &certificates.ca, pair);
    certificates.pairs.iter().map(secret).collect()
}

/// The ConfigMap with the keys for ServiceAccounts' tokens, as the file `file`.
pub(crate) fn token_keys(database: &Database, file: &str, keys: &str) -> Value {
    let names = Names::of(database);
    let metadata = owned_by(database, &names, &names.token_keys(), TOKEN_KEYS_VOLUME);
    json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": { file: keys } })
}

/// Mounts that ConfigMap in a pod that serves SQL. It is optional, so that passwords keep working without it.
fn add_token_keys(pod: &mut Value, input: &Input<'_>, names: &Names) {
    const FOLDER: &str = "/token-keys";
    if !input.has_token_keys {
        return;
    }

    let push = |list: &mut Value, item: Value| list.as_array_mut().expect("the pod has this list").push(item);
    let source = json!({ "name": names.token_keys(), "optional": true });
    push(&mut pod["volumes"], json!({ "name": TOKEN_KEYS_VOLUME, "configMap": source }));
    let container = &mut pod["containers"][0];
    push(
        &mut container["volumeMounts"],
        json!({ "name": TOKEN_KEYS_VOLUME, "mountPath": FOLDER, "readOnly": true }),
    );
    push(&mut container["env"], json!({ "name": "MERIDIAN_TOKEN_KEYS", "value": FOLDER }));
}

/// The other Kubernetes clusters, lost ones too.
fn other_clusters<'a>(input: &Input<'a>) -> Vec<&'a KubernetesCluster> {
    let all = input.database.spec.clusters.iter().flatten();
    all.filter(|cluster| Some(*cluster) != input.cluster).collect()
}

/// Metadata of an object that goes with its database.
fn owned(input: &Input<'_>, names: &Names, name: &str, component: &str) -> Value {
    owned_by(input.database, names, name, component)
}

fn owned_by(database: &Database, names: &Names, name: &str, component: &str) -> Value {
    json!({
        "name": name,
        "namespace": names.namespace,
        "labels": names.labels(component),
        "ownerReferences": [{
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": "Database",
            "name": names.database,
            "uid": database.metadata.uid,
            "controller": true,
            "blockOwnerDeletion": true,
        }],
    })
}

/// Labels of the nodes that belong to a region.
fn nodes_of(input: &Input<'_>, region: &Region) -> Value {
    let kept = input.kept_labels.get(&region.name).map(Option::as_deref);
    let mut nodes = region.node_selector.clone().unwrap_or_default();
    if let Some(label) = kept.unwrap_or_else(|| node_label(&input.database.spec, region)) {
        nodes.insert(LABEL_NODE_REGION.to_owned(), label.to_owned());
    }
    json!(nodes)
}

/// Nobody in the image has more rights than it needs.
fn pod_security() -> Value {
    json!({
        "runAsNonRoot": true,
        "runAsUser": 65532,
        "runAsGroup": 65532,
        "fsGroup": 65532,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": { "type": "RuntimeDefault" },
    })
}
fn container_security() -> Value {
    json!({
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": { "drop": ["ALL"] },
    })
}

/// A container's `own` variables, and those that turn its traces on.
fn with_traces(mut own: Vec<Value>, input: &Input<'_>, region: &Region) -> Vec<Value> {
    let Some(traces) = &input.database.spec.traces else { return own };
    let cluster = input.database.metadata.name.as_deref().unwrap_or_default();
    let resource =
        format!("service.namespace={cluster},cloud.region={},k8s.pod.name=$(POD_NAME)", region.name);

    if own.iter().all(|variable| variable["name"] != "POD_NAME") {
        own.push(
            json!({ "name": "POD_NAME", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } }),
        );
    }
    own.push(json!({ "name": "OTEL_EXPORTER_OTLP_ENDPOINT", "value": traces.endpoint }));
    own.push(json!({ "name": "OTEL_RESOURCE_ATTRIBUTES", "value": resource }));
    own.extend(
        traces.sample.map(|share| json!({ "name": "OTEL_TRACES_SAMPLER_ARG", "value": share.to_string() })),
    );
    own
}

/// A container's `own` variables, and those that name the source of its clock's error.
fn with_clock_source(mut own: Vec<Value>, input: &Input<'_>) -> Vec<Value> {
    let source = match input.database.spec.clock_source {
        None => return own,
        Some(crds::ClockSource::Kernel) => "kernel",
        Some(crds::ClockSource::NodeChrony) => {
            own.push(
                json!({ "name": "NODE_IP", "valueFrom": { "fieldRef": { "fieldPath": "status.hostIP" } } }),
            );
            "chrony=$(NODE_IP),kernel"
        }
    };
    own.push(json!({ "name": "MERIDIAN_CLOCK_SOURCE", "value": source }));
    own
}

/// `GET path` on the port for probes.
fn probe(path: &str, period_seconds: i32, failures: i32) -> Value {
    json!({
        "httpGet": { "path": path, "port": "http" },
        "periodSeconds": period_seconds,
        "failureThreshold": failures,
        "timeoutSeconds": 5,
    })
}
