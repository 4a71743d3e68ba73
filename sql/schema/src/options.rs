//! What the process that runs a router gives to its catalog.

use async_trait::async_trait;
use catalog::moves::RangeCounts;
use kv::{DomicileDescriptor, DomicileId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::error::SqlResult;

/// Makes domiciles and their first ranges; wired by `meridian`.
#[async_trait]
pub trait DomicileMaker: Send + Sync {
    /// A new domicile as `wanted` says (its id is chosen here) with its first range, ready to be written.
    ///
    /// # Errors
    /// The cells cannot be reached, or there are not enough of them.
    async fn make(&self, wanted: DomicileDescriptor) -> SqlResult<DomicileId>;
    /// Fails as `make` would for lack of cells, and creates nothing.
    ///
    /// # Errors
    /// As `make`.
    async fn check_cells(&self, wanted: &DomicileDescriptor) -> SqlResult<()>;
    /// What there is to live in.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn premises(&self) -> SqlResult<Premises>;
    /// Whether each copy of a domicile's ranges lies in a region that it permits, and none comes or goes now.
    ///
    /// # Errors
    /// One of the ranges does not answer.
    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool>;
    /// Tells the cells that these domiciles now hide their keys from other regions. Returns whether all have answered.
    async fn announce_restriction(&self, domiciles: &[DomicileId]) -> bool;
    /// Counts the ranges of a domicile, and those whose replicas meet its border and survival goal.
    ///
    /// # Errors
    /// One of the ranges does not answer.
    async fn count_settled(&self, domicile: DomicileId) -> SqlResult<RangeCounts>;
    /// Whether the catalog still lacks voters that the placement driver will give it for the goals of the databases.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn is_catalog_growing(&self) -> SqlResult<bool>;
    /// The regions among these of which no cell answers now. Heartbeats would tell only after seconds.
    async fn missing_regions(&self, among: &[String]) -> Vec<String>;
}

/// The cluster as far as databases depend on it.
#[derive(Clone, Debug, Default)]
pub struct Premises {
    /// Regions with cells.
    pub regions: BTreeSet<String>,
    /// The number of cells that keep rows in each zone, by region and zone.
    pub zones: BTreeMap<(String, String), usize>,
    /// Voters of a range that survives the failure of a zone.
    pub voters: u32,
}

impl Premises {
    /// Of the cells that may get new ranges.
    pub fn of(cells: Vec<kv::CellDescriptor>, voters: u32) -> Premises {
        let mut premises = Premises { voters, ..Default::default() };
        for cell in cells {
            premises.regions.insert(cell.region.clone());
            *premises.zones.entry((cell.region, cell.zone)).or_default() += usize::from(!cell.is_witness);
        }
        premises
    }

    /// The number of cells in a region that are not witnesses.
    pub fn full_cells(&self, region: &str) -> usize {
        self.zones.iter().filter(|((own, _), _)| own == region).map(|(_, cells)| cells).sum()
    }
}

#[derive(Clone, Debug)]
pub struct CatalogOptions {
    /// Unique among routers, random.
    pub router_id: u64,
    /// Where it stands: rows that may not leave another region are left to the routers there.
    pub region: String,
    /// How often a router in use asks whether the catalog moved.
    pub poll: Duration,
    /// A router that nobody used for so long gives up its lease, and asks nothing.
    pub idle_after: Duration,
    /// The rows of one page of a job's pass.
    pub page_rows: u64,
    /// The same for a pass that a cell runs. It sends no pages, and each wakes threads that serve statements.
    pub cell_page_rows: u64,
    /// A statement that is a transaction by itself needs no job for so many rows; 0: it always does.
    pub small_table_rows_max: u64,
    /// How long the rows of what was dropped stay.
    pub erase_after: Duration,
}

impl CatalogOptions {
    pub fn new(router_id: u64, region: String) -> Self {
        let (poll, idle_after) = (Duration::from_millis(500), Duration::from_secs(30));
        CatalogOptions {
            router_id,
            region,
            poll,
            idle_after,
            page_rows: 5_000,
            cell_page_rows: 10_000,
            small_table_rows_max: 1_000,
            erase_after: Duration::from_secs(60),
        }
    }
}
