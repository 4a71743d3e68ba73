//! Serves updates that the leaseholder computes, and combines those of a hot row into one command.
//!
//! A write holds its row's latch for a round of replication, so a row could take only one write in each round. But an update needs
//! no client between its read and its commit. The update that gets the row therefore also computes those that wait for it:
//!
//! ```text
//! round 1   A: n = 1                               B, C and D arrive and wait
//! round 2   B: n = 2, C: n = 3, D: n = 4           one command with three versions
//! ```
//! Each version has its own timestamp and names its own transaction, as if it had committed alone. The first update has found no
//! rival's lock and has moved above all reads and the closed timestamp, which also holds for the versions above it. No answer leaves
//! before the command is applied. An update that cannot simply commit is left out, and takes its own turn.

use super::{
    ATTEMPTS_MAX, Executor, Passage,
    attempt::{Again, Outcome},
    replicate::Effect,
    waiting_updates::{Fate, Version, WaitingUpdate},
};
use crate::{
    concurrency::latches::LatchGuard,
    evaluate::{end_txn::one_phase_reply, update::compute},
    mvcc::read,
};
use kv::{
    BatchReply, BatchRequest, KvError, Lease, Reply,
    command::Keyspace,
    error::Message,
    large::{self, RowView, UnusedColumns},
    mvcc,
    program::ProgramRunner,
    reply::{DoneReply, ReplyUnion, TxnReply},
    update::Computed,
};
use std::{pin::pin, sync::Arc, task::Poll};
use tokio::time::{Duration, Instant};

/// A command takes no further update once it has reached one of these bounds.
const JOINED_MAX: usize = 256;
const JOINED_BYTES_MAX: usize = 1 << 20;
const JOINING_TIME_MAX: Duration = Duration::from_millis(5);

/// How an update's wait for its row has ended.
enum Turn {
    Own(LatchGuard),
    Committed(Version),
}

impl Executor {
    /// Lets updates run their programs. Only the first call counts.
    pub fn set_programs(&self, runner: Arc<dyn ProgramRunner>) {
        self.programs.get_or_init(|| runner);
    }

    pub(super) fn programs(&self) -> Option<&dyn ProgramRunner> {
        self.programs.get().map(|runner| &**runner)
    }

    /// As `serve`, for a valid batch of an update and its commit.
    pub(super) async fn serve_update(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let (mut passage, mut again) = (self.passage(batch)?, None);
        for _ in 0..ATTEMPTS_MAX {
            let outcome = match self.await_turn(&mut passage, again.take()).await? {
                Turn::Own(guard) => {
                    // It has read nothing yet, so it can move out of the uncertainty of earlier readers (`local_limit`).
                    passage.forward(self.clock.now().to_timestamp());
                    self.attempt(&mut passage, guard)?
                }
                Turn::Committed(version) => Outcome::Reply(self.reply_as_joined(&mut passage, version)),
            };
            let mut reply = match outcome {
                Outcome::Reply(reply) => reply,
                Outcome::Replicate(mut effect) => {
                    self.join_waiting(&passage, &mut effect);
                    self.replicate(&passage, effect).await?
                }
                Outcome::Again(reason) => {
                    again = Some(reason);
                    continue;
                }
            };

            if !passage.batch.header.returns_row
                && let Some(record) = record_of(&mut reply.replies)
            {
                record.row = None;
            }
            return Ok(reply);
        }
        Err(KvError::Overloaded(Message::new(format!("gave up after {ATTEMPTS_MAX} attempts"))))
    }

    /// Waits for what the last attempt lacked and for the latch. Another update of the row may commit this one meanwhile.
    async fn await_turn(&self, passage: &mut Passage, again: Option<Again>) -> Result<Turn, KvError> {
        let (waiting, arrival, deadline) =
            (waiting_update(passage), passage.asker.sequence, passage.deadline);
        let mut own_turn = pin!(async {
            if let Some(again) = again {
                Box::pin(self.prepare_attempt(passage, again)).await?;
            }
            self.latch(passage).await.map(Turn::Own)
        });
        if let Poll::Ready(turn) = futures::poll!(&mut own_turn) {
            return turn;
        }

        let mut offer = self.waiting_updates.offer(arrival, waiting);
        let (fate, turn) = tokio::select! {
            biased;
            fate = &mut offer.fate => (fate.ok(), None),
            turn = &mut own_turn => {
                if offer.withdraw() {
                    return turn;
                }
                let fate = self.until(deadline, "a shared command", &mut offer.fate).await;
                (fate.ok().and_then(Result::ok), Some(turn))
            }
        };
        match (fate, turn) {
            (Some(Fate::Committed(version)), _) => Ok(Turn::Committed(version)),
            (Some(Fate::LeftOut), Some(turn)) => turn,
            (Some(Fate::LeftOut), None) => own_turn.await,
            (None, _) => {
                Err(KvError::Ambiguous(Message::new("the update was proposed, and its fate is not known")))
            }
        }
    }

    /// Adds the versions of the row's waiting updates to the effect of the update in `passage`.
    fn join_waiting(&self, passage: &Passage, effect: &mut Effect) {
        let (update, _) = passage.batch.update().expect("the batch was validated");
        let Effect { evaluation, lease, joined, .. } = effect;
        let row = record_of(&mut evaluation.replies).and_then(|record| record.row.clone());
        let mut newest =
            Version { at: evaluation.write_ts, row: row.expect("an update that writes has a row") };

        let mut began = None;
        for _ in 0..JOINED_MAX {
            let Some((waiting, sender)) = self.waiting_updates.take(&update.key) else { break };
            let began = *began.get_or_insert_with(Instant::now);

            // Two copies of one call may wait at the same time.
            let id = waiting.txn.id;
            let is_copy = passage.asker.txn == Some(id) || joined.contains(id);
            match self.next_version(&waiting, &newest, lease).filter(|_| !is_copy) {
                None => drop(sender.send(Fate::LeftOut)),
                Some(version) => {
                    let key = mvcc::version_key(&update.key, version.at);
                    let value = mvcc::encode_one_phase_version(Some(&version.row[..]), id);
                    let value = mvcc::with_log(value, &waiting.update.log);
                    evaluation.writes.put(Keyspace::Versions, &key, &value);
                    evaluation.bytes_delta += (key.len() + value.len()) as i64;
                    newest = Version { at: version.at, row: version.row.clone() };
                    joined.push(id, version, sender);
                }
            }
            if evaluation.writes.as_bytes().len() >= JOINED_BYTES_MAX || began.elapsed() >= JOINING_TIME_MAX {
                break;
            }
        }

        if newest.at > evaluation.write_ts && newest.at > self.clock.now().to_timestamp() {
            self.ahead.raise(newest.at);
        }
    }

    /// Computes the version that a waiting update writes above `newest`. Returns `None` if the update needs its own turn.
    fn next_version(&self, waiting: &WaitingUpdate, newest: &Version, lease: &Lease) -> Option<Version> {
        let WaitingUpdate { update, txn, write_ts, covers, commit_below } = waiting;
        let at = newest.at.next().max(*write_ts);
        let is_in_time = commit_below.is_zero() || at < *commit_below;
        if !is_in_time || self.replica.check_lease(at.max(*covers)).ok()?.sequence != lease.sequence {
            return None;
        }

        let reader = self.replica.reader();
        let has_committed = read::one_phase_commit(reader, &update.key, txn).ok()?.is_some();
        let is_forbidden =
            reader.get(Keyspace::Markers, &mvcc::marker_key(&update.key, txn.id)).ok()?.is_some();
        if (has_committed || is_forbidden) && !self.faults.repeat_updates() {
            return None;
        }

        // Only an evaluation reads and separates large values.
        let unused = UnusedColumns(update.unused_columns);
        let references = RowView::of(&update.key, &newest.row).references;
        if !references.iter().all(|(_, reference)| unused.contains(reference.column)) {
            return None;
        }
        match compute(self.programs()?, update, &newest.row) {
            Computed::Value(row) => self.is_stored_as_it_is(&update.key, &row).then_some(Version { at, row }),
            Computed::Unchanged | Computed::Declined => None,
        }
    }

    fn is_stored_as_it_is(&self, key: &[u8], row: &[u8]) -> bool {
        if !large::may_have_large_values(key, row) {
            return true;
        }
        let row = RowView::of(key, row);
        row.whole_len() <= large::TOTAL_BYTES_MAX
            && self.replica.row_format().is_none_or(|format| format.large_columns(row.columns).is_empty())
    }

    fn reply_as_joined(&self, passage: &mut Passage, Version { at, row }: Version) -> BatchReply {
        passage.forward(at);
        let epoch = passage.txn.as_ref().map_or(0, |txn| txn.epoch);
        let record = TxnReply { row: Some(row), ..one_phase_reply(at, epoch) };
        self.reply(
            passage,
            vec![Reply::Done(DoneReply::default()).into(), Reply::Txn(record).into()],
            at,
            None,
        )
    }
}

fn waiting_update(passage: &Passage) -> WaitingUpdate {
    let ((update, end), txn) =
        passage.batch.update().zip(passage.txn.clone()).expect("the batch was validated");
    WaitingUpdate {
        update: update.clone(),
        txn,
        write_ts: passage.write_ts,
        covers: passage.covers(),
        commit_below: end.commit_below,
    }
}

fn record_of(replies: &mut [ReplyUnion]) -> Option<&mut TxnReply> {
    match &mut replies.last_mut()?.reply {
        Some(Reply::Txn(record)) => Some(record),
        _ => None,
    }
}
