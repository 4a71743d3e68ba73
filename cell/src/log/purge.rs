//! Decides when raft-engine removes old files, so that the size of the log follows the rate of writes.
//!
//! A purge copies live entries out of the oldest 70 % of the files. Entries are truncated within about half a minute, so a purge copies
//! little if the writes of that time fit into the newest 30 %. A fixed threshold would either waste the disk of a quiet cell, or make a
//! loading cell write most entries twice.

use std::time::Duration;

pub(super) const INTERVAL: Duration = Duration::from_secs(10);
/// A smaller log is never purged.
pub(super) const BYTES_MIN: u64 = 64 << 20;
/// Entries of so many intervals are probably live.
const LIVE_INTERVALS: usize = 3;
/// Source: raft-engine's `REWRITE_RATIO`.
const UNTOUCHED_PERCENT: u64 = 30;

/// The growth of the log in the last intervals.
#[derive(Default)]
pub(super) struct Growth([u64; LIVE_INTERVALS]);

impl Growth {
    pub fn note(&mut self, grown_bytes: u64) {
        self.0.rotate_right(1);
        self.0[0] = grown_bytes;
    }

    pub fn is_purge_due(&self, bytes: u64, bytes_max: u64) -> bool {
        bytes > bytes_max || 100 * self.0.iter().sum::<u64>() <= UNTOUCHED_PERCENT * bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_purged_at_a_size_that_follows_its_growth() {
        let size_at_purge = |step: u64| {
            let mut growth = Growth::default();
            (1..100).map(|intervals| intervals * step).find(|bytes| {
                growth.note(step);
                growth.is_purge_due(*bytes, 1_000)
            })
        };
        assert_eq!([1, 50, 400].map(size_at_purge), [10, 500, 1_200].map(Some));
    }

    #[test]
    fn the_log_of_a_load_is_purged_soon_after_its_end() {
        let mut growth = Growth::default();
        let due = [900, 0, 0, 0].map(|grown| {
            growth.note(grown);
            growth.is_purge_due(900, 1_000)
        });
        assert_eq!(due, [false, false, false, true]);
    }
}
