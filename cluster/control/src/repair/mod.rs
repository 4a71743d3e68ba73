//! `meridian cell repair`: brings back the ranges whose majority is on stores that are gone for good.
//!
//! ```text
//! survey   every cell that is not named as lost answers, and none that is       changes nothing
//! seal     each survivor refuses the lost stores, durably                       no such range can commit any more
//! wait     until their leases have ended
//! revive   the longest log of each range gets the survivors as its members      again for the halves of splits in those logs
//! record   addressing rows are written anew, and the registry drops the stores  the placement driver then adds replicas
//! ```
//! It keeps no state, and each step may be repeated, so an interrupted repair is completed by running it again. Nothing starts it
//! but a person: on both sides of a partition of three against three it would succeed, and make two clusters.

mod choice;

pub use choice::{RangeRepair, Verdict};

use crate::error::{ControlError, ControlResult};
use async_trait::async_trait;
use choice::{Surveys, judge};
use futures::future::BoxFuture;
use futures::future::{join_all, try_join_all};
use kv::{CellDescriptor, DomicileId, StoreId};
use prost::Message;
use proto::admin::AdminError;
use proto::wire::{RepairReply, RepairRequest, RepairStep, Revival};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::sleep;

/// Beyond the length of a lease: for the offset between clocks, and for answers of lost stores that were on their way.
const SEAL_MARGIN: Duration = Duration::from_secs(2);
const ROUND_EVERY: Duration = Duration::from_secs(1);
const ROUNDS_MAX: usize = 300;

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

/// What a repair would do.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The ranges without a majority, those of the system domicile first.
    pub ranges: Vec<RangeRepair>,
    /// Domiciles with keys of which no survivor has a copy. A repair does not bring these back.
    pub uncovered: Vec<DomicileId>,
    names: BTreeMap<DomicileId, String>,
}

impl Plan {
    pub fn may_lose_commits(&self) -> bool {
        !self.uncovered.is_empty() || self.ranges.iter().any(RangeRepair::may_lose_commits)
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
            let mut cluster_id = None;
            while !due.is_empty() {
                let calls: Vec<_> =
                    due.iter().map(|address| cells.ask(address, RepairRequest::default())).collect();
                let answers = join_all(calls).await;
                asked.extend(due.iter().cloned());

                for (address, answer) in std::mem::take(&mut due).into_iter().zip(answers) {
                    let Ok(mut survey) =
                        answer.inspect_err(|error| tracing::info!(address, %error, "no survey"))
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
                    given_up.extend(book.lost_stores.into_iter().map(StoreId));
                    addresses.insert(StoreId(survey.store_id), address);
                    surveys.insert(StoreId(survey.store_id), survey);
                }
            }

            if surveys.is_empty() {
                return Err(refusal(format!("no cell of --join {} answers", join.join(","))));
            }
            let unknown =
                list(lost.iter().filter(|store| !known.contains(*store) && !given_up.contains(*store)));
            if !unknown.is_empty() {
                return Err(refusal(format!(
                    "there is no cell {unknown}; the cells are {}",
                    list(known.iter())
                )));
            }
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
            Ok(Repair { cells, addresses, lost, first_surveys: surveys })
        })
    }

    /// Says what `carry_out` would do, and changes nothing.
    ///
    /// # Errors
    /// A survivor does not answer. `CannotRepair`: a part of the system domicile has no copy left.
    pub fn plan(&self) -> BoxFuture<'_, ControlResult<Plan>> {
        Box::pin(async move {
            let (mut names, mut holders) = (BTreeMap::new(), BTreeMap::new());
            for (store, survey) in &self.first_surveys {
                names.extend(
                    survey.domiciles.iter().map(|row| (DomicileId(row.domicile_id), row.name.clone())),
                );
                holders
                    .extend(survey.replicas.iter().map(|replica| (DomicileId(replica.domicile_id), *store)));
            }
            names.entry(DomicileId::SYSTEM).or_insert_with(|| "system".to_owned());

            let (mut uncovered, mut by_holder) = (Vec::new(), BTreeMap::<StoreId, Vec<u32>>::new());
            for domicile in names.keys() {
                match holders.get(domicile) {
                    Some(holder) => by_holder.entry(*holder).or_default().push(domicile.0),
                    None => uncovered.push(*domicile),
                }
            }
            for (holder, domicile_ids) in by_holder {
                let reply = self
                    .ask(holder, RepairRequest { domicile_ids, ..self.request(RepairStep::Cover) })
                    .await?;
                uncovered.extend(reply.uncovered_domicile_ids.into_iter().map(DomicileId));
            }
            if uncovered.contains(&DomicileId::SYSTEM) {
                let text = "no survivor has a copy of the whole catalog; bring back one of the lost stores, or restore a backup";
                return Err(refusal(text.to_owned()));
            }

            uncovered.sort();
            Ok(Plan { ranges: judge(&self.first_surveys, &self.lost).ranges, uncovered, names })
        })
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
            if plan.may_lose_commits() && loss == Loss::Refused {
                return Err(needs_consent());
            }
            self.ask_all(self.request(RepairStep::Seal)).await?;
            sleep(cell::replica::LEASE + SEAL_MARGIN).await;

            let left = self.revive_all(loss).await?;
            let first = self.addresses.keys().next().copied().unwrap_or_default();
            let record =
                RepairRequest { may_have_lost: loss == Loss::Accepted, ..self.request(RepairStep::Record) };
            self.ask(first, record).await?;
            self.ask_all(self.request(RepairStep::Publish)).await?;
            Ok(left)
        })
    }

    /// Goes on until two surveys in a row find nothing to do: the first may have missed a half that was just being born.
    async fn revive_all(&self, loss: Loss) -> ControlResult<Vec<RangeRepair>> {
        let mut was_done = false;
        for _ in 0..ROUNDS_MAX {
            let judged = judge(&self.ask_all(self.request(RepairStep::Survey)).await?, &self.lost);
            if loss == Loss::Refused && judged.ranges.iter().any(RangeRepair::may_lose_commits) {
                return Err(needs_consent());
            }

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
                orders.push(self.ask(store, RepairRequest { revivals, ..self.request(RepairStep::Revive) }));
            }
            try_join_all(orders).await?;
            sleep(ROUND_EVERY).await;
        }
        Err(refusal(format!(
            "the ranges have not taken their new members after {ROUNDS_MAX} looks; run it again"
        )))
    }

    fn request(&self, step: RepairStep) -> RepairRequest {
        RepairRequest {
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
