//! What each of several clusters builds from the chart's sample, and whom the NetworkPolicy of its cells admits.

use crds::Database;
use operator::build::{Certificates, Input, objects};
use operator::ports;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

fn sample() -> Database {
    let mut documents = include_str!("../../../helm/samples/clusters.yaml").split("\n---\n");
    let mut database: Database = serde_saphyr::from_str(documents.nth(1).unwrap()).unwrap();
    database.metadata.namespace = Some("shop".to_owned());
    database
}

fn built(database: &Database, cluster: &str, kind: &str) -> Vec<Value> {
    let input = Input {
        database,
        cluster: database.spec.clusters.iter().flatten().find(|it| it.name == cluster),
        cell_image: "meridian:1",
        router_image: "meridian:1",
        replicas: &BTreeMap::new(),
        may_evict: false,
        certificates: &Certificates { ca: "ca".to_owned(), pairs: BTreeMap::new() },
        operator_namespace: "meridian-system",
        has_pod_monitors: false,
        backup_sites: &[],
        has_token_keys: false,
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    };
    objects(&input).into_iter().filter(|object| object["kind"] == kind).collect()
}

fn names(objects: &[Value]) -> Vec<&str> {
    objects.iter().map(|object| object["metadata"]["name"].as_str().unwrap()).collect()
}

#[test]
fn a_cluster_builds_its_own_regions_and_its_cells_look_for_all_others() {
    let database = sample();
    let sets = built(&database, "us", "StatefulSet");
    assert_eq!(names(&sets), ["shop-us-east-a", "shop-us-east-b", "shop-us-east-c"]);

    let args = sets[0]["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let join = "--join=shop-cells.shop.svc:26300,shop-cells.shop.svc.eu.internal:26300,shop-cells.shop.svc.ap.internal:26300";
    assert!(
        args.contains(&json!("--advertise=$(POD_NAME).shop-cells.shop.svc.us.internal:26300")),
        "{args:?}"
    );
    assert!(args.contains(&json!(join)), "{args:?}");
}

#[test]
fn the_number_of_routers_is_this_cluster_s_and_they_get_time_to_linger() {
    let mut database = sample();
    database.spec.routers.replicas = 4;
    let routers = built(&database, "ap", "Deployment");
    assert_eq!(names(&routers), ["shop-router-ap-south"]);
    assert_eq!(routers[0]["spec"]["replicas"], 4);

    let pod = &routers[0]["spec"]["template"]["spec"];
    let linger = json!({ "name": "MERIDIAN_LINGER", "value": "1900" });
    assert!(pod["containers"][0]["env"].as_array().unwrap().contains(&linger));
    assert_eq!(pod["terminationGracePeriodSeconds"], 1_929);
}

#[test]
fn giving_a_cluster_up_restarts_nothing() {
    let (before, mut after) = (sample(), sample());
    after.spec.regions.remove(0);
    after.spec.clusters.as_mut().unwrap()[0].lost = Some(true);
    for kind in ["StatefulSet", "Deployment"] {
        assert_eq!(built(&before, "us", kind), built(&after, "us", kind));
    }
}

/// Where a packet comes from. A cluster knows the namespace and the labels only of its own pods.
enum Source {
    Pod(&'static str, Value),
    Address(&'static str),
}

fn selects(selector: &Value, labels: &Value) -> bool {
    selector["matchLabels"].as_object().into_iter().flatten().all(|(name, value)| labels[name] == *value)
}

fn is_within(address: &str, cidr: &str) -> bool {
    let (network, bits) = cidr.split_once('/').unwrap();
    let prefix = |text: &str| {
        u64::from(text.parse::<Ipv4Addr>().unwrap().to_bits()) >> (32 - bits.parse::<u32>().unwrap())
    };
    prefix(address) == prefix(network)
}

/// A list that is absent or empty allows everything. Source: Kubernetes' API reference, NetworkPolicyIngressRule.
fn admits(policy: &Value, source: &Source, port: u16) -> bool {
    let is_peer = |peer: &Value| match (source, peer["ipBlock"]["cidr"].as_str()) {
        (Source::Address(address), Some(cidr)) => is_within(address, cidr),
        (Source::Pod(namespace, labels), None) => {
            let is_in_namespace = match peer.get("namespaceSelector") {
                Some(selector) => selects(selector, &json!({ "kubernetes.io/metadata.name": namespace })),
                None => policy["metadata"]["namespace"] == *namespace,
            };
            is_in_namespace && selects(&peer["podSelector"], labels)
        }
        _ => false,
    };
    let allows = |list: &Value, fits: &dyn Fn(&Value) -> bool| {
        list.as_array().is_none_or(|list| list.is_empty() || list.iter().any(fits))
    };
    let mut rules = policy["spec"]["ingress"].as_array().unwrap().iter();
    rules.any(|rule| {
        allows(&rule["from"], &is_peer) && allows(&rule["ports"], &|it: &Value| it["port"] == port)
    })
}

fn policy_of_cells(database: &Database, cluster: &str) -> Value {
    let cell = built(database, cluster, "StatefulSet")[0]["spec"]["template"]["metadata"]["labels"].clone();
    let mut policies = built(database, cluster, "NetworkPolicy");
    policies.retain(|policy| selects(&policy["spec"]["podSelector"], &cell));
    assert_eq!((policies.len(), &policies[0]["spec"]["policyTypes"]), (1, &json!(["Ingress"])));
    policies.remove(0)
}

#[test]
fn cells_admit_the_other_clusters_on_their_port_and_nobody_else() {
    let mut database = sample();
    database.spec.clusters.as_mut().unwrap()[2].cidrs.push("192.168.8.0/24".to_owned());
    let policy = policy_of_cells(&database, "us");

    let (own, operator) = (
        json!({ "meridiandb.dev/database": "shop" }),
        json!({ "app.kubernetes.io/name": "meridian-operator" }),
    );
    for (what, source, is_admitted) in [
        ("eu", Source::Address("10.1.255.7"), true),
        ("ap", Source::Address("10.3.0.1"), true),
        ("the second range of ap", Source::Address("192.168.8.9"), true),
        ("just beside it", Source::Address("192.168.9.1"), false),
        ("any pod of its own cluster", Source::Address("10.2.0.5"), false),
        ("a router", Source::Pod("shop", own.clone()), true),
        ("a namesake's router", Source::Pod("other", own), false),
        ("the operator", Source::Pod("meridian-system", operator.clone()), true),
        ("a pod with the operator's label", Source::Pod("shop", operator), false),
    ] {
        assert_eq!(admits(&policy, &source, ports::CELL), is_admitted, "{what}");
    }
    assert!(!admits(&policy, &Source::Address("10.1.0.1"), ports::SQL));

    database.spec.clusters.as_mut().unwrap()[0].lost = Some(true);
    let policy = policy_of_cells(&database, "us");
    assert!(!admits(&policy, &Source::Address("10.1.0.1"), ports::CELL), "a lost cluster is shut out");
    assert!(admits(&policy, &Source::Address("10.3.0.1"), ports::CELL));
}

#[test]
fn a_new_cloud_identity_restarts_only_the_routers() {
    let with_role = |role: &str| {
        let mut database = sample();
        database.spec.service_account_annotations = Some([("role-arn".to_owned(), role.to_owned())].into());
        let labels = json!({ "azure.workload.identity/use": "true", "meridiandb.dev/database": "other" });
        database.spec.routers.pod_labels = serde_json::from_value(labels).unwrap();
        database
    };
    let (first, second) = (with_role("first"), with_role("second"));
    assert_eq!(built(&first, "eu", "ServiceAccount")[0]["metadata"]["annotations"]["role-arn"], "first");
    assert_eq!(built(&first, "eu", "StatefulSet"), built(&sample(), "eu", "StatefulSet"));

    let [pod, next] =
        [first, second].map(|it| built(&it, "eu", "Deployment")[0]["spec"]["template"]["metadata"].clone());
    assert_ne!(pod, next);
    assert_eq!(pod["labels"]["azure.workload.identity/use"], "true");
    assert_eq!(pod["labels"]["meridiandb.dev/database"], "shop");
}

#[test]
fn a_cell_learns_a_cpu_request_of_one_core_or_more() {
    for (request, expected) in
        [("4", Some("4000")), ("1.5", Some("1500")), ("2500m", Some("2500")), ("100m", None)]
    {
        let mut database = sample();
        database.spec.regions[0].resources =
            serde_json::from_value(json!({ "requests": { "cpu": request } })).unwrap();
        let sets = built(&database, "eu", "StatefulSet");
        let variables = sets[0]["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
        let found = variables.iter().find(|variable| variable["name"] == "MERIDIAN_CPU_REQUEST");
        assert_eq!(found.and_then(|variable| variable["value"].as_str()), expected);
    }
}
