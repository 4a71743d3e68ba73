//! What people and programs are told of a resource of backup: pure functions.

use super::kind::Outcome;
use crate::backup_sql::FoundJob;
use crate::events;
use crate::health::with_stalled;
use crate::status::condition;
use crds::{CONDITION_READY, JobStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::runtime::events::{Event, EventType};

const SUCCEEDED: &str = "Succeeded";
const FAILED: &str = "Failed";
const CANCELLED: &str = "Cancelled";
/// The reasons that need a person.
const WARNINGS: [&str; 6] =
    [FAILED, CANCELLED, "SqlRefused", "SecretMissing", "ClaimMissing", "RegionMissing"];

fn ready(status: &JobStatus) -> Option<&Condition> {
    status.conditions.iter().find(|condition| condition.type_ == CONDITION_READY)
}

/// Whether its job has ended. Nobody looks at it again, not even in a new cluster.
pub fn is_final(status: &JobStatus) -> bool {
    ready(status).is_some_and(|ready| [SUCCEEDED, FAILED, CANCELLED].contains(&ready.reason.as_str()))
}

pub fn status(old: &JobStatus, outcome: Outcome, generation: Option<i64>, now: &Time) -> JobStatus {
    let was_ready = old.observed_generation == generation && ready(old).is_some_and(|it| it.status == "True");
    let mut job = old.job.clone();
    let (value, reason, message) = match outcome {
        Outcome::Kept(what) => ("True", "Created", what),
        Outcome::Job(found) => {
            let said =
                (if found.has_succeeded() { "True" } else { "False" }, reason_of(&found), found.describe());
            job = Some(found.job);
            said
        }
        Outcome::Failed(why) => ("False", FAILED, why),
        Outcome::Waits(problem) | Outcome::Refused(problem) => ("False", problem.reason, problem.message),
        // What SQL has does not change while it is silent.
        Outcome::Silent(_) if was_ready => return old.clone(),
        Outcome::Silent(why) => ("False", "DatabaseSilent", format!("the Database is not asked now: {why}")),
    };

    let ready = condition(&old.conditions, CONDITION_READY, value, reason, message, generation, now);
    JobStatus { observed_generation: generation, conditions: with_stalled(&old.conditions, ready, now), job }
}

fn reason_of(found: &FoundJob) -> &'static str {
    match (found.state.as_str(), found.ended_ago) {
        ("succeeded", _) => SUCCEEDED,
        ("paused", _) => "Paused",
        (_, None) => "Running",
        ("cancelled", Some(_)) => CANCELLED,
        (_, Some(_)) => FAILED,
    }
}

/// Tells of success, and of what needs a person, once each.
pub fn event(old: &JobStatus, new: &JobStatus) -> Option<Event> {
    let now = ready(new).filter(|now| ready(old).is_none_or(|before| before.reason != now.reason))?;
    match (now.status.as_str(), WARNINGS.contains(&now.reason.as_str())) {
        ("True", _) => Some(events::event(EventType::Normal, &now.reason, &now.message)),
        (_, true) => Some(events::event(EventType::Warning, &now.reason, &now.message)),
        (_, false) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::jiff::Timestamp;
    use std::time::Duration;

    fn after(old: &JobStatus, outcome: Outcome) -> JobStatus {
        status(old, outcome, Some(1), &Time(Timestamp::UNIX_EPOCH))
    }

    fn is_stalled(status: &JobStatus) -> bool {
        status.conditions.iter().any(|it| it.type_ == crds::CONDITION_STALLED && it.status == "True")
    }

    fn job(state: &str, ended_ago: Option<Duration>) -> Outcome {
        let job = crds::Job { id: "7".to_owned(), ..Default::default() };
        Outcome::Job(FoundJob { job, state: state.to_owned(), ended_ago, ..Default::default() })
    }

    #[test]
    fn a_job_is_remembered_until_it_has_ended_and_its_end_is_final() {
        let running = after(&JobStatus::default(), job("running", None));
        let silent = after(&running, Outcome::Silent("no router".to_owned()));
        assert!(silent.job.is_some() && !is_final(&silent), "it is not started again in another cluster");
        assert!(!is_final(&after(&silent, job("reverting", None))));

        for (state, said) in
            [("succeeded", "True Succeeded"), ("failed", "False Failed"), ("cancelled", "False Cancelled")]
        {
            let ended = after(&silent, job(state, Some(Duration::ZERO)));
            assert_eq!(format!("{} {}", ended.conditions[0].status, ended.conditions[0].reason), said);
            assert_eq!(is_stalled(&ended), state != "succeeded");
            assert!(is_final(&ended) && event(&silent, &ended).is_some() && event(&ended, &ended).is_none());
        }
    }

    #[test]
    fn what_sql_has_stays_ready_while_it_is_silent_unless_the_spec_changes() {
        let kept = after(&JobStatus::default(), Outcome::Kept("backup location main".to_owned()));
        let silent = || Outcome::Silent("no router".to_owned());
        assert!(!is_final(&kept) && kept.job.is_none());
        assert_eq!(after(&kept, silent()), kept);
        assert_eq!(
            status(&kept, silent(), Some(2), &Time(Timestamp::UNIX_EPOCH)).conditions[0].status,
            "False"
        );
    }

    #[test]
    fn a_refused_statement_stalls_a_resource_until_it_is_accepted() {
        let refused = |reason| Outcome::Refused(crate::error::Problem { reason, message: String::new() });
        let waiting = after(&JobStatus::default(), refused("SecretMissing"));
        let stalled = after(&waiting, refused("SqlRefused"));
        let accepted = after(&stalled, Outcome::Kept(String::new()));
        assert_eq!([&waiting, &stalled, &accepted].map(is_stalled), [false, true, false]);
    }
}
