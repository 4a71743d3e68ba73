//! The leaseholder's copy of the stored locks of its range (`kv::stored_lock`), so that no request has to look into the store.
//!
//! Invariant: under a lease, the copy is read before the first evaluation, and follows each command before its latches go.
//!
//! A lock gets an entry in the lock table when another request asks about its key, so queues know nothing of stored locks.

use crate::mvcc::Holder;
use kv::{DecodeError, Key, Span, Timestamp, TxnId, stored_lock::StoredLock};
use std::collections::BTreeMap;

/// Stored locks of one range: those of rows, and those of spans, all of which each writer passes.
pub const ROWS_MAX: usize = 1_000_000;
pub const SPANS_MAX: usize = 16_384;
/// Locks that `has_others` looks at, and `has_many_near` on each side.
const SURVEYED_MAX: usize = 256;
/// From so many locks of an ended transaction on, one command that deletes them costs less than an attempt for each.
const MANY_ROWS: usize = 32;

struct Known {
    lock: StoredLock,
    holder: TxnId,
    /// Its transaction has ended. It stops nobody, and waits for its deletion.
    is_void: bool,
}

impl Known {
    fn as_holder(&self) -> Holder {
        Holder {
            txn_id: self.holder,
            start_ts: self.lock.txn_start,
            timestamp: Timestamp::ZERO,
            strength: self.lock.strength(),
            replicated: false,
            vote_key: None,
        }
    }
}

/// The locks that one transaction has in the same place under one marker.
fn is_same_marker(a: &StoredLock, b: &StoredLock) -> bool {
    a.span.start == b.span.start && a.txn_id == b.txn_id && a.strength == b.strength
}

#[derive(Default)]
pub(super) struct StoredLocks {
    rows: BTreeMap<(Key, TxnId), Known>,
    spans: Vec<Known>,
}

impl StoredLocks {
    pub fn len(&self) -> usize {
        self.rows.len() + self.spans.len()
    }

    /// The numbers of locked rows and of locked spans.
    pub fn counts(&self) -> (usize, usize) {
        (self.rows.len(), self.spans.len())
    }

    /// Adds a lock, or replaces the one under its marker.
    pub fn put(&mut self, lock: StoredLock) -> Result<(), DecodeError> {
        let known = Known { holder: lock.holder()?, lock, is_void: false };
        if known.lock.span.is_point() {
            self.rows.insert((known.lock.span.start.clone(), known.holder), known);
        } else {
            self.remove(&known.lock);
            self.spans.push(known);
        }
        Ok(())
    }

    pub fn remove(&mut self, lock: &StoredLock) {
        if !lock.span.is_point() {
            self.spans.retain(|known| !is_same_marker(&known.lock, lock));
        } else if let Ok(holder) = lock.holder() {
            self.rows.remove(&(lock.span.start.clone(), holder));
        }
    }

    /// The lock that lies under the marker of `lock`.
    pub fn at_marker_of(&self, lock: &StoredLock) -> Option<&StoredLock> {
        let known = if lock.span.is_point() {
            self.rows.get(&(lock.span.start.clone(), lock.holder().ok()?))
        } else {
            self.spans.iter().find(|known| is_same_marker(&known.lock, lock))
        };
        known.map(|known| &known.lock)
    }

    fn within<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Known> {
        let rows = self.rows.range((span.start.clone(), TxnId([0; 16]))..);
        let rows = rows.take_while(|((key, _), _)| span.contains(key)).map(|(_, known)| known);
        self.spans.iter().filter(|known| known.lock.span.overlaps(span)).chain(rows)
    }

    pub fn holders(&self, key: &Key) -> Vec<Holder> {
        self.within(&Span::point(key.clone())).filter(|known| !known.is_void).map(Known::as_holder).collect()
    }

    /// Whether another transaction may hold a key of `span`.
    pub fn has_others(&self, span: &Span, own: TxnId) -> bool {
        self.within(span).enumerate().any(|(seen, known)| seen == SURVEYED_MAX || known.holder != own)
    }

    /// The locks of a transaction that meet `span`: those of spans, and then those of rows in ascending order.
    pub fn held_by(&self, span: &Span, txn: TxnId, count_max: usize) -> Vec<StoredLock> {
        let own = self.within(span).filter(|known| known.holder == txn);
        own.take(count_max).map(|known| known.lock.clone()).collect()
    }

    /// Whether a transaction holds many of the locked rows on either side of `key`.
    pub fn has_many_near(&self, key: &Key, txn: TxnId) -> bool {
        let at = (key.clone(), txn);
        let below = self.rows.range(..&at).rev().take(SURVEYED_MAX);
        let near = below.chain(self.rows.range(&at..).take(SURVEYED_MAX));
        near.filter(|(_, known)| known.holder == txn).count() >= MANY_ROWS
    }

    /// Lets others pass the lock that an ended transaction has on a row.
    pub fn make_void(&mut self, key: &Key, txn: TxnId) {
        if let Some(known) = self.rows.get_mut(&(key.clone(), txn)) {
            known.is_void = true;
        }
    }
}
