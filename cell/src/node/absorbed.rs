//! Ends the replica of a range that its left neighbour has absorbed.
//!
//! ```text
//! the left replica applies the merge      stop -> tombstone, in the write of the merge -> sync -> its log goes
//! it gets a snapshot from after it        stop -> tombstone, in the write of the install marker -> sync -> its log goes
//! it has left the store, or is past both  the frozen replica asks who has its keys, and is retired with its rows
//! a later range sends a snapshot          the frozen replica is retired likewise, without asking
//! ```
//! Invariant: a frozen replica keeps its rows while the left replica on its store may still apply the merge.
//!
//! The first two run within the left replica's apply. They must not wait for `births`, whose holder may be waiting for that apply.

use super::{
    Inner,
    retire::{FORGOTTEN_AFTER, is_isolated},
};
use crate::{
    raft::log::write_synced,
    replica::{
        Absorbed, Host, install,
        state::{self, LocalState},
    },
    seam::{LogChange, StoreError},
};
use kv::{RangeDescriptor, RangeId, ReplicaId, outline};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};
use tokio::sync::OwnedMutexGuard;

/// Lets one task at a time start, absorb or remove the replica of a range. The holder of a claim waits only for claims further right.
#[derive(Default)]
pub(super) struct Claims(Mutex<BTreeMap<RangeId, Weak<tokio::sync::Mutex<()>>>>);

impl Claims {
    pub(super) async fn take(&self, range: RangeId) -> OwnedMutexGuard<()> {
        self.lock_of(range).lock_owned().await
    }

    fn lock_of(&self, range: RangeId) -> Arc<tokio::sync::Mutex<()>> {
        let mut all = self.0.lock();
        all.retain(|_, lock| lock.strong_count() > 0);
        let lock = all.get(&range).and_then(Weak::upgrade).unwrap_or_default();
        all.insert(range, Arc::downgrade(&lock));
        lock
    }
}

impl Inner {
    /// See `Host::stop_frozen`.
    pub(super) async fn stop_for_merge(&self, right: RangeDescriptor) -> Result<Absorbed, StoreError> {
        let id = right.id();
        let _claim = self.claims.take(id).await;
        self.stop_replica(id).await;

        let stored = LocalState::load(&*self.config.state, id)?.map(|local| local.descriptor);
        let is_frozen = stored.is_some_and(|own| own.frozen == right.frozen && own.span == right.span);
        if let Some(why) = self.slot(id).and_then(|slot| slot.replica.damage()) {
            return Err(StoreError::Corrupt(format!("range {id} is to be absorbed, and is damaged: {why}")));
        }
        let is_damaged = self.broken.lock().contains_key(&id) || self.shared.quarantine.holds(id);
        if !is_frozen || is_damaged {
            return Err(StoreError::Corrupt(format!(
                "range {id} is to be absorbed, and is not frozen and sound"
            )));
        }
        Ok(Absorbed { range: right, _claim })
    }

    /// See `Host::stop_overlapped`.
    pub(super) async fn stop_for_snapshot(&self, range: RangeId) -> Result<Option<Absorbed>, StoreError> {
        let head = install::staged_head(&*self.config.state, range)?.descriptor;
        let within = self.ranges_within(&head.span);
        let Some(id) = within.into_iter().find(|other| self.absorbed_by(&head, *other).is_some()) else {
            return Ok(None);
        };

        let _claim = self.claims.take(id).await;
        let Some(right) = self.absorbed_by(&head, id) else { return Ok(None) };
        self.stop_replica(id).await;
        if self.shared.quarantine.holds(id) {
            return Err(StoreError::Refused(format!("a snapshot overlaps range {id}, which is quarantined")));
        }
        Ok(Some(Absorbed { range: right, _claim }))
    }

    /// The descriptor of `other`, if a snapshot with this head shows that the replica here has missed its merge with it.
    pub(super) fn absorbed_by(&self, head: &RangeDescriptor, other: RangeId) -> Option<RangeDescriptor> {
        let right = state::descriptor(&*self.config.state, other).ok()??;
        let merge = right.frozen?;
        let has_merged = merge.left() == head.id()
            && head.generation > merge.left_generation
            && head.span.overlaps(&right.span);
        (has_merged && self.slot(head.id()).is_some()).then_some(right)
    }

    async fn stop_replica(&self, range: RangeId) {
        if let Some(slot) = self.slot(range) {
            slot.replica.stop().await;
            slot.replica.end_reads();
        }
    }

    /// See `Host::forget`.
    pub(super) async fn forget_absorbed(&self, left: RangeId, right: Absorbed) -> Result<(), StoreError> {
        let id = right.range.id();
        assert!(!self.shared.quarantine.holds(id), "a quarantined replica was absorbed");
        self.range_starts.remove(id);
        self.slots.write().remove(&id);
        self.shared.unstarted.lock().remove(&id);
        self.broken.lock().remove(&id);
        // The last look for old versions has seen only the left part.
        self.collected.lock().remove(&left);

        // A crash may bring the replica back until its tombstone is durable.
        Host::persist(self).await?;
        write_synced(&self.config.log, id, vec![LogChange::Remove]).await
    }

    /// Removes the logs that a crash has left of absorbed replicas. For the start of the cell.
    pub(super) async fn remove_logs_of_absorbed(&self) -> Result<(), StoreError> {
        let mut gone = self.config.log.groups();
        gone.retain(|range| matches!(state::is_gone(&*self.config.state, *range), Ok(true)));
        if !gone.is_empty() {
            Host::persist(self).await?;
        }

        for range in gone {
            write_synced(&self.config.log, range, vec![LogChange::Remove]).await?;
        }
        Ok(())
    }

    /// Retires the frozen replicas that a snapshot with this head proves to be merged away, unless the snapshot itself absorbs them.
    /// They cannot wait until they have asked, because the snapshot's range may need this store for its majority.
    pub(super) async fn retire_merged_within(&self, head: &RangeDescriptor) -> Result<(), StoreError> {
        for other in self.ranges_within(&head.span) {
            let is_frozen = self.slot(other).is_some_and(|slot| slot.replica.is_frozen());
            if is_frozen && !self.shared.quarantine.holds(other) && self.absorbed_by(head, other).is_none() {
                self.retire_if_merged(other, head).await?;
            }
        }
        Ok(())
    }

    /// Retires this store's replica of `range` if that was merged away. `holder` has its first key, by an answer or a snapshot.
    pub(super) async fn retire_if_merged(
        &self,
        range: RangeId,
        holder: &RangeDescriptor,
    ) -> Result<(), StoreError> {
        let stored = |range: RangeId| state::descriptor(&*self.config.state, range);
        let Some(own) = stored(range)? else { return Ok(()) };

        // A repair may have raised the generation of a frozen range that no longer exists.
        let outlived = own.frozen.map_or(own.generation, |merge| merge.left_generation);
        let has_keys = holder.contains(&own.span.start) || outline::named(&holder.span.start).is_some();
        if holder.id() == range || !has_keys {
            return Ok(());
        }

        // If a group has lost the split that made this range, no leader will ever contradict the replica. Only the left half can tell.
        let left = self.left_neighbour(&own);
        let related = [Some(holder.id()), left];
        if let Some(other) = related.into_iter().flatten().find(|other| self.shared.quarantine.holds(*other))
        {
            let reason = format!("it may come from a lost split of range {other}, which is quarantined here");
            let _claim = self.claims.take(range).await;
            return self.quarantine_claimed(range, reason).await;
        }
        let left = left.and_then(|left| self.slot(left));
        let is_left_in_doubt = left.is_some_and(|left| is_isolated(&left.replica, FORGOTTEN_AFTER / 2));
        if is_left_in_doubt || holder.generation <= outlived {
            return Ok(());
        }

        if let Some(merge) = own.frozen
            && stored(merge.left())?.is_some_and(|left| left.generation == merge.left_generation)
        {
            return Ok(());
        }
        if self.check_against_members(range, holder).await? {
            self.retire(range, ReplicaId(state::NEVER_AGAIN)).await?;
        }
        Ok(())
    }

    /// The range on this store that ends where `right` begins, whether its replica runs or not.
    fn left_neighbour(&self, right: &RangeDescriptor) -> Option<RangeId> {
        let start = &right.span.start;
        let running = self.slots().into_iter().find(|slot| slot.replica.descriptor().span.end == *start);
        running.map(|slot| slot.replica.range_id()).or_else(|| {
            self.shared.unstarted.lock().iter().find(|(_, span)| span.end == *start).map(|(range, _)| *range)
        })
    }
}
