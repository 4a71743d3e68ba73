//! Says how busy cells are relieved. The means, from the cheapest on:
//!
//! ```text
//! lease     a hot range's lease goes to a calmer voter
//! replica   a calmer cell gets a voter, to take the lease in a later round, or to follow in the busy cell's place
//! cut       a range that is too hot to move as a whole is cut, if a cell has room for a part
//! ```
//! A cut comes last, because a commit over two ranges costs more than within one. But it comes before the copies of ranges that
//! cost little beside the one to be cut. `loads` says why this comes to rest.
//!
//! A range whose own task fills a core is split however calm its cell is, because each half gets its own tasks.

use super::{
    CellState, Standing,
    leases::{HeldLease, LeaseMove},
    loads::{Loads, Unit},
    step::stores,
    target::Map,
};
use kv::{DomicileDescriptor, RangeDescriptor, RangeId, ReplicaKind, StoreId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Replicas that move for one cell in one round.
const SWAPS_MAX: usize = 4;
/// A cell that could cut a range copies no replica away that relieves it of less than this part of that range's cost.
const WORTH_DIVISOR: u64 = 8;

/// A voter that is to take the place of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Swap {
    pub old: StoreId,
    pub new: StoreId,
    /// The cell that it relieves.
    pub busy: StoreId,
}

/// What one round does for the load.
#[derive(Clone, Debug, Default)]
pub struct Relief {
    pub leases: Vec<LeaseMove>,
    /// For `Steering::swaps`.
    pub swaps: BTreeMap<RangeId, Swap>,
    pub cuts: Vec<RangeId>,
}

/// The relief of one round. The next must wait until the cells have reported their new load. Only `cells` that are live take anything.
pub fn advise_relief<'a>(
    cells: &'a [CellState],
    ranges: &'a [RangeDescriptor],
    loads: &Loads,
    leases: &[HeldLease],
    may_cut: impl Fn(RangeId) -> bool,
    domicile: impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
) -> Relief {
    let mut busy: Vec<&CellState> = cells.iter().filter(|cell| loads.is_busy(cell.store)).collect();
    if loads.units.values().all(|unit| busy.is_empty() && unit.saturated.is_none()) {
        return Relief::default();
    }
    busy.sort_by_key(|cell| Reverse(loads.cost_us(cell.store)));

    let ranges: BTreeMap<RangeId, &RangeDescriptor> =
        ranges.iter().map(|range| (range.id(), range)).collect();
    let leases: BTreeMap<RangeId, &HeldLease> = leases.iter().map(|lease| (lease.range, lease)).collect();
    let mut pieces: Vec<Piece<'_>> =
        loads.units.values().filter_map(|unit| Piece::new(unit, &ranges, &leases, &domicile)).collect();
    pieces.sort_by_key(|piece| Reverse(piece.unit.cost_us));

    let mut round = Round::new(cells, loads.clone());
    let mut by_voter: BTreeMap<StoreId, Vec<&Piece<'_>>> = BTreeMap::new();
    for piece in &pieces {
        round.expect(piece);
        piece.voters.iter().for_each(|voter| by_voter.entry(*voter).or_default().push(piece));
    }

    for cell in busy {
        round.relieve(cell, by_voter.get(&cell.store).map(Vec::as_slice).unwrap_or_default(), &may_cut);
    }
    for piece in &pieces {
        round.split_saturated(piece, &may_cut);
    }
    round.relief
}

/// A unit, with where it lies and where it may go.
struct Piece<'a> {
    unit: &'a Unit,
    first: &'a RangeDescriptor,
    domicile: &'a DomicileDescriptor,
    voters: Vec<StoreId>,
    /// Its ranges whose leases are in force.
    leased: Vec<RangeId>,
    /// The cells that may have all these leases. Empty: it must not move, or is on its way.
    candidates: Vec<StoreId>,
    /// The voters of all its ranges lie alike.
    is_aligned: bool,
}

impl<'a> Piece<'a> {
    fn new<'d: 'a>(
        unit: &'a Unit,
        ranges: &BTreeMap<RangeId, &'a RangeDescriptor>,
        leases: &BTreeMap<RangeId, &HeldLease>,
        domicile: &impl Fn(&RangeDescriptor) -> &'d DomicileDescriptor,
    ) -> Option<Piece<'a>> {
        let first = *ranges.get(&unit.ranges[0])?;
        let voters = stores(first, ReplicaKind::Voter);
        let has_voters = |range: &RangeDescriptor| {
            !range.is_changing() && voters.iter().all(|s| range.replica_on(*s).is_some_and(|r| r.votes()))
        };
        let is_aligned = unit.ranges.iter().all(|id| ranges.get(id).is_none_or(|range| has_voters(range)));

        let held: Vec<&HeldLease> = unit.ranges.iter().filter_map(|id| leases.get(id).copied()).collect();
        let may_go = |to: &StoreId| {
            let is_free = |lease: &HeldLease| lease.holder == unit.holder && lease.pinned_to.is_none();
            !held.is_empty() && held.iter().all(|lease| is_free(lease) && lease.candidates.contains(to))
        };
        let candidates = voters.iter().copied().filter(may_go).collect();
        let leased = held.iter().map(|lease| lease.range).collect();
        Some(Piece { unit, first, domicile: domicile(first), voters, leased, candidates, is_aligned })
    }

    /// What it costs a cell that has one of its voters.
    fn cost_us_at(&self, cell: StoreId) -> u64 {
        if self.unit.holder == cell { self.unit.cost_us } else { self.unit.follower_cost_us }
    }

    fn may_swap(&self, map: &Map<'_>, old: StoreId, new: StoreId) -> bool {
        self.first.replica_on(new).is_none()
            && map.is_witness(self.domicile, old) == map.is_witness(self.domicile, new)
            && map.may_swap(self.domicile, self.first.class(), &self.voters, old, new)
    }
}

struct Round<'a> {
    map: Map<'a>,
    /// The live cells of each region.
    takers: BTreeMap<&'a str, Vec<&'a CellState>>,
    /// After the moves so far.
    loads: Loads,
    /// The first ranges of the units that have moved.
    moved: BTreeSet<RangeId>,
    relief: Relief,
}

impl<'a> Round<'a> {
    fn new(cells: &'a [CellState], loads: Loads) -> Round<'a> {
        let mut takers: BTreeMap<&str, Vec<&CellState>> = BTreeMap::new();
        for cell in cells.iter().filter(|cell| cell.standing == Standing::Live) {
            takers.entry(cell.region.as_str()).or_default().push(cell);
        }
        Round {
            map: Map::new(cells, BTreeMap::new()),
            takers,
            loads,
            moved: BTreeSet::new(),
            relief: Relief::default(),
        }
    }

    /// A voter that is being copied may come for the lease, so its cell is not offered to others meanwhile.
    fn expect(&mut self, piece: &Piece<'_>) {
        for learner in stores(piece.first, ReplicaKind::Learner) {
            self.loads.add(learner, piece.unit.lease_cost_us());
        }
    }

    /// `pieces`: those with a voter in the cell, the costliest first.
    fn relieve(&mut self, cell: &CellState, pieces: &[&Piece<'_>], may_cut: &impl Fn(RangeId) -> bool) {
        let (from, moved_before) = (cell.store, self.moved.len());
        let (held, followed): (Vec<&Piece<'_>>, Vec<&Piece<'_>>) =
            pieces.iter().copied().partition(|piece| piece.unit.holder == from);

        // Half is enough for one round: what is written together stays together while it fits.
        let enough_us = self.loads.cost_us(from) / 2;
        for piece in &held {
            if self.loads.cost_us(from) > enough_us {
                self.move_lease(piece);
            }
        }

        let (mut takers, swaps_max) = (self.takers_for(cell), self.relief.swaps.len() + SWAPS_MAX);
        let mut worth_us: u64 = 0;
        for piece in held.iter().chain(&followed) {
            let is_due = self.loads.cost_us(from) > enough_us && self.relief.swaps.len() < swaps_max;
            if !is_due || piece.cost_us_at(from) < worth_us {
                continue;
            }

            if self.move_replica(piece, from, &takers) {
                takers.sort_by_key(|to| self.loads.cost_us(*to));
            } else if piece.unit.holder == from && self.cut_of(piece, &takers).is_some_and(may_cut) {
                worth_us = worth_us.max(piece.unit.cost_us / WORTH_DIVISOR);
            }
        }

        if self.moved.len() == moved_before && held.iter().all(|piece| !piece.first.is_changing()) {
            let cut =
                held.iter().find_map(|piece| self.cut_of(piece, &takers).filter(|range| may_cut(*range)));
            self.relief.cuts.extend(cut);
        }
    }

    /// The cells like `cell` in its region that could take anything from it, the calmest first.
    fn takers_for(&self, cell: &CellState) -> Vec<StoreId> {
        let near = self.takers.get(cell.region.as_str()).into_iter().flatten();
        let able = near.filter(|to| to.class == cell.class && self.loads.relieves(cell.store, to.store, 1));
        let mut takers: Vec<StoreId> = able.map(|to| to.store).collect();
        takers.sort_by_key(|to| self.loads.cost_us(*to));
        takers
    }

    fn move_lease(&mut self, piece: &Piece<'_>) {
        let (from, cost_us) = (piece.unit.holder, piece.unit.lease_cost_us());
        let able = piece.candidates.iter().copied().filter(|to| self.loads.relieves(from, *to, cost_us));
        let Some(to) = able.min_by_key(|to| self.loads.cost_us(*to)) else { return };

        if self.moved.insert(piece.first.id()) {
            let why = "its cell is short of processor time";
            self.relief.leases.extend(piece.leased.iter().map(|range| LeaseMove {
                range: *range,
                from,
                to,
                why,
            }));
            self.loads.shift(from, to, cost_us);
        }
    }

    /// Says whether a replica of the piece moves to relieve `from`.
    fn move_replica(&mut self, piece: &Piece<'_>, from: StoreId, takers: &[StoreId]) -> bool {
        if !self.is_free(piece) {
            return false;
        }

        let (is_holder, cost_us) = (piece.unit.holder == from, piece.cost_us_at(from));
        let mut able = takers.iter().copied().filter(|to| self.loads.relieves(from, *to, cost_us));
        let found = able.find_map(|new| {
            let old = match is_holder {
                true => self.place_for(piece, new)?,
                false => piece.may_swap(&self.map, from, new).then_some(from)?,
            };
            Some(Swap { old, new, busy: from })
        });
        let Some(swap) = found else { return false };

        self.loads.shift(swap.old, swap.new, piece.unit.follower_cost_us);
        if is_holder {
            self.loads.shift(from, swap.new, piece.unit.lease_cost_us());
        }
        self.moved.insert(piece.first.id());
        self.relief.swaps.insert(piece.first.id(), swap);
        true
    }

    /// The voter that goes for one on `new`: the busiest follower that may, or else the leaseholder.
    /// The swap must do no harm by itself, because the lease may never follow.
    fn place_for(&self, piece: &Piece<'_>, new: StoreId) -> Option<StoreId> {
        if self.map.is_witness(piece.domicile, new) {
            return None;
        }
        let may_go = |old: &StoreId| {
            self.loads.is_no_worse(piece.unit, *old, new) && piece.may_swap(&self.map, *old, new)
        };
        let able = piece.voters.iter().copied().filter(may_go);
        able.max_by_key(|old| (*old != piece.unit.holder, self.loads.cost_us(*old)))
    }

    fn split_saturated(&mut self, piece: &Piece<'_>, may_cut: &impl Fn(RangeId) -> bool) {
        if let Some(range) = piece.unit.saturated
            && self.is_free(piece)
            && may_cut(range)
            && !self.relief.cuts.iter().any(|cut| piece.unit.ranges.contains(cut))
        {
            self.relief.cuts.push(range);
        }
    }

    /// Whether the piece is neither pinned nor moving.
    fn is_free(&self, piece: &Piece<'_>) -> bool {
        !piece.candidates.is_empty() && piece.is_aligned && !self.moved.contains(&piece.first.id())
    }

    /// The range to cut, if a cell has room for a part of the piece.
    fn cut_of(&self, piece: &Piece<'_>, takers: &[StoreId]) -> Option<RangeId> {
        let (_, range) = piece.unit.divisible?;
        if !self.is_free(piece) {
            return None;
        }

        let from = piece.unit.holder;
        let has_room = |to: StoreId| self.loads.relieves(from, to, self.loads.margin_us(from));
        let is_wanted = piece.candidates.iter().any(|to| has_room(*to))
            || takers.iter().any(|to| has_room(*to) && self.place_for(piece, *to).is_some());
        is_wanted.then_some(range)
    }
}
