//! LOCK TABLE, and what a statement does about a table that another transaction has locked.

use crate::session::Session;
use crate::session::ddl::held_tables;
use catalog::Feature;
use catalog::locks::{LockMode, LockTag};
use datum::functions::advisory::{Patience, Scope};
use planner::bind::views::locked_below;
use planner::parse::ddl::ObjectName;
use planner::partitions::descendants;
use planner::{CatalogView, Relation, TableRef};
use schema::Use;
use std::collections::BTreeSet;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

/// The uses by which a lock makes schema changes wait. They keep out no lock that its mode lets in.
fn uses_of(table_id: u32, mode: LockMode) -> Vec<Use> {
    let write = mode.covers(LockMode::RowExclusive).then_some(Use::write(table_id));
    [Use::read(table_id)].into_iter().chain(write).collect()
}

/// The relations that a view reads, and the partitions and children of these or of a table.
fn relations_below(named: &TableRef, catalog: &SessionCatalog) -> Vec<TableRef> {
    let mut below = descendants(named, catalog);
    for (_, source) in locked_below(named, catalog) {
        let children = descendants(&source, catalog);
        below.push(source);
        below.extend(children);
    }
    below
}

impl Session {
    /// # Errors
    /// 55P03, 40P01; 55000 until the upgrade is finished; 40001, which asks for another attempt.
    pub(crate) async fn lock_tables(
        &mut self,
        catalog: &SessionCatalog,
        names: &[ObjectName],
        mode: LockMode,
        patience: Patience,
    ) -> SqlResult<()> {
        self.lock_for_reading(catalog, names).await?;
        let version = catalog.snapshot.cluster_version;
        let reads_snapshot = self.is_long_read() || self.txn.as_of.is_some();
        if mode == LockMode::AccessShare && (reads_snapshot || !version.allows(Feature::TableLocks)) {
            return Ok(());
        }
        version.require(Feature::TableLocks)?;

        for name in names {
            let (named, below) = match catalog.relation(name.schema.as_deref(), &name.name) {
                Some(Relation::Table(table)) if table.descriptor.view.is_some() => {
                    let text = format!("cannot lock relation \"{}\"", name.name);
                    return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
                        .with_detail("This operation is not supported for materialized views."));
                }
                Some(Relation::Table(table)) if name.only => (table, Vec::new()),
                Some(Relation::Table(table) | Relation::View(table)) => {
                    let below = relations_below(&table, catalog);
                    catalog.snapshot.check_answered()?;
                    (table, below)
                }
                Some(Relation::Virtual(_)) if mode == LockMode::AccessShare => continue,
                _ => {
                    let text =
                        format!("{} on \"{name}\" is not supported: it is not a stored table", mode.name());
                    return Err(SqlError::unsupported(text));
                }
            };

            let mut wanted = vec![(named.id, name.to_string())];
            wanted.extend(below.into_iter().map(|table| (table.id, table.descriptor.name.clone())));
            for (id, shown) in wanted {
                if !self.lock_table(catalog, id, mode, patience).await? {
                    let text = format!("could not obtain lock on relation \"{shown}\"");
                    return Err(SqlError::new(SqlState::LOCK_NOT_AVAILABLE, text));
                }
            }
        }
        self.read_present().await;
        Ok(())
    }

    /// Says whether the transaction has got the lock.
    pub(crate) async fn lock_table(
        &mut self,
        catalog: &SessionCatalog,
        table_id: u32,
        mode: LockMode,
        patience: Patience,
    ) -> SqlResult<bool> {
        let (lock, mut uses) = ((LockTag::table(table_id), mode), uses_of(table_id, mode));
        if self.shared.locks.lock().counts.is_counted(lock) {
            return Ok(true);
        }
        let has = self.txn.uses.held();
        uses.retain(|used| !has.contains(used));

        let is_altered = uses.iter().any(|used| held_tables::holder(used, &catalog.snapshot).is_some());
        let is_free = !is_altered && self.own_table(table_id, mode, Patience::GiveUp).await?;
        if !is_free && (patience == Patience::GiveUp || !self.own_table(table_id, mode, patience).await?) {
            return Ok(false);
        }

        self.use_objects(uses.clone(), &catalog.snapshot).await?;
        self.txn.uses.note_only_locked(&uses);
        self.shared.locks.lock().counts.lock(lock, Scope::Transaction, patience);
        Ok(true)
    }

    /// Locks the shared sequences that the transaction has restarted since `earlier`. Until it ends, other sessions would allocate
    /// values from the old counter, which the new one can repeat.
    ///
    /// # Errors
    /// 55P03, 40P01.
    pub(crate) async fn lock_restarted(
        &self,
        earlier: &BTreeSet<(u32, u64)>,
        snapshot: &CatalogSnapshot,
    ) -> SqlResult<()> {
        let restarts = self.shared.sequences.lock().restarts();
        for &(id, _) in restarts.difference(earlier) {
            self.lock_sequence(id, snapshot).await?;
        }
        Ok(())
    }

    /// Locks the shared sequences whose limit the statement has narrowed. Values beyond it would come again after the limit is raised.
    ///
    /// # Errors
    /// 55P03, 40P01; 22023: another session has passed the limit meanwhile.
    pub(crate) async fn lock_narrowed(&self, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        let all = self.shared.sequences.lock().take_narrowed();
        for narrowed in all {
            if self.lock_sequence(narrowed.id, snapshot).await? {
                narrowed.check(&self.services.db).await?;
            }
        }
        Ok(())
    }

    /// Keeps other sessions from a sequence until the transaction ends. Says whether they could use it until now.
    async fn lock_sequence(&self, id: u32, snapshot: &CatalogSnapshot) -> SqlResult<bool> {
        let mode = LockMode::AccessExclusive;
        let lock = (LockTag::table(id), mode);
        let loaded = snapshot.loaded(id).and_then(|_| snapshot.sequence(id));
        let is_private = self.txn.schema.has_made(id)
            || loaded.is_some_and(|(_, own)| snapshot.is_temporary(own.schema_id));
        // The transaction may still be prepared, together with its locks.
        let may_lock = snapshot.cluster_version.allows(Feature::PreparedChanges);
        if !may_lock || is_private || self.shared.locks.lock().counts.is_counted(lock) {
            return Ok(false);
        }

        self.own_table(id, mode, Patience::Wait).await?;
        self.shared.locks.lock().counts.lock(lock, Scope::Transaction, Patience::Wait);
        Ok(true)
    }

    /// Takes the lock's turn in the queue, and then sees the conflicting statements of others out.
    pub(crate) async fn own_table(
        &self,
        table_id: u32,
        mode: LockMode,
        patience: Patience,
    ) -> SqlResult<bool> {
        let lock = (LockTag::table(table_id), mode);
        if !self.take_lock(lock, patience).await? {
            return Ok(false);
        }
        let locker = self.locker().await?;
        self.patiently(patience, locker.exclude_users(self.want(lock, patience), &self.txn.uses)).await
    }

    /// Waits for the locks in the way of a use, and says whether the session keeps new ones out until its statement ends. Otherwise
    /// the table's mark was out of date.
    ///
    /// # Errors
    /// 55P03, 40P01.
    pub(crate) async fn pass_table_locks(&self, used: Use) -> SqlResult<bool> {
        let (Some(lease), Some(mode)) = (self.services.catalog.lease(), used.mode()) else { return Ok(true) };
        let tag = LockTag::table(used.id);
        let covers = |own: LockMode| own.covers(mode) && self.shared.locks.lock().counts.has((tag, own));
        if LockMode::ALL.into_iter().any(covers) {
            return Ok(true);
        }
        if lease.check_mark(used.id).await? & mode.conflicts() == 0 {
            return Ok(false);
        }

        self.take_lock((tag, mode), Patience::Wait).await?;
        self.read_present().await;
        Ok(true)
    }

    /// Ends the locks that the transaction took while at least so many savepoints stood.
    pub(crate) fn roll_back_locks(&mut self, savepoints: usize) {
        let kept: Vec<Use> = {
            let counts = &mut self.shared.locks.lock().counts;
            counts.roll_back_to(savepoints);
            counts
                .counted()
                .filter_map(|(tag, mode)| Some(uses_of(tag.table_id()?, mode)))
                .flatten()
                .collect()
        };
        self.txn.uses.keep_locked(&kept);
    }
}
