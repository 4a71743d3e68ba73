//! How deep statements run within one another, and what the inner ones have written (see `nested`).

use crate::sequence::{Savepoint, Sequences};
use kv::{Key, Span, key};
use kv_client::spans::SpanSet;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Nesting {
    pub depth: usize,
    /// While the depth is not 0: where the client's statement began.
    pub restart_point: Option<Savepoint>,
    pub watched: BTreeMap<u64, Watched>,
    pub watches: u64,
}

pub(crate) struct Watched {
    /// Writes at greater depths count.
    pub depth: usize,
    /// Ids of tables and indexes, sorted.
    pub indexes: Vec<(u32, u32)>,
    /// Each with the sequence number of its first write that has not been undone.
    pub keys: BTreeMap<Key, u32>,
    /// What remote tasks have locked where they have written.
    pub spans: SpanSet,
}

impl Nesting {
    pub fn is_nested(&self) -> bool {
        self.depth > 0
    }

    fn enclosing(&mut self) -> impl Iterator<Item = &mut Watched> {
        let depth = self.depth;
        self.watched.values_mut().filter(move |watched| watched.depth < depth)
    }

    /// Lets the enclosing statements know of the last write.
    pub fn note_write(&mut self, written: &[u8], sequences: &Sequences) {
        let Ok((_, table, index, _)) = key::split_prefix(written) else { return };
        for watched in self.enclosing().filter(|own| own.indexes.binary_search(&(table, index)).is_ok()) {
            let first = watched.keys.entry(Key::copy_from_slice(written)).or_insert(sequences.last());
            if sequences.is_ignored(*first) {
                *first = sequences.last();
            }
        }
    }

    pub fn note_task(&mut self, written: &Span) {
        self.enclosing().for_each(|watched| watched.spans.insert(written.clone()));
    }
}
