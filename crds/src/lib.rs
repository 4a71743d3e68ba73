//! The custom resources of group `meridiandb.dev`: Rust types, and the definitions that are generated from them.
//!
//! Defaults and rules live in the schema alone: what the API server has let through needs no second look. What only the cluster
//! can know (a Secret that is missing, nodes without room) is a condition of the status, written by the operator.

mod clusters;
mod moves;
mod migration;
mod purge;
mod status;
mod backup_location;
mod backup_schedule;
mod backup_jobs;
mod logical;
mod access;
mod database;
mod role;
mod module;
mod residency_report;
mod yaml;

pub use access::{Access, TokenProvider};
pub use backup_jobs::{Backup, BackupSource, BackupSpec, Job, JobStatus, Restore, RestoreSpec, RestoredGoal};
pub use backup_location::{BackupLocation, BackupLocationSpec, SecretKey, Site, SiteSuperRegion, SiteVolume};
pub use backup_schedule::{BackupSchedule, BackupScheduleSpec, VerifyLevel};
pub use clusters::{ClusterStatus, KubernetesCluster};
pub use database::{
    Amounts, ClockSource, ColumnarCells, Database, DatabaseSpec, ExternalTrafficPolicy, ProxyProtocol,
    PullSecret, ReclaimPolicy, Region, Routers, Script, ServiceType, Storage, Tls, Traces, User,
};
pub use logical::{Locality, LogicalDatabase, Placement, Residency, SuperRegion, Survive, Table};
pub use migration::{MigrationSource, MigrationStage, MigrationStatus, SslMode};
pub use module::{
    CONDITION_SETTINGS_KNOWN, ConfigMapKey, Mode, OciArtifact, PolicyKind, PolicyModule, PolicyModuleSpec,
    PolicyModuleStatus,
};
pub use moves::{Approval, MoveKind, MovePlan, ReshardStage, ReshardStatus, ShardBy};
pub use purge::{Purge, PurgeStatus};
pub use residency_report::{
    CONDITION_RESIDENCY_HOLDS, LastReport, ResidencyReport, ResidencyReportSpec, ResidencyReportStatus,
    ResidencyVerdict,
};
pub use role::{
    DatabaseRole, DatabaseRoleSpec, DatabaseRoleStatus, Grant, RolePassword, ServiceAccountName,
    TablePrivilege,
};
pub use status::{
    CONDITION_BACKUP_CURRENT, CONDITION_DEGRADED, CONDITION_HIBERNATED, CONDITION_MANIFEST_CURRENT,
    CONDITION_PEERS_REACHABLE, CONDITION_PROGRESSING, CONDITION_READY, CONDITION_RECONCILING,
    CONDITION_RESTORE_PROVEN, CONDITION_STALLED, DatabaseStatus, Endpoint, Operation, ReadyStatus,
    RegionStatus, Restorable, SuperRegionStatus,
};
pub use yaml::{definitions, definitions_as_json};

/// Of all resources here.
pub const GROUP: &str = "meridiandb.dev";
