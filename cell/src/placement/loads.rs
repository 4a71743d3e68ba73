//! What each cell carries, by the heartbeats: the costs of its leases, and those of following the hot ranges of others.
//!
//! Invariant of all moves by load: the cell that takes ends below where the cell that gives began. So the sum of the squared costs falls
//! with each move, and a steady load comes to rest. Processor time only says *whether* a cell gives or takes, because it includes
//! sessions, which do not move with a lease.

use super::{
    busy::{busy_percents, has_separate_cpu},
    leases::BUSY_PERCENT,
};
use kv::{
    CellDescriptor, DomicileId, RangeDescriptor, RangeId, StoreId,
    load::{Pattern, RangeLoad},
};
use std::collections::{BTreeMap, BTreeSet};

/// A busy cell gives only to one that uses so much less of its processors.
const GAP_PERCENT: u32 = 15;
/// A cell is saturated from this share of its processors. Its figure then no longer shows how much more is asked of it.
const SATURATED_PERCENT: u32 = 90;
/// A move must gain this part of the giver's cost, because the figures swing.
const MARGIN_DIVISOR: u64 = 10;
/// While no cell of a range uses this share of its processors, its followers may move for the balance of counts.
const WORKING_PERCENT: u32 = 30;
/// A range that costs less is not cut.
const CUT_COST_US_MIN: u64 = 5_000;

/// A hot range, or a set of matching ranges of which some are hot. It moves as one.
#[derive(Clone, Debug)]
pub(super) struct Unit {
    /// The replicas of the others follow the first.
    pub ranges: Vec<RangeId>,
    pub holder: StoreId,
    pub cost_us: u64,
    pub follower_cost_us: u64,
    /// Its costliest range that a cut would divide, with that one's cost.
    pub divisible: Option<(u64, RangeId)>,
    /// A range that a split would divide, and whose replication or apply task nearly fills a core.
    pub saturated: Option<RangeId>,
}

impl Unit {
    /// What goes with its leases.
    pub(super) fn lease_cost_us(&self) -> u64 {
        self.cost_us.saturating_sub(self.follower_cost_us)
    }

    fn add(&mut self, range: &RangeDescriptor, load: &RangeLoad) {
        self.cost_us += load.cost_us;
        self.follower_cost_us += load.follower_cost_us;
        if load.pattern() == Pattern::Spread
            && load.cost_us >= CUT_COST_US_MIN
            && range.domicile() != DomicileId::SYSTEM
        {
            self.divisible = self.divisible.max(Some((load.cost_us, range.id())));
            if load.task_percent() >= BUSY_PERCENT {
                self.saturated = Some(range.id());
            }
        }
    }
}

/// The loads of all cells at one moment.
#[derive(Clone, Debug, Default)]
pub struct Loads {
    /// See `busy_percents`.
    cpu_percent: BTreeMap<StoreId, u32>,
    costs_us: BTreeMap<StoreId, u64>,
    /// The part of `costs_us` that comes from the ranges that each cell leads.
    led_costs_us: BTreeMap<StoreId, u64>,
    /// See `has_separate_cpu`.
    separate: BTreeSet<StoreId>,
    /// By their first ranges.
    pub(super) units: BTreeMap<RangeId, Unit>,
    /// The units whose leaseholders keep their replicas however calm the cells are, because clients use them.
    in_use: BTreeSet<RangeId>,
}

impl Loads {
    /// `cells`: the heartbeats of those that answer. `matching`: the sets that `matching_ranges` has found.
    pub fn new<'c>(
        cells: impl Iterator<Item = &'c CellDescriptor>,
        ranges: &[RangeDescriptor],
        matching: &[Vec<RangeId>],
    ) -> Loads {
        let cells: Vec<&CellDescriptor> = cells.collect();
        let mut loads = Loads { cpu_percent: busy_percents(cells.iter().copied()), ..Default::default() };
        let mut hot = BTreeMap::new();
        for cell in cells {
            let store = StoreId(cell.store_id);
            if let Some(load) = &cell.load {
                loads.add(store, load.cost_us);
                loads.led_costs_us.insert(store, load.cost_us);
                loads.separate.extend(has_separate_cpu(cell).then_some(store));
                hot.extend(load.hot.iter().map(|range| (RangeId(range.range_id), (store, range))));
            }
        }
        if hot.is_empty() {
            return loads;
        }

        let sets: BTreeMap<RangeId, &Vec<RangeId>> =
            matching.iter().flat_map(|set| set.iter().map(move |range| (*range, set))).collect();
        for range in ranges {
            let Some((holder, load)) = hot.remove(&range.id()) else { continue };
            for follower in range.replicas.iter().filter(|replica| replica.store() != holder) {
                loads.add(follower.store(), load.follower_cost_us);
            }

            let ranges = sets.get(&range.id()).map_or_else(|| vec![range.id()], |set| set.to_vec());
            let first = ranges[0];
            let empty =
                Unit { ranges, holder, cost_us: 0, follower_cost_us: 0, divisible: None, saturated: None };
            loads.units.entry(first).or_insert(empty).add(range, load);
            if range.domicile() != DomicileId::SYSTEM {
                loads.in_use.insert(first);
            }
        }
        loads
    }

    /// Lets the balance of counts move leases in use between calm cells, for a rebalance that an administrator has started.
    pub fn release_leaseholders(&mut self) {
        self.in_use.clear();
    }

    pub fn cost_us(&self, cell: StoreId) -> u64 {
        self.costs_us.get(&cell).copied().unwrap_or(0)
    }

    pub fn is_busy(&self, cell: StoreId) -> bool {
        self.cpu(cell) >= BUSY_PERCENT
    }

    pub(super) fn is_saturated(&self, cell: StoreId) -> bool {
        self.cpu(cell) >= SATURATED_PERCENT
    }

    pub(super) fn led_cost_us(&self, cell: StoreId) -> u64 {
        self.led_costs_us.get(&cell).copied().unwrap_or(0)
    }

    /// Whether `lets_even` may say no.
    pub(super) fn matters(&self) -> bool {
        let is_working = self.cpu_percent.values().any(|cpu| *cpu >= WORKING_PERCENT);
        !self.in_use.is_empty() || (!self.units.is_empty() && is_working)
    }

    fn cpu(&self, cell: StoreId) -> u32 {
        self.cpu_percent.get(&cell).copied().unwrap_or(0)
    }

    pub(super) fn add(&mut self, cell: StoreId, cost_us: u64) {
        *self.costs_us.entry(cell).or_default() += cost_us;
    }

    /// Counts a move as done.
    pub(super) fn shift(&mut self, from: StoreId, to: StoreId, cost_us: u64) {
        self.costs_us.insert(from, self.cost_us(from).saturating_sub(cost_us));
        self.add(to, cost_us);
    }

    /// Counts the move of a unit's leases as done.
    pub(super) fn shift_leases(&mut self, unit: &Unit, to: StoreId) {
        self.shift(unit.holder, to, unit.lease_cost_us());
        self.led_costs_us.insert(unit.holder, self.led_cost_us(unit.holder).saturating_sub(unit.cost_us));
        *self.led_costs_us.entry(to).or_default() += unit.cost_us;
    }

    pub(super) fn margin_us(&self, cell: StoreId) -> u64 {
        self.cost_us(cell) / MARGIN_DIVISOR
    }

    /// Whether `to` should take so much from `from`.
    pub(super) fn relieves(&self, from: StoreId, to: StoreId, cost_us: u64) -> bool {
        cost_us > 0
            && self.is_busy(from)
            && self.is_calmer(to, from)
            && self.cost_us(to) + cost_us + self.margin_us(from) < self.cost_us(from)
    }

    /// Sessions that send requests as fast as they are answered fill a cell even if it leads nothing. So among saturated cells the
    /// leases decide, unless the cells share their processors, where a move would gain nothing.
    fn is_calmer(&self, cell: StoreId, than: StoreId) -> bool {
        let leads_far_less = || {
            self.is_saturated(than)
                && self.separate.contains(&cell)
                && self.separate.contains(&than)
                && 2 * self.led_cost_us(cell) < self.led_cost_us(than)
        };
        self.cpu(cell) + GAP_PERCENT <= self.cpu(than) || leads_far_less()
    }

    /// Whether the balance of counts may move a replica from `old` to `new` without undoing a move by load, or delaying one.
    /// A busy leaseholder takes long to send a snapshot, and can neither cut the range nor give it away meanwhile.
    pub(super) fn lets_even(&self, range: &RangeDescriptor, old: StoreId, new: StoreId) -> bool {
        let Some(unit) = self.units.get(&range.id()) else { return true };
        let mut cells = range.replicas.iter().map(|replica| replica.store()).chain([new]);
        if cells.all(|cell| self.cpu(cell) < WORKING_PERCENT) {
            return old != unit.holder || !self.in_use.contains(&range.id());
        }

        let awaits_lease = self.relieves(unit.holder, old, unit.lease_cost_us());
        let is_busy = self.is_busy(unit.holder) || self.is_busy(new);
        old != unit.holder && !awaits_lease && !is_busy && self.is_no_worse(unit, old, new)
    }

    /// Whether `new`, following the unit in the place of `old`, carries no more than that one does now.
    pub(super) fn is_no_worse(&self, unit: &Unit, old: StoreId, new: StoreId) -> bool {
        self.cost_us(new) + unit.follower_cost_us <= self.cost_us(old)
    }
}
