//! Decides what a repair may do about stopped replicas. Pure.

use super::choice::Surveys;
use kv::RangeId;
use proto::wire::{FailedCommand, RemovedReplicas, RepairReply};
use std::collections::BTreeSet;

/// The commands of a stalled range that all its replicas can skip without diverging.
///
/// That requires proof that no replica has applied the first one: each either fails at it too, or runs and has not received it.
pub(super) fn skippable(surveys: &Surveys, range: RangeId) -> Vec<FailedCommand> {
    let failed_on = |survey: &RepairReply| -> Vec<FailedCommand> {
        survey.failed_commands.iter().filter(|command| command.range_id == range.0).copied().collect()
    };
    let most = surveys.values().map(failed_on).max_by_key(Vec::len).unwrap_or_default();
    let Some(first) = most.first() else { return most };

    let index = first.position.unwrap_or_default().index;
    let agrees = |survey: &RepairReply| {
        let mut running = survey.replicas.iter().filter(|report| report.range_id == range.0);
        let may_have_it = survey.stopped_ranges.contains(&range.0)
            || running.any(|report| report.last.unwrap_or_default().index >= index);
        !may_have_it || failed_on(survey).first() == Some(first)
    };
    if surveys.values().all(agrees) { most } else { Vec::new() }
}

/// The surveys as they will be once the stopped replicas of `ranges` are deleted.
pub(super) fn after_discarding(mut surveys: Surveys, ranges: &BTreeSet<RangeId>) -> Surveys {
    for survey in surveys.values_mut() {
        for range_id in survey.stopped_ranges.extract_if(.., |id| ranges.contains(&RangeId(*id))) {
            survey.failed_commands.retain(|command| command.range_id != range_id);
            survey.removed.push(RemovedReplicas { range_id, below_replica_id: u64::MAX });
        }
    }
    surveys
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::StoreId;
    use proto::wire::{LogPosition, ReplicaReport};

    /// One letter for each replica: it has `F`ailed at entry 5, has `S`topped for another reason, or runs with that many entries.
    fn is_skippable(replicas: &str) -> bool {
        let at = |index: u32| Some(LogPosition { term: 1, leader: 1, index: index.into() });
        let survey = |letter: char| {
            let report = |last| ReplicaReport { range_id: 7, last: at(last), ..Default::default() };
            let command = FailedCommand { range_id: 7, domicile_id: 16, position: at(5) };
            RepairReply {
                replicas: Vec::from_iter(letter.to_digit(10).map(report)),
                stopped_ranges: Vec::from_iter(letter.is_alphabetic().then_some(7)),
                failed_commands: Vec::from_iter((letter == 'F').then_some(command)),
                ..Default::default()
            }
        };
        let surveys = (1..).map(StoreId).zip(replicas.chars().map(survey)).collect();
        !skippable(&surveys, RangeId(7)).is_empty()
    }

    #[test]
    fn a_command_is_skipped_only_if_no_replica_can_have_applied_it() {
        assert!(is_skippable("FFF") && is_skippable("FF4"));
        assert!(!is_skippable("FF5") && !is_skippable("FFS") && !is_skippable("SSS"));
    }
}
