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

use super::finished::Finished;
pub use super::lock_entry::{Asker, Turn, Want};
use super::lock_entry::{Entry, Waiter};
use super::lock_runs::{LockRuns, SortedKeys};
use super::stored_locks::StoredLocks;
use crate::mvcc::{Conflict, Holder, MvccError};
use kv::lock_handover::HeldLocks;
use kv::stored_lock::StoredLock;
use kv::{Key, KvError, Span, Timestamp, TxnId, TxnStatus, error::Message, reply::TxnReply};
use parking_lot::Mutex;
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

#[derive(Default)]
struct State {
    entries: BTreeMap<Key, Entry>,
    runs: LockRuns,
    stored: StoredLocks,
    counts: Counts,
    finished: Finished,
}

impl State {
    /// Moves the locks of `key` from runs into its entry, unless only `asker` is concerned with the key.
    fn unpack(&mut self, key: &Key, asker: Asker) {
        let point = Span::point(key.clone());
        if self.runs.has_others(&point, asker.txn) || self.entries.contains_key(key) {
            for holder in self.runs.take(&point, |_| true) {
                self.change_or_add(key, |entry| entry.lock(holder));
            }
        }
    }

    /// The same for stored locks, which also stay where they are.
    fn unpack_stored(&mut self, key: &Key, asker: Asker) {
        let holders = self.stored.holders(key);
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
            Slot::Vacant(slot) => slot.insert_entry(Entry::default()),
        };
        self.counts.change(slot, change);
    }
}

/// Sums over all entries.
#[derive(Default)]
struct Counts {
    unreplicated: usize,
    waiters: usize,
}

impl Counts {
    fn change(&mut self, mut slot: OccupiedEntry<'_, Key, Entry>, change: impl FnOnce(&mut Entry)) {
        let entry = slot.get_mut();
        let (locks, waiters) = (entry.locks.len(), entry.queue.len());
        change(entry);
        self.unreplicated = self.unreplicated + entry.locks.len() - locks;
        self.waiters = self.waiters + entry.queue.len() - waiters;

        if entry.queue.is_empty() {
            // A staged intent must be met before the lock of its transaction, for only its votes know whether that has ended.
            entry.intent.take_if(|intent| intent.vote_key.is_none());
            if entry.locks.is_empty() {
                slot.remove();
            }
        }
    }
}

/// The lock table of one range.
#[derive(Default)]
pub struct LockTable {
    state: Mutex<State>,
    /// Entries, readable without the mutex: most ranges have none.
    len: AtomicUsize,
    /// The sequence of the lease under which the stored locks were read; 0: they must be read again.
    restored_for: AtomicU64,
}

/// A place in the queue of one key; dropping it lets the next one go.
pub struct Place {
    table: Arc<LockTable>,
    key: Key,
    asker: Asker,
    wake: Arc<Notify>,
}

impl LockTable {
    fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.state.lock();
        let out = f(&mut state);
        self.len.store(state.entries.len() + state.runs.len() + state.stored.len(), Ordering::Release);
        out
    }
    /// What is in the way of `asker` at `key`, as far as this table knows; the store may know more.
    pub fn conflict(&self, key: &Key, asker: Asker, want: Want) -> Option<Conflict> {
        if self.len.load(Ordering::Acquire) == 0 {
            return None;
        }
        let turn = self.with(|state| {
            if state.runs.len() > 0 {
                state.unpack(key, asker);
            }
            if state.stored.len() > 0 {
                state.unpack_stored(key, asker);
            }
            Some(state.entries.get(key)?.turn(asker, want))
        });
        match turn? {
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

        let state = self.state.lock();
        let is_shared =
            |entry: &Entry| !entry.queue.is_empty() || entry.holders().any(|holder| holder.txn_id != own);
        let entries = state.entries.range(span.start.clone()..).take_while(|(key, _)| span.contains(key));
        state.runs.has_others(span, Some(own))
            || state.stored.has_others(span, own)
            || entries.enumerate().any(|(seen, (_, entry))| seen == SURVEYED_MAX || is_shared(entry))
    }

    /// A scan has locked many keys.
    pub fn acquired_run(&self, keys: Arc<SortedKeys>, holder: Holder) {
        self.with(|state| {
            if !state.finished.has(holder.txn_id) {
                state.runs.add(keys, holder);
            }
        });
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
        self.with(|state| {
            if state.counts.waiters >= WAITERS_MAX {
                let text = format!("{WAITERS_MAX} requests wait for locks of this range");
                return Err(KvError::Overloaded(Message::new(text)));
            }

            // The holder may have ended since it was met, and then nobody would wake this request.
            let intent = conflict.holder.clone().filter(|h| h.replicated && !state.finished.has(h.txn_id));
            state.change_or_add(&conflict.key, |entry| {
                entry.queue.insert(asker.sequence, Waiter { asker, want, active: true, wake: wake.clone() });
                entry.intent = intent.or(entry.intent.take());
            });
            Ok(())
        })?;
        Ok(Place { table: self.clone(), key: conflict.key.clone(), asker, wake })
    }
    /// A request has locked `key`, or (`replicated`) laid an intent there. Intents without a queue are not noted: the
    /// store knows them.
    pub fn acquired(&self, key: &Key, holder: Holder) {
        if holder.replicated && self.len.load(Ordering::Acquire) == 0 {
            return;
        }
        self.with(|state| {
            if holder.replicated {
                return state.change(key, |entry| entry.lay(holder));
            }

            // A request may get its turn after its transaction has ended; nobody would release that lock.
            let has_ended = state.finished.has(holder.txn_id);
            let is_upgrade = || state.entries.get(key).is_some_and(|entry| entry.is_held_by(holder.txn_id));
            if !has_ended && (state.counts.unreplicated < UNREPLICATED_MAX || is_upgrade()) {
                state.change_or_add(key, |entry| entry.lock(holder));
            }
        });
    }
    /// The transaction's lock on `key` has ended.
    pub fn release(&self, key: &Key, txn: TxnId) {
        if self.len.load(Ordering::Acquire) != 0 {
            self.with(|state| state.change(key, |entry| entry.release(txn)));
        }
    }
    /// All locks of the transaction in `span` have ended.
    pub fn release_span(&self, span: &Span, txn: TxnId) {
        self.change_held(span, txn, Entry::release);
    }

    /// The transaction's locks in memory have ended in `span`.
    pub fn unlock_span(&self, span: &Span, txn: TxnId) {
        self.change_held(span, txn, Entry::unlock);
    }

    fn change_held(&self, span: &Span, txn: TxnId, change: fn(&mut Entry, TxnId)) {
        if self.len.load(Ordering::Acquire) == 0 {
            return;
        }
        self.with(|state| {
            state.runs.take(span, |holder| holder == txn);
            if span.is_point() {
                return state.change(&span.start, |entry| change(entry, txn));
            }
            if span.start >= span.end {
                return;
            }

            let keys: Vec<Key> = state
                .entries
                .range(span.start.clone()..span.end.clone())
                .filter(|(_, e)| e.is_held_by(txn))
                .map(|(k, _)| k.clone())
                .collect();
            for key in keys {
                state.change(&key, |entry| change(entry, txn));
            }
        });
    }
    /// The transaction's intent on `key` has moved up to `at`: reads below it may pass.
    pub fn moved(&self, key: &Key, txn: TxnId, at: Timestamp) {
        if self.len.load(Ordering::Acquire) == 0 {
            return;
        }
        self.with(|state| {
            if let Some(entry) = state.entries.get_mut(key)
                && let Some(holder) = entry.intent.as_mut().filter(|h| h.txn_id == txn)
            {
                holder.timestamp.forward(at);
                entry.wake();
            }
        });
    }
    /// Remembers that a transaction is over.
    pub fn note_finished(&self, txn: TxnId, record: &TxnReply) {
        if !matches!(record.txn_status(), TxnStatus::Committed | TxnStatus::Aborted) {
            return;
        }
        self.with(|state| {
            state.runs.release_all(txn);
            state.finished.note(txn, record);
        });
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
        self.state.lock().finished.get(txn).cloned()
    }

    /// As `finished`, for a statement that has come across what the transaction has left. Its clean-up then waits for no turn.
    pub fn meet(&self, txn: TxnId) -> Option<TxnReply> {
        self.state.lock().finished.meet(txn).cloned()
    }

    pub fn was_met(&self, txn: TxnId) -> bool {
        self.state.lock().finished.was_met(txn)
    }

    /// Forgets all holders and lets all waiters try again: the lease is over.
    pub fn clear(&self) {
        self.with(|state| {
            state.runs = LockRuns::default();
            state.stored = StoredLocks::default();
            self.restored_for.store(0, Ordering::Release);
            let keys: Vec<Key> = state.entries.keys().cloned().collect();
            for key in keys {
                state.change(&key, |entry| {
                    entry.intent = None;
                    entry.locks.clear();
                    entry.queue.values().for_each(|w| w.wake.notify_one());
                });
            }
        });
    }
    /// Moves the locks from `key` on to another table; who waits for them here tries again.
    pub fn split_off(&self, key: &Key, right: &LockTable) {
        let moved = self.with(|state| {
            // Both halves read their stored locks anew.
            self.restored_for.store(0, Ordering::Release);
            let moved = state.entries.split_off(key);
            for entry in moved.values() {
                state.counts.waiters -= entry.queue.len();
                state.counts.unreplicated -= entry.locks.len();
            }
            moved
        });
        let (runs, finished) = self.with(|state| (state.runs.split_off(key), state.finished.clone()));
        right.with(|state| {
            (state.runs, state.finished) = (runs, finished);
            for (key, entry) in moved {
                entry.queue.values().for_each(|w| w.wake.notify_one());
                state.change_or_add(&key, |new| (new.locks, new.intent) = (entry.locks, entry.intent));
            }
        });
    }
    /// Keys with a lock or a queue; a run counts once.
    pub fn len(&self) -> usize {
        self.len.load(Ordering::Acquire)
    }
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Requests that wait, or run and keep their place.
    pub fn waiters(&self) -> usize {
        self.state.lock().counts.waiters
    }
}

/// The handover to the next leaseholder (`kv::lock_handover`).
impl LockTable {
    /// Whether the transactions that began after `since` hold more than half of what a handover carries. The other half is left for
    /// the locks that are granted before the lease ends.
    pub fn may_exceed_handover(&self, since: Timestamp) -> bool {
        let state = self.state.lock();
        let counts = |holder: &Holder| holder.start_ts > since && !state.finished.has(holder.txn_id);

        let single = state
            .entries
            .iter()
            .map(|(key, entry)| key.len() * entry.locks.iter().filter(|h| counts(h)).count());
        let packed = state
            .runs
            .iter()
            .filter(|(holder, _)| counts(holder))
            .flat_map(|(_, keys)| keys.map(<[u8]>::len));
        single.chain(packed).try_fold(HANDOVER_BYTES_MAX / 2, usize::checked_sub).is_none()
    }

    /// Copies the in-memory locks of open transactions. Returns `None` beyond [`HANDOVER_BYTES_MAX`].
    pub(super) fn export(&self) -> Option<Vec<HeldLocks>> {
        let no_keys = |holder: &Holder| HeldLocks {
            txn_id: kv::Bytes::copy_from_slice(&holder.txn_id.0),
            txn_start: holder.start_ts,
            strength: holder.strength as i32,
            ..Default::default()
        };
        let (state, mut bytes_left) = (self.state.lock(), HANDOVER_BYTES_MAX);

        let mut by_holder = BTreeMap::new();
        for (key, entry) in &state.entries {
            for holder in entry.locks.iter().filter(|holder| !state.finished.has(holder.txn_id)) {
                bytes_left = bytes_left.checked_sub(key.len())?;
                let held =
                    by_holder.entry((holder.txn_id, holder.strength)).or_insert_with(|| no_keys(holder));
                held.keys.push(key.clone());
            }
        }

        let mut locks: Vec<HeldLocks> = by_holder.into_values().collect();
        for (holder, keys) in state.runs.iter() {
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
                self.with(|state| state.change_or_add(key, |entry| entry.lock(holder.clone())));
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
        read: impl FnOnce() -> Result<Vec<StoredLock>, MvccError>,
    ) -> Result<(), MvccError> {
        let is_restored = || self.restored_for.load(Ordering::Acquire) >= lease_sequence;
        if is_restored() {
            return Ok(());
        }

        // The mutex is held during the read, so a command that it misses tells of its changes afterwards.
        let mut state = self.state.lock();
        if !is_restored() {
            let mut stored = StoredLocks::default();
            read()?.into_iter().try_for_each(|lock| stored.put(lock))?;
            state.stored = stored;
            self.len.store(state.entries.len() + state.runs.len() + state.stored.len(), Ordering::Release);
            self.restored_for.store(lease_sequence, Ordering::Release);
        }
        Ok(())
    }

    /// A command has written a stored lock.
    pub fn note_stored(&self, lock: &StoredLock) {
        self.with(|state| state.stored.put(lock.clone())).expect("the evaluation has made the lock");
    }

    /// A command has deleted a stored lock.
    pub fn note_deleted(&self, lock: &StoredLock) {
        self.with(|state| state.stored.remove(lock));
    }

    /// The stored lock that writing `lock` would replace.
    pub fn stored_at_marker_of(&self, lock: &StoredLock) -> Option<StoredLock> {
        self.state.lock().stored.at_marker_of(lock).cloned()
    }

    /// Whether a lock in memory is certain to be kept. The other half is for the batches that are being evaluated meanwhile.
    pub fn has_room(&self) -> bool {
        self.state.lock().counts.unreplicated < UNREPLICATED_MAX / 2
    }

    /// The numbers of stored locks: of rows, and of spans.
    pub fn stored_counts(&self) -> (usize, usize) {
        self.state.lock().stored.counts()
    }

    /// Up to `count_max` stored locks of a transaction that meet `span`: those of spans, then those of rows in ascending order.
    pub fn stored_by(&self, span: &Span, txn: TxnId, count_max: usize) -> Vec<StoredLock> {
        if self.is_empty() { Vec::new() } else { self.state.lock().stored.held_by(span, txn, count_max) }
    }

    /// Whether a transaction has many stored locks of rows around `key`.
    pub fn has_many_stored_near(&self, key: &Key, txn: TxnId) -> bool {
        self.state.lock().stored.has_many_near(key, txn)
    }

    pub fn is_stored(&self, key: &Key, txn: TxnId) -> bool {
        !self.stored_by(&Span::point(key.clone()), txn, 1).is_empty()
    }

    /// Lets others pass the lock that an ended transaction has on a row, even if the store still has it. The caller holds its latch.
    pub fn dismiss(&self, key: &Key, txn: TxnId) {
        self.with(|state| {
            state.stored.make_void(key, txn);
            state.change(key, |entry| entry.release(txn));
        });
    }
}

impl std::fmt::Display for LockTable {
    /// One line for each key, for tests and diagnosis: no key's columns are shown unless they are text.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let state = self.state.lock();
        for (key, entry) in &state.entries {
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
        let state = self.table.state.lock();
        let Some(entry) = state.entries.get(&self.key) else { return Turn::Go };
        let Some(waiter) = entry.queue.get(&self.asker.sequence) else { return Turn::Go };
        entry.turn(self.asker, waiter.want)
    }

    /// The transactions that are in the way of `want`, up to `count_max`, the oldest lock first.
    pub fn blockers(&self, want: Want, count_max: usize) -> Vec<TxnId> {
        let state = self.table.state.lock();
        let Some(entry) = state.entries.get(&self.key) else { return Vec::new() };
        entry.blockers(self.asker, want).map(|holder| holder.txn_id).take(count_max).collect()
    }

    /// Tells `pg_locks` whom this request waits for at the time of asking, up to `count_max` holders.
    pub fn describer(&self, count_max: usize) -> runtime::watch::DescribeLock {
        let (table, key, asker) = (self.table.clone(), self.key.clone(), self.asker);
        let bytes = |id: TxnId| kv::Bytes::copy_from_slice(&id.0);
        Arc::new(move || {
            let state = table.state.lock();
            let entry = state.entries.get(&key)?;
            let want = entry.queue.get(&asker.sequence)?.want;
            Some(runtime::watch::LockWait {
                waiter: bytes(asker.txn?),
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
        let state = self.table.state.lock();
        let Some(entry) = state.entries.get(&self.key) else { return true };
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
        self.table.with(|state| {
            let Some(entry) = state.entries.get_mut(&self.key) else { return };
            if let Some(waiter) = entry.queue.get_mut(&self.asker.sequence) {
                waiter.active = active;
            }
            if !active {
                entry.wake();
            }
        });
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
        self.table.with(|state| state.change(&self.key, leave));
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
    fn wait(table: &Arc<LockTable>, asker: Asker) -> Place {
        let conflict = table.conflict(&key(), asker, WRITE).expect("locked");
        table.enqueue(&conflict, asker, WRITE).unwrap()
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
