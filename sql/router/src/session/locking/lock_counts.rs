//! The advisory and table locks that a session has, and for how long. No I/O.
//!
//! A call that needs a new lock suspends its expression until the session has requested the lock. A retry returns to the counts of
//! a checkpoint, so only the calls of the last attempt count. A lock without a count is released when the statement ends.

use catalog::locks::{LockMode, LockTag, Modes};
use datum::functions::advisory::{Patience, Scope};
use std::collections::{BTreeMap, BTreeSet};

/// Locks of one session, together with those that its statement has tried in vain.
pub(crate) const LOCKS_MAX: usize = 10_000;
/// Of one statement.
const WARNINGS_MAX: usize = 1_000;

pub(crate) type Lock = (LockTag, LockMode);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Count {
    /// The calls that an unlock must match.
    of_session: u64,
    /// How many savepoints stood when the transaction first took it.
    savepoints: Option<usize>,
}

#[derive(Clone, Copy)]
struct Granted {
    count: Count,
    /// Tells a lock that was held without a break from one that was taken again.
    number: u64,
}

/// The locks before work that may run again.
pub(crate) struct Checkpoint {
    granted: BTreeMap<Lock, Granted>,
    warnings: usize,
}

impl Checkpoint {
    pub fn locks(&self) -> Vec<Lock> {
        self.granted.keys().copied().collect()
    }
}

/// What a statement has of the counts while another one runs within it.
pub(crate) struct Nested {
    has_called: bool,
    has_tried: bool,
    has_asked: bool,
}

#[derive(Default)]
pub(crate) struct LockCounts {
    granted: BTreeMap<Lock, Granted>,
    last_number: u64,
    savepoints: usize,
    may_have_uncounted: bool,
    /// The counts that the client's statement has changed, as they were before it.
    before: BTreeMap<Lock, Count>,
    /// What this statement has tried in vain.
    refused: BTreeSet<Lock>,
    /// What this statement has seen others hold, without trying.
    taken: BTreeSet<Lock>,
    /// The modes of unlocks that have found nothing.
    warnings: Vec<LockMode>,
    /// The statement has requested an advisory lock that the session did not have.
    pub has_asked: bool,
    /// When the statement last got an advisory lock whose previous holder's commits it should see. A retry keeps the lock and this time.
    pub granted_at: kv::Timestamp,
    /// The advisory lock for which the statement waits, or was waiting when it was interrupted.
    pub awaited: Option<Lock>,
    has_called: bool,
}

impl LockCounts {
    /// Counts a call, and says whether it has the lock. `None`: the session must ask for it first.
    pub fn lock(&mut self, lock: Lock, scope: Scope, patience: Patience) -> Option<bool> {
        self.has_called = true;
        let savepoints = self.savepoints;
        match (self.count_mut(lock), scope) {
            (Some(count), Scope::Session) => count.of_session += 1,
            (Some(count), Scope::Transaction) => count.savepoints = count.savepoints.or(Some(savepoints)),
            (None, _) => {
                let is_taken = self.refused.contains(&lock) || self.taken.contains(&lock);
                return (patience == Patience::GiveUp && is_taken).then_some(false);
            }
        }
        Some(true)
    }

    /// Says whether the session had the lock. That of a transaction cannot be unlocked.
    pub fn unlock(&mut self, lock: Lock) -> bool {
        self.has_called = true;
        let Some(count) = self.count_mut(lock).filter(|count| count.of_session > 0) else {
            if self.warnings.len() < WARNINGS_MAX {
                self.warnings.push(lock.1);
            }
            return false;
        };
        count.of_session -= 1;
        true
    }

    pub fn unlock_all(&mut self) {
        self.has_called = true;
        for (lock, granted) in &mut self.granted {
            self.before.entry(*lock).or_insert(granted.count);
            granted.count.of_session = 0;
            self.may_have_uncounted = true;
        }
    }

    fn count_mut(&mut self, lock: Lock) -> Option<&mut Count> {
        let count = &mut self.granted.get_mut(&lock)?.count;
        self.before.entry(lock).or_insert(*count);
        self.may_have_uncounted = true;
        Some(count)
    }

    pub fn is_full(&self) -> bool {
        self.granted.len() + self.refused.len() >= LOCKS_MAX
    }

    /// The session has got a lock, which has no count yet.
    pub fn add(&mut self, lock: Lock) {
        self.last_number += 1;
        self.granted.insert(lock, Granted { count: Count::default(), number: self.last_number });
        self.may_have_uncounted = true;
    }

    /// Says how many the statement has tried in vain.
    pub fn refuse(&mut self, lock: Lock) -> usize {
        self.refused.insert(lock);
        self.refused.len()
    }

    pub fn note_taken(&mut self, locks: impl Iterator<Item = Lock>) {
        self.taken = locks.take(LOCKS_MAX).collect();
    }

    pub fn has(&self, lock: Lock) -> bool {
        self.granted.contains_key(&lock)
    }

    pub fn is_counted(&self, lock: Lock) -> bool {
        self.granted.get(&lock).is_some_and(|granted| granted.count != Count::default())
    }

    pub fn counted(&self) -> impl Iterator<Item = Lock> {
        self.granted.iter().filter(|(_, granted)| granted.count != Count::default()).map(|(lock, _)| *lock)
    }

    /// The locks that end with the transaction.
    pub fn of_transaction(&self) -> BTreeMap<LockTag, Modes> {
        let mut locks: BTreeMap<LockTag, Modes> = BTreeMap::new();
        for ((tag, mode), _) in self.granted.iter().filter(|(_, granted)| granted.count.savepoints.is_some())
        {
            *locks.entry(*tag).or_default() |= mode.bit();
        }
        locks
    }

    /// Whether the session and the transaction have locks on the same key.
    pub fn has_both_scopes(&self) -> bool {
        let of_session: BTreeSet<&LockTag> = self
            .granted
            .iter()
            .filter(|(_, granted)| granted.count.of_session > 0)
            .map(|((tag, _), _)| tag)
            .collect();
        self.granted
            .iter()
            .any(|((tag, _), granted)| granted.count.savepoints.is_some() && of_session.contains(tag))
    }

    pub fn is_empty(&self) -> bool {
        self.granted.is_empty()
    }

    /// Whether the statement has called a lock function.
    pub fn has_called(&self) -> bool {
        self.has_called
    }

    pub fn take_warnings(&mut self) -> Vec<LockMode> {
        std::mem::take(&mut self.warnings)
    }

    /// Forgets the locks without a count, and returns them.
    pub fn end_statement(&mut self) -> Vec<(LockTag, Modes)> {
        (self.granted_at, self.awaited) = Default::default();
        if std::mem::take(&mut self.has_called) {
            (self.refused, self.taken, self.has_asked) = Default::default();
            self.warnings.clear();
        }
        if !std::mem::take(&mut self.may_have_uncounted) {
            return Vec::new();
        }

        self.before.clear();
        let ended = self.granted.extract_if(.., |_, granted| granted.count == Count::default());
        ended.map(|((tag, mode), _)| (tag, mode.bit())).collect()
    }

    /// So many savepoints stand now. The locks that were taken under released ones pass to what encloses them.
    pub fn set_savepoints(&mut self, savepoints: usize) {
        self.savepoints = savepoints;
        for granted in self.granted.values_mut() {
            granted.count.savepoints = granted.count.savepoints.min(Some(savepoints));
        }
    }

    /// Ends the transaction's locks that were taken while at least so many savepoints stood. 0 ends all.
    pub fn roll_back_to(&mut self, savepoints: usize) {
        self.savepoints = savepoints;
        for granted in self.granted.values_mut() {
            self.may_have_uncounted |=
                granted.count.savepoints.take_if(|under| *under >= savepoints).is_some();
        }
    }

    pub fn begin_nested(&mut self) -> Nested {
        Nested {
            has_called: std::mem::take(&mut self.has_called),
            has_tried: !self.refused.is_empty(),
            has_asked: std::mem::take(&mut self.has_asked),
        }
    }

    /// Forgets and returns the locks that the client's statement has taken and given back. Another attempt needs the others.
    pub fn end_nested(&mut self, outer: Nested) -> Vec<(LockTag, Modes)> {
        let has_called = self.has_called;
        (self.has_called, self.has_asked) = (has_called || outer.has_called, outer.has_asked);
        if !has_called {
            return Vec::new();
        }
        if !outer.has_tried {
            (self.refused, self.taken) = Default::default();
        }

        let none = Count::default();
        let ended = self
            .granted
            .extract_if(.., |lock, own| own.count == none && self.before.get(lock) == Some(&none));
        let ended: Vec<Lock> = ended.map(|(lock, _)| lock).collect();
        self.before.retain(|lock, _| !ended.contains(lock));
        ended.into_iter().map(|(tag, mode)| (tag, mode.bit())).collect()
    }

    /// Forgets and returns the locks that the session had before the statement or its last COMMIT, and has unlocked since.
    pub fn end_earlier(&mut self) -> Vec<(LockTag, Modes)> {
        let none = Count::default();
        let ended = self.granted.extract_if(.., |lock, own| {
            own.count == none && self.before.get(lock).is_some_and(|then| *then != none)
        });
        let ended: Vec<Lock> = ended.map(|(lock, _)| lock).collect();
        self.before.retain(|lock, _| !ended.contains(lock));
        ended.into_iter().map(|(tag, mode)| (tag, mode.bit())).collect()
    }

    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint { granted: self.granted.clone(), warnings: self.warnings.len() }
    }

    /// Whether no lock of the checkpoint has been given up since.
    pub fn can_return_to(&self, checkpoint: &Checkpoint) -> bool {
        checkpoint
            .granted
            .iter()
            .all(|(lock, then)| self.granted.get(lock).is_some_and(|now| now.number == then.number))
    }

    pub fn return_to(&mut self, checkpoint: &Checkpoint) {
        self.warnings.truncate(checkpoint.warnings);
        for (lock, granted) in &mut self.granted {
            granted.count = checkpoint.granted.get(lock).map(|then| then.count).unwrap_or_default();
            self.may_have_uncounted = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(key: u32) -> Lock {
        (LockTag::table(key), LockMode::Exclusive)
    }

    fn take(counts: &mut LockCounts, key: u32, scope: Scope) {
        if !counts.has(lock(key)) {
            counts.add(lock(key));
        }
        assert_eq!(counts.lock(lock(key), scope, Patience::Wait), Some(true));
    }

    fn ended(counts: &mut LockCounts) -> Vec<i64> {
        counts.end_statement().iter().map(|(tag, _)| tag.key).collect()
    }

    #[test]
    fn only_the_last_attempt_counts() {
        let counts = &mut LockCounts::default();
        let checkpoint = counts.checkpoint();
        take(counts, 1, Scope::Session);
        take(counts, 2, Scope::Session);
        counts.return_to(&checkpoint);
        take(counts, 1, Scope::Session);
        assert_eq!(ended(counts), [2]);

        let checkpoint = counts.checkpoint();
        assert!(counts.unlock(lock(1)));
        counts.return_to(&checkpoint);
        assert!(counts.unlock(lock(1)) && !counts.unlock(lock(1)));
        assert_eq!(ended(counts), [1]);
    }

    #[test]
    fn a_lock_ends_with_the_savepoint_under_which_it_was_first_taken() {
        let counts = &mut LockCounts::default();
        take(counts, 1, Scope::Transaction);
        counts.set_savepoints(1);
        take(counts, 2, Scope::Transaction);
        counts.set_savepoints(0);
        counts.set_savepoints(1);
        (1..=3).for_each(|key| take(counts, key, Scope::Transaction));
        take(counts, 4, Scope::Session);

        counts.roll_back_to(1);
        assert_eq!(ended(counts), [3]);
        counts.roll_back_to(0);
        assert_eq!(ended(counts), [1, 2]);
    }

    #[test]
    fn statements_are_not_repeated_after_they_have_given_up_an_earlier_lock() {
        let counts = &mut LockCounts::default();
        take(counts, 1, Scope::Session);
        let checkpoint = counts.checkpoint();
        take(counts, 1, Scope::Session);
        take(counts, 2, Scope::Session);
        assert!(ended(counts).is_empty() && counts.can_return_to(&checkpoint));

        counts.return_to(&checkpoint);
        assert!(counts.unlock(lock(1)));
        assert_eq!(ended(counts), [1, 2]);
        take(counts, 1, Scope::Session);
        assert!(!counts.can_return_to(&checkpoint));
    }
}
