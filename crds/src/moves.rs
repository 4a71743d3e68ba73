//! Changes that move data: shard keys and the stages of a reshard, plans and their approval.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The key by which a table's rows are spread over ranges.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[x_kube(validation = Rule::new("has(self.module) == has(self.columns)")
    .message("shardBy needs both module and columns, or neither for a table without a shard key"))]
#[serde(rename_all = "camelCase")]
pub struct ShardBy {
    /// The policy module's name in SQL: that of a PolicyModule, with underscores for hyphens. One that does not exist yet is waited for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[^\",(]+$"))]
    pub module: Option<String>,

    /// What it is asked about, in the module's order, without quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 63), regex(pattern = "^[^\",(]+$")))]
    pub columns: Option<Vec<String>>,

    /// For so long after the switch, taking the change back restores the old key without copying a row. Meanwhile each write is made
    /// twice, and the table takes no new columns or indexes. A number and one of s, m, h, d and w.
    #[serde(default = "hour")]
    #[schemars(regex(pattern = "^(0|[1-9][0-9]{0,5})[smhdw]$"))]
    pub reversible_for: String,
}

fn hour() -> String {
    "1h".to_owned()
}

/// Who decides that data moves.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approval {
    /// A change runs at once.
    Automatic,
    /// A change that moves data waits in `status.plans` until its hash is in `approvedPlans`.
    Manual,
}

/// A table on its way to the shard key of the spec.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReshardStatus {
    /// The table's database.
    pub database: String,
    /// As `tables[].name` has it.
    pub table: String,
    /// The old key. Absent: it had none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The new key. Absent: it gets none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Where it stands.
    pub stage: ReshardStage,
    /// How much of Fill or Verify is done, by estimate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<i32>,
    /// Until then, taking the change back reverses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reversible_until: Option<Time>,
    /// What its job waits for, or why it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The table's newest `reshard_id` in `meridian_catalog.reshards`. While it is Pending, that is an earlier reshard's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

/// The stages of a reshard.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReshardStage {
    /// It has not begun.
    Pending,
    /// The rows are copied under the new key.
    Fill,
    /// The checksums under both keys are compared.
    Verify,
    /// The new key is about to be in force.
    Switch,
    /// The new key is in force, and writers still keep the rows under the old one.
    Reversible,
    /// The old key is given up.
    Complete,
    /// The change was taken back, and the table returns to the old key.
    Reversing,
    /// It has failed or was cancelled in SQL, and the table has the old key.
    Failed,
}

/// What a change would move.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
pub struct MovePlan {
    /// Of the change and its rounded totals. In `spec.approvedPlans`, it lets the change run.
    pub hash: String,
    /// What sort of change it is.
    pub kind: MoveKind,
    /// The statement, or what becomes of the cells.
    pub change: String,
    /// What moves where, how long that takes, what is at risk meanwhile, and what is refused.
    pub effects: Vec<String>,
    /// The cells that go, once their removal is approved and has begun.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub emptying: Vec<String>,
}

/// Sorts of changes that move data.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveKind {
    /// A statement of SQL, for a field of `databases`.
    Statement,
    /// More cells, zones or regions.
    AddCells,
    /// Fewer of them.
    RemoveCells,
    /// Another number of copies.
    SetReplicas,
    /// A statement that lets further regions store confined rows, or read protected columns. It always needs approval.
    WidenBorder,
}
