//! Settles a commit that is cut off, so that "cancelled" means that it has not happened and never will.
//!
//! ```text
//! no decision under way    rollback                                                    Cancelled
//! decision under way       forbid one phase at the first key, then abort the record    Cancelled
//!                          one of the two has committed already                        committed
//!                          one of the two does not answer                              Ambiguous
//! staged                   ask its parts, which refuses those that have not voted      any of the three
//! ```
//! The marker and the aborted record stay for as long as a copy of the commit may arrive.

use crate::staged::Staging;
use crate::{CommitInfo, TxnError, coordinator::Coordinator, state::Phase};
use kv::{
    DomicileId, Header, Key, KvError, Reply, Request, Timestamp, TxnStatus,
    error::Message,
    key,
    reply::TxnReply,
    request::{EndTxn, WaitPolicy},
    transaction::MISSING_PROVES_NS,
};
use std::{pin::pin, sync::Arc};
use tokio::time::{Duration, Instant, timeout};

/// How long a range may take to say what became of a commit.
const SETTLE_TIMEOUT_MS: u64 = 3_000;
/// A commit ends by itself so close to its statement's deadline. Then it knows whether it has reached a range at all.
const DEADLINE_SLACK: Duration = Duration::from_millis(300);

/// Where a commit that is under way may take effect.
#[derive(Clone, Debug)]
pub(crate) enum Decision {
    Record {
        /// Of the deciding record.
        domicile: DomicileId,
        /// If one phase is possible: the key whose version would name the transaction.
        first_key: Option<Key>,
        sent_at: Timestamp,
    },
    Votes(Box<Staging>),
}

impl Coordinator {
    pub async fn commit_unless(
        self: &Arc<Self>,
        interrupt: impl Future<Output = ()>,
    ) -> Result<CommitInfo, TxnError> {
        self.decide_unless(self.commit(), interrupt, |info| info).await
    }

    /// Awaits `commit`, and settles it after an interruption. `settled` makes the result if it has committed all the same.
    pub async fn decide_unless<T>(
        &self,
        commit: impl Future<Output = Result<T, TxnError>>,
        interrupt: impl Future<Output = ()>,
        settled: impl FnOnce(CommitInfo) -> T,
    ) -> Result<T, TxnError> {
        let is_due = || self.state.lock().deadline.is_some_and(|at| at < Instant::now() + DEADLINE_SLACK);
        let ended = {
            let mut commit = pin!(commit);
            tokio::select! {
                biased;
                () = interrupt => {
                    let is_sent = self.state.lock().decision.is_some();
                    if is_sent && is_due() { timeout(DEADLINE_SLACK, commit).await.ok() } else { None }
                }
                ended = &mut commit => Some(ended),
            }
        };

        match ended {
            None => Box::pin(self.settle()).await.map(settled),
            Some(Err(TxnError::Ambiguous { source })) if is_due() => match Box::pin(self.settle()).await {
                Err(TxnError::Cancelled) => Err(TxnError::StatementTimeout { source }),
                outcome => outcome.map(settled),
            },
            Some(ended) => ended,
        }
    }

    /// Ends the transaction after its commit was dropped or has said `Ambiguous`.
    pub async fn settle(&self) -> Result<CommitInfo, TxnError> {
        self.settle_staging().await?;

        let decision = self.state.lock().decision.clone();
        if let Some(Decision::Record { domicile, first_key, sent_at }) = decision {
            match self.forbid(domicile, first_key).await {
                Ok(Some(mut record)) => {
                    self.state.lock().committed_row = record.row.take();
                    self.finish_commit(&record, domicile).await;
                }
                Ok(None) if !self.services.clock.is_within(sent_at, MISSING_PROVES_NS) => {
                    self.state.lock().phase = Phase::Ended;
                    let text = "the commit was cut off on its way, so long ago that its record may have been collected";
                    return Err(KvError::Ambiguous(Message::new(text)).into());
                }
                Ok(None) => {
                    let mut state = self.state.lock();
                    (state.phase, state.decision) = (Phase::Active, None);
                    state.footprint.end_sent = true;
                }
                Err(error) => {
                    self.state.lock().phase = Phase::Ended;
                    let text = format!("the commit was cut off on its way; then: {error}");
                    return Err(KvError::Ambiguous(Message::new(text)).into());
                }
            }
        }

        let committed = self.state.lock().committed;
        let Some(info) = committed else {
            self.rollback().await;
            return Err(TxnError::Cancelled);
        };
        self.await_acknowledgement(info.commit_ts).await;
        Ok(info)
    }

    /// Closes each way by which the commit may take effect. Returns its record if it came first.
    async fn forbid(
        &self,
        domicile: DomicileId,
        first_key: Option<Key>,
    ) -> Result<Option<TxnReply>, KvError> {
        let abort = EndTxn { status: TxnStatus::Aborted as i32, ..Default::default() };
        if let Some(record_key) = first_key {
            let committed = self.abort(EndTxn { record_key, one_phase: true, ..abort.clone() }).await?;
            if committed.is_some() {
                return Ok(committed);
            }
        }

        let record_key = key::txn_record(domicile, self.id);
        let locks = self.state.lock().footprint.domiciles.get(&domicile).map(|d| d.locks.to_vec());
        // The aborted record must outlive every delegated record that has accepted a proposal.
        let domiciles = self.state.lock().footprint.participants.clone().unwrap_or_default();
        let committed = self
            .abort(EndTxn { record_key, lock_spans: locks.unwrap_or_default(), domiciles, ..abort })
            .await?;
        self.check_verdict_age()?;
        self.state.lock().footprint.set_record(domicile);
        Ok(committed)
    }

    async fn abort(&self, end: EndTxn) -> Result<Option<TxnReply>, KvError> {
        let header = {
            let state = self.state.lock();
            let header = self.header_without_deadline(&state, state.sequences.last(), WaitPolicy::Block);
            Header { timeout_ms: SETTLE_TIMEOUT_MS, returns_row: state.returns_row, ..header }
        };

        match self.send(header, vec![Request::EndTxn(end)]).await?.replies.pop().and_then(|r| r.reply) {
            Some(Reply::Txn(record)) if record.txn_status() == TxnStatus::Committed => Ok(Some(record)),
            Some(Reply::Txn(record)) if record.txn_status() == TxnStatus::Aborted => Ok(None),
            _ => Err(KvError::bug("an abort was not answered by an ended record")),
        }
    }
}
