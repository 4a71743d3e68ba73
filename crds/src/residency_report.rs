//! `ResidencyReport`: signed reports of where a database's rows are, at intervals.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Of a Database: by a recent report, no cell holds rows that its region may not hold.
pub const CONDITION_RESIDENCY_HOLDS: &str = "ResidencyHolds";

/// Which database is reported on, and how often.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "ResidencyReport",
    namespaced,
    status = "ResidencyReportStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "At intervals, every cell searches its disk for rows that its region may not hold, and signs what it has found. The operator checks the signatures, keeps each report in a ConfigMap, and sets the Database's condition ResidencyHolds. Any change of the spec makes a report at once. Deleting the resource deletes no report.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.last.verdict"),
    printcolumn(name = "Made", type_ = "date", json_path = ".status.last.at"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.size() <= 63")
        .message("metadata.name becomes a label of the reports: it must have at most 63 characters"),
)]
#[serde(rename_all = "camelCase")]
pub struct ResidencyReportSpec {
    /// The Database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,
    /// The database in it. Without it, the first of its `databases`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub database: Option<String>,
    /// The time between two reports: a number and one of m, h, d and w. A report that is not clean is repeated after five minutes,
    /// then after ten, and so on.
    #[serde(default = "day")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}[mhdw]$"))]
    pub every: String,
    /// So many reports stay, each in a ConfigMap of up to 1 MiB. One whose label meridiandb.dev/residency-report is taken off stays
    /// for good.
    #[serde(default = "thirty")]
    #[schemars(range(min = 1, max = 400))]
    pub keep: i32,
    /// No report is made while this is true.
    #[serde(default)]
    pub paused: bool,
}

fn day() -> String {
    "24h".to_owned()
}

fn thirty() -> i32 {
    30
}

/// What the operator last saw. It is not signed: the evidence is the report itself.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct ResidencyReportStatus {
    /// The generation of the spec that the conditions are about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready: the last report that was due is made and stored, whatever its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
    /// The newest report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<LastReport>,
    /// When the last attempt failed. The next one follows five minutes later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Time>,
}

/// A report whose signatures hold.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct LastReport {
    /// Its moment.
    pub at: Time,
    /// What it says.
    pub verdict: ResidencyVerdict,
    /// Its five gravest findings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<String>,
    /// The digest that names it, on its page too.
    pub digest: String,
    /// The ConfigMap that has it as `report.json` and, if there is room, as `report.html`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_map: Option<String>,
    /// The database that it is about.
    pub database: String,
    /// That database had the placement Restricted.
    pub restricted: bool,
    /// The members of each super region that the database had.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub super_regions: Vec<Vec<String>>,
    /// The Database that it is about. A later one of the same name needs a report of its own.
    pub database_uid: String,
    /// The generation of the spec that it was made for.
    pub generation: i64,
    /// How many reports in a row before it were not clean.
    pub repeats: i32,
    /// When a report last found a violation, unless a complete one has found none since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub violated_at: Option<Time>,
}

/// What a report says.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResidencyVerdict {
    /// Every cell has answered, and none holds anything that its region may not hold.
    Clean,
    /// The database has no border, so its rows may be stored in every region.
    Unrestricted,
    /// Some rows are still outside their regions, in copies that are being removed or are not overwritten yet.
    Leaving,
    /// Declared exports have stored values outside their regions, and the owners of the tables have not accepted that.
    Exported,
    /// Not everything could be looked at.
    Incomplete,
    /// Rows lie in a region that may not hold them, and nothing will remove them by itself.
    Violated,
}
