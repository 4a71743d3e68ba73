//! The searches of a remote task whose transaction is below SERIALIZABLE.
//!
//! A search for referencing rows may read a whole table, and a write of an unrelated row must not fail the commit. The leaf therefore
//! keeps its searches apart from its other reads. A refresh only reports that they have changed, and the coordinator runs its rechecks.

use kv::{Span, Timestamp, request::Refresh};
use kv_client::spans::SpanSet;

#[derive(Debug, Default)]
pub(crate) enum Searches {
    /// Searches count as ordinary reads.
    #[default]
    Ordinary,
    /// The task acts on the rows that it finds, so its read timestamp moves only if these spans are unchanged.
    Running(SpanSet),
    /// The task has ended at this read timestamp.
    Finished(SpanSet, Timestamp),
}

impl Searches {
    pub fn are_running(&self) -> bool {
        matches!(self, Searches::Running(_))
    }

    pub fn running_spans(&self) -> impl Iterator<Item = Span> + '_ {
        let spans = if let Searches::Running(spans) = self { Some(spans) } else { None };
        spans.into_iter().flat_map(SpanSet::iter)
    }

    /// Ends the task, and returns the bytes of memory that its searches keep.
    pub(super) fn finish(&mut self, read_ts: Timestamp) -> usize {
        let Searches::Running(spans) = std::mem::take(self) else { return 0 };
        let bytes = spans.bytes();
        *self = Searches::Finished(spans, read_ts);
        bytes
    }

    pub(super) fn refreshes(&self) -> Vec<Refresh> {
        let Searches::Finished(spans, from) = self else { return Vec::new() };
        spans.iter().map(|span| Refresh { span, from: *from, presence_only: false }).collect()
    }
}
