//! Acknowledges a commit in several domiciles without waiting for its deciding record.
//!
//! Writing that record takes two round trips from most regions: to its leaseholder, and from there to another region. So once all
//! intents are laid, the coordinator proposes the commit timestamp to the deciding record and to every delegated record at once.
//! It acknowledges when the former has committed, or when all of the latter have accepted.
//!
//! Everybody else reaches the deciding record through a delegated one (`kv_client::recover`):
//!
//! ```text
//! it has accepted       the pusher repeats the proposal at the deciding record, and obeys the answer
//! it has not accepted   the push contests it, so that it never will; the pusher may then push or abort the deciding record
//! ```
//! After a unanimous acceptance, nobody can therefore ask for anything but this commit. Recovery needs no other participant, so the
//! loss of one region leaves no row locked in the others.
//!
//! A deciding record that has had a heartbeat, or that guards locks of the system domicile, can be aborted directly. Such a
//! transaction makes no proposal.

use crate::{Db, coordinator::Coordinator, footprint::Proposal, state::State};
use futures::future::join_all;
use kv::{
    DomicileId, KvError, Reply, Request, Timestamp, TxnStatus,
    error::{Message, TxnAborted, TxnRetry},
    key,
    reply::TxnReply,
    request::{PushKind, PushTxn},
    transaction::MISSING_PROVES_NS,
};
use kv_client::resolve::system_header;
use std::{pin::pin, sync::atomic::Ordering};

impl Db {
    /// Says that every process of the cluster understands `PushKind::Commit`. There is no way back.
    pub fn allow_unanimous_commits(&self) {
        self.services.unanimous_commits.store(true, Ordering::Relaxed);
    }
}

impl State {
    /// Returns the timestamp to propose to the delegated records in `domiciles`, if any. Only the first decision can be a proposal.
    pub fn begin_proposal(&mut self, domiciles: &[u32]) -> Option<Timestamp> {
        // A proposal is unconditional, so the coordinator makes the checks of `EndTxn` itself.
        let is_valid = self.write_ts == self.read_ts
            && self.commit_limit().is_none_or(|limit| self.write_ts < limit)
            && self.timeout_ms().is_ok();
        let are_listed = !domiciles.is_empty() && self.footprint.participants.as_deref() == Some(domiciles);
        if is_valid && are_listed && self.footprint.may_propose() {
            self.footprint.proposal = Proposal::UnderWay;
            return Some(self.write_ts);
        }
        self.footprint.rule_out_proposal();
        None
    }
}

impl Coordinator {
    /// Delegates a local record for a commit. All delegations of a transaction list the same participants.
    pub async fn delegate(&self, domicile: DomicileId) -> Result<TxnReply, KvError> {
        let participants = {
            let footprint = &mut self.state.lock().footprint;
            let may_propose =
                self.services.unanimous_commits.load(Ordering::Relaxed) && footprint.may_propose();
            let listed = if may_propose { footprint.written().map(|id| id.0).collect() } else { Vec::new() };
            footprint.participants.get_or_insert(listed).clone()
        };
        self.end(domicile, TxnStatus::Delegated, &participants).await
    }

    /// Proposes to commit at `commit_ts`, and returns the committed record.
    ///
    /// # Errors
    /// `TxnRetry` or `TxnAborted` if the deciding record has rejected the proposal. Otherwise `Ambiguous`, because a single
    /// acceptance lets a pusher commit the transaction.
    pub async fn propose(&self, commit_ts: Timestamp, participants: &[u32]) -> Result<TxnReply, KvError> {
        let mut asked = Vec::new();
        for id in participants {
            asked.push(self.propose_at(DomicileId(*id), commit_ts, participants));
        }
        let mut all_accept = pin!(async move {
            let answers = join_all(asked).await;
            answers.iter().all(|answer| matches!(answer, Ok(local) if local.accepted_ts == Some(commit_ts)))
        });
        let mut deciding = pin!(self.propose_at(DomicileId::SYSTEM, commit_ts, participants));

        // `None` stands for a unanimous acceptance.
        let verdict = tokio::select! {
            biased;
            verdict = &mut deciding => if verdict.is_err() && all_accept.await { None } else { Some(verdict) },
            is_unanimous = &mut all_accept => if is_unanimous { None } else { Some(deciding.await) },
        };
        match verdict {
            None => Ok(TxnReply {
                status: TxnStatus::Committed as i32,
                write_ts: commit_ts,
                domiciles: participants.to_vec(),
                ..Default::default()
            }),
            Some(Ok(record)) => self.obey_verdict(record),
            Some(Err(error)) => {
                Err(KvError::Ambiguous(Message::new(format!("the commit was proposed; then: {error}"))))
            }
        }
    }

    async fn propose_at(
        &self,
        domicile: DomicileId,
        commit_ts: Timestamp,
        participants: &[u32],
    ) -> Result<TxnReply, KvError> {
        let header = system_header(self.state.lock().timeout_ms().unwrap_or(1));
        let push = PushTxn {
            record_key: key::txn_record(domicile, self.id),
            pushee_id: self.id.0.to_vec().into(),
            kind: PushKind::Commit as i32,
            push_to: commit_ts,
            pushee_start: self.start_ts,
            participants: participants.to_vec(),
            ..Default::default()
        };
        match self.send(header, vec![Request::PushTxn(push)]).await?.replies.pop().and_then(|r| r.reply) {
            Some(Reply::Txn(record)) => Ok(record),
            _ => Err(KvError::bug("a proposal was not answered by a record")),
        }
    }

    fn obey_verdict(&self, record: TxnReply) -> Result<TxnReply, KvError> {
        self.check_verdict_age()?;
        if record.txn_status() == TxnStatus::Committed {
            return Ok(record);
        }

        let mut state = self.state.lock();
        state.footprint.proposal = Proposal::Rejected;
        state.footprint.set_record(DomicileId::SYSTEM);
        if record.txn_status() == TxnStatus::Aborted {
            let reason = "its record was aborted by another".to_owned();
            return Err(KvError::TxnAborted(TxnAborted { txn_id: self.id.0.to_vec().into(), reason }));
        }
        state.write_ts.forward(record.write_ts);
        Err(KvError::TxnRetry(TxnRetry::new(
            record.write_ts,
            "its writes were pushed above its reads".to_owned(),
        )))
    }

    /// Checks that an answer of the deciding record can be trusted.
    ///
    /// # Errors
    /// `Ambiguous` if a late proposal may have recreated the record after its garbage collection.
    pub fn check_verdict_age(&self) -> Result<(), KvError> {
        let has_proposed =
            matches!(self.state.lock().footprint.proposal, Proposal::UnderWay | Proposal::Rejected);
        if has_proposed && !self.services.clock.is_within(self.start_ts, MISSING_PROVES_NS) {
            let text = "the commit began so long ago that its record may have been collected";
            return Err(KvError::Ambiguous(Message::new(text)));
        }
        Ok(())
    }
}
