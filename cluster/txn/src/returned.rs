//! Notes the tables and domiciles from which reads have returned rows, so that a session can tell where its values may come from.
//!
//! Unlike `served`, it includes the transaction's own writes, and it errs on the side of too many: a remote task counts for all.

use kv::DomicileId;
use kv::key::{self, TableId};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A moment in the history of a `ReturnedRows`. The default is its start.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReturnMark(u64);

/// See the module. All transactions of a session report to one, which notes nothing until it is started.
#[derive(Default)]
pub struct ReturnedRows {
    is_started: AtomicBool,
    history: Mutex<History>,
}

#[derive(Default)]
struct History {
    now: ReturnMark,
    /// When each has last returned a row.
    places: BTreeMap<(TableId, DomicileId), ReturnMark>,
    unknown: Option<ReturnMark>,
}

impl ReturnedRows {
    pub fn start(&self) {
        self.is_started.store(true, Relaxed);
    }

    /// Stops it, and forgets all.
    pub fn reset(&self) {
        if self.is_started.swap(false, Relaxed) {
            *self.history.lock() = History::default();
        }
    }

    pub fn mark(&self) -> ReturnMark {
        let now = &mut self.history.lock().now;
        now.0 += 1;
        *now
    }

    pub fn contains(&self, place: (TableId, DomicileId), since: ReturnMark) -> bool {
        let history = self.history.lock();
        history.places.get(&place).copied().max(history.unknown).is_some_and(|last| last >= since)
    }

    /// The places that are known to have returned rows.
    pub fn places(&self, since: ReturnMark) -> Vec<(TableId, DomicileId)> {
        let history = self.history.lock();
        history.places.iter().filter(|(_, last)| **last >= since).map(|(place, _)| *place).collect()
    }

    pub fn note(&self, place: (TableId, DomicileId)) {
        let history = &mut *self.history.lock();
        history.places.insert(place, history.now);
    }

    /// Rows may have come from anywhere.
    pub fn note_unknown(&self) {
        if self.is_started() {
            let history = &mut *self.history.lock();
            history.unknown = Some(history.now);
        }
    }

    pub(crate) fn is_started(&self) -> bool {
        self.is_started.load(Relaxed)
    }

    /// Each key comes with whether it has returned anything.
    pub(crate) fn note_keys<'k>(&self, keys: impl Iterator<Item = (&'k kv::Key, bool)>) {
        let present =
            keys.filter(|(_, has_value)| *has_value).filter_map(|(key, _)| key::split_prefix(key).ok());
        present.for_each(|(domicile, table, ..)| self.note((table, domicile)));
    }
}
