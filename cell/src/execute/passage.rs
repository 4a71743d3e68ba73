//! A batch on its way through the executor: its timestamps, its deadline and its reply.

use super::Executor;
use crate::{
    concurrency::lock_table::{Asker, Place},
    evaluate::{Mode, end_txn::commit_of},
    mvcc::TxnView,
};
use kv::{
    BatchReply, BatchRequest, KvError, Lease, Request, Timestamp, mvcc::LockStrength, reply::ReplyUnion,
    request::WaitPolicy, transaction::ObservedTimestamp,
};
use std::{sync::atomic::Ordering, time::Duration};
use tokio::time::Instant;

/// A batch on its way: what changes from one attempt to the next.
pub(super) struct Passage {
    pub batch: BatchRequest,
    pub txn: Option<TxnView>,
    pub asker: Asker,
    pub read_ts: Timestamp,
    pub write_ts: Timestamp,
    pub uncertainty_limit: Timestamp,
    /// The uncertainty limit of the present attempt, narrowed as `local_limit` describes.
    pub local_limit: Timestamp,
    pub mode: Mode,
    pub can_forward: bool,
    pub is_write: bool,
    pub deadline: Option<Instant>,
    /// Places in the queues of locks, kept until the batch is done.
    pub places: Vec<Place>,
    /// The key at which a locking read has met a newer version. It takes its locks all the same, and fails afterwards: it would
    /// otherwise lose its turn while its sender refreshes, and a distant sender would lose it every time.
    pub too_old: Option<kv::Key>,
    /// Whether the holders of the intents that it skips have been asked for their fate.
    pub has_asked_skipped: bool,
    /// The holders of old intents that its refreshes have asked.
    pub holders_asked: usize,
    /// How often newer rows have moved a locking read.
    pub moves: usize,
}

impl Passage {
    /// Whether the batch only reads, and asks for new locks.
    pub(super) fn is_locking_read(&self) -> bool {
        self.txn.is_some()
            && !self.batch.header.locks_again
            && self.batch.iter().any(takes_lock)
            && self.batch.iter().all(|r| takes_lock(r) || matches!(r, Request::Get(_)))
    }

    /// Whether a locking read asks for this key without a lock.
    /// Such a read pushes no writer. No field of the request says so: it follows from the shape of the batch.
    pub(super) fn reads_beside_locks(&self, key: &kv::Key) -> bool {
        let is_plain = |r: &Request| matches!(r, Request::Get(get) if get.key == *key) && !takes_lock(r);
        self.is_locking_read() && self.batch.iter().any(is_plain)
    }

    /// Whether the batch moves up to its first reading of the leaseholder's clock. A search for SKIP LOCKED stays, because its
    /// sender reads the index again after any move.
    fn moves_to_reading(&self) -> bool {
        self.can_forward && !self.is_write && self.batch.header.wait_policy != WaitPolicy::Skip as i32
    }

    /// The greatest timestamp that the lease must cover.
    pub(super) fn covers(&self) -> Timestamp {
        self.read_ts.max(self.uncertainty_limit)
    }

    pub(super) fn forward(&mut self, at: Timestamp) {
        self.read_ts.forward(at);
        self.write_ts.forward(at);
    }
}

impl Executor {
    pub(super) fn passage(&self, batch: BatchRequest) -> Result<Passage, KvError> {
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
            local_limit: uncertainty_limit,
            mode,
            can_forward,
            is_write,
            deadline,
            places: Vec::new(),
            too_old: None,
            moves: 0,
            holders_asked: 0,
            has_asked_skipped: batch.header.locks_again,
            batch,
        };
        if mode == Mode::Version && can_forward {
            passage.read_ts = passage.write_ts;
        }
        Ok(passage)
    }

    /// Sets the local limit of an attempt that holds its latches. Only this store's clock reading stays in the batch, and returns
    /// to the sender with the reply.
    pub(super) fn narrow_uncertainty(&self, passage: &mut Passage, lease: &Lease, span: &kv::Span) {
        let Some(txn) = passage.batch.header.txn.as_mut().filter(|txn| txn.has_uncertainty()) else { return };
        txn.observed.retain(|reading| reading.store_id == lease.store_id);
        let is_first_visit = txn.observed.is_empty();
        if is_first_visit {
            txn.observed
                .push(ObservedTimestamp { store_id: lease.store_id, at: self.clock.recent().to_timestamp() });
        }

        let reading = txn.observed[0].at;
        if is_first_visit && passage.moves_to_reading() {
            // The lease and the latches cover only the uncertainty interval.
            passage.forward(reading.min(passage.uncertainty_limit));
        }

        let local = self.ahead.local_limit(reading, lease, span, &*self.replica, &self.faults);
        passage.local_limit = passage.uncertainty_limit.min(local);
    }

    /// The time for a batch's evaluation or reply. A read reuses the clock reading with which its lease has just been checked.
    pub(super) fn time_for(&self, passage: &Passage, lease: Option<&Lease>) -> kv::ClockTimestamp {
        if lease.is_some() && !passage.is_write { self.clock.recent() } else { self.clock.now() }
    }

    pub(super) fn reply(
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
            now: self.time_for(passage, lease),
            range: stale.then(|| (*range).clone()),
            lease: lease.filter(|_| stale).cloned(),
            timestamp: passage.read_ts,
            prefetched: Vec::new(),
            deleted_in_tables: Vec::new(),
        }
    }
}

/// Whether a request takes an unreplicated lock, or must wait for those of others.
pub(super) fn takes_lock(request: &Request) -> bool {
    match request {
        Request::Get(r) => r.lock != LockStrength::None as i32,
        Request::Scan(r) => r.lock != LockStrength::None as i32,
        Request::Presence(_) => request.is_write(),
        Request::Ingest(_) | Request::LockRows(_) | Request::Update(_) => true,
        _ => false,
    }
}
