//! Commits or rolls back a prepared transaction, in any process.
//!
//! The deciding record stays for the pass that collects old ones, so whoever comes second learns the outcome.

use super::directory::PreparedTxn;
use crate::{Db, TxnError};
use futures::future::BoxFuture;
use kv::{
    BatchRequest, DomicileId, Header, Key, KvError, Reply, Request, Span, Timestamp, Txn, TxnStatus,
    error::Message,
    key,
    reply::TxnReply,
    request::{EndTxn, PushKind},
    transaction::MISSING_PROVES_NS,
};
use kv_client::{
    recover::{self, Pushee},
    resolve::{remove_records, system_header},
};
use tokio::time::{Duration, timeout};

const DECIDE_TIMEOUT_MS: u64 = 20_000;
/// How long the caller waits until the locks are freed. After that it goes on in the background.
const CLEAN_UP_WAIT_MAX: Duration = Duration::from_secs(2);

/// What is to become of a prepared transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Commit,
    RollBack,
}

impl Db {
    /// Says whether the transaction has ended by this verdict. Otherwise it was not prepared, or not any more. The decision needs only
    /// the system domicile.
    ///
    /// # Errors
    /// The system domicile cannot be reached. The verdict may stand all the same; ask again.
    pub fn end_prepared<'a>(
        &'a self,
        entry: &'a PreparedTxn,
        verdict: Verdict,
    ) -> BoxFuture<'a, Result<bool, TxnError>> {
        Box::pin(async move {
            let asked_at = self.clock().now().to_timestamp();
            let mut prepared = self.record_of(entry).await?;
            if prepared.txn_status() != TxnStatus::Prepared {
                return Ok(false);
            }
            let is_numbered = verdict == Verdict::Commit && !entry.counter.is_empty();
            if is_numbered {
                prepared.write_ts.forward(self.number_prepared(entry).await?);
            }
            let Some(record) = self.decide_prepared(entry, prepared, verdict).await? else {
                if is_numbered {
                    // The rollback may have cleaned up before the counter was taken.
                    let (counter, record) =
                        (vec![Span::point(entry.counter.clone())], self.record_of(entry).await?);
                    recover::resolve(&**self.sender(), counter, entry.id(), &record).await?;
                }
                return Ok(false);
            };
            // A range takes an abort also where no record is, and that of another's commit may have been collected by now.
            if verdict == Verdict::RollBack && !self.clock().is_within(asked_at, MISSING_PROVES_NS) {
                let text =
                    "the rollback took so long that another may have committed the transaction meanwhile";
                return Err(KvError::Ambiguous(Message::new(text)).into());
            }

            let cleaning = tokio::spawn(self.clone().clean_up(entry.clone(), record.clone()));
            if verdict == Verdict::Commit {
                self.clock().reach(record.write_ts).await;
            }
            drop(timeout(CLEAN_UP_WAIT_MAX, cleaning).await);
            Ok(true)
        })
    }

    /// Commits the prepared transaction that holds a counter, if one does, and returns it. Only a commit takes the counter for it,
    /// and if the process of that commit has died, all numbered commits wait. It does no harm if the process lives.
    ///
    /// # Errors
    /// The system domicile cannot be reached.
    pub fn finish_numbered(&self, counter: Key) -> BoxFuture<'_, Result<Option<PreparedTxn>, TxnError>> {
        Box::pin(async move {
            let Some(holder) = self.holder_of(counter).await? else { return Ok(None) };
            let mut entries = self.prepared_txns().await?.into_iter();
            let Some(entry) = entries.find(|entry| entry.id() == holder) else { return Ok(None) };
            let is_committed = self.end_prepared(&entry, Verdict::Commit).await?;
            Ok(is_committed.then_some(entry))
        })
    }

    /// Returns the record, unless the other verdict came first.
    async fn decide_prepared(
        &self,
        entry: &PreparedTxn,
        prepared: TxnReply,
        verdict: Verdict,
    ) -> Result<Option<TxnReply>, KvError> {
        let status = if verdict == Verdict::Commit { TxnStatus::Committed } else { TxnStatus::Aborted };
        let at = self.clock().now().to_timestamp().max(prepared.write_ts);
        let txn = Txn { ignored: prepared.ignored, ..entry.txn_at(at) };
        let end = EndTxn {
            record_key: key::txn_record(DomicileId::SYSTEM, entry.id()),
            status: status as i32,
            lock_spans: prepared.lock_spans,
            domiciles: prepared.domiciles,
            ..Default::default()
        };

        let header = Header { txn: Some(txn), ..system_header(DECIDE_TIMEOUT_MS) };
        let mut reply = match self.sender().send(BatchRequest::new(header, [Request::EndTxn(end)])).await {
            Err(KvError::TxnAborted(_)) => return Ok(None),
            reply => reply?,
        };
        match reply.replies.pop().and_then(|r| r.reply) {
            Some(Reply::Txn(record)) => Ok(Some(record).filter(|record| record.txn_status() == status)),
            _ => Err(KvError::bug("EndTxn was not answered by a record")),
        }
    }

    /// What fails here is done by whoever meets the entry or the locks.
    async fn clean_up(self, entry: PreparedTxn, record: TxnReply) {
        let domiciles = record.domiciles.iter().map(|id| DomicileId(*id));
        let freeing: Vec<_> = domiciles.map(|domicile| self.free(&entry, &record, domicile)).collect();
        let (removed, of_system, of_others) = tokio::join!(
            self.remove_entry(&entry, &record),
            recover::resolve(&**self.sender(), record.lock_spans.clone(), entry.id(), &record),
            futures::future::join_all(freeing),
        );

        let freed = of_others.into_iter().chain([of_system]).collect::<Result<(), KvError>>();
        if let Err(error) = removed.and(freed.map_err(TxnError::from)) {
            tracing::debug!(txn = %entry.id(), %error, "a prepared transaction has ended and is not cleaned up");
        }
    }

    /// Resolves the locks in one domicile, and then removes the record there.
    async fn free(
        &self,
        entry: &PreparedTxn,
        record: &TxnReply,
        domicile: DomicileId,
    ) -> Result<(), KvError> {
        // As if it had begun just now: where it has no record any more, none is made.
        let (sender, young) = (&**self.sender(), Pushee { start: Timestamp::MAX, ..entry.pushee() });
        let local =
            recover::push_record(sender, &young, domicile, PushKind::Query, Timestamp::ZERO, None).await?;

        // A restricted domicile does not tell its keys.
        let mut spans = local.lock_spans;
        if spans.is_empty() {
            spans.extend(
                entry
                    .indexes
                    .iter()
                    .filter(|span| key::domicile_of(&span.start).ok() == Some(domicile))
                    .cloned(),
            );
        }
        recover::resolve(sender, spans, entry.id(), record).await?;
        remove_records(sender, vec![key::txn_record(domicile, entry.id())], true).await
    }
}
