//! A Database's condition `ResidencyHolds`, from what its ResidencyReports say. It is true only by recent, clean reports.

use crate::durations::seconds;
use crate::places::confines;
use crate::status::condition;
use crds::{
    CONDITION_RESIDENCY_HOLDS, Database, DatabaseStatus, LastReport, Placement, ResidencyReport,
    ResidencyVerdict,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, ResourceExt, api::ListParams};
use std::collections::BTreeSet;

/// A report still counts for so many seconds after the next one was due.
const OVERDUE_MAX_S: i64 = 3_600;

/// The gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    Violated,
    Exported,
    RowsLeaving,
    Unrestricted,
    Incomplete,
    Outdated,
    NoReportYet,
    NotScheduled,
    Paused,
}

impl Doubt {
    fn value_and_reason(self) -> (&'static str, &'static str) {
        match self {
            Doubt::Violated => ("False", "Violated"),
            Doubt::Exported => ("False", "Exported"),
            Doubt::RowsLeaving => ("False", "RowsLeaving"),
            Doubt::Unrestricted => ("False", "Unrestricted"),
            Doubt::Incomplete => ("Unknown", "Incomplete"),
            Doubt::Outdated => ("Unknown", "Outdated"),
            Doubt::NoReportYet => ("Unknown", "NoReportYet"),
            Doubt::NotScheduled => ("Unknown", "NotScheduled"),
            Doubt::Paused => ("Unknown", "Paused"),
        }
    }
}

/// The database in SQL that a resource reports on.
pub fn subject<'a>(resource: &'a ResidencyReport, database: &'a Database) -> &'a str {
    let first = database.spec.databases.first().map(|logical| logical.name.as_str());
    resource.spec.database.as_deref().or(first).unwrap_or_default()
}

/// Its newest report, unless that is about another database than the spec names now.
pub fn last<'a>(resource: &'a ResidencyReport, database: &Database) -> Option<&'a LastReport> {
    let last = resource.status.as_ref()?.last.as_ref()?;
    let is_same = database.metadata.uid.as_ref() == Some(&last.database_uid);
    (is_same && last.database == subject(resource, database)).then_some(last)
}

/// The databases whose rows the manifest confines, by their placement or by super regions.
fn restricted(database: &Database) -> impl Iterator<Item = &str> {
    database.spec.databases.iter().filter(|logical| confines(logical)).map(|logical| logical.name.as_str())
}

/// Whether it is clean, and by the borders that the manifest asks for.
pub fn satisfies(last: &LastReport, database: &Database) -> bool {
    last.verdict == ResidencyVerdict::Clean && why_outdated(last, database).is_none()
}

/// A report proves nothing about borders that the manifest or SQL has changed since.
fn why_outdated(last: &LastReport, database: &Database) -> Option<&'static str> {
    let logical = database.spec.databases.iter().find(|logical| logical.name == last.database);
    if !last.restricted && logical.is_some_and(|logical| logical.placement == Some(Placement::Restricted)) {
        return Some("it was not restricted yet");
    }

    let reported = member_sets(last.super_regions.iter());
    let in_force = database.status.iter().flat_map(|status| &status.super_regions);
    let in_force = member_sets(in_force.filter(|it| it.database == last.database).map(|it| &it.regions));
    let wanted = logical.and_then(|logical| logical.super_regions.as_ref());
    let wanted = wanted.map(|all| member_sets(all.iter().map(|it| &it.regions)));

    let is_same = reported == in_force && wanted.is_none_or(|wanted| wanted == reported);
    (!is_same).then_some("its super regions were not those of the manifest and the status")
}

fn member_sets<'a>(super_regions: impl Iterator<Item = &'a Vec<String>>) -> BTreeSet<BTreeSet<&'a String>> {
    super_regions.map(|members| members.iter().collect()).collect()
}

/// A status with the condition as it is now. A Database with neither a restricted database nor a ResidencyReport does not have it.
///
/// It cannot fail: the rest of the status is due also where the definition of ResidencyReport, or the right to list them, is missing.
pub async fn with_condition(
    client: &Client,
    database: &Database,
    mut status: DatabaseStatus,
) -> DatabaseStatus {
    let api = Api::<ResidencyReport>::namespaced(client.clone(), &database.namespace().unwrap_or_default());
    let listed = api.list(&ListParams::default()).await;

    let now = Time(Timestamp::now());
    let old = database.status.as_ref().map(|old| old.conditions.as_slice()).unwrap_or_default();
    let judged = match listed {
        Ok(list) => {
            let mut resources = list.items;
            resources.retain(|resource| resource.spec.database_ref == database.name_any());
            judge(database, &resources, now.0)
        }
        Err(kube::Error::Api(refusal)) if refusal.is_not_found() => {
            judge_unlisted(database, old, "apply their definition, which `meridian crds` prints")
        }
        Err(error) => judge_unlisted(database, old, &error.to_string()),
    };

    status.conditions.retain(|other| other.type_ != CONDITION_RESIDENCY_HOLDS);
    if let Some((value, reason, message)) = judged {
        let generation = database.metadata.generation;
        let holds = condition(old, CONDITION_RESIDENCY_HOLDS, value, reason, message, generation, &now);
        status.conditions.push(holds);
    }
    status
}

/// As `judge`, while the ResidencyReports cannot be listed. That ends a proof, but no violation.
fn judge_unlisted(
    database: &Database,
    old: &[Condition],
    why: &str,
) -> Option<(&'static str, &'static str, String)> {
    let before = old.iter().find(|other| other.type_ == CONDITION_RESIDENCY_HOLDS);
    let (value, reason) = Doubt::Violated.value_and_reason();
    if let Some(violation) = before.filter(|before| before.reason == reason) {
        return Some((value, reason, violation.message.clone()));
    }

    let is_wanted = before.is_some() || restricted(database).next().is_some();
    is_wanted.then(|| ("Unknown", "NotListed", format!("ResidencyReports cannot be listed: {why}")))
}

/// The condition's value, reason and message.
fn judge(
    database: &Database,
    resources: &[ResidencyReport],
    now: Timestamp,
) -> Option<(&'static str, &'static str, String)> {
    let (mut proofs, mut doubts) = (Vec::new(), Vec::new());
    for resource in resources {
        let about =
            format!("ResidencyReport {} of database {}", resource.name_any(), subject(resource, database));
        match weigh(resource, database, now) {
            Ok(last) => proofs.push(format!("{about}: clean at {}", last.at.0)),
            Err((doubt, why)) => doubts.push((doubt, format!("{about}: {why}"))),
        }
    }
    for name in restricted(database) {
        if resources.iter().all(|resource| subject(resource, database) != name) {
            doubts.push((
                Doubt::NotScheduled,
                format!("database {name} is restricted: give it a ResidencyReport"),
            ));
        }
    }
    if database.spec.paused && !proofs.is_empty() {
        doubts.push((Doubt::Paused, "spec.paused: no report is made".to_owned()));
    }

    doubts.sort();
    let Some((gravest, _)) = doubts.first() else {
        return (!proofs.is_empty()).then(|| ("True", "Clean", proofs.join("; ")));
    };
    let (value, reason) = gravest.value_and_reason();
    let messages: Vec<&str> = doubts.iter().map(|(_, why)| why.trim_end_matches('.')).collect();
    Some((value, reason, messages.join("; ")))
}

/// The report that shows that residency holds, or why there is none.
fn weigh<'a>(
    resource: &'a ResidencyReport,
    database: &Database,
    now: Timestamp,
) -> Result<&'a LastReport, (Doubt, String)> {
    const SEE: &str = "`kubectl get residencyreports` says why";
    let last = last(resource, database)
        .ok_or_else(|| (Doubt::NoReportYet, format!("there is none yet, and {SEE}")))?;
    let (at, gravest) = (last.at.0, last.findings.first().map(String::as_str).unwrap_or_default());
    let is_old = now.as_second() - at.as_second() > seconds(&resource.spec.every) + OVERDUE_MAX_S;

    Err(match (last.verdict, &last.violated_at) {
        (ResidencyVerdict::Violated, _) => (Doubt::Violated, format!("violated at {at}. {gravest}")),
        (_, Some(then)) => {
            (Doubt::Violated, format!("violated at {}, and incomplete since. {gravest}", then.0))
        }
        (ResidencyVerdict::Exported, _) => (Doubt::Exported, format!("exported at {at}. {gravest}")),
        (ResidencyVerdict::Leaving, _) => (Doubt::RowsLeaving, format!("leaving at {at}. {gravest}")),
        (ResidencyVerdict::Unrestricted, _) if why_outdated(last, database).is_none() => {
            (Doubt::Unrestricted, format!("unrestricted at {at}. {gravest}"))
        }
        (ResidencyVerdict::Incomplete, _) => (Doubt::Incomplete, format!("incomplete at {at}. {gravest}")),
        _ => match why_outdated(last, database) {
            Some(why) => (Doubt::Outdated, format!("at {at} {why}")),
            None if is_old => (Doubt::Outdated, format!("the last one is of {at}, and {SEE}")),
            None => return Ok(last),
        },
    })
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    /// So many minutes after the report of `resource`.
    pub fn minute(minutes: i64) -> Timestamp {
        Timestamp::from_second(minutes * 60).unwrap()
    }

    /// With the databases `app` and `bank`, of these placements.
    pub fn database(app: &str, bank: &str) -> Database {
        from_value(json!({
            "apiVersion": "meridiandb.dev/v1alpha1", "kind": "Database", "metadata": { "name": "shop", "uid": "u1" },
            "spec": {
                "regions": [{ "name": "eu", "cells": 3 }],
                "databases": [
                    { "name": "app", "owner": "app", "placement": app },
                    { "name": "bank", "owner": "bank", "placement": bank },
                ],
            },
        }))
        .unwrap()
    }

    /// Daily. Its last report is a clean one of `app`, but for the `changes`.
    pub fn resource(changes: &Value) -> ResidencyReport {
        let mut last = json!({
            "at": "1970-01-01T00:00:00Z", "verdict": "Clean", "digest": "d1", "database": "app", "restricted": true,
            "databaseUid": "u1", "generation": 1, "repeats": 0,
        });
        last.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        from_value(json!({
            "apiVersion": "meridiandb.dev/v1alpha1", "kind": "ResidencyReport", "metadata": { "name": "daily", "generation": 1 },
            "spec": { "databaseRef": "shop" },
            "status": { "observedGeneration": 1, "last": last },
        }))
        .unwrap()
    }

    fn said(database: &Database, resources: &[ResidencyReport], minutes: i64) -> String {
        let judged = judge(database, resources, minute(minutes));
        judged.map(|(value, reason, _)| format!("{value} {reason}")).unwrap_or_default()
    }

    #[test]
    fn only_a_recent_clean_report_of_this_database_by_its_present_rules_is_a_proof() {
        let shop = database("Restricted", "Default");
        for (changes, minutes, wanted) in [
            (json!({}), 25 * 60, "True Clean"),
            (json!({}), 25 * 60 + 1, "Unknown Outdated"),
            (json!({ "restricted": false }), 0, "Unknown Outdated"),
            (json!({ "databaseUid": "u0" }), 0, "Unknown NoReportYet"),
            (json!({ "database": "bank" }), 0, "Unknown NoReportYet"),
            (json!({ "verdict": "Incomplete" }), 0, "Unknown Incomplete"),
            (json!({ "verdict": "Leaving" }), 0, "False RowsLeaving"),
            (json!({ "verdict": "Violated" }), 99_999, "False Violated"),
            (json!({ "verdict": "Incomplete", "violatedAt": "1970-01-01T00:00:00Z" }), 0, "False Violated"),
        ] {
            assert_eq!(said(&shop, &[resource(&changes)], minutes), wanted, "{changes}");
        }
    }

    #[test]
    fn without_a_list_of_reports_nothing_is_proven_and_a_violation_stays() {
        let reason_after = |placement: &str, before: Option<&str>| {
            let now = Time(minute(0));
            let old = before.map(|reason| {
                condition(&[], CONDITION_RESIDENCY_HOLDS, "", reason, String::new(), None, &now)
            });
            judge_unlisted(&database(placement, "Default"), old.as_slice(), "refused")
                .map(|(_, reason, _)| reason)
        };

        assert_eq!(reason_after("Default", None), None);
        assert_eq!(reason_after("Restricted", None), Some("NotListed"));
        assert_eq!(reason_after("Default", Some("Clean")), Some("NotListed"));
        assert_eq!(reason_after("Restricted", Some("Violated")), Some("Violated"));
    }

    #[test]
    fn every_restricted_database_needs_its_report_and_the_gravest_doubt_decides() {
        let (clean, mut both) = ([resource(&json!({}))], database("Restricted", "Restricted"));
        assert_eq!(said(&database("Default", "Default"), &[], 0), "");
        assert_eq!(said(&both, &clean, 0), "Unknown NotScheduled");

        let violated = resource(&json!({ "verdict": "Violated", "findings": ["Cell s4 holds a replica."] }));
        let (_, reason, message) = judge(&both, &[clean[0].clone(), violated], minute(0)).unwrap();
        assert_eq!(reason, "Violated");
        assert_eq!(
            message,
            "ResidencyReport daily of database app: violated at 1970-01-01T00:00:00Z. Cell s4 holds a replica; \
             database bank is restricted: give it a ResidencyReport"
        );

        both.spec.databases.pop();
        both.spec.paused = true;
        assert_eq!(said(&both, &clean, 0), "Unknown Paused");
    }

    #[test]
    fn a_report_from_before_a_border_was_narrowed_is_outdated() {
        let shop = |wanted: &Value, in_force: &Value| {
            let mut shop = database("Default", "Default");
            shop.spec.databases[0].super_regions = from_value(wanted.clone()).unwrap();
            shop.status = from_value(json!({ "superRegions": in_force })).unwrap();
            shop
        };
        let eu = |members: &[&str]| json!([{ "database": "app", "name": "eu", "regions": members }]);
        let (wide, narrow) = (eu(&["uk", "de"]), eu(&["de"]));
        let reports = [resource(&json!({ "superRegions": [["de", "uk"]] }))];

        assert_eq!(said(&shop(&wide, &wide), &[], 0), "Unknown NotScheduled");
        assert_eq!(said(&shop(&wide, &wide), &reports, 0), "True Clean");
        assert_eq!(said(&shop(&narrow, &wide), &reports, 0), "Unknown Outdated");
        assert_eq!(said(&shop(&Value::Null, &narrow), &reports, 0), "Unknown Outdated", "narrowed in SQL");
    }
}
