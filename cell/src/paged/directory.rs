//! Finds the pages that may hold a key. They lie in layers, within each of which no two overlap.

use super::page::{PAGES, Page};
use crate::seam::{StateReader, StoreError};
use kv::{Key, command::Keyspace, intent_page::IntentPage};
use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::Arc,
};

/// A look-up asks each layer. Keys in random order need a layer for each flush, and become single rows after so many.
pub(super) const LAYERS_MAX: usize = 64;
/// About 4 GiB of intents and 50 MiB of memory; further ones become single rows.
const PAGES_MAX: usize = 1 << 18;

/// Pages by their last key.
#[derive(Clone, Default)]
pub(super) struct Layer(BTreeMap<Key, Arc<Page>>);

impl Layer {
    /// The first page that ends at or behind `key`.
    pub fn reaching(&self, key: &[u8]) -> Option<&Arc<Page>> {
        self.0.range::<[u8], _>((Included(key), Unbounded)).next().map(|(_, page)| page)
    }

    /// The pages that meet `span`, ascending.
    pub fn meeting(&self, span: &kv::Span) -> impl Iterator<Item = &Arc<Page>> {
        self.0.range(span.start.clone()..).map(|(_, page)| page).take_while(|page| page.first < span.end)
    }

    /// The last page that begins before `key`.
    pub fn before(&self, key: &[u8]) -> Option<&Arc<Page>> {
        let wholly = || self.0.range::<[u8], _>((Unbounded, Excluded(key))).next_back().map(|(_, page)| page);
        self.reaching(key).filter(|page| page.first < key).or_else(wholly)
    }
}

/// No layer is empty.
#[derive(Clone, Default)]
pub(super) struct Directory {
    pub layers: Vec<Arc<Layer>>,
    next_id: u64,
}

impl Directory {
    pub fn load(reader: &dyn StateReader) -> Result<Directory, StoreError> {
        let mut directory = Directory::default();
        for pair in reader.range(Keyspace::Locks, PAGES, &[], false) {
            let (row, value) = pair?;
            let Some(id) = Page::id_of(&row) else { continue };
            let page =
                IntentPage::parse(&crate::compress::expand(&value)?).and_then(|page| Page::new(id, page));
            let page = page.ok_or_else(|| StoreError::Corrupt(format!("page {id} of intents")))?;
            directory.insert(directory.layer_for(&page), Arc::new(page));
        }
        Ok(directory)
    }

    pub fn is_empty(&self) -> bool {
        self.layers.is_empty()
    }

    pub fn candidates(&self, key: &[u8]) -> impl Iterator<Item = &Arc<Page>> {
        let reaching = self.layers.iter().filter_map(move |layer| layer.reaching(key));
        reaching.filter(move |page| page.first <= key && page.may_have(key))
    }

    /// See `StateReader::paged_bytes`.
    pub fn bytes_in(&self, span: &kv::Span) -> u64 {
        self.layers.iter().flat_map(|layer| layer.meeting(span)).map(|page| page.record_bytes).sum()
    }

    /// The last key of each page that meets `span`.
    pub fn last_keys(&self, span: &kv::Span) -> Vec<Key> {
        self.layers.iter().flat_map(|layer| layer.meeting(span)).map(|page| page.last.clone()).collect()
    }

    /// Whether a page of another transaction than `own` meets `span`.
    pub fn has_others(&self, span: &kv::Span, own: kv::TxnId) -> bool {
        self.layers.iter().flat_map(|layer| layer.meeting(span)).any(|page| page.txn != Some(own))
    }

    /// Gives the page an id and a place; `None` at the bounds.
    pub fn add(&mut self, mut page: Page) -> Option<Arc<Page>> {
        let layer = self.layer_for(&page);
        if layer >= LAYERS_MAX || self.layers.iter().map(|layer| layer.0.len()).sum::<usize>() >= PAGES_MAX {
            return None;
        }

        page.id = self.next_id;
        let page = Arc::new(page);
        self.insert(layer, page.clone());
        Some(page)
    }

    fn layer_for(&self, page: &Page) -> usize {
        let overlaps =
            |layer: &&Arc<Layer>| layer.reaching(&page.first).is_some_and(|next| next.first <= page.last);
        self.layers.iter().take_while(overlaps).count()
    }

    fn insert(&mut self, layer: usize, page: Arc<Page>) {
        if layer == self.layers.len() {
            self.layers.push(Arc::default());
        }
        self.next_id = page.id + 1;
        Arc::make_mut(&mut self.layers[layer]).0.insert(page.last.clone(), page);
    }

    pub fn remove(&mut self, page: &Page) {
        self.layers.retain_mut(|layer| {
            if layer.0.get(&page.last).is_some_and(|there| there.id == page.id) {
                Arc::make_mut(layer).0.remove(&page.last);
            }
            !layer.0.is_empty()
        });
    }
}
