//! Why an artifact was not pulled. No text holds credentials, a signed address or the body of an answer.

#[derive(Debug, thiserror::Error)]
pub enum PullError {
    /// This may pass by itself.
    #[error("{0}")]
    Unavailable(String),
    #[error(
        "the registry does not have it: check the repository, and give the manifest's digest, which `oras resolve` prints"
    )]
    Missing,
    #[error("{0}: check spec.oci.pullSecretName, and the repository's name")]
    Denied(String),
    #[error("{0}")]
    Invalid(String),
}

impl PullError {
    /// The reason of the condition `Ready`.
    pub fn reason(&self) -> &'static str {
        match self {
            PullError::Unavailable(_) => "RegistryUnavailable",
            PullError::Missing => "ArtifactMissing",
            PullError::Denied(_) => "PullDenied",
            PullError::Invalid(_) => "ArtifactInvalid",
        }
    }
}
