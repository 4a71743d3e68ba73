//! Pulls a module's code from an OCI registry.
//!
//! The spec names the digest of a manifest, and the manifest that of the layer. Both are verified here, so neither the registry nor its
//! blob storage is trusted for the code. Source: OCI Distribution Specification 1.1, "Pulling manifests" and "Pulling blobs".

mod error;
mod auth;
mod http;

pub use auth::Credentials;
pub use error::PullError;

use http::Session;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::time::Duration;
use url::Url;

const PULL_MAX: Duration = Duration::from_secs(30);
const MANIFEST_BYTES_MAX: usize = 256 << 10;
/// SQL has a lower limit, which it reports itself. This one protects the operator's memory.
const LAYER_BYTES_MAX: usize = 4 << 20;

/// Indexes are accepted only to explain them, because a registry would otherwise answer that nothing is there.
const MANIFEST_TYPES: &str = "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json, \
    application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json";
/// As the CNCF's layout, Kubewarden and solo.io's format name a layer of WebAssembly.
const WASM_TYPES: [&str; 3] = [
    "application/wasm",
    "application/vnd.wasm.content.layer.v1+wasm",
    "application/vnd.module.wasm.content.layer.v1+wasm",
];

#[derive(Debug, PartialEq, Eq)]
pub struct Reference {
    /// The host, with its port if it has one.
    pub registry: String,
    pub repository: String,
    digest: String,
}

impl Reference {
    /// # Errors
    /// `Invalid`: it lacks a registry or a digest.
    pub fn parse(text: &str) -> Result<Reference, PullError> {
        let parts = || {
            let (name, digest) = text.split_once('@').filter(|(_, digest)| is_digest(digest))?;
            let (registry, path) = name.split_once('/')?;
            let repository = path.split_once(':').map_or(path, |(repository, _tag)| repository);
            let is_host = registry.contains(['.', ':']) || registry == "localhost";
            is_host.then(|| Reference {
                registry: registry.to_owned(),
                repository: repository.to_owned(),
                digest: digest.to_owned(),
            })
        };
        parts().ok_or_else(|| PullError::Invalid("write the reference as REGISTRY/REPOSITORY@sha256:DIGEST, with the registry's full host name".to_owned()))
    }
}

/// How to reach a registry.
#[derive(Default)]
pub struct Options {
    pub credentials: Option<Credentials>,
    /// PEM, trusted beside the system's CAs.
    pub ca: Option<String>,
    pub is_plain_http: bool,
}

#[derive(Deserialize)]
struct Manifest {
    #[serde(default)]
    layers: Vec<Layer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Layer {
    media_type: String,
    digest: String,
    size: usize,
}

/// Returns the artifact's WebAssembly.
///
/// # Errors
/// Each kind names its remedy.
pub async fn pull(reference: &Reference, options: Options) -> Result<Vec<u8>, PullError> {
    let late = |_| Err(PullError::Unavailable(format!("the pull took more than {} s", PULL_MAX.as_secs())));
    tokio::time::timeout(PULL_MAX, fetch(reference, options)).await.unwrap_or_else(late)
}

async fn fetch(reference: &Reference, options: Options) -> Result<Vec<u8>, PullError> {
    let scheme = if options.is_plain_http { "http" } else { "https" };
    let host =
        if auth::is_docker_hub(&reference.registry) { "registry-1.docker.io" } else { &reference.registry };
    let url = |kind: &str, digest: &str| {
        let text = format!("{scheme}://{host}/v2/{}/{kind}/{digest}", reference.repository);
        Url::parse(&text)
            .map_err(|error| PullError::Invalid(format!("the reference gives no valid address: {error}")))
    };
    let mut session = Session::new(options.ca.as_deref(), options.credentials, &reference.repository)?;

    let manifest =
        session.get(&url("manifests", &reference.digest)?, MANIFEST_TYPES, MANIFEST_BYTES_MAX).await?;
    verify(&manifest, &reference.digest, "manifest")?;
    let layer = wasm_layer(&manifest)?;

    let code = session.get(&url("blobs", &layer.digest)?, "*/*", layer.size).await?;
    verify(&code, &layer.digest, "layer")?;
    Ok(code)
}

fn wasm_layer(manifest: &[u8]) -> Result<Layer, PullError> {
    let invalid = |text: String| Err(PullError::Invalid(text));
    let Ok(Manifest { mut layers }) = serde_json::from_slice(manifest) else {
        return invalid("the digest does not name a manifest".to_owned());
    };
    layers.retain(|layer| WASM_TYPES.contains(&layer.media_type.as_str()));

    match <[Layer; 1]>::try_from(layers) {
        Ok([layer]) if !is_digest(&layer.digest) => invalid("its layer has no SHA-256 digest".to_owned()),
        Ok([layer]) if layer.size > LAYER_BYTES_MAX => {
            invalid(format!("its layer of {} bytes exceeds {LAYER_BYTES_MAX}", layer.size))
        }
        Ok([layer]) => Ok(layer),
        Err(layers) => invalid(format!(
            "it has {} layers of WebAssembly instead of one: push the module as FILE:application/wasm, and name that manifest, not an index",
            layers.len()
        )),
    }
}

fn is_digest(text: &str) -> bool {
    text.strip_prefix("sha256:")
        .is_some_and(|hex| hex.len() == 64 && hex.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

fn digest_of(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

fn verify(bytes: &[u8], expected: &str, what: &str) -> Result<(), PullError> {
    match digest_of(bytes) == expected {
        true => Ok(()),
        false => Err(PullError::Invalid(format!(
            "the registry's {what} does not match the digest {expected}: push the artifact again"
        ))),
    }
}

#[cfg(test)]
mod tests;
