//! Reads whose proof waits for the commit.
//!
//! A transaction that updates one row after the other meets newer versions wherever rows are hot, and would refresh all earlier
//! rows each time. But it has locked these, so they change only if a lock is lost; and it will write them, so their ranges can
//! check that without another request. Such reads keep their own timestamp and do not hold the read timestamp back.
//!
//! Below SERIALIZABLE, the commit also defers the proofs of locked rows that it does not write, if they are in the range of its writes.
//!
//! Invariant: every way to commit proves the deferred reads, from their timestamps up to that of the commit.

use crate::state::{DeferredRead, State};
use kv::{Key, Span, Timestamp, mvcc::LockStrength, request::Refresh};

/// Deferred reads of one transaction before its commit.
const DEFERRED_MAX: usize = 32;

impl State {
    /// Defers all reads, if each is of a key that is locked and has a buffered write.
    pub fn defer_reads(&mut self) {
        if self.buffer.is_empty() || self.tasks.is_leaf() {
            return;
        }

        let is_kept = |span: &Span| {
            let lock = self.footprint.unreplicated().get(&span.start);
            span.is_point()
                && lock.is_some_and(|lock| lock.covers(LockStrength::NoKeyUpdate))
                && self.buffer.value_at(&span.start, u32::MAX).is_some()
        };
        let reads = || self.reads.iter().chain(self.statement_reads.iter());
        if !reads().zip(self.deferred.len()..).all(|(span, place)| place < DEFERRED_MAX && is_kept(&span)) {
            return;
        }

        self.deferred.extend(reads().map(|span| DeferredRead {
            key: span.start,
            at: self.read_ts,
            presence_only: false,
        }));
        self.reads.clear();
        self.statement_reads.clear();
    }

    /// Up to when the transaction knows that nobody else has written `key`, if it has read it.
    pub fn read_at(&self, key: &Key) -> Timestamp {
        let deferred = self.deferred.iter().find(|read| read.key == *key && !read.presence_only);
        deferred.map_or(self.read_ts, |read| read.at)
    }

    /// Whether the read timestamp has moved past a deferred read.
    pub fn has_unproved_reads(&self) -> bool {
        self.deferred.iter().any(|read| read.at < self.read_ts)
    }

    pub fn deferred_refreshes(&self) -> impl Iterator<Item = Refresh> + '_ {
        let refresh = |read: &DeferredRead| Refresh {
            span: Span::point(read.key.clone()),
            from: read.at,
            presence_only: read.presence_only,
            columns: None,
        };
        self.deferred.iter().map(refresh)
    }

    /// A refresh has proved all reads up to the read timestamp.
    pub fn end_deferral(&mut self) {
        for read in self.deferred.drain(..) {
            if read.presence_only {
                self.presences.insert(Span::point(read.key));
            } else {
                self.reads.insert(Span::point(read.key));
            }
        }
    }
}
