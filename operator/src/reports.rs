//! ResidencyReports, by a controller of their own.
//!
//! ```text
//! schedule   when a report is due, and the status after an attempt      (pure)
//! archive    the ConfigMaps that hold the reports
//! make       asks the database, and checks the signatures
//! ```
//! A report changes nothing that a manifest says. So with several Kubernetes clusters each operator makes and keeps its own, over
//! the cells of all, and relies on no other.

mod schedule;
mod archive;
mod make;

use crate::apply::params;
use crate::error::OperatorError;
use crate::events::{event, publish};
use crate::reach::Reach;
use crds::{Database, ResidencyReport, ResidencyReportStatus};
use futures::StreamExt;
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::Patch,
    runtime::{
        Controller,
        controller::{Action, Config},
        events::{EventType, Recorder, Reporter},
        watcher,
    },
};
use schedule::{Next, Outcome};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Resources at a time.
const AT_ONCE: u16 = 8;
/// Several changes within this time are one look.
const GATHER: Duration = Duration::from_millis(300);
/// Between two looks whether a report is due.
const LOOK_EVERY: Duration = Duration::from_secs(15);
/// After an error of Kubernetes. A report may have been made that the status does not know of.
const AFTER_ERROR: Duration = Duration::from_secs(120);

struct Context {
    client: Client,
    recorder: Recorder,
    stop: CancellationToken,
}

/// Works until `stop`.
pub async fn run(reach: Reach, reporter: Reporter, stop: CancellationToken) {
    let recorder = Recorder::new(reach.client.clone(), reporter);
    let context = Arc::new(Context { client: reach.client.clone(), recorder, stop: stop.clone() });
    Controller::new(reach.api::<ResidencyReport>(), watcher::Config::default())
        .with_config(Config::default().concurrency(AT_ONCE).debounce(GATHER))
        .graceful_shutdown_on(stop.cancelled_owned())
        .run(traced, retry, context)
        .for_each(|_| std::future::ready(()))
        .await;
}

fn retry(resource: Arc<ResidencyReport>, error: &OperatorError, _: Arc<Context>) -> Action {
    let (name, namespace) = (resource.name_any(), resource.namespace());
    tracing::warn!(name, namespace, %error, "the ResidencyReport is left as it is for now");
    Action::requeue(AFTER_ERROR)
}

async fn traced(resource: Arc<ResidencyReport>, context: Arc<Context>) -> Result<Action, OperatorError> {
    let span = crate::traces::reconciliation("reconcile ResidencyReport", &*resource);
    tokio::select! {
        done = span.run(reconcile(&resource, &context)) => done,
        // A report may take minutes, and the next operator makes it anew.
        () = context.stop.cancelled() => Ok(Action::await_change()),
    }
}

async fn reconcile(watched: &ResidencyReport, context: &Context) -> Result<Action, OperatorError> {
    let (client, namespace) = (&context.client, watched.namespace().unwrap_or_default());
    let api = Api::<ResidencyReport>::namespaced(client.clone(), &namespace);
    // The watch may not have told of the last report yet.
    let found = api.get_opt(&watched.name_any()).await?;
    let Some(resource) = found.filter(|resource| resource.metadata.deletion_timestamp.is_none()) else {
        return Ok(Action::await_change());
    };

    let databases = Api::<Database>::namespaced(client.clone(), &namespace);
    let database = databases.get_opt(&resource.spec.database_ref).await?;
    let outcome = match schedule::next(&resource, database.as_ref(), Timestamp::now()) {
        Next::Rest => return Ok(Action::requeue(LOOK_EVERY)),
        Next::Wait(problem) => Outcome::Waits(problem),
        Next::Make(database) => make::report(client, &resource, database).await?,
    };

    if let Outcome::Failed(problem) | Outcome::Made(_, Some(problem)) = &outcome {
        let warning = event(EventType::Warning, problem.reason, &problem.message);
        publish(&context.recorder, &resource.object_ref(&()), [warning]).await;
    }
    let new = schedule::status(&resource, database.as_ref(), outcome, Timestamp::now());
    if resource.status.as_ref() != Some(&new) {
        write_status(&api, &resource, &new).await?;
    }
    Ok(Action::requeue(LOOK_EVERY))
}

async fn write_status(
    api: &Api<ResidencyReport>,
    resource: &ResidencyReport,
    status: &ResidencyReportStatus,
) -> kube::Result<()> {
    let name = resource.name_any();
    let patch = json!({
        "apiVersion": "meridiandb.dev/v1alpha1",
        "kind": "ResidencyReport",
        // With its uid: one that is gone is not made anew by this.
        "metadata": { "name": name, "uid": resource.uid() },
        "status": status,
    });
    match api.patch_status(&name, &params(), &Patch::Apply(&patch)).await {
        // It was deleted meanwhile.
        Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => Ok(()),
        other => other.map(drop),
    }
}
