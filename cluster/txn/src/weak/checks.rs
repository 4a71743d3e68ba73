//! The reads by which a weakly isolated statement keeps constraints. They see the present, whatever its snapshot is.
//!
//! They lock where SERIALIZABLE would only prove, so that a rival waits and then meets the constraint, instead of failing a commit.

use super::{
    Basis, Isolation,
    proofs::{Kind, Origin},
};
use crate::{
    TxnError, Values,
    coordinator::Coordinator,
    read::{READS_MAX, read_span},
    state::State,
    view::View,
};
use kv::{
    BatchReply, Key, KvError, Request, Span, Timestamp,
    error::TxnRetry,
    key,
    mvcc::LockStrength,
    request::{Refresh, WaitPolicy},
};
use std::{collections::BTreeSet, sync::Arc};

/// Entries of one check among which some may go without a lock. The proofs of more would be merged into spans, in which the
/// write of another key fails the commit.
const UNLOCKED_KEYS_MAX: usize = 64;

impl State {
    /// The view of a check that sees own writes up to `sequence`.
    pub(crate) fn check_view(&self, sequence: u32) -> View {
        let basis = if self.weak.is_some() { Basis::Check } else { Basis::Serial };
        View { basis, ..View::at(sequence) }
    }

    pub(crate) fn has_rechecks(&self) -> bool {
        self.weak.as_ref().is_some_and(|weak| weak.proofs.has_rechecks())
    }

    /// Notes spans in which a write above `at` makes the commit run its rechecks.
    pub(crate) fn note_searches(&mut self, spans: &[Span], at: Timestamp) {
        let weak = self.weak.as_mut().expect("only a weak transaction has rechecks");
        for span in spans {
            weak.proofs.add_span(Kind::Search, span.clone(), Origin { at, statement: self.statement });
        }
    }

    /// Notes what a check has read at the read timestamp.
    pub(crate) fn track_check(&mut self, requests: &[Request], reply: &BatchReply, basis: Basis) {
        if self.tasks.rechecked.is_some() {
            for (request, reply) in requests.iter().zip(&reply.replies) {
                self.statement_reads.insert(read_span(request, reply));
            }
        }
        self.note_locks(requests, reply, self.read_ts);
        let Some(weak) = &mut self.weak else { return };

        let origin = Origin { at: self.read_ts, statement: self.statement };
        let kind = if basis == Basis::Search { Kind::Search } else { Kind::Value };
        for (request, reply) in requests.iter().zip(&reply.replies) {
            match (request, &reply.reply) {
                // The parent may be moving to the region that is asked next.
                (Request::Presence(_), Some(kv::Reply::Get(got))) if got.value.is_none() => {
                    weak.looked.insert(request.span());
                }
                (Request::Get(get), Some(kv::Reply::Get(got)))
                    if get.lock().covers(LockStrength::Share) && !got.skipped => {}
                (Request::Get(get), _) if weak.proofs.has_value_of(&get.key) => {}
                (Request::Get(_) | Request::Scan(_), _) => {
                    let span = read_span(request, reply);
                    weak.proofs.add_span(kind, span.clone(), origin);
                    weak.looked.insert(span);
                }
                _ => {}
            }
        }
    }

    /// The entries of unique keys that the transaction has given up in some region, and the others. Rivals wait for the former
    /// already, with locks in the other regions, so to ask for those would be a deadlock.
    fn own_and_open(&self, keys: Vec<Key>) -> (Vec<Key>, Vec<Key>) {
        if keys.is_empty() || keys.len() > UNLOCKED_KEYS_MAX {
            return (Vec::new(), keys);
        }
        let deletions = self.buffer.writes().iter().filter(|write| write.kind.value().is_none());
        let given_up: BTreeSet<Key> = deletions.map(|write| name_of(&write.key)).collect();
        keys.into_iter().partition(|key| given_up.contains(&name_of(key)))
    }

    /// Begins a statement. Its checks and writes lie at the present, unless that would take a refresh.
    pub(crate) fn begin_weak_statement(&mut self, now: Timestamp, uncertainty_limit: Timestamp) {
        let Some(weak) = &mut self.weak else { return };
        weak.looked.clear();
        self.scan_parts = 0;
        self.uncertainty_limit.forward(uncertainty_limit);
        if self.may_forward() {
            self.read_ts.forward(now);
            self.write_ts.forward(now);
        }
    }
}

impl Coordinator {
    /// See `Transaction::look_at_present`.
    pub(super) async fn look_at_present(&self) -> Result<(), TxnError> {
        {
            let state = &mut *self.state.lock();
            let Some(weak) = &mut state.weak else { return Ok(()) };
            weak.looked.clear();
            state.write_ts.forward(self.services.clock.now().to_timestamp());
        }
        self.refresh_to_write_ts().await
    }

    /// See `Transaction::lock_everywhere`.
    pub(crate) async fn lock_everywhere(self: &Arc<Self>, keys: Vec<Key>) -> Result<(), TxnError> {
        let (_, keys) = self.state.lock().own_and_open(keys);
        let (first, others) = lowest_first(keys);
        let view = {
            let state = self.state.lock();
            state.check_view(state.sequences.last())
        };
        for lot in first.chunks(READS_MAX).chain(others.chunks(READS_MAX)) {
            self.get_at_ranges(lot, LockStrength::NoKeyUpdate, WaitPolicy::Block, view, Values::None).await?;
        }
        Ok(())
    }

    /// See `Transaction::lock_absent_everywhere`.
    pub(super) async fn lock_absent_everywhere(
        self: &Arc<Self>,
        keys: Vec<Key>,
        view: View,
    ) -> Result<Vec<Key>, TxnError> {
        let (own, keys) = self.state.lock().own_and_open(keys);
        let found = self.get_many(&own, LockStrength::None, WaitPolicy::Block, view, Values::None).await?;
        let mut there: Vec<Key> =
            own.into_iter().zip(found).filter_map(|(key, reply)| reply.value.map(|_| key)).collect();

        let (first, others) = lowest_first(keys);
        for keys in [first, others] {
            let found = self.lock_absent(&keys, Values::None, view).await?;
            there.extend(keys.into_iter().zip(found).filter_map(|(key, value)| value.map(|_| key)));
        }
        Ok(there)
    }

    /// See `Transaction::require_seen`.
    pub(super) async fn require_seen(&self, keys: &[Key]) -> Result<(), TxnError> {
        // All entries of an index are newer than a snapshot from before it was built.
        if self.are_seen(keys).await? || (self.catch_up_newest().await? && self.are_seen(keys).await?) {
            return Ok(());
        }

        let retry_at = self.state.lock().read_ts;
        let reason = "a row that the statement has met is newer than the snapshot".to_owned();
        Err(TxnError::SnapshotTooOld { source: KvError::TxnRetry(TxnRetry::new(retry_at, reason)) })
    }

    async fn are_seen(&self, keys: &[Key]) -> Result<bool, TxnError> {
        let (refreshes, at) = {
            let state = &mut *self.state.lock();
            let weak = state.weak.as_mut().filter(|weak| weak.level == Isolation::RepeatableRead);
            let Some(from) = weak.and_then(|weak| weak.snapshots.newest()).map(|snapshot| snapshot.at) else {
                return Ok(true);
            };

            let stored = keys.iter().filter(|key| state.buffer.value_at(key, u32::MAX).is_none());
            let refresh = |key: &Key| Refresh {
                span: Span::point(key.clone()),
                from,
                presence_only: false,
                columns: None,
            };
            (stored.map(refresh).collect::<Vec<_>>(), state.read_ts)
        };

        self.are_unchanged(&refreshes, at).await
    }
}

/// The entry of each unique key in the lowest domicile, and its other entries.
fn lowest_first(mut keys: Vec<Key>) -> (Vec<Key>, Vec<Key>) {
    keys.sort_unstable();
    keys.dedup();

    let mut named = BTreeSet::new();
    keys.into_iter().partition(|key| named.insert(name_of(key)))
}

/// What follows the domicile of an entry is the same in each region.
fn name_of(key: &Key) -> Key {
    key.slice(key::domicile_of(key).map_or(0, |_| size_of::<u32>())..)
}
