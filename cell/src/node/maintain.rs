//! What every replica that is awake needs now and then: its lease extended, its leadership moved to the lease, its size looked at.

use super::{Inner, Slot};
use crate::replica::{Host, Replica};
use futures::FutureExt;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::Instant;

/// Time between two looks: well below half a lease.
const EVERY: Duration = Duration::from_millis(250);
/// Looks between two of sizes.
const SIZES_EVERY: u32 = 8;
/// Looks between two searches for replicas that nobody speaks to.
const FORGOTTEN_EVERY: u32 = 20;
/// Looks between two signs of life of a group.
const PROBE_EVERY: u64 = 20;
/// After a split, or a range that could not be split, it is left alone for this long.
const SPLIT_PAUSE: Duration = Duration::from_secs(10);

pub(super) async fn run(cell: Weak<Inner>) {
    let mut looks = 0u32;
    // Ranges led at the last look, with the generation that was to be published.
    let mut led: BTreeMap<kv::RangeId, u64> = BTreeMap::new();
    let splitting: Arc<Mutex<BTreeMap<kv::RangeId, Option<Instant>>>> = Arc::default();
    loop {
        txn::beat::pause(EVERY).await;
        let Some(inner) = cell.upgrade() else { return };
        looks = looks.wrapping_add(1);
        let (awake, led_before) = (inner.awake_slots(), std::mem::take(&mut led));
        for slot in &awake {
            let (range, leads) = (slot.replica.range_id(), slot.replica.is_raft_leader());
            let generation = slot.replica.descriptor().generation;
            if leads {
                led.insert(range, generation);
            }
            if leads && led_before.get(&range) != Some(&generation) {
                slot.replica.note_need();
                Host::publish(&*inner, range);
            }

            let is_idle = leads && inner.is_idle(&slot.replica);
            inner.close_future_if_global(slot, leads && !is_idle);
            if is_idle {
                begin(slot.replica.clone().put_group_to_sleep());
            }
            inner.close_if_idle(slot);
            inner.look_after(slot.replica.clone(), looks);
        }

        inner.look_at_clock();
        if looks.is_multiple_of(FORGOTTEN_EVERY) {
            let inner = inner.clone();
            tokio::spawn(async move { inner.retire_forgotten().await });
        }
        if looks.is_multiple_of(SIZES_EVERY) {
            for slot in awake {
                inner.clone().split_if_large(slot, &splitting);
            }
        }
    }
}

/// Runs `chore` in place, and gives it a task only if it has to wait. Most looks find nothing to do.
fn begin(chore: impl Future<Output = ()> + Send + 'static) {
    let mut chore = Box::pin(chore);
    if (&mut chore).now_or_never().is_none() {
        tokio::spawn(chore);
    }
}

/// Looks after election, lease and members. Each part returns at once while its last round goes on, so a group that hangs
/// collects no tasks.
async fn tend(replica: &Replica) {
    if let Ok(_one) = replica.tending.try_lock() {
        replica.elect_if_silent().await;
        replica.extend_if_due().await;
        replica.follow_lease().await;
        replica.yield_if_stalled().await;
        replica.yield_if_fenced().await;
    }
    replica.settle_members().await;
}

impl Inner {
    fn look_after(self: &Arc<Self>, replica: Arc<Replica>, look: u32) {
        if replica.fault().is_some() {
            return begin(self.clone().restart_if_due(replica));
        }

        // The groups take turns.
        if u64::from(look) % PROBE_EVERY == replica.range_id().0 % PROBE_EVERY {
            let replica = replica.clone();
            tokio::spawn(async move { replica.probe_group().await });
        }
        begin(async move { drop(replica.guarded(tend(&replica)).await) });
    }

    fn split_if_large(
        self: Arc<Self>,
        slot: Slot,
        splitting: &Arc<Mutex<BTreeMap<kv::RangeId, Option<Instant>>>>,
    ) {
        let range = slot.replica.range_id();
        if slot.replica.applied().bytes <= self.config.split_bytes || !slot.replica.holds_lease() {
            return;
        }
        match splitting.lock().get(&range) {
            Some(None) => return,
            Some(Some(paused)) if paused.elapsed() < SPLIT_PAUSE => return,
            _ => {}
        }
        splitting.lock().insert(range, None);
        let splitting = splitting.clone();
        tokio::spawn(async move {
            let done = match slot.replica.split_key().await {
                Ok(Some(key)) => match self.fill_range_ids().await {
                    Ok(()) => self.split_near(&slot, key).await.map_err(|e| e.to_string()).map(|()| true),
                    Err(e) => Err(e.to_string()),
                },
                Ok(None) => Ok(false),
                Err(e) => Err(e.to_string()),
            };
            match done {
                // Cut: what is left may still be too large.
                Ok(true) => drop(splitting.lock().remove(&range)),
                Ok(false) => drop(splitting.lock().insert(range, Some(Instant::now()))),
                Err(e) => {
                    tracing::warn!(%range, "split failed: {e}");
                    splitting.lock().insert(range, Some(Instant::now()));
                }
            }
        });
    }
}
