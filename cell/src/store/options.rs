//! The sizes of a store, and how fjall lays out each keyspace.

use crate::seam::VERSIONS_BLOCK_BYTES;
use fjall::{
    CompressionType, KeyspaceCreateOptions,
    config::{BlockSizePolicy, CompressionPolicy, FilterPolicy, PartitioningPolicy},
};
use kv::command::Keyspace;

/// Half of it holds the writes of some hundred commits over several ranges. A larger buffer would make each flush longer.
const BUFFER_BYTES_MAX: u64 = 6 << 20;
/// The least size of a cache or a memtable.
const PART_BYTES_MIN: u64 = 4 << 20;
/// The keyspaces seldom have more flushes and compactions to do at a time.
const WORKER_THREADS_MAX: usize = 16;

/// Sizes. Memory is about the caches plus twice `memtable_bytes` under load.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// Block cache.
    pub cache_bytes: u64,
    /// For the `CachedStore` in front of this store.
    pub row_cache_bytes: u64,
    /// Memtable of the keyspace of versions; that of large values gets a half, and the others a quarter.
    pub memtable_bytes: u64,
    /// Threads that flush and compact; at least 2, because a single one can block on its own full queue. The first only flushes, and
    /// spins while a compaction waits for one of the others. So there should be more threads than compactions run at a time.
    pub worker_threads: usize,
    /// Journals may take this much before cold keyspaces are flushed; at least 64 MiB.
    pub journal_bytes_max: u64,
    /// Open tables.
    pub open_files_max: usize,
}

impl Default for StoreOptions {
    fn default() -> Self {
        StoreOptions {
            cache_bytes: 128 << 20,
            row_cache_bytes: 256 << 20,
            memtable_bytes: 64 << 20,
            worker_threads: 6,
            journal_bytes_max: 128 << 20,
            open_files_max: 900,
        }
    }
}

impl StoreOptions {
    /// Sizes for a process that may take `bytes` for its caches and what is not saved yet; 0: the default.
    pub fn within(bytes: u64) -> Self {
        if bytes == 0 {
            return Self::default();
        }
        let memtable_bytes = (bytes / 8).clamp(PART_BYTES_MIN, 256 << 20);
        let cache_bytes = (bytes.saturating_sub(3 * memtable_bytes) / 2).max(PART_BYTES_MIN);
        // Older journals serve only keyspaces that are seldom written, and those are cheap to flush.
        let journal_bytes_max = (2 * memtable_bytes).max(64 << 20);
        StoreOptions {
            cache_bytes,
            row_cache_bytes: cache_bytes,
            memtable_bytes,
            journal_bytes_max,
            ..Self::default()
        }
    }

    /// The `row_cache_bytes` with which a store that is open with these sizes takes as much as `wanted` in all. fjall can resize neither
    /// its block cache nor its memtables.
    pub fn row_cache_bytes_for(&self, wanted: &StoreOptions) -> u64 {
        let fixed = |sizes: &StoreOptions| sizes.cache_bytes + 3 * sizes.memtable_bytes;
        (fixed(wanted) + wanted.row_cache_bytes).saturating_sub(fixed(self)).max(PART_BYTES_MIN)
    }

    /// These sizes, lowered so that journals and flushes fit a disk of `total_bytes`.
    pub fn on_disk_of(self, total_bytes: u64) -> Self {
        StoreOptions {
            memtable_bytes: self.memtable_bytes.min((total_bytes / 64).max(4 << 20)),
            journal_bytes_max: self.journal_bytes_max.min((total_bytes / 16).max(64 << 20)),
            ..self
        }
    }

    /// These sizes, with as many threads as the writers on so many cores can keep busy.
    pub fn on_cores(self, cores: usize) -> Self {
        StoreOptions { worker_threads: self.worker_threads.max((cores / 2).min(WORKER_THREADS_MAX)), ..self }
    }

    /// For several cells in one process that together stay small.
    pub fn small() -> Self {
        StoreOptions {
            cache_bytes: 8 << 20,
            row_cache_bytes: 4 << 20,
            memtable_bytes: 8 << 20,
            worker_threads: 3,
            journal_bytes_max: 64 << 20,
            open_files_max: 100,
        }
    }

    /// For the `BufferedStore` in front of this store.
    pub fn buffer_bytes(&self) -> usize {
        (self.memtable_bytes / 8).min(BUFFER_BYTES_MAX) as usize
    }

    /// fjall stores these when it makes the keyspace, and ignores them at later starts.
    pub(super) fn of_keyspace(&self, keyspace: Keyspace) -> KeyspaceCreateOptions {
        // Also level 0 is compressed: the tables of a load move down without being written again.
        // A compaction keeps input blocks alive until it writes their part of the index, so it writes the index in small parts.
        let options = KeyspaceCreateOptions::default()
            .manual_journal_persist(true)
            .index_block_partitioning_policy(PartitioningPolicy::new([false, true]))
            .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4));

        match keyspace {
            // A version is found by a range read, which no bloom filter helps.
            Keyspace::Versions => options
                .max_memtable_size(self.memtable_bytes)
                .data_block_size_policy(BlockSizePolicy::all(VERSIONS_BLOCK_BYTES))
                .filter_policy(FilterPolicy::disabled()),
            // Large values arrive compressed.
            Keyspace::Values => options
                .max_memtable_size(self.memtable_bytes / 2)
                .data_block_compression_policy(CompressionPolicy::all(CompressionType::None)),
            _ => options.max_memtable_size(self.memtable_bytes / 4),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_cache_makes_up_for_what_cannot_be_resized() {
        let open = StoreOptions::within(1_024 << 20);
        let row_cache_mib = |mib: u64| open.row_cache_bytes_for(&StoreOptions::within(mib << 20)) >> 20;
        assert_eq!([1_024, 2_048, 768, 256].map(row_cache_mib), [320, 1_344, 64, 4]);
    }
}
