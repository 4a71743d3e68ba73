//! The end of a transaction.
//!
//! ```text
//! nothing written           locks are let go, nothing is decided
//! all writes buffered       one batch (`one_batch`), or one round over several ranges (`staged`); if a range refuses, two phases follow
//! one domicile              flush, refresh reads to the write timestamp, EndTxn(Committed) at /D/txn/id
//! several                   the same, with EndTxn(Delegated) at each /D/txn/id, then EndTxn(Committed) at /system/txn/id
//! ```
//! The caller hears of the commit when the deciding record is there, or is certain to follow (`unanimous`); intents are resolved afterwards.

use crate::{
    TxnError,
    coordinator::{Coordinator, REFRESHES_MAX},
    counts::{CommitProtocol, FlushCause},
    settle::Decision,
    state::{Phase, State},
};
use futures::future::BoxFuture;
use kv::{
    DomicileId, Header, KvError, Reply, Request, Span, Timestamp, TxnStatus,
    error::{ErrorKind, Message, TxnRetry},
    key,
    reply::TxnReply,
    request::{EndTxn, WaitPolicy},
    transaction::HEARTBEAT_EXPIRY_MS,
};
use kv_client::resolve::Ended;
use std::sync::{Arc, atomic::Ordering};
use tokio::time::{Duration, Instant};

/// A transaction that is older makes sure of its records before it decides.
const UNRECORDED_AGE_MAX_MS: u64 = HEARTBEAT_EXPIRY_MS / 2;

/// Decisions that readers may overtake before a weakly isolated commit or a schema change moves ahead of them, and how far it moves at most.
const OVERTAKEN_DECISIONS_MAX: usize = 3;
const LEAD_MAX: Duration = Duration::from_secs(1);

/// A commit whose refreshes take longer is likely to be overtaken each time, so it locks its scans if it may.
const SLOW_REFRESH: Duration = Duration::from_secs(1);

/// How a transaction committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommitInfo {
    pub commit_ts: Timestamp,
    pub one_phase: bool,
    /// Domiciles with writes.
    pub domiciles: usize,
}

impl State {
    /// Notes the buffered writes as intents, if they are the last locks that the commit takes. Returns the domiciles whose records can
    /// be delegated then: none if one domicile decides for itself.
    fn note_last_intents(&mut self) -> Vec<DomicileId> {
        let may_lock_more = self.buffer.is_packed()
            || self.counter.is_some()
            || self.dated.is_some()
            || !self.required.is_empty()
            || self.weak.as_ref().is_some_and(|weak| weak.has_proofs());
        if may_lock_more || self.buffer.is_empty() || self.usable().is_err() {
            return Vec::new();
        }

        for write in self.buffer.writes() {
            self.footprint.lock(Span::point(write.key.clone()), true);
        }
        let deciding = self.footprint.deciding_domicile();
        self.footprint.written().filter(|domicile| *domicile != deciding).collect()
    }
}

impl Coordinator {
    /// Ends the transaction, whatever the outcome: after an error it is rolled back (or, if `Ambiguous`, left to its record).
    pub fn commit(self: &Arc<Self>) -> BoxFuture<'_, Result<CommitInfo, TxnError>> {
        runtime::boxed(move || {
            runtime::trace::span("commit").run(async move {
                match self.try_commit().await {
                    Ok(info) => {
                        self.await_acknowledgement(info.commit_ts).await;
                        self.await_release().await;
                        Ok(info)
                    }
                    Err(error) => {
                        self.rollback().await;
                        Err(error)
                    }
                }
            })
        })
    }
    pub fn rollback(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(ended) = self.abandon() {
                self.clean_up(ended).await;
                self.await_release().await;
            }
        })
    }

    /// Prepares the commit, and then uses the cheapest protocol that its writes allow.
    async fn try_commit(self: &Arc<Self>) -> Result<CommitInfo, TxnError> {
        assert!(!self.state.lock().tasks.is_leaf(), "only the coordinator commits");

        // 1. Finish the last statement's checks. They read and lock, which adds to the proofs of step 3.
        self.check_absences().await?;
        assert!(self.state.lock().absences.is_empty(), "no statement writes during the commit");
        self.state.lock().seal_logs(self.id, &self.services.clock);

        // 2. Move a transaction with dated rows to the present first, so that step 3 proves its reads up to there.
        self.begin_dating();

        // 3. Below SERIALIZABLE, turn the proofs into reads that every protocol validates. If they are too many, this flushes.
        if self.state.lock().weak.is_some() {
            Box::pin(self.prepare_weak_commit()).await?;
        }

        // 4. Add the commit's own writes. The date comes after step 3, which may push the write timestamp. The counter comes last,
        //    so that the transaction waits for no row while it holds the counter.
        let dated_until = self.write_dated().await?;
        self.buffer_number().await?;
        self.find_carriers();
        let last_write = self.state.lock().sequences.last();

        // 5. Secure the locks. Only now is it known whether intents exist, and which locked rows are written. Storing can wait, so
        //    the records' liveness is confirmed after it. A commit in one batch asks no record, and must stay below all three limits.
        let has_deferred_locks = self.state.lock().stored.storing.is_some();
        let promised_until =
            if has_deferred_locks { Box::pin(self.store_before_commit()).await? } else { None };
        let alive_until = self.confirm_stored_locks().await?;
        let limit = [dated_until, promised_until, alive_until].into_iter().flatten().min();

        // 6. Try the protocols that need no separate decision.
        let (nothing_written, all_buffered, below) = {
            let state = self.state.lock();
            state.usable()?;
            assert_eq!(state.sequences.last(), last_write, "the locks were secured for the final writes");
            assert!(
                promised_until.is_none() || state.stored.is_committing,
                "no reminder stores a lock during the commit"
            );
            let buffered = !state.buffer.is_empty();
            let intents = state.footprint.has_intents();
            (!buffered && !intents, buffered && !intents, state.read_below)
        };
        if nothing_written {
            return self.commit_reads(below).await;
        }
        if all_buffered {
            let committed = match limit {
                None => self.commit_in_one_batch().await?,
                Some(limit) => runtime::boxed(|| self.commit_in_one_batch_below(limit)).await?,
            };
            if let Some(info) = committed {
                return Ok(info);
            }
        }

        // 7. Two phases may outlast the limits, so all locks are stored and their records join the decision. That determines the
        //    deciding domicile, which the delegations need. Required keys that did not travel with a batch are checked last.
        Box::pin(self.store_all_deferred_locks()).await?;
        self.state.lock().footprint.decide_stored_locks();
        let delegated = Box::pin(self.flush_and_delegate()).await?;
        self.check_required().await?;
        assert!(self.state.lock().buffer.is_empty(), "all writes are intents before the decision");
        self.commit_in_two_phases(&delegated).await
    }

    /// Lays the last intents. If nothing can add a lock afterwards, the local records are delegated in the same round trip; returns
    /// those that are. A delegated record only lists the keys and says who decides, so it may come before its intents.
    async fn flush_and_delegate(self: &Arc<Self>) -> Result<Vec<DomicileId>, TxnError> {
        let local =
            if self.allows_fast_writes() { self.state.lock().note_last_intents() } else { Vec::new() };
        if local.is_empty() {
            return self.flush(FlushCause::Commit).await.map(|()| Vec::new());
        }

        self.start_heartbeat();
        self.ensure_records().await?;
        let delegations = local.iter().map(|domicile| self.delegate(*domicile));
        let (delegating, proving) =
            (futures::future::join_all(delegations), Box::pin(self.prove_deferred_reads_early()));
        let (flushed, records, ()) =
            futures::future::join3(self.flush(FlushCause::Commit), delegating, proving).await;
        flushed?;

        // A delegation that has failed is sent again before the decision, which then deals with its error.
        let mut delegated = Vec::new();
        for (domicile, record) in local.into_iter().zip(records) {
            if let Ok(record) = record {
                self.state.lock().write_ts.forward(record.write_ts);
                delegated.push(domicile);
            }
        }
        Ok(delegated)
    }

    /// Proves the deferred reads up to the read timestamp, which spares the decision a round trip unless the writes are pushed. What
    /// fails here is tried again before the decision, which then deals with the error.
    async fn prove_deferred_reads_early(&self) {
        let (reads, at) = {
            let state = self.state.lock();
            (state.deferred_refreshes().collect::<Vec<_>>(), state.read_ts)
        };
        if matches!(self.are_unchanged(&reads, at).await, Ok(true)) {
            // A commit defers no further reads.
            for read in &mut self.state.lock().deferred {
                read.at.forward(at);
            }
        }
    }

    /// Ends a transaction that has written nothing. It must have read below `below`, unless that is zero.
    async fn commit_reads(self: &Arc<Self>, below: Timestamp) -> Result<CommitInfo, TxnError> {
        self.check_required().await?;
        if self.state.lock().has_unproved_reads() {
            Box::pin(self.refresh_to_write_ts()).await?;
        }

        let read_ts = self.state.lock().read_ts;
        self.rollback().await; // lets go of locks; reads at one timestamp need no decision

        // But they may have looked in the wrong place. Whoever chooses the time answers for that.
        if self.options.start.is_none() && !below.is_zero() && read_ts >= below {
            let text = format!("it has read at {read_ts}, and the limit is {below}");
            return Err(KvError::CommitTooLate(Message::new(text)).into());
        }
        Ok(CommitInfo { commit_ts: read_ts, one_phase: false, domiciles: 0 })
    }

    async fn commit_in_two_phases(
        self: &Arc<Self>,
        delegated: &[DomicileId],
    ) -> Result<CommitInfo, TxnError> {
        self.ensure_records().await?;
        let began = Instant::now();
        let (is_weak, may_hold_scans) = {
            let state = self.state.lock();
            (state.weak.is_some(), state.stored.may_hold_scans)
        };
        for round in 0..REFRESHES_MAX {
            if round > 0 {
                Box::pin(self.ask_streams_to_wait(round)).await;
            }
            if (is_weak || may_hold_scans) && round >= OVERTAKEN_DECISIONS_MAX {
                self.move_ahead_of_readers(began.elapsed());
            }
            if is_weak {
                Box::pin(self.prove_before_decision()).await?;
            } else {
                self.refresh_to_write_ts().await?;
                if may_hold_scans && began.elapsed() > SLOW_REFRESH {
                    Box::pin(self.hold_scans()).await?;
                    // These locks cover whole indexes, so a commit takes them only once it has been overtaken.
                    if round > 0 {
                        Box::pin(self.hold_task_reads()).await?;
                    }
                }
            }
            if self.is_outdated() {
                Box::pin(self.date_anew()).await?;
                continue;
            }
            self.await_deadline_extensions().await;
            match self.decide(delegated).await {
                Ok(info) => return Ok(info),
                Err(error) => {
                    self.undecided(&error);
                    if error.kind() == ErrorKind::Ambiguous {
                        self.state.lock().phase = Phase::Ended;
                    }
                    self.react(error).await?;
                }
            }
        }
        Err(self.too_many_refreshes())
    }

    /// A change stream pushes several times a second, which no long validation survives. Heartbeats therefore mark the record of an
    /// overtaken commit. The mark came with the same release as unanimous commits.
    async fn ask_streams_to_wait(&self, round: usize) {
        if self.services.unanimous_commits.load(Ordering::Relaxed) {
            self.state.lock().is_overtaken = true;
            // Short rounds could all fail before the next regular heartbeat.
            if round == REFRESHES_MAX / 2 {
                self.beat().await;
            }
        }
    }

    /// Gives an overloaded process time to renew the leases that have expired before the commit timestamp.
    async fn await_deadline_extensions(&self) {
        let (overdue, commit_ts) = {
            let state = self.state.lock();
            let overdue = state.commit_deadlines.iter().filter(|deadline| deadline.get() <= state.write_ts);
            (overdue.cloned().collect::<Vec<_>>(), state.write_ts)
        };
        for deadline in overdue {
            Box::pin(deadline.await_extension(commit_ts)).await;
        }
    }

    /// Readers that meet an intent push its record above their uncertainty limit, and a steady stream of them does so between every
    /// proof and its decision. A commit that is ahead by more than a round is not overtaken. Its acknowledgement waits for that time.
    fn move_ahead_of_readers(&self, lead: Duration) {
        let clock = &self.services.clock;
        let ahead = clock.uncertainty_limit(clock.now()).add_ns(lead.min(LEAD_MAX).as_nanos() as u64);
        self.state.lock().write_ts.forward(ahead);
    }

    pub async fn refresh_to_write_ts(&self) -> Result<(), TxnError> {
        let write_ts = self.state.lock().write_ts;
        let reason = "the writes were pushed above the reads".to_owned();
        self.refresh_to(write_ts, KvError::TxnRetry(TxnRetry::new(write_ts, reason))).await
    }
    /// A young transaction may decide without a record; of an older one a recoverer may have thought that it is dead, so
    /// it must have a live record first.
    pub async fn ensure_records(&self) -> Result<(), TxnError> {
        let age_ns = self.services.clock.now().wall_ns.saturating_sub(self.start_ts.wall_ns);
        let has_all = {
            let state = self.state.lock();
            state.footprint.record_domiciles().iter().all(|d| state.footprint.has_record(*d))
        };
        if !has_all && age_ns / 1_000_000 > UNRECORDED_AGE_MAX_MS {
            self.beat().await;
            self.state.lock().usable()?;
        }
        Ok(())
    }
    /// Local records first, unless they are `delegated` already, then the deciding one.
    async fn decide(&self, delegated: &[DomicileId]) -> Result<CommitInfo, KvError> {
        let (deciding, local) = {
            let state = self.state.lock();
            let deciding = state.footprint.deciding_domicile();
            (deciding, state.footprint.written().filter(|d| *d != deciding).collect::<Vec<_>>())
        };
        let delegations = local.iter().filter(|d| !delegated.contains(d)).map(|d| self.delegate(*d));
        let mut pushed = Timestamp::ZERO;
        for result in futures::future::join_all(delegations).await {
            pushed.forward(result?.write_ts);
        }
        let late = {
            let state = &mut *self.state.lock();
            state.write_ts.forward(pushed);
            state.write_ts > state.read_ts
        };
        if late {
            let retry_at = self.state.lock().write_ts;
            let reason = "a local record was pushed".to_owned();
            return Err(KvError::TxnRetry(TxnRetry::new(retry_at, reason)));
        }

        let sent_at = self.services.clock.now().to_timestamp();
        self.state.lock().begin_decision(Decision::Record { domicile: deciding, first_key: None, sent_at });
        let domiciles: Vec<u32> = local.iter().map(|d| d.0).collect();
        let proposed = self.state.lock().begin_proposal(&domiciles);
        let record = match proposed {
            Some(commit_ts) => runtime::boxed(|| self.propose(commit_ts, &domiciles)).await?,
            None => {
                let record = self.end(deciding, TxnStatus::Committed, &domiciles).await?;
                self.check_verdict_age()?;
                record
            }
        };
        if record.txn_status() != TxnStatus::Committed {
            return Err(KvError::bug(format!("EndTxn was answered by status {:?}", record.txn_status())));
        }
        Ok(self.finish_commit(&record, deciding).await)
    }

    /// Notes that the transaction has committed, and has all that it has left cleaned up.
    pub async fn finish_commit(&self, record: &TxnReply, deciding: DomicileId) -> CommitInfo {
        let (ended, count) = self.ended(record, deciding);
        let info = self.decided(record, count, CommitProtocol::of_record(record));
        self.clean_up(ended).await;
        info
    }

    pub async fn end(
        &self,
        domicile: DomicileId,
        status: TxnStatus,
        domiciles: &[u32],
    ) -> Result<TxnReply, KvError> {
        let (header, request) = {
            let state = &mut *self.state.lock();
            state.footprint.end_sent = true;
            let timeout_ms = state.timeout_ms().unwrap_or(1);
            let mut header = Header {
                timeout_ms,
                ..self.header_without_deadline(state, state.sequences.last(), WaitPolicy::Block)
            };
            if let Some(txn) = &mut header.txn {
                txn.has_record = state.footprint.has_record(domicile);
            }
            let locks = state.footprint.domiciles.get(&domicile).map(|f| f.locks.to_vec());
            let request = EndTxn {
                record_key: key::txn_record(domicile, self.id),
                status: status as i32,
                commit_below: state.commit_limit().unwrap_or_default(),
                lock_spans: locks.unwrap_or_default(),
                domiciles: domiciles.to_vec(),
                one_phase: false,
            };
            (header, request)
        };
        let reply = self.send(header, vec![Request::EndTxn(request)]).await?;
        self.state.lock().footprint.set_record(domicile);
        match reply.replies.into_iter().next().and_then(|r| r.reply) {
            Some(Reply::Txn(record)) => Ok(record),
            _ => Err(KvError::Ambiguous(Message::new("EndTxn was not answered by a record"))),
        }
    }
    /// The decision has failed for certain: the transaction can still be rolled back.
    pub fn undecided(&self, error: &KvError) {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Deciding) {
            state.phase = Phase::Active;
        }
        if error.kind() != ErrorKind::Ambiguous {
            state.decision = None;
        }
        if error.kind() == ErrorKind::AbortTxn {
            state.mark_aborted(error);
        }
    }
    pub fn decided(&self, record: &TxnReply, domiciles: usize, protocol: CommitProtocol) -> CommitInfo {
        self.services.counts.count_commit(protocol);
        let mut state = self.state.lock();
        assert!(state.committed.is_none(), "a transaction commits once");
        state.phase = Phase::Ended;
        state.buffer.clear();
        state.write_ts.forward(record.write_ts);
        state.decision = None;
        *state.committed.insert(CommitInfo {
            commit_ts: record.write_ts,
            one_phase: record.one_phase,
            domiciles,
        })
    }
    /// What is to be cleaned up after a commit, and how many domiciles were written.
    fn ended(&self, record: &TxnReply, deciding: DomicileId) -> (Ended, usize) {
        let several = !record.domiciles.is_empty();
        let state = &mut *self.state.lock();
        let footprint = std::mem::take(&mut state.footprint);
        let count = footprint.domiciles.values().filter(|d| d.has_intents).count();
        let domiciles = footprint
            .domiciles
            .iter()
            .map(|(d, f)| (*d, f.locks.to_vec(), f.has_record && !(several && *d == deciding)))
            .collect();
        let ended = Ended {
            id: self.id,
            status: TxnStatus::Committed,
            commit_ts: record.write_ts,
            epoch: record.epoch,
            ignored: state.sequences.ignored().to_vec(),
            domiciles,
            deciding: several.then(|| key::txn_record(deciding, self.id)),
            keep_records: false,
            txn: state.proto(self.id, self.start_ts, state.sequences.last()),
            heartbeat: self.heartbeat_gate.clone(),
        };
        (ended, count)
    }
}
