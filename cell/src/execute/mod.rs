//! The life of a batch at the leaseholder: check, latch, evaluate, replicate, answer.
//!
//! ```text
//! validate -> latches -> lease, range -> evaluate --conflict--> let go of latches, wait for the lock, again
//!                                          |
//!                  reads into the timestamp cache
//!                                          |---- no writes: the lease still covers -> reply
//!                                          |---- writes: propose, hold latches until applied -> lock table -> reply
//! ```
//! Reads enter the timestamp cache before their latches go; writes are moved above it before they are evaluated.

pub mod replica;
pub mod validate;
mod invariants;
mod local_limit;
mod passage;
mod timestamps;
mod passing;
mod stored_locks;
mod released;
mod wait;
mod skipped;
mod waiting_updates;
mod parked;
mod piggyback;
mod replicate;
mod attempt;
mod update;
mod replaced;
mod follower;
mod refresh;

use crate::concurrency::{Concurrency, Pusher, latches::LatchGuard};
pub use crate::faults::Faults;
use attempt::{Again, Outcome};
pub(crate) use follower::asks_only;
use kv::{
    BatchReply, BatchRequest, KvError, Reply, Request, StoreId, TxnId,
    error::{Message, WriteTooOld},
    reply::DoneReply,
    reshape::{Order, Reshape},
};
use passage::Passage;
pub use replica::{Applied, Proposal, ProposeError, RangeReplica};
use runtime::Clock;
use std::sync::{Arc, atomic::AtomicU64};
use tokio::time::{Instant, sleep_until};

/// Evaluations of one batch at most, waits included: each conflict, moved timestamp and lost lease costs one.
const ATTEMPTS_MAX: usize = 1_000;

/// Serves the batches of one range on one store.
pub struct Executor {
    replica: Arc<dyn RangeReplica>,
    concurrency: Arc<Concurrency>,
    clock: Arc<Clock>,
    pusher: Arc<dyn Pusher>,
    faults: Arc<Faults>,
    ahead: local_limit::Ahead,
    /// Numbers the batches by arrival: their order in the queues of locks.
    arrivals: AtomicU64,
    /// Held while the holders of skipped locks are asked for their fate.
    asking_skipped: Arc<tokio::sync::Mutex<()>>,
    /// Runs the programs of updates, which are declined without it.
    programs: std::sync::OnceLock<Arc<dyn kv::program::ProgramRunner>>,
    waiting_updates: waiting_updates::WaitingUpdates,
    parked: parked::Parked,
}

impl Executor {
    /// `concurrency` is the one that the replica was given.
    pub fn new(
        replica: Arc<dyn RangeReplica>,
        concurrency: Arc<Concurrency>,
        clock: Arc<Clock>,
        pusher: Arc<dyn Pusher>,
        faults: Arc<Faults>,
    ) -> Arc<Executor> {
        Arc::new(Executor {
            replica,
            concurrency,
            clock,
            pusher,
            faults,
            ahead: local_limit::Ahead::default(),
            arrivals: AtomicU64::new(1),
            asking_skipped: Arc::default(),
            programs: Default::default(),
            waiting_updates: Default::default(),
            parked: Default::default(),
        })
    }

    /// Serves a batch. Cancelling it is safe: what has been proposed goes on by itself.
    ///
    /// # Errors
    /// By `KvError::kind`. `Ambiguous` only if a write was proposed and its fate is not known within the time.
    pub async fn execute(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        validate::validate(&batch)?;
        self.clock
            .update(batch.header.now)
            .map_err(|e| KvError::NotServing(Message::new(format!("refused a batch: {e}"))))?;
        if batch.header.locks_again {
            self.concurrency.on_claim();
        }

        if batch.iter().all(|r| matches!(r, Request::Refresh(_))) {
            return Box::pin(self.refresh_in_steps(batch)).await;
        }
        if batch.update().is_some() {
            return runtime::boxed(|| self.serve_update(batch)).await;
        }
        self.serve(batch).await
    }

    /// Everything that waits is boxed, so that the future of a plain read stays small.
    async fn serve(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let mut passage = self.passage(batch)?;
        if let [only] = &passage.batch.requests[..]
            && let Some(request) = only.request.as_ref().filter(|request| request.is_admin())
        {
            return Box::pin(self.administer(&passage, request)).await;
        }
        if passage.batch.header.follower_read
            && let Some(from) = passage.batch.changes().map(|changes| changes.from)
        {
            return self.closed_changes(&mut passage, from);
        }
        if passage.batch.header.follower_read
            && let Some(reply) = self.serve_without_lease(&passage)
        {
            return reply;
        }

        if self.may_park(&passage) {
            Box::pin(self.park(&passage.batch)).await;
        }
        self.skip_replaced_intents(&mut passage);
        for _ in 0..ATTEMPTS_MAX {
            let guard = self.latch(&passage).await?;
            let reply = match self.attempt(&mut passage, guard)? {
                Outcome::Reply(reply) => reply,
                Outcome::Replicate(effect) => runtime::boxed(|| self.replicate(&passage, effect)).await?,
                Outcome::Again(again) => {
                    Box::pin(self.prepare_attempt(&mut passage, again)).await?;
                    continue;
                }
            };

            if let Some(key) = passage.too_old.take() {
                return Err(KvError::WriteTooOld(WriteTooOld { key, actual: passage.read_ts.prev() }));
            }
            if passage.batch.iter().any(|r| matches!(r, Request::Ingest(_))) {
                // It wrote below what is closed. Who is told of it may let others read it, who must find it everywhere.
                Box::pin(self.clock.reach(self.concurrency.tracker().closed())).await;
            }
            return Ok(reply);
        }
        Err(KvError::Overloaded(Message::new(format!("gave up after {ATTEMPTS_MAX} attempts"))))
    }

    /// Waits for what the last attempt lacked.
    async fn prepare_attempt(&self, passage: &mut Passage, again: Again) -> Result<(), KvError> {
        let deadline = passage.deadline;
        match again {
            Again::Moved => Ok(()),
            Again::AskSkipped(skipped) => {
                passage.has_asked_skipped = true;
                self.until(deadline, "the holders of skipped rows", self.note_ended(&skipped)).await
            }
            Again::AskHolder { conflict, error } => {
                if self.has_ended(passage, &conflict).await {
                    Ok(())
                } else {
                    Err(*error)
                }
            }
            Again::Later(at) => self.until(deadline, "the time of a value", self.clock.reach(at)).await,
            Again::NotBefore(at) => {
                self.until(deadline, "locks of a former leaseholder", sleep_until(at)).await
            }
            Again::NeedLease => self
                .until(deadline, "its lease", self.replica.acquire_lease(passage.covers()))
                .await?
                .map(drop),
            Again::Conflict { conflicts, want } => self.wait_for_locks(passage, conflicts, want).await,
        }
    }

    /// Waits for `work`, up to the batch's deadline.
    async fn until<T>(
        &self,
        deadline: Option<Instant>,
        what: &str,
        work: impl Future<Output = T>,
    ) -> Result<T, KvError> {
        match deadline {
            None => Ok(work.await),
            Some(at) => tokio::time::timeout_at(at, work)
                .await
                .map_err(|_| KvError::DeadlineExceeded(Message::new(format!("the range waited for {what}")))),
        }
    }

    async fn latch(&self, passage: &Passage) -> Result<LatchGuard, KvError> {
        let range = self.replica.descriptor();
        let spans = passage.batch.iter().filter_map(|r| validate::latch(r, &range));
        let spans = spans.chain(released::latch_against_splits(&passage.batch));
        let entered = self.concurrency.latches().enter(spans);
        let entered = entered.or_else(|queued| queued.pass_writes_above(self.ignores_writes_above(passage)));
        let queued = match entered {
            Ok(guard) => return Ok(guard),
            Err(queued) => queued,
        };

        let _wait = runtime::watch::begin(runtime::watch::Kind::Latch, range.id());
        let _span = runtime::trace::span("latch wait");
        Box::pin(self.until(passage.deadline, "latches", queued.granted())).await
    }

    async fn administer(&self, passage: &Passage, request: &Request) -> Result<BatchReply, KvError> {
        let _guard = self.latch(passage).await?;
        let range = self.replica.descriptor();
        validate::check_range(&passage.batch, &range)?;
        let now = self.clock.now().to_timestamp();
        let lease = match self.replica.check_lease(now) {
            Ok(lease) => lease,
            Err(_) => self.until(passage.deadline, "its lease", self.replica.acquire_lease(now)).await??,
        };
        match request {
            Request::AdminSplit(r) => self.replica.admin_split(&lease, &r.key).await?,
            Request::Reshape(Reshape { key, order: Some(Order::Cut(until)) }) => {
                self.replica.cut_until(&lease, key, *until).await?
            }
            Request::AdminTransferLease(r) => self.replica.transfer_lease(StoreId(r.target_store)).await?,
            Request::AdminChangeReplicas(r) => self.replica.change_replicas(&lease, r).await?,
            Request::AdminWish(r) => self.replica.wish(&lease, r).await?,
            other => return Err(KvError::bug(format!("not an admin request: {:?}", other.span()))),
        }
        let done = Reply::Done(DoneReply::default());
        Ok(self.reply(passage, vec![done.into()], passage.write_ts, Some(&lease)))
    }

    /// The id under which a lock's holder is shown to others.
    fn id_bytes(id: TxnId) -> kv::Bytes {
        kv::Bytes::copy_from_slice(&id.0)
    }
}
