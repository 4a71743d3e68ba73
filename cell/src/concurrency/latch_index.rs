//! Indexes the latches of a range, so that a request is compared only with those near its keys.
//!
//! ```text
//! single keys   shards by hash, each sorted by key     a request locks the shards of its keys
//! intervals     an interval tree                       a request locks all shards
//! ```
//! Reads and writes are indexed apart, so a read never examines another read. A large set is indexed by its *hull*, the interval
//! from its first key to its last. The index thus yields candidates, which the caller compares exactly.
//!
//! Invariant: a request holds all its shards, locked in ascending order, while it searches and inserts. Two requests that conflict
//! share a shard, so exactly one finds the other, and waiting forms no cycle. Removal may proceed shard by shard.

use super::{
    interval_tree::{Interval, IntervalTree},
    latch_set::{Access, Ticket},
    shards::{SHARDS, Shards, hash, shard_of},
};
use kv::Key;
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// A set with more spans is always indexed by its hull, which bounds the time for which it holds the shards.
const INDEXED_SPANS_MAX: usize = 64;
/// A set with more spans is indexed by its hull if it is alone in the range, because that takes fewer insertions.
const FEW_SPANS: usize = 3;
/// An empty shard keeps room for this many latches.
const SPARE_ENTRIES_MAX: usize = 16;

/// How a set is indexed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    Spans,
    Hull,
}

/// One span of a set, or the hull of several consecutive ones.
#[derive(Clone, Copy)]
struct Part {
    access: Access,
    first: usize,
    last: usize,
}

impl Part {
    fn all(ticket: &Ticket, layout: Layout) -> impl Iterator<Item = Part> {
        [Access::Read, Access::Write].into_iter().flat_map(move |access| {
            let count = ticket.set.spans(access).len();
            let (parts, width) = if layout == Layout::Hull { (count.min(1), count) } else { (count, 1) };
            (0..parts).map(move |first| Part { access, first, last: first + width - 1 })
        })
    }

    fn first_key(self, ticket: &Ticket) -> &Key {
        &ticket.set.spans(self.access)[self.first].start
    }

    /// The exclusive end of a span counts as a key of it, which only adds candidates.
    fn last_key(self, ticket: &Ticket) -> &Key {
        let span = &ticket.set.spans(self.access)[self.last];
        if span.is_point() { &span.start } else { &span.end }
    }

    /// Returns `None` for an interval.
    fn shard(self, ticket: &Ticket) -> Option<usize> {
        let span = &ticket.set.spans(self.access)[self.first];
        (self.first == self.last && span.is_point()).then(|| shard_of(hash(&span.start)))
    }
}

struct Entry {
    ticket: Arc<Ticket>,
    part: Part,
}

impl Interval for Entry {
    fn first(&self) -> &Key {
        self.part.first_key(&self.ticket)
    }

    fn last(&self) -> &Key {
        self.part.last_key(&self.ticket)
    }

    fn id(&self) -> u64 {
        self.ticket.id
    }
}

/// The latches on single keys for each `Access`, sorted by key and id.
type Shard = [Vec<Entry>; 2];
type LockedShards<'a> = [Option<MutexGuard<'a, Shard>>; SHARDS];

#[derive(Default)]
struct Intervals {
    tree: RwLock<IntervalTree<Entry>>,
    /// Spares most requests the tree's lock. It becomes true only while all shards are locked.
    is_occupied: AtomicBool,
}

/// The earlier requests that may conflict with a new one.
#[derive(Default)]
pub(super) struct Candidates {
    pub tickets: Vec<Arc<Ticket>>,
    /// The number of entries that the search has examined.
    pub comparisons: usize,
}

#[derive(Default)]
pub(super) struct LatchIndex {
    shards: Shards<Mutex<Shard>>,
    /// One for each `Access`.
    intervals: [Intervals; 2],
}

impl LatchIndex {
    /// Gives a request its place among all others.
    pub fn insert(&self, ticket: &Arc<Ticket>) -> (Layout, Candidates) {
        let count = ticket.set.span_count();
        let mut is_needed = [count > FEW_SPANS; SHARDS];
        for part in Part::all(ticket, Layout::Spans).take(FEW_SPANS) {
            match part.shard(ticket) {
                Some(shard) => is_needed[shard] = true,
                None => is_needed = [true; SHARDS],
            }
        }
        let mut locked: LockedShards<'_> =
            std::array::from_fn(|shard| is_needed[shard].then(|| self.shards.get(shard).lock()));

        let is_alone =
            || !self.has_intervals() && locked.iter().flatten().all(|shard| shard.iter().all(Vec::is_empty));
        let layout = if count > INDEXED_SPANS_MAX || count > FEW_SPANS && is_alone() {
            Layout::Hull
        } else {
            Layout::Spans
        };

        let mut candidates = Candidates::default();
        for part in Part::all(ticket, layout) {
            let (entry, shard) = (Entry { ticket: ticket.clone(), part }, part.shard(ticket));
            self.search(&entry, &locked[shard.map_or(0..SHARDS, |shard| shard..shard + 1)], &mut candidates);
            self.add(entry, shard, &mut locked);
        }
        drop(locked);

        candidates.tickets.sort_unstable_by_key(|ticket| ticket.id);
        candidates.tickets.dedup_by_key(|ticket| ticket.id);
        (layout, candidates)
    }

    fn search(&self, new: &Entry, shards: &[Option<MutexGuard<'_, Shard>>], found: &mut Candidates) {
        let (first, last) = (new.first(), new.last());
        let mut note = |entry: &Entry| {
            if entry.id() != new.id() {
                found.tickets.push(entry.ticket.clone());
            }
        };

        for &access in new.part.access.conflicting() {
            for shard in shards {
                let entries = &shard.as_ref().expect("a request locks all its shards")[access as usize];
                let from = entries.partition_point(|entry| {
                    found.comparisons += 1;
                    entry.first() < first
                });
                let following = entries[from..].iter().inspect(|_| found.comparisons += 1);
                following.take_while(|entry| entry.first() <= last).for_each(&mut note);
            }

            let intervals = &self.intervals[access as usize];
            if intervals.is_occupied.load(Ordering::Acquire) {
                found.comparisons += intervals.tree.read().search(first, last, &mut note);
            }
        }
    }

    fn add(&self, entry: Entry, shard: Option<usize>, locked: &mut LockedShards<'_>) {
        let access = entry.part.access as usize;
        if let Some(shard) = shard {
            let entries = &mut locked[shard].as_mut().expect("a request locks all its shards")[access];
            let at =
                position(entries, entry.first(), entry.id()).expect_err("the spans of a set are disjoint");
            entries.insert(at, entry);
        } else {
            let mut tree = self.intervals[access].tree.write();
            tree.insert(entry);
            self.intervals[access].is_occupied.store(true, Ordering::Release);
        }
    }

    pub fn remove(&self, ticket: &Ticket, layout: Layout) {
        for part in Part::all(ticket, layout) {
            let (first, access) = (part.first_key(ticket), part.access as usize);
            if let Some(shard) = part.shard(ticket) {
                let mut shard = self.shards.get(shard).lock();
                let entries = &mut shard[access];
                let at = position(entries, first, ticket.id).expect("a latch is indexed until its release");
                entries.remove(at);
                if entries.is_empty() {
                    entries.shrink_to(SPARE_ENTRIES_MAX);
                }
            } else {
                let mut tree = self.intervals[access].tree.write();
                tree.remove(first, ticket.id);
                self.intervals[access].is_occupied.store(!tree.is_empty(), Ordering::Release);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        !self.has_intervals() && self.shards.iter().all(|shard| shard.lock().iter().all(Vec::is_empty))
    }

    pub fn shrink(&self) {
        self.shards.iter().for_each(|shard| shard.lock().iter_mut().for_each(Vec::shrink_to_fit));
    }

    fn has_intervals(&self) -> bool {
        self.intervals.iter().any(|intervals| intervals.is_occupied.load(Ordering::Acquire))
    }
}

fn position(entries: &[Entry], key: &Key, id: u64) -> Result<usize, usize> {
    entries.binary_search_by(|entry| (entry.first(), entry.id()).cmp(&(key, id)))
}
