//! Tells GitOps tools whether a resource is progressing, healthy or failed, without I/O.
//!
//! kstatus, which Flux uses, reads `Stalled` as failed and `Reconciling` as progressing. Without either it goes by `Ready`. Each
//! is present only while it is true, and never beside the other.
//!
//! A missing Secret, ConfigMap or resource is no failure, because GitOps tools apply resources in any order.

use crate::error::Problem;
use crate::status::condition;
use crds::{CONDITION_PROGRESSING, CONDITION_RECONCILING, CONDITION_STALLED};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

/// The reasons that last until somebody changes a manifest or the database.
const FAILURES: &[&str] = &[
    "AccessRefused",
    "ArtifactInvalid",
    "ArtifactMissing",
    "Cancelled",
    "CidrInvalid",
    "ClusterLost",
    "ClusterNotListed",
    "ClusterUnnamed",
    "ColumnarRefused",
    "DatabaseDropped",
    "Failed",
    "LocalityRefused",
    "ModuleRefused",
    "NameTaken",
    "NotGenuine",
    "ObjectRefused",
    "OtherDatabase",
    "OtherKind",
    "PlacementRefused",
    "PullDenied",
    "PurgeRefused",
    "RegionElsewhere",
    "RegionMoved",
    "ResidencyRefused",
    "RestoreFailed",
    "RoleExists",
    "RoleRefused",
    "RoleTaken",
    "ScriptFailed",
    "SecretDamaged",
    "ShardKeyRefused",
    "SqlRefused",
    "StepRefused",
    "VolumeFixed",
    "WrongRegion",
];

/// The reasons for which a Database lacks part of its spec until something else arrives. `TableMissing` is not among them: an
/// application's migration may create the table, and may itself wait for a healthy Database.
const AWAITED: &[&str] = &[
    "AccessWaits",
    "CertificateUnfit",
    "LocationMissing",
    "ModuleMissing",
    "PlacementWaits",
    "ScriptMissing",
    "ScriptsWait",
    "SecretMissing",
];

pub fn is_failure(reason: &str) -> bool {
    FAILURES.contains(&reason)
}

/// Returns `ready`, followed by `Stalled` if its reason is a failure.
pub fn with_stalled(old: &[Condition], ready: Condition, now: &Time) -> Vec<Condition> {
    if !is_failure(&ready.reason) {
        return vec![ready];
    }

    assert_eq!(ready.status, "False", "a resource that has failed is not ready");
    let (message, generation) = (ready.message.clone(), ready.observed_generation);
    let stalled = condition(old, CONDITION_STALLED, "True", &ready.reason, message, generation, now);
    vec![ready, stalled]
}

/// Sets `Stalled` or `Reconciling` among a Database's new `conditions`. `problems` must be those of its current spec.
pub fn judge(
    conditions: &mut Vec<Condition>,
    old: &[Condition],
    problems: &[Problem],
    generation: Option<i64>,
    now: &Time,
) {
    conditions.retain(|it| it.type_ != CONDITION_STALLED && it.type_ != CONDITION_RECONCILING);
    let first_among = |reasons: &[&str]| {
        let problem = problems.iter().find(|problem| reasons.contains(&problem.reason))?;
        Some((problem.reason.to_owned(), problem.message.clone()))
    };
    let change = conditions.iter().find(|it| it.type_ == CONDITION_PROGRESSING && it.status == "True");
    let change = change.map(|it| (it.reason.clone(), it.message.clone()));

    let (kind, (reason, message)) = match (first_among(FAILURES), first_among(AWAITED).or(change)) {
        (Some(failure), _) => (CONDITION_STALLED, failure),
        (None, Some(progress)) => (CONDITION_RECONCILING, progress),
        (None, None) => return,
    };
    conditions.push(condition(old, kind, "True", &reason, message, generation, now));
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::jiff::Timestamp;

    /// The conditions that `judge` leaves beside `Progressing`, for a Database that was stalled before.
    fn verdict(progressing: &str, reasons: &[&'static str]) -> String {
        let now = Time(Timestamp::UNIX_EPOCH);
        let made = |kind, value, reason| condition(&[], kind, value, reason, String::new(), Some(1), &now);
        let old =
            [made(CONDITION_PROGRESSING, progressing, "RollCells"), made(CONDITION_STALLED, "True", "Old")];
        let problems: Vec<_> =
            reasons.iter().map(|reason| Problem { reason, message: String::new() }).collect();

        let mut new = old.to_vec();
        judge(&mut new, &old, &problems, Some(2), &now);
        new[1..].iter().map(|it| format!("{} {}", it.type_, it.reason)).collect()
    }

    #[test]
    fn a_failure_stalls_a_database_even_during_a_change_and_behind_another_problem() {
        assert_eq!(verdict("True", &["CellNotRunning", "ScriptFailed"]), "Stalled ScriptFailed");
    }

    #[test]
    fn a_change_or_a_missing_object_is_progress() {
        assert_eq!(verdict("True", &[]), "Reconciling RollCells");
        assert_eq!(verdict("False", &["SecretMissing"]), "Reconciling SecretMissing");
    }

    #[test]
    fn a_settled_database_is_left_to_its_ready_condition() {
        assert_eq!(verdict("False", &[]), "");
        assert_eq!(verdict("False", &["TableMissing", "PurgeIncomplete"]), "");
    }
}
