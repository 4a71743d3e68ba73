//! Writes and deletes stored locks (`kv::stored_lock`).

use super::{Evaluator, LockChange, Stop};
use crate::{
    concurrency::{
        lock_table::Want,
        stored_locks::{ROWS_MAX, SPANS_MAX},
    },
    mvcc::{MvccError, Times, refresh, scan, stored_locks},
};
use kv::{
    BatchRequest, Bytes, Key, KvError, Reply, Span, TxnId, TxnStatus,
    command::Keyspace,
    mvcc::LockStrength,
    reply::DoneReply,
    request::{Refresh, ResolveIntent},
    stored_lock::{Deferral, ScanDeferral, StoredLock},
};
use std::collections::BTreeMap;

/// What the deletion of a lock counts for among the bytes that one batch resolves, besides its key.
const DELETION_BYTES: usize = 256;

impl Evaluator<'_> {
    /// Stores the locks that the requests of the batch have taken, or says in their replies that this is deferred.
    pub(super) fn store_row_locks(&mut self, batch: &BatchRequest) -> Result<(), Stop> {
        let deferred_max = batch.requests.len().max(batch.header.deferred_rows_max as usize);
        if let Some(deferral) = self.input.deferral
            && self.locked_rows() <= deferred_max
        {
            self.defer_row_locks(batch, deferral);
            return Ok(());
        }

        let mut rows: BTreeMap<Key, LockStrength> = BTreeMap::new();
        // A key may be a slice of a whole page of rows, which must not stay in memory.
        let mut add = |key: &[u8], strength: LockStrength| {
            let held = rows.entry(Key::copy_from_slice(key)).or_insert(strength);
            *held = held.strongest(strength);
        };
        for change in &self.out.locks {
            match change {
                LockChange::Locked(key, strength) => add(key, *strength),
                LockChange::LockedRun(keys, strength) => keys.iter().for_each(|key| add(key, *strength)),
                _ => {}
            }
        }

        let (stored, _) = self.input.locks.stored_counts();
        if !rows.is_empty() && stored + rows.len() > ROWS_MAX {
            return Err(too_many(ROWS_MAX, "rows"));
        }
        rows.into_iter().try_for_each(|(key, strength)| self.store_lock(Span::point(key), strength))
    }

    fn locked_rows(&self) -> usize {
        let rows = |change: &LockChange| match change {
            LockChange::Locked(..) => 1,
            LockChange::LockedRun(keys, _) => keys.iter().count(),
            _ => 0,
        };
        self.out.locks.iter().map(rows).sum()
    }

    fn defer_row_locks(&mut self, batch: &BatchRequest, deferral: Deferral) {
        for (request, union) in batch.iter().zip(&mut self.out.replies) {
            match &mut union.reply {
                Some(Reply::Get(got)) => got.deferral = Some(deferral),
                Some(Reply::Scan(page)) => {
                    page.deferrals = vec![ScanDeferral { span: request.span(), deferral }]
                }
                _ => {}
            }
        }

        // The lock table may drop a run. It has promised room only for single keys.
        let mut unpacked = Vec::new();
        self.out.locks.retain(|change| {
            let LockChange::LockedRun(keys, strength) = change else { return true };
            unpacked.extend(keys.iter().map(|key| LockChange::Locked(Key::copy_from_slice(key), *strength)));
            false
        });
        self.out.locks.append(&mut unpacked);
    }

    /// Keeps other writers out of what a transaction has read. It stops short in a long span, as a refresh does.
    pub(super) fn hold_reads(&mut self, r: &Refresh) -> Result<Reply, Stop> {
        let strength = if r.presence_only { LockStrength::KeyShare } else { LockStrength::Share };
        // The writes lie at or above the reads already.
        let times = Times { dead_at: self.input.read_ts, limit: kv::Timestamp::MAX };
        let resume = refresh::rest_after(&self.workspace, &r.span, times, &mut self.refreshes_left)
            .map_err(Self::bad_row)?;
        let span = scan::scanned_part(&r.span, resume.as_ref(), false);
        if (!span.is_point() && span.start >= span.end) || self.input.faults.hold_no_reads() {
            return Ok(Reply::Done(DoneReply { resume, ..Default::default() }));
        }

        let own = self.txn()?.id;
        let newest = match stored_locks::newest_write(&self.workspace, &span, own, strength, times.dead_at) {
            Err(MvccError::Conflict(conflicts)) => {
                return Err(Stop::Conflict { conflicts, want: Want::Lock(strength) });
            }
            newest => newest.map_err(Self::bad_row)?,
        };
        self.write_ts.forward(newest);

        // The bounds may be slices of a whole request.
        let span = Span::new(Key::copy_from_slice(&span.start), Key::copy_from_slice(&span.end));
        match self.input.locks.stored_counts() {
            _ if span.is_point() => self.out.locks.push(LockChange::Locked(span.start, strength)),
            (_, SPANS_MAX..) => return Err(too_many(SPANS_MAX, "spans")),
            _ => self.store_lock(span, strength)?,
        }
        Ok(Reply::Done(DoneReply { resume, ..Default::default() }))
    }

    fn store_lock(&mut self, span: Span, strength: LockStrength) -> Result<(), Stop> {
        let (txn, locks) = (self.txn()?, self.input.locks);
        if locks.finished(txn.id).is_some() {
            return Ok(()); // the request has got its turn after the end; nobody would delete the lock
        }

        let mut lock = StoredLock {
            span,
            txn_id: Bytes::copy_from_slice(&txn.id.0),
            txn_start: txn.start_ts,
            strength: strength as i32,
            generation: self.input.header.lock_generation,
        };
        let marker = lock.marker_key();
        if !lock.span.is_point() && !(self.input.info)().range.contains(&marker) {
            return Err(
                KvError::invalid("a span cannot be locked: its range ends right behind its start").into()
            );
        }

        // No request weakens a lock. An earlier request of this batch may have stored it.
        let earlier =
            self.out.locks.iter().rev().take_while(|_| !lock.span.is_point()).find_map(
                |change| match change {
                    LockChange::Stored(own) if own.marker_key() == marker => Some((**own).clone()),
                    _ => None,
                },
            );
        if let Some(before) = earlier.or_else(|| locks.stored_at_marker_of(&lock)) {
            lock.strength = strength.strongest(before.strength()) as i32;
            lock.generation = lock.generation.max(before.generation);
            lock.span.end = lock.span.end.max(before.span.end.clone());
            if lock == before {
                return Ok(());
            }
            self.workspace.replaces(&marker, before.marker_len());
        }

        self.workspace.put(Keyspace::Markers, &marker, &lock.to_marker(self.input.now));
        self.out.locks.push(LockChange::Stored(Box::new(lock)));
        Ok(())
    }

    /// Deletes or weakens the stored locks in `span` that a resolution ends, and that its latch covers whole. Returns the key from which on some are left.
    pub(super) fn delete_locks(
        &mut self,
        r: &ResolveIntent,
        span: &Span,
        txn_id: TxnId,
    ) -> Result<Option<Key>, Stop> {
        if r.status() == TxnStatus::Pending && !r.is_partial_rollback() {
            return Ok(None);
        }
        let locks =
            self.input.locks.stored_by(span, txn_id, SPANS_MAX + self.resolves_left / DELETION_BYTES + 2);
        let commit_ts = (r.status() == TxnStatus::Committed).then_some(r.commit_ts);
        if !locks.is_empty() && commit_ts.is_some_and(|at| at > self.input.now) {
            // The next holder must see what this one has written, also in the future of a GLOBAL table.
            return Err(Stop::Later(r.commit_ts));
        }

        for lock in locks {
            if lock.span.is_point() {
                if self.resolves_left == 0 && lock.span.start > span.start {
                    return Ok(Some(lock.span.start));
                }
                self.resolves_left =
                    self.resolves_left.saturating_sub(lock.span.start.len() + DELETION_BYTES);
            }
            let is_ended = !r.is_partial_rollback() || lock.generation <= r.lock_generation;
            if !is_ended || !self.covers(&r.span, &lock.span) {
                continue;
            }
            if let Some(kept) = r.kept.as_deref().filter(|_| r.is_partial_rollback()) {
                self.weaken_lock(lock, kept.strength());
            } else {
                self.workspace.delete(Keyspace::Markers, &lock.marker_key(), lock.marker_len());
                self.out.locks.push(LockChange::Deleted(Box::new(lock), commit_ts));
            }
        }
        Ok(None)
    }

    /// Lowers the stored lock of a row to `strength`.
    fn weaken_lock(&mut self, mut lock: StoredLock, strength: LockStrength) {
        if !lock.span.is_point() || strength.covers(lock.strength()) {
            return;
        }

        let marker = lock.marker_key();
        self.workspace.replaces(&marker, lock.marker_len());
        lock.strength = strength as i32;
        self.workspace.put(Keyspace::Markers, &marker, &lock.to_marker(self.input.now));
        self.out.locks.push(LockChange::Stored(Box::new(lock)));
    }

    /// Whether `span` has all of `locked` that lies in this range. A split may just have cut the rest off.
    fn covers(&self, span: &Span, locked: &Span) -> bool {
        span.contains_span(locked)
            || locked.intersect(&(self.input.info)().range.span).is_some_and(|own| span.contains_span(&own))
    }
}

fn too_many(limit: usize, what: &str) -> Stop {
    let text = format!(
        "open and prepared transactions have locked {limit} {what} of one range, which is the limit; end some of them"
    );
    KvError::invalid(text).into()
}
