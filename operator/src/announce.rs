//! Publishes a Database's new status: in the resource, as metrics, and as events.

use crate::apply::params;
use crate::error::{OperatorError, Problem};
use crate::events::{event, publish};
use crate::health;
use crate::metrics::Metrics;
use crate::names::Names;
use crate::nodes::WRONG_REGION;
use crate::residency_holds;
use crate::status::condition;
use crds::{Database, DatabaseStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::events::{Event, EventType, Recorder};
use kube::{Api, Client, Resource, api::Patch};
use serde_json::json;

pub struct Announcer<'a> {
    pub client: &'a Client,
    pub recorder: &'a Recorder,
    pub metrics: &'a Metrics,
}

impl Announcer<'_> {
    /// Writes the status if it says something new, and tells what has changed. `problems` must be those of the current spec.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn report(
        &self,
        database: &Database,
        new: &DatabaseStatus,
        problems: &[Problem],
    ) -> Result<(), OperatorError> {
        let (names, old) = (Names::of(database), database.status.clone().unwrap_or_default());
        let mut new = residency_holds::with_condition(self.client, database, new.clone()).await;
        let (generation, now) = (database.metadata.generation, Time(Timestamp::now()));
        // A report believes the regions that the cells claim.
        if let Some(problem) = problems.iter().find(|problem| problem.reason == WRONG_REGION)
            && let Some(holds) =
                new.conditions.iter_mut().find(|it| it.type_ == crds::CONDITION_RESIDENCY_HOLDS)
        {
            let message = problem.message.clone();
            *holds =
                condition(&old.conditions, &holds.type_, "False", problem.reason, message, generation, &now);
        }
        health::judge(&mut new.conditions, &old.conditions, problems, generation, &now);
        let new = &new;

        export_conditions(self.metrics, &names, new);
        if database.status.as_ref() == Some(new) {
            return Ok(());
        }
        let api: Api<Database> = Api::namespaced(self.client.clone(), &names.namespace);
        let patch = json!({
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": "Database",
            "metadata": { "name": names.database, "uid": database.metadata.uid },
            "status": new,
        });
        match api.patch_status(&names.database, &params(), &Patch::Apply(&patch)).await {
            Ok(_) => {}
            // It was deleted meanwhile.
            Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => return Ok(()),
            Err(error) => return Err(error.into()),
        }
        publish(self.recorder, &database.object_ref(&()), events(&old, new)).await;
        Ok(())
    }
}

/// Sets the gauges of the conditions that a Database has, and removes the others.
fn export_conditions(metrics: &Metrics, names: &Names, status: &DatabaseStatus) {
    const OPTIONAL: [&str; 7] = [
        crds::CONDITION_READY,
        crds::CONDITION_RECONCILING,
        crds::CONDITION_STALLED,
        crds::CONDITION_HIBERNATED,
        crds::CONDITION_BACKUP_CURRENT,
        crds::CONDITION_RESTORE_PROVEN,
        crds::CONDITION_RESIDENCY_HOLDS,
    ];
    let mut conditions = status.conditions.clone();
    // A sleeping Database needs no backups, and must not raise their alert.
    if conditions.iter().any(|c| c.type_ == crds::CONDITION_HIBERNATED && c.status == "True") {
        conditions.retain(|c| c.type_ != crds::CONDITION_BACKUP_CURRENT);
    }

    for condition in &conditions {
        let labels = [names.namespace.as_str(), &names.database, &condition.type_];
        metrics.conditions.with_label_values(&labels).set(i64::from(condition.status == "True"));
    }
    for kind in OPTIONAL.into_iter().filter(|kind| conditions.iter().all(|c| c.type_ != *kind)) {
        // Most databases never had it.
        drop(metrics.conditions.remove_label_values(&[names.namespace.as_str(), &names.database, kind]));
    }
}

/// An operation that began, and conditions that turned.
fn events(old: &DatabaseStatus, new: &DatabaseStatus) -> Vec<Event> {
    let mut out = Vec::new();
    let kind = |s: &DatabaseStatus| s.operation.as_ref().map(|o| o.kind.clone());
    if let Some(operation) = new.operation.as_ref().filter(|_| kind(old) != kind(new)) {
        out.push(event(EventType::Normal, &operation.kind, &operation.message));
    }
    for condition in &new.conditions {
        let before = old.conditions.iter().find(|c| c.type_ == condition.type_);
        let turned = before.is_none_or(|b| (&b.status, &b.reason) != (&condition.status, &condition.reason));
        let is_bad = match condition.type_.as_str() {
            crds::CONDITION_DEGRADED => condition.status == "True",
            crds::CONDITION_RESIDENCY_HOLDS => condition.status == "False",
            crds::CONDITION_BACKUP_CURRENT
            | crds::CONDITION_RESTORE_PROVEN
            | crds::CONDITION_PEERS_REACHABLE => {
                condition.status == "False" && before.is_some_and(|b| b.status == "True")
            }
            _ => false,
        };
        if turned && is_bad {
            out.push(event(EventType::Warning, &condition.reason, &condition.message));
        } else if turned && condition.type_ == crds::CONDITION_READY && before.is_some() {
            out.push(event(EventType::Normal, &condition.reason, &condition.message));
        }
    }
    out
}
