//! Sorts cells into kinds, so that the advice for one range does not look at every cell of the cluster.
//!
//! Cells of one kind differ only in how many replicas they have. Whatever rule holds for one of them holds for all, so only the emptiest
//! few can be the best place for a replica.

use super::CellState;
use kv::{RangeDescriptor, StoreId};
use std::collections::{BTreeMap, BTreeSet};

/// All cells of so small a kind are candidates.
const FEW: usize = 8;

pub(super) struct Kinds<'a> {
    cells: &'a [CellState],
    /// For each store, the number of its kind and its position among the cells.
    places: BTreeMap<StoreId, (usize, usize)>,
    /// For each kind, the count of replicas and the position of each cell.
    members: Vec<BTreeSet<(usize, usize)>>,
}

impl<'a> Kinds<'a> {
    pub(super) fn new(cells: &'a [CellState], replicas: &BTreeMap<StoreId, usize>) -> Kinds<'a> {
        let mut kinds = Kinds { cells, places: BTreeMap::new(), members: Vec::new() };
        let mut numbers: BTreeMap<CellState, usize> = BTreeMap::new();
        for (position, cell) in cells.iter().enumerate() {
            let next = numbers.len();
            let kind = *numbers.entry(CellState { store: StoreId(0), ..cell.clone() }).or_insert(next);
            if kind == next {
                kinds.members.push(BTreeSet::new());
            }
            kinds.members[kind].insert((replicas.get(&cell.store).copied().unwrap_or(0), position));
            kinds.places.insert(cell.store, (kind, position));
        }
        kinds
    }

    /// `None`: no such cell is known.
    pub(super) fn of(&self, store: StoreId) -> Option<usize> {
        self.places.get(&store).map(|(kind, _)| *kind)
    }

    pub(super) fn recount(&mut self, store: StoreId, before: usize, after: usize) {
        if let Some((kind, position)) = self.places.get(&store).copied() {
            self.members[kind].remove(&(before, position));
            self.members[kind].insert((after, position));
        }
    }

    /// Of the kinds that `suit`: the cells that have a replica of the range, and the emptiest `each` of the others, in the order of all
    /// cells.
    pub(super) fn candidates(
        &self,
        range: &RangeDescriptor,
        each: usize,
        suit: impl Fn(&CellState) -> bool,
    ) -> Vec<&'a CellState> {
        let cells = self.cells;
        let holders = range.replicas.iter().filter_map(|replica| self.places.get(&replica.store()));
        let mut positions: Vec<usize> = holders.map(|(_, at)| *at).filter(|at| suit(&cells[*at])).collect();

        for members in &self.members {
            if members.first().is_some_and(|(_, at)| suit(&cells[*at])) {
                let free = members
                    .iter()
                    .map(|(_, at)| *at)
                    .filter(|at| range.replica_on(cells[*at].store).is_none());
                positions.extend(free.take(if members.len() <= FEW { FEW } else { each }));
            }
        }

        positions.sort_unstable();
        positions.into_iter().map(|at| &cells[at]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::Standing;
    use kv::ReplicaDescriptor;

    #[test]
    fn candidates_are_the_holders_and_the_emptiest_of_each_zone() {
        let cell = |store: u64| CellState {
            store: StoreId(store),
            region: "eu".to_owned(),
            zone: (store % 2).to_string(),
            standing: Standing::Live,
            is_witness: false,
            class: String::new(),
        };
        let cells: Vec<CellState> = (1..=100).map(cell).collect();
        let counts = (1..=100).map(|store| (StoreId(store), 200 - store as usize)).collect();
        let replicas = vec![ReplicaDescriptor { store_id: 100, ..Default::default() }];
        let range = RangeDescriptor { replicas, ..Default::default() };
        let stores = |kinds: &Kinds<'_>| -> Vec<u64> {
            kinds.candidates(&range, 1, |_| true).iter().map(|cell| cell.store.0).collect()
        };

        let mut kinds = Kinds::new(&cells, &counts);
        assert_eq!(stores(&kinds), [98, 99, 100]);
        kinds.recount(StoreId(7), 193, 0);
        assert_eq!(stores(&kinds), [7, 98, 100]);
    }
}
