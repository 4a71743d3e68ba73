//! Chooses between the row operators of the compiled executor and DataFusion, for a query that both can run.

use crate::metrics::Metrics;
use parking_lot::Mutex;
use runtime::attended;
use std::pin::pin;
use tables::SessionCatalog;
use tables::compiled::Compiled;
use tables::compiled::operators::SmallQuery;
use tables::error::SqlResult;
use tables::query::{QueryContext, RowBatch};
use txn::Transaction;

/// The decision to begin a query in the session's task.
#[derive(Clone, Copy)]
pub(crate) struct SmallRun<'p> {
    query: &'p SmallQuery,
    rows_max: usize,
}

impl<'p> SmallRun<'p> {
    /// Returns `None` if the query goes straight to DataFusion. `region` is the router's.
    pub fn choose(
        compiled: &'p Compiled,
        catalog: &SessionCatalog,
        region: &str,
        rows_max: usize,
    ) -> Option<SmallRun<'p>> {
        let query = compiled.small.as_deref().filter(|query| query.may_fit(rows_max))?;
        let database = catalog.snapshot.database_by_id(catalog.database_id)?;
        query.is_local(database, region).then_some(SmallRun { query, rows_max })
    }

    /// Returns all rows, or `None` if DataFusion must run the query. The `notices` of its functions are then taken back.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub async fn rows(
        self,
        context: &QueryContext,
        txn: &Transaction,
        notices: &Mutex<Vec<String>>,
        metrics: &Metrics,
    ) -> SqlResult<Option<RowBatch>> {
        let earlier_notices = notices.lock().len();
        let rows = attended(pin!(self.query.run(context, txn, self.rows_max))).await?;
        if rows.is_none() {
            notices.lock().truncate(earlier_notices);
            metrics.statements.with_label_values(&["select", "datafusion"]).inc();
        }
        Ok(rows)
    }
}
