//! What the tests share: a bucket in memory, and a history of versions as the model.

use kv::changes::Version;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, key};
use layers::memory::MemoryBucket;
use layers::{Keys, LayerRef, LayerWriter, Repository, Result, Series, Sizes, Stack, Window};
use runtime::{Entropy, SeededEntropy};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

pub const DOMICILE: DomicileId = DomicileId(16);
pub const KEY: &str = "0123456789abcdef0123456789abcdef";
pub const TINY: Sizes =
    Sizes { block_bytes: 100, file_bytes: 3_000, layer_bytes: 9_000, page_bytes: 400, cache_bytes: 500 };

pub type Table = Vec<(Key, Bytes)>;

/// `LAYERS_SEEDS` asks for another number.
pub fn seeds(usual: u64) -> Range<u64> {
    0..std::env::var("LAYERS_SEEDS").map_or(usual, |count| count.parse().unwrap())
}

pub fn at(wall_ns: u64) -> Timestamp {
    Timestamp::new(wall_ns, 0)
}

pub fn row_key(number: u64) -> Key {
    [key::index_prefix(DOMICILE, 100, 1), number.to_be_bytes().to_vec()].concat().into()
}

pub fn rows_between(start: u64, end: u64) -> Span {
    Span::new(row_key(start), row_key(end))
}

pub fn whole() -> Span {
    key::index_span(DOMICILE, 100, 1)
}

pub fn version(number: u64, wall_ns: u64, value: Option<&str>) -> Version {
    let value = value.map(|value| Bytes::from(value.to_string()));
    Version { key: row_key(number), at: at(wall_ns), value, previous: None }
}

pub struct World {
    pub bucket: Arc<MemoryBucket>,
    pub entropy: Arc<SeededEntropy>,
    pub series: Series,
}

impl World {
    /// An empty `key_file` is none.
    pub fn new(seed: u64, key_file: &str) -> World {
        let bucket = Arc::new(MemoryBucket::new("s3://test", seed));
        World::on(bucket, Arc::new(SeededEntropy::new(seed)), key_file)
    }

    pub fn with_keys(&self, key_file: &str) -> World {
        World::on(self.bucket.clone(), self.entropy.clone(), key_file)
    }

    fn on(bucket: Arc<MemoryBucket>, entropy: Arc<SeededEntropy>, key_file: &str) -> World {
        let keys =
            if key_file.is_empty() { Keys::default() } else { Keys::parse("/keys", key_file).unwrap() };
        let repository = Repository { bucket: bucket.clone(), keys };
        let series = repository.series("shop", entropy.clone()).unwrap().with_sizes(TINY);
        World { bucket, entropy, series }
    }

    /// Up to `count` versions of `keys` keys, from 1 to `until` ns, the oldest first. A quarter are deletions.
    pub fn history(&self, count: u64, keys: u64, until: u64) -> Vec<Version> {
        let below = |bound| self.entropy.below(bound);
        let mut versions = BTreeMap::new();
        for _ in 0..count {
            let (number, wall_ns) = (below(keys), 1 + below(until));
            let value = format!("marker {number} {wall_ns};").repeat(below(4) as usize);
            versions
                .insert((wall_ns, number), version(number, wall_ns, (below(4) > 0).then_some(&value[..])));
        }
        versions.into_values().collect()
    }

    /// Writes what `Changes` would answer for a span and a window, in a random order.
    pub async fn layer(&self, history: &[Version], span: Span, window: Window) -> Result<LayerRef> {
        let mut versions = history.to_vec();
        versions.retain(|version| span.contains(&version.key) && window.contains(version.at));
        if !window.has_history {
            let newest: BTreeMap<Key, Version> = versions.into_iter().map(|v| (v.key.clone(), v)).collect();
            versions = newest.into_values().filter(|v| v.value.is_some() || !window.is_copy()).collect();
        }
        if self.entropy.below(2) == 0 {
            versions.sort_by_cached_key(|_| self.entropy.below(1_000));
        }

        let mut writer = LayerWriter::new(&self.series, DOMICILE, window);
        for page in versions.chunks(17) {
            writer.push(page.to_vec()).await?;
        }
        writer.cover(span);
        writer.finish().await
    }

    pub async fn restore(&self, layers: &[LayerRef], spans: &[Span], moment: u64) -> Result<Table> {
        let mut rows = Stack::load(&self.series, layers).await?.rows(spans.to_vec(), at(moment));
        let mut table = Table::new();
        while let Some(page) = rows.next().await? {
            let bytes: usize = page.rows.iter().map(|(key, value)| key.len() + value.len()).sum();
            assert!(bytes <= TINY.page_bytes * 3 / 2 || page.rows.len() == 1, "a page has {bytes} bytes");
            assert!(page.rows.iter().all(|(key, _)| *key < page.end));
            table.extend(page.rows);
        }
        Ok(table)
    }
}

/// The rows that a history leaves in `spans` at a moment.
pub fn scan(history: &[Version], spans: &[Span], moment: u64) -> Table {
    let mut newest = BTreeMap::new();
    for version in history {
        if version.at <= at(moment) && spans.iter().any(|span| span.contains(&version.key)) {
            newest.insert(version.key.clone(), version.value.clone());
        }
    }
    newest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}
