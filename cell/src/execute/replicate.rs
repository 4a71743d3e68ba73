//! Proposes the effect of an evaluation, and holds its latches until the fate of the proposal is known.

use super::{Executor, Passage, Proposal, invariants, waiting_updates::Joined};
use crate::{
    concurrency::{latches::LatchGuard, lock_table::LockTable, tracker::Tracked},
    evaluate::{Evaluation, LockChange},
    mvcc::{Holder, TxnView},
    panics,
};
use futures::future::BoxFuture;
use kv::{BatchReply, KvError, Lease, Request, Timestamp, error::Message};
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

/// An evaluation that has written something, and what it must hold until that is applied.
pub(super) struct Effect {
    pub evaluation: Evaluation,
    pub lease: Arc<Lease>,
    pub guard: LatchGuard,
    pub tracked: Option<Tracked>,
    /// The updates of other transactions whose versions are among the writes.
    pub joined: Joined,
}

impl Executor {
    /// Replicates the effect, and answers.
    pub(super) async fn replicate(&self, passage: &Passage, effect: Effect) -> Result<BatchReply, KvError> {
        let Effect { mut evaluation, lease, guard, tracked, mut joined } = effect;
        let carried = self.piggyback(&passage.batch, &lease, &mut evaluation);
        let Evaluation {
            writes,
            blocks,
            bytes_delta,
            replies,
            write_ts,
            locks,
            adds_data,
            collect_below,
            reserve,
            deleted_in_tables,
            ..
        } = evaluation;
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

        let is_ingested = passage.batch.iter().all(|request| matches!(request, Request::Ingest(_)));
        let is_clean_up = passage.batch.is_clean_up();
        let proposal = Proposal { writes, blocks, bytes_delta, collect_below, is_ingested, is_clean_up };

        // The latches are held until the fate is known, whatever becomes of the caller.
        let (replica, concurrency) = (self.replica.clone(), self.concurrency.clone());
        let txn = passage.txn.clone();
        let under = lease.clone();
        let proposing = Lasting::new(async move {
            joined.begin_proposal();
            let fate = replica.propose(&under, proposal).await;
            if fate.is_ok() {
                apply_locks(concurrency.locks(), &locks, txn.as_ref());
                if let Some((key, reserve)) = reserve {
                    concurrency.reserves().set(&key, reserve);
                }
                if let Err(why) = invariants::above_closed(&*replica, &under, rows_at) {
                    replica.assertion_failed(why);
                }
            }
            joined.end_proposal(&fate);
            drop(tracked);
            drop(guard);
            drop(carried);
            fate
        });
        let proposing = panics::catch_async(proposing);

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
            Ok(Ok(_)) => {
                Ok(BatchReply { deleted_in_tables, ..self.reply(passage, replies, write_ts, Some(&lease)) })
            }
            Ok(Err(e)) => Err(e.into()),
            Err(panic) => {
                let text = format!("the proposal panicked: {panic}");
                self.replica.assertion_failed(panic);
                Err(KvError::Ambiguous(Message::new(text)))
            }
        }
    }
}

/// A future that runs in place, and goes on in a task of its own if it is dropped early.
struct Lasting<T: Send + 'static>(Option<BoxFuture<'static, T>>);

impl<T: Send + 'static> Lasting<T> {
    fn new(work: impl Future<Output = T> + Send + 'static) -> Self {
        Lasting(Some(Box::pin(work)))
    }
}

impl<T: Send + 'static> Future for Lasting<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        // A future that panics is not put back.
        let mut work = self.0.take().expect("nobody polls it after its end");
        let polled = work.as_mut().poll(cx);
        self.0 = polled.is_pending().then_some(work);
        polled
    }
}

impl<T: Send + 'static> Drop for Lasting<T> {
    fn drop(&mut self) {
        if let Some(work) = self.0.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(work);
        }
    }
}

/// Tells the lock table what the batch of `txn` has done.
pub(super) fn apply_locks(locks: &LockTable, changes: &[LockChange], txn: Option<&TxnView>) {
    let holder = |timestamp, strength, replicated| {
        txn.map(|t| Holder {
            txn_id: t.id,
            start_ts: t.start_ts,
            timestamp,
            strength,
            replicated,
            vote_key: None,
        })
    };
    for change in changes {
        match change {
            LockChange::Locked(key, strength) => {
                if let Some(holder) = holder(Timestamp::ZERO, *strength, false) {
                    locks.acquired(key, holder);
                }
            }
            LockChange::LockedRun(keys, strength) => {
                if let Some(holder) = holder(Timestamp::ZERO, *strength, false) {
                    locks.acquired_run(keys.clone(), holder);
                }
            }
            LockChange::Intent(key, at, strength) => {
                if let Some(holder) = holder(*at, *strength, true) {
                    locks.acquired(key, holder);
                }
            }
            LockChange::Stored(lock) => locks.note_stored(lock),
            LockChange::Deleted(lock, _) => locks.note_deleted(lock),
            LockChange::Staged(key, holder) | LockChange::Restored(key, holder) => {
                locks.acquired(key, holder.clone())
            }
            LockChange::Concluded(key, id, commit_ts) => locks.conclude(key, *id, *commit_ts),
            LockChange::Released(span, id) => locks.release_span(span, *id),
            LockChange::Unlocked(span, id) => locks.unlock_span(span, *id),
            LockChange::Weakened(span, id, strength) => locks.weaken_span(span, *id, *strength),
            LockChange::Moved(key, id, at) => locks.moved(key, *id, *at),
            LockChange::Finished(id, record) => locks.note_finished(*id, record),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use tokio::sync::{Mutex, oneshot};

    #[tokio::test]
    async fn work_that_its_caller_drops_keeps_its_latch_until_it_ends() {
        let (latch, (decide, fate)) = (Arc::new(Mutex::new(0)), oneshot::channel());
        let mut held = latch.clone().lock_owned().await;
        assert!(Lasting::new(async move { *held = fate.await.unwrap() }).now_or_never().is_none());

        assert!(latch.try_lock().is_err());
        decide.send(7).unwrap();
        assert_eq!(*latch.lock().await, 7);
    }
}
