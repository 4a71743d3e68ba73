//! The advisory and table locks that sessions show to each other, and the deadlocks among their waits.

use super::Survey;
use catalog::locks::{LockMode, LockTag};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ShownLock {
    #[prost(message, required, tag = 1)]
    pub tag: LockTag,
    #[prost(enumeration = "LockMode", tag = 2)]
    pub mode: i32,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct ShownWait {
    #[prost(message, required, tag = 1)]
    pub lock: ShownLock,
    /// Microseconds since 2000-01-01.
    #[prost(int64, tag = 2)]
    pub since_micros: i64,
    /// The sessions that hold a conflicting lock, or wait ahead for one.
    #[prost(int32, repeated, tag = 3)]
    pub blocking_pids: Vec<i32>,
    /// None of them holds one.
    #[prost(bool, tag = 4)]
    pub is_only_queued: bool,
}

/// The waits for such locks among sessions that all wait for each other, by process id.
#[derive(Debug, PartialEq, Eq)]
pub struct Deadlock(BTreeMap<i32, ShownWait>);

impl Deadlock {
    /// The session that must fail: the last to begin its wait. There is none if one of them can pass its queue instead.
    pub fn victim(&self) -> Option<i32> {
        let last = self.0.iter().max_by_key(|(_, wait)| wait.since_micros).map(|(pid, _)| *pid);
        last.filter(|_| self.0.values().all(|wait| !wait.is_only_queued))
    }

    pub fn pids(&self) -> impl Iterator<Item = i32> {
        self.0.keys().copied()
    }
}

impl Survey {
    /// The deadlock in which a session takes part, through waits of any kind.
    pub fn deadlock_of(&self, pid: i32) -> Option<Deadlock> {
        let mut waiters_by_pid: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        let (mut ahead, mut next) = (BTreeSet::from([pid]), vec![pid]);
        while let Some(waiter) = next.pop() {
            for blocker in self.blocking_pids(waiter) {
                waiters_by_pid.entry(blocker).or_default().push(waiter);
                next.extend(ahead.insert(blocker).then_some(blocker));
            }
        }

        // Of those that the session waits for, these in turn wait for it.
        let (mut waits, mut next) = (BTreeMap::new(), waiters_by_pid.remove(&pid)?);
        while let Some(member) = next.pop() {
            next.extend(waiters_by_pid.remove(&member).unwrap_or_default());
            waits.extend(self.with_pid(member).iter().filter_map(|b| Some((member, b.lock_wait.clone()?))));
        }
        Some(Deadlock(waits))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::activity::Backend;

    fn waiting(pid: i32, blocker: i32) -> Backend {
        let wait = ShownWait { since_micros: pid.into(), blocking_pids: vec![blocker], ..Default::default() };
        Backend { pid, lock_wait: Some(wait), ..Default::default() }
    }

    #[test]
    fn all_members_of_a_cycle_name_the_same_victim_and_those_behind_it_name_none() {
        let survey = Survey::new(vec![waiting(1, 3), waiting(2, 1), waiting(3, 2), waiting(4, 1)], vec![], 0);
        let victims = [1, 2, 3, 4].map(|pid| survey.deadlock_of(pid).and_then(|found| found.victim()));
        assert_eq!(victims, [Some(3), Some(3), Some(3), None]);
    }
}
