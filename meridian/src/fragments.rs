//! Carries fragments as reading tasks: from the query at the gateway to the query threads of a cell.

use crate::queries::Queries;
use catalog::DatabaseDescriptor;
use exec::{BoxError, Engine, ExecContext, ExecError, FragmentSender};
use futures::TryStreamExt;
use futures::future::BoxFuture;
use kv::Bytes;
use planner::distribute::{self, Fragment, Gateway, RESULT_BYTES_MAX, Site};
use planner::wire::fragment as wire;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tables::SqlError;
use tables::query::QueryContext;
use tokio_util::task::AbortOnDropHandle;
use txn::{Findings, NoFindings, ReadingTask, TaskReader, Transaction, TxnError};

/// The folder of a store to which its fragments spill.
pub const SPILL_FOLDER: &str = "fragments";

/// Sends the fragments of one query.
pub struct Sender {
    txn: Transaction,
    database: Arc<DatabaseDescriptor>,
    has_given_up: AtomicBool,
}

impl Sender {
    /// `None`: the query has no fragments.
    pub fn of(query: &QueryContext, txn: &Transaction) -> Option<Arc<dyn FragmentSender>> {
        let database = query.catalog.snapshot.database_by_id(query.catalog.database_id)?;
        let is_wanted = !database.regions.is_empty() && !txn.reads_the_past() && distribute::is_wanted(&query.eval);
        is_wanted.then(|| Arc::new(Sender { txn: txn.clone(), database: database.clone(), has_given_up: false.into() }) as _)
    }
}

impl FragmentSender for Sender {
    fn gateway(&self) -> Option<Gateway<'_>> {
        (!self.has_given_up.load(Relaxed)).then(|| Gateway { region: self.txn.gateway_region(), database: &self.database })
    }

    fn send(&self, site: &Site, code: Vec<u8>) -> BoxFuture<'static, Result<Option<Vec<u8>>, BoxError>> {
        let (txn, task) = (self.txn.clone(), ReadingTask { domicile: site.domicile, work: code.into(), spans: site.spans.clone() });
        let sent: BoxFuture<'static, _> = Box::pin(async move {
            let found = txn.read_by_task(task).await.map_err(SqlError::from)?;
            Ok(found.map(|found| found.bytes.into()))
        });
        // Operators stop polling at any time, and a read that is under way holds up its transaction's refresh.
        Box::pin(txn::driven(sent))
    }

    fn give_up(&self) {
        self.has_given_up.store(true, Relaxed);
    }
}

impl TaskReader for Queries {
    fn read(&self, txn: Transaction, work: Bytes) -> BoxFuture<'_, Result<Findings, NoFindings>> {
        Box::pin(async move {
            let fragment = wire::decode(&work).filter(|fragment| fragment.region == txn.gateway_region());
            let fragment = fragment.ok_or(NoFindings::Failed)?;
            let context = self.context_of_fragment(&fragment, txn);

            let _stop = context.cancel.clone().drop_guard();
            let threads = crate::queries::threads().map_err(|_| NoFindings::Failed)?;
            AbortOnDropHandle::new(threads.spawn(run(fragment, context))).await.unwrap_or(Err(NoFindings::Failed))
        })
    }
}

async fn run(fragment: Fragment, context: ExecContext) -> Result<Findings, NoFindings> {
    let plan = Arc::new(fragment.to_plan());
    let mut batches = Engine::run(&plan, &fragment.rel, context).await.map_err(no_findings)?;

    let (mut result, mut rows) = (Vec::new(), 0);
    while let Some(batch) = batches.try_next().await.map_err(no_findings)? {
        for row in batch {
            wire::put_row(&mut result, &row);
            if result.len() > RESULT_BYTES_MAX {
                return Err(NoFindings::Failed);
            }
            rows += 1;
        }
    }
    Ok(Findings { bytes: result.into(), rows })
}

/// The error itself is not logged: it may show values of rows.
fn no_findings(error: ExecError) -> NoFindings {
    let ExecError::Source(source) = error else { return NoFindings::Failed };
    match source.downcast_ref::<SqlError>().and_then(|error| error.0.txn.as_ref()) {
        Some(TxnError::Restart { retry_at, .. }) => NoFindings::Restart(*retry_at),
        _ => NoFindings::Failed,
    }
}
