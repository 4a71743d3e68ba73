//! One evaluation of a batch under its latches. Nothing here waits.

use super::{
    Executor, Passage,
    passage::takes_lock,
    released::report_released,
    replicate::{Effect, apply_locks},
    validate,
};
use crate::{
    concurrency::{latches::LatchGuard, lock_table::Want, tracker::Tracked},
    evaluate::{
        self, Evaluation, Input, Mode, Stop,
        end_txn::{Earlier, commit_of, earlier_commit, ended_by, refused_commit},
    },
    mvcc::{Conflict, stored_locks},
    seam::StateReader,
};
use kv::{BatchReply, KvError, Lease, Timestamp};
use std::sync::Arc;
use tokio::time::Instant;

/// How often a locking read moves just above a newer row before it moves to the present.
const MOVES_EXACT_MAX: usize = 2;

/// How an attempt ended.
pub(super) enum Outcome {
    Reply(BatchReply),
    Replicate(Effect),
    Again(Again),
}

/// Why a batch needs another attempt.
pub(super) enum Again {
    /// The timestamps were moved.
    Moved,
    /// Ask for the lease first.
    NeedLease,
    /// A value of the future is in the way.
    Later(Timestamp),
    /// Others may have had the locks from a former leaseholder.
    NotBefore(Instant),
    /// These locks would be skipped: ask first whether their holders have ended.
    AskSkipped(Vec<Conflict>),
    /// The batch fails with `error` unless the holder of this intent has ended.
    AskHolder {
        conflict: Box<Conflict>,
        error: Box<KvError>,
    },
    Conflict {
        conflicts: Vec<Conflict>,
        want: Want,
    },
}

impl Executor {
    /// One evaluation under latches.
    pub(super) fn attempt(&self, passage: &mut Passage, guard: LatchGuard) -> Result<Outcome, KvError> {
        let lease = match self.replica.check_lease(passage.covers()) {
            Ok(lease) => Some(lease),
            Err(_) if self.faults.read_without_lease() && !passage.is_write => None,
            Err(_) => return Ok(Outcome::Again(Again::NeedLease)),
        };

        let range = self.replica.descriptor();
        validate::check_range(&passage.batch, &range)?;
        self.check_collected(passage)?;
        if let Some(lease) = &lease {
            self.narrow_uncertainty(passage, lease, &range.span);
        }
        if let Some(lease) = lease.as_ref().filter(|_| !self.faults.forget_stored_locks()) {
            let read = || stored_locks::of_range(self.replica.reader(), &self.replica.descriptor().span);
            let restored = self.concurrency.locks().restore(lease.sequence, read);
            restored.map_err(|e| KvError::Corrupt(kv::error::Message::new(e.to_string())))?;
        }
        if let Some(lease) = &lease {
            self.check_deferred(passage, lease)?;
        }
        if passage.batch.iter().any(takes_lock)
            && let Some(at) = self.locks_from(passage)?
        {
            return Ok(Outcome::Again(Again::NotBefore(at)));
        }

        let tracked = match self.begin_writes(passage) {
            Ok(tracked) => tracked,
            Err(at) => return self.refuse_commit(passage, at).map(Outcome::Reply),
        };
        match self.evaluate(passage, lease.as_deref()) {
            // A newer version or a served read has moved the writes: nothing read before speaks against moving the reads
            // along, and the transaction is spared a refresh.
            Ok(evaluation) if Self::may_follow_writes(passage, &evaluation) => {
                passage.forward(evaluation.write_ts);
                Ok(Outcome::Again(Again::Moved))
            }
            Ok(evaluation)
                if !passage.has_asked_skipped && evaluation.skipped.iter().any(|c| self.is_replicated(c)) =>
            {
                Ok(Outcome::Again(Again::AskSkipped(evaluation.skipped)))
            }
            Ok(mut evaluation) => {
                if !passage.is_write {
                    // Clearing a span takes no latch, so its rows may have gone during the evaluation.
                    self.check_collected(passage)?;
                }
                report_released(&passage.batch, &range.span, &mut evaluation.replies);
                self.note_reads(&evaluation.reads, passage);
                self.note_presences(&evaluation.presences, passage);
                self.note_deleted_locks(&evaluation.locks);
                self.free_abandoned(&evaluation.skipped);
                self.finish(passage, lease, guard, tracked, evaluation)
            }
            Err(Stop::Conflict { conflicts, want }) => {
                Ok(Outcome::Again(Again::Conflict { conflicts, want }))
            }
            Err(Stop::FailedUnlessEnded { conflict, error }) => {
                Ok(Outcome::Again(Again::AskHolder { conflict, error }))
            }
            Err(Stop::Forward(at)) => {
                if passage.is_locking_read() {
                    // One move passes all that was written so far; a move for each newer row would scan again and again.
                    passage.moves += 1;
                    if passage.moves > MOVES_EXACT_MAX {
                        passage.forward(self.clock.now().to_timestamp());
                    }
                }
                passage.forward(at);
                Ok(Outcome::Again(Again::Moved))
            }
            Err(Stop::Later(at)) => Ok(Outcome::Again(Again::Later(at))),
            Err(Stop::NotOnePhase(at)) => self.refuse_commit(passage, at).map(Outcome::Reply),
            Err(Stop::Failed { error: KvError::WriteTooOld(newer), .. }) if passage.is_locking_read() => {
                passage.forward(newer.actual.next());
                (passage.too_old, passage.can_forward) = (Some(newer.key), true);
                Ok(Outcome::Again(Again::Moved))
            }
            Err(Stop::Failed { error, reads }) => {
                self.note_reads(&reads, passage);
                if self.still_holds(passage, lease.as_deref()) {
                    Err(error)
                } else {
                    Ok(Outcome::Again(Again::NeedLease))
                }
            }
        }
    }

    /// When the locks of a batch may be granted, if not now.
    ///
    /// # Errors
    /// They are to be taken again for a transaction that has ended here: a message that was overtaken by the commit.
    fn locks_from(&self, passage: &Passage) -> Result<Option<Instant>, KvError> {
        if !passage.batch.header.locks_again {
            return Ok(self.concurrency.locks_from());
        }
        match passage.asker.txn.filter(|id| self.concurrency.locks().finished(*id).is_some()) {
            Some(id) => Err(KvError::invalid(format!("transaction {id} has ended and needs no locks"))),
            None => Ok(None),
        }
    }

    /// What an evaluation is given, over `reader`. `lease`: under which it runs, if any.
    pub(super) fn with_input<R>(
        &self,
        passage: &Passage,
        reader: &dyn StateReader,
        lease: Option<&Lease>,
        f: impl FnOnce(&Input<'_>) -> R,
    ) -> R {
        f(&Input {
            reader,
            header: &passage.batch.header,
            txn: passage.txn.as_ref(),
            read_ts: passage.read_ts,
            write_ts: passage.write_ts,
            uncertainty_limit: passage.uncertainty_limit,
            local_limit: passage.local_limit,
            mode: passage.mode,
            can_forward: passage.can_forward && lease.is_some(),
            now: self.time_for(passage, lease).to_timestamp(),
            has_lease: lease.is_some(),
            lease_start: lease.map_or(Timestamp::ZERO, |l| l.start),
            deferral: self.deferral(passage, lease),
            locks: self.concurrency.locks(),
            asker: passage.asker,
            waits: self.concurrency.waits(),
            reserves: self.concurrency.reserves(),
            row_format: self.replica.row_format(),
            large_values: self.replica.large_values(),
            faults: &self.faults,
            info: &|| self.replica.range_info(),
            newest: &|| self.replica.newest_version(reader),
            trail: self.replica.trail(),
        })
    }

    pub(super) fn evaluate(&self, passage: &Passage, lease: Option<&Lease>) -> Result<Evaluation, Stop> {
        self.with_input(passage, self.replica.reader(), lease, |input| {
            if passage.mode == Mode::Version
                && let Some(end) = commit_of(&passage.batch)
            {
                match earlier_commit(input, &passage.batch, end)? {
                    Earlier::Nothing => {}
                    Earlier::Committed(replies, write_ts) => {
                        let locks = passage.asker.txn.map(|id| ended_by(&passage.batch, &replies, id));
                        let locks = locks.unwrap_or_default();
                        return Ok(Evaluation { replies, write_ts, locks, ..Default::default() });
                    }
                    Earlier::Forbidden => return Err(Stop::NotOnePhase(passage.write_ts)),
                }
            }
            if passage.batch.update().is_some() {
                return evaluate::update::evaluate(input, &passage.batch, self.programs());
            }
            evaluate::evaluate(input, &passage.batch)
        })
    }

    /// Nothing is done; but the batch may be the repetition of one that was.
    fn refuse_commit(&self, passage: &Passage, at: Timestamp) -> Result<BatchReply, KvError> {
        let epoch = passage.txn.as_ref().map_or(0, |t| t.epoch);
        let mut replies = refused_commit(&passage.batch, at, epoch);
        let mut write_ts = at;
        if let Some(end) = commit_of(&passage.batch) {
            let earlier = self.with_input(passage, self.replica.reader(), None, |input| {
                earlier_commit(input, &passage.batch, end)
            });
            match earlier {
                Ok(Earlier::Committed(repeated, at)) => {
                    if let Some(id) = passage.asker.txn {
                        let ended = ended_by(&passage.batch, &repeated, id);
                        apply_locks(self.concurrency.locks(), &ended, passage.txn.as_ref());
                    }
                    (replies, write_ts) = (repeated, at);
                }
                Err(Stop::Failed { error, .. }) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(self.reply(passage, replies, write_ts, None))
    }

    /// Whether the lease is still the one that was checked before the evaluation: only then was what it found served under it.
    pub(super) fn still_holds(&self, passage: &Passage, lease: Option<&Lease>) -> bool {
        let Some(lease) = lease else { return true };
        self.replica.check_lease(passage.covers()).map(|l| l.sequence) == Ok(lease.sequence)
            || !passage.is_write && self.faults.read_without_lease()
    }

    /// Answers at once if the evaluation has written nothing.
    fn finish(
        &self,
        passage: &Passage,
        lease: Option<Arc<Lease>>,
        guard: LatchGuard,
        tracked: Option<Tracked>,
        evaluation: Evaluation,
    ) -> Result<Outcome, KvError> {
        if !evaluation.writes.is_empty() || !evaluation.blocks.is_empty() {
            let lease = lease.ok_or_else(|| KvError::bug("a write without a lease"))?;
            self.ahead.raise(evaluation.ahead);
            Self::admit_lower_reads(passage, &evaluation, &guard);
            return Ok(Outcome::Replicate(Effect {
                evaluation,
                lease,
                guard,
                tracked,
                joined: Default::default(),
            }));
        }

        apply_locks(self.concurrency.locks(), &evaluation.locks, passage.txn.as_ref());
        drop(guard);
        if !self.still_holds(passage, lease.as_deref()) {
            return Ok(Outcome::Again(Again::NeedLease));
        }
        let reply = self.reply(passage, evaluation.replies, evaluation.write_ts, lease.as_deref());
        Ok(Outcome::Reply(BatchReply { deleted_in_tables: evaluation.deleted_in_tables, ..reply }))
    }
}
