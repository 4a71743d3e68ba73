//! Conclude: the steps that follow the staging of a commit, and reads of intents whose outcome was announced (`kv::staged`).

use super::{Evaluator, LockChange, Stop};
use crate::{
    mvcc::{
        Conflict, MvccError, ReadAt, read,
        resolve::{self, Outcome},
    },
    seam::StateReader,
};
use kv::{
    Bytes, KvError, Reply, Span, TxnId,
    command::Keyspace,
    mvcc,
    reply::{DoneReply, TxnReply},
    staged::{Conclude, Step, Vote, as_record},
};

/// A coordinator resolves its intents sooner. A reader resolves older ones, or followers could not serve their keys.
const READ_THROUGH_NS: u64 = 2_000_000_000;

impl Evaluator<'_> {
    pub(super) fn conclude(&mut self, r: &Conclude) -> Result<Reply, Stop> {
        let id = TxnId::from_slice(&r.staged_id).map_err(|e| KvError::invalid(e.to_string()))?;
        let step =
            Step::try_from(r.step).map_err(|_| KvError::invalid(format!("step {} of a commit", r.step)))?;
        match step {
            Step::Ask => return self.ask_for_vote(&mvcc::marker_key(&r.key, id)).map(Reply::Vote),
            Step::Announce => self.out.locks.push(LockChange::Concluded(r.key.clone(), id, r.commit_ts)),
            Step::Resolve => self.resolve_staged(r, id)?,
            Step::Forget => self.forget_vote(&mvcc::marker_key(&r.key, id))?,
        }
        Ok(Reply::Done(DoneReply::default()))
    }

    /// The vote or refusal at a marker, and its length in the store.
    pub(super) fn stored_vote(&self, marker: &[u8]) -> Result<Option<(Vote, usize)>, Stop> {
        let Some(bytes) = self.workspace.get(Keyspace::Markers, marker).map_err(Self::bad_row)? else {
            return Ok(None);
        };
        Ok(Some((Vote::from_marker(&bytes).map_err(Self::bad_row)?.1, bytes.len())))
    }

    fn ask_for_vote(&mut self, marker: &[u8]) -> Result<Vote, Stop> {
        if let Some((vote, _)) = self.stored_vote(marker)? {
            return Ok(vote);
        }

        let refusal = Vote::default();
        if !self.input.faults.ask_without_refusing() {
            self.workspace.put(Keyspace::Markers, marker, &refusal.to_marker(self.input.now));
        }
        Ok(refusal)
    }

    fn resolve_staged(&mut self, r: &Conclude, txn_id: TxnId) -> Result<(), Stop> {
        let record = as_record(r.commit_ts);
        let outcome = Outcome {
            txn_id,
            status: record.txn_status(),
            commit_ts: record.write_ts,
            epoch: 0,
            ignored: Vec::new(),
        };
        resolve::resolve(&mut self.workspace, &Span::point(r.key.clone()), &outcome, &mut 1)
            .map_err(Self::bad_row)?;
        self.out.locks.push(LockChange::Concluded(r.key.clone(), txn_id, r.commit_ts));
        Ok(())
    }

    /// A refusal stays: the part may still arrive.
    fn forget_vote(&mut self, marker: &[u8]) -> Result<(), Stop> {
        if let Some((Vote { at: Some(_), .. }, len)) = self.stored_vote(marker)? {
            self.workspace.delete(Keyspace::Markers, marker, len);
        }
        Ok(())
    }

    /// How a transaction has ended, if the leaseholder knows. A follower may still have intents that were resolved long ago, and
    /// a transaction looks aborted to those who ask after its clean-up. A statement that asks ends the rests of that clean-up.
    pub(super) fn ended(&self, id: TxnId) -> Option<TxnReply> {
        let locks = self.input.locks;
        let record = if self.input.header.is_background { locks.finished(id) } else { locks.meet(id) };
        record.filter(|_| self.input.has_lease)
    }

    /// Reads the key of an intent that a point read has met, if the intent is staged and its outcome is known.
    pub(super) fn read_through(
        &self,
        met: Vec<Conflict>,
        at: &ReadAt<'_>,
    ) -> Result<Option<Bytes>, MvccError> {
        if let [Conflict { key, holder: Some(holder) }] = &met[..]
            && holder.vote_key.is_some()
            && self.input.now < holder.start_ts.add_ns(READ_THROUGH_NS)
            && let Some(record) = self.ended(holder.txn_id)
        {
            return read::get_concluded(&self.workspace, key, &record, at);
        }
        Err(MvccError::Conflict(met))
    }
}
