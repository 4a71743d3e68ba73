//! Spares the clean-up of staged commits the latches of hot rows.
//!
//! The next writer of a row resolves a staged intent in its own command. So the clean-up finds nothing at a hot row, but a latch would
//! keep its writers out for a whole round of replication.

use super::{Executor, Passage, validate};
use crate::mvcc::read;
use kv::{Request, mvcc::LockRecord, staged::Step};

impl Executor {
    /// Turns the resolution of each committed intent that is gone into an announcement, which needs no latch.
    ///
    /// All intents of a commit were applied before it was decided, and none comes back. So one that the leaseholder lacks has been
    /// resolved. Any other replica may not have it yet, and an aborted part may still be on its way.
    pub(super) fn skip_replaced_intents(&self, passage: &mut Passage) {
        if !matches!(passage.batch.iter().next(), Some(Request::Conclude(r)) if r.step() == Step::Resolve) {
            return;
        }
        let Ok(lease) = self.replica.check_lease(passage.covers()) else { return };

        let replaced: Vec<bool> =
            passage.batch.iter().map(|request| self.resolves_nothing(request)).collect();

        // The keys were read without latches, so they may have left the range meanwhile.
        let is_in_range = validate::check_range(&passage.batch, &self.replica.descriptor()).is_ok();
        if !is_in_range || !self.still_holds(passage, Some(&lease)) {
            return;
        }
        for (union, is_replaced) in passage.batch.requests.iter_mut().zip(replaced) {
            if is_replaced && let Some(Request::Conclude(r)) = &mut union.request {
                r.set_step(Step::Announce);
            }
        }
    }

    /// A failure of the store is left to the evaluation.
    pub(super) fn resolves_nothing(&self, request: &Request) -> bool {
        let Request::Conclude(r) = request else { return false };
        let is_gone = |lock: Option<LockRecord>| lock.is_none_or(|lock| lock.txn_id != r.staged_id);
        r.step() == Step::Resolve
            && r.commit_ts.is_some()
            && read::lock_of(self.replica.reader(), &r.key).is_ok_and(is_gone)
    }
}
