//! The domiciles of which some bytes hold rows or index entries, in whatever form a store or a log keeps these.
//!
//! A deletion counts, because its key is a value of a row. The reserved tables do not: every new domicile writes some of their keys
//! before it has a rule.

use crate::{compress, paged, raft::codec, replica::install};
use bytes::Bytes;
use kv::{
    DomicileId,
    command::{Command, WriteIter},
    intent_page::IntentPage,
    key::{self, TABLE_FIRST_USER},
};
use prost::Message;
use std::collections::BTreeSet;

/// The keys of a store that begin so have keys of rows in their values.
pub(super) const WRAPPERS: [&[u8]; 2] = [install::STAGED, paged::PAGES];

#[derive(Default)]
pub(super) struct Sightings {
    pub domiciles: BTreeSet<DomicileId>,
    /// Those whose domicile is known. Their further commands need not be expanded.
    ranges: BTreeSet<u64>,
}

impl Sightings {
    /// Says whether the key is that of a row or an index entry.
    pub fn note_key(&mut self, stored_key: &[u8]) -> bool {
        match key::split_prefix(stored_key) {
            Ok((domicile, table, ..)) if table >= TABLE_FIRST_USER => {
                self.domiciles.insert(domicile);
                true
            }
            _ => false,
        }
    }

    /// The writes of a command, or of a snapshot's part, lie in one range. So the first row tells all.
    fn note_writes(&mut self, writes: &[u8]) -> bool {
        WriteIter::new(writes).flatten().any(|write| self.note_key(write.key))
    }

    /// For a key that begins with one of `WRAPPERS`.
    pub fn note_wrapped(&mut self, stored_key: &[u8], value: &[u8]) {
        if install::staged_part(stored_key).is_some_and(|(_, part)| part > 0) {
            self.note_writes(value);
        } else if paged::is_page(stored_key)
            && let Ok(page) = compress::expand(value)
            && let Some(intent) = IntentPage::parse(&page).and_then(|page| page.intents().next())
        {
            self.note_key(intent.key);
        }
    }

    /// For an entry of a Raft log.
    pub fn note_entry(&mut self, entry: &Bytes) {
        let Some(mut command) = codec::command_in(entry).and_then(|bytes| Command::decode(bytes).ok()) else {
            return;
        };
        if self.ranges.contains(&command.range_id) || compress::expand_command(&mut command).is_err() {
            return;
        }

        let mut in_blocks = command.blocks.iter().flat_map(|block| block.iter());
        if self.note_writes(&command.writes) || in_blocks.any(|(stored_key, _)| self.note_key(stored_key)) {
            self.ranges.insert(command.range_id);
        }
    }
}
