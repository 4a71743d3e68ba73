//! Passes on what the placement driver says: runs in every cell, works in the one that holds the lease of the root range.
//! Each cell also sends the leases home that it holds for other regions.

use crate::error::ControlResult;
use crate::leases::Held;
use crate::registry::{self, Order};
use crate::view::{Health, LocalCells, NEVER, View};
use cell::{node::Cell, placement::Advice};
use kv::{
    DomicileId, RangeDescriptor, Request, StoreId, key,
    request::{AdminChangeReplicas, AdminTransferLease},
};
use std::time::Duration;
use tokio::time::Instant;
use txn::Db;

/// Between two looks.
const LOOK_EVERY: Duration = Duration::from_secs(3);
/// Between two leases that move: cells tell their counts every few seconds.
const EVEN_EVERY: Duration = Duration::from_secs(10);
/// Ranges that are asked for their leaseholder in one look.
const ASKED_MAX: usize = 32;
/// How long a range may take to take a change.
const CHANGE_MS: u64 = 5_000;

/// Moves replicas while this cell holds the lease of the root range, and its own leases always; never ends. It takes a cell
/// for lost only after it has watched for `lost_after` itself: when all cells come back after a long night, the first
/// heartbeats are old. `observe` gets the view of each look, or `None` while another cell drives.
pub async fn run(cell: &Cell, db: &Db, lost_after: Duration, observe: impl Fn(Option<&View>)) {
    let mut since: Option<Instant> = None;
    let (mut held, mut evened) = (Held::default(), Instant::now());
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let (holds, drives) = (held.look(cell), holds_root(cell));
        if !drives {
            since = None;
            observe(None);
            if !holds {
                continue;
            }
        }
        let watched = if drives { since.get_or_insert_with(Instant::now).elapsed() } else { Duration::ZERO };
        let lost_after = if watched < lost_after { NEVER } else { lost_after };
        let look = async {
            let mut view = View::read_cells(db, None, lost_after).await?;
            held.send_home(cell, db, &view).await;
            if drives {
                view.read_ranges(db).await?;
                observe(Some(&view));
                drive(db, &view, &mut evened).await?;
            }
            Ok(())
        };
        say(look.await);
    }
}

/// As [`run`], for all cells of this process, none of which is ever lost alone.
pub async fn run_here(cells: Vec<Cell>, db: Db, local: LocalCells) {
    let mut held: Vec<Held> = cells.iter().map(|_| Held::default()).collect();
    let mut evened = Instant::now();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let look = async {
            let view = View::read(&db, Some(local()), NEVER).await?;
            for (cell, held) in cells.iter().zip(&mut held) {
                held.look(cell);
                held.send_home(cell, &db, &view).await;
            }
            drive(&db, &view, &mut evened).await
        };
        say(look.await);
    }
}

fn say(looked: ControlResult<()>) {
    if let Err(error) = looked {
        tracing::info!(%error, "replicas stay where they are for now");
    }
}

/// Whether a cell holds the lease of the root range.
fn holds_root(cell: &Cell) -> bool {
    let root = key::domicile_span(DomicileId::SYSTEM).start;
    cell.ranges().iter().any(|r| r.leaseholder && r.descriptor.span.start == root)
}

async fn drive(db: &Db, view: &View, evened: &mut Instant) -> ControlResult<()> {
    let advice = view.advise().into_iter().zip(&view.ranges);
    let changes: Vec<(Advice, &RangeDescriptor)> =
        advice.filter(|(a, _)| a.is_change() && a.has_majority).collect();
    for (advice, range) in changes {
        // The view may be some seconds old by now: since then a cell may have been ordered to leave, or the rows to stay in
        // fewer regions.
        let (orders, wanted) = (registry::orders(db).await?, registry::domicile(db, range.domicile()).await?);
        let mut comes = advice.changes.iter().filter(|c| range.replica_on(c.store()).is_none());
        let is_old = wanted.is_some_and(|d| d != *view.domicile(range));
        if is_old || comes.any(|c| orders.contains_key(&c.store())) {
            continue;
        }
        let request = AdminChangeReplicas {
            key: range.span.start.clone(),
            generation: advice.generation,
            changes: advice.changes.clone(),
        };
        let asked = db.send(vec![Request::AdminChangeReplicas(request)], CHANGE_MS).await;
        let changes: Vec<String> = advice.changes.iter().map(ToString::to_string).collect();
        let (range, changes, why) = (range.id(), changes.join(", "), advice.why);
        match asked {
            Ok(_) => tracing::info!(%range, changes, why, "replicas change"),
            Err(error) => tracing::info!(%range, changes, %error, why, "replicas do not change yet"),
        }
    }
    for store in view.replaced() {
        registry::set_order(db, store, Some(Order::Gone)).await?;
        tracing::info!(%store, "another store has taken its place, and it holds nothing any more");
    }
    if evened.elapsed() >= EVEN_EVERY {
        *evened = Instant::now();
        even_leases(db, view).await?;
    }
    Ok(())
}

/// Gives the lease of one range to a cell that has fewer of them.
async fn even_leases(db: &Db, view: &View) -> ControlResult<()> {
    let root = key::domicile_span(DomicileId::SYSTEM).start;
    // The driver stays where it is: it has watched the cells for a while.
    let mut may_move = view.uneven_leases();
    may_move.retain(|r| r.span.start != root && !r.is_changing() && view.health(r) == Health::Ok);
    for range in may_move.into_iter().take(ASKED_MAX) {
        let key = range.span.start.clone();
        let Some(lease) = registry::range_info(db, key.clone(), CHANGE_MS).await?.lease else { continue };
        let from: StoreId = lease.store();
        if let Some(to) = view.lighter(range, from) {
            let give = AdminTransferLease { key, target_store: to.0 };
            if let Err(error) = db.send(vec![Request::AdminTransferLease(give)], CHANGE_MS).await {
                tracing::info!(range = %range.id(), %from, %to, %error, "a lease does not move yet");
                continue;
            }
            tracing::info!(range = %range.id(), %from, %to, "a lease moves: it has more of them");
            return Ok(());
        }
    }
    Ok(())
}
