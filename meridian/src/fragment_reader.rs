//! Runs in a cell, on the threads of queries, the fragments that gateways of other regions send.

use crate::queries::Queries;
use exec::{Engine, ExecContext, ExecError};
use futures::TryStreamExt;
use futures::future::BoxFuture;
use kv::Bytes;
use planner::distribute::{Fragment, RESULT_BYTES_MAX};
use planner::wire::fragment as wire;
use std::sync::Arc;
use tables::SqlError;
use tokio_util::task::AbortOnDropHandle;
use txn::{Findings, NoFindings, TaskReader, Transaction, TxnError};

impl TaskReader for Queries {
    fn read(&self, txn: Transaction, work: Bytes) -> BoxFuture<'_, Result<Findings, NoFindings>> {
        Box::pin(async move {
            let fragment = wire::decode(&work).filter(|fragment| fragment.region == txn.gateway_region());
            let fragment = fragment.ok_or(NoFindings::Failed)?;
            let context = self.context_of_fragment(&fragment, txn);

            let _stop = context.cancel.clone().drop_guard();
            let threads = crate::queries::threads().map_err(|_| NoFindings::Failed)?;
            AbortOnDropHandle::new(threads.spawn(run(fragment, context)))
                .await
                .unwrap_or(Err(NoFindings::Failed))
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
