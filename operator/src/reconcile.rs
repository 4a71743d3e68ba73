//! One look at a database, as named steps. Each reads the world anew, so it may be cut off anywhere.

use crate::apply::{apply, params};
use crate::backup_status;
use crate::build::{Input, objects};
use crate::cell_moves::{AWAIT_APPROVAL, Cells};
use crate::cells::{self, Cluster, Order};
use crate::clusters::{Clusters, part};
use crate::controller::Options;
use crate::converge::{self, Converging};
use crate::decide::{Step, decide, leaving_regions};
use crate::error::{OperatorError, Problem};
use crate::events::{event, publish};
use crate::finalize;
use crate::identity::OTHER_DATABASE;
use crate::leaseholders::Leaseholders;
use crate::metrics::Metrics;
use crate::migrations::{self, Migrations};
use crate::move_status;
use crate::names::{Names, OPERATOR_NAME};
use crate::observe::{Observed, observe};
use crate::places;
use crate::residency_holds;
use crate::secrets::{self, Keys};
use crate::several::{self, Several};
use crate::sites;
use crate::status::{Seen, condition, status};
use crate::steward::{Stewards, Tenure};
use crds::{Database, DatabaseStatus};
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{PersistentVolumeClaim, Pod, Service},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{DeleteParams, EvictParams, Patch, PatchParams},
    runtime::{
        controller::Action,
        events::{Event, EventType, Recorder, Reporter},
    },
};
use parking_lot::Mutex;
use proto::{Dialer, TcpDial, admin::AdminError, wire};
use runtime::trace::span;
use serde_json::json;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// While something is under way.
const SOON: Duration = Duration::from_secs(2);
/// While nothing is: what no watch tells, such as a cell that has become silent.
const LATER: Duration = Duration::from_secs(15);

/// What all reconciles share.
pub struct Context {
    client: Client,
    options: Options,
    recorder: Recorder,
    pub metrics: Metrics,
    /// Failures in a row, by the database's uid.
    pub failures: Mutex<HashMap<Option<String>, u32>>,
    converging: Converging,
    pub stewards: Arc<Stewards>,
    /// The certificates that were in use when the others were last deleted, by the database's uid. Only spares work.
    in_use: Mutex<HashMap<Option<String>, Vec<String>>>,
    has_pod_monitors: tokio::sync::OnceCell<bool>,
}

impl Context {
    pub fn new(client: Client, options: Options, reporter: Reporter, metrics: Metrics) -> Context {
        Context {
            recorder: Recorder::new(client.clone(), reporter),
            stewards: Arc::new(Stewards::new(options.cluster.clone())),
            client,
            options,
            metrics,
            failures: Mutex::default(),
            in_use: Mutex::default(),
            converging: Converging::default(),
            has_pod_monitors: tokio::sync::OnceCell::new(),
        }
    }

    async fn delete_unused_certificates(&self, database: &Database, keys: &Keys) -> kube::Result<()> {
        let in_use: Vec<String> = keys.certificates.pairs.keys().cloned().collect();
        if self.in_use.lock().get(&database.uid()) != Some(&in_use) {
            secrets::delete_certificates_except(&self.client, &Names::of(database), &in_use).await?;
            self.in_use.lock().insert(database.uid(), in_use);
        }
        Ok(())
    }

    async fn has_pod_monitors(&self) -> bool {
        let ask = || async {
            let found = self.client.list_api_group_resources("monitoring.coreos.com/v1").await;
            found.is_ok_and(|list| list.resources.iter().any(|r| r.kind == "PodMonitor"))
        };
        *self.has_pod_monitors.get_or_init(ask).await
    }
}

/// Deletes the Services of consoles that are turned off, or whose region is gone.
async fn delete_unwanted_consoles(
    database: &Database,
    client: &Client,
    names: &Names,
    observed: &Observed,
) -> Result<(), OperatorError> {
    let (spec, services) = (&database.spec, Api::<Service>::namespaced(client.clone(), &names.namespace));
    for region in &observed.consoles {
        if spec.routers.console != Some(true) || spec.regions.iter().all(|own| own.name != *region) {
            let name = names.console_of(region);
            gone_is_fine(services.delete(&name, &DeleteParams::default()).await.map(drop))?;
        }
    }
    Ok(())
}

/// Brings a database one step nearer to its spec.
///
/// # Errors
/// It is tried again, later each time.
pub async fn reconcile(database: &Database, context: &Context) -> Result<Action, OperatorError> {
    let client = &context.client;
    if database.metadata.deletion_timestamp.is_some() {
        finalize::finalize(client, database).await?;
        context.converging.forget(&database.uid());
        context.stewards.note(database, Tenure::Over);
        context.in_use.lock().remove(&database.uid());
        return Ok(Action::await_change());
    }
    if database.spec.paused {
        return pause(database, context).await;
    }
    finalize::hold(client, database).await?;
    let names = Names::of(database);
    let mut problems = Vec::new();
    let began = tokio::time::Instant::now();
    let observed = span("observe").run(observe(client, &names)).await?;

    let clusters =
        match Clusters::of(&database.spec, context.options.cluster.as_deref(), &names, &observed.sets) {
            Ok(clusters) => clusters,
            Err(problem) => return wait_for_person(database, context, problem).await,
        };
    let own_cluster = clusters.map(|clusters| clusters.own);
    // The Database with the regions that this operator runs.
    let own = Database { spec: part(&database.spec, own_cluster), ..database.clone() };

    // Asking the cells takes longest just when one has died, so a Service leaves a lost pod first. Problems are reported below.
    let mut leaseholders =
        Leaseholders { names: &names, observed: &observed, overview: None, restarting: None };
    if leaseholders.has_lost_pod() {
        leaseholders.direct(client, &own).await?;
    }

    let mut keys = match secrets::keys(client, &names, &own.spec, &observed.mounted).await {
        Err(OperatorError::Missing { reason, message }) => {
            return wait_for_person(database, context, Problem { reason, message }).await;
        }
        other => other?,
    };
    problems.extend(keys.problems.clone());
    if !keys.was_ready && is_ready(database) && !observed.volumes.is_empty() {
        secrets::note_ready(client, &names).await?;
        keys.was_ready = true;
    }

    let dialer = Dialer::new(Arc::new(TcpDial), Some(keys.admin.clone()));
    let addresses: Vec<String> = observed.cells.iter().map(|c| names.cell_address(&c.name)).collect();
    let known_id = keys.cluster_id.as_deref();
    let asked = match clusters {
        None => cells::ask(&dialer, addresses.clone(), known_id, &names)
            .await
            .map(|cluster| (cluster, addresses, None)),
        Some(clusters) => {
            let parts = several::Parts {
                client,
                database,
                clusters,
                names: &names,
                observed: &observed,
                founding: keys.founding(),
                known_id,
                dialer: &dialer,
                stewards: &context.stewards,
                began,
            };
            let several = span("ask clusters").run(Several::ask(parts, addresses, &mut problems)).await;
            several.map(|several| (several.cluster.clone(), several.addresses.clone(), Some(several)))
        }
    };
    let (cluster, addresses, mut several) = match asked {
        Err(OperatorError::Missing { reason, message }) => {
            return wait_for_person(database, context, Problem { reason, message }).await;
        }
        other => other?,
    };
    if matches!(cluster, Cluster::Running(_)) && !keys.is_known {
        secrets::note_known(client, &names).await?;
    }
    if let (Cluster::Running(overview), None) = (&cluster, known_id)
        && several.as_ref().is_none_or(|several| several.has_member_of(&overview.cluster_id))
    {
        secrets::note_id(client, &names, &overview.cluster_id).await?;
    }
    // Asked only when it matters.
    let homes = match leaving_regions(&database.spec, &cluster).is_empty() {
        true => Some(BTreeMap::new()),
        false => converge::homes(&names, &keys).await,
    };
    problems.extend(places::strays(&database.spec, &homes));
    let changes = Cells {
        spec: &own.spec,
        names: &names,
        observed: &observed,
        cluster: &cluster,
        homes: &homes,
        is_known: keys.is_known,
        listed: database.status.as_ref().map(|status| status.plans.as_slice()).unwrap_or_default(),
    };
    let held = changes.hold(&keys, &mut problems).await;
    let mut decision = match &mut several {
        None => {
            let (mut spec, mut observed) = (database.spec.clone(), observed.clone());
            held.hide(&mut spec, &mut observed);
            decide(&spec, &names, &observed, &cluster, &homes, keys.is_known)
        }
        Some(several) => several.decide(&homes, &held, &mut problems).await?,
    };
    held.explain(&mut decision);
    let several = several.as_ref();

    let cell_image = database.spec.image.as_deref().unwrap_or(&context.options.image);
    decision.rolled &= observed.cell_images.iter().all(|image| image == cell_image);
    let mut replicas = observed.sets.clone();
    for (set, count) in &observed.volumes {
        let wanted = replicas.entry(set.clone()).or_default();
        *wanted = (*wanted).max(*count);
    }
    let router_image = observed.routers.iter().find_map(|r| r.image.as_deref());
    let router_image = router_image.filter(|_| !decision.rolled).unwrap_or(cell_image);
    let mut backup_sites = sites::read(client, &names).await?;
    if let Some(status) = &database.status {
        sites::keep_to_members(&mut backup_sites, &status.super_regions);
    }
    let input = Input {
        database,
        cluster: own_cluster,
        cell_image,
        router_image,
        replicas: &replicas,
        may_evict: decision.may_evict,
        certificates: &keys.certificates,
        operator_namespace: &context.options.namespace,
        has_pod_monitors: context.has_pod_monitors().await,
        backup_sites: &backup_sites,
    };
    // Before the Deployments change, since they tell which consoles there were.
    delete_unwanted_consoles(&own, client, &names, &observed).await?;
    let mut wrote = false;
    for object in objects(&input) {
        let object = match several {
            Some(several) => several.limit(object),
            None => Some(object),
        };
        let Some(object) = object.and_then(|object| held.limit(object)) else { continue };
        let kind = || object["kind"].as_str().unwrap_or_default().to_owned();
        match span("apply").with_text("meridian.resource.kind", kind).run(apply(client, &object)).await {
            Ok(changed) => wrote |= changed,
            Err(error) => problems.push(error.into_problem()?),
        }
    }
    if let Cluster::Running(overview) = &cluster {
        leaseholders.overview = Some(overview);
    }
    if let Step::Restart { pod, .. } = &decision.step {
        leaseholders.restarting = Some(pod);
    }
    problems.extend(leaseholders.direct(client, &own).await?);
    context.delete_unused_certificates(database, &keys).await?;
    grow_claims(&own, client, &names, &observed, &mut problems).await?;
    // A template that was just written makes pods outdated only when Kubernetes has seen it.
    if !wrote && several.is_none_or(|several| several.is_in_time()) {
        let step = act(&decision.step, client, &names, &dialer, &addresses, &keys, &mut problems);
        match span("act").run(step).await {
            // A second budget or an admission policy may refuse a step for good. The rest goes on, and the status says why.
            Err(OperatorError::Kube(kube::Error::Api(status))) => {
                let message = format!("Kubernetes refuses the next step: {}", status.message);
                problems.push(Problem { reason: "StepRefused", message });
            }
            other => other?,
        }
    }
    if let Some(several) = several {
        several.give_up(&mut problems).await;
    }

    let charge = context.stewards.charge(database);
    let can_ask = matches!(cluster, Cluster::Running(_)) && observed.routers_ready() > 0;
    let migrations = Migrations {
        kubernetes: client,
        database,
        names: &names,
        keys: can_ask.then_some(&keys),
        charge: &charge,
        image: router_image,
    };
    let migrations = migrations.reconcile(&mut problems).await?;
    let due = migrations::without_deferred(database);

    let cells = (&dialer, addresses.as_slice());
    let look = context.converging.look(
        client,
        &due,
        &names,
        can_ask.then_some(cells),
        &keys,
        &charge,
        &mut problems,
    );
    let mut sql = span("converge").run(look).await?;
    if let Some(why) = migrations::awaited(&migrations).filter(|_| !keys.was_ready) {
        sql.serves = sql.serves.and(Err(why));
    }

    let backups = backup_status::look(client, database, &backup_sites, can_ask.then_some(&keys), &charge);
    let backups = span("backups").run(backups).await?;
    explain_pods(&observed, &mut problems);
    let seen = Seen {
        database: &own,
        observed: &observed,
        cluster: &cluster,
        decision: &decision,
        sql,
        backups: &backups,
        problems: &problems,
        wrote,
        is_known: keys.is_known,
        image: cell_image,
    };
    let now = Time(Timestamp::now());
    let mut new = status(&seen, now.clone());
    new.migrations = migrations;
    if let Some(several) = several {
        several.add_to(&mut new, &homes, &now);
    }
    let moves = context.converging.moves(&database.uid());
    let is_moving = moves.is_moving;
    move_status::add_to(&mut new, database, held.plans, moves, &now);
    span("report").run(report(database, context, &new)).await?;
    let is_busy = wrote
        || decision.step != Step::Nothing
        || decision.operation.as_ref().is_some_and(|operation| operation.kind != AWAIT_APPROVAL)
        || is_moving
        || seen.sql.is_busy()
        || several.is_some_and(|several| several.is_busy());
    Ok(Action::requeue(if is_busy { SOON } else { LATER }))
}

/// By its status of before this look.
fn is_ready(database: &Database) -> bool {
    let mut conditions = database.status.iter().flat_map(|status| &status.conditions);
    conditions.any(|condition| condition.type_ == crds::CONDITION_READY && condition.status == "True")
}

/// The permits of an operator that does nothing run out, so nothing may rely on them.
async fn stand_aside(database: &Database, context: &Context) -> kube::Result<()> {
    if database.spec.clusters.is_none() {
        return Ok(());
    }
    context.stewards.note(database, Tenure::Over);
    several::close_budget(&context.client, &Names::of(database)).await
}

/// Says that nothing is done.
async fn pause(database: &Database, context: &Context) -> Result<Action, OperatorError> {
    stand_aside(database, context).await?;
    let mut new = database.status.clone().unwrap_or_default();
    new.observed_generation = database.metadata.generation;
    let text = "spec.paused: the operator changes nothing".to_owned();
    set_condition(&mut new, database, crds::CONDITION_PROGRESSING, "False", "Paused", text);
    report(database, context, &new).await?;
    Ok(Action::await_change())
}

/// Nothing can be built without it.
async fn wait_for_person(
    database: &Database,
    context: &Context,
    problem: Problem,
) -> Result<Action, OperatorError> {
    stand_aside(database, context).await?;
    let mut new = database.status.clone().unwrap_or_default();
    new.observed_generation = database.metadata.generation;
    set_condition(
        &mut new,
        database,
        crds::CONDITION_DEGRADED,
        "True",
        problem.reason,
        problem.message.clone(),
    );
    // Routers may serve the other database.
    if problem.reason == OTHER_DATABASE || new.conditions.iter().all(|c| c.type_ != crds::CONDITION_READY) {
        set_condition(&mut new, database, crds::CONDITION_READY, "False", problem.reason, problem.message);
    }
    report(database, context, &new).await?;
    Ok(Action::requeue(LATER))
}

fn set_condition(
    new: &mut DatabaseStatus,
    database: &Database,
    kind: &str,
    value: &str,
    reason: &str,
    message: String,
) {
    let now = Time(Timestamp::now());
    let condition =
        condition(&new.conditions, kind, value, reason, message, database.metadata.generation, &now);
    new.conditions.retain(|c| c.type_ != kind);
    new.conditions.push(condition);
}

async fn act(
    step: &Step,
    client: &Client,
    names: &Names,
    dialer: &Dialer,
    addresses: &[String],
    keys: &Keys,
    problems: &mut Vec<Problem>,
) -> Result<(), OperatorError> {
    let pods = || Api::<Pod>::namespaced(client.clone(), &names.namespace);
    if *step != Step::Nothing {
        tracing::info!(database = names.database, namespace = names.namespace, ?step, "next");
    }
    let done = match step {
        Step::Nothing => Ok(()),
        Step::Initialize { to, addresses } => {
            let made = cells::init(dialer, to, addresses.clone(), secrets::ROLE, &keys.password).await;
            // One that exists is what was wanted; the next look finds it.
            match made {
                Err(AdminError::Refused(why)) => {
                    tracing::info!(why, "no cluster was made");
                    Ok(())
                }
                other => other,
            }
        }
        Step::Configure { voters } => {
            let order = Order::Configure(wire::ConfigureRequest { voters: *voters });
            cells::order(dialer, addresses, &order).await
        }
        Step::Decommission { store, cancel } => {
            let order = Order::Decommission(wire::DecommissionRequest { store_id: *store, cancel: *cancel });
            cells::order(dialer, addresses, &order).await
        }
        Step::FinishUpgrade => cells::order(dialer, addresses, &Order::FinishUpgrade).await,
        Step::RemoveLast { set, pod, left } => {
            delete_claim(client, names, pod).await?;
            let sets = Api::<StatefulSet>::namespaced(client.clone(), &names.namespace);
            if *left == 0 {
                gone_is_fine(sets.delete(set, &DeleteParams::background()).await.map(drop))?;
            } else {
                let manager = Some(OPERATOR_NAME.to_owned());
                let patch = Patch::Merge(json!({ "spec": { "replicas": left } }));
                sets.patch(set, &PatchParams { field_manager: manager, ..Default::default() }, &patch)
                    .await?;
            }
            Ok(())
        }
        Step::RemoveRouters { names: surplus } => {
            let deployments = Api::<Deployment>::namespaced(client.clone(), &names.namespace);
            let services = Api::<Service>::namespaced(client.clone(), &names.namespace);
            for name in surplus {
                gone_is_fine(services.delete(name, &DeleteParams::default()).await.map(drop))?;
                gone_is_fine(deployments.delete(name, &DeleteParams::background()).await.map(drop))?;
            }
            Ok(())
        }
        Step::Restart { pod, gently: false } => {
            gone_is_fine(pods().delete(pod, &DeleteParams::default()).await.map(drop))?;
            Ok(())
        }
        Step::Restart { pod, gently: true } => {
            // As `kubectl drain` does: Kubernetes refuses it if somebody else has just taken another cell away.
            match pods().evict(pod, &EvictParams::default()).await {
                Err(kube::Error::Api(status)) if status.code == 429 => {
                    tracing::info!(pod, why = status.message, "it restarts later");
                }
                other => gone_is_fine(other.map(drop))?,
            }
            Ok(())
        }
        Step::Renew { pod } => {
            delete_claim(client, names, pod).await?;
            gone_is_fine(pods().delete(pod, &DeleteParams::default()).await.map(drop))?;
            Ok(())
        }
    };
    match done {
        Err(AdminError::Refused(message)) => {
            problems.push(Problem { reason: "CellsRefuse", message });
            Ok(())
        }
        other => Ok(other?),
    }
}

fn gone_is_fine(done: kube::Result<()>) -> kube::Result<()> {
    match done {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
        other => other,
    }
}
async fn delete_claim(client: &Client, names: &Names, pod: &str) -> kube::Result<()> {
    let claims = Api::<PersistentVolumeClaim>::namespaced(client.clone(), &names.namespace);
    gone_is_fine(claims.delete(&Names::claim(pod), &DeleteParams::default()).await.map(drop))
}

/// Volumes grow by their claims, whether their pods run or not.
async fn grow_claims(
    database: &Database,
    client: &Client,
    names: &Names,
    observed: &Observed,
    problems: &mut Vec<Problem>,
) -> Result<(), OperatorError> {
    let claims = Api::<PersistentVolumeClaim>::namespaced(client.clone(), &names.namespace);
    let params = kube::api::ListParams::default().labels(&names.selector_text("cell"));
    let there: BTreeMap<String, PersistentVolumeClaim> =
        claims.list(&params).await?.into_iter().map(|c| (c.name_any(), c)).collect();
    for zone in crate::zones::zones(&database.spec) {
        let (set, size) = (names.cells_of(&zone.name), &zone.storage().size);
        for pod in observed.cells.iter().filter(|p| p.set == set) {
            let Some(claim) = there.get(&Names::claim(&pod.name)) else { continue };
            let resources = claim.spec.as_ref().and_then(|s| s.resources.as_ref());
            let asked = resources.and_then(|r| r.requests.as_ref()).and_then(|r| r.get("storage"));
            if asked.is_none_or(|a| a.0 == *size) || claim.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let patch = Patch::Merge(json!({ "spec": { "resources": { "requests": { "storage": size } } } }));
            match claims.patch(&claim.name_any(), &PatchParams::default(), &patch).await {
                Ok(_) => {}
                Err(kube::Error::Api(status)) if status.is_invalid() || status.is_forbidden() => {
                    let message =
                        format!("volume {} does not grow to {size}: {}", claim.name_any(), status.message);
                    problems.push(Problem { reason: "VolumeFixed", message });
                    break; // the others have the same class
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

/// Cells that do not run, with what a person can do.
fn explain_pods(observed: &Observed, problems: &mut Vec<Problem>) {
    for pod in &observed.cells {
        let Some(trouble) = &pod.trouble else { continue };
        let (name, claim) = (&pod.name, Names::claim(&pod.name));
        let remedy = if trouble.contains("volume") {
            format!(
                "; if its volume is lost for good, `kubectl delete pvc {claim} --wait=false` and `kubectl delete pod {name}` bring it back as a new cell"
            )
        } else {
            String::new()
        };
        problems.push(Problem { reason: "CellNotRunning", message: format!("{name}: {trouble}{remedy}") });
    }
}

/// Writes the status if it says something new, and tells what has changed.
async fn report(database: &Database, context: &Context, new: &DatabaseStatus) -> Result<(), OperatorError> {
    let names = Names::of(database);
    let new = &residency_holds::with_condition(&context.client, database, new.clone()).await;
    for condition in &new.conditions {
        let labels = [names.namespace.as_str(), &names.database, &condition.type_];
        context.metrics.conditions.with_label_values(&labels).set(i64::from(condition.status == "True"));
    }
    for kind in
        [crds::CONDITION_BACKUP_CURRENT, crds::CONDITION_RESTORE_PROVEN, crds::CONDITION_RESIDENCY_HOLDS]
    {
        if new.conditions.iter().all(|c| c.type_ != kind) {
            let labels = [names.namespace.as_str(), &names.database, kind];
            // Most databases never had it.
            drop(context.metrics.conditions.remove_label_values(&labels));
        }
    }
    if database.status.as_ref() == Some(new) {
        return Ok(());
    }
    let api: Api<Database> = Api::namespaced(context.client.clone(), &names.namespace);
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
    let old = database.status.clone().unwrap_or_default();
    publish(&context.recorder, &database.object_ref(&()), events(&old, new)).await;
    Ok(())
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
