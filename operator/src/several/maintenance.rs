//! Evictions. A PodDisruptionBudget sees only its own cluster, so that of the cells is closed as a rule. It opens while a node with
//! a cell is being drained and this cluster holds the permit.

use crate::error::Problem;
use crate::names::{Names, OPERATOR_NAME};
use crate::nodes;
use crate::observe::Observed;
use k8s_openapi::api::{core::v1::Node, policy::v1::PodDisruptionBudget};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::{
    Api, Client,
    api::{Patch, PatchParams},
};
use serde_json::json;

/// Karpenter, since and before its version 1, and the Cluster Autoscaler taint a node instead of cordoning it.
const DRAIN_TAINTS: [&str; 3] =
    ["karpenter.sh/disrupted", "karpenter.sh/disruption", "ToBeDeletedByClusterAutoscaler"];

#[derive(Clone, Copy, Debug, Default)]
pub struct Maintenance {
    pub is_budget_open: bool,
    /// Somebody may be about to drain the node of a cell.
    pub has_draining_node: bool,
}

/// # Errors
/// Kubernetes does not answer.
pub async fn read(
    client: &Client,
    names: &Names,
    observed: &Observed,
    problems: &mut Vec<Problem>,
) -> kube::Result<Maintenance> {
    let is_budget_open = is_budget_open(client, names).await?;

    let of_cells = observed.cells.iter().filter_map(|pod| pod.node.as_ref()).collect();
    let has_draining_node = match nodes::read(client, of_cells).await {
        Ok(nodes) => nodes.iter().any(is_draining),
        Err(kube::Error::Api(status)) if status.is_forbidden() => {
            let message = format!(
                "no cell can be evicted, because the operator may not list nodes: {}",
                status.message
            );
            problems.push(Problem { reason: "NodesHidden", message });
            false
        }
        Err(error) => return Err(error),
    };
    Ok(Maintenance { is_budget_open, has_draining_node })
}

fn is_draining(node: &Node) -> bool {
    node.metadata.deletion_timestamp.is_some()
        || node.spec.as_ref().is_some_and(|spec| {
            spec.unschedulable == Some(true)
                || spec.taints.iter().flatten().any(|taint| DRAIN_TAINTS.contains(&taint.key.as_str()))
        })
}

/// For an operator that stops renewing its permit.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn close_budget(client: &Client, names: &Names) -> kube::Result<()> {
    if is_budget_open(client, names).await? {
        let params = PatchParams { field_manager: Some(OPERATOR_NAME.to_owned()), ..Default::default() };
        let patch = Patch::Merge(json!({ "spec": { "maxUnavailable": 0 } }));
        budgets(client, names).patch(&names.cells(), &params, &patch).await?;
    }
    Ok(())
}

async fn is_budget_open(client: &Client, names: &Names) -> kube::Result<bool> {
    let spec = budgets(client, names).get_opt(&names.cells()).await?.and_then(|budget| budget.spec);
    Ok(spec.is_some_and(|spec| spec.max_unavailable != Some(IntOrString::Int(0))))
}

fn budgets(client: &Client, names: &Names) -> Api<PodDisruptionBudget> {
    Api::namespaced(client.clone(), &names.namespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cordon_a_deletion_and_the_taint_of_an_autoscaler_announce_a_drain() {
        let tainted = |key: &str| json!({ "spec": { "taints": [{ "key": key, "effect": "NoSchedule" }] } });
        for (node, expected) in [
            (json!({ "spec": { "unschedulable": true } }), true),
            (json!({ "metadata": { "deletionTimestamp": "2027-01-01T00:00:00Z" } }), true),
            (tainted("karpenter.sh/disrupted"), true),
            (tainted("ToBeDeletedByClusterAutoscaler"), true),
            (tainted("dedicated"), false),
            (json!({}), false),
        ] {
            assert_eq!(is_draining(&serde_json::from_value(node.clone()).unwrap()), expected, "{node}");
        }
    }
}
