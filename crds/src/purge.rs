//! Purges of a database, which remove deleted data from the files of all cells: when they run, and their state.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// When to purge a database.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Purge {
    /// The interval between purges, such as 7d, or `never` to remove the schedule. Without the field, SQL manages the schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(never|[1-9][0-9]{0,3}[mhdw])$"))]
    pub every: Option<String>,
    /// A time in UTC, such as 2027-03-01T12:00:00Z. Once it has passed, one purge starts, unless one has started since. For
    /// another purge, set a later time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$"))]
    pub deleted_before: Option<String>,
}

/// The purges of one database, from `meridian_catalog.purges`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct PurgeStatus {
    /// Its name in SQL.
    pub database: String,
    /// Data that was deleted or overwritten before this time is in no file of any cell. Absent: no purge has been complete yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purged_before: Option<String>,
    /// The job of the newest purge, which the fields below describe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_id: Option<i64>,
    /// One of running, paused, complete, incomplete, failed and cancelled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// When it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<String>,
    /// Its current step, until it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    /// The slot, backup, job or period that it waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_back_by: Option<String>,
    /// The cells and objects that make it incomplete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete_because: Vec<String>,
}
