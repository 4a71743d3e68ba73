//! What every replica that is awake needs now and then: its lease extended, its leadership moved to the lease, its size looked at.

use super::{Inner, large_ranges::Splits};
use crate::replica::{Host, Replica};
use futures::FutureExt;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

/// Time between two looks: well below half a lease.
const EVERY: Duration = Duration::from_millis(250);
/// Looks between two of sizes.
const SIZES_EVERY: u32 = 8;
/// Looks between two searches for replicas that nobody speaks to.
const FORGOTTEN_EVERY: u32 = 20;
/// Looks between two signs of life of a group.
const PROBE_EVERY: u64 = 20;

pub(super) async fn run(cell: Weak<Inner>) {
    let mut looks = 0u32;
    // Ranges led at the last look, with the generation that was to be published.
    let mut led: BTreeMap<kv::RangeId, u64> = BTreeMap::new();
    let splits = Splits::default();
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

            if leads && splits.is_owed(&inner, &slot.replica) {
                slot.replica.note_need();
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
            splits.forget_gone(&inner);
            for slot in awake {
                splits.begin_if_due(&inner, slot);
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
}
