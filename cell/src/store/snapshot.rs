//! Snapshots that show every batch whole or not at all.
//!
//! A flush or compaction that ends takes a sequence number and makes it visible, also while a batch with a lower one is half
//! inserted. A snapshot of that moment must wait for the batch, which holds the journal's lock.

use super::{FjallStore, bytes, read_error, rows, store_error};
use crate::seam::{Pairs, StateReader, StoreError};
use fjall::{PersistMode, Readable};
use kv::{Bytes, command::Keyspace};
use std::sync::atomic::Ordering::SeqCst;

impl FjallStore {
    pub(super) fn whole_snapshot(&self) -> FjallSnapshot {
        let snapshot = self.database().snapshot();

        // It sees what lies below its number. The last of these has published itself, so it is whole.
        if snapshot.seqno() > self.whole_below.load(SeqCst) + 1 {
            if let Err(error) = self.database().persist(PersistMode::Buffer) {
                self.poison(store_error(error));
            }
            self.whole_below.fetch_max(snapshot.seqno(), SeqCst);
        }
        FjallSnapshot { snapshot, keyspaces: self.keyspaces.clone() }
    }
}

pub(super) struct FjallSnapshot {
    snapshot: fjall::Snapshot,
    keyspaces: [fjall::Keyspace; 5],
}

impl StateReader for FjallSnapshot {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let found = self.snapshot.get(&self.keyspaces[keyspace as usize], key);
        Ok(found.map_err(|e| read_error(keyspace, e))?.map(bytes))
    }
    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        rows::range(
            (keyspace, &self.keyspaces[keyspace as usize]),
            (start, end),
            self.snapshot.seqno(),
            reverse,
        )
    }
}
