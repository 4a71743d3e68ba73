//! `Backup` and `Restore`: jobs that run once.

#![allow(clippy::duplicated_attributes, reason = "two printed columns have the same type")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One backup.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "Backup",
    namespaced,
    status = "JobStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "One backup, made once. Deleting this resource neither stops the job nor deletes files: CANCEL JOB and DROP BACKUP SERIES do that. No schedule's retention deletes it.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(
        name = "State",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "Percent", type_ = "integer", json_path = ".status.job.percent"),
    printcolumn(name = "Moment", type_ = "string", json_path = ".status.job.moment"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation = Rule::new("self == oldSelf").message("a Backup runs once, so its spec cannot change: make another"))]
#[serde(rename_all = "camelCase")]
pub struct BackupSpec {
    /// The Database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,
    /// The database in it. Without it, all of them, with the roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub database: Option<String>,
    /// A BackupLocation of the same Database.
    #[schemars(length(min = 1, max = 63))]
    pub location: String,
    /// Only what has changed since the last backup. Where there is none to build on, the backup is a full one.
    #[serde(default)]
    pub incremental: bool,
}

/// One restore.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "Restore",
    namespaced,
    status = "JobStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "Makes a new database from a backup, once. It never overwrites one. Deleting this resource neither stops the job nor drops the database.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(
        name = "State",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "Percent", type_ = "integer", json_path = ".status.job.percent"),
    printcolumn(name = "Moment", type_ = "string", json_path = ".status.job.moment"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation = Rule::new("self == oldSelf").message("a Restore runs once, so its spec cannot change: make another"))]
#[x_kube(validation = Rule::new("has(self.from.database) || !(has(self.newName) || has(self.tables))")
    .message("newName and tables need from.database"))]
#[x_kube(validation = Rule::new("!has(self.from.database) || !self.skipExisting")
    .message("skipExisting is for a restore of all databases: leave out from.database"))]
#[x_kube(validation = Rule::new("!has(self.intoDatabase) || (has(self.tables) && !has(self.newName))")
    .message("intoDatabase needs tables, and excludes newName"))]
#[x_kube(validation = Rule::new("!has(self.newTableName) || (has(self.intoDatabase) && has(self.tables) && size(self.tables) == 1)")
    .message("newTableName needs intoDatabase and exactly one table"))]
#[serde(rename_all = "camelCase")]
pub struct RestoreSpec {
    /// The Database that gets the new database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,
    /// The backup. Without `database` in it, all databases and roles of a backup of the whole cluster.
    pub from: BackupSource,
    /// The name of the new database. Without it, the name that it had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub new_name: Option<String>,
    /// Only these tables, each as `orders` or `sales.orders`, without quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 100), inner(length(min = 1, max = 127)))]
    pub tables: Option<Vec<String>>,
    /// Restores `tables` into this existing database, instead of creating a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub into_database: Option<String>,
    /// The name of the one restored table in `intoDatabase`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub new_table_name: Option<String>,
    /// A restore of all databases leaves out those that exist, instead of failing.
    #[serde(default)]
    pub skip_existing: bool,
    /// Opens the database although its check finds that rows, indexes and constraints disagree.
    #[serde(default)]
    pub accept_problems: bool,
}

/// A moment of a database's backups.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct BackupSource {
    /// A BackupLocation of the Database that is restored into.
    #[schemars(length(min = 1, max = 63))]
    pub location: String,
    /// The name that the database had when it was backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub database: Option<String>,
    /// The moment, such as 2027-01-05T14:02:00Z. Without it, the newest that can be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40), extend("format" = "date-time"))]
    pub as_of: Option<String>,
    /// Says which one is meant, if several databases of that name were backed up there. `SHOW BACKUPS` lists the series.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[0-9a-f]{16}$"))]
    pub series: Option<String>,
    /// For each region of the backup that is to become another: its name, and the new one. The new region's site must be the old
    /// region's bucket.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub region_map: BTreeMap<String, String>,
    /// Regions whose bucket or key is lost. Their rows are not restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 63)))]
    pub without_regions: Option<Vec<String>>,
    /// Lowers the survival goal, so that fewer cells suffice. With None, ranges start with one replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survive: Option<RestoredGoal>,
}

/// The survival goal with which a restored database starts.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoredGoal {
    Zone,
    None,
}

/// What the operator last saw.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct JobStatus {
    /// The generation of the spec that all of this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready: the job has succeeded. The reasons Succeeded, Failed and Cancelled are final; any other says what is waited for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
    /// The job in the database, once it has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<Job>,
}

/// A job of the database.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
pub struct Job {
    /// As `SHOW JOBS` and `CANCEL JOB` know it.
    pub id: String,
    /// full, incremental or restore.
    pub kind: String,
    /// How far it is.
    pub percent: i32,
    /// The moment that was backed up or restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moment: Option<String>,
    /// The series that it belongs to, as in `SHOW BACKUPS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub series: Option<String>,
    /// Rows, once it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<i64>,
    /// Bytes, once it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<i64>,
}
