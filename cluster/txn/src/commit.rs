//! The end of a transaction.
//!
//! ```text
//! nothing written           locks are let go, nothing is decided
//! all writes buffered       the writes and EndTxn in one batch, whatever was locked before: one phase if one range holds
//!                           them, else the decision goes with the last of them (`route::commit`); if a range refuses, the
//!                           writes become intents and two phases follow. What was read goes along if others may have read
//!                           since: the range then moves reads and writes together. Keys that must have a value always go along
//! few, in several ranges    one round without a record (`staged`); if a range refuses, two phases follow
//! one domicile              flush, refresh reads to the write timestamp, EndTxn(Committed) at /D/txn/id
//! several                   the same, then EndTxn(Delegated) at each /D/txn/id, then EndTxn(Committed) at /system/txn/id
//! ```
//! The caller hears of the commit when the deciding record is there; intents are resolved afterwards.

use crate::{
    TxnError,
    buffer::BufferedWrite,
    coordinator::{Coordinator, Gate, REFRESHES_MAX},
    settle::Decision,
    state::{Phase, Requirement, State},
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
use std::{collections::BTreeMap, sync::Arc};

/// A transaction that is older makes sure of its records before it decides.
const UNRECORDED_AGE_MAX_MS: u64 = HEARTBEAT_EXPIRY_MS / 2;
/// Where others read all the time, somebody has read later than a transaction whose last read lies so far back: its writes will
/// be pushed above its reads. From a distant region that would be so again after each refresh.
const OVERTAKEN_NS: u64 = 20_000_000;
/// Commits in one batch that readers may overtake before the writes become intents, which keep their place.
const OVERTAKEN_MAX: usize = 3;
/// Spans that go with a commit.
const REFRESHED_MAX: usize = 64;

/// How a transaction committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommitInfo {
    pub commit_ts: Timestamp,
    pub one_phase: bool,
    /// Domiciles with writes.
    pub domiciles: usize,
}

/// Proves what was read together with the commit, where all of it lies in the domicile that is written.
fn refreshes(state: &State, domicile: Option<DomicileId>) -> Vec<Request> {
    if state.tasks.have_read() {
        return Vec::new();
    }
    let all = state.refreshes();
    if all.len() > REFRESHED_MAX || all.iter().any(|r| key::domicile_of(&r.span.start).ok() != domicile) {
        return Vec::new();
    }
    all.into_iter().map(Request::Refresh).collect()
}

/// Leaves out the locks between the writes of a one-phase commit: they lay in its range, which has released them.
fn locks_outside(
    mut locks: BTreeMap<DomicileId, Vec<Span>>,
    writes: &[BufferedWrite],
) -> BTreeMap<DomicileId, Vec<Span>> {
    if let [first, .., last] = writes {
        let is_outside = |span: &Span| span.start < first.key || span.end_key() > last.key;
        locks.values_mut().for_each(|spans| spans.retain(is_outside));
    }
    locks
}

/// What became of an attempt to commit with all writes in one batch.
enum OneBatch {
    Committed(CommitInfo),
    /// Go on with two phases.
    Refused,
}

impl Coordinator {
    /// Ends the transaction, whatever the outcome: after an error it is rolled back (or, if `Ambiguous`, left to its record).
    pub fn commit(self: &Arc<Self>) -> BoxFuture<'_, Result<CommitInfo, TxnError>> {
        Box::pin(async move {
            match self.try_commit().await {
                Ok(info) => {
                    // A commit in the future is acknowledged when its time has come; what it wrote has been on its way meanwhile.
                    if self.options.start.is_none() {
                        self.services.clock.reach(info.commit_ts).await;
                    }
                    self.await_release().await;
                    Ok(info)
                }
                Err(error) => {
                    self.rollback().await;
                    Err(error)
                }
            }
        })
    }
    pub async fn rollback(&self) {
        if let Some(ended) = self.abandon() {
            self.clean_up(ended).await;
            self.await_release().await;
        }
    }
    async fn try_commit(self: &Arc<Self>) -> Result<CommitInfo, TxnError> {
        assert!(!self.state.lock().tasks.is_leaf(), "only the coordinator commits");
        self.check_absences().await?;
        if self.state.lock().weak.is_some() {
            Box::pin(self.prepare_weak_commit()).await?;
        }
        self.buffer_number().await?;
        let locked_until = self.confirm_stored_locks().await?;
        let (nothing_written, all_buffered, below) = {
            let state = self.state.lock();
            state.usable()?;
            let buffered = !state.buffer.is_empty();
            let intents = state.footprint.has_intents();
            (!buffered && !intents, buffered && !intents, state.read_below)
        };
        if nothing_written {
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
            return Ok(CommitInfo { commit_ts: read_ts, one_phase: false, domiciles: 0 });
        }
        if all_buffered {
            let tried = match locked_until {
                None => self.commit_in_one_batch().await?,
                Some(limit) => Box::pin(self.commit_in_one_batch_below(limit)).await?,
            };
            if let OneBatch::Committed(info) = tried {
                return Ok(info);
            }
        }
        self.state.lock().footprint.decide_stored_locks();
        self.flush().await?;
        self.check_required().await?;
        self.commit_in_two_phases().await
    }

    /// One batch asks no record, so it must commit before a stored lock can be lost.
    async fn commit_in_one_batch_below(self: &Arc<Self>, limit: Timestamp) -> Result<OneBatch, TxnError> {
        let before = self.state.lock().commit_below;
        self.state.lock().commit_below = if before.is_zero() { limit } else { before.min(limit) };
        let tried = self.commit_in_one_batch().await;
        self.state.lock().commit_below = before;

        match tried {
            Err(TxnError::CommitTooLate { .. }) => Ok(OneBatch::Refused),
            tried => tried,
        }
    }

    async fn commit_in_one_batch(self: &Arc<Self>) -> Result<OneBatch, TxnError> {
        let mut writes = self.state.lock().writes_to_send();
        let blocks: Vec<_> = self.state.lock().buffer.packed.blocks(u32::MAX).collect();
        let count = writes.len() + blocks.len();
        let keys = || writes.iter().map(|w| &w.key).chain(blocks.iter().map(|block| &block.span.start));
        let Some(record_key) = keys().next().cloned() else { return Ok(OneBatch::Refused) };
        let first_domicile = key::domicile_of(&record_key).ok();
        if keys().any(|key| key::domicile_of(key).ok() != first_domicile) {
            return Ok(OneBatch::Refused);
        }
        let required = self.state.lock().required_of_ranges()?;
        // In key order they cost least, here and at each replica.
        writes.sort_unstable_by(|a, b| (&a.key, a.sequence).cmp(&(&b.key, b.sequence)));
        if let Some(parts) = self.parts_to_stage(&writes) {
            return Ok(Box::pin(self.commit_staged(&parts))
                .await?
                .map_or(OneBatch::Refused, OneBatch::Committed));
        }

        // A deferred read rides with the write of its key, unless that was rolled back.
        let is_written = |key: &kv::Key| writes.binary_search_by(|write| write.key.cmp(key)).is_ok();
        if !self.state.lock().deferred.iter().all(|(key, _)| is_written(key)) {
            Box::pin(self.refresh_to_write_ts()).await?;
            self.state.lock().end_deferral();
        }

        let mut is_reordered = !writes.is_sorted_by_key(|w| w.sequence);
        let besides = {
            let state = &mut *self.state.lock();
            let besides = state.footprint.locks_besides(writes.iter().map(|w| &w.key));
            // Ranges that refuse lay intents instead. Noted first, for it says where records must be.
            writes.iter().for_each(|w| state.footprint.lock(Span::point(w.key.clone()), true));
            blocks.iter().for_each(|block| state.footprint.lock(block.span.clone(), true));
            besides
        };
        let here = first_domicile.and_then(|d| besides.get(&d));
        if writes.len() != 1 {
            // There may be several ranges, and so a record.
            self.start_heartbeat();
            self.ensure_records().await?;
        }
        let mut is_overtaken = {
            let (now, state) = (self.services.clock.now(), self.state.lock());
            state.counter.is_some() || now.wall_ns.saturating_sub(state.read_ts.wall_ns) > OVERTAKEN_NS
        };
        for attempt in 1..=REFRESHES_MAX {
            let gate = match is_overtaken {
                true => Gate::Alone(self.read_gate.write().await),
                false => self.enter().await,
            };
            let (header, reads, end) = {
                let state = &mut *self.state.lock();
                state.usable()?;
                let mut reads = if is_overtaken { refreshes(state, first_domicile) } else { Vec::new() };
                let end = EndTxn {
                    record_key: record_key.clone(),
                    status: TxnStatus::Committed as i32,
                    commit_below: state.commit_below,
                    lock_spans: here.cloned().unwrap_or_default(),
                    one_phase: true,
                    ..Default::default()
                };
                let mut header = self.header(state, state.sequences.last(), WaitPolicy::Block)?;
                header.can_forward_read_ts = !reads.is_empty() || gate.may_forward(state);
                if reads.is_empty() {
                    reads.extend(state.deferred_refreshes().map(Request::Refresh));
                }
                if let (Some(txn), Some(d)) = (&mut header.txn, first_domicile) {
                    txn.has_record = state.footprint.has_record(d);
                }
                state.phase = Phase::Deciding;
                state.decision = first_domicile
                    .map(|domicile| Decision::Record { domicile, first_key: Some(record_key.clone()) });
                (header, reads, end)
            };
            // The reads first, or they would find what this batch writes.
            let reads_sent = reads.len();
            let requests = writes
                .iter()
                .map(BufferedWrite::request)
                .chain(blocks.iter().cloned().map(Request::WriteBlock));
            let requests =
                requests.chain(required.iter().map(Requirement::presence)).chain([Request::EndTxn(end)]);
            let result = self.send(header, reads.into_iter().chain(requests).collect()).await;
            drop(gate);
            if matches!(&result, Err(e) if e.kind() == ErrorKind::Ambiguous) {
                self.state.lock().phase = Phase::Ended;
                return result.map(|_| OneBatch::Refused).map_err(TxnError::from);
            }
            let mut reply = match result {
                Ok(reply) => reply,
                Err(mut error) => {
                    self.undecided(&error);
                    if let KvError::ConditionFailed(failed) = &mut error {
                        if let Some(missing) = required.iter().find(|r| r.key == failed.key) {
                            return Err(missing.failure());
                        }
                        if std::mem::take(&mut is_reordered) {
                            // Of several that fail the client hears of the first in its own order.
                            writes.sort_unstable_by_key(|w| w.sequence);
                            continue;
                        }
                        failed.index = failed.index.saturating_sub(reads_sent as u32);
                    }
                    self.react_to_write(error, &writes).await?;
                    continue;
                }
            };
            let Some(Reply::Txn(end)) = reply.replies.pop().and_then(|r| r.reply) else {
                self.state.lock().phase = Phase::Ended;
                return Err(KvError::Ambiguous(Message::new("a commit was not answered by a record")).into());
            };
            if end.txn_status() == TxnStatus::Committed {
                let is_released = end.one_phase && self.state.lock().footprint.with_stored_locks.is_empty();
                let besides = if is_released { locks_outside(besides, &writes) } else { besides };
                let left = self.left_of_one_batch(&end, first_domicile, besides);
                let info = self.decided(&end, 1);
                if let Some(left) = left {
                    self.clean_up(left).await;
                }
                return Ok(OneBatch::Committed(info));
            }
            let of_writes = reply.replies.iter().skip(reads_sent).take(count);
            let laid = of_writes.filter(|r| r.reply.is_some()).count();
            let (must_move, can_take_reads) = {
                let state = &mut *self.state.lock();
                (state.phase, state.decision) = (Phase::Active, None);
                state.write_ts.forward(end.write_ts);
                if laid == count {
                    state.buffer.clear();
                }
                (state.write_ts > state.read_ts, !refreshes(state, first_domicile).is_empty())
            };
            // A range that closes the future closes more while the reads are moved: only an intent keeps its place.
            let is_ahead = end.write_ts.wall_ns > self.services.clock.now().wall_ns;
            if laid != 0 || !must_move || is_ahead || attempt >= OVERTAKEN_MAX {
                self.start_heartbeat();
                return Ok(OneBatch::Refused);
            }
            // Nothing was done, because the writes were pushed above the reads: move the reads and try again. If they lie in
            // another range than the writes, taking them along is of no use.
            if reads_sent > 0 || !can_take_reads {
                self.refresh_to_write_ts().await?;
            }
            is_overtaken = true;
        }
        Ok(OneBatch::Refused)
    }

    /// What a commit in one batch has left: intents in other ranges, locks of rows that were not written (`besides`), and records.
    pub fn left_of_one_batch(
        &self,
        end: &TxnReply,
        decided: Option<DomicileId>,
        mut besides: BTreeMap<DomicileId, Vec<Span>>,
    ) -> Option<Ended> {
        let state = &mut *self.state.lock();
        let footprint = std::mem::take(&mut state.footprint);
        // A heartbeat that is under way may make a record yet; the clean-up waits for it.
        let beating = state.heartbeats && self.heartbeat_gate.try_lock().is_err();
        let may_have_record = |d: DomicileId| beating || footprint.has_record(d);
        let left = |d: &DomicileId| match !end.one_phase && Some(*d) == decided {
            true => (*d, end.lock_spans.clone(), true),
            false => (*d, besides.remove(d).unwrap_or_default(), may_have_record(*d)),
        };
        let domiciles: Vec<_> = footprint.domiciles.keys().map(left).collect();
        let system = !footprint.domiciles.contains_key(&DomicileId::SYSTEM)
            && footprint.domiciles.len() > 1
            && may_have_record(DomicileId::SYSTEM);
        let nothing = domiciles.iter().all(|(_, spans, record)| spans.is_empty() && !record);
        (system || !nothing).then(|| Ended {
            id: self.id,
            status: TxnStatus::Committed,
            commit_ts: end.write_ts,
            epoch: end.epoch,
            ignored: state.sequences.ignored().to_vec(),
            domiciles,
            deciding: system.then(|| key::txn_record(DomicileId::SYSTEM, self.id)),
            keep_records: false,
            txn: state.proto(self.id, self.start_ts, state.sequences.last()),
            heartbeat: self.heartbeat_gate.clone(),
        })
    }

    async fn commit_in_two_phases(self: &Arc<Self>) -> Result<CommitInfo, TxnError> {
        self.ensure_records().await?;
        for _ in 0..REFRESHES_MAX {
            if self.state.lock().weak.is_some() {
                Box::pin(self.prove_before_decision()).await?;
            } else {
                self.refresh_to_write_ts().await?;
            }
            match self.decide().await {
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
    pub async fn refresh_to_write_ts(&self) -> Result<(), TxnError> {
        let write_ts = self.state.lock().write_ts;
        let reason = "the writes were pushed above the reads".to_owned();
        self.refresh_to(
            write_ts,
            KvError::TxnRetry(TxnRetry { retry_at: write_ts, reason, key: Default::default() }),
        )
        .await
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
    /// Local records first, then the deciding one.
    async fn decide(&self) -> Result<CommitInfo, KvError> {
        let (deciding, local) = {
            let state = self.state.lock();
            let deciding = state.footprint.deciding_domicile();
            (deciding, state.footprint.written().filter(|d| *d != deciding).collect::<Vec<_>>())
        };
        let delegations = local.iter().map(|d| self.end(*d, TxnStatus::Delegated, &[]));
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
            return Err(KvError::TxnRetry(TxnRetry { retry_at, reason, key: Default::default() }));
        }
        {
            let mut state = self.state.lock();
            state.phase = Phase::Deciding;
            state.decision = Some(Decision::Record { domicile: deciding, first_key: None });
        }
        let domiciles: Vec<u32> = local.iter().map(|d| d.0).collect();
        let record = self.end(deciding, TxnStatus::Committed, &domiciles).await?;
        if record.txn_status() != TxnStatus::Committed {
            return Err(KvError::bug(format!("EndTxn was answered by status {:?}", record.txn_status())));
        }
        Ok(self.finish_commit(&record, deciding).await)
    }

    /// Notes that the transaction has committed, and has all that it has left cleaned up.
    pub async fn finish_commit(&self, record: &TxnReply, deciding: DomicileId) -> CommitInfo {
        let (ended, count) = self.ended(record, deciding);
        let info = self.decided(record, count);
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
                commit_below: state.commit_below,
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
    pub fn decided(&self, record: &TxnReply, domiciles: usize) -> CommitInfo {
        let mut state = self.state.lock();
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
