//! What a read sees of its own transaction, and which statement it belongs to.
//!
//! A cursor keeps the sequence number of its declaration. It may read while other statements run; a restart of those must not
//! forget its reads, and their deadlines do not concern it.

use crate::{coordinator::Coordinator, read_set::ReadSet, state::State, weak::Basis};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct View {
    /// Own writes up to it are seen; `None`: those that the current statement sees.
    pub sequence: Option<u32>,
    pub owner: Owner,
    pub basis: Basis,
    /// The lock layer (`unlock`) of a cursor's declaration. Its locks belong there, because it locks rows before it returns them.
    pub lock_layer: Option<u64>,
}

/// The statement whose restart also restarts a read.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Owner {
    #[default]
    Current,
    Statement(u64),
    Nobody,
    /// The current statement, which copies the rows (see `copy_reads`).
    Copy,
}

impl View {
    /// A read of the current statement that sees own writes up to `sequence`.
    pub fn at(sequence: u32) -> View {
        View { sequence: Some(sequence), ..View::default() }
    }

    pub fn sequence(self, state: &State) -> u32 {
        self.sequence.unwrap_or_else(|| state.sequences.read_at())
    }

    /// Makes all steps of one read use the same sequence number, and returns it.
    pub fn fix(&mut self, state: &State) -> u32 {
        let sequence = self.sequence(state);
        *self.sequence.insert(sequence)
    }

    /// The set that tracks the serializable reads of this view.
    pub fn read_set(self, state: &mut State) -> &mut ReadSet {
        match self.owner {
            Owner::Copy => &mut state.copy_reads,
            _ if self.is_of_current_statement(state) => &mut state.statement_reads,
            _ => &mut state.reads,
        }
    }

    pub fn is_of_current_statement(self, state: &State) -> bool {
        match self.owner {
            Owner::Current | Owner::Copy => true,
            Owner::Statement(number) => number == state.statement,
            Owner::Nobody => false,
        }
    }
}

/// Keeps the own values that a cursor sees from being dropped as overwritten.
pub(crate) struct KeptValues {
    of: Arc<Coordinator>,
    sequence: u32,
}

impl KeptValues {
    pub fn new(of: Arc<Coordinator>, sequence: u32) -> KeptValues {
        of.state.lock().buffer.mark_savepoint(sequence);
        KeptValues { of, sequence }
    }
}

impl Drop for KeptValues {
    fn drop(&mut self) {
        self.of.state.lock().buffer.release_savepoint(self.sequence);
    }
}
