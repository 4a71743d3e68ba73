//! How long the waits of one kind took, in fixed buckets.

use std::time::Duration;

/// Upper bounds of the buckets, in microseconds.
pub const BUCKETS_US: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 10_000_000, 60_000_000,
];

/// A histogram of waits that have ended.
#[derive(Clone, Copy, Debug, Default)]
pub struct Latencies {
    /// Waits in each of `BUCKETS_US`, not cumulative. Longer ones are only in `count` and `sum`.
    pub buckets: [u64; BUCKETS_US.len()],
    pub count: u64,
    pub sum: Duration,
}

impl Latencies {
    pub(super) fn record(&mut self, took: Duration) {
        let bucket = BUCKETS_US.partition_point(|&bound| Duration::from_micros(bound) < took);
        if let Some(bucket) = self.buckets.get_mut(bucket) {
            *bucket += 1;
        }
        self.count += 1;
        self.sum += took;
    }

    pub(super) fn add(&mut self, other: &Latencies) {
        self.buckets.iter_mut().zip(other.buckets).for_each(|(mine, theirs)| *mine += theirs);
        self.count += other.count;
        self.sum += other.sum;
    }
}
