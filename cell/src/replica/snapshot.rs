//! Snapshots: a range's state for a replica that the log does not reach, because it is new or was away for too long.
//!
//! ```text
//! head (descriptor, lease, applied state, membership) -> parts of rows -> end (vote)      each is answered before the next
//!                                                                         '-> installed at the receiver (node::arrivals)
//! ```

use super::{Replica, state::LocalState};
use crate::{
    cleared,
    raft::{LogId, Vote, codec, codec::SnapshotPart, codec::kind, log::io_error, network::SnapshotSource},
    transport::TransportError,
};
use futures::future::BoxFuture;
use kv::{Bytes, ReplicaId, StoreId, command::WriteBatch, key};
use prost::Message;
use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{sync::MutexGuard, time::Instant};

/// Bytes of one part, about: a message that does not hold up others for long.
const PART_BYTES: usize = 256 << 10;
/// What all snapshots of a cell together take of the network and of the receiver's disk, unless it is set otherwise.
pub const BYTES_PER_SECOND: u64 = 64 << 20;
/// How long the receiver may take for a part, and for the installation at the end.
const PART_WAIT: Duration = Duration::from_secs(10);
const INSTALL_WAIT: Duration = Duration::from_secs(120);
/// A large range gets a second to be installed for so many bytes.
const INSTALLED_BYTES_PER_SECOND_MIN: u64 = 1 << 20;

impl SnapshotSource for Replica {
    fn send_snapshot(
        &self,
        store: StoreId,
        replica: ReplicaId,
        vote: Vote,
    ) -> BoxFuture<'_, Result<Vote, TransportError>> {
        Box::pin(async move {
            let turn = self.shared.sending.lock().await;
            self.send_in_turn(turn, store, replica, vote).await
        })
    }
}

impl Replica {
    /// Sends a snapshot. A cell sends one at a time, so the caller has locked `Shared::sending`.
    pub(super) fn send_in_turn<'a>(
        &'a self,
        turn: MutexGuard<'a, ()>,
        store: StoreId,
        replica: ReplicaId,
        vote: Vote,
    ) -> BoxFuture<'a, Result<Vote, TransportError>> {
        Box::pin(async move {
            let sent = self.send_steps(store, replica, &vote).await;
            drop(turn);

            match &sent {
                Ok(_) => {
                    self.network.counters.snapshots_sent.fetch_add(1, Ordering::Relaxed);
                    tracing::info!(range = %self.range_id, to = %store, "sent a snapshot");
                }
                Err(e @ TransportError::Unreachable { .. }) => {
                    tracing::debug!(range = %self.range_id, to = %store, "snapshot not sent: {e}")
                }
                Err(e) => tracing::info!(range = %self.range_id, to = %store, "snapshot not sent: {e}"),
            }
            sent
        })
    }

    async fn send_steps(
        &self,
        store: StoreId,
        replica: ReplicaId,
        vote: &Vote,
    ) -> Result<Vote, TransportError> {
        let failed =
            |e: &dyn std::fmt::Display| TransportError::Refused(format!("the snapshot was not read: {e}"));
        if self.is_witness {
            return Err(failed(&"a witness has no rows"));
        }
        let state = self.shared.state.snapshot();
        let local = LocalState::load(&*state, self.range_id).map_err(|e| failed(&e))?;
        let local = local.ok_or_else(|| failed(&"the range is gone"))?;
        let snapshot = self.shared.next_seed();
        let mut number = 0;
        let send = async |part: SnapshotPart, wait: Duration| {
            let micros = part.body.len() as u64 * 1_000_000 / self.shared.snapshot_bytes_per_second;
            let next_part_at = Instant::now() + Duration::from_micros(micros);
            let payload = Bytes::from(part.encode_to_vec());
            let answer = self.network.call(store, replica, kind::SNAPSHOT, payload);
            let late =
                || TransportError::Lost { to: store, why: format!("no answer within {} s", wait.as_secs()) };
            let answer = tokio::time::timeout(wait, answer).await.map_err(|_| late())??;
            tokio::time::sleep_until(next_part_at).await;
            Ok::<Bytes, TransportError>(answer)
        };
        send(SnapshotPart::new(snapshot, number, local.encode_head()), PART_WAIT).await?;
        let data = cleared::data_of(&*state, &local.descriptor.span).map_err(|e| failed(&e))?;
        let is_for_witness =
            local.descriptor.replica_on(store).is_some_and(|r| r.replica() == replica && r.is_witness);
        let data = if is_for_witness { Vec::new() } else { data };
        for (keyspace, span) in data {
            let mut from = span.start.clone();
            loop {
                let (mut rows, mut last) = (WriteBatch::default(), None);
                for pair in state.range(keyspace, &from, &span.end, false) {
                    let (found, value) =
                        pair.inspect_err(|e| self.note_unreadable(e)).map_err(|e| failed(&e))?;
                    rows.put(keyspace, &found, &value);
                    last = Some(found);
                    if rows.as_bytes().len() >= PART_BYTES {
                        break;
                    }
                }
                let Some(last) = last else { break };
                from = key::next(&last);
                number += 1;
                send(SnapshotPart::new(snapshot, number, rows.into_bytes()), PART_WAIT).await?;
            }
        }

        let wait =
            INSTALL_WAIT.max(Duration::from_secs(local.applied.bytes / INSTALLED_BYTES_PER_SECOND_MIN));
        let answer = send(SnapshotPart::last(snapshot, number + 1, vote), wait).await?;
        codec::decode_vote(&answer).map_err(|e| TransportError::Refused(e.to_string()))
    }
    /// Its rows are about to go: a follower's reads end here, and a lease that it still holds by its own old state.
    pub(crate) fn end_reads(&self) {
        self.shown.write().reads_ended = true;
        if self.granted.swap(0, Ordering::AcqRel) > 0 {
            self.concurrency.on_lease_end();
        }
    }

    /// Checks, while the old rows still exist, that the staged snapshot may replace them.
    fn check_staged(&self) -> io::Result<()> {
        let head = super::install::staged_head(&*self.shared.state, self.range_id).map_err(io_error)?;
        let advances = super::invariants::advances(&self.applying.lock(), &super::apply::Applying::of(&head));
        if let Err(violation) = advances {
            let reason = format!("its leader's snapshot contradicts it: {violation}");
            self.quarantine(&reason);
            return Err(io::Error::other(reason));
        }
        if self.shared.quarantine.holds(self.range_id) {
            return Err(io::Error::other("the replica is quarantined"));
        }
        Ok(())
    }

    /// See `Apply::install`. Called by the state machine, so nothing is applied meanwhile.
    pub(super) async fn install_staged(&self, at: Option<LogId>) -> io::Result<()> {
        let host = self.host()?;
        self.check_staged()?;
        self.end_reads();
        let mut before = self.descriptor().span.clone();
        let absorbed = host.stop_overlapped(self.range_id).await.map_err(io_error)?;
        if let Some(right) = &absorbed {
            before.end = before.end.max(right.range.span.end.clone());
        }
        let absorbed_id = absorbed.as_ref().map(|right| right.range.id());
        let local = host.install(self.range_id, before, absorbed_id).await.map_err(io_error)?;
        if Some(local.applied.log_id()) != at {
            return Err(io::Error::other("another snapshot was staged than the group was told of"));
        }
        self.log.record_durable(local.applied.log_id()).await?;
        let applying = super::apply::Applying::of(&local);
        self.trail.reset(local.applied.newest_under(&local.lease.lease));
        {
            let mut shown = self.shown.write();
            shown.descriptor = applying.descriptor.clone();
            shown.lease = Arc::new(local.lease.lease.clone());
            shown.applied = local.applied;
            shown.reads_ended = false;
        }
        self.order_floor.fetch_max(local.applied.lease_index + 1, Ordering::AcqRel);
        *self.applying.lock() = applying;
        // What was proposed here may be in the snapshot or not.
        self.proposals.abandon();
        self.shared.counters.snapshots_installed.fetch_add(1, Ordering::Relaxed);
        match absorbed {
            Some(right) => host.forget(self.range_id, right).await.map_err(io_error),
            None => Ok(()),
        }
    }
}
