//! The newest steps of a transaction's change logs, which are not in its write buffer yet (see `change_log`).

use kv::{DomicileId, key::TableId};
use std::collections::{BTreeMap, BTreeSet};

/// Invariant: all steps were made after the newest point to which a rollback can return.
#[derive(Default)]
pub(crate) struct OpenLogs {
    pub steps: BTreeMap<(DomicileId, TableId), Vec<u8>>,
    pub bytes: usize,
    pub last_number: u32,
    /// See `Transaction::number_next_change`.
    pub next_number: Option<u32>,
    /// See `Transaction::logged_count`.
    pub count: u64,
    /// The tables whose descriptors the transaction has changed.
    pub altered: BTreeSet<TableId>,
}

impl OpenLogs {
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    pub fn clear(&mut self) {
        self.steps.clear();
        self.bytes = 0;
        self.next_number = None;
    }
}
