//! What Kubernetes has of a database now.

use crate::error::OperatorError;
use crate::names::{
    ANNOTATION_HIBERNATION, LABEL_COMPONENT, LABEL_DATABASE, LABEL_NODE_REGION, LABEL_POD, LABEL_REGION,
    LEASEHOLDER, Names, PROXIED, TOKEN_KEYS_VOLUME,
};
use crds::DatabaseSpec;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{ContainerStatus, PersistentVolumeClaim, Pod, PodSpec, PodTemplateSpec, Service},
};
use kube::{Api, Client, ResourceExt, api::ListParams};
use std::collections::{BTreeMap, BTreeSet};

/// The pod of a cell.
#[derive(Clone, Debug, Default)]
pub struct CellPod {
    pub name: String,
    /// Its StatefulSet.
    pub set: String,
    pub node: Option<String>,
    pub ordinal: i32,
    pub ready: bool,
    /// It must restart: its template has changed since it was made, or its node has left the region.
    pub outdated: bool,
    /// It is on its way out.
    pub terminating: bool,
    /// Why it does not run, in Kubernetes' words.
    pub trouble: Option<String>,
}

/// The node of a cell or router.
#[derive(Clone, Debug)]
pub struct PodNode {
    pub name: String,
    pub region: String,
    /// For a cell that is not scheduled, the node for which its volume was made.
    pub node: String,
    pub is_cell: bool,
    pub is_scheduled: bool,
    /// Its node selector has a region label, and it is not terminating.
    pub can_move: bool,
}

/// A Deployment of routers.
#[derive(Clone, Debug, Default)]
pub struct RouterPods {
    /// Its own.
    pub name: String,
    pub wanted: i32,
    pub ready: i32,
    /// All are ready and of the newest template.
    pub settled: bool,
    pub image: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// Pods that each StatefulSet should have, by its own spec.
    pub sets: BTreeMap<String, i32>,
    /// Pods that each StatefulSet must have for every volume to be in use, also if the set itself is gone: their rows must move
    /// before they may go.
    pub volumes: BTreeMap<String, i32>,
    /// Of the templates of all StatefulSets.
    pub cell_images: BTreeSet<String>,
    pub cells: Vec<CellPod>,
    /// Also those that the spec wants no more.
    pub routers: Vec<RouterPods>,
    /// The Secrets that pods, and the templates of future pods, have as volumes.
    pub mounted: BTreeSet<String>,
    /// The regions whose routers are told to serve the console.
    pub consoles: BTreeSet<String>,
    /// The leaseholder Services by name, each with the cell's pod that it selects.
    pub leaseholders: BTreeMap<String, Option<String>>,
    /// The pods of all routers, including those that are stopping within their grace period.
    pub router_pods: Vec<String>,
    /// The annotation of each StatefulSet that sleeps or wakes.
    pub hibernation: BTreeMap<String, String>,
    pub has_proxied_service: bool,
    pub token_keys: TokenKeys,
    /// For each region, the node label that its templates select. `None`: one of them selects no region.
    pub node_labels: BTreeMap<String, Option<String>>,
    pub pod_nodes: Vec<PodNode>,
    /// The region to which the Service of the Database's name is confined.
    pub shared_region: Option<String>,
}

/// How far the pods that serve SQL have the keys for ServiceAccounts' tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum TokenKeys {
    #[default]
    Absent,
    /// The routers' template mounts them.
    Rolling,
    /// Every pod that takes new clients does.
    Mounted,
}

fn token_keys(routers: &[Deployment], pods: &[&Pod]) -> TokenKeys {
    let mounts = |pod: &PodSpec| pod.volumes.iter().flatten().any(|volume| volume.name == TOKEN_KEYS_VOLUME);
    let serves_sql = |pod: &&PodSpec| {
        let mut ports = pod.containers.iter().flat_map(|container| container.ports.iter().flatten());
        ports.any(|port| port.container_port == i32::from(crate::ports::SQL))
    };
    let mut templates = routers.iter().filter_map(|routers| routers.spec.as_ref()?.template.spec.as_ref());
    let staying = pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none() && !has_ended(pod));

    match (templates.any(mounts), staying.filter_map(|pod| pod.spec.as_ref()).filter(serves_sql).all(mounts))
    {
        (false, _) => TokenKeys::Absent,
        (true, false) => TokenKeys::Rolling,
        (true, true) => TokenKeys::Mounted,
    }
}

fn selected(service: &Service, label: &str) -> Option<String> {
    service.spec.as_ref()?.selector.as_ref()?.get(label).cloned()
}

fn selected_node_label(pod: &PodSpec) -> Option<String> {
    pod.node_selector.as_ref()?.get(LABEL_NODE_REGION).cloned()
}

/// The routers' templates count too, because a StatefulSet is absent for a moment when it is replaced.
fn node_labels(sets: &[StatefulSet], routers: &[Deployment]) -> BTreeMap<String, Option<String>> {
    let of_sets = sets.iter().filter_map(|set| Some(&set.spec.as_ref()?.template));
    let of_routers = routers.iter().filter_map(|routers| Some(&routers.spec.as_ref()?.template));
    let read = |template: &PodTemplateSpec| {
        let region = template.metadata.as_ref()?.labels.as_ref()?.get(LABEL_REGION)?;
        Some((region.clone(), selected_node_label(template.spec.as_ref()?)))
    };

    let mut labels = BTreeMap::new();
    for (region, label) in of_sets.chain(of_routers).filter_map(read) {
        if label.is_none() || !labels.contains_key(&region) {
            labels.insert(region, label);
        }
    }
    labels
}

fn pod_node(pod: &Pod, claims: &[PersistentVolumeClaim]) -> Option<PodNode> {
    let (name, spec) = (pod.name_any(), pod.spec.as_ref()?);
    let of_volume = || {
        let claim = claims.iter().find(|claim| claim.name_any() == Names::claim(&name))?;
        claim.annotations().get("volume.kubernetes.io/selected-node").cloned()
    };
    Some(PodNode {
        region: pod.labels().get(LABEL_REGION)?.clone(),
        node: spec.node_name.clone().or_else(of_volume)?,
        is_cell: pod.labels().get(LABEL_COMPONENT)? == "cell",
        is_scheduled: spec.node_name.is_some(),
        can_move: selected_node_label(spec).is_some() && pod.metadata.deletion_timestamp.is_none(),
        name,
    })
}

fn region_of_console(routers: &Deployment) -> Option<String> {
    let template = &routers.spec.as_ref()?.template;
    let mut variables = template.spec.as_ref()?.containers.iter().flat_map(|own| own.env.iter().flatten());
    let region = template.metadata.as_ref()?.labels.as_ref()?.get(LABEL_REGION)?;
    variables.any(|variable| variable.name == crate::names::CONSOLE_VARIABLE).then(|| region.clone())
}

impl Observed {
    pub fn routers_ready(&self) -> i32 {
        self.routers.iter().map(|r| r.ready).sum()
    }
    /// The first region whose routers are not all there yet, by the newest template.
    pub fn region_without_routers<'s>(&self, names: &Names, spec: &'s DatabaseSpec) -> Option<&'s str> {
        let settled =
            |region: &str| self.routers.iter().any(|r| r.settled && r.name == names.routers_of(region));
        spec.regions.iter().map(|r| r.name.as_str()).find(|r| !settled(r))
    }
}

/// Reads all of it.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn observe(client: &Client, names: &Names) -> Result<Observed, OperatorError> {
    let of_cells = ListParams::default().labels(&names.selector_text("cell"));
    let sets = Api::<StatefulSet>::namespaced(client.clone(), &names.namespace);
    let pods = Api::<Pod>::namespaced(client.clone(), &names.namespace);
    let routers = Api::<Deployment>::namespaced(client.clone(), &names.namespace);
    let of_routers = ListParams::default().labels(&names.selector_text("router"));
    let claims = Api::<PersistentVolumeClaim>::namespaced(client.clone(), &names.namespace);
    let services = Api::<Service>::namespaced(client.clone(), &names.namespace);
    let of_database = ListParams::default().labels(&format!("{LABEL_DATABASE}={}", names.database));
    let (sets, pods, router_pods, routers, claims, services) = futures::try_join!(
        sets.list(&of_cells),
        pods.list(&of_cells),
        pods.list(&of_routers),
        routers.list(&of_routers),
        claims.list(&of_cells),
        services.list(&of_database)
    )?;
    let revisions: BTreeMap<String, String> = sets
        .iter()
        .filter_map(|s| Some((s.name_any(), s.status.as_ref()?.update_revision.clone()?)))
        .collect();
    let mut volumes: BTreeMap<String, i32> = BTreeMap::new();
    for claim in claims.iter().filter(|c| c.metadata.deletion_timestamp.is_none()) {
        let name = claim.name_any();
        let pod = name.strip_prefix(&Names::claim("")).and_then(|pod| pod.rsplit_once('-'));
        if let Some((set, Ok(ordinal))) = pod.map(|(set, ordinal)| (set, ordinal.parse::<i32>())) {
            let count = volumes.entry(set.to_owned()).or_default();
            *count = (*count).max(ordinal + 1);
        }
    }
    let image =
        |set: &StatefulSet| set.spec.as_ref()?.template.spec.as_ref()?.containers.first()?.image.clone();

    let of_pods =
        pods.iter().chain(&router_pods).filter(|pod| !has_ended(pod)).filter_map(|pod| pod.spec.as_ref());
    let of_sets = sets.iter().filter_map(|set| set.spec.as_ref()?.template.spec.as_ref());
    let of_deployments = routers.iter().filter_map(|routers| routers.spec.as_ref()?.template.spec.as_ref());
    let all_volumes =
        of_pods.chain(of_sets).chain(of_deployments).flat_map(|pod| pod.volumes.iter().flatten());
    let services_of = |component: &'static str| {
        services
            .iter()
            .filter(move |it| it.labels().get(LABEL_COMPONENT).is_some_and(|label| label == component))
    };
    let hibernation =
        |set: &StatefulSet| Some((set.name_any(), set.annotations().get(ANNOTATION_HIBERNATION)?.clone()));
    let live_pods = pods.iter().chain(&router_pods).filter(|pod| !has_ended(pod));
    let shared = services.iter().find(|service| service.name_any() == names.database);
    Ok(Observed {
        node_labels: node_labels(&sets.items, &routers.items),
        pod_nodes: live_pods.filter_map(|pod| pod_node(pod, &claims.items)).collect(),
        shared_region: shared.and_then(|service| selected(service, LABEL_REGION)),
        router_pods: router_pods
            .iter()
            .filter(|pod| !has_ended(pod) && !is_overdue(pod))
            .map(Pod::name_any)
            .collect(),
        hibernation: sets.iter().filter_map(hibernation).collect(),
        has_proxied_service: services_of(PROXIED).next().is_some(),
        token_keys: token_keys(&routers.items, &pods.iter().chain(&router_pods).collect::<Vec<_>>()),
        consoles: routers.iter().filter_map(region_of_console).collect(),
        leaseholders: services_of(LEASEHOLDER)
            .map(|service| (service.name_any(), selected(service, LABEL_POD)))
            .collect(),
        mounted: all_volumes.filter_map(|volume| volume.secret.as_ref()?.secret_name.clone()).collect(),
        volumes,
        cell_images: sets.iter().filter_map(image).collect(),
        sets: sets
            .iter()
            .filter(|s| s.metadata.deletion_timestamp.is_none())
            .map(|s| (s.name_any(), s.spec.as_ref().and_then(|s| s.replicas).unwrap_or(0)))
            .collect(),
        cells: pods.iter().filter_map(|p| cell(p, &revisions)).collect(),
        routers: routers.iter().filter(|r| r.metadata.deletion_timestamp.is_none()).map(router).collect(),
    })
}

/// Kubernetes keeps an evicted pod for a long time.
fn has_ended(pod: &Pod) -> bool {
    matches!(pod.status.as_ref().and_then(|status| status.phase.as_deref()), Some("Failed" | "Succeeded"))
}

/// The pod of a lost node stays in this state.
fn is_overdue(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.as_ref().is_some_and(|end| end.0 < k8s_openapi::jiff::Timestamp::now())
}

fn cell(pod: &Pod, revisions: &BTreeMap<String, String>) -> Option<CellPod> {
    let name = pod.name_any();
    let (set, ordinal) = name.rsplit_once('-')?;
    let revision = pod.labels().get("controller-revision-hash");
    Some(CellPod {
        set: set.to_owned(),
        node: pod.spec.as_ref().and_then(|s| s.node_name.clone()),
        ordinal: ordinal.parse().ok()?,
        ready: condition(pod, "Ready") == Some("True"),
        outdated: revisions.get(set).is_some_and(|r| Some(r) != revision),
        terminating: pod.metadata.deletion_timestamp.is_some(),
        trouble: trouble(pod),
        name,
    })
}

pub fn condition<'a>(pod: &'a Pod, kind: &str) -> Option<&'a str> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|c| c.type_ == kind).map(|c| c.status.as_str())
}

/// Explains why a pod does not start.
pub fn trouble(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let unscheduled =
        status.conditions.iter().flatten().find(|c| c.type_ == "PodScheduled" && c.status == "False");
    if let Some(c) = unscheduled {
        return Some(c.message.clone().unwrap_or_else(|| "no node takes it".to_owned()));
    }
    let containers = status.init_container_statuses.iter().chain(&status.container_statuses);
    containers.flatten().find_map(container_trouble)
}

fn container_trouble(status: &ContainerStatus) -> Option<String> {
    /// Long enough for the last line of a log.
    const CHARS_MAX: usize = 300;
    let waiting = status.state.as_ref()?.waiting.as_ref()?;
    let reason = waiting.reason.clone().unwrap_or_default();
    if matches!(reason.as_str(), "" | "ContainerCreating" | "PodInitializing") {
        return None;
    }
    let ended =
        status.last_state.as_ref().and_then(|s| s.terminated.as_ref()).and_then(|t| t.message.as_ref());
    let last_line = |text: &String| text.lines().last().map(str::to_owned);
    let detail = ended.and_then(last_line).or_else(|| waiting.message.clone()).unwrap_or_default();
    Some(format!("{reason}: {}", detail.chars().take(CHARS_MAX).collect::<String>()))
}

fn router(deployment: &Deployment) -> RouterPods {
    let spec = deployment.spec.as_ref();
    let status = deployment.status.clone().unwrap_or_default();
    let wanted = spec.and_then(|s| s.replicas).unwrap_or(0);
    let ready = status.ready_replicas.unwrap_or(0);
    let containers = spec.and_then(|s| s.template.spec.as_ref()).map(|s| &s.containers);
    RouterPods {
        name: deployment.name_any(),
        wanted,
        ready,
        settled: status.observed_generation == deployment.metadata.generation
            && status.updated_replicas.unwrap_or(0) == wanted
            && status.replicas.unwrap_or(0) == wanted
            && ready == wanted,
        image: containers.and_then(|c| c.first()).and_then(|c| c.image.clone()),
    }
}
