//! The indexes of which the cache may hold pages. Writes to the others pass it without a lock: those of followers, and of new indexes.
//!
//! A reader notes its index before it reads the store, and a writer asks after it has written there. So the writer sees the note, or
//! the reader sees the write. Indexes share slots, and a note is never taken back.

use foldhash::quality::FixedState;
use kv::key::INDEX_PREFIX_LEN;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicBool, Ordering, fence};

const SLOTS: usize = 16 << 10;

pub(super) struct ReadIndexes(Box<[AtomicBool]>);

impl ReadIndexes {
    pub fn new() -> ReadIndexes {
        ReadIndexes((0..SLOTS).map(|_| AtomicBool::new(false)).collect())
    }

    /// The keys of a page differ in their last byte, so that never counts.
    pub fn index_of(key: &[u8]) -> &[u8] {
        &key[..key.len().saturating_sub(1).min(INDEX_PREFIX_LEN)]
    }

    fn slot(&self, key: &[u8]) -> &AtomicBool {
        &self.0[FixedState::default().hash_one(ReadIndexes::index_of(key)) as usize % SLOTS]
    }

    pub fn note(&self, key: &[u8]) {
        self.slot(key).store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
    }

    pub fn may_hold(&self, key: &[u8]) -> bool {
        fence(Ordering::SeqCst);
        self.slot(key).load(Ordering::Relaxed)
    }
}
