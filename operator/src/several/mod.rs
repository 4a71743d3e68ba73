//! What a reconcile adds for a Database that spans several Kubernetes clusters. Each has an operator of its own, and they meet
//! only in the database: in its registry, and in its row of permits (`proto::permits`).
//!
//! ```text
//! survey       who answers, in all clusters
//! manifest     the digest by which operators compare what they have
//! maintenance  draining nodes, and the budget
//! admission    the addresses that the cells admit
//! situation    all of it together
//! founding     who makes the database, and when cells start    (pure)
//! losses       clusters that are gone                          (pure)
//! plan         the next step, and whether it needs the permit  (pure)
//! report       conditions                                      (pure)
//! here         the calls, in their order
//! ```

mod survey;
mod manifest;
mod maintenance;
mod admission;
mod situation;
mod founding;
mod losses;
mod plan;
mod report;

#[cfg(test)]
mod tests;

pub use maintenance::close_budget;

use crate::cell_moves::Held;
use crate::cells::{self, Cluster, Order};
use crate::clusters::Clusters;
use crate::decide::{Decision, Homes, Step};
use crate::error::{OperatorError, Problem};
use crate::identity;
use crate::names::Names;
use crate::observe::Observed;
use crate::secrets::{self, Founding};
use crate::steward::{Stewards, Tenure};
use crds::{Database, DatabaseStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use maintenance::Maintenance;
use plan::Plan;
use proto::permits::{STEWARD_LASTS, is_newest};
use proto::wire::{self, permits_request::Claim};
use proto::{Dialer, admin::AdminError};
use serde_json::Value;
use situation::{ACT_WITHIN, Permits, Situation};
use std::time::Duration;
use survey::Survey;
use tokio::time::Instant;

/// The steward stops its work so long before its permit ends, for clocks and for statements on their way.
const STEWARD_MARGIN: Duration = Duration::from_secs(15);

/// What a reconcile has at hand when it turns to the other clusters.
pub struct Parts<'a> {
    pub client: &'a kube::Client,
    pub database: &'a Database,
    pub clusters: Clusters<'a>,
    pub names: &'a Names,
    pub observed: &'a Observed,
    pub founding: Founding,
    /// The database's id, if it has been learnt.
    pub known_id: Option<&'a str>,
    pub dialer: &'a Dialer,
    pub stewards: &'a Stewards,
    /// Before anything was observed.
    pub began: Instant,
}

/// One look at all clusters.
pub struct Several<'a> {
    parts: Parts<'a>,
    survey: Survey,
    pub cluster: Cluster,
    /// Of cells that take orders, in any cluster.
    pub addresses: Vec<String>,
    maintenance: Maintenance,
    /// Address ranges, by the cells' NetworkPolicy as it is.
    admitted: Vec<String>,
    permits: Option<Permits>,
    is_alone: bool,
    is_steward: bool,
    plan: Option<Plan>,
}

impl<'a> Several<'a> {
    /// Asks the cells of all clusters, and claims the steward's permit. `own`: the addresses of this cluster's pods.
    ///
    /// # Errors
    /// Kubernetes does not answer. `Missing`: a cell of this cluster belongs to another database.
    pub async fn ask(
        parts: Parts<'a>,
        own: Vec<String>,
        problems: &mut Vec<Problem>,
    ) -> Result<Several<'a>, OperatorError> {
        let maintenance = maintenance::read(parts.client, parts.names, parts.observed, problems).await?;
        let admitted = admission::read(parts.client, parts.names).await?;
        let survey = survey::survey(parts.clusters, parts.names, parts.dialer, own, parts.known_id).await;
        identity::check(parts.known_id, &cells::answered(&survey.own), parts.names)?;
        let to_ask = survey.to_ask();
        let addresses = to_ask.iter().map(|(address, _)| address.clone()).collect();
        let cluster = cells::judge(parts.dialer, to_ask).await;

        let is_alone = matches!(&cluster, Cluster::Running(overview) if situation::is_alone(parts.names, parts.observed, overview));
        let mut several = Several {
            parts,
            survey,
            cluster,
            addresses,
            maintenance,
            admitted,
            permits: None,
            is_alone,
            is_steward: false,
            plan: None,
        };
        if matches!(several.cluster, Cluster::Running(_)) {
            several.claim_steward().await?;
        }
        Ok(several)
    }

    /// Whether a cell of this cluster has answered as a member of the database with this id.
    pub fn has_member_of(&self, id: &[u8]) -> bool {
        self.survey.own.iter().any(|answer| answer.status.as_ref().is_ok_and(|it| it.cluster_id[..] == *id))
    }

    async fn claim_steward(&mut self) -> Result<(), OperatorError> {
        let Parts { client, database, clusters, names, observed, stewards, .. } = self.parts;
        let until = Instant::now() + (STEWARD_LASTS - STEWARD_MARGIN);
        if self.is_alone {
            stewards.note(database, Tenure::Open(until));
            self.is_steward = true;
            return Ok(());
        }

        let claim = wire::StewardClaim {
            revision: clusters.spec.revision.unwrap_or(0).unsigned_abs(),
            digest: manifest::digest(client, names, clusters.spec).await?,
            // It reaches SQL through its own routers.
            is_wanted: observed.routers_ready() > 0,
            is_working: stewards.is_working(database),
        };
        let sent = manifest::as_sent(&claim, observed);
        let is_wanted = sent.is_wanted;
        // Without an answer the present term runs out by itself.
        let Some((row, now_ms)) = self.claim(Claim::Steward(sent)).await else { return Ok(()) };

        let is_newest = is_newest(&row, &claim);
        let is_ours = row.steward.as_ref().is_some_and(|steward| steward.holder == clusters.own.name);
        self.is_steward = is_ours && is_newest && is_wanted;
        let tenure = match (is_ours, self.is_steward) {
            (true, true) => Tenure::Open(until),
            (true, false) => Tenure::Closing(until),
            (false, _) => Tenure::Over,
        };
        stewards.note(database, tenure);
        self.permits = Some(Permits { row, now_ms, is_newest });
        Ok(())
    }

    /// The row afterwards, and the cells' time.
    async fn claim(&self, claim: Claim) -> Option<(wire::PermitsRow, u64)> {
        let request =
            wire::PermitsRequest { holder: self.parts.clusters.own.name.clone(), claim: Some(claim) };
        match cells::permits(self.parts.dialer, &self.addresses, &request).await {
            Ok(reply) => Some((reply.row.unwrap_or_default(), reply.now_ms)),
            Err(error) => {
                tracing::info!(database = self.parts.names.database, %error, "no permit is granted now");
                None
            }
        }
    }

    fn situation<'s>(&'s self, homes: &'s Homes) -> Situation<'s> {
        Situation {
            clusters: self.parts.clusters,
            names: self.parts.names,
            observed: self.parts.observed,
            maintenance: self.maintenance,
            survey: &self.survey,
            cluster: &self.cluster,
            homes,
            founding: self.parts.founding,
            permits: self.permits.as_ref(),
            is_steward: self.is_steward,
            held: None,
        }
    }

    /// Decides, and claims or returns the permit for it.
    ///
    /// # Errors
    /// Kubernetes does not answer.
    pub async fn decide(
        &mut self,
        homes: &Homes,
        held: &Held,
        problems: &mut Vec<Problem>,
    ) -> Result<Decision, OperatorError> {
        let mut plan = plan::plan(&Situation { held: Some(held), ..self.situation(homes) });
        problems.append(&mut plan.problems);

        if !self.is_alone && !self.claim_disruption(&plan).await {
            let holder = self.permits.as_ref().and_then(Permits::holder);
            plan.wait_for_permit(holder.filter(|holder| *holder != self.parts.clusters.own.name));
        }
        if matches!(plan.decision.step, Step::Initialize { .. }) && self.parts.founding == Founding::NotBegun
        {
            secrets::note_begun(self.parts.client, self.parts.names).await?;
        }

        let decision = plan.decision.clone();
        self.plan = Some(plan);
        Ok(decision)
    }

    /// Says whether this look may act under the permit.
    async fn claim_disruption(&mut self, plan: &Plan) -> bool {
        let own = self.parts.clusters.own.name.as_str();
        let Some(seen) = &self.permits else { return false };
        if !plan.wants_permit && !seen.involves(own) {
            return false;
        }

        let is_newest = seen.is_newest;
        let seen_until_ms = seen.row.disruption.as_ref().map_or(0, |permit| permit.until_ms);
        let claim = wire::DisruptionClaim { is_wanted: plan.wants_permit, seen_until_ms };
        let Some((row, now_ms)) = self.claim(Claim::Disruption(claim)).await else { return false };

        let permits = self.permits.insert(Permits { row, now_ms, is_newest });
        permits.covers(own, self.parts.began.elapsed())
    }

    /// An object of the manifest as it may be applied now. `None`: not at all.
    pub fn limit(&self, mut object: Value) -> Option<Value> {
        let Some(plan) = &self.plan else { return Some(object) };
        let is_of_cells = object["metadata"]["name"] == self.parts.names.cells();
        if plan.keeps_policy && is_of_cells && object["kind"] == "NetworkPolicy" {
            admission::keep(&mut object, &self.admitted);
        }
        (plan.starts_cells || object["kind"] != "StatefulSet").then_some(object)
    }

    /// Whether the permit still covers the step, if that needs it.
    pub fn is_in_time(&self) -> bool {
        self.parts.began.elapsed() < ACT_WITHIN
            || self.plan.as_ref().is_some_and(|plan| !plan.step_needs_permit)
    }

    /// Decommissions the cells of lost clusters. A refusal of one does not hold up the others.
    pub async fn give_up(&self, problems: &mut Vec<Problem>) {
        let Some(plan) = &self.plan else { return };
        let mut orders = Vec::new();
        for store_id in plan.give_up.iter().copied() {
            let order = Order::Decommission(wire::DecommissionRequest { store_id, cancel: false });
            orders.push(async move { cells::order(self.parts.dialer, &self.addresses, &order).await });
        }

        let mut refusal = None;
        for answer in futures::future::join_all(orders).await {
            match answer {
                Ok(()) => {}
                Err(AdminError::Refused(why)) => refusal = refusal.or(Some(why)),
                Err(error) => tracing::info!(%error, "a lost cell is given up later"),
            }
        }
        problems.extend(refusal.map(|message| Problem { reason: "CellsRefuse", message }));
    }

    pub fn add_to(&self, status: &mut DatabaseStatus, homes: &Homes, now: &Time) {
        report::add_to(status, &self.situation(homes), self.parts.database, now);
    }

    /// Whether a permit is awaited, or is to be returned soon.
    pub fn is_busy(&self) -> bool {
        let steward = self.permits.as_ref().and_then(|permits| permits.row.steward.as_ref());
        let hands_over =
            !self.is_steward && steward.is_some_and(|it| it.holder == self.parts.clusters.own.name);
        hands_over || self.plan.as_ref().is_some_and(|plan| plan.wants_permit)
    }
}
