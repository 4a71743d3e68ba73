//! Says which leases should move.
//!
//! A transaction writes within one database, and commits cheapest when one cell leads all its ranges. So the leases of a domicile
//! stay together until their cell is short of processor time. The rules, in their order:
//!
//! ```text
//! pin      a lease goes where an administrator wants it
//! shed     a busy cell that does not say what its leases cost gives a share of them to a calmer one; for others see `relief`
//! follow   a lease goes to the cell whose router sends most of its requests, if that cell could do the work of both
//! gather   a domicile's other leases go to the cell that has most of those in use, under the same condition
//! even     a whole domicile that is not in use goes to a cell with far fewer leases, under the same condition
//! ```

use kv::{DomicileId, RangeId, StoreId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A cell that uses this share of its processors is short of them.
pub(super) const BUSY_PERCENT: u32 = 75;
/// It sheds leases only to a cell that uses so much less.
const GAP_PERCENT: u32 = 30;
/// Two cells' work fits into one up to this sum. The distance to `BUSY_PERCENT` keeps leases from going back and forth.
pub(super) const FITS_PERCENT: u32 = 60;
/// Moves of one round.
pub(super) const MOVES_MAX: usize = 32;

/// A lease that is in force.
#[derive(Clone, Debug)]
pub struct HeldLease {
    pub range: RangeId,
    pub domicile: DomicileId,
    pub holder: StoreId,
    /// The cells that may have it now. Empty if it must not move.
    pub candidates: Vec<StoreId>,
    pub pinned_to: Option<StoreId>,
    /// Its cell tells the costs of its leases, as none of release 0.8 does.
    pub is_measured: bool,
    /// 0 unless its cell names the range as hot.
    pub cost_us: u64,
    /// `LeaseHistory` fills it in.
    pub usage: Usage,
}

/// How clients have used a range in the last minutes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    Idle,
    InUse,
    /// Most requests come from the router within this cell, which is called the range's gateway.
    Through(StoreId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseMove {
    pub range: RangeId,
    pub from: StoreId,
    pub to: StoreId,
    /// For people.
    pub why: &'static str,
}

/// The moves of one round. The next round must wait until the cells have reported their new load.
pub fn advise_leases(leases: &[HeldLease], cpu_percent: BTreeMap<StoreId, u32>) -> Vec<LeaseMove> {
    let mut round = Round { cpu_percent, ..Default::default() };
    for lease in leases {
        *round.counts.entry(lease.holder).or_default() += 1;
    }

    let mut by_cell: BTreeMap<StoreId, Vec<&HeldLease>> = BTreeMap::new();
    let mut by_domicile: BTreeMap<DomicileId, Vec<&HeldLease>> = BTreeMap::new();
    for lease in leases {
        if let Some(to) = lease.pinned_to.filter(|to| lease.candidates.contains(to)) {
            round.give(lease, to, "it is pinned there");
        } else {
            by_cell.entry(lease.holder).or_default().push(lease);
            by_domicile.entry(lease.domicile).or_default().push(lease);
        }
    }

    by_cell.iter().for_each(|(cell, held)| round.shed(*cell, held));
    for group in by_domicile.values() {
        if group.iter().all(|lease| lease.holder == group[0].holder && lease.usage == Usage::Idle) {
            round.even(group);
        } else {
            let holders: Vec<StoreId> = group.iter().map(|lease| round.follow(lease)).collect();
            round.gather(group, &holders);
        }
    }

    round.moves.truncate(MOVES_MAX);
    round.moves
}

/// How strongly a cell attracts the other leases of a domicile. Earlier fields count first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Weight {
    at_gateway: usize,
    in_use: usize,
    leases: usize,
}

#[derive(Default)]
struct Round {
    cpu_percent: BTreeMap<StoreId, u32>,
    /// Leases of each cell after the moves so far.
    counts: BTreeMap<StoreId, usize>,
    /// For each cell, those that have given it a lease.
    givers: BTreeMap<StoreId, BTreeSet<StoreId>>,
    moves: Vec<LeaseMove>,
}

impl Round {
    fn shed(&mut self, cell: StoreId, held: &[&HeldLease]) {
        let cpu = self.cpu(cell);
        if cpu < BUSY_PERCENT || held.iter().any(|lease| lease.is_measured) {
            return;
        }

        let candidates = held.iter().flat_map(|lease| &lease.candidates).copied();
        let calm =
            candidates.filter(|to| self.cpu(*to) + GAP_PERCENT <= cpu && !self.givers.contains_key(to));
        let Some(to) = calm.min_by_key(|to| (self.cpu(*to), self.count(*to))) else { return };

        // This would level the two cells if all ranges were equally busy. Neighbours leave together, and the system's ranges last.
        let share = (held.len() * (cpu - self.cpu(to)) as usize + cpu as usize - 1) / (2 * cpu as usize);
        for lease in held.iter().rev().filter(|lease| lease.candidates.contains(&to)).take(share) {
            self.give(lease, to, "its cell is short of processor time");
        }
    }

    /// Returns the cell that holds the lease afterwards.
    fn follow(&mut self, lease: &HeldLease) -> StoreId {
        match lease.usage {
            Usage::Through(to) if lease.candidates.contains(&to) && self.fits(lease.holder, to) => {
                self.give(lease, to, "its sessions are there");
                to
            }
            _ => lease.holder,
        }
    }

    /// `holders` has the result of `follow` for each lease.
    fn gather(&mut self, group: &[&HeldLease], holders: &[StoreId]) {
        let mut weights: BTreeMap<StoreId, Weight> = BTreeMap::new();
        for (lease, holder) in group.iter().zip(holders) {
            let weight = weights.entry(*holder).or_default();
            weight.at_gateway += usize::from(lease.usage == Usage::Through(*holder));
            weight.in_use += usize::from(lease.usage != Usage::Idle);
            // A lease that must not move outweighs the others.
            weight.leases += if lease.candidates.is_empty() { group.len() } else { 1 };
        }
        let heaviest = weights.into_iter().max_by_key(|(cell, weight)| (*weight, Reverse(*cell)));
        let Some((to, _)) = heaviest else { return };

        for (lease, holder) in group.iter().zip(holders) {
            if lease.usage != Usage::Through(*holder)
                && lease.candidates.contains(&to)
                && self.fits(lease.holder, to)
            {
                self.give(lease, to, "the other leases of its domicile are there");
            }
        }
    }

    fn even(&mut self, group: &[&HeldLease]) {
        let from = group[0].holder;
        let takes_all =
            |to: &StoreId| self.fits(from, *to) && group.iter().all(|lease| lease.candidates.contains(to));
        let lightest = group[0].candidates.iter().copied().filter(takes_all).min_by_key(|to| self.count(*to));

        let has_room = self.moves.len() + group.len() <= MOVES_MAX;
        if let Some(to) =
            lightest.filter(|to| has_room && self.count(*to) + 2 * group.len() <= self.count(from))
        {
            group.iter().for_each(|lease| self.give(lease, to, "its cell has more leases"));
        }
    }

    /// Whether `to` stays calm even if all work of `from`, and of its other givers, comes with their leases.
    fn fits(&self, from: StoreId, to: StoreId) -> bool {
        let others = self.givers.get(&to).into_iter().flatten().filter(|giver| **giver != from);
        others.chain([&from, &to]).map(|cell| self.cpu(*cell)).sum::<u32>() <= FITS_PERCENT
    }

    fn give(&mut self, lease: &HeldLease, to: StoreId, why: &'static str) {
        if to == lease.holder {
            return;
        }
        assert!(lease.candidates.contains(&to), "a lease moves only to a cell that may have it");
        *self.counts.entry(lease.holder).or_default() -= 1;
        *self.counts.entry(to).or_default() += 1;
        self.givers.entry(to).or_default().insert(lease.holder);
        self.moves.push(LeaseMove { range: lease.range, from: lease.holder, to, why });
    }

    fn cpu(&self, cell: StoreId) -> u32 {
        self.cpu_percent.get(&cell).copied().unwrap_or(0)
    }

    fn count(&self, cell: StoreId) -> usize {
        self.counts.get(&cell).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the holders of each domicile's leases, among three cells.
    fn leases(domiciles: &[&[u64]]) -> Vec<HeldLease> {
        let all =
            (1..).zip(domiciles).flat_map(|(id, holders)| holders.iter().map(move |holder| (id, *holder)));
        let lease = |(range, (domicile, holder))| HeldLease {
            range: RangeId(range),
            domicile: DomicileId(domicile),
            holder: StoreId(holder),
            candidates: (1..=3).map(StoreId).collect(),
            pinned_to: None,
            is_measured: false,
            cost_us: 0,
            usage: Usage::Idle,
        };
        (0..).zip(all).map(lease).collect()
    }

    /// Follows the advice until there is none, and returns the holders. Each lease costs its holder `percent`.
    fn settle(mut leases: Vec<HeldLease>, percent: u32) -> Vec<u64> {
        for _ in 0..10 {
            let mut cpu = BTreeMap::new();
            leases.iter().for_each(|lease| *cpu.entry(lease.holder).or_default() += percent);
            let moves = advise_leases(&leases, cpu);
            if moves.is_empty() {
                return leases.iter().map(|lease| lease.holder.0).collect();
            }
            moves.iter().for_each(|step| leases[step.range.0 as usize].holder = step.to);
        }
        panic!("leases of {percent} % keep moving: {leases:?}");
    }

    #[test]
    fn the_leases_of_a_domicile_lie_in_one_cell_until_it_is_busy() {
        assert_eq!(settle(leases(&[&[1, 2, 2, 3]]), 10), [2, 2, 2, 2]);
        assert_eq!(settle(leases(&[&[2, 2, 2, 2]]), 18), [2, 2, 2, 2]);
        assert_eq!(settle(leases(&[&[2, 2, 2, 2]]), 20), [2, 2, 1, 1]);
    }

    #[test]
    fn whole_domiciles_are_spread_over_the_cells() {
        assert_eq!(settle(leases(&[&[1, 1], &[1, 1], &[1, 1]]), 1), [2, 2, 3, 3, 1, 1]);
    }

    #[test]
    fn a_lease_in_use_does_not_move_for_the_count_of_leases() {
        let first_in_use = |mut held: Vec<HeldLease>| {
            held[0].usage = Usage::InUse;
            settle(held, 1)
        };
        assert_eq!(first_in_use(leases(&[&[1], &[1], &[1]])), [1, 2, 3]);
        assert_eq!(first_in_use(leases(&[&[1, 2, 2]])), [1, 1, 1]);
    }

    #[test]
    fn a_pin_holds_while_its_cell_may_have_the_lease() {
        let mut held = leases(&[&[1, 1, 2]]);
        held[2].pinned_to = Some(StoreId(3));
        assert_eq!(settle(held.clone(), 1), [1, 1, 3]);

        held[2].candidates.pop();
        assert_eq!(settle(held, 1), [1, 1, 1]);
    }

    #[test]
    fn leases_come_to_rest_from_any_start_under_any_load() {
        for start in 0..3u64.pow(6) {
            let holders: Vec<u64> = (0..6).map(|digit| start / 3u64.pow(digit) % 3 + 1).collect();
            for percent in [0, 5, 13, 20, 29, 40, 90] {
                settle(leases(&[&holders[..3], &holders[3..5], &holders[5..]]), percent);
                settle(leases(&[&holders[..4]]), percent);
            }
        }
    }
}
