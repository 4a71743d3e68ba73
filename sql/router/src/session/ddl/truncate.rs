//! Orders a TRUNCATE after the open transactions that have written its tables.
//!
//! A scan cannot find their rows, which are buffered at their routers until they commit. Table locks would wait for them, but cost
//! several requests for each table. The statement therefore asks all routers once for the writers of all its tables, and can usually do
//! without the locks. A writer that starts later is ordered after the TRUNCATE, or conflicts with its reads.
//!
//! Open readers are waited for too, so that a table does not become empty between two of their statements. Later readers are not blocked.

use crate::session::Session;
use crate::session::execution::run::Mode;
use catalog::Feature;
use catalog::locks::LockMode;
use datum::functions::advisory::Patience;
use futures::FutureExt;
use planner::parse::ddl::Ddl;
use planner::{CatalogView, Relation};
use schema::{Publisher, Use, User, Waiter};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;
use txn::Isolation;

impl Session {
    /// Waits for the writers of the tables that a TRUNCATE empties, registers its own uses, and returns the ids of these tables.
    ///
    /// # Errors
    /// 42501 before any wait; 55P03, 40P01; as `use_objects`.
    pub(super) async fn use_truncated(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
        mode: Mode,
    ) -> SqlResult<BTreeSet<u32>> {
        catalog.allow_change(ddl)?;

        let snapshot = &catalog.snapshot;
        let (emptied, above) = reached_ids(catalog, ddl);
        let shared_ids: Vec<u32> =
            emptied.iter().copied().filter(|id| self.is_shared_table(*id, snapshot)).collect();

        if !shared_ids.is_empty() {
            let has_writers = self.check_other_writers(&shared_ids).await?;
            // Without the locks a new row can fail the commit, and a client at READ COMMITTED does not expect 40001.
            let must_not_conflict =
                self.attempt > 1 || !mode.autocommit && self.isolation() == Isolation::ReadCommitted;
            // The transaction may still be prepared, together with its locks.
            if (has_writers || must_not_conflict) && snapshot.cluster_version.allows(Feature::PreparedChanges)
            {
                Box::pin(self.lock_truncated(catalog, ddl, mode)).await?;
            }
        }

        Box::pin(self.hold_altered_among(emptied.iter().copied().collect(), snapshot)).await?;
        let uses = emptied.union(&above).flat_map(|id| [Use::read(*id), Use::write(*id)]).collect();
        self.use_objects(uses, snapshot).await?;
        Ok(emptied)
    }

    /// The tables whose indexes a TRUNCATE must keep: those that unfinished statements use, and those with ON COMMIT DELETE ROWS, which
    /// must not turn a commit into a schema change.
    pub(super) fn pinned_table_ids(&self, catalog: &SessionCatalog, ddl: &Ddl) -> BTreeSet<u32> {
        if !matches!(ddl, Ddl::Truncate { .. }) {
            return BTreeSet::new();
        }
        self.emptied_at_commit.iter().copied().chain(self.ids_in_active_use(catalog)).collect()
    }

    fn is_shared_table(&self, id: u32, snapshot: &CatalogSnapshot) -> bool {
        !self.txn.schema.has_made(id)
            && snapshot.table(id).is_some_and(|table| !snapshot.is_temporary(table.descriptor.schema_id))
    }

    /// Returns whether another open transaction may have written one of the tables. Meanwhile it waits for their readers, and for the
    /// prepared transactions that use them, since a scan would push their rows past the TRUNCATE.
    async fn check_other_writers(&mut self, ids: &[u32]) -> SqlResult<bool> {
        let Some(lease) = self.services.catalog.lease().cloned() else { return Ok(false) };
        let (publisher, waiter) = (Publisher::new(lease), self.waiter());
        let reads: Vec<Use> = ids.iter().copied().map(Use::read).collect();
        let writes: Vec<Use> = ids.iter().copied().map(Use::write).collect();

        // After its first attempt the transaction is a writer itself, and two such would wait for each other.
        let held = self.txn.uses.held();
        let awaited: Vec<Use> =
            reads.iter().copied().filter(|read| !held.contains(&Use::write(read.id))).collect();

        let asking = publisher.would_wait_for(&[], [&awaited[..], &writes[..]].concat(), &waiter).boxed();
        let (users, has_waited) =
            futures::future::try_join(asking, publisher.wait_for_prepared(reads, &waiter)).await?;
        let has_writers = !users.is_empty()
            && Box::pin(outwait_readers(&publisher, &waiter, &users, awaited, writes)).await?;
        if has_waited {
            self.transaction().refresh("a prepared transaction has changed what this one has read").await?;
        }
        // More writers may have started during the wait.
        Ok(has_waited || has_writers)
    }

    /// Waits for the writers of the tables, and makes later ones wait until the transaction ends.
    async fn lock_truncated(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
        mode: Mode,
    ) -> SqlResult<()> {
        let snapshot = &catalog.snapshot;
        let mut tables =
            schema::truncated_tables(&self.ddl_session(catalog, &"".into()), ddl, &mut Vec::new())?;
        snapshot.check_answered()?;
        tables.retain(|table| self.is_shared_table(table.id, snapshot));

        // Waiting for the locks would deadlock with writers behind the last attempt's row locks, or with a table's holder.
        if mode.autocommit {
            self.begin_anew(kv::Timestamp::ZERO).await;
        }
        let writes: Vec<Use> = tables.iter().map(|table| Use::write(table.id)).collect();
        self.wait_for_holders(&writes, snapshot).await?;

        for table in tables {
            self.lock_table(catalog, table.id, LockMode::Exclusive, Patience::Wait).await?;
        }
        self.read_present().await;
        Ok(())
    }
}

/// Waits for the present `reads` if one of the `users` only reads. Writers and holders of row locks alone are left to the locks, in
/// whose queues the TRUNCATE keeps its turn. Returns whether the tables may have writers.
async fn outwait_readers(
    publisher: &Publisher,
    waiter: &Waiter,
    users: &[User],
    reads: Vec<Use>,
    writes: Vec<Use>,
) -> SqlResult<bool> {
    let row_locks = writes.iter().map(|write| Use::lock_rows(write.id)).collect();
    let ask = |uses| publisher.would_wait_for(&[], uses, waiter).boxed();
    let (writers, lockers) = futures::future::try_join(ask(writes), ask(row_locks)).await?;

    let identity = |user: &User| (user.router_id, user.number);
    let locking: BTreeSet<_> = writers.iter().chain(&lockers).map(identity).collect();
    if users.iter().all(|user| locking.contains(&identity(user))) {
        return Ok(!writers.is_empty());
    }
    publisher.wait_for_present(reads, waiter).await?;
    Ok(true)
}

/// The tables that the statement would empty under CASCADE, and the partitioned tables above them that foreign keys refer to.
fn reached_ids(catalog: &SessionCatalog, ddl: &Ddl) -> (BTreeSet<u32>, BTreeSet<u32>) {
    let mut found = Vec::new();
    if let Ddl::Truncate { names, .. } = ddl {
        for name in names {
            if let Some(Relation::Table(table)) = catalog.relation(name.schema.as_deref(), &name.name) {
                found.push(table.id);
            }
        }
    }

    let (mut emptied, mut above) = (BTreeSet::new(), BTreeSet::<u32>::new());
    while let Some(id) = found.pop() {
        if emptied.insert(id) {
            found.extend(catalog.snapshot.references_to_rows(id).iter().map(|(child, _)| child.id));
            if let Some(table) = catalog.snapshot.table(id) {
                found.extend(table.descriptor.all_child_ids());
                above.extend(table.descriptor.referenced_above());
            }
        }
    }
    (emptied, above)
}
