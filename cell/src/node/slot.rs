//! A replica with its evaluator, and what the cell shows of it.

use super::Evaluate;
use crate::{execute::asks_only, load::timed, replica::Replica};
use kv::{
    BatchReply, BatchRequest, KvError, Lease, RangeDescriptor, ReplicaId, Request, StoreId, Timestamp,
    error::ErrorKind,
};
use runtime::background::Class;
use std::{sync::Arc, time::Duration};

#[derive(Clone)]
pub(crate) struct Slot {
    pub replica: Arc<Replica>,
    pub evaluator: Arc<dyn Evaluate>,
}

impl Slot {
    /// Evaluates a batch. A panic stops the replica.
    pub(super) async fn evaluate(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if !(batch.header.follower_read && (asks_only(&batch) || batch.changes().is_some())) {
            self.replica.note_need();
        }

        let counted = self.replica.load.begin(&batch);
        let (reply, busy) = if is_bulk(&batch) {
            Box::pin(self.evaluate_bulk(batch)).await?
        } else {
            self.replica.guarded(timed(self.evaluator.evaluate(batch))).await?
        };

        let is_astray = reply.as_ref().is_err_and(|error| error.kind() == ErrorKind::Reroute);
        if let Some(work) = counted.filter(|_| !is_astray) {
            self.replica.load.count(work, busy);
        }
        reply
    }

    /// Also says how long it has computed. A job's time does not count, because a job yields within its work.
    async fn evaluate_bulk(
        &self,
        batch: BatchRequest,
    ) -> Result<(Result<BatchReply, KvError>, Duration), KvError> {
        let (evaluator, is_job) = (self.evaluator.clone(), batch.header.is_background);
        let class = if is_job { Class::Background } else { Class::Long };

        let work = class.drive(async move { timed(evaluator.evaluate(batch)).await });
        let (reply, busy) = self.replica.guarded(work).await?;
        Ok((reply, if is_job { Duration::ZERO } else { busy }))
    }

    /// Evaluates a batch that may split the range.
    pub(super) async fn administer(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if let Some(key) = batch.requests.first().and_then(|r| r.request.as_ref()?.cut_key()) {
            self.replica.prepare_split(key).await?;
        }
        self.evaluate(batch).await
    }
}

/// Whether a batch computes for so long that it must not hold a thread that serves statements.
fn is_bulk(batch: &BatchRequest) -> bool {
    /// A look-up that misses the caches takes some tens of microseconds. The first blocks of a lookup join stay below this.
    const READS_IN_PLACE_MAX: usize = 160;
    /// Gets are cheaper than scans, because the cache of newest versions answers many.
    const GETS_IN_PLACE_MAX: usize = 512;

    batch.header.is_background
        || batch.iter().any(|r| matches!(r, Request::WriteBlock(_)))
        || batch.requests.len() > READS_IN_PLACE_MAX && batch.iter().all(Request::is_plain_scan)
        || batch.requests.len() > GETS_IN_PLACE_MAX && batch.iter().all(|r| matches!(r, Request::Get(_)))
}

/// One range as `Cell::ranges` shows it.
#[derive(Clone, Debug)]
pub struct RangeStatus {
    pub descriptor: Arc<RangeDescriptor>,
    pub replica_id: ReplicaId,
    pub lease: Arc<Lease>,
    /// This replica may use the lease now.
    pub leaseholder: bool,
    pub raft_leader_store: Option<StoreId>,
    pub raft_leader: bool,
    pub asleep: bool,
    pub bytes: u64,
    pub applied_index: u64,
    pub durable_index: u64,
    /// Everything at or below it is gone from the log.
    pub purged_index: u64,
    pub closed: Timestamp,
    /// Why the replica has stopped.
    pub fault: Option<String>,
}
