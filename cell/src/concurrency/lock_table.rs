//! The lock table of one range: who holds which key, and who waits for it, in order.
//!
//! ```text
//! key -> holders   transactions; unreplicated locks exist only here, intents are put here when someone meets them
//!        queue     requests by sequence number (of arrival in the range); `lock_entry` says who is next
//! ```
//! A request that has waited keeps its place until it has the lock or gives up. While it runs (or waits for its turn) it
//! is *active*: those behind it stay behind. While it waits at another key it is not, so that places alone never close
//! a circle: all waiting goes to holders of locks, or to requests that run.
//!
//! Plain reads wait for intents only and have no turn: all of them go when the intent is gone or above them.
//!
//! Entries are sharded by key, since a queue concerns one key only. Runs and stored locks cover many keys and share one mutex, which
//! is skipped while there are none. The order of locking is: `packed`, shards in ascending order, `finished`. Invariants:
//!
//! - A lock only moves from `packed` into an entry, under both mutexes. Searches and releases go the same way, and so miss none.
//! - A new lock is added and counted while `finished` is held. So it is either refused, or found by the release that follows the
//!   end of its transaction.

use super::finished::Finished;
pub use super::lock_entry::{Asker, Turn, Want};
use super::lock_entry::{Entry, Waiter};
use super::lock_runs::{LockRuns, SortedKeys};
use super::shards::Shards;
use super::stored_locks::StoredLocks;
use crate::mvcc::{Conflict, Holder, MvccError};
use kv::lock_handover::HeldLocks;
use kv::stored_lock::StoredLock;
use kv::{
    Key, KvError, Span, Timestamp, TxnId, TxnStatus, error::Message, mvcc::LockStrength, reply::TxnReply,
};
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::{
    collections::{
        BTreeMap,
        btree_map::{Entry as Slot, OccupiedEntry},
    },
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};
use tokio::sync::Notify;

/// Requests that wait at the locks of one range at most.
pub const WAITERS_MAX: usize = 10_000;
/// Unreplicated locks of one range at most; more are not remembered, for a refresh proves the reads anyway.
pub const UNREPLICATED_MAX: usize = 100_000;
/// Entries that `has_others` looks at.
const SURVEYED_MAX: usize = 256;
/// Bytes of locked keys that a lease command carries. The range serves nothing while that command is replicated.
const HANDOVER_BYTES_MAX: usize = 2 << 20;

type Entries = BTreeMap<Key, Entry>;

/// The locks that get an entry only when another request asks about their key.
#[derive(Default)]
struct Packed {
    runs: LockRuns,
    stored: StoredLocks,
}

/// A locked shard.
struct Shard<'a> {
    entries: MutexGuard<'a, Entries>,
    counts: &'a Counts,
}

impl Shard<'_> {
    /// Moves the locks of `key` from runs into its entry, and copies its stored locks, unless only `asker` is concerned with the key.
    fn unpack(&mut self, packed: &mut Packed, key: &Key, asker: Asker) {
        let point = Span::point(key.clone());
        if packed.runs.has_others(&point, asker.txn) || self.entries.contains_key(key) {
            for holder in packed.runs.take(&point, |_| true) {
                self.change_or_add(key, |entry| entry.lock(holder));
            }
        }

        if packed.stored.len() == 0 {
            return;
        }
        let holders = packed.stored.holders(key);
        if holders.iter().any(|holder| Some(holder.txn_id) != asker.txn) || self.entries.contains_key(key) {
            for holder in holders {
                self.change_or_add(key, |entry| entry.lock(holder));
            }
        }
    }

    /// Changes the entry of `key` if there is one, keeps the counts right, and forgets what nobody needs.
    fn change(&mut self, key: &Key, change: impl FnOnce(&mut Entry)) {
        if let Slot::Occupied(slot) = self.entries.entry(key.clone()) {
            self.counts.change(slot, change);
        }
    }

    fn change_or_add(&mut self, key: &Key, change: impl FnOnce(&mut Entry)) {
        // The key may be a slice of a whole page of rows, which must not stay in memory.
        let slot = match self.entries.entry(Key::copy_from_slice(key)) {
            Slot::Occupied(slot) => slot,
            Slot::Vacant(slot) => {
                recount(&self.counts.entries, 0, 1);
                slot.insert_entry(Entry::default())
            }
        };
        self.counts.change(slot, change);
    }
}

/// Sums over all entries.
#[derive(Default)]
struct Counts {
    entries: AtomicUsize,
    unreplicated: AtomicUsize,
    waiters: AtomicUsize,
}

/// Replaces one term of a sum.
fn recount(sum: &AtomicUsize, before: usize, after: usize) {
    if before != after {
        sum.fetch_add(after.wrapping_sub(before), Ordering::AcqRel);
    }
}

impl Counts {
    fn change(&self, mut slot: OccupiedEntry<'_, Key, Entry>, change: impl FnOnce(&mut Entry)) {
        let entry = slot.get_mut();
        let (locks, waiters) = (entry.locks.len(), entry.queue.len());
        change(entry);
        recount(&self.unreplicated, locks, entry.locks.len());
        recount(&self.waiters, waiters, entry.queue.len());

        if entry.queue.is_empty() {
            // A staged intent must be met before the lock of its transaction, for only its votes know whether that has ended.
            entry.intent.take_if(|intent| intent.vote_key.is_none());
            if entry.locks.is_empty() {
                slot.remove();
                recount(&self.entries, 1, 0);
            }
        }
    }
}

/// The lock table of one range.
#[derive(Default)]
pub struct LockTable {
    shards: Shards<Mutex<Entries>>,
    counts: Counts,
    packed: Mutex<Packed>,
    /// The number of runs and stored locks, readable without their mutex.
    packed_len: AtomicUsize,
    finished: RwLock<Finished>,
    /// The sequence of the lease under which the stored locks were read; 0: they must be read again.
    restored_for: AtomicU64,
    /// Held by the request that reads the stored locks.
    restoring: Mutex<()>,
    /// Counts the calls of `with_packed`, under its mutex.
    packed_uses: AtomicU64,
}

/// A place in the queue of one key; dropping it lets the next one go.
pub struct Place {
    table: Arc<LockTable>,
    key: Key,
    asker: Asker,
    wake: Arc<Notify>,
}

impl LockTable {
    fn shard(&self, key: &Key) -> Shard<'_> {
        Shard { entries: self.shards.of_key(key).lock(), counts: &self.counts }
    }

    /// Locks each shard as it is yielded.
    fn each_shard(&self) -> impl Iterator<Item = Shard<'_>> {
        self.shards.iter().map(|entries| Shard { entries: entries.lock(), counts: &self.counts })
    }

    fn with_packed<R>(&self, change: impl FnOnce(&mut Packed) -> R) -> R {
        let mut packed = self.packed.lock();
        self.packed_uses.fetch_add(1, Ordering::Relaxed);
        let result = change(&mut packed);
        self.count_packed(&packed);
        result
    }

    fn count_packed(&self, packed: &Packed) {
        self.packed_len.store(packed.runs.len() + packed.stored.len(), Ordering::Release);
    }

    fn has_packed(&self) -> bool {
        self.packed_len.load(Ordering::Acquire) > 0
    }

    /// What is in the way of `asker` at `key`, as far as this table knows; the store may know more.
    pub fn conflict(&self, key: &Key, asker: Asker, want: Want) -> Option<Conflict> {
        if self.is_empty() {
            return None;
        }
        let shard = if self.has_packed() {
            self.with_packed(|packed| {
                let mut shard = self.shard(key);
                shard.unpack(packed, key, asker);
                shard
            })
        } else {
            self.shard(key)
        };
        match shard.entries.get(key)?.turn(asker, want) {
            Turn::Go => None,
            Turn::Held(holder) => Some(Conflict { key: key.clone(), holder: Some(holder) }),
            Turn::Behind => Some(Conflict { key: key.clone(), holder: None }),
        }
    }

    /// Whether anybody but `own` may hold or await a key of `span`.
    pub fn has_others(&self, span: &Span, own: TxnId) -> bool {
        if self.is_empty() {
            return false;
        }

        let is_packed = |packed: &mut Packed| {
            packed.runs.has_others(span, Some(own)) || packed.stored.has_others(span, own)
        };
        if self.has_packed() && self.with_packed(is_packed) {
            return true;
        }

        let is_shared =
            |entry: &Entry| !entry.queue.is_empty() || entry.holders().any(|holder| holder.txn_id != own);
        let mut seen = 0;
        self.each_shard().any(|shard| {
            let mut entries =
                shard.entries.range::<Key, _>(&span.start..).take_while(|(key, _)| span.contains(key));
            entries.any(|(_, entry)| {
                seen += 1;
                seen > SURVEYED_MAX || is_shared(entry)
            })
        })
    }

    /// A scan has locked many keys.
    pub fn acquired_run(&self, keys: Arc<SortedKeys>, holder: Holder) {
        let (mut packed, finished) = (self.packed.lock(), self.finished.read());
        if !finished.has(holder.txn_id) {
            packed.runs.add(keys, holder);
            self.count_packed(&packed);
        }
    }

    /// Takes a place in the queue of the conflict's key, and notes the intent that was met there.
    ///
    /// # Errors
    /// `Overloaded` at [`WAITERS_MAX`].
    pub fn enqueue(
        self: &Arc<Self>,
        conflict: &Conflict,
        asker: Asker,
        want: Want,
    ) -> Result<Place, KvError> {
        let wake = Arc::new(Notify::new());
        if self.waiters() >= WAITERS_MAX {
            let text = format!("{WAITERS_MAX} requests wait for locks of this range");
            return Err(KvError::Overloaded(Message::new(text)));
        }

        // The holder may have ended since it was met, and then nobody would wake this request.
        let (mut shard, finished) = (self.shard(&conflict.key), self.finished.read());
        let intent = conflict.holder.clone().filter(|h| h.replicated && !finished.has(h.txn_id));
        shard.change_or_add(&conflict.key, |entry| {
            entry.queue.insert(asker.sequence, Waiter { asker, want, active: true, wake: wake.clone() });
            entry.intent = intent.or(entry.intent.take());
        });
        Ok(Place { table: self.clone(), key: conflict.key.clone(), asker, wake })
    }
    /// A request has locked `key`, or (`replicated`) laid an intent there. Intents without a queue are not noted: the
    /// store knows them.
    pub fn acquired(&self, key: &Key, holder: Holder) {
        if holder.replicated && self.is_empty() {
            return;
        }
        let mut shard = self.shard(key);
        if holder.replicated {
            return shard.change(key, |entry| entry.lay(holder));
        }

        // A request may get its turn after its transaction has ended; nobody would release that lock.
        let finished = self.finished.read();
        let fits = self.counts.unreplicated.load(Ordering::Acquire) < UNREPLICATED_MAX
            || shard.entries.get(key).is_some_and(|entry| entry.is_held_by(holder.txn_id));
        if fits && !finished.has(holder.txn_id) {
            shard.change_or_add(key, |entry| entry.lock(holder));
        }
    }
    /// The transaction's lock on `key` has ended.
    pub fn release(&self, key: &Key, txn: TxnId) {
        if !self.is_empty() {
            self.shard(key).change(key, |entry| entry.release(txn));
        }
    }
    /// All locks of the transaction in `span` have ended.
    pub fn release_span(&self, span: &Span, txn: TxnId) {
        self.change_held(span, txn, LockStrength::None, |entry| entry.release(txn));
    }

    /// The transaction's locks in memory have ended in `span`.
    pub fn unlock_span(&self, span: &Span, txn: TxnId) {
        self.change_held(span, txn, LockStrength::None, |entry| entry.unlock(txn));
    }

    /// The transaction's locks in memory are no stronger than `kept` in `span`.
    pub fn weaken_span(&self, span: &Span, txn: TxnId, kept: LockStrength) {
        self.change_held(span, txn, kept, |entry| entry.weaken(txn, kept));
    }

    /// Changes the transaction's entries in `span`, and takes the span out of its runs that are stronger than `kept`.
    fn change_held(&self, span: &Span, txn: TxnId, kept: LockStrength, change: impl Fn(&mut Entry)) {
        if self.is_empty() {
            return;
        }
        if self.has_packed() {
            let is_ended = |holder: &Holder| holder.txn_id == txn && !kept.covers(holder.strength);
            self.with_packed(|packed| packed.runs.take(span, is_ended));
        }
        if span.is_point() {
            return self.shard(&span.start).change(&span.start, &change);
        }
        if span.start >= span.end {
            return;
        }

        for mut shard in self.each_shard() {
            let held = shard
                .entries
                .range::<Key, _>(&span.start..&span.end)
                .filter(|(_, entry)| entry.is_held_by(txn));
            let keys: Vec<Key> = held.map(|(key, _)| key.clone()).collect();
            for key in keys {
                shard.change(&key, &change);
            }
        }
    }
    /// The transaction's intent on `key` has moved up to `at`: reads below it may pass.
    pub fn moved(&self, key: &Key, txn: TxnId, at: Timestamp) {
        if self.is_empty() {
            return;
        }
        if let Some(entry) = self.shard(key).entries.get_mut(key)
            && let Some(holder) = entry.intent.as_mut().filter(|h| h.txn_id == txn)
        {
            holder.timestamp.forward(at);
            entry.wake();
        }
    }
    /// Remembers that a transaction is over.
    pub fn note_finished(&self, txn: TxnId, record: &TxnReply) {
        if !matches!(record.txn_status(), TxnStatus::Committed | TxnStatus::Aborted) {
            return;
        }
        self.finished.write().note(txn, record);
        if self.has_packed() {
            self.with_packed(|packed| packed.runs.release_all(txn));
        }
    }

    /// Notes the outcome of a staged intent. A commit also ends the lock of its transaction; after an abort that goes on.
    pub fn conclude(&self, key: &Key, staged_id: TxnId, commit_ts: Option<Timestamp>) {
        let record = kv::staged::as_record(commit_ts);
        for id in commit_ts.map(|_| staged_id.twin()).into_iter().chain([staged_id]) {
            self.note_finished(id, &record);
            self.release(key, id);
        }
    }

    /// How a transaction ended, if that is remembered.
    pub fn finished(&self, txn: TxnId) -> Option<TxnReply> {
        self.finished.read().get(txn).cloned()
    }

    /// As `finished`, for a statement that has come across what the transaction has left. Its clean-up then waits for no turn.
    pub fn meet(&self, txn: TxnId) -> Option<TxnReply> {
        self.finished.write().meet(txn).cloned()
    }

    pub fn was_met(&self, txn: TxnId) -> bool {
        self.finished.read().was_met(txn)
    }

    /// Forgets all holders and lets all waiters try again: the lease is over.
    pub fn clear(&self) {
        self.with_packed(|packed| {
            *packed = Packed::default();
            self.restored_for.store(0, Ordering::Release);
            for mut shard in self.each_shard() {
                let keys: Vec<Key> = shard.entries.keys().cloned().collect();
                for key in keys {
                    shard.change(&key, |entry| {
                        entry.intent = None;
                        entry.locks.clear();
                        entry.queue.values().for_each(|w| w.wake.notify_one());
                    });
                }
                if shard.entries.is_empty() {
                    // An emptied map keeps its root node.
                    *shard.entries = Entries::new();
                }
            }
        });
    }
    /// Moves the locks from `key` on to another table; who waits for them here tries again.
    pub fn split_off(&self, key: &Key, right: &LockTable) {
        let (runs, moved) = self.with_packed(|packed| {
            // Both halves read their stored locks anew.
            self.restored_for.store(0, Ordering::Release);
            let moved: Entries =
                self.each_shard().flat_map(|mut shard| shard.entries.split_off(key)).collect();
            (packed.runs.split_off(key), moved)
        });

        *right.finished.write() = self.finished.read().clone();
        right.with_packed(|packed| packed.runs = runs);
        for (key, entry) in moved {
            recount(&self.counts.entries, 1, 0);
            recount(&self.counts.waiters, entry.queue.len(), 0);
            recount(&self.counts.unreplicated, entry.locks.len(), 0);
            entry.queue.values().for_each(|w| w.wake.notify_one());
            right
                .shard(&key)
                .change_or_add(&key, |new| (new.locks, new.intent) = (entry.locks, entry.intent));
        }
    }
    /// Keys with a lock or a queue; a run counts once.
    pub fn len(&self) -> usize {
        self.packed_len.load(Ordering::Acquire) + self.counts.entries.load(Ordering::Acquire)
    }
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Requests that wait, or run and keep their place.
    pub fn waiters(&self) -> usize {
        self.counts.waiters.load(Ordering::Acquire)
    }
}

/// The handover to the next leaseholder (`kv::lock_handover`).
impl LockTable {
    /// Whether the transactions that began after `since` hold more than half of what a handover carries. The other half is left for
    /// the locks that are granted before the lease ends.
    pub fn may_exceed_handover(&self, since: Timestamp) -> bool {
        let packed = self.packed.lock();
        let shards: Vec<_> = self.each_shard().collect();
        let finished = self.finished.read();
        let counts = |holder: &Holder| holder.start_ts > since && !finished.has(holder.txn_id);

        let single = shards
            .iter()
            .flat_map(|shard| shard.entries.iter())
            .map(|(key, entry)| key.len() * entry.locks.iter().filter(|h| counts(h)).count());
        let in_runs = packed
            .runs
            .iter()
            .filter(|(holder, _)| counts(holder))
            .flat_map(|(_, keys)| keys.map(<[u8]>::len));
        single.chain(in_runs).try_fold(HANDOVER_BYTES_MAX / 2, usize::checked_sub).is_none()
    }

    /// Copies the in-memory locks of open transactions. Returns `None` beyond [`HANDOVER_BYTES_MAX`].
    pub(super) fn export(&self) -> Option<Vec<HeldLocks>> {
        let no_keys = |holder: &Holder| HeldLocks {
            txn_id: kv::Bytes::copy_from_slice(&holder.txn_id.0),
            txn_start: holder.start_ts,
            strength: holder.strength as i32,
            ..Default::default()
        };
        let packed = self.packed.lock();
        let shards: Vec<_> = self.each_shard().collect();
        let finished = self.finished.read();
        let mut bytes_left = HANDOVER_BYTES_MAX;

        let mut by_holder = BTreeMap::new();
        for (key, entry) in sorted_entries(&shards) {
            for holder in entry.locks.iter().filter(|holder| !finished.has(holder.txn_id)) {
                bytes_left = bytes_left.checked_sub(key.len())?;
                let held =
                    by_holder.entry((holder.txn_id, holder.strength)).or_insert_with(|| no_keys(holder));
                held.keys.push(key.clone());
            }
        }

        let mut locks: Vec<HeldLocks> = by_holder.into_values().collect();
        for (holder, keys) in packed.runs.iter() {
            let keys: Vec<Key> = keys.map(Key::copy_from_slice).collect();
            bytes_left = bytes_left.checked_sub(keys.iter().map(Key::len).sum())?;
            locks.push(HeldLocks { keys, is_run: true, ..no_keys(holder) });
        }
        Some(locks)
    }

    /// Adds the exported locks within `range`. Single keys may exceed [`UNREPLICATED_MAX`], because no deferred lock may be dropped.
    pub(super) fn import(&self, locks: Vec<HeldLocks>, range: &Span) -> Result<(), kv::DecodeError> {
        for mut held in locks {
            let holder = Holder {
                txn_id: TxnId::from_slice(&held.txn_id)?,
                start_ts: held.txn_start,
                timestamp: Timestamp::ZERO,
                strength: held.strength(),
                replicated: false,
                vote_key: None,
            };
            held.keys.retain(|key| range.contains(key));

            if held.is_run && !held.keys.is_empty() {
                self.acquired_run(SortedKeys::new(held.keys.iter()).into(), holder);
                continue;
            }
            for key in &held.keys {
                self.shard(key).change_or_add(key, |entry| entry.lock(holder.clone()));
            }
        }
        Ok(())
    }
}

/// The stored locks.
impl LockTable {
    /// Reads the stored locks, unless that was done under this lease. Call it before any evaluation.
    ///
    /// # Errors
    /// That of `read`.
    pub fn restore(
        &self,
        lease_sequence: u64,
        read: impl Fn() -> Result<Vec<StoredLock>, MvccError>,
    ) -> Result<(), MvccError> {
        let is_restored = || self.restored_for.load(Ordering::Acquire) >= lease_sequence;
        if is_restored() {
            return Ok(());
        }

        let _alone =
            self.restoring.try_lock().unwrap_or_else(|| runtime::disk::wait(|| self.restoring.lock()));
        if is_restored() {
            return Ok(());
        }

        // The read may wait for the disk, so it leaves `packed` to others.
        let uses = self.with_packed(|_| self.packed_uses.load(Ordering::Relaxed));
        let mut locks = read()?;
        let mut packed = self.packed.lock();
        if self.packed_uses.load(Ordering::Relaxed) != uses {
            // The blocks are cached now. A command that this read misses reports its changes afterwards.
            locks = read()?;
        }

        let mut stored = StoredLocks::default();
        locks.into_iter().try_for_each(|lock| stored.put(lock))?;
        packed.stored = stored;
        self.count_packed(&packed);
        self.restored_for.store(lease_sequence, Ordering::Release);
        Ok(())
    }

    /// A command has written a stored lock.
    pub fn note_stored(&self, lock: &StoredLock) {
        self.with_packed(|packed| packed.stored.put(lock.clone())).expect("the evaluation has made the lock");
    }

    /// A command has deleted a stored lock.
    pub fn note_deleted(&self, lock: &StoredLock) {
        self.with_packed(|packed| packed.stored.remove(lock));
    }

    /// The stored lock that writing `lock` would replace.
    pub fn stored_at_marker_of(&self, lock: &StoredLock) -> Option<StoredLock> {
        self.packed.lock().stored.at_marker_of(lock).cloned()
    }

    /// Whether a lock in memory is certain to be kept. The other half is for the batches that are being evaluated meanwhile.
    pub fn has_room(&self) -> bool {
        self.counts.unreplicated.load(Ordering::Acquire) < UNREPLICATED_MAX / 2
    }

    /// The numbers of stored locks: of rows, and of spans.
    pub fn stored_counts(&self) -> (usize, usize) {
        self.packed.lock().stored.counts()
    }

    /// Up to `count_max` stored locks of a transaction that meet `span`: those of spans, then those of rows in ascending order.
    pub fn stored_by(&self, span: &Span, txn: TxnId, count_max: usize) -> Vec<StoredLock> {
        if self.has_packed() { self.packed.lock().stored.held_by(span, txn, count_max) } else { Vec::new() }
    }

    /// Whether a transaction has many stored locks of rows around `key`.
    pub fn has_many_stored_near(&self, key: &Key, txn: TxnId) -> bool {
        self.packed.lock().stored.has_many_near(key, txn)
    }

    pub fn is_stored(&self, key: &Key, txn: TxnId) -> bool {
        !self.stored_by(&Span::point(key.clone()), txn, 1).is_empty()
    }

    /// Lets others pass the lock that an ended transaction has on a row, even if the store still has it. The caller holds its latch.
    pub fn dismiss(&self, key: &Key, txn: TxnId) {
        self.with_packed(|packed| {
            packed.stored.make_void(key, txn);
            self.shard(key).change(key, |entry| entry.release(txn));
        });
    }
}

fn sorted_entries<'a>(shards: &'a [Shard<'_>]) -> BTreeMap<&'a Key, &'a Entry> {
    shards.iter().flat_map(|shard| shard.entries.iter()).collect()
}

impl std::fmt::Display for LockTable {
    /// One line for each key, for tests and diagnosis: no key's columns are shown unless they are text.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shards: Vec<_> = self.each_shard().collect();
        for (key, entry) in sorted_entries(&shards) {
            write!(f, "{}", String::from_utf8_lossy(key))?;
            if entry.holders().next().is_none() {
                write!(f, " free")?;
            }
            for h in entry.holders() {
                let kind = if h.replicated { "intent" } else { "lock" };
                write!(f, " {kind} of {}", h.txn_id)?;
            }
            for (sequence, w) in &entry.queue {
                let want = if matches!(w.want, Want::Lock(_)) { 'w' } else { 'r' };
                write!(f, " {want}{sequence}{}", if w.active { "" } else { "-" })?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

impl Place {
    pub fn key(&self) -> &Key {
        &self.key
    }
    /// What this request finds now.
    pub fn look(&self) -> Turn {
        let shard = self.table.shard(&self.key);
        let Some(entry) = shard.entries.get(&self.key) else { return Turn::Go };
        let Some(waiter) = entry.queue.get(&self.asker.sequence) else { return Turn::Go };
        entry.turn(self.asker, waiter.want)
    }

    /// The transactions that are in the way of `want`, up to `count_max`, the oldest lock first.
    pub fn blockers(&self, want: Want, count_max: usize) -> Vec<TxnId> {
        let shard = self.table.shard(&self.key);
        let Some(entry) = shard.entries.get(&self.key) else { return Vec::new() };
        entry.blockers(self.asker, want).map(|holder| holder.txn_id).take(count_max).collect()
    }

    /// Tells `pg_locks` whom this request waits for at the time of asking, up to `count_max` holders.
    pub fn describer(&self, count_max: usize) -> runtime::watch::DescribeLock {
        let (table, key, asker) = (self.table.clone(), self.key.clone(), self.asker);
        let bytes = |id: TxnId| kv::Bytes::copy_from_slice(&id.0);
        Arc::new(move || {
            let shard = table.shard(&key);
            let entry = shard.entries.get(&key)?;
            let want = entry.queue.get(&asker.sequence)?.want;

            // An index build ingests without a transaction, and the holder may in turn wait for that job. Routers find this
            // deadlock if the wait has an id that belongs to no session.
            let waiter = asker.txn.or_else(|| matches!(want, Want::Lock(_)).then(TxnId::default))?;
            Some(runtime::watch::LockWait {
                waiter: bytes(waiter),
                holders: entry.blockers(asker, want).take(count_max).map(|h| bytes(h.txn_id)).collect(),
                table_id: kv::key::split_prefix(&key).ok()?.1,
                strength: match want {
                    Want::Lock(strength) => strength.into(),
                    Want::Read(_) => kv::mvcc::LockStrength::None.into(),
                },
                waited_us: 0,
            })
        })
    }

    /// Whether this is the first that waits for `holder`: it asks for the holder's fate on behalf of all.
    pub fn is_first(&self, holder: TxnId) -> bool {
        let shard = self.table.shard(&self.key);
        let Some(entry) = shard.entries.get(&self.key) else { return true };
        !entry
            .queue
            .range(..self.asker.sequence)
            .any(|(_, w)| w.active && entry.blocker_of(w) == Some(holder))
    }

    /// Waits until something changed at the key.
    pub async fn changed(&self) {
        self.wake.notified().await;
    }
    /// Lets those behind pass while this request waits elsewhere (`false`), or takes the place again.
    pub fn set_active(&self, active: bool) {
        let mut shard = self.table.shard(&self.key);
        let Some(entry) = shard.entries.get_mut(&self.key) else { return };
        if let Some(waiter) = entry.queue.get_mut(&self.asker.sequence) {
            waiter.active = active;
        }
        if !active {
            entry.wake();
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let leave = |entry: &mut Entry| {
            if entry.queue.get(&self.asker.sequence).is_some_and(|w| Arc::ptr_eq(&w.wake, &self.wake)) {
                let left = entry.queue.remove(&self.asker.sequence);
                // A request that still waits for a holder keeps nobody back, so a flood of cancellations wakes nobody.
                if left.is_some_and(|waiter| entry.blocker_of(&waiter).is_none()) {
                    entry.wake();
                }
            }
        };
        self.table.shard(&self.key).change(&self.key, leave);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use kv::mvcc::LockStrength;

    const WRITE: Want = Want::Lock(LockStrength::Exclusive);

    fn holder(n: u8, replicated: bool) -> Holder {
        Holder {
            txn_id: TxnId([n; 16]),
            start_ts: Timestamp::new(1, 0),
            timestamp: Timestamp::new(10, 0),
            strength: LockStrength::Exclusive,
            replicated,
            vote_key: None,
        }
    }
    fn asker(sequence: u64, n: u8) -> Asker {
        Asker { sequence, txn: Some(TxnId([n; 16])) }
    }
    fn key() -> Key {
        Key::from_static(b"k")
    }

    #[test]
    fn a_lock_that_is_stored_during_the_restore_neither_waits_nor_is_lost() {
        let (table, is_stored) = (LockTable::default(), std::cell::Cell::new(false));
        let lock = StoredLock { span: Span::point(key()), txn_id: vec![1; 16].into(), ..Default::default() };
        let read = || {
            if is_stored.replace(true) {
                return Ok(vec![lock.clone()]);
            }
            assert!(!table.packed.is_locked());
            table.note_stored(&lock);
            Ok(Vec::new())
        };

        table.restore(1, read).unwrap();
        assert_eq!(table.stored_counts(), (1, 0));
    }
    fn wait(table: &Arc<LockTable>, asker: Asker) -> Place {
        let conflict = table.conflict(&key(), asker, WRITE).expect("locked");
        table.enqueue(&conflict, asker, WRITE).unwrap()
    }

    #[test]
    fn the_wait_of_a_write_without_a_transaction_is_reported() {
        let table = Arc::new(LockTable::default());
        let entry = Key::from(kv::key::index_prefix(kv::DomicileId(16), 100, 2));
        table.acquired(&entry, holder(1, false));

        let ingest = Asker { sequence: 2, txn: None };
        let conflict = table.conflict(&entry, ingest, WRITE).expect("locked");
        let place = table.enqueue(&conflict, ingest, WRITE).unwrap();
        let shown = place.describer(1)().expect("the wait is reported");
        assert_eq!((shown.table_id, shown.holders.len(), shown.waiter.len()), (100, 1, 16));
    }

    #[test]
    fn those_who_wait_are_served_in_the_order_of_arrival() {
        let table = Arc::new(LockTable::default());
        table.acquired(&key(), holder(1, false));
        let (third, second) = (wait(&table, asker(3, 3)), wait(&table, asker(2, 2)));
        assert!(second.is_first(TxnId([1; 16])) && !third.is_first(TxnId([1; 16])));
        table.release(&key(), TxnId([1; 16]));
        assert_eq!(second.look(), Turn::Go);
        assert!(matches!(third.look(), Turn::Behind));
        assert!(matches!(table.conflict(&key(), asker(9, 9), WRITE), Some(Conflict { holder: None, .. })));
        table.acquired(&key(), holder(2, true));
        drop(second);
        assert!(matches!(third.look(), Turn::Held(holder) if holder.txn_id == TxnId([2; 16])));
        table.release(&key(), TxnId([2; 16]));
        assert!(third.changed().now_or_never().is_some());
        drop(third);
        assert!(table.is_empty());
        assert_eq!(table.waiters(), 0);
    }

    #[test]
    fn a_request_that_waits_elsewhere_lets_others_pass() {
        let table = Arc::new(LockTable::default());
        table.acquired(&key(), holder(1, false));
        let (second, third) = (wait(&table, asker(2, 2)), wait(&table, asker(3, 3)));
        table.release(&key(), TxnId([1; 16]));
        second.set_active(false);
        assert_eq!(third.look(), Turn::Go);
        assert!(third.changed().now_or_never().is_some());
    }

    #[test]
    fn a_read_waits_only_for_an_intent_at_or_below_it() {
        let table = Arc::new(LockTable::default());
        table.acquired(&key(), holder(1, false));
        let reader = asker(2, 2);
        assert!(table.conflict(&key(), reader, Want::Read(Timestamp::new(20, 0))).is_none());
        table.acquired(&key(), holder(1, true));
        // No queue: the table leaves it to the store again.
        assert!(table.is_empty());
        let conflict = Conflict { key: key(), holder: Some(holder(1, true)) };
        let place = table.enqueue(&conflict, reader, Want::Read(Timestamp::new(20, 0))).unwrap();
        assert!(matches!(place.look(), Turn::Held(_)));
        table.moved(&key(), TxnId([1; 16]), Timestamp::new(21, 0));
        assert_eq!(place.look(), Turn::Go);
    }

    #[test]
    fn a_transaction_passes_its_own_lock_and_those_who_wait_for_it() {
        let table = Arc::new(LockTable::default());
        table.acquired(&key(), holder(1, false));
        let _second = wait(&table, asker(2, 2));
        assert!(table.conflict(&key(), asker(3, 1), WRITE).is_none());
    }

    #[test]
    fn a_holder_that_has_ended_since_it_was_met_is_not_waited_for_and_gets_no_lock() {
        let table = Arc::new(LockTable::default());
        table.note_finished(
            TxnId([1; 16]),
            &TxnReply { status: TxnStatus::Committed as i32, ..Default::default() },
        );
        for replicated in [false, true] {
            let met = Conflict { key: key(), holder: Some(holder(1, replicated)) };
            assert_eq!(table.enqueue(&met, asker(2, 2), WRITE).unwrap().look(), Turn::Go);
        }
        table.acquired(&key(), holder(1, false));
        assert!(table.is_empty());
    }

    #[test]
    fn both_halves_of_a_split_know_who_has_ended() {
        let (left, right, ended) = (LockTable::default(), LockTable::default(), TxnId([1; 16]));
        left.note_finished(ended, &kv::staged::as_record(None));
        left.split_off(&key(), &right);
        assert!(left.finished(ended).is_some() && right.finished(ended).is_some());
    }

    #[test]
    fn unreplicated_locks_are_bounded() {
        let table = Arc::new(LockTable::default());
        for n in 0..UNREPLICATED_MAX + 10 {
            table.acquired(&Key::from(n.to_be_bytes().to_vec()), holder(1, false));
        }
        assert_eq!(table.len(), UNREPLICATED_MAX);
        table.release_span(&Span::new(&[0u8][..], &[255u8][..]), TxnId([1; 16]));
        assert!(table.is_empty());
    }
}
