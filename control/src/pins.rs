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
/// `UnknownRange` and `CannotLead` ask for another choice. Others ask for another try.
pub(crate) async fn set(db: &Db, range: RangeId, store: Option<StoreId>) -> ControlResult<()> {
    if let Some(store) = store {
        check(&View::read(db, None, NEVER).await?, range, store)?;
    }

    let changed = db.run(Default::default(), |txn| async move {
        let Ok(mut pins) = Pins::decode(txn.get(key()).await?.unwrap_or_default()) else { return Ok(false) };
        match store {
            Some(store) => pins.store_by_range.insert(range.0, store.0),
            None => pins.store_by_range.remove(&range.0),
        };
        txn.put(key(), pins.encode_to_vec()).await?;
        Ok(true)
    });
    changed.await?.then_some(()).ok_or(ControlError::Corrupt("the row of pinned leases"))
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
