//! Routers: a Deployment for each region, whose name they know, so that rows can live where their clients are. Those of a region are
//! behind a Service of their own. `shared_service.rs` decides which are behind the Service of the Database's name.

use super::{
    Input, add_token_keys, container_security, nodes_of, owned, owned_by, pod_security, probe,
    with_clock_source, with_traces,
};
use crate::names::{CONSOLE_VARIABLE, LABEL_POD, LABEL_REGION, LEASEHOLDER, Names, PROXIED};
use crate::zones::has_routers_in_several_regions;
use crate::{ports, sites};
use crds::{Database, DatabaseSpec, Region, Routers, ServiceType};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const COMPONENT: &str = "router";
/// Endpoints need a moment to forget a pod that ends.
pub const FORGET_SECONDS: i32 = 4;
const DRAIN_SECONDS: i32 = 20;

fn service_of(input: &Input<'_>, names: &Names, name: &str, kind: ServiceType, selector: &Value) -> Value {
    sql_service(&owned(input, names, name, COMPONENT), kind, selector)
}

fn sql_service(metadata: &Value, kind: ServiceType, selector: &Value) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {
            "type": json!(kind),
            "selector": selector,
            "ports": [{ "name": "postgresql", "port": ports::CLIENT, "targetPort": "postgresql" }],
        },
    })
}

/// The Service of the Database's name. A client gets a router of its own zone if there is one: another could be an ocean away.
pub fn service(input: &Input<'_>, names: &Names) -> Value {
    let spec = &input.database.spec;
    let selector = shared_selector(input, names);
    let mut service = service_of(input, names, &names.database, ServiceType::ClusterIP, &selector);
    if spec.routers.proxy_protocol.is_none() {
        expose(&mut service, &spec.routers);
    }
    prefer_close(&mut service, spec);
    service
}

/// The Service for a load balancer that sends PROXY headers. The operator and other pods send none, so they need another Service.
pub fn proxied_service(input: &Input<'_>, names: &Names) -> Option<Value> {
    let spec = &input.database.spec;
    spec.routers.proxy_protocol.as_ref()?;

    let metadata = owned(input, names, &names.proxied(), PROXIED);
    let mut service = sql_service(&metadata, ServiceType::ClusterIP, &shared_selector(input, names));
    service["spec"]["ports"][0]["targetPort"] = ports::SQL_PROXIED.into();
    expose(&mut service, &spec.routers);
    prefer_close(&mut service, spec);
    Some(service)
}

fn shared_selector(input: &Input<'_>, names: &Names) -> Value {
    let mut selector = names.selector(COMPONENT);
    if let Some(region) = input.shared_region {
        selector[LABEL_REGION] = region.into();
    }
    selector
}

/// All routers, so that the operator can manage a Database whose shared Service leads to a lost region.
pub fn operator_service(input: &Input<'_>, names: &Names) -> Option<Value> {
    let (name, selector) = (names.operator_service(), names.selector(COMPONENT));
    input.shared_region.map(|_| service_of(input, names, &name, ServiceType::ClusterIP, &selector))
}

/// Makes a Service the one for clients outside the cluster.
fn expose(service: &mut Value, routers: &Routers) {
    service["spec"]["type"] = json!(routers.service_type);
    if let Some(annotations) = &routers.service_annotations {
        service["metadata"]["annotations"] = json!(annotations);
    }
    if let Some(policy) = routers.external_traffic_policy {
        service["spec"]["externalTrafficPolicy"] = json!(policy);
    }
    if let Some(ranges) = &routers.load_balancer_source_ranges {
        service["spec"]["loadBalancerSourceRanges"] = json!(ranges);
    }
}

fn prefer_close(service: &mut Value, spec: &DatabaseSpec) {
    if spec.regions.len() > 1 {
        service["spec"]["trafficDistribution"] = "PreferClose".into();
    }
}

/// Those of one region, also for clients in other zones of it.
pub fn region_service(input: &Input<'_>, names: &Names, region: &Region) -> Value {
    let selector = selector(names, region);
    service_of(input, names, &names.routers_of(&region.name), ServiceType::ClusterIP, &selector)
}

/// Leads to the router within the cell of `pod`, or without one to the region's routers.
pub fn leaseholder_service(database: &Database, region: &Region, pod: Option<&str>) -> Value {
    let names = Names::of(database);
    let selector = match pod {
        None => selector(&names, region),
        Some(pod) => {
            let mut selector = names.selector("cell");
            selector[LABEL_POD] = pod.into();
            selector
        }
    };
    let metadata = owned_by(database, &names, &names.leaseholder_of(&region.name), LEASEHOLDER);
    sql_service(&metadata, ServiceType::ClusterIP, &selector)
}

/// A log-in lives in one router, so a browser must stay there. SQL clients have another Service, because their pools should spread.
pub fn console_service(input: &Input<'_>, names: &Names, region: &Region) -> Value {
    let selector = selector(names, region);
    let mut service =
        service_of(input, names, &names.console_of(&region.name), ServiceType::ClusterIP, &selector);
    let mut open = vec![json!({ "name": "https", "port": ports::CONSOLE, "appProtocol": "https" })];
    if input.database.spec.routers.proxy_protocol.is_some() {
        open.push(json!({ "name": PROXIED, "port": ports::CONSOLE_PROXIED }));
    }
    service["spec"]["ports"] = open.into();
    service["spec"]["sessionAffinity"] = "ClientIP".into();
    service
}

fn selector(names: &Names, region: &Region) -> Value {
    let mut selector = names.selector(COMPONENT);
    selector[LABEL_REGION] = region.name.clone().into();
    selector
}

pub fn budget(input: &Input<'_>, names: &Names) -> Value {
    json!({
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": owned(input, names, &names.routers(), COMPONENT),
        "spec": { "maxUnavailable": 1, "selector": { "matchLabels": names.selector(COMPONENT) } },
    })
}

/// Leaves out the variables without a value.
fn variables<const N: usize>(all: [(&str, Option<String>); N]) -> Vec<Value> {
    all.into_iter().filter_map(|(name, value)| Some(json!({ "name": name, "value": value? }))).collect()
}

/// The rules for SQL clients, which the routers within cells follow too.
pub fn client_rules(routers: &Routers) -> Vec<Value> {
    let switch = |value: Option<bool>| value.map(|is_on| is_on.to_string());
    variables([
        ("MERIDIAN_MAX_CONNECTIONS", routers.max_connections.map(|count| count.to_string())),
        ("MERIDIAN_REQUIRE_TLS", switch(routers.require_tls)),
        ("MERIDIAN_REQUIRE_SUPERUSER_CERTIFICATE", switch(routers.require_superuser_certificate)),
        ("MERIDIAN_LOG_CONNECTIONS", switch(routers.log_connections)),
    ])
}

/// Options that are no arguments, because an older image does not know them.
fn environment(input: &Input<'_>) -> Vec<Value> {
    let (spec, routers) = (&input.database.spec, &input.database.spec.routers);
    let is_shared = input.shared_region.is_none() && has_routers_in_several_regions(spec);
    let own = variables([
        ("MERIDIAN_SHARED_ADDRESS", is_shared.then(|| true.to_string())),
        ("MERIDIAN_POLICY_CACHE", Some("/tmp/policy-cache".to_owned())),
        ("MERIDIAN_LINGER", routers.linger_seconds.map(|seconds| seconds.to_string())),
    ]);
    let console = (routers.console == Some(true)).then(|| format!("0.0.0.0:{}", ports::CONSOLE));
    let plain = own.into_iter().chain(client_rules(routers)).chain(variables([(CONSOLE_VARIABLE, console)]));
    let plain = plain.chain(proxy_variables(routers));

    // A router finds its limit by itself, except in a sandbox that hides the control group. A request is no bound.
    let has_limit = routers.resources.limits.as_ref().is_some_and(|limits| limits.contains_key("memory"));
    let limit = json!({ "name": "MERIDIAN_ROUTER_MEMORY", "valueFrom": { "resourceFieldRef": { "resource": "limits.memory" } } });
    plain.chain(has_limit.then_some(limit)).collect()
}

fn proxy_variables(routers: &Routers) -> Vec<Value> {
    let Some(protocol) = &routers.proxy_protocol else { return Vec::new() };
    let console = (routers.console == Some(true)).then(|| format!("0.0.0.0:{}", ports::CONSOLE_PROXIED));
    variables([
        ("MERIDIAN_PROXIES", Some(protocol.proxies.join(","))),
        ("MERIDIAN_LISTEN_SQL_PROXIED", Some(format!("0.0.0.0:{}", ports::SQL_PROXIED))),
        ("MERIDIAN_LISTEN_CONSOLE_PROXIED", console),
    ])
}

fn pod_metadata(input: &Input<'_>, names: &Names, region: &Region) -> Value {
    let spec = &input.database.spec;
    let mut labels = names.labels(COMPONENT);
    labels[LABEL_REGION] = region.name.clone().into();
    for (label, value) in spec.routers.pod_labels.iter().flatten() {
        if labels.get(label).is_none() {
            labels[label] = value.clone().into();
        }
    }

    let mut metadata = json!({ "labels": labels });
    // A pod receives its cloud identity only when it is created, so another identity must change the template.
    if let Some(annotations) = &spec.service_account_annotations {
        let digest = hex::encode(Sha256::digest(json!(annotations).to_string()));
        metadata["annotations"] = json!({ "meridiandb.dev/service-account": digest });
    }
    // Connections outlive a change of the Service, so the routers restart when it narrows to one region.
    if input.shared_region.is_some() {
        metadata["annotations"]["meridiandb.dev/shared-service"] = "one-region".into();
    }
    metadata
}

/// Spilled rows are stored here. A volume of the region's storage class puts them under the same key as the region's cells.
fn temporary_volume(routers: &Routers, region: &Region) -> Value {
    let Some(size) = &routers.spill_volume_size else { return json!({ "name": "tmp", "emptyDir": {} }) };
    let mut claim =
        json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": size } } });
    if let Some(class) = &region.storage.storage_class_name {
        claim["storageClassName"] = class.clone().into();
    }
    json!({ "name": "tmp", "ephemeral": { "volumeClaimTemplate": { "spec": claim } } })
}

pub fn deployment(input: &Input<'_>, names: &Names, region: &Region, replicas: i32) -> Value {
    let spec = &input.database.spec;
    let selector = selector(names, region);
    let linger_seconds = spec.routers.linger_seconds.unwrap_or(0);
    let spread = |key: &str| {
        json!({
            "maxSkew": 1,
            "topologyKey": key,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": selector },
        })
    };
    // The default of five minutes is long for a process that has nothing to lose.
    let leave = |taint: &str| json!({ "key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 20 });

    let mut volumes = vec![
        temporary_volume(&spec.routers, region),
        json!({ "name": "certs", "secret": { "secretName": names.router_tls(Some(&region.name)) } }),
    ];
    let mut mounts = vec![
        json!({ "name": "tmp", "mountPath": "/tmp" }),
        json!({ "name": "certs", "mountPath": "/certs", "readOnly": true }),
    ];
    for of_backups in sites::mounts(input.backup_sites, &region.name) {
        volumes.push(of_backups.volume);
        mounts.push(of_backups.mount);
    }

    let mut deployment = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": owned(input, names, &names.routers_of(&region.name), COMPONENT),
        "spec": {
            "replicas": replicas,
            "strategy": { "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": 0, "maxSurge": 1 } },
            "selector": { "matchLabels": selector },
            "template": {
                "metadata": pod_metadata(input, names, region),
                "spec": {
                    "serviceAccountName": names.database,
                    "automountServiceAccountToken": false,
                    "enableServiceLinks": false,
                    "terminationGracePeriodSeconds": FORGET_SECONDS + linger_seconds + DRAIN_SECONDS + 5,
                    "securityContext": pod_security(),
                    "imagePullSecrets": json!(spec.image_pull_secrets.clone().unwrap_or_default()),
                    "nodeSelector": nodes_of(input, region),
                    "topologySpreadConstraints": [
                        spread("topology.kubernetes.io/zone"),
                        spread("kubernetes.io/hostname"),
                    ],
                    "tolerations": [leave("node.kubernetes.io/unreachable"), leave("node.kubernetes.io/not-ready")],
                    "containers": [{
                        "name": "router",
                        "image": input.router_image,
                        "args": [
                            "router",
                            format!("--region={}", region.name),
                            format!("--join={}", names.join()),
                            "--certs=/certs",
                            format!("--listen-sql=0.0.0.0:{}", ports::SQL),
                            format!("--listen-http=0.0.0.0:{}", ports::HTTP),
                            "--spill-dir=/tmp/spill",
                            format!("--drain-timeout={DRAIN_SECONDS}"),
                        ],
                        "env": with_traces(with_clock_source(environment(input), input), input, region),
                        "ports": [
                            { "name": "postgresql", "containerPort": ports::SQL },
                            { "name": "http", "containerPort": ports::HTTP },
                        ],
                        "resources": json!(spec.routers.resources),
                        "securityContext": container_security(),
                        "livenessProbe": probe("/healthz", 10, 3),
                        "readinessProbe": probe("/readyz", 2, 2),
                        "lifecycle": { "preStop": { "sleep": { "seconds": FORGET_SECONDS } } },
                        "terminationMessagePolicy": "FallbackToLogsOnError",
                        "volumeMounts": mounts,
                    }],
                    "volumes": volumes,
                },
            },
        },
    });
    add_token_keys(&mut deployment["spec"]["template"]["spec"], input, names);
    deployment
}
