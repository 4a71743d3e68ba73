//! The keys that a keyspace of short-lived rows holds now. The store itself would step over the tombstones of all that are gone.
//!
//! Keys are sharded by their index. When they outgrow their bound, the largest shard drops its keys and leaves its questions to the
//! store until `reload` finds that they fit again. So a huge transaction slows down few other tables.

use crate::seam::{StateReader, StoreError};
use foldhash::quality::FixedState;
use kv::{
    Key, Span,
    command::Keyspace,
    key::{self, INDEX_PREFIX_LEN},
};
use parking_lot::{Mutex, RwLock};
use smallvec::SmallVec;
use std::{
    collections::BTreeSet,
    hash::BuildHasher,
    ops::Bound,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

const SHARDS: usize = 32;
/// What a key takes in the tree, besides its bytes.
const ENTRY_BYTES: usize = 64;
/// Up to so many rows are read one by one, which passes no tombstone.
const FEW_MAX: usize = 64;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Coverage {
    /// The shard holds no keys and ignores writes.
    #[default]
    Dropped,
    /// It follows writes, and lacks some older keys.
    Loading,
    Complete,
}

#[derive(Default)]
struct Shard {
    coverage: Coverage,
    keys: BTreeSet<SmallVec<[u8; 32]>>,
    bytes: usize,
}

/// The live keys between two bounds.
pub(super) enum Found {
    /// Ascending.
    Few(Vec<Key>),
    /// From the first to behind the last.
    Many(Span),
}

pub(super) struct LiveKeys {
    keyspace: Keyspace,
    shards: [RwLock<Shard>; SHARDS],
    bytes: AtomicUsize,
    bytes_max: AtomicUsize,
    reloading: Mutex<()>,
}

fn index_of(key: &[u8]) -> &[u8] {
    key.get(..INDEX_PREFIX_LEN).unwrap_or(key)
}

impl LiveKeys {
    /// It knows nothing before the first `reload`.
    pub fn new(keyspace: Keyspace, bytes_max: usize) -> LiveKeys {
        LiveKeys {
            keyspace,
            shards: Default::default(),
            bytes: AtomicUsize::new(0),
            bytes_max: AtomicUsize::new(bytes_max),
            reloading: Mutex::new(()),
        }
    }

    /// A shard that no longer fits is dropped. One that fits again comes back with the next `reload`.
    pub fn resize(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Relaxed);
        (0..SHARDS).for_each(|_| self.keep_bound());
    }

    fn shard(&self, key: &[u8]) -> &RwLock<Shard> {
        &self.shards[FixedState::default().hash_one(index_of(key)) as usize % SHARDS]
    }

    /// Whether the store certainly has no row at `key`.
    pub fn lacks(&self, key: &[u8]) -> bool {
        let shard = self.shard(key).read();
        shard.coverage == Coverage::Complete && !shard.keys.contains(key)
    }

    /// The keys in `[start, end)`, where an empty `end` is no bound. `None`: only the store knows.
    pub fn between(&self, start: &[u8], end: &[u8]) -> Option<Found> {
        if !end.is_empty() && start >= end {
            return Some(Found::Few(Vec::new()));
        }
        let index = index_of(start);
        let is_one_index = index.len() == INDEX_PREFIX_LEN
            && !end.is_empty()
            && (end.starts_with(index) || end == key::prefix_end(index));
        let shards = if is_one_index { std::slice::from_ref(self.shard(start)) } else { &self.shards[..] };

        let bounds =
            (Bound::Included(start), if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) });
        let mut found = Vec::new();
        for shard in shards {
            let shard = shard.read();
            if shard.coverage != Coverage::Complete {
                return None;
            }
            let mut keys = shard.keys.range::<[u8], _>(bounds).map(|key| Key::copy_from_slice(key));
            found.extend(keys.by_ref().take(FEW_MAX));
            found.extend(keys.next_back());
        }

        found.sort_unstable();
        Some(match &found[..] {
            [first, .., last] if found.len() > FEW_MAX => {
                Found::Many(Span::new(first.clone(), key::next(last)))
            }
            _ => Found::Few(found),
        })
    }

    /// Follows a write that the store has done.
    pub fn insert(&self, key: &[u8]) {
        self.add(&mut self.shard(key).write(), key);
        self.keep_bound();
    }

    /// Follows a deletion that the store has done.
    pub fn remove(&self, key: &[u8]) {
        self.take_out(&mut self.shard(key).write(), key);
    }

    fn take_out(&self, shard: &mut Shard, key: &[u8]) {
        if shard.keys.remove(key) {
            shard.bytes -= ENTRY_BYTES + key.len();
            self.bytes.fetch_sub(ENTRY_BYTES + key.len(), Relaxed);
        }
    }

    fn add(&self, shard: &mut Shard, key: &[u8]) {
        if shard.coverage != Coverage::Dropped && shard.keys.insert(SmallVec::from_slice(key)) {
            shard.bytes += ENTRY_BYTES + key.len();
            self.bytes.fetch_add(ENTRY_BYTES + key.len(), Relaxed);
        }
    }

    fn keep_bound(&self) {
        if self.bytes.load(Relaxed) > self.bytes_max.load(Relaxed)
            && let Some(largest) = self.shards.iter().max_by_key(|shard| shard.read().bytes)
        {
            let dropped = std::mem::take(&mut *largest.write());
            self.bytes.fetch_sub(dropped.bytes, Relaxed);
        }
    }

    /// Reads the keys of the dropped shards from the store, while writes go on.
    pub fn reload(&self, store: &dyn StateReader) {
        let _alone = self.reloading.lock();
        self.advance(Coverage::Dropped, Coverage::Loading);
        match self.load(store) {
            Ok(()) => self.advance(Coverage::Loading, Coverage::Complete),
            Err(error) => tracing::warn!(%error, keyspace = ?self.keyspace, "live keys were not loaded"),
        }
    }

    fn advance(&self, from: Coverage, to: Coverage) {
        for mut shard in self.shards.iter().map(RwLock::write).filter(|shard| shard.coverage == from) {
            shard.coverage = to;
        }
    }

    fn load(&self, store: &dyn StateReader) -> Result<(), StoreError> {
        let is_loading = |shard: &RwLock<Shard>| shard.read().coverage == Coverage::Loading;
        let mut rows = store.range(self.keyspace, &[], &[], false);
        while self.shards.iter().any(is_loading)
            && let Some((key, _)) = rows.next().transpose()?
        {
            if is_loading(self.shard(&key)) {
                self.load_key(store, &key)?;
            } else if let Some(next) =
                key.get(..INDEX_PREFIX_LEN).map(key::prefix_end).filter(|next| *next > key)
            {
                rows = store.range(self.keyspace, &next, &[], false);
            }
        }
        Ok(())
    }

    /// Adds a key unless its row has gone since the iterator began. A later deletion finds the key.
    fn load_key(&self, store: &dyn StateReader, key: &[u8]) -> Result<(), StoreError> {
        self.insert(key);

        // Only the first read may wait for the disk. The second keeps a key that was written again meanwhile.
        if store.get(self.keyspace, key)?.is_none() {
            let mut shard = self.shard(key).write();
            if store.get(self.keyspace, key)?.is_none() {
                self.take_out(&mut shard, key);
            }
        }
        Ok(())
    }

    /// Bytes of all keys, counted anew.
    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        let of = |shard: &Shard| shard.keys.iter().map(|key| ENTRY_BYTES + key.len()).sum::<usize>();
        self.shards.iter().map(|shard| of(&shard.read())).sum()
    }
}
