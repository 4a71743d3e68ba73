//! Estimates the distinct values of a column from a sample of blocks.
//!
//! Neighbouring rows often share a value, which says nothing about the rest of the table. So a value counts once for each *cluster*,
//! a set of rows that were chosen together, and PostgreSQL's estimator (Duj1 of Haas and Stokes) is applied to these counts.
//!
//! That alone overestimates a sorted column whose values span several blocks each. But a column cannot have more values than runs
//! of equal neighbours, and the sample shows how often a run ends.

use super::sketch::hash;

/// Values in more clusters are counted apart. The estimator assumes similar frequencies, and they would pull it down.
const RARE_CLUSTERS_MAX: usize = 10;

/// The values of one column that are not NULL.
#[derive(Default)]
pub(super) struct BlockValues {
    /// For each run of equal values: 48 bits of their hash, and then their cluster.
    runs: Vec<u64>,
    /// The last run of the current block.
    previous: Option<u64>,
    /// Pairs of neighbours within a block, and those that differ.
    pairs: u64,
    changes: u64,
}

pub(super) struct Estimate {
    pub distinct: f64,
    /// The values that occur in several clusters. Any other may fill its block and still be rare in the table.
    pub recurring: usize,
}

impl BlockValues {
    pub fn begin_block(&mut self) {
        self.previous = None;
    }

    pub fn add(&mut self, value: &[u8], cluster: u16) {
        let run = (hash(value) << u16::BITS) | u64::from(cluster);
        let previous = self.previous.replace(run);
        self.pairs += u64::from(previous.is_some());
        if previous != Some(run) {
            self.changes += u64::from(previous.is_some());
            self.runs.push(run);
        }
    }

    /// The table is `scale` times as large as the sample, and has `present` values.
    pub fn estimate(mut self, scale: f64, present: u64) -> Estimate {
        self.runs.sort_unstable();
        self.runs.dedup();

        let (mut seen, mut once, mut rare, mut rare_clusters) = (0usize, 0usize, 0usize, 0usize);
        for clusters in self.runs.chunk_by(|a, b| a >> u16::BITS == b >> u16::BITS) {
            seen += 1;
            once += usize::from(clusters.len() == 1);
            if clusters.len() <= RARE_CLUSTERS_MAX {
                rare += 1;
                rare_clusters += clusters.len();
            }
        }

        let coverage = 1.0 - (1.0 - 1.0 / scale) * once as f64 / rare_clusters.max(1) as f64;
        let by_frequency = (seen - rare) as f64 + rare as f64 / coverage;
        let all_runs = present as f64 * (self.changes + 1) as f64 / (self.pairs + 1) as f64;
        Estimate { distinct: by_frequency.min(all_runs).max(seen as f64), recurring: seen - once }
    }
}
