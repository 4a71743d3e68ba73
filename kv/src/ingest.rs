//! A sorted block of committed versions, as `Request::Ingest` carries it: formed by the sender in the form in which it is
//! logged and stored, so that the leaseholder only looks at what lies there already.
//!
//! ```text
//! versions   the flat form of a WriteBatch: keyspace versions, key ++ !timestamp -> value, ascending, one version a key
//! ```

use crate::{
    Bytes, DecodeError, Key, Span, Timestamp,
    command::{Keyspace, WriteBatch, WriteIter},
    key, mvcc,
    request::Ingest,
};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, binary_heap::PeekMut};

/// Bytes of the versions of one block at most: one command of the log.
pub const INGEST_BYTES_MAX: usize = 8 << 20;

impl Ingest {
    /// A block of `rows`, whose keys ascend, at `at`. `None` if there are none.
    pub fn new<'a>(rows: impl IntoIterator<Item = (&'a Key, &'a Bytes)>, at: Timestamp) -> Option<Ingest> {
        let mut batch = WriteBatch::default();
        let (mut first, mut last) = (None, None);
        for (key, value) in rows {
            debug_assert!(last < Some(key), "keys of a block ascend");
            batch.put(Keyspace::Versions, &mvcc::version_key(key, at), &mvcc::encode_version(Some(value)));
            first = first.or(Some(key));
            last = Some(key);
        }
        Some(Ingest {
            span: Span::new(first?.clone(), key::next(last?)),
            versions: batch.into_bytes(),
            is_uncontested: false,
        })
    }

    /// The keys and values of a block that this process has made.
    pub fn rows(&self) -> impl Iterator<Item = (&[u8], Bytes)> {
        WriteIter::new(&self.versions).map_while(|write| {
            let write = write.ok()?;
            Some((user_key(write.key), mvcc::decode_version(&self.versions.slice_ref(write.value?)).ok()??))
        })
    }

    /// The versions of keys in `span`, which lies in the block's.
    pub fn within(&self, span: &Span) -> Ingest {
        let start = self.offset_of(&span.start);
        let end = self.offset_of(&span.end);
        Ingest { span: span.clone(), versions: self.versions.slice(start..end.max(start)), ..*self }
    }
    /// Where the first version of a key at or above `key` begins; what does not decode counts as above.
    fn offset_of(&self, key: &[u8]) -> usize {
        let mut writes = WriteIter::new(&self.versions);
        loop {
            let at = self.versions.len() - writes.rest_len();
            match writes.next() {
                Some(Ok(write)) if user_key(write.key) < key => {}
                _ => return at,
            }
        }
    }
    /// Checks a block that came over a wire: versions only, ascending, in its span, all at `at`. Says how many there are.
    ///
    /// # Errors
    /// `DecodeError` names what is wrong.
    pub fn check(&self, at: Timestamp) -> Result<usize, DecodeError> {
        let form = |what| DecodeError::Form { what };
        let (mut last, mut count): (&[u8], usize) = (&[], 0);
        for write in WriteIter::new(&self.versions) {
            let write = write?;
            let (key, ts) = mvcc::split_version_key(write.key)?;
            if write.keyspace != Keyspace::Versions || write.value.is_none_or(<[u8]>::is_empty) || ts != at {
                return Err(form("a write of a block that is no version at the block's timestamp"));
            }
            if key <= last || !self.span.contains(key) {
                return Err(form("a key of a block that does not ascend or leaves its span"));
            }
            (last, count) = (key, count + 1);
        }
        Ok(count)
    }
}

/// The next version of a block in a merge. Heads are ordered by their keys.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Head<'a> {
    key: &'a [u8],
    flat: &'a [u8],
    rest: &'a [u8],
}

impl<'a> Head<'a> {
    fn of(versions: &'a [u8]) -> Option<Head<'a>> {
        let mut writes = WriteIter::new(versions);
        let key = user_key(writes.next()?.expect("this process has made the block").key);
        let (flat, rest) = versions.split_at(versions.len() - writes.rest_len());
        Some(Head { key, flat, rest })
    }
}

/// Merges overlapping blocks of one domicile and timestamp into ascending ones of about `block_bytes`.
///
/// A key that comes again begins a new block, so its range sees both claims.
///
/// # Panics
/// A block was not made by [`Ingest::new`].
pub fn merge(blocks: &[Ingest], block_bytes: usize) -> impl Iterator<Item = Ingest> + Send {
    let mut heads: BinaryHeap<_> =
        blocks.iter().filter_map(|block| Head::of(&block.versions)).map(Reverse).collect();
    let is_uncontested = blocks.iter().all(|block| block.is_uncontested);

    std::iter::from_fn(move || {
        let first = heads.peek()?.0.key;
        let (mut versions, mut last) = (Vec::new(), None);
        while versions.len() < block_bytes
            && let Some(mut head) = heads.peek_mut()
            && last.replace(head.0.key) != Some(head.0.key)
        {
            versions.extend_from_slice(head.0.flat);
            match Head::of(head.0.rest) {
                Some(next) => head.0 = next,
                None => _ = PeekMut::pop(head),
            }
        }

        let span = Span::new(Key::copy_from_slice(first), key::next(last?));
        Some(Ingest { span, versions: versions.into(), is_uncontested })
    })
}

/// A version's key without its timestamp.
fn user_key(version: &[u8]) -> &[u8] {
    &version[..version.len().saturating_sub(Timestamp::ENCODED_LEN)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(keys: &[&'static str]) -> Ingest {
        let rows: Vec<(Key, Bytes)> =
            keys.iter().map(|k| (Key::from_static(k.as_bytes()), Bytes::from_static(b"v"))).collect();
        Ingest::new(rows.iter().map(|(k, v)| (k, v)), Timestamp::new(7, 1)).unwrap()
    }

    #[test]
    fn a_merge_sorts_all_keys_and_parts_equal_ones() {
        let blocks = [block(&["a", "c", "e"]), block(&["b", "c"]), block(&["d"])];
        let merged = |bytes| merge(&blocks, bytes).collect::<Vec<_>>();

        assert_eq!(merged(1 << 20), [block(&["a", "b", "c"]), block(&["c", "d", "e"])]);
        assert_eq!(merged(1), ["a", "b", "c", "c", "d", "e"].map(|key| block(&[key])));
        assert_eq!(blocks[1].rows().map(|(key, _)| key).collect::<Vec<_>>(), [b"b", b"c"]);
    }

    #[test]
    fn a_block_is_cut_at_a_border_without_losing_a_version() {
        let whole = block(&["b", "d", "m", "x"]);
        let at = Timestamp::new(7, 1);
        assert_eq!(whole.check(at), Ok(4));
        let left = whole.within(&Span::new("b", "m"));
        let right = whole.within(&Span::new("m", whole.span.end.clone()));
        assert_eq!((left.check(at), right.check(at)), (Ok(2), Ok(2)));
        assert_eq!([left.versions, right.versions].concat(), whole.versions);
        assert_eq!(whole.within(&Span::new("e", "f")).check(at), Ok(0));
    }

    #[test]
    fn a_malformed_block_is_refused() {
        let good = block(&["b", "d"]);
        assert!(good.check(Timestamp::new(8, 0)).is_err(), "of another time");
        let torn = Ingest { versions: good.versions.slice(..good.versions.len() - 1), ..good.clone() };
        assert!(torn.check(Timestamp::new(7, 1)).is_err());
        let twice =
            Ingest { versions: [&good.versions[..], &good.versions[..]].concat().into(), ..good.clone() };
        assert!(twice.check(Timestamp::new(7, 1)).is_err());
        let outside = Ingest { span: Span::new("b", "c"), ..good };
        assert!(outside.check(Timestamp::new(7, 1)).is_err());
    }
}
