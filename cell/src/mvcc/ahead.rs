//! Versions in the order of a scan, of which some are read ahead: it is known up to which key the scan will soon come.

use super::MvccError;
use crate::{prefixes, seam::Pairs};
use kv::{Bytes, Key, Timestamp, mvcc};
use std::collections::VecDeque;

/// Rows that are read ahead at first, because most scans are short; then twice as many each time.
const FIRST: usize = 8;
const ROWS_MAX: usize = 512;
/// Bytes of values after which no more are read ahead.
const BYTES_MAX: usize = 64 << 10;

/// A row of the keyspace of versions.
pub(super) struct Stored {
    pub key: Key,
    pub at: Timestamp,
    pub version: Bytes,
}

pub(super) struct Ahead<'a> {
    /// `None`: all are read.
    rows: Option<Pairs<'a>>,
    read: VecDeque<Stored>,
    wanted: usize,
    /// Rows after which the scan will probably end; 0: not known.
    expected: usize,
    /// The key of the last row that was read, for when `read` has run empty.
    last_key: Key,
}

impl<'a> Ahead<'a> {
    pub fn new(rows: Pairs<'a>) -> Ahead<'a> {
        Ahead { rows: Some(rows), read: VecDeque::new(), wanted: FIRST, expected: 0, last_key: Key::new() }
    }
    /// Reads no further ahead than `rows`, until the scan asks for more.
    pub fn expect(&mut self, rows: usize) {
        self.expected = rows;
    }
    /// # Errors
    /// The store's.
    pub fn peek(&mut self) -> Result<Option<&Stored>, MvccError> {
        if self.read.is_empty() {
            self.read(if self.expected == 0 { self.wanted } else { self.wanted.min(self.expected) })?;
            self.expected = self.expected.saturating_sub(self.read.len());
            self.wanted = (2 * self.wanted).min(ROWS_MAX);
        }
        Ok(self.read.front())
    }
    /// The row that was peeked at.
    pub fn next(&mut self) -> Option<Stored> {
        self.read.pop_front()
    }
    /// Takes the next row if it has been read, is the only one left of its key, and is `wanted`.
    pub fn next_single(&mut self, wanted: impl FnOnce(&Stored) -> bool) -> Option<Stored> {
        let (next, after) = (self.read.front()?, self.read.get(1)?);
        if next.key != after.key && wanted(next) { self.read.pop_front() } else { None }
    }
    /// The first and the last of the rows that have been read.
    pub fn ends(&self) -> Option<[&Stored; 2]> {
        Some([self.read.front()?, self.read.back()?])
    }
    /// The last row that has been read, if others may follow.
    pub fn last(&self) -> Option<&Stored> {
        self.rows.as_ref().and_then(|_| self.read.back())
    }
    /// Reads ahead until there are `wanted` rows, or enough bytes.
    ///
    /// # Errors
    /// The store's.
    pub fn read(&mut self, wanted: usize) -> Result<(), MvccError> {
        let Some(rows) = &mut self.rows else { return Ok(()) };
        let mut bytes = 0;
        while self.read.len() < wanted && bytes < BYTES_MAX {
            let Some(row) = rows.next() else {
                self.rows = None;
                break;
            };
            let (mut key, version) = row?;
            let (_, at) = mvcc::split_version_key(&key)?;
            key.truncate(key.len() - Timestamp::ENCODED_LEN);

            // In a table file that 0.8 or earlier wrote, such a deletion may part the versions of the key before it.
            let before = self.read.back().map_or(&self.last_key, |last| &last.key);
            if prefixes::is_distinct_key(&key, before) && mvcc::is_tombstone(&version)? {
                continue;
            }
            bytes += version.len();
            self.read.push_back(Stored { key, at, version });
        }

        if let Some(last) = self.read.back() {
            self.last_key = last.key.clone();
        }
        Ok(())
    }
}
