//! Decides which followers a leader serves at once.
//!
//! A commit needs only the quickest followers. The others are *spare*: they get one append in several *slots* of time, and so sync
//! once for many entries. All groups of a cell use the same slots and the same measurements, so they share frames and syncs.
//!
//! Nothing here bears on safety. A wrong choice delays a commit by a few slots, as a network may.

use super::{Membership, rounds::Rounds};
use kv::StoreId;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How often a leader looks whether a commit waits for entries that it holds back.
pub(super) const SLOT: Duration = Duration::from_millis(8);
/// The longest time for which committed entries or a commit index are held back.
pub(super) const LAG: Duration = SLOT.saturating_mul(5);
/// A store that can answer an append within this time is near.
const NEAR: Duration = Duration::from_millis(1);
/// The bounds of the time that a round of replication is expected to take; see `Pace::round_time`.
const ROUND_TIME_MIN: Duration = Duration::from_millis(2);
const ROUND_TIME_MAX: Duration = SLOT;
/// A longer or failed round trip counts as this long, so that one hiccup is soon forgotten.
pub(super) const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);
/// Outlasts a change of lease or members, with a round trip over an ocean.
const HURRY: Duration = Duration::from_secs(1);

/// How long one store takes to answer an append, with its sync.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoundTrip {
    mean: Duration,
    /// The shortest of late: what remains without queues.
    least: Duration,
}

impl RoundTrip {
    pub(super) fn note(&mut self, took: Duration) {
        let took = took.min(ROUND_TRIP_MAX);
        *self = match self.least.is_zero() {
            true => RoundTrip { mean: took, least: took },
            false => RoundTrip { mean: (self.mean * 7 + took) / 8, least: took.min(self.least * 129 / 128) },
        };
    }
}

/// What the groups of one cell share.
pub struct CellPace {
    first_slot: Instant,
    round_trips: Mutex<BTreeMap<StoreId, Arc<Mutex<RoundTrip>>>>,
    rounds: Arc<Rounds>,
}

impl Default for CellPace {
    fn default() -> CellPace {
        CellPace { first_slot: runtime::beat::first(), round_trips: Mutex::default(), rounds: Arc::default() }
    }
}

/// How far a leader is from its quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Distance {
    Near,
    Far,
}

/// What must reach a follower at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgent {
    Nothing,
    Entries,
    EntriesAndCommits,
}

#[derive(Default)]
struct Choice {
    spares: SmallVec<[StoreId; 4]>,
    /// The mean round trip to a quorum, if only queues make it long.
    round_trip: Duration,
    hurries_until: Option<Instant>,
    serves_present: bool,
}

/// The pace of one group.
pub struct Pace {
    cell: Arc<CellPace>,
    choice: Mutex<Choice>,
}

impl Pace {
    pub fn new(cell: Arc<CellPace>) -> Pace {
        Pace { cell, choice: Mutex::default() }
    }

    /// Holds nothing back for a while, because somebody waits for the followers.
    pub fn hurry(&self) {
        self.choice.lock().hurries_until = Some(Instant::now() + HURRY);
    }

    /// Says whether followers serve reads of the present. Nothing is then held back for more than one slot.
    pub fn set_serves_present(&self, serves_present: bool) {
        self.choice.lock().serves_present = serves_present;
    }

    pub(super) fn round_trip(&self, store: StoreId) -> Arc<Mutex<RoundTrip>> {
        self.cell.round_trips.lock().entry(store).or_default().clone()
    }

    pub(super) fn rounds(&self) -> &Arc<Rounds> {
        &self.cell.rounds
    }

    pub(super) fn first_slot(&self) -> Instant {
        self.cell.first_slot
    }

    pub(super) fn end_of_slot(&self, now: Instant) -> Instant {
        self.end_of(SLOT, now)
    }

    /// When the next batch is due for a follower that gets one now.
    pub(super) fn end_of_lag(&self, now: Instant) -> Instant {
        self.end_of(if self.choice.lock().serves_present { SLOT } else { LAG }, now)
    }

    fn end_of(&self, period: Duration, now: Instant) -> Instant {
        let used_ns = (now - self.cell.first_slot).as_nanos() % period.as_nanos();
        now + (period - Duration::from_nanos(used_ns as u64))
    }

    /// The time within which most rounds end. It grows with the load: a leader that took a slow round for a stuck one would send more
    /// messages just when processors or disks are short. It is the least for a far quorum, and where followers serve the present.
    pub(super) fn round_time(&self) -> Duration {
        (2 * self.choice.lock().round_trip).clamp(ROUND_TIME_MIN, ROUND_TIME_MAX)
    }

    pub(super) fn urgent_for(&self, store: StoreId, now: Instant) -> Urgent {
        let choice = self.choice.lock();
        if choice.hurries_until.is_some_and(|until| now < until) {
            Urgent::EntriesAndCommits
        } else if choice.spares.contains(&store) {
            Urgent::Nothing
        } else {
            Urgent::Entries
        }
    }

    /// Chooses the spare followers of the replica `leader`. There are none while the voters change.
    pub(super) fn choose(&self, leader: u64, members: &Membership) -> Distance {
        let [voters] = &members.get_joint_config()[..] else {
            self.choice.lock().spares.clear();
            return Distance::Far;
        };

        let mut followers = SmallVec::<[_; 4]>::new();
        for (replica, member) in members.nodes().filter(|(replica, _)| **replica != leader) {
            let store = StoreId(member.store_id);
            let trip = *self.round_trip(store).lock();
            followers.push((!voters.contains(replica), trip, store));
        }
        followers.sort_by_key(|(is_learner, trip, store)| (*is_learner, trip.mean, *store));

        let (needed, spares) = followers.split_at(followers.len().min(voters.len() / 2));
        let slowest = needed.last().map(|(_, trip, _)| trip).filter(|trip| trip.least < ROUND_TIME_MIN);
        let mut choice = self.choice.lock();
        choice.spares = spares.iter().map(|(_, _, store)| *store).collect();
        choice.round_trip =
            slowest.filter(|_| !choice.serves_present).map_or(Duration::ZERO, |trip| trip.mean);
        if needed.iter().all(|(_, trip, _)| trip.least < NEAR) { Distance::Near } else { Distance::Far }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Member;

    #[tokio::test(start_paused = true)]
    async fn the_quickest_voters_that_make_a_quorum_are_never_spare() {
        let pace = Pace::new(Arc::default());
        for (store, micros) in [(2, 900), (3, 300), (4, 40_000), (5, 70_000), (6, 100)] {
            pace.round_trip(StoreId(store)).lock().note(Duration::from_micros(micros));
        }
        let served = |sets: &[&[u64]]| {
            let nodes: BTreeMap<_, _> = (1..=6).map(|id| (id, Member { store_id: id })).collect();
            let sets = sets.iter().map(|set| set.iter().copied().collect()).collect();
            let distance = pace.choose(1, &Membership::new(sets, nodes).unwrap());
            let is_served = |id: &u64| pace.urgent_for(StoreId(*id), Instant::now()) == Urgent::Entries;
            ((2..=6).filter(is_served).collect::<Vec<_>>(), distance)
        };

        assert_eq!(served(&[&[1, 2, 3]]), (vec![3], Distance::Near));
        assert_eq!(served(&[&[1, 3, 4, 5]]), (vec![3, 4], Distance::Far));
        assert_eq!(served(&[&[1, 2, 3, 4, 5]]), (vec![2, 3], Distance::Near));
        assert_eq!(served(&[&[1, 2, 3], &[1, 2, 4]]).0, [2, 3, 4, 5, 6]);

        pace.round_trip(StoreId(3)).lock().note(ROUND_TRIP_MAX);
        assert_eq!(served(&[&[1, 2, 3]]).0, [2]);
    }
}
