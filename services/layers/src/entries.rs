//! Versions, packed: the content of a data file's blocks, and of what a merge holds in memory.
//!
//! ```text
//! entry = key length (varint)  value length + 1 (varint; 0 is a deletion)  timestamp (12 bytes)  key  value
//! ```
//! Keys are whole, so a reader copies nothing. Compression removes what neighbours have in common.
//! An entry with an empty key holds a `patch`. Its key and its base are those of the last entry that has a key.

use crate::error::Flaw;
use crate::patch;
use kv::Timestamp;
use prost::encoding::{decode_varint, encode_varint};
use std::borrow::Cow;

#[derive(Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub key: &'a [u8],
    pub at: Timestamp,
    pub value: Option<&'a [u8]>,
    /// If set, `value` is a patch of this.
    pub base: Option<&'a [u8]>,
}

impl<'a> Entry<'a> {
    /// Appends the entry as it is stored, so a patch must follow its base.
    pub(crate) fn append_to(&self, out: &mut Vec<u8>) {
        encode_varint(self.stored_key().len() as u64, out);
        encode_varint(self.value.map_or(0, |value| value.len() as u64 + 1), out);
        out.extend_from_slice(&self.at.encode());
        out.extend_from_slice(self.stored_key());
        out.extend_from_slice(self.value.unwrap_or_default());
    }

    fn stored_key(&self) -> &'a [u8] {
        if self.base.is_some() { &[] } else { self.key }
    }

    /// About what it takes when packed.
    pub(crate) fn bytes(&self) -> usize {
        2 + Timestamp::ENCODED_LEN + self.stored_key().len() + self.value.map_or(0, <[u8]>::len)
    }

    /// Returns the value with its patch applied. `None`: the version is a deletion.
    pub(crate) fn whole_value(&self) -> Result<Option<Cow<'a, [u8]>>, Flaw> {
        match (self.base, self.value) {
            (Some(base), Some(patch)) => Ok(Some(Cow::Owned(patch::apply(base, patch)?))),
            (_, value) => Ok(value.map(Cow::Borrowed)),
        }
    }

    fn split(mut rest: &'a [u8]) -> Option<(Entry<'a>, &'a [u8])> {
        let key_bytes = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
        let value_bytes = usize::try_from(decode_varint(&mut rest).ok()?).ok()?.checked_sub(1);
        let (at, rest) = rest.split_at_checked(Timestamp::ENCODED_LEN)?;
        let (key, rest) = rest.split_at_checked(key_bytes)?;
        let (value, rest) = rest.split_at_checked(value_bytes.unwrap_or(0))?;
        let (at, value) = (Timestamp::decode(at).ok()?, value_bytes.map(|_| value));
        Some((Entry { key, at, value, base: None }, rest))
    }
}

/// Reads packed entries, and gives each patch its key and its base.
pub(crate) struct Entries<'a> {
    rest: &'a [u8],
    last_whole: Option<Entry<'a>>,
}

impl<'a> Entries<'a> {
    pub(crate) fn new(packed: &'a [u8]) -> Entries<'a> {
        Entries { rest: packed, last_whole: None }
    }

    pub(crate) fn unread_bytes(&self) -> usize {
        self.rest.len()
    }

    /// Returns the next entry, or `None` at the end.
    pub(crate) fn take(&mut self) -> Result<Option<Entry<'a>>, Flaw> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (entry, after) = Entry::split(self.rest).ok_or(Flaw::Damaged("an entry is torn"))?;
        self.rest = after;

        if !entry.key.is_empty() {
            self.last_whole = Some(entry);
            return Ok(Some(entry));
        }
        let whole = self.last_whole.filter(|whole| whole.value.is_some() && entry.value.is_some());
        let whole = whole.ok_or(Flaw::Damaged("a patch has no base"))?;
        Ok(Some(Entry { key: whole.key, base: whole.value, ..entry }))
    }
}

/// Returns all entries that this process has packed.
pub(crate) fn unpack(packed: &[u8]) -> Vec<Entry<'_>> {
    let mut entries = Entries::new(packed);
    std::iter::from_fn(|| entries.take().expect("they were packed here")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::{Entropy, SeededEntropy};

    #[test]
    fn an_empty_value_is_no_deletion() {
        for value in [None, Some(&b""[..]), Some(&[7; 300][..])] {
            let mut packed = Vec::new();
            Entry { key: b"key", at: Timestamp::new(5, 1), value, base: None }.append_to(&mut packed);

            let mut entries = Entries::new(&packed);
            let entry = entries.take().unwrap().unwrap();
            assert_eq!((entry.key, entry.at, entry.value), (&b"key"[..], Timestamp::new(5, 1), value));
            assert!(entries.unread_bytes() == 0 && Entries::new(&packed[..packed.len() - 1]).take().is_err());
        }
    }

    #[test]
    fn random_bytes_give_entries_within_them_or_an_error() {
        let entropy = SeededEntropy::new(1);
        for _ in 0..2_000 {
            let mut packed = vec![0; entropy.below(200) as usize];
            entropy.fill(&mut packed);
            let mask = [0x0f, 0xff][entropy.below(2) as usize];
            packed.iter_mut().for_each(|byte| *byte &= mask);

            let (mut entries, mut taken) = (Entries::new(&packed), 0);
            while let Ok(Some(entry)) = entries.take() {
                taken += entry.bytes();
                assert_eq!(entry.whole_value().is_err(), entry.base.is_some());
            }
            assert!(taken + entries.unread_bytes() <= packed.len());
        }
    }
}
