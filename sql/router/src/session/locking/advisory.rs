//! Advisory locks: how a session asks for the locks that its statements need, and gives them up.
//!
//! Its locks hold for as long as its router's lease does. So it commits below the end of the lease, and ends when that has come.

use super::lock_counts::{LOCKS_MAX, Lock, LockCounts, Nested};
use crate::backends::Backend;
use crate::session::Session;
use crate::session::shared::SessionShared;
use crate::signals::Demand;
use catalog::Feature;
use catalog::locks::{LockKind, LockMode, LockTag};
use datum::DatumError;
use datum::functions::advisory::{AdvisoryCall, AdvisoryLock, Patience};
use schema::{Locker, Want};
use std::sync::Arc;
use std::time::Duration;
use tables::activity::locks::ShownLock;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tokio_util::task::AbortOnDropHandle;
use txn::Isolation;

/// How long a statement waits until its locks are given up. After that it goes on in the background.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(5);
/// A statement that has tried so many locks in vain looks for a free one, so it reads all that are taken at once.
const REFUSALS_BEFORE_SURVEY: usize = 3;
/// Each attempt on a busy table may lock new keys, so only so many attempts try to see the previous holders' commits.
const ATTEMPTS_FOR_HOLDERS_MAX: u32 = 8;

#[derive(Default)]
pub(crate) struct Locks {
    pub counts: LockCounts,
    /// The `LockTag::domicile_id` of its advisory locks. The database cannot change it while the session has one.
    domicile_id: u32,
    /// While the session has or wants a lock, with the task that ends the session when they are lost.
    locker: Option<(Arc<Locker>, AbortOnDropHandle<()>)>,
}

impl Locks {
    pub fn locker(&self) -> Option<Arc<Locker>> {
        self.locker.as_ref().map(|(locker, _)| locker.clone())
    }

    /// The error that ends the session, if it has lost its locks.
    pub fn loss(&self) -> Option<SqlError> {
        self.locker.as_ref()?.0.loss()
    }

    /// # Errors
    /// As `loss`.
    pub fn check_held(&self) -> SqlResult<()> {
        self.loss().map_or(Ok(()), Err)
    }

    pub fn show(&self, backend: &mut Backend) {
        backend.locks =
            self.counts.counted().map(|(tag, mode)| ShownLock { tag, mode: mode.into() }).collect();
        backend.lock_wait = self.locker.as_ref().and_then(|(locker, _)| locker.shown_wait());
    }
}

/// A session whose task has died gives its locks up too.
impl Drop for Locks {
    fn drop(&mut self) {
        if let Some((locker, _)) = &self.locker {
            self.counts.unlock_all();
            self.counts.roll_back_to(0);
            locker.release(self.counts.end_statement());
        }
    }
}

impl SessionShared {
    fn lock_named(&self, named: AdvisoryLock) -> Lock {
        let kind = if named.is_pair { LockKind::Pair } else { LockKind::Bigint };
        let domicile_id = self.locks.lock().domicile_id;
        let tag = LockTag {
            kind: kind.into(),
            database_id: self.catalog().database_id,
            key: named.key,
            domicile_id,
        };
        (tag, if named.is_shared { LockMode::Share } else { LockMode::Exclusive })
    }

    pub(crate) fn call_advisory(&self, call: AdvisoryCall) -> Result<bool, DatumError> {
        match call {
            AdvisoryCall::Lock(named, scope, patience) => {
                let lock = self.lock_named(named);
                self.locks
                    .lock()
                    .counts
                    .lock(lock, scope, patience)
                    .ok_or(DatumError::LockWanted(named, patience))
            }
            AdvisoryCall::Unlock(named) => {
                let lock = self.lock_named(named);
                Ok(self.locks.lock().counts.unlock(lock))
            }
            AdvisoryCall::UnlockAll => {
                self.locks.lock().counts.unlock_all();
                Ok(true)
            }
        }
    }
}

impl Session {
    /// Requests the lock that a suspended expression waits for.
    ///
    /// # Errors
    /// 55P03, 40P01, 53200; 55000 until the upgrade is finished.
    pub(crate) async fn take_advisory(&mut self, named: AdvisoryLock, patience: Patience) -> SqlResult<()> {
        self.shared.catalog().snapshot.cluster_version.require(Feature::AdvisoryLocks)?;
        self.follow_advisory_domicile();
        let lock = self.shared.lock_named(named);
        self.shared.locks.lock().counts.has_asked = true;
        if self.take_lock(lock, Patience::GiveUp).await? {
            // The previous holder may have left since the statement's reads. A fixed snapshot restarts only after a wait, since it
            // cannot tell by a refresh whether it has missed anything.
            if self.isolation() == Isolation::Serializable && !self.is_long_read() {
                self.note_grant();
            }
            return Ok(());
        }
        if patience == Patience::GiveUp {
            let refusals = self.shared.locks.lock().counts.refuse(lock);
            if refusals == REFUSALS_BEFORE_SURVEY {
                let taken = self.locker().await?.taken_like(self.want(lock, patience)).await?;
                self.shared.locks.lock().counts.note_taken(taken.into_iter().map(|tag| (tag, lock.1)));
            }
            return Ok(());
        }

        self.wait_for_advisory(lock).await
    }

    /// If the locks have moved during a request, the resumed expression does not find the lock that was granted, and asks again.
    fn follow_advisory_domicile(&self) {
        let lease = self.services.catalog.lease();
        if let Some(id) = lease.and_then(|lease| lease.advisory_domicile_id(self.database_id)) {
            self.shared.locks.lock().domicile_id = id;
        }
    }

    async fn wait_for_advisory(&self, lock: Lock) -> SqlResult<()> {
        self.shared.locks.lock().counts.awaited = Some(lock);
        let granted = self.take_lock(lock, Patience::Wait).await;
        self.shared.locks.lock().counts.awaited = None;
        granted?;

        self.note_grant();
        self.read_present().await;
        Ok(())
    }

    fn note_grant(&self) {
        self.shared.locks.lock().counts.granted_at = self.services.db.clock().now().to_timestamp();
    }

    /// Resumes the wait of a statement that the lock holder's schema change has interrupted. The statement holds no table now,
    /// whereas a new attempt would block the holder's next change too.
    ///
    /// # Errors
    /// 55P03, 40P01.
    pub(crate) async fn resume_lock_wait(&self) -> SqlResult<()> {
        let Some(lock) = self.shared.locks.lock().counts.awaited else { return Ok(()) };
        Box::pin(self.wait_for_advisory(lock)).await
    }

    /// Call it after `finish_lock_calls`, if the client has seen nothing of the statement. A transaction that cannot see the commits
    /// of a lock's previous holder would probably fail later, when only the client could retry it.
    ///
    /// # Errors
    /// 40001, which asks for a new transaction. Only the first statement of a transaction gets it.
    pub(crate) fn check_holder_seen(&self) -> SqlResult<()> {
        let Some(txn) = self.txn.txn.as_ref().filter(|txn| !txn.reads_the_past()) else { return Ok(()) };
        let seen_until = match txn.isolation() {
            Isolation::Serializable => txn.read_ts(),
            Isolation::RepeatableRead => txn.start_ts(),
            Isolation::ReadCommitted => return Ok(()),
        };

        let client_savepoints = self.txn.guard.unwrap_or(self.savepoints_len());
        let may_restart = self.txn.statements == 0
            && client_savepoints == 0
            && self.frames.can_be_undone()
            && self.attempt < ATTEMPTS_FOR_HOLDERS_MAX;
        if !may_restart || seen_until >= self.shared.locks.lock().counts.granted_at {
            return Ok(());
        }
        let text = "could not serialize access: another transaction has held the lock";
        Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text)
            .with_retry(Retry::Restart(kv::Timestamp::ZERO)))
    }

    /// Gets a lock unless the session has it, and says whether it has it now. The caller counts it.
    pub(crate) async fn take_lock(&self, lock: Lock, patience: Patience) -> SqlResult<bool> {
        {
            let counts = &self.shared.locks.lock().counts;
            if counts.has(lock) {
                return Ok(true);
            }
            if counts.is_full() {
                let text = format!("a session can hold or try at most {LOCKS_MAX} advisory and table locks");
                return Err(
                    SqlError::new(SqlState::OUT_OF_MEMORY, text).with_hint("Lock fewer keys at a time.")
                );
            }
        }

        let locker = self.locker().await?;
        let asking = runtime::trace::span("session lock").run(locker.acquire(self.want(lock, patience)));
        let is_granted = self.patiently(patience, asking).await?;
        if is_granted {
            self.shared.locks.lock().counts.add(lock);
            self.follow_advisory_domicile();
        }
        Ok(is_granted)
    }

    pub(crate) fn want(&self, (tag, mode): Lock, patience: Patience) -> Want {
        Want { tag, mode, patience, used: tag.table_id().map_or(0, |id| self.txn.uses.modes_of(id)) }
    }

    /// `lock_timeout` bounds a wait, and not the round trips of a request that gives up.
    pub(crate) async fn patiently(
        &self,
        patience: Patience,
        asking: impl Future<Output = SqlResult<bool>>,
    ) -> SqlResult<bool> {
        let asking = Box::pin(asking);
        match patience {
            Patience::Wait => self.waiter().within_lock_timeout(asking).await,
            Patience::GiveUp => asking.await,
        }
    }

    pub(crate) async fn locker(&self) -> SqlResult<Arc<Locker>> {
        let known = self.shared.locks.lock().locker();
        if let Some(locker) = known {
            return Ok(locker);
        }

        let lease = self.services.catalog.lease().ok_or_else(|| SqlError::internal("locks need a lease"))?;
        let locker = Box::pin(Locker::open(lease, self.handle.pid)).await?;
        let (watched, handle) = (locker.clone(), self.handle.clone());
        let watch = tokio::spawn(async move {
            watched.lost().await;
            handle.signals.raise(Demand::Terminate);
        });
        self.shared.locks.lock().locker = Some((locker.clone(), AbortOnDropHandle::new(watch)));
        Ok(locker)
    }

    /// Lets the transaction see what the last holder of a lock has written, unless that has changed what it has read before.
    /// READ COMMITTED sees it anyway in later statements, but the running one may have had its snapshot since Bind.
    pub(crate) async fn read_present(&self) {
        if let Some(txn) = self.txn.txn.as_ref().filter(|_| !self.is_long_read()) {
            txn.renew_unread_snapshot();
            // If this fails the transaction keeps its snapshot, and is as serializable as before.
            let _ = Box::pin(txn.refresh("another transaction has held the lock")).await;
        }
    }

    /// Ends a statement that has called a lock function.
    pub(crate) async fn finish_lock_calls(&mut self) {
        let warnings = self.shared.locks.lock().counts.take_warnings();
        for mode in warnings {
            let text = format!("you don't own a lock of type {}", mode.name());
            self.notice(SqlError::warning(SqlState::WARNING, text));
        }
        if self.shared.locks.lock().counts.has_asked {
            self.read_present().await;
        }
    }

    /// As `settle_locks`, for a statement within a routine. A lock from before a procedure's last COMMIT ends here only if nothing
    /// has been written since, because another attempt would repeat these writes after other sessions have had the lock.
    pub(crate) async fn end_nested_locks(&mut self, outer: Nested) {
        let has_called = self.shared.locks.lock().counts.has_called();
        let ends_earlier = has_called
            && self.frames.have_committed()
            && !self.txn.schema.has_changes()
            && self.txn.txn.as_ref().is_none_or(|txn| !txn.has_writes());

        let releasing = {
            let mut locks = self.shared.locks.lock();
            let mut ended = if ends_earlier { locks.counts.end_earlier() } else { Vec::new() };
            if !ended.is_empty() {
                self.frames.note_released_lock();
            }
            ended.extend(locks.counts.end_nested(outer));
            if ended.is_empty() { None } else { locks.locker().and_then(|locker| locker.release(ended)) }
        };
        if let Some(task) = releasing {
            let _ = Box::pin(tokio::time::timeout(RELEASE_WAIT_MAX, task)).await;
        }
    }

    /// Gives up the locks that nothing counts any more. The client hears of the statement's end only afterwards.
    pub(crate) async fn settle_locks(&mut self) {
        let releasing = {
            let mut locks = self.shared.locks.lock();
            let ended = locks.counts.end_statement();
            let Some(locker) = locks.locker() else { return };
            if locks.counts.is_empty() && locker.loss().is_none() {
                locks.locker = None;
            }
            if ended.is_empty() { None } else { locker.release(ended) }
        };
        if let Some(task) = releasing {
            let _ = Box::pin(tokio::time::timeout(RELEASE_WAIT_MAX, task)).await;
        }
    }
}
