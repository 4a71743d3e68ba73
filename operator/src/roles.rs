//! Explains in a DatabaseRole's status that its Database cannot be asked. Otherwise the Database's reconciliation writes that status.

use crate::access::{role_status, write_role_status};
use crate::error::{OperatorError, Problem};
use crate::reach::Reach;
use crds::{Database, DatabaseRole};
use futures::StreamExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::{Controller, controller::Action, watcher};
use kube::{Api, Client, ResourceExt};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const CHECK_EVERY: Duration = Duration::from_secs(30);

/// Works until `stop`.
pub async fn run(reach: Reach, stop: CancellationToken) {
    Controller::new(reach.api::<DatabaseRole>(), watcher::Config::default())
        .graceful_shutdown_on(stop.cancelled_owned())
        .run(reconcile, retry, Arc::new(reach.client.clone()))
        .for_each(|_| std::future::ready(()))
        .await;
}

fn retry(role: Arc<DatabaseRole>, error: &OperatorError, _: Arc<Client>) -> Action {
    tracing::info!(name = role.name_any(), namespace = role.namespace(), %error, "the role's status is written later");
    Action::requeue(CHECK_EVERY)
}

async fn reconcile(role: Arc<DatabaseRole>, client: Arc<Client>) -> Result<Action, OperatorError> {
    let databases = Api::<Database>::namespaced((*client).clone(), &role.namespace().unwrap_or_default());
    if let Some(problem) = hindrance(&role, databases.get_opt(&role.spec.database_ref).await?.as_ref()) {
        write_role_status(&client, &role, &role_status(&role, Err(problem), &Time(Timestamp::now()))).await?;
    }
    Ok(Action::requeue(CHECK_EVERY))
}

/// A spec that has been applied stays so while its Database is silent.
fn hindrance(role: &DatabaseRole, database: Option<&Database>) -> Option<Problem> {
    let name = &role.spec.database_ref;
    let Some(database) = database else {
        return Some(Problem {
            reason: "DatabaseMissing",
            message: format!("Database {name} does not exist"),
        });
    };

    let is_seen =
        role.status.as_ref().is_some_and(|status| status.observed_generation == role.metadata.generation);
    let has_routers = database.status.as_ref().is_some_and(|status| status.routers > 0);
    let state = match (database.spec.paused, database.spec.hibernate == Some(true)) {
        (true, _) => "is paused: this applies when it is resumed",
        (false, true) => "hibernates: this applies when it wakes",
        (false, false) => "has no router running yet",
    };
    let message = format!("Database {name} {state}");
    (!is_seen && (database.spec.paused || !has_routers))
        .then_some(Problem { reason: "DatabaseSilent", message })
}
