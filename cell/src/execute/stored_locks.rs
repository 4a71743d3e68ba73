//! Lets others past the stored locks of a transaction that has ended, and vouches for locks whose storing is deferred.
//!
//! Invariant: whoever writes where such a lock was, writes above its holder's commit. A prepared transaction has proved its reads
//! only up to an earlier timestamp. So the lock becomes a read at the commit, under a write latch, before it stops nobody.

use super::{Executor, Passage};
use crate::{
    concurrency::{FORMER_LOCKS, latches::Access, stored_locks::SPANS_MAX},
    evaluate::LockChange,
};
use kv::{
    Key, KvError, Lease, Request, Span, Timestamp, TxnId, TxnStatus,
    error::TxnRetry,
    mvcc::LockStrength,
    reply::TxnReply,
    stored_lock::{Deferral, StoredLock},
};

impl Executor {
    /// The promise under which the locks of a batch stay in memory; `None`: they are stored if the batch asks for that.
    ///
    /// A successor takes the locks over, grants no new lock for `FORMER_LOCKS`, or begins when this lease has expired. Its clock may
    /// be behind this one.
    pub(super) fn deferral(&self, passage: &Passage, lease: Option<&Lease>) -> Option<Deferral> {
        let lease = lease.filter(|_| passage.batch.header.may_defer_locks)?;
        let is_deferrable = |request: &Request| match request {
            Request::Get(_) | Request::Presence(_) => true,
            Request::Scan(_) => passage.batch.header.deferred_rows_max > 0,
            _ => false,
        };
        if !passage.batch.iter().all(is_deferrable) || !self.concurrency.locks().has_room() {
            return None;
        }

        let safe_ns = (FORMER_LOCKS.as_nanos() as u64).saturating_sub(self.clock.max_offset_ns());
        let safe_below = self.clock.now().to_timestamp().add_ns(safe_ns).min(lease.expiration);
        let writes_at_present = self.replica.closes_soon().is_zero();
        Some(Deferral { lease_sequence: lease.sequence, safe_below, writes_at_present })
    }

    /// Checks a batch that stores deferred locks. No lock is lost within a lease or in a handover, and after a failover the next
    /// lease grants none at first.
    ///
    /// # Errors
    /// A rival may have had one of them meanwhile.
    pub(super) fn check_deferred(&self, passage: &Passage, lease: &Lease) -> Result<(), KvError> {
        let under = passage.batch.header.deferred_under;
        let is_unbroken = under == 0
            || lease.sequence == under
            || passage.batch.iter().all(|request| self.concurrency.has_locks_of(under, &request.span()))
            || Some(lease.sequence) == under.checked_add(1) && self.concurrency.locks_from().is_some();
        if is_unbroken || self.faults.forget_stored_locks() {
            return Ok(());
        }

        let reason = "its range has changed hands before a lock was stored".to_owned();
        Err(KvError::TxnRetry(TxnRetry::new(passage.write_ts, reason)))
    }

    /// Notes the reads behind the locks that an evaluation deletes for committed transactions.
    pub(super) fn note_deleted_locks(&self, changes: &[LockChange]) {
        for change in changes {
            if let LockChange::Deleted(lock, Some(commit_ts)) = change {
                self.note_as_read(lock, *commit_ts);
            }
        }
    }

    fn note_as_read(&self, lock: &StoredLock, commit_ts: Timestamp) {
        let cache = match lock.strength() {
            LockStrength::KeyShare => self.concurrency.presences(),
            _ => self.concurrency.timestamps(),
        };
        cache.add(&lock.span, commit_ts, lock.holder().ok());
    }

    /// Gets the stored locks that an ended transaction has on `key` out of the way. That of a single row needs no command.
    pub(super) async fn pass_stored_locks(
        &self,
        passage: &Passage,
        key: &Key,
        holder: TxnId,
        record: &TxnReply,
    ) -> Result<(), KvError> {
        let stored = self.concurrency.locks().stored_by(&Span::point(key.clone()), holder, SPANS_MAX + 1);
        let (rows, spans): (Vec<_>, Vec<_>) = stored.into_iter().partition(|lock| lock.span.is_point());
        let mut spans: Vec<Span> = spans.into_iter().map(|lock| lock.span).collect();
        if !rows.is_empty() && self.concurrency.locks().has_many_stored_near(key, holder) {
            // Its coordinator may be gone. Row by row they would take a request all its attempts.
            let index = Span::prefix(&key[..key.len().min(kv::key::INDEX_PREFIX_LEN)]);
            spans.extend(index.intersect(&self.replica.descriptor().span));
        }
        let commit_ts = (record.txn_status() == TxnStatus::Committed).then_some(record.write_ts);

        let passing = async {
            if let Some(row) = rows.first() {
                // The next holder must see what this one has written, also in the future of a GLOBAL table.
                self.clock.reach(commit_ts.unwrap_or_default()).await;
                let _guard = match self.concurrency.latches().enter([(row.span.clone(), Access::Write)]) {
                    Ok(guard) => guard,
                    Err(queued) => queued.granted().await,
                };
                commit_ts.into_iter().for_each(|at| self.note_as_read(row, at));
                self.concurrency.locks().dismiss(key, holder);
            }
            if spans.is_empty() {
                return Ok(());
            }
            self.pusher.resolve(spans, holder, record).await
        };
        self.until(passage.deadline, "the locks of an ended transaction", passing).await?
    }
}
