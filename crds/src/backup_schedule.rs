//! `BackupSchedule`: backups that a database makes by itself.

use crate::status::ReadyStatus;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// When a database is backed up, and for how long that is kept.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "BackupSchedule",
    namespaced,
    status = "ReadyStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "Full and incremental backups, and a continuous log between them. The database runs them itself, also while no operator does. Its name in SQL is k8s_ and metadata.name with underscores for hyphens. Deleting it ends the schedule, and deletes no backup. The status of the Database says what can be restored.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(name = "Location", type_ = "string", json_path = ".spec.location"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]{0,48}[a-z0-9])?$')")
        .message("metadata.name becomes the schedule's name in SQL: it must begin with a letter, have at most 50 characters and no dot"),
)]
#[x_kube(validation = Rule::new("!has(self.verifyLevel) || has(self.verify)").message("verifyLevel needs verify, which says when"))]
#[x_kube(validation = Rule::new("!has(self.verifyLevel) || self.verifyLevel != 'Restore' || has(self.database)")
    .message("verifyLevel: Restore is for one database: name it, or choose Decode"))]
#[serde(rename_all = "camelCase")]
pub struct BackupScheduleSpec {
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
    /// When a full backup begins: five fields of cron in UTC, `@hourly`, `@daily`, `@weekly`, `@monthly`, or such as `@every 6 h`.
    /// The first begins at once.
    #[serde(default = "daily")]
    #[schemars(length(min = 1, max = 100))]
    pub full: String,
    /// When an incremental backup begins, written like `full`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 100))]
    pub incremental: Option<String>,
    /// Writes all changes between the backups too, so that any second can be restored.
    #[serde(default = "yes")]
    pub continuous: bool,
    /// How often the continuous log is written, from 1s to 1h. Durations are a number and one of s, m, h, d and w.
    #[serde(default = "ten_seconds")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}[smhdw]$"))]
    pub log_every: String,
    /// Every moment of this long stays restorable. The newest full backup always stays.
    #[serde(default = "week")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}[smhdw]$"))]
    pub retention: String,
    /// For so long the cells keep old versions of rows for a bucket that takes nothing. After that the schedule begins anew with
    /// a full backup, and the time between cannot be restored.
    #[serde(default = "day")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}[smhdw]$"))]
    pub hold: String,
    /// When the newest backup is verified, written like `full`. The Database's condition RestoreProven says how that ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 100))]
    pub verify: Option<String>,
    /// Without it, Restore for one database, and Decode for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_level: Option<VerifyLevel>,
    /// Nothing is backed up while this is true.
    #[serde(default)]
    pub paused: bool,
}

fn daily() -> String {
    "@daily".to_owned()
}
fn yes() -> bool {
    true
}
fn ten_seconds() -> String {
    "10s".to_owned()
}
fn day() -> String {
    "24h".to_owned()
}
fn week() -> String {
    "7d".to_owned()
}

/// How far a backup is verified.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerifyLevel {
    /// Every file is there, and has its hash.
    Hashes,
    /// Every file is also decrypted and decoded.
    Decode,
    /// The backup is restored into a database of its own, compared with the original, and dropped. The cells need room for it.
    Restore,
}
