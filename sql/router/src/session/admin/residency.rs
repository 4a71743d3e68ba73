//! `meridian_residency_report`. It shows what is committed, whatever transaction calls it.

use crate::backends::ask;
use crate::server::Services;
use crate::session::shared::SessionShared;
use catalog::Feature;
use catalog::rights::Need;
use datum::{Datum, DatumError};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::Lack;

const REPORTS: Feature = Feature::Of0_9("residency reports");

impl SessionShared {
    /// Evaluation cannot wait, so a statement's first call for a database asks the session for `make_residency_report`.
    pub(crate) fn residency_report(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        // It shows all cells and the traffic of all databases, and makes every cell read its disk.
        let catalog = self.catalog();
        if catalog.may(Need::Monitor).is_err() {
            let text = "must be a member of pg_monitor to make a residency report";
            return Err(DatumError::InsufficientPrivilege(text.to_owned()));
        }

        let database_id = match args.first().and_then(Datum::as_str) {
            Some(name) => {
                catalog
                    .snapshot
                    .database(name)
                    .ok_or_else(|| DatumError::UndefinedDatabase(name.to_owned()))?
                    .0
            }
            None => catalog.database_id,
        };
        let made = self.others.lock().reports.get(&database_id).cloned();
        made.map(Datum::Json).ok_or(DatumError::ReportWanted(database_id))
    }
}

/// Makes the report that the running statement wants.
///
/// # Errors
/// 55000 while an upgrade is not finished. Otherwise as `ResidencyReports::report`.
pub(crate) async fn make_residency_report(
    services: &Arc<Services>,
    shared: &SessionShared,
    database_id: u32,
) -> SqlResult<()> {
    let Some(reports) = &services.options.residency else {
        return Err(SqlError::unsupported("this router makes no residency reports"));
    };

    let mut catalog = services.catalog.refresh().await?;
    catalog.cluster_version.require(REPORTS)?;
    if let Some(cache) = services.catalog.cache() {
        catalog = cache.provide(&[Lack::Database(database_id)]).await?;
    }

    let others = ask::traffic_counters(services).await;
    let report = reports.report(&catalog, database_id, others).await?;
    shared.others.lock().reports.insert(database_id, report.into());
    Ok(())
}
