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
//! Halving one range at a time would take three rounds for each further cell. So while cells lead next to nothing, a saturated cell
//! splits all its ranges that exceed an even share in the same round, and their parts then move side by side.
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
/// A range below this part of its cell's leases is small enough to move, however many cells wait for a share.
const OVERSIZED_DIVISOR: u64 = 6;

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

    let pieces_in = |cell: StoreId| by_voter.get(&cell).map(Vec::as_slice).unwrap_or_default();
    let mut donors: Vec<Donor<'_>> =
        busy.into_iter().map(|cell| Donor::new(cell, pieces_in(cell.store))).collect();
    round.relieve(&mut donors, &may_cut);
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

/// A busy cell, and its relief so far in this round.
struct Donor<'a> {
    cell: &'a CellState,
    /// The pieces with a voter in the cell, the costliest first.
    pieces: &'a [&'a Piece<'a>],
    /// The cell gives nothing more once its cost has fallen to this.
    enough_us: u64,
    /// A replica that costs less is not worth its copy.
    worth_us: u64,
    swaps: usize,
    is_relieved: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Leaseholder,
    Follower,
}

impl<'a> Donor<'a> {
    fn new(cell: &'a CellState, pieces: &'a [&'a Piece<'a>]) -> Donor<'a> {
        Donor { cell, pieces, enough_us: 0, worth_us: 0, swaps: 0, is_relieved: false }
    }

    fn pieces_as(&self, role: Role) -> Vec<&'a Piece<'a>> {
        let leads = role == Role::Leaseholder;
        self.pieces.iter().copied().filter(|piece| (piece.unit.holder == self.cell.store) == leads).collect()
    }
}

struct Round<'a> {
    map: Map<'a>,
    /// The live cells of each region.
    takers: BTreeMap<&'a str, Vec<&'a CellState>>,
    /// After the moves so far.
    loads: Loads,
    /// The first ranges of the units that have moved, or that are split instead.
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

    /// Each means is tried for all cells before the next, because a range whose follower moves can neither split nor lose its lease.
    fn relieve(&mut self, donors: &mut [Donor<'_>], may_cut: &impl Fn(RangeId) -> bool) {
        for donor in donors.iter_mut() {
            self.give_leases(donor);
        }

        // If the only busy cell has given leases away, that may be enough.
        if !matches!(&*donors, [only] if only.is_relieved) {
            for donor in donors.iter_mut() {
                self.split_oversized(donor, may_cut);
            }
        }

        for donor in donors.iter_mut() {
            self.give_replicas(donor, Role::Leaseholder, may_cut);
        }
        for donor in donors {
            self.give_replicas(donor, Role::Follower, may_cut);
            self.split_if_stuck(donor, may_cut);
        }
    }

    fn give_leases(&mut self, donor: &mut Donor<'_>) {
        let (from, moved_before) = (donor.cell.store, self.moved.len());

        // Half is enough for one round: what is written together stays together while it fits.
        donor.enough_us = self.loads.cost_us(from) / 2;
        for piece in donor.pieces_as(Role::Leaseholder) {
            if self.loads.cost_us(from) > donor.enough_us {
                self.move_lease(piece);
            }
        }
        donor.is_relieved = self.moved.len() > moved_before;
    }

    /// Splits a saturated cell's ranges that exceed an even share of the leases, if another cell has less than half of that share.
    fn split_oversized(&mut self, donor: &mut Donor<'_>, may_cut: &impl Fn(RangeId) -> bool) {
        let (from, peers) = (donor.cell.store, self.peers_of(donor.cell));
        let total_us: u64 = peers.iter().map(|peer| self.loads.led_cost_us(*peer)).sum();
        let even_us = total_us / peers.len().max(1) as u64;

        let mut takers = self.takers_for(donor.cell);
        takers.retain(|to| 2 * self.loads.led_cost_us(*to) < even_us);
        if takers.is_empty() || !self.loads.is_saturated(from) {
            return;
        }

        let cost_us_max = even_us.max(self.loads.led_cost_us(from) / OVERSIZED_DIVISOR);
        for piece in donor.pieces_as(Role::Leaseholder) {
            if piece.unit.cost_us > cost_us_max
                && let Some(range) = self.cut_of(piece, &takers).filter(|range| may_cut(*range))
            {
                self.relief.cuts.push(range);
                self.moved.insert(piece.first.id());
                donor.worth_us = donor.worth_us.max(piece.unit.cost_us / WORTH_DIVISOR);
                donor.is_relieved = true;
            }
        }
    }

    fn give_replicas(&mut self, donor: &mut Donor<'_>, role: Role, may_cut: &impl Fn(RangeId) -> bool) {
        let (from, mut takers) = (donor.cell.store, self.takers_for(donor.cell));
        for piece in donor.pieces_as(role) {
            let is_due = self.loads.cost_us(from) > donor.enough_us && donor.swaps < SWAPS_MAX;
            if !is_due || piece.cost_us_at(from) < donor.worth_us {
                continue;
            }

            if self.move_replica(piece, from, &takers) {
                takers.sort_by_key(|to| self.loads.cost_us(*to));
                donor.swaps += 1;
                donor.is_relieved = true;
            } else if role == Role::Leaseholder && self.cut_of(piece, &takers).is_some_and(may_cut) {
                donor.worth_us = donor.worth_us.max(piece.unit.cost_us / WORTH_DIVISOR);
            }
        }
    }

    /// Splits one range of a cell that could give nothing away.
    fn split_if_stuck(&mut self, donor: &Donor<'_>, may_cut: &impl Fn(RangeId) -> bool) {
        let held = donor.pieces_as(Role::Leaseholder);
        if donor.is_relieved || held.iter().any(|piece| piece.first.is_changing()) {
            return;
        }

        let takers = self.takers_for(donor.cell);
        let cut = held.iter().find_map(|piece| self.cut_of(piece, &takers).filter(|range| may_cut(*range)));
        self.relief.cuts.extend(cut);
    }

    /// The live cells of the same region and class.
    fn peers_of(&self, cell: &CellState) -> Vec<StoreId> {
        let near = self.takers.get(cell.region.as_str()).into_iter().flatten();
        near.filter(|peer| peer.class == cell.class).map(|peer| peer.store).collect()
    }

    /// The cells like `cell` in its region that could take anything from it, the calmest first.
    fn takers_for(&self, cell: &CellState) -> Vec<StoreId> {
        let mut takers = self.peers_of(cell);
        takers.retain(|to| self.loads.relieves(cell.store, *to, 1));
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
            self.loads.shift_leases(piece.unit, to);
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
            self.loads.shift_leases(piece.unit, swap.new);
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
