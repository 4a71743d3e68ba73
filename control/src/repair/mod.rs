//! `meridian cell repair`: brings back the ranges whose majority is on stores that are gone for good.
//!
//! ```text
//! survey     every cell that is not named as lost answers, and none that is       changes nothing
//! seal       each survivor refuses the lost stores, durably                       no such range can commit any more
//! wait       until their leases have ended
//! revive     the longest log of each range gets the survivors as its members      again for the halves of splits in those logs
//! record     the registry drops the stores                                        the placement driver then adds replicas
//! recreate*  keys without any replica get empty ranges                            only on request
//! publish    addressing rows are written anew
//! advance*   counters skip the ids that lost commits may have allocated
//! open*      the survivors serve routers again
//! ```
//! A repair that may lose commits starts a new *epoch*, and only such a repair takes the steps with a star. The seal stores the epoch
//! as pending on every survivor before any range falls back. Until it opens, nothing allocates an id: no router is served, no range
//! splits and no cell joins. Every process restarts in a new epoch, so no cache, session or transaction outlives the lost history.
//!
//! The tool keeps no state, and each step may be repeated, so an interrupted repair is completed by running it again. Nothing starts it
//! but a person: on both sides of a partition of three against three it would succeed, and make two clusters.

mod choice;
mod stopped;
mod epoch;
mod lost;
#[cfg(test)]
mod tests;

pub use choice::{Choice, RangeRepair, Verdict};

use crate::error::{ControlError, ControlResult};
use async_trait::async_trait;
use choice::{Surveys, judge};
use epoch::TargetEpoch;
use futures::future::BoxFuture;
use futures::future::{join_all, try_join_all};
use kv::{CellDescriptor, DomicileId, RangeId, StoreId};
use prost::Message;
use proto::admin::AdminError;
use proto::wire::{Epoch, FailedCommand, RepairReply, RepairRequest, RepairStep, ReplicaReport, Revival};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::sleep;

/// Beyond the length of a lease: for the offset between clocks, and for answers of lost stores that were on their way.
const SEAL_MARGIN: Duration = Duration::from_secs(2);
const ROUND_EVERY: Duration = Duration::from_secs(1);
const ROUNDS_MAX: usize = 300;
/// Rounds for which an epoch stays closed because a replica lags.
const CATCH_UP_ROUNDS_MAX: usize = 20;

/// The way to the cells, by their addresses.
#[async_trait]
pub trait Cells: Send + Sync {
    /// # Errors
    /// The cell does not answer in time, or refuses.
    async fn ask(&self, address: &str, request: RepairRequest) -> Result<RepairReply, AdminError>;
}

/// Whether the administrator has agreed to lose acknowledged commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    Refused,
    Accepted,
}

/// The remedies that the administrator allows beyond reviving ranges. Each of these loses data.
#[derive(Clone, Debug, Default)]
pub struct Remedies {
    pub skip_failed_commands: bool,
    pub recreate_ranges: bool,
    /// The ranges whose stopped replicas are deleted.
    pub discard_stopped: BTreeSet<RangeId>,
}

/// What a repair would do.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The ranges without a majority, those of the system domicile first.
    pub ranges: Vec<RangeRepair>,
    /// Domiciles with keys of which no survivor has a sound replica.
    pub uncovered: Vec<DomicileId>,
    /// The commands that stop every replica of their ranges.
    pub failed_commands: Vec<FailedCommand>,
    /// The other ranges that have stopped replicas and no running majority.
    pub stalled: BTreeSet<RangeId>,
    /// The domiciles that may have lost commits in an interrupted repair, which this one finishes.
    pub interrupted: Vec<DomicileId>,
    pub remedies: Remedies,
    names: BTreeMap<DomicileId, String>,
}

impl Plan {
    pub fn may_lose_commits(&self) -> bool {
        !(self.uncovered.is_empty()
            && self.interrupted.is_empty()
            && self.remedies.discard_stopped.is_empty()
            && self.at_risk().is_empty())
    }

    /// The domiciles that would continue without some of their commits.
    pub fn at_risk(&self) -> BTreeSet<DomicileId> {
        let mut domiciles = domiciles_at_risk(&self.ranges);
        domiciles.extend(self.skipped().iter().map(|command| DomicileId(command.domicile_id)));
        domiciles.extend(self.recreated());
        domiciles
    }

    /// # Errors
    /// `CannotRepair`: the plan needs a consent that the administrator has not given.
    pub fn check(&self, loss: Loss) -> ControlResult<()> {
        let is_catalog = |command: &FailedCommand| command.domicile_id == DomicileId::SYSTEM.0;
        if !self.remedies.skip_failed_commands && self.failed_commands.iter().any(is_catalog) {
            return Err(refusal(
                "a failed command stops the catalog; give --skip-failed-commands".to_owned(),
            ));
        }
        if self.may_lose_commits() && loss == Loss::Refused {
            return Err(needs_consent());
        }
        Ok(())
    }

    fn skipped(&self) -> &[FailedCommand] {
        if self.remedies.skip_failed_commands { &self.failed_commands } else { &[] }
    }

    fn recreated(&self) -> &[DomicileId] {
        if self.remedies.recreate_ranges { &self.uncovered } else { &[] }
    }

    pub fn name(&self, domicile: DomicileId) -> String {
        self.names.get(&domicile).cloned().unwrap_or_else(|| domicile.to_string())
    }
}

/// The survivors of a cluster, and the stores that it is to give up.
pub struct Repair<'a> {
    cells: &'a dyn Cells,
    addresses: BTreeMap<StoreId, String>,
    /// With those of earlier repairs.
    lost: BTreeSet<StoreId>,
    first_surveys: Surveys,
    first_epoch: TargetEpoch,
    remedies: Remedies,
    choice: Choice,
}

/// The result of comparing the spans of all replicas.
#[derive(Default)]
struct Coverage {
    uncovered: BTreeSet<DomicileId>,
    merged: BTreeSet<RangeId>,
}

fn domiciles_at_risk(ranges: &[RangeRepair]) -> BTreeSet<DomicileId> {
    ranges.iter().filter(|range| range.may_lose_commits()).map(|range| range.domicile).collect()
}

fn refusal(text: String) -> ControlError {
    ControlError::CannotRepair(text)
}

fn list<'s>(stores: impl Iterator<Item = &'s StoreId>) -> String {
    stores.map(|store| store.0.to_string()).collect::<Vec<_>>().join(",")
}

impl<'a> Repair<'a> {
    /// Finds and surveys all cells, beginning with those at `join`.
    ///
    /// # Errors
    /// `CannotRepair`: a cell of `lost` answers or is unknown, or another one is silent.
    pub fn find(
        cells: &'a dyn Cells,
        join: &'a [String],
        mut lost: BTreeSet<StoreId>,
    ) -> BoxFuture<'a, ControlResult<Repair<'a>>> {
        Box::pin(async move {
            let (mut addresses, mut surveys) = (BTreeMap::new(), Surveys::new());
            let (mut known, mut given_up) = (BTreeSet::new(), BTreeSet::new());
            let (mut due, mut asked) = (join.iter().cloned().collect::<BTreeSet<String>>(), BTreeSet::new());
            let (mut cluster_id, mut epochs) = (None, Vec::new());
            while !due.is_empty() {
                let calls: Vec<_> =
                    due.iter().map(|address| cells.ask(address, RepairRequest::default())).collect();
                let answers = join_all(calls).await;
                asked.extend(due.iter().cloned());

                for (address, answer) in std::mem::take(&mut due).into_iter().zip(answers) {
                    let Ok(mut survey) =
                        answer.inspect_err(|error| tracing::debug!(address, %error, "no survey"))
                    else {
                        continue;
                    };
                    let book = survey.book.take().unwrap_or_default();
                    // An address may be another cluster's by now.
                    if *cluster_id.get_or_insert_with(|| book.cluster_id.clone()) != book.cluster_id {
                        continue;
                    }
                    for cell in book.cells.into_iter().filter_map(|cell| CellDescriptor::decode(cell).ok()) {
                        known.insert(StoreId(cell.store_id));
                        due.extend(Some(cell.address).filter(|address| !asked.contains(address)));
                    }
                    let too_old = || {
                        refusal(format!(
                            "cell {} runs an earlier release; start it with this one",
                            survey.store_id
                        ))
                    };
                    epochs.push(book.epoch.ok_or_else(too_old)?);
                    given_up.extend(book.lost_stores.into_iter().map(StoreId));
                    addresses.insert(StoreId(survey.store_id), address);
                    surveys.insert(StoreId(survey.store_id), survey);
                }
            }

            if surveys.is_empty() {
                return Err(refusal(format!("no cell of --join {} answers", join.join(","))));
            }
            let unknown = list(lost::mistyped(&lost, &(&known | &given_up), &surveys).iter());
            if !unknown.is_empty() {
                return Err(refusal(format!(
                    "no survivor knows cell {unknown}; correct it or leave it out of --lost; the cells are {}",
                    list(known.iter())
                )));
            }
            let mut first_epoch = TargetEpoch::newest(&epochs);
            first_epoch.is_resumable &= lost.is_subset(&given_up);
            lost.extend(given_up);
            let alive = list(lost.iter().filter(|store| surveys.contains_key(*store)));
            if !alive.is_empty() {
                return Err(refusal(format!(
                    "cell {alive} answers; stop it for good, or leave it out of --lost"
                )));
            }
            let silent =
                list(known.iter().filter(|store| !surveys.contains_key(*store) && !lost.contains(*store)));
            if !silent.is_empty() {
                return Err(refusal(format!(
                    "cell {silent} does not answer; start it with this release, or add it to --lost if it is gone for good"
                )));
            }
            let (remedies, choice) = (Remedies::default(), Choice::LongestLog);
            Ok(Repair { cells, addresses, lost, first_surveys: surveys, first_epoch, remedies, choice })
        })
    }

    pub fn with_remedies(self, remedies: Remedies) -> Repair<'a> {
        Repair { remedies, ..self }
    }

    /// Lets the simulator plant a fault.
    pub fn with_choice(self, choice: Choice) -> Repair<'a> {
        Repair { choice, ..self }
    }

    /// Says what `carry_out` would do, and changes nothing.
    ///
    /// # Errors
    /// A survivor does not answer. `CannotRepair`: a part of the system domicile has no copy left, or replicas keep disappearing.
    pub fn plan(&self) -> BoxFuture<'_, ControlResult<Plan>> {
        Box::pin(async move {
            let mut surveys = self.first_surveys.clone();
            for _ in 0..ROUNDS_MAX {
                let plan = self.plan_from(surveys).await?;
                match self.survey_if_outdated(&plan.ranges).await? {
                    Some(newer) => surveys = newer,
                    None => return Ok(plan),
                }
            }
            Err(refusal(format!("replicas still disappear after {ROUNDS_MAX} surveys; repeat the repair")))
        })
    }

    /// Returns a new survey if one of the ranges that may lose commits has no running replica any more.
    ///
    /// A lagging cell can remove its replica of a merged range between a survey and `coverage`. That range then seems to have lost its
    /// majority, and `coverage` cannot report it as merged.
    async fn survey_if_outdated(&self, ranges: &[RangeRepair]) -> ControlResult<Option<Surveys>> {
        let at_risk = ranges.iter().filter(|range| range.may_lose_commits());
        let mut missing: BTreeSet<u64> = at_risk.map(|repair| repair.range.0).collect();
        if missing.is_empty() {
            return Ok(None);
        }

        let surveys = self.survey().await?;
        for replica in surveys.values().flat_map(|survey| &survey.replicas) {
            missing.remove(&replica.range_id);
        }
        Ok((!missing.is_empty()).then_some(surveys))
    }

    async fn plan_from(&self, surveys: Surveys) -> ControlResult<Plan> {
        // A range that has a majority replaces its stopped replicas by itself, or keeps them in quarantine.
        let mut remedies = self.remedies.clone();
        let stalled = judge(&surveys, &self.lost, self.choice).stalled;
        remedies.discard_stopped.retain(|range| stalled.contains(range));
        let surveys = stopped::after_discarding(surveys, &remedies.discard_stopped);

        let mut judged = judge(&surveys, &self.lost, self.choice);
        let failed_commands: Vec<FailedCommand> =
            judged.stalled.iter().flat_map(|range| stopped::skippable(&surveys, *range)).collect();
        let failed: BTreeSet<RangeId> =
            failed_commands.iter().map(|command| RangeId(command.range_id)).collect();

        let rows = surveys.values().flat_map(|survey| &survey.domiciles);
        let mut names: BTreeMap<_, _> =
            rows.map(|row| (DomicileId(row.domicile_id), row.name.clone())).collect();
        names.entry(DomicileId::SYSTEM).or_insert_with(|| "system".to_owned());

        let domiciles =
            names.keys().copied().chain(judged.ranges.iter().map(|range| range.domicile)).collect();
        let Coverage { mut uncovered, merged } = self.coverage(&surveys, domiciles, &failed).await?;
        if uncovered.contains(&DomicileId::SYSTEM) {
            let text = "no survivor has a copy of the whole catalog; bring back one of the lost stores, or restore a backup";
            return Err(refusal(text.to_owned()));
        }
        uncovered.retain(|domicile| names.contains_key(domicile));

        let is_explained = |range: &RangeId| merged.contains(range) || failed.contains(range);
        judged.ranges.retain(|repair| !is_explained(&repair.range));
        judged.stalled.retain(|range| !is_explained(range));

        let epoch = &self.first_epoch.epoch;
        Ok(Plan {
            ranges: judged.ranges,
            uncovered: Vec::from_iter(uncovered),
            failed_commands,
            stalled: judged.stalled,
            interrupted: epoch
                .domicile_ids
                .iter()
                .copied()
                .filter(|_| epoch.is_pending)
                .map(DomicileId)
                .collect(),
            remedies,
            names,
        })
    }

    /// Asks a cell of each domicile, since only those may see its keys. The stopped replicas of `restartable` count as sound.
    async fn coverage(
        &self,
        surveys: &Surveys,
        domiciles: BTreeSet<DomicileId>,
        restartable: &BTreeSet<RangeId>,
    ) -> ControlResult<Coverage> {
        let mut holders = BTreeMap::new();
        for (store, survey) in surveys {
            holders.extend(survey.replicas.iter().map(|replica| (replica.domicile_id, *store)));
            holders.extend(survey.failed_commands.iter().map(|command| (command.domicile_id, *store)));
        }

        let (mut coverage, mut by_holder) = (Coverage::default(), BTreeMap::<StoreId, Vec<u32>>::new());
        for domicile in domiciles {
            match holders.get(&domicile.0) {
                Some(holder) => by_holder.entry(*holder).or_default().push(domicile.0),
                None => coverage.uncovered.extend([domicile]),
            }
        }

        for (holder, domicile_ids) in by_holder {
            let range_ids = restartable.iter().map(|range| range.0).collect();
            let request = self.request(RepairStep::Cover, &self.first_epoch.epoch);
            let reply = self.ask(holder, RepairRequest { domicile_ids, range_ids, ..request }).await?;
            coverage.uncovered.extend(reply.uncovered_domicile_ids.into_iter().map(DomicileId));
            coverage.merged.extend(reply.merged_ranges.into_iter().map(RangeId));
        }
        Ok(coverage)
    }

    /// Repairs, and returns the ranges that it had to leave without a majority.
    ///
    /// # Errors
    /// `CannotRepair`: commits may be lost, and `loss` forbids that. After any other error it must be run again.
    pub fn carry_out<'b>(
        &'b self,
        plan: &'b Plan,
        loss: Loss,
    ) -> BoxFuture<'b, ControlResult<Vec<RangeRepair>>> {
        Box::pin(async move {
            plan.check(loss)?;
            let mut target = self.first_epoch.clone();
            target.include(&plan.at_risk(), plan.skipped());

            // After the restart of its cell, a damaged replica would look sound for a while. Deleting it lets no range fall back: that takes
            // a revival or a recreation, for which a repeated repair starts an epoch too.
            let range_ids: Vec<u64> = plan.remedies.discard_stopped.iter().map(|range| range.0).collect();
            if !range_ids.is_empty() {
                self.ask_all(RepairRequest { range_ids, ..self.request(RepairStep::Discard, &target.epoch) })
                    .await?;
            }
            self.seal(&target.epoch).await?;

            let left = self.revive_all(&mut target, loss).await?;
            let epoch = &target.epoch;
            self.ask_one(self.request(RepairStep::Record, epoch)).await?;
            self.recreate(plan.recreated(), epoch).await?;
            self.ask_all(self.request(RepairStep::Publish, epoch)).await?;

            if epoch.is_pending {
                self.advance(epoch).await?;
                self.await_replication(epoch).await?;
                self.ask_all(self.request(RepairStep::Open, epoch)).await?;
            }
            Ok(left)
        })
    }

    /// Returns when every survivor runs in `epoch`, and the leases of the lost stores have ended.
    async fn seal(&self, epoch: &Epoch) -> ControlResult<()> {
        let request = self.request(RepairStep::Seal, epoch);
        for (store, reply) in self.ask_all(request.clone()).await? {
            if reply.is_restarting {
                self.await_restart(store, &request).await?;
            }
        }
        sleep(cell::replica::LEASE + SEAL_MARGIN).await;
        Ok(())
    }

    async fn await_restart(&self, store: StoreId, seal: &RepairRequest) -> ControlResult<()> {
        for _ in 0..ROUNDS_MAX {
            if self.ask(store, seal.clone()).await.is_ok_and(|reply| !reply.is_restarting) {
                return Ok(());
            }
            sleep(ROUND_EVERY).await;
        }
        Err(refusal(format!("cell {} has not restarted at its address; start it", store.0)))
    }

    /// Goes on until two surveys in a row find nothing to do: the first may have missed a half that was just being born.
    async fn revive_all(&self, target: &mut TargetEpoch, loss: Loss) -> ControlResult<Vec<RangeRepair>> {
        let mut was_done = false;
        for _ in 0..ROUNDS_MAX {
            let surveys = self.survey().await?;
            let mut judged = judge(&surveys, &self.lost, self.choice);
            let domiciles = judged.ranges.iter().map(|range| range.domicile).collect();
            let merged = self.coverage(&surveys, domiciles, &BTreeSet::new()).await?.merged;
            judged.ranges.retain(|repair| !merged.contains(&repair.range));
            if self.survey_if_outdated(&judged.ranges).await?.is_some() {
                was_done = false;
                continue;
            }

            let at_risk = domiciles_at_risk(&judged.ranges);
            if loss == Loss::Refused && !at_risk.is_empty() {
                return Err(needs_consent());
            }
            if target.include(&at_risk, &[]) {
                self.seal(&target.epoch).await?;
                was_done = false;
                continue;
            }
            assert!(
                at_risk.is_empty() || target.epoch.is_pending,
                "a range would lose commits in an open epoch"
            );

            let mut by_store = BTreeMap::<StoreId, Vec<Revival>>::new();
            for range in &judged.ranges {
                if let Verdict::Revive { store, revival, .. } = &range.verdict {
                    by_store.entry(*store).or_default().push(revival.clone());
                }
            }
            let is_done = by_store.is_empty() && judged.are_members_applied;
            if is_done && was_done {
                return Ok(judged.ranges);
            }
            was_done = is_done;

            let mut orders = Vec::new();
            for (store, revivals) in by_store {
                orders.push(self.ask(
                    store,
                    RepairRequest { revivals, ..self.request(RepairStep::Revive, &target.epoch) },
                ));
            }
            try_join_all(orders).await?;
            sleep(ROUND_EVERY).await;
        }
        Err(refusal(format!("the ranges have not taken their new members after {ROUNDS_MAX} surveys")))
    }

    /// Asks one survivor after the other, so that no two fill the same gap.
    async fn recreate(&self, domiciles: &[DomicileId], epoch: &Epoch) -> ControlResult<()> {
        let mut domicile_ids: Vec<u32> = domiciles.iter().map(|domicile| domicile.0).collect();
        for store in self.addresses.keys() {
            if domicile_ids.is_empty() {
                break;
            }
            let request = RepairRequest { domicile_ids, ..self.request(RepairStep::Recreate, epoch) };
            domicile_ids = self.ask(*store, request).await?.uncovered_domicile_ids;
        }
        Ok(())
    }

    /// Advances the counters. A domicile that this repair leaves unavailable does not keep the others closed.
    async fn advance(&self, epoch: &Epoch) -> ControlResult<()> {
        let missed = self.ask_one(self.request(RepairStep::Advance, epoch)).await?.uncovered_domicile_ids;
        if missed.is_empty() {
            return Ok(());
        }

        let rest = self.plan_from(self.survey().await?).await?;
        for domicile in missed.into_iter().map(DomicileId) {
            let name = rest.name(domicile);
            let is_unavailable = !rest.names.contains_key(&domicile)
                || rest.uncovered.contains(&domicile)
                || rest.ranges.iter().any(|range| range.domicile == domicile)
                || rest.failed_commands.iter().any(|command| command.domicile_id == domicile.0);
            if !is_unavailable {
                return Err(refusal(format!("the sequences of {name} could not be advanced")));
            }
            tracing::warn!(
                "the sequences of {name} are unavailable; advance them with setval when they return"
            );
        }
        Ok(())
    }

    /// Waits until all members have the advanced counters in their logs, so that the next repair cannot fall back behind them.
    async fn await_replication(&self, epoch: &Epoch) -> ControlResult<()> {
        let index = |report: &ReplicaReport| report.last.unwrap_or_default().index;
        let mut goals = BTreeMap::<u64, ReplicaReport>::new();
        for report in self.survey().await?.into_values().flat_map(|survey| survey.replicas) {
            if epoch.domicile_ids.contains(&report.domicile_id)
                && goals.get(&report.range_id).is_none_or(|goal| goal.applied_index < report.applied_index)
            {
                goals.insert(report.range_id, report);
            }
        }

        let lags = |report: &ReplicaReport| {
            let goal = goals.get(&report.range_id).filter(|goal| index(report) < goal.applied_index);
            goal.is_some_and(|goal| goal.members.iter().any(|member| member.replica_id == report.replica_id))
        };
        for _ in 0..CATCH_UP_ROUNDS_MAX {
            let surveys = self.survey().await?;
            if !surveys.values().any(|survey| survey.replicas.iter().any(lags)) {
                return Ok(());
            }
            sleep(ROUND_EVERY).await;
        }
        tracing::warn!("some replicas have not caught up with the repair yet");
        Ok(())
    }

    async fn survey(&self) -> ControlResult<Surveys> {
        self.ask_all(self.request(RepairStep::Survey, &self.first_epoch.epoch)).await
    }

    fn request(&self, step: RepairStep, epoch: &Epoch) -> RepairRequest {
        RepairRequest {
            epoch: Some(epoch.clone()),
            step: step as i32,
            lost_stores: self.lost.iter().map(|store| store.0).collect(),
            survivors: self.addresses.keys().map(|store| store.0).collect(),
            ..Default::default()
        }
    }

    async fn ask(&self, store: StoreId, request: RepairRequest) -> ControlResult<RepairReply> {
        let address = self.addresses.get(&store).ok_or(ControlError::UnknownAddress(store))?;
        let answer = self.cells.ask(address, RepairRequest { store_id: store.0, ..request }).await;
        answer.map_err(|error| ControlError::Peer { address: address.clone(), error })
    }

    async fn ask_one(&self, request: RepairRequest) -> ControlResult<RepairReply> {
        let first = self.addresses.keys().next().expect("`find` has found a survivor");
        self.ask(*first, request).await
    }

    async fn ask_all(&self, request: RepairRequest) -> ControlResult<Surveys> {
        let calls: Vec<_> = self.addresses.keys().map(|store| self.ask(*store, request.clone())).collect();
        let answers = try_join_all(calls).await?;
        Ok(self.addresses.keys().copied().zip(answers).collect())
    }
}

fn needs_consent() -> ControlError {
    refusal(
        "acknowledged commits may be lost; bring back one of the lost stores, or give --accept-loss"
            .to_owned(),
    )
}
