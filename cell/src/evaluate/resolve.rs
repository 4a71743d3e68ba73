//! ResolveIntent: ends the locks of a transaction in a span, or moves its intents up.

use super::{Evaluator, LockChange, Stop};
use crate::mvcc::{
    Holder,
    resolve::{self, Outcome},
    scan,
};
use kv::{
    Key, KvError, Reply, Span, Timestamp, TxnId, TxnStatus,
    mvcc::LockStrength,
    reply::{DoneReply, TxnReply},
    request::{KeptLock, ResolveIntent},
};

impl Evaluator<'_> {
    pub(super) fn resolve_intent(&mut self, r: &ResolveIntent) -> Result<Reply, Stop> {
        let txn_id = TxnId::from_slice(&r.txn_id).map_err(|e| KvError::invalid(e.to_string()))?;
        let status = TxnStatus::try_from(r.status)
            .ok()
            .filter(|s| matches!(s, TxnStatus::Committed | TxnStatus::Aborted | TxnStatus::Pending))
            .ok_or_else(|| KvError::invalid(format!("intents resolved to status {}", r.status)))?;
        let outcome =
            Outcome { txn_id, status, commit_ts: r.commit_ts, epoch: r.epoch, ignored: r.ignored.clone() };
        let resolved = resolve::resolve(&mut self.workspace, &r.span, &outcome, &mut self.resolves_left)
            .map_err(|e| self.stop(e, LockStrength::Exclusive))?;
        let count = resolved.count as u64;
        let mut resume = resolved.resume;
        let mut done = scan::scanned_part(&r.span, resume.as_ref(), false);
        if let Some(rest) = self.delete_locks(r, &done, txn_id)? {
            resume = Some(Span::new(rest.clone(), r.span.end.clone()));
            done.end = rest;
        }

        if r.is_partial_rollback() {
            self.undo_locks(done, resolved.keys, txn_id, r.kept.as_deref());
        } else if status == TxnStatus::Pending {
            let moved = resolved.keys.into_iter().map(|k| LockChange::Moved(k, txn_id, r.commit_ts));
            self.out.locks.extend(moved);
        } else {
            self.out.locks.push(LockChange::Released(done, txn_id));
            let end = TxnReply {
                status: r.status,
                write_ts: r.commit_ts,
                epoch: r.epoch,
                ignored: r.ignored.clone(),
                ..Default::default()
            };
            self.out.locks.push(LockChange::Finished(txn_id, end));
        }

        Ok(Reply::Done(DoneReply { count, resume }))
    }

    /// Ends or weakens the locks in memory for a rollback to a savepoint, which has removed the intents at `undone`.
    fn undo_locks(&mut self, span: Span, undone: Vec<Key>, txn_id: TxnId, kept: Option<&KeptLock>) {
        let changes = &mut self.out.locks;
        changes.extend(undone.iter().map(|key| LockChange::Released(Span::point(key.clone()), txn_id)));
        let Some(kept) = kept else { return changes.push(LockChange::Unlocked(span, txn_id)) };

        let holder = Holder {
            txn_id,
            start_ts: kept.txn_start,
            timestamp: Timestamp::ZERO,
            strength: kept.strength(),
            replicated: false,
            vote_key: None,
        };
        changes.extend(undone.into_iter().map(|key| LockChange::Restored(key, holder.clone())));
        changes.push(LockChange::Weakened(span, txn_id, holder.strength));
    }
}
