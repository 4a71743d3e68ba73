//! Decides from the surveys which ranges have no majority, whose log goes on, and whether commits can be lost. Pure.
//!
//! A commit is on a majority of the voters. If the voters whose logs nobody can see are no majority, one of the others has it, and so
//! has the log with the greatest last entry: that is Raft's rule for elections, with a quorum of all who are left.
//!
//! Source: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 5.4.1.

use kv::{DomicileId, RangeId, StoreId};
use proto::wire::{GroupMember, LogPosition, RepairReply, ReplicaReport, Revival, VoterSet};
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Surveys = BTreeMap<StoreId, RepairReply>;

/// More elections than the unseen voters can have held among themselves. One of them that has only stopped may run again, and with
/// a later term it would overwrite what the new group has committed.
const TERM_LEAP: u64 = 1 << 20;

/// Which surviving log a range continues from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    LongestLog,
    /// A planted fault, which the simulator must detect.
    ShortestLog,
}

/// A range without a majority.
#[derive(Clone, Debug, PartialEq)]
pub struct RangeRepair {
    pub range: RangeId,
    pub domicile: DomicileId,
    pub verdict: Verdict,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    /// It goes on from the log on `store`.
    Revive { store: StoreId, revival: Revival, may_lose_commits: bool },
    /// Replicas on these surviving stores do not run now, and could later form a majority of the old group beside the new one.
    Leave { waits_for: Vec<StoreId> },
}

impl RangeRepair {
    pub fn may_lose_commits(&self) -> bool {
        matches!(self.verdict, Verdict::Revive { may_lose_commits: true, .. })
    }
}

pub(super) struct Judged {
    /// In the order of their domiciles.
    pub ranges: Vec<RangeRepair>,
    /// Every range with a majority has applied its last membership, and so every split before it.
    pub are_members_applied: bool,
    /// The ranges that have stopped replicas and no running majority.
    pub stalled: BTreeSet<RangeId>,
}

/// What has become of a member of a group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Runs,
    /// Its store has never had it, so it has acknowledged nothing. A split may yet give birth to it.
    Unborn,
    /// Its log cannot be seen or cannot be used, and it may run again.
    Stopped,
    /// Its store is lost, or has removed it.
    Gone,
}

/// What the survivors have of one range.
#[derive(Default)]
struct Found<'a> {
    reports: BTreeMap<StoreId, &'a ReplicaReport>,
    stopped: BTreeSet<StoreId>,
    removed_below: BTreeMap<StoreId, u64>,
}

/// Raft's order of entries.
fn order(entry: Option<LogPosition>) -> (u64, u64, u64) {
    entry.map_or((0, 0, 0), |entry| (entry.term, entry.leader, entry.index))
}

impl<'a> Found<'a> {
    /// The best replica with rows that has the log of a witness, or can get it. A witness sends no snapshot, so the logs must meet.
    fn heir_of(&self, witness: &ReplicaReport) -> Option<&'a ReplicaReport> {
        let can_follow = |full: &ReplicaReport| {
            let is_member = witness.members.iter().any(|member| member.replica_id == full.replica_id);
            order(full.last) >= order(if is_member { witness.purged } else { witness.last })
        };
        let able = self.reports.values().copied().filter(|report| !report.is_witness && can_follow(report));
        able.max_by_key(|report| order(report.last))
    }

    /// The commits in the log of a witness without an heir are as good as lost.
    fn set_witnesses_without_heir_aside(&mut self) {
        let useless = self.reports.iter().filter(|(_, r)| r.is_witness && self.heir_of(r).is_none());
        let stores: BTreeSet<StoreId> = useless.map(|(store, _)| *store).collect();
        self.reports.retain(|store, _| !stores.contains(store));
        self.stopped.extend(stores);
    }
}

pub(super) fn judge(surveys: &Surveys, lost: &BTreeSet<StoreId>, choice: Choice) -> Judged {
    let mut by_range: BTreeMap<u64, Found<'_>> = BTreeMap::new();
    for (store, survey) in surveys {
        for report in &survey.replicas {
            by_range.entry(report.range_id).or_default().reports.insert(*store, report);
        }
        for range in &survey.stopped_ranges {
            by_range.entry(*range).or_default().stopped.insert(*store);
        }
        for removed in &survey.removed {
            by_range
                .entry(removed.range_id)
                .or_default()
                .removed_below
                .insert(*store, removed.below_replica_id);
        }
    }

    by_range.values_mut().for_each(Found::set_witnesses_without_heir_aside);

    let stalled = surveys.values().flat_map(|survey| &survey.stopped_ranges).copied().map(RangeId).collect();
    let mut judged = Judged { ranges: Vec::new(), are_members_applied: true, stalled };
    for found in by_range.values() {
        let Some(group) = Group::of(found, surveys, lost, choice) else { continue };
        if group.best.voters.iter().all(|set| group.is_majority(set, &[Fate::Runs])) {
            judged.are_members_applied &= group.best.applied_index >= group.best.membership_index;
            judged.stalled.remove(&RangeId(group.best.range_id));
        } else if let Some(verdict) = group.verdict(found) {
            let (range, domicile) = (RangeId(group.best.range_id), DomicileId(group.best.domicile_id));
            judged.ranges.push(RangeRepair { range, domicile, verdict });
        }
    }
    judged.ranges.sort_by_key(|repair| (repair.domicile, repair.range));
    judged
}

/// A range's members as its best log has them.
struct Group<'a> {
    store: StoreId,
    best: &'a ReplicaReport,
    fates: BTreeMap<u64, Fate>,
}

impl<'a> Group<'a> {
    /// `None`: no replica runs.
    fn of(
        found: &Found<'a>,
        surveys: &Surveys,
        lost: &BTreeSet<StoreId>,
        choice: Choice,
    ) -> Option<Group<'a>> {
        // A log of a later term may lack what another replica has applied, if the entries that committed it are lost.
        let applied = found.reports.values().map(|report| report.applied_index).max()?;
        let rank = |report: &ReplicaReport| {
            let votes =
                report.members.iter().any(|member| member.replica_id == report.replica_id && member.votes);
            let has_all_applied = report.last.unwrap_or_default().index >= applied;
            (has_all_applied, order(report.last), !report.is_witness, votes)
        };
        let logs = found.reports.iter().map(|(store, report)| (*store, *report));
        let (store, best) = match choice {
            Choice::LongestLog => logs.max_by_key(|(_, report)| rank(report))?,
            Choice::ShortestLog => logs.min_by_key(|(_, report)| rank(report))?,
        };

        let fate = |member: &GroupMember| {
            let store = StoreId(member.store_id);
            let running = found.reports.get(&store).map(|report| report.replica_id);
            let removed_below = found.removed_below.get(&store).copied().unwrap_or(0);
            match () {
                () if running == Some(member.replica_id) => Fate::Runs,
                () if lost.contains(&store)
                    || member.replica_id < removed_below.max(running.unwrap_or(0)) =>
                {
                    Fate::Gone
                }
                () if found.stopped.contains(&store) || !surveys.contains_key(&store) => Fate::Stopped,
                () => Fate::Unborn,
            }
        };
        Some(Group {
            store,
            best,
            fates: best.members.iter().map(|member| (member.replica_id, fate(member))).collect(),
        })
    }

    fn is(&self, replica_id: u64, fates: &[Fate]) -> bool {
        fates.contains(self.fates.get(&replica_id).unwrap_or(&Fate::Stopped))
    }

    fn count(&self, set: &VoterSet, fates: &[Fate]) -> usize {
        set.replica_ids.iter().filter(|id| self.is(**id, fates)).count()
    }

    fn is_majority(&self, set: &VoterSet, fates: &[Fate]) -> bool {
        self.count(set, fates) * 2 > set.replica_ids.len()
    }

    /// For a group whose running voters are no majority. `None`: it has lost nobody, and only waits for births.
    fn verdict(&self, found: &Found<'_>) -> Option<Verdict> {
        const UNSEEN: [Fate; 2] = [Fate::Stopped, Fate::Gone];
        const MAY_COME: [Fate; 2] = [Fate::Stopped, Fate::Unborn];
        let (sets, own) = (&self.best.voters, self.best.replica_id);
        if sets.iter().all(|set| self.count(set, &UNSEEN) == 0) {
            return None;
        }

        let others =
            self.best.members.iter().filter(|m| m.replica_id != own && self.is(m.replica_id, &[Fate::Runs]));
        let mut members: Vec<GroupMember> = others.copied().collect();
        members.push(GroupMember { replica_id: own, store_id: self.store.0, votes: true });
        members.sort_by_key(|member| member.replica_id);
        // Only a voter can take the range over from a witness.
        let heir = found.heir_of(self.best).filter(|_| self.best.is_witness).map(|heir| heir.replica_id);
        for member in &mut members {
            member.votes |= Some(member.replica_id) == heir;
        }

        // The new voters that a commit of the new group can do without still obey the old one, and so do all who come later.
        let unaware = (members.iter().filter(|member| member.votes).count() - 1) / 2;
        let is_ended = |set: &VoterSet| {
            !self.is_majority(set, &[Fate::Runs])
                && (self.count(set, &MAY_COME) + unaware) * 2 <= set.replica_ids.len()
        };
        if !sets.iter().any(is_ended) {
            let awaited = self.best.members.iter().filter(|m| m.votes && self.is(m.replica_id, &MAY_COME));
            return Some(Verdict::Leave {
                waits_for: awaited.map(|member| StoreId(member.store_id)).collect(),
            });
        }

        let term = found.reports.values().map(|report| report.vote_term).max().unwrap_or(0) + TERM_LEAP;
        let revival =
            Revival { range_id: self.best.range_id, replica_id: own, term, last: self.best.last, members };
        let may_lose_commits = sets.iter().any(|set| self.is_majority(set, &UNSEEN));
        Some(Verdict::Revive { store: self.store, revival, may_lose_commits })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each voter: a digit is the last index of a log, and `L`ost, `S`topped and `U`nborn have none to show.
    /// A `W`itness has the entries 4 to 8.
    fn verdict(voters: &str) -> Option<Verdict> {
        let ids = || 1..=voters.len() as u64;
        let at = |index: u32| Some(LogPosition { term: 1, leader: 1, index: index.into() });
        let (mut surveys, mut lost) = (Surveys::new(), BTreeSet::new());
        for (id, letter) in ids().zip(voters.chars()) {
            let report = |index: u32| ReplicaReport {
                range_id: 7,
                replica_id: id,
                vote_term: id,
                last: at(index),
                purged: at(3),
                is_witness: letter == 'W',
                voters: vec![VoterSet { replica_ids: ids().collect() }],
                members: ids().map(|id| GroupMember { replica_id: id, store_id: id, votes: true }).collect(),
                ..Default::default()
            };
            let last = if letter == 'W' { Some(8) } else { letter.to_digit(10) };
            let survey = RepairReply {
                replicas: last.map(report).into_iter().collect(),
                stopped_ranges: if letter == 'S' { vec![7] } else { Vec::new() },
                ..Default::default()
            };
            if letter == 'L' {
                lost.insert(StoreId(id));
            } else {
                surveys.insert(StoreId(id), survey);
            }
        }
        judge(&surveys, &lost, Choice::LongestLog).ranges.pop().map(|repair| repair.verdict)
    }

    /// The chosen store, the term before the leap, the new voters, and whether commits may be lost.
    fn revived(voters: &str) -> (u64, u64, Vec<u64>, bool) {
        match verdict(voters) {
            Some(Verdict::Revive { store, revival, may_lose_commits }) => (
                store.0,
                revival.term - TERM_LEAP,
                revival.members.iter().map(|m| m.store_id).collect(),
                may_lose_commits,
            ),
            other => panic!("{voters}: {other:?}"),
        }
    }

    #[test]
    fn three_of_six_have_every_commit_and_the_longest_log_goes_on() {
        assert_eq!(revived("5L9L7L"), (3, 5, vec![1, 3, 5], false));
        assert_eq!(revived("5L9LUL"), (3, 3, vec![1, 3], false));
    }

    #[test]
    fn commits_may_be_lost_if_the_unseen_logs_are_a_majority() {
        assert_eq!(revived("L4L"), (2, 2, vec![2], true));
        assert_eq!(revived("S4L"), (2, 2, vec![2], true));
        assert_eq!(revived("5L9LSL"), (3, 3, vec![1, 3], true));
    }

    #[test]
    fn the_log_of_a_witness_counts_only_if_a_replica_with_rows_can_get_it() {
        assert_eq!(revived("LLL3W"), (5, 5, vec![4, 5], true));
        assert_eq!(revived("LLL8W"), (4, 5, vec![4, 5], true));
        assert_eq!(revived("LLL2W"), (4, 4, vec![4], true));
        assert_eq!(verdict("LL23W"), None);
        assert_eq!(revived("LL12W"), (4, 4, vec![3, 4], true), "a majority runs, and can never serve");
        assert_eq!(verdict("LLLLW"), None);
    }

    #[test]
    fn a_group_that_has_a_majority_or_may_get_one_is_left_alone() {
        assert_eq!(verdict("45L"), None);
        assert_eq!(verdict("4UU"), None);
        assert_eq!(verdict("4SS"), Some(Verdict::Leave { waits_for: vec![StoreId(2), StoreId(3)] }));
    }
}
