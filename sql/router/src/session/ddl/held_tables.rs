//! Held tables: while a transaction works with the rows of a table that it has altered, other writers wait.
//!
//! Such a transaction commits at the present, so any row that another wrote meanwhile would spoil what it has read.

use crate::session::Session;
use planner::{Plan, PlanKind};
use schema::Use;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::{CatalogSnapshot, Object};

impl Session {
    /// Holds the altered tables whose rows a plan reads.
    ///
    /// # Errors
    /// 55P03, 40P01, 40001; as `refuse_half_altered`.
    pub(crate) async fn hold_altered(&mut self, plan: &Plan, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        self.refuse_half_altered(plan, snapshot)?;

        let only_extended = match &plan.kind {
            PlanKind::Insert(insert) if insert.on_conflict.is_none() && plan.steps.is_empty() => {
                Some(insert.table.id)
            }
            PlanKind::CopyFrom(copy) => Some(copy.table.id),
            _ => None,
        };
        let read = plan.versions.iter().map(|(id, _)| *id).filter(|id| Some(*id) != only_extended);
        self.hold_altered_among(read.collect(), snapshot).await
    }

    /// As `hold_altered`, for the tables with these ids.
    pub(crate) async fn hold_altered_among(
        &mut self,
        mut ids: Vec<u32>,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        ids.retain(|id| self.txn.schema.must_hold(*id, snapshot));
        if ids.is_empty() {
            return Ok(());
        }

        // The statement's text may hold values of rows, which the job's row must not.
        let names: Vec<String> =
            ids.iter().filter_map(|id| snapshot.table(*id)).map(|t| t.descriptor.name.clone()).collect();
        let description = format!("hold the writers of {}", names.join(", "));
        let (txn, session) =
            (self.transaction(), self.ddl_session(&self.shared.catalog(), &description.into()));
        self.services.catalog.hold_tables(&txn, &mut self.txn.schema, &session, &ids).await?;

        // The snapshot must include the rows of the writers that the hold has waited for.
        self.txn.reading.altered_at = self.services.db.clock().now().to_timestamp().max(txn.read_ts());
        Ok(())
    }

    /// Waits for the transaction that holds a table which a statement writes. A transaction that has written there before goes on,
    /// since the holder waits for it.
    ///
    /// # Errors
    /// After a wait 40001, which asks for another attempt by the new catalog; 55P03, 40P01.
    pub(crate) async fn wait_for_holders(
        &mut self,
        uses: &[Use],
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        for used in uses {
            let Some(job_id) = holder(used, snapshot).filter(|_| !self.txn.uses.held().contains(used)) else {
                continue;
            };

            let (txn, waiter) = (self.transaction(), self.waiter());
            if let Some(lease) = self.services.catalog.lease() {
                let wait = schema::wait_for_holder(lease, &txn, used.id, job_id);
                Box::pin(waiter.within_lock_timeout(wait)).await?;
            }
            return Err(stale(&txn));
        }
        Ok(())
    }
}

/// How often a statement within another one is planned anew, before the client's statement runs again.
pub(crate) const STALE_PLANS_MAX: u32 = 20;

/// Asks for another attempt, by a newer catalog. Holding a table makes one, too.
pub(crate) fn stale(txn: &txn::Transaction) -> SqlError {
    let mut error = SqlError::from(txn.retry("the schema has changed").by_schema_change());
    error.0.is_stale = true;
    error
}

/// The job that holds the table back, if the use writes to one.
pub(crate) fn holder(used: &Use, snapshot: &CatalogSnapshot) -> Option<u64> {
    match &snapshot.loaded(used.id)?.object {
        Object::Table(table) if *used == Use::write(used.id) => table.holder(),
        _ => None,
    }
}
