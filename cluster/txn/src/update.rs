//! A transaction that updates one row, in one call: the leaseholder computes the new row and commits it (`kv::update`).
//!
//! The call is a one-phase commit. It is repeated, forbidden and settled like any other, so it takes effect at most once.

use crate::{
    Transaction, TxnError, coordinator::Coordinator, counts::CommitProtocol, settle::Decision, state::Phase,
};
use kv::{
    Bytes, Header, Key, KvError, Reply, Request, TxnStatus,
    error::{ErrorKind, Message},
    key,
    request::{EndTxn, WaitPolicy},
    transaction::MISSING_PROVES_NS,
    update::Update,
};

/// Whether the caller of an update needs the new row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returns {
    Nothing,
    Row,
}

/// The outcome of `Transaction::commit_update`.
#[derive(Debug)]
pub enum Updated {
    /// The transaction has committed. The new row is present with `Returns::Row`.
    Committed(Option<Bytes>),
    /// The row is absent or does not meet the condition. The read is not tracked, so the caller must commit next.
    Unchanged,
    /// Nothing has happened, and the caller may do the work in this transaction.
    Declined,
}

impl Transaction {
    /// Lets the leaseholder update one row and commit. All cells must be of release 0.10 or later. The logs of `update` hold only
    /// their steps.
    ///
    /// # Errors
    /// As `commit_unless`.
    ///
    /// # Panics
    /// The transaction has read or written before.
    pub async fn commit_update(
        &self,
        update: Update,
        returns: Returns,
        interrupt: impl Future<Output = ()>,
    ) -> Result<Updated, TxnError> {
        let inner = &self.inner;
        let commit = Box::pin(runtime::trace::span("commit").run(inner.send_update(update, returns)));
        inner
            .decide_unless(commit, interrupt, |_| Updated::Committed(inner.state.lock().committed_row.take()))
            .await
    }
}

impl Coordinator {
    async fn send_update(&self, mut update: Update, returns: Returns) -> Result<Updated, TxnError> {
        if self.is_read_only() {
            return Ok(Updated::Declined);
        }
        for log in [&mut update.log, &mut update.log_if_absent].into_iter().filter(|log| !log.is_empty()) {
            *log = kv::change_log::encode(self.id, self.services.clock.now().to_timestamp(), &log[..]);
        }
        let (header, end) = self.begin_update(&update.key, returns)?;
        let mut reply = match self.send(header, vec![Request::Update(update), Request::EndTxn(end)]).await {
            Ok(reply) => reply,
            Err(error) => return self.fail_update(error),
        };

        let Some(Reply::Txn(record)) = reply.replies.pop().and_then(|union| union.reply) else {
            return self
                .fail_update(KvError::Ambiguous(Message::new("an update was not answered by a record")));
        };
        if record.txn_status() == TxnStatus::Committed {
            let info = self.decided(&record, 1, CommitProtocol::InCell);
            self.state.lock().committed_row.clone_from(&record.row);
            self.await_acknowledgement(info.commit_ts).await;
            return Ok(Updated::Committed(record.row));
        }

        let mut state = self.state.lock();
        (state.phase, state.decision, state.returns_row) = (Phase::Active, None, false);
        let has_read = reply.replies.iter().any(|union| union.reply.is_some());
        Ok(if has_read { Updated::Unchanged } else { Updated::Declined })
    }

    /// Makes the header and the end. From here on only the range knows the outcome.
    fn begin_update(&self, row: &Key, returns: Returns) -> Result<(Header, EndTxn), TxnError> {
        let domicile = key::domicile_of(row).map_err(|e| KvError::invalid(e.to_string()))?;
        let state = &mut *self.state.lock();
        state.usable()?;
        assert!(
            state.may_forward() && state.buffer.is_empty() && state.footprint.is_empty(),
            "an update in the cell is its whole transaction"
        );

        let mut header = self.header(state, state.sequences.last(), WaitPolicy::Block)?;
        state.returns_row = returns == Returns::Row;
        (header.can_forward_read_ts, header.returns_row) = (true, state.returns_row);

        // As in `one_batch`, a late copy must fail once the range may have forgotten the first.
        let sent_at = self.services.clock.now().to_timestamp();
        let remembered_until = sent_at.add_ns(MISSING_PROVES_NS);
        let end = EndTxn {
            record_key: row.clone(),
            status: TxnStatus::Committed as i32,
            commit_below: state.commit_limit().map_or(remembered_until, |limit| limit.min(remembered_until)),
            one_phase: true,
            ..Default::default()
        };
        state.begin_decision(Decision::Record { domicile, first_key: Some(row.clone()), sent_at });
        Ok((header, end))
    }

    fn fail_update(&self, error: KvError) -> Result<Updated, TxnError> {
        if error.kind() == ErrorKind::Ambiguous {
            self.state.lock().phase = Phase::Ended;
            return Err(error.into());
        }

        self.undecided(&error);
        self.state.lock().returns_row = false;
        match TxnError::from(error) {
            // A locking read can wait for a slow holder, and its commit reads the deadlines after the wait.
            TxnError::LockNotAvailable { .. } | TxnError::CommitTooLate { .. } => Ok(Updated::Declined),
            error => Err(error),
        }
    }
}
