//! Leases that an administrator wants in certain cells. One row holds all pins, and the placement driver follows it.

use crate::error::{ControlError, ControlResult, decode};
use crate::view::{NEVER, View};
use cell::placement::leaders;
use kv::{DomicileId, Key, RangeId, StoreId};
use prost::Message;
use std::collections::BTreeMap;
use txn::Db;

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Pins {
    #[prost(btree_map = "uint64, uint64", tag = "1")]
    store_by_range: BTreeMap<u64, u64>,
}

impl Pins {
    pub(crate) fn of(&self, range: RangeId) -> Option<StoreId> {
        self.store_by_range.get(&range.0).copied().map(StoreId)
    }
}

fn key() -> Key {
    catalog::reserved::setting_key("meridian.lease_pins")
}

pub(crate) async fn read(db: &Db) -> ControlResult<Pins> {
    decode(&db.get(key()).await?.unwrap_or_default(), "the row of pinned leases")
}

/// Pins the lease of a range, or frees it.
///
/// # Errors
/// `UnknownRange` and `CannotLead` ask for another choice. Others, such as a pin at the same moment, ask for another try.
pub(crate) async fn set(db: &Db, range: RangeId, store: Option<StoreId>) -> ControlResult<()> {
    let stored = db.get(key()).await?;
    let mut pins: Pins = decode(stored.as_deref().unwrap_or_default(), "the row of pinned leases")?;

    if let Some(store) = store {
        check(&View::read(db, None, NEVER).await?, range, store)?;
        pins.store_by_range.insert(range.0, store.0);
    } else {
        pins.store_by_range.remove(&range.0);
    }
    Ok(db.cput(key(), pins.encode_to_vec(), stored).await?)
}

fn check(view: &View, range: RangeId, store: StoreId) -> ControlResult<()> {
    let found = view.ranges.iter().find(|r| r.id() == range && r.domicile() != DomicileId::SYSTEM);
    let descriptor = found.ok_or(ControlError::UnknownRange(range))?;

    let candidates = leaders(&view.cells, descriptor, view.domicile(descriptor));
    if candidates.contains(&store) {
        return Ok(());
    }
    let candidates: Vec<String> = candidates.iter().map(|store| store.0.to_string()).collect();
    Err(ControlError::CannotLead { range, store, candidates: candidates.join(", ") })
}
