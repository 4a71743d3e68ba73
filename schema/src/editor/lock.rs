//! Takes the locks of a statement, and proves that it has run on the newest catalog.

use super::edit::Editor;
use crate::rows;
use crate::rows::locks::{self, Lock};
use catalog::Feature;
use std::collections::BTreeSet;
use tables::error::SqlResult;

impl Editor<'_> {
    /// Locks these objects and all that the edits so far need. A statement calls it before it does long work, or anything that
    /// a rollback does not undo.
    ///
    /// # Errors
    /// 55P03, 40P01. The statement passes on any error: it may be the one by which it is run again.
    pub async fn lock(&mut self, ids: &[u32]) -> SqlResult<()> {
        self.check_answered()?;
        ids.iter().for_each(|id| self.require(Lock::Change(*id)));
        if self.run.is_dry || self.wanted.is_empty() {
            return Ok(());
        }

        let wanted = std::mem::take(&mut self.wanted);
        let acquired = self.acquire(wanted).await;
        self.run.has_failed = acquired.is_err();
        acquired?;

        if self.is_stale() {
            return Err(self.txn.retry("the schema has changed meanwhile").into());
        }
        Ok(())
    }

    async fn acquire(&mut self, wanted: BTreeSet<Lock>) -> SqlResult<()> {
        let txn = self.txn;
        if !self.snapshot().cluster_version.allows(Feature::IndependentChanges) {
            // Routers of earlier releases know this lock only.
            rows::locked_version(txn).await?;
            return self.catch_up().await;
        }
        tokio::try_join!(biased; locks::acquire(txn, &wanted), self.catch_up_once())?;

        // The read timestamp lies above the commits of all earlier holders.
        if txn.read_ts() > self.run.current_at {
            self.catch_up().await?;
        }
        self.run.locks.extend(wanted);
        Ok(())
    }

    /// Reads the newest catalog, unless that was done since the statement began.
    pub async fn catch_up_once(&mut self) -> SqlResult<()> {
        if self.run.current_at.is_zero() { self.catch_up().await } else { Ok(()) }
    }

    async fn catch_up(&mut self) -> SqlResult<()> {
        let now = self.db.clock().now().to_timestamp();
        let newest = self.desk.store.refresh().await?;
        if newest.version > self.run.committed.version {
            self.run.committed = newest;
        }
        self.run.current_at = now;
        Ok(())
    }

    /// Whether the statement has run on an older catalog than the newest known one.
    pub fn is_stale(&self) -> bool {
        self.snapshot().version < self.run.committed.version
    }
}
