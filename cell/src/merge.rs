//! Lays writes that a store has not seen over its rows.

use crate::seam::{Pair, Pairs, StoreError};
use bytes::Bytes;
use std::{cmp::Ordering, iter::Peekable};

/// Both come in the same order. A write wins over the row with its key, and `None` deletes it.
pub(crate) fn overlay<'a>(
    rows: Pairs<'a>,
    writes: impl Iterator<Item = (Bytes, Option<Bytes>)> + Send + 'a,
    reverse: bool,
) -> Pairs<'a> {
    let mut writes = writes.peekable();
    if writes.peek().is_none() { rows } else { Box::new(Merge { rows: rows.peekable(), writes, reverse }) }
}

struct Merge<'a, W: Iterator> {
    rows: Peekable<Pairs<'a>>,
    writes: Peekable<W>,
    reverse: bool,
}

impl<W: Iterator<Item = (Bytes, Option<Bytes>)>> Iterator for Merge<'_, W> {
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
                Ordering::Equal => drop(self.rows.next()),
                Ordering::Greater => {}
            }

            if let Some((key, Some(value))) = self.writes.next() {
                return Some(Ok((key, value)));
            }
        }
        self.rows.next()
    }
}
