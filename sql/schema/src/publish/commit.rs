//! Commits written descriptors, and tells the routers.

use super::drain;
use super::fence::{self, Fence};
use crate::cache::{Appended, CatalogUpdate};
use crate::lease::{Lease, Question, Use, Wait, Waiter, ask, promise};
use std::sync::Arc;
use tables::error::{Retry, SqlResult};
use txn::{Transaction, TxnError};

/// What a change waits for after its commit.
pub(super) enum Afterwards {
    Nothing,
    /// Every router has it, and nobody holds one of these uses by an older version.
    Answers(Vec<Use>),
    Promises,
}

/// A change that needs only its commit. Others wait meanwhile, so commit or drop it at once.
pub struct Prepared {
    pub(super) lease: Arc<Lease>,
    pub(super) appended: Appended,
    pub(super) fence: Option<Fence>,
    /// The new tables that have no rows.
    pub(super) made_empty: Vec<u32>,
    pub(super) afterwards: Afterwards,
}

/// A change that routers have not been told of.
#[must_use]
pub struct Committed {
    lease: Arc<Lease>,
    update: CatalogUpdate,
    /// The id of its fence.
    lift: Option<u64>,
    afterwards: Afterwards,
}

impl Prepared {
    /// # Errors
    /// As `Transaction::commit_unless`.
    pub async fn commit(
        self,
        txn: &Transaction,
        interrupt: impl Future<Output = ()>,
    ) -> Result<Committed, TxnError> {
        let Prepared { lease, appended, mut fence, made_empty, afterwards } = self;
        fence.iter_mut().for_each(|fence| fence.may_have_committed = true);
        let committing = Box::pin(txn.commit_unless(interrupt));
        let result = match &fence {
            Some(fence) => fence.keep_during_commit(txn, committing).await,
            None => committing.await,
        };
        let may_have_committed = matches!(result, Ok(_) | Err(TxnError::Ambiguous { .. }));
        fence.iter_mut().for_each(|fence| fence.may_have_committed = may_have_committed);

        let update = appended.committed(txn, result?.commit_ts);
        lease.note_made(&made_empty);
        Ok(Committed { lease, update, lift: fence.as_ref().map(Fence::id), afterwards })
    }
}

impl Committed {
    /// Returns when the change is in force.
    ///
    /// # Errors
    /// 55P03, or the system domicile cannot be read. The change has committed all the same.
    pub async fn announce(self, waiter: &Waiter) -> SqlResult<()> {
        self.tell_and_wait(waiter).await.map_err(|error| error.with_retry(Retry::Never))
    }

    async fn tell_and_wait(self, waiter: &Waiter) -> SqlResult<()> {
        let Committed { lease, update, lift, afterwards } = self;
        let applied = lease.cache.apply(&update).await?;
        let version = if update.version == 0 { applied.version } else { update.version };
        let question = Question { version, update: Some(update), lift, ..Default::default() };

        match afterwards {
            Afterwards::Nothing if lift.is_some() => {
                ask::here(&lease, &question).await;
                fence::lift(&lease, question);
                Ok(())
            }
            Afterwards::Nothing => {
                tokio::spawn(async move { ask::tell(&lease, &question).await });
                Ok(())
            }
            Afterwards::Promises => promise::wait_for_older(&lease.db, question.version).await,
            Afterwards::Answers(uses) => {
                let wait = Wait::for_routers(&lease, waiter);
                wait.during(drain::older_users(&lease, Question { uses, ..question }, &wait)).await
            }
        }
    }
}
