//! Passes on what the placement driver says: runs in every cell, works in the one that holds the lease of the root range.
//! Each cell also sends the leases home that it holds for other regions.

use crate::domiciles::ROOT_RANGE;
use crate::error::ControlResult;
use crate::groups::Groups;
use crate::leases::Held;
use crate::merges::Merges;
use crate::pins;
use crate::rebalance::Rebalancer;
use crate::registry::{self, KnownDomiciles, Order};
use crate::relief::{Cuts, Reliever};
use crate::system_goal;
use crate::view::{LocalCells, NEVER, View};
use crate::wishes::Wishes;
use cell::{
    node::{Cell, MergeLimits},
    placement::{Advice, Budget, LeaseHistory, LeaseMove, Steering},
};
use futures::future::BoxFuture;
use kv::{
    Key, RangeDescriptor, RangeId, ReplicaChange, Request,
    request::{AdminChangeReplicas, AdminTransferLease},
};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use txn::Db;

/// Between two looks.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(3);
/// Between two reads of all ranges while nothing moves.
const AT_REST_EVERY: Duration = Duration::from_secs(15);
/// Between two rounds in which leases move: cells tell their load every few seconds.
const EVEN_EVERY: Duration = Duration::from_secs(10);
/// How long a range may take to take a change.
const CHANGE_MS: u64 = 5_000;
/// Changes that are ordered side by side.
const ORDERED_AT_ONCE: usize = 32;

/// Moves replicas while this cell holds the lease of the root range, and its own leases always; never ends. It takes a cell
/// for lost only after it has watched for `lost_after` itself: when all cells come back after a long night, the first
/// heartbeats are old. `observe` gets each view that may differ from the last, or `None` while another cell drives.
pub fn run<'a>(
    cell: &'a Cell,
    db: &'a Db,
    lost_after: Duration,
    observe: &'a (dyn Fn(Option<&View>) + Sync),
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let mut since: Option<Instant> = None;
        let (mut held, mut driver, mut known) = (Held::default(), Driver::new(), KnownDomiciles::default());
        loop {
            runtime::beat::tick(LOOK_EVERY).await;
            // Cells send their heartbeats on the same tick, so this pass still reads the previous ones.
            let (sends_home, drives) = (held.look(cell), holds_root(cell));
            if !drives {
                (since, driver.last, driver.history) = (None, None, LeaseHistory::default());
                observe(None);
                if !sends_home {
                    continue;
                }
            }

            let watched =
                if drives { since.get_or_insert_with(Instant::now).elapsed() } else { Duration::ZERO };
            let lost_after = if watched < lost_after { NEVER } else { lost_after };
            let look = async {
                let mut view = View::read_cells(db, &mut known, None, lost_after).await?;
                view.budget = Budget::among(view.cells.len(), cell.changes_max());
                driver.merge_limits = cell.merge_limits();
                if sends_home {
                    held.send_home(cell, db, &view).await;
                }
                if drives {
                    driver.look(db, view, |view| observe(Some(view))).await?;
                }
                Ok(())
            };
            say(look.await);
        }
    })
}

/// As [`run`], for all cells of this process, none of which is ever lost alone.
pub fn run_here(cells: Vec<Cell>, db: Db, local: LocalCells) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut held: Vec<Held> = cells.iter().map(|_| Held::default()).collect();
        let (mut driver, mut known) = (Driver::new(), KnownDomiciles::default());
        loop {
            runtime::beat::tick(LOOK_EVERY).await;
            let look = async {
                let view = View::read_cells(&db, &mut known, Some(local()), NEVER).await?;
                driver.merge_limits = cells.first().and_then(Cell::merge_limits);
                for (cell, held) in cells.iter().zip(&mut held) {
                    if held.look(cell) {
                        held.send_home(cell, &db, &view).await;
                    }
                }
                driver.look(&db, view, |_| ()).await
            };
            say(look.await);
        }
    })
}

fn say(looked: ControlResult<()>) {
    if let Err(error) = looked {
        tracing::info!(%error, "replicas stay where they are for now");
    }
}

/// Whether a cell holds the lease of the root range, or would extend it at the next request.
pub(crate) fn holds_root(cell: &Cell) -> bool {
    cell.replica(RangeId(ROOT_RANGE)).is_some_and(|root| root.keeps_lease())
}

/// What the driver remembers between two looks, so that a cluster at rest costs little.
struct Driver {
    /// The last view, if it called for no change.
    last: Option<View>,
    /// When a second read found the same ranges. The first may have come before a change was published.
    confirmed: Option<Instant>,
    evened: Instant,
    wishes: Wishes,
    groups: Groups,
    /// `None`: the cluster's version lets no range be merged, or cut by its load.
    merge_limits: Option<MergeLimits>,
    merges: Merges,
    reliever: Reliever,
    history: LeaseHistory,
    rebalancer: Rebalancer,
    /// The last advice was given under a steering, so it may change with the same cells and ranges.
    was_steered: bool,
}

impl Driver {
    fn new() -> Driver {
        Driver {
            last: None,
            confirmed: None,
            evened: Instant::now(),
            wishes: Wishes::default(),
            groups: Groups::default(),
            merge_limits: None,
            merges: Merges::default(),
            reliever: Reliever::default(),
            history: LeaseHistory::default(),
            rebalancer: Rebalancer::default(),
            was_steered: false,
        }
    }

    /// Adds the ranges to a view, and acts on it.
    async fn look(&mut self, db: &Db, mut view: View, observe: impl Fn(&View)) -> ControlResult<()> {
        let (wishes_differ, is_asked) =
            (self.wishes.refresh(db, &view).await, self.rebalancer.refresh(db, &view).await);
        if wishes_differ || is_asked {
            self.last = None;
        }
        self.rebalancer.hurry(&mut view);
        match self.last.take().filter(|last| view.has_same_premises(last)) {
            Some(last) if self.confirmed.is_some_and(|at| at.elapsed() < AT_REST_EVERY) => {
                (view.ranges, view.matching) = (last.ranges, last.matching);
                view.grant_voters();
            }
            last => {
                system_goal::follow(db, &view).await?;
                view.read_ranges(db).await?;
                self.groups.match_ranges(db, &mut view).await;
                let is_same = |last: View| last.ranges == view.ranges && last.matching == view.matching;
                self.confirmed = last.is_some_and(is_same).then(Instant::now);
                observe(&view);
            }
        }

        move_leases(db, &view, view.leases_to_sound_replicas()).await;
        let is_steered = self.steer(&mut view);
        let changes =
            if self.confirmed.is_some() && !is_steered { 0 } else { move_replicas(db, &view).await? };
        for store in view.replaced() {
            registry::set_order(db, store, Some(Order::Gone)).await?;
            tracing::info!(%store, "another store has taken its place, and it holds nothing any more");
        }
        if self.evened.elapsed() >= EVEN_EVERY {
            self.follow_load(db, &view).await?;
            self.evened = Instant::now();
        }

        let granted = if self.confirmed.is_some() { 0 } else { self.wishes.grant(db, &view).await };
        let is_still = changes + granted == 0 && !view.ranges.iter().any(RangeDescriptor::is_changing);
        if is_still || self.rebalancer.has_drained(&view) {
            self.rebalancer.finish(db).await?;
        }
        self.last = (is_still && view.silent.is_empty()).then_some(view);
        Ok(())
    }

    /// Gives the view what the load and the merges want. Says whether that may change the advice since the last look.
    fn steer(&mut self, view: &mut View) -> bool {
        let (swaps, merging) = (self.reliever.swaps.clone(), self.merges.right_ranges());
        let damage = std::mem::take(&mut view.steering.damage);
        view.steering = Steering { damage, loads: view.weigh(), swaps, merging };
        if self.rebalancer.is_running() {
            view.steering.loads.release_leaseholders();
        }

        let matters = view.steering.matters();
        std::mem::replace(&mut self.was_steered, matters) || matters
    }

    /// One round for leases, cuts and merges.
    async fn follow_load(&mut self, db: &Db, view: &View) -> ControlResult<()> {
        let pins = pins::read(db).await?;
        let leases = view.held_leases(|range| pins.of(range));
        let cuts = if self.merge_limits.is_some() { Cuts::Allowed } else { Cuts::NotYet };
        let relief = self.reliever.round(db, view, &leases, cuts).await;
        let moves = self.history.advise(view.heard(), leases, &view.matching, relief);
        move_leases(db, view, moves).await;

        if let Some(limits) = self.merge_limits.filter(|_| self.merges.has_work(view))
            && self.groups.confirm(db, view).await
        {
            self.merges.round(db, view, &pins, limits).await;
        }
        Ok(())
    }
}

/// Orders the changes that placement advises, and returns their number.
async fn move_replicas(db: &Db, view: &View) -> ControlResult<usize> {
    let advice = view.advise().into_iter().zip(&view.ranges);
    let changes: Vec<(Advice, &RangeDescriptor)> =
        advice.filter(|(a, _)| a.is_change() && a.has_majority).collect();

    for lot in changes.chunks(ORDERED_AT_ONCE) {
        let orders: Vec<_> =
            lot.iter().map(|(advice, range)| order_change(db, view, advice, range)).collect();
        futures::future::join_all(orders).await.into_iter().collect::<ControlResult<()>>()?;
    }
    Ok(changes.len())
}

async fn order_change(db: &Db, view: &View, advice: &Advice, range: &RangeDescriptor) -> ControlResult<()> {
    // The view may be some seconds old by now: since then a cell may have been ordered to leave, or the rows to stay in
    // fewer regions.
    let (orders, wanted) = (registry::orders(db).await?, registry::domicile(db, range.domicile()).await?);
    let is_ordered =
        |c: &ReplicaChange| range.replica_on(c.store()).is_none() && orders.contains_key(&c.store());
    if wanted.is_none_or(|d| d != *view.domicile_row(range)) || advice.changes.iter().any(is_ordered) {
        return Ok(());
    }

    let request = AdminChangeReplicas {
        key: range.span.start.clone(),
        generation: advice.generation,
        changes: advice.changes.clone(),
    };
    let asked = db.send(vec![Request::AdminChangeReplicas(request)], CHANGE_MS).await;
    let changes: Vec<String> = advice.changes.iter().map(ToString::to_string).collect();
    let (range, changes, why) = (range.id(), changes.join(", "), advice.why.as_str());
    match asked {
        Ok(_) => tracing::info!(%range, changes, why, "replicas change"),
        Err(error) => tracing::info!(%range, changes, %error, why, "replicas do not change yet"),
    }
    Ok(())
}

async fn move_leases(db: &Db, view: &View, moves: Vec<LeaseMove>) {
    if moves.is_empty() {
        return;
    }

    let starts: BTreeMap<RangeId, &Key> =
        view.ranges.iter().map(|range| (range.id(), &range.span.start)).collect();
    let starts = &starts;
    let transfer = |LeaseMove { range, from, to, why }| async move {
        let give = AdminTransferLease { key: starts[&range].clone(), target_store: to.0 };
        match db.send(vec![Request::AdminTransferLease(give)], CHANGE_MS).await {
            Ok(_) => tracing::info!(%range, %from, %to, why, "a lease moves"),
            Err(error) => tracing::info!(%range, %from, %to, %error, why, "a lease does not move yet"),
        }
    };
    futures::future::join_all(moves.into_iter().map(transfer)).await;
}
