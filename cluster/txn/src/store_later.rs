//! Locks that are stored only if their transaction lasts, so that a short one pays no round of replication for each.
//!
//! A leaseholder may keep such a lock in memory, and promise that no rival gets it soon (`kv::stored_lock::Deferral`). Its holder still
//! never commits after a rival has had it:
//!
//! ```text
//! the transaction lasts        the lock is stored with the next reminder; the range refuses that unless the lock is unbroken
//! one batch writes its row     the commit lies within the promise, and the next holder finds the new version
//! one batch writes other rows  the commit lies within the promise, and not in the future
//! nothing was written          the transaction ends within the promise
//! any other commit             the locks are stored first, all in one round
//! ```
//! The next holder would not see a commit in the future, and only the release of a stored lock waits for that time. A range therefore
//! refuses such a commit (`Header::commits_at_present`), and the coordinator stores the locks before it tries again.
//!
//! A promise binds only rivals that ask for a new lock. The commit still proves every locked key against other writers (`weak::commit`).

use crate::{
    Transaction, TxnError,
    coordinator::Coordinator,
    heartbeat::lock_request,
    state::{Phase, State},
    stored::DeferredLock,
};
use futures::future::join_all;
use kv::{
    BatchRequest, Key, KvError, Timestamp,
    error::{ErrorKind, RetryCause, TxnRetry},
    key::domicile_of,
    mvcc::LockStrength,
    request::WaitPolicy,
};
use std::{collections::BTreeMap, sync::Arc};

impl Transaction {
    /// Says that all cells check deferred locks, so that `store_locks` need not store each at once. A transaction that cannot reach
    /// the next leaseholder in time then fails its commit, where it would have kept its locks.
    pub fn store_locks_later(&self) {
        self.inner.state.lock().stored.may_defer = true;
    }

    /// Extends `store_locks_later` to scans, to savepoints and to rows that the commit does not write. All cells must be of release
    /// 0.10 or later.
    pub fn keep_short_locks_in_memory(&self) {
        self.inner.state.lock().stored.may_stay_in_memory = true;
    }
}

impl State {
    /// Whether the commit writes the row, and as strongly as it is locked.
    fn is_kept_by_write(&self, key: &Key, lock: &DeferredLock) -> bool {
        let written = self.buffer.value_at(key, u32::MAX);
        written.is_some_and(|value| LockStrength::of_write(value.as_ref()).covers(lock.strength))
    }

    /// Whether a commit at the present is likely, going by the promises from the written domicile. A wrong guess costs a call.
    fn expects_commit_at_present(&self, now: Timestamp) -> bool {
        let Some(write) = self.buffer.writes().first() else { return false };
        let vouches = |(key, lock): (&Key, &DeferredLock)| {
            lock.deferral.writes_at_present && domicile_of(key) == domicile_of(&write.key)
        };
        self.stored.may_stay_in_memory && self.write_ts <= now && self.stored.deferred.iter().any(vouches)
    }
}

impl Coordinator {
    /// Stores the deferred locks in the background. For the reminders of a transaction that lasts.
    pub fn begin_storing(self: &Arc<Self>) {
        let gate = {
            let state = self.state.lock();
            state.stored.storing.clone().filter(|_| !state.stored.deferred.is_empty())
        };
        let Some(alone) = gate.and_then(|gate| gate.try_lock_owned().ok()) else { return };

        let coordinator = self.clone();
        tokio::spawn(async move {
            // A commit sees to them itself, and its clean-up would not wait for this request.
            let is_due = {
                let state = coordinator.state.lock();
                !state.stored.is_committing
                    && matches!(state.phase, Phase::Active | Phase::FlushIncomplete(_))
            };
            if is_due && let Err(error) = coordinator.store_deferred(|_, _, _| true).await {
                tracing::debug!(txn = %coordinator.id, %error, "locks were not stored");
            }
            drop(alone);
        });
    }

    /// Stores what a commit in one batch cannot leave in memory. Returns the timestamp that such a commit must lie below.
    ///
    /// # Errors
    /// `Restart`: a lock may have been lost.
    pub async fn store_before_commit(&self) -> Result<Option<Timestamp>, TxnError> {
        let Some(gate) = self.state.lock().stored.storing.clone() else { return Ok(None) };
        let _alone = gate.lock().await;
        let (earliest, may_be_future, has_intents) = {
            let state = &mut *self.state.lock();
            state.usable()?;
            state.stored.is_committing = true;
            let now = self.services.clock.now().to_timestamp();
            let may_be_future = !state.buffer.is_empty() && !state.expects_commit_at_present(now);
            (now.max(state.write_ts), may_be_future, state.footprint.has_intents())
        };

        let must_store = |state: &State, key: &Key, lock: &DeferredLock| {
            has_intents
                || lock.deferral.safe_below <= earliest
                || may_be_future && !state.is_kept_by_write(key, lock)
        };
        self.store_deferred(must_store).await?;

        let state = &mut *self.state.lock();
        state.stored.commits_at_present = !state.buffer.is_empty()
            && !may_be_future
            && state.stored.deferred.iter().any(|(key, lock)| !state.is_kept_by_write(key, lock));
        Ok(state.stored.deferred.values().map(|lock| lock.deferral.safe_below).min())
    }

    /// Stores the locks that have kept a commit in one batch from lying in the future.
    ///
    /// # Errors
    /// As `store_before_commit`.
    pub async fn allow_future_commit(&self) -> Result<(), TxnError> {
        self.store_all_deferred_locks().await?;
        let stored = &mut self.state.lock().stored;
        assert!(stored.is_committing, "no further lock is deferred");
        stored.commits_at_present = false;
        Ok(())
    }

    /// Stores all deferred locks, for an end that no promise bounds.
    ///
    /// # Errors
    /// As `store_before_commit`.
    pub async fn store_all_deferred_locks(&self) -> Result<(), TxnError> {
        let Some(gate) = self.state.lock().stored.storing.clone() else { return Ok(()) };
        let _alone = gate.lock().await;
        self.store_deferred(|_, _, _| true).await
    }

    /// The caller holds the gate `Stored::storing`.
    async fn store_deferred(
        &self,
        is_due: impl Fn(&State, &Key, &DeferredLock) -> bool,
    ) -> Result<(), TxnError> {
        let mut sends = Vec::new();
        {
            let mut state = self.state.lock();
            let mut by_lease: BTreeMap<u64, Vec<(Key, LockStrength)>> = BTreeMap::new();
            for (key, lock) in &state.stored.deferred {
                if !state.stored.has_lost_one && is_due(&state, key, lock) {
                    by_lease
                        .entry(lock.deferral.lease_sequence)
                        .or_default()
                        .push((key.clone(), lock.strength));
                }
            }
            state.footprint.storing_batches += by_lease.len();
            for (lease_sequence, locks) in by_lease {
                sends.push(self.store_under(self.storing_batch(&state, lease_sequence, &locks), locks));
            }
        }
        let stored: Result<(), KvError> = join_all(sends).await.into_iter().collect();

        let state = self.state.lock();
        if state.stored.has_lost_one {
            let reason =
                "a range has changed hands before the transaction's lock there was stored".to_owned();
            return Err(KvError::TxnRetry(
                TxnRetry::new(state.write_ts, reason).with_cause(RetryCause::LostLock),
            )
            .into());
        }
        Ok(stored?)
    }

    /// No statement's deadline bounds it: it must go on until it meets the next leaseholder.
    ///
    /// The batch waits for whatever is in its way, because the range decides by its leases whether a lock was lost. A conflict proves
    /// no loss. It can be an intent of this transaction's refused parallel commit, or the remains of the row's previous holder.
    fn storing_batch(
        &self,
        state: &State,
        lease_sequence: u64,
        locks: &[(Key, LockStrength)],
    ) -> BatchRequest {
        let mut header = self.header_without_deadline(state, state.sequences.last(), WaitPolicy::Block);
        header.lock_timeout_ms = 0;
        (header.locks_again, header.deferred_under) = (true, lease_sequence);
        header.lock_generation = state.stored.generation();
        if let (Some(weak), Some(txn)) = (&state.weak, &mut header.txn) {
            // A snapshot locks versions above the read timestamp. What lies above the locks is of no concern here.
            txn.read_ts.forward(weak.locked_at);
            txn.write_ts.forward(weak.locked_at);
            txn.uncertainty_limit = txn.read_ts;
        }
        BatchRequest::new(header, locks.iter().map(|(key, strength)| lock_request(key.clone(), *strength)))
    }

    async fn store_under(&self, batch: BatchRequest, locks: Vec<(Key, LockStrength)>) -> Result<(), KvError> {
        let is_lost = match self.services.sender.send(batch).await {
            Ok(_) => false,
            Err(error) if error.kind() == ErrorKind::RestartTxn => true,
            // Nothing has been decided, so a lost answer must not look like that of a commit.
            Err(KvError::Ambiguous(lost)) => return Err(KvError::Unavailable(lost)),
            Err(error) => return Err(error),
        };

        let stored = &mut self.state.lock().stored;
        stored.has_lost_one |= is_lost;
        for (key, strength) in locks {
            // One that has grown meanwhile is stored again.
            if stored.deferred.get(&key).is_some_and(|lock| lock.strength == strength) {
                stored.deferred.remove(&key);
            }
        }
        Ok(())
    }
}
