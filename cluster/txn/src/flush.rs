//! Sends buffered writes as intents: one by one, or in blocks while their statement goes on writing.
//!
//! ```text
//! a statement's writes   0 .. writes_min   one by one
//!                        .. held_bytes     packed and kept, so that the commit may need one phase only
//!                        more              a task sorts them and sends batches of flush_bytes; the writer waits for the task before
//! ```
//! If the keys come in random order, each flush adds a layer of intent pages that all later writes must search. Flushes therefore grow
//! with the transaction, up to half of `held_bytes`, and are divided into batches by key.
//!
//! Writes stay in the buffer until they are known to be at their ranges: reads beside a flush find them, and those from before a
//! savepoint are sent again after `rollback_to`. Ranges know a repeated write by its sequence number.

use crate::{
    TxnError,
    buffer::BufferedWrite,
    coordinator::{Coordinator, REFRESHES_MAX},
    counts::FlushCause,
    state::{Phase, State},
};
use futures::future::BoxFuture;
use kv::{
    Key, KvError, Request, Span, key,
    mvcc::LockStrength,
    request::{WaitPolicy, WriteBlock},
};
use std::sync::Arc;
use tokio::sync::oneshot;

/// Transactions of one process that may keep `held_bytes` at once; others flush at `flush_bytes`.
pub(crate) const LARGE_BUFFERS_MAX: usize = 4;

/// A stream keeps back this share of `held_bytes`: all that it keeps delays the start of its flushes.
const STREAM_HELD_DIVISOR: usize = 4;
const WRITES_PER_YIELD: u32 = 256;
/// How often a flush that runs beside its statement looks whether the last handle has been dropped.
const FORSAKEN_LOOK_EVERY: std::time::Duration = std::time::Duration::from_millis(200);

/// When writes are packed, and when they are sent.
#[derive(Clone, Copy, Debug)]
pub struct BlockLimits {
    /// Writes of one statement from which on the buffer is packed. A block latches all keys between its first and its last.
    pub writes_min: usize,
    pub flush_bytes: usize,
    pub held_bytes: usize,
}

impl Default for BlockLimits {
    fn default() -> Self {
        BlockLimits { writes_min: 1_024, flush_bytes: 4 << 20, held_bytes: 40 << 20 }
    }
}

/// The outcome of a flush that runs beside its statement. Dropping it cancels the flush.
pub(crate) type Flushing = oneshot::Receiver<Result<(), TxnError>>;

/// What a writer has to do about the buffer.
pub(crate) enum Due {
    Nothing,
    /// Other tasks of its thread want to run, among them the flush.
    Yield,
    Flush,
    BeginFlush,
}

impl Coordinator {
    fn block_limits(&self) -> BlockLimits {
        self.services.block_limits.get().copied().unwrap_or_default()
    }

    fn is_large_statement(&self, state: &State) -> bool {
        state.sequences.last().saturating_sub(state.statement_start.sequence) as usize
            >= self.block_limits().writes_min
    }

    /// Packs the buffer if a write has made that worth while, and says whether it is full.
    pub fn after_write(&self, state: &mut State) -> Due {
        let limits = self.block_limits();
        if state.buffer.writes().len() >= limits.writes_min
            && self.is_large_statement(state)
            && self.allows_fast_writes()
        {
            state.buffer.pack(state.statement_start.sequence);
        }
        if !state.buffer.is_packed() {
            return if state.buffer.is_full() { Due::Flush } else { Due::Nothing };
        }

        let bytes = state.buffer.packed.fresh_bytes;
        let held_bytes = limits.held_bytes / if state.buffer.is_stream { STREAM_HELD_DIVISOR } else { 1 };
        let kept_bytes = match state.footprint.has_intents() {
            true => held_bytes.min(state.buffer.packed.flushed_bytes) / 2,
            false => held_bytes,
        };
        let is_kept = bytes < limits.flush_bytes
            || (bytes < kept_bytes && state.buffer.may_grow(&self.services.large_buffers));
        if !is_kept {
            Due::BeginFlush
        } else if state.sequences.last().is_multiple_of(WRITES_PER_YIELD) {
            Due::Yield
        } else {
            Due::Nothing
        }
    }

    /// Whether packed writes must be sent at the end of this statement. Small statements do not add to them for long: each value
    /// of a key that they write again and again would be kept.
    pub fn must_flush_packed(&self, state: &State) -> bool {
        let start = state.statement_start.sequence;
        state.buffer.is_packed()
            && (state.footprint.has_intents()
                || (state.sequences.last() > start
                    && (!self.is_large_statement(state) || state.buffer.packed.has_conditions_after(0))))
    }

    /// See `Transaction::must_flush_before_commit`.
    pub fn must_flush_before_commit(&self, is_repeated: bool) -> bool {
        let state = self.state.lock();
        if !state.buffer.is_packed() {
            return false;
        }

        let mut domiciles = state.buffer.packed.firsts().map(|first| key::domicile_of(first.key).ok());
        let first = domiciles.next().flatten();
        is_repeated || state.footprint.has_intents() || domiciles.any(|domicile| domicile != first)
    }

    /// Sends what is buffered, in parallel by range. A dropped or failed flush leaves the transaction usable for
    /// `rollback` and `rollback_to` only, because a part of the writes may be there.
    pub fn flush(self: &Arc<Self>, cause: FlushCause) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            self.await_flushing().await?;
            let _alone = self.flush_gate.lock().await;
            let last = {
                let state = &mut *self.state.lock();
                state.usable()?;
                state.seal_logs(self.id, &self.services.clock);
                if state.buffer.is_empty() {
                    return Ok(());
                }
                state.begin_flush()?
            };
            self.services.counts.count_flush(cause);
            self.or_incomplete(Box::pin(self.send_up_to(last))).await
        })
    }

    /// Has a task send what is packed. Its failure comes from the next flush.
    pub async fn begin_flush(self: &Arc<Self>) -> Result<(), TxnError> {
        self.await_flushing().await?;
        let (mut done, flushing) = oneshot::channel();
        let last = {
            let state = &mut *self.state.lock();
            state.usable()?;
            // From here on no commit tries one phase beside the task.
            for first in state.buffer.packed.firsts() {
                state.footprint.lock(Span::point(Key::copy_from_slice(first.key)), true);
            }
            state.buffer.flushing = Some(flushing);
            state.begin_flush()?
        };
        self.services.counts.count_flush(FlushCause::Size);

        let coordinator = self.clone();
        let flush = runtime::trace::carry(async move {
            let _alone = coordinator.flush_gate.lock().await;
            tokio::select! {
                biased;
                () = done.closed() => {}
                () = coordinator.until_forsaken() => {}
                sent = coordinator.send_up_to(last) => drop(done.send(sent)),
            }
        });
        runtime::watch::spawn("flush", flush);
        // No other thread takes a task from the one that has just spawned it.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Returns when only the caller has the transaction. It is rolled back as soon as the caller lets go.
    async fn until_forsaken(self: &Arc<Self>) {
        while Arc::strong_count(self) > 1 {
            tokio::time::sleep(FORSAKEN_LOOK_EVERY).await;
        }
    }

    async fn await_flushing(&self) -> Result<(), TxnError> {
        let Some(flushing) = self.state.lock().buffer.flushing.take() else { return Ok(()) };
        self.or_incomplete(async { flushing.await.unwrap_or(Err(TxnError::FlushIncomplete)) }).await
    }

    /// Marks the transaction if `flush` fails or is dropped.
    async fn or_incomplete(&self, flush: impl Future<Output = Result<(), TxnError>>) -> Result<(), TxnError> {
        let mut guard = IncompleteFlush { of: self, cause: Some(TxnError::FlushIncomplete) };
        let flushed = flush.await;
        guard.cause = flushed.as_ref().err().cloned();
        flushed
    }

    /// Sends the writes up to `last` in portions, the oldest first. The caller holds the flush gate.
    async fn send_up_to(self: &Arc<Self>, last: u32) -> Result<(), TxnError> {
        let (limits, mut width_max) = (self.block_limits(), u32::MAX);
        loop {
            let (portion, width) = {
                let state = &mut *self.state.lock();
                state.usable()?;
                let Some(first) = state.buffer.oldest().filter(|first| *first <= last) else { return Ok(()) };
                let portions = (state.buffer.packed.bytes_up_to(last) / limits.held_bytes).max(1);
                let width = ((last - first) / portions as u32).min(width_max);
                (state.portion(first + width, limits.flush_bytes), width)
            };

            self.start_heartbeat();
            match self.send_portion(&portion).await? {
                Ok(()) => self.state.lock().laid(&portion),
                // Intents carry their earlier values, so only the range knows whether the command stays within its bound.
                Err(_) if width > 0 => width_max = width / 2,
                Err(refusal) => return Err(refusal.into()),
            }
        }
    }

    /// The inner error says that a range has refused a batch as it is.
    async fn send_portion(self: &Arc<Self>, portion: &Portion) -> Result<Result<(), KvError>, TxnError> {
        for requests in &portion.batches {
            self.confirm_alive(|| requests.iter().map(|r| r.span().start).collect()).await?;
            if let Err(refusal) = self.send_intents(portion, requests).await? {
                return Ok(Err(refusal));
            }
        }
        Ok(Ok(()))
    }

    /// Sends one batch of a portion.
    async fn send_intents(
        self: &Arc<Self>,
        portion: &Portion,
        requests: &[Request],
    ) -> Result<Result<(), KvError>, TxnError> {
        // A range evaluates a batch again to move its reads, which costs a block more than a refresh of nothing.
        let mut may_forward = !portion.writes.is_empty();
        for _ in 0..REFRESHES_MAX {
            let error = {
                let gate = self.enter().await;
                let header = {
                    let state = self.state.lock();
                    state.usable()?;
                    let mut header = self.header(&state, portion.last, WaitPolicy::Block)?;
                    may_forward &= gate.may_forward(&state);
                    header.can_forward_read_ts = may_forward;
                    header.superseded = state.buffer.superseded(state.statement_start.sequence);
                    header
                };
                match self.send(header, requests.to_vec()).await {
                    Ok(_) => return Ok(Ok(())),
                    Err(refusal @ KvError::InvalidRequest(_)) => return Ok(Err(refusal)),
                    // The transaction may go on with what the failure tells, so that must be a read at its own timestamp.
                    Err(KvError::ConditionFailed(_)) if may_forward => {
                        may_forward = false;
                        continue;
                    }
                    Err(KvError::ConditionFailed(failed)) => {
                        let mut state = self.state.lock();
                        if state.weak.is_none() {
                            state.statement_reads.insert(Span::point(failed.key.clone()));
                        }
                        KvError::ConditionFailed(failed)
                    }
                    Err(error) => error,
                }
            };
            self.react_to_write(error, &portion.writes).await?;
        }
        Err(self.too_many_refreshes())
    }
}

/// The buffered writes up to `last`.
struct Portion {
    last: u32,
    batches: Vec<Vec<Request>>,
    /// One for each request of the only batch, unless these are blocks.
    writes: Vec<BufferedWrite>,
}

impl State {
    /// Returns the sequence number up to which a flush has to send.
    fn begin_flush(&mut self) -> Result<u32, TxnError> {
        self.buffer.drop_overwritten(self.statement_start.sequence);
        self.buffer.join_logs(self.statement_start.sequence);
        self.buffer.packed.flushed_bytes += std::mem::take(&mut self.buffer.packed.fresh_bytes);
        let last = self.buffer.writes().last().map_or(self.sequences.last(), |write| write.sequence);
        self.tasks.check_sequence(last)?;
        Ok(last)
    }

    fn portion(&mut self, last: u32, batch_bytes: usize) -> Portion {
        let writes: Vec<_> =
            self.buffer.writes().iter().filter(|write| write.sequence <= last).cloned().collect();
        let batches = match self.buffer.is_packed() {
            true => into_batches(self.buffer.packed.blocks(last), batch_bytes),
            false => vec![writes.iter().map(BufferedWrite::request).collect()],
        };

        batches.iter().flatten().for_each(|request| self.footprint.lock(request.span(), true));
        Portion { last, batches, writes }
    }

    fn laid(&mut self, portion: &Portion) {
        self.buffer.sent(portion.last);
        let (put, delete) = (self.strength(LockStrength::NoKeyUpdate), LockStrength::Exclusive);
        self.footprint.laid(portion.writes.iter().map(|w| (&w.key, w.kind.value().map_or(delete, |_| put))));
    }
}

/// Divides ascending blocks into batches of about `batch_bytes`.
fn into_batches(blocks: impl Iterator<Item = WriteBlock>, batch_bytes: usize) -> Vec<Vec<Request>> {
    let (mut batches, mut open, mut room) = (Vec::new(), Vec::new(), batch_bytes);
    for block in blocks {
        let mut rest = Some(block);
        while let Some(mut piece) = rest {
            if room == 0 {
                batches.push(std::mem::take(&mut open));
                room = batch_bytes;
            }
            rest = piece.split_off(room);
            room = room.saturating_sub(piece.writes.len());
            open.push(Request::WriteBlock(piece));
        }
    }
    batches.push(open);
    batches
}

struct IncompleteFlush<'a> {
    of: &'a Coordinator,
    /// `None`: the flush has succeeded.
    cause: Option<TxnError>,
}

impl Drop for IncompleteFlush<'_> {
    fn drop(&mut self) {
        let mut state = self.of.state.lock();
        if let Some(cause) = self.cause.take()
            && matches!(state.phase, Phase::Active)
        {
            state.phase = Phase::FlushIncomplete(Box::new(cause));
        }
    }
}
