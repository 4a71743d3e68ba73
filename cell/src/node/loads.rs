//! Tells the placement driver which ranges are hot and which could be merged, and cuts a hot one at its order.
//!
//! The driver decides *whether*, by figures. Only the leaseholder knows *where*, because a cut is a row's value.

use super::{Cell, Inner, Slot, large_ranges::between_prefixes};
use crate::replica::{Replica, split::meta_cut};
use kv::{
    DomicileId, Key, KvError, Timestamp,
    load::{CellLoad, RangeLoad},
};
use std::{
    cmp::Reverse,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// Ranges that a heartbeat names as hot, and as mergeable. Every cell reads every heartbeat.
const HOT_MAX: usize = 32;
const MERGEABLE_MAX: usize = 32;
/// For so long the same mergeable ranges are named, if there are more. The driver looks more often.
const TURN_NS: u64 = 30_000_000_000;

/// What the driver must know to choose merges that this cell's settings allow.
#[derive(Clone, Copy, Debug)]
pub struct MergeLimits {
    /// Of both ranges together.
    pub bytes_max: u64,
    pub cold_for: Duration,
}

impl Cell {
    /// Lets ranges be cut by load and merged from now on. Every cell of the cluster must be of release 0.9.
    pub fn allow_reshaping(&self) {
        self.inner.may_reshape.store(true, Ordering::Relaxed);
    }

    /// Lets lease transfers and merges carry the in-memory locks from now on. Every cell of the cluster must be of release 0.10.
    pub fn allow_lock_handover(&self) {
        self.inner.shared.may_hand_over_locks.store(true, Ordering::Relaxed);
    }

    /// Lets writes store large values separately from now on. Every process of the cluster must be of release 0.10.
    pub fn allow_large_values(&self) {
        self.inner.shared.large_values.is_enabled.store(true, Ordering::Relaxed);
    }

    /// Lets rows have up to `kv::VALUE_BYTES_MAX` from now on. Every process of the cluster must be of release 0.11.
    pub fn allow_largest_rows(&self) {
        self.inner.shared.large_values.allows_largest_rows.store(true, Ordering::Relaxed);
    }

    /// `None`: reshaping is not allowed yet.
    pub fn merge_limits(&self) -> Option<MergeLimits> {
        let config = &self.inner.config;
        let limits =
            MergeLimits { bytes_max: config.split_sizes.merged_bytes_max(), cold_for: config.merge_after };
        self.inner.may_reshape().then_some(limits)
    }

    /// For a heartbeat. `None`: there is nothing to tell.
    pub fn load(&self) -> Option<CellLoad> {
        let awake = self.awake_replicas();
        let leased = awake.iter().filter(|replica| replica.holds_lease());
        let mut warm: Vec<(&Arc<Replica>, RangeLoad)> =
            leased.filter_map(|replica| Some((replica, replica.load.rates(replica.range_id())?))).collect();
        warm.sort_by_key(|(_, rates)| Reverse(rates.cost_us));

        let is_upgraded = self.inner.shared.may_hand_over_locks.load(Ordering::Relaxed);
        let load = CellLoad {
            cost_us: warm.iter().map(|(_, rates)| rates.cost_us).sum(),
            hot: warm
                .iter()
                .take(HOT_MAX)
                .map(|(replica, rates)| with_tasks(replica, replica.load.explain(*rates)))
                .collect(),
            mergeable: self.inner.mergeable(),
            is_machine_full: runtime::cores::is_machine_full(),
            has_own_cpu: is_upgraded && runtime::cores::uses_most_of_share(),
            ..self.inner.queueing.lock().report()
        };
        (load != CellLoad::default()).then_some(load)
    }
}

fn with_tasks(replica: &Replica, load: RangeLoad) -> RangeLoad {
    let [replication_percent, apply_percent] = replica.task_loads.percents();
    RangeLoad { replication_percent, apply_percent, ..load }
}

impl Inner {
    /// Called at each look of the maintenance.
    pub(super) fn sample_queues(&self) {
        let (admission, is_disk_queueing) = (self.config.admission.report(), self.shared.is_disk_queueing());
        self.queueing.lock().sample(&admission, is_disk_queueing);
    }

    pub(super) fn may_reshape(&self) -> bool {
        self.may_reshape.load(Ordering::Relaxed)
    }

    /// Until when a cut is kept that the cell makes by itself. Release 0.8 knows only cuts for ever.
    pub(super) fn own_cuts_kept_until(&self) -> Option<Timestamp> {
        self.may_reshape().then_some(Timestamp::ZERO)
    }

    /// It wakes no range.
    fn mergeable(&self) -> Vec<u64> {
        let (now, bytes_max) =
            (self.config.clock.now().to_timestamp(), self.config.split_sizes.merged_bytes_max());
        let is_mergeable = |replica: &Replica| {
            let range = replica.descriptor();
            let is_small_and_cold = || {
                replica.applied().bytes <= bytes_max / 2 && replica.load.cold_for() >= self.config.merge_after
            };
            !range.is_kept_at(now)
                && range.domicile() != DomicileId::SYSTEM
                && (range.is_retired() || is_small_and_cold())
                && replica.is_in_charge()
        };
        let slots = self.slots.read();
        let all: Vec<u64> =
            slots.iter().filter(|(_, slot)| is_mergeable(&slot.replica)).map(|(id, _)| id.0).collect();

        let turns = all.len().div_ceil(MERGEABLE_MAX).max(1) as u64;
        let turn = (now.wall_ns / TURN_NS % turns) as usize;
        all.into_iter().skip(turn * MERGEABLE_MAX).take(MERGEABLE_MAX).collect()
    }

    /// # Errors
    /// Why the range was not cut.
    pub(super) async fn cut_by_load(&self, slot: &Slot, generation: u64) -> Result<(), KvError> {
        let range = slot.replica.descriptor();
        if range.generation != generation {
            return Err(KvError::invalid("the range has changed since the order"));
        }

        // A sample may be the end of a scan, or a key in part. A border must be a stored key.
        let nowhere = || KvError::invalid("no cut would divide its load");
        let last_of_left = slot.replica.load.last_of_left().ok_or_else(nowhere)?;
        let key =
            slot.replica.key_from(last_of_left.max(range.span.start.clone())).await?.ok_or_else(nowhere)?;
        self.check_prefix(slot, &key).await?;

        self.fill_range_ids().await?;
        if let Some(cut) = meta_cut(&range) {
            self.split(slot, cut, None).await?;
        }
        let holder = self.slots().into_iter().find(|slot| slot.replica.descriptor().contains(&key));
        self.split_near(&holder.ok_or_else(nowhere)?, key).await?;
        self.shared.counters.splits_by_load.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// The rows of one tenant, or of one parent, are parted only for their size.
    async fn check_prefix(&self, slot: &Slot, key: &Key) -> Result<(), KvError> {
        let Some(policy) = &self.config.splits else { return Ok(()) };
        if policy.shared_prefix(key.clone()).await?.is_some()
            && between_prefixes(&**policy, slot, key).await?.is_none()
        {
            return Err(KvError::invalid("its rows belong together"));
        }
        Ok(())
    }
}
