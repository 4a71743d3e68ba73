//! The Kubernetes clusters of a `Database` that spans several.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A Kubernetes cluster with an operator of its own.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct KubernetesCluster {
    /// The value `clusterName` of its operator's chart.
    #[schemars(length(min = 1, max = 30), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,

    /// The DNS domain under which all clusters, this one too, resolve its Services: `SERVICE.NAMESPACE.svc.DOMAIN`.
    #[schemars(length(min = 1, max = 100), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub domain: String,

    /// The address ranges from which its pods reach the other clusters, such as 10.1.0.0/16. The NetworkPolicy of their cells
    /// admits these.
    #[schemars(length(min = 1, max = 32), inner(length(max = 50), regex(pattern = "^[0-9a-f:.]+/[0-9]+$")))]
    pub cidrs: Vec<String>,

    /// Its operator makes the database, once the cells of all clusters answer and are empty. Without a founder none is made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founder: Option<bool>,

    /// It is gone for good: the others shut it out, and rebuild the replicas of its cells. Its volumes can never be used again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<bool>,
}

impl KubernetesCluster {
    pub fn is_founder(&self) -> bool {
        self.founder == Some(true)
    }

    pub fn is_lost(&self) -> bool {
        self.lost == Some(true)
    }
}

/// A cluster, as the cells' registry shows it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ClusterStatus {
    pub name: String,
    /// Cells that the manifest gives it.
    pub cells: i32,
    /// Its cells that send heartbeats.
    pub live: i32,
}
