//! The proofs that the leaf of a rechecked task collects for the commit of a transaction below SERIALIZABLE.
//!
//! A refresh of a task's reads is coarse: a search may cover a whole table, many keys are condensed into spans, and a cell forgets old
//! leaves. An unrelated write must not fail the commit, so a failed refresh of a *rechecked* task only makes the commit run its
//! rechecks. Each read of such a task must therefore be protected without the leaf:
//!
//! ```text
//! a key that the task then writes          its intent, which cannot be laid over a newer version
//! a search for referencing rows            the recheck of the removed keys, which the coordinator has
//! a search of an exclusion constraint      the new index entry is parked, and a later task searches again
//! any other read                           it is parked exactly, and a later task refreshes it
//! ```

use kv::{Key, Span, Timestamp, request::Refresh};
use prost::Message;
use std::collections::BTreeMap;

/// Approximate bytes that are parked under one ticket.
const BATCH_BYTES_MAX: usize = 512 << 10;
/// A leaf with this many proofs parks them before it changes its next page of rows.
const UNPARKED_MAX: usize = 16_384;

/// The proofs that are parked under one ticket.
#[derive(Clone, Message)]
pub(super) struct ProofBatch {
    #[prost(message, repeated, tag = "1")]
    pub reads: Vec<Refresh>,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub searched_entries: Vec<Key>,
}

/// The proofs that a leaf has not parked yet.
#[derive(Debug, Default)]
pub(crate) struct LeafProofs {
    /// Keys whose proof is dropped when the leaf writes them, each with the timestamp of its first read.
    writable: BTreeMap<Key, Timestamp>,
    fixed: ProofBatch,
}

impl LeafProofs {
    pub fn note_read(&mut self, span: &Span, from: Timestamp) {
        if span.is_point() {
            self.writable.entry(span.start.clone()).or_insert(from);
        } else {
            self.fixed.reads.push(Refresh { span: span.clone(), from, presence_only: false, columns: None });
        }
    }

    pub fn note_presence(&mut self, span: &Span, from: Timestamp) {
        self.fixed.reads.push(Refresh { span: span.clone(), from, presence_only: true, columns: None });
    }

    pub fn note_write(&mut self, key: &[u8]) {
        self.writable.remove(key);
    }

    pub(super) fn note_searched(&mut self, entries: &[Key]) {
        self.fixed.searched_entries.extend_from_slice(entries);
    }

    /// Keeps the reads so far even if their keys are written. A write notices no version below the read timestamp, so this must precede
    /// any move of that timestamp without a refresh.
    pub(super) fn fix(&mut self) {
        let refresh =
            |(key, from)| Refresh { span: Span::point(key), from, presence_only: false, columns: None };
        self.fixed.reads.extend(std::mem::take(&mut self.writable).into_iter().map(refresh));
    }

    pub(super) fn are_many(&self) -> bool {
        self.writable.len() + self.fixed.reads.len() + self.fixed.searched_entries.len() >= UNPARKED_MAX
    }

    pub(super) fn take_batch(&mut self) -> Option<ProofBatch> {
        self.fix();
        let (mut batch, mut bytes) = (ProofBatch::default(), 0);
        while bytes < BATCH_BYTES_MAX {
            if let Some(read) = self.fixed.reads.pop() {
                bytes += read.encoded_len();
                batch.reads.push(read);
            } else if let Some(entry) = self.fixed.searched_entries.pop() {
                bytes += entry.len();
                batch.searched_entries.push(entry);
            } else {
                break;
            }
        }
        (bytes > 0).then_some(batch)
    }
}
