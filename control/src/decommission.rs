//! Empties a cell for good, be it alive or dead.
//!
//! ```text
//! first call    checks that every replica can go, and orders the cell to leave
//! the driver    moves the replicas; a silent cell with this order counts as lost at once
//! later calls   say what is left, and mark the store as gone when nothing is
//! ```
//! A range without a majority cannot move. While a database uses its domicile, the cell's disk may be the only way back to the rows,
//! and the call is refused. Otherwise the domicile is abandoned.

use crate::error::{ControlError, ControlResult};
use crate::groups::Groups;
use crate::layout::{ClusterLayout, Detail};
use crate::registry::{self, Order};
use crate::seam::Catalog;
use crate::view::{NEVER, View};
use catalog::reserved::removed_domicile_key;
use cell::placement::Advice;
use kv::{DomicileDescriptor, DomicileId, RangeDescriptor, StoreId, request::WaitPolicy};
use proto::wire::DecommissionReply;
use std::collections::BTreeMap;
use txn::{Db, Transaction};

/// Takes the next step towards an empty cell. Once no replica is left, its store is never used again.
///
/// # Errors
/// The registry does not answer, there is no such cell, or one of its replicas cannot go.
pub async fn advance(db: &Db, catalog: &dyn Catalog, store: StoreId) -> ControlResult<DecommissionReply> {
    // The driver judges who is lost.
    let mut view = View::read(db, None, NEVER).await?;
    if view.order(store) == Some(Order::Gone) {
        return Ok(DecommissionReply::default());
    }
    must_exist(&view, store)?;
    if abandon_dead_domiciles(db, catalog, &view, store).await? {
        view = View::read(db, None, NEVER).await?;
    }

    // The first call never ends it: a range that is being made may still choose the cell.
    if view.order(store).is_none() {
        must_have_places(&mut view, store)?;
        registry::set_order(db, store, Some(Order::Leave)).await?;
    } else if view.is_empty(store) && !view.steering.damage.has_quarantine_on(store) {
        registry::set_order(db, store, Some(Order::Gone)).await?;
        return Ok(DecommissionReply::default());
    }
    Ok(DecommissionReply { replicas_left: view.on(store).max(1) as u64, progress: progress(&view, store) })
}

/// Takes the order back.
///
/// # Errors
/// The registry does not answer, there is no such cell, or it is gone already.
pub async fn cancel(db: &Db, store: StoreId) -> ControlResult<DecommissionReply> {
    let view = View::read(db, None, NEVER).await?;
    if view.order(store) == Some(Order::Gone) {
        return Err(ControlError::CancelTooLate(store));
    }
    must_exist(&view, store)?;

    registry::set_order(db, store, None).await?;
    Ok(DecommissionReply { replicas_left: view.on(store) as u64, ..Default::default() })
}

/// What a dry run plans with.
///
/// # Errors
/// The registry does not answer, or there is no such cell.
pub async fn layout_with(db: &Db, store: StoreId) -> ControlResult<ClusterLayout> {
    let mut view = View::read(db, None, NEVER).await?;
    must_exist(&view, store)?;
    Groups::default().match_ranges(db, &mut view).await;
    ClusterLayout::read(db, view, Detail::Sizes).await
}

fn must_exist(view: &View, store: StoreId) -> ControlResult<()> {
    if view.cells.iter().any(|cell| cell.store == store) {
        return Ok(());
    }
    let known: Vec<String> = view.cells.iter().map(|cell| cell.store.0.to_string()).collect();
    Err(ControlError::UnknownCell { store, known: known.join(", ") })
}

/// Abandons the domiciles that hold the store up for want of a majority, and says whether there were any.
async fn abandon_dead_domiciles(
    db: &Db,
    catalog: &dyn Catalog,
    view: &View,
    store: StoreId,
) -> ControlResult<bool> {
    let mut dead = concerning(view, store);
    // The system domicile has just answered, whatever the heartbeats say.
    dead.retain(|(range, advice)| !advice.has_majority && range.domicile() != DomicileId::SYSTEM);
    if dead.is_empty() {
        return Ok(false);
    }

    let used = catalog.domicile_users().used_domiciles(db).await?;
    if let Some((range, advice)) = dead.iter().find(|(range, _)| used.contains(&range.domicile())) {
        return Err(ControlError::NoMajority { range: name(view, range), why: advice.why.clone() });
    }

    let domiciles: BTreeMap<_, _> =
        dead.iter().map(|(range, _)| (range.domicile(), view.domicile(range))).collect();
    // An ADD REGION that was still open holds the row's lock, and may have committed since.
    let abandon = move |row: DomicileDescriptor| async move {
        let is_unused = !is_claimed(db, row.id()).await?
            && !catalog.domicile_users().used_domiciles(db).await?.contains(&row.id());
        Ok::<_, ControlError>(is_unused.then_some(DomicileDescriptor { abandoned: true, ..row }))
    };
    for (id, domicile) in domiciles {
        if registry::change_domicile(db, id, abandon).await? {
            tracing::warn!(
                domicile = domicile.name,
                "abandoned: it has no majority, and no database uses it"
            );
        }
    }
    Ok(true)
}

/// Whether an open transaction is giving the domicile to a database.
async fn is_claimed(db: &Db, id: DomicileId) -> ControlResult<bool> {
    let look = |txn: Transaction| async move {
        txn.get_for_update(removed_domicile_key(id), WaitPolicy::Skip).await
    };
    Ok(db.run(Default::default(), look).await?.skipped)
}

/// Changes the view as if the store had its order, and checks that other cells can take its voters.
fn must_have_places(view: &mut View, store: StoreId) -> ControlResult<()> {
    view.suppose_leaving(store);
    match concerning(view, store).into_iter().find(|(_, advice)| advice.stuck.contains(&store)) {
        Some((range, advice)) => Err(ControlError::NoPlace(view.why_no_place(range, &advice))),
        None => Ok(()),
    }
}

/// What happens to one of the store's ranges. A range that is held up comes first.
fn progress(view: &View, store: StoreId) -> String {
    if view.steering.damage.has_quarantine_on(store) {
        return format!(
            "{store} has quarantined replicas; export or discard them with `meridian cell quarantine`"
        );
    }
    if let Some(domicile) = view.silent_on(store).next() {
        return format!("{} does not answer, so what it has on {store} is not known", domicile.name);
    }
    let slowest = concerning(view, store)
        .into_iter()
        .min_by_key(|(_, advice)| (advice.is_change(), !advice.has_no_place));
    slowest.map(|(range, advice)| format!("{}: {}", name(view, range), advice.why)).unwrap_or_default()
}

/// The ranges on a store, and the first ranges of the silent domiciles that may have others there.
fn concerning(view: &View, store: StoreId) -> Vec<(&RangeDescriptor, Advice)> {
    let silent: Vec<DomicileId> = view.silent_on(store).map(|domicile| domicile.id()).collect();
    let all = view.ranges.iter().zip(view.advise());
    all.filter(|(range, _)| range.replica_on(store).is_some() || silent.contains(&range.domicile())).collect()
}

fn name(view: &View, range: &RangeDescriptor) -> String {
    format!("range {} of {}", range.id(), view.domicile(range).name)
}
