//! Evictions. A PodDisruptionBudget sees only its own cluster, so that of the cells is closed as a rule. It opens while a node with
//! a cell is cordoned and this cluster holds the permit.

use crate::error::Problem;
use crate::names::{Names, OPERATOR_NAME};
use crate::observe::Observed;
use k8s_openapi::api::{core::v1::Node, policy::v1::PodDisruptionBudget};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::{
    Api, Client,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::json;

#[derive(Clone, Copy, Debug, Default)]
pub struct Maintenance {
    pub is_budget_open: bool,
    /// Somebody may be about to drain the node of a cell.
    pub has_cordoned_cell: bool,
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

    let (nodes, only_cordoned) =
        (Api::<Node>::all(client.clone()), ListParams::default().fields("spec.unschedulable=true"));
    let cordoned = match nodes.list_metadata(&only_cordoned).await {
        Ok(found) => found.items,
        Err(kube::Error::Api(status)) if status.is_forbidden() => {
            let message = format!(
                "no cell can be evicted, because the operator may not list nodes: {}",
                status.message
            );
            problems.push(Problem { reason: "NodesHidden", message });
            Vec::new()
        }
        Err(error) => return Err(error),
    };
    let has_cordoned_cell =
        cordoned.iter().any(|node| observed.cells.iter().any(|pod| pod.node == node.metadata.name));
    Ok(Maintenance { is_budget_open, has_cordoned_cell })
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
