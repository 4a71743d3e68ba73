//! Versions in the order of a scan, of which some are read ahead: it is known up to which key the scan will soon come.
//!
//! The versions that the store lends are copied into one buffer. Only a version that the scan keeps takes a reference to it.

use super::{
    MvccError,
    versions::{Stored, StoredRef, Versions},
};
use bytes::{Buf, Bytes, BytesMut};
use kv::{Key, Timestamp};
use std::collections::VecDeque;

/// Rows that are read ahead at first, because most scans are short; then twice as many each time.
const FIRST: usize = 8;
const ROWS_MAX: usize = 512;
/// Bytes of values after which no more are read ahead.
const BYTES_MAX: usize = 64 << 10;

struct Entry {
    at: Timestamp,
    /// The version before it has another key.
    is_first: bool,
    data: Data,
}

/// A key and its version.
enum Data {
    Owned(Key, Bytes),
    /// Their lengths in the buffer.
    Buffered(usize, usize),
}

impl Entry {
    #[inline]
    fn buffered_bytes(&self) -> usize {
        if let Data::Buffered(key_len, version_len) = self.data { key_len + version_len } else { 0 }
    }

    /// `buffer` begins with this entry's bytes, if it has any.
    #[inline]
    fn view<'b>(&'b self, buffer: &'b [u8]) -> StoredRef<'b> {
        let (key, version) = match &self.data {
            Data::Owned(key, version) => (&key[..], &version[..]),
            Data::Buffered(key_len, version_len) => buffer[..key_len + version_len].split_at(*key_len),
        };
        StoredRef { key, at: self.at, version }
    }
}

pub(super) struct Ahead<'a> {
    rows: Versions<'a>,
    has_read_all: bool,
    read: VecDeque<Entry>,
    /// The buffered keys and versions of `read`, one after the other.
    buffer: BytesMut,
    wanted: usize,
    /// Rows after which the scan will probably end; 0: not known.
    expected: usize,
}

impl<'a> Ahead<'a> {
    pub fn new(rows: Versions<'a>) -> Ahead<'a> {
        let (read, buffer) = Default::default();
        Ahead { rows, has_read_all: false, read, buffer, wanted: FIRST, expected: 0 }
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
    pub fn peek(&mut self) -> Result<Option<StoredRef<'_>>, MvccError> {
        if self.read.is_empty() {
            self.read(if self.expected == 0 { self.wanted } else { self.wanted.min(self.expected) })?;
            self.expected = self.expected.saturating_sub(self.read.len());
            self.wanted = (2 * self.wanted).min(ROWS_MAX);
        }
        Ok(self.front())
    }
    /// The first of the rows that have been read.
    #[inline]
    pub fn front(&self) -> Option<StoredRef<'_>> {
        Some(self.read.front()?.view(&self.buffer))
    }
    /// The last of the rows that have been read.
    pub fn back(&self) -> Option<StoredRef<'_>> {
        let last = self.read.back()?;
        Some(last.view(&self.buffer[self.buffer.len() - last.buffered_bytes()..]))
    }
    /// The last row that has been read, if others may follow.
    pub fn last(&self) -> Option<StoredRef<'_>> {
        self.back().filter(|_| !self.has_read_all)
    }
    /// Takes the row that was peeked at.
    #[inline]
    pub fn next(&mut self) -> Option<Stored> {
        let Entry { at, data, .. } = self.read.pop_front()?;
        let (key, version) = match data {
            Data::Owned(key, version) => (key, version),
            Data::Buffered(key_len, version_len) => {
                (self.buffer.split_to(key_len).freeze(), self.buffer.split_to(version_len).freeze())
            }
        };
        Some(Stored { key, at, version })
    }
    /// Drops so many of the rows that have been read.
    #[inline]
    pub fn discard(&mut self, rows: usize) {
        for _ in 0..rows {
            let bytes = self.read.pop_front().map_or(0, |entry| entry.buffered_bytes());
            self.buffer.advance(bytes);
        }
    }
    /// Moves to the next key's newest version at or below `limit`. Returns it, and how many versions of the key follow it.
    /// `None`: it has no such version, or not all its versions have been read.
    #[inline]
    pub fn visible(&mut self, limit: Timestamp, reverse: bool) -> Option<(StoredRef<'_>, usize)> {
        let mut count = 1;
        while !self.read.get(count)?.is_first {
            count += 1;
        }

        let mut fitting = (0..count).filter(|index| self.read[*index].at <= limit);
        let newest = if reverse { fitting.next_back()? } else { fitting.next()? };
        self.discard(newest);
        Some((self.front()?, count - newest - 1))
    }
    /// Reads ahead until there are `wanted` rows, or enough bytes.
    ///
    /// # Errors
    /// The store's.
    pub fn read(&mut self, wanted: usize) -> Result<(), MvccError> {
        let mut bytes = 0;
        while !self.has_read_all && self.read.len() < wanted && bytes < BYTES_MAX {
            let Some(Stored { key, at, version }) = self.rows.next().transpose()? else {
                self.has_read_all = true;
                break;
            };
            bytes += version.len();
            let is_first = self.back().is_none_or(|last| *last.key != key[..]);
            self.read.push_back(Entry { at, is_first, data: Data::Owned(key, version) });

            self.rows.lend(|StoredRef { key, at, version }, is_first| {
                if self.read.len() >= wanted || bytes >= BYTES_MAX {
                    return false;
                }

                let len = key.len() + version.len();
                if self.buffer.capacity() - self.buffer.len() < len {
                    self.buffer.reserve((len * (wanted - self.read.len())).min(2 * BYTES_MAX));
                }
                self.buffer.extend_from_slice(key);
                self.buffer.extend_from_slice(version);
                bytes += version.len();
                self.read.push_back(Entry { at, is_first, data: Data::Buffered(key.len(), version.len()) });
                true
            })?;
        }
        Ok(())
    }
}
