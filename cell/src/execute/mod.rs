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
mod wait;
mod skipped;
mod refresh;

pub use crate::faults::Faults;
use crate::{
    concurrency::{
        Concurrency, Pusher,
        latches::LatchGuard,
        lock_table::{Asker, LockTable, Place},
        tracker::Tracked,
    },
    evaluate::{
        self, Evaluation, Input, LockChange, Mode, Stop,
        end_txn::{Earlier, commit_of, earlier_commit, ended_by, refused_commit},
    },
    mvcc::{Holder, TxnView},
    seam::StateReader,
};
use kv::{
    BatchReply, BatchRequest, KvError, Lease, Reply, Request, StoreId, Timestamp, TxnId,
    error::{BelowCollection, Message, WriteTooOld},
    mvcc::LockStrength,
    reply::{DoneReply, ReplyUnion},
};
pub use replica::{Applied, Proposal, ProposeError, RangeReplica};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep_until};
use txn::Clock;

/// Evaluations of one batch at most, waits included: each conflict, moved timestamp and lost lease costs one.
const ATTEMPTS_MAX: usize = 1_000;
/// How often a locking read moves just above a newer row before it moves to the present.
const MOVES_EXACT_MAX: usize = 2;

/// Serves the batches of one range on one store.
pub struct Executor {
    replica: Arc<dyn RangeReplica>,
    concurrency: Arc<Concurrency>,
    clock: Arc<Clock>,
    pusher: Arc<dyn Pusher>,
    faults: Arc<Faults>,
    /// Numbers the batches by arrival: their order in the queues of locks.
    arrivals: AtomicU64,
    /// Held while the holders of skipped locks are asked for their fate.
    asking_skipped: Arc<tokio::sync::Mutex<()>>,
}

/// A batch on its way: what changes from one attempt to the next.
struct Passage {
    batch: BatchRequest,
    txn: Option<TxnView>,
    asker: Asker,
    read_ts: Timestamp,
    write_ts: Timestamp,
    uncertainty_limit: Timestamp,
    mode: Mode,
    can_forward: bool,
    is_write: bool,
    deadline: Option<Instant>,
    /// Places in the queues of locks, kept until the batch is done.
    places: Vec<Place>,
    /// The key at which a locking read has met a newer version. It takes its locks all the same, and fails afterwards: it would
    /// otherwise lose its turn while its sender refreshes, and a distant sender would lose it every time.
    too_old: Option<kv::Key>,
    /// Whether the holders of the intents that it skips have been asked for their fate.
    has_asked_skipped: bool,
    /// How often newer rows have moved a locking read.
    moves: usize,
}

impl Passage {
    /// Whether the batch only reads, and asks for new locks.
    fn is_locking_read(&self) -> bool {
        self.txn.is_some() && !self.batch.header.locks_again && self.batch.iter().all(takes_lock)
    }

    /// The greatest timestamp that the lease must cover.
    fn covers(&self) -> Timestamp {
        self.read_ts.max(self.uncertainty_limit)
    }
    fn forward(&mut self, at: Timestamp) {
        self.read_ts.forward(at);
        self.write_ts.forward(at);
    }
}

/// How an attempt ended if not with a reply or an error.
enum Again {
    /// The timestamps were moved.
    Moved,
    /// Ask for the lease first.
    NeedLease,
    /// A value of the future is in the way.
    Later(Timestamp),
    /// Others may have had the locks from a former leaseholder.
    NotBefore(Instant),
    /// These locks would be skipped: ask first whether their holders have ended.
    AskSkipped(Vec<crate::mvcc::Conflict>),
    Conflict {
        conflicts: Vec<crate::mvcc::Conflict>,
        want: crate::concurrency::lock_table::Want,
    },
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
            arrivals: AtomicU64::new(1),
            asking_skipped: Arc::default(),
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
        if batch.iter().all(|r| matches!(r, Request::Refresh(_))) {
            return Box::pin(self.refresh_in_steps(batch)).await;
        }
        self.serve(batch).await
    }

    async fn serve(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let mut passage = self.passage(batch)?;
        if let [only] = &passage.batch.requests[..]
            && let Some(request) = only.request.clone().filter(Request::is_admin)
        {
            return self.administer(&passage, request).await;
        }
        if passage.batch.header.follower_read && asks_only(&passage.batch) {
            validate::check_range(&passage.batch, &self.replica.descriptor())?;
            let evaluated = self.evaluate(&passage, None);
            return evaluated.map(|e| self.reply(&passage, e.replies, e.write_ts, None)).map_err(stopped);
        }
        if passage.batch.header.follower_read {
            let reply = self.follower_read(&passage);
            self.replica.note_past_read(reply.is_some());
            if let Some(reply) = reply {
                return reply;
            }
        }
        for _ in 0..ATTEMPTS_MAX {
            match self.attempt(&mut passage).await? {
                Ok(reply) => {
                    if let Some(key) = passage.too_old.take() {
                        return Err(KvError::WriteTooOld(WriteTooOld {
                            key,
                            actual: passage.read_ts.prev(),
                        }));
                    }
                    if passage.batch.iter().any(|r| matches!(r, Request::Ingest(_))) {
                        // It wrote below what is closed. Who is told of it may let others read it, who must find it everywhere.
                        self.clock.reach(self.concurrency.tracker().closed()).await;
                    }
                    return Ok(reply);
                }
                Err(Again::Moved) => {}
                Err(Again::AskSkipped(skipped)) => {
                    passage.has_asked_skipped = true;
                    self.until(passage.deadline, "the holders of skipped rows", self.note_ended(&skipped))
                        .await?;
                }
                Err(Again::Later(at)) => {
                    self.until(passage.deadline, "the time of a value", self.clock.reach(at)).await?;
                }
                Err(Again::NotBefore(at)) => {
                    self.until(passage.deadline, "locks of a former leaseholder", sleep_until(at)).await?;
                }
                Err(Again::NeedLease) => {
                    let covers = passage.covers();
                    self.until(passage.deadline, "its lease", self.replica.acquire_lease(covers)).await??;
                }
                Err(Again::Conflict { conflicts, want }) => {
                    self.wait_for_locks(&mut passage, conflicts, want).await?;
                }
            }
        }
        Err(KvError::Overloaded(Message::new(format!("gave up after {ATTEMPTS_MAX} attempts"))))
    }

    fn passage(&self, batch: BatchRequest) -> Result<Passage, KvError> {
        let header = &batch.header;
        let txn =
            header.txn.as_ref().map(TxnView::new).transpose().map_err(|e| KvError::invalid(e.to_string()))?;
        let deadline =
            (header.timeout_ms > 0).then(|| Instant::now() + Duration::from_millis(header.timeout_ms));
        let asker = Asker {
            sequence: self.arrivals.fetch_add(1, Ordering::Relaxed),
            txn: txn.as_ref().map(|t| t.id),
        };
        let (read_ts, write_ts, uncertainty_limit, can_forward) = match &header.txn {
            Some(t) => (t.read_ts, t.write_ts, t.uncertainty_limit, header.can_forward_read_ts),
            // The timestamp is this leaseholder's to choose. A clock that ran ahead may have written above it.
            None if header.timestamp.is_zero() => {
                let now = self.clock.now();
                (now.to_timestamp(), now.to_timestamp(), self.clock.uncertainty_limit(now), true)
            }
            None => (header.timestamp, header.timestamp, header.uncertainty_limit, batch.is_write()),
        };
        let mode = if txn.is_none() || commit_of(&batch).is_some() { Mode::Version } else { Mode::Intent };
        let is_write = batch.is_write();
        let mut passage = Passage {
            txn,
            asker,
            read_ts,
            write_ts,
            uncertainty_limit,
            mode,
            can_forward,
            is_write,
            deadline,
            places: Vec::new(),
            too_old: None,
            moves: 0,
            has_asked_skipped: batch.header.locks_again,
            batch,
        };
        if mode == Mode::Version && can_forward {
            passage.read_ts = passage.write_ts;
        }
        Ok(passage)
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
        let _wait = txn::watch::begin(txn::watch::Kind::Latch, range.id());
        self.until(passage.deadline, "latches", self.concurrency.latches().acquire(spans)).await
    }

    /// One evaluation under latches.
    async fn attempt(&self, passage: &mut Passage) -> Result<Result<BatchReply, Again>, KvError> {
        let guard = self.latch(passage).await?;
        let lease = match self.replica.check_lease(passage.covers()) {
            Ok(lease) => Some(lease),
            Err(_) if self.faults.read_without_lease() && !passage.is_write => None,
            Err(_) => return Ok(Err(Again::NeedLease)),
        };
        let range = self.replica.descriptor();
        validate::check_range(&passage.batch, &range)?;
        self.check_collected(passage)?;
        if passage.batch.iter().any(takes_lock)
            && let Some(at) = self.locks_from(passage)?
        {
            return Ok(Err(Again::NotBefore(at)));
        }
        let tracked = match self.begin_writes(passage) {
            Ok(tracked) => tracked,
            Err(at) => return self.refuse_commit(passage, at).map(Ok),
        };
        match self.evaluate(passage, lease.as_deref()) {
            // A newer version or a served read has moved the writes: nothing read before speaks against moving the reads
            // along, and the transaction is spared a refresh.
            Ok(evaluation) if Self::may_follow_writes(passage, &evaluation) => {
                passage.forward(evaluation.write_ts);
                Ok(Err(Again::Moved))
            }
            Ok(evaluation)
                if !passage.has_asked_skipped && evaluation.skipped.iter().any(skipped::is_intent) =>
            {
                Ok(Err(Again::AskSkipped(evaluation.skipped)))
            }
            Ok(evaluation) => {
                self.note_reads(&evaluation.reads, passage);
                self.note_presences(&evaluation.presences, passage);
                self.free_abandoned(&evaluation.skipped);
                self.finish(passage, lease, guard, tracked, evaluation)
                    .await
                    .map(|r| r.map_err(|()| Again::NeedLease))
            }
            Err(Stop::Conflict { conflicts, want }) => Ok(Err(Again::Conflict { conflicts, want })),
            Err(Stop::Forward(at)) => {
                if passage.is_locking_read() {
                    // One move passes all that was written so far; a move for each newer row would scan again and again.
                    passage.moves += 1;
                    if passage.moves > MOVES_EXACT_MAX {
                        passage.forward(self.clock.now().to_timestamp());
                    }
                }
                passage.forward(at);
                Ok(Err(Again::Moved))
            }
            Err(Stop::Later(at)) => Ok(Err(Again::Later(at))),
            Err(Stop::NotOnePhase(at)) => self.refuse_commit(passage, at).map(Ok),
            Err(Stop::Failed { error: KvError::WriteTooOld(newer), .. }) if passage.is_locking_read() => {
                passage.forward(newer.actual.next());
                (passage.too_old, passage.can_forward) = (Some(newer.key), true);
                Ok(Err(Again::Moved))
            }
            Err(Stop::Failed { error, reads }) => {
                self.note_reads(&reads, passage);
                if self.still_holds(passage, lease.as_deref()) {
                    Err(error)
                } else {
                    Ok(Err(Again::NeedLease))
                }
            }
        }
    }

    /// When the locks of a batch may be granted, if not now.
    ///
    /// # Errors
    /// They are to be taken again for a transaction that has ended here: a message that was overtaken by the commit.
    fn locks_from(&self, passage: &Passage) -> Result<Option<Instant>, KvError> {
        if !passage.batch.header.locks_again {
            return Ok(self.concurrency.locks_from());
        }
        match passage.asker.txn.filter(|id| self.concurrency.locks().finished(*id).is_some()) {
            Some(id) => Err(KvError::invalid(format!("transaction {id} has ended and needs no locks"))),
            None => Ok(None),
        }
    }

    /// Nothing may look at versions of a time from which some are gone.
    fn check_collected(&self, passage: &Passage) -> Result<(), KvError> {
        let looks = |request: &Request| match request {
            // What a transaction has read must be compared with all that came after.
            Request::Refresh(r) => Some(r.from.min(passage.read_ts)),
            // A transaction that is too old must be able to end, and what it has left to be resolved.
            Request::EndTxn(_)
            | Request::HeartbeatTxn(_)
            | Request::PushTxn(_)
            | Request::ResolveIntent(_)
            | Request::RemoveTxnRecord(_)
            | Request::RegisterWait(_)
            | Request::RangeInfo(_)
            | Request::LookupRange(_)
            | Request::Collect(_) => None,
            _ => Some(passage.read_ts),
        };
        let Some(read_ts) = passage.batch.iter().filter_map(looks).min() else { return Ok(()) };
        let threshold = self.replica.collected_below();
        if read_ts < threshold {
            return Err(KvError::BelowCollection(BelowCollection { read_ts, threshold }));
        }
        Ok(())
    }

    /// Moves the write timestamp above what has been read and what is closed. `Err`: where a one-phase commit would have
    /// to lie, which must not move.
    fn begin_writes(&self, passage: &mut Passage) -> Result<Option<Tracked>, Timestamp> {
        if !passage.is_write {
            return Ok(None);
        }
        let mut at = self.above_presences(passage);
        if !self.faults.write_below_timestamp_cache() {
            let timestamps = self.concurrency.timestamps().lock();
            for request in passage.batch.iter() {
                let key = match request {
                    Request::Put(r) => &r.key,
                    Request::Delete(r) => &r.key,
                    Request::ConditionalPut(r) => &r.key,
                    Request::Increment(r) => &r.key,
                    _ => continue,
                };
                if self.faults.write_below_own_read()
                    && passage.asker.txn.is_some_and(|id| timestamps.lookup(key).txn == Some(id))
                {
                    continue;
                }
                at = timestamps.forward_write(key, at, passage.asker.txn);
            }
        }
        let tracked = self.concurrency.tracker().begin(at, self.replica.closes_soon());
        // Records and resolved intents lie where they lie; only writes of rows are moved above the closed timestamp.
        if !self.faults.write_below_closed() {
            at = tracked.timestamp();
        }
        if at > passage.write_ts && Self::writes_rows(&passage.batch) {
            match passage.mode {
                Mode::Version if !passage.can_forward => return Err(at),
                Mode::Version => passage.forward(at),
                Mode::Intent => passage.write_ts = at,
            }
        } else if passage.mode == Mode::Version && passage.write_ts > passage.read_ts && !passage.can_forward
        {
            return Err(passage.write_ts);
        }
        Ok(Some(tracked))
    }

    /// The write timestamp, moved above the presence reads of the keys that the batch deletes.
    fn above_presences(&self, passage: &Passage) -> Timestamp {
        if self.faults.delete_below_presence() {
            return passage.write_ts;
        }
        let presences = self.concurrency.presences().lock();
        passage.batch.iter().fold(passage.write_ts, |at, request| match request {
            Request::Delete(r) => presences.forward_write(&r.key, at, passage.asker.txn),
            _ => at,
        })
    }

    fn may_follow_writes(passage: &Passage, evaluation: &Evaluation) -> bool {
        passage.can_forward
            && passage.mode == Mode::Intent
            && evaluation.write_ts > passage.read_ts
            && Self::writes_rows(&passage.batch)
    }
    fn writes_rows(batch: &BatchRequest) -> bool {
        batch.iter().any(|r| {
            matches!(
                r,
                Request::Put(_) | Request::Delete(_) | Request::ConditionalPut(_) | Request::Increment(_)
            )
        })
    }

    /// What an evaluation is given, over `reader`. `lease`: under which it runs, if any.
    fn with_input<R>(
        &self,
        passage: &Passage,
        reader: &dyn StateReader,
        lease: Option<&Lease>,
        f: impl FnOnce(&Input<'_>) -> R,
    ) -> R {
        f(&Input {
            reader,
            header: &passage.batch.header,
            txn: passage.txn.as_ref(),
            read_ts: passage.read_ts,
            write_ts: passage.write_ts,
            uncertainty_limit: passage.uncertainty_limit,
            mode: passage.mode,
            can_forward: passage.can_forward && lease.is_some(),
            now: self.clock.now().to_timestamp(),
            lease_start: lease.map_or(Timestamp::ZERO, |l| l.start),
            locks: self.concurrency.locks(),
            asker: passage.asker,
            waits: self.concurrency.waits(),
            faults: &self.faults,
            info: &|| self.replica.range_info(),
        })
    }
    fn evaluate(&self, passage: &Passage, lease: Option<&Lease>) -> Result<Evaluation, Stop> {
        self.with_input(passage, self.replica.reader(), lease, |input| {
            if passage.mode == Mode::Version
                && let Some(end) = commit_of(&passage.batch)
            {
                match earlier_commit(input, &passage.batch, end)? {
                    Earlier::Nothing => {}
                    Earlier::Committed(replies, write_ts) => {
                        let locks = passage.asker.txn.map(|id| ended_by(&passage.batch, &replies, id));
                        let locks = locks.unwrap_or_default();
                        return Ok(Evaluation { replies, write_ts, locks, ..Default::default() });
                    }
                    Earlier::Forbidden => return Err(Stop::NotOnePhase(passage.write_ts)),
                }
            }
            evaluate::evaluate(input, &passage.batch)
        })
    }

    /// Nothing is done; but the batch may be the repetition of one that was.
    fn refuse_commit(&self, passage: &Passage, at: Timestamp) -> Result<BatchReply, KvError> {
        let epoch = passage.txn.as_ref().map_or(0, |t| t.epoch);
        let mut replies = refused_commit(&passage.batch, at, epoch);
        let mut write_ts = at;
        if let Some(end) = commit_of(&passage.batch) {
            let earlier = self.with_input(passage, self.replica.reader(), None, |input| {
                earlier_commit(input, &passage.batch, end)
            });
            match earlier {
                Ok(Earlier::Committed(repeated, at)) => {
                    if let Some(id) = passage.asker.txn {
                        let ended = ended_by(&passage.batch, &repeated, id);
                        apply_locks(self.concurrency.locks(), &ended, passage.txn.as_ref());
                    }
                    (replies, write_ts) = (repeated, at);
                }
                Err(Stop::Failed { error, .. }) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(self.reply(passage, replies, write_ts, None))
    }

    fn note_reads(&self, reads: &[kv::Span], passage: &Passage) {
        if !reads.is_empty() {
            let mut timestamps = self.concurrency.timestamps().lock();
            for span in reads {
                timestamps.add(span, passage.read_ts, passage.asker.txn);
            }
        }
    }

    fn note_presences(&self, spans: &[kv::Span], passage: &Passage) {
        if !spans.is_empty() {
            let mut presences = self.concurrency.presences().lock();
            for span in spans {
                presences.add(span, passage.read_ts, passage.asker.txn);
            }
        }
    }

    /// Whether the lease is still the one that was checked before the evaluation: only then was what it found served under it.
    fn still_holds(&self, passage: &Passage, lease: Option<&Lease>) -> bool {
        let Some(lease) = lease else { return true };
        self.replica.check_lease(passage.covers()).map(|l| l.sequence) == Ok(lease.sequence)
            || !passage.is_write && self.faults.read_without_lease()
    }

    /// Replicates the effect, if there is any, and answers. `Err(())`: the lease was lost meanwhile, nothing was done.
    async fn finish(
        &self,
        passage: &Passage,
        lease: Option<Arc<Lease>>,
        guard: LatchGuard,
        tracked: Option<Tracked>,
        evaluation: Evaluation,
    ) -> Result<Result<BatchReply, ()>, KvError> {
        let Evaluation { writes, bytes_delta, replies, write_ts, locks, adds_data, collect_below, .. } =
            evaluation;
        if writes.is_empty() {
            apply_locks(self.concurrency.locks(), &locks, passage.txn.as_ref());
            drop(guard);
            if !self.still_holds(passage, lease.as_deref()) {
                return Ok(Err(()));
            }
            return Ok(Ok(self.reply(passage, replies, write_ts, lease.as_deref())));
        }
        let Some(lease) = lease else { return Err(KvError::bug("a write without a lease")) };
        match self.replica.admit_write() {
            Err(KvError::StoreFull(_)) if !adds_data => {}
            other => other?,
        }
        if adds_data {
            self.replica.admit_rows()?;
        }

        let rows_at =
            (Self::writes_rows(&passage.batch) && !self.faults.write_below_closed()).then_some(write_ts);
        invariants::above_closed(&*self.replica, &lease, rows_at)
            .map_err(|why| self.replica.assertion_failed(why))?;

        // A task of its own: the latches are held until the fate is known, whatever becomes of the caller.
        let (replica, concurrency) = (self.replica.clone(), self.concurrency.clone());
        let txn = passage.txn.clone();
        let under = lease.clone();
        let proposing = tokio::spawn(async move {
            let fate = replica.propose(&under, Proposal { writes, bytes_delta, collect_below }).await;
            if fate.is_ok() {
                apply_locks(concurrency.locks(), &locks, txn.as_ref());
                if let Err(why) = invariants::above_closed(&*replica, &under, rows_at) {
                    replica.assertion_failed(why);
                }
            }
            drop(tracked);
            drop(guard);
            fate
        });
        let fate = match passage.deadline {
            None => proposing.await,
            Some(at) => match tokio::time::timeout_at(at, proposing).await {
                Ok(fate) => fate,
                Err(_) => {
                    return Err(KvError::Ambiguous(Message::new(
                        "the deadline passed before the write was applied",
                    )));
                }
            },
        };
        match fate {
            Ok(Ok(_)) => Ok(Ok(self.reply(passage, replies, write_ts, Some(&lease)))),
            Ok(Err(e)) => Err(e.into()),
            Err(e) => {
                if e.is_panic() {
                    self.replica.assertion_failed(e.to_string());
                }
                Err(KvError::Ambiguous(Message::new(format!("the proposal's task ended: {e}"))))
            }
        }
    }

    fn reply(
        &self,
        passage: &Passage,
        replies: Vec<ReplyUnion>,
        write_ts: Timestamp,
        lease: Option<&Lease>,
    ) -> BatchReply {
        let range = self.replica.descriptor();
        let stale = passage.batch.header.range_generation < range.generation;
        BatchReply {
            replies,
            txn: passage.batch.header.txn.clone().map(|mut t| {
                t.read_ts.forward(passage.read_ts);
                t.write_ts.forward(write_ts.max(passage.read_ts));
                t
            }),
            now: self.clock.now(),
            range: stale.then(|| (*range).clone()),
            lease: lease.filter(|_| stale).cloned(),
            timestamp: passage.read_ts,
        }
    }

    /// A read below the closed timestamp, without lease or latches; `None`: it must go to the leaseholder.
    fn follower_read(&self, passage: &Passage) -> Option<Result<BatchReply, KvError>> {
        if passage.is_write
            || passage.covers() > self.replica.closed()
            || passage.batch.header.timestamp.is_zero() && passage.txn.is_none()
            // Own intents may not have come here yet.
            || passage.txn.as_ref().is_some_and(|t| t.sequence > 0)
            || !passage.batch.iter().all(Request::suits_followers)
        {
            return None;
        }
        let snapshot = self.replica.snapshot()?;
        // Both after it was taken: what is missing in it was announced before, and a range that was cut since does not say
        // what is closed in the part that it lost.
        if validate::check_range(&passage.batch, &self.replica.descriptor()).is_err() {
            return None;
        }
        if let Err(error) = self.check_collected(passage) {
            return Some(Err(error));
        }
        let evaluated =
            self.with_input(passage, &*snapshot, None, |input| evaluate::evaluate(input, &passage.batch));
        match evaluated {
            Ok(evaluation) if !evaluation.skipped.is_empty() => None,
            Ok(evaluation) => Some(Ok(self.reply(passage, evaluation.replies, evaluation.write_ts, None))),
            // A refresh may have failed by an intent that the leaseholder has resolved already.
            Err(Stop::Failed { error: KvError::TxnRetry(_), .. }) => None,
            Err(Stop::Failed { error, .. }) => Some(Err(error)),
            // An intent below the closed timestamp: the leaseholder knows what to do about it.
            Err(_) => None,
        }
    }

    async fn administer(&self, passage: &Passage, request: Request) -> Result<BatchReply, KvError> {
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
            Request::AdminTransferLease(r) => self.replica.transfer_lease(StoreId(r.target_store)).await?,
            Request::AdminChangeReplicas(r) => self.replica.change_replicas(&lease, &r).await?,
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

/// Whether a batch asks for nothing but what this replica knows of ranges.
pub(crate) fn asks_only(batch: &BatchRequest) -> bool {
    batch.iter().all(|r| matches!(r, Request::RangeInfo(_) | Request::LookupRange(_)))
}
fn stopped(stop: Stop) -> KvError {
    match stop {
        Stop::Failed { error, .. } => error,
        _ => KvError::bug("a look at the range met a lock"),
    }
}

/// Whether a request takes an unreplicated lock, or must wait for those of others.
fn takes_lock(request: &Request) -> bool {
    match request {
        Request::Get(r) => r.lock != LockStrength::None as i32,
        Request::Scan(r) => r.lock != LockStrength::None as i32,
        Request::Presence(_) => request.is_write(),
        Request::Ingest(_) => true,
        _ => false,
    }
}

/// Tells the lock table what the batch of `txn` has done.
fn apply_locks(locks: &LockTable, changes: &[LockChange], txn: Option<&TxnView>) {
    let holder = |timestamp, strength, replicated| {
        txn.map(|t| Holder { txn_id: t.id, start_ts: t.start_ts, timestamp, strength, replicated })
    };
    for change in changes {
        match change {
            LockChange::Locked(key, strength) => {
                if let Some(holder) = holder(Timestamp::ZERO, *strength, false) {
                    locks.acquired(key, holder);
                }
            }
            LockChange::Intent(key, at, strength) => {
                if let Some(holder) = holder(*at, *strength, true) {
                    locks.acquired(key, holder);
                }
            }
            LockChange::Released(span, id) => locks.release_span(span, *id),
            LockChange::Unlocked(span, id) => locks.unlock_span(span, *id),
            LockChange::Moved(key, id, at) => locks.moved(key, *id, *at),
            LockChange::Finished(id, record) => locks.note_finished(*id, record),
        }
    }
}
