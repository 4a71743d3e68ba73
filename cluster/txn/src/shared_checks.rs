//! Checks that share one batch: the new keys of a statement with their parents, or those of several statements.
//!
//! A range grants all locks of a batch or none. If a shared batch waited for a rival, it would leave its other keys unlocked
//! meanwhile, and its error would not tell which check had failed first. So it gives up at the first rival, and the caller then makes
//! the checks separately.
//!
//! Statements share a batch only within one range. Otherwise two transactions that insert the same keys in the same order could each
//! get the locks of one range, and deadlock.

use crate::{
    Savepoint, Transaction, TxnError, Values, coordinator::Coordinator, read::BatchLimits, state::State,
    view::View,
};
use kv::{
    Bytes, Key, KvError, Reply, Request, key,
    mvcc::LockStrength,
    request::{Get, LOCK_ATTEMPT_MS, Presence, PresenceKind, WaitPolicy},
};
use std::sync::Arc;

impl Transaction {
    /// Tries to end the statement and to hold `parents` as `Hold::Lock` does, in one batch. After `false` the caller must do both
    /// separately.
    ///
    /// # Errors
    /// As `end_statement`.
    pub async fn try_end_statement_with(&self, parents: &[Key]) -> Result<bool, TxnError> {
        let is_shared = {
            let state = self.inner.state.lock();
            let domicile = parents.first().and_then(|parent| key::domicile_of(parent).ok());
            state.buffer.conditions().next().is_some()
                && checked_keys(&state, parents).all(|key| key::domicile_of(key).ok() == domicile)
                && self.inner.has_only_conditions(&state)
        };
        if is_shared { Box::pin(self.inner.try_checks(parents)).await } else { Ok(false) }
    }

    /// Whether the open checks and those of `parents` need one batch to one range, which later statements could share.
    pub fn can_share_checks(&self, parents: &[Key]) -> bool {
        let state = self.inner.state.lock();
        self.inner.has_only_conditions(&state) && self.inner.are_in_one_range(checked_keys(&state, parents))
    }

    /// Leaves the checks of a statement open, in place of `end_statement`, and returns where its writes end. Until `release_writes`
    /// a full buffer is not sent, so the caller must watch `is_buffer_full`.
    pub fn hold_writes(&self) -> Savepoint {
        self.inner.state.lock().buffer.held_up_to = Some(u32::MAX);
        let end = self.savepoint_keeping_locks();
        self.release(end);
        end
    }

    pub fn is_buffer_full(&self) -> bool {
        self.inner.state.lock().buffer.is_full()
    }

    /// Tries to check all held writes and to hold `parents`, in one batch. After `false` the caller must check each statement.
    ///
    /// # Errors
    /// The transaction or the range has failed, whatever the keys are.
    pub async fn try_held_checks(&self, parents: &[Key]) -> Result<bool, TxnError> {
        if !self.can_share_checks(parents) {
            return Ok(false);
        }
        match Box::pin(self.inner.try_checks(parents)).await {
            Err(TxnError::ConditionFailed { .. }) => Ok(false),
            tried => tried,
        }
    }

    /// Makes `end_statement` check only the held writes up to `end`.
    pub fn limit_checks(&self, end: Savepoint) {
        self.inner.state.lock().buffer.held_up_to = Some(end.sequence);
    }

    /// Undoes `hold_writes` and `limit_checks`. An `end_statement` or a rollback must follow.
    pub fn release_writes(&self) {
        self.inner.state.lock().buffer.held_up_to = None;
    }
}

fn checked_keys<'a>(state: &'a State, parents: &'a [Key]) -> impl Iterator<Item = &'a Key> {
    state.buffer.conditions().map(|write| &write.key).chain(parents)
}

impl Coordinator {
    /// Whether the end of the statement has nothing to do but a locking read for its conditions.
    fn has_only_conditions(&self, state: &State) -> bool {
        state.absences.is_empty()
            && state.required.is_empty()
            && state.given_up.is_empty()
            && !state.buffer.is_packed()
            && !self.must_flush_at_end(state)
    }

    /// Whether there are keys, and the range cache has them all in one range.
    pub fn are_in_one_range<'k>(&self, mut keys: impl Iterator<Item = &'k Key>) -> bool {
        let Some(first) = keys.next() else { return false };
        let (lowest, highest) = keys.fold((first, first), |(low, high), key| (low.min(key), high.max(key)));
        self.services.sender.end_of_part(lowest).is_some_and(|end| *highest < end)
    }

    async fn try_checks(self: &Arc<Self>, parents: &[Key]) -> Result<bool, TxnError> {
        match self.check_conditions(Some(parents)).await {
            Err(TxnError::LockTimeout { .. } | TxnError::Restart { .. }) => Ok(false),
            checked => checked,
        }
    }

    /// Locks new keys and parents. Returns an empty value for each new key that is taken, and whether all parents are present.
    ///
    /// # Errors
    /// `LockTimeout`: a rival holds one of the keys.
    pub async fn lock_with_parents(
        self: &Arc<Self>,
        keys: &[Key],
        parents: &[Key],
        view: View,
    ) -> Result<(Vec<Option<Bytes>>, bool), TxnError> {
        let (own, lock) = {
            let state = self.state.lock();
            (state.buffer.presence_of(parents.iter()), state.strength(LockStrength::NoKeyUpdate) as i32)
        };
        let mut requests: Vec<_> =
            keys.iter().map(|key| Request::Get(Get { key: key.clone(), lock })).collect();
        for (&parent, _) in own.iter().filter(|(_, known)| known.is_none()) {
            requests
                .push(Request::Presence(Presence { key: parent.clone(), kind: PresenceKind::Lock as i32 }));
        }

        let (asked, mut found) = (requests.len(), Vec::new());
        if asked > 0 {
            let lock_timeout_ms = Some(LOCK_ATTEMPT_MS);
            let limits = BatchLimits { values: Values::None, lock_timeout_ms, ..BatchLimits::default() };
            for union in self.read(requests, limits, true, WaitPolicy::Block, view).await?.replies {
                if let Some(Reply::Get(got)) = union.reply {
                    found.push(got.value);
                }
            }
        }
        if found.len() != asked {
            return Err(KvError::bug(format!("{} replies to {asked} checks", found.len())).into());
        }

        let are_stored = found.drain(keys.len()..).all(|value| value.is_some());
        Ok((found, are_stored && own.values().all(|known| *known != Some(false))))
    }
}
