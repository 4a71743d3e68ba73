//! A state store that calls a test before everything that may wait for the disk.

use cell::{
    node::CellConfig,
    seam::{Pairs, Room, StateReader, StateStore, StoreError},
};
use kv::{
    Bytes,
    command::{Keyspace, WriteBatch},
};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// A write with versions in it.
    WriteRows,
    WriteOther,
    Persist,
    Measure,
    Snapshot,
}

struct HookedStore<H> {
    store: Arc<dyn StateStore>,
    hook: H,
    read_hook: Box<dyn Fn(&[u8]) + Send + Sync>,
}

/// Puts `hook` in front of the cell's state store.
pub fn hook(config: &mut CellConfig, hook: impl Fn(Call) + Send + Sync + 'static) {
    config.state = Arc::new(HookedStore { store: config.state.clone(), hook, read_hook: Box::new(|_| {}) });
}

/// Calls `read_hook` with the start of each span that the cell reads outside a snapshot.
pub fn hook_reads(config: &mut CellConfig, read_hook: impl Fn(&[u8]) + Send + Sync + 'static) {
    let store = config.state.clone();
    config.state = Arc::new(HookedStore { store, hook: |_: Call| {}, read_hook: Box::new(read_hook) });
}

impl<H: Send + Sync> StateReader for HookedStore<H> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.store.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        (self.read_hook)(start);
        self.store.range(keyspace, start, end, reverse)
    }
}

impl<H: Fn(Call) + Send + Sync> StateStore for HookedStore<H> {
    fn snapshot(&self) -> Box<dyn StateReader> {
        (self.hook)(Call::Snapshot);
        self.store.snapshot()
    }

    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        let has_rows =
            batches.iter().flat_map(|b| b.iter()).any(|w| w.unwrap().keyspace == Keyspace::Versions);
        (self.hook)(if has_rows { Call::WriteRows } else { Call::WriteOther });
        self.store.write(batches)
    }

    fn persist(&self) -> Result<(), StoreError> {
        (self.hook)(Call::Persist);
        self.store.persist()
    }

    fn used_bytes(&self) -> u64 {
        (self.hook)(Call::Measure);
        self.store.used_bytes()
    }

    fn room(&self) -> Result<Room, StoreError> {
        (self.hook)(Call::Measure);
        self.store.room()
    }

    fn backlog(&self) -> Option<String> {
        (self.hook)(Call::Measure);
        self.store.backlog()
    }
}
