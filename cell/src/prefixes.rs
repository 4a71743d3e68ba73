//! Guards the rule that no key of an index is a prefix of another (`kv::key`), and names its one exception.
//!
//! A deferrable index of releases 0.6 to 0.8 has a *distinct key* beside each unique key: the unique key, followed by the row's primary
//! key. It exists until it is rebuilt. Every committed version of a distinct key is a deletion, and sorts before the versions of its
//! unique key although the key itself sorts behind:
//!
//! ```text
//! K 01 <primary key> <!ts>     deletion of the distinct key
//! K <!ts>                      version of the unique key
//! ```
//! Readers step over these deletions. A block with any other prefix is refused before it is proposed. Apply refuses none, because it
//! must take whatever an older release has logged.

use kv::{KvError, block::Block, key};

/// The first byte of a primary key's column: ascending, and descending.
const COLUMN_TAGS: [u8; 2] = [0x01, 0xFE];

/// Whether `key` has the shape of a distinct key of `unique`.
#[inline]
pub fn is_distinct_key(key: &[u8], unique: &[u8]) -> bool {
    key.get(unique.len()).is_some_and(|tag| COLUMN_TAGS.contains(tag))
        && key.starts_with(unique)
        && key::split_prefix(unique)
            .is_ok_and(|(_, table, _, columns)| table >= key::TABLE_FIRST_USER && !columns.is_empty())
}

/// Each key but the first, with the one before it. Where any of some sorted keys is a prefix of another, it is of the next one.
fn neighbours<'k>(keys: impl Iterator<Item = &'k [u8]>) -> impl Iterator<Item = (&'k [u8], &'k [u8])> {
    let mut last = None;
    keys.filter_map(move |key| {
        runtime::background::step();
        Some((key, last.replace(key)?))
    })
}

/// Whether the versions of a block ascend as they are stored, so that it may become a table.
pub fn ascends_as_stored(block: &Block) -> bool {
    neighbours(block.iter().map(|(key, _)| key)).all(|(key, before)| key > before && !key.starts_with(before))
}

/// Checks the sorted keys of a block that came over a wire.
///
/// # Errors
/// `InvalidRequest`: a key is a prefix of another, which is not its distinct key.
pub fn refuse<'k>(keys: impl Iterator<Item = &'k [u8]>) -> Result<(), KvError> {
    let mut extensions =
        neighbours(keys).filter(|(key, before)| key.len() > before.len() && key.starts_with(before));
    match extensions.find(|(key, before)| !is_distinct_key(key, before)) {
        None => Ok(()),
        Some((key, before)) => Err(KvError::invalid(format!(
            "key {} of a block is a prefix of key {}",
            key::Redacted(before),
            key::Redacted(key)
        ))),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use kv::{DomicileId, Key, Timestamp, block::BlockBuilder};

    pub fn unique(n: u8) -> Key {
        [key::index_prefix(DomicileId(16), 100, 2), vec![0x01, 0x80, 0, 0, n]].concat().into()
    }

    pub fn distinct(n: u8, row: u8) -> Key {
        [&unique(n)[..], &[0x01, 0x80, 0, 0, row][..]].concat().into()
    }

    /// What the commit of a row leaves in a deferrable index of 0.8.
    pub fn settled(n: u8, value: &[u8], at: u64) -> Block {
        let mut block = BlockBuilder::default();
        block.push(&unique(n), Some(value));
        block.push(&distinct(n, n), None);
        block.finish(Timestamp::new(at, 0))
    }

    #[test]
    fn only_a_distinct_key_may_extend_another() {
        let verdict = |keys: &[Key]| refuse(keys.iter().map(|key| &key[..]));
        assert!(verdict(&[unique(1), unique(1), distinct(1, 7), distinct(1, 8), unique(2)]).is_ok());
        assert!(!ascends_as_stored(&settled(1, b"row", 5)));

        let of_system = key::system_row(key::TABLE_CELL, 1);
        for (short, tail) in [(unique(1), 0x00), (unique(1), 0xE7), (of_system, 0x01)] {
            let long = Key::from([&short[..], &[tail][..]].concat());
            assert!(verdict(&[short, long]).unwrap_err().to_string().contains("is a prefix of"));
        }
    }
}
