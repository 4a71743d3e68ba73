//! The table of everything that waits now.
//!
//! A wait costs two readings of the clock and two uncontended locks, and no allocation once the table has grown. Its age counts in
//! *looks* of the stall detector, not in time: a process that was suspended does not find all its waits overdue when it wakes.

use super::{Kind, Latencies, Subject};
use kv::Bytes;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread::{self, ThreadId},
    time::{Duration, Instant},
};
use tokio::runtime::{Handle, RuntimeFlavor};

/// Time between two calls of [`Waits::look`].
pub const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Threads are spread over this many parts of the table, so that the workers of a large machine seldom share one.
const SHARDS: usize = 64;
/// Lock waits that one process shows at most.
const LOCK_WAITS_MAX: usize = 10_000;

/// A transaction that waits for a lock. The key is a value of a row, and stays in the cell.
#[derive(Default)]
pub struct LockWait {
    pub waiter: Bytes,
    pub holders: Vec<Bytes>,
    pub table_id: u32,
    /// A `kv::mvcc::LockStrength`.
    pub strength: i32,
    pub waited_us: u64,
}

/// Reads the present state of a lock wait from its lock table; `None` if it is over or not of a transaction.
pub type DescribeLock = Arc<dyn Fn() -> Option<LockWait> + Send + Sync>;

static WAITS: LazyLock<Waits> = LazyLock::new(Waits::default);
static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static SHARD: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS;
}

/// The table of this process.
pub fn waits() -> &'static Waits {
    &WAITS
}

/// Notes a wait until the result is dropped. Tasks and plain threads may call it.
pub fn begin(kind: Kind, subject: impl Into<Subject>) -> Wait<'static> {
    WAITS.begin(kind, subject.into())
}

struct Entry {
    kind: Kind,
    subject: Subject,
    looks: u32,
    lock: Option<Lock>,
}

#[derive(Clone)]
struct Lock {
    /// By the runtime's clock, which the simulator sets.
    begun: tokio::time::Instant,
    thread: ThreadId,
    describe: DescribeLock,
}

/// It has as many slots as there ever were waits at one time.
#[derive(Default)]
struct Shard {
    slots: Vec<Option<Entry>>,
    free: Vec<usize>,
    ended: [Latencies; Kind::ALL.len()],
}

/// Waits that go on, and the latencies of those that have ended.
pub struct Waits {
    shards: Box<[Mutex<Shard>]>,
}

impl Default for Waits {
    fn default() -> Waits {
        Waits { shards: (0..SHARDS).map(|_| Mutex::default()).collect() }
    }
}

/// The overdue waits for one thing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stall {
    pub kind: Kind,
    pub subject: Subject,
    pub waiters: u64,
    /// Those among them that were not overdue at the last look.
    pub new_waiters: u64,
    /// Age of the oldest.
    pub seconds: u32,
}

impl Waits {
    pub fn begin(&self, kind: Kind, subject: Subject) -> Wait<'_> {
        let shard = &self.shards[SHARD.with(|shard| *shard)];
        let mut locked = shard.lock();
        let slot = locked.free.pop().unwrap_or_else(|| {
            locked.slots.push(None);
            locked.slots.len() - 1
        });
        locked.slots[slot] = Some(Entry { kind, subject, looks: 0, lock: None });
        Wait { shard, slot, begun: Instant::now() }
    }

    /// Makes every wait one look older, and returns the overdue ones, oldest first. Only the stall detector calls it.
    pub fn look(&self) -> Vec<Stall> {
        let mut stalls = BTreeMap::new();
        for shard in &self.shards {
            for entry in shard.lock().slots.iter_mut().flatten() {
                let Entry { kind, subject, looks: seconds, .. } = *entry;
                entry.looks = seconds.saturating_add(1);
                if seconds < kind.patience_s() {
                    continue;
                }

                let first = Stall { kind, subject, waiters: 0, new_waiters: 0, seconds };
                let stall = stalls.entry((kind, subject)).or_insert(first);
                stall.waiters += 1;
                stall.new_waiters += u64::from(seconds == kind.patience_s());
                stall.seconds = stall.seconds.max(seconds);
            }
        }

        let mut stalls: Vec<Stall> = stalls.into_values().collect();
        stalls.sort_by_key(|stall| std::cmp::Reverse(stall.seconds));
        stalls
    }

    /// The transactions that wait for a lock now. A runtime of one thread sees only its own, because a process of tests simulates
    /// several clusters at a time.
    pub fn lock_waits(&self) -> Vec<LockWait> {
        let mut locks = Vec::new();
        for shard in &self.shards {
            locks.extend(shard.lock().slots.iter().flatten().filter_map(|entry| entry.lock.clone()));
        }

        if Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread)
        {
            locks.retain(|lock| lock.thread == thread::current().id());
        }

        let described = locks.into_iter().filter_map(|Lock { begun, describe, .. }| {
            Some(LockWait { waited_us: begun.elapsed().as_micros() as u64, ..describe()? })
        });
        described.filter(|wait| !wait.holders.is_empty()).take(LOCK_WAITS_MAX).collect()
    }

    /// The waits of this kind that have ended since the process started, whatever their outcome.
    pub fn latencies(&self, kind: Kind) -> Latencies {
        let mut all = Latencies::default();
        self.shards.iter().for_each(|shard| all.add(&shard.lock().ended[kind as usize]));
        all
    }
}

/// One wait, which ends when this is dropped.
#[must_use = "the wait ends when this is dropped"]
pub struct Wait<'a> {
    shard: &'a Mutex<Shard>,
    slot: usize,
    begun: Instant,
}

impl Wait<'_> {
    /// Lets [`Waits::lock_waits`] show this wait.
    pub fn describe_by(&self, describe: DescribeLock) {
        if let Some(entry) = &mut self.shard.lock().slots[self.slot] {
            entry.lock =
                Some(Lock { begun: tokio::time::Instant::now(), thread: thread::current().id(), describe });
        }
    }

    /// Changes what the wait is about, and keeps its age.
    pub fn now_for(&self, subject: impl Into<Subject>) {
        if let Some(entry) = &mut self.shard.lock().slots[self.slot] {
            entry.subject = subject.into();
        }
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        let took = self.begun.elapsed();
        let mut shard = self.shard.lock();
        if let Some(entry) = shard.slots[self.slot].take() {
            shard.ended[entry.kind as usize].record(took);
            shard.free.push(self.slot);
        }
    }
}
