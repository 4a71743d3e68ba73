//! `PolicyModule` resources: who is watched, and one look at each, after which SQL has the module as the spec says or a condition says why
//! not.
//!
//! ```text
//! registry a client of OCI registries
//! artifacts the code that it has pulled
//! wanted   the module as the spec says, with its code
//! load     what SQL has, and how it is changed
//! approval a new version that waits for a person
//! report   the status                                (pure)
//! ```
//! SQL tests a module before it takes it: one that is refused changes nothing. None is ever dropped here, since tables may need it; so a
//! PolicyModule can be deleted whether an operator runs or not.

mod registry;
mod artifacts;
mod wanted;
mod load;
mod approval;
mod report;

pub use approval::{Version, check as check_version};
pub use load::find as find_module;
pub use wanted::{Code, Wanted};

use crate::apply::params;
use crate::approval::Approvals;
use crate::error::{OperatorError, Problem};
use crate::events::publish;
use crate::hibernation::is_hibernated;
use crate::names::{Names, module_name};
use crate::reach::Reach;
use crate::secrets;
use crate::sql::{Server, SqlProblem, explain};
use crate::steward::{self, Stewards};
use artifacts::Artifacts;
use crds::{Database, PolicyModule, PolicyModuleStatus};
use futures::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::Patch,
    core::PartialObjectMeta,
    runtime::{
        Controller,
        controller::{Action, Config},
        events::{Recorder, Reporter},
        reflector::ObjectRef,
        watcher,
    },
};
use load::Found;
use parking_lot::Mutex;
use report::Outcome;
use serde_json::json;
use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_postgres::error::SqlState;
use tokio_util::sync::CancellationToken;

/// Modules at a time. One that tables use is busy for as long as SQL looks at their rows.
const AT_ONCE: u16 = 16;
/// Several changes within this time are one look.
const GATHER: Duration = Duration::from_millis(300);
/// While the database does not answer, or something else passes by itself.
const SOON: Duration = Duration::from_secs(5);
/// While all is well: what somebody changes in SQL is put back within this time.
const CALM: Duration = Duration::from_secs(60);
/// A refused module is given to SQL again after so long, or when something of it changes: SQL may have to look at all rows each time.
const REFUSED_AGAIN: Duration = Duration::from_secs(300);
/// A module that takes longer is said to be on its way.
const PATIENCE: Duration = Duration::from_secs(10);

struct Modules {
    client: Client,
    recorder: Recorder,
    stewards: Arc<Stewards>,
    stop: CancellationToken,
    artifacts: Artifacts,
    /// What was refused, with the time and the reason, by the resource's uid. Only spares work.
    refused: Mutex<HashMap<Option<String>, (Wanted, Instant, Problem)>>,
}

/// Works until `stop`.
pub async fn run(reach: Reach, reporter: Reporter, stewards: Arc<Stewards>, stop: CancellationToken) {
    let controller = Controller::new(reach.api::<PolicyModule>(), watcher::Config::default())
        .with_config(Config::default().concurrency(AT_ONCE).debounce(GATHER));
    let all = controller.store();
    let maps = reach.api::<PartialObjectMeta<ConfigMap>>();
    let users = move |map: PartialObjectMeta<ConfigMap>| {
        let (name, namespace) = (map.name_any(), map.namespace());
        let names_it = |m: &Arc<PolicyModule>| {
            m.namespace() == namespace && m.spec.config_map_ref.as_ref().is_some_and(|r| r.name == name)
        };
        let users = all.state().into_iter().filter(names_it);
        users.map(|m| ObjectRef::from_obj(&*m)).collect::<Vec<_>>()
    };
    let client = reach.client;
    let ending = stop.clone();
    let recorder = Recorder::new(client.clone(), reporter);
    let modules = Modules {
        client,
        recorder,
        stewards,
        stop,
        artifacts: Artifacts::default(),
        refused: Mutex::default(),
    };
    controller
        .watches(maps, watcher::Config::default(), users)
        .graceful_shutdown_on(async move { ending.cancelled().await })
        .run(traced, retry, Arc::new(modules))
        .for_each(|_| std::future::ready(()))
        .await;
}

fn retry(module: Arc<PolicyModule>, error: &OperatorError, _: Arc<Modules>) -> Action {
    let (name, namespace) = (module.name_any(), module.namespace());
    tracing::warn!(name, namespace, %error, "the policy module is left as it is for now");
    Action::requeue(CALM)
}

async fn traced(module: Arc<PolicyModule>, context: Arc<Modules>) -> Result<Action, OperatorError> {
    let span = crate::traces::reconciliation("reconcile PolicyModule", &*module);
    span.run(reconcile(module, context)).await
}

async fn reconcile(module: Arc<PolicyModule>, context: Arc<Modules>) -> Result<Action, OperatorError> {
    if module.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    let mut said = module.status.clone().unwrap_or_default();
    let outcome = context.look(&module, &mut said).await?;
    let again = if let Outcome::Waits(_) | Outcome::Missing(_) = outcome { SOON } else { CALM };
    context.say(&module, &mut said, outcome).await?;
    Ok(Action::requeue(again))
}

fn waits(reason: &'static str, message: String) -> Outcome {
    Outcome::Waits(Problem { reason, message })
}

fn missing(message: String) -> Outcome {
    Outcome::Missing(Problem { reason: "DatabaseMissing", message })
}

/// Returns the module if SQL still has the artifact that was pulled for this spec. A registry is thus needed only for a change.
async fn pulled_before(
    sql: &tokio_postgres::Client,
    module: &PolicyModule,
) -> Result<Option<Found>, SqlProblem> {
    let Some(wanted) = wanted::pulled(module) else { return Ok(None) };
    Ok(load::find(sql, &module_name(module)).await?.filter(|found| found.is(&wanted)))
}

impl Modules {
    async fn look(
        &self,
        module: &PolicyModule,
        said: &mut PolicyModuleStatus,
    ) -> Result<Outcome, OperatorError> {
        let spec = &module.spec;
        let names =
            Names { database: spec.database_ref.clone(), namespace: module.namespace().unwrap_or_default() };
        let databases = Api::<Database>::namespaced(self.client.clone(), &names.namespace);
        let (charge, approvals) = match databases.get_opt(&names.database).await? {
            None => {
                return Ok(missing(format!("Database {} does not exist", names.database)));
            }
            Some(database) if database.spec.paused => {
                let message = format!("spec.paused of Database {}: nothing is changed", names.database);
                return Ok(waits("Paused", message));
            }
            Some(database) if is_hibernated(&database) => {
                return Ok(waits("DatabaseSilent", format!("Database {} is hibernated", names.database)));
            }
            Some(database) => (self.stewards.charge(&database), Approvals::of(&database.spec)),
        };

        let silent = |why: String| {
            tracing::info!(module = module.name_any(), why, "the database is asked again soon");
            waits("DatabaseSilent", format!("Database {} does not answer now", names.database))
        };
        let Some((tls, password)) = secrets::own_login(&self.client, &names).await? else {
            return Ok(silent("it has no Secrets yet".to_owned()));
        };
        let server = Server::new(&names, &tls, &password);
        let mut sql = match server.connect_as_operator(&spec.database).await {
            Ok(sql) => sql,
            Err(e) if e.code() == Some(&SqlState::INVALID_CATALOG_NAME) => {
                let message = format!("Database {} has no database {}", names.database, spec.database);
                return Ok(missing(message));
            }
            Err(error) => return Ok(silent(explain(&error))),
        };

        let kept = match pulled_before(&sql, module).await.transpose() {
            Some(found) => found,
            None if charge.converges() => charge.run(self.keep(&mut sql, module, &approvals, said)).await,
            None => self.follow(&mut sql, module).await,
        };
        if kept.is_ok() {
            self.artifacts.forget(module);
        }

        match kept {
            Err(SqlProblem::Operator(error)) => Err(error),
            Err(SqlProblem::Refused { reason, message }) => {
                let in_force = load::find(&sql, &module_name(module)).await.ok().flatten();
                Ok(Outcome::Refused(Problem { reason, message }, in_force))
            }
            Err(error) => Ok(waits("Busy", error.to_string())),
            Ok(found) => match load::warnings(&sql, &module_name(module)).await {
                Err(error) => Ok(waits("Busy", explain(&error))),
                Ok(warnings) => Ok(Outcome::Loaded(found, warnings)),
            },
        }
    }

    async fn wanted(&self, module: &PolicyModule) -> Result<(Wanted, Option<Vec<u8>>), SqlProblem> {
        match wanted::read(&self.client, module, &self.artifacts).await {
            Err(OperatorError::Missing { reason, message }) => Err(SqlProblem::Refused { reason, message }),
            other => Ok(other?),
        }
    }

    /// Finds out whether the steward in another cluster has made SQL's module what the spec says.
    ///
    /// # Errors
    /// `Busy`: it has not.
    async fn follow(
        &self,
        sql: &mut tokio_postgres::Client,
        module: &PolicyModule,
    ) -> Result<Found, SqlProblem> {
        let (mut wanted, _) = self.wanted(module).await?;
        let awaited = || SqlProblem::Busy(steward::awaited());
        let found = load::find(sql, &module_name(module)).await?.ok_or_else(awaited)?;

        if let Code::Builtin { name, sha256: None } = &wanted.code {
            let sha256 = load::digest_of_builtin(sql, &wanted).await?;
            wanted.code = Code::Builtin { name: name.clone(), sha256 };
        }
        if found.is(&wanted) { Ok(found) } else { Err(awaited()) }
    }

    /// Makes SQL's module what the spec says.
    ///
    /// # Errors
    /// `Refused`: a person must do something. Others pass by themselves.
    async fn keep(
        &self,
        sql: &mut tokio_postgres::Client,
        module: &PolicyModule,
        approvals: &Approvals,
        said: &mut PolicyModuleStatus,
    ) -> Result<Found, SqlProblem> {
        let (name, uid) = (module_name(module), module.uid());
        let (wanted, code) = self.wanted(module).await?;
        let found = load::find(sql, &name).await?;
        if let Some(found) = found.clone().filter(|found| found.is(&wanted)) {
            return Ok(found);
        }
        let before = self.refused.lock().get(&uid).cloned();
        if let Some((same, at, Problem { reason, message })) = before
            && same == wanted
            && at.elapsed() < REFUSED_AGAIN
        {
            return Err(SqlProblem::Refused { reason, message });
        }
        if let Some(found) = &found
            && check_version(sql, &name, (&wanted, code.as_deref()), found, approvals).await? == Version::Same
        {
            return Ok(found.clone());
        }
        let done = {
            let mut loading = pin!(load::load(sql, &name, &wanted, code.as_deref(), found.as_ref()));
            match tokio::time::timeout(PATIENCE, &mut loading).await {
                Ok(done) => done,
                Err(_) => {
                    self.say(module, said, Outcome::Loading(found.clone())).await?;
                    tokio::select! {
                        done = loading => done,
                        // SQL goes on, and the next operator sees what has come of it.
                        () = self.stop.cancelled() => Err(SqlProblem::Busy("the operator stops".to_owned())),
                    }
                }
            }
        };
        let mut refused = self.refused.lock();
        refused.retain(|_, (_, at, _)| at.elapsed() < REFUSED_AGAIN);
        match &done {
            Err(SqlProblem::Refused { reason, message }) => {
                tracing::info!(module = name, why = message, "refused");
                let problem = Problem { reason, message: message.clone() };
                refused.insert(uid, (wanted, Instant::now(), problem));
            }
            Ok(found) => tracing::info!(module = name, sha256 = found.sha256, "loaded"),
            Err(_) => {}
        }
        done
    }

    /// Writes the status if it says something new; `said` is what it says.
    async fn say(
        &self,
        module: &PolicyModule,
        said: &mut PolicyModuleStatus,
        outcome: Outcome,
    ) -> Result<(), OperatorError> {
        let new = report::status(module, said, outcome, &Time(Timestamp::now()));
        if new == *said {
            return Ok(());
        }
        let api =
            Api::<PolicyModule>::namespaced(self.client.clone(), &module.namespace().unwrap_or_default());
        let patch = json!({
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": "PolicyModule",
            // With its uid: one that is gone is not made anew by this.
            "metadata": { "name": module.name_any(), "uid": module.metadata.uid },
            "status": new,
        });
        match api.patch_status(&module.name_any(), &params(), &Patch::Apply(&patch)).await {
            // It was deleted meanwhile.
            Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => {}
            other => drop(other?),
        }
        publish(&self.recorder, &module.object_ref(&()), report::event(said, &new)).await;
        *said = new;
        Ok(())
    }
}
