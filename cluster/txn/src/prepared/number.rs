//! The number of a prepared transaction's commit (`crate::number`).
//!
//! An intent on the counter would stop all numbered commits, so the process that commits lays it, in the transaction's name. Several
//! processes may do so at once, and a request may arrive after the end.
//!
//! Invariant: the counter moves once. Each write expects a value that was read before the record was seen to be PREPARED, and
//! the commit leaves the counter above all such values for good.

use super::directory::PreparedTxn;
use crate::Db;
use kv::{
    BatchReply, BatchRequest, Bytes, Header, Key, KvError, Reply, Request, Timestamp, Txn, TxnId, TxnStatus,
    error::ErrorKind,
    mvcc::LockStrength,
    request::{ConditionalPut, Get, WaitPolicy},
};
use kv_client::resolve::system_header;

const NUMBER_TIMEOUT_MS: u64 = 20_000;
/// An attempt fails only if it has lost its lock to a new leaseholder or a deadlock.
const ATTEMPTS_MAX: u32 = 20;
const PROBE_TIMEOUT_MS: u64 = 2_000;

impl Db {
    /// Lays the intent on the counter, unless the transaction has ended. Returns the time below which it must not commit.
    pub(super) async fn number_prepared(&self, entry: &PreparedTxn) -> Result<Timestamp, KvError> {
        let is_passing = |error: &KvError| {
            error.kind() == ErrorKind::RestartTxn
                || matches!(error, KvError::ConditionFailed(_) | KvError::Deadlock(_))
        };
        for _ in 1..ATTEMPTS_MAX {
            match self.try_numbering(entry).await {
                Err(error) if is_passing(&error) => {}
                done => return done,
            }
        }
        self.try_numbering(entry).await
    }

    async fn try_numbering(&self, entry: &PreparedTxn) -> Result<Timestamp, KvError> {
        // The lock only keeps this commit's turn. The read does not see the intent of an earlier attempt.
        let (key, sequence) = (entry.counter.clone(), entry.counter_sequence);
        let get = Get { key: key.clone(), lock: LockStrength::Exclusive as i32 };
        let mut locked = self.send_for(entry, sequence.saturating_sub(1), Request::Get(get)).await?;
        let Some(Reply::Get(found)) = locked.replies.pop().and_then(|r| r.reply) else {
            return Err(KvError::bug("a read was not answered as such"));
        };
        if self.record_of(entry).await?.txn_status() != TxnStatus::Prepared {
            return Ok(Timestamp::ZERO);
        }

        let put = ConditionalPut {
            key,
            value: successor(found.value.as_ref())?,
            expected: found.value,
            sequence,
            ..Default::default()
        };
        let laid = self.send_for(entry, sequence, Request::ConditionalPut(put)).await?;
        laid.txn.map(|txn| txn.write_ts).ok_or_else(|| KvError::bug("an intent was laid at no timestamp"))
    }

    /// Sends a request in the name of a prepared transaction. All that this one has read is locked, so any timestamp will do.
    async fn send_for(
        &self,
        entry: &PreparedTxn,
        sequence: u32,
        request: Request,
    ) -> Result<BatchReply, KvError> {
        let txn = Txn { sequence, ..entry.txn_at(self.clock().now().to_timestamp()) };
        let header = Header { txn: Some(txn), can_forward_read_ts: true, ..system_header(NUMBER_TIMEOUT_MS) };
        self.sender().send(BatchRequest::new(header, [request])).await
    }

    /// The transaction that has a lock or an intent on a counter. The question takes no lock and writes nothing: no counter is empty.
    pub(super) async fn holder_of(&self, counter: Key) -> Result<Option<TxnId>, KvError> {
        let probe = ConditionalPut {
            key: counter,
            value: Bytes::new(),
            expected: Some(Bytes::new()),
            sequence: 0,
            ..Default::default()
        };
        let header = Header { wait_policy: WaitPolicy::Error as i32, ..system_header(PROBE_TIMEOUT_MS) };
        match self.sender().send(BatchRequest::new(header, [Request::ConditionalPut(probe)])).await {
            Err(KvError::LockConflict(conflict)) => Ok(TxnId::from_slice(&conflict.holder_id).ok()),
            Ok(_) | Err(KvError::ConditionFailed(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// A counter has 8 bytes, big-endian. An absent one is 0.
fn successor(counter: Option<&Bytes>) -> Result<Bytes, KvError> {
    let bytes = counter.map_or(Some([0; 8]), |value| <[u8; 8]>::try_from(&value[..]).ok());
    let next = bytes.and_then(|bytes| i64::from_be_bytes(bytes).checked_add(1));
    let next =
        next.ok_or_else(|| KvError::invalid("the counter of a prepared transaction cannot be moved"))?;
    Ok(Bytes::copy_from_slice(&next.to_be_bytes()))
}
