//! LockRows: locks many rows that a transaction has read, if nothing is in the way. It never waits.

use super::{Evaluator, LockChange, Stop};
use crate::{
    concurrency::{lock_runs::SortedKeys, lock_table::Want},
    mvcc::{Walk, walk::Found},
};
use kv::{KvError, Reply, mvcc::LockRecord, reply::DoneReply, request::LockRows};

impl Evaluator<'_> {
    pub(super) fn lock_rows(&mut self, r: &LockRows) -> Result<Reply, Stop> {
        let (txn, input, strength) = (self.txn()?, self.input, self.strength(r.lock));
        if !r.keys.is_sorted_by(|a, b| a < b)
            || !r.keys.iter().all(|key| r.span.contains(key))
            || r.span.is_point()
        {
            return Err(KvError::invalid("rows to lock do not ascend, or leave their span").into());
        }

        let is_shared = input.locks.has_others(&r.span, txn.id);
        let is_unwritten = self.is_unwritten_since(&r.span, input.read_ts)?;
        let mut walk = Walk::new(input.reader, &r.span);
        for key in &r.keys {
            let found = if is_unwritten {
                Found { lock: walk.lock(key).map_err(Self::bad_row)?, newest: None }
            } else {
                walk.find(key).map_err(Self::bad_row)?
            };
            let intent = found.lock.map(LockRecord::decode_shared).transpose().map_err(Self::bad_row)?;
            if intent.is_some_and(|intent| intent.txn_id[..] != txn.id.0[..])
                || found.newest.is_some_and(|(at, _)| at > input.read_ts)
                || (is_shared && input.locks.conflict(key, input.asker, Want::Lock(strength)).is_some())
            {
                return Ok(Reply::Done(DoneReply::default()));
            }
        }

        self.out.locks.push(LockChange::LockedRun(SortedKeys::new(r.keys.iter()).into(), strength));
        Ok(Reply::Done(DoneReply { count: r.keys.len() as u64, ..Default::default() }))
    }
}
