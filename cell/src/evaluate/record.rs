//! Records: how they lie in the store; HeartbeatTxn and RemoveTxnRecord.
//!
//! A record is one unversioned row: the version of its key at timestamp zero.

use super::{Evaluator, Stop};
use crate::{mvcc::MvccError, seam::StateReader};
use kv::{
    Bytes, Key, KvError, Reply, Span, Timestamp, TxnId, TxnRecord, TxnStatus,
    command::Keyspace,
    error::TxnAborted,
    key, mvcc,
    reply::{DoneReply, TxnReply},
    request::{HeartbeatTxn, RemoveTxnRecord},
    transaction::{ENDED_KEPT_MS, HEARTBEAT_EXPIRY_MS, MISSING_PROVES_NS, TXN_RECORD_VERSION},
};
use prost::Message as _;

/// How long a new leaseholder listens for heartbeats before it takes a coordinator for gone: an interval, and a try that
/// failed because the lease was on its way.
const LISTEN_MS: u64 = 3_500;

pub(super) const NS_PER_MS: u64 = 1_000_000;

pub(super) fn status_of(record: &TxnRecord) -> Result<TxnStatus, Stop> {
    TxnStatus::try_from(record.status)
        .map_err(|_| Evaluator::bad_row(format!("transaction record of status {}", record.status)))
}

pub(super) fn reply_of(record: &TxnRecord) -> TxnReply {
    TxnReply {
        status: record.status,
        write_ts: record.write_ts,
        epoch: record.epoch,
        lock_spans: record.lock_spans.clone(),
        domiciles: record.domiciles.clone(),
        ignored: record.ignored.clone(),
        one_phase: false,
        row: None,
        accepted_ts: record.accepted_ts,
        is_overtaken: record.is_overtaken,
    }
}

pub(super) fn aborted(id: TxnId, reason: &str) -> Stop {
    let txn_id = Bytes::copy_from_slice(&id.0);
    KvError::TxnAborted(TxnAborted { txn_id, reason: reason.to_owned() }).into()
}

pub(super) fn record_at(reader: &dyn StateReader, record_key: &Key) -> Result<Option<TxnRecord>, Stop> {
    let at = mvcc::version_key(record_key, Timestamp::ZERO);
    let Some(bytes) = reader.get(Keyspace::Versions, &at).map_err(Evaluator::bad_row)? else {
        return Ok(None);
    };
    let Some(value) = mvcc::decode_version(&bytes).map_err(Evaluator::bad_row)? else { return Ok(None) };
    TxnRecord::decode(value).map(Some).map_err(Evaluator::bad_row)
}

/// # Panics
/// If a decision is taken back or a push is forgotten: others have acted on both.
fn assert_follows(before: &TxnRecord, after: &TxnRecord) {
    let (from, to) = (before.write_ts, after.write_ts);
    assert!(to >= from, "a transaction's record goes back from {from} to {to}");
    if matches!(before.status(), TxnStatus::Committed | TxnStatus::Aborted) {
        assert_eq!(before.status(), after.status(), "a transaction is decided twice");
    }
    if before.is_contested || before.accepted_ts.is_some() {
        assert_eq!(
            before.accepted_ts, after.accepted_ts,
            "a delegated record changes its answer to a proposal"
        );
    }
    if before.status() == TxnStatus::Prepared {
        assert_ne!(after.status(), TxnStatus::Pending, "a prepared transaction could expire again");
    }
    if before.status() == TxnStatus::Committed {
        assert_eq!(from, to, "a commit timestamp changes");
    }
}

/// One page of `old_records`.
#[derive(Debug, Default)]
pub struct OldRecords {
    pub records: Vec<(Key, TxnRecord)>,
    /// The first key that was not looked at.
    pub resume: Option<Key>,
}

/// Records in `span` that were last heard of before `before`; at most `rows_max` are looked at. For the pass that finishes and
/// removes them.
///
/// # Errors
/// The store's.
pub fn old_records(
    reader: &dyn StateReader,
    span: &Span,
    before: Timestamp,
    rows_max: usize,
) -> Result<OldRecords, MvccError> {
    let mut out = OldRecords::default();
    for (seen, row) in reader.range(Keyspace::Versions, &span.start, &span.end, false).enumerate() {
        let (at, bytes) = row?;
        let record_key = at.slice(..mvcc::split_version_key(&at)?.0.len());
        if seen == rows_max {
            out.resume = Some(record_key);
            break;
        }

        match mvcc::decode_version(&bytes).ok().flatten().and_then(|value| TxnRecord::decode(value).ok()) {
            Some(record) if record.heartbeat < before => out.records.push((record_key, record)),
            Some(_) => {}
            None => tracing::warn!(key = %key::Redacted(&record_key), "a transaction record is malformed"),
        }
    }
    Ok(out)
}

impl Evaluator<'_> {
    /// Whether the coordinator of a record last heard of at `heartbeat` is gone.
    pub(super) fn is_expired(&self, heartbeat: Timestamp) -> bool {
        let now = self.input.now;
        now > heartbeat.add_ns(HEARTBEAT_EXPIRY_MS * NS_PER_MS)
            && now > self.input.lease_start.add_ns(LISTEN_MS * NS_PER_MS)
    }

    /// Whether an ABORTED record that was written at `since` may have been collected. A new lease does not change that.
    fn may_be_collected(&self, since: Timestamp) -> bool {
        self.input.now > since.add_ns(MISSING_PROVES_NS) && !self.input.faults.trust_missing_records()
    }

    /// Whether a transaction that began at `start` and has no record counts as aborted.
    pub(super) fn is_lost_without_record(&self, start: Timestamp) -> bool {
        self.is_expired(start) || self.may_be_collected(start)
    }

    pub(super) fn read_record(&self, record_key: &Key) -> Result<Option<TxnRecord>, Stop> {
        record_at(&self.workspace, record_key)
    }
    pub(super) fn write_record(&mut self, record_key: &Key, record: &TxnRecord) {
        if let Ok(Some(before)) = self.read_record(record_key) {
            assert_follows(&before, record);
        }
        let at = mvcc::version_key(record_key, Timestamp::ZERO);
        self.workspace.put(Keyspace::Versions, &at, &mvcc::encode_version(Some(&record.encode_to_vec())));
    }
    /// A record for this batch's transaction, not yet written.
    pub(super) fn new_record(&self, status: TxnStatus) -> Result<TxnRecord, Stop> {
        let txn = self.txn()?;
        Ok(TxnRecord {
            version: TXN_RECORD_VERSION,
            status: status as i32,
            epoch: txn.epoch,
            write_ts: self.write_ts,
            start_ts: txn.start_ts,
            heartbeat: self.input.now,
            ..Default::default()
        })
    }
    pub(super) fn has_record(&self) -> bool {
        self.input.header.txn.as_ref().is_some_and(|t| t.has_record)
    }
    /// The record's key must be that of the transaction, or anybody could end any other.
    pub(super) fn check_record_key(record_key: &Key, id: TxnId) -> Result<(), Stop> {
        match key::split_prefix(record_key) {
            Ok((_, key::TABLE_TXN, 1, rest)) if rest == id.0 => Ok(()),
            _ => Err(KvError::invalid("the key is not that of the transaction's record").into()),
        }
    }

    pub(super) fn heartbeat_txn(&mut self, r: &HeartbeatTxn) -> Result<Reply, Stop> {
        let txn = self.txn()?;
        Self::check_record_key(&r.record_key, txn.id)?;
        let record = match self.read_record(&r.record_key)? {
            None if self.has_record() => return Err(aborted(txn.id, "its record is gone")),
            None if r.needed_since.is_some_and(|since| self.may_be_collected(since)) => {
                return Err(aborted(txn.id, "it was silent for so long that another may have aborted it"));
            }
            None => {
                let record = self.new_record(TxnStatus::Pending)?;
                self.write_record(&r.record_key, &record);
                record
            }
            Some(mut record) => {
                match status_of(&record)? {
                    TxnStatus::Aborted => return Err(aborted(txn.id, "its record was aborted by another")),
                    TxnStatus::Committed => {}
                    TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Delegated | TxnStatus::Prepared => {
                        record.heartbeat.forward(self.input.now);
                        record.epoch = record.epoch.max(txn.epoch);
                        record.is_overtaken = r.is_overtaken;
                        if status_of(&record)? == TxnStatus::Pending {
                            record.write_ts.forward(self.write_ts);
                        }
                        self.write_record(&r.record_key, &record);
                    }
                }
                record
            }
        };
        Ok(Reply::Txn(reply_of(&record)))
    }

    pub(super) fn remove_txn_record(&mut self, r: &RemoveTxnRecord) -> Result<Reply, Stop> {
        let Some(record) = self.read_record(&r.record_key)? else {
            return Ok(Reply::Done(DoneReply::default()));
        };
        // A coordinator that has committed in one phase leaves a record that only its heartbeats have made.
        let gone = match status_of(&record)? {
            TxnStatus::Prepared => false,
            _ if r.own => true,
            TxnStatus::Committed | TxnStatus::Delegated | TxnStatus::Aborted => {
                self.input.now > record.heartbeat.add_ns(ENDED_KEPT_MS * NS_PER_MS)
            }
            TxnStatus::Pending | TxnStatus::Staging => {
                return Err(KvError::invalid("the transaction has not ended").into());
            }
        };
        if gone {
            let at = mvcc::version_key(&r.record_key, Timestamp::ZERO);
            self.workspace.delete(Keyspace::Versions, &at, record.encoded_len());
        }
        Ok(Reply::Done(DoneReply { count: u64::from(gone), ..Default::default() }))
    }
}
