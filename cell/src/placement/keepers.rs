//! Chooses the stores that keep the columnar copies of a range.
//!
//! They are columnar cells if the range's home has any, and else cells that have its rows already. Home comes first, then other
//! regions and zones, and then whoever keeps fewest.

use super::target::{Map, may_hold};
use super::{CellState, Standing};
use kv::{DomicileDescriptor, RangeDescriptor, StoreId};
use std::collections::BTreeMap;

/// A copy that moves is built anew, so a cell may keep this part more than another.
const UNEVEN_DIVISOR: usize = 8;

/// The choices of one round.
pub struct Keepers<'a> {
    /// It counts copies in the place of replicas.
    map: Map<'a>,
    columnar: Vec<&'a CellState>,
    /// One copy of a round may move for the balance, if no other is on its way.
    may_even: bool,
}

impl<'a> Keepers<'a> {
    pub fn new(cells: &'a [CellState], ranges: &[RangeDescriptor]) -> Keepers<'a> {
        let (mut kept, mut may_even) = (BTreeMap::<StoreId, usize>::new(), true);
        for range in ranges {
            for store in named(range) {
                *kept.entry(store).or_default() += 1;
                may_even &= !range.is_changing() && range.replica_on(store).is_some();
            }
        }
        let columnar = cells.iter().filter(|cell| cell.is_columnar()).collect();
        Keepers { map: Map::new(cells, kept), columnar, may_even }
    }

    /// The keepers of a range that is not changing, ascending.
    pub fn choose(
        &mut self,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        copies: u32,
    ) -> Vec<StoreId> {
        let (before, mut free) = (named(range), self.candidates(range, domicile));
        let mut chosen = Vec::new();
        while chosen.len() < copies as usize {
            let against = |store: &StoreId| {
                (self.crowding(domicile, &chosen, *store), !before.contains(store), self.map.count(*store))
            };
            let Some(best) = free.iter().copied().min_by_key(against) else { break };
            free.retain(|store| *store != best);
            chosen.push(best);
        }
        if self.may_even && chosen.iter().all(|store| before.contains(store)) {
            self.even(&mut chosen, &free);
        }

        // A full cell stops the writes of a range unless it is known to be there only for its columns.
        let is_leaving = |store: &&StoreId| {
            self.map.is_columnar(**store)
                && range.replica_on(**store).is_some()
                && self.map.standing(**store) == Standing::Full
        };
        chosen.extend(before.iter().filter(is_leaving));
        chosen.sort_unstable();

        for store in chosen.iter().filter(|store| !before.contains(store)) {
            self.map.set_count(*store, self.map.count(*store) + 1);
        }
        chosen
    }

    fn candidates(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Vec<StoreId> {
        let is_there = |cell: &&CellState| {
            let is_home = domicile.home_region.is_empty() || cell.region == domicile.home_region;
            is_home
                && may_hold(domicile, &cell.region)
                && !matches!(cell.standing, Standing::Lost | Standing::Leaving)
        };
        if self.columnar.iter().any(is_there) {
            let stores = self.columnar.iter().map(|cell| cell.store);
            return stores.filter(|store| self.map.may_keep_apart(range, domicile, *store)).collect();
        }

        let is_able = |store: &StoreId| match self.map.standing(*store) {
            _ if self.map.is_columnar(*store) || !may_hold(domicile, self.map.region(*store)) => false,
            Standing::Live => true,
            Standing::Waiting | Standing::Full | Standing::Damaged => range.keeps_columns_on(*store),
            Standing::Lost | Standing::Leaving => false,
        };
        range
            .replicas
            .iter()
            .filter(|replica| !replica.is_witness)
            .map(|replica| replica.store())
            .filter(is_able)
            .collect()
    }

    /// Whether a store lies away from home, and how many of the `chosen` share its region and its zone.
    fn crowding(
        &self,
        domicile: &DomicileDescriptor,
        chosen: &[StoreId],
        store: StoreId,
    ) -> (bool, usize, usize) {
        let region = self.map.region(store);
        let is_away = !domicile.home_region.is_empty() && region != domicile.home_region;
        let in_region = || chosen.iter().filter(|other| self.map.region(**other) == region);
        (
            is_away,
            in_region().count(),
            in_region().filter(|other| self.zone(**other) == self.zone(store)).count(),
        )
    }

    fn zone(&self, store: StoreId) -> &'a str {
        self.map.cell(store).map_or("", |cell| &cell.zone)
    }

    /// Replaces one of the `chosen` by a store of its region that keeps far fewer, unless two would then share a zone.
    fn even(&mut self, chosen: &mut [StoreId], free: &[StoreId]) {
        let map = &self.map;
        let is_better = |(at, new): &(usize, StoreId)| {
            let old = chosen[*at];
            let is_taken = |other: &StoreId| {
                *other != old
                    && map.region(*other) == map.region(*new)
                    && self.zone(*other) == self.zone(*new)
            };
            map.count(old) > map.count(*new) + 1 + map.count(old) / UNEVEN_DIVISOR
                && map.standing(*new) == Standing::Live
                && map.region(old) == map.region(*new)
                && !chosen.iter().any(is_taken)
        };
        let swaps = (0..chosen.len()).flat_map(|at| free.iter().map(move |new| (at, *new)));
        if let Some((at, new)) = swaps.filter(is_better).min_by_key(|(_, new)| map.count(*new)) {
            (chosen[at], self.may_even) = (new, false);
        }
    }
}

fn named(range: &RangeDescriptor) -> Vec<StoreId> {
    range.columnar().into_iter().flat_map(|wish| wish.keepers()).collect()
}
