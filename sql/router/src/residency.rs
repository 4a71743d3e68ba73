//! The seam by which `meridian_residency_report` gets its report. The binary knows the cells and the report's form.

use async_trait::async_trait;
use bytes::Bytes;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

/// What the other routers have counted of the traffic between regions.
pub struct OtherRouters {
    /// Each as its `ResidencyReports::counters` has given it.
    pub counters: Vec<Bytes>,
    /// Routers, and cells at which some may listen, that have not answered.
    pub silent: usize,
}

#[async_trait]
pub trait ResidencyReports: Send + Sync {
    /// What this process has counted, for the report of another router.
    fn counters(&self) -> Bytes;

    /// The report as JSON. `catalog` has all of the database.
    ///
    /// # Errors
    /// The database is gone, or the system domicile does not answer. A cell that does not answer is no error.
    async fn report(
        &self,
        catalog: &CatalogSnapshot,
        database_id: u32,
        others: OtherRouters,
    ) -> SqlResult<String>;
}
