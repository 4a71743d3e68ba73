//! The state as an evaluation sees it: the store, and what the earlier requests of the batch have written over it.

use crate::{
    faults::Faults,
    merge, prefixes,
    seam::{self, CachedRows, Cursor, DeadSpans, Pair, Pairs, StateReader, StoreError, StoredVersion},
};
use bytes::Bytes;
use kv::block::{Block, BlockBuilder};
use kv::command::{Keyspace, WriteBatch};
use kv::{Timestamp, intent_page::IntentPage};
use std::{collections::BTreeMap, ops::Bound};

/// Reads through to the store, collects writes.
pub struct Workspace<'a> {
    base: &'a dyn StateReader,
    /// Own writes by keyspace, kept only if later requests of the batch may read them.
    overlay: Option<[BTreeMap<Bytes, Option<Bytes>>; Keyspace::ALL.len()]>,
    batch: WriteBatch,
    blocks: Vec<Block>,
    bytes_delta: i64,
    moved_to: Timestamp,
    faults: Option<&'a Faults>,
}

impl<'a> Workspace<'a> {
    /// `read_own`: whether own writes must be seen by later reads (a batch of more than one request).
    pub fn new(base: &'a dyn StateReader, read_own: bool) -> Self {
        Workspace {
            base,
            overlay: read_own.then(Default::default),
            batch: WriteBatch::default(),
            blocks: Vec::new(),
            bytes_delta: 0,
            moved_to: Timestamp::ZERO,
            faults: None,
        }
    }

    pub(crate) fn with_faults(self, faults: &'a Faults) -> Self {
        Workspace { faults: Some(faults), ..self }
    }

    pub fn put(&mut self, keyspace: Keyspace, key: &[u8], value: &[u8]) {
        if !self.defers(keyspace) {
            self.batch.put(keyspace, key, value);
        }
        self.bytes_delta += (key.len() + value.len()) as i64;
        if let Some(overlay) = &mut self.overlay {
            overlay[keyspace as usize]
                .insert(Bytes::copy_from_slice(key), Some(Bytes::copy_from_slice(value)));
        }
    }
    /// Adds a checked block of `len` versions, which later requests of the batch do not read.
    pub fn put_versions(&mut self, flat: &[u8], len: usize) {
        assert!(self.overlay.is_none(), "a block is alone in its batch");
        self.batch.append_flat(flat, len);
        self.bytes_delta += flat.len() as i64;
    }

    /// Adds a checked block, which later requests of the batch do not read. Only for requests that came with 0.5.
    pub fn put_block(&mut self, block: Block) {
        if block.entries.is_empty() {
            return;
        }

        self.bytes_delta += block.stored_bytes(runtime::background::step) as i64;
        if prefixes::ascends_as_stored(&block) {
            self.blocks.push(block);
        } else {
            // As a table, its versions would be out of order.
            self.batch.append(&block.to_batch());
        }
    }

    /// Adds ascending versions: as a block, unless later requests of the batch may read them.
    pub fn put_ascending(&mut self, versions: BlockBuilder, at: Timestamp) {
        let block = versions.finish(at);
        if self.overlay.is_none() {
            return self.put_block(block);
        }
        block.iter().for_each(|(key, version)| {
            self.put(Keyspace::Versions, &kv::mvcc::version_key(key, at), version)
        });
    }

    /// Notes that an intent at `from` is committed or written again at `to`.
    pub fn note_move(&mut self, from: Timestamp, to: Timestamp) {
        if to > from {
            self.moved_to.forward(to);
        }
    }

    /// The highest timestamp to which an intent was moved up; zero: none was.
    pub fn moved_to(&self) -> Timestamp {
        self.moved_to
    }

    /// Makes room for so many more bytes of writes.
    pub fn reserve(&mut self, bytes: usize) {
        self.batch.reserve(bytes);
    }

    /// Adds an encoded page of intents, unless it is empty.
    pub fn put_page(&mut self, value: &[u8]) {
        assert!(self.overlay.is_none(), "no request of its batch reads a page");
        let page = IntentPage::parse(value).expect("the evaluation has made the page");
        if let Some(first) = page.intents().next() {
            self.batch.put(Keyspace::Locks, first.key, value);
            self.bytes_delta += page.expanded_bytes() as i64;
        }
    }

    /// Adds the intents of another workspace, which later requests of the batch do not read.
    pub fn add_intents(&mut self, other: Workspace<'_>) {
        self.moved_to.forward(other.moved_to);
        let (batch, bytes_delta) = other.into_writes();
        self.batch.append(&batch);
        self.bytes_delta += bytes_delta;
    }

    /// The store alone, if reads of locks need no own writes.
    pub fn stored_locks(&self) -> Option<&'a dyn StateReader> {
        self.own(Keyspace::Locks).is_none().then_some(self.base)
    }

    pub fn take_blocks(&mut self) -> Vec<Block> {
        std::mem::take(&mut self.blocks)
    }

    /// `old_len`: length of the value that goes, for the count of bytes.
    pub fn delete(&mut self, keyspace: Keyspace, key: &[u8], old_len: usize) {
        if !self.defers(keyspace) {
            self.batch.delete(keyspace, key);
        }
        self.bytes_delta -= (key.len() + old_len) as i64;
        if let Some(overlay) = &mut self.overlay {
            overlay[keyspace as usize].insert(Bytes::copy_from_slice(key), None);
        }
    }
    /// The lock of `key`, stored with `old_len` bytes, is about to be written over: its bytes go.
    pub fn replaces(&mut self, key: &[u8], old_len: usize) {
        self.bytes_delta -= (key.len() + old_len) as i64;
    }
    /// Deletes of versions that hold `bytes`, found by looking through them.
    pub fn remove(&mut self, deletes: &WriteBatch, bytes: u64) {
        self.batch.append(deletes);
        self.bytes_delta -= i64::try_from(bytes).unwrap_or(i64::MAX);
    }
    pub fn is_unchanged(&self) -> bool {
        self.batch.is_empty() && self.blocks.is_empty() && self.own(Keyspace::Locks).is_none()
    }
    /// The writes, and the bytes that the range gains by them.
    pub fn into_writes(mut self) -> (WriteBatch, i64) {
        for (key, lock) in self.overlay.iter().flat_map(|overlay| &overlay[Keyspace::Locks as usize]) {
            match lock {
                Some(lock) => self.batch.put(Keyspace::Locks, key, lock),
                None => self.batch.delete(Keyspace::Locks, key),
            }
        }
        (self.batch, self.bytes_delta)
    }

    /// Whether only the last write of each key goes into the command. An intent holds its history, so n writes of one key
    /// would cost n * n / 2 values.
    fn defers(&self, keyspace: Keyspace) -> bool {
        keyspace == Keyspace::Locks
            && self.overlay.is_some()
            && !self.faults.is_some_and(Faults::propose_every_intent)
    }

    fn own(&self, keyspace: Keyspace) -> Option<&BTreeMap<Bytes, Option<Bytes>>> {
        self.overlay.as_ref().map(|o| &o[keyspace as usize]).filter(|o| !o.is_empty())
    }
}

impl StateReader for Workspace<'_> {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        match self.own(keyspace).and_then(|own| own.get(key)) {
            Some(value) => Ok(value.clone()),
            None => self.base.get(keyspace, key),
        }
    }
    fn range<'b>(&'b self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'b> {
        let base = self.base.range(keyspace, start, end, reverse);
        let Some(own) = self.own(keyspace) else { return base };
        if !end.is_empty() && start >= end {
            return base;
        }
        let upper = if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) };
        let own = own.range::<[u8], _>((Bound::Included(start), upper));
        let own = own.map(|(key, value)| (key.clone(), value.clone()));
        if reverse { merge::overlay(base, own.rev(), reverse) } else { merge::overlay(base, own, reverse) }
    }
    fn version(&self, key: &[u8], at: kv::Timestamp) -> Result<Option<StoredVersion>, StoreError> {
        let from_key = (Bound::Included(key), Bound::Unbounded);
        match self.own(Keyspace::Versions).and_then(|own| own.range::<[u8], _>(from_key).next()) {
            Some((written, _)) if written.starts_with(key) => seam::seek_version(self, key, at),
            _ => self.base.version(key, at),
        }
    }
    fn first(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> Result<Option<Pair>, StoreError> {
        match self.own(keyspace) {
            None => self.base.first(keyspace, start, end),
            Some(_) => self.range(keyspace, start, end, false).next().transpose(),
        }
    }

    fn cursor<'b>(&'b self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'b> {
        match self.own(Keyspace::Versions) {
            None => self.base.cursor(start, end, reverse),
            Some(_) => seam::reopening_cursor(self, start, end, reverse),
        }
    }

    fn cached_rows(&self, within: &kv::Span, reverse: bool, limit: Timestamp) -> Option<CachedRows> {
        match self.own(Keyspace::Versions) {
            None => self.base.cached_rows(within, reverse, limit),
            Some(_) => None,
        }
    }

    fn dead_spans(&self) -> Option<&dyn DeadSpans> {
        // Own versions have not cut them, and may never be written.
        self.base.dead_spans().filter(|_| self.own(Keyspace::Versions).is_none())
    }
}
