//! The next step of one cluster among several. Pure.
//!
//! `decide` chooses it from this cluster's own regions, as if there were no others. Then it is held back where it is not this
//! cluster's to take:
//!
//! ```text
//! number of replicas, version   the steward's
//! emptying and deleting cells   only by the newest manifest, and in one cluster at a time
//! restarts, removals, evictions under the permit, which is kept until the registry shows what has become of the cell
//! ```

use super::situation::{Situation, is_silent, release};
use super::{founding, losses};
use crate::cells::{Cluster, answered};
use crate::clusters::part;
use crate::decide::{Decision, Step, decide};
use crate::error::Problem;
use crate::observe::CellPod;
use crate::secrets::{CLUSTER_ID, Founding};
use crds::Operation;
use proto::wire::{CellOverview, OverviewReply};
use std::collections::BTreeSet;
use std::time::Duration;

/// A holder begins nothing new after so long, if another cluster waits.
const TURN: Duration = Duration::from_secs(30);
/// Until a holder has had the permit for so long, it also keeps it for a starting pod whose cell the others know to be down.
const AWAITS_POD: Duration = Duration::from_secs(300);

#[derive(Clone, Debug)]
pub struct Plan {
    /// It holds only under the permit. Otherwise call [`Plan::wait_for_permit`].
    pub decision: Decision,
    pub step_needs_permit: bool,
    /// To be claimed or kept. Otherwise it is returned.
    pub wants_permit: bool,
    /// StatefulSets may be made.
    pub starts_cells: bool,
    /// The NetworkPolicy goes on admitting all that it does, because the manifest's might shut members out.
    pub keeps_policy: bool,
    /// Stores of lost clusters, to be decommissioned beside the step.
    pub give_up: Vec<u64>,
    pub problems: Vec<Problem>,
}

pub fn plan(situation: &Situation<'_>) -> Plan {
    let mut plan = match situation.cluster {
        Cluster::Running(overview) => with_registry(situation, overview),
        _ => Plan::new(without_registry(situation)),
    };
    plan.problems.extend(losses::repair(situation.cluster));

    if let Some(why) = founding::why_no_cells(situation) {
        plan.starts_cells = false;
        plan.decision.operation = Some(operation("AddCells", why));
    }
    plan
}

impl Plan {
    fn new(decision: Decision) -> Plan {
        Plan {
            decision,
            step_needs_permit: false,
            wants_permit: false,
            starts_cells: true,
            keeps_policy: true,
            give_up: Vec::new(),
            problems: Vec::new(),
        }
    }

    /// Takes back all that needs the permit. `holder`: the other cluster that has it.
    pub fn wait_for_permit(&mut self, holder: Option<&str>) {
        self.decision.may_evict = false;
        if self.step_needs_permit {
            self.hold(&holder.map_or("its turn".to_owned(), |holder| format!("cluster {holder}")));
        }
    }

    fn hold(&mut self, awaited: &str) {
        (self.decision.step, self.step_needs_permit) = (Step::Nothing, false);
        if let Some(operation) = &mut self.decision.operation {
            operation.message = format!("waiting for {awaited}; then: {}", operation.message);
        }
    }
}

fn operation(kind: &str, message: String) -> Operation {
    Operation { kind: kind.to_owned(), message }
}

fn without_registry(situation: &Situation<'_>) -> Decision {
    let Situation { clusters, names, observed, cluster, homes, .. } = *situation;
    // As a database that is known, so that `decide` makes none.
    let mut decision =
        decide(&part(clusters.spec, Some(clusters.own)), names, observed, cluster, homes, true);

    // An empty cell with an old template may be looking for the others under a wrong name.
    let is_empty = |pod: &CellPod| {
        let answer =
            situation.survey.own.iter().find(|answer| answer.address == names.cell_address(&pod.name));
        answer.is_some_and(|answer| answer.status.as_ref().is_ok_and(|status| !status.initialized))
    };
    if let Some(pod) = observed.cells.iter().find(|pod| pod.outdated && !pod.terminating && is_empty(pod)) {
        decision.step = Step::Restart { pod: pod.name.clone(), gently: false };
    }

    if situation.founding != Founding::Done && !matches!(cluster, Cluster::Stuck(_)) {
        let (step, text) = match founding::next(situation) {
            Ok(step) => (step, "making the cluster".to_owned()),
            Err(why) => (Step::Nothing, why),
        };
        if decision.step == Step::Nothing {
            decision.step = step;
        }
        decision.operation = Some(operation("Initialize", text));
    }
    decision
}

fn with_registry(situation: &Situation<'_>, overview: &OverviewReply) -> Plan {
    let local = with_local_addresses(situation, overview);
    let mut plan = Plan::new(own_decision(situation, &local));
    // Routers follow the cells of all clusters.
    plan.decision.rolled &= runs_one_release(overview);

    if let Some(awaited) = awaited(situation, &local, &plan.decision.step) {
        plan.hold(&awaited);
    }
    take_turns(situation, &local, &mut plan);
    mind_the_others(situation, overview, &mut plan);
    plan
}

/// Gives this cluster's cells the addresses by which `decide` knows its pods, whatever domain they have started with.
fn with_local_addresses(situation: &Situation<'_>, overview: &OverviewReply) -> OverviewReply {
    let (clusters, names, mut local) = (situation.clusters, situation.names, overview.clone());
    for cell in local.cells.iter_mut().filter(|cell| !clusters.is_elsewhere(names, cell)) {
        if let Some((pod, _)) = names.pod_and_domain(&cell.address) {
            cell.address = names.cell_address(pod);
        }
    }
    local
}

fn own_decision(situation: &Situation<'_>, local: &OverviewReply) -> Decision {
    let mut spec = part(situation.clusters.spec, Some(situation.clusters.own));
    if !situation.is_steward {
        spec.replicas = i32::try_from(local.voters).unwrap_or(spec.replicas);
    }

    // The routers of a cluster that is being drained go last: only they can say whether a database still has its regions.
    let mut observed = situation.observed.clone();
    if spec.regions.is_empty() && !observed.sets.is_empty() {
        observed.routers.clear();
    }
    if let Some(held) = situation.held {
        held.hide(&mut spec, &mut observed);
    }
    decide(
        &spec,
        situation.names,
        &observed,
        &Cluster::Running(Box::new(local.clone())),
        situation.homes,
        true,
    )
}

fn runs_one_release(overview: &OverviewReply) -> bool {
    let members = overview.cells.iter().filter(|cell| cell.replicas > 0 || !is_silent(cell));
    members.map(|cell| release(&cell.version)).collect::<BTreeSet<_>>().len() <= 1
}

/// What a step waits for, besides the permit.
fn awaited(situation: &Situation<'_>, local: &OverviewReply, step: &Step) -> Option<String> {
    match step {
        Step::FinishUpgrade if !situation.is_steward => Some("the steward".to_owned()),
        // The cell would come back under a name that the others cannot find.
        Step::Restart { gently: true, .. } if situation.survey.own_name_fault.is_some() => {
            Some(format!("the domain {} to resolve", situation.clusters.own.domain))
        }
        Step::Decommission { .. } | Step::RemoveLast { .. } | Step::Renew { .. }
            if !situation.is_current() =>
        {
            Some("the newest manifest".to_owned())
        }
        Step::RemoveLast { pod, .. } => awaited_by_volume(situation, local, pod),
        Step::Renew { pod } => awaited_identity(situation, local, pod),
        Step::Decommission { store, cancel: false } if !is_leaving(local, *store) => {
            let is_other = |cell: &&CellOverview| situation.clusters.is_elsewhere(situation.names, cell);
            let other = local.cells.iter().filter(is_other).find(|cell| cell.state == "leaving")?;
            Some(format!("{} to become empty", other.address))
        }
        _ => None,
    }
}

/// `decide` takes a pod that it does not find in the registry for empty. Among several clusters that has two other causes.
fn awaited_by_volume(situation: &Situation<'_>, local: &OverviewReply, pod: &str) -> Option<String> {
    let names = situation.names;

    // A manifest that mixes up the domains makes this cluster's cells look like another's.
    let is_its =
        |cell: &&CellOverview| names.pod_and_domain(&cell.address).is_some_and(|(name, _)| name == pod);
    if let Some(holder) = local.cells.iter().filter(is_its).find(|cell| cell.replicas > 0) {
        return Some(format!("{} to become empty", holder.address));
    }

    awaited_identity(situation, local, pod)
}

/// The registry may be that of another database with the same name. Its word deletes a volume only if their cluster ids match, or if
/// the pod itself reports an empty store.
fn awaited_identity(situation: &Situation<'_>, local: &OverviewReply, pod: &str) -> Option<String> {
    let (names, id) = (situation.names, hex::encode(&local.cluster_id));
    let (answers, address) = (answered(&situation.survey.own), names.cell_address(pod));

    let is_safe = match (answers.iter().find(|(at, _)| *at == address), &situation.survey.known_id) {
        (Some((_, status)), _) => !status.initialized || status.cluster_id == local.cluster_id,
        (None, Some(known)) => *known == id,
        // The id is recorded as soon as any cell of this cluster answers with it.
        (None, None) => false,
    };
    (!is_safe).then(|| {
        format!(
            "a cell of this cluster to answer as a member of database {id} (if none can start, and the volumes here are empty or \
             belong to it, write that id to the key {CLUSTER_ID} of Secret {})",
            names.operator_secret()
        )
    })
}

fn is_leaving(overview: &OverviewReply, store: u64) -> bool {
    overview.cells.iter().any(|cell| cell.store_id == store && cell.state == "leaving")
}

fn take_turns(situation: &Situation<'_>, local: &OverviewReply, plan: &mut Plan) {
    let maintenance = situation.maintenance;
    let is_disturbed = is_disturbed(situation, local);
    let has_had_its_turn = situation.permits.is_some_and(|permits| {
        !permits.row.queue.is_empty()
            && permits.held_for(&situation.clusters.own.name).is_some_and(|held| held > TURN)
    });
    // A cluster that cannot return the permit yet may as well go on.
    let yields = has_had_its_turn && !is_disturbed;

    plan.step_needs_permit = needs_permit(situation, local, &plan.decision.step);
    plan.decision.may_evict &=
        maintenance.has_draining_node && !(plan.step_needs_permit || is_disturbed || yields);
    if plan.step_needs_permit && (yields || maintenance.is_budget_open) {
        plan.hold("its turn");
    }
    // The budget is closed, so it would refuse an eviction, and nobody else can have taken a cell away.
    if let Step::Restart { gently, .. } = &mut plan.decision.step {
        *gently = false;
    }
    plan.wants_permit =
        plan.step_needs_permit || plan.decision.may_evict || is_disturbed || maintenance.is_budget_open;
}

fn needs_permit(situation: &Situation<'_>, local: &OverviewReply, step: &Step) -> bool {
    match step {
        // Only a pod that cannot start, or is no member, is certain not to be missed.
        Step::Restart { pod, .. } => {
            let is_broken = |it: &CellPod| it.name == *pod && !it.ready && it.trouble.is_some();
            let address = situation.names.cell_address(pod);
            !situation.observed.cells.iter().any(is_broken)
                && local.cells.iter().any(|cell| cell.address == address)
        }
        Step::Decommission { store, cancel } => !cancel && !is_leaving(local, *store),
        Step::RemoveLast { .. } => true,
        _ => false,
    }
}

/// Whether a cell of this cluster is stopping, or is down while the registry takes it for live. Other clusters cannot see either.
/// Nor can they see a pod: its cell is live again some seconds before it is ready.
fn is_disturbed(situation: &Situation<'_>, local: &OverviewReply) -> bool {
    let (names, observed) = (situation.names, situation.observed);
    let held = situation.permits.and_then(|permits| permits.held_for(&situation.clusters.own.name));
    let awaits_pod = held.is_some_and(|held| held < AWAITS_POD);

    local.cells.iter().any(|cell| {
        let Some((name, None)) = names.pod_and_domain(&cell.address) else { return false };
        match observed.cells.iter().find(|pod| pod.name == name) {
            Some(pod) => {
                let is_awaited = awaits_pod && pod.trouble.is_none();
                pod.terminating || (!pod.ready && (is_awaited || !is_silent(cell)))
            }
            None => {
                let is_own = name.rsplit_once('-').is_some_and(|(set, _)| observed.sets.contains_key(set));
                is_own && (awaits_pod || !is_silent(cell)) && cell.state != "decommissioned"
            }
        }
    })
}

/// Gives lost clusters up, and tells of what goes on elsewhere.
fn mind_the_others(situation: &Situation<'_>, overview: &OverviewReply, plan: &mut Plan) {
    plan.keeps_policy = !losses::may_shut_out(situation, overview);
    plan.problems.extend(losses::unlisted(situation, overview).filter(|_| situation.is_current()));

    let lost = losses::given_up(situation, overview, &mut plan.problems);
    if situation.is_steward {
        plan.give_up = lost.iter().map(|cell| cell.store_id).collect();
    }

    let holder = situation.permits.and_then(|permits| permits.holder());
    let elsewhere = match holder.filter(|holder| *holder != situation.clusters.own.name) {
        _ if !lost.is_empty() => {
            let replicas: u64 = lost.iter().map(|cell| cell.replicas).sum();
            let text = format!("{} lost cells are given up: {replicas} replicas to rebuild", lost.len());
            Some(operation("RemoveCells", text))
        }
        Some(holder) if overview.under_replicated > 0 => {
            Some(operation("RollCells", format!("a cell of cluster {holder} restarts")))
        }
        _ => None,
    };
    plan.decision.operation = plan.decision.operation.take().or(elsewhere);
}
