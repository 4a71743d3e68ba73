//! Refuses the reads that a REPEATABLE READ transaction cannot answer after it has reinserted a key.
//!
//! Constraints see the present, so the transaction may insert a key that another one has deleted after its snapshot. PostgreSQL then
//! shows it both rows. Here a key has one value: the new row would hide the old one, and the old index entries would lead to the new
//! row. Ranges therefore report such keys, and later queries of their tables fail. A transaction that only inserts still commits.

use super::{Basis, Isolation};
use crate::{
    TxnError,
    coordinator::Coordinator,
    state::{Phase, State},
    view::View,
};
use kv::{BatchReply, BatchRequest, Key, KvError, error::TxnRetry, key};

impl State {
    /// Has a batch that may insert keys report those that the snapshot still has.
    pub(crate) fn ask_for_deletions(&mut self, batch: &mut BatchRequest) {
        let Some(weak) = self.weak.as_mut().filter(|weak| weak.level == Isolation::RepeatableRead) else {
            return;
        };
        if matches!(self.phase, Phase::Active) && batch.is_write() {
            batch.header.snapshot_ts = weak.snapshots.newest().map(|snapshot| snapshot.at);
        }
    }

    pub(crate) fn note_deletions(&mut self, reply: &BatchReply) {
        if !reply.deleted_in_tables.is_empty()
            && let Some(snapshot) = self.weak.as_mut().and_then(|weak| weak.snapshots.newest())
        {
            snapshot.reinserted_in.extend(&reply.deleted_in_tables);
        }
    }
}

impl Coordinator {
    /// Call it before a query reads at `keys`, also from the buffer.
    ///
    /// # Errors
    /// `SnapshotTooOld`, or `Restart` while the snapshot is open: a key was reinserted in one of their tables.
    pub(crate) fn refuse_reinserted<'k>(
        &self,
        mut keys: impl Iterator<Item = &'k Key>,
        view: View,
    ) -> Result<(), TxnError> {
        let Basis::Snapshot(snapshot) = view.basis else { return Ok(()) };
        let is_affected = {
            let mut state = self.state.lock();
            let tables = &state.snapshot(snapshot).reinserted_in;
            !tables.is_empty()
                && keys.any(|key| key::split_prefix(key).is_ok_and(|(_, table, ..)| tables.contains(&table)))
        };
        if !is_affected {
            return Ok(());
        }

        let now = self.services.clock.now().to_timestamp();
        let reason = "it has inserted a key whose earlier row was deleted after its snapshot".to_owned();
        Err(self.give_up(snapshot, now, KvError::TxnRetry(TxnRetry::new(now, reason))))
    }
}
