//! PREPARE TRANSACTION, COMMIT PREPARED and ROLLBACK PREPARED, and the rows of `pg_prepared_xacts`.
//!
//! A prepared transaction keeps its rows, its schema changes, its locks and its uses (`txn::PreparedTxn`). Temporary objects and
//! cursors live in its session, so PREPARE refuses them.

use super::transaction::Block;
use crate::session::Session;
use crate::session::monitoring::audit::Ending;
use catalog::Feature;
use catalog::locks::LockTag;
use catalog::rights::Need;
use datum::datetime::civil::UNIX_EPOCH_MICROS;
use datum::functions::advisory::{Patience, Scope};
use planner::Plan;
use schema::{Lease, PreparedDetails, Publisher};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::listing::PreparedRow;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::snapshot::Entry;
use txn::{PREPARED_MAX, PrepareError, PreparedTxn, Progress, Verdict};

/// As in PostgreSQL.
const NAME_BYTES_MAX: usize = 199;

impl Session {
    /// PREPARE TRANSACTION; gives its tag. Afterwards there is no transaction, whatever the outcome.
    ///
    /// # Errors
    /// As a commit; 0A000, 22023, 42710, 53200, 55P03.
    pub(crate) async fn prepare_transaction(&mut self, name: &str) -> SqlResult<&'static str> {
        if self.txn.block != Block::Explicit {
            let text = "there is no transaction in progress";
            self.notice(SqlError::warning(SqlState::NO_ACTIVE_SQL_TRANSACTION, text));
        }
        if self.txn.failed || self.txn.block == Block::None {
            self.rollback().await;
            return Ok("ROLLBACK");
        }

        self.loading.before_commit()?;
        let shield = self.shield.clone();
        shield.raise();
        let held = tokio::select! {
            biased;
            held = self.hold_for_prepare(name) => held,
            cause = shield.interrupted() => Err(cause),
        };
        let prepared = match held {
            Ok(()) => self.hand_over(name).await,
            Err(error) => Err(shield.lower(error)),
        };

        if let Err(error) = prepared {
            self.rollback().await;
            return Err(error.with_retry(Retry::Never));
        }
        self.forget_transaction(Ending::Prepared);
        self.settle_locks().await;
        Ok("PREPARE TRANSACTION")
    }

    /// All that may wait for others.
    async fn hold_for_prepare(&mut self, name: &str) -> SqlResult<()> {
        self.check_consistency_kept()?;
        if self.txn.deferred.has_events() {
            Box::pin(self.fire_before_commit()).await?;
        }
        // The end of a block is planned by the catalog and the role of the statement before.
        let catalog = Box::pin(self.load_catalog(None)).await?;
        catalog.snapshot.cluster_version.require(Feature::PreparedTransactions)?;
        if name.len() > NAME_BYTES_MAX {
            let text = format!("transaction identifier \"{name}\" is too long");
            let hint = format!("Use at most {NAME_BYTES_MAX} bytes.");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_hint(hint));
        }
        if self.shared.locks.lock().counts.has_both_scopes() {
            let text = "cannot PREPARE while holding both session-level and transaction-level locks on the same object";
            return Err(SqlError::unsupported(text));
        }
        if let Some(what) = self.obstacle_to_prepare(&catalog) {
            return Err(cannot_prepare(what));
        }
        let has_locks = !self.shared.locks.lock().counts.of_transaction().is_empty();
        if has_locks || self.txn.schema.has_changes() {
            catalog.snapshot.cluster_version.require(Feature::PreparedChanges)?;
        }

        if self.txn.deferred.is_pending() {
            Box::pin(self.check_deferred()).await?;
        }
        self.loading.wanted.lacks.check()?;
        self.txn.end_copies();

        let lease = self
            .services
            .catalog
            .lease()
            .cloned()
            .ok_or_else(|| SqlError::internal("PREPARE needs a lease"))?;
        lease.expect_prepared().await?;
        if self.shared.sequences.lock().has_restarts() {
            Box::pin(self.publish_restarts()).await?;
        }
        if self.txn.schema.has_changes() {
            Box::pin(self.hold_schema_change(lease)).await?;
        }
        let txn = self.transaction();
        txn.hold_for(name, may_stay_locked).await.map_err(|error| self.prepare_error(error, name))
    }

    /// Locks the users out of what the transaction has changed, and writes the descriptors.
    async fn hold_schema_change(&mut self, lease: Arc<Lease>) -> SqlResult<()> {
        let (txn, publisher) = (self.transaction(), Publisher::new(lease));
        txn.begin_statement();
        let changes = self.txn.schema.prepare_commit(&txn).await?;
        if changes.is_empty() {
            return Ok(());
        }

        let waiter = self.waiter().at_most(self.txn.change_lock_timeout);
        for (id, mode) in publisher.locks_for(&changes).await? {
            if id == self.database_id {
                return Err(cannot_prepare("has changed what every statement in its database depends on"));
            }
            waiter.within_lock_timeout(self.own_table(id, mode, Patience::Wait)).await?;
            self.shared.locks.lock().counts.lock(
                (LockTag::table(id), mode),
                Scope::Transaction,
                Patience::Wait,
            );
        }

        self.txn.schema.read_locked_names(&txn).await?;
        publisher.write_prepared(&txn, &changes, &waiter).await
    }

    /// What the transaction has done that cannot leave its session.
    fn obstacle_to_prepare(&self, catalog: &SessionCatalog) -> Option<&'static str> {
        let snapshot = &catalog.snapshot;
        let is_temporary = |id| {
            snapshot.loaded(id).and_then(Entry::schema_id).is_some_and(|schema| snapshot.is_temporary(schema))
        };
        if self.txn.uses.held().iter().any(|used| is_temporary(used.id))
            || !self.txn.drop_at_commit.is_empty()
        {
            return Some("has operated on temporary objects");
        }
        if !self.shared.notifications.lock().is_empty() {
            return Some("has executed LISTEN, UNLISTEN, or NOTIFY");
        }
        if self.portals.values().any(|portal| portal.hold && !portal.is_held()) {
            return Some("has created a cursor WITH HOLD");
        }
        self.txn.schema.obstacle_to_prepare(snapshot)
    }

    async fn hand_over(&mut self, name: &str) -> SqlResult<()> {
        let txn = self.transaction();
        let locks = self.shared.locks.lock().counts.of_transaction();
        let mut details = self.txn.uses.to_prepared(self.user_id, self.database_id);
        (details.locks, details.change) = (locks.keys().copied().collect(), self.txn.schema.to_prepared());
        details.has_erased = self.txn.has_erased;
        self.txn.uses.bound(&txn);
        let locker = self.shared.locks.lock().locker();
        locker.iter().for_each(|locker| locker.bound(&txn));

        // It commits only if it has an entry, which has its uses.
        let entered = txn.enter(name, details.to_bytes()).await;
        self.txn.uses.decided();
        entered.map_err(|error| self.prepare_error(error, name))?;

        if let Some(locker) = locker {
            Box::pin(locker.share_with(txn.id(), &locks)).await?;
        }
        txn.prepare().await.map_err(|error| self.prepare_error(error, name))?;

        if details.change.is_some()
            && let Err(error) = Box::pin(self.txn.schema.cut_ahead(&self.services.db)).await
        {
            let text = "the transaction is prepared, but not all of its ranges were cut";
            self.notice(SqlError::warning(SqlState::WARNING, text).with_detail(error.to_string()));
        }
        Ok(())
    }

    fn prepare_error(&self, error: PrepareError, name: &str) -> SqlError {
        match error {
            PrepareError::NameInUse => {
                let text = format!("transaction identifier \"{name}\" is already in use");
                SqlError::new(SqlState::DUPLICATE_OBJECT, text)
            }
            PrepareError::TooMany => {
                SqlError::new(SqlState::OUT_OF_MEMORY, "maximum number of prepared transactions reached")
                    .with_hint(format!(
                        "A cluster has at most {PREPARED_MAX}. End some of those in pg_prepared_xacts."
                    ))
            }
            PrepareError::ReadsSystem => cannot_prepare("has read stored rows of the system catalogs"),
            PrepareError::Txn(error) => self.name_conflict(error.into()),
        }
    }

    /// COMMIT PREPARED and ROLLBACK PREPARED; gives the tag.
    ///
    /// # Errors
    /// 25001, 42704, 42501, 0A000; 40003 or an outage of the system domicile, after which the client tries again.
    pub(crate) async fn end_prepared(
        &mut self,
        catalog: &SessionCatalog,
        name: &str,
        verdict: Verdict,
    ) -> SqlResult<&'static str> {
        let tag = if verdict == Verdict::Commit { "COMMIT PREPARED" } else { "ROLLBACK PREPARED" };
        if self.in_block() {
            let text = format!("{tag} cannot run inside a transaction block");
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text));
        }

        let missing = || {
            let text = format!("prepared transaction with identifier \"{name}\" does not exist");
            SqlError::new(SqlState::UNDEFINED_OBJECT, text)
        };
        let entry = self.services.db.prepared_txn(name).await?.ok_or_else(missing)?;
        let details = PreparedDetails::of(&entry)?;
        if catalog.user_id != details.owner_id && catalog.may(Need::Superuser).is_err() {
            let text = "permission denied to finish prepared transaction";
            let hint = "Must be superuser or the user that prepared the transaction.";
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(hint));
        }
        if details.database_id != self.database_id {
            let hint = "Connect to the database where the transaction was prepared to finish it.";
            return Err(
                SqlError::unsupported("prepared transaction belongs to another database").with_hint(hint)
            );
        }

        // From here on an interruption could not say what has happened.
        self.loading.before_commit()?;
        self.shield.raise();
        let ended = self.services.db.end_prepared(&entry, verdict).await;
        if !ended.map_err(|error| SqlError::from(error).with_retry(Retry::Never))? {
            return Err(missing());
        }
        if verdict == Verdict::Commit {
            self.acknowledge_present(self.wants_external()).await;
            if details.has_erased {
                Box::pin(self.announce_erasure(None)).await;
            }
        }
        if details.change.is_some() || !details.locks.is_empty() {
            Box::pin(self.follow_verdict(entry, verdict)).await;
        }
        Ok(tag)
    }

    /// Frees the locks of a transaction that has ended, and tells all routers of its change. Nothing here fails the statement.
    async fn follow_verdict(&mut self, entry: PreparedTxn, verdict: Verdict) {
        let (store, waiter) = (self.services.catalog.clone(), self.waiter().without_timeout());
        let following = tokio::spawn(async move { store.ended_prepared(&entry, verdict, &waiter).await });
        let shield = self.shield.clone();
        let followed = tokio::select! {
            biased;
            done = following => done.unwrap_or_else(|e| Err(SqlError::internal(format!("its task has ended: {e}")))),
            cause = shield.interrupted() => Err(cause),
        };
        self.catalog = None;

        let warning = followed.unwrap_or_else(|error| {
            let text = "the prepared transaction has ended, but other sessions may not go by that yet";
            Some(SqlError::warning(SqlState::WARNING, text).with_detail(error.to_string()))
        });
        if let Some(warning) = warning {
            self.notice(warning);
        }
    }

    /// Reads the rows of `pg_prepared_xacts` if a plan shows them.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub(crate) async fn read_shown_prepared(&self, plan: &Plan) -> SqlResult<()> {
        if !plan.lookups.views.iter().any(|(_, name)| name == "pg_prepared_xacts") {
            return Ok(());
        }
        let mut entries = self.services.db.prepared_txns().await?;
        entries.sort_by_key(|entry| entry.prepared_at);
        let progress = self.services.db.progress_of_all(&entries).await?;

        let mut rows = Vec::new();
        for (entry, _) in entries.into_iter().zip(progress).filter(|(_, at)| *at == Progress::Prepared) {
            let (details, [a, b, c, d, ..]) = (PreparedDetails::of(&entry)?, entry.id().0);
            rows.push(PreparedRow {
                number: u32::from_be_bytes([a, b, c, d]),
                prepared_micros: (entry.prepared_at.wall_ns / 1_000) as i64 + UNIX_EPOCH_MICROS,
                name: entry.name,
                owner_id: details.owner_id,
                database_id: details.database_id,
            });
        }
        *self.shared.shown_prepared.lock() = rows;
        Ok(())
    }
}

/// A marked erasure has read the ledger's secret, which nobody changes afterwards.
fn may_stay_locked(span: &kv::Span) -> bool {
    schema::may_stay_locked(span) || span.is_point() && span.start == catalog::erasure::secret_key()
}

fn cannot_prepare(what: &str) -> SqlError {
    SqlError::unsupported(format!("cannot PREPARE a transaction that {what}"))
}
