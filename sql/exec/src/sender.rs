//! The seam through which a gateway has cells run the fragments of a query.

use crate::error::BoxError;
use futures::future::BoxFuture;
use planner::distribute::{Claim, Cut, Gateway, Part, Portion, Slice};
use planner::wire::fragment::Answer;
use planner::{Env, Plan, Rel};
use tokio_util::sync::DropGuard;

/// A fragment that a cell has completed.
pub struct Sent {
    pub answer: Answer,
    /// The cell as EXPLAIN names it.
    pub cell: String,
    /// Its outbox, without partition and pages.
    pub outbox: Claim,
    /// The cell keeps the pages until this is dropped.
    pub kept: DropGuard,
}

impl Sent {
    pub(crate) fn claim(&self, partition: usize) -> Claim {
        Claim { partition, pages: self.answer.pages.get(partition).copied().unwrap_or(0), ..self.outbox }
    }
}

/// Has cells run the fragments of one query.
pub trait FragmentSender: Send + Sync {
    /// `None` once the query has given up on fragments.
    fn gateway(&self) -> Option<Gateway<'_>>;
    /// The slices of a cut of `part`, by where ranges and cells are now. Their fragments may then be dropped at any time.
    fn slices(&self, part: &Part, cut: &Cut) -> BoxFuture<'static, Result<Vec<Slice>, BoxError>>;
    /// `None`: no cell has completed the fragment, and it has left no trace.
    fn send(
        &self,
        part: &Part,
        slice: &Slice,
        code: Vec<u8>,
    ) -> BoxFuture<'static, Result<Option<Sent>, BoxError>>;
    /// What the regions compute of `rel`, an aggregate, if a residency policy lets nothing else of its rows come here.
    fn portions(&self, plan: &Plan, rel: &Rel, env: &Env<'_>) -> Option<Vec<Portion>>;

    /// Whether a fragment may write the values of the query's parameters, constants and settings to a disk in `region`.
    fn may_spill_in(&self, region: &str) -> bool;

    /// The parts of a fragment would mostly fail as the whole has, so the gateway runs the rest of the query.
    fn give_up(&self);
}
