//! Runs the product's repair as an administrator would, and crashes survivors around its steps.

use super::text;
use crate::{
    cluster::Cluster,
    disk::Life,
    network::{Network, Port},
    steps::Crash,
    wires::{FIRST_CLIENT, Host},
};
use async_trait::async_trait;
use cell::server::AdminHandler;
use control::repair::{Cells, Choice, Loss, Plan, Repair};
use kv::StoreId;
use parking_lot::Mutex;
use proto::{
    admin::AdminError,
    wire::{RepairReply, RepairRequest, RepairStep},
};
use rand::{RngExt, rngs::StdRng};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::timeout;

const STEP_WAIT: Duration = Duration::from_secs(20);

/// When the power of a survivor fails, measured by a step that it is asked to take.
#[derive(Clone, Copy, Debug)]
enum Moment {
    Before,
    Within,
    After,
}

/// A crash that is still to come.
#[derive(Debug)]
pub struct Cut {
    step: RepairStep,
    moment: Moment,
    /// Calls of the step that pass first, so that other survivors have taken it.
    spared: u32,
}

/// One cut for each step that changes something. Three seeds in a row give each step each moment.
pub fn cuts(seed: u64, rng: &mut StdRng) -> Vec<Cut> {
    let steps = [RepairStep::Seal, RepairStep::Revive, RepairStep::Record, RepairStep::Publish];
    let cut = |(turn, step): (u64, RepairStep)| {
        let is_for_all = matches!(step, RepairStep::Seal | RepairStep::Publish);
        let moment = [Moment::Before, Moment::Within, Moment::After][(turn % 3) as usize];
        Cut { step, moment, spared: if is_for_all { rng.random_range(0..2) } else { 0 } }
    };
    (seed % 3..).zip(steps).map(cut).collect()
}

/// The administrator's way to the cells. The tool hears no answer to a step that is cut, and is run again.
pub struct Tool {
    cluster: Arc<Cluster>,
    port: Arc<Port>,
    join: Vec<String>,
    pub cuts: Mutex<Vec<Cut>>,
}

impl Tool {
    pub fn new(cluster: &Arc<Cluster>, network: &Network, cuts: Vec<Cut>) -> Tool {
        let port = network.seen_from(FIRST_CLIENT, Life::default(), cluster.book.clone());
        let join = cluster.hosts().iter().map(Host::to_string).collect();
        Tool { cluster: cluster.clone(), port, join, cuts: Mutex::new(cuts) }
    }

    pub async fn plan(&self, lost: &BTreeSet<StoreId>) -> Result<Plan, String> {
        Repair::find(self, &self.join, lost.clone()).await.map_err(text)?.plan().await.map_err(text)
    }

    /// Makes one attempt, which fails if it leaves a range without a majority.
    pub async fn repair(&self, lost: &BTreeSet<StoreId>, loss: Loss, choice: Choice) -> Result<(), String> {
        let repair = Repair::find(self, &self.join, lost.clone()).await.map_err(text)?.with_choice(choice);
        let plan = repair.plan().await.map_err(text)?;
        self.cluster.trace.event(format_args!("a repair begins: {plan:?}"));

        let left = repair.carry_out(&plan, loss).await.map_err(text)?;
        if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
    }

    fn take_cut(&self, step: RepairStep) -> Option<Moment> {
        let mut cuts = self.cuts.lock();
        let place = cuts.iter().position(|cut| cut.step == step)?;
        if cuts[place].spared > 0 {
            cuts[place].spared -= 1;
            return None;
        }
        Some(cuts.remove(place).moment)
    }
}

#[async_trait]
impl Cells for Tool {
    async fn ask(&self, address: &str, request: RepairRequest) -> Result<RepairReply, AdminError> {
        let (host, cut) = (Host::at(address), self.take_cut(request.step()));
        let call =
            self.port.admin(host, "repair", STEP_WAIT, move |node| async move { node.repair(request).await });
        let Some(moment) = cut else { return call.await };

        let (after_us, writes, submissions) = self
            .cluster
            .draw(|rng| (rng.random_range(0..15_000), rng.random_range(0..4), rng.random_range(0..4)));
        match moment {
            Moment::Before => drop(call),
            Moment::Within => drop(timeout(Duration::from_micros(after_us), call).await),
            Moment::After => drop(call.await),
        }
        self.cluster.crash(host, Crash::Power { writes, submissions });
        self.cluster.tally.count("steps of repairs cut short");
        Err(AdminError::Failed(format!("{host} has crashed")))
    }
}
