//! The coordinator's side of a staged commit.
//!
//! ```text
//! all parts vote          committed
//! one certainly has not   the staged intents are aborted; the transaction keeps its locks and commits through its record
//! an answer is lost       the parts are asked, which decides
//! ```
//! A transaction stages at most once. A range gives no reason for a refusal: the commit through the record finds it again.

use crate::{
    CommitInfo, TxnError,
    buffer::BufferedWrite,
    coordinator::Coordinator,
    counts::CommitProtocol,
    settle::Decision,
    state::{Phase, State},
};
use kv::{
    BatchReply, Header, Key, KvError, Reply, Request, Span, Timestamp,
    error::{ErrorKind, Message},
    request::WaitPolicy,
    staged::{Stage, Vote, as_record, tally},
    transaction::MISSING_PROVES_NS,
};
use kv_client::staged::{clean::Announcement, votes::Staged};
use std::sync::Arc;

/// Votes list keys, and many commits are resolved in one command, so only small transactions are staged.
const WRITES_MAX: usize = 128;
const BYTES_MAX: usize = 64 << 10;
const PARTS_MAX: usize = 16;
/// How long the parts may take to say what became of a commit whose answer was lost.
const ASK_TIMEOUT_MS: u64 = 3_000;

/// A staged commit that is under way.
#[derive(Clone, Debug)]
pub(crate) struct Staging {
    staged: Staged,
    sent_at: Timestamp,
}

impl Coordinator {
    /// Cuts sorted writes of one domicile by range, if they suit a staged commit.
    pub fn parts_to_stage<'w>(&self, writes: &'w [BufferedWrite]) -> Option<Vec<&'w [BufferedWrite]>> {
        let suits = (2..=WRITES_MAX).contains(&writes.len())
            && self.allows_fast_writes()
            && writes.iter().map(BufferedWrite::bytes).sum::<usize>() <= BYTES_MAX
            && self.state.lock().counter.is_none()
            && !self.services.cleaner.is_behind();
        if !suits {
            return None;
        }

        let (mut parts, mut rest) = (Vec::new(), writes);
        while let Some(first) = rest.first() {
            let end = self.services.sender.end_of_part(&first.key).filter(|end| first.key < *end)?;
            let (part, after) = rest.split_at(rest.partition_point(|write| write.key < end));
            parts.push(part);
            rest = after;
        }
        (2..=PARTS_MAX).contains(&parts.len()).then_some(parts)
    }

    /// Commits in one round. `None`: it has not committed, and may go on through its record.
    pub async fn commit_staged(
        self: &Arc<Self>,
        parts: &[&[BufferedWrite]],
    ) -> Result<Option<CommitInfo>, TxnError> {
        let mut keys: Vec<Key> = parts.iter().copied().flatten().map(|write| write.key.clone()).collect();
        keys.dedup();

        self.check_required().await?;
        if !reads_only(&self.state.lock(), &keys) {
            Box::pin(self.refresh_to_write_ts()).await?;
        }

        let gate = self.read_gate.write().await;
        let (header, batches) = self.begin_staging(parts, keys)?;
        let sends = batches.into_iter().map(|batch| self.send(header.clone(), batch));
        let answers: Vec<_> = futures::future::join_all(sends).await.into_iter().map(vote_of).collect();
        drop(gate);

        let is_lost = |error: &KvError| {
            matches!(error.kind(), ErrorKind::Ambiguous | ErrorKind::Bug | ErrorKind::Corrupt)
        };
        let has_refusal = answers.iter().any(|answer| match answer {
            Ok(vote) => vote.at.is_none(),
            Err(error) => !is_lost(error),
        });
        let committed = if has_refusal {
            self.end_staging(None, Announcement::Owed)
        } else if answers.iter().all(Result::is_ok) {
            let is_announced = answers.iter().flatten().any(|vote| vote.is_announced);
            let announcement = if is_announced { Announcement::Made } else { Announcement::Owed };
            self.end_staging(tally(answers.iter().flatten()), announcement)
        } else {
            self.settle_staging().await?
        };

        let Some(error) = answers.into_iter().filter_map(Result::err).find(|error| !is_lost(error)) else {
            return Ok(committed);
        };
        self.undecided(&error);
        Err(error.into())
    }

    /// Makes the batch of each part. From here on only the votes know the outcome.
    fn begin_staging(
        &self,
        parts: &[&[BufferedWrite]],
        keys: Vec<Key>,
    ) -> Result<(Header, Vec<Vec<Request>>), TxnError> {
        let state = &mut *self.state.lock();
        state.usable()?;

        let mut commit_below = state.commit_limit().unwrap_or(Timestamp::MAX);
        if reads_only(state, &keys) {
            // The intents keep what was read, wherever they lie. Above the reads, the commit's versions refuse a late copy.
            state.write_ts.forward(state.read_ts.next());
        } else {
            commit_below = commit_below.min(state.read_ts.next());
        }
        let mut header = self.header(state, state.sequences.last(), WaitPolicy::Block)?;
        header.commits_at_present = state.stored.commits_at_present;

        let sent_at = self.services.clock.now().to_timestamp();
        let first_keys: Vec<Key> = parts.iter().map(|part| part[0].key.clone()).collect();
        let batch = |part: &&[BufferedWrite]| {
            let read_at = part.iter().map(|write| state.read_at(&write.key)).collect();
            let stage =
                Stage { key: part[0].key.clone(), parts: first_keys.clone(), read_at, commit_below, sent_at };
            part.iter().map(BufferedWrite::request).chain([Request::Stage(stage)]).collect()
        };
        let batches = parts.iter().map(batch).collect();

        let staged = Staged { staged_id: self.id.twin(), parts: first_keys, keys, commit_ts: None };
        state.begin_decision(Decision::Votes(Box::new(Staging { staged, sent_at })));
        Ok((header, batches))
    }

    /// Decides the staged commit that is under way by asking its parts.
    ///
    /// # Errors
    /// `Ambiguous`.
    pub async fn settle_staging(&self) -> Result<Option<CommitInfo>, TxnError> {
        let Some(Decision::Votes(staging)) = self.state.lock().decision.clone() else { return Ok(None) };

        let why = match staging.staged.ask(&*self.services.sender, ASK_TIMEOUT_MS).await {
            Ok((votes, now)) if now < staging.sent_at.add_ns(MISSING_PROVES_NS) => {
                return Ok(self.end_staging(tally(&votes), Announcement::Owed));
            }
            Ok(_) => "its votes may have been collected".to_owned(),
            Err(error) => error.to_string(),
        };
        self.state.lock().phase = Phase::Ended;
        Err(KvError::Ambiguous(Message::new(format!("the answer to a commit was lost; then: {why}"))).into())
    }

    /// Notes the outcome, and has what is left cleaned up.
    fn end_staging(&self, commit_ts: Option<Timestamp>, announcement: Announcement) -> Option<CommitInfo> {
        let mut state = self.state.lock();
        let Some(Decision::Votes(staging)) = state.decision.take() else { return state.committed };
        let besides = state.footprint.locks_besides(staging.staged.keys.iter());
        state.phase = if commit_ts.is_some() { Phase::Ended } else { Phase::Active };
        drop(state);
        self.services.cleaner.submit(Staged { commit_ts, ..staging.staged }, announcement);

        // Other locks, and a record that heartbeats have made, end as after one phase.
        let record = as_record(Some(commit_ts?));
        if let Some(left) =
            self.left_of_one_batch(&record, None, besides).and_then(|left| self.begin_release(left))
        {
            self.services.resolver.submit_or_leave(left);
        }
        Some(self.decided(&record, 1, CommitProtocol::Parallel))
    }
}

/// Whether the transaction has read nothing but these sorted keys.
fn reads_only(state: &State, keys: &[Key]) -> bool {
    let is_among = |span: Span| span.is_point() && keys.binary_search(&span.start).is_ok();
    !state.tasks.have_read()
        && !state.has_copy_reads()
        && state.presences.is_empty()
        && state.statement_presences.is_empty()
        && state.reads.iter().chain(state.statement_reads.iter()).all(is_among)
        && state.deferred.iter().all(|read| !read.presence_only && keys.binary_search(&read.key).is_ok())
}

fn vote_of(answer: Result<BatchReply, KvError>) -> Result<Vote, KvError> {
    match answer?.replies.pop().and_then(|reply| reply.reply) {
        Some(Reply::Vote(vote)) => Ok(vote),
        _ => Err(KvError::Ambiguous(Message::new("a part did not answer with its vote"))),
    }
}
