//! An attempt at a statement that changes the schema.

use super::editing::Editing;
use super::materialize;
use crate::session::Session;
use crate::session::cursors::in_use::check_unread;
use crate::session::execution::constraints::reshaped;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::planning;
use crate::statistics::Retyped;
use crate::wire::Wire;
use datum::SqlType;
use planner::Plan;
use planner::parse::ddl::Ddl;
use planner::parse::distribute::ReshardAction;
use schema::{CheckedBy, DdlSession};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// Refuses the statements that can destroy rows without visiting them, since the erasure ledger would have no entries for these.
fn refuse_in_erasure(ddl: &Ddl) -> SqlResult<()> {
    let statement = match ddl {
        Ddl::Truncate { .. } => "TRUNCATE",
        Ddl::DropTable { .. } => "DROP TABLE",
        Ddl::AlterTable { .. } | Ddl::AlterPartition(_) => "ALTER TABLE",
        Ddl::DropSchema { .. } => "DROP SCHEMA",
        Ddl::DropDatabase { .. } => "DROP DATABASE",
        Ddl::DropOwned { .. } => "DROP OWNED",
        _ => return Ok(()),
    };
    Err(SqlError::unsupported(format!("{statement} cannot be recorded as an erasure"))
        .with_hint("Erase the rows with DELETE or UPDATE, and run this statement without meridian.erasure."))
}

/// The command's name, and the tables that it empties, drops or reshapes.
fn reached_tables(
    catalog: &SessionCatalog,
    ddl: &Ddl,
    emptied_ids: &BTreeSet<u32>,
) -> (&'static str, BTreeSet<u32>) {
    if matches!(ddl, Ddl::Truncate { .. }) {
        return ("TRUNCATE", emptied_ids.clone());
    }
    let (command, tables) = reshaped(catalog, ddl);
    let all = tables.iter().flat_map(|table| planner::partitions::holders(table, catalog));
    (command, all.map(|table| table.id).collect())
}

impl Session {
    pub(crate) fn warn_of_ignored_clauses(&mut self, bound: &Bound) {
        for warning in &bound.prepared.statement.warnings {
            self.notice(SqlError::warning(SqlState::WARNING, warning.clone()));
        }
    }

    /// Gives the statement's tag.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn change_schema(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
        (bound, plan): (&Bound, &Arc<Plan>),
        mode: Mode,
    ) -> SqlResult<String> {
        self.warn_of_ignored_clauses(bound);
        // It may wait for hours, so it registers no use of the catalog.
        if let Ddl::Purge(statement) = ddl {
            catalog.allow_change(ddl)?;
            return Box::pin(self.purge_database(catalog, statement, mode)).await;
        }
        if mode.autocommit {
            self.consider_deferring(std::slice::from_ref(&bound.prepared));
        }
        if let Ddl::Reindex(reindex) = ddl
            && let Some(name) = reindex.standing_alone()
        {
            self.stand_alone(name)?;
        }
        if self.frames.is_nested() {
            self.refuse_in_use(catalog, ddl)?;
            let origin = self.shared.within().confined().filter(|_| !matches!(ddl, Ddl::Truncate { .. }));
            origin.map_or(Ok(()), |origin| origin.check_schema_change())?;
        }

        self.check_read_only_change(ddl)?;
        if self.shared.settings.lock().derived().erasure.is_some() {
            refuse_in_erasure(ddl)?;
        } else if matches!(ddl, Ddl::Truncate { .. }) {
            self.shared.settings.lock().has_unmarked_changes = true;
        }
        if let Ddl::Reindex(reindex) = ddl
            && mode.autocommit
            && Box::pin(self.reindex_each(reindex, &bound.prepared.statement.text)).await?
        {
            return Ok("REINDEX".to_owned());
        }
        let _eviction = Box::pin(self.vacate_database(catalog, ddl)).await?;

        if matches!(ddl, Ddl::AlterPartition(_)) {
            Box::pin(self.wait_before_detach(catalog, ddl)).await?;
        }
        let emptied = if matches!(ddl, Ddl::Truncate { .. }) {
            Box::pin(self.use_truncated(catalog, ddl, mode)).await?
        } else {
            Box::pin(self.use_catalog(&catalog.snapshot)).await?;
            BTreeSet::new()
        };
        check_unread(&self.portals, catalog, || reached_tables(catalog, ddl, &emptied))?;
        let truncated = self.truncated_with_triggers(catalog, ddl, &emptied)?;
        let mut fired = None;
        if !truncated.is_empty() {
            fired = Some(Box::pin(self.before_truncate(&truncated, plan)).await?);
        }
        let retyped = Retyped::of(ddl, catalog);
        let earlier_restarts = self.shared.sequences.lock().restarts();
        // A failed statement may have left some.
        self.shared.sequences.lock().take_narrowed();
        let tag = self.carry_out(wire, catalog, ddl, (bound, &plan.parameters)).await?;
        Box::pin(self.lock_narrowed(&catalog.snapshot)).await?;
        if !mode.autocommit {
            Box::pin(self.lock_restarted(&earlier_restarts, &catalog.snapshot)).await?;
        }
        if self.frames.is_nested() {
            Box::pin(self.refuse_changed_targets(catalog, &tag)).await?;
        }
        emptied.into_iter().for_each(|id| self.update_at_commit(id, None));
        if let Some(retyped) = retyped {
            let (_, after) = Box::pin(self.look_up(None, |after| retyped.tables_in(after))).await?;
            let (pending, region) = (&self.txn.statistics.updates, &self.services.options.region);
            let kept = Box::pin(retyped.kept(&after, &*self.shared, pending, region)).await;
            kept.into_iter().for_each(|(id, analysis)| self.update_at_commit(id, Some(analysis)));
        }
        if let Some((firing, ctx)) = fired {
            Box::pin(self.after_truncate(&truncated, &firing, &ctx)).await?;
        }
        if mode.autocommit {
            Box::pin(self.commit()).await?;
        }
        Ok(tag)
    }

    async fn carry_out(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
        (bound, types): (&Bound, &[SqlType]),
    ) -> SqlResult<String> {
        let text = &bound.prepared.statement.text;
        if let Some(script) = super::pg_cron::script(catalog, ddl) {
            return Box::pin(self.change_with_script(wire, catalog, (ddl, text), &script)).await;
        }
        match ddl {
            Ddl::Analyze(statement) => Box::pin(self.analyze_tables(catalog, statement)).await,
            Ddl::SetAutovacuum { is_on } => {
                catalog.allow_change(ddl)?;
                self.stand_alone("ALTER SYSTEM")?;
                Box::pin(schema::statistics::turn::set_switch(&self.services.db, *is_on)).await?;
                Ok("ALTER SYSTEM".to_owned())
            }
            Ddl::Access(change) => Box::pin(self.change_access(catalog, (ddl, text), change)).await,
            Ddl::CreateSchemaWith { name, owner, elements } => {
                let schema = (name.as_str(), owner.as_deref());
                Box::pin(self.create_schema_with(wire, catalog, schema, elements, text)).await
            }
            Ddl::AlterRoleSet { .. } | Ddl::AlterDatabaseSet { .. } | Ddl::Routine(_) => {
                let ddl = self.with_checked_setting(ddl)?;
                Ok(Box::pin(self.ddl(catalog, text, &ddl)).await?.0)
            }
            Ddl::View(statement) if materialize::has_rows(statement) => {
                Box::pin(self.materialize(wire, catalog, statement, bound)).await
            }
            Ddl::Reshard(statement)
                if statement.action == ReshardAction::InjectWrongRow
                    && self.services.options.faults.is_none() =>
            {
                catalog.allow_change(ddl)?;
                let text = "this router allows no faults; start it with --allow-faults";
                Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text))
            }
            Ddl::CreateDatabase(create) => {
                Box::pin(self.create_database(catalog, (ddl, text), &create.name)).await
            }
            Ddl::AlterRegions { .. } => Box::pin(self.alter_regions(catalog, text, ddl)).await,
            Ddl::CreateTableAs(create) => {
                Box::pin(self.create_table_as(wire, catalog, create, bound, types)).await
            }
            _ => {
                let ddl = planning::with_parameters(ddl, bound.prepared.statement.parameters, &bound.params)?;
                if let Ddl::AlterTable { name, actions, .. } = &*ddl
                    && Box::pin(self.needs_routines(name, actions)).await?
                {
                    return Box::pin(self.alter_with_routines(wire, name, actions, text)).await;
                }
                Ok(Box::pin(self.ddl(catalog, text, &ddl)).await?.0)
            }
        }
    }

    /// Creates a database, unless a backup schedule of the cluster would stop because it has no site for the new rows.
    async fn create_database(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        (ddl, text): (&Ddl, &Arc<str>),
        name: &str,
    ) -> SqlResult<String> {
        let (tag, is_new) = Box::pin(self.ddl(catalog, text, ddl)).await?;
        let Some(backups) = self.services.options.backups.clone().filter(|_| is_new) else { return Ok(tag) };

        let find =
            |after: &Arc<SessionCatalog>| after.snapshot.database(name).map(|(_, database)| database.clone());
        let (_, database) = Box::pin(self.look_up(None, find)).await?;
        let database =
            database.ok_or_else(|| SqlError::internal("the new database is not in the catalog"))?;
        backups.require_sites(&database).await?;
        Ok(tag)
    }

    /// Changes the regions of a database. The backup sites are checked last, because they assume a valid and permitted statement.
    /// If they refuse it, the notices that describe its effects are withdrawn.
    async fn alter_regions(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        text: &Arc<str>,
        ddl: &Ddl,
    ) -> SqlResult<String> {
        let (notices, routine_notices) = (self.notices.len(), self.shared.routine_notices.count());
        let (tag, _) = Box::pin(self.ddl(catalog, text, ddl)).await?;
        let Some(backups) = self.services.options.backups.clone() else { return Ok(tag) };

        let warnings = backups.warnings(&catalog.snapshot, ddl).await;
        if warnings.is_err() {
            self.notices.truncate(notices);
            self.shared.routine_notices.take_back_to(routine_notices);
        }
        warnings?.into_iter().for_each(|warning| self.notice(warning));
        Ok(tag)
    }

    /// A schema change; gives its tag, and whether it changed anything.
    pub(crate) async fn ddl(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        text: &Arc<str>,
        ddl: &Ddl,
    ) -> SqlResult<(String, bool)> {
        self.ddl_checked_by(catalog, text, ddl, CheckedBy::Editor).await
    }

    /// As `ddl`.
    pub(crate) async fn ddl_checked_by(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        text: &Arc<str>,
        ddl: &Ddl,
        checked_by: CheckedBy,
    ) -> SqlResult<(String, bool)> {
        if self.txn.read_only {
            return Err(SqlError::read_only("a schema change"));
        }
        self.refuse_pending(catalog, ddl)?;
        self.notice_migration(ddl, catalog);

        let catalog = &self.with_temporary_schema(catalog, ddl).await?;
        let txn = self.transaction();
        txn.begin_statement();
        let session = DdlSession {
            checked_by,
            pinned_table_ids: self.pinned_table_ids(catalog, ddl),
            ..self.ddl_session(catalog, &crate::session::admin::distribute::description(ddl, text))
        };
        let outcome = Box::pin(Editing::begin(self).execute(&txn, &session, ddl)).await?;

        // A statement that has not deferred may have waited, and would wait again if the transaction were repeated.
        self.txn.may_defer_locks &= self.txn.schema.deferred_locks().is_some();
        for notice in outcome.notices {
            self.notice(notice);
        }
        if outcome.catalog_changed {
            self.txn.reading.altered_at = self.services.db.clock().now().to_timestamp().max(txn.read_ts());
            self.note_on_commit(ddl).await?;
            self.txn.change_lock_timeout =
                session.waiter.at_most(self.txn.change_lock_timeout).lock_timeout();
        }
        Ok((outcome.tag, outcome.catalog_changed))
    }
}
