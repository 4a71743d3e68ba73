//! Versions in the order of a scan, of which some are read ahead: it is known up to which key the scan will soon come.

use super::{
    MvccError,
    versions::{Stored, Versions},
};
use kv::Timestamp;
use std::collections::VecDeque;

/// Rows that are read ahead at first, because most scans are short; then twice as many each time.
const FIRST: usize = 8;
const ROWS_MAX: usize = 512;
/// Bytes of values after which no more are read ahead.
const BYTES_MAX: usize = 64 << 10;

pub(super) struct Ahead<'a> {
    rows: Versions<'a>,
    has_read_all: bool,
    read: VecDeque<Stored>,
    wanted: usize,
    /// Rows after which the scan will probably end; 0: not known.
    expected: usize,
}

impl<'a> Ahead<'a> {
    pub fn new(rows: Versions<'a>) -> Ahead<'a> {
        Ahead { rows, has_read_all: false, read: VecDeque::new(), wanted: FIRST, expected: 0 }
    }
    /// See `Versions::newest_left_out`.
    pub fn newest_left_out(&self) -> Timestamp {
        self.rows.newest_left_out()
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
        self.read.back().filter(|_| !self.has_read_all)
    }
    /// Reads ahead until there are `wanted` rows, or enough bytes.
    ///
    /// # Errors
    /// The store's.
    pub fn read(&mut self, wanted: usize) -> Result<(), MvccError> {
        let mut bytes = 0;
        while !self.has_read_all && self.read.len() < wanted && bytes < BYTES_MAX {
            match self.rows.next().transpose()? {
                Some(row) => {
                    bytes += row.version.len();
                    self.read.push_back(row);
                }
                None => self.has_read_all = true,
            }
        }
        Ok(())
    }
}
