//! Reads a store through the writes that it has yet to get.

use super::layer::Layer;
use crate::{
    merge,
    seam::{Cursor, Pair, Pairs, StateReader, StoreError, block_ends},
};
use bytes::Bytes;
use kv::command::Keyspace;
use std::sync::Arc;

/// The buffered writes of one moment. A reader must take them before it looks at the store.
#[derive(Clone, Default)]
pub(super) struct Layers {
    /// Takes new writes.
    pub open: Arc<Layer>,
    /// Older writes, which are on their way into the store.
    pub sealed: Arc<Layer>,
}

impl Layers {
    pub fn get(
        &self,
        store: &dyn StateReader,
        keyspace: Keyspace,
        key: &[u8],
    ) -> Result<Option<Bytes>, StoreError> {
        let buffered = self.open.get(keyspace, key).or_else(|| self.sealed.get(keyspace, key));
        buffered.map_or_else(|| store.get(keyspace, key), Ok)
    }

    pub fn range<'a>(
        &self,
        store: &'a dyn StateReader,
        keyspace: Keyspace,
        (start, end): (&[u8], &[u8]),
        reverse: bool,
    ) -> Pairs<'a> {
        let mut rows = store.range(keyspace, start, end, reverse);
        for layer in [&self.sealed, &self.open] {
            if layer.touches(keyspace, start, end) {
                rows = merge::overlay(rows, layer.range(keyspace, (start, end), reverse), reverse);
            }
        }
        rows
    }

    pub fn cursor<'a>(
        &self,
        store: &'a dyn StateReader,
        start: &[u8],
        end: &[u8],
        reverse: bool,
    ) -> Cursor<'a> {
        let mut rows = store.cursor(start, end, reverse);
        for layer in [&self.sealed, &self.open] {
            if layer.touches(Keyspace::Versions, start, end) {
                let writes = layer.range(Keyspace::Versions, (start, end), reverse);
                rows = merge::overlay_cursor(rows, writes, reverse);
            }
        }
        rows
    }

    /// See `StateStore::block_boundaries`.
    pub fn block_boundaries(&self, keyspace: Keyspace, span: &kv::Span) -> Vec<kv::Key> {
        let (start, end) = (&span.start[..], &span.end[..]);
        let mut ends_block = block_ends();
        [&self.sealed, &self.open]
            .into_iter()
            .filter(|layer| layer.touches(keyspace, start, end))
            .flat_map(|layer| layer.range(keyspace, (start, end), false))
            .filter_map(|(key, value)| ends_block(key.len() + value?.len()).then_some(key))
            .collect()
    }

    pub fn first(
        &self,
        store: &dyn StateReader,
        keyspace: Keyspace,
        (start, end): (&[u8], &[u8]),
    ) -> Result<Option<Pair>, StoreError> {
        if self.open.touches(keyspace, start, end) || self.sealed.touches(keyspace, start, end) {
            return self.range(store, keyspace, (start, end), false).next().transpose();
        }
        store.first(keyspace, start, end)
    }
}

pub(super) struct Snapshot {
    pub layers: Layers,
    pub store: Box<dyn StateReader>,
}

impl StateReader for Snapshot {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.layers.get(&*self.store, keyspace, key)
    }

    fn cursor<'a>(&'a self, start: &[u8], end: &[u8], reverse: bool) -> Cursor<'a> {
        self.layers.cursor(&*self.store, start, end, reverse)
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        self.layers.range(&*self.store, keyspace, (start, end), reverse)
    }
}
