//! PushTxn: asks a record for the fate of its transaction, and may change it.
//!
//! ```text
//!            young                               expired (5 s, by this leaseholder's clock)
//! missing    Query: nothing                      ABORTED is written
//!            Timestamp: PENDING is written
//!            Abort: ABORTED is written
//! PENDING    Query: nothing                      ABORTED
//!            Timestamp: write_ts moves up
//!            Abort: ABORTED
//! PREPARED: a Timestamp push moves write_ts up; nothing aborts it
//! DELEGATED with participants: the first push counts; Commit is accepted, and any other contests the record
//! ended, other DELEGATED: the answer as it is
//! ```
//! Once ABORTED stands, a heartbeat, delegation or commit that comes later fails on it.
//!
//! Commit makes a missing or PENDING record of the system domicile COMMITTED at any age, unless its write_ts is above the proposal.
//! In all other cases it is a Query.

use super::{
    Evaluator, LockChange, Stop,
    record::{reply_of, status_of},
};
use kv::{
    DomicileId, KvError, Reply, TxnId, TxnRecord, TxnStatus, key,
    request::{PushKind, PushTxn},
    transaction::TXN_RECORD_VERSION,
};

fn awaits_proposal(record: &TxnRecord) -> bool {
    record.status() == TxnStatus::Delegated
        && !record.domiciles.is_empty()
        && record.accepted_ts.is_none()
        && !record.is_contested
}

impl Evaluator<'_> {
    pub(super) fn push_txn(&mut self, r: &PushTxn) -> Result<Reply, Stop> {
        let id = TxnId::from_slice(&r.pushee_id).map_err(|e| KvError::invalid(e.to_string()))?;
        Self::check_record_key(&r.record_key, id)?;
        let kind =
            PushKind::try_from(r.kind).map_err(|_| KvError::invalid(format!("push of kind {}", r.kind)))?;
        let now = self.input.now;
        let found = self.read_record(&r.record_key)?;
        let mut record = match &found {
            Some(record) => record.clone(),
            None => TxnRecord {
                version: TXN_RECORD_VERSION,
                status: TxnStatus::Pending as i32,
                write_ts: r.pushee_start,
                start_ts: r.pushee_start,
                // Nothing was heard of it since it began.
                heartbeat: r.pushee_start,
                ..Default::default()
            },
        };
        if status_of(&record)? == TxnStatus::Pending {
            let is_gone = match &found {
                Some(record) => self.is_expired(record.heartbeat),
                None => self.is_lost_without_record(r.pushee_start),
            };
            if !r.participants.is_empty() {
                record.domiciles.clone_from(&r.participants);
            }
            let is_deciding = key::domicile_of(&r.record_key).is_ok_and(|id| id == DomicileId::SYSTEM);
            if kind == PushKind::Commit && is_deciding && (found.is_none() || record.write_ts <= r.push_to) {
                (record.status, record.write_ts) = (TxnStatus::Committed as i32, r.push_to);
                record.heartbeat.forward(now);
            } else if kind == PushKind::Abort || is_gone {
                record.status = TxnStatus::Aborted as i32;
                record.heartbeat.forward(now);
            } else if kind == PushKind::Timestamp {
                record.write_ts.forward(r.push_to.next());
            }
            if found.as_ref() != Some(&record)
                && (found.is_some() || kind == PushKind::Timestamp || record.status != 0)
            {
                self.write_record(&r.record_key, &record);
            }
        }
        if awaits_proposal(&record) {
            match kind {
                PushKind::Commit if record.write_ts <= r.push_to => record.accepted_ts = Some(r.push_to),
                _ => record.is_contested = true,
            }
            self.write_record(&r.record_key, &record);
        }
        if status_of(&record)? == TxnStatus::Prepared
            && kind == PushKind::Timestamp
            && record.write_ts.forward(r.push_to.next())
        {
            self.write_record(&r.record_key, &record);
        }
        if matches!(status_of(&record)?, TxnStatus::Committed | TxnStatus::Aborted) {
            self.out.locks.push(LockChange::Finished(id, reply_of(&record)));
        }
        Ok(Reply::Txn(reply_of(&record)))
    }
}
