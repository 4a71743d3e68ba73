//! Gives a traced proposal the span of its sync. openraft appends the command in a task of its own, so the log knows it by its bytes.

use super::{Entry, EntryPayload};
use bytes::Bytes;
use parking_lot::Mutex;
use runtime::trace::{self, Parent, Span};
use std::sync::Arc;

/// The commands of one group that are traced and in flight, with the spans of their proposals.
#[derive(Clone, Default)]
pub(crate) struct TracedCommands(Arc<Mutex<Vec<(Bytes, Parent)>>>);

/// Takes its command off the list when it is dropped.
pub(crate) struct Listed {
    list: TracedCommands,
    command: Bytes,
}

impl TracedCommands {
    /// Lists a command that is about to be handed to the group, if the current span is recorded.
    pub(crate) fn list(&self, command: &Bytes) -> Option<Box<Listed>> {
        let proposal = Some(Parent::current()).filter(Parent::is_recorded)?;
        self.0.lock().push((command.clone(), proposal));
        Some(Box::new(Listed { list: self.clone(), command: command.clone() }))
    }

    /// Begins a span for each listed command among entries that go to the disk now.
    pub(crate) fn begin_syncs(&self, entries: &[Entry]) -> Vec<Span> {
        if !trace::is_on() {
            return Vec::new();
        }

        let listed = self.0.lock();
        let begin = |entry: &Entry| {
            let EntryPayload::Normal(data) = &entry.payload else { return None };
            let (_, proposal) = listed.iter().find(|(command, _)| is_same(command, &data.0))?;
            Some(proposal.child("log sync"))
        };
        entries.iter().filter_map(begin).collect()
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.list.0.lock().retain(|(command, _)| !is_same(command, &self.command));
    }
}

/// The list keeps the buffer alive, so no other command has its address.
fn is_same(one: &Bytes, other: &Bytes) -> bool {
    one.as_ptr() == other.as_ptr()
}
