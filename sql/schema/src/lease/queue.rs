//! The holders and waiters of one advisory or table lock. No I/O.
//!
//! Waiters are served in order. As in PostgreSQL, a session goes ahead of a waiter that waits for it anyway.

use super::roster::Member;
use catalog::locks::{LockMode, LockTag, Modes};
use prost::Message;

/// A session, from its first lock until it has none.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Owner {
    #[prost(message, required, tag = 1)]
    pub member: Member,
    /// Unique in its router's process.
    #[prost(uint64, tag = 2)]
    pub number: u64,
    #[prost(int32, tag = 3)]
    pub pid: i32,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Claim {
    #[prost(message, required, tag = 1)]
    pub owner: Owner,
    #[prost(uint32, tag = 2)]
    pub held: Modes,
    /// The one mode that it waits for; 0: none.
    #[prost(uint32, tag = 3)]
    pub wanted: Modes,
    /// The modes that a waiter has through the uses of its transaction. Whoever holds a conflicting mode here still waits for these.
    #[prost(uint32, tag = 4)]
    pub used: Modes,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct Queue {
    #[prost(message, required, tag = 1)]
    pub tag: LockTag,
    #[prost(message, repeated, tag = 2)]
    pub claims: Vec<Claim>,
}

impl Queue {
    pub fn claim(&self, owner: Owner) -> Option<&Claim> {
        self.claims.iter().find(|claim| claim.owner == owner)
    }

    /// Replaces the owner's claim by one at the end.
    pub fn put(&mut self, claim: Claim) {
        self.claims.retain(|other| other.owner != claim.owner);
        if claim.held | claim.wanted != 0 {
            self.claims.push(claim);
        }
    }

    /// All modes that are held or wanted.
    pub fn modes(&self) -> Modes {
        self.claims.iter().fold(0, |all, claim| all | claim.held | claim.wanted)
    }

    /// Those who hold a mode that conflicts with what `claim` wants.
    pub fn holders_before(&self, claim: Claim) -> impl Iterator<Item = Owner> {
        let obstacles = LockMode::conflicts_of(claim.wanted) & !LockMode::conflicts_of(claim.used);
        let others = self.claims.iter().filter(move |other| other.owner != claim.owner);
        others.filter(move |other| other.held & obstacles != 0).map(|other| other.owner)
    }

    /// The holders and earlier waiters that keep `claim` waiting. One may come twice.
    pub fn blockers(&self, claim: Claim) -> impl Iterator<Item = Owner> {
        let (obstacles, held_up) =
            (LockMode::conflicts_of(claim.wanted), LockMode::conflicts_of(claim.held | claim.used));
        let ahead = self
            .claims
            .iter()
            .take_while(move |other| other.owner != claim.owner && other.wanted & held_up == 0);
        let waiters = ahead.filter(move |other| other.wanted & obstacles != 0).map(|other| other.owner);
        self.holders_before(claim).chain(waiters)
    }

    /// Moves a waiter in front of all others.
    pub fn pass(&mut self, owner: Owner) {
        self.claims.sort_by_key(|claim| claim.owner != owner);
    }

    /// Gives the lock to all waiters that nothing holds up, and returns them.
    pub fn grant(&mut self) -> Vec<Owner> {
        let mut served = Vec::new();
        for at in 0..self.claims.len() {
            let claim = self.claims[at];
            if claim.wanted != 0 && self.blockers(claim).next().is_none() {
                self.claims[at] = Claim { held: claim.held | claim.wanted, wanted: 0, used: 0, ..claim };
                served.push(claim.owner);
            }
        }
        served
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use LockMode::{AccessExclusive, AccessShare, Exclusive, RowExclusive, Share};

    fn owner(pid: i32) -> Owner {
        Owner { pid, ..Default::default() }
    }

    /// The sessions that are served after one has asked for a mode, or with `None` has given up all.
    fn ask(queue: &mut Queue, pid: i32, mode: Option<LockMode>) -> Vec<i32> {
        let held = queue.claim(owner(pid)).filter(|_| mode.is_some()).map_or(0, |claim| claim.held);
        queue.put(Claim { owner: owner(pid), held, wanted: mode.map_or(0, LockMode::bit), used: 0 });
        queue.grant().iter().map(|owner| owner.pid).collect()
    }

    #[test]
    fn sharers_do_not_overtake_a_waiter_and_are_served_together() {
        let queue = &mut Queue::default();
        assert_eq!(ask(queue, 1, Some(Share)), [1]);
        for (pid, mode) in [(2, Exclusive), (3, Share), (4, Share)] {
            assert!(ask(queue, pid, Some(mode)).is_empty());
        }
        assert_eq!(ask(queue, 1, None), [2]);
        assert_eq!(ask(queue, 2, None), [3, 4]);
    }

    #[test]
    fn a_holder_goes_ahead_of_those_who_wait_for_it() {
        let queue = &mut Queue::default();
        ask(queue, 1, Some(Share));
        ask(queue, 2, Some(Exclusive));
        assert_eq!(ask(queue, 1, Some(Exclusive)), [1]);
    }

    #[test]
    fn a_reader_may_write_past_a_lock_that_waits_for_it_but_not_past_one_that_does_not() {
        for (mode, is_served) in [(AccessExclusive, true), (Share, false)] {
            let queue = &mut Queue::default();
            ask(queue, 1, Some(mode));
            queue.put(Claim {
                owner: owner(2),
                held: 0,
                wanted: RowExclusive.bit(),
                used: AccessShare.bit(),
            });
            assert_eq!(queue.grant().len(), usize::from(is_served));
        }
    }

    #[test]
    fn passing_the_queue_passes_no_holder() {
        let queue = &mut Queue::default();
        for (pid, mode) in [(1, Share), (2, Exclusive), (3, Share), (4, Exclusive)] {
            ask(queue, pid, Some(mode));
        }
        queue.pass(owner(4));
        assert!(queue.grant().is_empty());
        queue.pass(owner(3));
        assert_eq!(queue.grant(), [owner(3)]);
    }
}
