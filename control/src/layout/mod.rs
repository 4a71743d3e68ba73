//! Answers questions about the replicas of a cluster from one view of it, and changes nothing.
//!
//! ```text
//! sizes       the bytes and the leaseholder of each range
//! outlook     what goes on without some cells
//! fulfilment  how far ranges have what they wish for
//! suppose     the view as if a proposal were in force
//! risks       what a move endangers
//! plan        what the driver would copy, from where to where, and for how long
//! ```

mod sizes;
mod outlook;
mod fulfilment;
mod suppose;
mod risks;
mod plan;

#[cfg(test)]
mod tests;

pub use catalog::layout::{Detail, Layout};
pub use catalog::losses::{Outlook, Service, single_losses};

use crate::error::ControlResult;
use crate::rebalance;
use crate::view::View;
use catalog::layout::{Fulfilment, Rebalance, Scope};
use catalog::moves::{MovePlan, Proposal, ReplicaMove};
use cell::placement::Budget;
use kv::{CellDescriptor, StoreId};
use outlook::Outlooks;
use sizes::Sizes;
use std::collections::BTreeSet;
use std::sync::OnceLock;
use txn::Db;

pub struct ClusterLayout {
    view: View,
    sizes: Sizes,
    outlooks: OnceLock<Outlooks>,
    rebalance: Option<Rebalance>,
    /// Of the process that asks, which would also run a job.
    region: String,
}

impl ClusterLayout {
    /// For plans, `view` should know which of its ranges match.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn read(db: &Db, mut view: View, detail: Detail) -> ControlResult<ClusterLayout> {
        if let Some(most) =
            view.descriptors.iter().map(|cell| cell.changes_max).max().filter(|most| *most > 0)
        {
            view.budget = Budget::among(view.cells.len(), most as usize);
        }

        let sizes = if detail == Detail::Sizes { sizes::read(db, &view).await } else { Sizes::new() };
        let region = db.gateway_region().to_owned();
        let rebalance = rebalance::read(db).await?;
        Ok(ClusterLayout { view, sizes, outlooks: OnceLock::new(), rebalance, region })
    }
}

impl Layout for ClusterLayout {
    fn cells(&self) -> &[CellDescriptor] {
        &self.view.descriptors
    }

    fn outlook(&self, lost: &BTreeSet<StoreId>) -> Vec<Outlook> {
        self.outlooks.get_or_init(|| Outlooks::new(&self.view)).without(&self.view, lost)
    }

    fn plan(&self, proposal: &Proposal) -> MovePlan {
        plan::of(self.view.clone(), self.sizes.clone(), proposal, &self.region)
    }

    fn pending(&self, scope: Scope) -> Vec<ReplicaMove> {
        plan::pending(&self.view, &self.sizes, scope)
    }

    fn fulfilments(&self) -> Vec<Fulfilment> {
        fulfilment::of_all(self.view.clone())
    }

    fn rebalance(&self) -> Option<&Rebalance> {
        self.rebalance.as_ref()
    }
}
