//! Damaged files on a simulated disk.
//!
//! The store in memory has no files, so a damaged file is modelled as a span of versions with one unreadable block. A read fails when it
//! reaches a version in that block, and the scrubber finds the file by its span. Dropping the file loses every version in the span.

use bytes::Bytes;
use cell::seam::{CheckedFile, Pairs, StateReader, StateStore, StoreError};
use kv::{
    Span,
    command::{Keyspace, WriteBatch},
};
use parking_lot::Mutex;
use std::sync::Arc;

/// The text of every error that simulated damage causes. Checkers excuse only the errors that contain it.
pub const BAD_BLOCK: &str = "a simulated bad block";

#[derive(Clone)]
pub struct BadFile {
    pub span: Span,
    /// The unreadable part of the span.
    pub block: Span,
}

/// The damaged file of one disk, if it has one. Clones share it, and it outlasts crashes.
#[derive(Clone, Default)]
pub struct Damage(Arc<Mutex<Option<BadFile>>>);

impl Damage {
    pub fn set(&self, file: BadFile) {
        assert!(file.span.contains_span(&file.block), "a block is a part of its file");
        *self.0.lock() = Some(file);
    }

    pub fn file(&self) -> Option<BadFile> {
        self.0.lock().clone()
    }

    fn block(&self, keyspace: Keyspace) -> Option<Span> {
        self.file().filter(|_| keyspace == Keyspace::Versions).map(|file| file.block)
    }

    pub(crate) fn check_key(&self, keyspace: Keyspace, key: &[u8]) -> Result<(), StoreError> {
        self.block(keyspace).map_or(Ok(()), |block| check_outside(&block, key))
    }

    pub(crate) fn check_rows<'a>(&self, keyspace: Keyspace, rows: Pairs<'a>) -> Pairs<'a> {
        let Some(block) = self.block(keyspace) else { return rows };
        Box::new(rows.map(move |row| row.and_then(|row| check_outside(&block, &row.0).map(|()| row))))
    }

    /// Implements `StateStore::check_file`. The damaged file has the number 0.
    pub(crate) fn check_file(&self, within: &Span, from: u64) -> Option<CheckedFile> {
        let file = self.file().filter(|file| from == 0 && file.span.overlaps(within))?;
        Some(CheckedFile { number: 0, bytes: 1, span: file.span, damage: Some(BAD_BLOCK.to_owned()) })
    }

    /// Implements `StateStore::drop_files`.
    pub(crate) fn drop_file(&self, within: &Span, state: &dyn StateStore) -> Result<(), StoreError> {
        let Some(file) = self.0.lock().take_if(|file| within.contains_span(&file.span)) else {
            return Ok(());
        };

        let mut deletions = WriteBatch::default();
        for row in state.range(Keyspace::Versions, &file.span.start, &file.span.end, false) {
            deletions.delete(Keyspace::Versions, &row?.0);
        }
        state.write(&[&deletions])?;
        state.persist()
    }
}

fn check_outside(block: &Span, key: &[u8]) -> Result<(), StoreError> {
    if block.contains(key) { Err(StoreError::Corrupt(BAD_BLOCK.to_owned())) } else { Ok(()) }
}

/// A snapshot of a store, which reads the same files as the store.
pub(crate) struct DamagedSnapshot {
    pub rows: Box<dyn StateReader>,
    pub damage: Damage,
}

impl StateReader for DamagedSnapshot {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.damage.check_key(keyspace, key)?;
        self.rows.get(keyspace, key)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        self.damage.check_rows(keyspace, self.rows.range(keyspace, start, end, reverse))
    }
}
