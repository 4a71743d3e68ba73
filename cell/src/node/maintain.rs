//! What every replica that is awake needs now and then: its lease extended, its leadership moved to the lease, its size looked at.

use super::{
    Inner,
    idle::RowProbes,
    large_ranges::Splits,
    quiet::{self, Quiet},
};
use crate::{
    injected::FaultKind,
    replica::{Host, Replica},
};
use futures::FutureExt;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

/// Time between two looks: well below half a lease.
const EVERY: Duration = Duration::from_millis(250);
/// Looks between two of sizes and loads.
const SIZES_EVERY: u64 = 8;
/// Looks between two searches for replicas that nobody speaks to.
const FORGOTTEN_EVERY: u64 = 20;
/// Looks between two signs of life of a group.
const PROBE_EVERY: u64 = 20;

/// The numbers of the looks for which the present one stands. In a quiet cell these are several.
#[derive(Clone, Copy, Default)]
struct Looks {
    first: u64,
    last: u64,
}

impl Looks {
    fn advance(&mut self, pause: Duration) {
        *self =
            Looks { first: self.last + 1, last: self.last + (pause.as_millis() / EVERY.as_millis()) as u64 };
    }

    /// For a chore that recurs `every` so many looks, one of which has the number `turn`.
    fn is_due(self, every: u64, turn: u64) -> bool {
        (self.first..=self.last).any(|look| look % every == turn % every)
    }
}

pub(super) async fn run(cell: Weak<Inner>) {
    let mut looks = Looks::default();
    // Ranges led at the last look, with the generation that was to be published.
    let mut led: BTreeMap<kv::RangeId, u64> = BTreeMap::new();
    let (splits, mut quiet) = (Splits::default(), Quiet::default());
    let mut probes = RowProbes::default();
    loop {
        quiet::pause(&cell, EVERY).await;
        let Some(inner) = cell.upgrade() else { return };
        if inner.config.injected.as_ref().is_some_and(|faults| faults.has(FaultKind::Crash)) {
            continue;
        }
        looks.advance(if inner.is_quiet() { quiet::EVERY } else { EVERY });
        let (awake, led_before) = (inner.awake_slots(), std::mem::take(&mut led));
        quiet.look(&inner, &awake);
        probes.begin_round();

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

            let is_idle = leads && inner.is_idle(&slot.replica, &mut probes);
            inner.close_future_if_global(slot, leads && !is_idle);
            if is_idle {
                begin(slot.replica.clone().put_group_to_sleep());
            }
            inner.close_if_idle(slot);
            inner.look_at_freeze(&slot.replica);
            inner.look_after(slot.replica.clone(), looks);
        }

        inner.look_at_clock();
        inner.sample_queues();
        if looks.is_due(FORGOTTEN_EVERY, 0) {
            let inner = inner.clone();
            tokio::spawn(async move { tokio::join!(inner.retire_forgotten(), inner.rebuild()) });
        }
        if looks.is_due(SIZES_EVERY, 0) {
            splits.forget_gone(&inner);
            let now = inner.config.clock.now().to_timestamp();
            for slot in awake {
                slot.replica.concurrency().expire_reads(now);
                slot.replica.load.look();
                slot.replica.task_loads.look();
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
        replica.elect_if_missed().await;
        replica.elect_if_silent().await;
        replica.succeed_if_due();
        replica.extend_if_due().await;
        replica.follow_lease().await;
        replica.yield_if_stalled().await;
        replica.yield_if_backlogged().await;
        replica.yield_if_fenced().await;
        replica.yield_if_witness().await;
        replica.yield_if_unreadable().await;
    }
    replica.settle_members().await;
}

impl Inner {
    fn look_after(self: &Arc<Self>, replica: Arc<Replica>, looks: Looks) {
        if replica.fault().is_some() {
            return begin(self.clone().restart_if_due(replica));
        }

        // The groups take turns.
        if looks.is_due(PROBE_EVERY, replica.range_id().0) {
            let replica = replica.clone();
            tokio::spawn(async move { replica.probe_group().await });
        }
        begin(async move { drop(replica.guarded(tend(&replica)).await) });
    }
}
