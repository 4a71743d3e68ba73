//! The commit of a transaction whose writes are all still in its buffer: the writes and `EndTxn` travel in one batch.
//!
//! ```text
//! gather    the writes, if one domicile holds them all; a few in several ranges go to `staged` instead
//! prepare   proves the reads that cannot ride along, and notes where intents and a record may appear
//! send      one phase if one range holds the writes, else the decision goes with the last of them (`kv_client::route`)
//! learn     committed; or pushed above the reads, which move before the next attempt; or refused, and two phases follow
//! ```
//! What was read goes along if others may have read since: the range then moves reads and writes together. Keys that must have a
//! value always go along.

use crate::{
    CommitInfo, TxnError,
    buffer::BufferedWrite,
    coordinator::{Coordinator, Gate, REFRESHES_MAX},
    counts::CommitProtocol,
    settle::Decision,
    state::{Phase, Requirement, State},
};
use kv::{
    BatchReply, DomicileId, Header, Key, KvError, Reply, Request, Span, Timestamp, TxnStatus,
    error::{ErrorKind, Message},
    key,
    reply::TxnReply,
    request::{EndTxn, WaitPolicy, WriteBlock},
    transaction::MISSING_PROVES_NS,
};
use kv_client::resolve::Ended;
use std::{collections::BTreeMap, pin::pin, sync::Arc};
use tokio::time::{Duration, timeout};

/// Where others read all the time, somebody has read later than a transaction whose last read lies so far back: its writes will
/// be pushed above its reads. From a distant region that would be so again after each refresh.
const OVERTAKEN_NS: u64 = 20_000_000;
/// Commits in one batch that readers may overtake before the writes become intents, which keep their place.
const OVERTAKEN_MAX: usize = 3;
/// Spans that go with a commit.
const REFRESHED_MAX: usize = 64;
/// How long a batch waits before its transaction gets a record. Two phases may follow, and after `MISSING_PROVES_NS` no range
/// would create the record for them.
const UNRECORDED_WAIT_MAX: Duration = Duration::from_nanos(MISSING_PROVES_NS / 5);

/// What each attempt sends. Invariant: all keys lie in `domicile`.
struct Batch {
    /// In the order of their keys, unless a failed condition has put them back into the order of the calls.
    writes: Vec<BufferedWrite>,
    blocks: Vec<WriteBlock>,
    /// Keys that must have a value.
    required: Vec<Requirement>,
    /// The key that was written first.
    record_key: Key,
    /// `None` for a malformed key, which the sender refuses.
    domicile: Option<DomicileId>,
    /// Locks on keys that are not written.
    other_locks: BTreeMap<DomicileId, Vec<Span>>,
    /// Whether others have probably read above this transaction's reads, so that these should go along.
    is_overtaken: bool,
}

impl Batch {
    fn write_count(&self) -> usize {
        self.writes.len() + self.blocks.len()
    }

    /// The written keys, without those of blocks.
    fn keys(&self) -> impl Iterator<Item = &Key> {
        self.writes.iter().map(|write| &write.key)
    }

    /// The reads come first, or they would find what this batch writes.
    fn requests(&self, reads: Vec<Request>, end: EndTxn) -> Vec<Request> {
        let writes = self.writes.iter().map(BufferedWrite::request);
        let blocks = self.blocks.iter().cloned().map(Request::WriteBlock);
        let presences = self.required.iter().map(Requirement::presence);
        reads.into_iter().chain(writes).chain(blocks).chain(presences).chain([Request::EndTxn(end)]).collect()
    }
}

/// What one attempt has come to.
struct Attempt {
    /// Requests in front of the writes.
    reads_sent: usize,
    answer: Result<BatchReply, KvError>,
}

/// What follows an attempt that has certainly not committed.
enum Next {
    Retry,
    TwoPhases,
}

impl Coordinator {
    /// `None`: it has not committed, and goes on with two phases.
    pub async fn commit_in_one_batch(self: &Arc<Self>) -> Result<Option<CommitInfo>, TxnError> {
        let Some(mut batch) = self.gather_batch()? else { return Ok(None) };
        if let Some(parts) = self.parts_to_stage(&batch.writes) {
            return Box::pin(self.commit_staged(&parts)).await;
        }
        self.prepare_batch(&mut batch).await?;

        for number in 1..=REFRESHES_MAX {
            let Attempt { reads_sent, answer } = self.send_batch(&batch).await?;
            let mut reply = match answer {
                Ok(reply) => reply,
                Err(error @ KvError::CommitTooLate(_)) if self.state.lock().stored.commits_at_present => {
                    self.undecided(&error);
                    Box::pin(self.allow_future_commit()).await?;
                    batch.other_locks = self.state.lock().footprint.locks_besides(batch.keys());
                    continue;
                }
                Err(error) => {
                    // The batch may have waited for a lock beyond its limit. Two phases read the deadlines after such waits.
                    if matches!(error, KvError::CommitTooLate(_))
                        && !self.state.lock().commit_deadlines.is_empty()
                    {
                        self.undecided(&error);
                        break;
                    }
                    self.learn_from_failure(&mut batch, error, reads_sent).await?;
                    continue;
                }
            };

            let record = self.take_record(&mut reply)?;
            if record.txn_status() == TxnStatus::Committed {
                return Ok(Some(self.finish_batch(batch, &record).await));
            }

            let of_writes = reply.replies.iter().skip(reads_sent).take(batch.write_count());
            let laid = of_writes.filter(|reply| reply.reply.is_some()).count();
            match self.learn_from_refusal(&batch, &record, laid, number) {
                Next::Retry => self.move_reads(&mut batch, reads_sent).await?,
                Next::TwoPhases => {
                    self.start_heartbeat();
                    break;
                }
            }
        }
        Ok(None)
    }

    /// One batch asks no record, so it must commit before a stored lock can be lost. Nor can it date its rows anew.
    pub async fn commit_in_one_batch_below(
        self: &Arc<Self>,
        limit: Timestamp,
    ) -> Result<Option<CommitInfo>, TxnError> {
        let before = self.state.lock().commit_below;
        self.state.lock().commit_below = if before.is_zero() { limit } else { before.min(limit) };
        let tried = self.commit_in_one_batch().await;
        self.state.lock().commit_below = before;

        match tried {
            Err(TxnError::CommitTooLate { .. }) => Ok(None),
            tried => tried,
        }
    }

    /// `None` if the writes lie in several domiciles, or there is none.
    fn gather_batch(&self) -> Result<Option<Batch>, TxnError> {
        let state = &mut *self.state.lock();
        let mut writes = state.writes_to_send();
        let blocks: Vec<WriteBlock> = state.buffer.packed.blocks(u32::MAX).collect();
        assert!(
            writes.iter().all(|write| write.sequence <= state.sequences.last()),
            "the header's sequence covers each write"
        );

        let keys =
            || writes.iter().map(|write| &write.key).chain(blocks.iter().map(|block| &block.span.start));
        let Some(record_key) = keys().next().cloned() else { return Ok(None) };
        assert!(!self.is_read_only(), "a read-only transaction buffers no write");
        let domicile = key::domicile_of(&record_key).ok();
        if keys().any(|key| key::domicile_of(key).ok() != domicile) {
            return Ok(None);
        }
        let required = state.required_of_ranges()?;

        // In key order they cost least, here and at each replica.
        writes.sort_unstable_by(|a, b| (&a.key, a.sequence).cmp(&(&b.key, b.sequence)));
        assert!(
            writes.is_sorted_by(|a, b| a.key != b.key || a.sequence < b.sequence),
            "no two writes of a key share a sequence number, or a range would take the second for a repetition"
        );
        let other_locks = BTreeMap::new();
        Ok(Some(Batch { writes, blocks, required, record_key, domicile, other_locks, is_overtaken: false }))
    }

    /// Whether the deferred reads go to no range besides those of the writes.
    fn carries_deferred_reads(&self, batch: &Batch) -> bool {
        let state = self.state.lock();
        let read_keys = || state.deferred.iter().map(|read| &read.key);
        let is_written = |key: &Key| batch.writes.binary_search_by(|write| write.key.cmp(key)).is_ok();
        read_keys().all(is_written)
            || batch.blocks.is_empty() && self.are_in_one_range(read_keys().chain(batch.keys()))
    }

    /// Whether a late write lies above reads that the range of the writes cannot validate. That range would refuse the commit.
    fn leaves_reads_behind(&self, batch: &Batch) -> bool {
        let state = self.state.lock();
        if !state.has_late_write || state.write_ts <= state.read_ts || state.may_forward() {
            return false;
        }

        let starts: Vec<Key> =
            refreshes(&state, batch.domicile).iter().map(|read| read.span().start).collect();
        starts.is_empty() || !self.are_in_one_range(starts.iter().chain([&batch.record_key]))
    }

    async fn prepare_batch(self: &Arc<Self>, batch: &mut Batch) -> Result<(), TxnError> {
        if !self.carries_deferred_reads(batch) || self.leaves_reads_behind(batch) {
            Box::pin(self.refresh_to_write_ts()).await?;
            self.state.lock().end_deferral();
        }

        {
            let footprint = &mut self.state.lock().footprint;
            batch.other_locks = footprint.locks_besides(batch.keys());
            // Ranges that refuse lay intents instead. Noted first, for it says where records must be.
            batch.writes.iter().for_each(|write| footprint.lock(Span::point(write.key.clone()), true));
            batch.blocks.iter().for_each(|block| footprint.lock(block.span.clone(), true));
        }
        if batch.writes.len() != 1 {
            // There may be several ranges, and so a record.
            self.start_heartbeat();
            self.ensure_records().await?;
        }

        let (now, state) = (self.services.clock.now(), self.state.lock());
        batch.is_overtaken = state.counter.is_some()
            || state.dated.is_some()
            || now.wall_ns.saturating_sub(state.read_ts.wall_ns) > OVERTAKEN_NS;
        Ok(())
    }

    /// # Errors
    /// Nothing was sent.
    async fn send_batch(self: &Arc<Self>, batch: &Batch) -> Result<Attempt, TxnError> {
        let gate = match batch.is_overtaken {
            true => Gate::Alone(self.read_gate.write().await),
            false => self.enter().await,
        };
        let (header, reads, end) = self.begin_attempt(batch, &gate)?;

        let reads_sent = reads.len();
        let mut sending = pin!(self.send(header, batch.requests(reads, end)));
        if !self.state.lock().heartbeats {
            match timeout(UNRECORDED_WAIT_MAX, &mut sending).await {
                Ok(answer) => return Ok(Attempt { reads_sent, answer }),
                Err(_) => self.start_heartbeat(),
            }
        }
        Ok(Attempt { reads_sent, answer: sending.await })
    }

    /// Makes the header, the reads that go along, and the end. From here on only the range knows the outcome.
    fn begin_attempt(
        &self,
        batch: &Batch,
        gate: &Gate<'_>,
    ) -> Result<(Header, Vec<Request>, EndTxn), TxnError> {
        let state = &mut *self.state.lock();
        state.usable()?;

        let mut reads = if batch.is_overtaken { refreshes(state, batch.domicile) } else { Vec::new() };
        let mut header = self.header(state, state.sequences.last(), WaitPolicy::Block)?;
        header.commits_at_present = state.stored.commits_at_present;
        header.can_forward_read_ts = !reads.is_empty() || gate.may_forward(state);
        assert!(
            !header.can_forward_read_ts || matches!(gate, Gate::Alone(_)),
            "the read timestamp moves only while no other read is under way"
        );
        if reads.is_empty() {
            reads.extend(state.deferred_refreshes().map(Request::Refresh));
        }

        // A copy that a paused cell passes on must not commit once the marker that forbids it, or the version by which it is
        // known again, may have been collected. By then the range takes no write below this bound.
        let sent_at = self.services.clock.now().to_timestamp();
        let remembered_until = sent_at.add_ns(MISSING_PROVES_NS);
        let commit_below = state.commit_limit().unwrap_or(Timestamp::MAX).min(remembered_until);

        let locks_here = batch.domicile.and_then(|domicile| batch.other_locks.get(&domicile));
        let end = EndTxn {
            record_key: batch.record_key.clone(),
            status: TxnStatus::Committed as i32,
            commit_below,
            lock_spans: locks_here.cloned().unwrap_or_default(),
            one_phase: true,
            ..Default::default()
        };

        if let (Some(txn), Some(domicile)) = (&mut header.txn, batch.domicile) {
            txn.has_record = state.footprint.has_record(domicile);
            let first_key = Some(batch.record_key.clone());
            state.begin_decision(Decision::Record { domicile, first_key, sent_at });
        }
        Ok((header, reads, end))
    }

    /// Returns if another attempt may succeed.
    async fn learn_from_failure(
        self: &Arc<Self>,
        batch: &mut Batch,
        mut error: KvError,
        reads_sent: usize,
    ) -> Result<(), TxnError> {
        if error.kind() == ErrorKind::Ambiguous {
            self.state.lock().phase = Phase::Ended;
            return Err(error.into());
        }
        self.undecided(&error);

        if let KvError::ConditionFailed(failed) = &mut error {
            if let Some(missing) = batch.required.iter().find(|required| required.key == failed.key) {
                return Err(missing.failure());
            }
            if !batch.writes.is_sorted_by_key(|write| write.sequence) {
                // Of several that fail the client hears of the first in its own order.
                batch.writes.sort_unstable_by_key(|write| write.sequence);
                return Ok(());
            }
            failed.index = failed.index.saturating_sub(reads_sent as u32);
        }
        self.react_to_write(error, &batch.writes).await
    }

    /// # Errors
    /// `Ambiguous`: the reply does not end with a record.
    fn take_record(&self, reply: &mut BatchReply) -> Result<TxnReply, TxnError> {
        if let Some(Reply::Txn(record)) = reply.replies.pop().and_then(|reply| reply.reply) {
            return Ok(record);
        }
        self.state.lock().phase = Phase::Ended;
        Err(KvError::Ambiguous(Message::new("a commit was not answered by a record")).into())
    }

    /// Notes that attempt `number` has not committed, and that `laid` of its writes have become intents.
    fn learn_from_refusal(&self, batch: &Batch, record: &TxnReply, laid: usize, number: usize) -> Next {
        let must_move = {
            let state = &mut *self.state.lock();
            (state.phase, state.decision) = (Phase::Active, None);
            state.write_ts.forward(record.write_ts);
            if laid == batch.write_count() {
                state.buffer.clear();
            }
            state.write_ts > state.read_ts
        };

        // A range that closes the future closes more while the reads are moved: only an intent keeps its place.
        let is_ahead = record.write_ts.wall_ns > self.services.clock.now().wall_ns;
        if laid != 0 || !must_move || is_ahead || number >= OVERTAKEN_MAX {
            Next::TwoPhases
        } else {
            Next::Retry
        }
    }

    /// After an attempt that did nothing, because the writes were pushed above the reads. The next one takes the reads along. That
    /// is of no use if they lie in another range than the writes, so then they move now.
    async fn move_reads(&self, batch: &mut Batch, reads_sent: usize) -> Result<(), TxnError> {
        let can_go_along = !refreshes(&self.state.lock(), batch.domicile).is_empty();
        if reads_sent > 0 || !can_go_along {
            self.refresh_to_write_ts().await?;
        }
        batch.is_overtaken = true;
        Ok(())
    }

    /// Notes the commit, and has what it has left cleaned up.
    async fn finish_batch(&self, batch: Batch, record: &TxnReply) -> CommitInfo {
        let mut locks = batch.other_locks;
        if record.one_phase && !self.state.lock().footprint.may_have_stored_locks() {
            let is_held =
                |span: &Span| !record.lock_spans.iter().any(|released| released.contains_span(span));
            locks.values_mut().for_each(|spans| spans.retain(is_held));
        }

        let left = self.left_of_one_batch(record, batch.domicile, locks);
        let info = self.decided(record, 1, CommitProtocol::of_record(record));
        if let Some(left) = left {
            self.clean_up(left).await;
        }
        info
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
