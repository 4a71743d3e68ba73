//! What whoever meets a lock does: asks the record for the holder's fate, resolves the lock by it, and finishes the clean-up
//! of a coordinator that is gone.
//!
//! ```text
//! lock in D -> PushTxn at /D/txn/id -> Pending: wait | Committed, Aborted: resolve
//!                      DELEGATED    -> PushTxn at /system/txn/id, which decides; a proposal that D has accepted goes there first
//! ```
//! The record's leaseholder judges whether a pending or missing record is abandoned, and then writes ABORTED there; a
//! coordinator that is alive after all fails on it when it delegates or commits, and one that lost the answer to its commit
//! finds COMMITTED. For that reason the record's leaseholder removes for others than the coordinator old records only.

use crate::{
    Sender,
    resolve::{remove_records, resolve_intents, system_header},
};
use kv::{
    BatchRequest, Bytes, DomicileId, KvError, Reply, Request, Span, Timestamp, TxnId, TxnStatus, key,
    mvcc::LockRecord,
    reply::TxnReply,
    request::{PushKind, PushTxn, ResolveIntent},
};

/// How long a push may take, milliseconds.
const PUSH_TIMEOUT_MS: u64 = 5_000;

/// Whom one meets, as its lock tells.
#[derive(Clone, Debug, PartialEq)]
pub struct Pushee {
    pub id: TxnId,
    /// The domicile of the locked key: where the pushee's local record is.
    pub domicile: DomicileId,
    pub start: Timestamp,
    pub epoch: u32,
}

impl Pushee {
    /// # Errors
    /// The key or the lock is corrupt.
    pub fn of_lock(locked: &[u8], lock: &LockRecord) -> Result<Pushee, kv::DecodeError> {
        Ok(Pushee {
            id: lock.txn_id()?,
            domicile: key::domicile_of(locked)?,
            start: lock.txn_start,
            epoch: lock.epoch,
        })
    }
}

/// Asks for the fate of `pushee`, and may change it: see [`PushKind`]. `push_to` is for `PushKind::Timestamp`. The answer is
/// the deciding record's, with `ignored` and `lock_spans` of the local one.
///
/// # Errors
/// `Retry`: the record could not be reached; the lock stays as it is, ask again.
pub async fn push(
    sender: &dyn Sender,
    pushee: &Pushee,
    kind: PushKind,
    push_to: Timestamp,
    pusher: Option<TxnId>,
) -> Result<TxnReply, KvError> {
    let local = push_record(sender, pushee, pushee.domicile, kind, push_to, pusher).await?;
    if local.txn_status() != TxnStatus::Delegated {
        return Ok(local);
    }
    let request = push_request(pushee, DomicileId::SYSTEM, kind, push_to, pusher);
    let deciding = push_deciding_record(sender, request, &local).await?;
    if deciding.txn_status() == TxnStatus::Delegated {
        return Err(KvError::bug("a deciding record is itself delegated"));
    }

    // A late proposal can recreate a deciding record that was removed, but only after all delegated records are gone.
    if deciding.txn_status() == TxnStatus::Committed && !local.domiciles.is_empty() {
        let again =
            push_record(sender, pushee, pushee.domicile, PushKind::Query, Timestamp::ZERO, pusher).await?;
        if again.txn_status() != TxnStatus::Delegated {
            return Ok(again);
        }
    }

    let mut record = TxnReply { ignored: local.ignored, lock_spans: local.lock_spans, ..deciding };
    if is_pending(&record) {
        record.write_ts.forward(local.write_ts);
    }
    Ok(record)
}

/// Sends `request`, unless the proposal that `local` has accepted ends the transaction. Its client may have been told of that commit.
async fn push_deciding_record(
    sender: &dyn Sender,
    mut request: PushTxn,
    local: &TxnReply,
) -> Result<TxnReply, KvError> {
    request.participants.clone_from(&local.domiciles);
    if let Some(commit_ts) = local.accepted_ts {
        let proposal = PushTxn { kind: PushKind::Commit as i32, push_to: commit_ts, ..request.clone() };
        let record = ask_record(sender, proposal).await?;
        if !is_pending(&record) {
            return Ok(record);
        }
    }
    ask_record(sender, request).await
}

fn is_pending(record: &TxnReply) -> bool {
    matches!(record.txn_status(), TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Prepared)
}
pub async fn push_record(
    sender: &dyn Sender,
    pushee: &Pushee,
    domicile: DomicileId,
    kind: PushKind,
    push_to: Timestamp,
    pusher: Option<TxnId>,
) -> Result<TxnReply, KvError> {
    ask_record(sender, push_request(pushee, domicile, kind, push_to, pusher)).await
}
fn push_request(
    pushee: &Pushee,
    domicile: DomicileId,
    kind: PushKind,
    push_to: Timestamp,
    pusher: Option<TxnId>,
) -> PushTxn {
    PushTxn {
        record_key: key::txn_record(domicile, pushee.id),
        pushee_id: id_bytes(pushee.id),
        kind: kind as i32,
        push_to,
        pushee_start: pushee.start,
        pusher_id: pusher.map_or_else(Bytes::new, id_bytes),
        participants: Vec::new(),
    }
}
async fn ask_record(sender: &dyn Sender, push: PushTxn) -> Result<TxnReply, KvError> {
    let reply =
        sender.send(BatchRequest::new(system_header(PUSH_TIMEOUT_MS), [Request::PushTxn(push)])).await?;
    match reply.replies.into_iter().next().and_then(|r| r.reply) {
        Some(Reply::Txn(record)) => Ok(record),
        _ => Err(KvError::bug("a push was not answered by a record")),
    }
}
fn id_bytes(id: TxnId) -> Bytes {
    Bytes::copy_from_slice(&id.0)
}

/// Resolves the locks of a transaction in `spans` by what its record said. Of a pending one, whose timestamp was pushed, the
/// intents move up to `record.write_ts`, so that the reader may pass.
///
/// # Errors
/// Some may be left; calling it again is harmless.
pub async fn resolve(
    sender: &dyn Sender,
    spans: Vec<Span>,
    id: TxnId,
    record: &TxnReply,
) -> Result<(), KvError> {
    let status = match record.txn_status() {
        TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Prepared if record.write_ts.is_zero() => {
            return Ok(());
        }
        TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Prepared => TxnStatus::Pending,
        TxnStatus::Delegated => return Err(KvError::bug("a delegated record decides nothing")),
        decided => decided,
    };
    let template = ResolveIntent {
        span: Span::default(),
        txn_id: id_bytes(id),
        status: status as i32,
        commit_ts: record.write_ts,
        epoch: record.epoch,
        ignored: record.ignored.clone(),
        lock_generation: 0,
        kept: None,
    };
    resolve_intents(
        sender,
        spans.into_iter().map(|span| ResolveIntent { span, ..template.clone() }).collect(),
    )
    .await
}

/// Finishes what an ended transaction's coordinator left in one domicile, that of `pushee`: resolves its intents there, then
/// removes its record there if that is old enough. Each domicile sees to itself, for where its intents lie is told to nobody
/// outside. The deciding record of several goes when none of them needs it any more. Does nothing while it is pending.
///
/// For the pass that collects old records (cell): a coordinator that is alive cleans up by itself.
///
/// # Errors
/// A part is left; calling it again is harmless.
pub async fn finish(sender: &dyn Sender, pushee: &Pushee) -> Result<TxnReply, KvError> {
    let record = push(sender, pushee, PushKind::Query, Timestamp::ZERO, None).await?;
    if is_pending(&record) {
        return Ok(record);
    }
    resolve(sender, record.lock_spans.clone(), pushee.id, &record).await?;
    if pushee.domicile == DomicileId::SYSTEM {
        // As if it had begun just now: where it has no record any more, none is made.
        let young = Pushee { start: Timestamp::MAX, ..pushee.clone() };
        for domicile in record.domiciles.iter().map(|d| DomicileId(*d)) {
            match push_record(sender, &young, domicile, PushKind::Query, Timestamp::ZERO, None).await {
                Ok(local) if local.txn_status() == TxnStatus::Delegated => return Ok(record),
                Err(error) if error != crate::route::no_domicile(domicile) => return Err(error),
                _ => {}
            }
        }
    }
    remove_records(sender, vec![key::txn_record(pushee.domicile, pushee.id)], false).await?;
    Ok(record)
}
