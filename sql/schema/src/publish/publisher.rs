//! What sessions and jobs call to commit descriptors, and to wait for their users.

use super::commit::{Afterwards, Prepared};
use super::deferred::DeferredLocks;
use super::switch::Switch;
use super::{classify, counters, drain};
use crate::cache::{self, CatalogCache};
use crate::change::{DescriptorChange, has_written};
use crate::lease::{LOOKS_PER_TIMEOUT, Lease, Question, Use, User, Wait, Waiter, ask, promise};
use crate::rows;
use catalog::Feature;
use futures::FutureExt;
use futures::future::BoxFuture;
use kv::Timestamp;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;
use tables::snapshot::{CatalogSnapshot, Entry};
use txn::{Db, Transaction};

/// How often a client that waits for a job asks for whom the job waits.
const JOB_POLL: Duration = Duration::from_millis(500);
/// Under a `lock_timeout` it asks more often, while the job is young or held up.
const JOB_POLL_MIN: Duration = Duration::from_millis(10);
/// Changes of one commit among which new tables are looked for.
const MADE_EMPTY_MAX: usize = 32;

/// How the users of the old descriptors are dealt with. Until the upgrade is finished, each manner commits and then waits for promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manner {
    /// They are gone before the commit, so old and new descriptors may differ in any way.
    Switch,
    /// They work beside the users of the new ones, and are waited for after the commit.
    Step,
    /// They work beside the users of the new ones for as long as they like.
    Announce,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Users {
    None,
    Writers,
    All,
}

#[derive(Clone)]
pub struct Publisher {
    pub(super) lease: Arc<Lease>,
}

impl Publisher {
    pub fn new(lease: Arc<Lease>) -> Publisher {
        Publisher { lease }
    }

    /// For a process that is no router. It reaches routers through their mailboxes.
    pub fn alone(db: Db) -> Publisher {
        let cache = Arc::new(CatalogCache::new(db.clone()));
        Publisher::new(Lease::new(db, cache, 0))
    }

    pub fn db(&self) -> &Db {
        &self.lease.db
    }

    pub fn cache(&self) -> &Arc<CatalogCache> {
        &self.lease.cache
    }

    /// Commits `txn` with these changes, and returns when they are in force.
    ///
    /// # Errors
    /// One that asks for a retry has changed nothing. After another one, `wait_for_older` must precede the next step.
    pub async fn publish(
        &self,
        txn: &Transaction,
        changes: &[DescriptorChange],
        manner: Manner,
        waiter: &Waiter,
    ) -> SqlResult<()> {
        if changes.is_empty() {
            return Ok(txn.commit().await.map(drop)?);
        }

        let prepared = Box::pin(self.prepare(txn, changes, None, manner, waiter)).await;
        if prepared.is_err() {
            txn.rollback().await;
        }
        let committed = Box::pin(prepared?.commit(txn, std::future::pending())).await?;
        Box::pin(committed.announce(waiter)).await
    }

    /// The part of `publish` before the commit. It may be dropped.
    ///
    /// # Errors
    /// 55P03, or as the transaction's reads. Roll it back then.
    pub async fn prepare(
        &self,
        txn: &Transaction,
        changes: &[DescriptorChange],
        deferred: Option<&DeferredLocks>,
        manner: Manner,
        waiter: &Waiter,
    ) -> SqlResult<Prepared> {
        let (lease, catalog) = (&self.lease, self.catalog_for(txn).await?);
        let impact = classify::impact(changes, &catalog);
        let version = catalog.cluster_version;
        let is_pushed = is_upgraded(&catalog) && !impact.is_unseen();
        if is_pushed {
            lease.outwait_promises().await?;
        }

        let is_switch = is_pushed && manner == Manner::Switch && !impact.uses.is_empty();
        if deferred
            .is_some_and(|deferred| !deferred.is_covered_by(if is_switch { &impact.uses } else { &[] }))
        {
            return Err(DeferredLocks::refusal());
        }

        let fence = if is_switch {
            let wait = Wait::for_routers(lease, waiter);
            Some(
                Box::pin(
                    Switch { lease, txn, changes, deferred, version, uses: &impact.uses, wait }.prepare(),
                )
                .await?,
            )
        } else if let Some(deferred) = deferred {
            let found = deferred.take(lease, txn, &rows::replaced_keys(changes)).boxed().await?;
            rows::write_over(txn, changes, found, version).await?;
            None
        } else {
            rows::write(txn, changes, version).await?;
            None
        };
        match &fence {
            Some(fence) => Box::pin(fence.keep_during(txn, counters::follow(txn, changes))).await?,
            None => counters::follow(txn, changes).await?,
        }
        rows::garbage::note(txn, changes).await?;
        let appended = cache::append(txn, changes, version).await?;
        if version.allows(Feature::ReplicatedLocks) {
            txn.allow_held_scans();
        }

        let awaits_creation = impact.creates_objects && is_upgraded(&catalog);
        let afterwards = match manner {
            _ if impact.is_unseen() && awaits_creation => Afterwards::Answers(Vec::new()),
            _ if impact.is_unseen() => Afterwards::Nothing,
            _ if !is_pushed => Afterwards::Promises,
            Manner::Switch if !(impact.needs_answers || awaits_creation) => Afterwards::Nothing,
            Manner::Switch | Manner::Announce => Afterwards::Answers(Vec::new()),
            Manner::Step => Afterwards::Answers(impact.uses),
        };
        Ok(Prepared {
            lease: lease.clone(),
            appended,
            fence,
            made_empty: made_empty(txn, changes),
            afterwards,
        })
    }

    /// A catalog whose cluster version holds when `txn` commits.
    async fn catalog_for(&self, txn: &Transaction) -> SqlResult<Arc<CatalogSnapshot>> {
        let known = self.known_catalog().await?;
        if is_upgraded(&known) {
            return Ok(known);
        }

        // Whoever finishes the upgrade needs the counter too.
        let locked = self.cache().reach(rows::locked_version(txn).await?).await?;
        match is_upgraded(&locked) {
            true => Err(txn.retry("the upgrade has been finished").by_schema_change().into()),
            false => Ok(locked),
        }
    }

    pub(super) async fn known_catalog(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        match self.cache().current() {
            Some(catalog) => Ok(catalog),
            None => self.cache().refresh().await,
        }
    }

    /// Waits until all routers have the newest catalog, and nobody uses these objects by an older one.
    ///
    /// # Errors
    /// 55P03, or the system domicile cannot be read.
    pub async fn wait_for_older(&self, ids: &[u32], waiter: &Waiter) -> SqlResult<()> {
        self.wait_for_older_among(Users::All, ids, waiter).await
    }

    /// As `wait_for_older`, for some of the users.
    pub async fn wait_for_older_among(&self, users: Users, ids: &[u32], waiter: &Waiter) -> SqlResult<()> {
        let catalog = self.cache().with_objects(ids).await?;
        if !is_upgraded(&catalog) {
            return promise::wait_for_older(self.db(), catalog.version).await;
        }
        self.lease.outwait_promises().await?;

        let database_of = |id| catalog.loaded(id).and_then(Entry::database_id).unwrap_or(id);
        let uses = match users {
            Users::None => Vec::new(),
            Users::Writers => sorted(ids.iter().copied().map(Use::write)),
            Users::All => sorted(ids.iter().flat_map(|&id| [Use::read(id), Use::read_all(database_of(id))])),
        };
        let question = Question { uses, version: catalog.version, ..Default::default() };
        let wait = Wait::for_routers(&self.lease, waiter);
        Box::pin(wait.during(drain::older_users(&self.lease, question, &wait))).await
    }

    /// Returns a timestamp at or above every commit that any router had acknowledged when the call began.
    ///
    /// A router acknowledges a commit only once its clock has reached it, and the answers of the routers move this clock past theirs.
    /// If one does not answer, the call waits for the maximum clock offset instead.
    pub fn after_acknowledged_commits(&self) -> BoxFuture<'_, Timestamp> {
        Box::pin(async move {
            let (clock, question) = (self.db().clock(), Question::default());
            let limit = self.lease.now().add_ns(clock.max_offset_ns());
            tokio::select! {
                biased;
                Ok(_) = ask::all(&self.lease, &question, 0) => self.lease.now(),
                () = clock.reach(limit) => limit,
            }
        })
    }

    /// The transactions for which these changes would wait now, and those with one of `further` uses. Routers tell only after the
    /// upgrade is finished.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn would_wait_for(
        &self,
        changes: &[DescriptorChange],
        further: Vec<Use>,
        waiter: &Waiter,
    ) -> SqlResult<Vec<User>> {
        let uses = classify::impact(changes, &*self.known_catalog().await?).uses;
        let uses = sorted(uses.into_iter().chain(further));
        if uses.is_empty() {
            return Ok(Vec::new());
        }
        Ok(ask::all(&self.lease, &Question { uses, ..Default::default() }, waiter.own).await?.users)
    }

    /// Waits until the transactions have ended that have one of these uses now.
    ///
    /// # Errors
    /// 55P03, 40P01.
    pub fn wait_for_present<'a>(
        &'a self,
        uses: Vec<Use>,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (uses, wait) = (sorted(uses.into_iter()), Wait::for_routers(&self.lease, waiter));
            let draining = Box::pin(wait.during(drain::present_users(&self.lease, &uses, &wait)));
            waiter.within_lock_timeout(draining).await.map(drop)
        })
    }

    /// Runs `work`, in which a client waits for jobs on these objects, and counts it as waiting for whoever holds these jobs up.
    /// That may be its own transaction. The victim of a deadlock is interrupted by its session.
    pub async fn behind_jobs<T>(&self, ids: &[u32], waiter: &Waiter, work: impl Future<Output = T>) -> T {
        let mut wait = Wait::amid_work(&self.lease, waiter, "a row that a job needs".to_owned());
        wait.job_tables = ids;
        let uses = sorted(ids.iter().flat_map(|&id| [Use::read(id), Use::write(id)]));
        let question = Question { uses, only_awaited: true, ..Default::default() };

        let shortest = waiter
            .lock_timeout()
            .map_or(JOB_POLL, |limit| (limit / LOOKS_PER_TIMEOUT).clamp(JOB_POLL_MIN, JOB_POLL));
        let follow = async {
            let (mut pause, mut earlier) = (shortest, Vec::new());
            loop {
                runtime::beat::pause(pause).await;
                let users = Box::pin(ask::known(&self.lease, &question, 0)).await.unwrap_or_default().users;
                pause = if users.is_empty() { JOB_POLL.min(pause + pause / 4) } else { shortest };

                // An answer counts until the next one, which may outlast a short timeout. So one sighting is not enough then.
                let lasts = |user: &&User| shortest == JOB_POLL || earlier.contains(*user);
                wait.set_users(users.iter().filter(lasts).copied().collect());
                earlier = users;
            }
        };
        tokio::select! {
            biased;
            done = wait.during(work) => done,
            never = follow => never,
        }
    }
}

fn made_empty(txn: &Transaction, changes: &[DescriptorChange]) -> Vec<u32> {
    let is_made_empty = |change: &&DescriptorChange| {
        let made = change.after.as_ref().filter(|_| change.before.is_none()).and_then(|after| after.table());
        made.is_some_and(|table| !has_written(txn, change.id, table))
    };
    changes.iter().take(MADE_EMPTY_MAX).filter(is_made_empty).map(|change| change.id).collect()
}

fn is_upgraded(catalog: &CatalogSnapshot) -> bool {
    catalog.cluster_version.allows(Feature::IndependentChanges)
}

fn sorted(uses: impl Iterator<Item = Use>) -> Vec<Use> {
    uses.collect::<BTreeSet<_>>().into_iter().collect()
}
