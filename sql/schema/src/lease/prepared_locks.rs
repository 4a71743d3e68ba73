//! Passes advisory and table locks from a session to its prepared transaction, and gives them up when that has ended.
//!
//! Invariant: a mode never leaves its row on the way. The transaction's claim is written beside the session's, which goes afterwards.

use super::holder::Lease;
use super::lock_rows::{self, Write};
use super::locker::{Locker, RELEASED_TOGETHER_MAX, lost, wake};
use super::prepared_owner::owner_of;
use super::queue::{Claim, Queue};
use catalog::locks::{LockTag, Modes};
use futures::future::BoxFuture;
use kv::TxnId;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::error::SqlResult;

impl Locker {
    /// Gives a transaction that has its entry claims of its own, for modes that this session holds.
    ///
    /// # Errors
    /// 57P01 if the session has lost one; the system domicile cannot be reached. Roll the transaction back then.
    pub fn share_with<'a>(
        &'a self,
        id: TxnId,
        locks: &'a BTreeMap<LockTag, Modes>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let owner = owner_of(id);
            let share = |queue: &mut Queue| {
                let held = locks.get(&queue.tag).copied().unwrap_or(0);
                if queue.claim(self.owner).is_some_and(|own| own.held & held == held) {
                    queue.put(Claim { owner, held, wanted: 0, used: 0 });
                }
            };

            let _writing = self.writing.lock().await;
            let tags: Vec<LockTag> = locks.keys().copied().collect();
            for lot in tags.chunks(RELEASED_TOGETHER_MAX) {
                let changed = self.change(lot, &[], Write::IfChanged, &share).await?;
                if changed.queues.iter().any(|queue| queue.claim(owner).is_none()) {
                    return Err(lost());
                }
            }
            Ok(())
        })
    }
}

impl Lease {
    /// Gives up the locks of a prepared transaction that has ended.
    ///
    /// # Errors
    /// The system domicile cannot be reached. Whoever waits for one of them then drops it.
    pub(crate) async fn release_prepared(self: &Arc<Self>, id: TxnId, tags: &[LockTag]) -> SqlResult<()> {
        let ended = [owner_of(id).member];
        for lot in tags.chunks(RELEASED_TOGETHER_MAX) {
            let changed =
                Box::pin(lock_rows::change(&self.db, lot, &ended, Write::IfChanged, &|_| {})).await?;
            wake(self, changed.served.iter());
        }
        Ok(())
    }
}
