//! The leaseholder and the size of every range, from one question to each cell in place of one to each range.

use catalog::ClusterVersion;
use kv::report::ReplicaPosition;
use kv::{RangeDescriptor, StoreId};
use std::collections::{HashMap, HashSet};
use virtual_catalog::cluster::CellAnswer;

/// What the cells have said of a range.
#[derive(Debug, PartialEq, Eq)]
pub enum Told {
    /// `holder` has the lease now, or had it last.
    Lease { holder: StoreId, is_in_use: bool, bytes: u64 },
    /// None of its cells has answered.
    Unreachable,
    /// It has had no lease yet, has just been merged, or lies in cells of a release before 0.9.
    Nothing,
}

pub struct RangeHolders {
    /// By range and store.
    positions: HashMap<(u64, u64), ReplicaPosition>,
    silent_stores: HashSet<u64>,
}

impl RangeHolders {
    pub fn new(cells: Vec<CellAnswer>) -> RangeHolders {
        let (mut positions, mut silent_stores) = (HashMap::new(), HashSet::new());
        for (cell, report) in cells {
            if let Some(report) = report {
                positions.extend(report.positions.into_iter().map(|at| ((at.range_id, cell.store_id), at)));
            } else if ClusterVersion::parse(&cell.version) >= Some(ClusterVersion::V0_9) {
                silent_stores.insert(cell.store_id);
            }
        }
        RangeHolders { positions, silent_stores }
    }

    /// Goes by the leaseholder, or else by the replica that has come furthest.
    pub fn of(&self, range: &RangeDescriptor) -> Told {
        let stores =
            || range.replicas.iter().filter(|replica| !replica.is_witness).map(|replica| replica.store_id);
        let told = stores().filter_map(|store| self.positions.get(&(range.range_id, store)));
        match told.max_by_key(|at| (at.is_leaseholder, at.applied_index)) {
            Some(at) if at.lease_store != 0 => {
                Told::Lease { holder: StoreId(at.lease_store), is_in_use: at.is_leaseholder, bytes: at.bytes }
            }
            _ if stores().all(|store| self.silent_stores.contains(&store)) => Told::Unreachable,
            _ => Told::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::report::CellReport;
    use kv::{CellDescriptor, ReplicaDescriptor};

    fn cell(store_id: u64, version: &str, position: Option<ReplicaPosition>) -> CellAnswer {
        let report = position.map(|position| CellReport { positions: vec![position], ..Default::default() });
        (CellDescriptor { store_id, version: version.to_owned(), ..Default::default() }, report)
    }

    #[test]
    fn the_furthest_replica_counts_and_only_silent_cells_of_0_9_or_later_spare_the_question() {
        let replica = |store_id| ReplicaDescriptor { store_id, ..Default::default() };
        let range =
            RangeDescriptor { range_id: 7, replicas: vec![replica(1), replica(2)], ..Default::default() };
        let at = |applied_index, lease_store| {
            Some(ReplicaPosition {
                range_id: 7,
                applied_index,
                lease_store,
                bytes: applied_index,
                ..Default::default()
            })
        };
        let told = |cells: [CellAnswer; 2]| RangeHolders::new(cells.into()).of(&range);
        let own = control::registry::binary_version();

        let asleep = Told::Lease { holder: StoreId(2), is_in_use: false, bytes: 9 };
        assert_eq!(told([cell(1, own, at(5, 1)), cell(2, own, at(9, 2))]), asleep);
        assert_eq!(told([cell(1, own, at(1, 0)), cell(2, own, None)]), Told::Nothing);
        assert_eq!(told([cell(1, own, None), cell(2, "0.8.0", None)]), Told::Nothing);
        assert_eq!(told([cell(1, own, None), cell(2, own, None)]), Told::Unreachable);
        assert_eq!(told([cell(1, own, None), cell(2, "0.9.0", None)]), Told::Unreachable);
    }
}
