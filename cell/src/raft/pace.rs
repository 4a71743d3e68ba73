//! Decides which followers a leader serves at once.
//!
//! A commit needs only the quickest followers. The others are *spare*: they get one append in several *slots* of time, and so sync
//! once for many entries. All groups of a cell use the same slots and the same measurements, so they share frames and syncs.
//!
//! Writes that spread over many groups leave each too few entries for a batch. So a cell with several active groups holds back even the
//! first entry and commit index of each, and for longer the more groups there are. What a write costs beyond its quorum then depends
//! on the pair of cells, and little on the number of ranges.
//!
//! Nothing here bears on safety. A wrong choice delays a commit by a few slots, as a network may.

use super::{HEARTBEAT_MS, Membership, rounds::Rounds};
use kv::StoreId;
use parking_lot::{Mutex, MutexGuard};
use smallvec::SmallVec;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How often a leader looks whether a commit waits for entries that it holds back.
pub(super) const SLOT: Duration = Duration::from_millis(8);
/// The longest time for which committed entries or a commit index are held back, in a cell with few active groups.
pub(super) const LAG: Duration = SLOT.saturating_mul(5);
/// A cell with so many active groups shares one lag between them, and each further so many add one.
pub(super) const GROUPS_PER_LAG: u32 = 4;
/// Together they stay below a heartbeat, and within what a follower read allows for the way to a replica.
pub(super) const LAGS_MAX: u32 = 10;
/// From this shared lag on, heartbeats bring a commit index about as soon as a message of its own would.
const LONG_LAG: Duration = Duration::from_millis(HEARTBEAT_MS / 2);
/// The index then waits so long for entries to go with. The next extension of a lease comes sooner.
pub(super) const LONE_COMMIT_WAIT: Duration = Duration::from_secs(2);
/// A group is active for one to two such spans after a command. One is longer than the time between two extensions of a lease.
pub(super) const ACTIVE_SPAN: Duration = Duration::from_secs(2);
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

/// Counts the groups that have proposed in the newest `ACTIVE_SPAN`, and in the one before it.
#[derive(Default)]
struct Activity {
    span: u128,
    groups: u32,
    groups_before: u32,
}

impl Activity {
    fn move_to(&mut self, span: u128) {
        if span > self.span {
            let groups_before = if span == self.span + 1 { self.groups } else { 0 };
            *self = Activity { span, groups: 0, groups_before };
        }
    }

    fn active_groups(&self) -> u32 {
        self.groups.max(self.groups_before)
    }
}

/// What the groups of one cell share.
pub struct CellPace {
    first_slot: Instant,
    round_trips: Mutex<BTreeMap<StoreId, Arc<Mutex<RoundTrip>>>>,
    rounds: Arc<Rounds>,
    activity: Mutex<Activity>,
}

impl Default for CellPace {
    fn default() -> CellPace {
        let (round_trips, rounds, activity) = Default::default();
        CellPace { first_slot: runtime::beat::first(), round_trips, rounds, activity }
    }
}

impl CellPace {
    /// The groups that this cell leads, and that have lately had a command.
    pub fn active_groups(&self) -> u32 {
        self.activity().active_groups()
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        let mut activity = self.activity.lock();
        activity.move_to(self.first_slot.elapsed().as_nanos() / ACTIVE_SPAN.as_nanos());
        activity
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
    /// The span of `Activity` in which the group has last been counted.
    counted_in: Option<u128>,
    /// The voters that go by the lag of the whole cell, and that lag. Others keep the short one, because they are there to be read.
    sharers: SmallVec<[StoreId; 4]>,
    shared_lag: Duration,
}

impl Choice {
    fn shared_lag(&self, store: StoreId) -> Option<Duration> {
        (!self.serves_present && self.sharers.contains(&store)).then_some(self.shared_lag)
    }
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
    pub(super) fn end_of_lag(&self, store: StoreId, now: Instant) -> Instant {
        let choice = self.choice.lock();
        let own_lag = if choice.serves_present { SLOT } else { LAG };
        self.end_of(choice.shared_lag(store).unwrap_or(own_lag), now)
    }

    /// When the cell next sends to `store` what all its groups have held back. `None`: this group's first batch goes at once.
    pub(super) fn end_of_shared_lag(&self, store: StoreId, now: Instant) -> Option<Instant> {
        self.choice.lock().shared_lag(store).map(|lag| self.end_of(lag, now))
    }

    /// How long a commit index that is due for `store` waits for entries to go with.
    pub(super) fn lone_commit_wait(&self, store: StoreId) -> Duration {
        let is_long = self.choice.lock().shared_lag(store).is_some_and(|lag| lag >= LONG_LAG);
        if is_long { LONE_COMMIT_WAIT } else { Duration::ZERO }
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

    /// Chooses the spare followers of the replica `leader`. There are none while the voters change. For a group that has a command.
    pub(super) fn choose(&self, leader: u64, members: &Membership) -> Distance {
        let lags = (self.count_as_active() / GROUPS_PER_LAG).min(LAGS_MAX);
        let [voters] = &members.get_joint_config()[..] else {
            let mut choice = self.choice.lock();
            choice.spares.clear();
            choice.sharers.clear();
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

        // Behind a far quorum every held entry would seem to delay its commit.
        let shares = lags > 0 && needed.iter().all(|(_, trip, _)| trip.least < SLOT);
        let sharers = followers.iter().filter(|(is_learner, ..)| shares && !is_learner);
        choice.sharers = sharers.map(|(_, _, store)| *store).collect();
        choice.shared_lag = LAG * lags;
        if needed.iter().all(|(_, trip, _)| trip.least < NEAR) { Distance::Near } else { Distance::Far }
    }

    /// Returns the number of active groups.
    fn count_as_active(&self) -> u32 {
        let mut activity = self.cell.activity();
        if self.choice.lock().counted_in.replace(activity.span) != Some(activity.span) {
            activity.groups += 1;
        }
        activity.active_groups()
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

    #[tokio::test(start_paused = true)]
    async fn the_lag_of_voters_grows_with_the_active_groups_and_ends_with_them() {
        let cell = Arc::<CellPace>::default();
        let nodes: BTreeMap<_, _> = (1..=4).map(|id| (id, Member { store_id: id })).collect();
        let members = Membership::new(vec![[1, 2, 3].into()], nodes).unwrap();
        let groups: Vec<_> = (0..100).map(|_| Pace::new(cell.clone())).collect();
        let lag_with = |active: usize, store: u64| {
            for pace in groups[..active].iter().chain([&groups[0]]) {
                pace.choose(1, &members);
            }
            groups[0].choice.lock().shared_lag(StoreId(store))
        };

        assert_eq!(
            [3, 4, 9, 100].map(|active| lag_with(active, 3)),
            [None, Some(LAG), Some(2 * LAG), Some(LAGS_MAX * LAG)]
        );
        assert_eq!((lag_with(100, 4), cell.active_groups()), (None, 100), "a learner keeps its own lag");

        tokio::time::sleep(ACTIVE_SPAN).await;
        assert_eq!(lag_with(1, 3), Some(LAGS_MAX * LAG));
        tokio::time::sleep(ACTIVE_SPAN).await;
        assert_eq!((lag_with(1, 3), cell.active_groups()), (None, 1));
    }
}
