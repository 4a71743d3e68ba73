//! The resources of backup, each kind by a controller of its own: who is watched, and one look at each resource.
//!
//! ```text
//! kind       what the four kinds share, and what a look can come to
//! location   BackupLocation: its sites in SQL, once the routers have their files
//! schedule   BackupSchedule
//! job        Backup and Restore, which run once
//! report     the status                                                       (pure)
//! ```
//! The database does the work, as jobs. A look only starts one or reads its row, so it is short, and none waits for another.

mod kind;
mod location;
mod schedule;
mod job;
mod report;

use crate::apply::params;
use crate::backup_sql::Session;
use crate::error::{OperatorError, Problem};
use crate::events::publish;
use crate::hibernation::is_hibernated;
use crate::names::Names;
use crate::reach::Reach;
use crate::secrets;
use crate::sql::{Server, SqlProblem};
use crate::steward::Stewards;
use crds::{Backup, BackupLocation, BackupSchedule, Database, Restore};
use futures::StreamExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kind::{Kind, Outcome};
use kube::{
    Api, Client, ResourceExt,
    api::Patch,
    runtime::{
        Controller,
        controller::{Action, Config},
        events::{Recorder, Reporter},
        watcher,
    },
};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Resources of one kind at a time.
const AT_ONCE: u16 = 8;
/// Several changes within this time are one look.
const GATHER: Duration = Duration::from_millis(300);
/// While a job runs, or something passes by itself.
const SOON: Duration = Duration::from_secs(3);
/// While a person must do something. No watch tells of a Secret.
const LATER: Duration = Duration::from_secs(15);
/// While all is well: what somebody changes in SQL is put back within this time.
const CALM: Duration = Duration::from_secs(30);
/// A look is given up after so long.
const LOOK_MAX: Duration = Duration::from_secs(30);

struct Context {
    client: Client,
    recorder: Recorder,
    stewards: Arc<Stewards>,
}

/// Works until `stop`.
pub async fn run(reach: Reach, reporter: Reporter, stewards: Arc<Stewards>, stop: CancellationToken) {
    let recorder = Recorder::new(reach.client.clone(), reporter);
    let context = Arc::new(Context { client: reach.client.clone(), recorder, stewards });
    futures::future::join4(
        control::<BackupLocation>(&reach, context.clone(), stop.clone()),
        control::<BackupSchedule>(&reach, context.clone(), stop.clone()),
        control::<Backup>(&reach, context.clone(), stop.clone()),
        control::<Restore>(&reach, context, stop),
    )
    .await;
}

async fn control<K: Kind>(reach: &Reach, context: Arc<Context>, stop: CancellationToken) {
    Controller::new(reach.api::<K>(), watcher::Config::default())
        .with_config(Config::default().concurrency(AT_ONCE).debounce(GATHER))
        .graceful_shutdown_on(stop.cancelled_owned())
        .run(traced::<K>, retry::<K>, context)
        .for_each(|_| std::future::ready(()))
        .await;
}

fn retry<K: Kind>(resource: Arc<K>, error: &OperatorError, _: Arc<Context>) -> Action {
    let (kind, name, namespace) = (K::kind(&()).into_owned(), resource.name_any(), resource.namespace());
    tracing::warn!(kind, name, namespace, %error, "the resource is left as it is for now");
    Action::requeue(LATER)
}

async fn traced<K: Kind>(resource: Arc<K>, context: Arc<Context>) -> Result<Action, OperatorError> {
    let span = crate::traces::reconciliation(K::SPAN, &*resource);
    span.run(reconcile::<K>(&resource, &context)).await
}

async fn reconcile<K: Kind>(resource: &K, context: &Context) -> Result<Action, OperatorError> {
    let old = resource.said();
    if resource.meta().deletion_timestamp.is_some() || report::is_final(&old) {
        return Ok(Action::await_change());
    }

    let outcome = match tokio::time::timeout(LOOK_MAX, look(resource, context)).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(SqlProblem::Operator(error))) => return Err(error),
        Ok(Err(error)) => Outcome::Silent(error.to_string()),
        Err(_) => Outcome::Silent(format!("no answer within {} s", LOOK_MAX.as_secs())),
    };
    let again = match outcome {
        Outcome::Kept(_) => CALM,
        Outcome::Refused(_) => LATER,
        _ => SOON,
    };

    let new = report::status(&old, outcome, resource.meta().generation, &Time(Timestamp::now()));
    if new != old {
        let (name, namespace) = (resource.name_any(), resource.namespace().unwrap_or_default());
        let patch = json!({
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": K::kind(&()),
            // With its uid: one that is gone is not made anew by this.
            "metadata": { "name": name, "uid": resource.uid() },
            "status": new,
        });
        let api = Api::<K>::namespaced(context.client.clone(), &namespace);
        match api.patch_status(&name, &params(), &Patch::Apply(&patch)).await {
            // It was deleted meanwhile.
            Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => {}
            other => drop(other?),
        }
        publish(&context.recorder, &resource.object_ref(&()), report::event(&old, &new)).await;
    }
    Ok(Action::requeue(again))
}

async fn look<K: Kind>(resource: &K, context: &Context) -> Result<Outcome, SqlProblem> {
    let client = &context.client;
    let namespace = resource.namespace().unwrap_or_default();
    let names = Names { database: resource.database_ref().to_owned(), namespace };
    let databases = Api::<Database>::namespaced(client.clone(), &names.namespace);
    let Some(database) = databases.get_opt(&names.database).await.map_err(OperatorError::from)? else {
        let message = format!("Database {} does not exist", names.database);
        return Ok(Outcome::Waits(Problem { reason: "DatabaseMissing", message }));
    };
    if database.spec.paused {
        return Ok(Outcome::Silent("spec.paused of the Database: nothing is changed".to_owned()));
    }
    if is_hibernated(&database) {
        return Ok(Outcome::Silent("it is hibernated".to_owned()));
    }

    let Some((tls, password)) = secrets::own_login(client, &names).await? else {
        return Ok(Outcome::Silent("it has no Secrets yet".to_owned()));
    };
    let server = Server::new(&names, &tls, &password);
    let admin = server.admin().await?;
    let charge = context.stewards.charge(&database);
    let session = Session {
        kubernetes: client,
        names: &names,
        spec: &database.spec,
        server: &server,
        admin: &admin,
        charge: &charge,
    };
    charge.run(resource.keep(&session)).await
}
