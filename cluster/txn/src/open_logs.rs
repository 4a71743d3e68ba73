//! The newest steps of a transaction's change logs, which are not in its write buffer yet (see `change_log`).

use crate::{
    buffer::{BufferedWrite, WriteBuffer, WriteKind},
    sequence::Sequences,
};
use kv::{DomicileId, Timestamp, TxnId, change_log, key::TableId};
use std::collections::{BTreeMap, BTreeSet};

/// Invariant: all steps were made after the newest point to which a rollback can return.
#[derive(Default)]
pub(crate) struct OpenLogs {
    pub steps: BTreeMap<(DomicileId, TableId), Vec<u8>>,
    pub bytes: usize,
    pub last_number: u32,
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
    }

    /// Moves each log into a write of its own.
    pub fn seal(&mut self, id: TxnId, clock: Timestamp, sequences: &mut Sequences, buffer: &mut WriteBuffer) {
        for ((domicile, table), steps) in std::mem::take(&mut self.steps) {
            let (sequence, part) = (sequences.next(), change_log::encode(id, clock, &steps));
            let key = change_log::log_key(domicile, table, id, sequence);
            buffer.push(BufferedWrite::new(key, WriteKind::Put(part), sequence, 0));
        }
        self.bytes = 0;
    }
}
