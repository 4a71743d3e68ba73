//! Why a reconcile did not come to its end, and what of a database a person should know.

use proto::admin::AdminError;

/// All are tried again, later each time.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    #[error("Kubernetes: {0}")]
    Kube(#[from] kube::Error),
    /// An object that Kubernetes refuses.
    #[error("{kind} {name}: {source}")]
    Object { kind: String, name: String, source: kube::Error },
    #[error("a cell: {0}")]
    Cell(#[from] AdminError),
    #[error("certificates: {0}")]
    Certificates(#[from] proto::certs::CertsError),
    #[error("certificates: {0}")]
    Tls(#[from] proto::TlsError),
    /// Something that the spec names is not there, or not as it must be.
    #[error("{message}")]
    Missing { reason: &'static str, message: String },
    /// Another operator works now.
    #[error("another operator has taken over")]
    NotLeader,
}

/// Something that needs a person, or explains a delay; the reconcile goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// For programs, in CamelCase.
    pub reason: &'static str,
    pub message: String,
}

impl OperatorError {
    /// Turns the refusal of one object into a problem for the status, so that the other objects are applied all the same.
    ///
    /// # Errors
    /// Any other error is returned as it is.
    pub(crate) fn into_problem(self) -> Result<Problem, OperatorError> {
        match self {
            OperatorError::Missing { reason, message } => Ok(Problem { reason, message }),
            error @ OperatorError::Object { source: kube::Error::Api(_), .. } => {
                Ok(Problem { reason: "ObjectRefused", message: error.to_string() })
            }
            error => Err(error),
        }
    }
}
