//! Update: locks and reads a row, runs a program over it, and commits the result in one phase.
//!
//! These are the two batches that a router would send, evaluated under one latch. All rules for locks and timestamps therefore
//! apply unchanged, and the lock never enters the lock table.

use super::{Evaluation, Input, Stop, end_txn::refused_commit};
use crate::panics;
use kv::{
    BatchRequest, Header, KvError, Reply, Request,
    mvcc::LockStrength,
    program::ProgramRunner,
    reply::DoneReply,
    request::{Get, Put},
    update::{Computed, Update},
};

/// Evaluates a batch of an update and its commit. A commit's reply has the new row, whether the sender wants it or not.
///
/// # Errors
/// See [`Stop`]. `NotOnePhase` declines the update.
pub fn evaluate(
    input: &Input<'_>,
    batch: &BatchRequest,
    runner: Option<&dyn ProgramRunner>,
) -> Result<Evaluation, Stop> {
    let (Some((update, end)), Some(txn), Some(runner)) = (batch.update(), input.txn, runner) else {
        return Err(Stop::NotOnePhase(input.write_ts));
    };

    let lock = Get { key: update.key.clone(), lock: LockStrength::NoKeyUpdate as i32 };
    let header = Header { unused_columns: update.unused_columns, ..Header::default() };
    let mut read = super::evaluate(input, &BatchRequest::new(header, [Request::Get(lock)]))?;
    assert!(read.writes.is_empty(), "an update stores no lock");
    let Some(Reply::Get(found)) = read.replies.pop().and_then(|union| union.reply) else {
        return Err(KvError::bug("the read of an update has no reply").into());
    };

    let computed = match &found.value {
        Some(row) => compute(runner, update, row),
        None => update.if_absent.clone().map_or(Computed::Unchanged, Computed::Value),
    };
    let value = match computed {
        Computed::Value(value) => value,
        Computed::Declined => return Err(Stop::NotOnePhase(input.write_ts)),
        Computed::Unchanged => {
            let mut replies = refused_commit(batch, input.write_ts, txn.epoch);
            replies[0] = Reply::Done(DoneReply::default()).into();
            return Ok(Evaluation { replies, locks: Vec::new(), ..read });
        }
    };

    // The read needs no entry in the timestamp cache, because the new version keeps later writes above it.
    let log = if found.value.is_some() { &update.log } else { &update.log_if_absent };
    let put = Put { key: update.key.clone(), value: value.clone(), sequence: txn.sequence, log: log.clone() };
    let commit = BatchRequest::new(Header::default(), [Request::Put(put), Request::EndTxn(end.clone())]);
    let mut written = super::evaluate(input, &commit)?;
    if let Some(Reply::Txn(record)) = &mut written.replies[1].reply {
        record.row = Some(value);
    }
    Ok(written)
}

/// Runs the program. A panic only declines it, because a program shares no state with the replica.
pub(crate) fn compute(runner: &dyn ProgramRunner, update: &Update, row: &[u8]) -> Computed {
    let columns = kv::large::RowView::of(&update.key, row).columns;
    panics::catch(|| runner.update(update, columns)).unwrap_or(Computed::Declined)
}
