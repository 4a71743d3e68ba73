//! The form in which a vector is held and stored. It is searched in place, and its bytes compare as PostgreSQL compares vectors.
//!
//! ```text
//! size u32, count u32     `size` is what the lexemes and positions take in PostgreSQL, with 4 more for each lexeme
//! count entries           0, lexeme, 0, !positions u16, !(position << 2 | weight) u16 ...     or     1, lexeme, 0
//! count offsets u32       where each entry begins
//! ```
//! The entries are sorted by their lexemes. Damaged bytes give wrong lexemes, never a panic.

use super::position::{Position, Weight};
use crate::error::{Error, Result};
use crate::wire::{Reader, put_terminated};
use std::collections::BTreeMap;

pub(crate) const LEXEME_BYTES_MAX: usize = 2046;
/// Of all lexemes and positions of a vector, or all lexemes of a query.
pub(crate) const CONTENT_BYTES_MAX: usize = (1 << 20) - 1;
/// Of one lexeme.
pub(super) const POSITIONS_MAX: usize = 256;
const HEAD_BYTES: usize = 8;

/// A `tsvector`.
#[derive(Clone, Copy)]
pub struct Vector<'a> {
    bytes: &'a [u8],
    offsets: &'a [[u8; 4]],
}

/// One lexeme of a vector.
#[derive(Clone, Copy, Default)]
pub struct Entry<'a> {
    pub(crate) bytes: &'a [u8],
    positions: &'a [[u8; 2]],
}

impl<'a> Entry<'a> {
    fn read(bytes: &'a [u8]) -> Option<Entry<'a>> {
        let mut reader = Reader(bytes);
        let (is_stripped, bytes) = (reader.u8().ok()? == 1, reader.terminated().ok()?);
        let count = if is_stripped { 0 } else { usize::from(!reader.u16().ok()?) };
        Some(Entry { bytes, positions: reader.0.as_chunks().0.get(..count)? })
    }

    pub fn lexeme(self) -> &'a str {
        str::from_utf8(self.bytes).unwrap_or_default()
    }

    /// Ascending.
    pub fn positions(self) -> impl ExactSizeIterator<Item = Position> + use<'a> {
        self.positions.iter().map(|bytes| {
            let bits = !u16::from_be_bytes(*bytes);
            Position { at: bits >> 2, weight: Weight::ALL[usize::from(bits & 3)] }
        })
    }

    /// Whether it has no positions.
    pub fn is_stripped(self) -> bool {
        self.positions.is_empty()
    }
}

impl<'a> Vector<'a> {
    /// `None`: the bytes are too few.
    pub fn new(bytes: &'a [u8]) -> Option<Vector<'a>> {
        let count = Reader(bytes.get(4..)?).u32().ok()? as usize;
        let (bytes, offsets) = bytes.split_at(bytes.len().checked_sub(count.checked_mul(4)?)?);
        (bytes.len() >= HEAD_BYTES).then_some(Vector { bytes, offsets: offsets.as_chunks().0 })
    }

    /// The number of its lexemes.
    pub fn len(self) -> usize {
        self.offsets.len()
    }

    pub fn is_empty(self) -> bool {
        self.offsets.is_empty()
    }

    fn entry(self, offset: [u8; 4]) -> Entry<'a> {
        self.bytes.get(u32::from_be_bytes(offset) as usize..).and_then(Entry::read).unwrap_or_default()
    }

    pub fn entries(self) -> impl Iterator<Item = Entry<'a>> {
        self.offsets.iter().map(move |offset| self.entry(*offset))
    }

    /// Those from the first whose lexeme is not less than this one.
    pub(crate) fn entries_from(self, lexeme: &str) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let first = self.offsets.partition_point(|offset| self.entry(*offset).bytes < lexeme.as_bytes());
        self.offsets[first..].iter().map(move |offset| self.entry(*offset))
    }
}

/// Packs entries that come in the order of their lexemes.
pub(super) struct Writer {
    bytes: Vec<u8>,
    offsets: Vec<u8>,
    content_bytes: usize,
}

impl Writer {
    pub fn new() -> Writer {
        Writer { bytes: vec![0; HEAD_BYTES], offsets: Vec::new(), content_bytes: 0 }
    }

    pub fn push(&mut self, lexeme: &[u8], positions: &[Position]) {
        self.offsets.extend((self.bytes.len() as u32).to_be_bytes());
        self.bytes.push(u8::from(positions.is_empty()));
        put_terminated(&mut self.bytes, lexeme);
        self.content_bytes += lexeme.len();
        if positions.is_empty() {
            return;
        }

        let numbers = positions.iter().map(|position| (position.at << 2) | position.weight as u16);
        for number in std::iter::once(positions.len() as u16).chain(numbers) {
            self.bytes.extend((!number).to_be_bytes());
        }
        self.content_bytes = self.content_bytes.next_multiple_of(2) + 2 + 2 * positions.len();
    }

    pub fn finish(mut self) -> Result<Vec<u8>> {
        if self.content_bytes > CONTENT_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "string is too long for tsvector ({} bytes, max {CONTENT_BYTES_MAX} bytes)",
                self.content_bytes
            )));
        }
        let [size, count] = [self.content_bytes + self.offsets.len(), self.offsets.len() / 4];
        self.bytes[..4].copy_from_slice(&(size as u32).to_be_bytes());
        self.bytes[4..HEAD_BYTES].copy_from_slice(&(count as u32).to_be_bytes());
        self.bytes.append(&mut self.offsets);
        Ok(self.bytes)
    }
}

/// Packs lexemes that come in any order, and repeatedly.
#[derive(Default)]
pub(crate) struct Builder(BTreeMap<String, Vec<Position>>);

impl Builder {
    /// For the words of a document, in their order. PostgreSQL keeps one position less of these than of others.
    pub fn append(&mut self, lexeme: String, position: Position) {
        let positions = self.0.entry(lexeme).or_default();
        if positions.len() < POSITIONS_MAX - 1 && positions.last() != Some(&position) {
            positions.push(position);
        }
    }

    /// # Errors
    /// `TooLarge`.
    pub fn add(&mut self, lexeme: String, positions: impl IntoIterator<Item = Position>) -> Result<()> {
        if lexeme.len() > LEXEME_BYTES_MAX {
            let text = format!("word is too long ({} bytes, max {LEXEME_BYTES_MAX} bytes)", lexeme.len());
            return Err(Error::TooLarge(text));
        }
        self.0.entry(lexeme).or_default().extend(positions);
        Ok(())
    }

    /// Of equal positions the heaviest stays.
    pub fn finish(self) -> Result<Vec<u8>> {
        let mut writer = Writer::new();
        for (lexeme, mut positions) in self.0 {
            positions.sort_unstable_by_key(|position| (position.at, std::cmp::Reverse(position.weight)));
            positions.dedup_by_key(|position| position.at);
            positions.truncate(POSITIONS_MAX);
            writer.push(lexeme.as_bytes(), &positions);
        }
        writer.finish()
    }
}
