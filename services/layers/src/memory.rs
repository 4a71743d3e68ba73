//! Buckets in memory that fail on request, for tests and the simulator. The same seed gives the same faults.

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::keys::Keys;
use crate::location::Location;
use crate::repository::{Connector, Repository};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use kv::Bytes;
use parking_lot::{Mutex, MutexGuard};
use runtime::{Entropy, SeededEntropy};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    /// Each request waits for up to so long.
    pub delay_max: Duration,
    /// Of a hundred requests, so many fail without effect. At 100 the bucket is away.
    pub failures_percent: u64,
    /// Of a hundred writes and deletions, so many take effect and fail all the same.
    pub lost_replies_percent: u64,
    /// The bucket is full at this size.
    pub bytes_max: Option<usize>,
}

pub struct MemoryBucket {
    url: String,
    objects: Mutex<BTreeMap<String, Bytes>>,
    faults: Mutex<Faults>,
    entropy: SeededEntropy,
}

impl MemoryBucket {
    pub fn new(url: &str, seed: u64) -> MemoryBucket {
        let entropy = SeededEntropy::new(seed);
        MemoryBucket { url: url.to_string(), objects: Mutex::default(), faults: Mutex::default(), entropy }
    }

    pub fn set_faults(&self, faults: Faults) {
        *self.faults.lock() = faults;
    }

    /// The objects by path, to search, damage or lose them.
    pub fn objects(&self) -> MutexGuard<'_, BTreeMap<String, Bytes>> {
        self.objects.lock()
    }

    async fn arrive(&self, path: &str) -> Result<Faults> {
        let faults = *self.faults.lock();
        if !faults.delay_max.is_zero() {
            let delay_ns = self.entropy.below(faults.delay_max.as_nanos() as u64);
            tokio::time::sleep(Duration::from_nanos(delay_ns)).await;
        }
        self.fail(faults.failures_percent, path, "the request was lost")?;
        Ok(faults)
    }

    fn fail(&self, percent: u64, path: &str, cause: &str) -> Result<()> {
        if self.entropy.below(100) < percent {
            return Err(Error::Unavailable { url: self.url(path), cause: cause.to_string() });
        }
        Ok(())
    }

    fn store(
        &self,
        objects: &mut BTreeMap<String, Bytes>,
        path: &str,
        bytes: Bytes,
        faults: Faults,
    ) -> Result<()> {
        if faults
            .bytes_max
            .is_some_and(|max| objects.values().map(Bytes::len).sum::<usize>() + bytes.len() > max)
        {
            return Err(Error::Refused { url: self.url(path), cause: "the bucket is full".to_string() });
        }
        objects.insert(path.to_string(), bytes);
        self.fail(faults.lost_replies_percent, path, "the reply was lost")
    }
}

impl Bucket for MemoryBucket {
    fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.url)
    }

    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let faults = self.arrive(path).await?;
            self.store(&mut self.objects(), path, bytes, faults)
        })
    }

    fn create<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            let faults = self.arrive(path).await?;
            let mut objects = self.objects();
            if objects.contains_key(path) {
                return Ok(false);
            }
            self.store(&mut objects, path, bytes, faults).map(|()| true)
        })
    }

    fn get<'a>(&'a self, path: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            self.arrive(path).await?;
            let object =
                self.objects().get(path).cloned().ok_or_else(|| Error::Missing { url: self.url(path) })?;
            let Range { start, end } = range.unwrap_or(0..u64::MAX);
            let length = object.len() as u64;
            Ok(object.slice(start.min(length) as usize..end.min(length) as usize))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxStream<'a, Result<String>> {
        let listing = async move {
            if let Err(error) = self.arrive(folder).await {
                return stream::iter(vec![Err(error)]);
            }
            let (prefix, objects) = (format!("{folder}/"), self.objects());
            let below = objects.keys().filter_map(|path| path.strip_prefix(&prefix));
            stream::iter(below.map(|file| Ok(file.to_string())).collect::<Vec<_>>())
        };
        stream::once(listing).flatten().boxed()
    }

    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>>> {
        Box::pin(async move {
            self.arrive("").await?;
            let objects = self.objects();
            let tops: BTreeSet<&str> =
                objects.keys().filter_map(|path| Some(path.split_once('/')?.0)).collect();
            Ok(tops.into_iter().map(str::to_string).collect())
        })
    }

    fn delete<'a>(&'a self, paths: &'a [String]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            for path in paths {
                let faults = self.arrive(path).await?;
                self.objects().remove(path);
                self.fail(faults.lost_replies_percent, path, "the reply was lost")?;
            }
            Ok(())
        })
    }
}

/// Gives each URL a bucket of its own.
#[derive(Default)]
pub struct MemoryBuckets {
    seed: u64,
    buckets: Mutex<BTreeMap<String, Arc<MemoryBucket>>>,
}

impl MemoryBuckets {
    pub fn new(seed: u64) -> MemoryBuckets {
        MemoryBuckets { seed, ..MemoryBuckets::default() }
    }

    /// `url` has no slash at its end.
    pub fn bucket(&self, url: &str) -> Arc<MemoryBucket> {
        let mut buckets = self.buckets.lock();
        let seed = self.seed.wrapping_add(buckets.len() as u64);
        buckets.entry(url.to_string()).or_insert_with(|| Arc::new(MemoryBucket::new(url, seed))).clone()
    }
}

impl Connector for MemoryBuckets {
    fn open<'a>(&'a self, location: &'a Location) -> BoxFuture<'a, Result<Repository>> {
        Box::pin(async move {
            if let Some(path) = location.key_file.as_deref() {
                let problem = "there is no such file".to_string();
                return Err(Error::BadSecret { path: path.to_string(), problem });
            }
            Ok(Repository { bucket: self.bucket(&location.url), keys: Keys::default() })
        })
    }
}
