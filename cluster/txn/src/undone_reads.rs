//! Drops the reads of schema changes that a weakly isolated transaction has rolled back.
//!
//! Schema changes and TRUNCATE read serializably at every level, under locks that keep their reads valid. A rollback to a savepoint
//! releases these locks. If the reads stayed, the next writer of those rows would fail the commit.

use crate::{Transaction, state::State};
use kv_client::spans::SpanSet;

/// The serializable reads that a weakly isolated transaction had at a savepoint.
pub struct ReadsMark(SpanSet);

/// A weakly isolated transaction tracks whole rows, so widening its reads loses nothing.
fn span_sets(state: &mut State) -> [&mut SpanSet; 4] {
    [state.reads.widen(), state.statement_reads.widen(), &mut state.presences, &mut state.statement_presences]
}

impl Transaction {
    /// Notes the reads so far, for `forget_reads_since`.
    pub fn mark_reads(&self) -> ReadsMark {
        let mut earlier = SpanSet::new(usize::MAX);
        if self.is_weak() {
            let state = &mut *self.inner.state.lock();
            for set in span_sets(state) {
                set.iter().for_each(|span| earlier.insert(span));
            }
        }
        ReadsMark(earlier)
    }

    /// The caller must have undone all work since `mark`. A serializable transaction keeps its reads, since its client has seen them.
    pub fn forget_reads_since(&self, mark: &ReadsMark) {
        if !self.is_weak() {
            return;
        }

        let state = &mut *self.inner.state.lock();
        for set in span_sets(state) {
            let mut later = set.clone();
            later.subtract(&mark.0);
            set.subtract(&later);
        }
    }
}
