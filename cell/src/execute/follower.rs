//! Reads that any replica may serve, without the lease and without latches.

use super::{Executor, Passage, validate};
use crate::evaluate::{self, Stop};
use kv::{BatchReply, BatchRequest, KvError, Request, Timestamp};

impl Executor {
    /// Serves a batch that allows a follower read; `None`: it needs the lease.
    pub(super) fn serve_without_lease(&self, passage: &Passage) -> Option<Result<BatchReply, KvError>> {
        if asks_only(&passage.batch) {
            return Some(self.describe_ranges(passage));
        }

        let reply = self.follower_read(passage);
        self.replica.note_past_read(reply.is_some());
        reply
    }

    /// Serves the changes above `from` as far as they are closed here. It never asks for the lease, which would wake the range.
    pub(super) fn closed_changes(
        &self,
        passage: &mut Passage,
        from: Timestamp,
    ) -> Result<BatchReply, KvError> {
        let closed = self.replica.closed();
        if passage.read_ts > from
            && let Err(elsewhere) = self.replica.note_changes_read()
            && closed <= from
        {
            return Err(elsewhere);
        }
        passage.read_ts = passage.read_ts.min(closed).max(from);

        // As in `follower_read`, the snapshot comes after the closed timestamp and between two checks of the span.
        validate::check_range(&passage.batch, &self.replica.descriptor())?;
        let snapshot = self.replica.snapshot();
        let snapshot =
            snapshot.ok_or_else(|| KvError::unavailable("the replica's rows are being replaced"))?;
        validate::check_range(&passage.batch, &self.replica.descriptor())?;
        self.check_collected(passage)?;

        let evaluated =
            self.with_input(passage, &*snapshot, None, |input| evaluate::evaluate(input, &passage.batch));
        let evaluation = evaluated.map_err(stopped)?;
        Ok(self.reply(passage, evaluation.replies, evaluation.write_ts, None))
    }

    fn describe_ranges(&self, passage: &Passage) -> Result<BatchReply, KvError> {
        validate::check_range(&passage.batch, &self.replica.descriptor())?;
        let evaluation = self.evaluate(passage, None).map_err(stopped)?;
        Ok(self.reply(passage, evaluation.replies, evaluation.write_ts, None))
    }

    /// A read below the closed timestamp, without lease or latches; `None`: it must go to the leaseholder.
    fn follower_read(&self, passage: &Passage) -> Option<Result<BatchReply, KvError>> {
        if passage.is_write
            || passage.covers() > self.replica.closed()
            || passage.batch.header.timestamp.is_zero() && passage.txn.is_none()
            // Own intents may not have come here yet.
            || passage.txn.as_ref().is_some_and(|t| t.sequence > 0)
            || !passage.batch.iter().all(Request::suits_followers)
        {
            return None;
        }
        // A snapshot from before a merge does not say all about the part that the range has gained.
        validate::check_range(&passage.batch, &self.replica.descriptor()).ok()?;
        let snapshot = self.replica.snapshot()?;
        // Both after it was taken: what is missing in it was announced before, and a range that was cut since does not say
        // what is closed in the part that it lost.
        if validate::check_range(&passage.batch, &self.replica.descriptor()).is_err() {
            return None;
        }
        if let Err(error) = self.check_collected(passage) {
            return Some(Err(error));
        }
        let evaluated =
            self.with_input(passage, &*snapshot, None, |input| evaluate::evaluate(input, &passage.batch));
        match evaluated {
            Ok(evaluation) if !evaluation.skipped.is_empty() => None,
            Ok(evaluation) => Some(Ok(self.reply(passage, evaluation.replies, evaluation.write_ts, None))),
            // A refresh may have failed by an intent that the leaseholder has resolved already.
            Err(Stop::Failed { error: KvError::TxnRetry(_), .. }) => None,
            Err(Stop::Failed { error, .. }) => Some(Err(error)),
            // An intent below the closed timestamp: the leaseholder knows what to do about it.
            Err(_) => None,
        }
    }
}

/// Whether a batch asks for nothing but what this replica knows of ranges.
pub(crate) fn asks_only(batch: &BatchRequest) -> bool {
    batch.iter().all(|r| matches!(r, Request::RangeInfo(_) | Request::LookupRange(_)))
}

fn stopped(stop: Stop) -> KvError {
    match stop {
        Stop::Failed { error, .. } => error,
        _ => KvError::bug("a look at the range met a lock"),
    }
}
