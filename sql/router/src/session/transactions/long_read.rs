//! Read-only transactions that must get to their end whatever others do meanwhile, such as pg_dump's.
//!
//! Two things move a reader's timestamp, which fails once rows that it has read have changed: a newer catalog, and a value within
//! its uncertainty. A READ ONLY block that names REPEATABLE READ or SERIALIZABLE keeps the catalog of its first query, and its
//! LOCK TABLE waits the uncertainty out. From then on it reads like AS OF SYSTEM TIME: old versions by the catalog of their time,
//! with the privileges of the present, and without need of a lease.
//!
//! READ ONLY DEFERRABLE does the same without LOCK TABLE: under SERIALIZABLE, its first query waits the uncertainty out.
//! If it names no level it may write temporary tables, and a serializable commit of these writes would have to refresh its reads.
//! It then runs under snapshot isolation, which is just as serializable because no other session sees these writes.

use crate::session::Session;
use catalog::Feature;
use planner::parse::ddl::ObjectName;
use planner::{CatalogView, Relation};
use schema::Use;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::{CatalogSnapshot, Entry, Lack, Object};
use txn::Isolation;
use virtual_catalog::plain_dump;

impl Session {
    /// Whether the transaction is of this kind.
    pub(crate) fn is_long_read(&self) -> bool {
        self.txn.read_only
            && (self.txn.wants_snapshot || self.is_deferred())
            && self.txn.as_of.is_none()
            && !self.txn.schema.has_changes()
    }

    /// Whether the transaction is READ ONLY DEFERRABLE. That means nothing under READ COMMITTED, or once the transaction has begun to read.
    pub(crate) fn is_deferred(&self) -> bool {
        if !self.txn.read_only {
            return false;
        }
        if self.txn.txn.is_some() {
            return self.txn.reading.is_deferred;
        }
        let is_deferrable = self.shared.settings.lock().is_deferrable();
        let has_snapshots = || self.shared.catalog().snapshot.cluster_version.allows(Feature::WeakIsolation);
        is_deferrable
            && self.isolation() != Isolation::ReadCommitted
            && (self.writes_nothing() || has_snapshots())
    }

    /// The level at which the coordinator runs a new transaction.
    pub(super) fn coordinator_isolation(&self) -> Isolation {
        if self.txn.reading.is_deferred && !self.writes_nothing() {
            Isolation::RepeatableRead
        } else {
            self.isolation()
        }
    }

    /// As `use_objects`, for a long read.
    ///
    /// # Errors
    /// 40001 in the first query, which asks for another attempt.
    pub(crate) async fn use_in_long_read(
        &mut self,
        mut uses: Vec<Use>,
        snapshot: &Arc<CatalogSnapshot>,
    ) -> SqlResult<()> {
        if !self.is_deferred() || !self.in_block() && uses.is_empty() {
            return self.keep_catalog(snapshot).await;
        }

        let txn = self.transaction();
        if txn.is_read_only() {
            // REPEATABLE READ fixes its snapshot without a wait.
            if !self.txn.reading.has_safe_snapshot && !txn.is_weak() {
                txn.settle_reads().await?;
                self.txn.reading.has_safe_snapshot = true;
            }
            return self.keep_catalog(snapshot).await;
        }

        self.keep_catalog(snapshot).await?;
        if !self.txn.reading.has_safe_snapshot {
            txn.at_snapshot(self.txn.reading.since).settle_reads().await?;
            self.txn.uses.release(Use::read_all(self.database_id));
            self.txn.reading.has_safe_snapshot = true;
        }

        // Writes to temporary tables commit in the present, so their uses last until then.
        uses.retain(|used| *used == Use::write(used.id));
        if uses.is_empty() {
            return Ok(());
        }
        let reads: Vec<Use> = uses.iter().map(|used| Use::read(used.id)).collect();
        self.enter(&[reads, uses].concat(), snapshot).await
    }

    /// Keeps the catalog of the first query. Changes in the database wait until the read timestamp cannot move past them.
    async fn keep_catalog(&mut self, snapshot: &Arc<CatalogSnapshot>) -> SqlResult<()> {
        if self.txn.kept_catalog.is_some() {
            return Ok(());
        }
        let mut uses = vec![Use::read_all(self.database_id)];
        if self.in_block() && !self.writes_nothing() {
            // The block may write its temporary tables by this catalog, so cascades of other sessions must wait.
            let schema =
                self.temporary_schema.as_ref().and_then(|name| snapshot.schema(self.database_id, name));
            for entry in schema.into_iter().flat_map(|(id, _)| snapshot.in_schema(id)) {
                if matches!(entry.object, Object::Table(_)) {
                    uses.extend([Use::read(entry.id), Use::write(entry.id)]);
                }
            }
        }
        self.enter(&uses, snapshot).await?;
        let marked = self
            .services
            .catalog
            .lease()
            .map_or(Some(Vec::new()), |lease| lease.marked_against_readers(snapshot.version));
        let marked =
            marked.ok_or_else(|| self.transaction().retry("the schema has changed").by_schema_change())?;
        self.read_from(snapshot.loaded_at, snapshot).await?;
        Box::pin(self.precede_prepared(marked, snapshot)).await?;
        self.txn.kept_catalog = Some(snapshot.clone());

        // One that became read-only later may have writes, whose commit moves it further.
        if self.transaction().is_read_only() {
            // The snapshot is taken now, so that its uncertainty ends with the uses.
            drop(self.transaction().at_snapshot(snapshot.loaded_at));
            let clock = self.services.db.clock();
            self.txn.uses.end_at(clock.uncertainty_limit(clock.now()));
        }
        Ok(())
    }

    /// A prepared change of a `marked` object waits for nobody when it commits. So the transaction fixes its timestamp, and then
    /// makes sure that no such commit lies below it.
    async fn precede_prepared(&mut self, mut marked: Vec<u32>, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        let is_whole = snapshot.covers(&Lack::Database(self.database_id));
        let is_here = |entry: &Entry| entry.database_id() == Some(self.database_id);
        marked.retain(|id| snapshot.loaded(*id).map_or(!is_whole, is_here));
        let Some(lease) = self.services.catalog.lease().filter(|_| !marked.is_empty()).cloned() else {
            return Ok(());
        };
        if !lease.has_prepared().await? {
            return Ok(());
        }

        // The timestamp of one that may have written cannot be fixed, so it waits for the locks.
        let txn = self.transaction();
        if !txn.is_read_only() {
            let uses: Vec<_> = marked.into_iter().map(Use::read).collect();
            return self.enter(&uses, snapshot).await;
        }
        drop(txn.clone().at_snapshot(snapshot.loaded_at));
        txn.outwait_uncertainty().await;

        let newest = lease.refresh().await?;
        let version_in = |catalog: &CatalogSnapshot, id: u32| catalog.loaded(id).map(|entry| entry.version);
        let has_changed =
            |id: &u32| version_in(snapshot, *id).is_none_or(|kept| version_in(&newest, *id) != Some(kept));
        if newest.version > snapshot.version && marked.iter().any(has_changed) {
            return Err(txn.retry("the schema has changed").by_schema_change().into());
        }
        Ok(())
    }

    /// The catalog that the transaction keeps, with the privileges of `newest`; `newest` itself if it keeps none.
    pub(crate) async fn kept_or(&mut self, newest: Arc<CatalogSnapshot>) -> SqlResult<Arc<CatalogSnapshot>> {
        let is_long_read = self.is_long_read();
        let Some(kept) = self.txn.kept_catalog.as_mut().filter(|_| is_long_read) else { return Ok(newest) };
        if let Some(cache) = self.services.catalog.cache() {
            *kept = Box::pin(cache.complete(kept, self.loading.wanted.parts())).await?;
        }

        if kept.privileges_version.unwrap_or(kept.version) != newest.version {
            Arc::make_mut(kept).take_privileges(&newest.within(self.database_id));
        }
        if let Some(txn) = &self.txn.txn {
            // The present policies decide whether rows may leave their region.
            txn.set_catalog_version(newest.version);
        }
        Ok(kept.clone())
    }

    /// What every LOCK TABLE begins with. It is all that a long read needs, whose snapshot stays readable when tables are changed or dropped.
    ///
    /// # Errors
    /// 42809; 55000 if a dump would lose something of a table.
    pub(crate) async fn lock_for_reading(
        &mut self,
        catalog: &SessionCatalog,
        names: &[ObjectName],
    ) -> SqlResult<()> {
        // pg_dump empties its search path and then locks each table that it dumps. Its application name can be overridden.
        let has_snapshot = self.is_long_read() || self.txn.read_only_before_import.is_some();
        let is_dump = has_snapshot && catalog.search_path.is_empty();
        for name in names {
            match catalog.relation(name.schema.as_deref(), &name.name) {
                Some(Relation::Table(table)) if is_dump => plain_dump::allow(catalog, &table.descriptor)?,
                // The binder has refused unknown names.
                Some(Relation::Table(_) | Relation::View(_) | Relation::Virtual(_)) | None => {}
                Some(Relation::Sequence { .. }) => {
                    let text = format!("cannot lock relation \"{}\"", name.name);
                    return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
                }
            }
        }

        if self.is_long_read() {
            self.use_catalog(&catalog.snapshot).await?;
            self.transaction().outwait_uncertainty().await;
        }
        Ok(())
    }
}
