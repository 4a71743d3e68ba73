//! A session's transaction: implicit or explicit, its savepoints, and what its commit has to see to.

use crate::session::Session;
use crate::session::config::settings::BackendType;
use crate::session::cursors::portal_view::PortalView;
use crate::session::monitoring::audit::Ending;
use crate::wire::backend::TxnState;
use futures::FutureExt;
use kv::Timestamp;
use schema::{Prepared, Publisher, SchemaTransaction, Uses};
use std::pin::pin;
use std::sync::Arc;
use tables::compiled::foreign_key::Deferred;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;
use txn::{ReadsMark, Savepoint, Transaction, TxnError, TxnOptions};

/// Whose block it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Block {
    /// No transaction: each statement is one.
    #[default]
    None,
    /// Of several statements of one simple query, or up to Sync.
    Implicit,
    /// BEGIN.
    Explicit,
}

/// What SAVEPOINT notes. The checkpoints of routines have an empty name.
struct NamedSavepoint {
    name: String,
    writes: Savepoint,
    reads: ReadsMark,
    schema: SchemaTransaction,
    drops_at_commit: usize,
    statistics_updates: usize,
    notifications: crate::notifications::pending::Mark,
    read_only: bool,
}

/// See the module.
#[derive(Default)]
pub struct TxnContext {
    pub block: Block,
    /// Begun with the first statement that needs it.
    pub txn: Option<Transaction>,
    pub failed: bool,
    savepoints: Vec<NamedSavepoint>,
    /// Before the first write of the statement that runs.
    pub statement_start: Option<Savepoint>,
    /// The position among the savepoints of the running statement's guard (`nested::checkpoint`).
    pub guard: Option<usize>,
    /// Of the portal that the statement opens.
    pub opening: Option<PortalView>,
    /// Set while WHERE CURRENT OF writes a row that its cursor has not locked.
    pub(crate) current_of: Option<crate::session::cursors::own_changes::UnlockedRow>,
    pub schema: SchemaTransaction,
    pub may_defer_locks: bool,
    pub(crate) copies: crate::session::ddl::copies::Copies,
    /// Ids and versions of the drafts whose rows it has copied.
    pub copied_drafts: Vec<(u32, u64)>,
    /// The ids of the temporary tables that go when it commits. Some may be gone.
    pub drop_at_commit: Vec<u32>,
    pub uses: Uses,
    /// The shortest `lock_timeout` of its schema changes. Their wait comes at COMMIT, when the setting may have been reset.
    pub change_lock_timeout: Option<std::time::Duration>,
    /// The newest version of the catalog that a statement has gone by.
    pub catalog_version: u64,
    /// Statements that ended well in this transaction: only before the first can it be begun anew.
    pub statements: u32,
    pub read_only: bool,
    /// It has named REPEATABLE READ or SERIALIZABLE.
    pub wants_snapshot: bool,
    pub(crate) reading: super::isolation::Reading,
    /// The catalog of its first query, if it is a long read.
    pub kept_catalog: Option<Arc<CatalogSnapshot>>,
    /// It reads as of this time.
    pub as_of: Option<Timestamp>,
    /// A statement said so, not the transaction: that one ends with it, so that the next one reads the present.
    pub as_of_statement: bool,
    pub(crate) past: super::past_rows::Checked,
    /// It has written while `meridian.erasure` was set.
    pub has_erased: bool,
    /// Set if that time is of an imported snapshot, which a chained transaction does not inherit.
    pub read_only_before_import: Option<bool>,
    /// Of now(), microseconds since 2000-01-01.
    pub start_micros: i64,
    pub not_before: Timestamp,
    pub deferred: Deferred,
    pub(crate) statistics: crate::session::plans::statistics::Pending,
}

impl TxnContext {
    fn has_begun(&self) -> bool {
        self.txn.is_some() || self.block != Block::None
    }

    /// Spares the commit the validation of snapshots that the transaction has only copied.
    pub(super) fn end_copies(&self) {
        if let Some(txn) = self.txn.as_ref().filter(|_| self.schema.has_changes()) {
            self.copies.before_commit(txn, &self.schema, &self.uses.held());
        }
    }

    pub fn state(&self) -> TxnState {
        match (self.failed, self.block) {
            (true, _) => TxnState::Failed,
            (false, Block::None) => TxnState::Idle,
            (false, _) => TxnState::InTransaction,
        }
    }
}

impl Session {
    /// Begins the transaction if it has none yet.
    pub(crate) fn transaction(&mut self) -> Transaction {
        if let Some(txn) = &self.txn.txn {
            return txn.clone();
        }
        (self.txn.reading.is_deferred, self.txn.reading.has_safe_snapshot) = (self.is_deferred(), false);
        let [lock_timeout_ms, statement_timeout_ms] = self.timeouts_ms();
        // Whoever reads the past goes by an old catalog; but whether rows may leave their region is for the policies of now.
        let present = match &self.catalog {
            Some((_, catalog)) if self.loading.is_confirmed => Some(catalog.snapshot.version),
            _ => self.services.catalog.current().map(|catalog| catalog.version),
        };
        let is_background = self.shared.settings.lock().backend_type == BackendType::Expiry;
        let txn = self.services.db.begin(TxnOptions {
            name: "sql".to_owned(),
            read_only: self.writes_nothing(),
            not_before: self.txn.not_before,
            lock_timeout_ms,
            statement_timeout_ms,
            principal: self.user.to_string(),
            catalog_version: self.txn.catalog_version.max(present.unwrap_or(0)),
            start: self.txn.as_of,
            follower_read: self.txn.as_of.is_some(),
            is_background,
            is_external: self.wants_external(),
        });
        if txn.is_external() {
            self.tell_of_assumed_error();
        }
        let txn = txn.with_isolation(self.coordinator_isolation());
        if self.frames.is_nested() {
            txn.set_nesting(self.frames.depth());
        }
        self.auditor.watch(&txn);
        txn.report_returned(&self.reads.returned);
        self.shared.activity.lock().txn = txn.observer();
        self.txn.txn = Some(txn.clone());
        txn
    }

    /// `lock_timeout` and `statement_timeout`; 0: no limit.
    pub(crate) fn timeouts_ms(&self) -> [u64; 2] {
        let settings = self.shared.settings.lock();
        let timeouts = [settings.derived().lock_timeout, settings.derived().statement_timeout];
        timeouts.map(|timeout| timeout.map_or(0, |d| d.as_millis() as u64))
    }

    pub(crate) fn begin_block(&mut self, block: Block) {
        self.txn.block = block;
        self.txn.start_micros = self.now_micros();
        let mut settings = self.shared.settings.lock();
        self.txn.read_only = settings.derived().default_read_only;
        settings.levels.of_block = Some(settings.default_isolation());
        settings.levels.began_deferrable = Some(settings.derived().default_deferrable);
    }

    /// Commits. Afterwards there is no transaction, whatever the outcome. The failed commit of an explicit block is final: what
    /// the client was told of its statements cannot be taken back, so the error asks for no other attempt.
    ///
    /// # Errors
    /// 40001, 40003, 23505 of a buffered write, 23503 of a deferred foreign key; a failed job of a schema change.
    pub(crate) async fn commit(&mut self) -> SqlResult<()> {
        assert!(self.postponed.is_empty(), "postponed checks precede the commit");
        self.loading.before_commit()?;
        let shield = self.shield.clone();
        shield.raise_for_checks();
        let prepared = tokio::select! {
            biased;
            prepared = self.prepare_commit() => prepared,
            cause = shield.interrupted() => Err(cause),
        };
        let mut prepared = prepared.and_then(|change| Ok(self.budget.upheld().map(|()| change)?));
        // A rename of the database does not wait for a transaction that has only changed the schema.
        if self.txn.schema.has_changes()
            && let Some(newest) = self.services.catalog.current()
        {
            prepared = prepared.and_then(|change| self.check_database(&newest).map(|()| change));
        }
        shield.exempt();
        let change = match prepared {
            Ok(change) => change,
            Err(error) => {
                self.rollback().await;
                return Err(shield.lower(error));
            }
        };

        let context = std::mem::take(&mut self.txn);
        self.portals.retain(|_, p| p.is_held());
        let has_begun = context.has_begun();
        let TxnContext { block, txn, mut schema, mut uses, statistics, has_erased, .. } = context;
        let waiter = schema.has_changes().then(|| self.waiter_with(&uses));
        txn.iter().for_each(|txn| uses.bound(txn));
        let locker = self.shared.locks.lock().locker();
        txn.iter().zip(&locker).for_each(|(txn, locker)| locker.bound(txn));
        let mut notifying =
            self.begin_notifying(|| txn.clone().filter(|txn| change.is_some() || txn.has_writes()));
        let interrupt = shield.interrupted().map(drop);
        let mut result = match (&txn, change) {
            (Some(txn), Some(change)) => Box::pin(change.commit(txn, interrupt)).await.map(Some),
            (Some(txn), None) => runtime::attended(pin!(txn.commit_unless(interrupt))).await.map(|_| None),
            (None, _) => Ok(None),
        };
        if let Some(notifying) = &mut notifying {
            result = Box::pin(self.end_notifying(notifying, txn.as_ref(), result)).await;
        }

        if let Some(at) = txn.as_ref().and_then(Transaction::commit_ts) {
            self.note_own_commit(at);
        }

        // The uses go first: the jobs of a schema change would wait for them.
        if !matches!(result, Err(TxnError::Ambiguous { .. })) {
            uses.decided();
        } else if let Some(locker) = locker {
            locker.doubt_until(locker.expiration());
        }
        drop(uses);
        self.shared.locks.lock().counts.roll_back_to(0);
        self.log_ending(match &result {
            Ok(_) => Ending::Committed,
            Err(TxnError::Ambiguous { .. }) => Ending::Unknown,
            Err(_) => Ending::RolledBack,
        });
        self.shared.settings.lock().end_transaction(result.is_ok());
        let ended = if result.is_ok() { &self.counters.commits } else { &self.counters.rollbacks };
        ended.add(u64::from(has_begun));
        if result.is_ok() {
            self.portals.values_mut().for_each(|p| (p.savepoints, p.place.changes) = (None, None));
        }
        self.portals.retain(|_, p| p.savepoints.is_none());

        if result.is_err() {
            Box::pin(schema.roll_back()).await;
        }
        if has_erased && matches!(result, Ok(_) | Err(TxnError::Ambiguous { .. })) {
            Box::pin(self.announce_erasure(txn.as_ref().and_then(Transaction::commit_ts))).await;
        }
        let committed = result.map_err(|e| {
            let error = match e {
                TxnError::Ambiguous { .. } => e.into(),
                e => shield.lower(self.name_conflict(e.into())),
            };
            if block == Block::Explicit { error.with_retry(Retry::Never) } else { error }
        })?;
        self.commit_statistics(statistics).await;
        if let Some(notifying) = notifying {
            self.settle_locks().await;
            Box::pin(self.await_notifying(notifying)).await;
        }
        if let Some(waiter) = waiter {
            self.catalog = None;
            // It has committed: whatever its jobs say, the statement is not run again.
            let has_jobs = !schema.jobs().is_empty();
            // Jobs may need the locks. Otherwise their next holder must find the change in force at its own router.
            if has_jobs {
                self.settle_locks().await;
            }
            let done = Box::pin(self.await_schema_change(schema, committed, waiter)).await;
            self.settle_locks().await;
            if has_jobs {
                let is_external = txn.as_ref().is_some_and(Transaction::is_external);
                Box::pin(self.acknowledge_present(is_external)).await;
            }
            done.map_err(|e| match block {
                Block::None => e,
                _ => e.with_context(
                    "The transaction has committed. This is about a change of the schema that it began.",
                ),
            })?;
        }
        Ok(())
    }

    /// As `commit`, for a query that is a transaction by itself and has read nothing, or only by `Transaction::get_sole`.
    ///
    /// # Errors
    /// 40001. The transaction is still there to be rolled back.
    pub(crate) async fn commit_sole(&mut self) -> SqlResult<()> {
        if !self.shared.notifications.lock().is_empty() {
            return Box::pin(self.commit()).await;
        }
        self.loading.before_commit()?;
        if let Some(txn) = &self.txn.txn {
            self.txn.uses.bound(txn);
            txn.commit_sole().await?;
        }
        self.forget_transaction(Ending::Committed);
        Ok(())
    }

    /// Ends the session's part of a transaction that has committed, or is prepared.
    pub(crate) fn forget_transaction(&mut self, ending: Ending) {
        self.log_ending(ending);
        self.txn = TxnContext::default();
        self.shared.locks.lock().counts.roll_back_to(0);
        if !self.portals.is_empty() {
            self.portals.retain(|_, p| p.is_held());
        }
        self.shared.settings.lock().end_transaction(true);
        self.counters.commits.add(1);
    }

    /// The reads and writes that were left for the end of the transaction.
    async fn prepare_commit(&mut self) -> SqlResult<Option<Prepared>> {
        let no_retry = |error: SqlError| error.with_retry(Retry::Never);
        let is_explicit = self.txn.block == Block::Explicit;
        let final_in_block = |error: SqlError| if is_explicit { no_retry(error) } else { error };
        self.check_consistency_kept()?;
        if self.portals.values().any(|p| p.hold && !p.is_held()) {
            Box::pin(self.hold_cursors()).await.map_err(no_retry)?;
        }
        if self.txn.deferred.has_events() {
            Box::pin(self.fire_before_commit()).await.map_err(final_in_block)?;
        }
        if self.txn.deferred.is_pending() {
            // A statement that commits by itself has left these checks to it only for the sake of its triggers.
            let may_repeat = self.frames.are_used();
            let checked = Box::pin(self.check_deferred()).await;
            checked.map_err(|error| if may_repeat { final_in_block(error) } else { no_retry(error) })?;
        }
        self.loading.wanted.lacks.check()?;
        self.txn.end_copies();
        if self.shared.sequences.lock().has_restarts() {
            Box::pin(self.publish_restarts()).await?;
        }
        if self.must_empty_at_commit() {
            Box::pin(self.empty_at_commit()).await.map_err(no_retry)?;
        }
        if !self.txn.drop_at_commit.is_empty() {
            let ids = std::mem::take(&mut self.txn.drop_at_commit);
            Box::pin(self.drop_at_commit(&ids)).await.map_err(no_retry)?;
        }
        if let Some(driver) = self.handle.driver.get().cloned()
            && (is_explicit || self.txn.txn.as_ref().is_some_and(Transaction::has_writes))
        {
            let txn = self.transaction();
            if is_explicit {
                txn.begin_statement();
            }
            driver.before_commit(txn).await.map_err(final_in_block)?;
        }
        let needs_intents = self.attempt > 1 || self.txn.schema.has_changes();
        if self.txn.txn.as_ref().is_some_and(|txn| txn.must_flush_before_commit(needs_intents)) {
            Box::pin(self.flush_before_commit()).await?;
        }
        if self.txn.schema.has_changes() { Box::pin(self.prepare_schema_change()).await } else { Ok(None) }
    }

    /// Sends many writes ahead, so that no fence of a schema change blocks other sessions meanwhile.
    async fn flush_before_commit(&mut self) -> SqlResult<()> {
        self.transaction().flush().await.map_err(|error| {
            let error = self.name_conflict(error.into());
            if self.txn.block == Block::Explicit { error.with_retry(Retry::Never) } else { error }
        })
    }

    /// Waits for the users of what the transaction has changed, and writes the descriptors.
    async fn prepare_schema_change(&mut self) -> SqlResult<Option<Prepared>> {
        let txn = self.transaction();
        txn.begin_statement();
        let changes = self.txn.schema.prepare_commit(&txn).await?;

        let Some(lease) = self.services.catalog.lease().filter(|_| !changes.is_empty()) else {
            return Ok(None);
        };
        let waiter = self.waiter().at_most(self.txn.change_lock_timeout);
        let (publisher, edits) = (Publisher::new(lease.clone()), &mut self.txn.schema);
        Ok(Some(publisher.prepare(&txn, &changes, edits.deferred_locks(), edits.manner(), &waiter).await?))
    }

    /// Writes the counters of the sequences that the transaction has restarted.
    pub(crate) async fn publish_restarts(&mut self) -> SqlResult<()> {
        let (catalog, txn) = (self.load_catalog(None).await?, self.transaction());
        txn.begin_statement();
        tables::sequence::alter::publish(&txn, &self.shared.sequences, &catalog.snapshot).await
    }

    /// Rolls back, and leaves no transaction.
    pub(crate) async fn rollback(&mut self) {
        self.loading.is_confirmed = false;
        let mut context = std::mem::take(&mut self.txn);
        self.portals.retain(|_, p| p.savepoints.is_none());
        self.counters.rollbacks.add(u64::from(context.has_begun()));
        if let Some(txn) = context.txn {
            if context.block == Block::Explicit {
                txn.await_release_at_end();
            }
            txn.rollback().await;
        }
        self.shared.sequences.lock().forget_restarts();
        self.shared.notifications.lock().take();
        self.shared.locks.lock().counts.roll_back_to(0);
        self.log_ending(Ending::RolledBack);
        self.shared.settings.lock().end_transaction(false);
        Box::pin(context.schema.roll_back()).await;
    }
    /// A statement has failed: an explicit block waits for its end, anything else is rolled back.
    pub(crate) async fn fail(&mut self) {
        self.abandon_routines();
        match self.txn.block {
            Block::Explicit => {
                self.txn.failed = true;
                self.roll_back_locks(self.txn.savepoints.len());
                // Without a savepoint nothing can be saved: let the locks go now.
                if self.txn.savepoints.is_empty()
                    && let Some(txn) = self.txn.txn.take()
                {
                    txn.rollback().await;
                    Box::pin(self.txn.schema.roll_back()).await;
                    self.txn.uses = Uses::default();
                }
            }
            Block::Implicit | Block::None => self.rollback().await,
        }
    }
    /// Gives the transaction up for a new one, before its first statement has ended.
    pub(crate) async fn begin_anew(&mut self, not_before: Timestamp) {
        if let Some(txn) = self.txn.txn.take() {
            txn.rollback().await;
        }
        self.txn.not_before.forward(not_before);
        self.txn.uses = Uses::default();
        self.txn.kept_catalog = None;
        self.shared.settings.lock().exported = None;
        self.txn.statistics = Default::default();
        self.txn.statement_start = None;
        Box::pin(self.txn.schema.roll_back()).await;
    }
    pub(crate) fn has_savepoints(&self) -> bool {
        !self.txn.savepoints.is_empty()
    }

    pub(crate) fn savepoints_len(&self) -> usize {
        self.txn.savepoints.len()
    }

    pub(crate) fn savepoint(&mut self, name: String) {
        let writes = self.transaction().savepoint();
        self.push_savepoint(name, writes);
    }

    pub(crate) fn push_savepoint(&mut self, name: String, writes: Savepoint) {
        let reads = self.transaction().mark_reads();
        self.txn.savepoints.push(NamedSavepoint {
            name,
            writes,
            reads,
            schema: self.txn.schema.clone(),
            drops_at_commit: self.txn.drop_at_commit.len(),
            statistics_updates: self.txn.statistics.updates.len(),
            notifications: self.shared.notifications.lock().mark(),
            read_only: self.txn.read_only,
        });
        self.txn.deferred.push_savepoint();
        self.shared.locks.lock().counts.set_savepoints(self.txn.savepoints.len());
        self.shared.settings.lock().push_savepoint();
    }

    /// Ends the savepoints from `first` on, so that the transaction need not keep values for them.
    fn forget_savepoints(&mut self, first: usize) {
        let txn = self.transaction();
        self.txn.savepoints.drain(first..).rev().for_each(|savepoint| txn.release(savepoint.writes));
    }

    fn find_savepoint(&self, name: &str) -> SqlResult<usize> {
        self.txn.savepoints.iter().rposition(|s| s.name == name).ok_or_else(|| {
            SqlError::new(SqlState::SAVEPOINT_EXCEPTION, format!("savepoint \"{name}\" does not exist"))
        })
    }
    /// # Errors
    /// 3B001.
    pub(crate) fn release_savepoint(&mut self, name: &str) -> SqlResult<()> {
        self.release_from(self.find_savepoint(name)?)
    }

    /// Ends the savepoint at this position, and all later ones.
    pub(crate) fn release_from(&mut self, at: usize) -> SqlResult<()> {
        self.portals.values_mut().for_each(|p| p.savepoints = p.savepoints.min(Some(at)));
        let read_only = self.txn.savepoints[at].read_only;
        self.forget_savepoints(at);
        self.txn.deferred.release_savepoints(at);
        self.shared.locks.lock().counts.set_savepoints(at);
        self.shared.settings.lock().release_savepoints(at);

        // Unlike other settings, READ ONLY ends with the savepoint under which it was set.
        if std::mem::replace(&mut self.txn.read_only, read_only) != read_only {
            self.shared.settings.lock().set("transaction_read_only", Some(&[read_only.to_string()]), true)?;
        }
        Ok(())
    }
    /// # Errors
    /// 3B001; 40001 if the transaction was aborted.
    pub(crate) fn rollback_to_savepoint(&mut self, name: &str) -> SqlResult<()> {
        let at = self.find_savepoint(name)?;
        self.transaction().rollback_to(self.txn.savepoints[at].writes)?;
        self.return_to_savepoint(at);
        Ok(())
    }

    /// Rolls back to the savepoint at this position, and ends it.
    ///
    /// # Errors
    /// 40001 if the transaction was aborted. The session is as it was at the savepoint all the same.
    pub(crate) fn undo_from(&mut self, at: usize) -> SqlResult<()> {
        let undone = self.transaction().rollback_to(self.txn.savepoints[at].writes);
        self.return_to_savepoint(at);
        self.release_from(at)?;
        Ok(undone?)
    }

    /// All of a rollback but that of the writes.
    fn return_to_savepoint(&mut self, at: usize) {
        let read_only = self.txn.savepoints[at].read_only;
        self.forget_savepoints(at + 1);
        self.txn.deferred.rollback_to_savepoint(at);
        self.roll_back_locks(at + 1);
        self.transaction().forget_reads_since(&self.txn.savepoints[at].reads);
        self.shared.settings.lock().rollback_to_savepoint(at);
        self.txn.failed = false;
        self.txn.read_only = read_only;
        self.txn.schema.roll_back_to(&self.txn.savepoints[at].schema);
        self.txn.drop_at_commit.truncate(self.txn.savepoints[at].drops_at_commit);
        self.txn.statistics.updates.truncate(self.txn.savepoints[at].statistics_updates);
        self.shared.notifications.lock().return_to(self.txn.savepoints[at].notifications);
        self.txn.copied_drafts.clear();
        self.portals.retain(|_, p| p.savepoints <= Some(at));
    }

    /// What an error asks for before another attempt can be made, if that is allowed; does it.
    ///
    /// # Errors
    /// The error for the client.
    pub(crate) async fn recover(&mut self, error: SqlError, first_of_block: bool) -> SqlResult<()> {
        let anew = first_of_block && self.txn.statements == 0 && !self.has_savepoints();
        match error.retry() {
            Retry::Never => Err(error),
            Retry::Restart(at) => {
                if let (Some(txn), Some(e)) = (self.txn.txn.clone(), error.0.txn.clone()) {
                    // The same transaction keeps its locks, and so its place in the queues.
                    if txn.restart_statement(e).await.is_ok() {
                        return Ok(());
                    }
                }
                if !anew {
                    return Err(error);
                }
                self.begin_anew(at).await;
                Ok(())
            }
            Retry::WithLocks if self.txn.has_begun() => Err(error),
            Retry::WithLocks => {
                self.stop_deferring();
                Ok(())
            }
            Retry::NewCatalog => {
                if !anew {
                    return Err(error);
                }
                self.begin_anew(Timestamp::ZERO).await;
                self.catalog = None;
                self.services.catalog.refresh().await?;
                Ok(())
            }
        }
    }
}
