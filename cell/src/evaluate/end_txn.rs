//! EndTxn: decides a transaction at its record, delegates a local record, or commits a whole batch in one phase.
//!
//! ```text
//! missing, PENDING --Committed--> COMMITTED    if commit timestamp = read timestamp (refreshed), below commit_below
//!                  --Delegated--> DELEGATED    then /system/txn/id decides
//!                  --Aborted----> ABORTED
//!                  --Prepared---> PREPARED     then Committed at any timestamp, or Aborted
//! ABORTED          --anything else--> TxnAborted
//! COMMITTED, DELEGATED --Aborted--> as it is    too late, and for the deciding record to say
//! the same outcome again: the same answer
//! ```
//! A batch may hold writes before the end that commits them: they become versions at once, not intents.
//!
//! One phase leaves no record: the version of the batch's first key names the transaction, by which a repeated request is
//! known. A sender that lost the answer and wants to go another way forbids one phase first, for a copy of its request
//! may still be on its way.

use super::{
    Evaluator, LockChange, Mode, Stop,
    record::{aborted, record_at, reply_of, status_of},
};
use crate::{large::read::ValueReader, mvcc::read};
use kv::{
    BatchRequest, KvError, Reply, Request, Timestamp, TxnId, TxnStatus,
    command::Keyspace,
    error::{Message, TxnRetry},
    mvcc,
    reply::{DoneReply, IncrementReply, ReplyUnion, TxnReply},
    request::EndTxn,
};

impl Evaluator<'_> {
    pub(super) fn end_txn(&mut self, r: &EndTxn) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        Self::check_record_key(&r.record_key, txn.id)?;
        let wanted = match TxnStatus::try_from(r.status) {
            Ok(
                s @ (TxnStatus::Committed | TxnStatus::Aborted | TxnStatus::Delegated | TxnStatus::Prepared),
            ) => s,
            _ => return Err(KvError::invalid(format!("EndTxn to status {}", r.status)).into()),
        };
        let mut record = match self.read_record(&r.record_key)? {
            None if self.has_record() && wanted != TxnStatus::Aborted => {
                return Err(aborted(txn.id, "its record is gone"));
            }
            // A coordinator that is alive makes a record in time; this is a copy that was long on its way.
            None if wanted != TxnStatus::Aborted && self.is_lost_without_record(txn.start_ts) => {
                return Err(aborted(txn.id, "it is old and has no record"));
            }
            None => self.new_record(TxnStatus::Pending)?,
            Some(record) => {
                let status = status_of(&record)?;
                match (status, wanted) {
                    (s, w) if s == w => return Ok(Reply::Txn(reply_of(&record))),
                    (TxnStatus::Aborted, _) => {
                        return Err(aborted(txn.id, "its record was aborted by another"));
                    }
                    (TxnStatus::Committed | TxnStatus::Delegated, TxnStatus::Aborted) => {
                        return Ok(Reply::Txn(reply_of(&record)));
                    }
                    // A repeated request, which whoever ends the prepared transaction has overtaken.
                    (TxnStatus::Committed, TxnStatus::Prepared) => return Ok(Reply::Txn(reply_of(&record))),
                    (TxnStatus::Prepared, TxnStatus::Delegated) => {
                        return Err(KvError::invalid("the transaction is prepared").into());
                    }
                    (TxnStatus::Committed, _) => {
                        return Err(KvError::invalid("the transaction is committed").into());
                    }
                    (TxnStatus::Delegated, TxnStatus::Committed | TxnStatus::Prepared) => {
                        return Err(
                            KvError::invalid("the transaction is decided at its deciding record").into()
                        );
                    }
                    _ => record,
                }
            }
        };
        record.write_ts.forward(self.write_ts);
        // What a prepared transaction has read is locked, so it holds at any timestamp.
        if wanted == TxnStatus::Committed && record.status() != TxnStatus::Prepared {
            self.check_commit(record.write_ts, r)?;
        }
        // An abort keeps the participants that a pusher has stored: one of them may have accepted a proposal.
        if record.status() != TxnStatus::Pending || !r.domiciles.is_empty() {
            record.domiciles = r.domiciles.clone();
        }
        record.status = wanted as i32;
        record.epoch = txn.epoch;
        record.heartbeat.forward(self.input.now);
        record.lock_spans = r.lock_spans.clone();
        record.ignored = txn.ignored.clone();
        self.write_ts.forward(record.write_ts);
        self.write_record(&r.record_key, &record);
        if matches!(wanted, TxnStatus::Committed | TxnStatus::Aborted) {
            self.out.locks.push(LockChange::Finished(txn.id, reply_of(&record)));
        }
        Ok(Reply::Txn(reply_of(&record)))
    }
    fn check_commit(&self, commit_ts: Timestamp, r: &EndTxn) -> Result<(), Stop> {
        if commit_ts != self.input.read_ts && !self.input.can_forward {
            let reason = "its writes were pushed above its reads".to_owned();
            return Err(KvError::TxnRetry(TxnRetry::new(commit_ts, reason)).into());
        }
        if !r.commit_below.is_zero() && commit_ts >= r.commit_below {
            let text = format!("commit at {commit_ts} is not below {}", r.commit_below);
            return Err(KvError::CommitTooLate(Message::new(text)).into());
        }
        if self.is_forbidden_future(commit_ts) {
            let text = format!("commit at {commit_ts} is ahead of the leaseholder's clock");
            return Err(KvError::CommitTooLate(Message::new(text)).into());
        }
        Ok(())
    }

    /// See `Header::commits_at_present`.
    pub(super) fn is_forbidden_future(&self, commit_ts: Timestamp) -> bool {
        self.input.header.commits_at_present && commit_ts > self.input.now
    }

    /// All writes of the batch are versions at `write_ts` by now, the first of which names the transaction.
    pub(super) fn end_one_phase(&mut self, r: &EndTxn) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        if self.input.mode != Mode::Version {
            return Err(KvError::bug("one-phase commit over intents").into());
        }
        let at = self.input.write_ts;
        self.check_commit(at, r)?;
        if !self.written.contains(&r.record_key) {
            return Err(KvError::invalid("a one-phase commit that does not write its first key").into());
        }
        if self.input.faults.release_without_read() {
            self.out.presences.retain(|parent| !r.lock_spans.contains(parent));
        }
        self.out.locks.extend(r.lock_spans.iter().map(|s| LockChange::Released(s.clone(), txn.id)));
        let end = one_phase_reply(at, txn.epoch);
        self.out.locks.push(LockChange::Finished(txn.id, end.clone()));
        Ok(Reply::Txn(end))
    }
    /// Tells whether the transaction has committed in one phase, and sees to it that otherwise it never will.
    pub(super) fn forbid_one_phase(&mut self, r: &EndTxn) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        let committed = read::one_phase_commit(&self.workspace, &r.record_key, txn);
        if let Some(at) = committed.map_err(Self::bad_row)? {
            return repeated_reply(self.input, r, at, txn.epoch);
        }
        let marker = mvcc::marker_key(&r.record_key, txn.id);
        self.workspace.put(Keyspace::Markers, &marker, &self.input.now.encode());
        Ok(Reply::Txn(TxnReply {
            status: TxnStatus::Aborted as i32,
            write_ts: self.write_ts,
            epoch: txn.epoch,
            ..Default::default()
        }))
    }
}

/// Reports a one-phase commit whose first answer was lost.
fn repeated_reply(input: &super::Input<'_>, end: &EndTxn, at: Timestamp, epoch: u32) -> Result<Reply, Stop> {
    let mut reply = one_phase_reply(at, epoch);
    if input.header.returns_row {
        let version = read::version_at(input.reader, &end.record_key, at).map_err(Evaluator::bad_row)?;
        reply.row = version.and_then(|(_, value)| value);
        let values = ValueReader::uncounted(input.reader);
        values.make_whole(&end.record_key, &mut reply.row).map_err(Evaluator::bad_row)?;
    }
    Ok(Reply::Txn(reply))
}

pub(crate) fn one_phase_reply(at: Timestamp, epoch: u32) -> TxnReply {
    TxnReply {
        status: TxnStatus::Committed as i32,
        write_ts: at,
        epoch,
        one_phase: true,
        ..Default::default()
    }
}

/// The end of a batch that commits with the writes before it: in one phase, or at the record of a transaction whose other
/// writes are intents elsewhere.
pub fn commit_of(batch: &BatchRequest) -> Option<&EndTxn> {
    match batch.requests.split_last()?.0.request.as_ref()? {
        Request::EndTxn(end) if end.status == TxnStatus::Committed as i32 && batch.requests.len() > 1 => {
            Some(end)
        }
        _ => None,
    }
}

/// The replies to a batch whose commit is refused: nothing was done.
pub fn refused_commit(batch: &BatchRequest, write_ts: Timestamp, epoch: u32) -> Vec<ReplyUnion> {
    let refused = TxnReply { status: TxnStatus::Pending as i32, write_ts, epoch, ..Default::default() };
    batch
        .requests
        .iter()
        .map(|r| ReplyUnion {
            reply: matches!(r.request, Some(Request::EndTxn(_))).then(|| Reply::Txn(refused.clone())),
        })
        .collect()
}

/// What is known of a commit with writes before it is evaluated.
pub enum Earlier {
    Nothing,
    /// A copy of the batch has committed at the timestamp: the replies to it.
    Committed(Vec<ReplyUnion>, Timestamp),
    /// Its sender has gone another way.
    Forbidden,
}

/// What a commit in `batch` ends. It also holds for one that a former leaseholder has done, for its coordinator may have taken
/// the locks again from this one before it asked.
pub fn ended_by(batch: &BatchRequest, replies: &[ReplyUnion], txn: TxnId) -> Vec<LockChange> {
    let mut out = Vec::with_capacity(batch.requests.len());
    for (request, reply) in batch.iter().zip(replies) {
        match (request, &reply.reply) {
            (Request::EndTxn(end), Some(Reply::Txn(record))) => {
                out.extend(end.lock_spans.iter().map(|s| LockChange::Released(s.clone(), txn)));
                out.push(LockChange::Finished(txn, record.clone()));
            }
            _ => out.push(LockChange::Released(request.span(), txn)),
        }
    }
    out
}

/// Looks whether a copy of a batch that commits was here before.
///
/// # Errors
/// The store's.
pub fn earlier_commit(input: &super::Input<'_>, batch: &BatchRequest, end: &EndTxn) -> Result<Earlier, Stop> {
    let Some(txn) = input.txn else { return Ok(Earlier::Nothing) };
    if input.faults.repeat_updates() && batch.update().is_some() {
        return Ok(Earlier::Nothing);
    }
    if !end.one_phase {
        let record = record_at(input.reader, &end.record_key)?;
        let committed = record.filter(|r| r.status == TxnStatus::Committed as i32);
        return Ok(committed.map_or(Earlier::Nothing, |r| {
            let replies = batch.iter().map(|request| match request {
                Request::EndTxn(_) => Reply::Txn(reply_of(&r)).into(),
                _ => Reply::Done(DoneReply::default()).into(),
            });
            Earlier::Committed(replies.collect(), r.write_ts)
        }));
    }
    let committed = read::one_phase_commit(input.reader, &end.record_key, txn);
    let Some(at) = committed.map_err(Evaluator::bad_row)? else {
        let marker = mvcc::marker_key(&end.record_key, txn.id);
        let forbidden = input.reader.get(Keyspace::Markers, &marker).map_err(Evaluator::bad_row)?;
        return Ok(forbidden.map_or(Earlier::Nothing, |_| Earlier::Forbidden));
    };
    let mut replies = Vec::with_capacity(batch.requests.len());
    for request in batch.iter() {
        replies.push(ReplyUnion::from(match request {
            // What it has read was proved with the commit.
            Request::Put(_)
            | Request::Delete(_)
            | Request::WriteBlock(_)
            | Request::ConditionalPut(_)
            | Request::Update(_)
            | Request::Refresh(_)
            | Request::Presence(_) => Reply::Done(DoneReply::default()),
            Request::EndTxn(_) => repeated_reply(input, end, at, txn.epoch)?,
            Request::Increment(r) => {
                let found = read::version_at(input.reader, &r.key, at).map_err(Evaluator::bad_row)?;
                let value = super::write::counter(found.and_then(|(_, v)| v).as_ref())?;
                Reply::Increment(IncrementReply { value })
            }
            _ => {
                return Err(KvError::invalid("a one-phase commit holds only writes and what was read").into());
            }
        }));
    }
    Ok(Earlier::Committed(replies, at))
}
