//! Whole manifests in, every object out, as text: `tests/scripts/*.yaml` and beside each `*.objects.yaml`. `UPDATE=1` writes them.

mod cell_routers;
mod clusters;
mod exposure;
mod regions;

use operator::build::{Certificates, Input, objects};
use proto::certs::Pair;
use std::collections::BTreeMap;
use std::path::Path;

fn pair(name: &str) -> Pair {
    Pair { cert: format!("{name} certificate"), key: format!("{name} key") }
}

#[test]
fn every_object_of_a_database_is_as_it_was() {
    let dir = Path::new("tests/scripts");
    let certificates = Certificates {
        ca: "ca".to_owned(),
        pairs: BTreeMap::from([("shop-operator-tls".to_owned(), pair("admin"))]),
    };
    let mut seen = 0;
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if name.ends_with(".objects.yaml") || !name.ends_with(".yaml") {
            continue;
        }
        seen += 1;
        let database: crds::Database =
            serde_saphyr::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let input = Input {
            database: &database,
            cluster: None,
            cell_image: database.spec.image.as_deref().unwrap_or("meridian:1"),
            router_image: "meridian:1",
            replicas: &BTreeMap::from([("shop-us-east".to_owned(), 4)]),
            may_evict: true,
            certificates: &certificates,
            operator_namespace: "meridian-system",
            has_pod_monitors: name.starts_with("regions"),
            backup_sites: &[],
            has_token_keys: false,
            kept_labels: &BTreeMap::new(),
            shared_region: None,
        };
        let all: Vec<String> = objects(&input).iter().map(|o| serde_saphyr::to_string(o).unwrap()).collect();
        let text = all.join("---\n");
        let golden = path.with_extension("objects.yaml");
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(&golden, &text).unwrap();
        }
        let wanted = std::fs::read_to_string(&golden).unwrap_or_default();
        assert!(
            text == wanted,
            "{} differs from what is built now; look at it, then UPDATE=1",
            golden.display()
        );
    }
    assert!(seen >= 2, "no scripts in {}", dir.display());
}

#[test]
fn cells_and_routers_are_told_where_traces_go_and_who_knows_the_time() {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    database.spec.traces =
        Some(crds::Traces { endpoint: "http://collector:4317".to_owned(), sample: Some(0.5) });
    database.spec.clock_source = Some(crds::ClockSource::NodeChrony);
    let input = Input {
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
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    };

    let objects = objects(&input);
    for kind in ["StatefulSet", "Deployment"] {
        let object = objects.iter().find(|object| object["kind"] == kind).unwrap();
        let variables = object["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
        let at = |name: &str| variables.iter().position(|variable| variable["name"] == name).unwrap();
        assert_eq!(variables[at("OTEL_EXPORTER_OTLP_ENDPOINT")]["value"], "http://collector:4317");
        assert_eq!(variables[at("OTEL_TRACES_SAMPLER_ARG")]["value"], "0.5");
        assert!(at("POD_NAME") < at("OTEL_RESOURCE_ATTRIBUTES"), "Kubernetes expands only earlier variables");
        assert_eq!(variables[at("MERIDIAN_CLOCK_SOURCE")]["value"], "chrony=$(NODE_IP),kernel");
        assert!(at("NODE_IP") < at("MERIDIAN_CLOCK_SOURCE"));
    }
}

#[test]
fn one_field_opens_the_console_in_the_routers_a_service_with_affinity_and_their_policy() {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    database.spec.routers.console = Some(true);
    let input = Input {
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
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    };

    let objects = objects(&input);
    let with_port = objects.iter().filter(|object| object.to_string().contains("8443"));
    let kinds: Vec<_> = with_port.map(|object| object["kind"].as_str().unwrap()).collect();
    assert_eq!(kinds, ["NetworkPolicy", "Service", "Deployment"]);

    let with_affinity = objects.iter().filter(|object| object["spec"]["sessionAffinity"] == "ClientIP");
    let names: Vec<_> = with_affinity.map(|object| object["metadata"]["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["shop-console-local"]);
}

#[test]
fn columnar_cells_have_a_stateful_set_of_their_own_within_their_region() {
    let mut database: crds::Database = serde_saphyr::from_str(include_str!("../scripts/small.yaml")).unwrap();
    let columnar =
        "{ cells: 2, nodeSelector: { pool: large, kubernetes.io/os: other }, storage: { size: 50Gi } }";
    database.spec.regions[0].columnar = Some(serde_saphyr::from_str(columnar).unwrap());
    let input = Input {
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
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    };

    let objects = objects(&input);
    let sets: Vec<_> = objects.iter().filter(|object| object["kind"] == "StatefulSet").collect();
    let [voters, columnar] = sets[..] else { panic!("{} StatefulSets", sets.len()) };
    for (set, has_class) in [(voters, false), (columnar, true)] {
        let args = set["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        assert_eq!(args.iter().any(|arg| arg == "--class=columnar"), has_class);
    }

    assert_eq!(columnar["metadata"]["name"], "shop-local-columnar");
    let spec = &columnar["spec"];
    assert_eq!(spec["replicas"], 2);
    assert_eq!(spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"], "50Gi");
    assert_eq!(spec["template"]["spec"]["nodeSelector"]["pool"], "large");
    assert_eq!(spec["template"]["spec"]["nodeSelector"]["kubernetes.io/os"], "linux");
}

#[test]
fn routers_spill_to_a_volume_of_their_regions_class() {
    let mut database: crds::Database =
        serde_saphyr::from_str(include_str!("../scripts/regions.yaml")).unwrap();
    database.spec.routers.spill_volume_size = Some("20Gi".to_owned());
    let input = Input {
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
        kept_labels: &BTreeMap::new(),
        shared_region: None,
    };

    let objects = objects(&input);
    let deployments: Vec<_> = objects.iter().filter(|object| object["kind"] == "Deployment").collect();
    assert_eq!(deployments.len(), database.spec.regions.len());
    for (deployment, region) in deployments.iter().zip(&database.spec.regions) {
        let volume = &deployment["spec"]["template"]["spec"]["volumes"][0];
        let claim = &volume["ephemeral"]["volumeClaimTemplate"]["spec"];
        assert_eq!(volume["name"], "tmp");
        assert_eq!(claim["resources"]["requests"]["storage"], "20Gi");
        assert_eq!(claim["storageClassName"].as_str(), region.storage.storage_class_name.as_deref());
    }
}
