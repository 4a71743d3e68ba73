//! When a report is due, and the status after an attempt: pure functions.

use crate::durations::seconds;
use crate::error::Problem;
use crate::health::with_stalled;
use crate::hibernation::is_hibernated;
use crate::residency_holds::{last, satisfies};
use crate::status::condition;
use crds::{
    CONDITION_PROGRESSING, CONDITION_READY, Database, LastReport, ResidencyReport, ResidencyReportStatus,
    ResidencyVerdict,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

/// Seconds after a failed attempt, and after the first report that is not clean. For further ones it doubles.
const REPEAT_MIN_S: i64 = 300;
/// A report waits for so many seconds of a change of its Database, in which cells restart and rows move. A change that is stuck
/// holds up no report.
const CHANGE_WAIT_S: i64 = 1_800;

pub enum Next<'a> {
    Rest,
    Wait(Problem),
    Make(&'a Database),
}

pub enum Outcome {
    /// The database was not asked. That is tried at each look.
    Waits(Problem),
    /// It was asked, and has given no genuine report.
    Failed(Problem),
    /// A report, and what has gone wrong with storing it.
    Made(Box<LastReport>, Option<Problem>),
}

fn age_s(then: &Time, now: Timestamp) -> i64 {
    now.as_second() - then.0.as_second()
}

pub fn next<'a>(resource: &ResidencyReport, database: Option<&'a Database>, now: Timestamp) -> Next<'a> {
    let wait = |reason: &'static str, message: String| Next::Wait(Problem { reason, message });
    if resource.spec.paused {
        return wait("Paused", "spec.paused: no report is made".to_owned());
    }
    let Some(database) = database else {
        return wait("DatabaseMissing", format!("Database {} does not exist", resource.spec.database_ref));
    };
    if !is_due(resource, database, now) {
        return Next::Rest;
    }
    if database.spec.paused {
        return wait("DatabaseSilent", "spec.paused of the Database: no report is made".to_owned());
    }

    if is_hibernated(database) {
        // A report that falls due during the sleep does not make the resource unhealthy.
        let is_seen =
            resource.status.as_ref().is_some_and(|it| it.observed_generation == resource.metadata.generation);
        return if is_seen {
            Next::Rest
        } else {
            wait("DatabaseSilent", "the Database is hibernated".to_owned())
        };
    }

    let conditions = database.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    match conditions.iter().find(|condition| condition.type_ == CONDITION_PROGRESSING) {
        Some(change)
            if change.status == "True" && age_s(&change.last_transition_time, now) < CHANGE_WAIT_S =>
        {
            wait(
                "DatabaseChanging",
                format!("a report is due, and waits for the Database: {}", change.reason),
            )
        }
        _ => Next::Make(database),
    }
}

fn is_due(resource: &ResidencyReport, database: &Database, now: Timestamp) -> bool {
    let generation = resource.metadata.generation;
    let of_this_spec = resource.status.as_ref().filter(|status| status.observed_generation == generation);
    if of_this_spec
        .and_then(|status| status.failed_at.as_ref())
        .is_some_and(|at| age_s(at, now) < REPEAT_MIN_S)
    {
        return false;
    }

    let Some(last) = last(resource, database).filter(|last| Some(last.generation) == generation) else {
        return true;
    };
    let mut pause_s = seconds(&resource.spec.every);
    if !satisfies(last, database) {
        pause_s = pause_s.min(REPEAT_MIN_S.saturating_mul(2_i64.saturating_pow(last.repeats.unsigned_abs())));
    }
    age_s(&last.at, now) >= pause_s
}

pub fn status(
    resource: &ResidencyReport,
    database: Option<&Database>,
    outcome: Outcome,
    now: Timestamp,
) -> ResidencyReportStatus {
    let old = resource.status.clone().unwrap_or_default();
    let (value, problem, newest, failed_at) = match outcome {
        // A paused resource is as its spec says, and a GitOps tool must not wait for it.
        Outcome::Waits(problem) if resource.spec.paused => ("True", problem, old.last, None),
        Outcome::Waits(problem) => ("False", problem, old.last, None),
        Outcome::Failed(problem) => ("False", problem, old.last, Some(Time(now))),
        Outcome::Made(made, trouble) => {
            let name = made.config_map.as_deref().unwrap_or_default();
            let stored =
                Problem { reason: "Stored", message: format!("the last report is in ConfigMap {name}") };
            let before = database.and_then(|database| Some((last(resource, database)?, database)));
            let value = if trouble.is_none() { "True" } else { "False" };
            (value, trouble.unwrap_or(stored), Some(with_history(*made, before)), None)
        }
    };

    let generation = resource.metadata.generation;
    let Problem { reason, message } = problem;
    let ready = condition(&old.conditions, CONDITION_READY, value, reason, message, generation, &Time(now));
    ResidencyReportStatus {
        observed_generation: generation,
        conditions: with_stalled(&old.conditions, ready, &Time(now)),
        last: newest,
        failed_at,
    }
}

/// A cell cannot end a violation by falling silent.
fn with_history(made: LastReport, before: Option<(&LastReport, &Database)>) -> LastReport {
    let violated_at = match made.verdict {
        ResidencyVerdict::Violated => Some(made.at.clone()),
        ResidencyVerdict::Incomplete => before.and_then(|(before, _)| before.violated_at.clone()),
        ResidencyVerdict::Clean
        | ResidencyVerdict::Unrestricted
        | ResidencyVerdict::Leaving
        | ResidencyVerdict::Exported => None,
    };
    let unsatisfying = before.filter(|(before, database)| !satisfies(before, database));
    let repeats = unsatisfying.map_or(0, |(before, _)| before.repeats.saturating_add(1));
    LastReport { repeats, violated_at, ..made }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::residency_holds::tests::{database, minute, resource};
    use serde_json::{from_value, json};

    fn step(resource: &ResidencyReport, database: &Database, minutes: i64) -> &'static str {
        match next(resource, Some(database), minute(minutes)) {
            Next::Rest => "rest",
            Next::Wait(problem) => problem.reason,
            Next::Make(_) => "make",
        }
    }

    #[test]
    fn a_report_that_shows_nothing_is_repeated_sooner_but_ever_later() {
        let shop = database("Restricted", "Default");
        for (changes, due) in [
            (json!({}), 24 * 60),
            (json!({ "restricted": false }), 5),
            (json!({ "verdict": "Incomplete", "repeats": 2 }), 20),
            (json!({ "verdict": "Leaving", "repeats": 999 }), 24 * 60),
        ] {
            let steps = [due - 1, due].map(|minutes| step(&resource(&changes), &shop, minutes));
            assert_eq!(steps, ["rest", "make"], "{changes}");
        }
        for changes in [json!({ "generation": 0 }), json!({ "databaseUid": "u0" })] {
            assert_eq!(step(&resource(&changes), &shop, 0), "make", "{changes}");
        }
    }

    #[test]
    fn a_failure_and_a_change_of_the_database_hold_a_report_up_for_a_while() {
        let (mut shop, mut due) = (database("Restricted", "Default"), resource(&json!({ "generation": 0 })));
        let refused = Outcome::Failed(Problem { reason: "SqlRefused", message: String::new() });
        due.status = Some(status(&due, Some(&shop), refused, minute(0)));
        assert_eq!([4, 5].map(|minutes| step(&due, &shop, minutes)), ["rest", "make"]);
        due.metadata.generation = Some(2);
        assert_eq!(step(&due, &shop, 0), "make");

        let rolling = json!({
            "type": "Progressing", "status": "True", "reason": "RollCells", "message": "", "lastTransitionTime": "1970-01-01T00:00:00Z",
        });
        shop.status = Some(from_value(json!({ "conditions": [rolling] })).unwrap());
        assert_eq!([29, 30].map(|minutes| step(&due, &shop, minutes)), ["DatabaseChanging", "make"]);
        due.spec.paused = true;
        assert_eq!(step(&due, &shop, 30), "Paused");

        let paused = Outcome::Waits(Problem { reason: "Paused", message: String::new() });
        let conditions = status(&due, Some(&shop), paused, minute(30)).conditions;
        assert!(matches!(&conditions[..], [ready] if ready.status == "True"));
    }

    #[test]
    fn a_violation_stays_until_a_complete_report_finds_none() {
        let (shop, mut daily) = (database("Restricted", "Default"), resource(&json!({})));
        let verdicts =
            [("Violated", 0, true), ("Incomplete", 1, true), ("Clean", 2, false), ("Incomplete", 0, false)];
        for (verdict, repeats, is_violated) in verdicts {
            let made = resource(&json!({ "verdict": verdict })).status.unwrap().last.unwrap();
            daily.status = Some(status(&daily, Some(&shop), Outcome::Made(Box::new(made), None), minute(0)));

            let newest = last(&daily, &shop).unwrap();
            assert_eq!((newest.repeats, newest.violated_at.is_some()), (repeats, is_violated), "{verdict}");
        }
    }
}
