//! How a writer waits for the transaction that holds its table.

use crate::lease::Lease;
use crate::rows::locks::Lock;
use futures::future::BoxFuture;
use kv::{Span, mvcc::LockStrength};
use std::time::Duration;
use tables::error::SqlResult;
use txn::{LockRequest, Transaction};

/// How often a writer reads the catalog although no change was announced.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Waits until this router's catalog shows the table without the hold of a job.
///
/// # Errors
/// 55P03, 40P01, 40001.
pub fn wait_for_holder<'a>(
    lease: &'a Lease,
    txn: &'a Transaction,
    table_id: u32,
    job_id: u64,
) -> BoxFuture<'a, SqlResult<()>> {
    Box::pin(async move {
        let released = async {
            let mut versions = lease.cache.versions();
            loop {
                let table = lease.cache.with_objects(&[table_id]).await?.table(table_id);
                if table.is_none_or(|table| table.descriptor.holder() != Some(job_id)) {
                    return Ok(());
                }
                tokio::time::timeout(LOOK_EVERY, versions.changed()).await.ok();
            }
        };

        // Only the descriptor counts, since a lock can be lost. The queue of the holder's lock shows the wait and finds deadlocks.
        let start = txn.savepoint();
        let queued = async {
            let span = Span::point(Lock::Change(table_id).key());
            txn.allow_weak_locks();
            txn.lock_all(
                vec![LockRequest { span, strength: LockStrength::Share, is_read: false }],
                kv::request::WaitPolicy::Block,
            )
            .await?;
            txn.rollback_to(start)
        };
        let waited = tokio::select! {
            biased;
            Err(error) = queued => Err(error.into()),
            released = released => released,
        };

        let freed = txn.rollback_to(start);
        txn.release(start);
        waited.and(freed.map_err(Into::into))
    })
}
