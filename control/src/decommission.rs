//! Empties a cell for good: what a cell answers when somebody asks for it.

use crate::error::{ControlError, ControlResult};
use crate::registry::{self, Order};
use crate::view::{NEVER, View};
use cell::placement::Standing;
use kv::StoreId;
use txn::Db;

/// Says that a cell is to become empty, or takes it back; returns how many ranges still have a replica there. At 0 its store is
/// never used again.
///
/// # Errors
/// The registry does not answer.
pub async fn decommission(db: &Db, store: StoreId, cancel: bool) -> ControlResult<usize> {
    // Who is lost is for the driver to judge.
    let mut view = View::read(db, None, NEVER).await?;
    let order = registry::orders(db).await?.get(&store).copied();
    if let Some(domicile) = view.silent.first() {
        return Err(ControlError::DomicileSilent { domicile: domicile.to_string(), store });
    }
    let left = view.on(store);
    match order {
        Some(Order::Gone) if cancel => {
            return Err(ControlError::CancelTooLate(store));
        }
        Some(Order::Gone) => return Ok(0),
        _ => {}
    }
    if !view.cells.iter().any(|c| c.store == store) {
        let all: Vec<String> = view.cells.iter().map(|c| c.store.0.to_string()).collect();
        return Err(ControlError::UnknownCell { store, known: all.join(", ") });
    }
    if cancel {
        registry::set_order(db, store, None).await?;
        return Ok(left);
    }
    if order == Some(Order::Leave) {
        if left == 0 {
            registry::set_order(db, store, Some(Order::Gone)).await?;
        }
        return Ok(left);
    }
    view.cells.iter_mut().filter(|c| c.store == store).for_each(|c| c.standing = Standing::Leaving);
    if let Some(stuck) = view.advise().into_iter().find(|a| a.stuck.contains(&store)) {
        return Err(ControlError::NoPlace(format!(
            "range {} could not leave: {}; start another cell first",
            stuck.range, stuck.why
        )));
    }
    // Asked once more, it may be gone: until it has read this order, a range that is being made can still choose it.
    registry::set_order(db, store, Some(Order::Leave)).await?;
    Ok(left.max(1))
}
