//! Many writes of one transaction in one request, sorted by key and then by sequence number.
//!
//! ```text
//! write   kind u8, sequence u32, key, [value], [expected value]      each part behind its length; numbers are u32 LE
//! ```
//! A block does what its writes would do one by one. It costs one latch, one pass over the store, and no allocation for a write.

use crate::{
    Bytes, DecodeError, KEY_BYTES_MAX, Key, Request, Span, VALUE_BYTES_MAX, key,
    request::{ConditionalPut, Delete, Put, WriteBlock},
};

const DELETE: u8 = 0;
const PUT: u8 = 1;
const INSERT: u8 = 2;
const REPLACE: u8 = 3;

/// What a write does with its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    Delete,
    Put(&'a [u8]),
    /// As `ConditionalPut`.
    Conditional {
        value: &'a [u8],
        expected: Option<&'a [u8]>,
    },
}

/// One write of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockWrite<'a> {
    pub key: &'a [u8],
    pub sequence: u32,
    pub action: Action<'a>,
}

impl<'a> BlockWrite<'a> {
    /// The value that it leaves.
    #[inline]
    pub fn value(&self) -> Option<&'a [u8]> {
        match self.action {
            Action::Delete => None,
            Action::Put(value) | Action::Conditional { value, .. } => Some(value),
        }
    }

    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        let (kind, expected) = match self.action {
            Action::Delete => (DELETE, None),
            Action::Put(_) => (PUT, None),
            Action::Conditional { expected: None, .. } => (INSERT, None),
            Action::Conditional { expected, .. } => (REPLACE, expected),
        };
        out.push(kind);
        out.extend_from_slice(&self.sequence.to_le_bytes());

        for part in [Some(self.key), self.value(), expected].into_iter().flatten() {
            // A range refuses the block long before a length overflows.
            out.extend_from_slice(&u32::try_from(part.len()).unwrap_or(u32::MAX).to_le_bytes());
            out.extend_from_slice(part);
        }
    }

    /// Takes a write off the front of `bytes`, which stay as they are if there is none.
    #[inline]
    pub fn take(bytes: &mut &'a [u8]) -> Option<BlockWrite<'a>> {
        let (kind, rest) = bytes.split_first()?;
        let (sequence, mut rest) = rest.split_first_chunk()?;
        let mut part = || {
            let (len, tail) = rest.split_first_chunk()?;
            let (part, tail) = tail.split_at_checked(u32::from_le_bytes(*len) as usize)?;
            rest = tail;
            Some(part)
        };

        let key = part()?;
        let action = match *kind {
            DELETE => Action::Delete,
            PUT => Action::Put(part()?),
            INSERT => Action::Conditional { value: part()?, expected: None },
            REPLACE => Action::Conditional { value: part()?, expected: Some(part()?) },
            _ => return None,
        };
        *bytes = rest;
        Some(BlockWrite { key, sequence: u32::from_le_bytes(*sequence), action })
    }

    /// The request that does the same alone.
    pub fn request(&self) -> Request {
        let copy = Bytes::copy_from_slice;
        let (key, sequence) = (copy(self.key), self.sequence);
        match self.action {
            Action::Delete => Request::Delete(Delete { key, sequence, ..Default::default() }),
            Action::Put(value) => {
                Request::Put(Put { key, value: copy(value), sequence, ..Default::default() })
            }
            Action::Conditional { value, expected } => Request::ConditionalPut(ConditionalPut {
                key,
                value: copy(value),
                expected: expected.map(copy),
                sequence,
                ..Default::default()
            }),
        }
    }
}

impl WriteBlock {
    /// A block of sorted writes that take about `bytes`; `None` if there are none.
    pub fn new<'a>(sorted: impl IntoIterator<Item = BlockWrite<'a>>, bytes: usize) -> Option<WriteBlock> {
        let mut sorted = sorted.into_iter().peekable();
        let first = sorted.peek()?.key;

        let (mut writes, mut last) = (Vec::with_capacity(bytes), first);
        for write in sorted {
            write.encode(&mut writes);
            last = write.key;
        }
        Some(WriteBlock {
            span: Span::new(Key::copy_from_slice(first), key::next(last)),
            writes: writes.into(),
        })
    }

    /// The writes, up to the first that is malformed.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = BlockWrite<'_>> {
        let mut rest = &self.writes[..];
        std::iter::from_fn(move || BlockWrite::take(&mut rest))
    }

    /// The writes of the keys in `span`, which lies in the block's.
    pub fn within(&self, span: &Span) -> WriteBlock {
        let start = self.offset_of(&span.start);
        let end = if span.end >= self.span.end { self.writes.len() } else { self.offset_of(&span.end) };
        WriteBlock { span: span.clone(), writes: self.writes.slice(start..end.max(start)) }
    }

    /// Keeps the keys whose writes begin within the first `bytes`, and at least one. Returns the others, if there are any.
    pub fn split_off(&mut self, bytes: usize) -> Option<WriteBlock> {
        if self.writes.len() <= bytes {
            return None;
        }

        let mut rest = &self.writes[..];
        let mut last = BlockWrite::take(&mut rest)?.key;
        let (offset, start) = loop {
            let offset = self.writes.len() - rest.len();
            let next = BlockWrite::take(&mut rest)?.key;
            if offset >= bytes && next != last {
                break (offset, Key::copy_from_slice(next));
            }
            last = next;
        };

        let end = std::mem::replace(&mut self.span.end, key::next(last));
        Some(WriteBlock { span: Span::new(start, end), writes: self.writes.split_off(offset) })
    }

    /// Where the first write at or above `key` begins; a malformed one counts as above.
    fn offset_of(&self, key: &[u8]) -> usize {
        let mut rest = &self.writes[..];
        loop {
            let at = self.writes.len() - rest.len();
            if BlockWrite::take(&mut rest).is_none_or(|write| write.key >= key) {
                return at;
            }
        }
    }

    /// Checks a block that came over a wire.
    ///
    /// # Errors
    /// `DecodeError` names what is wrong.
    pub fn check(&self) -> Result<(), DecodeError> {
        check(&self.writes, &self.span)
    }
}

/// Checks that writes are whole, within the bounds, sorted and in `span`.
pub(crate) fn check(writes: &[u8], span: &Span) -> Result<(), DecodeError> {
    let (mut rest, mut last) = (writes, (&span.start[..], 0));
    while let Some(write) = BlockWrite::take(&mut rest) {
        let value_len = write.value().map_or(0, <[u8]>::len);
        for (what, got, want) in
            [("key", write.key.len(), KEY_BYTES_MAX), ("value", value_len, VALUE_BYTES_MAX)]
        {
            if got > want {
                return Err(DecodeError::Length { what, want, got });
            }
        }

        if (write.key, write.sequence) <= last {
            return Err(DecodeError::Form { what: "the order of a block of writes" });
        }
        last = (write.key, write.sequence);
    }

    if !rest.is_empty() || last.0 >= &span.end[..] {
        return Err(DecodeError::Form { what: "the end of a block of writes" });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITES: [BlockWrite<'static>; 4] = [
        BlockWrite { key: b"b", sequence: 4, action: Action::Put(b"") },
        BlockWrite { key: b"m", sequence: 1, action: Action::Delete },
        BlockWrite { key: b"m", sequence: 3, action: Action::Conditional { value: b"v", expected: None } },
        BlockWrite {
            key: b"x",
            sequence: 2,
            action: Action::Conditional { value: b"v", expected: Some(b"") },
        },
    ];

    #[test]
    fn a_block_is_cut_between_keys_without_losing_a_write() {
        let whole = WriteBlock::new(WRITES, 0).unwrap();
        let parts =
            [("b", "c"), ("c", "m"), ("m", "x\0")].map(|(start, end)| whole.within(&Span::new(start, end)));

        assert!(parts.iter().all(|part| part.check().is_ok()));
        assert_eq!(parts.iter().flat_map(WriteBlock::iter).collect::<Vec<_>>(), WRITES);
    }

    #[test]
    fn a_split_by_size_keeps_the_writes_of_a_key_together() {
        let whole = WriteBlock::new(WRITES, 0).unwrap();
        for (bytes, kept) in [(0, 1), (14, 1), (15, 3), (39, 3), (40, 4), (1_000, 4)] {
            let mut front = whole.clone();
            assert_eq!(front.split_off(bytes), WriteBlock::new(WRITES.into_iter().skip(kept), 0));
            assert_eq!(Some(front), WriteBlock::new(WRITES.into_iter().take(kept), 0));
        }
    }

    #[test]
    fn a_torn_unsorted_or_straying_block_is_refused() {
        let good = WriteBlock::new(WRITES, 0).unwrap();
        let bad = [
            WriteBlock { writes: good.writes.slice(..good.writes.len() - 1), ..good.clone() },
            WriteBlock { span: Span::new("c", "z"), ..good.clone() },
            WriteBlock { span: Span::new("a", "x"), ..good.clone() },
            WriteBlock::new([WRITES[2], WRITES[1]], 0).unwrap(),
        ];
        assert!(bad.iter().all(|block| block.check().is_err()));
    }
}
