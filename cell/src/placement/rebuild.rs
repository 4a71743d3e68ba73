//! Replaces damaged replicas without putting their ranges at further risk.
//!
//! | the damaged replica | is replaced |
//! |---|---|
//! | has a spare cell | there, and is removed only after the new replica has all rows |
//! | has none, and has stopped | in place, at once: it no longer counts towards a quorum |
//! | has none, and still runs | in place, while the range has all its voters and they all run |
//!
//! Invariant: a replica is removed without a successor only while another full voter is sound.
//!
//! A cell can drop a damaged file, and take replicas again, only after all ranges of that file have left it. If s1 gave up range A and
//! s2 gave up range B, and both files span both ranges, neither cell could go on. So cells take turns, and a cell's turn comes only when
//! every one of its damaged replicas can leave.

use super::{
    CellState, Standing,
    step::{Step, stores, take_back, to},
    target::{Flaw, Map, may_hold, voters_wanted},
};
use kv::{
    CellDescriptor, DomicileDescriptor, RangeDescriptor, RangeId, ReplicaChange, ReplicaDescriptor,
    ReplicaId, ReplicaKind, StoreId, damage::Condition,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// A range with fewer voters never gives up one that runs.
const VOTERS_MIN: usize = 3;

/// The damaged replicas of a cluster, as its cells have reported them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    by_store: BTreeMap<StoreId, BTreeMap<(RangeId, ReplicaId), Condition>>,
    /// The stores with more damage than a heartbeat lists. None of their replicas counts as sound.
    truncated: BTreeSet<StoreId>,
}

impl Damage {
    pub fn new<'a>(cells: impl Iterator<Item = &'a CellDescriptor>) -> Damage {
        let mut damage = Damage::default();
        for cell in cells {
            let (store, Some(report)) = (StoreId(cell.store_id), &cell.damage) else { continue };
            // A replica may be listed twice, and its worst condition comes first.
            let listed = report.replicas.iter().rev();
            let conditions = listed.map(|r| ((RangeId(r.range_id), ReplicaId(r.replica_id)), r.condition()));
            damage.by_store.insert(store, conditions.collect());
            damage.truncated.extend(report.is_truncated().then_some(store));
        }
        damage
    }

    /// The condition of a range's replica on a store. `None`: it is sound, or there is none.
    pub fn of(&self, range: &RangeDescriptor, store: StoreId) -> Option<Condition> {
        let listed = self.by_store.get(&store)?.get(&(range.id(), range.replica_on(store)?.replica()));
        listed.copied().or(self.truncated.contains(&store).then_some(Condition::InDamagedFile))
    }

    pub fn affects(&self, range: &RangeDescriptor) -> bool {
        range.replicas.iter().any(|replica| self.of(range, replica.store()).is_some())
    }

    pub fn has_stopped(&self, range: &RangeDescriptor, store: StoreId) -> bool {
        self.of(range, store) >= Some(Condition::Stopped)
    }

    pub fn has_quarantine_on(&self, store: StoreId) -> bool {
        self.by_store.get(&store).is_some_and(|all| all.values().any(|c| *c == Condition::Quarantined))
    }

    /// The cell whose turn it is to rebuild running replicas in place.
    pub(super) fn turn<'a>(
        &self,
        map: &Map<'_>,
        ranges: &[RangeDescriptor],
        domicile: &impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
    ) -> Option<StoreId> {
        if self.by_store.is_empty() {
            return None;
        }

        let known: BTreeSet<RangeId> = ranges.iter().map(RangeDescriptor::id).collect();
        self.by_store.iter().find_map(|(&store, listed)| {
            let can_take_replicas_again = matches!(map.standing(store), Standing::Live | Standing::Damaged)
                && !self.has_quarantine_on(store)
                && listed.keys().all(|(range, _)| known.contains(range));
            let can_leave = |range: &RangeDescriptor| {
                let rebuild = Rebuild { map, damage: self, range, domicile: domicile(range) };
                range.replica_on(store).is_some_and(|replica| rebuild.can_leave(replica))
            };
            let mut affected = ranges.iter().filter(|range| self.of(range, store).is_some()).peekable();
            (can_take_replicas_again && affected.peek().is_some() && affected.all(can_leave)).then_some(store)
        })
    }
}

/// A range with damaged replicas.
pub(super) struct Rebuild<'a, 'cells> {
    pub map: &'a Map<'cells>,
    pub damage: &'a Damage,
    pub range: &'a RangeDescriptor,
    pub domicile: &'a DomicileDescriptor,
}

impl Rebuild<'_, '_> {
    /// The next change of the range. `ordinary` is the step that it would take without damage.
    pub(super) fn step(&self, ordinary: Step, turn: Option<StoreId>) -> Step {
        let mut damaged: Vec<_> =
            self.range.replicas.iter().filter(|r| self.condition(r).is_some()).collect();
        damaged.sort_by_key(|replica| Reverse(self.condition(replica)));
        let worst = self.describe(damaged.first().expect("the caller has checked that the range has damage"));

        if !self.has_running_majority(self.range, ReplicaDescriptor::votes) {
            return Step::blocked(format!("it has no majority: {worst}"));
        }
        if self.range.is_changing() {
            return self.watch(ordinary, worst);
        }
        if self.keeps_all_votes(&ordinary.changes) {
            return ordinary;
        }

        if let Some((old, changes)) = damaged.iter().find_map(|old| Some((old, self.move_to_spare(old)?))) {
            return Step::change(changes, self.describe(old));
        }
        let is_due = |old: &ReplicaDescriptor| turn == Some(old.store()) || !self.runs(old);
        if let Some(old) = damaged.iter().find(|old| is_due(old) && self.can_do_without(old)) {
            let why = format!("{}, and there is no spare cell", self.describe(old));
            return Step::change(vec![to(old.store(), ReplicaKind::Leaving)], why);
        }

        if self.has_source() {
            Step::blocked(format!("{worst}, and cannot be rebuilt in place now; add a cell if this lasts"))
        } else {
            Step::blocked(format!("{worst}, and no voter that answers can read all rows"))
        }
    }

    /// Takes back a change that the damage keeps from completing.
    fn watch(&self, ordinary: Step, why: String) -> Step {
        if !ordinary.changes.is_empty() || self.can_complete(self.range) {
            return ordinary;
        }
        let changes =
            take_back(self.range, |store| !self.has_source() || self.damage.of(self.range, store).is_some());
        if changes.is_empty() { ordinary } else { Step::change(changes, why) }
    }

    fn can_leave(&self, old: &ReplicaDescriptor) -> bool {
        old.goes()
            || !self.range.is_changing() && (self.can_do_without(old) || self.move_to_spare(old).is_some())
    }

    /// Whether a damaged replica may be removed before it has a successor.
    fn can_do_without(&self, old: &ReplicaDescriptor) -> bool {
        let voters = || self.range.replicas.iter().filter(|replica| replica.votes());
        let has_sound = voters().any(|r| r.is_heir() && self.runs(r) && self.condition(r).is_none());
        let is_complete = voters().count() >= voters_wanted(self.domicile).max(VOTERS_MIN)
            && voters().all(|r| self.runs(r));
        has_sound
            && (is_complete || !old.votes() || !self.runs(old))
            && self.after(&[to(old.store(), ReplicaKind::Leaving)]).is_some()
    }

    /// A spare cell may share a zone with another voter, but must not break the placement rule or the survival goal.
    fn move_to_spare(&self, old: &ReplicaDescriptor) -> Option<Vec<ReplicaChange>> {
        let Rebuild { map, range, domicile, .. } = *self;
        let suits = |cell: &CellState| {
            cell.standing == Standing::Live
                && may_hold(domicile, &cell.region)
                && map.is_witness(domicile, cell.store) == old.is_witness
                && !cell.is_columnar()
                && (old.votes() || cell.region == map.region(old.store()) && !map.is_columnar(old.store()))
        };
        let flaws_with = |new: StoreId| {
            let voters = stores(range, ReplicaKind::Voter).into_iter();
            let voters: Vec<StoreId> =
                voters.map(|store| if store == old.store() { new } else { store }).collect();
            map.flaws(domicile, range.class(), &voters)
        };

        let crowded_max = flaws_with(old.store()).of(Flaw::Crowded);
        let cells = map.kinds.candidates(range, 1, suits).into_iter().map(|cell| cell.store);
        let spare = cells
            .filter(|new| {
                range.replica_on(*new).is_none() && flaws_with(*new).of(Flaw::Crowded) <= crowded_max
            })
            .min_by_key(|new| (flaws_with(*new), map.count(*new)))?;

        let kind = if old.votes() { ReplicaKind::Voter } else { ReplicaKind::NonVoter };
        let changes = vec![to(spare, kind), to(old.store(), ReplicaKind::Leaving)];
        self.after(&changes).map(|_| changes)
    }

    /// Whether there are changes, and they can complete without reducing the number of voters.
    fn keeps_all_votes(&self, changes: &[ReplicaChange]) -> bool {
        let voters = |range: &RangeDescriptor| range.replicas.iter().filter(|r| r.will_vote()).count();
        !changes.is_empty() && self.after(changes).is_some_and(|next| voters(&next) >= voters(self.range))
    }

    /// The descriptor with the changes ordered, if they can complete.
    fn after(&self, changes: &[ReplicaChange]) -> Option<RangeDescriptor> {
        let mut next = self.range.clone();
        (next.order(changes).is_ok() && self.can_complete(&next)).then_some(next)
    }

    fn can_complete(&self, next: &RangeDescriptor) -> bool {
        let mut coming = next.replicas.iter().filter(|replica| replica.is_coming());
        coming.all(|new| self.has_source() && self.condition(new).is_none())
            && next.replicas.iter().any(|replica| replica.is_heir() && self.runs(replica))
            && self.has_running_majority(self.range, ReplicaDescriptor::votes)
            && self.has_running_majority(next, ReplicaDescriptor::will_vote)
    }

    /// Whether some voter may be able to send a snapshot. Block checksums keep damage out of it.
    fn has_source(&self) -> bool {
        let mut full_voters = self.range.replicas.iter().filter(|r| r.votes() && !r.is_witness);
        full_voters.any(|voter| self.runs(voter) && self.condition(voter) < Some(Condition::Unreadable))
    }

    fn has_running_majority(&self, range: &RangeDescriptor, votes: fn(&ReplicaDescriptor) -> bool) -> bool {
        let voters = || range.replicas.iter().filter(|replica| votes(replica));
        voters().filter(|voter| self.runs(voter)).count() * 2 > voters().count()
    }

    fn runs(&self, replica: &ReplicaDescriptor) -> bool {
        self.map.answers(replica.store()) && !self.damage.has_stopped(self.range, replica.store())
    }

    fn condition(&self, replica: &ReplicaDescriptor) -> Option<Condition> {
        self.damage.of(self.range, replica.store())
    }

    fn describe(&self, damaged: &ReplicaDescriptor) -> String {
        let state = match self.condition(damaged) {
            Some(Condition::Quarantined) => "is quarantined",
            Some(Condition::Stopped) => "has stopped",
            _ => "is damaged",
        };
        format!("its replica on {} {state}", damaged.store())
    }
}
