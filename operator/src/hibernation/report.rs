//! Computes the status of a Database that falls asleep, sleeps or starts to wake, without I/O.

use super::stage::Stage;
use crate::error::Problem;
use crate::observe::Observed;
use crate::status::condition;
use crds::{
    CONDITION_BACKUP_CURRENT, CONDITION_DEGRADED, CONDITION_HIBERNATED, CONDITION_PROGRESSING,
    CONDITION_READY, CONDITION_RESTORE_PROVEN, Database, DatabaseStatus, Operation,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

fn conditions(database: &Database) -> &[Condition] {
    database.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default()
}

fn hibernated(database: &Database) -> Option<&Condition> {
    conditions(database).iter().find(|it| it.type_ == CONDITION_HIBERNATED)
}

/// Whether all pods have stopped, so that other controllers need not try SQL.
pub fn is_hibernated(database: &Database) -> bool {
    hibernated(database).is_some_and(|it| it.status == "True")
}

/// When the operator first saw `spec.hibernate`.
pub fn requested_at(database: &Database) -> Option<Timestamp> {
    hibernated(database).map(|it| it.last_transition_time.0)
}

/// Adds to the usual status that the Database will sleep once `work` has finished.
pub fn note_wait(status: &mut DatabaseStatus, database: &Database, work: &str, now: &Time) {
    let message = format!("waiting for {work}");
    let made = |kind, value, reason| {
        condition(
            conditions(database),
            kind,
            value,
            reason,
            message.clone(),
            database.metadata.generation,
            now,
        )
    };
    for progressing in status.conditions.iter_mut().filter(|it| it.type_ == CONDITION_PROGRESSING) {
        *progressing = made(CONDITION_PROGRESSING, "True", "Hibernate");
    }
    status.conditions.push(made(CONDITION_HIBERNATED, "False", "Waiting"));
    status.operation = Some(Operation { kind: "Hibernate".to_owned(), message });
}

/// The status in a stage that replaces the usual reconciliation. The restorable period and the cluster's id stay as they were.
pub fn status(
    database: &Database,
    observed: &Observed,
    stage: &Stage,
    problems: &[Problem],
    now: &Time,
) -> DatabaseStatus {
    let (kind, message) = match stage {
        Stage::Asleep => ("Hibernated", "all pods have stopped, and the volumes are kept"),
        Stage::StartCells => ("Wake", "the cells start"),
        Stage::StopCells => ("Hibernate", "the cells stop"),
        _ => ("Hibernate", "the routers stop"),
    };
    let (old, generation) = (conditions(database), database.metadata.generation);
    let made =
        |type_, value, reason| condition(old, type_, value, reason, message.to_owned(), generation, now);

    let mut new = match stage {
        // With `Ready` false, GitOps tools would wait all night for a Database that is as its spec says.
        Stage::Asleep => {
            vec![made(CONDITION_PROGRESSING, "False", kind), made(CONDITION_HIBERNATED, "True", kind)]
        }
        Stage::StartCells => {
            vec![made(CONDITION_READY, "False", "CellsMissing"), made(CONDITION_PROGRESSING, "True", kind)]
        }
        _ => vec![
            made(CONDITION_READY, "False", "Hibernating"),
            made(CONDITION_PROGRESSING, "True", kind),
            made(CONDITION_HIBERNATED, "False", "Stopping"),
        ],
    };
    new.push(match problems.first() {
        Some(it) => {
            condition(old, CONDITION_DEGRADED, "True", it.reason, it.message.clone(), generation, now)
        }
        None => condition(
            old,
            CONDITION_DEGRADED,
            "False",
            "Healthy",
            "nothing is missing".to_owned(),
            generation,
            now,
        ),
    });
    for type_ in [CONDITION_BACKUP_CURRENT, CONDITION_RESTORE_PROVEN] {
        new.extend(old.iter().any(|it| it.type_ == type_).then(|| made(type_, "Unknown", "DatabaseSilent")));
    }

    let mut status = DatabaseStatus {
        observed_generation: generation,
        conditions: new,
        routers: observed.routers_ready(),
        under_replicated_ranges: None,
        unavailable_ranges: None,
        operation: Some(Operation { kind: kind.to_owned(), message: message.to_owned() }),
        ..database.status.clone().unwrap_or_default()
    };
    if !matches!(stage, Stage::StopRouters { .. }) {
        status.regions.iter_mut().for_each(|region| region.ready = 0);
        status.cells = Some(format!("0/{}", status.regions.iter().map(|region| region.cells).sum::<i32>()));
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_sleeping_database_has_no_ready_condition_and_keeps_what_can_be_restored() {
        let mut database =
            Database::new("shop", from_value(json!({ "regions": [], "hibernate": true })).unwrap());
        let before = json!({ "regions": [{ "name": "eu", "cells": 3, "ready": 3 }], "backups": [{ "location": "main" }] });
        database.status = Some(from_value(before).unwrap());
        let mut step = |stage: Stage, second: i64| {
            let now = Time(Timestamp::from_second(second).unwrap());
            database.status = Some(status(&database, &Observed::default(), &stage, &[], &now));
            let ready = conditions(&database).iter().find(|it| it.type_ == CONDITION_READY);
            (ready.is_some(), is_hibernated(&database), requested_at(&database).map(Timestamp::as_second))
        };

        assert_eq!(step(Stage::StopRouters { warnings: Vec::new() }, 1), (true, false, Some(1)));
        assert_eq!(step(Stage::StopCells, 2), (true, false, Some(1)));
        assert_eq!(step(Stage::Asleep, 3), (false, true, Some(3)));
        assert_eq!(step(Stage::StartCells, 4), (true, false, None));

        let last = database.status.unwrap();
        assert_eq!((last.cells.as_deref(), last.backups.len()), (Some("0/3"), 1));
    }
}
