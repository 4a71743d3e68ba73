//! Writes objects by server-side apply, and only those that differ: no change, no write.

use crate::error::OperatorError;
use crate::names::{LABEL_DATABASE, OPERATOR_NAME};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams, PostParams},
};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// What was last applied, as a hash: a field that we want no more is seen by it alone.
const ANNOTATION_APPLIED: &str = "meridiandb.dev/applied";

/// Applies under the operator's name; fields of others stay theirs.
pub fn params() -> PatchParams {
    PatchParams::apply(OPERATOR_NAME).force().validation_strict()
}

/// Makes an object what it should be; says whether that has changed it.
///
/// # Errors
/// `Missing` (`NameTaken`): it is somebody else's. `Object`: Kubernetes refuses it.
pub async fn apply(client: &Client, wanted: &Value) -> Result<bool, OperatorError> {
    let text = |v: &Value| v.as_str().unwrap_or_default().to_owned();
    let (kind, name) = (text(&wanted["kind"]), text(&wanted["metadata"]["name"]));
    let version = text(&wanted["apiVersion"]);
    let (group, version) = version.split_once('/').unwrap_or(("", &version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, &kind));
    let namespace = text(&wanted["metadata"]["namespace"]);
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), &namespace, &resource);
    let failed = |source| OperatorError::Object { kind: kind.clone(), name: name.clone(), source };
    let hash = hex::encode(&Sha256::digest(wanted.to_string())[..8]);
    let live = api.get_opt(&name).await.map_err(failed)?;
    if let Some(live) = &live {
        check_owner(live, wanted, &kind)?;
        let is_same = live.annotations().get(ANNOTATION_APPLIED) == Some(&hash);
        if is_same && serde_json::to_value(live).is_ok_and(|live| covers(&live, wanted)) {
            return Ok(false);
        }
    }
    let mut signed = wanted.clone();
    signed["metadata"]["annotations"][ANNOTATION_APPLIED] = hash.into();
    let done = match api.patch(&name, &params(), &Patch::Apply(&signed)).await {
        Err(error) if kind == "StatefulSet" && is_immutable(&error) => {
            replace_set(&api, &name, &signed).await.map_err(failed)?
        }
        other => other.map_err(failed)?,
    };
    // Kubernetes may write an amount otherwise than the spec does: then this was no change.
    let changed = live.and_then(|l| l.resource_version()) != done.resource_version();
    if changed {
        tracing::info!(kind, name, "applied");
    }
    Ok(changed)
}

fn check_owner(live: &DynamicObject, wanted: &Value, kind: &str) -> Result<(), OperatorError> {
    let label = live.labels().get(LABEL_DATABASE);
    let is_ours = match label {
        Some(label) => wanted["metadata"]["labels"][LABEL_DATABASE].as_str() == Some(label),
        // Somebody may have taken the label off.
        None => live.managed_fields().iter().any(|f| f.manager.as_deref() == Some(OPERATOR_NAME)),
    };
    if is_ours {
        return Ok(());
    }
    let name = live.name_any();
    Err(OperatorError::Missing {
        reason: "NameTaken",
        message: format!("{kind} {name} is there already and not of this Database: rename one of the two"),
    })
}

fn is_immutable(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(s) if s.is_invalid() && s.message.contains("updates to statefulset spec"))
}

/// Some fields of a StatefulSet cannot change, such as the size of new volumes. Its pods and volumes outlive it.
async fn replace_set(api: &Api<DynamicObject>, name: &str, wanted: &Value) -> kube::Result<DynamicObject> {
    // What Kubernetes would refuse must not cost the one that is there.
    let mut probe: DynamicObject = serde_json::from_value(wanted.clone()).map_err(kube::Error::SerdeError)?;
    probe.metadata.name = Some(format!("{name}-probe"));
    api.create(&PostParams { dry_run: true, ..Default::default() }, &probe).await?;
    tracing::info!(name, "making the StatefulSet anew around its pods");
    api.delete(name, &DeleteParams::orphan()).await?;
    // It is gone a moment later; the next look makes it, with as many cells as there are volumes.
    api.patch(name, &params(), &Patch::Apply(wanted)).await
}

/// Whether everything that we want is so in the live object. What others have added, or Kubernetes' defaults, do not count.
pub(crate) fn covers(live: &Value, wanted: &Value) -> bool {
    match (live, wanted) {
        (Value::Object(live), Value::Object(wanted)) => {
            wanted.iter().all(|(key, wanted)| match live.get(key) {
                Some(live) => covers(live, wanted),
                None => is_empty(wanted),
            })
        }
        (Value::Array(live), Value::Array(wanted)) if wanted.iter().any(Value::is_object) => {
            wanted.iter().all(|w| live.iter().any(|l| covers(l, w)))
        }
        _ => live == wanted,
    }
}
/// Kubernetes leaves out what is empty.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(b) => !b,
        Value::Object(o) => o.values().all(is_empty),
        Value::Array(a) => a.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_what_we_want_counts() {
        let live = json!({"spec": {"replicas": 3, "added": 1, "ports": [{"name": "b"}, {"name": "a", "protocol": "TCP"}]}});
        let same = [
            json!({"spec": {"replicas": 3}}),
            json!({"spec": {"ports": [{"name": "a"}], "nothing": {}, "none": [], "off": false}}),
        ];
        let other = [
            json!({"spec": {"replicas": 4}}),
            json!({"spec": {"ports": [{"name": "c"}]}}),
            json!({"spec": {"missing": 1}}),
        ];
        assert!(same.iter().all(|w| covers(&live, w)));
        assert!(!other.iter().any(|w| covers(&live, w)));
    }
}
