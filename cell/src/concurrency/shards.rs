//! Divides the state of a range by the hash of the key, so that requests for different keys seldom share a mutex.

use foldhash::quality::FixedState;
use std::{hash::BuildHasher, sync::OnceLock};

/// A request for a span visits every shard, so more shards would slow scans down.
pub(super) const SHARDS: usize = 8;

/// The hash is fixed, which keeps the simulator deterministic.
pub(super) fn hash(key: &[u8]) -> u64 {
    FixedState::default().hash_one(key)
}

pub(super) fn shard_of(hash: u64) -> usize {
    hash as usize % SHARDS
}

#[derive(Default)]
#[repr(align(64))]
struct CacheLine<T>(T);

/// The shards are allocated at their first use, so a replica that serves no request pays nothing.
#[derive(Default)]
pub(super) struct Shards<T>(OnceLock<Box<[CacheLine<T>; SHARDS]>>);

impl<T: Default> Shards<T> {
    pub fn get(&self, shard: usize) -> &T {
        &self.0.get_or_init(Box::default)[shard].0
    }

    pub fn of_key(&self, key: &[u8]) -> &T {
        self.get(shard_of(hash(key)))
    }

    pub fn is_unused(&self) -> bool {
        self.0.get().is_none()
    }

    /// Yields the shards in the order in which they must be locked, or nothing if none was used yet.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.get().into_iter().flat_map(|shards| shards.iter().map(|shard| &shard.0))
    }
}
