//! Statements that run within another one, as those of a routine do.
//!
//! A nested statement sees all earlier writes. Its reads, its writes and its deadline are those of the client's statement, and a
//! restart takes them all back. An enclosing statement must read through a handle of `open_cursor`.

use crate::nesting::Watched;
use crate::{Transaction, coordinator::Coordinator};
use kv::{Key, Span};
use kv_client::spans::SpanSet;
use std::{collections::BTreeMap, sync::Arc};

/// Tells a statement which keys the statements within it have written.
pub struct Watch {
    of: Arc<Coordinator>,
    number: u64,
}

impl Watch {
    /// Writes that were undone do not count, unless a remote task has made them.
    pub fn is_written(&self, key: &Key) -> bool {
        let state = self.of.state.lock();
        let watched = &state.nesting.watched[&self.number];
        watched.keys.get(key).is_some_and(|sequence| !state.sequences.is_ignored(*sequence))
            || !watched.spans.is_empty() && watched.spans.covers(&Span::point(key.clone()))
    }

    /// Whether no key can have been written.
    pub fn is_quiet(&self) -> bool {
        let state = self.of.state.lock();
        let watched = &state.nesting.watched[&self.number];
        watched.keys.is_empty() && watched.spans.is_empty()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.of.state.lock().nesting.watched.remove(&self.number);
    }
}

impl Transaction {
    /// Says how many routines run. Unless that is 0, `begin_statement` begins a nested one, and `restart_statement` must not be called.
    pub fn set_nesting(&self, depth: usize) {
        let state = &mut *self.inner.state.lock();
        state.nesting.depth = depth;
        if depth > 0 && state.nesting.restart_point.is_none() {
            state.buffer.mark_savepoint(state.statement_start.sequence);
            state.nesting.restart_point = Some(state.statement_start);
        } else if let Some(start) = state.nesting.restart_point.take_if(|_| depth == 0) {
            state.buffer.release_savepoint(start.sequence);
            state.statement_start = start;
        }
    }

    /// Notes from now on what statements within the present one write in these indexes, each named by its table's id and its own.
    pub fn watch_nested(&self, mut indexes: Vec<(u32, u32)>) -> Watch {
        indexes.sort_unstable();
        let nesting = &mut self.inner.state.lock().nesting;
        nesting.watches += 1;

        let watched =
            Watched { depth: nesting.depth, indexes, keys: BTreeMap::new(), spans: SpanSet::new(usize::MAX) };
        nesting.watched.insert(nesting.watches, watched);
        Watch { of: self.inner.clone(), number: nesting.watches }
    }
}
