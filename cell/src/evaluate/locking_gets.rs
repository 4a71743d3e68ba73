//! Evaluates many ascending Gets with a lock, as a large UPDATE or DELETE sends them after it has searched an index.
//!
//! One by one, each would open an iterator over the LSM, evict a row from the cache, and take an entry in the lock table. Here they
//! share one pass over the store and one run of locks. Only a key with an intent, a rival or a newer version is evaluated alone.

use super::{Evaluator, LockChange, Stop, check_got_bytes};
use crate::{concurrency::lock_runs::SortedKeys, mvcc::Walk};
use kv::{BatchRequest, Request, Span, key, mvcc::LockStrength, request::Get};

/// Smaller batches are those of short transactions, whose rows belong in the cache.
const GETS_MIN: usize = 512;

/// Returns the requests of the batch, if it qualifies.
pub(super) fn of(batch: &BatchRequest) -> Option<Vec<&Get>> {
    if batch.requests.len() < GETS_MIN || batch.header.txn.is_none() {
        return None;
    }

    let mut gets = Vec::new();
    for request in batch.iter() {
        match request {
            Request::Get(get) if get.lock().covers(LockStrength::Share) => gets.push(get),
            _ => return None,
        }
    }
    gets.is_sorted_by(|a, b| a.key < b.key && a.lock == b.lock).then_some(gets)
}

impl Evaluator<'_> {
    pub(super) fn locking_gets(&mut self, batch: &BatchRequest, gets: &[&Get]) -> Result<(), Stop> {
        let (input, strength) = (self.input, gets[0].lock());
        let span = Span::new(gets[0].key.clone(), key::next(&gets[gets.len() - 1].key));
        // The latches keep new holders away from these keys, so one look serves for all.
        let is_shared = input.locks.has_others(&span, self.txn()?.id);

        let (mut walk, mut got_bytes) = (Walk::new(input.reader, &span), 0);
        for get in gets {
            runtime::background::step();
            let found = walk.find(&get.key).map_err(Self::bad_row)?;
            let is_contended = found.lock.is_some()
                || found.newest.as_ref().is_some_and(|(at, _)| *at > input.read_ts)
                || (is_shared && self.lock_conflict(&get.key, strength).map_err(Self::bad_row)?.is_some());
            let reply = if is_contended {
                self.get(get)?
            } else {
                self.finish_get(get, found.newest.and_then(|(_, value)| value))?
            };

            check_got_bytes(&mut got_bytes, &reply, batch)?;
            self.out.replies.push(reply.into());
        }

        let mut locked = Vec::with_capacity(gets.len());
        for change in std::mem::take(&mut self.out.locks) {
            match change {
                LockChange::Locked(key, _) => locked.push(key),
                other => self.out.locks.push(other),
            }
        }
        if !locked.is_empty() {
            self.out.locks.push(LockChange::LockedRun(SortedKeys::new(locked.iter()).into(), strength));
        }
        Ok(())
    }
}
