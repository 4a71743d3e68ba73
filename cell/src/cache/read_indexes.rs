//! The indexes of which the cache may hold pages. Writes to the others pass it without a lock: those of followers, and of new indexes.
//!
//! A reader notes its index before it reads the store, and a writer asks after it has written there. So the writer sees the note, or
//! the reader sees the write. Indexes share slots, and a note is never taken back.
//!
//! A page knows only keys of its own length, so it cannot tell a scan about a longer key that was written between two of them. Each
//! note therefore also says whether all keys that were read or written since then had the same length.

use foldhash::quality::FixedState;
use kv::key::INDEX_PREFIX_LEN;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU16, Ordering, fence};

const SLOTS: usize = 16 << 10;
/// A slot holds one of these two values, or the length of all keys.
const UNREAD: u16 = 0;
const MIXED_LENGTHS: u16 = u16::MAX;

pub(super) struct ReadIndexes(Box<[AtomicU16]>);

impl ReadIndexes {
    pub fn new() -> ReadIndexes {
        ReadIndexes((0..SLOTS).map(|_| AtomicU16::new(UNREAD)).collect())
    }

    /// The keys of a page differ in their last byte, so that never counts.
    pub fn index_of(key: &[u8]) -> &[u8] {
        &key[..key.len().saturating_sub(1).min(INDEX_PREFIX_LEN)]
    }

    fn slot(&self, index: &[u8]) -> &AtomicU16 {
        &self.0[FixedState::default().hash_one(index) as usize % SLOTS]
    }

    pub fn note_read(&self, key: &[u8]) {
        assert!(!key.is_empty(), "the empty key has no page");
        note_length(self.slot(ReadIndexes::index_of(key)), key);
        fence(Ordering::SeqCst);
    }

    /// Returns whether the cache may hold a page of the key's index.
    pub fn note_write(&self, key: &[u8]) -> bool {
        fence(Ordering::SeqCst);
        let slot = self.slot(ReadIndexes::index_of(key));
        let was_read = slot.load(Ordering::Relaxed) != UNREAD;
        if was_read {
            note_length(slot, key);
        }
        was_read
    }

    /// The length of every key of the index that was read, or written after the first read.
    pub fn key_len(&self, index: &[u8]) -> Option<usize> {
        let len = self.slot(index).load(Ordering::Acquire);
        (len != UNREAD && len != MIXED_LENGTHS).then_some(usize::from(len))
    }
}

fn note_length(slot: &AtomicU16, key: &[u8]) {
    let len = u16::try_from(key.len()).unwrap_or(MIXED_LENGTHS);
    // An error means that the slot needs no change.
    let _ = slot.fetch_update(Ordering::AcqRel, Ordering::Acquire, |noted| match noted {
        UNREAD => Some(len),
        MIXED_LENGTHS => None,
        _ => (noted != len).then_some(MIXED_LENGTHS),
    });
}
