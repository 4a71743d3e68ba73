//! Watches Databases, everything that carries their label and what they name, and reconciles one at a time for each.

use crate::backups;
use crate::error::OperatorError;
use crate::leader::Leader;
use crate::metrics::Metrics;
use crate::modules;
use crate::names::{LABEL_DATABASE, OPERATOR_NAME};
use crate::reach::Reach;
use crate::reconcile::{Context, reconcile};
use crate::reports;
use crate::roles;
use crds::{BackupLocation, BackupSchedule, Database, DatabaseRole, PolicyModule};
use futures::StreamExt;
use futures::future::LocalBoxFuture;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount},
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Client, Resource, ResourceExt,
    core::PartialObjectMeta,
    runtime::{
        Controller,
        controller::{Action, Config},
        events::Reporter,
        reflector::ObjectRef,
        watcher,
    },
};
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Databases at a time.
const AT_ONCE: u16 = 8;
/// Several changes within this time are one look.
const GATHER: Duration = Duration::from_millis(300);
/// The first wait after a failure; it doubles each time.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// What the command line says.
#[derive(Clone, Debug)]
pub struct Options {
    /// The operator's own namespace.
    pub namespace: String,
    /// The namespaces whose Databases it looks after; all, if this is empty.
    pub watched: BTreeSet<String>,
    /// Its pod.
    pub pod: String,
    /// For databases that name none.
    pub image: String,
    /// Its name among the `spec.clusters` of a Database.
    pub cluster: Option<String>,
}

/// Works until `stop`. `ready` is called once Kubernetes answers; an operator that waits for another to end is ready too.
///
/// # Errors
/// Kubernetes cannot be reached, or another operator has taken over: start again.
pub fn run<'a>(
    options: Options,
    registry: &'a prometheus::Registry,
    ready: &'a dyn Fn(),
    stop: CancellationToken,
) -> LocalBoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        // The library would repeat a refused eviction for minutes, long after it was judged safe. The next reconcile is the retry.
        let mut config = kube::Config::infer().await?;
        config.default_retry = false;
        let client = Client::try_from(config)?;
        let version = client.apiserver_version().await?;
        tracing::info!(kubernetes = version.git_version, image = options.image, "the operator starts");
        let metrics = Metrics::register(registry)?;
        ready();
        let me = format!("{}_{:08x}", options.pod, rand::random::<u32>());
        let leader = Leader::new(client.clone(), &options.namespace, me);
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(()),
            () = leader.wait() => {}
        }
        tracing::info!("this operator works now");
        metrics.leads.set(1);
        let reporter = Reporter { controller: OPERATOR_NAME.to_owned(), instance: Some(options.pod.clone()) };
        let reaches = Reach::each(&client, &options.watched);
        let context = Arc::new(Context::new(client.clone(), options, reporter.clone(), metrics));

        let work = |reach: Reach| {
            // A reconcile that has begun comes to its end; none can be cut off half way by a wish to stop.
            let databases = controller(&reach)
                .graceful_shutdown_on(stop.clone().cancelled_owned())
                .run(watched, retry, context.clone())
                .for_each(|_| std::future::ready(()));
            let modules =
                modules::run(reach.clone(), reporter.clone(), context.stewards.clone(), stop.clone());
            let reports = reports::run(reach.clone(), reporter.clone(), stop.clone());
            let roles = roles::run(reach.clone(), stop.clone());
            let backups = backups::run(reach, reporter.clone(), context.stewards.clone(), stop.clone());
            futures::future::join5(databases, modules, backups, reports, roles)
        };
        let outcome = tokio::select! {
            _ = futures::future::join_all(reaches.into_iter().map(work)) => Ok(()),
            lost = leader.keep() => Err(lost.into()),
        };
        if outcome.is_ok() {
            leader.release().await;
        }
        outcome
    })
}

/// The Database that an object belongs to, by its label.
fn owner<K>(object: PartialObjectMeta<K>) -> Option<ObjectRef<Database>>
where
    PartialObjectMeta<K>: ResourceExt,
{
    let name = object.labels().get(LABEL_DATABASE)?.clone();
    Some(ObjectRef::new(&name).within(&object.namespace()?))
}

fn watch<K>(controller: Controller<Database>, reach: &Reach) -> Controller<Database>
where
    K: Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>
        + Clone
        + Debug
        + Send
        + 'static,
{
    let labelled = watcher::Config::default().labels(LABEL_DATABASE);
    controller.watches(reach.api::<PartialObjectMeta<K>>(), labelled, owner::<K>)
}

/// Secrets are not watched, because that needs the right to list them all. Each reconcile reads its own by name.
fn controller(reach: &Reach) -> Controller<Database> {
    let controller = Controller::new(reach.api::<Database>(), watcher::Config::default())
        .with_config(Config::default().concurrency(AT_ONCE).debounce(GATHER));
    let controller = watch::<StatefulSet>(controller, reach);
    let controller = watch::<Deployment>(controller, reach);
    let controller = watch::<Pod>(controller, reach);
    let controller = watch::<Service>(controller, reach);
    let controller = watch::<ServiceAccount>(controller, reach);
    let controller = watch::<PersistentVolumeClaim>(controller, reach);
    let controller = watch::<NetworkPolicy>(controller, reach);
    let controller = watch::<PodDisruptionBudget>(controller, reach);
    // Tables may wait for a module.
    let modules = reach.api::<PolicyModule>();
    let controller = controller.watches(modules, watcher::Config::default(), |module: PolicyModule| {
        Some(ObjectRef::new(&module.spec.database_ref).within(&module.namespace()?))
    });
    // Routers mount what locations name, and a schedule whose resource is gone is dropped.
    let locations = reach.api::<BackupLocation>();
    let controller = controller.watches(locations, watcher::Config::default(), |location: BackupLocation| {
        Some(ObjectRef::new(&location.spec.database_ref).within(&location.namespace()?))
    });
    let schedules = reach.api::<BackupSchedule>();
    let controller = controller.watches(schedules, watcher::Config::default(), |schedule: BackupSchedule| {
        Some(ObjectRef::new(&schedule.spec.database_ref).within(&schedule.namespace()?))
    });
    // All roles of a Database share one text of rules, so its reconciliation applies them together.
    let roles = reach.api::<DatabaseRole>();
    let controller = controller.watches(roles, watcher::Config::default(), |role: DatabaseRole| {
        Some(ObjectRef::new(&role.spec.database_ref).within(&role.namespace()?))
    });
    // ConfigMaps with scripts are their authors': they are found by the databases that name them.
    let databases = controller.store();
    let scripts = reach.api::<PartialObjectMeta<ConfigMap>>();
    controller.watches(scripts, watcher::Config::default(), move |map: PartialObjectMeta<ConfigMap>| {
        let (name, namespace) = (map.name_any(), map.namespace());
        let names_it = |d: &Arc<Database>| {
            d.namespace() == namespace && d.spec.schema.iter().flatten().any(|s| s.config_map_name == name)
        };
        databases
            .state()
            .iter()
            .filter(|d| names_it(d))
            .map(|d| ObjectRef::from_obj(&**d))
            .collect::<Vec<_>>()
    })
}

async fn watched(database: Arc<Database>, context: Arc<Context>) -> Result<Action, OperatorError> {
    let started = Instant::now();
    let span = crate::traces::reconciliation("reconcile Database", &*database);
    let outcome = span.run(reconcile(&database, &context)).await;
    context.metrics.seconds.observe(started.elapsed().as_secs_f64());
    let result = if outcome.is_ok() { "ok" } else { "error" };
    context.metrics.reconciles.with_label_values(&[result]).inc();
    if outcome.is_ok() {
        context.failures.lock().remove(&database.uid());
    }
    outcome
}

fn retry(database: Arc<Database>, error: &OperatorError, context: Arc<Context>) -> Action {
    let mut failures = context.failures.lock();
    let count = failures.entry(database.uid()).or_insert(0u32);
    let wait = RETRY_MIN.saturating_mul(1 << (*count).min(6)).min(RETRY_MAX);
    *count += 1;
    let (name, namespace) = (database.name_any(), database.namespace());
    tracing::warn!(name, namespace, %error, wait_seconds = wait.as_secs(), "the database is left as it is for now");
    Action::requeue(wait)
}
