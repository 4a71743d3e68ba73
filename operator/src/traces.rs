//! The span of a reconciliation. It names the resource, and of an error only the type.

use crate::error::OperatorError;
use kube::ResourceExt;
use runtime::trace::{self, ErrorType, Span};

/// Begins a trace, if it is sampled.
pub fn reconciliation(name: &'static str, resource: &impl ResourceExt) -> Span {
    trace::root(name, None)
        .with_text("k8s.namespace.name", || resource.namespace().unwrap_or_default())
        .with_text("meridian.resource.name", || resource.name_any())
}

impl ErrorType for OperatorError {
    fn error_type(&self) -> &'static str {
        match self {
            OperatorError::Kube(_) | OperatorError::Object { .. } => "kubernetes",
            OperatorError::Cell(_) => "cell",
            OperatorError::Certificates(_) | OperatorError::Tls(_) => "certificates",
            OperatorError::Missing { reason, .. } => reason,
            OperatorError::NotLeader => "not_leader",
        }
    }
}
