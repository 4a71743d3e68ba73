//! Cells: one StatefulSet for each zone, a name for each pod, and one budget over all of them.

use super::routers::{FORGET_SECONDS, client_rules};
use super::{
    Input, add_token_keys, container_security, nodes_of, other_clusters, owned, pod_security, probe,
    with_clock_source, with_traces,
};
use crate::names::{LABEL_REGION, LABEL_ZONE, Names};
use crate::ports;
use crate::zones::{COLUMNAR, Zone, has_cell_routers};
use crds::Routers;
use serde_json::{Value, json};

const COMPONENT: &str = "cell";

/// Gives each cell a name of its own, also before it is ready: cells find one another by it.
pub fn service(input: &Input<'_>, names: &Names) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": owned(input, names, &names.cells(), COMPONENT),
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": true,
            "selector": names.selector(COMPONENT),
            "ports": [
                { "name": "cell", "port": ports::CELL, "targetPort": "cell" },
                { "name": "http", "port": ports::HTTP, "targetPort": "http" },
            ],
        },
    })
}

/// Over all cells of the database: evictions in two zones at once would cost ranges their majority.
pub fn budget(input: &Input<'_>, names: &Names) -> Value {
    json!({
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": owned(input, names, &names.cells(), COMPONENT),
        "spec": {
            "maxUnavailable": i32::from(input.may_evict),
            "selector": { "matchLabels": names.selector(COMPONENT) },
        },
    })
}

fn arguments(input: &Input<'_>, names: &Names, zone: &Zone<'_>) -> Vec<String> {
    let address = match input.cluster {
        Some(own) => names.cell_address_in("$(POD_NAME)", &own.domain),
        None => names.cell_address("$(POD_NAME)"),
    };
    // A lost cluster stays in the list, since no cell can restart while its replicas are rebuilt.
    let mut join = vec![names.join()];
    join.extend(other_clusters(input).iter().map(|other| names.join_in(&other.domain)));

    let mut all = vec![
        "cell".to_owned(),
        "--store=/data/store".to_owned(),
        format!("--listen=0.0.0.0:{}", ports::CELL),
        format!("--advertise={address}"),
        format!("--region={}", zone.region.name),
        format!("--zone={}", zone.name),
        format!("--join={}", join.join(",")),
        "--certs=/certs".to_owned(),
        format!("--listen-http=0.0.0.0:{}", ports::HTTP),
        "--memory=$(MEMORY_BYTES)".to_owned(),
    ];
    if zone.region.witness == Some(true) {
        all.push("--witness".to_owned());
    }
    all.extend(zone.columnar.map(|_| format!("--class={COLUMNAR}")));
    all
}

/// A request below one core, like the default, says nothing about capacity. Measured against it, a cell would always look busy.
fn requested_millicores(zone: &Zone<'_>) -> Option<u32> {
    let text = &zone.resources().requests.as_ref()?.get("cpu")?.0;
    let (number, unit) = text.strip_suffix('m').map_or((text.as_str(), 1e3), |number| (number, 1.0));
    let millicores = (number.parse::<f64>().ok()? * unit).round() as u32;
    (millicores >= 1_000).then_some(millicores)
}

pub fn stateful_set(input: &Input<'_>, names: &Names, zone: &Zone<'_>) -> Value {
    let spec = &input.database.spec;
    let (region, set) = (zone.region, names.cells_of(&zone.name));
    let replicas = input.replicas.get(&set).copied().unwrap_or(0).max(zone.cells);
    let mut selector = names.selector(COMPONENT);
    selector[LABEL_ZONE] = zone.name.clone().into();
    let mut labels = names.labels(COMPONENT);
    labels[LABEL_REGION] = region.name.clone().into();
    labels[LABEL_ZONE] = zone.name.clone().into();
    let mut nodes = nodes_of(input, region);
    if zone.is_named {
        nodes["topology.kubernetes.io/zone"] = zone.name.clone().into();
    }
    for (label, value) in zone.columnar.iter().flat_map(|columnar| columnar.node_selector.iter().flatten()) {
        // The region's labels hold, since the rows must stay there.
        if nodes.get(label).is_none() {
            nodes[label] = value.clone().into();
        }
    }
    let mut claim = json!({
        "accessModes": ["ReadWriteOnce"],
        "resources": { "requests": { "storage": zone.storage().size } },
    });
    if let Some(class) = &zone.storage().storage_class_name {
        claim["storageClassName"] = class.clone().into();
    }
    let mut variables = vec![
        json!({ "name": "POD_NAME", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } }),
        json!({ "name": "MEMORY_BYTES", "valueFrom": { "resourceFieldRef": { "resource": "requests.memory" } } }),
    ];
    if let Some(millicores) = requested_millicores(zone) {
        // An older image ignores the variable, but would refuse the flag.
        variables.push(json!({ "name": "MERIDIAN_CPU_REQUEST", "value": millicores.to_string() }));
    }
    if let Some(class) = &zone.storage().storage_class_name {
        variables.push(json!({ "name": "MERIDIAN_STORAGE_CLASS", "value": class }));
    }
    let mut object = json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": owned(input, names, &set, COMPONENT),
        "spec": {
            "replicas": replicas,
            "serviceName": names.cells(),
            "podManagementPolicy": "Parallel",
            // The operator restarts them, one after the other, when the cells say that one may stop.
            "updateStrategy": { "type": "OnDelete" },
            "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Retain", "whenScaled": "Retain" },
            "selector": { "matchLabels": selector },
            "template": {
                "metadata": { "labels": labels },
                "spec": {
                    "serviceAccountName": names.database,
                    "automountServiceAccountToken": false,
                    "enableServiceLinks": false,
                    "terminationGracePeriodSeconds": 60,
                    "securityContext": pod_security(),
                    "imagePullSecrets": json!(spec.image_pull_secrets.clone().unwrap_or_default()),
                    "nodeSelector": nodes,
                    "topologySpreadConstraints": [{
                        "maxSkew": 1,
                        "topologyKey": "kubernetes.io/hostname",
                        "whenUnsatisfiable": "ScheduleAnyway",
                        "labelSelector": { "matchLabels": names.selector(COMPONENT) },
                    }],
                    "containers": [{
                        "name": "cell",
                        "image": input.cell_image,
                        "args": arguments(input, names, zone),
                        "env": with_traces(with_clock_source(variables, input), input, region),
                        "ports": [
                            { "name": "cell", "containerPort": ports::CELL },
                            { "name": "http", "containerPort": ports::HTTP },
                        ],
                        "resources": json!(zone.resources()),
                        "securityContext": container_security(),
                        // A large log takes a while to replay.
                        "startupProbe": probe("/healthz", 2, 300),
                        "livenessProbe": probe("/healthz", 10, 6),
                        "readinessProbe": probe("/readyz", 2, 3),
                        // `kubectl describe pod` then says why a cell refuses to go on.
                        "terminationMessagePolicy": "FallbackToLogsOnError",
                        "volumeMounts": [
                            { "name": "data", "mountPath": "/data" },
                            { "name": "certs", "mountPath": "/certs", "readOnly": true },
                        ],
                    }],
                    "volumes": [{ "name": "certs", "secret": { "secretName": names.cell_tls(Some(&region.name)) } }],
                },
            },
            "volumeClaimTemplates": [{
                "metadata": { "name": "data", "labels": names.selector(COMPONENT) },
                "spec": claim,
            }],
        },
    });
    if has_cell_routers(spec, region) && zone.columnar.is_none() {
        add_router(&mut object["spec"]["template"]["spec"]["containers"][0], &spec.routers);
        add_token_keys(&mut object["spec"]["template"]["spec"], input, names);
    }
    object
}

/// Lets a cell's container serve SQL. It mounts no backup site, because each new site would then restart all cells.
fn add_router(container: &mut Value, routers: &Routers) {
    // An image before 0.10 ignores both variables. With the flag, its router would claim backup jobs and fail them.
    let variables = container["env"].as_array_mut().expect("a cell has variables");
    variables.push(json!({ "name": "MERIDIAN_CELL_LISTEN_SQL", "value": format!("0.0.0.0:{}", ports::SQL) }));
    variables.push(json!({ "name": "MERIDIAN_NO_BACKUPS", "value": "true" }));
    variables.extend(client_rules(routers));

    let port = json!({ "name": "postgresql", "containerPort": ports::SQL });
    container["ports"].as_array_mut().expect("a cell has ports").push(port);
    container["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": FORGET_SECONDS } } });
}
