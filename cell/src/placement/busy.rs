//! Combines a cell's CPU share and its queueing into the one figure by which placement compares cells.

use super::leases::BUSY_PERCENT;
use kv::{CellDescriptor, StoreId};
use std::collections::BTreeMap;

/// How busy each cell is, from 0 to 100.
///
/// Queueing makes a cell busy only if another cell of its region is on a machine with idle processors. Otherwise the requests would queue
/// wherever they went, as they do when all cells share one overloaded machine. Queueing below the busy threshold counts too, or a cell
/// near a limit that it cannot see would look idle and attract the other leases.
pub fn busy_percents<'c>(cells: impl Iterator<Item = &'c CellDescriptor>) -> BTreeMap<StoreId, u32> {
    let cells: Vec<&CellDescriptor> = cells.collect();
    let could_be_relieved = |cell: &CellDescriptor| {
        let mut others =
            cells.iter().filter(|other| other.store_id != cell.store_id && other.region == cell.region);
        others.any(|other| other.load.as_ref().is_none_or(|load| !load.is_machine_full))
    };
    let by_queueing = |cell: &CellDescriptor| match &cell.load {
        Some(load) if load.queue_percent() > cell.cpu_percent && could_be_relieved(cell) => {
            load.queue_percent()
        }
        _ => 0,
    };
    cells.iter().map(|cell| (StoreId(cell.store_id), cell.cpu_percent.max(by_queueing(cell)))).collect()
}

/// Whether a loaded cell is known not to compete with other cells for its processors.
///
/// Requests that queue on a machine with idle processors show a limit that the cell cannot see. Cells within one process report no CPU share.
pub(super) fn has_separate_cpu(cell: &CellDescriptor) -> bool {
    let Some(load) = cell.load.as_ref().filter(|_| cell.cpu_percent > 0) else { return false };
    load.has_own_cpu || (load.cpu_queue_percent >= BUSY_PERCENT && !load.is_machine_full)
}
