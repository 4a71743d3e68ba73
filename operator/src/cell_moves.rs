//! `approval: Manual` for the changes of cells: more of them, fewer, and another number of copies.
//!
//! A change that is not approved is hidden from `decide` and taken out of the StatefulSets, so restarts and repairs go on. Cells are
//! removed one after the other, and the plan of the rest shrinks meanwhile. So the status keeps the plan that has begun.

#[cfg(test)]
mod tests;

use crate::approval::{Approvals, Estimate, is_statement, rounded};
use crate::cells::Cluster;
use crate::decide::{Decision, Homes};
use crate::error::Problem;
use crate::names::Names;
use crate::observe::Observed;
use crate::secrets::Keys;
use crate::sql::{Server, explain};
use crate::zones::zones;
use crds::{DatabaseSpec, MoveKind, MovePlan, Operation};
use proto::wire::OverviewReply;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The kind of the operation while a plan waits.
pub const AWAIT_APPROVAL: &str = "AwaitApproval";
/// For a question to SQL, for which the reconcile waits.
const ANSWER_WAIT: Duration = Duration::from_secs(15);
/// Smaller totals count as these.
const REPLICAS_MIN: u64 = 256;
const BYTES_MIN: u64 = 64 << 20;

/// What must not happen yet.
#[derive(Clone, Debug, Default)]
pub struct Held {
    /// The number of copies that stays in force.
    voters: Option<i32>,
    /// StatefulSets that do not grow, with the cells that they have.
    growing: BTreeMap<String, i32>,
    /// StatefulSets that do not shrink, with the cells that they are to have.
    shrinking: BTreeMap<String, i32>,
    pub plans: Vec<MovePlan>,
}

impl Held {
    /// Makes what is held look as if it were done, or not wanted.
    pub fn hide(&self, spec: &mut DatabaseSpec, observed: &mut Observed) {
        spec.replicas = self.voters.unwrap_or(spec.replicas);
        observed.sets.extend(self.shrinking.clone());
    }

    /// An object as it may be applied. `None`: not at all.
    pub fn limit(&self, mut object: Value) -> Option<Value> {
        let there = object["metadata"]["name"].as_str().and_then(|name| self.growing.get(name)).copied();
        match there.filter(|_| object["kind"] == "StatefulSet") {
            Some(0) => return None,
            Some(there) => object["spec"]["replicas"] = there.into(),
            None => {}
        }
        Some(object)
    }

    /// Says why the cells that `decide` waits for do not come.
    pub fn explain(&self, decision: &mut Decision) {
        let plan = self.plans.iter().find(|plan| plan.kind == MoveKind::AddCells);
        if let Some(plan) = plan
            && decision.operation.as_ref().is_some_and(|operation| operation.kind == "AddCells")
        {
            decision.operation = Some(awaiting(plan));
        }
    }
}

pub fn awaiting(plan: &MovePlan) -> Operation {
    let message = format!("plan {} waits for spec.approvedPlans: {}", plan.hash, plan.change);
    Operation { kind: AWAIT_APPROVAL.to_owned(), message }
}

/// What a reconcile knows before it decides.
pub struct Cells<'a> {
    /// With this cluster's own regions.
    pub spec: &'a DatabaseSpec,
    pub names: &'a Names,
    pub observed: &'a Observed,
    pub cluster: &'a Cluster,
    pub homes: &'a Homes,
    /// A cluster of this name was made before.
    pub is_known: bool,
    /// What the Database's status has.
    pub listed: &'a [MovePlan],
}

/// The cells that are too many, and still members.
#[derive(Debug, Default, PartialEq)]
struct Surplus {
    /// With the cells that they are to have.
    sets: BTreeMap<String, i32>,
    pods: BTreeSet<String>,
    stores: Vec<u64>,
}

/// What is known of a change. `Ok(None)`: it moves nothing. `Err`: why it has no plan now.
type Answer = Result<Option<Estimate>, String>;

impl Cells<'_> {
    /// Plans the changes of cells that the spec asks for. Without `approval: Manual` it asks nobody and holds nothing.
    pub async fn hold(&self, keys: &Keys, problems: &mut Vec<Problem>) -> Held {
        let mut held = Held::default();
        if !Approvals::of(self.spec).are_needed() {
            return held;
        }
        self.hold_growth(&mut held);
        let Cluster::Running(overview) = self.cluster else {
            held.plans.extend(self.listed.iter().filter(|plan| !is_statement(plan)).cloned());
            return held;
        };

        let (voters, wanted) = (i32::try_from(overview.voters).unwrap_or(i32::MAX), self.spec.replicas);
        if voters != wanted {
            let sql = "select (select count(*) from meridian_catalog.tables),
                (select coalesce(sum(bytes), 0)::int8 from meridian_catalog.cells)";
            let answer = self.ask(keys, sql).await.map(|row| {
                let (tables, bytes): (i64, i64) = (row.get(0), row.get(1));
                (tables > 0).then(|| of_copies(bytes.unsigned_abs(), voters, wanted))
            });
            let change = format!("ranges get {wanted} replicas, after {voters}");
            if self.judge(MoveKind::SetReplicas, change, answer, &mut held, problems).is_err() {
                held.voters = Some(voters);
            }
        }

        let surplus = self.surplus(overview);
        if let Some(begun) = self.begun(&surplus) {
            held.plans.push(begun.clone());
        } else if !surplus.stores.is_empty() {
            let stores: Vec<String> = surplus.stores.iter().map(u64::to_string).collect();
            let sql = format!(
                "select report, plan::text from meridian_decommission_plan('{{{}}}'::int8[])",
                stores.join(",")
            );
            let answer = self.ask(keys, &sql).await.map(|row| Some(of_removal(row.get(0), row.get(1))));
            self.hold_removal(surplus, answer, &mut held, problems);
        }
        held
    }

    async fn ask(&self, keys: &Keys, sql: &str) -> Result<tokio_postgres::Row, String> {
        if self.observed.routers_ready() == 0 {
            return Err("no router is ready".to_owned());
        }

        let server = Server::new(self.names, &keys.admin, &keys.password);
        let asked = async {
            let admin = server.admin().await.map_err(|error| error.to_string())?;
            admin.query_one(sql, &[]).await.map_err(|error| explain(&error))
        };
        let late = |_| Err(format!("no answer within {} s", ANSWER_WAIT.as_secs()));
        tokio::time::timeout(ANSWER_WAIT, asked).await.unwrap_or_else(late)
    }

    /// Gives the approved plan, if the change needs one.
    ///
    /// # Errors
    /// The change must wait. Its plan is in `held`, or `problems` says why it has none.
    fn judge(
        &self,
        kind: MoveKind,
        change: String,
        answer: Answer,
        held: &mut Held,
        problems: &mut Vec<Problem>,
    ) -> Result<Option<MovePlan>, Waits> {
        let plan = match answer {
            Ok(None) => return Ok(None),
            Ok(Some(estimate)) => estimate.into_plan(kind, change),
            Err(why) => {
                problems.push(Problem {
                    reason: "NoPlan",
                    message: format!("{change}: there is no plan yet: {why}"),
                });
                return Err(Waits);
            }
        };
        if Approvals::of(self.spec).cover(&plan) {
            return Ok(Some(plan));
        }

        // New figures in the status would cause the next reconcile at once.
        let shown = self.listed.iter().find(|shown| shown.hash == plan.hash && shown.emptying.is_empty());
        held.plans.push(shown.cloned().unwrap_or(plan));
        Err(Waits)
    }

    fn wanted(&self) -> BTreeMap<String, i32> {
        zones(self.spec).iter().map(|zone| (self.names.cells_of(&zone.name), zone.cells)).collect()
    }

    /// It needs no SQL, because the new cells may be what SQL lacks.
    fn hold_growth(&self, held: &mut Held) {
        let Observed { sets, volumes, .. } = self.observed;
        let (mut growing, mut parts, mut added) = (BTreeMap::new(), Vec::new(), 0);
        for (set, wanted) in self.wanted() {
            let there = sets.get(&set).max(volumes.get(&set)).copied().unwrap_or(0);
            if there < wanted {
                parts.push(format!("{set} grows from {there} to {wanted} cells"));
                added += u64::from(wanted.abs_diff(there));
                growing.insert(set, there);
            }
        }

        let is_held = match self.cluster {
            _ if growing.is_empty() => false,
            Cluster::Running(overview) => {
                let answer = Ok(Some(of_growth(overview, added)));
                self.judge(MoveKind::AddCells, parts.join("; "), answer, held, &mut Vec::new()).is_err()
            }
            // The first cells move nothing.
            _ => self.is_known && !(sets.is_empty() && volumes.is_empty()),
        };
        if is_held {
            held.growing = growing;
        }
    }

    /// Without the cells of a region that a database still has: `decide` keeps those anyway.
    fn surplus(&self, overview: &OverviewReply) -> Surplus {
        let (wanted, mut surplus) = (self.wanted(), Surplus::default());
        for cell in overview.cells.iter().filter(|cell| cell.state != "decommissioned") {
            let Some((pod, _)) = self.names.pod_and_domain(&cell.address) else { continue };
            let Some((set, ordinal)) = pod.rsplit_once('-') else { continue };
            let (stay, there) =
                (wanted.get(set).copied().unwrap_or(0), self.observed.sets.get(set).copied().unwrap_or(0));

            let may_go = self.spec.regions.iter().any(|region| region.name == cell.region)
                || self.homes.as_ref().is_some_and(|homes| !homes.contains_key(&cell.region));
            if may_go && ordinal.parse::<i32>().is_ok_and(|ordinal| (stay..there).contains(&ordinal)) {
                surplus.sets.insert(set.to_owned(), stay);
                surplus.pods.insert(pod.to_owned());
                surplus.stores.push(cell.store_id);
            }
        }
        surplus
    }

    /// The approved removal of which this is the rest.
    fn begun(&self, surplus: &Surplus) -> Option<&MovePlan> {
        // While SQL is silent, it is not known which cells may go.
        let is_over = surplus.pods.is_empty() && self.homes.is_some();
        let plan = self.listed.iter().find(|plan| !is_over && !plan.emptying.is_empty())?;
        let is_rest = surplus.pods.iter().all(|pod| plan.emptying.contains(pod));
        (is_rest && Approvals::of(self.spec).cover(plan)).then_some(plan)
    }

    fn hold_removal(&self, surplus: Surplus, answer: Answer, held: &mut Held, problems: &mut Vec<Problem>) {
        let pods: Vec<String> = surplus.pods.into_iter().collect();
        let change = format!("cells are emptied and deleted: {}", pods.join(", "));
        match self.judge(MoveKind::RemoveCells, change, answer, held, problems) {
            Ok(approved) => held.plans.extend(approved.map(|plan| MovePlan { emptying: pods, ..plan })),
            Err(Waits) => held.shrinking = surplus.sets,
        }
    }
}

/// A change is not approved.
struct Waits;

fn of_growth(overview: &OverviewReply, added: u64) -> Estimate {
    let members = overview.cells.iter().filter(|cell| cell.state != "decommissioned");
    let (cells, replicas) =
        members.fold((added, 0_u64), |(cells, replicas), cell| (cells + 1, replicas + cell.replicas));
    let share = replicas * added / cells;

    let effect = format!(
        "Moves about {share} of {replicas} replicas to the new cells, as far as their regions may hold them"
    );
    Estimate { effects: vec![effect], totals: format!("up to {} replicas", rounded(share, REPLICAS_MIN)) }
}

/// `stored`: the bytes of all cells.
fn of_copies(stored: u64, voters: i32, wanted: i32) -> Estimate {
    let bytes = stored / u64::from(voters.unsigned_abs().max(1)) * u64::from(wanted.abs_diff(voters));
    let verb = if wanted > voters { "Copies" } else { "Deletes" };

    let effect = format!("{verb} up to about {} MB of replicas", bytes.div_ceil(1 << 20));
    Estimate { effects: vec![effect], totals: format!("up to {} bytes", rounded(bytes, BYTES_MIN)) }
}

/// Of the row of `meridian_decommission_plan`.
fn of_removal(report: &str, plan: &str) -> Estimate {
    let plan: Value = serde_json::from_str(plan).unwrap_or_default();
    let totals = plan["Digest"].as_str().unwrap_or_default().to_owned();
    Estimate { effects: report.lines().map(str::to_owned).collect(), totals }
}
