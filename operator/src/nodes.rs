//! Keeps a region's pods on the nodes of that region.
//!
//! A process believes its `--region`, and so do placement and residency reports. The pods' node selector therefore has the region's
//! label. The scheduler reads it only once, and pods of release 0.10 may lack it, so each reconciliation also compares every pod
//! with its node.
//!
//! In two cases the templates keep what they have instead of the spec's label:
//! - In 0.10, `nodeSelector` replaced the label. If no node has the label of such a region, its pods could not start with it.
//! - Another label would move cells, with their rows, out of the region where they run.

use crate::error::Problem;
use crate::names::{LABEL_NODE_REGION, Names};
use crate::observe::{Observed, PodNode};
use crate::zones::{mapped_label, node_label};
use crds::{DatabaseSpec, Region};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, ResourceExt, api::ListParams};
use std::collections::{BTreeMap, BTreeSet};

#[cfg(test)]
mod tests;

/// The reason of the conditions while a pod or a volume is outside its region.
pub const WRONG_REGION: &str = "WrongRegion";
/// So many nodes are read at once.
const REQUESTS_MAX: usize = 16;

/// The outcome of comparing the pods with their nodes.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The regions whose templates keep their present node label, or their lack of one.
    pub kept_labels: BTreeMap<String, Option<String>>,
    /// Pods whose node has lost the label that they select. A pod that never selected it has an outdated template instead.
    pub to_restart: BTreeSet<String>,
    pub problems: Vec<Problem>,
}

/// The region labels of the nodes that matter to a Database.
#[derive(Default)]
struct Labels {
    /// By the name of each node that exists and has one of its pods.
    of_nodes: BTreeMap<String, Option<String>>,
    /// The regions of 0.10 whose label no node has.
    unknown_regions: BTreeSet<String>,
}

/// Reads nodes one by one, since a cluster may have thousands. Those that do not exist are left out.
///
/// # Errors
/// Kubernetes does not answer, or forbids it.
pub async fn read(client: &Client, names: BTreeSet<&String>) -> kube::Result<Vec<Node>> {
    let api = Api::<Node>::all(client.clone());
    // The operator's role permits `list`, but not `get`.
    let selectors: Vec<ListParams> =
        names.iter().map(|name| ListParams::default().fields(&format!("metadata.name={name}"))).collect();

    let mut nodes = Vec::new();
    for batch in selectors.chunks(REQUESTS_MAX) {
        let requests: Vec<_> = batch.iter().map(|selector| api.list(selector)).collect();
        nodes.extend(try_join_all(requests).await?.into_iter().flat_map(|list| list.items));
    }
    Ok(nodes)
}

/// Compares the observed pods with their nodes. `spec` has the regions of all Kubernetes clusters.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn check(client: &Client, spec: &DatabaseSpec, observed: &Observed) -> kube::Result<Verdict> {
    if spec.regions.iter().all(|region| node_label(spec, region).is_none()) {
        return Ok(Verdict::default());
    }

    match read_labels(client, spec, observed).await {
        Ok(labels) => Ok(judge(spec, observed, &labels)),
        Err(kube::Error::Api(status)) if status.is_forbidden() => {
            let message = format!(
                "the regions of pods are neither verified nor changed, because the operator may not list nodes: {}",
                status.message
            );
            let problems = vec![Problem { reason: "NodesHidden", message }];
            Ok(Verdict { kept_labels: observed.node_labels.clone(), problems, ..Verdict::default() })
        }
        Err(error) => Err(error),
    }
}

async fn read_labels(client: &Client, spec: &DatabaseSpec, observed: &Observed) -> kube::Result<Labels> {
    let nodes = read(client, observed.pod_nodes.iter().map(|pod| &pod.node).collect()).await?;
    let label = |node: &Node| (node.name_any(), node.labels().get(LABEL_NODE_REGION).cloned());
    let mut labels = Labels { of_nodes: nodes.iter().map(label).collect(), ..Labels::default() };

    let api = Api::<Node>::all(client.clone());
    for region in spec.regions.iter().filter(|region| has_replaced_label(region, observed)) {
        let one = ListParams::default().labels(&format!("{LABEL_NODE_REGION}={}", region.name)).limit(1);
        if api.list_metadata(&one).await?.items.is_empty() {
            labels.unknown_regions.insert(region.name.clone());
        }
    }
    Ok(labels)
}

/// Whether the region's pods are still placed by its `nodeSelector` alone.
fn has_replaced_label(region: &Region, observed: &Observed) -> bool {
    region.node_selector.is_some()
        && mapped_label(region).is_none()
        && observed.node_labels.get(&region.name) == Some(&None)
}

impl Labels {
    /// The pods of a region whose nodes exist, each with its node's label.
    fn pods_of<'a>(&'a self, region: &str, observed: &'a Observed) -> Vec<(&'a PodNode, Option<&'a str>)> {
        let own = observed.pod_nodes.iter().filter(|pod| pod.region == region);
        own.filter_map(|pod| Some((pod, self.of_nodes.get(&pod.node)?.as_deref()))).collect()
    }
}

fn judge(spec: &DatabaseSpec, observed: &Observed, labels: &Labels) -> Verdict {
    let mut verdict = Verdict::default();
    let mut required: BTreeMap<&str, Option<&str>> = BTreeMap::new();
    for region in &spec.regions {
        let (name, wanted) = (&region.name, node_label(spec, region));
        let present = observed.node_labels.get(name).and_then(Option::as_deref);
        let has_cell_on =
            |label| labels.pods_of(name, observed).iter().any(|(pod, at)| pod.is_cell && *at == label);

        let label = match (present, wanted) {
            _ if labels.unknown_regions.contains(name) => None,
            (Some(old), Some(new)) if old != new && has_cell_on(present) => {
                let message = format!(
                    "region {name} has cells on nodes of {old}, and cannot move to {new}: set {LABEL_NODE_REGION}: {old} in \
                     its nodeSelector, or add another region and remove this one"
                );
                verdict.problems.push(Problem { reason: "RegionMoved", message });
                present
            }
            _ => wanted,
        };
        if label != wanted {
            verdict.kept_labels.insert(name.clone(), label.map(str::to_owned));
        }
        required.insert(name, label);
    }

    // A region without a label has no place of its own to compare with, but must not share that of another.
    let occupies = |region: &str, label: &str| match required[region] {
        Some(own) => own == label,
        None => labels.pods_of(region, observed).iter().any(|(_, at)| *at == Some(label)),
    };
    for (region, label) in &required {
        let is_shared = |at: &str| required.keys().any(|other| other != region && occupies(other, at));
        for (pod, at) in labels.pods_of(region, observed) {
            let is_misplaced = if label.is_some() { at != *label } else { at.is_some_and(is_shared) };
            if is_misplaced {
                verdict.problems.push(misplaced(pod, at, *label));
                verdict.to_restart.extend((pod.is_scheduled && pod.can_move).then(|| pod.name.clone()));
            }
        }
    }
    verdict
}

fn misplaced(pod: &PodNode, found: Option<&str>, required: Option<&str>) -> Problem {
    let PodNode { name, region, node, .. } = pod;
    let found = found.map_or("has no region label".to_owned(), |label| format!("is in {label}"));
    let remedy = match required {
        None => format!(", as is another region: set {LABEL_NODE_REGION} in the nodeSelector of {region}"),
        Some(label) if !pod.is_scheduled => format!(
            ", not {label}: correct the label, or, if all other cells are ready, replace the cell with `kubectl delete pvc {} \
             --wait=false` and `kubectl delete pod {name}`",
            Names::claim(name)
        ),
        Some(label) => format!(", not {label}: it restarts as soon as that is safe"),
    };
    let subject = if pod.is_scheduled { "" } else { "the volume of " };
    let message = format!("{subject}{name} of region {region} is on node {node}, which {found}{remedy}");
    Problem { reason: WRONG_REGION, message }
}
