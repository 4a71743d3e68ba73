//! Versions of ascending keys at one timestamp, packed: the form in which many rows travel through requests, log and store.
//!
//! ```text
//! entries = entry*     entry = key length (varint), version length (varint), key, version (`mvcc`)
//! ```
//! A store may keep a block apart from its other writes, so a key must never get two different values at one timestamp.

use crate::{
    Bytes, DecodeError, KEY_BYTES_MAX, Span, Timestamp,
    command::{Keyspace, WriteBatch},
    mvcc,
};
use prost::encoding::{decode_varint, encode_varint};

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Block {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(bytes = "bytes", tag = "2")]
    pub entries: Bytes,
}

impl Block {
    /// Each key with its encoded version. It ends early where [`Block::check`] would find a torn entry.
    pub fn iter(&self) -> Entries<'_> {
        Entries(&self.entries)
    }

    /// Checks that the entries are whole, ascend and lie in `span`, and calls `step` for each. Returns their number.
    ///
    /// # Errors
    /// `DecodeError` names what is wrong.
    pub fn check(&self, span: &Span, step: impl Fn()) -> Result<usize, DecodeError> {
        let form = |what| Err(DecodeError::Form { what });
        let (mut entries, mut last, mut count) = (self.iter(), &[][..], 0);
        for (key, version) in &mut entries {
            mvcc::is_tombstone(version)?;
            if key <= last || key.len() > KEY_BYTES_MAX {
                return form("a key of a block that does not ascend or is too long");
            }
            (last, count) = (key, count + 1);
            step();
        }

        if !entries.0.is_empty() {
            return form("a torn entry of a block");
        }
        if self.iter().next().is_some_and(|(first, _)| !span.contains(first) || !span.contains(last)) {
            return form("a key of a block that leaves its span");
        }
        Ok(count)
    }

    /// The entries with `start <= key < end`, without a copy.
    pub fn within(&self, start: &[u8], end: &[u8]) -> Block {
        let mut entries = self.iter();
        let [start, end] = [start, end].map(|border| {
            let mut ahead = entries.clone();
            while ahead.next().is_some_and(|(key, _)| key < border) {
                entries = ahead.clone();
            }
            self.entries.len() - entries.0.len()
        });
        Block { at: self.at, entries: self.entries.slice(start..end) }
    }

    /// The same versions as single writes.
    pub fn to_batch(&self) -> WriteBatch {
        let (mut batch, mut stored_key) = (WriteBatch::default(), Vec::new());
        let suffix = mvcc::version_key(&[], self.at);
        for (key, version) in self.iter() {
            stored_key.clear();
            stored_key.extend_from_slice(key);
            stored_key.extend_from_slice(&suffix);
            batch.put(Keyspace::Versions, &stored_key, version);
        }
        batch
    }

    /// Bytes that a range gains by it. Calls `step` for each entry.
    pub fn stored_bytes(&self, step: impl Fn()) -> usize {
        let entries = self.iter().inspect(|_| step());
        entries.map(|(key, version)| key.len() + Timestamp::ENCODED_LEN + version.len()).sum()
    }
}

/// The entries that have not been read yet.
#[derive(Clone)]
pub struct Entries<'a>(pub(crate) &'a [u8]);

impl<'a> Iterator for Entries<'a> {
    type Item = (&'a [u8], &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let (key_len, version_len, rest) = match self.0 {
            [] => return None,
            [key @ ..0x80, version @ ..0x80, rest @ ..] => (usize::from(*key), usize::from(*version), rest),
            mut rest => {
                (decode_varint(&mut rest).ok()? as usize, decode_varint(&mut rest).ok()? as usize, rest)
            }
        };

        let (key, rest) = rest.split_at_checked(key_len)?;
        let (version, rest) = rest.split_at_checked(version_len)?;
        self.0 = rest;
        Some((key, version))
    }
}

/// Packs entries. The caller gives them in the order of their keys.
#[derive(Debug, Default)]
pub struct BlockBuilder(pub(crate) Vec<u8>);

impl BlockBuilder {
    pub fn with_capacity(bytes: usize) -> BlockBuilder {
        BlockBuilder(Vec::with_capacity(bytes))
    }

    /// `None` is a deletion.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.begin_entry(key, 1 + value.map_or(0, <[u8]>::len));
        self.0.push(if value.is_some() { mvcc::TAG_VALUE } else { mvcc::TAG_TOMBSTONE });
        self.0.extend_from_slice(value.unwrap_or_default());
    }

    /// `version` is encoded already.
    pub fn push_version(&mut self, key: &[u8], version: &[u8]) {
        self.begin_entry(key, version.len());
        self.0.extend_from_slice(version);
    }

    fn begin_entry(&mut self, key: &[u8], version_len: usize) {
        encode_varint(key.len() as u64, &mut self.0);
        encode_varint(version_len as u64, &mut self.0);
        self.0.extend_from_slice(key);
    }

    pub fn bytes(&self) -> usize {
        self.0.len()
    }

    pub fn finish(self, at: Timestamp) -> Block {
        Block { at, entries: self.0.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(keys: &[&str]) -> Block {
        let mut builder = BlockBuilder::default();
        keys.iter().for_each(|key| builder.push(key.as_bytes(), (*key != "d").then_some(&[7; 200][..])));
        builder.finish(Timestamp::new(7, 1))
    }

    #[test]
    fn a_block_is_cut_at_a_border_without_losing_a_version() {
        let whole = block(&["b", "d", "m", "x"]);
        assert_eq!(whole.check(&Span::new("b", "y"), || ()), Ok(4));
        assert_eq!(whole.within(b"a", b"m"), block(&["b", "d"]));
        assert_eq!(whole.within(b"m", b"z"), block(&["m", "x"]));
        assert_eq!(whole.within(b"e", b"f"), block(&[]));
    }

    #[test]
    fn a_malformed_block_is_refused() {
        let good = block(&["b", "c"]);
        let torn = Block { entries: good.entries.slice(..good.entries.len() - 1), ..good };
        for bad in [torn, block(&["c", "c"]), block(&["c", "b"]), block(&["a", "c"]), block(&["c", "y"])] {
            assert!(bad.check(&Span::new("b", "y"), || ()).is_err());
        }
    }
}
