//! Lets others past the stored locks of a transaction that has ended.
//!
//! Invariant: whoever writes where such a lock was, writes above its holder's commit. A prepared transaction has proved its reads
//! only up to an earlier timestamp. So the lock becomes a read at the commit, under a write latch, before it stops nobody.

use super::{Executor, Passage};
use crate::{
    concurrency::{latches::Access, stored_locks::SPANS_MAX},
    evaluate::LockChange,
};
use kv::{
    Key, KvError, Span, Timestamp, TxnId, TxnStatus, mvcc::LockStrength, reply::TxnReply,
    stored_lock::StoredLock,
};

impl Executor {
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
        cache.lock().add(&lock.span, commit_ts, lock.holder().ok());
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
