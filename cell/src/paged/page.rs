//! One page: what memory holds of it, and its two rows.

use crate::bloom::BloomFilter;
use crate::compress::{compress, expand};
use crate::seam::{StateReader, StoreError};
use kv::{
    Bytes, Key,
    command::{Keyspace, WriteBatch},
    intent_page::{IntentPage, PagedIntent},
};
use std::sync::OnceLock;

/// Above the keys of all domiciles.
pub(crate) const PAGES: &[u8] = &[0xFF; 4];
const CONTENT: u8 = 0;
const GONE: u8 = 1;

pub(super) struct Page {
    pub id: u64,
    pub txn: Option<kv::TxnId>,
    pub first: Key,
    pub last: Key,
    count: usize,
    /// What its intents add to the size of their range, before any is gone.
    pub record_bytes: u64,
    /// A Bloom filter, made when a key is first looked for.
    filter: OnceLock<BloomFilter>,
}

/// A page as the store has it.
pub(super) struct Content {
    value: Bytes,
    gone: Vec<u8>,
}

impl Page {
    /// `None`: it has no intent.
    pub fn new(id: u64, page: IntentPage<'_>) -> Option<Page> {
        let first = Key::copy_from_slice(page.intents().next()?.key);
        let (mut last, mut count, mut record_bytes) = (&first[..], 0, 0);
        for intent in page.intents() {
            (last, count) = (intent.key, count + 1);
            record_bytes += (intent.key.len() + intent.record_len()) as u64;
        }

        let last = Key::copy_from_slice(last);
        Some(Page { id, txn: page.txn_id().ok(), first, last, count, record_bytes, filter: OnceLock::new() })
    }

    /// The id of the page whose content lies at `row`.
    pub fn id_of(row: &[u8]) -> Option<u64> {
        Some(u64::from_be_bytes(row.strip_prefix(PAGES)?.strip_suffix(&[CONTENT])?.try_into().ok()?))
    }

    fn row(&self, which: u8) -> Vec<u8> {
        [PAGES, &self.id.to_be_bytes(), &[which]].concat()
    }

    pub fn put(&self, value: &[u8], batch: &mut WriteBatch) {
        batch.put(Keyspace::Locks, &self.row(CONTENT), &compress(value));
    }

    pub fn content(&self, value: Bytes) -> Content {
        Content { value, gone: vec![0; self.count.div_ceil(8)] }
    }

    /// `None`: it is not written yet, or gone.
    pub fn load(&self, reader: &(impl StateReader + ?Sized)) -> Result<Option<Content>, StoreError> {
        // In this order: a page that is removed between the two reads must not look untouched.
        let gone = reader.get(Keyspace::Locks, &self.row(GONE))?;
        let Some(value) = reader.get(Keyspace::Locks, &self.row(CONTENT))? else { return Ok(None) };

        let mut content = self.content(expand(&value)?);
        content.gone.iter_mut().zip(gone.unwrap_or_default()).for_each(|(bits, stored)| *bits = stored);
        Ok(Some(content))
    }

    pub fn is_spent(&self, content: &Content) -> bool {
        content.gone.iter().map(|bits| bits.count_ones() as usize).sum::<usize>() == self.count
    }

    /// Writes which intents are gone, or removes the page if all are.
    pub fn save(&self, content: &Content, batch: &mut WriteBatch) {
        if self.is_spent(content) {
            batch.delete(Keyspace::Locks, &self.row(CONTENT));
            batch.delete(Keyspace::Locks, &self.row(GONE));
        } else {
            batch.put(Keyspace::Locks, &self.row(GONE), &content.gone);
        }
    }

    /// Whether `key`, which lies between the first and the last, may be among the keys.
    pub fn may_have(&self, key: &[u8]) -> bool {
        self.filter.get().is_none_or(|filter| filter.may_contain(key))
    }

    pub fn make_filter(&self, content: &Content) {
        // Also of the keys that are gone: a snapshot shares the filter.
        self.filter.get_or_init(|| BloomFilter::new(self.count, content.all().map(|intent| intent.key)));
    }
}

impl Content {
    fn all(&self) -> impl Iterator<Item = PagedIntent<'_>> {
        IntentPage::parse(&self.value).into_iter().flat_map(IntentPage::intents)
    }

    pub fn bytes(&self) -> usize {
        self.value.len()
    }

    /// The intents that are still there, with their numbers.
    pub fn live(&self) -> impl Iterator<Item = (usize, PagedIntent<'_>)> {
        self.all().enumerate().filter(|(at, _)| self.gone[at / 8] & 1 << (at % 8) == 0)
    }

    pub fn remove(&mut self, at: usize) {
        self.gone[at / 8] |= 1 << (at % 8);
    }
}
