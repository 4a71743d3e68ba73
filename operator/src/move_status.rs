//! Computes the status of reshards, super regions, purges and plans, without I/O.

use crate::approval::{Approvals, is_statement};
use crate::cell_moves::{AWAIT_APPROVAL, awaiting};
use crate::converge::Moves;
use crate::status::condition;
use crds::{
    CONDITION_PROGRESSING, Database, DatabaseStatus, MovePlan, Operation, ReshardStage, ReshardStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// Completes the status that `status` has made. What no look at SQL has found out yet stays as it was.
pub fn add_to(
    status: &mut DatabaseStatus,
    database: &Database,
    of_cells: Vec<MovePlan>,
    moves: Moves,
    now: &Time,
) {
    let old = database.status.clone().unwrap_or_default();
    status.reshards = moves.reshards.unwrap_or(old.reshards);
    status.super_regions = moves.super_regions.unwrap_or(old.super_regions);
    status.purges = moves.purges.unwrap_or(old.purges);

    let approvals = Approvals::of(&database.spec);
    let statements = moves.plans.unwrap_or(old.plans).into_iter().filter(is_statement);
    status.plans =
        of_cells.into_iter().chain(statements).filter(|plan| approvals.are_needed_for(plan.kind)).collect();

    let Some((value, reason, operation)) = news(status) else { return };
    let is_awaiting = status.operation.as_ref().is_some_and(|operation| operation.kind == AWAIT_APPROVAL);
    let progressing = status.conditions.iter_mut().find(|condition| condition.type_ == CONDITION_PROGRESSING);
    if let Some(progressing) = progressing.filter(|condition| is_awaiting || condition.status == "False") {
        let (message, generation) = (operation.message.clone(), database.metadata.generation);
        *progressing =
            condition(&old.conditions, CONDITION_PROGRESSING, value, reason, message, generation, now);
    }
    if is_awaiting || status.operation.is_none() {
        status.operation = Some(operation);
    }
}

/// Value and reason of `Progressing`, and the operation. What waits for a person or for its window does not progress: a GitOps tool
/// that waits for the Database would not apply the approval or the revert.
fn news(status: &DatabaseStatus) -> Option<(&'static str, &'static str, Operation)> {
    use ReshardStage::{Fill, Pending, Reversible, Reversing, Switch, Verify};
    let first_in = |stages: &[ReshardStage]| {
        status.reshards.iter().find(|reshard| stages.contains(&reshard.stage)).map(resharding)
    };

    if let Some(operation) = first_in(&[Fill, Verify, Switch, Reversing]) {
        return Some(("True", "Resharding", operation));
    }
    if let Some(plan) = status.plans.iter().find(|plan| plan.emptying.is_empty()) {
        return Some(("False", "AwaitingApproval", awaiting(plan)));
    }
    if let Some(operation) = first_in(&[Pending]) {
        return Some(("True", "Resharding", operation));
    }
    first_in(&[Reversible]).map(|operation| ("False", "Reversible", operation))
}

fn resharding(reshard: &ReshardStatus) -> Operation {
    let detail = match (reshard.percent, &reshard.reversible_until) {
        (Some(percent), _) => format!(" {percent} %"),
        (None, Some(until)) => format!(" until {}", until.0),
        (None, None) => String::new(),
    };
    let message =
        format!("table {} of database {}: {:?}{detail}", reshard.table, reshard.database, reshard.stage);
    Operation { kind: "Reshard".to_owned(), message }
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, from_value, json};

    /// The status of a settled Database before and after `add_to`, when no look at SQL has ended yet.
    fn statuses(approval: &str, old: Value) -> (DatabaseStatus, DatabaseStatus) {
        let mut database =
            Database::new("shop", from_value(json!({ "regions": [], "approval": approval })).unwrap());
        database.status = Some(from_value(old).unwrap());

        let now = Time(Timestamp::UNIX_EPOCH);
        let settled = condition(&[], CONDITION_PROGRESSING, "False", "Settled", String::new(), None, &now);
        let before = DatabaseStatus { conditions: vec![settled], ..Default::default() };
        let mut after = before.clone();
        add_to(&mut after, &database, Vec::new(), Moves::default(), &now);
        (before, after)
    }

    #[test]
    fn without_reshards_and_manual_approval_nothing_is_added() {
        let plan = json!({ "hash": "h", "kind": "Statement", "change": "c", "effects": [] });
        let (before, after) = statuses("Automatic", json!({ "plans": [plan] }));
        assert_eq!(before, after);
    }

    #[test]
    fn only_what_needs_nobody_is_progress() {
        let said = |stage: &str, plans: &[Value]| {
            let reshard = json!({ "database": "app", "table": "t", "stage": stage });
            let (_, status) = statuses("Manual", json!({ "reshards": [reshard], "plans": plans }));
            format!("{} {}", status.conditions[0].status, status.conditions[0].reason)
        };
        let waiting = [json!({ "hash": "h", "kind": "Statement", "change": "c", "effects": [] })];

        assert_eq!(said("Pending", &waiting), "False AwaitingApproval");
        assert_eq!(said("Pending", &[]), "True Resharding");
        assert_eq!(said("Fill", &waiting), "True Resharding");
        assert_eq!(said("Reversible", &[]), "False Reversible");
        assert_eq!(said("Complete", &[]), "False Settled");
    }

    #[test]
    fn a_wider_border_is_shown_as_waiting_without_manual_approval() {
        let plan = json!({ "hash": "h", "kind": "WidenBorder", "change": "c", "effects": [] });
        let eu = json!({ "database": "app", "name": "eu", "regions": ["de"] });
        let (_, status) = statuses("Automatic", json!({ "plans": [plan], "superRegions": [eu] }));

        assert_eq!((status.plans.len(), status.super_regions.len()), (1, 1));
        assert_eq!(status.conditions[0].reason, "AwaitingApproval");
    }
}
