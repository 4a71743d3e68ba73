//! Carries out what `cell::placement` advises for busy cells, and remembers it between two rounds.

use crate::view::View;
use cell::placement::{HeldLease, LeaseMove, Swap};
use futures::future::join_all;
use kv::{
    RangeDescriptor, RangeId, Request,
    reshape::{Order, Reshape},
};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use txn::Db;

/// A range that has refused a cut is passed over for so long, so that another gets its turn.
const REFUSED_FOR: Duration = Duration::from_secs(30);
/// How long the driver waits for a cut. One that takes longer goes on by itself.
const CUT_MS: u64 = 5_000;

#[derive(Default)]
pub(crate) struct Reliever {
    /// Of the last round. They begin as the budget of changes allows.
    pub(crate) swaps: BTreeMap<RangeId, Swap>,
    refused: BTreeMap<RangeId, Instant>,
}

/// Whether the cluster's version lets ranges be cut by their load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cuts {
    Allowed,
    NotYet,
}

impl Reliever {
    /// Orders the cuts of a round, and returns the leases that should move.
    pub(crate) async fn round(
        &mut self,
        db: &Db,
        view: &View,
        leases: &[HeldLease],
        cuts: Cuts,
    ) -> Vec<LeaseMove> {
        self.refused.retain(|_, at| at.elapsed() < REFUSED_FOR);
        let relief = view.relief(leases, |range| cuts == Cuts::Allowed && !self.refused.contains_key(&range));
        self.swaps = relief.swaps;

        let due: Vec<&RangeDescriptor> =
            view.ranges.iter().filter(|range| relief.cuts.contains(&range.id())).collect();
        let orders: Vec<_> = due.iter().map(|range| cut(db, range)).collect();
        let answers = join_all(orders).await;
        for (range, _) in due.iter().zip(answers).filter(|(_, is_cut)| !is_cut) {
            self.refused.insert(range.id(), Instant::now());
        }
        relief.leases
    }
}

async fn cut(db: &Db, range: &RangeDescriptor) -> bool {
    let order = Reshape::new(range.span.start.clone(), Order::CutByLoad(range.generation));
    let answer = db.send(vec![Request::Reshape(order)], CUT_MS).await;
    match &answer {
        Ok(_) => tracing::info!(range = %range.id(), "a hot range is cut"),
        Err(error) => tracing::info!(range = %range.id(), %error, "a hot range is not cut"),
    }
    answer.is_ok()
}
