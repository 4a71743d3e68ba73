//! Publishes the change of a prepared transaction (docs/adr).
//!
//! No fence can stand until a verdict that may take days, so table locks take its place: the transaction keeps them from PREPARE on.
//! Its descriptors are intents like its rows, and the commit only has to move the catalog's counter.

use super::publisher::Publisher;
use super::{classify, counters, drain};
use crate::cache;
use crate::change::DescriptorChange;
use crate::lease::{Question, Use, Wait, Waiter, prepared};
use crate::rows;
use catalog::locks::LockMode;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use tables::error::SqlResult;
use tokio::time::Instant;
use txn::Transaction;

impl Publisher {
    /// The locks that keep out whoever a switch would fence, by the id of their object.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub fn locks_for<'a>(
        &'a self,
        changes: &'a [DescriptorChange],
    ) -> BoxFuture<'a, SqlResult<BTreeMap<u32, LockMode>>> {
        Box::pin(async move {
            let uses = classify::impact(changes, &*self.known_catalog().await?).uses;
            let mut locks = BTreeMap::new();
            for used in uses {
                if used == Use::read(used.id) {
                    locks.insert(used.id, LockMode::AccessExclusive);
                } else if used == Use::write(used.id) {
                    locks.entry(used.id).or_insert(LockMode::Share);
                }
            }
            Ok(locks)
        })
    }

    /// Buffers the changes in a transaction that is about to be prepared. It holds the locks of `locks_for`, whose users are gone.
    ///
    /// # Errors
    /// 55P03, or as the transaction's reads.
    pub fn write_prepared<'a>(
        &'a self,
        txn: &'a Transaction,
        changes: &'a [DescriptorChange],
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let catalog = self.known_catalog().await?;
            self.lease.outwait_promises().await?;

            // Long reads wait for no lock. Those that begin from now on see the marks of the locks.
            let mut long_reads = classify::impact(changes, &catalog).uses;
            long_reads.retain(|used| used.mode().is_none());
            if !long_reads.is_empty() {
                let wait = Wait::for_routers(&self.lease, waiter);
                let draining = Box::pin(wait.during(drain::present_users(&self.lease, &long_reads, &wait)));
                waiter.within_lock_timeout(draining).await?;
            }

            rows::write(txn, changes, catalog.cluster_version).await?;
            counters::follow(txn, changes).await?;
            rows::garbage::note(txn, changes).await?;
            cache::append(txn, changes, catalog.cluster_version).await.map(drop)
        })
    }

    /// Waits until no prepared transaction has one of these uses, and says whether one had.
    ///
    /// # Errors
    /// 55P03, or the system domicile cannot be read.
    pub fn wait_for_prepared<'a>(
        &'a self,
        mut uses: Vec<Use>,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, SqlResult<bool>> {
        Box::pin(async move {
            if !self.lease.has_prepared().await? {
                return Ok(false);
            }
            uses.sort_unstable();
            let question = Question { uses, ..Default::default() };
            let mut users = Box::pin(prepared::users(&self.lease, &question)).await?;
            if users.is_empty() {
                return Ok(false);
            }

            let (wait, started) = (Wait::for_routers(&self.lease, waiter), Instant::now());
            let draining = async {
                while !users.is_empty() {
                    wait.set_users(std::mem::take(&mut users));
                    drain::pause(started).await;
                    users = Box::pin(prepared::users(&self.lease, &question)).await?;
                }
                Ok(true)
            };
            waiter.within_lock_timeout(Box::pin(wait.during(draining))).await
        })
    }
}
