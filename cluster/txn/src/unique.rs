//! The locks by which writers of a unique key wait for each other.
//!
//! A deletion stays in the buffer, where no rival sees it. So a statement locks the keys that it has given up when it ends, and
//! a writer that wants one of them waits for the outcome.
//!
//! The order of locks is the row first, then its entries. A writer that looks for a row by a unique key therefore locks the entry
//! only if it is absent.

use crate::{
    TxnError, Values,
    coordinator::Coordinator,
    read::{BatchLimits, READS_MAX},
    state::State,
    view::View,
    weak::Basis,
};
use kv::{
    Bytes, Key, KvError, Reply, Request,
    mvcc::LockStrength,
    request::{Get, WaitPolicy},
};
use std::sync::Arc;

impl State {
    /// Takes the keys whose deletions are still in the buffer, and which have no lock yet.
    pub fn take_given_up(&mut self) -> Vec<Key> {
        let mut keys = self.given_up.take();
        // A task sends its writes before it answers.
        let Some(oldest) = self.buffer.oldest().filter(|_| !self.tasks.is_leaf()) else { return Vec::new() };

        let locks = self.footprint.unreplicated();
        keys.retain(|(key, deleted)| *deleted >= oldest && locks.get(key) != Some(&LockStrength::Exclusive));
        keys.into_iter().map(|(key, _)| key).collect()
    }
}

impl Coordinator {
    /// Locks keys that the transaction has given up.
    pub async fn lock_given_up(self: &Arc<Self>, keys: Vec<Key>) -> Result<(), TxnError> {
        if keys.is_empty() {
            return Ok(());
        }

        // No proof rests on these locks, so they need not be stored. Only checks go out side by side, though.
        let view = {
            let state = self.state.lock();
            let (sequence, is_alone) = (state.sequences.last(), state.buffer.conditions().next().is_none());
            if is_alone { View::at(sequence) } else { state.check_view(sequence) }
        };
        let limits = BatchLimits { values: Values::None, untracked: keys.len(), ..BatchLimits::default() };
        let requests = gets(keys.into_iter(), LockStrength::Exclusive);
        Box::pin(self.read(requests, limits, true, WaitPolicy::Block, view)).await.map(drop)
    }

    /// See `Transaction::lock_absent`.
    pub async fn lock_absent(
        self: &Arc<Self>,
        keys: &[Key],
        values: Values,
        mut view: View,
    ) -> Result<Vec<Option<Bytes>>, TxnError> {
        debug_assert!(!matches!(view.basis, Basis::Snapshot(_)), "a snapshot keeps no constraint");
        let (own, strength) = {
            let state = self.state.lock();
            state.usable()?;
            let sequence = view.fix(&state);
            let own: Vec<_> = keys.iter().map(|key| state.buffer.value_at(key, sequence)).collect();
            (own, state.strength(LockStrength::NoKeyUpdate))
        };

        let asked: Vec<usize> = (0..keys.len()).filter(|at| own[*at].is_none()).collect();
        let mut found: Vec<Option<Bytes>> = own.into_iter().map(Option::flatten).collect();
        for lot in asked.chunks(READS_MAX) {
            let requests = gets(lot.iter().map(|at| keys[*at].clone()), strength);
            let limits =
                BatchLimits { values: values.clone(), locks_only_absent: true, ..BatchLimits::default() };
            let reply = self.read(requests, limits, true, WaitPolicy::Block, view).await?;

            for (at, union) in lot.iter().zip(reply.replies) {
                let Some(Reply::Get(got)) = union.reply else {
                    return Err(KvError::bug("no reply to a read").into());
                };
                found[*at] = got.value;
            }
        }

        let rows = crate::read::with_references(keys.iter().zip(found.iter_mut().map(Option::as_mut)));
        if !rows.is_empty() {
            Box::pin(self.fill_rows(rows, &values, view)).await?;
        }
        Ok(found)
    }
}

fn gets(keys: impl Iterator<Item = Key>, strength: LockStrength) -> Vec<Request> {
    keys.map(|key| Request::Get(Get { key, lock: strength as i32 })).collect()
}
