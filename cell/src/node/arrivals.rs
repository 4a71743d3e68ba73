//! Snapshots that come in: parts are kept until all are there, then they take the place of what this store had of the range,
//! or become a new replica.
//!
//! A replica is made from nothing else: one with an empty log would vote for what it has never seen.

use super::{Inner, Slot, lost_commits::have_diverged};
use crate::{
    concurrency::Concurrency,
    raft::{
        Snapshot, SnapshotMeta,
        codec::{self, SnapshotPart},
        log::{VOTE, write_synced},
    },
    replica::{
        history::History,
        install,
        state::{self, LocalState},
    },
    seam::{LogChange, StoreError},
    transport::{RaftRequest, TransportError},
};
use bytes::Bytes;
use kv::{RangeDescriptor, RangeId, ReplicaId, Span};
use std::{collections::btree_map::Entry, sync::Arc, time::Duration};
use tokio::{sync::OwnedMutexGuard, time::Instant};

/// Snapshots that may come in at the same time.
const ARRIVALS_MAX: usize = 2;
/// One whose next part does not come for so long is given up.
const GIVEN_UP_AFTER: Duration = Duration::from_secs(20);

/// A snapshot on its way.
pub(super) struct Arrival {
    snapshot: u64,
    /// Number of the next part.
    next: u32,
    span: Span,
    /// The size of its range.
    bytes: u64,
    /// When the last part came; `None` while it is being kept.
    since: Option<Instant>,
    /// Held while the parts are installed or discarded. An installation goes on when its group stops, and must find them all.
    parts_in_use: Arc<tokio::sync::Mutex<()>>,
}

impl Arrival {
    fn is_alive(&self) -> bool {
        self.since.is_none_or(|at| at.elapsed() < GIVEN_UP_AFTER)
    }
}

fn refused(e: impl std::fmt::Display) -> TransportError {
    TransportError::Refused(e.to_string())
}

impl Inner {
    /// Takes one part. It goes on by itself when the caller stops waiting.
    pub(super) async fn take_part(self: Arc<Self>, request: RaftRequest) -> Result<Bytes, TransportError> {
        let task = tokio::spawn(async move {
            let range = request.range_id;
            let part = SnapshotPart::read(request.payload.clone()).map_err(refused)?;
            if part.number == 0 {
                self.admit(&request, &part).await?;
            }
            let span = self.expect_part(range, &part)?;
            let kept = self.keep_part(&request, &part, &span).await;
            let mut arrivals = self.arrivals.lock();
            match (&kept, arrivals.get_mut(&range)) {
                (Ok(_), Some(arrival)) if part.vote().is_none() => {
                    (arrival.next, arrival.since) = (part.number + 1, Some(Instant::now()));
                }
                _ => drop(arrivals.remove(&range)),
            }
            kept
        });
        task.await.map_err(|_| refused("the cell stopped"))?
    }
    fn expect_part(&self, range: RangeId, part: &SnapshotPart) -> Result<Span, TransportError> {
        let mut arrivals = self.arrivals.lock();
        let wanted =
            |a: &&mut Arrival| a.snapshot == part.snapshot && a.next == part.number && a.since.is_some();
        let arrival = arrivals.get_mut(&range).filter(wanted);
        let arrival = arrival.ok_or_else(|| refused(format_args!("part {} is not the next", part.number)))?;
        arrival.since = None;
        Ok(arrival.span.clone())
    }
    async fn keep_part(
        self: &Arc<Self>,
        request: &RaftRequest,
        part: &SnapshotPart,
        span: &Span,
    ) -> Result<Bytes, TransportError> {
        if part.vote().is_some() {
            let done = self.finish(request, part).await;
            let (state, range) = (self.config.state.clone(), request.range_id);
            let _held = self.hold_parts(range).await.map_err(refused)?;
            let rest = self.config.blocking.run(move || install::discard(&*state, range)).await;
            return rest.map_err(refused).and(done);
        }
        if part.number > 0 {
            install::check_part(&part.body, span).map_err(refused)?;
        }
        let (state, range, number, body) =
            (self.config.state.clone(), request.range_id, part.number, part.body.clone());
        let staged = self.config.blocking.run(move || install::stage(&*state, range, number, &body)).await;
        staged.map(|()| Bytes::new()).map_err(refused)
    }

    /// Whether a snapshot may come, by its head.
    async fn admit(
        self: &Arc<Self>,
        request: &RaftRequest,
        part: &SnapshotPart,
    ) -> Result<(), TransportError> {
        let (range, replica) = (request.range_id, request.to_replica);
        let head = LocalState::decode_head(part.body.clone()).map_err(refused)?;
        let store = self.config.store_id;
        if head.range_id() != range || head.replica_on(store) != Some(replica) {
            return Err(refused(format_args!("{store} takes no snapshot of range {range} for {replica}")));
        }
        if let Some(reason) = self.shared.full.read().get(&store) {
            return Err(refused(reason));
        }
        if let Some(old) = self.slot(range).filter(|s| s.replica.replica_id() < replica) {
            // The sender may be the one that comes from a lost history. A replica that really was removed finds that out by asking.
            let own = old.replica.descriptor();
            if head.descriptor.generation <= own.generation || have_diverged(&own, &head.descriptor) {
                return Err(refused(format_args!("the snapshot does not succeed range {range} on {store}")));
            }
            self.quarantine_if_contradicted(range, &History::of(&head)).await.map_err(refused)?;
            self.retire(range, ReplicaId(old.replica.replica_id().0 + 1)).await.map_err(refused)?;
        }
        self.retire_merged_within(&head.descriptor).await.map_err(refused)?;
        self.check_place(&head.descriptor, replica)?;
        {
            let mut arrivals = self.arrivals.lock();
            arrivals.retain(|_, a| a.is_alive());
            if arrivals.get(&range).is_some_and(|a| a.since.is_none()) {
                return Err(refused(format_args!("a snapshot of range {range} is being installed")));
            }
            if !arrivals.contains_key(&range) && arrivals.len() >= ARRIVALS_MAX {
                return Err(refused(format_args!("{ARRIVALS_MAX} snapshots are coming in")));
            }

            let is_witness = head.descriptor.replica_on(store).is_some_and(|own| own.is_witness);
            let (span, bytes) =
                (head.descriptor.span.clone(), if is_witness { 0 } else { head.applied.bytes });
            let others = arrivals.iter().filter(|(other, _)| **other != range).map(|(_, a)| a.bytes);
            self.check_room(others.fold(bytes, u64::saturating_add))?;
            let arrival = Arrival {
                snapshot: part.snapshot,
                next: 0,
                span,
                bytes,
                since: Some(Instant::now()),
                parts_in_use: Arc::default(),
            };
            arrivals.insert(range, arrival);
        }
        let state = self.config.state.clone();
        self.config.blocking.run(move || install::discard(&*state, range)).await.map_err(refused)
    }

    /// Whether snapshots of so many bytes fit on the disk, first as parts and then as rows. They may use its reserve.
    fn check_room(&self, bytes: u64) -> Result<(), TransportError> {
        let (needed, free) = (bytes.saturating_mul(2), self.disk().free_bytes);
        if needed > free {
            let store = self.config.store_id;
            return Err(refused(format_args!(
                "snapshots need {} MiB of disk, and {store} has {} MiB left",
                needed >> 20,
                free >> 20
            )));
        }
        Ok(())
    }

    /// Whether this store may hold the replica: it was not removed, and nothing lies there that the range has not absorbed.
    fn check_place(&self, range: &RangeDescriptor, replica: ReplicaId) -> Result<(), TransportError> {
        if self.is_stopping() {
            return Err(refused("the cell is stopping"));
        }

        let is_quarantined = |other: RangeId| self.shared.quarantine.holds(other);
        if self.damage.touches(&range.span) || self.ranges_within(&range.span).into_iter().any(is_quarantined)
        {
            self.damage.note_refused(range.id(), replica);
            return Err(refused(format_args!(
                "range {} overlaps damaged or quarantined rows here",
                range.id()
            )));
        }

        let state = &*self.config.state;
        // The apply of a split writes the right half's rows before its left half gives the span away.
        if self.slot(range.id()).is_none() && LocalState::exists(state, range.id()).map_err(refused)? {
            return Err(refused(format_args!("range {} is being born here, or does not load", range.id())));
        }
        let buried = state::tombstone(state, range.id()).map_err(refused)?;
        if buried.is_some_and(|t| replica.0 < t.next_replica_id) {
            return Err(refused(format_args!("{replica} of range {} was here and is gone", range.id())));
        }

        let id = range.id();
        if let Some(other) = self.slot(id).map(|slot| slot.replica.replica_id()).filter(|r| *r != replica) {
            return Err(refused(format_args!("range {id} has {other} here")));
        }
        let is_in_the_way = |other: &RangeId| *other != id && self.absorbed_by(range, *other).is_none();
        if let Some(other) = self.ranges_within(&range.span).into_iter().find(is_in_the_way) {
            return Err(refused(format_args!("range {id} overlaps {other}, which is here")));
        }
        Ok(())
    }

    async fn finish(&self, request: &RaftRequest, part: &SnapshotPart) -> Result<Bytes, TransportError> {
        let (range, vote) = (request.range_id, part.vote().ok_or_else(|| refused("no vote"))?);
        let head = install::staged_head(&*self.config.state, range).map_err(refused)?;
        if let Some(Slot { replica, .. }) = self.slot(range) {
            self.check_place(&head.descriptor, request.to_replica)?;
            replica
                .check_history(&vote, head.term_starts.log_ids().chain([head.applied.log_id()]))
                .map_err(refused)?;
            replica.wake().await;
            let raft = replica.raft().ok_or_else(|| refused("the replica has stopped"))?;
            let meta =
                SnapshotMeta { last_log_id: Some(head.applied.log_id()), last_membership: head.membership };
            let answer = raft.install_full_snapshot(vote, Snapshot { meta, snapshot: () }).await;
            return answer.map(|a| codec::encode_vote(&a.vote)).map_err(refused);
        }
        let _one = self.births.lock().await;
        self.check_place(&head.descriptor, request.to_replica)?;
        // `create` may have started the replica during the wait, and its log may hold acknowledged entries.
        if self.slot(range).is_some() {
            return Err(refused(format_args!("range {range} was born here while its snapshot came in")));
        }
        if self.config.log.get(range, VOTE).map_err(refused)?.is_some() {
            // Of a replica that was removed; a vote of another replica is no promise of this one.
            write_synced(&self.config.log, range, vec![LogChange::Remove]).await.map_err(refused)?;
        }
        let local = self.install_staged(range, None, None).await.map_err(refused)?;
        let replica = self
            .begin(local, Concurrency::within(self.config.read_budget.clone()), false)
            .await
            .map_err(refused)?;
        tracing::info!(%range, store = %self.config.store_id, "a replica came as a snapshot");
        let vote = replica.log().vote().ok_or_else(|| refused("the new replica has no vote"))?;
        Ok(codec::encode_vote(&vote))
    }
    /// Puts the parts that have come in the place of what the range held `before`.
    pub(super) async fn install_staged(
        &self,
        range: RangeId,
        before: Option<Span>,
        absorbed: Option<RangeId>,
    ) -> Result<LocalState, StoreError> {
        let (parts, _held) = self.hold_parts(range).await?;
        let state = self.config.state.clone();
        self.config.blocking.run(move || install::install(&*state, range, parts, before, absorbed)).await
    }

    /// The spans of the snapshots that are coming in. One that has stalled is given up, so no later part can complete it.
    pub(super) fn arriving_spans(&self) -> Vec<Span> {
        let mut arrivals = self.arrivals.lock();
        arrivals.retain(|_, arrival| arrival.is_alive());
        arrivals.values().map(|arrival| arrival.span.clone()).collect()
    }

    /// Deletes the parts of the snapshots that were given up. They would stay until the range's next snapshot, or a restart.
    pub(super) async fn discard_abandoned_snapshots(&self) -> Result<(), StoreError> {
        let state = self.config.state.clone();
        for range in self.config.blocking.run(move || install::staged_ranges(&*state)).await? {
            // A placeholder refuses a new snapshot of the range meanwhile.
            match self.arrivals.lock().entry(range) {
                Entry::Occupied(_) => continue,
                Entry::Vacant(place) => place.insert(Arrival {
                    snapshot: 0,
                    next: 0,
                    span: Span::default(),
                    bytes: 0,
                    since: None,
                    parts_in_use: Arc::default(),
                }),
            };

            let state = self.config.state.clone();
            let discarded = self.config.blocking.run(move || install::discard(&*state, range)).await;
            self.arrivals.lock().remove(&range);
            discarded?;
        }
        Ok(())
    }

    /// Waits until nobody else uses the parts that have come, and counts them.
    async fn hold_parts(&self, range: RangeId) -> Result<(u32, OwnedMutexGuard<()>), StoreError> {
        let found = self.arrivals.lock().get(&range).map(|a| (a.next, a.parts_in_use.clone()));
        let (parts, in_use) =
            found.ok_or_else(|| StoreError::Refused(format!("no snapshot of {range} is here")))?;
        Ok((parts, in_use.lock_owned().await))
    }
}
