//! A policy module as the spec says.

use super::artifacts::Artifacts;
use crate::error::OperatorError;
use crate::sql::{literal, quoted};
use base64::{Engine, engine::general_purpose::STANDARD};
use crds::{CONDITION_READY, PolicyKind, PolicyModule};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Api, Client, ResourceExt};
use sha2::{Digest, Sha256};

/// All of it but the bytes of its code, for which their digest stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    pub code: Code,
    /// By name.
    pub settings: Vec<(String, String)>,
    /// `None`: any.
    pub kind: Option<PolicyKind>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Code {
    /// With the digest in hexadecimal digits.
    Given { sha256: String },
    /// The database has it, under this name. Only it knows the digest: what came of the spec as it is, if it was loaded, is in the status.
    Builtin { name: String, sha256: Option<String> },
}

/// Reads what the spec names. The bytes are `None` for code that the database has.
///
/// # Errors
/// `Missing`: there is no such code. Others: Kubernetes does not answer.
pub async fn read(
    client: &Client,
    module: &PolicyModule,
    artifacts: &Artifacts,
) -> Result<(Wanted, Option<Vec<u8>>), OperatorError> {
    let missing = |message: String| OperatorError::Missing { reason: "CodeMissing", message };
    let spec = &module.spec;
    let bytes = match (&spec.builtin, &spec.oci, &spec.config_map_ref) {
        (Some(_), ..) => None,
        (None, Some(artifact), _) => Some(artifacts.code(client, module, artifact).await?),
        (None, None, Some(source)) => {
            let namespace = module.namespace().unwrap_or_default();
            let map = Api::<ConfigMap>::namespaced(client.clone(), &namespace).get_opt(&source.name).await?;
            let map = map.ok_or_else(|| missing(format!("ConfigMap {} does not exist", source.name)))?;
            let lacks = || missing(format!("ConfigMap {} has no key {}", source.name, source.key));
            Some(value(map, &source.key).ok_or_else(lacks)?)
        }
        (None, None, None) => {
            let text = spec.bytes.as_deref().unwrap_or_default();
            Some(STANDARD.decode(text).map_err(|e| missing(format!("spec.bytes is not base64: {e}")))?)
        }
    };
    let code = match &bytes {
        Some(bytes) => Code::Given { sha256: hex::encode(Sha256::digest(bytes)) },
        None => Code::Builtin {
            name: spec.builtin.clone().unwrap_or_default(),
            sha256: loaded(module).map(ToOwned::to_owned),
        },
    };
    let settings = spec.settings.clone().into_iter().collect();
    Ok((Wanted { code, settings, kind: spec.kind }, bytes))
}

/// The module of a spec with `oci` that has been loaded before, as far as its status tells.
pub fn pulled(module: &PolicyModule) -> Option<Wanted> {
    let sha256 = loaded(module).filter(|_| module.spec.oci.is_some())?.to_owned();
    let settings = module.spec.settings.clone().into_iter().collect();
    Some(Wanted { code: Code::Given { sha256 }, settings, kind: module.spec.kind })
}

fn value(mut map: ConfigMap, key: &str) -> Option<Vec<u8>> {
    let binary = map.binary_data.as_mut().and_then(|data| data.remove(key)).map(|bytes| bytes.0);
    // kubectl keeps as text what happens to be text.
    binary.or_else(|| map.data.as_mut()?.remove(key).map(String::into_bytes))
}

/// Digest of the code that came of this generation of the spec.
fn loaded(module: &PolicyModule) -> Option<&str> {
    let status = module.status.as_ref()?;
    let is_ready = |c: &Condition| {
        c.type_ == CONDITION_READY
            && c.status == "True"
            && c.observed_generation == module.metadata.generation
    };
    status.sha256.as_deref().filter(|_| status.conditions.iter().any(is_ready))
}

impl Wanted {
    /// Digest of its code, if that is known.
    pub fn sha256(&self) -> Option<&str> {
        match &self.code {
            Code::Given { sha256 } => Some(sha256),
            Code::Builtin { sha256, .. } => sha256.as_deref(),
        }
    }
    pub fn takes(&self, kind: Option<PolicyKind>) -> bool {
        self.kind.is_none() || self.kind == kind
    }
    /// What gives it to SQL. Bytes are the statement's parameter.
    pub fn statement(&self, name: &str, replaces: bool) -> String {
        let name = quoted(name);
        let verb = match replaces {
            true => format!("ALTER POLICY MODULE {name} REPLACE"),
            false => format!("CREATE POLICY MODULE {name}"),
        };
        let code = match &self.code {
            Code::Given { .. } => "$1".to_owned(),
            Code::Builtin { name, .. } => format!("BUILTIN {}", literal(name)),
        };
        let setting = |(name, value): &(String, String)| format!("{} = {}", literal(name), literal(value));
        let settings: Vec<String> = self.settings.iter().map(setting).collect();
        // Without WITH, a module would keep settings that the spec does not have any more.
        format!("{verb} FROM {code} WITH ({})", settings.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn names_and_settings_are_quoted() {
        let settings = vec![("eu-west".to_owned(), "DE 'FR'".to_owned())];
        let code = Code::Given { sha256: "ab".to_owned() };
        let wanted = Wanted { code, settings, kind: None };
        assert_eq!(
            wanted.statement("by land", true),
            r#"ALTER POLICY MODULE "by land" REPLACE FROM $1 WITH ('eu-west' = 'DE ''FR''')"#
        );
        let code = Code::Builtin { name: "hash".to_owned(), sha256: None };
        let wanted = Wanted { code, settings: Vec::new(), kind: None };
        assert_eq!(wanted.statement("a", false), r#"CREATE POLICY MODULE "a" FROM BUILTIN 'hash' WITH ()"#);
    }

    #[test]
    fn ready_made_code_is_known_by_what_came_of_the_same_spec() {
        let module = |generation: i64, ready: &str| -> PolicyModule {
            serde_json::from_value(json!({
                "apiVersion": "meridiandb.dev/v1alpha1",
                "kind": "PolicyModule",
                "metadata": { "name": "by-land", "generation": generation },
                "spec": { "databaseRef": "shop", "builtin": "by-country" },
                "status": { "sha256": "ab", "conditions": [{
                    "type": "Ready", "status": ready, "reason": "Loaded", "message": "",
                    "observedGeneration": 2, "lastTransitionTime": "2026-01-01T00:00:00Z",
                }] },
            }))
            .unwrap()
        };
        assert_eq!(loaded(&module(2, "True")), Some("ab"));
        assert_eq!(loaded(&module(3, "True")), None, "the spec has changed");
        assert_eq!(loaded(&module(2, "False")), None, "the one of before is in force");
    }
}
