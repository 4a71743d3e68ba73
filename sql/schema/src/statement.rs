//! Runs one schema change until it has run on the newest catalog under its locks.

use crate::ddl::{self, truncate};
use crate::editor::{Desk, Editor, Run};
use crate::publish::DeferredLocks;
use crate::rows::locks::Lock;
use crate::seam::{DdlOutcome, DdlSession};
use crate::tenants::isolation_warning;
use crate::transaction::{SchemaTransaction, without_scaffolding};
use catalog::change_log::StepKind;
use planner::TableRef;
use planner::parse::ddl::Ddl;
use tables::compiled::change_log::log_truncation;
use tables::error::{Retry, SqlError, SqlResult};
use tables::policy::Reader;
use tables::snapshot::{Entry, Object};
use txn::{Savepoint, Transaction};

/// Runs of one statement. Each further one has found more to lock.
const RUNS_MAX: usize = 100;

/// A statement in its transaction.
pub struct Statement<'a> {
    pub desk: Desk<'a>,
    pub txn: &'a Transaction,
    pub session: &'a DdlSession,
    pub ddl: &'a Ddl,
}

impl Statement<'_> {
    /// Carries the statement out. After an error, or if the future is dropped, `schema` is as before.
    ///
    /// # Errors
    /// For the client.
    pub async fn execute(&self, schema: &mut SchemaTransaction) -> SqlResult<DdlOutcome> {
        let start = self.txn.savepoint();
        let outcome = match self.ddl {
            Ddl::Truncate { .. } => Box::pin(self.truncate(schema, start)).await,
            _ => self.run_until_current(schema, start).await,
        };
        self.txn.release(start);
        outcome
    }

    /// A retry locks the tables and waits for their writers, so a failed attempt must not go on blocking them.
    async fn truncate(&self, schema: &mut SchemaTransaction, start: Savepoint) -> SqlResult<DdlOutcome> {
        let mut notices = Vec::new();
        let tables = truncate::tables_of(self.session, self.ddl, &mut notices)?;
        let outcome = self.delete_or_replace(schema, &tables, notices).await;
        if let (Ok(_), Ddl::Truncate { cascade, restart_identity, .. }) = (&outcome, self.ddl) {
            let kind = StepKind::Truncate { cascades: *cascade, restarts_identity: *restart_identity };
            log_truncation(self.txn, &tables, kind);
        }
        if matches!(&outcome, Err(error) if error.retry() != Retry::Never) {
            schema.take_back_abandoned(self.desk.db).await?;
            self.txn.rollback_to(start)?;
        }
        outcome
    }

    /// Deletes the rows of small tables, and edits the catalog only if large tables or sequences remain.
    async fn delete_or_replace(
        &self,
        schema: &mut SchemaTransaction,
        tables: &[TableRef],
        notices: Vec<SqlError>,
    ) -> SqlResult<DdlOutcome> {
        let rows_max = self.desk.small_table_rows_max;
        let emptied_ids = truncate::empty_small_tables(self.txn, self.session, tables, rows_max).await?;
        if tables.iter().all(|table| emptied_ids.contains(&table.id))
            && truncate::restarted_sequences(&self.session.catalog.snapshot, self.ddl, tables).is_empty()
        {
            return Ok(DdlOutcome { tag: truncate::TAG.to_owned(), notices, ..Default::default() });
        }

        // A trigger may have put restricted values into the statement's text, and all regions store the description of a job.
        let names: Vec<&str> = tables.iter().map(|table| table.descriptor.name.as_str()).collect();
        let statement = format!("TRUNCATE {}", names.join(", ")).into();
        let session = &DdlSession { statement, pinned_table_ids: emptied_ids, ..self.session.clone() };

        let after_deletions = self.txn.savepoint();
        let outcome = Statement { session, ..*self }.run_until_current(schema, after_deletions).await;
        self.txn.release(after_deletions);
        outcome
    }

    /// Runs the statement without locks or effects. Returns the editor as the run has left it, and how the run has ended.
    pub async fn dry_run(&self, schema: &SchemaTransaction) -> SqlResult<(Editor<'_>, SqlResult<()>)> {
        let mut run = Run { is_dry: true, ..Run::on(schema.committed_below(&self.session.catalog.snapshot)) };
        // The session loads what it lacks, and asks again.
        run.loads.lacks = self.session.catalog.snapshot.lacks();
        let mut edit = Editor::open(self.desk, self.txn, self.session, schema.clone(), run);

        let start = self.txn.savepoint();
        let ran = self.run_once(&mut edit).await;
        self.txn.rollback_to(start)?;
        self.txn.release(start);
        edit.check_answered()?;
        Ok((edit, ran))
    }

    async fn run_until_current(
        &self,
        schema: &mut SchemaTransaction,
        start: Savepoint,
    ) -> SqlResult<DdlOutcome> {
        let mut run = Run::on(schema.committed_below(&self.session.catalog.snapshot));
        schema.attached.share();
        for _ in 0..RUNS_MAX {
            if schema.deferred.as_ref().is_some_and(|deferred| deferred.version != run.committed.version) {
                return Err(DeferredLocks::refusal());
            }

            schema.take_back_abandoned(self.desk.db).await?;
            let mut edit = Editor::open(self.desk, self.txn, self.session, schema.clone(), run);
            if self.alters_unbound_table(&edit) {
                self.txn.rollback_to(start)?;
                break;
            }

            let writes = self.txn.savepoint_keeping_locks();
            let ran = self.run_once(&mut edit).await;
            let has_lacked = edit.load_lacking().await?;

            // A refusal, or a name that is skipped, must hold for the newest catalog too.
            let is_in_doubt = match &ran {
                Ok(()) => !edit.outcome.catalog_changed || !edit.outcome.notices.is_empty(),
                Err(error) => error.retry() == Retry::Never && !edit.run.has_failed,
            };
            if is_in_doubt && !has_lacked && (ran.is_err() || edit.schema.deferred.is_none()) {
                edit.catch_up_once().await?;
            }

            if !(has_lacked || edit.is_stale()) || edit.run.has_failed {
                self.txn.release(writes);
                let may_block_job = edit.run.has_failed || edit.run.has_written_rows;
                if may_block_job && matches!(&ran, Err(error) if error.retry() != Retry::Never) {
                    // A statement that must restart has taken its locks, and the next attempt may have to wait for a job.
                    self.txn.rollback_to(start)?;
                }
                ran?;
                let warnings = Box::pin(self.isolation_warnings(&edit)).await?;
                edit.outcome.notices.extend(warnings);
                let (edited, outcome) = edit.close();
                *schema = edited;
                return Ok(outcome);
            }

            let has_attached = edit.schema.attached.live.len() > schema.attached.live.len();
            run = edit.run;
            self.txn.rollback_to(writes)?;
            self.txn.release(writes);

            // The next run keeps the locks, and must not meet the scaffolds of this one.
            if has_attached {
                schema.take_back_abandoned(self.desk.db).await?;
                run.committed = self.desk.store.refresh().await?;
            }

            let must_bind_again = self.must_bind_again(&run);
            if !run.jobs_ahead.is_empty() {
                if schema.deferred.is_some() {
                    return Err(DeferredLocks::refusal());
                }
                self.let_jobs_pass(&mut run, start).await?;
            }
            if must_bind_again {
                // The next attempt keeps its turn at the locks, but cannot give them up for a job that needs them.
                if run.has_written_rows || is_in_way_of_jobs(&run) {
                    self.txn.rollback_to(start)?;
                }
                break;
            }
        }
        Err(self.txn.retry("the schema has changed meanwhile").by_schema_change().into())
    }

    /// Returns a warning for each table whose tenants lose their isolation through the edits of this statement.
    ///
    /// # Errors
    /// The tenants cannot be read.
    pub async fn isolation_warnings(&self, edit: &Editor<'_>) -> SqlResult<Vec<SqlError>> {
        let mut warnings = Vec::new();
        if !matches!(self.ddl, Ddl::AlterTable { .. } | Ddl::Reshard(_)) {
            return Ok(warnings);
        }

        for &id in &edit.touched {
            let before = self.session.catalog.snapshot.loaded(id).map(|entry| &entry.object);
            let after = edit.snapshot().loaded(id).map(|entry| &entry.object);
            if let (Some(Object::Table(before)), Some(Object::Table(after))) = (before, after)
                && before.primary.together.is_some()
            {
                let database = edit.database()?;
                warnings.extend(isolation_warning(edit.db, &database, id, before, after).await?);
            }
        }
        Ok(warnings)
    }

    /// Gives up the locks of the statement, which the jobs need for their steps, and waits for the jobs.
    async fn let_jobs_pass(&self, run: &mut Run, start: Savepoint) -> SqlResult<()> {
        self.txn.rollback_to(start)?;
        run.locks.clear();
        run.unconfirmed.clear();
        run.current_at = kv::Timestamp::ZERO;

        self.desk.jobs.wait_for(&run.jobs_ahead, &self.session.waiter).await?;
        run.jobs_ended.append(&mut run.jobs_ahead);
        Ok(())
    }

    async fn run_once(&self, edit: &mut Editor<'_>) -> SqlResult<()> {
        edit.need_parts(self.ddl)?;
        edit.allow(self.ddl)?;
        ddl::execute(edit, self.desk.domiciles, self.desk.policies, self.ddl).await?;
        edit.update_logged_tables();
        edit.check_distinct_names()?;
        edit.lock_or_defer().await?;
        self.desk.policies.provide(edit.snapshot(), Reader::Transaction(self.txn)).await
    }

    /// Whether a newer catalog has brought a table to alter that the binder has not seen, or not in this form.
    fn alters_unbound_table(&self, edit: &Editor<'_>) -> bool {
        let bound = &self.session.catalog;
        let Ddl::AlterTable { name, .. } = self.ddl else { return false };
        if edit.run.committed.version == bound.snapshot.version {
            return false;
        }

        let [old, new] = [&**bound, &edit.catalog].map(|catalog| {
            let (_, id) = catalog.find_relation(name).ok()??;
            catalog.snapshot.loaded(id)
        });
        new.is_some_and(|new| old.is_none_or(|old| old.id != new.id || !binds_alike(old, new)))
    }

    /// Whether the binder has checked the statement's types and expressions against an object that has changed since.
    fn must_bind_again(&self, run: &Run) -> bool {
        let bound = &self.session.catalog.snapshot;
        let has_changed = |id: u32| {
            bound
                .loaded(id)
                .is_some_and(|old| run.committed.loaded(id).is_none_or(|new| !binds_alike(old, new)))
        };
        let is_bound = matches!(self.ddl, Ddl::CreateTable(_) | Ddl::AlterTable { .. } | Ddl::CreateIndex(_));
        is_bound && run.locks.iter().map(Lock::object).any(has_changed)
    }
}

/// Whether a job works on a table that the statement has locked.
fn is_in_way_of_jobs(run: &Run) -> bool {
    let mut locked = run.locks.iter().filter_map(|lock| run.committed.loaded(lock.object()));
    locked
        .any(|entry| matches!(&entry.object, Object::Table(table) if !crate::jobs::jobs_of(table).is_empty()))
}

/// Whether an object is unchanged, but for the traces of scaffolds that are gone.
fn binds_alike(old: &Entry, new: &Entry) -> bool {
    match (&old.object, &new.object) {
        _ if new.version <= old.version => true,
        (Object::Table(old), Object::Table(new)) => {
            new.scaffolds.is_empty() && without_scaffolding(old) == without_scaffolding(new)
        }
        _ => false,
    }
}
