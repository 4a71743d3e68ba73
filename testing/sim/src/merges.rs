//! Cuts ranges and merges them again while the faults go on, and crashes cells in the middle of merges.
//!
//! The workloads judge what that does to rows and transactions. The placement driver merges beside this, as it would in a cold cluster.

use crate::{cluster::Cluster, steps::Crash};
use kv::{
    DomicileId, Key, RangeDescriptor, Request, Span, Timestamp,
    reshape::{Absorb, Order, Release, Reshape},
};
use rand::{RngExt, rngs::StdRng};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};
use txn::Db;

/// What the tally counts.
pub const MERGES: &str = "merges";
pub const CRASHES: &str = "crashes during a merge";

const ORDER_MS: u64 = 4_000;
const PAUSE_MS: std::ops::Range<u64> = 20..300;
/// A crash comes within this time after the first replica has frozen.
const CRASH_MS: std::ops::Range<u64> = 0..40;
const CRASH_ONE_IN: u32 = 4;

/// Whether a cell may crash in the middle of a merge.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Crashes {
    Sometimes,
    Never,
}

pub struct Merger<'a> {
    pub cluster: &'a Cluster,
    pub db: &'a Db,
}

impl Merger<'_> {
    /// Never ends. `draw_key` gives a place for a cut.
    pub async fn work(&self, draw_key: impl Fn(&mut StdRng) -> Key) {
        self.work_beside(draw_key, Crashes::Sometimes).await;
    }

    /// As `work`, for a run without faults.
    pub async fn work_without_crashes(&self, draw_key: impl Fn(&mut StdRng) -> Key) {
        self.work_beside(draw_key, Crashes::Never).await;
    }

    async fn work_beside(&self, draw_key: impl Fn(&mut StdRng) -> Key, crashes: Crashes) {
        loop {
            self.split_at(self.cluster.draw(&draw_key)).await;
            sleep(Duration::from_millis(self.cluster.draw(|r| r.random_range(PAUSE_MS)))).await;

            if let Some((left, right)) = self.draw_pair() {
                self.merge(&left, &right, crashes).await;
            }
            sleep(Duration::from_millis(self.cluster.draw(|r| r.random_range(PAUSE_MS)))).await;
        }
    }

    /// Splits a range so that the halves may merge again, and returns whether that succeeded.
    pub async fn split_at(&self, key: Key) -> bool {
        self.order(key, Order::Cut(Timestamp::ZERO)).await
    }

    /// Merges the two ranges that meet at `border`, and returns whether that succeeded.
    pub async fn merge_at(&self, border: &Key, crashes: Crashes) -> bool {
        let ranges = in_order(self.cluster);
        match ranges.windows(2).find(|pair| pair[1].span.start == *border) {
            Some(pair) => self.merge(&pair[0], &pair[1], crashes).await,
            None => false,
        }
    }

    async fn order(&self, key: Key, order: Order) -> bool {
        self.db.send(vec![Request::Reshape(Reshape::new(key, order))], ORDER_MS).await.is_ok()
    }

    /// Neighbours whose replicas lie alike.
    fn draw_pair(&self) -> Option<(Arc<RangeDescriptor>, Arc<RangeDescriptor>)> {
        let ranges = in_order(self.cluster);
        let may_merge = |pair: &&[Arc<RangeDescriptor>]| {
            pair[0].span.end == pair[1].span.start
                && pair[0].domicile() != DomicileId::SYSTEM
                && pair.iter().all(|range| !range.is_first())
                && pair[0].lies_as(&pair[1])
        };
        let pairs: Vec<&[Arc<RangeDescriptor>]> = ranges.windows(2).filter(may_merge).collect();
        let pair = pairs.get(self.cluster.draw(|r| r.random_range(0..pairs.len().max(1))))?;
        Some((pair[0].clone(), pair[1].clone()))
    }

    async fn merge(&self, left: &RangeDescriptor, right: &RangeDescriptor, crashes: Crashes) -> bool {
        let border = right.span.start.clone();
        if right.kept_until().is_none() {
            let release = Release { within: Span::point(border.clone()), bytes_min: 0 };
            self.order(border, Order::Release(release)).await;
        }

        self.cluster.trace.event(format_args!("{} is to absorb {}", left.id(), right.id()));
        let absorb = Order::Absorb(Absorb { generation: left.generation, right_id: right.range_id });
        let (is_merged, ()) =
            futures::join!(self.order(left.span.start.clone(), absorb), self.may_crash(right, crashes));
        if is_merged {
            self.cluster.tally.count(MERGES);
        }
        is_merged
    }

    /// The conductor starts the cell again.
    async fn may_crash(&self, right: &RangeDescriptor, crashes: Crashes) {
        let cluster = self.cluster;
        if crashes == Crashes::Never || !cluster.draw(|r| r.random_ratio(1, CRASH_ONE_IN)) {
            return;
        }

        let has_frozen = || {
            cluster.serving().iter().any(|(_, cell)| cell.replica(right.id()).is_some_and(|r| r.is_frozen()))
        };
        let freezing = async {
            while !has_frozen() {
                sleep(Duration::from_millis(1)).await;
            }
        };
        if timeout(Duration::from_millis(PAUSE_MS.end), freezing).await.is_err() {
            return;
        }

        sleep(Duration::from_millis(cluster.draw(|r| r.random_range(CRASH_MS)))).await;
        let store = right.replicas[cluster.draw(|r| r.random_range(0..right.replicas.len()))].store();
        let how = cluster
            .draw(|r| Crash::Power { writes: r.random_range(0..4), submissions: r.random_range(0..4) });
        if let Some(host) = cluster.host(store) {
            cluster.crash(host, how);
            cluster.tally.count(CRASHES);
        }
    }
}

fn in_order(cluster: &Cluster) -> Vec<Arc<RangeDescriptor>> {
    let mut ranges: Vec<_> = cluster.newest_ranges().into_values().collect();
    ranges.sort_by(|one, other| one.span.start.cmp(&other.span.start));
    ranges
}

/// Checks that no range is frozen, and that each key has one range.
///
/// # Errors
/// What does not hold yet.
pub fn check(cluster: &Cluster) -> Result<(), String> {
    let ranges = in_order(cluster);
    if let Some(frozen) = ranges.iter().find(|range| range.frozen.is_some()) {
        return Err(format!("{} stays frozen", frozen.id()));
    }

    let is_apart =
        |pair: &&[Arc<RangeDescriptor>]| !pair[1].is_first() && pair[0].span.end != pair[1].span.start;
    match ranges.windows(2).find(is_apart) {
        Some(pair) => Err(format!("{} does not end where {} begins", pair[0].id(), pair[1].id())),
        None => Ok(()),
    }
}
