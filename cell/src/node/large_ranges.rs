//! Cuts a range that has grown too large. In a table that belongs with others, the cut falls between two shared prefixes, and the
//! others are cut there too.
//!
//! A range that owes a split stays awake until it is cut. One that offers no place for a cut, or whose split keeps failing, owes none
//! until its size changes.

use super::{Inner, Slot};
use crate::replica::Replica;
use kv::{Key, KvError, RangeId, key::prefix_end, split::SplitPolicy};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// How long a split waits for the catalog to name a place.
const PLACE_WAIT_MAX: Duration = Duration::from_secs(3);

/// A range that could not be split is left alone for this long.
const SPLIT_PAUSE: Duration = Duration::from_secs(10);
/// Failures at one size after which a range may sleep. It is still tried while it is in use.
const FAILURES_MAX: u32 = 30;

/// `bytes` is the size that the range had.
#[derive(Clone, Copy)]
enum Attempt {
    Running,
    Failed {
        at: Instant,
        bytes: u64,
        failures: u32,
    },
    /// The range had no key at which it could be cut.
    NoPlace {
        at: Instant,
        bytes: u64,
    },
}

impl Attempt {
    fn failed(before: Option<Attempt>, size: u64) -> Attempt {
        let earlier = match before {
            Some(Attempt::Failed { bytes, failures, .. }) if bytes == size => failures,
            _ => 0,
        };
        Attempt::Failed { at: Instant::now(), bytes: size, failures: earlier.saturating_add(1) }
    }

    fn leaves_debt(self, size: u64) -> bool {
        match self {
            Attempt::Running => true,
            Attempt::Failed { bytes, failures, .. } => bytes != size || failures < FAILURES_MAX,
            Attempt::NoPlace { bytes, .. } => bytes != size,
        }
    }

    fn allows_next(self, size: u64) -> bool {
        match self {
            Attempt::Running => false,
            Attempt::Failed { at, .. } => at.elapsed() >= SPLIT_PAUSE,
            Attempt::NoPlace { at, bytes } => at.elapsed() >= SPLIT_PAUSE && bytes != size,
        }
    }
}

/// The last attempt at each large range of a cell.
#[derive(Default)]
pub(super) struct Splits(Arc<Mutex<BTreeMap<RangeId, Attempt>>>);

impl Splits {
    fn last(&self, range: RangeId) -> Option<Attempt> {
        self.0.lock().get(&range).copied()
    }

    pub(super) fn is_owed(&self, cell: &Inner, replica: &Replica) -> bool {
        let size = replica.applied().bytes;
        size > cell.config.split_sizes.of(&replica.descriptor())
            && self.last(replica.range_id()).is_none_or(|last| last.leaves_debt(size))
    }

    /// Forgets the ranges that have left the cell.
    pub(super) fn forget_gone(&self, cell: &Inner) {
        self.0.lock().retain(|range, _| cell.slot(*range).is_some());
    }

    pub(super) fn begin_if_due(&self, cell: &Arc<Inner>, slot: Slot) {
        let (range, bytes) = (slot.replica.range_id(), slot.replica.applied().bytes);
        let bytes_max = cell.config.split_sizes.of(&slot.replica.descriptor());
        if bytes <= bytes_max || self.last(range).is_some_and(|last| !last.allows_next(bytes)) {
            return;
        }
        if !slot.replica.holds_lease() {
            // The lease of an unused range has lapsed. Its leader gets one for the next look.
            if self.is_owed(cell, &slot.replica) {
                slot.replica.hold_lease();
            }
            return;
        }
        if waits_for_intents(cell, &slot.replica, bytes_max) {
            return;
        }

        let before = self.0.lock().insert(range, Attempt::Running);
        let (cell, attempts) = (cell.clone(), self.0.clone());
        tokio::spawn(async move {
            match cell.split_by_size(&slot).await {
                // What is left may still be too large.
                Ok(true) => attempts.lock().remove(&range),
                Ok(false) => attempts.lock().insert(range, Attempt::NoPlace { at: Instant::now(), bytes }),
                Err(error) => {
                    tracing::warn!(%range, "split failed: {error}");
                    attempts.lock().insert(range, Attempt::failed(before, bytes))
                }
            };
        });
    }
}

/// Whether a range is too large only with the intents of large writes, or has too few versions for its middle to lie among them.
///
/// Intents are larger than their versions will be. A count would find nothing or cut a range that is about to shrink, and it would take
/// cores from statements just when the resolution does.
fn waits_for_intents(cell: &Inner, replica: &Replica, bytes_max: u64) -> bool {
    let bytes = replica.applied().bytes;
    let settled_bytes = bytes.saturating_sub(cell.config.state.paged_bytes(&replica.descriptor().span));
    settled_bytes <= bytes_max.max(bytes / 2)
}

impl Inner {
    /// Says whether the range had a place for a cut.
    async fn split_by_size(&self, slot: &Slot) -> Result<bool, String> {
        let Some(middle) = slot.replica.split_key().await.map_err(|e| e.to_string())? else {
            return Ok(false);
        };
        self.fill_range_ids().await.map_err(|e| e.to_string())?;
        self.split_near(slot, middle).await.map_err(|e| e.to_string())?;
        Ok(true)
    }

    /// Cuts a range at its middle, or near it. A catalog that does not answer does not keep it from being cut.
    pub(super) async fn split_near(&self, slot: &Slot, middle: Key) -> Result<(), KvError> {
        let kept_until = self.own_cuts_kept_until();
        let Some(policy) = &self.config.splits else { return self.split(slot, middle, kept_until).await };
        let range = slot.replica.range_id();
        let answer = timeout(PLACE_WAIT_MAX, between_prefixes(&**policy, slot, &middle)).await;
        let answer =
            answer.unwrap_or_else(|_| Err(KvError::unavailable("the catalog does not answer in time")));
        let place = answer.unwrap_or_else(|error| {
            tracing::info!(%range, %error, "the range is cut without regard to its table");
            None
        });
        let Some(key) = place else { return self.split(slot, middle, kept_until).await };

        self.split(slot, key.clone(), kept_until).await?;
        if let Err(error) = policy.follow(key, kept_until).await {
            tracing::info!(%range, %error, "tables that belong together are not cut alike yet");
        }
        Ok(())
    }
}

/// Where the prefix of the middle begins, or else a later one. `None`: it has no prefix, or this one fills the range.
pub(super) async fn between_prefixes(
    policy: &dyn SplitPolicy,
    slot: &Slot,
    middle: &Key,
) -> Result<Option<Key>, KvError> {
    let Some(prefix) = policy.shared_prefix(middle.clone()).await? else { return Ok(None) };
    if prefix > slot.replica.descriptor().span.start {
        return Ok(Some(prefix));
    }

    let Some(later) = slot.replica.key_from(prefix_end(&prefix)).await? else { return Ok(None) };
    Ok(Some(policy.shared_prefix(later.clone()).await?.unwrap_or(later)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_split_that_keeps_failing_is_owed_again_when_the_range_changes() {
        let mut last = Attempt::failed(None, 100);
        for _ in 1..FAILURES_MAX {
            assert!(last.leaves_debt(100));
            last = Attempt::failed(Some(last), 100);
        }
        assert!(!last.leaves_debt(100) && last.leaves_debt(101));
        assert!(Attempt::failed(Some(last), 101).leaves_debt(101));

        assert!(!last.allows_next(100));
        tokio::time::advance(SPLIT_PAUSE).await;
        assert!(last.allows_next(100));
    }
}
