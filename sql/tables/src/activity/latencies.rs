//! The distribution of a statement's execution times, from which `meridian_catalog.statement_latencies` estimates percentiles.
//!
//! Percentiles cannot be added, but histograms with the same buckets can. Routers therefore send histograms.

use prost::Message;
use std::collections::BTreeMap;

/// The upper bound of bucket 0. Each further bound is √2 times the one before. Routers of all releases must agree on the bounds.
const FIRST_BOUND_MS: f64 = 0.05;
/// The last bucket begins at about ten minutes, and has no upper bound.
const BUCKET_MAX: u32 = 48;

/// The executions of a statement within some period.
#[derive(Clone, PartialEq, Message)]
pub struct Latencies {
    /// The number of executions in each bucket that has any.
    #[prost(btree_map = "uint32, uint64", tag = 1)]
    buckets: BTreeMap<u32, u64>,
    #[prost(double, tag = 2)]
    pub total_ms: f64,
    #[prost(double, tag = 3)]
    pub max_ms: f64,
    #[prost(uint64, tag = 4)]
    pub rows: u64,
    #[prost(uint64, tag = 5)]
    pub retries: u64,
}

fn upper_bound_ms(bucket: u32) -> f64 {
    FIRST_BOUND_MS * (f64::from(bucket) / 2.0).exp2()
}

impl Latencies {
    pub fn record(&mut self, ms: f64, rows: u64, retries: u64) {
        let bucket = ((ms / FIRST_BOUND_MS).log2() * 2.0).ceil() as u32;
        *self.buckets.entry(bucket.min(BUCKET_MAX)).or_default() += 1;
        self.total_ms += ms;
        self.max_ms = self.max_ms.max(ms);
        self.rows += rows;
        self.retries += retries;
    }

    pub fn add(&mut self, other: &Latencies) {
        for (bucket, count) in &other.buckets {
            *self.buckets.entry(*bucket).or_default() += count;
        }
        self.total_ms += other.total_ms;
        self.max_ms = self.max_ms.max(other.max_ms);
        self.rows += other.rows;
        self.retries += other.retries;
    }

    pub fn calls(&self) -> u64 {
        self.buckets.values().sum()
    }

    /// Estimates the time within which `share` of the executions ended, assuming that times are spread evenly in their bucket.
    pub fn quantile_ms(&self, share: f64) -> f64 {
        let mut rank = share * self.calls() as f64;
        for (&bucket, &count) in &self.buckets {
            if rank <= count as f64 {
                let lower = bucket.checked_sub(1).map_or(0.0, upper_bound_ms);
                let upper =
                    if bucket < BUCKET_MAX { upper_bound_ms(bucket).min(self.max_ms) } else { self.max_ms };
                return lower + (upper - lower) * rank / count as f64;
            }
            rank -= count as f64;
        }
        self.max_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_of_a_sum_are_near_the_true_ones_and_never_above_the_maximum() {
        let (mut sum, mut other) = (Latencies::default(), Latencies::default());
        (1..=500).for_each(|ms| sum.record(f64::from(ms), 1, 0));
        (501..=1_000).for_each(|ms| other.record(f64::from(ms), 1, 2));
        sum.add(&other);

        assert_eq!(
            (sum.calls(), sum.rows, sum.retries, sum.quantile_ms(1.0)),
            (1_000, 1_000, 1_000, 1_000.0)
        );
        for share in [0.5, 0.95, 0.99] {
            assert!(
                (sum.quantile_ms(share) - share * 1e3).abs() < 2.0,
                "{share}: {}",
                sum.quantile_ms(share)
            );
        }
    }

    #[test]
    fn extreme_times_fall_into_the_outer_buckets() {
        let mut latencies = Latencies::default();
        [0.0, 1e12].into_iter().for_each(|ms| latencies.record(ms, 0, 0));
        assert!(latencies.buckets.keys().eq(&[0, BUCKET_MAX]));
    }
}
