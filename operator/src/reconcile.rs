//! One look at a database, as named steps. Each reads the world anew, so it may be cut off anywhere.

use crate::access::{self, AccessPasses};
use crate::announce::Announcer;
use crate::apply::apply;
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
use crate::hibernation::{self, Hibernation, Stage, Waking};
use crate::identity::OTHER_DATABASE;
use crate::leaseholders::Leaseholders;
use crate::metrics::Metrics;
use crate::migrations::{self, Migrations};
use crate::move_status;
use crate::names::{Names, OPERATOR_NAME};
use crate::nodes;
use crate::observe::{Observed, TokenKeys, observe};
use crate::places;
use crate::regional_secrets;
use crate::secrets::{self, Keys};
use crate::several::{self, Several};
use crate::shared_service;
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
        events::{EventType, Recorder, Reporter},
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
    access: AccessPasses,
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
            access: AccessPasses::default(),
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

    fn announcer(&self) -> Announcer<'_> {
        Announcer { client: &self.client, recorder: &self.recorder, metrics: &self.metrics }
    }

    /// Forgets what SQL was brought to, so that it is read again.
    fn forget_sql(&self, database: &Database) {
        self.converging.forget(&database.uid());
        self.access.forget(database);
    }

    async fn has_pod_monitors(&self) -> bool {
        let ask = || async {
            let found = self.client.list_api_group_resources("monitoring.coreos.com/v1").await;
            found.is_ok_and(|list| list.resources.iter().any(|r| r.kind == "PodMonitor"))
        };
        *self.has_pod_monitors.get_or_init(ask).await
    }
}

/// Deletes the Services of consoles and proxies that are turned off, and of consoles whose region is gone.
async fn delete_unwanted_services(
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
    if observed.has_proxied_service && spec.routers.proxy_protocol.is_none() {
        gone_is_fine(services.delete(&names.proxied(), &DeleteParams::default()).await.map(drop))?;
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
        context.forget_sql(database);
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
    let mut observed = span("observe").run(observe(client, &names)).await?;
    let mut placement = nodes::check(client, &database.spec, &observed).await?;
    problems.append(&mut placement.problems);
    for cell in &mut observed.cells {
        cell.outdated |= placement.to_restart.remove(&cell.name);
    }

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

    let sleep = Hibernation { client, database, names: &names, observed: &observed, keys: &keys };
    let stage = sleep.stage(Timestamp::now()).await;
    if !stage.is_running() {
        return hibernate(&sleep, &stage, context).await;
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
    let waking = Waking::of(&observed, &cluster, Timestamp::now());
    let is_patient = waking == Some(Waking::Patient);
    // Cells that have hibernated hold data, even if the operator's Secret was lost meanwhile.
    let is_known = keys.is_known || waking.is_some();
    if waking == Some(Waking::Done) {
        sleep.finish_waking().await?;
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
        is_known,
        listed: database.status.as_ref().map(|status| status.plans.as_slice()).unwrap_or_default(),
    };
    let held = changes.hold(&keys, &mut problems).await;
    let mut decision = match &mut several {
        None => {
            let (mut spec, mut observed) = (database.spec.clone(), observed.clone());
            held.hide(&mut spec, &mut observed);
            decide(&spec, &names, &observed, &cluster, &homes, is_known)
        }
        Some(several) => several.decide(&homes, &held, &mut problems).await?,
    };
    held.explain(&mut decision);
    if is_patient {
        problems.extend(Waking::hold(&observed, &mut decision));
    }
    // The cells among them restart as outdated ones do, so only routers are left.
    if let (Step::Nothing, Some(pod)) = (&decision.step, placement.to_restart.pop_first()) {
        decision.step = Step::Restart { pod, gently: true };
    }
    let several = several.as_ref();

    let cell_image = database.spec.image.as_deref().unwrap_or(&context.options.image);
    let cell_image = waking.and_then(|waking| waking.image(&observed)).unwrap_or(cell_image);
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
    let roles = access::roles_of(client, &names).await?;
    // The mount stays when the last such role has gone, which spares the pods a restart.
    let has_token_keys = access::needs_token_keys(&roles) || observed.token_keys != TokenKeys::Absent;
    let mut token_keys = observed.token_keys;
    if has_token_keys && let Some(problem) = access::copy_token_keys(client, database).await? {
        problems.push(problem);
        token_keys = TokenKeys::Absent;
    }
    if database.spec.regions.len() > 1 {
        problems.extend(regional_secrets::publish(client, &names, &own.spec, &roles).await?);
    }
    let shared_region = shared_service::region(&own.spec, &names, &observed, &keys).await;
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
        has_token_keys,
        kept_labels: &placement.kept_labels,
        shared_region: shared_region.as_deref(),
    };
    // Before the Deployments change, since they tell which consoles there were.
    delete_unwanted_services(&own, client, &names, &observed).await?;
    let mut wrote = false;
    for object in objects(&input).into_iter().filter(|object| !is_patient || object["kind"] != "StatefulSet")
    {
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

    // Before the scripts, which may name the roles.
    let request = access::Request {
        kubernetes: client,
        recorder: &context.recorder,
        database,
        roles,
        keys: can_ask.then_some(&keys),
        charge: &charge,
        token_keys,
    };
    let access = context.access.look(request).await;
    problems.extend(access.problems);

    let before_sql = problems.len();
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
    if !access.is_in_force && !keys.was_ready {
        sql.serves = sql.serves.and(Err("spec.access is not in force yet".to_owned()));
    }
    sql.is_changing |= access.is_changing;
    // A failure of the previous spec must not make a GitOps tool give up on this one.
    let current_problems = problems[..if sql.is_stale { before_sql } else { problems.len() }].to_vec();

    let backups = backup_status::look(client, database, &backup_sites, can_ask.then_some(&keys), &charge);
    let backups = span("backups").run(backups).await?;
    if !is_patient {
        explain_pods(&observed, &mut problems);
    }
    let seen = Seen {
        database: &own,
        observed: &observed,
        cluster: &cluster,
        decision: &decision,
        sql,
        backups: &backups,
        problems: &problems,
        wrote,
        is_known,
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
    if let Stage::Waits(work) = &stage {
        hibernation::note_wait(&mut new, database, work, &now);
    }
    span("report").run(context.announcer().report(database, &new, &current_problems)).await?;
    let is_busy = wrote
        || stage != Stage::Awake
        || decision.step != Step::Nothing
        || decision.operation.as_ref().is_some_and(|operation| operation.kind != AWAIT_APPROVAL)
        || is_moving
        || access.is_busy
        || seen.sql.is_busy()
        || several.is_some_and(|several| several.is_busy());
    Ok(Action::requeue(if is_busy { SOON } else { LATER }))
}

/// Takes the place of all further steps while the pods stop, sleep or are started.
async fn hibernate(
    sleep: &Hibernation<'_>,
    stage: &Stage,
    context: &Context,
) -> Result<Action, OperatorError> {
    let (database, problems, now) = (sleep.database, &sleep.keys.problems, Time(Timestamp::now()));
    if let Stage::StopRouters { warnings } = stage {
        let warnings = warnings.iter().map(|warning| event(EventType::Warning, "Hibernating", warning));
        publish(&context.recorder, &database.object_ref(&()), warnings.collect::<Vec<_>>()).await;
    }
    let mut new = hibernation::status(database, sleep.observed, stage, problems, &now);
    // This is the last chance to learn what can be restored.
    if sleep.can_ask() {
        let (sites, charge) =
            (sites::read(sleep.client, sleep.names).await?, context.stewards.charge(database));
        let backups = backup_status::look(sleep.client, database, &sites, Some(sleep.keys), &charge).await?;
        new.backups = backups.restorable(database);
    }

    context.forget_sql(database);
    sleep.act(stage, now.0).await?;
    context.announcer().report(database, &new, problems).await?;
    Ok(Action::requeue(if *stage == Stage::Asleep { LATER } else { SOON }))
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
    context.announcer().report(database, &new, &[]).await?;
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
        set_condition(
            &mut new,
            database,
            crds::CONDITION_READY,
            "False",
            problem.reason,
            problem.message.clone(),
        );
    }
    context.announcer().report(database, &new, &[problem]).await?;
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
                if let Some(region) = name.strip_prefix(&names.routers_of("")) {
                    regional_secrets::delete(client, names, region).await?;
                }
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
