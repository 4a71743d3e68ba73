//! The rules on timestamps: a write goes above served reads and the closed timestamp, a read stays above collected versions.

use super::{Executor, Passage};
use crate::{
    cleared,
    concurrency::{timestamp_cache::TimestampCache, tracker::Tracked},
    evaluate::{Evaluation, Mode},
};
use kv::{BatchRequest, KvError, Request, Timestamp, TxnId, error::BelowCollection, write_block::BlockWrite};

impl Executor {
    /// Nothing may look at versions of a time from which some are gone.
    pub(super) fn check_collected(&self, passage: &Passage) -> Result<(), KvError> {
        let looks = |request: &Request| match request {
            // What a transaction has read must be compared with all that came after.
            Request::Refresh(r) => Some(r.from.min(passage.read_ts)),
            Request::Changes(r) if r.from >= passage.read_ts => None,
            Request::Changes(r) if !r.is_copy() => Some(r.from),
            Request::Scan(_) => passage.batch.header.changed_since.or(Some(passage.read_ts)),
            Request::Stage(r) => r.read_at.iter().copied().min(),
            // A transaction that is too old must be able to end, and what it has left to be resolved.
            Request::EndTxn(_)
            | Request::Conclude(_)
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
        if passage.batch.header.is_background && !threshold.is_zero() {
            self.check_cleared(&passage.batch)?;
        }
        Ok(())
    }

    /// Hides the leftovers of a cleared index from the eraser of its table. It would write deletions for them, which only the
    /// replicas that have already reclaimed the span would keep. Statements cannot reach such an index above the threshold.
    fn check_cleared(&self, batch: &BatchRequest) -> Result<(), KvError> {
        let [kv::request::RequestUnion { request: Some(Request::Scan(scan)) }] = &batch.requests[..] else {
            return Ok(());
        };
        let spans =
            cleared::list(self.replica.reader()).map_err(|error| KvError::unavailable(error.to_string()))?;
        if spans.iter().any(|span| span.overlaps(&scan.span)) {
            return Err(KvError::invalid("the span is being cleared"));
        }
        Ok(())
    }

    /// Moves the write timestamp above what has been read and what is closed. `Err`: where a one-phase commit would have
    /// to lie, which must not move.
    pub(super) fn begin_writes(&self, passage: &mut Passage) -> Result<Option<Tracked>, Timestamp> {
        if !passage.is_write {
            return Ok(None);
        }
        self.note_writer(passage);
        let mut at = self.above_presences(passage);
        if !self.faults.write_below_timestamp_cache() {
            let timestamps = self.concurrency.timestamps();
            for request in passage.batch.iter() {
                let key = match request {
                    Request::Put(r) => &r.key,
                    Request::Delete(r) => &r.key,
                    Request::ConditionalPut(r) => &r.key,
                    Request::Increment(r) => &r.key,
                    Request::Draw(r) => &r.key,
                    Request::Update(r) => &r.key,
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
        at = self.above_reads_of_blocks(passage, at);
        if at > passage.write_ts {
            // The write must move anyway, so it also leaves the uncertainty of its readers (`local_limit`).
            at = at.max(self.ahead.latest_reading().next().min(at.add_ns(self.clock.max_offset_ns())));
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

    /// Tells change streams of a transaction that could fail if their reads moved it: one that has reads to prove.
    fn note_writer(&self, passage: &Passage) {
        let batch = &passage.batch;
        let has_reads =
            !passage.can_forward || batch.iter().any(|request| matches!(request, Request::Refresh(_)));
        if let (Some(txn), Some(trail)) = (&batch.header.txn, self.replica.trail())
            && has_reads
            && !batch.header.is_background
            && Self::writes_rows(batch)
        {
            trail.note_writer(self.clock.recent().wall_ns.saturating_sub(txn.write_ts.wall_ns));
        }
    }

    /// `at`, moved above the reads of the keys in the batch's blocks.
    fn above_reads_of_blocks(&self, passage: &Passage, mut at: Timestamp) -> Timestamp {
        let (reads, presences) = (self.concurrency.timestamps(), self.concurrency.presences());
        for request in passage.batch.iter() {
            let Request::WriteBlock(block) = request else { continue };
            if !self.faults.write_below_timestamp_cache() {
                at = above_marks(reads, block.iter(), at, passage.asker.txn);
            }
            if !self.faults.delete_below_presence() {
                at = above_marks(
                    presences,
                    block.iter().filter(|write| write.value().is_none()),
                    at,
                    passage.asker.txn,
                );
            }
        }
        at
    }

    /// The write timestamp, moved above the presence reads of the keys that the batch deletes.
    fn above_presences(&self, passage: &Passage) -> Timestamp {
        if self.faults.delete_below_presence() {
            return passage.write_ts;
        }
        let presences = self.concurrency.presences();
        passage.batch.iter().fold(passage.write_ts, |at, request| match request {
            Request::Delete(r) => presences.forward_write(&r.key, at, passage.asker.txn),
            _ => at,
        })
    }

    pub(super) fn may_follow_writes(passage: &Passage, evaluation: &Evaluation) -> bool {
        passage.can_forward
            && passage.mode == Mode::Intent
            && evaluation.write_ts > passage.read_ts
            && Self::writes_rows(&passage.batch)
    }

    pub(super) fn writes_rows(batch: &BatchRequest) -> bool {
        batch.iter().any(|r| {
            matches!(
                r,
                Request::Put(_)
                    | Request::Delete(_)
                    | Request::ConditionalPut(_)
                    | Request::Increment(_)
                    | Request::Draw(_)
                    | Request::Update(_)
                    | Request::WriteBlock(_)
            )
        })
    }

    pub(super) fn note_reads(&self, reads: &[kv::Span], passage: &Passage) {
        if passage.batch.header.prefetch.is_some() && self.faults.forget_prefetched_reads() {
            return;
        }
        if !reads.is_empty() {
            let timestamps = self.concurrency.timestamps();
            for span in reads {
                timestamps.add(span, passage.read_ts, passage.asker.txn);
            }
        }
    }

    pub(super) fn note_presences(&self, spans: &[kv::Span], passage: &Passage) {
        if !spans.is_empty() {
            let presences = self.concurrency.presences();
            for span in spans {
                presences.add(span, passage.read_ts, passage.asker.txn);
            }
        }
    }
}

fn above_marks<'a>(
    cache: &TimestampCache,
    writes: impl Iterator<Item = BlockWrite<'a>>,
    at: Timestamp,
    txn: Option<TxnId>,
) -> Timestamp {
    if !cache.may_move(at, txn) {
        return at;
    }

    writes.fold(at, |at, write| cache.forward_write(write.key, at, txn))
}
