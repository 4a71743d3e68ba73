//! Splits and merges the ranges of the clients' rows, and probes whether a merge remembers the reads of its right half.

use super::clients::await_burst;
use crate::{
    cluster::Cluster,
    merges::{Crashes, Merger},
    sessions::{DOMICILES, Row},
};
use kv::{DomicileId, Key, key};
use rand::RngExt;
use txn::{Db, TxnOptions};

/// The tally's name for completed probes.
pub const PROBES: &str = "merges after a read of the future";
/// This table follows those of the sessions.
const PROBE_TABLE: key::TableId = 160;
/// The probe reads this far in the future, which is longer than a merge takes and shorter than a lease.
const AHEAD_NS: u64 = 700_000_000;
/// With this many split points among a domicile's rows, the next step is a merge.
const BORDERS_MAX: usize = 2;

pub struct Reshaper<'a> {
    pub cluster: &'a Cluster,
    pub db: Db,
}

impl Reshaper<'_> {
    /// Never returns. Any step may fail, because cells are down or replicas are moving.
    pub async fn work(&self) {
        loop {
            await_burst(self.cluster).await;
            futures::future::join_all(DOMICILES.map(|domicile| self.step(domicile))).await;
        }
    }

    async fn step(&self, domicile: DomicileId) {
        if self.cluster.draw(|rng| rng.random_ratio(1, 4)) {
            self.probe(domicile).await;
            return;
        }

        let ranges = self.cluster.newest_ranges();
        let is_border = |key: &Key| ranges.values().any(|range| range.span.start == *key);
        let keys = Row::all().filter(|row| row.0 == domicile).map(Row::key);
        let (borders, others): (Vec<Key>, Vec<Key>) = keys.partition(is_border);
        let draw = |keys: &[Key]| keys[self.cluster.draw(|rng| rng.random_range(0..keys.len()))].clone();

        if self.cluster.draw(|rng| rng.random_range(0..BORDERS_MAX)) < borders.len() {
            self.merger().merge_at(&draw(&borders), Crashes::Sometimes).await;
        } else {
            self.merger().split_at(draw(&others)).await;
        }
    }

    /// Reads a key in the future, merges its range into the left neighbour, and writes the key. The write must commit above the read.
    /// Returns `None` if a step fails.
    ///
    /// The merged lease starts above all reads of the present, so only a read of the future depends on the read summary. In production,
    /// a transaction that writes a GLOBAL table refreshes its other reads at such a timestamp.
    pub async fn probe(&self, domicile: DomicileId) -> Option<()> {
        let key: Key = key::index_prefix(domicile, PROBE_TABLE, 1).into();
        self.merger().split_at(key.clone()).await.then_some(())?;
        // The new range elects a leader first, which would use up the probe's lead.
        self.db.put(key.clone(), vec![0]).await.ok()?;

        let read_ts = self.db.clock().now().to_timestamp().add_ns(AHEAD_NS);
        self.db
            .begin(TxnOptions { start: Some(read_ts), ..Default::default() })
            .get(key.clone())
            .await
            .ok()?;
        self.merger().merge_at(&key, Crashes::Never).await.then_some(())?;

        let writer = self.db.begin(TxnOptions::default());
        writer.put(key, vec![1]).await.ok()?;
        let commit_ts = writer.commit().await.ok()?.commit_ts;
        if commit_ts <= read_ts {
            self.cluster.fail(format!(
                "not serializable: after a merge, a write has committed at {commit_ts}, below a read of its key at {read_ts}"
            ));
        }
        self.cluster.tally.count(PROBES);
        Some(())
    }

    fn merger(&self) -> Merger<'_> {
        Merger { cluster: self.cluster, db: &self.db }
    }
}
