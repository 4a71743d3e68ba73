//! Takes the locks of a statement, and proves that it has run on the newest catalog.

use super::edit::Editor;
use crate::publish::DeferredLocks;
use crate::rows::locks::{self, Lock};
use crate::{jobs, rows};
use catalog::Feature;
use std::collections::BTreeSet;
use tables::error::SqlResult;
use tables::snapshot::Object;

impl Editor<'_> {
    /// Locks these objects and all that the edits so far need. A statement calls it before it does long work, or anything that
    /// a rollback does not undo. It also waits for the jobs that others have begun on these objects.
    ///
    /// # Errors
    /// 55P03, 40P01. The statement passes on any error: it may be the one by which it is run again.
    pub async fn lock(&mut self, ids: &[u32]) -> SqlResult<()> {
        self.check_answered()?;
        ids.iter().for_each(|id| self.require(Lock::Change(*id)));
        self.wanted.retain(|lock| !self.schema.has_made(lock.object()));
        if self.run.is_dry {
            let ahead = self.jobs_ahead(&self.wanted, ids);
            self.run.jobs_ahead.extend(ahead);
        }
        if self.run.is_dry || self.wanted.is_empty() {
            return Ok(());
        }

        let wanted = std::mem::take(&mut self.wanted);
        let acquired = self.acquire(wanted, ids).await;
        self.run.has_failed = acquired.is_err();
        acquired?;

        if self.is_stale() {
            return Err(self.txn.retry("the schema has changed meanwhile").by_schema_change().into());
        }
        Ok(())
    }

    /// Ends a statement: takes the locks that it still needs, or leaves them to the commit.
    ///
    /// # Errors
    /// As `lock`.
    pub async fn lock_or_defer(&mut self) -> SqlResult<()> {
        if !(self.may_defer_locks() && self.outcome.catalog_changed) {
            return self.lock(&[]).await;
        }
        self.check_answered()?;

        self.wanted.retain(|lock| !self.schema.has_made(lock.object()));
        let wanted = std::mem::take(&mut self.wanted);
        self.deferred().locks.extend(wanted);
        Ok(())
    }

    /// Leaves it to the commit to find a table empty. A later attempt to lock makes the session run the statement again.
    pub fn defer_empty(&mut self, id: u32, spans: Vec<kv::Span>) {
        self.deferred().empty_tables.insert(id, spans);
    }

    fn deferred(&mut self) -> &mut DeferredLocks {
        let version = self.run.committed.version;
        self.schema.deferred.get_or_insert_with(|| DeferredLocks::on(version))
    }

    /// Whether the statement has met nobody so far, and begins no job.
    pub fn may_defer_locks(&self) -> bool {
        let run = &self.run;
        self.session.may_defer_locks
            && run.committed.cluster_version.allows(Feature::IndependentChanges)
            && run.committed.version == self.session.catalog.snapshot.version
            && !run.is_dry
            && run.locks.is_empty()
            && run.jobs_ended.is_empty()
            && self.schema.jobs.is_empty()
            && self.jobs_ahead(&self.wanted, &[]).is_empty()
    }

    /// Makes the statement wait for the jobs of others on a table, before it looks at what they have left half done.
    ///
    /// # Errors
    /// The one by which the statement is run again after the wait.
    pub fn let_jobs_end(&mut self, id: u32) -> SqlResult<()> {
        // A job cannot end while this transaction holds the table's lock, or under the old protocol the catalog's.
        let lock = Lock::Change(id);
        if self.schema.held.contains(&lock)
            || !self.snapshot().cluster_version.allows(Feature::IndependentChanges)
        {
            return Ok(());
        }

        // An attached job is waited for by its client's lock, where deadlocks are seen.
        let Some(Object::Table(table)) = self.run.committed.loaded(id).map(|entry| &entry.object) else {
            return Ok(());
        };
        if table.scaffolds.is_empty() {
            let ahead = self.jobs_ahead(&BTreeSet::from([lock]), &[id]);
            self.run.jobs_ahead.extend(ahead);
        }
        if self.run.is_dry || self.run.jobs_ahead.is_empty() {
            return Ok(());
        }
        Err(self.txn.retry("a job changes the table").by_schema_change().into())
    }

    /// As `lock`, before a job moves the catalog: that is no reason to run the statement again.
    pub async fn lock_for_good(&mut self, ids: &[u32]) -> SqlResult<()> {
        self.lock(ids).await?;

        // The job uses the ids that the statement has chosen, before any commit compares versions.
        let unconfirmed = std::mem::take(&mut self.run.unconfirmed);
        if !unconfirmed.is_empty() {
            self.catch_up().await?;
            self.run.jobs_ahead = self.jobs_ahead(&unconfirmed, ids);
            if self.is_stale() {
                return Err(self.txn.retry("the schema has changed meanwhile").by_schema_change().into());
            }
        }

        if self.run.current_at.is_zero() {
            self.run.current_at = self.txn.start_ts();
        }
        Ok(())
    }

    async fn acquire(&mut self, wanted: BTreeSet<Lock>, ids: &[u32]) -> SqlResult<()> {
        if self.schema.deferred.is_some() {
            return Err(DeferredLocks::refusal());
        }

        let (txn, waiter) = (self.txn, &self.session.waiter);
        if !self.snapshot().cluster_version.allows(Feature::IndependentChanges) {
            // Routers of earlier releases know this lock only.
            waiter.behind_lock("the catalog", rows::locked_version(txn)).await?;
            return self.catch_up().await;
        }

        let of_objects: Vec<Lock> =
            wanted.iter().filter(|lock| matches!(lock, Lock::Change(_))).cloned().collect();
        let (what, is_careful) = (self.describe(&wanted), self.session.in_block && !of_objects.is_empty());
        let is_read_beside = self.run.current_at.is_zero();
        let locking = async {
            if is_careful && is_read_beside && locks::try_acquire(txn, &wanted).await? {
                return Ok(false);
            }
            waiter.behind_lock(&what, locks::acquire(txn, &wanted)).await.map(|()| true)
        };
        let (may_have_waited, ()) = tokio::try_join!(biased; locking, self.catch_up_once())?;

        // The read timestamp lies above the commits of all earlier holders. But one that has rolled back leaves no mark, although
        // its attached jobs have changed the descriptor. The commit would find that out, which is too late for a block.
        if txn.read_ts() > self.run.current_at || is_careful && may_have_waited {
            self.catch_up().await?;
        } else {
            self.run.unconfirmed.extend(of_objects);
        }
        self.run.jobs_ahead = self.jobs_ahead(&wanted, ids);
        self.run.locks.extend(wanted);
        Ok(())
    }

    /// Names the first of some locks for a notice.
    fn describe(&self, locks: &BTreeSet<Lock>) -> String {
        let catalog = &self.run.committed;
        let describe = |lock: &Lock| match lock {
            Lock::Name(name) => Some(format!("the name \"{}\"", name.name)),
            _ => catalog.loaded(lock.object()).map(|entry| match catalog.guarded(entry.id) {
                Some(object) => format!("{} \"{}\"", object.kind, object.name),
                None => "a role".to_owned(),
            }),
        };
        let first = locks.iter().find_map(describe).unwrap_or_else(|| "an object".to_owned());
        if locks.len() > 1 { format!("{first} or on what goes with it") } else { first }
    }

    /// The jobs in the way at tables that were just locked. Scaffolding there belongs to a transaction that has ended, and is
    /// taken back without a lock, so every change waits for it.
    fn jobs_ahead(&self, taken: &BTreeSet<Lock>, ids: &[u32]) -> Vec<u64> {
        let mut ahead = Vec::new();
        for lock in taken {
            if let Lock::Change(id) = lock
                && let Some(Object::Table(table)) = self.run.committed.loaded(*id).map(|entry| &entry.object)
                && (ids.contains(id) || !table.scaffolds.is_empty())
            {
                ahead.extend(jobs::jobs_of(table));
            }
        }
        ahead.retain(|job| !self.run.jobs_ended.contains(job));
        ahead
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

    /// Whether the statement has run on an older catalog than the newest known one, or on one that a job will change.
    pub fn is_stale(&self) -> bool {
        self.snapshot().version < self.run.committed.version || !self.run.jobs_ahead.is_empty()
    }
}
