//! Asks the database for a report, and believes it only by its signatures.

use super::archive;
use super::schedule::Outcome;
use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::residency_holds::subject;
use crate::secrets;
use crate::sql::{Server, explain, is_interruption};
use crds::{Database, DatabaseSpec, LastReport, ResidencyReport, ResidencyVerdict};
use evidence::{Report, Verdict, Verified};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt};
use proto::{TlsFiles, signature::Authorities};
use std::time::Duration;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;

const LOGIN_WAIT: Duration = Duration::from_secs(30);
/// Longer than a router waits for a cell.
const REPORT_WAIT: Duration = Duration::from_secs(900);
/// Seconds by which the clocks of a router and of the operator may differ. An older report is not the one that was asked for.
const CLOCK_SLACK_S: i64 = 300;
/// In the status.
const FINDINGS_MAX: usize = 5;

/// Makes, checks and stores one.
///
/// # Errors
/// The operator's Secrets cannot be read.
pub async fn report(
    client: &Client,
    resource: &ResidencyReport,
    database: &Database,
) -> Result<Outcome, OperatorError> {
    let silent = |why: String| {
        let message = format!("the Database is not asked now: {why}");
        Outcome::Waits(Problem { reason: "DatabaseSilent", message })
    };
    let names = Names::of(database);
    let Some((tls, password)) = secrets::own_login(client, &names).await? else {
        return Ok(silent("it has no Secrets yet".to_owned()));
    };
    let server = Server::new(&names, &tls, &password);
    let admin = match timeout(LOGIN_WAIT, server.admin()).await {
        Ok(Ok(admin)) => admin,
        Ok(Err(error)) => return Ok(silent(error.to_string())),
        Err(_) => return Ok(silent(format!("no answer within {} s", LOGIN_WAIT.as_secs()))),
    };

    let (name, asked_at) = (subject(resource, database), Timestamp::now());
    let json = match ask(&admin, name, &database.spec).await {
        Ok(json) => json,
        Err(outcome) => return Ok(outcome),
    };
    let regions: Vec<String> = database.spec.regions.iter().map(|region| region.name.clone()).collect();
    let (report, verified) = match check(&json, &tls, name, &regions, asked_at) {
        Ok(checked) => checked,
        Err(why) => {
            let message = evidence::printable(&format!("the report is not believed: {why}"));
            return Ok(Outcome::Failed(Problem { reason: "NotGenuine", message }));
        }
    };

    let mut made = describe(&report, resource, database);
    let page = evidence::page(&report, Some(&verified));
    let trouble = match archive::store(client, resource, &made, json, page).await {
        Ok(newest) => {
            let pruned = archive::prune(client, resource, &newest).await;
            made.config_map = Some(newest);
            pruned
                .err()
                .map(|error| Problem { reason: "NotPruned", message: format!("old reports stay: {error}") })
        }
        Err(message) => Some(Problem { reason: "NotStored", message }),
    };
    Ok(Outcome::Made(Box::new(made), trouble))
}

async fn ask(admin: &tokio_postgres::Client, database: &str, spec: &DatabaseSpec) -> Result<String, Outcome> {
    let sql = "select pg_catalog.meridian_residency_report($1::text)::text";
    let failed = |reason, message| Outcome::Failed(Problem { reason, message });
    let late = |_| failed("SqlRefused", format!("no report within {} s", REPORT_WAIT.as_secs()));
    let row = timeout(REPORT_WAIT, admin.query_one(sql, &[&database])).await.map_err(late)?;

    let is_declared = spec.databases.iter().any(|declared| declared.name == database);
    row.and_then(|row| row.try_get::<_, String>(0)).map_err(|error| match explain(&error) {
        // Routers answer before the operator has created the databases of the spec.
        message if is_declared && error.code() == Some(&SqlState::INVALID_CATALOG_NAME) => {
            Outcome::Waits(Problem { reason: "DatabaseMissing", message })
        }
        message if is_interruption(&error) => failed("DatabaseSilent", message),
        message => failed("SqlRefused", message),
    })
}

fn moment(report: &Report) -> Timestamp {
    let second = i64::try_from(report.subject.premises.at.since_1970().as_secs()).ok();
    second.and_then(|second| Timestamp::from_second(second).ok()).unwrap_or(Timestamp::MAX)
}

/// A router could also hand over a genuine report of another time, database or cluster, or one that leaves out some of the `regions`.
fn check(
    json: &str,
    tls: &TlsFiles,
    database: &str,
    regions: &[String],
    asked_at: Timestamp,
) -> Result<(Report, Verified), String> {
    let report = Report::from_json(json)?;
    let verified =
        evidence::verify(&report, &Authorities::of(tls), regions).map_err(|forgery| forgery.to_string())?;

    let (at, own_cluster) = (moment(&report), tls.claims().scope.map(|scope| scope.cluster));
    if (at.as_second() - asked_at.as_second()).abs() > CLOCK_SLACK_S {
        return Err(format!("it is of {at}, and was asked for at {asked_at:.0}: compare the clocks"));
    }
    let is_foreign = own_cluster.is_some() && verified.cluster != own_cluster;
    if is_foreign || report.subject.premises.database != database {
        return Err("it is about another database or cluster".to_owned());
    }
    Ok((report, verified))
}

fn describe(report: &Report, resource: &ResidencyReport, database: &Database) -> LastReport {
    let (summary, premises) = (report.current_summary(), &report.subject.premises);
    let verdict = match summary.verdict {
        Verdict::Clean => ResidencyVerdict::Clean,
        Verdict::Unrestricted => ResidencyVerdict::Unrestricted,
        Verdict::Leaving => ResidencyVerdict::Leaving,
        Verdict::Exported => ResidencyVerdict::Exported,
        Verdict::Incomplete => ResidencyVerdict::Incomplete,
        Verdict::Violated => ResidencyVerdict::Violated,
    };
    let gravest = summary.findings.iter().take(FINDINGS_MAX);

    LastReport {
        at: Time(moment(report)),
        verdict,
        findings: gravest.map(|finding| evidence::describe(report, finding)).collect(),
        digest: report.subject.digest(),
        config_map: None,
        database: premises.database.clone(),
        restricted: premises.is_restricted,
        super_regions: premises.super_regions.iter().map(|it| it.regions.clone()).collect(),
        database_uid: database.uid().unwrap_or_default(),
        generation: resource.metadata.generation.unwrap_or_default(),
        repeats: 0,
        violated_at: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use evidence::attestation::{Attestation, Scan};
    use evidence::subject::Subject;
    use proto::certs::{self, Pair};
    use proto::identity::{Claims, Identity, Scope};
    use serde_json::{from_value, json};
    use std::sync::Arc;

    fn key(ca: &Pair, role: Identity, cluster: &str) -> Arc<TlsFiles> {
        let scope =
            Some(Scope { cluster: cluster.to_owned(), region: Some("eu".to_owned()), transitional: false });
        let own = certs::node(ca, &Claims { role: Some(role), scope }, &[], None).unwrap();
        TlsFiles::from_pem(&ca.cert, &own).unwrap()
    }

    #[test]
    fn only_the_report_that_was_asked_for_is_believed() {
        let ca = certs::ca(None).unwrap();
        let (router, operator) = (key(&ca, Identity::Router, "shop"), key(&ca, Identity::Admin, "shop"));
        let now = Timestamp::now();
        let premises = json!({
            "at": format!("{now:.3}"), "database": "app", "database_id": 20_000, "regions": ["eu"], "is_restricted": true,
            "domiciles": [], "cells": [{ "id": 1, "region": "eu", "zone": "a" }], "retired_cells": [],
        });
        let about = json!({
            "nonce": "1", "release": "0.9.0", "premises": premises, "tables": [], "ranges": [], "unlisted_domiciles": [],
            "backups": [], "earlier": null, "routers": [], "silent_routers": 0,
        });
        let about: Subject = from_value(about).unwrap();
        let text = Report::new(about.clone(), Vec::new(), Vec::new(), &router).unwrap().to_json();
        let eu = ["eu".to_owned()];
        assert_eq!(check(&text, &operator, "app", &eu, now).unwrap().0.summary.verdict, Verdict::Incomplete);

        let later = Timestamp::from_second(now.as_second() + 3_600).unwrap();
        let stranger = key(&certs::ca(None).unwrap(), Identity::Admin, "shop");
        for (checked, why) in [
            (check(&text.replace("\"incomplete\"", "\"clean\""), &operator, "app", &eu, now), "its seal"),
            (check(&text, &stranger, "app", &eu, now), "its seal"),
            (check(&text, &operator, "app", &eu, later), "was asked for at"),
            (check(&text, &operator, "bank", &eu, now), "another database"),
            (check(&text, &key(&ca, Identity::Admin, "bank"), "app", &eu, now), "or cluster"),
        ] {
            assert!(checked.unwrap_err().contains(why), "{why}");
        }

        let scan = json!({
            "cell": 1, "region": "eu", "subject_sha256": about.digest(), "premises_sha256": about.premises.digest(),
            "at": about.premises.at, "files": 0, "spill_files": 0, "finds": [], "unexplained_files": 0, "odd_files": [],
            "counters": { "process": "1", "crossings": [] },
        });
        let scan: Scan = from_value(scan).unwrap();
        let signed = Attestation::sign(scan, &key(&ca, Identity::Cell, "shop")).unwrap();
        let text = Report::new(about, vec![signed], Vec::new(), &router).unwrap().to_json();
        assert_eq!(check(&text, &operator, "app", &eu, now).unwrap().0.summary.verdict, Verdict::Clean);

        let both = ["eu".to_owned(), "us".to_owned()];
        assert!(check(&text, &operator, "app", &both, now).unwrap_err().contains("certificate of region us"));
    }
}
