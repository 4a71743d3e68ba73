//! Cuts a range that has grown too large. In a table that belongs with others, the cut falls between two shared prefixes, and the
//! others are cut there too.
//!
//! A range that owes a split stays awake until it is cut. One that offers no place for a cut owes none until its size changes.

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

#[derive(Clone, Copy)]
enum Attempt {
    Running,
    Failed {
        at: Instant,
    },
    /// The range had so many bytes, and no key at which it could be cut.
    NoPlace {
        at: Instant,
        bytes: u64,
    },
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
        size > cell.config.split_bytes
            && !matches!(self.last(replica.range_id()), Some(Attempt::NoPlace { bytes, .. }) if bytes == size)
    }

    pub(super) fn begin_if_due(&self, cell: &Arc<Inner>, slot: Slot) {
        let range = slot.replica.range_id();
        let is_due = self.last(range).is_none_or(|attempt| match attempt {
            Attempt::Running => false,
            Attempt::Failed { at } | Attempt::NoPlace { at, .. } => at.elapsed() >= SPLIT_PAUSE,
        });
        if !is_due || !self.is_owed(cell, &slot.replica) {
            return;
        }
        if !slot.replica.holds_lease() {
            // The lease of an unused range has lapsed. Its leader gets one for the next look.
            return slot.replica.hold_lease();
        }

        self.0.lock().insert(range, Attempt::Running);
        let (cell, attempts) = (cell.clone(), self.0.clone());
        tokio::spawn(async move {
            let bytes = slot.replica.applied().bytes;
            match cell.split_by_size(&slot).await {
                // What is left may still be too large.
                Ok(true) => attempts.lock().remove(&range),
                Ok(false) => attempts.lock().insert(range, Attempt::NoPlace { at: Instant::now(), bytes }),
                Err(error) => {
                    tracing::warn!(%range, "split failed: {error}");
                    attempts.lock().insert(range, Attempt::Failed { at: Instant::now() })
                }
            };
        });
    }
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
    async fn split_near(&self, slot: &Slot, middle: Key) -> Result<(), KvError> {
        let Some(policy) = &self.config.splits else { return self.split(slot, middle).await };
        let range = slot.replica.range_id();
        let answer = timeout(PLACE_WAIT_MAX, between_prefixes(&**policy, slot, &middle)).await;
        let answer =
            answer.unwrap_or_else(|_| Err(KvError::unavailable("the catalog does not answer in time")));
        let place = answer.unwrap_or_else(|error| {
            tracing::info!(%range, %error, "the range is cut without regard to its table");
            None
        });
        let Some(key) = place else { return self.split(slot, middle).await };

        self.split(slot, key.clone()).await?;
        if let Err(error) = policy.follow(key).await {
            tracing::info!(%range, %error, "tables that belong together are not cut alike yet");
        }
        Ok(())
    }
}

/// Where the prefix of the middle begins, or else a later one. `None`: it has no prefix, or this one fills the range.
async fn between_prefixes(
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
