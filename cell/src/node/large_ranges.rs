//! Cuts a range that has grown too large. In a table that belongs with others, the cut falls between two shared prefixes, and the
//! others are cut there too.

use super::{Inner, Slot};
use kv::{Key, KvError, key::prefix_end, split::SplitPolicy};
use std::time::Duration;
use tokio::time::timeout;

/// How long a split waits for the catalog to name a place.
const PLACE_WAIT_MAX: Duration = Duration::from_secs(3);

impl Inner {
    /// Cuts a range at its middle, or near it. A catalog that does not answer does not keep it from being cut.
    pub(super) async fn split_near(&self, slot: &Slot, middle: Key) -> Result<(), KvError> {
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
