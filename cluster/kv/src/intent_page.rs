//! Intents of one transaction at ascending keys, as one write to the keyspace of locks.
//!
//! ```text
//! key     the first key
//! value   0 (no lock record begins so), length u32 LE, a lock record without values, writes as in `write_block`
//! ```
//! A page means the same as one put of a lock record for each of its keys, none of which has a lock before. Readers of a store
//! never see a page.

use crate::{
    DecodeError, Span,
    command::{Keyspace, Write, WriteBatch},
    mvcc::LockRecord,
    transaction::SequenceRange,
    write_block::BlockWrite,
};
use prost::{
    Message,
    encoding::{WireType, encode_key, encode_varint, encoded_len_varint},
};

const PAGE_TAG: u8 = 0;
/// Field 250 with the value 1, which `LockRecord` skips.
const FROM_PAGE: [u8; 3] = [0xD0, 0x0F, 1];

/// Whether a stored lock record came in a page, so that every replica of its range knows release 0.5.
pub fn is_from_page(record: &[u8]) -> bool {
    record.starts_with(&FROM_PAGE)
}

/// The value of a page. `head` has no history.
pub fn encode(head: &LockRecord, writes: &[u8]) -> Vec<u8> {
    let head = head.encode_to_vec();
    [&[PAGE_TAG][..], &(head.len() as u32).to_le_bytes(), &head, writes].concat()
}

#[derive(Clone, Copy)]
pub struct IntentPage<'a> {
    head: &'a [u8],
    writes: &'a [u8],
}

/// One intent of a page.
#[derive(Clone, Copy)]
pub struct PagedIntent<'a> {
    pub key: &'a [u8],
    head: &'a [u8],
    writes: &'a [u8],
}

impl<'a> IntentPage<'a> {
    /// `None`: the value is no page.
    #[inline]
    pub fn parse(value: &'a [u8]) -> Option<IntentPage<'a>> {
        let (len, rest) = value.strip_prefix(&[PAGE_TAG])?.split_first_chunk()?;
        let (head, writes) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
        Some(IntentPage { head, writes })
    }

    /// The page that a write puts, if any.
    #[inline]
    pub fn of(write: &Write<'a>) -> Option<IntentPage<'a>> {
        IntentPage::parse(write.value.filter(|_| write.keyspace == Keyspace::Locks)?)
    }

    /// # Errors
    /// The page is corrupt.
    pub fn txn_id(&self) -> Result<crate::TxnId, DecodeError> {
        LockRecord::decode_from(self.head)?.txn_id()
    }

    /// Checks that the page names a transaction, and that its writes are whole, sorted and in `span`.
    ///
    /// # Errors
    /// `DecodeError` names what is wrong.
    pub fn check(&self, span: &Span) -> Result<(), DecodeError> {
        self.txn_id()?;
        crate::write_block::check(self.writes, span)
    }

    #[inline]
    pub fn intents(self) -> impl Iterator<Item = PagedIntent<'a>> {
        let (mut start, mut rest) = (self.writes, self.writes);
        let mut next = BlockWrite::take(&mut rest);
        std::iter::from_fn(move || {
            let key = next?.key;
            loop {
                let (writes, after) = start.split_at(start.len() - rest.len());
                next = BlockWrite::take(&mut rest);
                if next.is_none_or(|next| next.key != key) {
                    start = after;
                    return Some(PagedIntent { key, head: self.head, writes });
                }
            }
        })
    }

    /// Adds the single puts that the page stands for.
    pub fn expand(self, batch: &mut WriteBatch) {
        let mut record = Vec::new();
        for intent in self.intents() {
            record.clear();
            intent.encode_record(&mut record);
            batch.put(Keyspace::Locks, intent.key, &record);
        }
    }

    /// Bytes of the keys and values of those puts.
    pub fn expanded_bytes(self) -> usize {
        self.intents().map(|intent| intent.key.len() + intent.record_len()).sum()
    }
}

impl<'a> PagedIntent<'a> {
    /// The encoded lock record without values, which all intents of a page share.
    pub fn head(&self) -> &'a [u8] {
        self.head
    }

    /// The length of what `encode_record` appends.
    pub fn record_len(&self) -> usize {
        let field = |write| 1 + delimited_len(value_len(&write));
        FROM_PAGE.len() + self.head.len() + self.history().map(field).sum::<usize>()
    }

    /// The newest write that was not rolled back.
    pub fn last_write(&self, ignored: &[SequenceRange]) -> Option<BlockWrite<'a>> {
        self.history().filter(|write| !ignored.iter().any(|range| range.contains(write.sequence))).last()
    }

    fn history(mut self) -> impl Iterator<Item = BlockWrite<'a>> {
        std::iter::from_fn(move || BlockWrite::take(&mut self.writes))
    }

    /// Appends the encoded `LockRecord`.
    pub fn encode_record(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&FROM_PAGE);
        out.extend_from_slice(self.head);
        for write in self.history() {
            encode_key(5, WireType::LengthDelimited, out);
            encode_varint(value_len(&write) as u64, out);
            encode_key(1, WireType::Varint, out);
            encode_varint(write.sequence.into(), out);
            if let Some(value) = write.value() {
                encode_key(2, WireType::LengthDelimited, out);
                encode_varint(value.len() as u64, out);
                out.extend_from_slice(value);
            }
        }
    }
}

/// The length of a write's `IntentValue`.
fn value_len(write: &BlockWrite<'_>) -> usize {
    1 + encoded_len_varint(write.sequence.into())
        + write.value().map_or(0, |value| 1 + delimited_len(value.len()))
}

fn delimited_len(len: usize) -> usize {
    encoded_len_varint(len as u64) + len
}
