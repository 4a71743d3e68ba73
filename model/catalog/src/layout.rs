//! What SQL may ask about the replicas of a cluster at one moment. The control plane answers by the rules of its placement driver.

use crate::losses::Outlook;
use crate::moves::{MovePlan, Proposal, ReplicaMove};
use kv::{CellDescriptor, RangeDescriptor, StoreId, Timestamp};
use std::collections::BTreeSet;

/// What is read for a layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    Replicas,
    /// With the bytes of each range, which takes a request for each.
    Sizes,
}

/// Its functions ask nobody. Those that plan may compute for seconds.
pub trait Layout: Send + Sync {
    fn cells(&self) -> &[CellDescriptor];
    /// For each domicile in their order, if these cells were lost now, beside those that do not answer.
    fn outlook(&self, lost: &BTreeSet<StoreId>) -> Vec<Outlook>;
    /// What would move because of a proposal.
    fn plan(&self, proposal: &Proposal) -> MovePlan;
    /// What will move without any, in that order.
    fn pending(&self, scope: Scope) -> Vec<ReplicaMove>;
    /// For each range.
    fn fulfilments(&self) -> Vec<Fulfilment>;
    /// The last one that somebody has asked for.
    fn rebalance(&self) -> Option<&Rebalance>;
}

/// Which of the pending moves count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    All,
    /// Those away from cells that are being decommissioned.
    Drain,
}

/// How far a range has the class and the number of voters that it wishes for, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WishState {
    /// Of a descriptor with the id 0, which stands for all the ranges that only silent cells know.
    Unknown,
    Unmet,
    Moving,
    Met,
}

impl WishState {
    pub fn name(self) -> &'static str {
        match self {
            WishState::Unknown => "unknown",
            WishState::Unmet => "unmet",
            WishState::Moving => "moving",
            WishState::Met => "met",
        }
    }
}

#[derive(Clone, Debug)]
pub struct Fulfilment {
    /// It may be an outline.
    pub range: RangeDescriptor,
    pub state: WishState,
    /// Empty if it is met.
    pub why: String,
}

/// The row at `reserved::rebalance_key`. While it runs, the driver has many more changes under way at once. Since release 0.9.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Rebalance {
    /// From 1.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(bool, tag = "2")]
    pub is_drain: bool,
    /// The replicas that were to be copied at its start.
    #[prost(uint64, tag = "3")]
    pub moves: u64,
    #[prost(message, required, tag = "4")]
    pub started: Timestamp,
    #[prost(message, optional, tag = "5")]
    pub finished: Option<Timestamp>,
    #[prost(bool, tag = "6")]
    pub is_cancelled: bool,
}

impl Rebalance {
    pub fn is_running(&self) -> bool {
        self.finished.is_none()
    }

    pub fn scope(&self) -> Scope {
        if self.is_drain { Scope::Drain } else { Scope::All }
    }
}
