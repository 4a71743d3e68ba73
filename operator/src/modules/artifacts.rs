//! The code of PolicyModules with `spec.oci`: reads their Secrets, pulls, and keeps the result for a while.
//!
//! A module that is refused or awaits approval is looked at every minute, and registries limit the rate of pulls. The cache is by
//! resource, so that no resource gets code by another's credentials.

use super::registry::{self, Credentials, Options, PullError, Reference};
use crate::error::OperatorError;
use crate::secrets::given_text;
use crds::{OciArtifact, PolicyModule};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use proto::certs::CA_CERT;
use std::collections::HashMap;
use std::time::{Duration, Instant};

const KEPT_FOR: Duration = Duration::from_secs(3_600);
const KEPT_MAX: usize = 8;

struct Pulled {
    artifact: OciArtifact,
    code: Vec<u8>,
    at: Instant,
}

/// By the resource's uid.
#[derive(Default)]
pub struct Artifacts(Mutex<HashMap<Option<String>, Pulled>>);

impl Artifacts {
    /// # Errors
    /// `Missing`: the code cannot be had now. Others: Kubernetes does not answer.
    pub async fn code(
        &self,
        client: &Client,
        module: &PolicyModule,
        artifact: &OciArtifact,
    ) -> Result<Vec<u8>, OperatorError> {
        self.0.lock().retain(|_, pulled| pulled.at.elapsed() < KEPT_FOR);
        if let Some(pulled) = self.0.lock().get(&module.uid()).filter(|pulled| pulled.artifact == *artifact) {
            return Ok(pulled.code.clone());
        }

        let code = pull(client, &module.namespace().unwrap_or_default(), artifact).await?;
        let mut all = self.0.lock();
        if all.len() < KEPT_MAX {
            all.insert(
                module.uid(),
                Pulled { artifact: artifact.clone(), code: code.clone(), at: Instant::now() },
            );
        }
        Ok(code)
    }

    /// Frees the code of a module that SQL has taken.
    pub fn forget(&self, module: &PolicyModule) {
        self.0.lock().remove(&module.uid());
    }
}

async fn pull(client: &Client, namespace: &str, artifact: &OciArtifact) -> Result<Vec<u8>, OperatorError> {
    let failed = |error: PullError| OperatorError::Missing {
        reason: error.reason(),
        message: format!("{}: {error}", artifact.reference),
    };
    let reference = Reference::parse(&artifact.reference).map_err(failed)?;

    let mut options = Options { is_plain_http: artifact.plain_http == Some(true), ..Default::default() };
    if let Some(name) = &artifact.ca_secret_name {
        options.ca = Some(given_text(client, namespace, "spec.oci.caSecretName", name, CA_CERT).await?);
    }
    if let Some(name) = &artifact.pull_secret_name {
        let config =
            given_text(client, namespace, "spec.oci.pullSecretName", name, ".dockerconfigjson").await?;
        let lacking = || {
            failed(PullError::Denied(format!("Secret {name} has no credentials for {}", reference.registry)))
        };
        let credentials =
            Credentials::from_docker_config(&config, &reference.registry, &reference.repository);
        options.credentials = Some(credentials.ok_or_else(lacking)?);
    }
    registry::pull(&reference, options).await.map_err(failed)
}
