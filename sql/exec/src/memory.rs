//! What an operator holds is charged twice: to its query, and to the pool that all queries of the process share.

use crate::error::SHARED_EXHAUSTED;
use datafusion_common::{DataFusionError, Result as DfResult};
use datafusion_execution::memory_pool::{
    FairSpillPool, MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation,
};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The pages of all outboxes take one of so many parts of the shared pool at most. An idle cursor may keep them for long.
const PAGE_PARTS: usize = 4;

/// The memory of all queries of a process.
#[derive(Debug)]
pub struct SharedMemory {
    limit_bytes: AtomicUsize,
    used_bytes: AtomicUsize,
    /// The part of `used_bytes` that outboxes hold.
    page_bytes: AtomicUsize,
}

impl SharedMemory {
    pub fn new(limit_bytes: usize) -> Arc<SharedMemory> {
        Arc::new(SharedMemory {
            limit_bytes: AtomicUsize::new(limit_bytes),
            used_bytes: AtomicUsize::new(0),
            page_bytes: AtomicUsize::new(0),
        })
    }

    /// Queries keep what they have, and get no more while the pool is above its limit.
    pub fn set_limit(&self, limit_bytes: usize) {
        self.limit_bytes.store(limit_bytes, Relaxed);
    }

    fn limit_bytes(&self) -> usize {
        self.limit_bytes.load(Relaxed)
    }

    pub(crate) fn free_bytes(&self) -> usize {
        self.limit_bytes().saturating_sub(self.used_bytes())
    }

    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Relaxed)
    }
}

/// What one outbox has of the shared pool's part for pages. Dropping it gives that back.
pub(crate) struct PageShare {
    shared: Arc<SharedMemory>,
    bytes: usize,
}

impl PageShare {
    pub fn new(shared: Arc<SharedMemory>) -> PageShare {
        PageShare { shared, bytes: 0 }
    }

    pub fn try_grow(&mut self, bytes: usize) -> DfResult<()> {
        let bytes_max = self.shared.limit_bytes() / PAGE_PARTS;
        if self.shared.page_bytes.fetch_add(bytes, Relaxed) + bytes > bytes_max {
            self.shared.page_bytes.fetch_sub(bytes, Relaxed);
            return Err(DataFusionError::ResourcesExhausted(format!("{SHARED_EXHAUSTED}{bytes_max}")));
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for PageShare {
    fn drop(&mut self) {
        self.shared.page_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[derive(Debug)]
pub(crate) struct QueryPool {
    own: FairSpillPool,
    shared: Arc<SharedMemory>,
}

impl QueryPool {
    pub fn new(limit_bytes: usize, shared: Arc<SharedMemory>) -> QueryPool {
        QueryPool { own: FairSpillPool::new(limit_bytes), shared }
    }
}

impl MemoryPool for QueryPool {
    fn name(&self) -> &str {
        "query"
    }
    fn register(&self, consumer: &MemoryConsumer) {
        self.own.register(consumer);
    }
    fn unregister(&self, consumer: &MemoryConsumer) {
        self.own.unregister(consumer);
    }
    fn grow(&self, reservation: &MemoryReservation, bytes: usize) {
        self.own.grow(reservation, bytes);
        self.shared.used_bytes.fetch_add(bytes, Relaxed);
    }
    fn shrink(&self, reservation: &MemoryReservation, bytes: usize) {
        self.own.shrink(reservation, bytes);
        self.shared.used_bytes.fetch_sub(bytes, Relaxed);
    }
    fn try_grow(&self, reservation: &MemoryReservation, bytes: usize) -> DfResult<()> {
        self.own.try_grow(reservation, bytes)?;

        let limit_bytes = self.shared.limit_bytes();
        if self.shared.used_bytes.fetch_add(bytes, Relaxed) + bytes > limit_bytes {
            self.shrink(reservation, bytes);
            return Err(DataFusionError::ResourcesExhausted(format!("{SHARED_EXHAUSTED}{limit_bytes}")));
        }
        Ok(())
    }
    fn reserved(&self) -> usize {
        self.own.reserved()
    }
    fn memory_limit(&self) -> MemoryLimit {
        self.own.memory_limit()
    }
}

impl fmt::Display for QueryPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.own.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_outboxes_share_one_part_of_the_pool() {
        let shared = SharedMemory::new(100 * PAGE_PARTS);
        let (mut first, mut second) = (PageShare::new(shared.clone()), PageShare::new(shared));
        first.try_grow(60).unwrap();
        assert!(second.try_grow(41).is_err());
        second.try_grow(40).unwrap();

        drop(first);
        second.try_grow(60).unwrap();
        assert!(second.try_grow(1).is_err());

        second.shared.set_limit(101 * PAGE_PARTS);
        second.try_grow(1).unwrap();
    }
}
