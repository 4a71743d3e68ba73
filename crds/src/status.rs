//! What the operator says of a `Database`. Nothing here moves while nothing happens, but for the moments that backups cover.

use crate::clusters::ClusterStatus;
use crate::logical::Survive;
use crate::migration::MigrationStatus;
use crate::moves::{MovePlan, ReshardStatus};
use crate::purge::PurgeStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// psql gets answers.
pub const CONDITION_READY: &str = "Ready";
/// Present while a failure needs manual action. kstatus and Flux then report the resource as failed, instead of waiting for it.
pub const CONDITION_STALLED: &str = "Stalled";
/// Present while a Database is on its way to its spec. kstatus and Flux then wait, even if it is `Ready`.
pub const CONDITION_RECONCILING: &str = "Reconciling";
/// Present with `spec.hibernate`, and true once all pods have stopped.
pub const CONDITION_HIBERNATED: &str = "Hibernated";
/// Something is on its way to what the spec asks for.
pub const CONDITION_PROGRESSING: &str = "Progressing";
/// It answers, with less safety than the spec asks for, or somebody must do something.
pub const CONDITION_DEGRADED: &str = "Degraded";
/// The cells of the other Kubernetes clusters answer this one.
pub const CONDITION_PEERS_REACHABLE: &str = "PeersReachable";
/// No other Kubernetes cluster has had a newer manifest.
pub const CONDITION_MANIFEST_CURRENT: &str = "ManifestCurrent";
/// Every backup schedule keeps up.
pub const CONDITION_BACKUP_CURRENT: &str = "BackupCurrent";
/// The last scheduled restore gave what the database held.
pub const CONDITION_RESTORE_PROVEN: &str = "RestoreProven";

/// What the operator last saw.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseStatus {
    /// The generation of the spec that all of this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready, Progressing and Degraded, with a reason for programs and a message for people. With a BackupLocation or a
    /// BackupSchedule also BackupCurrent and RestoreProven. With `spec.clusters` also PeersReachable and ManifestCurrent.
    /// With a restricted database, a super region or a ResidencyReport also ResidencyHolds. With `spec.hibernate` also Hibernated, and
    /// no Ready once that is true. Reconciling and Stalled are present only while they are true.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
    /// Where clients connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<Endpoint>,
    /// Ready cells of those wanted in this Kubernetes cluster, such as 9/9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cells: Option<String>,
    /// The same for each region, and how to reach its routers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    pub regions: Vec<RegionStatus>,
    /// The cells of each of `spec.clusters`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    pub clusters: Vec<ClusterStatus>,
    /// The one of `spec.clusters` whose operator brings SQL to the manifest. What SQL refuses shows in the status there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steward: Option<String>,
    /// Ready routers of this Kubernetes cluster.
    #[serde(default)]
    pub routers: i32,
    /// Selects the routers' pods, for autoscalers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub router_selector: Option<String>,
    /// Ranges with fewer live replicas than asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under_replicated_ranges: Option<i64>,
    /// Ranges without a live majority of their replicas: their rows cannot be read or written now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unavailable_ranges: Option<i64>,
    /// The one change that goes on now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    /// The image that cells and routers have, or are getting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The version whose features may be used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The version of an upgrade that is not finished yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_version: Option<String>,
    /// The cluster's own id, as its cells know it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// What can be restored, for each database and location that this cluster has backed up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backups: Vec<Restorable>,
    /// Tables on their way to the shard key of the spec.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reshards: Vec<ReshardStatus>,
    /// The changes that wait for `spec.approvedPlans`, and a removal of cells that has begun.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plans: Vec<MovePlan>,
    /// The super regions that are in force, including those that SQL manages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub super_regions: Vec<SuperRegionStatus>,
    /// The stage and lag of each database with `migrateFrom`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrations: Vec<MigrationStatus>,
    /// The newest purge of each database with `purge`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purges: Vec<PurgeStatus>,
}

/// A super region as the catalog has it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct SuperRegionStatus {
    /// The database that it belongs to.
    pub database: String,
    /// Its name in SQL.
    pub name: String,
    /// Its members.
    pub regions: Vec<String>,
    /// Its own survival goal. Absent: it has the goal of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survive: Option<Survive>,
    /// Former members, whose disks may still hold bytes of removed replicas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leaving: Vec<String>,
}

/// The moments that the backups of a database in one location cover.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Restorable {
    /// Without it, the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    /// The location's name in SQL.
    pub location: String,
    /// The oldest moment. `SHOW BACKUPS` says whether all moments after it are covered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_restorable: Option<String>,
    /// The newest moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_restorable: Option<String>,
}

/// What the operator last saw.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct ReadyStatus {
    /// The generation of the spec that all of this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready: the database has it as the spec says. With a reason for programs and a message for people.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}

/// Where clients connect.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    pub host: String,
    pub port: i32,
    /// The Secret with everything that an application needs.
    pub secret_name: String,
}

/// A region: its cells, and where its clients connect.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
pub struct RegionStatus {
    pub name: String,
    /// Wanted.
    pub cells: i32,
    pub ready: i32,
    /// Reaches the region's routers alone, on the port of `endpoint`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// A change that takes several steps.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
pub struct Operation {
    /// Initialize, Start, AddCells, RemoveCells, RollCells, FinishUpgrade, SetReplicas, RemoveRouters, Reshard, AwaitApproval,
    /// Hibernate, Hibernated or Wake.
    pub kind: String,
    /// What it works at now, and how far it is.
    pub message: String,
}
