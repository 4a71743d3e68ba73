//! Which open transactions of one router use which objects, and which uses are fenced. No I/O.

use super::last_writes::LastWrites;
use super::marks::Marks;
use super::message::{Access, Fence, Question, Use, User};
use kv::Timestamp;
use std::collections::{BTreeMap, VecDeque};

/// Users that one answer names, the oldest first.
const USERS_MAX: usize = 256;
/// Lifted fences that are remembered, since a lift may overtake its fence. A forgotten one stands until its deadline.
const LIFTED_MAX: usize = 256;
/// A step that has not asked for so long waits no more.
const AWAITED_NS: u64 = 1_000_000_000;

#[derive(Default)]
pub struct Registry {
    transactions: BTreeMap<u64, Transaction>,
    last_number: u64,
    fences: BTreeMap<u64, Raised>,
    lifted: VecDeque<u64>,
    /// The prepared transactions that steps at this router have asked for, and when, by their number.
    awaited_prepared: BTreeMap<u64, (User, Timestamp)>,
    pub marks: Marks,
    pub last_writes: LastWrites,
}

struct Transaction {
    pid: i32,
    /// Sorted. Most transactions have two or three.
    held: Vec<(Use, Held)>,
    /// It neither reads nor commits above this, so it counts no longer afterwards.
    ends: Timestamp,
}

impl Transaction {
    fn find(&self, used: &Use) -> Result<usize, usize> {
        self.held.binary_search_by_key(used, |(held, _)| *held)
    }

    fn written_ids(&self) -> impl Iterator<Item = u32> {
        self.held.iter().filter(|(used, _)| used.access() == Access::Write).map(|(used, _)| used.id)
    }
}

struct Held {
    /// The oldest version of the catalog by which it is used.
    version: u64,
    /// When a step last asked for it.
    awaited: Timestamp,
    /// Only LOCK TABLE has asked for it, so it can end with that lock.
    is_only_locked: bool,
}

struct Raised {
    /// Sorted.
    uses: Vec<Use>,
    deadline: Timestamp,
    /// The version of the catalog that has the switch, once it is known.
    until_version: Option<u64>,
}

impl Raised {
    fn covers(&self, used: &Use) -> bool {
        self.uses.binary_search(used).is_ok()
    }
}

impl Registry {
    /// Gives the transaction's number, which is not 0.
    pub fn begin(&mut self, pid: i32) -> u64 {
        self.last_number += 1;
        let transaction = Transaction { pid, held: Vec::new(), ends: Timestamp::MAX };
        self.transactions.insert(self.last_number, transaction);
        self.last_number
    }

    /// `now` lies above the transaction's commit.
    pub fn end(&mut self, number: u64, now: impl Fn() -> Timestamp) {
        let Some(transaction) = self.transactions.remove(&number) else { return };
        transaction.written_ids().for_each(|id| self.last_writes.note(id, now()));
    }

    /// The transaction's uses count until `ends` only.
    pub fn end_at(&mut self, number: u64, ends: Timestamp) {
        if let Some(transaction) = self.transactions.get_mut(&number) {
            transaction.ends = ends;
        }
    }

    /// The session has left a transaction that may still commit below `limit`.
    pub fn leave_in_doubt(&mut self, number: u64, limit: Timestamp) {
        if let Some(transaction) = self.transactions.get_mut(&number) {
            (transaction.pid, transaction.ends) = (0, limit);
            transaction.written_ids().for_each(|id| self.last_writes.note(id, limit));
        }
    }

    pub fn has_transactions(&self) -> bool {
        !self.transactions.is_empty()
    }

    pub fn has_commit_in_doubt(&self) -> bool {
        self.transactions.values().any(|transaction| transaction.pid == 0)
    }

    /// Whether the transaction holds a use by `version` or an older one.
    pub fn holds(&self, number: u64, used: &Use, version: u64) -> bool {
        let held = self
            .transactions
            .get(&number)
            .and_then(|transaction| Some(&transaction.held[transaction.find(used).ok()?].1));
        held.is_some_and(|held| held.version <= version)
    }

    pub fn held(&self, number: u64) -> impl Iterator<Item = &Use> {
        self.transactions
            .get(&number)
            .into_iter()
            .flat_map(|transaction| &transaction.held)
            .map(|(used, _)| used)
    }

    pub fn oldest_version(&self, number: u64) -> Option<u64> {
        self.transactions.get(&number)?.held.iter().map(|(_, held)| held.version).min()
    }

    pub fn hold(&mut self, number: u64, uses: &[Use], version: u64) {
        let Some(transaction) = self.transactions.get_mut(&number) else { return };
        for used in uses {
            match transaction.find(used) {
                Ok(at) => {
                    let held = &mut transaction.held[at].1;
                    (held.version, held.is_only_locked) = (held.version.min(version), false);
                }
                Err(at) => {
                    let held = Held { version, awaited: Timestamp::ZERO, is_only_locked: false };
                    transaction.held.insert(at, (*used, held));
                }
            }
        }
    }

    pub fn release(&mut self, number: u64, used: Use) {
        if let Some(transaction) = self.transactions.get_mut(&number) {
            transaction.held.retain(|(held, _)| *held != used);
        }
    }

    pub fn note_only_locked(&mut self, number: u64, uses: &[Use]) {
        let all =
            self.transactions.get_mut(&number).into_iter().flat_map(|transaction| &mut transaction.held);
        all.filter(|(used, _)| uses.contains(used)).for_each(|(_, held)| held.is_only_locked = true);
    }

    /// Ends the uses that only LOCK TABLE has asked for, except these.
    pub fn keep_locked(&mut self, number: u64, kept: &[Use]) {
        if let Some(transaction) = self.transactions.get_mut(&number) {
            transaction.held.retain(|(used, held)| !held.is_only_locked || kept.contains(used));
        }
    }

    /// Whether a transaction must queue behind the locks of a table before it takes a use.
    pub fn is_marked(&self, number: u64, used: &Use) -> bool {
        self.marks.stop(used) && !self.holds(number, used, u64::MAX)
    }

    /// The transactions that a question asks for, without number `except`.
    pub fn users(&mut self, question: &Question, except: u64, now: Timestamp) -> Vec<User> {
        let counts = |used: &Use, held: &Held| {
            question.uses.binary_search(used).is_ok()
                && (question.version == 0 || held.version < question.version)
                && (!question.only_awaited || now < held.awaited.add_ns(AWAITED_NS))
        };

        let open = self.transactions.iter_mut().filter(|(number, t)| **number != except && now <= t.ends);
        let users = open.filter_map(|(&number, transaction)| {
            let (used, held) = transaction.held.iter_mut().find(|(used, held)| counts(used, held))?;
            if question.is_of_step() {
                held.awaited = now;
            }
            Some(User { router_id: 0, number, pid: transaction.pid, object_id: used.id })
        });
        users.take(USERS_MAX).collect()
    }

    /// Notes the prepared transactions for which a step waits. They have no router of their own that could tell.
    pub fn note_awaited_prepared(&mut self, users: &[User], now: Timestamp) {
        self.awaited_prepared.retain(|_, (_, awaited)| now < awaited.add_ns(AWAITED_NS));
        self.awaited_prepared.extend(users.iter().take(USERS_MAX).map(|user| (user.number, (*user, now))));
    }

    /// The prepared transactions that a question asks for.
    pub fn awaited_prepared(&self, question: &Question, now: Timestamp) -> Vec<User> {
        let counts = |(user, awaited): &&(User, Timestamp)| {
            question.only_awaited
                && now < awaited.add_ns(AWAITED_NS)
                && question.uses.iter().any(|used| used.id == user.object_id)
        };
        self.awaited_prepared.values().filter(counts).map(|(user, _)| *user).collect()
    }

    /// Raises a fence, or moves its deadline up.
    pub fn raise(&mut self, fence: Fence, uses: &[Use]) {
        if !self.lifted.contains(&fence.id) {
            let new = || Raised { uses: uses.to_vec(), deadline: fence.deadline, until_version: None };
            self.fences.entry(fence.id).or_insert_with(new).deadline.forward(fence.deadline);
        }
    }

    /// Lets a fence end with the first `caught_up` to `version`.
    pub fn lift(&mut self, id: u64, version: u64) {
        if let Some(fence) = self.fences.get_mut(&id) {
            fence.until_version = Some(version);
        }
        self.lifted.truncate(LIFTED_MAX - 1);
        self.lifted.push_front(id);
    }

    /// The router has `version`, which holds every change that commits below `read_at`.
    pub fn caught_up(&mut self, version: u64, read_at: Timestamp) {
        self.fences
            .retain(|_, f| read_at < f.deadline && f.until_version.is_none_or(|until| version < until));
        self.transactions.retain(|_, transaction| transaction.pid != 0 || read_at <= transaction.ends);
    }

    /// Whether a transaction must wait before it takes these uses. It passes a fence whose switch waits for it anyway.
    pub fn is_fenced(&self, number: u64, uses: &[Use]) -> bool {
        let stops = |f: &Raised| {
            uses.iter().any(|used| f.covers(used)) && !self.held(number).any(|used| f.covers(used))
        };
        self.fences.values().any(stops)
    }

    pub fn fenced_ids(&self) -> impl Iterator<Item = u32> {
        self.fences.values().flat_map(|fence| &fence.uses).map(|used| used.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ns: u64) -> Timestamp {
        Timestamp::new(ns, 0)
    }

    fn fence(deadline: u64) -> Fence {
        Fence { id: 1, deadline: at(deadline), only_if_unused: false }
    }

    fn pids(registry: &mut Registry, used: Use, version: u64, now: u64) -> Vec<i32> {
        let question = Question { uses: vec![used], version, ..Default::default() };
        registry.users(&question, 0, at(now)).iter().map(|user| user.pid).collect()
    }

    #[test]
    fn a_step_waits_for_older_uses_of_its_kind_only() {
        let mut registry = Registry::default();
        let (reader, writer) = (registry.begin(1), registry.begin(2));
        registry.hold(reader, &[Use::read(7)], 4);
        registry.hold(writer, &[Use::read(7), Use::write(7)], 5);
        registry.hold(writer, &[Use::read(7), Use::write(7)], 6);

        assert_eq!(pids(&mut registry, Use::write(7), 6, 0), [2]);
        assert_eq!(pids(&mut registry, Use::read(7), 5, 0), [1]);
        assert!(pids(&mut registry, Use::read(8), 0, 0).is_empty());
    }

    #[test]
    fn a_commit_in_doubt_counts_until_its_limit() {
        let mut registry = Registry::default();
        let number = registry.begin(1);
        registry.hold(number, &[Use::write(7)], 4);
        registry.leave_in_doubt(number, at(10));

        assert_eq!(pids(&mut registry, Use::write(7), 0, 10), [0]);
        assert!(pids(&mut registry, Use::write(7), 0, 11).is_empty());
        registry.caught_up(4, at(11));
        assert!(!registry.has_transactions());
        assert_eq!(registry.last_writes.of(7), at(10));
    }

    #[test]
    fn only_writers_leave_their_time() {
        let mut registry = Registry::default();
        let number = registry.begin(1);
        [7, 8].into_iter().for_each(|id| registry.last_writes.note_made(id));
        registry.hold(number, &[Use::read(7), Use::write(7), Use::read(8)], 4);
        registry.end(number, || at(10));

        let known = [7, 8].map(|id| (registry.last_writes.of(id), registry.last_writes.is_likely_empty(id)));
        assert_eq!(known, [(at(10), false), (Timestamp::ZERO, true)]);
    }

    #[test]
    fn a_fence_stops_newcomers_until_the_router_has_the_switch() {
        let mut registry = Registry::default();
        let (user, newcomer) = (registry.begin(1), registry.begin(2));
        registry.hold(user, &[Use::read(7)], 4);
        registry.raise(fence(10), &[Use::read(7), Use::read(8)]);
        assert!(!registry.is_fenced(user, &[Use::read(8)]));

        registry.lift(1, 5);
        registry.caught_up(4, at(1));
        assert!(registry.is_fenced(newcomer, &[Use::read(8)]));
        registry.caught_up(5, at(1));
        assert!(!registry.is_fenced(newcomer, &[Use::read(8)]));

        registry.raise(fence(10), &[Use::read(8)]);
        assert!(!registry.is_fenced(newcomer, &[Use::read(8)]), "the lift has overtaken this one");
    }

    #[test]
    fn the_fence_of_a_dead_router_ends_with_a_read_after_its_latest_deadline() {
        let mut registry = Registry::default();
        registry.raise(fence(20), &[Use::read(7)]);
        registry.raise(fence(10), &[Use::read(7)]);

        registry.caught_up(9, at(19));
        assert!(registry.is_fenced(0, &[Use::read(7)]));
        registry.caught_up(9, at(20));
        assert!(!registry.is_fenced(0, &[Use::read(7)]));
    }
}
