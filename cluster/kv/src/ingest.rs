//! The versions that `Request::Ingest` carries: a [`Block`], or for cells before 0.5 the same in the flat form of a write batch.

use crate::{
    Bytes, DecodeError, Key, Span, Timestamp, VALUE_BYTES_MAX,
    block::{Block, BlockBuilder},
    command::{Keyspace, WriteIter},
    key, mvcc,
    request::Ingest,
};

/// The most bytes of versions in one block, which is one command of the log. Writers end their blocks at a few MiB, so the largest
/// row always fits in. Cells before 0.11 take only 8 MiB.
pub const INGEST_BYTES_MAX: usize = VALUE_BYTES_MAX + (8 << 20);

impl Ingest {
    /// A block of `rows`, whose keys ascend, at `at`. `None` if there are none.
    pub fn new<'a>(rows: impl IntoIterator<Item = (&'a Key, &'a Bytes)>, at: Timestamp) -> Option<Ingest> {
        let mut builder = BlockBuilder::default();
        rows.into_iter().for_each(|(key, value)| builder.push(key, Some(value)));
        Ingest::of(builder.finish(at))
    }

    /// `None` if the block is empty.
    pub fn of(block: Block) -> Option<Ingest> {
        let span = Span::new(Key::copy_from_slice(block.iter().next()?.0), key::next(block.iter().last()?.0));
        Some(Ingest { span, block: Some(block), ..Default::default() })
    }

    /// The form that cells before 0.5 read.
    pub fn flattened(self) -> Ingest {
        let Some(block) = self.block else { return self };
        Ingest { versions: block.to_batch().into_bytes(), block: None, ..self }
    }

    pub fn bytes(&self) -> usize {
        self.versions.len() + self.block.as_ref().map_or(0, |block| block.entries.len())
    }

    /// The versions of either form, still to be checked.
    ///
    /// # Errors
    /// There is something else than versions at `at`.
    pub fn block_at(&self, at: Timestamp) -> Result<Block, DecodeError> {
        let foreign =
            DecodeError::Form { what: "a write of a block that is no version at the block's timestamp" };
        if let Some(block) = &self.block {
            return if block.at == at && self.versions.is_empty() { Ok(block.clone()) } else { Err(foreign) };
        }

        let mut builder = BlockBuilder::default();
        for write in WriteIter::new(&self.versions) {
            let write = write?;
            match (write.keyspace, mvcc::split_version_key(write.key)?, write.value) {
                (Keyspace::Versions, (key, ts), Some(version)) if ts == at => {
                    builder.push_version(key, version)
                }
                _ => return Err(foreign),
            }
        }
        Ok(builder.finish(at))
    }

    /// The versions of keys in `span`, which lies in the block's.
    pub fn within(&self, span: &Span) -> Ingest {
        if *span == self.span {
            return self.clone();
        }

        let (start, end) = (self.offset_of(&span.start), self.offset_of(&span.end));
        let block = self.block.as_ref().map(|block| block.within(&span.start, &span.end));
        Ingest { span: span.clone(), versions: self.versions.slice(start..end.max(start)), block, ..*self }
    }

    /// Where the first flat version of a key at or above `key` begins; what does not decode counts as above.
    fn offset_of(&self, key: &[u8]) -> usize {
        let mut writes = WriteIter::new(&self.versions);
        loop {
            let at = self.versions.len() - writes.rest_len();
            match writes.next() {
                Some(Ok(write)) if mvcc::split_version_key(write.key).is_ok_and(|(own, _)| own < key) => {}
                _ => return at,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: Timestamp = Timestamp { wall_ns: 7, ..Timestamp::ZERO };

    fn packed(keys: &[&'static str]) -> Ingest {
        let keys: Vec<Key> = keys.iter().map(|key| Key::from(*key)).collect();
        Ingest::new(keys.iter().zip(&keys), AT).unwrap()
    }

    #[test]
    fn both_forms_are_cut_at_a_border_without_losing_a_version() {
        let whole = packed(&["b", "d", "m", "x"]);
        for form in [whole.clone(), whole.flattened()] {
            assert_eq!(form.within(&Span::new("b", "m")).block_at(AT).ok(), packed(&["b", "d"]).block);
            assert_eq!(form.within(&Span::new("m", "y")).block_at(AT).ok(), packed(&["m", "x"]).block);
            assert_eq!(form.within(&Span::new("e", "f")).bytes(), 0);
        }
    }

    #[test]
    fn torn_versions_and_those_of_another_time_are_refused() {
        let flat = packed(&["b"]).flattened();
        assert!(packed(&["b"]).block_at(AT.next()).is_err() && flat.block_at(AT.next()).is_err());

        let torn = Ingest { versions: flat.versions.slice(..flat.versions.len() - 1), ..flat };
        assert!(torn.block_at(AT).is_err());
    }
}
