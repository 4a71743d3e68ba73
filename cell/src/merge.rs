//! Lays writes that a store has not seen over its rows.

use crate::seam::{Borrower, Cursor, Pair, Pairs, Seek, StoreError};
use bytes::Bytes;
use std::cmp::Ordering;

/// A key and its new value. `None` deletes the row.
pub(crate) type Write = (Bytes, Option<Bytes>);

/// Both come in the same order. A write wins over the row with its key.
pub(crate) fn overlay<'a>(
    rows: Pairs<'a>,
    writes: impl Iterator<Item = Write> + Send + 'a,
    reverse: bool,
) -> Pairs<'a> {
    let mut writes = Peeking::new(writes);
    if writes.peek().is_none() { rows } else { Box::new(Merge { rows: Peeking::new(rows), writes, reverse }) }
}

/// Like `overlay`. A seek moves only the inputs that are behind its target.
pub(crate) fn overlay_cursor<'a>(
    rows: Cursor<'a>,
    writes: impl Seek<Item = Write> + Send + 'a,
    reverse: bool,
) -> Cursor<'a> {
    Box::new(Merge { rows: Peeking::new(rows), writes: Peeking::new(writes), reverse })
}

/// Like `Peekable`, which does not let its iterator seek.
pub(crate) struct Peeking<I: Iterator> {
    rest: I,
    peeked: Option<Option<I::Item>>,
}

impl<I: Iterator> Peeking<I> {
    pub fn new(rest: I) -> Self {
        Peeking { rest, peeked: None }
    }

    pub fn peek(&mut self) -> Option<&I::Item> {
        self.peeked.get_or_insert_with(|| self.rest.next()).as_ref()
    }

    pub fn pop(&mut self) -> Option<I::Item> {
        self.peeked.take().unwrap_or_else(|| self.rest.next())
    }

    /// Drops a peeked item that is before the caller's target. Returns the iterator, unless it is known to have reached the target.
    fn lagging(&mut self, is_before: impl FnOnce(&I::Item) -> bool) -> Option<&mut I> {
        self.peeked.take_if(|item| item.as_ref().is_some_and(is_before));
        self.peeked.is_none().then_some(&mut self.rest)
    }
}

impl Peeking<Cursor<'_>> {
    /// See `Seek::seek`.
    pub fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        self.lagging(|row| matches!(row, Ok((key, _)) if key[..] < *to)).map_or(Ok(()), |rows| rows.seek(to))
    }

    /// See `Seek::lend`.
    fn lend(&mut self, borrower: &mut Borrower<'_>) -> Result<(), StoreError> {
        let rest = self.lagging(|row| row.as_ref().is_ok_and(|(key, value)| borrower(key, value)));
        rest.map_or(Ok(()), |rows| rows.lend(borrower))
    }
}

struct Merge<R: Iterator, W: Iterator> {
    rows: Peeking<R>,
    writes: Peeking<W>,
    reverse: bool,
}

impl<W: Seek<Item = Write>> Seek for Merge<Cursor<'_>, W> {
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        self.rows.seek(to)?;
        self.writes.lagging(|(key, _)| key[..] < *to).map_or(Ok(()), |writes| writes.seek(to))
    }

    /// Lends the stored rows up to the next write.
    fn lend(&mut self, borrower: &mut Borrower<'_>) -> Result<(), StoreError> {
        let Some((written, _)) = self.writes.peek() else { return self.rows.lend(borrower) };
        let earlier = if self.reverse { Ordering::Greater } else { Ordering::Less };
        self.rows.lend(&mut |key, value| key.cmp(&written[..]) == earlier && borrower(key, value))
    }
}

impl<R: Iterator<Item = Result<Pair, StoreError>>, W: Iterator<Item = Write>> Iterator for Merge<R, W> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        while let Some((written, _)) = self.writes.peek() {
            let order = match self.rows.peek() {
                None => Ordering::Greater,
                Some(Err(_)) => Ordering::Less,
                Some(Ok((stored, _))) if self.reverse => written.cmp(stored),
                Some(Ok((stored, _))) => stored.cmp(written),
            };
            match order {
                Ordering::Less => break,
                Ordering::Equal => drop(self.rows.pop()),
                Ordering::Greater => {}
            }

            if let Some((key, Some(value))) = self.writes.pop() {
                return Some(Ok((key, value)));
            }
        }
        self.rows.pop()
    }
}
