//! Versions, packed: the content of a data file's blocks, and of what a merge holds in memory.
//!
//! ```text
//! entry = key length (varint)  value length + 1 (varint; 0 is a deletion)  timestamp (12 bytes)  key  value
//! ```
//! Keys are whole, so a reader copies nothing. Compression removes what neighbours have in common.

use crate::error::Flaw;
use kv::Timestamp;
use prost::encoding::{decode_varint, encode_varint};

#[derive(Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub key: &'a [u8],
    pub at: Timestamp,
    pub value: Option<&'a [u8]>,
}

impl<'a> Entry<'a> {
    pub(crate) fn append_to(&self, out: &mut Vec<u8>) {
        encode_varint(self.key.len() as u64, out);
        encode_varint(self.value.map_or(0, |value| value.len() as u64 + 1), out);
        out.extend_from_slice(&self.at.encode());
        out.extend_from_slice(self.key);
        out.extend_from_slice(self.value.unwrap_or_default());
    }

    /// Takes the first entry off `rest`. `None` at its end.
    pub(crate) fn take(rest: &mut &'a [u8]) -> Result<Option<Entry<'a>>, Flaw> {
        if rest.is_empty() {
            return Ok(None);
        }
        let (entry, after) = Entry::split(rest).ok_or(Flaw::Damaged("an entry is torn"))?;
        *rest = after;
        Ok(Some(entry))
    }

    fn split(mut rest: &'a [u8]) -> Option<(Entry<'a>, &'a [u8])> {
        let key_bytes = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
        let value_bytes = usize::try_from(decode_varint(&mut rest).ok()?).ok()?.checked_sub(1);
        let (at, rest) = rest.split_at_checked(Timestamp::ENCODED_LEN)?;
        let (key, rest) = rest.split_at_checked(key_bytes)?;
        let (value, rest) = rest.split_at_checked(value_bytes.unwrap_or(0))?;
        Some((Entry { key, at: Timestamp::decode(at).ok()?, value: value_bytes.map(|_| value) }, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::{Entropy, SeededEntropy};

    #[test]
    fn an_empty_value_is_no_deletion() {
        for value in [None, Some(&b""[..]), Some(&[7; 300][..])] {
            let mut packed = Vec::new();
            Entry { key: b"key", at: Timestamp::new(5, 1), value }.append_to(&mut packed);

            let mut rest = &packed[..];
            let entry = Entry::take(&mut rest).unwrap().unwrap();
            assert_eq!((entry.key, entry.at, entry.value), (&b"key"[..], Timestamp::new(5, 1), value));
            assert!(rest.is_empty() && Entry::take(&mut &packed[..packed.len() - 1]).is_err());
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

            let (mut rest, mut taken) = (&packed[..], 0);
            while let Ok(Some(entry)) = Entry::take(&mut rest) {
                taken += 2 + Timestamp::ENCODED_LEN + entry.key.len() + entry.value.map_or(0, <[u8]>::len);
            }
            assert!(taken + rest.len() <= packed.len());
        }
    }
}
