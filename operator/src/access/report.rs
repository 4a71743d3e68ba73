//! The status of a DatabaseRole.

use super::declaration::Login;
use crate::apply::params;
use crate::error::Problem;
use crate::health::with_stalled;
use crate::names::Names;
use crate::status::condition;
use crds::{CONDITION_READY, DatabaseRole, DatabaseRoleStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{Api, Client, ResourceExt, api::Patch};
use serde_json::json;

/// The reason of a statement that was interrupted, and will be repeated.
pub const BUSY: &str = "Busy";

/// `outcome`: the message of a role that is as its spec says, or the problem.
pub fn status(role: &DatabaseRole, outcome: Result<String, Problem>, now: &Time) -> DatabaseRoleStatus {
    let (old, generation) = (role.status.clone().unwrap_or_default(), role.metadata.generation);
    let names =
        Names { database: role.spec.database_ref.clone(), namespace: role.namespace().unwrap_or_default() };
    let (value, reason, message, secret_name) = match outcome {
        Ok(message) => {
            ("True", "Created", message, Login::of(role).map(|_| names.role_secret(&role.name_any())))
        }
        // An interruption says nothing new about a spec that was judged before.
        Err(problem) if problem.reason == BUSY && old.observed_generation == generation => return old,
        Err(problem) => ("False", problem.reason, problem.message, old.secret_name),
    };

    let ready = condition(&old.conditions, CONDITION_READY, value, reason, message, generation, now);
    DatabaseRoleStatus {
        observed_generation: generation,
        conditions: with_stalled(&old.conditions, ready, now),
        secret_name,
    }
}

/// Writes the status if it differs, and returns whether it has.
///
/// # Errors
/// Kubernetes does not answer. A conflict means that the resource has changed since it was read.
pub async fn write(client: &Client, role: &DatabaseRole, status: &DatabaseRoleStatus) -> kube::Result<bool> {
    if role.status.as_ref() == Some(status) {
        return Ok(false);
    }

    // Two controllers write this status, and neither may replace the other's newer one.
    let patch = json!({
        "apiVersion": "meridiandb.dev/v1alpha1",
        "kind": "DatabaseRole",
        "metadata": { "name": role.name_any(), "uid": role.uid(), "resourceVersion": role.resource_version() },
        "status": status,
    });
    let api = Api::<DatabaseRole>::namespaced(client.clone(), &role.namespace().unwrap_or_default());
    match api.patch_status(&role.name_any(), &params(), &Patch::Apply(&patch)).await {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(false),
        other => other.map(|_| true),
    }
}
